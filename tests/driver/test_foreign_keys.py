"""SQL that expects SQLite's default, no foreign keys, keeps its rows or is stopped."""

import re
import sqlite3
import time
from contextlib import closing
from subprocess import DEVNULL, PIPE, Popen
from traceback import format_exception

import pytest

from dqshell import driver
from dqshell.driver.sessions.foreign_keys import turns_on
from dqshell.errors import BusySnapshot, Error, Refused
from tests.cli.program import command, surroundings, within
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


# Reloading a table without a copy.

DROP = "DROP TABLE IF EXISTS users;"
CREATE = "CREATE TABLE users (id INTEGER PRIMARY KEY, name); INSERT INTO users VALUES (1, 'b');"
RELOAD = DROP + CREATE
NEW_ORDERS = "CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE);"
ITEMS = """DROP TABLE orders; CREATE TABLE orders (user UNIQUE REFERENCES users ON DELETE CASCADE);
    CREATE TABLE items (o REFERENCES orders (user) ON DELETE CASCADE);
    INSERT INTO orders VALUES (1); INSERT INTO items VALUES (1);"""
LOSING = {
    "the same rows": RELOAD,
    "a rename": f"CREATE TABLE new (id INTEGER PRIMARY KEY, name); {DROP} ALTER TABLE new RENAME TO USERS;",
    "new orders": f"{RELOAD} INSERT INTO orders VALUES (1), (1);",
    "a late copy": f"{RELOAD} CREATE TABLE new AS SELECT * FROM orders; DROP TABLE orders;",
    "a savepoint after it": f"{DROP} SAVEPOINT s; ROLLBACK TO s; RELEASE s; {CREATE}",
}
HARMLESS = {
    "the whole schema": f"{DROP} DROP TABLE orders; {CREATE} {NEW_ORDERS}",
    "table by table": f"{RELOAD} DROP TABLE orders; {NEW_ORDERS}",
    "orders emptied, too": f"{RELOAD} DELETE FROM orders;",
    "the advice": f"DELETE FROM users; {RELOAD}",
    "gone again": f"{RELOAD} {DROP}",
}


def one_by_one(program, script):
    with program:
        for sql in script.split(";"):
            program.execute(sql)


WAYS = {
    "script": lambda program, script: program.executescript(script),
    "transaction": lambda program, script: program.executescript(f"BEGIN; {script} COMMIT"),
    "savepoint": lambda program, script: program.executescript(f"SAVEPOINT a; {script} RELEASE a"),
    "execute": one_by_one,
}


def users_and_orders(program):
    return program.execute("SELECT * FROM users, orders").fetchall()


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("script", LOSING)
def test_a_reload_that_would_cost_the_children_is_refused(program, way, script):
    program.executescript(SCHEMA.format("CASCADE"))
    with pytest.raises(Refused, match="orders") as caught:
        WAYS[way](program, LOSING[script])
    assert "`DELETE FROM users`" in caught.value.advice
    program.rollback()
    assert users_and_orders(program) == [(1, "a", 1)]


@pytest.mark.filterwarnings("ignore:.*also deleted")
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("script", HARMLESS)
def test_a_reload_that_gives_up_the_children_goes_on(program, way, script):
    program.executescript(SCHEMA.format("CASCADE"))
    WAYS[way](program, HARMLESS[script])
    assert program.execute("SELECT * FROM orders").fetchall() == []


@pytest.mark.parametrize("way", WAYS)
def test_the_children_of_children_count(program, way):
    program.executescript(SCHEMA.format("CASCADE") + ITEMS)
    with pytest.raises(Refused, match="items"):
        WAYS[way](program, HARMLESS["table by table"])
    program.rollback()
    assert program.execute("SELECT * FROM items").fetchall() == [(1,)]


