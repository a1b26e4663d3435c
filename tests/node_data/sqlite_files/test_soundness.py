"""What another version of SQLite has written is no damage, and damage beside it is still found."""

import re
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.node_data.sqlite_files.soundness import IntegrityResult, check, check_file
from dqshell.system.atomic_file import MachineError
from tests.facts import Facts

SIZE = 4096
ROWS = 300  # more than SQLite reports by default

# For each kind: the definition of an object named x, or of the column x of the table t. SQLite cannot read `FUTURE`.
# `MORE` becomes another argument.
# `later` and the collation `other` exist only for the writer, whose round() and json_type() give other results.
FUTURE, MORE = "/*future*/", "/*more*/"
SCHEMAS = {
    "view": f"CREATE TABLE t(a, b); CREATE VIEW x AS SELECT a {FUTURE} FROM t",
    "trigger": f"CREATE TABLE t(a, b); CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1 {FUTURE}; END",
    "index": f"CREATE TABLE t(a, b); CREATE INDEX x ON t(a {FUTURE})",
    "partial index": f"CREATE TABLE t(a, b); CREATE INDEX x ON t(a) WHERE a > 7 {FUTURE}",
    "table": f"CREATE TABLE t(a UNIQUE, b {FUTURE}); CREATE INDEX x ON t(b)",
    "table without rowid": f"CREATE TABLE t(a, b, PRIMARY KEY(a DESC) {FUTURE}) WITHOUT ROWID; CREATE INDEX x ON t(b)",
    "unknown function": "CREATE TABLE t(a, b); CREATE INDEX x ON t(later(a))",
    "failing function": "CREATE TABLE t(a, b); CREATE INDEX x ON t(json_type(b))",
    "other result": "CREATE TABLE t(a, b); CREATE UNIQUE INDEX x ON t(round(a))",
    "other rows": "CREATE TABLE t(a, b); CREATE INDEX x ON t(b) WHERE round(a) > 7",
    "collation": "CREATE TABLE t(a, b); CREATE INDEX x ON t(b COLLATE other)",
    "collation of a key": "CREATE TABLE t(a, b COLLATE other PRIMARY KEY) WITHOUT ROWID; CREATE INDEX x ON t(a)",
    "unknown column": "CREATE TABLE t(a, b, c AS (later(a)) NOT NULL); CREATE INDEX x ON t(c)",
    "other column": "CREATE TABLE t(a, b, c AS (round(a))); CREATE INDEX x ON t(c)",
    "more arguments": f"CREATE TABLE t(a, b, c AS (abs(a {MORE})) NOT NULL); CREATE INDEX x ON t(b)",
    "other check": "CREATE TABLE t(a, b, CHECK (round(a) < 0)); CREATE INDEX x ON t(a)",
}
WITH_PAGES = [kind for kind in SCHEMAS if kind not in ("view", "trigger")]
WITH_ALL_ROWS = ["index", "table", "unknown function", "failing function", "other result", "collation", "other column"]


def write(path: Path, schema: str) -> None:
    """Make a database as another SQLite would. It also has the ordinary table `plain`, which is checked last."""
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        for name in ("later", "round", "json_type"):
            connection.create_function(
                name, 1, lambda value: -value if isinstance(value, int) else 0, deterministic=True
            )
        connection.create_collation("other", lambda one, two: (one < two) - (one > two))
        connection.executescript(f"""
            PRAGMA synchronous=OFF;
            CREATE TABLE plain(a); CREATE INDEX ordinary ON plain(a); INSERT INTO plain VALUES ('needle');
            {schema};
            WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {ROWS})
                INSERT INTO t(a, b) SELECT n, 'b' || n FROM c;
            PRAGMA writable_schema=ON;
            UPDATE sqlite_master SET sql = replace(replace(sql, '{FUTURE}', '^ future'), '{MORE}', ', 2');
        """)


def overwrite(path: Path, name: str, at: int, data: bytes) -> None:
    """Change the first page of a table or index."""
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA writable_schema=ON")
        [(root,)] = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", [name])
    with path.open("r+b") as file:
        file.seek((root - 1) * SIZE + at)
        file.write(data)


def verdict_on(path: Path, written_by: int = 0) -> IntegrityResult:
    before = path.read_bytes()
    verdict = check_file(str(path), str, written_by, "mode=rw")
    assert path.read_bytes() == before
    return verdict


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "library.db"


@pytest.mark.parametrize("kind", SCHEMAS)
def test_what_this_sqlite_cannot_check_is_named_and_no_damage(path: Path, kind: str) -> None:
    write(path, SCHEMAS[kind])
    verdict = verdict_on(path)
    assert verdict.flaws == []
    assert any(name in " ".join(verdict.unchecked) for name in ("view x", "trigger x", "index x", "table t"))
    assert "plain" not in " ".join(verdict.unchecked)
    with closing(sqlite3.connect(path)) as connection:
        assert check(connection, "library", str, is_quick=True).flaws == []


@pytest.mark.parametrize("kind", SCHEMAS)
def test_a_wrong_value_beside_it_is_found(path: Path, kind: str) -> None:
    write(path, SCHEMAS[kind])
    path.write_bytes(path.read_bytes().replace(b"needle", b"noodle", 1))
    assert verdict_on(path).flaws == ["row 1 missing from index ordinary"]


@pytest.mark.parametrize("name", ["t", "x"])
@pytest.mark.parametrize("kind", WITH_PAGES)
def test_a_damaged_page_of_its_own_is_found(path: Path, kind: str, name: str) -> None:
    write(path, SCHEMAS[kind])
    overwrite(path, name, 0, b"\xff" * 100)
    assert verdict_on(path).flaws


