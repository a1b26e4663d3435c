"""Columns that are declared DATETIME, DATE, TIMESTAMP or BOOLEAN.

SQLite is the judge of what a query returns: it gets the same tables and queries as the cluster.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, nullcontext
from time import monotonic

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.driver import Session
from dqshell.driver.quirks.releases import LOSES_RETURNING, identify
from dqshell.driver.routing.leader import Search
from dqshell.errors import Busy, DatabaseError, IntegrityError
from dqshell.errors.classes import EndangersServer
from dqshell.sandbox.local import Sandbox
from dqshell.sqltext.statement import Statement
from tests.cli.program import within
from tests.limits import LIMIT

SCHEMA = [
    "CREATE TABLE d(id INTEGER PRIMARY KEY, ts DATETIME, ok BOOLEAN, day date, note TEXT)",
    "CREATE TABLE e(id INTEGER PRIMARY KEY, at Timestamp, note TEXT)",
    "CREATE TABLE plain(id INTEGER PRIMARY KEY, note)",
    "CREATE VIEW seen AS SELECT note AS n, ts FROM d UNION ALL SELECT ts, note FROM d",
    "CREATE VIEW both AS SELECT day AS n, ts FROM d UNION ALL SELECT ts, day FROM d",
    "CREATE VIEW grouped(k, day) AS SELECT count(*), day FROM d GROUP BY day",
    'CREATE TABLE "say ""É""" ("on" DATE)',
    "INSERT INTO d VALUES (1, NULL, NULL, NULL, 'a'), (2, '', 0, '', NULL), (3, '2026-01-31 10:00', 1, 20260131, '')",
    "INSERT INTO d VALUES (4, 1.5, 'maybe', x'00ff', 'real'), (5, x'', 0.5, 2.5, 'blob'), (6, 5, x'01', NULL, 'c')",
    "INSERT INTO e VALUES (1, NULL, 'a'), (3, 1e100, 'b'), (4, '1', '')",
    "INSERT INTO plain VALUES (1, 'x'), (2, NULL)",
    'INSERT INTO "say ""É""" VALUES (2.5), (NULL)',
]


@pytest.fixture(scope="module")
def session(cluster: Sandbox) -> Iterator[Session]:
    with Session(cluster.addresses, "declared.db", create=True, unsafe=True) as session:
        for sql in SCHEMA:
            session.run(sql)
    with Session(cluster.addresses, "declared.db") as session:
        yield session


@pytest.fixture(scope="module")
def judge() -> Iterator[sqlite3.Connection]:
    judge = sqlite3.connect(":memory:", isolation_level=None)
    for sql in SCHEMA:
        judge.execute(sql)
    yield judge
    judge.close()


def check(session: Session, judge: sqlite3.Connection, sql: str, params: list[int] | tuple[()] = ()) -> None:
    """The same columns and rows, or an error from both."""
    expected: object
    found: object
    try:
        cursor = judge.execute(sql, params)
        expected = [name for name, *_ in cursor.description], cursor.fetchall()
    except sqlite3.Error as error:
        expected = str(error)
    try:
        result = session.run(sql, params)
        found = result.columns, result.fetchall()
    except DatabaseError as error:
        found = error.message
    assert found == expected


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT * FROM d",
        "select id, TS from D",
        'SELECT "ts" FROM [d]',
        "SELECT DISTINCT ts FROM d",
        "SELECT * FROM seen",
        "SELECT k, day FROM grouped, plain",
        "SELECT id, ts AS id, ts id, d.* FROM d",
        "WITH w(x) AS (SELECT ts FROM d) SELECT x FROM w",
        "WITH RECURSIVE w(x, n) AS (SELECT ts, 1 FROM d UNION ALL SELECT x, n + 1 FROM w WHERE n < 3) SELECT * FROM w",
        "SELECT (SELECT ts FROM d WHERE id = 4)",
        "VALUES (1), ((SELECT ts FROM d WHERE id = 4))",
        "SELECT/**/ts/**/FROM/**/d",
        'SELECT "on" FROM "say ""É"""',
        'SELECT [on] FROM "SAY ""É""" AS dqshell_rows',
        "SELECT ts, 1 AS 'true', 'ts', ts COLLATE nocase, ts || '' FROM d -- as it is",
        "SELECT ts FROM d ORDER BY id DESC LIMIT 2 OFFSET 1 /* open",
        "SELECT ts, row_number() OVER (ORDER BY id DESC) AS r FROM d ORDER BY r LIMIT 3",
        "SELECT group_concat(id), ok FROM d GROUP BY ok HAVING count(*) > 0 ORDER BY max(id)",
        "SELECT count(*), max(ts) FROM d",
        "SELECT ts FROM d UNION SELECT at FROM e ORDER BY 1 LIMIT 4",
        "SELECT at, 1.5 FROM e UNION ALL SELECT 'id', 9007199254740993",
        "SELECT at, CAST(id AS REAL) FROM e UNION SELECT 'id', 9007199254740993 ORDER BY 2 DESC",
        "SELECT ts FROM d UNION SELECT at FROM e ORDER BY 1 COLLATE nocase",
        "SELECT ts FROM d UNION ALL SELECT at FROM e ORDER BY NULL",
        "SELECT ts FROM d WHERE",
        "SELECT ts FROM d ORDER BY",
        "SELECT ts FROM d ORDER BY nothing",
        "SELECT ts FROM d UNION SELECT 1, 2",
        "SELECT ts, abs(-9223372036854775808) FROM d",
        f"SELECT ts FROM d{' UNION ALL SELECT ts FROM d' * 400}",
    ],
)
def test_a_query_returns_what_sqlite_returns(session: Session, judge: sqlite3.Connection, sql: str) -> None:
    check(session, judge, sql)


