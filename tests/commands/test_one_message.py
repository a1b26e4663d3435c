"""A lost connection gets one message, which names its cause once. One more line tells of the next connection."""

from collections.abc import Iterator
from time import monotonic

import pytest

from dqshell.cluster.status import cluster_probe
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Limits, Session
from dqshell.errors.classes import ConnectionLost, NoLeader, how_to_find_out
from dqshell.repl.dot_writer import PromptWriter
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.watchers import SessionKeeper
from dqshell.sandbox.local import Sandbox
from dqshell.shell_command import using
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of, wait_until
from tests.driver.proxy import Cut, Proxy, through
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import Shell, console, said

CAUSE = "the node closed the connection"
ROWS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1000) SELECT n FROM c;"


@pytest.fixture
def proxies(cluster: Sandbox) -> Iterator[dict[str, Proxy]]:
    with through(cluster.addresses) as proxies:
        yield proxies


@pytest.fixture
def script(proxies: dict[str, Proxy], database: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Shell]:
    """A script whose next request is its next statement: the session knows the schema, and does not test the node."""
    monkeypatch.setattr("dqshell.driver.sessions.state._CHECK_AFTER_IDLE_SECONDS", LIMIT)
    output = console()
    with Session(list(proxies), database, listener=output, create=True) as session:
        shell = Shell(Interpreter(session, output, in_script=True))
        shell.run("CREATE TABLE t (a); INSERT INTO t VALUES (0); SELECT a FROM t;")
        shell.interpreter.ending.check_reads()
        shell.interpreter.position.committed = 0  # these statements are no part of the script
        yield shell


def cut_answer(script: Shell, proxies: dict[str, Proxy], after: int = 0) -> None:
    """End the session's connection when so many bytes of the next answer have passed."""
    for wire in proxies[str(script.interpreter.session.node)].wires:
        wire.arm(Cut("server", after, "fin"))


def messages(script: Shell) -> list[str]:
    """The first lines of all messages, after the script has gone on and ended."""
    script.run("ROLLBACK;" if script.interpreter.session.transaction.is_lost else "")
    script.interpreter.session.connect()
    script.interpreter.finish()
    return [line for line in script.errors.splitlines() if not line.startswith((" ", "hint:", "Once that test write"))]


@pytest.mark.parametrize(
    ("before", "sql", "after", "ending"),
    [
        ("", "SELECT a FROM t;", 0, " (node NODE); no result was received"),
        ("", ROWS, 5000, "; the result is incomplete (node NODE)"),
        ("", "INSERT INTO t VALUES (1);", 0, " (node NODE); outcome UNKNOWN"),
        ("BEGIN;", "DELETE FROM t;", 0, "; the transaction is lost, and nothing of it was applied (node NODE)"),
        ("BEGIN; DELETE FROM t;", "COMMIT;", 0, " (node NODE); outcome UNKNOWN"),
        (
            "SELECT 1;",
            "SELECT 2;",
            0,
            "; the query results printed so far may be out of date, because the node may no longer have been "
            "the leader (node NODE); no result was received",
        ),
    ],
    ids=["query", "result", "write", "transaction", "commit", "after a read"],
)
def test_a_statement_that_is_cut_off_gets_one_error(
    script: Shell, proxies: dict[str, Proxy], before: str, sql: str, after: int, ending: str
) -> None:
    script.run(before)
    node = str(script.interpreter.session.node)
    cut_answer(script, proxies, after)
    script.run(sql)
    assert messages(script) == [
        f"error: line 1: {CAUSE}{ending.replace('NODE', node)}",
        f"notice: reconnected to {node}",
    ]


def test_a_lost_temporary_table_is_named_only_by_the_error_of_the_next_statement(script: Shell) -> None:
    script.run("CREATE TEMP TABLE mine (a);")
    script.interpreter.session.reconnect("the cable was cut")
    script.run("SELECT 1;")
    notice, error = messages(script)
    assert (notice, "mine" in notice) == (Facts("the cable was cut", "reconnected"), False)
    assert error == Facts("error", "CREATE TEMP TABLE mine", "was not run")


def test_reconnect_names_the_temporary_tables_that_it_gives_up(script: Shell) -> None:
    script.run("CREATE TEMP TABLE mine (a);\n.reconnect\nSELECT 1;")
    assert messages(script) == [Facts("reconnected"), Facts("lost", "CREATE TEMP TABLE mine")]


def test_exactly_once_names_the_cause_with_the_outcome(script: Shell, proxies: dict[str, Proxy]) -> None:
    script.interpreter.session.exactly_once = True
    script.run("INSERT INTO t VALUES (1); INSERT INTO t VALUES (2);")
    node = script.interpreter.session.node
    cut_answer(script, proxies)
    script.run("INSERT INTO t VALUES (3);")
    assert messages(script) == [f"notice: reconnected to {node}", Facts(node, CAUSE, "it was applied")]


@pytest.mark.parametrize("is_told_by_a_statement", [False, True])
def test_an_outage_at_the_prompt_gets_one_message(fresh_cluster: ClusterFactory, is_told_by_a_statement: bool) -> None:
    cluster = fresh_cluster(1)
    output = console()
    news: list[str] = []
    with Session(cluster.addresses, "db", listener=output, limits=Limits(wait=0.0), create=True) as session:
        keeper = SessionKeeper(lambda: session, news.append)
        session.connect()
        cluster.kill(1)
        if is_told_by_a_statement:
            with pytest.raises(NoLeader):
                session.run("SELECT 1")
        for _ in range(3):
            keeper.check_connection(cluster_probe.probe_nodes(session.addresses, session.network), monotonic())
        cluster.start(1)
        leader_of(cluster)
        keeper.check_connection(cluster_probe.probe_nodes(session.addresses, session.network), monotonic())
    assert news == ([] if is_told_by_a_statement else [Facts("no node answers", ".health")])
    assert said(output.environment.stderr) == f"notice: reconnected to {cluster.addresses[0]}\n"


def test_a_transaction_that_is_lost_at_the_prompt_gets_one_message(script: Shell, proxies: dict[str, Proxy]) -> None:
    session = script.interpreter.session
    news: list[str] = []
    keeper = SessionKeeper(lambda: session, news.append)
    script.run("BEGIN;")
    node = str(session.node)
    for wire in proxies[node].wires:
        wire.cut("fin")

    def is_noticed() -> bool:
        keeper.check_connection(cluster_probe.probe_nodes(session.addresses, session.network), monotonic())
        return bool(news) and session.node is not None

    wait_until(is_noticed, "the loss was not noticed")
    assert news == [Facts(node, "the connection was closed", "nothing of it was applied", "hint: Run ROLLBACK")]
    assert script.errors == f"notice: reconnected to {node}\n"


def test_the_prompt_gives_the_steps_after_an_unknown_outcome_as_dot_commands() -> None:
    output = console(kind=PromptConsole)
    output.environment.choices.opened = "my db"
    with Session(["n1.invalid:1"], "my db") as session, using(PromptWriter(Interpreter(session, output))):
        advice = how_to_find_out(may_arrive=True, database="my db", node="n1.invalid:1")
    output.error(ConnectionLost(CAUSE, statement="COMMIT", advice=advice))
    assert "\n  .transfer --away-from n1.invalid:1\n  .health --write\n" in said(output.environment.stderr)
