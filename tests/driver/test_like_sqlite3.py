"""Small programs give the same result on a cluster as with Python's sqlite3."""

import sqlite3
from collections import defaultdict
from contextlib import closing
from datetime import datetime
from enum import IntEnum

import pytest

from dqshell import driver
from dqshell.errors import BusySnapshot, ConfigurationError, Outcome


@pytest.fixture
def ours(cluster, database):
    with closing(driver.connect(cluster.addresses, database, create=True, begin="sqlite3")) as connection:
        yield connection


def failed_commit(c, module):
    c.executescript(
        "PRAGMA foreign_keys=ON; CREATE TABLE p (i INTEGER PRIMARY KEY);"
        "CREATE TABLE k (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)"
    )
    with pytest.raises(module.IntegrityError), c:
        c.execute("INSERT INTO k VALUES (1)")
    yield c.in_transaction
    with c:
        c.execute("INSERT INTO p VALUES (1)")
    yield c.execute("SELECT * FROM k").fetchall()


def beginnings(c, _):
    for sql in "CREATE TABLE t (a)", "SELECT * FROM t", "SAVEPOINT s", "RELEASE s", "DELETE FROM t", "SELECT 1":
        c.execute(sql)
        yield c.in_transaction
    c.isolation_level = None
    c.execute("INSERT INTO t VALUES (1)")
    yield c.in_transaction, c.isolation_level


def factories(c, module):
    query = "SELECT 1 AS a, 'é' AS \"b\"\"\", x'00', NULL UNION ALL SELECT 2, '', 3, 4"
    before = c.cursor()
    c.row_factory = module.Row
    yield [(type(row), dict(row), row["A"], row[-1]) for row in c.execute(query)]
    yield before.execute(query).fetchmany(1)
    c.row_factory = lambda cursor, row: {
        column[0]: value for column, value in zip(cursor.description, row, strict=True)
    }
    c.text_factory = bytes
    yield c.execute(query).fetchone()


def script(c, module):
    c.execute("CREATE TABLE t (a UNIQUE)")
    c.execute("INSERT INTO t VALUES ('committed by the script')")
    c.executescript("""-- a comment; with a semicolon
        CREATE TRIGGER r AFTER INSERT ON t WHEN new.a = 1 BEGIN INSERT INTO t VALUES (';'); SELECT 1; END;;
        SELECT * FROM t; INSERT INTO t VALUES (1); /* ; */""")
    with pytest.raises(module.IntegrityError):
        c.executescript("INSERT INTO t VALUES (2); BEGIN; INSERT INTO t VALUES (3); INSERT INTO t VALUES (2); SELECT 1")
    yield c.in_transaction
    c.rollback()
    yield c.execute("SELECT * FROM t").fetchall()


def failures(c, module):
    c.execute("CREATE TABLE t (a UNIQUE, b NOT NULL DEFAULT 1 CHECK (b > 0))")
    for sql in "(1, 1), (1, 1)", "(2, NULL)", "(3, 0)", "(nonsense)":
        with pytest.raises((module.IntegrityError, module.OperationalError)) as raised:
            c.execute(f"INSERT INTO t VALUES {sql}")
        yield raised.value.sqlite_errorcode, raised.value.sqlite_errorname
    yield isinstance(c, module.Connection), isinstance(c.cursor(), module.Cursor)
    c.close()
    with pytest.raises(module.ProgrammingError):
        c.commit()


def names(c, _):
    yield c.execute("SELECT :a, :a", {"a": 1, "unused": [1]}).fetchall()
    yield c.execute("SELECT :missing", defaultdict(int)).fetchall()


class Colour(IntEnum):
    RED = 1


class Conforming(str):
    def __conform__(self, protocol):
        return "conformed"


def adapters(c, _):
    values = [datetime(2026, 1, 2), Colour.RED, True, 1j, Conforming("text"), 5]
    c.execute("CREATE TABLE t (a)")
    with pytest.MonkeyPatch.context() as patch:
        for kind in datetime, Colour, bool, complex:
            patch.setitem(sqlite3.adapters, (kind, sqlite3.PrepareProtocol), repr)
        c.executemany("INSERT INTO t VALUES (?)", [[value] for value in values])
        yield c.execute("SELECT ?, ?, ?, ?, ?, ?", values).fetchall()
    yield c.execute("SELECT * FROM t").fetchall()


def settings(c, _):
    for pragma in "journal_mode=WAL", "synchronous = NORMAL", "busy_timeout=1234", "busy_timeout", "page_size=4096":
        cursor = c.execute(f"PRAGMA {pragma}")
        yield cursor.description and (cursor.description[0][0], cursor.fetchall())


