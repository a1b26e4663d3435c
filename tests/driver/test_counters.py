"""last_insert_rowid(), changes() and total_changes() are right, or the statement that reads them is refused."""

from collections.abc import Iterator
from io import BytesIO
from typing import Any

import pytest

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Connection, Session
from dqshell.errors import Error, IntegrityError, Outcome, OutcomeUnknown, ProgrammingError, Refused
from dqshell.errors.classes import Cancelled, ConnectionLost, NotLeader
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from dqshell.sqltext.statement import Statement
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, transfer
from tests.facts import Facts
from tests.memory import console, said

ALL = ["last_insert_rowid", "changes", "total_changes"]
INSERT = "INSERT INTO t VALUES (41, 'a')"


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (id INTEGER PRIMARY KEY, note)")
        yield session


def refused(session: Session) -> list[str]:
    """The counters that cannot be read."""
    found = []
    for counter in ALL:
        try:
            session.run(f"SELECT {counter}()").fetchall()
        except Refused:
            found.append(counter)
    return found


def cut_off(monkeypatch: pytest.MonkeyPatch, marker: str, error: BaseException, is_applied: bool) -> None:
    """End the connection with this error at the next request whose SQL has the marker."""
    execute = Connection._exec

    def failing(connection: Connection, request: bytes, sql: str, *more: Any) -> object:
        if marker not in sql:
            return execute(connection, request, sql, *more)
        monkeypatch.setattr(Connection, "_exec", execute)
        if is_applied:
            execute(connection, request, sql, *more)
        connection.close()
        raise error

    monkeypatch.setattr(Connection, "_exec", failing)


