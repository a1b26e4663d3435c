"""The bound that allows a retry is never below SQLite's own count of steps, and is small for ordinary work."""

import os
import sqlite3
from contextlib import closing
from random import Random

import pytest

from dqshell.driver.bound.program import Unbounded
from dqshell.driver.bound.tables import MAX_ROWS
from dqshell.driver.bound.work import Work
from dqshell.errors import ProgrammingError
from dqshell.sqltext.statement import Statement
from tests.driver.random_work import Maker, steps_of
from tests.facts import Facts

SEEDS = int(os.environ.get("DQSHELL_TEST_SEEDS", "12"))
# So whatever is allowed ends within 300 million steps, which take about three seconds.
STEPS_PER_ROW, STEPS_FOR_SCHEMA = 100, 2000


def query_of(database):
    def query(sql, params):
        try:
            return database.execute(sql, params).fetchall()
        except sqlite3.Error as error:
            raise ProgrammingError(str(error)) from None

    return query


def bound(database, sql, earlier):
    work = Work(query_of(database), [(text, 1) for text in earlier])
    try:
        return work.rows_examined(Statement(sql))
    except Unbounded:
        return float("inf")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_sqlite_never_takes_more_steps_than_the_bound_allows(seed):
    maker = Maker(Random(seed))
    allowed = 0
    with closing(maker.database()) as database:
        for _ in range(40):
            sql = maker.statement()
            earlier = [maker.statement()] if maker.random.random() < 0.25 else []
            rows = bound(database, sql, earlier)
            if rows > MAX_ROWS:
                continue
            allowed += 1
            most = STEPS_PER_ROW * rows + STEPS_FOR_SCHEMA
            database.execute("BEGIN")
            for text in earlier:
                steps_of(database, text, 1_000_000)
            if database.in_transaction:  # an interrupt ends it
                assert steps_of(database, sql, most) <= most, (earlier, sql)
            database.rollback()
    assert allowed


@pytest.fixture(scope="module")
def shop():
    """Its tables have 3, 2,000, 40,000 and 3,100,000 rows."""

    def numbers(count):
        return f"(WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {count}) SELECT n FROM c)"

    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript(f"""
            CREATE TABLE shops (id INTEGER PRIMARY KEY, name TEXT, tags, updated_at);
            CREATE TABLE customers (id INTEGER PRIMARY KEY, shop INTEGER REFERENCES shops ON DELETE CASCADE, name TEXT);
            CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER REFERENCES customers ON DELETE CASCADE, sum);
            CREATE TABLE visits (customer REFERENCES customers, ids);
            CREATE TABLE events (id INTEGER PRIMARY KEY);
            CREATE TABLE empty (n);
            CREATE TABLE format (id INTEGER PRIMARY KEY, parent REFERENCES format(id));
            CREATE VIEW ranked AS SELECT id, (SELECT count(*) FROM customers WHERE name < c.name) FROM customers c;
            CREATE TRIGGER unrank INSTEAD OF DELETE ON ranked BEGIN SELECT 1; END;
            CREATE INDEX by_customer ON orders (customer);
            CREATE INDEX unfit ON visits (customer);  -- the column has no type, so the key cannot use it
            CREATE VIEW totals AS SELECT customer, sum(sum) AS total FROM orders GROUP BY 1;
            INSERT INTO shops SELECT n, 'shop', '["a", "b"]', 0 FROM {numbers(3)};
            INSERT INTO customers SELECT n, 1 + n % 3, 'name' || n FROM {numbers(2000)};
            INSERT INTO orders SELECT n, 1 + n % 2000, n FROM {numbers(40_000)};
            INSERT INTO visits SELECT n, '[]' FROM {numbers(2000)};
            INSERT INTO visits SELECT 1, json_group_array(n) FROM {numbers(2000)};
            INSERT INTO events SELECT n FROM {numbers(3_100_000)};
            CREATE TRIGGER stamp AFTER UPDATE OF name ON shops BEGIN
                UPDATE shops SET updated_at = datetime() WHERE id = new.id;
            END;
            CREATE TRIGGER rank AFTER INSERT ON empty BEGIN SELECT count(*) FROM empty WHERE n < new.n; END;
            PRAGMA foreign_keys = 1;""")
        yield database