SOURCES = {
    "d": "id ts ok day note d.ts",
    "e": "id at note",
    "both": "n ts",
    "grouped": "k day",
    "d, plain": "d.id ts ok",
    "d JOIN e USING (id)": "id ts at",
    "e NATURAL JOIN d": "id at day",
    "d LEFT JOIN e ON e.id = d.id": "d.id at ts",
    "(SELECT * FROM d ORDER BY id DESC) AS d": "d.id day",
    "(SELECT ts AS x, * FROM d)": "x ts ok",
    "w": "id x ok",
}
FORMS = (
    *("{}", "{}", "{}", "({})", "+{}", "{} AS x", "{} 'a b'", '{} AS "ts:1"', "{} COLLATE nocase", "{} IS NULL"),
    *(
        "coalesce({}, ?1)",
        "CASE WHEN {} IS NULL THEN 0 ELSE {} END",
        "(SELECT at FROM e WHERE e.id = 3 OR {})",
        "max({})",
    ),
)


@st.composite
def queries(draw: st.DrawFn) -> str:
    count = draw(st.integers(1, 3))

    def select(may_have_star: bool) -> str:
        source = draw(st.sampled_from(sorted(SOURCES)))
        columns = st.sampled_from(SOURCES[source].split())
        items = [draw(st.sampled_from(FORMS)).replace("{}", draw(columns)) for _ in range(count)]
        if may_have_star:
            items += draw(st.sampled_from(([], ["*"])))
        ends = ("", "", f"WHERE {draw(columns)} IS NOT ?1", f"WHERE {draw(columns)} > 1", f"GROUP BY {draw(columns)}")
        return f"{draw(st.sampled_from(('SELECT', 'SELECT DISTINCT')))} {', '.join(items)} FROM {source} " + draw(
            st.sampled_from(ends)
        )

    compound = draw(st.sampled_from(("", "", "UNION", "UNION ALL", "EXCEPT", "INTERSECT")))
    sql = select(not compound)
    if compound:
        sql += f"\n{compound} {select(False)}"
    if " w " in sql:
        sql = f"WITH w AS (SELECT id, day AS x, ok FROM d) {sql}"
    if draw(st.booleans()):
        sql += f" ORDER BY {draw(st.sampled_from(('1', '1 DESC', 'id', 'x', '1, random() * 0')))}"
    sql += draw(st.sampled_from(("", "", " LIMIT 3", " LIMIT ?2 OFFSET 1", " LIMIT 1, 2")))
    return sql + draw(st.sampled_from(("", " -- end", "/* open")))


@given(sql=queries())
def test_any_query_returns_what_sqlite_returns(session: Session, judge: sqlite3.Connection, sql: str) -> None:
    places = 2 if "?2" in sql else 1 if "?1" in sql else 0
    check(session, judge, sql, [1, 4][:places])