def test_a_new_leader_does_not_store_0_for_the_last_rowid(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    with Session(cluster.addresses, "shop", create=True) as session:
        session.run("CREATE TABLE t (id INTEGER PRIMARY KEY, note)")
        session.run(INSERT)
        leader = leader_of(cluster)
        transfer(cluster, leader, leader % 3 + 1)
        with pytest.raises(Refused) as raised:
            session.run("INSERT INTO t VALUES (NULL, last_insert_rowid())")
        assert raised.value.message == Facts("last_insert_rowid()", "lost", "connection")
        assert raised.value.outcome is Outcome.NOT_APPLIED
        assert session.run("SELECT * FROM t").fetchall() == [(41, "a")]


@pytest.mark.parametrize(
    ("before", "after", "lost"),
    [
        (["SELECT 1", "CREATE TABLE u (a)"], [], []),
        ([INSERT], [], ALL),
        ([INSERT, "DELETE FROM t WHERE 0"], [], ["last_insert_rowid", "total_changes"]),
        (["CREATE TABLE u AS SELECT 1 AS a", "UPDATE u SET a = 2"], [], ["changes", "total_changes"]),
        ([INSERT], ["UPDATE t SET note = 1"], ["last_insert_rowid", "total_changes"]),
        ([INSERT], ["INSERT OR IGNORE INTO t VALUES (41, 'b')"], ["last_insert_rowid", "total_changes"]),
        ([INSERT], ["INSERT INTO t VALUES (42, 'b')"], ["total_changes"]),
        pytest.param(
            [f"{INSERT} RETURNING id"],
            ["INSERT INTO t VALUES (42, 'b') RETURNING last_insert_rowid()"],
            ["total_changes"],
            marks=pytest.mark.servers(since="1.18.2"),
        ),
    ],
)
def test_only_values_that_are_wrong_are_refused(
    session: Session, before: list[str], after: list[str], lost: list[str]
) -> None:
    for sql in before:
        session.run(sql)
    session.reconnect("on request")
    for sql in after:
        session.run(sql)
    assert refused(session) == lost
    session.counters.forget()
    assert refused(session) == []


def test_a_statement_that_failed_leaves_nothing_to_lose(session: Session) -> None:
    with pytest.raises(ProgrammingError):
        session.run("INSERT INTO nowhere VALUES (1)")
    session.reconnect("on request")
    assert refused(session) == []


def test_a_first_write_that_is_run_on_the_next_leader_loses_nothing(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    cut_off(monkeypatch, "INSERT", NotLeader("not leader"), is_applied=False)
    session.run("INSERT INTO t VALUES (41, last_insert_rowid())")
    assert session.run("SELECT last_insert_rowid(), changes(), total_changes()").fetchall() == [(41, 1, 1)]


@pytest.mark.parametrize("error", [ConnectionLost("closed"), Cancelled("interrupted")])
def test_a_write_of_unknown_outcome_may_have_set_them(
    session: Session, monkeypatch: pytest.MonkeyPatch, error: BaseException
) -> None:
    cut_off(monkeypatch, INSERT, error, is_applied=True)
    with pytest.raises(OutcomeUnknown):
        session.run(INSERT)
    assert refused(session) == ALL


def test_a_write_that_a_token_has_settled_has_set_them_elsewhere(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    session.exactly_once = True
    cut_off(monkeypatch, INSERT, ConnectionLost("closed"), is_applied=True)
    session.run(INSERT)
    assert refused(session) == ALL


def test_a_result_that_is_given_up_takes_them_along(session: Session) -> None:
    session.run(INSERT)
    session.run("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT i FROM n").close()
    assert refused(session) == ALL


def test_a_query_that_reads_one_is_not_sent_along(session: Session) -> None:
    session.run(INSERT)
    session.reconnect("on request")
    behind = [Statement("SELECT changes()")]
    session.run("SELECT 1", behind=behind).fetchall()
    assert list(session.arrived(behind)) == []
    with pytest.raises(Refused):
        session.run(behind[0])


SCHEMA = [
    "CREATE TABLE changes (id, note)",
    "CREATE TABLE line (invoice DEFAULT (last_insert_rowid()), what DEFAULT 'changes()')",
    "CREATE VIEW newest AS SELECT * FROM t WHERE id = last_insert_rowid()",
    "CREATE VIEW outer_view AS SELECT note FROM newest",
    "CREATE TABLE a (x)",
    "CREATE TRIGGER own_row AFTER INSERT ON a BEGIN INSERT INTO changes VALUES (last_insert_rowid(), 1); END",
    "CREATE TRIGGER own_step AFTER UPDATE ON a BEGIN INSERT INTO t (note) VALUES (1); "
    "INSERT INTO line (what) VALUES (changes()); END",
    "CREATE TRIGGER earlier_row AFTER DELETE ON a BEGIN INSERT INTO line (what) VALUES (1); END",
    "CREATE TABLE b (begin)",
    "CREATE TRIGGER conditional BEFORE UPDATE OF begin ON b WHEN changes() BEGIN UPDATE b SET begin = 1; END",
]


@pytest.mark.parametrize(
    ("sql", "cause"),
    [
        ('SELECT "CHANGES" /* none */ ( )', "changes()"),
        ("CREATE TABLE copy AS SELECT total_changes(*)", "total_changes()"),
        ("SELECT * FROM outer_view", "the view outer_view"),
        ("INSERT INTO line (what) VALUES ('tea')", "a default of line"),
        ("INSERT INTO line DEFAULT VALUES", "a default of line"),
        ("DELETE FROM a", "the trigger earlier_row"),
        ("UPDATE b SET begin = 2", "the trigger conditional"),
        ("SELECT 'changes()', 'newest' -- last_insert_rowid()", ""),
        ("INSERT INTO changes(id) VALUES (1)", ""),
        ("CREATE VIEW later AS SELECT changes()", ""),
        ("EXPLAIN SELECT changes()", ""),
        ("INSERT INTO line VALUES (41, 'tea')", ""),
        ("INSERT INTO line (invoice) SELECT x FROM a", ""),
        ("INSERT INTO a VALUES (1)", ""),
        ("UPDATE a SET x = 1", ""),
    ],
)
def test_views_triggers_and_defaults_are_followed(session: Session, sql: str, cause: str) -> None:
    for each in "BEGIN", *SCHEMA, INSERT, "COMMIT":
        session.run(each)
    session.reconnect("on request")
    try:
        session.run(sql).fetchall()
        message = ""
    except Refused as error:
        message = error.message
    assert message == (Facts(cause) if cause else "")


def test_a_view_that_is_created_after_the_loss_is_known(session: Session) -> None:
    session.run(INSERT)
    session.reconnect("on request")
    for sql in "BEGIN", "SELECT 1", "CREATE TEMP VIEW v AS SELECT changes()":
        session.run(sql)
    with pytest.raises(Refused):
        session.run("SELECT * FROM v")
    assert session.transaction.is_open


def test_our_own_statements_do_not_count(session: Session) -> None:
    """Triggers guard the DATE, the foreign key is looked at, and new servers need care with a commit of this size."""
    counters = "SELECT last_insert_rowid(), changes(), total_changes()"
    session.run("CREATE TABLE d (day DATE UNIQUE, t REFERENCES t ON DELETE CASCADE)")
    session.run("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 600) INSERT INTO d SELECT i, NULL FROM n")
    assert session.run(counters).fetchall() == [(600, 600, 600)]
    for sql in "BEGIN", "UPDATE d SET day = -day WHERE day > 50", "CREATE INDEX i ON d (t)", "COMMIT", "DROP TABLE t":
        session.run(sql)
    assert session.run("SELECT last_insert_rowid(), total_changes()").fetchall() == [(600, 1150)]
    session.run("PRAGMA foreign_keys=OFF")
    with pytest.raises(IntegrityError):
        session.run("INSERT OR FAIL INTO d (day) VALUES (1000), (1001), (1)")
    assert session.run(counters).fetchall() == [(602, 2, 1152)]


def test_counts_that_include_commit_tokens_are_refused(session: Session) -> None:
    session.exactly_once = True
    session.run("INSERT INTO t VALUES (1, 1), (2, 2)")
    assert session.run("SELECT last_insert_rowid(), changes()").fetchall() == [(2, 2)]
    with pytest.raises(Refused, match="exactly_once"):
        session.run("INSERT INTO t VALUES (3, changes())")
    for sql in "BEGIN", "UPDATE t SET note = 0", "UPDATE t SET note = changes()", "COMMIT":
        session.run(sql)
    assert refused(session) == ["changes", "total_changes"]
    session.run("INSERT INTO t VALUES (3, last_insert_rowid())")
    session.run("INSERT INTO t VALUES (4, changes())")  # the token has changed as many rows
    assert session.run("SELECT note FROM t").fetchall() == [(2,), (2,), (2,), (1,)]


def run_script(session: Session, script: str, **options: Any) -> tuple[int, str, str]:
    output = console()
    interpreter = Interpreter(session, output, in_script=True, **options)
    interpreter.run_lines(BytesIO(script.encode()))
    return interpreter.finish(), said(output.environment.stdout), said(output.environment.stderr)


SCRIPT = f"{INSERT};\nSELECT 'between';\nINSERT INTO t VALUES (NULL, last_insert_rowid());\n"


def test_a_script_that_is_resumed_lacks_the_values_of_what_it_skips(session: Session) -> None:
    code, shown, errors = run_script(session, SCRIPT, first=2)
    assert (code, shown, errors) == (
        ExitCode.REFUSED,
        "",
        Facts("last_insert_rowid()", "were skipped", "Nothing was run"),
    )
    assert run_script(session, f"SELECT 1;\n{SCRIPT}", first=2)[0] == ExitCode.OK
    assert session.run("SELECT * FROM t").fetchall() == [(41, "a"), (42, 41)]


@pytest.mark.parametrize(("script", "has_hint"), [(SCRIPT, False), (f"SELECT 1;\nBEGIN;\n{SCRIPT}COMMIT;", True)])
def test_no_hint_resumes_a_script_at_a_statement_that_needs_a_value(
    session: Session, monkeypatch: pytest.MonkeyPatch, script: str, has_hint: bool
) -> None:
    error: Error = ConnectionLost("closed")
    cut_off(monkeypatch, "last_insert_rowid", error, is_applied=False)
    code, _, errors = run_script(session, script)
    assert code in (ExitCode.UNKNOWN, ExitCode.NOT_APPLIED)
    assert (f"--resume-from {2 if has_hint else 3}" in errors) == has_hint


def test_reconnect_accepts_the_new_values(session: Session) -> None:
    assert run_script(session, f"{INSERT};\n.reconnect\nSELECT total_changes();\n")[:2] == (ExitCode.OK, "0\n")


def test_statements_that_were_run_twice_to_find_an_error_are_not_counted_twice(session: Session) -> None:
    inserts = "".join(f"INSERT INTO t VALUES ({key}, 1);\n" for key in (1, 2, 3, 4, 1))
    _, shown, errors = run_script(session, f"BEGIN;\n{inserts}COMMIT;\nSELECT total_changes();\n", keep_going=True)
    assert (shown, errors) == ("", Facts("line 8", "total_changes()"))


def test_a_row_that_only_a_joined_insert_has_added_is_not_the_last_one(session: Session) -> None:
    session.run("CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES t)")
    orphans = "".join(f"INSERT INTO child VALUES ({key}, 7);\n" for key in range(2, 18))
    script = f"BEGIN;\nINSERT INTO child VALUES (1, NULL);\n{orphans}SELECT last_insert_rowid();\n"
    _, shown, errors = run_script(
        session, f"{script}{INSERT};\nSELECT last_insert_rowid();\nCOMMIT;\n", keep_going=True
    )
    assert (shown, errors) == ("41\n", Facts("line 19", "last_insert_rowid()"))
