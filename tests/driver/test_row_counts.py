"""A write reports the number of rows that SQLite counts, also where our own statements would overwrite that count."""

from contextlib import closing, suppress

import pytest

from dqshell.driver import Session, connect
from dqshell.driver.sessions.further_rows import MeasuredDelete
from dqshell.errors import IntegrityError, Outcome, Refused
from tests.cli.program import within

FILL = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO note SELECT i, i % 5, i FROM n"
NOTES = [
    "CREATE TABLE author(id INTEGER PRIMARY KEY)",
    "CREATE TABLE note(id INTEGER PRIMARY KEY, author REFERENCES author ON DELETE CASCADE, body TEXT)",
    "CREATE TABLE log(count)",
    "INSERT INTO author VALUES (0), (1), (2), (3), (4), (5)",
]
INDEX = [
    "CREATE VIRTUAL TABLE words USING fts5(body)",
    "CREATE TRIGGER new AFTER INSERT ON note BEGIN INSERT INTO words(rowid, body) VALUES (NEW.id, NEW.body); END",
    "CREATE TRIGGER gone AFTER DELETE ON note BEGIN DELETE FROM words WHERE rowid = OLD.id; END",
]


def make(cluster, database, *statements):
    with Session(cluster.addresses, database, create=True) as session:
        for sql in statements:
            session.run(sql)


@pytest.fixture(params=[False, True], ids=["plain", "exactly_once"])
def session(request, cluster, database):
    with Session(cluster.addresses, database, create=True, exactly_once=request.param) as session:
        yield session


@pytest.mark.parametrize("is_own", [False, True], ids=["found", "just created"])
def test_a_full_text_index_does_not_change_the_count(cluster, session, is_own):
    if is_own:
        for sql in *NOTES, *INDEX:
            session.run(sql)
    else:
        make(cluster, session.database, *NOTES, *INDEX)
    assert session.run(FILL).rows_affected == 50
    assert session.run("DELETE FROM note WHERE id > ?", [10]).rows_affected == 40


def fail_at_the_fourth_row(db):
    with pytest.raises(IntegrityError):
        db.execute("INSERT OR FAIL INTO note(id, body) VALUES (51, 'a'), (52, 'b'), (53, 'c'), (1, 'd')")


def fail_in_executemany(db):
    with pytest.raises(IntegrityError):
        db.executemany(ADD_NOTE, [(51,), (52,), (1,)])


def then(sql):
    return lambda db: (db.execute(DELETE_TEN), db.execute(sql))


DELETE_TEN = "DELETE FROM note WHERE id > 40"
ADD_NOTE = "INSERT INTO note(id, body) VALUES (?, 'a')"
# Each with what changes() must return afterwards, if it is not refused.
WRITES = {
    "delete": (lambda db: db.execute(DELETE_TEN), 10),
    "no row": (lambda db: db.execute("DELETE FROM note WHERE id > 99"), 0),
    "the index itself": (lambda db: db.execute("INSERT INTO words SELECT body FROM note LIMIT 7"), 7),
    "or fail": (fail_at_the_fourth_row, 3),
    "many deletes": (lambda db: db.executemany("DELETE FROM note WHERE author = ?", [(1,), (2,)]), 10),
    "many inserts": (lambda db: db.executemany(ADD_NOTE, [(id,) for id in range(51, 400)]), 1),
    "many, and the last is ignored": (
        lambda db: db.executemany(ADD_NOTE.replace("INSERT", "INSERT OR IGNORE"), [(id,) for id in range(60, 40, -1)]),
        0,
    ),
    "many, and the last fails": (fail_in_executemany, 0),
    "then a query": (then("SELECT count(*) FROM words"), 10),
}
READERS = {
    "query": ["SELECT changes()"],
    "view": ["SELECT * FROM counted"],
    "insert": ["INSERT INTO log VALUES (changes())", "SELECT count FROM log"],
    "trigger": ["INSERT INTO counted VALUES (NULL)", "SELECT count FROM log"],
}
COUNTED = [
    "CREATE VIEW counted AS SELECT changes()",
    "CREATE TRIGGER counted INSTEAD OF INSERT ON counted BEGIN INSERT INTO log VALUES (changes()); END",
]


@pytest.mark.parametrize("exactly_once", [False, True], ids=["plain", "exactly_once"])
@pytest.mark.parametrize(
    ("reader", "autocommit"),
    # Inside a transaction, SQLite itself lets the index overwrite the count before a trigger runs.
    [("query", False), ("view", False), ("insert", False), *((reader, True) for reader in READERS)],
)
def test_changes_beside_a_full_text_index_is_right_or_refused(cluster, database, reader, autocommit, exactly_once):
    if reader == "trigger" and exactly_once:
        pytest.skip("with exactly_once, a trigger counts the row of the commit token")
    make(cluster, database, "BEGIN", *NOTES, *INDEX, *COUNTED, "COMMIT")
    found, expected = {}, {}
    for name, (write, count) in WRITES.items():
        make(cluster, database, "BEGIN", "DELETE FROM note", "DELETE FROM words", "DELETE FROM log", FILL, "COMMIT")
        with closing(connect(cluster.addresses, database, autocommit=autocommit, exactly_once=exactly_once)) as db:
            write(db)
            with suppress(Refused):
                *_, last = [db.execute(sql) for sql in READERS[reader]]
                found[name], expected[name] = last.fetchall(), [(count,)]
    assert found == expected
    assert autocommit or {"delete", "or fail"} <= found.keys()


