"""An example of each form of statement in SQLite's grammar, and of each PRAGMA, for test_grammar.py.

A scene has one statement on each line, or on several if the further ones are indented. It begins with the tables of
SCHEMA, and each statement sees what those before it have done. "! " marks a statement that fails in SQLite.
"""

import re

NEWEST_SQLITE = (3, 53)
"""The release whose syntax diagrams and PRAGMAs the examples follow. Older ones reject some of them."""

SCHEMA = [
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE, b NOT NULL DEFAULT 0 CHECK (b >= 0))",
    "CREATE INDEX t_b ON t (b)",
    "CREATE TABLE child (t_id REFERENCES t, note)",
    "INSERT INTO t VALUES (1, 'one', 10), (2, 'two', 20), (3, NULL, 20)",
    "INSERT INTO child VALUES (1, 'first')",
]

ADD_COLUMN = """
ALTER TABLE t ADD COLUMN plain
ALTER TABLE main.t ADD typed VARCHAR(10) COLLATE NOCASE DEFAULT 'x'
ALTER TABLE t ADD COLUMN checked CHECK (checked > 0)
ALTER TABLE t ADD COLUMN named DEFAULT 1 CONSTRAINT positive CHECK (named > 0)
! ALTER TABLE t ADD COLUMN bad DEFAULT 0 CHECK (bad > 0)
ALTER TABLE t ADD COLUMN required NOT NULL DEFAULT -1
! ALTER TABLE t ADD COLUMN bad NOT NULL
! ALTER TABLE t ADD COLUMN bad DEFAULT CURRENT_TIMESTAMP
! ALTER TABLE t ADD COLUMN bad DEFAULT (1 + 1)
ALTER TABLE t ADD COLUMN twice GENERATED ALWAYS AS (2 * b) VIRTUAL
ALTER TABLE t ADD COLUMN thrice AS (3 * b) NOT NULL
! ALTER TABLE t ADD COLUMN bad AS (a) NOT NULL
! ALTER TABLE t ADD COLUMN bad AS (b) STORED
ALTER TABLE child ADD COLUMN other REFERENCES t (id) ON DELETE SET NULL
! ALTER TABLE child ADD COLUMN bad REFERENCES t DEFAULT 1
! ALTER TABLE t ADD COLUMN bad UNIQUE
! ALTER TABLE t ADD COLUMN bad PRIMARY KEY
! ALTER TABLE t ADD COLUMN a
! ALTER TABLE missing ADD COLUMN a
! ALTER TABLE t ADD COLUMN bad CHECK (
ALTER TABLE t ADD COLUMN commented CHECK (commented <> ';'); -- and a comment
/* a comment */ alter table "t" add column [small letters] check (1);
CREATE TABLE empty (a)
ALTER TABLE empty ADD COLUMN required NOT NULL
ALTER TABLE empty ADD COLUMN created DEFAULT CURRENT_TIMESTAMP
ALTER TABLE empty ADD COLUMN computed DEFAULT (1 + 1)
ALTER TABLE empty ADD COLUMN stored AS (a + 1) STORED
ALTER TABLE empty ADD COLUMN parent REFERENCES t DEFAULT 1
CREATE TABLE s (a INT PRIMARY KEY) STRICT, WITHOUT ROWID
INSERT INTO s VALUES (1)
ALTER TABLE s ADD COLUMN b TEXT
! ALTER TABLE s ADD COLUMN bad INT DEFAULT 'x'
! ALTER TABLE s ADD COLUMN bad VARCHAR
CREATE TEMP TABLE scratch AS SELECT 1 AS a
ALTER TABLE scratch ADD COLUMN b
ALTER TABLE temp.scratch ADD COLUMN c CHECK (c > 0)
! ALTER TABLE scratch ADD COLUMN bad NOT NULL
"""

