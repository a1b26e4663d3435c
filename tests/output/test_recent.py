"""What became of the last statements, some of which had to wait for the end of their transaction."""

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.errors import Outcome
from dqshell.sandbox.local import Sandbox
from tests.memory import Shell, console

APPLIED, NOT_APPLIED = Outcome.APPLIED, Outcome.NOT_APPLIED


def outcomes(shell: Shell) -> list[tuple[str, Outcome | None]]:
    interpreter = shell.interpreter
    return [(done.statement.sql, done.outcome) for done in interpreter.recent.last(9, interpreter.session.transaction)]


def test_a_statement_by_itself_is_applied_or_not(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    shell.run(
        "CREATE TABLE t (a PRIMARY KEY); INSERT INTO t VALUES (1), (2); INSERT INTO t VALUES (1); SELECT a FROM t;"
    )
    assert [outcome for _, outcome in outcomes(shell)] == [APPLIED, APPLIED, NOT_APPLIED, APPLIED]
    created, inserted, _, selected = shell.interpreter.recent.last(9, shell.interpreter.session.transaction)
    assert (created.rows, created.changed, inserted.changed, selected.rows) == (None, None, 2, 2)
    assert inserted.node == shell.interpreter.session.node
    assert 0 < selected.seconds < 60
    assert abs(selected.began - created.began) < 60


def test_a_commit_decides_about_all_that_went_before(shell: Shell) -> None:
    shell.run("BEGIN; CREATE TABLE t (a);")
    assert outcomes(shell) == [("BEGIN", None), ("CREATE TABLE t (a)", None)]
    shell.run("COMMIT;")
    assert {outcome for _, outcome in outcomes(shell)} == {APPLIED}


def test_a_rollback_undoes_all_of_it_or_what_came_after_a_savepoint(shell: Shell) -> None:
    shell.run("BEGIN; CREATE TABLE t (a); SAVEPOINT s; CREATE TABLE u (a); ROLLBACK TO s;")
    assert [outcome for _, outcome in outcomes(shell)] == [None, None, None, NOT_APPLIED, None]
    shell.run("COMMIT;")
    assert dict(outcomes(shell))["CREATE TABLE t (a)"] is APPLIED
    assert dict(outcomes(shell))["CREATE TABLE u (a)"] is NOT_APPLIED
    shell.run("BEGIN; CREATE TABLE v (a); ROLLBACK;")
    assert dict(outcomes(shell))["CREATE TABLE v (a)"] is NOT_APPLIED


def test_a_transaction_that_is_lost_was_not_applied(cluster: Sandbox, database: str) -> None:
    output = console()
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        shell = Shell(Interpreter(session, output))
        shell.run("BEGIN; CREATE TABLE t (a);")
        session.reconnect("for this test")
        assert [outcome for _, outcome in outcomes(shell)] == [NOT_APPLIED, NOT_APPLIED]


def test_what_stays_of_a_statement_that_failed_shares_the_fate_of_its_transaction(shell: Shell) -> None:
    shell.interpreter.options.keeps_going = True
    failing = "INSERT OR FAIL INTO t VALUES (1), (1);\n"
    shell.run(
        f"CREATE TABLE t (a UNIQUE);\nBEGIN;\n{failing}ROLLBACK;\nBEGIN;\n{failing}COMMIT;\nDELETE FROM t;\n{failing}"
    )
    found = [outcome for sql, outcome in outcomes(shell) if "OR FAIL" in sql]
    assert found == [Outcome.NOT_APPLIED, Outcome.APPLIED, Outcome.APPLIED]
