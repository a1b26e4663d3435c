"""The reader of a live schema gives the same answers on Python's sqlite3 and on a node, with one query for each."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Session
from dqshell.sqltext.definition import Definition, conflict_actions
from dqshell.sqltext.schema import MAIN_AND_TEMP, Column, ForeignKey, SchemaReader

SCHEMA = (
    "CREATE TABLE Users(id INTEGER PRIMARY KEY, name TEXT NOT NULL DEFAULT 'x' UNIQUE COLLATE NOCASE, up AS (id + 1))",
    "CREATE TABLE pairs(a, b, PRIMARY KEY (b, a)) WITHOUT ROWID",
    "CREATE TABLE down(id INTEGER PRIMARY KEY DESC, rowid)",
    "CREATE TABLE grants(user references users ON DELETE CASCADE, a, b, FOREIGN KEY (a, b) REFERENCES pairs(a, b))",
    "CREATE TABLE orphans(x REFERENCES missing, y REFERENCES broken)",
    "CREATE INDEX some ON grants(a, b + 1) WHERE a",
    "CREATE TRIGGER grants AFTER INSERT ON users BEGIN SELECT 1; END",
    "CREATE VIEW names AS SELECT name FROM users",
    "CREATE VIEW broken AS SELECT * FROM missing",
    "CREATE VIRTUAL TABLE words USING fts4(text)",
    "CREATE TEMP TABLE down(t REFERENCES down)",
    "PRAGMA case_sensitive_like=ON",
)


@pytest.fixture(scope="module", params=["sqlite3", "node"])
def query(request):
    if request.param == "sqlite3":
        opened = closing(sqlite3.connect(":memory:"))
    else:
        opened = Session(request.getfixturevalue("cluster").addresses, "seen-by-the-schema-reader", create=True)
    with opened as connection:
        run = connection.execute if request.param == "sqlite3" else connection.run
        for sql in SCHEMA:
            run(sql)
        yield lambda sql, params: run(sql, params).fetchall()


def test_objects(query):
    schema = SchemaReader(query)
    assert [one.name for one in schema.objects("view")] == ["names", "broken"]
    assert [one.kind for one in schema.objects(table="USERS")] == ["table", "index", "trigger"]
    assert [one.name for one in schema.objects(mentioning=["references"])] == ["grants", "orphans"]
    assert [one.name for one in schema.objects() if one.is_virtual] == ["words"]
    assert [one.name for one in schema.objects("trigger", table="users")] == ["grants"]
    assert schema.find("GRANTS", "table").is_stored_table
    assert schema.find("names", "table") is None


def test_columns_and_keys(query):
    schema = SchemaReader(query)
    users = schema.table("users")
    assert users.columns[1] == Column("name", "TEXT", True, "'x'", 0, False)
    assert [column.name for column in users.writable_columns] == ["id", "name"]
    tables = [schema.table(name) for name in ("users", "pairs", "down", "grants", "names")]
    assert [(one.primary_key, one.is_keyed_by_rowid, one.hidden_rowid, one.is_view) for one in tables] == [
        (("id",), True, "", False),
        (("b", "a"), False, "", False),
        (("id",), False, "_rowid_", False),
        ((), False, "rowid", False),
        ((), False, "", True),
    ]
    assert schema.table("missing") is None
    assert [column.name for column in schema.table("words").columns] == ["text"]
    assert schema.stored_tables()[:4] == [schema.table(name) for name in ("Users", "pairs", "down", "grants")]
    assert schema.columns("users") == users.columns
    assert [column for _, name, column in schema.names("table") if name == "Users"] == [None, "id", "name", "up"]


def test_indexes(query):
    schema = SchemaReader(query)
    [unique], [some] = schema.indexes("users"), schema.indexes("grants")
    assert (unique.origin, unique.is_unique, unique.columns) == ("u", True, [("name", "NOCASE")])
    assert (some.is_partial, some.columns) == (True, [("a", "BINARY"), (None, "BINARY")])
    assert unique in schema.indexes()


def test_foreign_keys_in_both_directions(query):
    schema = SchemaReader(query)
    to_users = ForeignKey("grants", ("user",), "users", ("id",), True, "NO ACTION", "CASCADE")
    to_pairs = ForeignKey("grants", ("a", "b"), "pairs", ("a", "b"), False, "NO ACTION", "NO ACTION")
    assert schema.foreign_keys("Grants") == [to_pairs, to_users]
    assert schema.foreign_keys_to("Users") == [to_users]
    assert [key.fits_parent for key in schema.foreign_keys()] == [True, True, False, False]


def test_a_temporary_table_hides_one_in_main(query):
    both = SchemaReader(query, MAIN_AND_TEMP)
    assert {one.schema for one in both.objects("table", table="down")} == {"main", "temp"}
    assert both.find("down").schema == "temp"
    assert [column.name for column in both.table("down").columns] == ["t"]
    assert [key.columns for key in both.foreign_keys_to("down")] == [("t",)]


def test_facts_of_a_definition():
    table = Definition(
        "CREATE TABLE t(a INTEGER PRIMARY KEY on conflict replace autoincrement, b DEFAULT (abs(Changes ())) "
        "CHECK (length(b)) REFERENCES t ON DELETE SET DEFAULT) STRICT"
    )
    assert (table.has_autoincrement, table.has_foreign_keys, table.conflict_actions) == (True, True, {"REPLACE"})
    assert table.options == ["STRICT"]
    assert Definition("CREATE TABLE t(a PRIMARY KEY) without /**/ rowid").is_without_rowid
    assert Definition("create /**/ virtual table t USING fts4").is_virtual


def test_comments_names_and_values_are_no_facts():
    table = Definition(
        """CREATE TABLE "virtual"(without rowid, "autoincrement", conflict fail, -- REFERENCES t ON CONFLICT FAIL
        changes DEFAULT 'changes() AUTOINCREMENT' CHECK (a OR fail OR replace(a, 1, 2)))"""
    )
    assert not any((table.is_virtual, table.is_without_rowid, table.has_autoincrement, table.has_foreign_keys))
    assert table.conflict_actions == set()


@pytest.mark.parametrize(
    ("sql", "actions"),
    [
        ("UPDATE OR fail t SET a = 1", {"FAIL"}),
        ("REPLACE INTO t VALUES (1)", {"REPLACE"}),
        ("INSERT OR IGNORE INTO t VALUES (1) ON CONFLICT DO NOTHING", {"IGNORE"}),
        ("CREATE TRIGGER r BEFORE INSERT ON t BEGIN SELECT raise (ROLLBACK, 'fail'); END", {"ROLLBACK"}),
    ],
)
def test_conflict_actions(sql, actions):
    assert conflict_actions(sql) == actions