ALTER = """
CREATE VIEW v AS SELECT a FROM t
CREATE TRIGGER noting AFTER UPDATE OF a ON t BEGIN INSERT INTO child VALUES (new.id, old.a); END
ALTER TABLE t RENAME COLUMN a TO name
ALTER TABLE main.t RENAME name TO a
! ALTER TABLE t RENAME a TO b
! ALTER TABLE t RENAME missing TO c
ALTER TABLE t RENAME TO "other name"
ALTER TABLE "other name" RENAME TO t
! ALTER TABLE t RENAME TO child
! ALTER TABLE v RENAME TO w
! ALTER TABLE sqlite_master RENAME TO mine
CREATE TABLE wide AS SELECT 1 AS a, 2 AS b, NULL AS c, 4 AS d, 5 AS e
ALTER TABLE wide DROP COLUMN e
ALTER TABLE wide DROP d
! ALTER TABLE t DROP COLUMN id
! ALTER TABLE t DROP COLUMN b
! ALTER TABLE t DROP COLUMN missing
ALTER TABLE wide ALTER COLUMN a SET NOT NULL
ALTER TABLE wide ALTER b SET NOT NULL ON CONFLICT IGNORE
! ALTER TABLE wide ALTER c SET NOT NULL
! INSERT INTO wide VALUES (NULL, 1, 1)
ALTER TABLE wide ALTER COLUMN a DROP NOT NULL
ALTER TABLE wide ALTER c DROP NOT NULL
! ALTER TABLE wide ALTER missing DROP NOT NULL
ALTER TABLE wide ADD CONSTRAINT positive CHECK (a > 0)
ALTER TABLE wide ADD CHECK (b > 0) ON CONFLICT FAIL
! ALTER TABLE wide ADD CONSTRAINT positive CHECK (b > 0)
! ALTER TABLE wide ADD CONSTRAINT large CHECK (a > 100)
! ALTER TABLE wide ADD CONSTRAINT once UNIQUE (a)
ALTER TABLE wide DROP CONSTRAINT positive
! ALTER TABLE wide DROP CONSTRAINT positive
INSERT INTO wide VALUES (NULL, 1, 1)
"""

TABLES = """
CREATE TABLE x (a)
! CREATE TABLE x (a)
CREATE TABLE IF NOT EXISTS main.x (b)
DROP TABLE x
! DROP TABLE x
DROP TABLE IF EXISTS main.x
CREATE TABLE x (a INTEGER CONSTRAINT k PRIMARY KEY ASC ON CONFLICT REPLACE AUTOINCREMENT,
    b DECIMAL(10, 2) NOT NULL ON CONFLICT IGNORE DEFAULT +1.5, c UNSIGNED BIG INT NULL UNIQUE ON CONFLICT FAIL,
    d TEXT COLLATE RTRIM DEFAULT (upper('d')) CHECK (d <> ''), e DEFAULT x'00ff', f GENERATED ALWAYS AS (a + 1) STORED,
    g AS (a + 2), h REFERENCES t (id) ON DELETE CASCADE ON UPDATE SET DEFAULT MATCH FULL NOT DEFERRABLE)
INSERT INTO x DEFAULT VALUES
DROP TABLE main.x
CREATE TABLE x (a, b, c, CONSTRAINT k PRIMARY KEY (a COLLATE NOCASE, b DESC) ON CONFLICT ABORT, UNIQUE (c),
    CHECK (a <> b), FOREIGN KEY (c) REFERENCES t ON DELETE RESTRICT ON UPDATE NO ACTION DEFERRABLE INITIALLY DEFERRED)
    WITHOUT ROWID
INSERT INTO x VALUES (1, 2, 3)
! INSERT INTO x VALUES (2, 3, 99)
DROP TABLE IF EXISTS x
CREATE TABLE x (a INT, b ANY) STRICT
INSERT INTO x VALUES ('1', '1')
! INSERT INTO x VALUES ('one', 1)
! CREATE TABLE bad (a) STRICT
! CREATE TABLE bad (a) WITHOUT ROWID
! CREATE TABLE bad (a, a)
! CREATE TABLE sqlite_bad (a)
! CREATE TABLE missing.bad (a)
CREATE TABLE copied AS SELECT * FROM t
CREATE TABLE IF NOT EXISTS copied AS VALUES (1)
CREATE TABLE computed AS WITH c (n) AS (VALUES (1), (2)) SELECT n, n * 1.5 FROM c -- and a comment
! CREATE TABLE bad AS SELECT abs(-9223372036854775807 - id) FROM t
! DROP TABLE t
DROP TABLE child
DROP TABLE t
! DROP TABLE sqlite_sequence
"""

