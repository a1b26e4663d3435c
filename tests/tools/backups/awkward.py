"""Make databases that are hard to copy, and let SQLite tell all that is in one."""

import sqlite3
import struct
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from typing import Any

TYPES = ["", "TEXT", "INTEGER", "REAL", "BLOB", "NUMERIC", "DATE", "DATETIME", "timestamp", "BOOLEAN"]
STRICT_TYPES = ["ANY", "ANY", "ANY", "TEXT", "BLOB", "INT", "REAL"]
NAMES = ["rowid", "oid", "select", 'a "b"', "x; --", "żółć", "column1", "column2", "?", "it's", "x", "y", "z"]
INTEGERS = [0, 1, -1, 2, 1 << 53, (1 << 63) - 1, -1 << 63, 1_700_000_000]
FLOATS = [0.0, -0.0, 0.1, 2.0, 2460000.5, 5e-324, 1.7976931348623157e308, float("inf"), float("-inf"), 2.0**63, 1e17]
TEXTS = [
    "",
    "\0",
    "a\0b",
    "\0\0x\0",
    "true",
    "f",
    "007",
    "1e5",
    " 1",
    "2026-01-31",
    "'",
    "😀",
    "\ufeffx",
    "\uffff",
    "t",
]
BLOBS = [b"", b"\0", b"t", b"b", b"t\0x", b"12", b"\xff\xfe"]
INVALID = {
    "UTF-8": [b"\xff", b"a\xc3", b"\x80\0\x80", b"\xed\xa0\x80"],
    "UTF-16le": [b"\0\xd8"],
    "UTF-16be": [b"\xdc\0"],
}
WIDTHS = [1, 2, 3, 3, 4, 5, 6, 8, 130, 254, 300]

FEATURES = [
    """CREATE TABLE gone (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO gone VALUES (7); DROP TABLE gone""",
    """CREATE TABLE emptied (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO emptied VALUES (9223372036854775807);
    DELETE FROM emptied""",
    """CREATE TABLE orphans (a CHECK (a > 0), b REFERENCES nowhere); INSERT INTO orphans VALUES (1, 5)""",
    """CREATE TABLE grown (a); INSERT INTO grown VALUES (1); ALTER TABLE grown ADD b DATETIME DEFAULT 2460000.5""",
    """CREATE VIRTUAL TABLE words USING fts5 (a, b);
    INSERT INTO words VALUES ('one two', 'x' || char(0) || 'y'), (3, 4); DELETE FROM words WHERE rowid = 2""",
    """CREATE VIRTUAL TABLE bare USING fts5 (a, content = ''); INSERT INTO bare (rowid, a) VALUES (-5, 'only indexed');
    CREATE VIRTUAL TABLE terms USING fts5vocab (bare, row)""",
    """CREATE TABLE docs (a); INSERT INTO docs VALUES ('some text');
    CREATE VIEW shown AS SELECT rowid, a AS b FROM docs; CREATE VIRTUAL TABLE of_view USING fts4 (content='shown');
    CREATE VIRTUAL TABLE of_table USING fts4 (content=docs);
    INSERT INTO of_table (of_table) VALUES ('rebuild')""",
    """CREATE VIRTUAL TABLE oldest USING fts3 (a); INSERT INTO oldest VALUES ('text');
    INSERT INTO oldest (oldest) VALUES ('automerge=2')""",
    """CREATE VIRTUAL TABLE boxes USING rtree (id, low, high, +note); INSERT INTO boxes VALUES (4, 0.1, 9.5, x'00')""",
    """CREATE TABLE log (a); CREATE VIEW broken AS SELECT * FROM missing; CREATE VIEW entries AS SELECT a FROM log;
    CREATE TRIGGER log AFTER INSERT ON main.log BEGIN INSERT INTO log VALUES ('again'); END;
    CREATE TRIGGER adding INSTEAD OF INSERT ON entries BEGIN SELECT RAISE(FAIL, 'no'); END;
    INSERT INTO log VALUES (1)""",
    "ANALYZE; DROP TABLE IF EXISTS sqlite_stat4",  # only some builds make it, and `restore` says that it is left out
    "VACUUM",
]


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def make_awkward(path: Path, random: Random) -> None:
    """Make a database with random settings, tables and values."""
    encoding = random.choice(["UTF-8"] * 4 + ["UTF-16le", "UTF-16be"])
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.executescript(
            f"""PRAGMA synchronous=OFF; PRAGMA journal_mode=MEMORY; PRAGMA encoding='{encoding}';
            PRAGMA page_size={random.choice([4096, 4096, 1024, 65536])};
            PRAGMA auto_vacuum={random.choice([0, 0, 1, 2])};
            PRAGMA user_version={random.choice([0, 3, -(1 << 31)])};
            PRAGMA application_id={random.choice([0, (1 << 31) - 1])}"""
        )
        for number in range(random.randint(1, 4)):
            _add_table(database, _quoted(f"{random.choice(NAMES)}{number}"), random, encoding)
        for feature in FEATURES:
            if random.random() < 0.35:
                database.executescript(feature)