@pytest.mark.parametrize("kind", WITH_ALL_ROWS)
def test_an_index_that_has_lost_its_entries_is_found(path: Path, kind: str) -> None:
    write(path, SCHEMAS[kind])
    empty_leaf = b"\x0a\0\0\0\0" + SIZE.to_bytes(2, "big") + b"\0"
    overwrite(path, "x", 0, empty_leaf)
    assert verdict_on(path).flaws


@pytest.mark.parametrize("options", ["mode=ro", "mode=rw"])
def test_all_kinds_together_are_no_damage(path: Path, options: str) -> None:
    schemas = [re.sub(r"\b[tx]\b", rf"\g<0>{number}", sql) for number, sql in enumerate(SCHEMAS.values())]
    write(path, "; ".join([*schemas, "CREATE TABLE t(a, b)"]))
    assert check_file(str(path), str, options=options).flaws == []
    path.write_bytes(path.read_bytes().replace(b"needle", b"noodle", 1))
    assert check_file(str(path), str, options=options).flaws == ["row 1 missing from index ordinary"]


@pytest.mark.parametrize("call", ["later(a)", f"abs(a {MORE})"])
def test_a_constraint_that_cannot_be_computed_hides_nothing_of_its_table(path: Path, call: str) -> None:
    write(path, f"CREATE TABLE t(a, b, CHECK ({call})); CREATE INDEX x ON t(b)")
    assert verdict_on(path) == IntegrityResult([], [Facts("CHECK constraints")])
    path.write_bytes(path.read_bytes().replace(b"b299", b"b29x", 1))
    assert verdict_on(path).flaws == [Facts("missing from index x")]


def test_a_sound_database_with_such_parts_that_agree_is_checked_completely(path: Path) -> None:
    write(path, "CREATE TABLE t(a, b, c AS (a + 1), CHECK (a > 0)); CREATE INDEX x ON t(lower(b), c) WHERE a > 7")
    assert verdict_on(path) == IntegrityResult()


@pytest.mark.parametrize("module", ["fts4(a, content=t)", "fts4(CONTENT='t')", "fts5(a, content=t)"])
def test_a_full_text_index_that_the_user_has_not_updated_is_no_damage(path: Path, module: str) -> None:
    write(path, f"CREATE TABLE t(a, b); CREATE VIRTUAL TABLE x USING {module}")
    assert verdict_on(path).flaws == []


@pytest.mark.skipif(sqlite3.sqlite_version_info < (3, 44), reason="only SQLite 3.44 and later check full-text indexes")
def test_a_full_text_index_that_differs_from_its_own_rows_is_damage(path: Path) -> None:
    write(path, "CREATE TABLE t(a, b); CREATE VIRTUAL TABLE x USING fts4(content); INSERT INTO x VALUES ('Thimble')")
    path.write_bytes(path.read_bytes().replace(b"Thimble", b"Thistle"))
    assert verdict_on(path).flaws == [Facts("inverted index", "x")]


def test_a_text_that_only_another_sqlite_would_store_as_a_number_is_no_damage(path: Path) -> None:
    """SQLite 3.46 keeps this text in a column for integers, and 3.53 converts it."""
    typed = "PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql = 'CREATE TABLE x(n INTEGER)' WHERE name = 'x'"
    write(path, f"CREATE TABLE t(a, b); CREATE TABLE x(n); INSERT INTO x VALUES ('12' || char(0)); {typed}")
    assert verdict_on(path).flaws == []


def test_the_tables_of_an_unknown_module_are_checked_as_ordinary_ones(path: Path) -> None:
    module = "INSERT INTO sqlite_master VALUES ('table', 'x', 'x', 0, 'CREATE VIRTUAL TABLE x USING later(a)')"
    write(path, f"{SCHEMAS['unknown function'].replace(' x ', ' i ')}; PRAGMA writable_schema=ON; {module}")
    assert verdict_on(path).flaws == []
    overwrite(path, "t", 0, b"\xff" * 100)
    assert verdict_on(path).flaws


@pytest.mark.parametrize(
    ("sound", "garbled"),
    [
        (b"CREATE VIEW x", b"CREATE VIEV x"),
        (b"CREATE VIEW x", b"CREATE VIEW y"),
        (b"CREATE VIEW x", b"CREATE \xff\xfeEW x"),
        (b"TABLE plain(a)", b"TABLE plain(a("),
        (b"tableplain", b"tabloplain"),
        (b"indexordinaryplain", b"indexordinaryplane"),
    ],
)
def test_a_definition_that_no_sqlite_has_written_is_damage(path: Path, sound: bytes, garbled: bytes) -> None:
    write(path, SCHEMAS["view"])
    path.write_bytes(path.read_bytes().replace(sound, garbled))
    assert verdict_on(path).flaws


def test_unknown_syntax_is_damage_if_the_writer_is_known_not_to_be_newer(path: Path) -> None:
    write(path, SCHEMAS["view"])
    assert verdict_on(path, written_by=3_008_000).flaws == [Facts("malformed database schema (x)")]
    assert verdict_on(path, written_by=3_999_000).flaws == []


def test_a_locked_file_is_not_damaged(path: Path) -> None:
    write(path, "CREATE TABLE t(a, b)")
    with closing(sqlite3.connect(path)) as writer, closing(sqlite3.connect(path, timeout=0)) as reader:
        writer.execute("BEGIN EXCLUSIVE")
        with pytest.raises(MachineError, match="cannot check library: database is locked"):
            check(reader, "library", str)