OTHER_OBJECTS = """
CREATE INDEX i ON t (a)
! CREATE INDEX i ON t (a)
CREATE UNIQUE INDEX IF NOT EXISTS main.j ON t (a COLLATE NOCASE DESC, b + id ASC) WHERE b > 0
CREATE INDEX commented ON child (note) /* and a comment */
CREATE TABLE remarked (a) -- and a comment
! CREATE UNIQUE INDEX bad ON t (b)
! CREATE INDEX bad ON t (missing)
REINDEX
REINDEX NOCASE
REINDEX t
REINDEX main.i
REINDEX EXPRESSIONS
! REINDEX missing
ANALYZE t
ANALYZE main.i
ANALYZE main
ANALYZE
UPDATE sqlite_stat1 SET stat = '1000 1' WHERE idx = 'i'
ANALYZE sqlite_schema
! ANALYZE missing
DROP INDEX i
! DROP INDEX i
DROP INDEX IF EXISTS main.j
! DROP INDEX sqlite_autoindex_t_1
CREATE VIEW v AS SELECT * FROM t -- and a comment
CREATE VIEW IF NOT EXISTS main.w (n, m) AS WITH c AS (SELECT 1, 2) SELECT * FROM c UNION VALUES (3, 4)
! CREATE VIEW v AS SELECT 1
SELECT * FROM v, w
! DELETE FROM v
CREATE TRIGGER one BEFORE INSERT ON t FOR EACH ROW WHEN new.b > 99 BEGIN SELECT RAISE(ABORT, 'too large'); END
CREATE TRIGGER IF NOT EXISTS main.two AFTER UPDATE OF a, b ON t BEGIN INSERT INTO child VALUES (new.id, 'new;');
    UPDATE child SET note = CASE WHEN t_id = 1 THEN 'end' ELSE note END; DELETE FROM child WHERE t_id = 3; END
CREATE TRIGGER three DELETE ON t BEGIN SELECT RAISE(IGNORE) WHERE old.id = 3; END
CREATE TRIGGER four INSTEAD OF UPDATE ON v BEGIN UPDATE t SET b = new.b WHERE id = old.id; END
CREATE TRIGGER five BEFORE DELETE ON child BEGIN SELECT RAISE(ROLLBACK, 'it stays'); END
CREATE TRIGGER six BEFORE UPDATE OF id ON t BEGIN SELECT RAISE(FAIL, 'no new id for ' || old.id); END
! CREATE TRIGGER one AFTER DELETE ON t BEGIN SELECT 1; END
! CREATE TRIGGER bad INSTEAD OF DELETE ON t BEGIN SELECT 1; END
! CREATE TRIGGER bad AFTER DELETE ON t BEGIN SELECT 1;
! INSERT INTO t VALUES (4, 'four', 100)
UPDATE v SET b = 21 WHERE id = 2
UPDATE v SET b = 22 WHERE id = 2 RETURNING b
DELETE FROM t WHERE id = 3
! DELETE FROM child
DROP TRIGGER one
! DROP TRIGGER one
DROP TRIGGER IF EXISTS main.two
! DROP TABLE v
DROP VIEW v
! DROP VIEW v
DROP VIEW IF EXISTS main.w
"""

TEMPORARY = """
CREATE TEMP TABLE x (a PRIMARY KEY, b)
CREATE TEMPORARY TABLE IF NOT EXISTS y AS SELECT * FROM t
CREATE TABLE temp.z (a INT) STRICT
! CREATE TEMP TABLE main.bad (a)
CREATE INDEX x_b ON x (b)
CREATE UNIQUE INDEX temp.y_a ON y (a)
CREATE TEMP VIEW v AS SELECT * FROM x, t
CREATE TEMP TRIGGER noting AFTER INSERT ON main.t BEGIN INSERT INTO x VALUES (new.id, new.a); END
CREATE VIRTUAL TABLE temp.words USING fts5 (text)
INSERT INTO t (a) VALUES ('four')
INSERT INTO x VALUES (1, 2)
INSERT INTO x VALUES (2, 3) RETURNING *
! INSERT INTO x VALUES (1, 2)
UPDATE temp.x SET b = 5
INSERT INTO child SELECT a, b FROM x
DELETE FROM y
SELECT * FROM v
ANALYZE temp
REINDEX temp.x_b
VACUUM temp
PRAGMA temp.user_version = 4
PRAGMA temp.user_version
ALTER TABLE y RENAME TO renamed
ALTER TABLE renamed DROP COLUMN b
DROP INDEX x_b
DROP TRIGGER temp.noting
DROP VIEW v
DROP TABLE temp.x
DROP TABLE words
"""

