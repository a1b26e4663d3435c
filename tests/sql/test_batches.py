"""Statements that go to the server together do what they do one by one, and are reported as if they went so."""

from io import BytesIO

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from dqshell.driver.bulk.pack import OneRequest
from dqshell.driver.quirks.typed_columns import TypedColumns
from dqshell.errors.classes import Cancelled
from dqshell.errors.facts import ExitCode, Outcome
from dqshell.sandbox.local import Sandbox
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.facts import Facts
from tests.memory import Shell, console, said

pytestmark = pytest.mark.slow

TABLES = """CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT, c BOOLEAN);
CREATE TABLE "a b" (x UNIQUE, y DEFAULT 7);
"""
LINES = (
    *[f"INSERT INTO t VALUES({number},'it''s; -- {number}',NULL)" for number in (1, 2, 3, 4, 5, 6, 6)],
    *[f"INSERT INTO t VALUES({number},'x',1),({number + 1},'y',0)" for number in (10, 11, 20)],
    "INSERT INTO t VALUES(NULL,'last',NULL)",
    "INSERT INTO t VALUES(NULL,last_insert_rowid(),1)",
    "INSERT INTO t VALUES(NULL,changes(),1)",
    "INSERT INTO t VALUES(30,'x','yes')",  # which dqshell refuses, as it would crash a server
    "INSERT INTO t(a) VALUES(8) ON CONFLICT DO NOTHING",
    "INSERT OR IGNORE INTO t(a, b) VALUES (3, 'ignored')",
    "INSERT OR REPLACE INTO t(a, b) VALUES (3, 'replaced')",
    "INSERT OR ROLLBACK INTO t(a) VALUES (3)",
    "insert into \"a b\" values(1, 'x''y')",
    "INSERT INTO \"a b\" VALUES ('?', ':a')",
    'INSERT INTO "a b" VALUES (2, "no column")',
    "INSERT INTO \"a b\"(x) VALUES(':no')",
    "INSERT INTO t SELECT max(a) + 1, 'selected', 0 FROM t",
    *[f"INSERT INTO t SELECT {a}, 'x', 1 WHERE NOT EXISTS (SELECT 1 FROM t WHERE a = {a - 1})" for a in (4, 5, 5)],
    *[f"""UPDATE "a b" SET y = (SELECT b FROM t WHERE a = {a}) WHERE x = '"'""" for a in (1, 2)],
    "UPDATE t SET b = 'changed' WHERE a = 3",
    "UPDATE t SET a = 4 WHERE a = 5",
    "DELETE FROM t WHERE a = 2",
    "DELETE FROM t WHERE a = 4",
    "DELETE FROM nowhere",
    "SELECT count(*) FROM t",
    "SAVEPOINT s",
    "ROLLBACK TO s",
    "CREATE TRIGGER r AFTER INSERT ON t WHEN NEW.a > 10 BEGIN SELECT RAISE(ROLLBACK, 'too much'); END",
    "COMMIT",
    "BEGIN",
)


