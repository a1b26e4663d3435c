"""A statement that violates a constraint leaves nothing behind, but under FAIL what it did before."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from dqshell.driver import Session
from dqshell.errors.classes import DatabaseError, IntegrityError
from dqshell.errors.facts import ExitCode, Outcome
from dqshell.sandbox.local import Sandbox

SCHEMA = """
CREATE TABLE t (a UNIQUE);
CREATE TABLE failing (a UNIQUE ON CONFLICT FAIL);
CREATE TABLE log (a);
CREATE TABLE guarded (a UNIQUE);
CREATE TRIGGER guard BEFORE INSERT ON guarded BEGIN
    INSERT INTO log VALUES (new.a); SELECT RAISE(FAIL, 'no three') WHERE new.a = 3;
END;
CREATE TABLE "failures are OR" (fail UNIQUE);
CREATE TRIGGER noted AFTER INSERT ON "failures are OR" BEGIN INSERT INTO log VALUES (new.fail); END
"""


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with closing(Session(cluster.addresses, database, create=True)) as session:
        for sql in SCHEMA.split(";\nCREATE"):
            session.run(sql if sql.startswith("\nCREATE") else f"CREATE{sql}")
        yield session


def values(session: Session, table: str) -> list[object]:
    return [value for (value,) in session.run(f'SELECT * FROM "{table}"').fetchall()]


def violation(session: Session, sql: str) -> IntegrityError:
    with pytest.raises(IntegrityError) as caught:
        session.run(sql)
    return caught.value


@pytest.mark.parametrize(
    ("sql", "table", "left"),
    [
        ("INSERT INTO t VALUES (1), (2), (1)", "t", []),
        ("INSERT OR FAIL INTO t VALUES (1), (2), (1)", "t", [1, 2]),
        ("INSERT OR FAIL INTO t VALUES (1), (1)", "t", [1]),
        ("INSERT INTO failing VALUES (1), (2), (1)", "failing", [1, 2]),
        ("INSERT OR ABORT INTO failing VALUES (1), (2), (1)", "failing", []),
        ("INSERT INTO guarded VALUES (1), (2), (3)", "guarded", [1, 2]),
    ],
)
@pytest.mark.parametrize("in_transaction", [False, True])
def test_what_stays_is_told(sql: str, table: str, left: list[int], in_transaction: bool, session: Session) -> None:
    if in_transaction:
        session.run("BEGIN")
    error = violation(session, sql)
    assert values(session, table) == left
    assert error.outcome is (Outcome.APPLIED if left and not in_transaction else Outcome.NOT_APPLIED)
    assert error.stays is bool(left)
    assert error.exit_code is ExitCode.FAILED
    said = f"changed {'1 row' if len(left) == 1 else f'{len(left)} rows'} before the error, and that change is kept"
    assert (said in error.message) is bool(left)
    if in_transaction:
        assert session.transaction.is_open
        assert error.message.endswith(" in the transaction") is bool(left)
        session.run("COMMIT")
        assert values(session, table) == left


def test_what_a_trigger_did_before_the_first_row_nothing_tells(session: Session) -> None:
    error = violation(session, "INSERT INTO guarded VALUES (3)")
    assert values(session, "log") == [3]
    assert error.outcome is Outcome.UNKNOWN
    assert error.exit_code is ExitCode.UNKNOWN
    assert "as FAIL allows" in error.message
    session.run("BEGIN")
    error = violation(session, "INSERT INTO guarded VALUES (3)")
    assert (error.outcome, error.exit_code) == (Outcome.NOT_APPLIED, ExitCode.FAILED)
    assert "kept in the transaction, as FAIL allows" in error.message
    session.run("ROLLBACK")
    assert values(session, "log") == [3]


@pytest.mark.parametrize("sql", ['INSERT INTO "failures are OR" VALUES (1), (1)', "INSERT INTO t VALUES (1), (1)"])
def test_triggers_without_fail_and_those_of_other_tables_leave_no_doubt(sql: str, session: Session) -> None:
    if "failures" in sql:
        session.run("DROP TRIGGER guard")
        session.run("DROP TABLE failing")
    error = violation(session, sql)
    assert error.outcome is Outcome.NOT_APPLIED
    assert values(session, "log") == []


def test_a_trigger_with_fail_makes_no_doubt_of_what_has_nothing_to_do_with_it(session: Session) -> None:
    session.run("CREATE TABLE child (a REFERENCES t(a) ON DELETE CASCADE, replaced_by)")
    session.run("INSERT INTO t VALUES (1)")
    session.run("INSERT INTO child VALUES (1, 2)")
    for sql in ("INSERT INTO t VALUES (1)", "INSERT INTO child VALUES (2, 1)"):
        assert violation(session, sql).outcome is Outcome.NOT_APPLIED
    session.run("CREATE TRIGGER kept AFTER DELETE ON child BEGIN SELECT RAISE(FAIL, 'kept'); END")
    assert violation(session, "DELETE FROM t").outcome is Outcome.APPLIED, "the row is gone, and so is its child"
    assert values(session, "t") == values(session, "child") == []


def test_a_trigger_that_only_guards_its_table_leaves_no_doubt(session: Session) -> None:
    session.run("CREATE TRIGGER up BEFORE UPDATE ON t WHEN new.a < old.a BEGIN SELECT RAISE(FAIL, 'no way back'); END")
    session.run("CREATE TRIGGER audit AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (old.a); END")
    session.run("INSERT INTO t VALUES (1), (3)")
    for sql in "UPDATE t SET a = 0", "UPDATE OR REPLACE t SET a = 0", "UPDATE t SET a = 3":
        error = violation(session, sql)
        assert (error.outcome, error.exit_code) == (Outcome.NOT_APPLIED, ExitCode.FAILED)
    assert (values(session, "t"), values(session, "log")) == ([1, 3], [])


def test_an_error_that_no_raise_under_fail_has_caused_leaves_no_doubt(session: Session) -> None:
    session.run("CREATE TRIGGER small AFTER INSERT ON guarded WHEN new.a > 9 BEGIN SELECT RAISE(ABORT, 'large'); END")
    session.run("INSERT INTO guarded VALUES (1)")
    for sql in "INSERT INTO guarded VALUES (1)", "INSERT INTO guarded VALUES (10)":
        assert violation(session, sql).outcome is Outcome.NOT_APPLIED
    assert values(session, "log") == [1]


def test_what_replace_has_deleted_before_the_failure_is_in_doubt(session: Session) -> None:
    session.run("CREATE TABLE child (a REFERENCES t(a) ON DELETE CASCADE)")
    session.run("CREATE TRIGGER kept AFTER DELETE ON child BEGIN SELECT RAISE(FAIL, 'kept'); END")
    session.run("INSERT INTO t VALUES (1)")
    session.run("INSERT INTO child VALUES (1)")
    assert violation(session, "REPLACE INTO t VALUES (1)").outcome is Outcome.UNKNOWN
    assert values(session, "t") == []


def test_a_wrong_type_for_a_strict_table_leaves_nothing(session: Session) -> None:
    """Inside a transaction, such as the one that we add on newer servers, SQLite keeps the rows before that value."""
    session.run("CREATE TABLE typed (a INT) STRICT")
    for action in "ABORT", "IGNORE", "FAIL":
        error = violation(session, f"INSERT OR {action} INTO typed VALUES (1), ('one')")
        assert (error.outcome, values(session, "typed")) == (Outcome.NOT_APPLIED, [])


@pytest.mark.parametrize(
    ("sql", "is_certain"),
    [
        ("INSERT INTO loose VALUES (3), ('x')", False),
        ("UPDATE loose SET a = iif(a = 2, 'x', 9)", False),
        ("INSERT OR REPLACE INTO keyed VALUES (3, 3), ('x', 4)", False),
        ("INSERT INTO loose VALUES ('x')", True),
        ("INSERT INTO keyed VALUES (3, 3), (4, 'x')", True),
        ("UPDATE keyed SET a = 'x' WHERE id = 1", True),
    ],
)
def test_rows_that_may_stay_in_a_transaction_after_a_wrong_type_are_told(
    session: Session, sql: str, is_certain: bool
) -> None:
    session.run("CREATE TABLE loose (a INT) STRICT")
    session.run("CREATE TABLE keyed (id INTEGER PRIMARY KEY, a INT) STRICT")
    session.run("INSERT INTO loose VALUES (1), (2)")
    session.run("INSERT INTO keyed VALUES (1, 1), (2, 2)")
    session.run("BEGIN")
    with pytest.raises(DatabaseError) as caught:
        session.run(sql)
    is_in_doubt = "stay in the transaction" in caught.value.message
    assert caught.value.stays is is_in_doubt
    assert (
        is_in_doubt or session.run("SELECT a FROM loose UNION ALL SELECT a FROM keyed").fetchall() == [(1,), (2,)] * 2
    )
    try:
        session.run(f"EXPLAIN {sql}").fetchall()
    except DatabaseError:  # on this server, only the text of the statement can rule it out
        is_certain = sql.endswith("VALUES ('x')")
    assert is_in_doubt is not is_certain


def test_a_value_or_a_column_makes_no_doubt(session: Session) -> None:
    assert violation(session, "INSERT INTO t VALUES ('guarded'), ('guarded')").outcome is Outcome.NOT_APPLIED
    session.run("DROP TRIGGER guard")
    session.run("DROP TABLE failing")
    session.run('INSERT INTO "failures are OR" VALUES (1), (2)')
    error = violation(session, 'UPDATE "failures are OR" SET fail = 1 WHERE 0 OR fail = 2')
    assert error.outcome is Outcome.NOT_APPLIED