VIRTUAL_TABLES = """
CREATE VIRTUAL TABLE words USING fts5 (text, tokenize = 'porter')
CREATE VIRTUAL TABLE IF NOT EXISTS main.words USING fts5 (text)
! CREATE VIRTUAL TABLE bad USING missing
! CREATE VIRTUAL TABLE bad USING fts5 (text, missing = 1)
INSERT INTO words VALUES ('running dogs'), ('sleeping cats')
UPDATE words SET text = 'barking dogs' WHERE rowid = 1
INSERT INTO words VALUES ('birds') RETURNING text
SELECT rowid, highlight(words, 0, '[', ']') FROM words WHERE words MATCH 'dog' ORDER BY rank
! SELECT * FROM words ('"')
INSERT INTO words (words) VALUES ('optimize')
! ALTER TABLE words ADD COLUMN more
ALTER TABLE words RENAME TO texts
DELETE FROM texts WHERE rowid = 2
DROP TABLE texts
CREATE VIRTUAL TABLE old USING fts4
INSERT INTO old VALUES ('some words')
SELECT optimize(old) FROM old LIMIT 1
DROP TABLE old
CREATE VIRTUAL TABLE boxes USING rtree (id, low, high)
INSERT INTO boxes VALUES (1, 0, 1.5)
! INSERT INTO boxes VALUES (2, 1, 0)
SELECT * FROM boxes WHERE high > 1
DROP TABLE boxes
"""

INSERT = """
INSERT INTO t VALUES (4, 'four', 40)
INSERT INTO main.t AS n (a, b) VALUES ('five', 50), ('six', 60)
INSERT INTO t DEFAULT VALUES
INSERT INTO child SELECT id, a FROM t WHERE id > 5
INSERT INTO child SELECT * FROM child WHERE 0
WITH c (n) AS (VALUES (2)) INSERT INTO child (t_id) SELECT n FROM c
INSERT INTO child (t_id) WITH c (n) AS (VALUES (2)) SELECT n FROM c
REPLACE INTO t VALUES (4, 'replaced', 41)
WITH c AS (SELECT 42) REPLACE INTO t SELECT 4, 'again', * FROM c
INSERT OR REPLACE INTO t (a, b) VALUES ('five', NULL)
INSERT OR IGNORE INTO t (a) VALUES ('one'), ('ignoring')
! INSERT INTO t (a) VALUES ('plain'), ('one')
! INSERT OR ABORT INTO t (a) VALUES ('aborting'), ('one')
! INSERT OR FAIL INTO t (a) VALUES ('failing'), ('one')
! INSERT OR ROLLBACK INTO t (a) VALUES ('rolling back'), ('one')
! INSERT INTO t (b) VALUES (NULL)
! INSERT INTO t (b) VALUES (-1)
! INSERT INTO t (id) VALUES ('text')
! INSERT INTO child VALUES (99, 'orphan')
! INSERT INTO t VALUES (1)
! INSERT INTO t (a) VALUES (zeroblob(2000000000))
! INSERT INTO t VALUES
INSERT INTO t (a) VALUES ('one') ON CONFLICT DO NOTHING
INSERT INTO t (a, b) VALUES ('one', 5) ON CONFLICT (a) DO UPDATE SET b = b + excluded.b
INSERT INTO t AS o (id) VALUES (2) ON CONFLICT (a) WHERE a NOTNULL DO NOTHING
    ON CONFLICT DO UPDATE SET (a, b) = ('second', o.b + 1) WHERE o.b > 0
INSERT INTO t SELECT * FROM t WHERE true ON CONFLICT (id) DO UPDATE SET b = b + 1
! INSERT INTO t (a) VALUES ('one') ON CONFLICT (b) DO NOTHING
! INSERT INTO t (a) VALUES ('one') ON CONFLICT (a) DO UPDATE SET b = -1
SELECT changes(), last_insert_rowid()
"""