def deferred_keys(c, _):
    c.executescript("PRAGMA foreign_keys=ON; CREATE TABLE p (i INTEGER PRIMARY KEY); CREATE TABLE k (p REFERENCES p)")
    c.execute("PRAGMA defer_foreign_keys=ON")
    with c:
        c.execute("INSERT INTO k VALUES (1)")
        c.execute("INSERT INTO p VALUES (1)")
    yield c.execute("PRAGMA defer_foreign_keys").fetchall(), c.execute("SELECT * FROM k").fetchall()


def long_names(c, _):
    columns = [f"a_column_with_a_name_of_some_length_{number}" for number in range(110)]
    c.execute(f"CREATE TABLE t (day DATE, {', '.join(columns)})")
    c.execute(f"INSERT INTO t VALUES (NULL, {', '.join(map(str, range(110)))})")
    for form in "t.{0} AS t_{0}", '"{0}"', "{0} + 1", "{0} x{0}":
        cursor = c.execute(f"SELECT day, {', '.join(map(form.format, columns))} FROM t WHERE ? ORDER BY 2", [1])
        yield cursor.description, cursor.fetchall()
    for length in range(4055, 4100, 4):
        cursor = c.execute(f"SELECT 1 AS {'n' * length}")
        yield cursor.description, cursor.fetchall()


PROGRAMS = [
    failed_commit,
    beginnings,
    factories,
    script,
    failures,
    names,
    adapters,
    settings,
    deferred_keys,
    long_names,
]


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_program_sees_the_same(ours, program, tmp_path):
    with closing(sqlite3.connect(tmp_path / "file")) as theirs:
        assert list(program(ours, driver)) == list(program(theirs, sqlite3))


def test_a_time_is_stored_as_text(ours):
    assert ours.execute("SELECT time(?)", [driver.Time(1, 2, 3)]).fetchall() == [("01:02:03",)]


def test_rejected_sql_is_still_a_programming_error(ours):
    with pytest.raises(driver.ProgrammingError):
        ours.execute("SELECT * FROM missing")


def test_a_script_that_fails_says_what_is_applied(ours):
    with pytest.raises(driver.Error, match="the first 2 statements") as raised:
        ours.executescript("CREATE TABLE t (a); INSERT INTO t VALUES (1); BEGIN; DELETE FROM t; nonsense")
    assert (raised.value.outcome, raised.value.stays) == (Outcome.APPLIED, True)


@pytest.mark.parametrize("last", [(1,), (1, 2), (object(),), ("\0",), (2**64,)])
@pytest.mark.parametrize("sql", ["INSERT INTO t VALUES (?)", "INSERT INTO t SELECT ?"])
@pytest.mark.parametrize("given", [list, iter])
def test_rows_that_stay_after_a_bad_one_are_reported(ours, sql, last, given):
    ours.autocommit = True
    ours.execute("CREATE TABLE t (a UNIQUE)")
    count = 300 if "VALUES" in sql else 3
    with pytest.raises(driver.Error, match=f"{count} rows") as raised:
        ours.executemany(sql, given([*[(i,) for i in range(count)], last, (-1,)]))
    assert (raised.value.outcome, raised.value.stays) == (Outcome.APPLIED, True)
    assert ours.execute("SELECT count(*) FROM t").fetchall() == [(count,)]


def test_a_write_after_an_outdated_read_names_the_setting_that_avoids_it(ours, cluster, database):
    ours.execute("CREATE TABLE t (a)")
    with closing(driver.connect(cluster.addresses, database, create=True)) as reader:
        reader.execute("SELECT * FROM t")
        with ours:
            ours.execute("INSERT INTO t VALUES (1)")
        with pytest.raises(BusySnapshot, match="`begin`"):
            reader.execute("INSERT INTO t VALUES (2)")


def test_false_overrides_the_configuration_also_as_text(cluster, database, tmp_path, monkeypatch):
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = "{cluster.addresses[0]}"\nread_only = true\nexactly_once = true\n')
    monkeypatch.setenv("DQSHELL_CONFIG", str(config))
    with closing(driver.connect("prod", database, read_only="no", exactly_once="false", autocommit="off")) as c:
        assert (c.session.readonly, c.session.exactly_once, c.autocommit) == (False, False, False)
    for wrong in {"autocommit": "perhaps"}, {"begin": "later"}:
        with pytest.raises(ConfigurationError):
            driver.connect("prod", database, **wrong)


@pytest.mark.parametrize("pragma", ["foreign_key=OFF", "foreign_key", "auto_vacuum=FULL", "encoding='UTF-16'"])
def test_a_pragma_without_effect_is_not_passed_over(ours, pragma):
    ours.execute("CREATE TABLE t (a)")
    with pytest.warns(RuntimeWarning, match="no effect"):
        ours.execute(f"PRAGMA {pragma}")
    ours.executescript("PRAGMA user_version=3; PRAGMA auto_vacuum=NONE; PRAGMA encoding='UTF-8'")
