"""The estimate of a statement's work, from the plans of a real server. None of the statements is run."""

import sqlite3
from contextlib import closing, suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.driver import Connection
from dqshell.errors.classes import ConnectionLost, ProgrammingError
from dqshell.sql.cost.estimate import huge_work, may_be_huge
from dqshell.sql.cost.named_tables import one_by_one
from dqshell.sql.cost.table_sizes import table_rows
from dqshell.sqltext.statement import Statement
from tests.conftest import STEADY_LATENCY_MS, running_sandbox

pytestmark = pytest.mark.slow


def filling(table, rows, values):
    numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows})"
    return f"{numbers} INSERT INTO {table} SELECT {values} FROM n"


SCHEMA = [
    "CREATE TABLE Users (id INTEGER PRIMARY KEY, name, kind, seen DATETIME, active BOOLEAN)",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, user INT, kind, price)",
    "CREATE INDEX by_user ON orders (user, price)",
    "CREATE TABLE big (id INTEGER PRIMARY KEY, x)",
    "CREATE TABLE sparse (id INTEGER PRIMARY KEY)",
    "CREATE TABLE keyed (a INT, b, PRIMARY KEY (a DESC, b)) WITHOUT ROWID",
    "CREATE TABLE empty (x)",
    "CREATE TABLE child (parent REFERENCES Sparse)",
    "CREATE TABLE logged (x)",
    "CREATE TRIGGER log AFTER INSERT ON logged BEGIN DELETE FROM empty; END",
    "CREATE VIEW pairs AS SELECT a.name, b.price FROM users a, orders b",
    "CREATE VIEW renamed (n, p) AS SELECT * FROM pairs a",
    "CREATE VIEW sales AS SELECT a.name, b.* FROM users a JOIN orders b ON b.user = a.id",
    "CREATE VIEW few AS SELECT a.id FROM sparse a",
    """CREATE VIEW labelled(id, kind, sort) AS SELECT id, name, 0 FROM users WHERE id < 9
        UNION SELECT o.id, u.name || '/' || o.price, o.kind FROM users u JOIN orders o ON o.user = u.id""",
    "PRAGMA temp_store = MEMORY",
    'CREATE TEMP TABLE "my notes" (x)',
    filling("users", 10_000, "i, 'u' || i, i % 3, 1.5, 'yes'"),  # to select the last two would crash the node
    filling("orders", 30_000, "i, iif(i % 2, 1, i / 3), i % 3, i"),  # one user has half of them
    filling("big", 250_000, "i + 5000000, i"),
    filling("sparse", 10, "i << 50"),
    filling("keyed", 10_000, "i / 5, i"),
    filling('"my notes"', 10_000, "i"),
]
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)"