UPDATE_AND_DELETE = """
UPDATE t SET b = b + 1
UPDATE main.t AS n SET a = 'three', b = 30 WHERE n.id = 3
UPDATE t SET (a, b) = (SELECT 'second', 22) WHERE id = 2
UPDATE t INDEXED BY t_b SET a = upper(a) WHERE b = 22
UPDATE t NOT INDEXED SET b = 0 WHERE b = 99
UPDATE t SET a = note FROM child WHERE t_id = id
UPDATE t SET b = n FROM child JOIN (SELECT 12 AS n) WHERE t_id = id
WITH c (n) AS (VALUES (2)) UPDATE t SET b = 23 WHERE id IN c
UPDATE t SET b = b + 1 ORDER BY id DESC LIMIT 1 OFFSET 1
UPDATE OR IGNORE t SET a = 'same'
! UPDATE t SET a = 'plain'
! UPDATE OR ABORT t SET a = 'aborting'
! UPDATE OR FAIL t SET a = 'failing'
! UPDATE OR ROLLBACK t SET a = 'rolling back'
UPDATE OR REPLACE t SET a = 'three' WHERE id = 2
! UPDATE t SET id = 9 WHERE id = 1
! UPDATE t SET missing = 1
! UPDATE t SET a = json(a)
INSERT INTO t (a) VALUES (3), (4), (5), (6), (7), (8)
DELETE FROM t WHERE id = 3
DELETE FROM main.t AS n INDEXED BY t_b WHERE n.b = 0 AND n.a = 4
DELETE FROM t NOT INDEXED WHERE 0
WITH RECURSIVE c (n) AS (VALUES (5)) DELETE FROM t WHERE id IN c
DELETE FROM t ORDER BY id DESC LIMIT 1, 1
! DELETE FROM t
! DELETE FROM t INDEXED BY missing
DELETE FROM child
DELETE FROM t
"""

RETURNING = """
INSERT INTO t (a) VALUES ('four'), ('five') RETURNING *
INSERT INTO t DEFAULT VALUES RETURNING id AS new, b + 1 more, (SELECT count(*) FROM child)
REPLACE INTO t VALUES (4, 'replaced', 4) RETURNING a
INSERT INTO t (a) VALUES ('one') ON CONFLICT DO NOTHING RETURNING id
INSERT INTO t (a) VALUES ('one') ON CONFLICT DO UPDATE SET b = 11 RETURNING id, b -- and a comment
WITH c AS (SELECT 2, 'second') INSERT INTO child SELECT * FROM c RETURNING rowid
UPDATE t SET a = note FROM child WHERE t_id = id RETURNING a
WITH c AS (SELECT 3) UPDATE t SET b = b + 1 WHERE id IN c RETURNING t.b
UPDATE t SET b = 7 RETURNING id ORDER BY id LIMIT 1
DELETE FROM t WHERE id = 5 RETURNING *
WITH c AS (SELECT 99) DELETE FROM t WHERE id IN c RETURNING id
DELETE FROM t RETURNING id ORDER BY id DESC LIMIT 1
! INSERT INTO t (a) VALUES ('new'), ('first') RETURNING id
! INSERT OR FAIL INTO t (a) VALUES ('failing'), ('first') RETURNING id
! INSERT OR ROLLBACK INTO t (a) VALUES ('rolling back'), ('first') RETURNING id
! INSERT INTO child VALUES (99, 'orphan') RETURNING t_id
! DELETE FROM t RETURNING id
! UPDATE t SET b = 1 RETURNING json(a)
! DELETE FROM child RETURNING missing
"""

