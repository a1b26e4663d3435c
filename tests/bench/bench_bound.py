"""Which statements each limit of the bound would retry, and how long they block a node:  ./dev bench bound

Nothing is frozen. The bound is worked out on a real node, which then runs the statement. Times are its CPU seconds.
"""

from math import inf, isqrt
from unittest.mock import patch

from dqshell.driver import Connection
from dqshell.driver.bound import tables
from dqshell.driver.bound.program import Unbounded
from dqshell.driver.bound.work import Work
from dqshell.sqltext.statement import Statement
from tests.bench.big import cpu_time
from tests.conftest import UNHURRIED_MS, running_sandbox

LIMITS = 1_000_000, 2_000_000, 3_000_000, 5_000_000, 10_000_000

SCHEMA = """
CREATE TABLE products (id INTEGER PRIMARY KEY, name TEXT, price INTEGER, tags TEXT);
CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT UNIQUE, country INTEGER);
CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER, product INTEGER, day INTEGER, total INTEGER);
CREATE INDEX by_customer ON orders (customer);
CREATE INDEX by_day ON orders (day);
CREATE TABLE big (n INTEGER, word TEXT);
CREATE INDEX by_n ON big (n);
CREATE TABLE side (word TEXT);
CREATE TABLE copy (word TEXT UNIQUE)"""

ORDINARY = """\
SELECT * FROM orders WHERE id = 77
SELECT * FROM orders WHERE id IN (1, 2, 3)
SELECT * FROM orders WHERE customer = 77
SELECT * FROM orders WHERE customer = 77 ORDER BY day DESC LIMIT 5
SELECT * FROM orders ORDER BY id DESC LIMIT 20
SELECT * FROM orders WHERE id > 5000 ORDER BY id LIMIT 100
SELECT * FROM orders WHERE total = 999 LIMIT 10
SELECT * FROM orders ORDER BY total DESC LIMIT 10
SELECT max(id) FROM orders
SELECT count(*) FROM orders
SELECT sum(total) FROM orders WHERE day BETWEEN 10 AND 17
SELECT day, count(*) FROM orders GROUP BY day
SELECT product, sum(total) FROM orders GROUP BY product ORDER BY 2 DESC LIMIT 10
SELECT * FROM customers WHERE name = 'name77'
SELECT * FROM customers WHERE name LIKE '%777%'
SELECT * FROM customers ORDER BY name LIMIT 50 OFFSET 500
SELECT DISTINCT country FROM customers
SELECT country, count(*) FROM customers GROUP BY country
SELECT * FROM products WHERE price > (SELECT avg(price) FROM products)
SELECT name, rank() OVER (ORDER BY price) FROM products
SELECT value, count(*) FROM products, json_each(tags) GROUP BY value
SELECT name FROM products UNION SELECT name FROM customers WHERE country = 3
SELECT * FROM orders o JOIN customers c ON c.id = o.customer WHERE o.id = 77
SELECT * FROM customers c JOIN orders o ON o.customer = c.id WHERE c.name = 'name77'
SELECT * FROM orders o JOIN products p ON p.id = o.product WHERE o.day = 7
SELECT * FROM customers c WHERE NOT EXISTS (SELECT 1 FROM orders WHERE customer = c.id)
SELECT name, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customers c WHERE country = 3
SELECT country, sum(total) FROM orders o JOIN customers c ON c.id = o.customer GROUP BY country
SELECT name FROM sqlite_master WHERE type = 'table'
WITH RECURSIVE days(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM days WHERE n < 7) SELECT n FROM days""".splitlines()

# These are never run.
HARMFUL = """\
SELECT count(*) FROM orders, customers
SELECT count(*) FROM products a, products b, products c
SELECT count(*) FROM customers a JOIN customers b ON a.name < b.name
SELECT count(*) FROM orders a JOIN orders b USING (day)
SELECT (SELECT count(*) FROM orders WHERE total > c.id) FROM customers c
SELECT count(*) FROM products, json_each(tags) a, orders WHERE a.value > total
SELECT max(length(x)) FROM (SELECT group_concat(id) OVER (ORDER BY id) AS x FROM orders)
SELECT instr(hex(zeroblob(2000000)), hex(zeroblob(1000000)) || '1')
UPDATE customers SET country = (SELECT count(*) FROM orders WHERE total > customers.id)
WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c""".splitlines()

# Each is run on the largest table `side` with which it would be retried.
AT_THE_LIMIT = """\
SELECT count(*) FROM side a, side b WHERE a.word < b.word
SELECT count(DISTINCT a.word || b.word) FROM side a, side b
SELECT count(*) FROM side a, side b GROUP BY a.word || b.word ORDER BY 1 LIMIT 1
INSERT INTO copy SELECT a.word || b.word FROM side a, side b""".splitlines()


def main() -> None:
    with running_sandbox(1, UNHURRIED_MS) as sandbox, Connection.connect(sandbox.addresses[0], 600) as node:
        pid = sandbox.status()[0].pid
        assert pid is not None
        node.open("shop")
        node.exec(SCHEMA)
        _fill(node, "products", "i, 'name' || i, i % 90, '[1, 2]'", 2000)
        _fill(node, "customers", "i, 'name' || i, i % 50", 100_000)
        _fill(node, "orders", "i, i / 11, i % 2000, i / 1000, i * 7 % 1000", 1_100_000)
        for limit in LIMITS:
            with patch.object(tables, "MAX_ROWS", limit):
                _measure(node, pid, limit)


def _measure(node: Connection, pid: int, limit: int) -> None:
    print(f"{limit:,} rows")
    for name, statements in ("ordinary", ORDINARY), ("harmful", HARMFUL):
        print(f"  {sum(_bound(node, sql) <= limit for sql in statements)} of {len(statements)} {name} ones are retried")

    _fill(node, "big", "i / 3, ''", limit)
    before = cpu_time(pid)
    _bound(node, "SELECT * FROM big WHERE n = 7")
    print(f"  {cpu_time(pid) - before:.1f} s: the bound itself, for a lookup in a table of that size")

    for sql in AT_THE_LIMIT:
        node.exec("BEGIN")
        _fill(node, "side", "hex(randomblob(8))", isqrt(limit))
        while _bound(node, sql) > limit:
            node.exec("DELETE FROM side WHERE rowid > 0.99 * (SELECT max(rowid) FROM side)")
        before = cpu_time(pid)
        if sql.startswith("SELECT"):
            node.query(sql).fetchall()
        else:
            node.exec(sql)
        print(f"  {cpu_time(pid) - before:.1f} s: {sql}", flush=True)
        node.exec("ROLLBACK")


def _fill(node: Connection, table: str, values: str, rows: int) -> None:
    """Add rows until the table has so many."""
    [(present,)] = node.query(f"SELECT count(*) FROM {table}").fetchall()
    assert isinstance(present, int)
    for first in range(present, rows, 100_000):
        numbers = f"SELECT {first} UNION ALL SELECT i + 1 FROM s LIMIT {min(100_000, rows - first)}"
        node.exec(f"WITH RECURSIVE s(i) AS ({numbers}) INSERT INTO {table} SELECT {values} FROM s")


def _bound(node: Connection, sql: str) -> float:
    try:
        return Work(lambda question, params: node.query(question, params).fetchall()).rows_examined(Statement(sql))
    except Unbounded:
        return inf


if __name__ == "__main__":
    main()