@pytest.fixture
def batches(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """How many statements went together each time."""
    sent: list[int] = []
    init = OneRequest.__init__

    def counted(together: OneRequest, texts: list[str]) -> None:
        sent.append(len(texts))
        init(together, texts)

    monkeypatch.setattr(OneRequest, "__init__", counted)
    return sent


def run(cluster: Sandbox, database: str, script: str, *, keep_going: bool = False, whole: bool = False) -> Shell:
    """A script that is all there when it is read; on the interpreter, which is done with it."""
    output = console()
    with Session(cluster.addresses, database, listener=output, create=True) as session:
        shell = Shell(
            Interpreter(session, output, keep_going=keep_going, in_script=True, one_transaction=whole, commands={})
        )
        shell.interpreter.run_lines(BytesIO(script.encode()))
        shell.interpreter.finish()
    return shell


def rows(cluster: Sandbox, database: str, sql: str) -> list[tuple[object, ...]]:
    with Session(cluster.addresses, database) as session:
        return session.run(sql).fetchall()  # type: ignore[return-value]


def many(count: int, first: int = 0) -> str:
    return "".join(f"INSERT INTO t VALUES({number},'name; {number}',NULL);\n" for number in range(first, first + count))


ORDINARY = st.lists(st.integers(1, 10_000).map("INSERT INTO t VALUES({},'x',NULL)".format), min_size=4, max_size=9)


@pytest.mark.slow
@settings(max_examples=40)
@given(st.lists(st.tuples(ORDINARY, st.sampled_from(LINES)), min_size=2, max_size=9), st.booleans(), st.booleans())
def test_what_is_said_and_what_is_true_are_the_same_as_one_by_one(
    cluster: Sandbox, parts: list[tuple[list[str], str]], keep_going: bool, whole: bool
) -> None:
    lines = [line for ordinary, other in parts for line in (*ordinary, other)]
    script = 'DROP TABLE IF EXISTS t;\nDROP TABLE IF EXISTS "a b";\n' + TABLES + "BEGIN;\n" + ";\n".join(lines) + ";\n"
    found = []
    for one_by_one in (True, False):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("dqshell.sql.batches._MIN_INSERTS_TO_JOIN", 0)
            if one_by_one:
                patch.setattr("dqshell.sql.batches._MIN_BATCH_STATEMENTS", 1000)
            shell = run(cluster, "batches", script, keep_going=keep_going and not whole, whole=whole)
        said_so = said(shell.interpreter.console.environment.stdout), shell.errors, shell.interpreter.exit_code
        tables = [rows(cluster, "batches", f"SELECT * FROM {table} ORDER BY 1, 2") for table in ("t", '"a b"')]
        found.append((said_so, tables))
    errors = " ".join([heard for (_, heard, _), _ in found])
    if "reconnected" not in errors:  # a busy machine, where leaders change
        assert found[0] == found[1]


def test_a_dump_goes_together(cluster: Sandbox, database: str, batches: list[int]) -> None:
    shell = run(cluster, database, f"{TABLES}BEGIN;\n{many(3000)}COMMIT;\n")
    assert shell.errors == ""
    assert rows(cluster, database, "SELECT count(*), sum(a), min(b) FROM t") == [(3000, 4498500, "name; 0")]
    assert 0 < len(batches) < 40


@pytest.mark.parametrize(("foreign_keys", "are_joined"), [("OFF", True), ("ON", False)])
def test_rows_that_refer_to_each_other_are_joined_only_without_foreign_keys(
    cluster: Sandbox, database: str, batches: list[int], foreign_keys: str, are_joined: bool
) -> None:
    table = "CREATE TABLE t (a INTEGER PRIMARY KEY, b, c REFERENCES t)"
    shell = run(cluster, database, f"PRAGMA foreign_keys={foreign_keys};\n{table};\nBEGIN;\n{many(1000)}COMMIT;\n")
    assert shell.errors == ""
    assert (sum(batches) < 500) == are_joined


def test_a_dump_of_many_tables_does_not_read_the_schema_for_each(
    cluster: Sandbox, database: str, batches: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    readings: list[object] = []
    read_all = TypedColumns.read_all
    monkeypatch.setattr(TypedColumns, "read_all", lambda typed, ask: readings.append(read_all(typed, ask)))
    table = f"CREATE TABLE IF NOT EXISTS t (a, b DATETIME, c);\n{many(20)}"
    tables = "".join(table.replace(" t ", f" t{number} ") for number in range(40))
    shell = run(cluster, database, f"BEGIN;\n{tables}INSERT INTO t0 VALUES(0,1.5,0);\n")
    assert shell.errors == Facts("line 842", "t0.b is DATETIME")
    assert len(batches) >= 40
    assert len(readings) < 5


def test_an_error_among_them_is_that_of_its_line(cluster: Sandbox, database: str, batches: list[int]) -> None:
    shell = run(cluster, database, f"{TABLES}BEGIN;\n{many(100)}{many(1, 50)}{many(100, 200)}COMMIT;\n")
    first, second, *_ = shell.errors.splitlines()
    assert first == "error: line 104: UNIQUE constraint failed: t.a (code 1555); not applied"
    assert second == "  INSERT INTO t VALUES(50,'name; 50',NULL)"
    assert batches
    assert rows(cluster, database, "SELECT count(*) FROM t") == [(0,)]
    shell = run(
        cluster, database, f"BEGIN;\n{many(100)}{many(1, 50)}{many(100, 200)}{many(2, 250)}COMMIT;\n", keep_going=True
    )
    assert [line.partition(": UNIQUE")[0] for line in shell.errors.splitlines() if line.startswith("error")] == [
        "error: line 102",
        "error: line 203",
        "error: line 204",
    ]
    assert rows(cluster, database, "SELECT count(*) FROM t") == [(200,)]


def test_an_upsert_among_plain_inserts_is_checked_for_what_it_can_reach(cluster: Sandbox, database: str) -> None:
    schema = """CREATE TABLE t(id PRIMARY KEY, name, more); CREATE TABLE flags(ok BOOLEAN);
        CREATE TRIGGER copied AFTER UPDATE ON t BEGIN INSERT INTO flags VALUES (new.name); END;\n"""
    upsert = "INSERT INTO t VALUES(1,'x',NULL) ON CONFLICT(id) DO UPDATE SET name = 'no';\n"
    shell = run(cluster, database, f"{schema}BEGIN;\n{many(6)}{upsert}{many(6, 6)}COMMIT;\n")
    assert "flags.ok is BOOLEAN" in shell.errors


@pytest.mark.parametrize(
    ("form", "goes_together"),
    [
        ('INSERT INTO "a b" SELECT {0}, NULL WHERE NOT EXISTS (SELECT 1 FROM t WHERE a = {0})', True),
        ("INSERT INTO \"a b\"(x) SELECT {0} WHERE NOT EXISTS (SELECT 1 FROM 't')", False),
        ('INSERT INTO "a b" SELECT {0}, 1 -- comment\n', False),
        ('INSERT INTO "a b" SELECT {0}, "changes"()', False),
        ('INSERT INTO "a b" SELECT {0}, (WITH c AS (SELECT 1) SELECT * FROM c)', False),
    ],
)
def test_statements_of_one_form_go_together_even_with_a_subquery(
    cluster: Sandbox, database: str, batches: list[int], form: str, goes_together: bool
) -> None:
    script = "".join(f"{form.format(number)};\n" for number in range(100))
    shell = run(cluster, database, f"{TABLES}BEGIN;\n{script}COMMIT;\n")
    assert (shell.errors, rows(cluster, database, 'SELECT count(*) FROM "a b"')) == ("", [(100,)])
    assert bool(batches) is goes_together


def test_the_last_statements_are_known(cluster: Sandbox, database: str) -> None:
    shell = run(cluster, database, f"{TABLES}BEGIN;\n{many(300)}COMMIT;\n")
    with Session(cluster.addresses, database) as session:
        last = shell.interpreter.recent.last(3, session.transaction)
    assert [(done.statement.sql[:25], done.outcome) for done in last] == [
        ("INSERT INTO t VALUES(298,", Outcome.APPLIED),
        ("INSERT INTO t VALUES(299,", Outcome.APPLIED),
        ("COMMIT", Outcome.APPLIED),
    ]


@pytest.mark.sampled(1)
@pytest.mark.parametrize("keep_going", [False, True])
def test_a_leader_that_is_lost_among_them_takes_the_transaction_along(
    keep_going: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    with running_sandbox(3, UNHURRIED_MS) as cluster:
        send = OneRequest.send

        def killed(together: OneRequest, connection: object, *more: object) -> None:
            monkeypatch.setattr(OneRequest, "send", send)
            cluster.kill(next(node.number for node in cluster.nodes if node.address == connection.address))  # type: ignore[attr-defined]
            send(together, connection, *more)  # type: ignore[arg-type]

        run(cluster, "demo", TABLES)
        monkeypatch.setattr(OneRequest, "send", killed)
        shell = run(cluster, "demo", f"BEGIN;\n{many(50)}COMMIT;\nINSERT INTO t(a) VALUES(7);\n", keep_going=keep_going)
        errors = [line for line in shell.errors.splitlines() if line.startswith("error")]
        assert errors[0] == Facts("error: line 3", "transaction", "lost", "nothing")
        if keep_going:
            assert len(errors) == 50  # the others of the batch, and COMMIT
            assert all("was lost" in error for error in errors[1:])
        assert shell.interpreter.exit_code is ExitCode.NOT_APPLIED
        assert rows(cluster, "demo", "SELECT a FROM t") == ([(7,)] if keep_going else [])


def test_ctrl_c_among_them_ends_the_script(cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object) -> None:
        raise Cancelled("interrupted")

    run(cluster, database, TABLES)
    monkeypatch.setattr(OneRequest, "send", interrupted)
    shell = run(cluster, database, f"BEGIN;\n{many(50)}COMMIT;\n", keep_going=True)
    assert "line 3: interrupted" in shell.errors
    assert shell.interpreter.exit_code is ExitCode.INTERRUPTED
    assert rows(cluster, database, "SELECT count(*) FROM t") == [(0,)]


def test_what_cannot_be_asked_is_no_reason_to_end_the_script(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.sqltext.schema.SchemaReader._catalog", "nowhere")
    shell = run(cluster, database, f"{TABLES}BEGIN;\n{many(50)}COMMIT;\n")
    assert shell.errors == ""
    assert rows(cluster, database, "SELECT count(*) FROM t") == [(50,)]