def why_long(database, sql, *params, after=()):
    return Work(query_of(database), [(text, 1) for text in after]).why_long([(sql, 1)], params)


@pytest.mark.slow
@pytest.mark.parametrize(
    "sql",
    [
        "SELECT * FROM events WHERE id = 7",
        "SELECT * FROM events WHERE id > 500 ORDER BY id LIMIT 100",
        "SELECT max(id) FROM events",
        "SELECT count(*) FROM customers c JOIN orders o ON o.customer = c.id JOIN events e ON e.id = o.id",
        "SELECT name, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customers c",
        "SELECT * FROM totals ORDER BY total DESC LIMIT 3",
        "SELECT id FROM orders UNION SELECT id FROM customers ORDER BY 1",
        "SELECT name, rank() OVER (ORDER BY name), sum(id) OVER (ORDER BY id) FROM customers",
        "SELECT DISTINCT customer FROM orders",
        "SELECT value FROM shops, json_each(tags)",
        "SELECT value FROM shops, json_each(coalesce(tags, '[]'))",
        "SELECT printf('%d * %d', id, 2), group_concat(name) FROM customers WHERE name LIKE 'a%'",
        "INSERT INTO format VALUES (1, NULL)",
        "WITH ids AS (SELECT value FROM json_each('[1, 2]')) SELECT * FROM events WHERE id IN ids",
        "SELECT m.name, p.name FROM sqlite_master m, pragma_table_info(m.name) p",
        "UPDATE shops SET name = 'x'",
        "UPDATE customers SET name = upper(name)",
        "UPDATE orders SET sum = 0 WHERE customer = 5",
        "DELETE FROM customers WHERE id = 1",
        "INSERT INTO shops (name, tags) VALUES (printf('%05d', 1), randomblob(5000))",
        "INSERT INTO orders SELECT id + 50000, customer, sum FROM orders",
        "INSERT OR REPLACE INTO orders VALUES (1, 1, 1)",
        "INSERT INTO events VALUES (1) ON CONFLICT DO NOTHING RETURNING id",
        "CREATE INDEX by_sum ON orders (sum)",
        "ALTER TABLE events RENAME TO log",
        "DROP TABLE orders",
    ],
)
def test_ordinary_work_is_short(shop, sql):
    assert why_long(shop, sql) == ""


@pytest.mark.parametrize(
    ("sql", "reason"),
    [
        ("SELECT count(*) FROM customers a, customers b", "customers"),
        ("SELECT * FROM events WHERE id % 7 = 9 LIMIT 1", "events"),
        ("SELECT count(*) FROM events", "events"),
        ("SELECT count(*) FROM customers WHERE id IN (SELECT id FROM orders WHERE sum > customers.id)", "orders"),
        ("SELECT count(*) FROM visits, json_each(ids) a, json_each(ids) b", "visits"),
        ("SELECT 1 FROM visits, json_each(coalesce(ids, '[]')) a, json_each(ifnull(ids, '[]')) b", "visits"),
        ("SELECT 1 FROM visits, json_each(iif(ids > '', ids, '[]'))", "json_each"),
        ("SELECT max(length(x)) FROM (SELECT group_concat(id) OVER (ORDER BY id) AS x FROM orders)", "orders"),
        ("DELETE FROM ranked WHERE id > 5", "customers"),
        ("SELECT count(*) FROM shops, json_each(replace(tags, 'a', tags))", "json_each"),
        ("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c", "recursive"),
        ("SELECT length(randomblob(1000 * 1000 * 900))", "randomblob"),
        ("SELECT instr(hex(zeroblob(2000000)), hex(zeroblob(1000000)) || '1')", "million"),
        ("SELECT count(*) FROM orders WHERE printf('%.900000c', 'x') || id = ''", "orders"),
        ("DELETE FROM shops WHERE id = 1", "visits"),
        ("UPDATE customers SET id = -id", "visits"),
        ("DROP TABLE customers", "visits"),
        ("INSERT INTO empty SELECT id FROM orders", "empty"),
        ("CREATE INDEX down ON events (-id)", "events"),
        ("SELECT * FROM missing", "cannot explain"),
    ],
)
def test_what_may_be_long_has_its_reason(shop, sql, reason):
    assert why_long(shop, sql) == Facts(reason)