def test_a_refused_count_is_back_after_the_next_change(cluster, database):
    make(cluster, database, *NOTES, *INDEX)
    with closing(connect(cluster.addresses, database)) as db:
        db.executemany(ADD_NOTE, [(1,), (2,)])
        with pytest.raises(Refused, match="virtual table"):
            db.execute("SELECT changes()")
        db.execute("DELETE FROM note")
        assert db.execute("SELECT changes()").fetchall() == [(2,)]


def test_without_a_virtual_table_executemany_keeps_the_count(cluster, database):
    make(cluster, database, *NOTES, FILL)
    with closing(connect(cluster.addresses, database)) as db:
        db.executemany("DELETE FROM note WHERE author = ?", [(1,), (2,)])
        assert db.execute("SELECT changes()").fetchall() == [(10,)]


def test_the_rows_that_stay_under_fail_are_counted_before_the_commit(cluster, database):
    make(cluster, database, *NOTES, *INDEX)
    with Session(cluster.addresses, database) as session:
        with pytest.raises(IntegrityError, match="had changed 3 rows") as caught:
            session.run("INSERT OR FAIL INTO note(id, body) VALUES (1, 'a'), (2, 'b'), (3, 'c'), (1, 'd')")
        assert caught.value.outcome is Outcome.APPLIED
        assert session.run("SELECT count(*) FROM words").fetchall() == [(3,)]


def test_the_last_statement_of_a_batch_keeps_its_count(cluster, database):
    make(cluster, database, *NOTES, *INDEX, FILL)
    deletes = "".join(f"DELETE FROM note WHERE author = {author};\n" for author in range(5))
    done = within("-s", cluster.addresses[0], database, stdin=f"BEGIN;\n{deletes}SELECT changes();\nCOMMIT;\n")
    assert (done.code, done.stdout) == (0, "10\n")


def test_without_a_virtual_table_a_write_is_one_request(cluster, database):
    make(cluster, database, *NOTES, FILL)
    with Session(cluster.addresses, database) as session:
        costs = []
        for number in range(5):  # the schema is checked now and then
            session.connect()
            connection = session._state.link.connection
            requests = connection.requests
            assert session.run("DELETE FROM author WHERE id = ?", [number]).rows_affected == 1
            costs.append(connection.requests - requests)
        assert min(costs) == 1


@pytest.mark.servers(since="1.18.2")
def test_returning_is_counted(cluster, shell):
    database = shell.interpreter.session.database
    view = "CREATE VIEW v AS SELECT * FROM note", "CREATE TRIGGER v INSTEAD OF DELETE ON v BEGIN SELECT 1; END"
    make(cluster, database, *NOTES, FILL, *view)
    lines = shell.run(".changes on\nDELETE FROM note WHERE id > 47 RETURNING id;\nDELETE FROM log RETURNING 1;\n")
    assert lines.splitlines()[3:] == ["changes: 3   total_changes: 3", "changes: 0   total_changes: 3"]
    with closing(connect(cluster.addresses, database, autocommit=True)) as db:
        assert db.execute("UPDATE note SET body = '' RETURNING zeroblob(1000)").rowcount == 47
        cursor = db.execute("DELETE FROM v RETURNING 1")
        assert (cursor.rowcount, len(cursor.fetchall())) == (0, 47)


@pytest.mark.parametrize("begin", ["SELECT 1", "BEGIN"])
@pytest.mark.parametrize(
    ("index", "sql", "changed", "further"),
    [
        ([], "DELETE FROM author WHERE id < 2", 2, 20),
        ([], "DELETE FROM author WHERE id = 5", 1, 0),
        (INDEX, "DELETE FROM author WHERE id = 1", 1, "some"),
        (INDEX, "DELETE FROM author WHERE id = 5", 1, 0),
        (INDEX, "DELETE FROM words", 50, 0),
    ],
    ids=["cascade", "no children", "indexed children", "beside an index", "the index itself"],
)
def test_the_further_rows_of_a_delete_are_found(cluster, session, begin, index, sql, changed, further):
    make(cluster, session.database, *NOTES, *index, FILL)
    session.run(begin)
    delete = MeasuredDelete(sql)
    assert session.run(delete).rows_affected == changed
    assert (delete.further_rows if delete.is_exact or not delete.further_rows else "some") == further
