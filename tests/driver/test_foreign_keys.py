"""SQL that expects SQLite's default, no foreign keys, keeps its rows or is stopped."""

import re
import sqlite3
from contextlib import closing

import pytest

from dqshell import driver
from dqshell.driver.sessions.foreign_keys import turns_on
from dqshell.errors import BusySnapshot, Error, Refused
from tests.cli.program import within
from tests.facts import Facts

SCHEMA = """CREATE TABLE users (id INTEGER PRIMARY KEY, name);
    CREATE TABLE orders (user REFERENCES Users ON DELETE {});
    INSERT INTO users VALUES (1, 'a'); INSERT INTO orders VALUES (1);"""
NEW = "CREATE TABLE {} (id INTEGER PRIMARY KEY, name NOT NULL); INSERT INTO {} SELECT * FROM {};"
REBUILD = NEW.format("new", "new", "[USERS]") + 'DROP TABLE IF EXISTS main."users"; ALTER TABLE new RENAME TO users;'
RENAME_FIRST = f"ALTER TABLE users RENAME TO old; {NEW.format('users', 'users', 'old')} DROP TABLE old;"
SAVE_AND_DROP = "saved AS SELECT * FROM users; DROP TABLE users;"


class Notices(driver.Listener, list):
    def notice(self, message):
        self.append(message)


@pytest.fixture
def program(cluster, database):
    with closing(driver.connect(cluster.addresses, database, create=True)) as connection:
        connection.session._state.link.listener = Notices()
        yield connection


@pytest.fixture(params=["optimistic", "deferred"])
def reader(request, cluster, database):
    """A program whose queries begin no transaction, and one whose queries do."""
    with closing(driver.connect(cluster.addresses, database, begin=request.param, create=True)) as connection:
        yield connection


def notices(program):
    return [notice for notice in program.session._state.link.listener if "foreign" in notice]


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
@pytest.mark.parametrize("script", [REBUILD, f"BEGIN; {REBUILD}", RENAME_FIRST, f"CREATE TEMP TABLE {SAVE_AND_DROP}"])
def test_a_script_that_would_lose_rows_is_stopped(program, action, script):
    program.executescript(SCHEMA.format(action))
    with pytest.raises(Refused, match="foreign keys"):
        program.executescript(script)
    assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


@pytest.mark.parametrize(("first", "left"), [("PRAGMA foreign_keys=OFF;", [(1,)]), ("DELETE FROM users;", [])])
def test_the_advice_works(program, first, left):
    program.executescript(f"{SCHEMA.format('CASCADE')} {first} BEGIN; {REBUILD} COMMIT")
    assert program.execute("SELECT * FROM orders").fetchall() == left
    assert notices(program) == []


@pytest.mark.parametrize(
    "script",
    [
        "DROP TABLE users; DROP TABLE IF EXISTS users; DROP TABLE orders",
        "INSERT INTO orders SELECT id FROM users; DROP TABLE users",
        "CREATE TABLE sums (n); INSERT INTO sums SELECT count(*) FROM users; DROP TABLE users",
        "CREATE TABLE kids (id REFERENCES users ON DELETE CASCADE, name); INSERT INTO kids SELECT * FROM users;"
        "DROP TABLE users",
        f"CREATE TABLE {SAVE_AND_DROP}",
        f"BEGIN; CREATE TABLE {SAVE_AND_DROP} DROP TABLE orders; CREATE TABLE users (id); COMMIT",
        f"{NEW.format('new', 'new', 'users')} DROP TABLE new; DROP TABLE users",
    ],
)
def test_a_drop_that_is_no_rebuild_runs_and_says_which_tables_it_has_changed(program, script):
    program.executescript(SCHEMA.format("CASCADE") + script)
    [notice] = notices(program)
    assert "orders" in notice


def test_a_rebuild_that_saves_the_children_itself_goes_on(program):
    save, restore = "CREATE TABLE saved AS SELECT * FROM orders", "INSERT INTO orders SELECT * FROM saved"
    program.executescript(f"{SCHEMA.format('CASCADE')} BEGIN; {save}; {REBUILD} {restore}; COMMIT")
    assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


@pytest.mark.parametrize("back", ["CREATE TABLE users (id INTEGER PRIMARY KEY)", "ALTER TABLE saved RENAME TO users"])
def test_a_rebuild_that_shows_late_is_stopped_before_its_commit(program, back):
    program.executescript(SCHEMA.format("CASCADE"))
    with pytest.raises(Refused, match="orders"):
        program.executescript(f"BEGIN; CREATE TABLE {SAVE_AND_DROP} {back}; COMMIT")
    program.rollback()
    assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


@pytest.mark.parametrize(
    ("rest", "code"),
    [
        ("ALTER TABLE saved RENAME TO users", 7),
        ("CREATE TABLE users (id INTEGER PRIMARY KEY)", 7),
        ("DROP TABLE orders; CREATE TABLE users (id)", 0),
        ("CREATE TABLE others (id)", 0),
    ],
)
def test_the_rest_of_a_script_shows_a_rebuild_outside_a_transaction(program, cluster, database, rest, code):
    program.executescript(SCHEMA.format("CASCADE"))
    done = within("-s", ",".join(cluster.addresses), database, f"CREATE TABLE {SAVE_AND_DROP} {rest};")
    assert done.code == code
    if code:
        assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