SELECT = """
SELECT 1, -1.5e3, 0x10, 1e999, 'it''s é', '', x'00ff', x'', NULL, TRUE, FALSE, 9223372036854775807
SELECT 1_000
SELECT ALL *, t.*, main.t.a, a AS "an alias", b bare FROM main.t
SELECT DISTINCT b FROM t WHERE id > 0 ORDER BY b COLLATE BINARY DESC NULLS FIRST LIMIT 5 OFFSET 0
SELECT a FROM t ORDER BY a ASC NULLS LAST LIMIT 1, 2
SELECT * FROM t WHERE 0
SELECT b, count(*), count(DISTINCT a), sum(id) FILTER (WHERE id > 1) FROM t GROUP BY b HAVING count(*) > 0
SELECT group_concat(a ORDER BY id DESC) FROM t
SELECT * FROM t AS x INDEXED BY t_b, t y NOT INDEXED WHERE x.b = y.b
SELECT * FROM t JOIN child ON t_id = id INNER JOIN t AS u USING (id) CROSS JOIN (SELECT 1) AS s
SELECT * FROM t NATURAL LEFT OUTER JOIN (t AS u JOIN child ON t_id = u.id)
SELECT * FROM child RIGHT JOIN t ON t_id = id FULL OUTER JOIN (SELECT 9 AS n) ON n = id
SELECT key, value FROM json_each('[1, "two"]') AS j
SELECT name FROM pragma_table_info('t')
SELECT * FROM pragma_optimize
SELECT a FROM t UNION SELECT note FROM child UNION ALL VALUES (1) EXCEPT SELECT 'one' INTERSECT SELECT 'two' ORDER BY 1
VALUES (1, 'a'), (2.5, NULL)
VALUES (1) UNION SELECT 2
WITH c AS MATERIALIZED (SELECT 1), d (n) AS NOT MATERIALIZED (SELECT 2) SELECT * FROM c, d
WITH RECURSIVE c (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c LIMIT 2000) SELECT n FROM c
WITH c AS (SELECT 1) VALUES ((SELECT * FROM c))
SELECT row_number() OVER (), rank() OVER w, lag(a) OVER (w ROWS 1 PRECEDING) FROM t
    WINDOW w AS (PARTITION BY b ORDER BY id)
SELECT sum(b) FILTER (WHERE id > 1) OVER (ORDER BY id RANGE BETWEEN UNBOUNDED PRECEDING AND 1 FOLLOWING EXCLUDE TIES),
    sum(b) OVER (ORDER BY b GROUPS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING EXCLUDE CURRENT ROW),
    sum(b) OVER (ROWS CURRENT ROW EXCLUDE GROUP), sum(b) OVER (ROWS UNBOUNDED PRECEDING EXCLUDE NO OTHERS) FROM t
SELECT ~b, -b, NOT b, b % 3 << 1 | 1, a || '!', CAST(b AS TEXT), (id, b) = (1, 10), '[1]' -> 0, '[2]' ->> 0 FROM t
SELECT a LIKE 'o!%' ESCAPE '!', a NOT GLOB 't*', a ISNULL, a NOTNULL, a NOT NULL, a IS NOT DISTINCT FROM NULL FROM t
SELECT b NOT BETWEEN 1 AND 15, id IN (), id IN (1, 2), id NOT IN (SELECT t_id FROM child), NOT EXISTS (SELECT 1),
    CASE b WHEN 10 THEN 'ten' ELSE 'more' END, CASE WHEN a IS NULL THEN 1 END FROM t
SELECT length(CURRENT_TIME), length(CURRENT_DATE), length(CURRENT_TIMESTAMP)
SELECT 1; -- and a comment
-- only a comment
;
! SELECT a REGEXP 'o' FROM t
! SELECT RAISE(IGNORE)
! SELECT * FROM missing
! SELECT 1 UNION SELECT 1, 2
! VALUES (1), (1, 2)
! SELECT abs(-9223372036854775807 - id) FROM t
! SELECT json(iif(id = 3, '{', id)) FROM t
! SELECT 1 LIMIT 'x'
! SELECT 'open
! WITH c AS (SELECT 1)
! SELEKT 1
"""

EXPLAIN = """
EXPLAIN SELECT * FROM t WHERE b = 10
EXPLAIN QUERY PLAN SELECT * FROM t JOIN child ON t_id = id ORDER BY note
EXPLAIN QUERY PLAN WITH c AS (SELECT 1) VALUES (1)
EXPLAIN INSERT INTO t (a) VALUES ('four')
EXPLAIN QUERY PLAN INSERT INTO t (a) SELECT note FROM child
EXPLAIN QUERY PLAN UPDATE t SET a = 1 WHERE b = 10
EXPLAIN WITH c AS (SELECT 3) DELETE FROM t WHERE id IN c RETURNING *
EXPLAIN QUERY PLAN DELETE FROM child RETURNING *
EXPLAIN CREATE TABLE x (a)
EXPLAIN CREATE TEMP TABLE x (a)
EXPLAIN QUERY PLAN CREATE TABLE x AS SELECT * FROM t
EXPLAIN CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; SELECT 2; END
EXPLAIN ALTER TABLE t ADD COLUMN c NOT NULL
EXPLAIN DROP TABLE child
EXPLAIN ANALYZE
EXPLAIN REINDEX
EXPLAIN VACUUM
EXPLAIN ATTACH '' AS other
EXPLAIN DETACH other
EXPLAIN BEGIN IMMEDIATE
EXPLAIN COMMIT
EXPLAIN ROLLBACK
EXPLAIN SAVEPOINT s
EXPLAIN PRAGMA user_version
EXPLAIN PRAGMA user_version = 5
PRAGMA user_version
EXPLAIN PRAGMA recursive_triggers = ON
PRAGMA recursive_triggers
! EXPLAIN SELECT * FROM missing
! EXPLAIN EXPLAIN SELECT 1
! EXPLAIN
"""