def test_a_lookup_by_an_index_among_more_than_a_million_rows_is_short():
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript("""
            CREATE TABLE orders AS
                WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 1100000)
                SELECT n / 3 AS customer FROM c;
            CREATE INDEX by_customer ON orders (customer);""")
        assert why_long(database, "SELECT * FROM orders WHERE customer = ?", 77) == ""


@pytest.mark.slow
def test_the_values_of_parameters_count(shop):
    sql = "SELECT count(*) FROM json_each(?1) a, json_each(?1) b"
    assert why_long(shop, sql, "[1,\n 2]") == ""
    assert why_long(shop, sql, str([*range(2000)]))
    assert why_long(shop, "SELECT * FROM events LIMIT ?", 10) == ""
    assert why_long(shop, "SELECT * FROM events LIMIT ?", -1)


@pytest.mark.parametrize(
    ("earlier", "sql"),
    [
        ("INSERT INTO shops (name) SELECT name FROM customers", "SELECT count(*) FROM shops a, shops b"),
        ("UPDATE orders SET customer = 1", "SELECT count(*) FROM orders a JOIN orders b USING (customer)"),
        ("DROP INDEX by_customer", "SELECT (SELECT count(*) FROM orders WHERE customer = c.id) FROM customers c"),
        ("CREATE TRIGGER new AFTER INSERT ON orders BEGIN SELECT 1; END", "INSERT INTO orders VALUES (0, 1, 1)"),
    ],
)
def test_the_changes_of_the_lost_transaction_count(shop, earlier, sql):
    assert (why_long(shop, sql), bool(why_long(shop, sql, after=[earlier]))) == ("", True)
    assert why_long(shop, "UPDATE shops SET name = '' WHERE id = 1", after=[earlier]) == ""


@pytest.mark.parametrize(
    ("earlier", "sql"),
    [
        (["CREATE TABLE p (id INTEGER PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p)"], "INSERT INTO p VALUES (1)"),
        (["CREATE TABLE IF NOT EXISTS customers (shop REFERENCES shops)"], "UPDATE shops SET name = ''"),
        (
            ["CREATE TRIGGER IF NOT EXISTS stamp AFTER UPDATE ON shops BEGIN SELECT 1; END"],
            "UPDATE shops SET name = ''",
        ),
        (["UPDATE orders SET sum = 0"], f"INSERT INTO shops (name) VALUES {', '.join(['(1)'] * 1000)}"),
    ],
    ids=["new tables", "existing table", "existing trigger", "unrelated update"],
)
def test_harmless_changes_of_the_lost_transaction_do_not_count(shop, earlier, sql):
    assert why_long(shop, sql, after=earlier) == ""


def test_a_search_of_a_small_full_text_table_is_short_and_its_rebuild_is_not():
    with closing(sqlite3.connect(":memory:")) as database:
        database.executescript("CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES ('hello')")
        database.execute("CREATE TABLE other AS SELECT zeroblob(2000000)")
        assert why_long(database, "SELECT * FROM notes WHERE notes MATCH 'hello' ORDER BY rank") == ""
        assert why_long(database, "INSERT INTO notes (body) VALUES ('notes')") == ""
        assert why_long(database, "DELETE FROM notes WHERE rowid = 1") == ""
        assert why_long(database, "INSERT INTO notes (notes) VALUES ('rebuild')") == Facts("notes")