def test_what_is_not_the_same_twice_is_calculated_once(session: Session) -> None:
    rows = session.run("SELECT random() AS r, d.ts FROM d, d AS e ORDER BY r").fetchall()
    assert rows == sorted(rows, key=lambda row: row[0])  # type: ignore[arg-type, return-value]


@pytest.fixture
def writer(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as writer:
        writer.run("CREATE TABLE t(id INTEGER PRIMARY KEY, ok BOOLEAN, ts DATETIME, note)")
        writer.run("INSERT INTO t VALUES (1, '1', '2026-01-31', 1.5), (2, 1.0, 5, x'00'), (3, NULL, '', 'a')")
        yield writer


@pytest.mark.parametrize(
    ("sql", "column"),
    [
        ("INSERT INTO t(ok) VALUES (0), ('true')", "ok"),
        ("INSERT OR IGNORE INTO t(ts) VALUES (1.5)", "ts"),
        ("REPLACE INTO t(id, ts) VALUES (1, x'00')", "ts"),
        ("INSERT INTO t(ok) SELECT note FROM t", "ok"),
        ("INSERT INTO t(id) VALUES (1) ON CONFLICT DO UPDATE SET ok = 0.5", "ok"),
        ("UPDATE t SET note = 1, ok = note", "ok"),
        ("UPDATE t SET ts = ts + 0.5 WHERE id = 2", "ts"),
        ("WITH w AS (SELECT 1) UPDATE t SET ok = 'f'", "ok"),
    ],
)
def test_a_value_that_would_end_nodes_is_refused(writer: Session, sql: str, column: str) -> None:
    before = writer.run("SELECT * FROM t").fetchall()
    with pytest.raises(IntegrityError, match=rf"^the column t\.{column} is "):
        writer.run(sql)
    assert writer.run("SELECT * FROM t").fetchall() == before


def test_a_bound_value_is_refused_too(writer: Session) -> None:
    with pytest.raises(IntegrityError, match="takes 1, 0 or NULL"):
        writer.run("INSERT INTO t(ok) VALUES (?)", ["yes"])
    assert writer.run("INSERT INTO t(ok) VALUES (?)", [True]).rows_affected == 1


def test_a_row_that_holds_a_harmful_value_can_be_mended(cluster: Sandbox, writer: Session) -> None:
    with Session(cluster.addresses, writer.database, unsafe=True) as other:
        other.run("UPDATE t SET ok = 'no' WHERE id = 2")
    writer.run("UPDATE t SET note = 'b' WHERE ok = 'no'")
    writer.run("UPDATE t SET ok = 0 WHERE ok = 'no'")
    assert writer.run("SELECT ok, note FROM t WHERE id = 2").fetchall() == [(0, "b")]


def test_a_generated_column_is_looked_at(writer: Session) -> None:
    writer.run("CREATE TABLE g(a, half DATE AS (a / 2.0), big BOOLEAN AS (a > 9))")
    writer.run("INSERT INTO g VALUES (NULL)")
    with pytest.raises(IntegrityError, match="half"):
        writer.run("UPDATE g SET a = 3")


@pytest.mark.parametrize(("kind", "harmful"), [("DATE", ("real", "blob")), ("boolean", ("real", "blob", "text"))])
def test_a_generated_column_is_added_only_if_its_values_fit(writer: Session, kind: str, harmful: tuple[str]) -> None:
    for number, value in enumerate(["id", "NULL", "id + 0.5", "id + 1.0", "'1e3'", "'1.5'", "'1 day'", "x'31'", "''"]):
        alter = f"ALTER TABLE t ADD g{number} {kind} GENERATED ALWAYS AS ({value}) VIRTUAL"
        with closing(sqlite3.connect(":memory:")) as judge:
            judge.executescript(f"CREATE TABLE t(id); INSERT INTO t VALUES (1); {alter}")
            [(stored,)] = judge.execute(f"SELECT typeof(g{number}) FROM t")
        with pytest.raises(EndangersServer) if stored in harmful else nullcontext():
            writer.run(alter)


def test_the_schema_can_be_changed(writer: Session) -> None:
    """Though triggers watch over the columns."""
    writer.run("ALTER TABLE t DROP COLUMN ok")
    writer.run("ALTER TABLE t RENAME COLUMN ts TO at")
    with pytest.raises(IntegrityError, match="at is DATETIME"):
        writer.run("INSERT INTO t(at) VALUES (1.5)")
    writer.run("ALTER TABLE t RENAME TO u")
    with pytest.raises(IntegrityError, match=r"u\.at"):
        writer.run("INSERT INTO u(at) VALUES (1.5)")
    writer.run("DROP TABLE u")
    assert writer.temporary.are_none


def test_what_another_client_has_just_made_is_known(cluster: Sandbox, writer: Session) -> None:
    with Session(cluster.addresses, writer.database, unsafe=True) as other:
        writer.run("SELECT ts FROM t")
        other.run("CREATE TABLE late(ok BOOLEAN)")
        other.run("INSERT INTO late VALUES ('no')")
        assert writer.run("SELECT * FROM late").fetchall() == [("no",)]
        other.run("CREATE TABLE later(ok BOOLEAN)")
        with pytest.raises(IntegrityError):
            writer.run("INSERT INTO later VALUES ('no')")
        writer.run("SELECT * FROM t")
        other.run("ALTER TABLE t ADD COLUMN more DATE")
        assert len(writer.run("SELECT * FROM t").fetchall()[0]) == 5


def test_no_value_is_converted_by_a_schema_that_another_client_has_just_replaced(
    cluster: Sandbox, writer: Session
) -> None:
    """However soon the query follows, and whether it was sent along with another one or not."""
    first, second = (Statement(f"SELECT {column} FROM swapped") for column in ("value", "*"))
    with Session(cluster.addresses, writer.database, create=True, unsafe=True) as other:
        for kind in ("TEXT", "BOOLEAN", "INTEGER", "DATETIME", "TEXT", "DATE"):
            other.run("DROP TABLE IF EXISTS swapped")
            other.run(f"CREATE TABLE swapped(value {kind})")
            other.run("INSERT INTO swapped VALUES (NULL)")
            assert writer.run(first, behind=[second]).fetchall() == [(None,)]
            assert writer.run(second).fetchall() == [(None,)]
            other.run("INSERT INTO swapped SELECT NULL FROM (VALUES (1), (2))")
            assert writer.run("SELECT value FROM swapped").fetchall() == [(None,)] * 3


def test_who_writes_without_a_pause_learns_that_another_client_has_replaced_a_table(
    cluster: Sandbox, writer: Session
) -> None:
    with Session(cluster.addresses, writer.database, unsafe=True) as other:
        other.run("CREATE TABLE u(ok TEXT)")
        writer.run("INSERT INTO u VALUES ('no')")
        other.run("DROP TABLE u")
        other.run("CREATE TABLE u(ok BOOLEAN)")

        def write() -> None:
            end = monotonic() + LIMIT
            while monotonic() < end:
                writer.run("INSERT INTO u VALUES ('no')")

        with pytest.raises(IntegrityError, match=r"u\.ok is BOOLEAN"):
            write()


def test_a_change_of_the_schema_that_is_rolled_back_is_forgotten(writer: Session) -> None:
    for end in ("ROLLBACK", "ROLLBACK TO s"):
        writer.run("BEGIN")
        writer.run("SAVEPOINT s")
        writer.run("DROP TABLE t")
        writer.run("CREATE TABLE t(ok TEXT)")
        writer.run("INSERT INTO t VALUES ('no')")
        writer.run(end)
        with pytest.raises(IntegrityError):
            writer.run("INSERT INTO t(ok) VALUES ('no')")
        assert writer.run("SELECT ok FROM t WHERE id = 3").fetchall() == [(None,)]
    writer.run("COMMIT")


def test_temporary_tables_are_known(writer: Session) -> None:
    writer.run("CREATE TEMP TABLE own(ts DATETIME)")
    writer.run("INSERT INTO own VALUES (1.5), (NULL)")
    assert writer.run("SELECT * FROM own").fetchall() == [(1.5,), (None,)]
    with pytest.raises(IntegrityError):
        writer.run("INSERT INTO t(ok) VALUES ('no')")


def test_queries_that_are_sent_along_are_safe(session: Session) -> None:
    queries = [Statement(sql) for sql in ("SELECT id FROM plain", "SELECT note FROM plain", "SELECT ts FROM d")]
    found = [session.run(query, behind=queries[place + 1 :]).fetchall() for place, query in enumerate(queries)]
    assert found == [[(1,), (2,)], [("x",), (None,)], [(None,), ("",), ("2026-01-31 10:00",), (1.5,), (b"",), (5,)]]


def test_a_transaction_that_only_reads_waits_for_no_writer(cluster: Sandbox, writer: Session) -> None:
    with Session(cluster.addresses, writer.database) as other:
        writer.run("BEGIN IMMEDIATE")
        other.run("BEGIN")
        assert len(other.run("SELECT * FROM t").fetchall()) == 3
        other.run("COMMIT")
        writer.run("ROLLBACK")


def test_a_temporary_table_can_be_made_in_a_transaction(writer: Session) -> None:
    writer.run("BEGIN")
    writer.run("INSERT INTO t(ok) VALUES (1)")
    writer.run("CREATE TEMP TABLE own AS SELECT * FROM t")
    writer.run("COMMIT")
    writer.run("UPDATE t SET ok = 1")
    assert writer.run("SELECT count(*) FROM own").fetchall() == [(4,)]


def test_a_connection_that_must_not_write_can_read_in_a_transaction(cluster: Sandbox, writer: Session) -> None:
    with Session(cluster.addresses, writer.database) as reader:
        reader.run("PRAGMA query_only = ON")
        reader.run("BEGIN")
        assert len(reader.run("SELECT ok FROM t").fetchall()) == 3
        with pytest.raises(DatabaseError, match="readonly"):
            reader.run("DELETE FROM t")
        reader.run("COMMIT")


def test_returning_returns_what_is_there(cluster: Sandbox, writer: Session) -> None:
    with Search(cluster.addresses).run(LIMIT) as connection:
        if identify(connection).may(LOSES_RETURNING):
            pytest.skip("this server cannot return the rows that it changes")
    result = writer.run("UPDATE t SET note = 1 WHERE id = 3 RETURNING *, OK, ts AS at")
    assert (result.columns, result.fetchall()) == (["id", "ok", "ts", "note", "ok", "at"], [(3, None, "", 1, None, "")])
    with Session(cluster.addresses, writer.database, unsafe=True) as other:
        other.run("UPDATE t SET ok = 'no' WHERE id = 2")
    assert writer.run("DELETE FROM t WHERE id = 2 RETURNING ok").fetchall() == [("no",)]


@pytest.mark.servers(since="1.18.2")
def test_a_subquery_after_returning_returns_what_is_there(cluster: Sandbox, writer: Session) -> None:
    writer.run("CREATE TABLE visit(guest)")
    with Session(cluster.addresses, writer.database, unsafe=True) as other:
        other.run("UPDATE t SET ts = 1.5, ok = NULL WHERE id = 2")
    items = ["(SELECT ts FROM t WHERE id = 2)", "((SELECT ok FROM t WHERE id = 2))"]
    result = writer.run(f"INSERT INTO visit VALUES (2) RETURNING *, {', '.join(items)}")
    assert (result.columns, result.fetchall()) == (["guest", *items], [(2, 1.5, None)])


def test_case_sensitive_like_hides_no_column(writer: Session) -> None:
    writer.run("PRAGMA case_sensitive_like = ON")
    writer.run("CREATE TABLE small(ok boolean)")
    writer.run("INSERT INTO small VALUES (NULL)")
    assert writer.run("SELECT ok FROM small").fetchall() == [(None,)]


@pytest.mark.slow
@pytest.mark.parametrize("begin", ["BEGIN", "SELECT 1"])
def test_the_work_for_a_table_of_a_dump_does_not_grow_with_their_number(writer: Session, begin: str) -> None:
    connection = writer._state.link.connection
    assert connection is not None
    writer.run(begin)
    work = []
    for number in range(10, 90):
        requests, sent = connection.requests, connection.bytes_sent
        writer.run(f"DROP TABLE IF EXISTS t{number}")
        writer.run(f"CREATE TABLE t{number}(at DATETIME)")
        writer.run(f"INSERT INTO t{number} VALUES ('2026-01-31')")
        work.append((connection.requests - requests, connection.bytes_sent - sent))
    (first_requests, first_sent), (requests, sent) = work[1], min(work[-3:])
    assert requests <= first_requests
    assert sent < 1.1 * first_sent
    assert writer.run("SELECT count(*) < 80 FROM sqlite_temp_master").fetchall() == [(1,)]
    for table in ("t89", "t10", "t50"):
        with pytest.raises(IntegrityError, match=table):
            writer.run(f"INSERT INTO {table} VALUES (1.5)")


@pytest.mark.parametrize("begin", ["BEGIN", "SELECT 1"])
def test_a_table_that_was_just_created_is_guarded(writer: Session, begin: str) -> None:
    writer.run(begin)
    for _ in range(2):  # the second table has the same columns, but not the triggers of the first
        writer.run('CREATE TABLE "a""b"(ok BOOLEAN)')
        with pytest.raises(IntegrityError):
            writer.run(f"/* {' ' * 3000} */ INSERT INTO [A\"B] VALUES ('no')")
        writer.run('DROP TABLE "a""b"')
    writer.run('CREATE TABLE "c""d"(ok BOOLEAN)')
    writer.run("CREATE TABLE source(a)")
    writer.run("INSERT INTO source VALUES ('no')")
    writer.run('CREATE TRIGGER copied AFTER INSERT ON source BEGIN INSERT INTO "c""d" VALUES (NEW.a); END')
    with pytest.raises(IntegrityError, match="ok is BOOLEAN"):
        writer.run("INSERT INTO source VALUES ('no')")


def test_a_write_is_guarded_after_a_violated_constraint(cluster: Sandbox, writer: Session) -> None:
    """To explain that error, we look at the temporary schema. A transaction can then no longer set temp_store."""
    writer.run("CREATE TABLE u(a UNIQUE)")
    with Session(cluster.addresses, writer.database) as other:
        other.run("BEGIN")
        with pytest.raises(IntegrityError, match="UNIQUE"):
            other.run("INSERT INTO u VALUES (1), (1)")
        with pytest.raises(IntegrityError, match="BOOLEAN"):
            other.run("INSERT INTO t(ok) VALUES ('no')")


WAYS_TO_A_TYPED_COLUMN = {
    "a trigger": (
        ["CREATE TRIGGER copied AFTER INSERT ON near BEGIN INSERT INTO far VALUES (NEW.id); END"],
        "INSERT INTO near VALUES ('no')",
    ),
    "a view": (
        [
            "CREATE VIEW v AS SELECT 1 AS a",
            "CREATE TRIGGER put INSTEAD OF UPDATE ON v BEGIN UPDATE far SET ok = NEW.a; END",
        ],
        "UPDATE v SET a = 'no'",
    ),
    "a chain of triggers": (
        [
            "CREATE TABLE step(a)",
            "CREATE TRIGGER one AFTER DELETE ON near BEGIN INSERT INTO [STEP] VALUES ('no'); END",
            "CREATE TRIGGER two BEFORE INSERT ON step BEGIN UPDATE 'far' SET ok = NEW.a; END",
        ],
        "DELETE FROM near",
    ),
    "a temporary trigger": (
        ["CREATE TEMP TRIGGER own AFTER INSERT ON near BEGIN INSERT INTO far VALUES ('no'); END"],
        "INSERT INTO near VALUES (2)",
    ),
    "an upsert": (
        ["CREATE TRIGGER later AFTER UPDATE ON near BEGIN UPDATE far SET ok = 'no'; END"],
        "INSERT INTO near VALUES (1) ON CONFLICT(id) DO UPDATE SET id = 2",
    ),
    "ON UPDATE CASCADE": (
        ["CREATE TABLE child(ok BOOLEAN REFERENCES near ON UPDATE CASCADE)", "INSERT INTO child VALUES (1)"],
        "UPDATE near SET id = 'no'",
    ),
    "the trigger of a child that REPLACE deletes": (
        [
            "CREATE TABLE child(id REFERENCES near ON DELETE CASCADE)",
            "INSERT INTO child VALUES (1)",
            "CREATE TRIGGER gone AFTER DELETE ON child BEGIN UPDATE far SET ok = 'no'; END",
        ],
        "REPLACE INTO near VALUES (1)",
    ),
    "the trigger of a grandchild of a dropped table": (
        [
            "CREATE TABLE child(id PRIMARY KEY REFERENCES near ON DELETE CASCADE)",
            "CREATE TABLE grandchild(id REFERENCES child ON DELETE SET NULL)",
            "INSERT INTO child VALUES (1)",
            "INSERT INTO grandchild VALUES (1)",
            "CREATE TRIGGER gone AFTER UPDATE ON grandchild BEGIN UPDATE far SET ok = 'no'; END",
        ],
        'DROP TABLE IF EXISTS main."NEAR"',
    ),
    "the default of a child of a dropped table": (
        [
            "CREATE TABLE child(ok BOOLEAN DEFAULT 'no' REFERENCES near ON DELETE SET DEFAULT)",
            "INSERT INTO child VALUES (1)",
        ],
        "DROP TABLE near",
    ),
    "a dropped table that refers to itself": (
        [
            "CREATE TABLE tree(id INTEGER PRIMARY KEY, parent REFERENCES tree ON DELETE CASCADE)",
            "INSERT INTO tree VALUES (1, NULL), (2, 1)",
            "CREATE TRIGGER gone AFTER DELETE ON tree BEGIN UPDATE far SET ok = 'no'; END",
        ],
        "DROP TABLE tree",
    ),
    "a dropped temporary table": (
        [
            "CREATE TEMP TABLE parent(id PRIMARY KEY)",
            "CREATE TEMP TABLE child(id REFERENCES parent ON DELETE CASCADE)",
            "INSERT INTO parent VALUES (1)",
            "INSERT INTO child VALUES (1)",
            "CREATE TEMP TRIGGER gone AFTER DELETE ON child BEGIN UPDATE far SET ok = 'no'; END",
        ],
        "DROP TABLE parent",
    ),
}


@pytest.mark.parametrize("way", WAYS_TO_A_TYPED_COLUMN)
@pytest.mark.parametrize("before", ["nothing", "a new connection", "BEGIN", "ALTER"])
def test_a_typed_column_is_guarded_on_each_way_to_it(writer: Session, way: str, before: str) -> None:
    schema, write = WAYS_TO_A_TYPED_COLUMN[way]
    for sql in "CREATE TABLE near(id PRIMARY KEY)", "CREATE TABLE far(ok BOOLEAN)", "INSERT INTO near VALUES (1)":
        writer.run(sql)
    for sql in "INSERT INTO far VALUES (1)", *schema:
        writer.run(sql)
    if before == "a new connection" and writer.temporary.are_none:
        writer.reconnect("to lose the triggers")
    elif before == "BEGIN":
        writer.run("BEGIN")
    elif before == "ALTER":  # it removes the triggers
        writer.run("BEGIN")
        writer.run("ALTER TABLE t ADD COLUMN more")
    with pytest.raises(IntegrityError, match="ok is BOOLEAN"):
        writer.run(write)
    assert writer.run("SELECT id, ok FROM near, far").fetchall() == [(1, 1)]


@pytest.mark.parametrize("begin", ["SELECT 1", "BEGIN"])
def test_a_drop_is_guarded_among_many_tables(writer: Session, begin: str) -> None:
    """With so many, a change of the schema removes the triggers that check values."""
    writer.run(begin)
    for number in range(33):
        writer.run(f"CREATE TABLE c{number}(ok BOOLEAN DEFAULT 'no' REFERENCES t ON DELETE SET DEFAULT)")
    writer.run("INSERT INTO c7 VALUES (1)")
    with pytest.raises(IntegrityError, match=r"c7\.ok is BOOLEAN"):
        writer.run("DROP TABLE t")
    writer.run("DELETE FROM c7")
    writer.run("DROP TABLE t")


def test_a_series_of_drops_does_not_read_the_whole_schema(writer: Session, caplog: pytest.LogCaptureFixture) -> None:
    writer.run("CREATE TABLE child(at DATETIME, t REFERENCES t ON DELETE CASCADE)")
    writer.run("CREATE TABLE alone(at DATETIME)")
    caplog.set_level("DEBUG", "dqshell")
    for table in "alone", "missing", "t", "child":
        writer.run(f"DROP TABLE IF EXISTS {table}")
    assert "reading the schema" not in caplog.text
    writer.run("SELECT 1 FROM sqlite_master")
    assert "reading the schema" in caplog.text


def test_what_the_updates_of_an_import_can_reach_is_guarded(cluster: Sandbox, writer: Session) -> None:
    writer.run("CREATE TABLE source(id PRIMARY KEY, a)")
    writer.run("INSERT INTO source VALUES ('one', 1)")
    writer.run("CREATE TRIGGER copied AFTER UPDATE ON source BEGIN INSERT INTO t(ok) VALUES (NEW.a); END")
    words = "import", "-", "source", "-H", "--on-conflict", "update"
    done = within("-s", cluster.addresses[0], *words, stdin="id,a\none,no\n", DQSHELL_DATABASE=writer.database)
    assert (done.code, "t.ok is BOOLEAN" in done.stderr) == (1, True), done


def test_only_the_tables_that_a_write_can_reach_are_guarded(writer: Session) -> None:
    writer.run("CREATE TABLE log(at DATETIME)")
    for name in "abc":
        writer.run(f"CREATE TABLE {name}(id PRIMARY KEY, at DATE, t REFERENCES t ON DELETE SET NULL)")
        writer.run(f"CREATE TRIGGER {name} AFTER DELETE ON {name} BEGIN INSERT INTO log SELECT max(at) FROM a; END")
    writer.reconnect("to lose the triggers")
    for sql, guarded in ("DELETE FROM t", ""), ("INSERT INTO b(id) VALUES (1)", "b"), ("DELETE FROM c", "b log"):
        writer.run(sql)
        tables = writer.run("SELECT DISTINCT tbl_name FROM sqlite_temp_master ORDER BY 1").fetchall()
        assert [name for (name,) in tables] == guarded.split()


def test_the_first_write_of_a_transaction_reads_nothing_before(cluster: Sandbox, writer: Session) -> None:
    """After a read, another client's commit would make that write fail."""
    writer.run("CREATE TRIGGER noted AFTER DELETE ON t BEGIN SELECT 1; END")
    with Session(cluster.addresses, writer.database) as other:
        other.run("BEGIN")
        connection = other._state.link.connection
        requests = connection.requests
        other.run("DELETE FROM t")
        assert connection.requests == requests + 1


def test_what_a_transaction_has_taken_back_is_made_again(writer: Session) -> None:
    writer.run("CREATE TABLE u(ok BOOLEAN)")
    for end in ("ROLLBACK", "COMMIT"):
        writer.run("BEGIN")
        writer.run("SAVEPOINT s")
        writer.run("INSERT INTO u VALUES (1)")
        writer.run("ROLLBACK TO s")
        with pytest.raises(IntegrityError):
            writer.run("INSERT INTO u VALUES ('no')")
        writer.run(end)
        with pytest.raises(IntegrityError):
            writer.run("INSERT INTO u VALUES ('no')")


def test_a_look_at_the_schema_leaves_temporary_tables_possible(cluster: Sandbox, writer: Session) -> None:
    with Session(cluster.addresses, writer.database, create=True) as reader:
        reader.run("SELECT * FROM t")
        reader.run("BEGIN")
        reader.run("CREATE TEMP TABLE own AS SELECT * FROM t")
        reader.run("INSERT INTO own(ok) VALUES (NULL)")
        reader.run("INSERT INTO t(ok) VALUES (NULL)")
        reader.run("ROLLBACK")


def test_a_virtual_table_that_the_server_does_not_know_is_left_alone(cluster: Sandbox, writer: Session) -> None:
    """As a restored dump can have one."""
    writer.run("PRAGMA writable_schema = ON")
    sql = "CREATE VIRTUAL TABLE odd USING unknown(at DATE)"
    writer.run(f"INSERT INTO sqlite_schema VALUES ('table', 'odd', 'odd', 0, '{sql}')")
    writer.run("PRAGMA writable_schema = OFF")
    with Session(cluster.addresses, writer.database) as other:
        assert other.run("SELECT ok FROM t WHERE id = 3").fetchall() == [(None,)]


@pytest.mark.parametrize("in_transaction", [False, True])
def test_the_busy_timeout_holds_for_a_table_that_needs_triggers(
    cluster: Sandbox, writer: Session, in_transaction: bool
) -> None:
    with Session(cluster.addresses, writer.database) as second:
        second.limits.busy, second.limits.statement = 0.05, 20
        writer.run("BEGIN IMMEDIATE")
        if in_transaction:
            second.run("BEGIN")
        for _ in range(2):
            with pytest.raises(Busy):
                second.run("INSERT INTO t(ok) VALUES (1)")
        writer.run("UPDATE t SET note = 'newer'")
        writer.run("COMMIT")
        assert second.run("INSERT INTO t(ok) VALUES (1)").rows_affected == 1
        with pytest.raises(IntegrityError):
            second.run("INSERT INTO t(ok) VALUES ('no')")