HUGE = [
    "SELECT count(*) FROM users, orders",
    "select/**/count(*)from[users]join'orders'on(1) -- LIMIT 1",
    "SELECT main.users.name FROM main.users, orders NOT INDEXED",
    "SELECT * FROM sparse LEFT JOIN (users a JOIN users b) ON 1",
    'SELECT count(*) FROM keyed, "my notes" AS "a b"',
    "SELECT * FROM pairs",
    "SELECT max(p) FROM renamed",
    "WITH users AS (SELECT 1) SELECT * FROM pairs",
    "WITH c AS MATERIALIZED (SELECT * FROM users) SELECT count(*) FROM c a, c b",
    "WITH c AS MATERIALIZED (SELECT * FROM users) SELECT count(*) FROM c a JOIN c b USING (kind)",
    "WITH c AS MATERIALIZED (SELECT * FROM pairs) SELECT * FROM c LIMIT 1",
    "SELECT 1 FROM sparse a, sparse b UNION ALL SELECT count(*) FROM users a, users b",
    "SELECT (SELECT count(*) FROM orders WHERE price > u.id) FROM users u",
    "SELECT * FROM users u WHERE EXISTS (SELECT 1 FROM orders WHERE price + u.id = 0)",
    "SELECT * FROM sparse WHERE id IN (SELECT price FROM pairs)",
    "SELECT count(*) FROM users a JOIN users b ON a.id < b.id",
    "SELECT count(*) FROM users u LEFT JOIN labelled l ON l.sort = u.kind",
    "SELECT count(*) FROM users JOIN orders USING (kind)",
    "SELECT count(*) FROM users a JOIN users b ON a.seen = b.seen AND a.active = b.active",
    "SELECT count(*) FROM orders a JOIN orders b ON a.user = b.user",
    "SELECT count(*) FROM users, orders WHERE user = 1",
    "SELECT count(*) FROM users u, orders o WHERE u.id IN (SELECT x FROM big)",
    "SELECT count(*) FROM pairs LIMIT 1",
    "SELECT * FROM pairs ORDER BY name || price LIMIT 1",
    "SELECT DISTINCT a.kind + b.kind FROM users a, users b LIMIT 9",
    "SELECT sum(price) OVER () FROM pairs LIMIT 1",
    "SELECT * FROM pairs WHERE name || price = '' LIMIT 1",
    "SELECT * FROM users CROSS JOIN big WHERE x < 0 AND kind < x LIMIT 1",
    "SELECT * FROM pairs LIMIT 1 OFFSET 200000000",
    "SELECT * FROM pairs LIMIT -1",
    "INSERT INTO empty (x) SELECT price FROM pairs WHERE 1 ON CONFLICT DO NOTHING",
    "INSERT INTO empty VALUES ((SELECT count(*) FROM pairs))",
    "WITH c AS (SELECT price FROM pairs) REPLACE INTO empty SELECT * FROM c",
    "CREATE TEMP TABLE t AS SELECT * FROM pairs",
    "UPDATE users AS u SET kind = o.kind FROM orders o",
    "UPDATE users SET (name, kind) = (SELECT 1, sum(x) FROM big WHERE x > users.id)",
    "DELETE FROM users WHERE NOT EXISTS (SELECT 1 FROM big WHERE x + 0 = users.id) RETURNING id",
    # Only a part of these can be judged.
    "INSERT INTO logged SELECT price FROM pairs",
    f"{ENDLESS} SELECT count(*) FROM n, pairs",
]
ORDINARY = [
    *("", "SELECT 1", "VALUES (1), (2)", "BEGIN", "COMMIT", "PRAGMA table_info(users)", "EXPLAIN SELECT * FROM pairs"),
    *("CREATE TABLE t (x)", "DROP TABLE big", "ALTER TABLE big ADD y", "CREATE VIEW v AS SELECT * FROM pairs"),
    *("INSERT INTO nowhere VALUES (?, :x)", "INSERT INTO empty DEFAULT VALUES", "DELETE FROM logged"),
    "UPDATE big SET x = ? WHERE id = ?",
    "DELETE FROM sparse WHERE id = 1",
    "SELECT count(*) FROM big",
    "SELECT * FROM big ORDER BY x",
    "SELECT * FROM sqlite_master m, pragma_table_info(m.name)",
    "SELECT * FROM users, json_each(users.name)",
    "SELECT * FROM sales ORDER BY name",
    "SELECT * FROM users u LEFT JOIN orders o ON o.user = u.id",
    "SELECT * FROM users u JOIN orders o ON o.user = u.id OR o.id = u.id",
    "SELECT * FROM orders a LEFT JOIN orders b ON b.user = a.id",
    "SELECT * FROM users a JOIN users b USING (name)",
    "SELECT * FROM users LEFT JOIN keyed ON a = id",
    # These columns only have the name of one with few values.
    "SELECT count(*) FROM users u LEFT JOIN labelled l ON l.kind = u.name",
    "WITH c AS MATERIALIZED (SELECT id kind FROM users) SELECT count(*) FROM c a JOIN c b USING (kind)",
    "WITH c(kind) AS MATERIALIZED (SELECT kind || name FROM users) SELECT count(*) FROM c a JOIN c b USING (kind)",
    "SELECT * FROM sparse a, sparse b, sparse c",
    "SELECT * FROM users a, few",
    "SELECT * FROM users WHERE id IN few",
    "SELECT * FROM users a WHERE kind < (SELECT count(*) FROM sparse a WHERE a.id > kind)",
    "SELECT * FROM users CROSS JOIN orders WHERE lower(name) = 'u7' OR name = 'u8'",
    "SELECT * FROM big a, big b WHERE a.id BETWEEN 5100000 AND 5100100 AND b.id < 5000100",
    "SELECT * FROM renamed LIMIT 10",
    "SELECT * FROM users a, users b WHERE a.id < b.id LIMIT 5, 10",
    "SELECT * FROM users a, users b WHERE a.id <> b.id AND b.name LIKE 'u1%' LIMIT 10",
    "SELECT * FROM pairs UNION ALL SELECT * FROM pairs LIMIT 10",
    "SELECT count(*) FROM (SELECT * FROM pairs LIMIT 10)",
    "SELECT * FROM (SELECT * FROM users LIMIT 5), orders",
    "SELECT * FROM users, (SELECT avg(price) FROM orders)",
    "SELECT EXISTS (SELECT 1 FROM pairs)",
    "SELECT * FROM users u WHERE EXISTS (SELECT 1 FROM orders WHERE id > u.id)",
    "SELECT (SELECT min(id) FROM orders WHERE id > o.id) FROM orders o",
    "SELECT * FROM orders o WHERE price = (SELECT max(price) FROM orders WHERE user = o.user)",
    "SELECT kind, (SELECT count(*) FROM orders WHERE kind = u.kind) FROM users u GROUP BY 1",
    "SELECT * FROM (SELECT user, avg(price) FROM orders GROUP BY user) JOIN orders USING (user)",
    "SELECT rank() OVER w FROM sales WHERE kind IS DISTINCT FROM 1 WINDOW w AS (ORDER BY price)",
    f"{ENDLESS} SELECT * FROM n LIMIT 10",
    filling("empty", 100, "i"),
]
UNJUDGED = [
    *("VACUUM", "PRAGMA integrity_check", "SELECT * FROM pragma_quick_check", "SELECT * FROM nowhere"),
    f"{ENDLESS} SELECT count(*) FROM n LIMIT 1",
    f"{ENDLESS} SELECT * FROM n WHERE i < 0 LIMIT 1",
    "INSERT INTO logged VALUES (1)",
    "DELETE FROM sparse WHERE id > 1",
    "INSERT INTO big VALUES (1, 1) ON CONFLICT DO UPDATE SET x = (SELECT count(*) FROM pairs)",
    pytest.param("SELECT " + "(" * 5000, id="deep"),
]


