"""What people type most, and what they want next: it stands among the first in the menu."""

import pytest
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document

from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.repl.completer import ShellCompleter
from dqshell.repl.schema_names import SchemaNames

COLUMNS = {
    "users": ("id", "name", "email"),
    "orders": ("id", "user_id", "total"),
    "Order Items": ("order_id", "unit price"),
    "recent_orders": ("id",),
}
NAMES = SchemaNames(
    [("view" if name == "recent_orders" else "table", name, None) for name in COLUMNS]
    + [("index", "users_by_name", None)]
    + [(None, table, column) for table, columns in COLUMNS.items() for column in columns]
)
SOURCES = {"NODE": lambda: ["n1.invalid:9001"], "DATABASE": lambda: ["app"]}
FIRST = 6

# The cursor is at the end, or at the bar. test_candidates.py has the cases in which the exact order is known.
CASES = r"""
SEL => SELECT
INS => INSERT
UPD => UPDATE
CRE => CREATE
SELECT  => *
SELECT *  => FROM
SELECT * FR => FROM
SELECT * FROM Ord => "Order Items"
SELECT * FROM users W => WHERE
SELECT * FROM users u  => WHERE
SELECT * FROM users u JOIN  => orders
SELECT * FROM users u JOIN orders  => ON
SELECT * FROM users u JOIN orders o ON u.id  => =
SELECT * FROM users JOIN orders USING ( => id
SELECT * FROM users JOIN orders USING (i => id
SELECT * FROM users LEFT  => JOIN
SELECT * FROM users WHERE  => id
SELECT * FROM users WHERE name  => LIKE
SELECT * FROM users WHERE id NOT  => IN
SELECT * FROM users WHERE EXISTS ( => SELECT
SELECT * FROM users ORDER BY  => id
SELECT * FROM users ORDER BY name D => DESC
SELECT * FROM users GROUP  => BY
SELECT * FROM users GROUP BY name  => HAVING
SELECT * FROM users LIMIT 10  => OFFSET
SELECT name, | FROM users => id
SELECT count( => *
SELECT DISTINCT | FROM users => name
SELECT upper(| FROM users => name
SELECT CASE  => WHEN
SELECT CASE WHEN id = 1  => THEN
SELECT CASE WHEN id = 1 THEN 2  => ELSE
SELECT CASE WHEN id = 1 THEN 2 ELSE 3  => END
SELECT CAST(id  => AS
SELECT id FROM users UNION  => SELECT
SELECT id FROM users UNION ALL  => SELECT
SELECT id FROM users EXCEPT  => SELECT
SELECT row_number() OVER  => (
SELECT row_number() OVER ( => PARTITION BY
SELECT * FROM pragma_t => pragma_table_info(
INSERT INTO  => users
INSERT INTO users (id,  => name
INSERT INTO users VALUES  => (
INSERT INTO users VALUES (1, 'a')  => RETURNING
INSERT INTO users VALUES (1, 'a') ON  => CONFLICT
INSERT INTO users VALUES (1, 'a') ON CONFLICT  => DO NOTHING
INSERT INTO users VALUES (1, 'a') ON CONFLICT(id) DO UPDATE SET  => name
INSERT INTO users VALUES (1) RETURNING  => id
INSERT OR  => REPLACE
REPLACE  => INTO
UPDATE  => users
UPDATE users SET name = 'x'  => WHERE
UPDATE users SET name = 'x',  => email
DELETE FROM  => users
DELETE FROM users  => WHERE
DELETE FROM users WHERE  => id
CREATE  => TABLE
CREATE TABLE  => IF NOT EXISTS
CREATE TABLE t (id INT => INTEGER
CREATE TABLE t (id INTEGER PRIMARY KEY, name  => TEXT
CREATE TABLE t (id INTEGER, name TEXT NOT  => NULL
CREATE TABLE t (id INTEGER REFERENCES  => users
CREATE TABLE t (id INTEGER)  => STRICT
CREATE TABLE t AS  => SELECT
CREATE INDEX i  => ON
CREATE INDEX i ON  => users
CREATE UNIQUE  => INDEX
CREATE VIEW v  => AS
CREATE VIEW v AS  => SELECT
CREATE TRIGGER t  => AFTER
CREATE TRIGGER t AFTER  => INSERT
CREATE TRIGGER t AFTER INSERT  => ON
CREATE TRIGGER t AFTER INSERT ON  => users
ALTER TABLE  => users
ALTER TABLE users RENAME  => TO
ALTER TABLE users RENAME COLUMN  => name
ALTER TABLE users RENAME COLUMN name  => TO
DROP  => TABLE
DROP TABLE  => users
DROP TABLE IF  => EXISTS
DROP TABLE IF EXISTS  => users
DROP VIEW  => recent_orders
PRAGMA  => table_info
PRAGMA foreign => foreign_keys
EXPLAIN  => QUERY PLAN
EXPLAIN QUERY PLAN  => SELECT
BEGIN  => IMMEDIATE
COM => COMMIT
ROLLBACK  => TO
WITH x AS ( => SELECT
WITH x AS (SELECT id AS a FROM users) SELECT * FROM  => x
.set  => mode
.set toolbar  => on
.import file.csv  => users
.schema  => users
.drain  => n1.invalid:9001
\d  => users
\d u => users
SHOW  => TABLES
DESC  => users
USE  => app
SELECT * FROM main. => users
"""


@pytest.mark.parametrize("case", CASES.strip("\n").split("\n"))
def test_what_is_wanted_stands_among_the_first(case: str) -> None:
    typed, _, wanted = case.rpartition("=> ")
    before, _, after = typed[:-1].partition("|")
    completer = ShellCompleter(COMMANDS, lambda: NAMES, SOURCES)
    event = CompleteEvent(completion_requested=True)
    offers = [offer.text for offer in completer.get_completions(Document(before + after, len(before)), event)]
    assert [offer for offer in offers[:FIRST] if offer.lower().startswith(wanted.lower())], offers[:FIRST]