TRANSACTIONS = """
BEGIN
! BEGIN
INSERT INTO t (a) VALUES ('committed')
COMMIT
! COMMIT
! END
! ROLLBACK
BEGIN DEFERRED TRANSACTION
END
BEGIN IMMEDIATE
INSERT INTO t (a) VALUES ('rolled back')
ROLLBACK
BEGIN EXCLUSIVE TRANSACTION named
CREATE TABLE x (a REFERENCES t DEFERRABLE INITIALLY DEFERRED)
END TRANSACTION named
BEGIN TRANSACTION
INSERT INTO x VALUES (99)
! COMMIT TRANSACTION
ROLLBACK TRANSACTION
SAVEPOINT one
INSERT INTO t (a) VALUES ('released')
SAVEPOINT "Two"
ALTER TABLE t ADD COLUMN c CHECK (c > 0)
ROLLBACK TO two
! ALTER TABLE t ADD COLUMN c NOT NULL
ROLLBACK TRANSACTION TO SAVEPOINT 'two'
RELEASE SAVEPOINT two
! RELEASE two
! ROLLBACK TO two
RELEASE one -- and a comment
! RELEASE one
SAVEPOINT one
INSERT INTO x VALUES (99)
! RELEASE one
DELETE FROM x
COMMIT -- and a comment
BEGIN
SAVEPOINT one
INSERT INTO x VALUES (1)
RELEASE one
! INSERT OR ROLLBACK INTO t (a) VALUES ('one')
! COMMIT
! BEGIN CONCURRENT
PRAGMA defer_foreign_keys = ON
BEGIN
INSERT INTO child VALUES (99, 'orphan')
! COMMIT
ROLLBACK
"""

# RENAME opens the temporary database, after which a transaction can no longer set PRAGMA temp_store.
MIGRATION = """
BEGIN
ALTER TABLE t RENAME a TO name
CREATE TEMP TABLE kept AS SELECT * FROM t
COMMIT
"""

FILES = """
ATTACH '' AS scratch
ATTACH DATABASE ':memory:' AS memory
ATTACH ':mem' || 'ory:' AS computed
ATTACH '' AS encrypted KEY ''
! ATTACH '/dev/null/other.db' AS bad
! ATTACH '' AS main
CREATE TABLE scratch.x AS SELECT * FROM t
CREATE TABLE memory.y (a)
INSERT INTO y SELECT a FROM t
INSERT INTO child SELECT 2, a FROM y
INSERT INTO child SELECT id, a FROM x
ALTER TABLE scratch.x ADD COLUMN c CHECK (c > 0)
VACUUM scratch
DETACH DATABASE scratch
DETACH memory
! DETACH memory
! DETACH main
DROP TABLE child
VACUUM
VACUUM main
! VACUUM missing
! VACUUM INTO '/dev/null/copy.db'
VACUUM main INTO ':memory:'
VACUUM INTO ''
"""

# Each has a value to try, and one for the rest of the scene.
SETTINGS = {
    "analysis_limit": (100, 0),
    "application_id": (7, 0),
    "auto_vacuum": ("FULL", "NONE"),
    "automatic_index": ("OFF", "ON"),
    "busy_timeout": (100, 0),
    "cache_size": (100, -2000),
    "cache_spill": ("ON", "OFF"),
    "case_sensitive_like": ("ON", "OFF"),
    "cell_size_check": ("ON", "OFF"),
    "checkpoint_fullfsync": ("ON", "OFF"),
    "count_changes": ("ON", "OFF"),
    "default_cache_size": (100, -2000),
    "defer_foreign_keys": ("ON", "OFF"),
    "empty_result_callbacks": ("ON", "OFF"),
    "encoding": ("'UTF-16'", "'UTF-8'"),
    "foreign_keys": ("OFF", "ON"),
    "full_column_names": ("ON", "OFF"),
    "fullfsync": ("ON", "OFF"),
    "hard_heap_limit": (1 << 40, 0),
    "ignore_check_constraints": ("ON", "OFF"),
    "journal_mode": ("DELETE", "WAL"),
    "journal_size_limit": (100_000, -1),
    "legacy_alter_table": ("ON", "OFF"),
    "locking_mode": ("EXCLUSIVE", "NORMAL"),
    "max_page_count": (1000, 1 << 30),
    "mmap_size": (100_000, 0),
    "page_size": (8192, 4096),
    "query_only": ("ON", "OFF"),
    "read_uncommitted": ("ON", "OFF"),
    "recursive_triggers": ("ON", "OFF"),
    "reverse_unordered_selects": ("ON", "OFF"),
    "schema_version": (1000, 2000),
    "secure_delete": ("FAST", "ON"),
    "short_column_names": ("OFF", "ON"),
    "soft_heap_limit": (1 << 40, 0),
    "synchronous": ("FULL", "OFF"),
    "temp_store": ("FILE", "MEMORY"),
    "temp_store_directory": ("''", "''"),  # another value would hold for the whole node
    "threads": (2, 0),
    "trusted_schema": ("OFF", "ON"),
    "user_version": (-7, 0),
    "wal_autocheckpoint": (10, 0),
    "writable_schema": ("ON", "RESET"),
}