@pytest.fixture(scope="module")
def query(launcher):
    """Runs queries without the guards of a session, while another connection has the write lock."""
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        [address] = sandbox.addresses
        with Connection.connect(address) as connection, Connection.connect(address) as writer:
            connection.open("d")
            for sql in SCHEMA:
                connection.exec(sql)
            writer.open("d")
            writer.exec("BEGIN IMMEDIATE")
            yield lambda sql, params: connection.query(sql, params).fetchall()


def huge(query, sql, params=()):
    return huge_work(one_by_one(query), Statement(sql), params, ["main", "temp"])


@pytest.fixture
def local():
    with closing(sqlite3.connect(":memory:")) as connection:
        yield connection


def huge_in(local, sql):
    return huge(lambda *request: local.execute(*request).fetchall(), sql)


@pytest.mark.parametrize("sql", HUGE)
def test_huge_work_is_seen(query, sql):
    assert may_be_huge(Statement(sql))
    assert huge(query, sql).rows > 20e6


@pytest.mark.parametrize("sql", ORDINARY)
def test_ordinary_work_is_not_huge(query, sql):
    assert huge(query, sql) is None


@pytest.mark.parametrize("sql", UNJUDGED)
def test_what_cannot_be_judged_is_not_asked_about(query, sql):
    with suppress(ProgrammingError):
        assert huge(query, sql) is None


def test_parameters_count_with_their_values(query):
    sql = "SELECT * FROM users CROSS JOIN orders WHERE name LIKE :name LIMIT ?"
    assert huge(query, sql, ["u%", -1])
    assert not huge(query, sql, ["u%", 5])
    assert not huge(query, sql, ["it's", -1])


def test_sizes_of_tables(query):
    sizes = {"USERS": 10_000, "big": 250_000, "sparse": 10, "keyed": 10_000, "my notes": 10_000, "pairs": 0, "no": 0}
    assert {name: table_rows(query, name) for name in sizes} == sizes


@pytest.mark.parametrize(("sql", "requests"), [("SELECT * FROM t", 1), ("SELECT * FROM t a, t b", 3)])
def test_small_statements_take_few_requests_and_open_no_temporary_database(local, sql, requests):
    local.execute("CREATE TABLE t (x)")
    sent = []
    query = one_by_one(lambda sql, params: sent.append(sql) or local.execute(sql, params).fetchall())
    huge_work(query, Statement(sql), (), ["main"])
    assert len(sent) == requests
    assert len(local.execute("PRAGMA database_list").fetchall()) == 1


@pytest.mark.parametrize("rowid", ["i * 1000", "iif(i = 1, 1 << 60, i)", "i + (i % 2 << 40)"])
def test_gaps_in_the_ids_do_not_inflate_a_large_table(local, rowid):
    local.executescript(f"CREATE TABLE t (id INTEGER PRIMARY KEY); {filling('t', 120_000, rowid)}")
    assert table_rows(lambda *request: local.execute(*request).fetchall(), "t") == pytest.approx(120_000, 0.01)