def _add_table(database: sqlite3.Connection, table: str, random: Random, encoding: str) -> None:
    width = random.choice(WIDTHS)
    names = [_quoted(name) for name in random.sample(NAMES, min(width, 8))] + [f"c{n}" for n in range(8, width)]
    options = random.sample(["STRICT", "WITHOUT ROWID"], random.choice([0, 0, 0, 1, 1, 2]))
    parts = [f"{name} {random.choice(STRICT_TYPES if 'STRICT' in options and width < 9 else TYPES)}" for name in names]
    if "STRICT" in options and width > 8:
        parts = [f"{name} ANY" for name in names]
    if "WITHOUT ROWID" not in options and random.random() < 0.3:
        parts[0] = f"{names[0]} INTEGER PRIMARY KEY {random.choice(['', 'DESC', 'AUTOINCREMENT'])}"
    if random.random() < 0.3:
        # Not TEXT: the server computes the column, and versions of SQLite write a REAL with different digits.
        kind = "ANY" if "STRICT" in options else random.choice(["", "DATETIME", "BOOLEAN"])
        parts.insert(1, f"computed {kind} AS ({names[-1]}) {random.choice(['STORED', 'VIRTUAL'])}")
    if "WITHOUT ROWID" in options:
        parts.append(f"PRIMARY KEY ({names[-1]} DESC)")
    database.execute(f"CREATE TABLE {table} ({', '.join(parts)}) {', '.join(options)}")
    if random.random() < 0.4:
        unique = random.choice(["", "UNIQUE"])
        index = _quoted(f"index of {table}")
        database.execute(f"CREATE {unique} INDEX {index} ON {table} ({names[-1]}) WHERE {names[0]} NOT NULL")
    if "WITHOUT ROWID" not in options and "PRIMARY KEY" not in parts[0]:
        names.append("_rowid_")
    for _ in range(random.choice([0, 1, 5, 60] if width > 8 else [0, 1, 30, 400])):
        values = [_literal(random, encoding) for _ in names]
        if names[-1] == "_rowid_":
            values[-1] = "?", random.choice([*INTEGERS, random.getrandbits(40)])
        with suppress(sqlite3.IntegrityError, sqlite3.OperationalError):  # a constraint, or no rowid is left
            marks = ", ".join(mark for mark, _ in values)
            database.execute(
                f"INSERT INTO {table} ({', '.join(names)}) VALUES ({marks})", [value for _, value in values]
            )


def _literal(random: Random, encoding: str) -> tuple[str, object]:
    """A random value, as SQL and its parameter. Texts are given as their bytes, so that they can be invalid."""
    if random.random() < 0.4:
        valid = [text.encode(encoding) for text in [*TEXTS, str(random.random()), "long\0" * 1000]]
        return "? || ''", random.choice(valid + INVALID[encoding])
    [any_float] = struct.unpack("d", random.randbytes(8))
    others = [None, any_float, random.randbytes(random.choice([3, 5000])), random.randint(-999, 999)]
    return "?", random.choice(random.choice([INTEGERS, FLOATS, BLOBS, others]))


def everything_in(path: Path) -> dict[str, Any]:
    """The settings, the schema, and the type and the bytes of each value, with the rowids."""
    with closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as database:
        found: dict[str, Any] = {
            name: database.execute(f"PRAGMA {name}").fetchall()
            for name in ("encoding", "user_version", "application_id", "integrity_check")
        }
        found["schema"] = database.execute(
            "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY 1, 2"
        ).fetchall()
        tables = "SELECT name, wr FROM pragma_table_list WHERE type IN ('table', 'shadow') AND name NOT GLOB '*_schema'"
        for table, is_without_rowid in database.execute(tables).fetchall():
            columns = [_quoted(name) for (name,) in database.execute("SELECT name FROM pragma_table_xinfo(?)", [table])]
            if not is_without_rowid:
                columns.append("_rowid_")
            values = [f"CASE typeof({column}) WHEN 'text' THEN hex({column}) ELSE {column} END" for column in columns]
            rows = database.execute(f"SELECT {', '.join(values)} FROM {_quoted(table)} NOT INDEXED")
            found[f"rows of {table}"] = [repr(row) for row in rows]  # which tells 1 from 1.0, and 0.0 from -0.0
    return found