def test_after_an_ignored_pragma_only_what_would_lose_rows_is_refused(program):
    program.executescript(SCHEMA.format("CASCADE"))
    program.execute("INSERT INTO users VALUES (2, 'b')")
    with pytest.warns(RuntimeWarning, match="no effect"):
        program.execute("PRAGMA foreign_keys=OFF")
    delete = "DELETE FROM main.users AS u WHERE u.id = ? -- one"
    assert program.execute(delete, [2]).rowcount == 1
    for sql, values in (delete, [1]), ("DELETE FROM users", []), ("DROP TABLE users", []):
        with pytest.raises(Refused, match="orders"):
            program.execute(sql, values)
    program.commit()
    assert program.execute(delete, [1]).rowcount == 1


def test_a_script_may_turn_them_off_too_late_if_nothing_depends_on_it(cluster, database):
    script = "BEGIN; PRAGMA foreign_keys=OFF; CREATE TABLE t (a); INSERT INTO t VALUES (1); DROP TABLE t; COMMIT;"
    done = within("-s", ",".join(cluster.addresses), database, script)
    assert (done.code, done.stderr) == (0, Facts("no effect")), done


def test_the_pragma_works_after_queries_as_in_sqlite3(reader):
    reader.executescript(SCHEMA.format("CASCADE"))
    for value in 0, 1:
        reader.execute("SELECT * FROM users")
        reader.execute(f"PRAGMA foreign_keys={value}")
        assert reader.execute("PRAGMA foreign_keys").fetchall() == [(value,)]


@pytest.mark.parametrize("first", ["ON", "OFF"])
@pytest.mark.parametrize("value", ["ON", "OFF"])
def test_the_pragma_between_a_read_and_a_write_loses_no_update(reader, cluster, database, first, value):
    reader.executescript(f"CREATE TABLE t (balance); INSERT INTO t VALUES (100); PRAGMA foreign_keys={first}")
    reader.execute("SELECT balance FROM t")
    with closing(driver.connect(cluster.addresses, database, autocommit=True)) as other:
        other.execute("UPDATE t SET balance = balance + 50")
    reader.execute(f"PRAGMA foreign_keys={value}")
    with pytest.raises(BusySnapshot):
        reader.execute("UPDATE t SET balance = 101")
    with pytest.raises(Error):
        reader.execute("UPDATE t SET balance = 101")
    reader.rollback()
    assert reader.execute("SELECT * FROM t, pragma_foreign_keys").fetchall() == [(150, value == "ON")]


@pytest.mark.parametrize("between", ["SELECT 1", "BEGIN", "SAVEPOINT s", "PRAGMA cache_size=99"])
def test_the_pragma_after_a_query_holds_for_the_next_write(reader, between):
    reader.executescript(SCHEMA.format("CASCADE"))
    for sql in "SELECT * FROM users", "PRAGMA foreign_keys=OFF", between, "DELETE FROM users":
        reader.execute(sql)
    assert reader.execute("SELECT * FROM orders").fetchall() == [(1,)]
    reader.rollback()
    assert reader.execute("SELECT id FROM users").fetchall() == [(1,)]


@pytest.mark.parametrize("returned", ["*", "id, ?"])
def test_a_delete_with_returning_is_stopped_after_an_ignored_pragma(program, returned):
    if not program.has_returning:
        pytest.skip("this server cannot return the rows that it changes")
    program.executescript(SCHEMA.format("CASCADE"))
    program.execute("INSERT INTO users VALUES (2, 'b')")
    with pytest.warns(RuntimeWarning, match="no effect"):
        program.execute("PRAGMA foreign_keys=OFF")
    delete, more = f"DELETE FROM users WHERE id = ? RETURNING {returned}", ["b"] * returned.count("?")
    assert program.execute(delete, [2, *more]).fetchall() == [(2, "b")]
    with pytest.raises(Refused, match="orders"):
        program.execute(delete, [1, *more])
    assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


def test_a_table_is_rebuilt_between_the_two_pragmas(program):
    program.executescript(SCHEMA.format("CASCADE"))
    for sql in f"PRAGMA foreign_keys=OFF; {REBUILD}".split(";"):
        program.execute(sql)
    with pytest.warns(RuntimeWarning, match="no effect"):
        program.execute("PRAGMA foreign_keys=ON")
    program.commit()
    assert program.execute("SELECT * FROM orders, users").fetchall() == [(1, 1, "a")]


def test_a_session_is_told_that_foreign_keys_stay_off(program):
    for sql in "PRAGMA foreign_keys=OFF", "BEGIN", "PRAGMA foreign_keys=ON":
        program.session.run(sql)
    assert len(notices(program)) == 1


@pytest.mark.parametrize("argument", "0 1 2 257 -1 +1 01 on off yes no true false full nonsense 1.5 0.5".split())
def test_an_argument_is_read_as_sqlite_reads_it(argument):
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.execute(f"PRAGMA foreign_keys={argument}")
        assert connection.execute("PRAGMA foreign_keys").fetchall() == [(turns_on(argument),)]


def test_only_one_byte_of_a_number_counts():
    # As in SQLite 3.40. Python's own SQLite cannot be the referee here, because 3.54 reads the whole number.
    assert not turns_on("256")


@pytest.mark.parametrize(("choice", "left"), [(0, [(1,)]), (1, [])])
def test_the_advice_works_without_a_transaction(program, cluster, database, choice, left):
    program.executescript(SCHEMA.format("CASCADE"))
    words = "-s", ",".join(cluster.addresses), database
    said = within(*words, REBUILD).stderr
    assert said == Facts("rows of orders", "directly before the DROP", "stay applied")
    assert "transaction begins" not in said
    advised = re.findall("`(.*?)`", said)[choice]
    assert within(*words, f"{advised}; {REBUILD[REBUILD.index('DROP') :]}").code == 0
    assert program.execute("SELECT * FROM orders").fetchall() == left
    assert program.execute("SELECT * FROM users").fetchall() == [(1, "a")]