def test_a_large_table_is_not_read_and_a_join_by_its_key_is_not_huge(local):
    local.executescript(f"CREATE TABLE t (id INTEGER PRIMARY KEY, x); {filling('t', 2_000_000, 'i, i')}")
    thousands = []
    local.set_progress_handler(lambda: thousands.append(1), 1000)
    assert huge_in(local, "SELECT * FROM t a JOIN t b ON a.x = b.id WHERE a.x > 0 ORDER BY b.x") is None
    assert len(thousands) < 2000  # fewer instructions than the table has rows


@pytest.mark.parametrize(("rows", "length"), [(5000, 2000), (300, 100_000)])
@pytest.mark.parametrize(
    "rest",
    [
        "WHERE lower(a.value) LIKE '%x%'",
        "WHERE lower(a.value) = 'x' AND a.id > 5",
        "WHERE a.value = b.value",
        "WHERE a.computed = 'x'",
        "WHERE a.computed = b.computed",
        "GROUP BY a.value",
    ],
)
def test_functions_see_a_bounded_number_of_bytes(local, rows, length, rest):
    seen = []
    for name, arguments in ("lower", 1), ("substr", 3):
        local.create_function(name, arguments, lambda value, *_: seen.append(len(value)) or "", deterministic=True)
    local.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, value, computed AS (lower(value)))")
    local.execute(filling("t", rows, f"i, i || hex(zeroblob({length // 2}))"))
    seen.clear()
    huge_in(local, f"SELECT 1 FROM t a, t b, t c {rest}")
    assert sum(seen) <= 2e6
    assert max(seen, default=0) <= 20_000


@pytest.mark.parametrize(
    ("length", "test", "is_huge"),
    [
        (2000, "value LIKE '%x%'", False),
        (2000, "value LIKE '%0%'", True),
        (30_000, "value LIKE '%0%'", True),
        (30_000, "value LIKE '%0%' AND name = 'n7'", False),
    ],
)
def test_filters_still_count_beside_large_values(local, length, test, is_huge):
    local.executescript(
        f"""CREATE TABLE t (name, value); {filling("t", 1000, f"'n' || i, hex(zeroblob({length // 2}))")};
        CREATE TABLE u (x); {filling("u", 30_000, "i")}"""
    )
    assert bool(huge_in(local, f"SELECT count(*) FROM t CROSS JOIN u WHERE {test}")) == is_huge


@pytest.mark.parametrize(
    ("rowid", "name"),
    [
        ("i", "iif(i > 3000 AND i % 10 < 7, i / 10 % 8, -i)"),  # all but the oldest rows
        ("i", "iif(i > 45000 AND i % 100 > 0, i % 3, -i)"),  # only the newest
        ("i", "iif(i < 20000, i % 3, -i)"),
        ("i", "iif(i BETWEEN 20000 AND 40000, i % 3, -i)"),
        ("iif(i > 3000, 3 * i + 9e6, i * 3000)", "iif(i > 3000 AND i % 10 < 7, i / 10 % 8, -i)"),  # after compaction
        ("i", "i / 100"),  # frequent at each end, but not in the table
        ("i", "i % 5000"),
    ],
)
def test_frequent_values_count_wherever_they_are(local, rowid, name):
    local.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, name)")
    local.execute(filling("t", 60_000, f"{rowid}, {name}"))
    local.execute("CREATE INDEX by_name ON t (name, id)")
    [(rows,)] = local.execute("SELECT sum(n * n) FROM (SELECT count(*) AS n FROM t GROUP BY name)")
    work = huge_in(local, "SELECT (SELECT count(*) FROM t b WHERE b.name = a.name) FROM t a")
    assert (work and work.rows) == (pytest.approx(rows, rel=0.5) if rows > 20e6 else None)


def test_a_lost_connection_is_not_hidden():
    def query(*_):
        raise ConnectionLost("gone")

    with pytest.raises(ConnectionLost):
        huge(query, "SELECT * FROM t")


@given(st.sampled_from(HUGE + ORDINARY), st.integers(0, 100), st.integers(1, 30))
def test_a_mistyped_statement_raises_only_the_error_of_the_server(query, sql, place, length):
    with suppress(ProgrammingError):
        huge(query, sql[:place] + sql[place + length :])