SETTING = """
PRAGMA {name}
PRAGMA {name} = {value}
PRAGMA main.{name}
{mark}UPDATE t SET b = b + 1 WHERE a LIKE 'ONE' OR id = 2
PRAGMA {name}({usual})
"""

OTHER_PRAGMAS = """
PRAGMA collation_list
PRAGMA compile_options
PRAGMA data_version
PRAGMA database_list
PRAGMA foreign_key_check
PRAGMA foreign_key_check(child)
! PRAGMA foreign_key_check(missing)
PRAGMA foreign_key_list(child)
PRAGMA foreign_key_list
PRAGMA freelist_count
PRAGMA function_list
PRAGMA index_info(t_b)
PRAGMA index_list = t
PRAGMA index_xinfo('t_b')
PRAGMA integrity_check
PRAGMA integrity_check(1)
PRAGMA main.integrity_check(t)
PRAGMA module_list
PRAGMA page_count
PRAGMA pragma_list
PRAGMA quick_check
PRAGMA quick_check(t)
PRAGMA table_info(t)
PRAGMA table_info(missing)
PRAGMA table_info
PRAGMA table_list
PRAGMA table_list(t)
PRAGMA main.table_xinfo("t")
PRAGMA incremental_vacuum
PRAGMA incremental_vacuum(1)
PRAGMA optimize
PRAGMA optimize(-1)
PRAGMA shrink_memory
PRAGMA wal_checkpoint
PRAGMA wal_checkpoint(TRUNCATE)
PRAGMA auto_vacuum = INCREMENTAL
PRAGMA data_store_directory
PRAGMA legacy_file_format = ON
PRAGMA parser_trace = OFF
PRAGMA stats
PRAGMA vdbe_addoptrace = OFF
PRAGMA vdbe_debug = OFF
PRAGMA vdbe_listing = OFF
PRAGMA vdbe_trace = OFF
PRAGMA missing
PRAGMA missing = 1
! PRAGMA missing.user_version
! PRAGMA temp_store_directory = '/dev/null/nowhere'
! PRAGMA user_version = (1)
PRAGMA writable_schema = ON
UPDATE sqlite_schema SET sql = sql WHERE name = 't'
PRAGMA writable_schema = OFF
"""


def _setting(name, value, usual):
    return SETTING.format(name=name, value=value, usual=usual, mark="! " if name == "query_only" else "")


SCENES = {
    "add column": ADD_COLUMN,
    "alter": ALTER,
    "tables": TABLES,
    "other objects": OTHER_OBJECTS,
    "temporary": TEMPORARY,
    "virtual tables": VIRTUAL_TABLES,
    "insert": INSERT,
    "update and delete": UPDATE_AND_DELETE,
    "returning": RETURNING,
    "select": SELECT,
    "explain": EXPLAIN,
    "transactions": TRANSACTIONS,
    "migration": MIGRATION,
    "files": FILES,
    "settings": "".join(_setting(name, *values) for name, values in SETTINGS.items()),
    "other pragmas": OTHER_PRAGMAS,
}


def examples(scene):
    """Each statement of the text, and whether it fails."""
    lines = re.split(r"\n+(?! )", scene.strip())
    return [(line.removeprefix("! "), line.startswith("! ")) for line in lines]