RENAME = "ALTER TABLE users RENAME TO old;"
RENAMING = {
    "create": f"{RENAME} {CREATE} DROP TABLE old;",
    "copy": RENAME_FIRST,
    "swap": f"{NEW.format('new', 'new', 'users')} {RENAME} ALTER TABLE new RENAME TO users; DROP TABLE old;",
    "drop first": f"{RENAME} DROP TABLE old; {CREATE}",
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("script", RENAMING)
def test_a_reload_that_renames_the_old_table_first_is_refused(program, way, script):
    program.executescript(SCHEMA.format("CASCADE"))
    with pytest.raises(Refused, match="orders") as caught:
        WAYS[way](program, RENAMING[script])
    assert "DELETE FROM old" in "".join(format_exception(caught.value))
    program.rollback()
    assert program.execute("SELECT * FROM orders").fetchall() == [(1,)]


@pytest.mark.parametrize("script", RENAMING)
def test_after_a_rename_the_advice_leaves_the_children_with_their_new_parent(program, script):
    program.executescript(SCHEMA.format("CASCADE"))
    with pytest.raises(Refused) as caught:
        program.executescript(RENAMING[script])
    pragma, renames, _ = re.findall("`(.*?)`", caught.value.advice)
    rest = RENAMING[script][RENAMING[script].index("DROP") :]
    program.executescript(f"{pragma}; {rest} {renames}; PRAGMA foreign_keys=ON; INSERT INTO orders VALUES (1)")
    assert program.execute("SELECT count(*) FROM orders").fetchall() == [(2,)]
    assert program.execute("""SELECT "table" FROM pragma_foreign_key_list('orders')""").fetchall() == [("users",)]


def test_a_script_may_replace_each_table_in_a_transaction_of_its_own(program):
    program.executescript(f"{SCHEMA.format('CASCADE')} BEGIN; {RELOAD} COMMIT; BEGIN; DROP TABLE orders; COMMIT")
    assert program.execute("SELECT * FROM users").fetchall() == [(1, "b")]


def test_a_table_that_has_got_its_name_by_a_rebuild_may_be_reloaded_no_more_than_another(program):
    program.executescript(f"{SCHEMA.format('CASCADE')} PRAGMA foreign_keys=OFF; {REBUILD} PRAGMA foreign_keys=ON")
    with pytest.raises(Refused, match="orders"):
        program.executescript(RELOAD)


def test_a_renamed_table_that_has_no_successor_may_be_dropped(program):
    program.executescript(f"{SCHEMA.format('CASCADE')} ALTER TABLE users RENAME TO old; DROP TABLE old")
    assert len(notices(program)) == 1


def test_a_script_that_commits_before_the_name_comes_back_is_refused(program):
    with pytest.raises(Refused, match="orders"):
        program.executescript(f"{SCHEMA.format('CASCADE')} BEGIN; {DROP} COMMIT; {CREATE}")
    program.rollback()
    assert users_and_orders(program) == [(1, "a", 1)]


def test_a_program_is_warned_when_it_commits_a_drop_that_has_changed_another_table(program):
    program.executescript(SCHEMA.format("CASCADE"))
    program.execute(DROP)
    with pytest.warns(RuntimeWarning, match="orders"):
        program.commit()


def test_a_drop_that_was_rolled_back_does_not_count(program):
    program.executescript(f"{SCHEMA.format('CASCADE')} BEGIN; SAVEPOINT s; {RELOAD} ROLLBACK TO s; COMMIT")
    assert users_and_orders(program) == [(1, "a", 1)]


def test_a_program_cannot_commit_after_it_has_caught_the_refusal(program):
    program.executescript(SCHEMA.format("CASCADE"))
    for sql in f"CREATE TABLE {SAVE_AND_DROP}".split(";"):
        program.execute(sql)
    with pytest.raises(Refused):
        program.execute("ALTER TABLE saved RENAME TO users")
    with pytest.raises(Refused):
        program.commit()
    program.rollback()
    assert users_and_orders(program) == [(1, "a", 1)]


@pytest.mark.parametrize(("first", "left"), [("", [(1, "b", 1)]), ("PRAGMA foreign_keys=ON;", [])])
def test_with_autocommit_a_drop_does_what_it_does_in_sqlite3(program, first, left):
    program.autocommit = True
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as referee:
        for connection in referee, program:
            one_by_one(connection, SCHEMA.format("CASCADE") + first + RELOAD)
            assert users_and_orders(connection) == left
    program.execute("DELETE FROM users")  # foreign keys are enforced again
    assert program.execute("SELECT * FROM orders").fetchall() == []


FILLER = "SELECT 1 WHERE 0; -- " + "." * 70_000 + "\n"  # more than is read at once
INPUTS = {
    "stdin": ([], f"{RELOAD}\n"),
    "far apart": ([], f"{DROP}\n{FILLER * 2}{CREATE}\n"),
    "--yes": (["--yes", RELOAD], ""),
    "--transaction": (["--transaction", RELOAD], ""),
    "--keep-going": (["--keep-going", f"BEGIN; {RELOAD} COMMIT;"], ""),
    "two options": (["-e", DROP, "-e", CREATE], ""),
    "--read": (["-e", DROP, "--read", "create.sql"], ""),
    ".read": ([], f"{DROP}\n.read create.sql\n"),
    "after .read": ([], f".read drop.sql\n{CREATE}\n"),
    ".import": ([], f"{DROP}\n.import --csv users.csv users\n"),
}


@pytest.mark.parametrize("form", INPUTS)
def test_the_shell_sees_a_reload_in_any_form_of_input(program, cluster, database, form, tmp_path, monkeypatch):
    program.executescript(SCHEMA.format("CASCADE"))
    monkeypatch.chdir(tmp_path)
    for name, text in {"create.sql": CREATE, "drop.sql": DROP, "users.csv": "id,name\n1,b"}.items():
        (tmp_path / name).write_text(f"{text}\n")
    words, stdin = INPUTS[form]
    done = within("-s", ",".join(cluster.addresses), database, *words, stdin=stdin)
    assert (done.code, done.stderr) == (7, Facts("orders", "DELETE FROM users")), done
    assert users_and_orders(program) == [(1, "a", 1)]


def test_the_shell_waits_for_the_rest_of_a_slow_pipe(program, cluster, database):
    program.executescript(SCHEMA.format("CASCADE"))
    words = command("-s", ",".join(cluster.addresses), database)
    with Popen(words, stdin=PIPE, stderr=DEVNULL, text=True, env=surroundings()) as shell:
        print(DROP, file=shell.stdin, flush=True)
        time.sleep(1)
        shell.communicate(f"{CREATE}\n")
    assert (shell.returncode, users_and_orders(program)) == (7, [(1, "a", 1)])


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
