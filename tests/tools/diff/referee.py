"""Count the differences of two SQLite files in plain Python, and make random histories for that."""

import json
import sqlite3
from ast import literal_eval
from collections import Counter
from contextlib import closing
from pathlib import Path
from random import Random

from tests.cli.program import Finished

type Counts = dict[str, tuple[int, int, int]]  # added, deleted and changed rows, by table

VALUES = (None, 0, 1, 2, 3, 1.0, 0.0, -0.0, 2.5, "1", "a", "A", "a ", "a\0b", "a\0c", "", b"a", b"", 2**63 - 1)
TYPES = ("", "", "INTEGER", "TEXT", "REAL", "NUMERIC", "BLOB", "TEXT COLLATE NOCASE", "COLLATE RTRIM")
KEYS = ("", "", "a", "a", "a, b", "b DESC, a", "a COLLATE NOCASE")


def run(path: Path, script: str) -> Path:
    with closing(sqlite3.connect(path, isolation_level=None)) as file:
        file.executescript(script)
    return path


def counts_in(done: Finished) -> Counts:
    """What the last result of a run with -f json says about rows."""
    rows = json.loads(done.stdout[done.stdout.rfind('[{"kind"') :]) if '"kind"' in done.stdout else []
    return {row["table"]: (row["added"], row["deleted"], row["changed"]) for row in rows if row["kind"] == "rows"}


def _tables(path: Path) -> dict[str, tuple[set[str], list[dict[str, str]]]]:
    """The key and the rows of each table. A value is its repr, which tells its type and its bytes."""
    tables = {}
    with closing(sqlite3.connect(path)) as file:
        for (name,) in file.execute("SELECT name FROM pragma_table_list WHERE type = 'table' AND schema = 'main'"):
            if name in ("sqlite_schema", "sqlite_stat1", "sqlite_stat4", "dqshell_sessions"):
                continue
            key = {column for (column,) in file.execute("SELECT name FROM pragma_table_info(?) WHERE pk", [name])}
            cursor = file.execute(f'SELECT * FROM "{name}"')
            names = [column[0] for column in cursor.description]
            rows = [dict(zip(names, map(repr, row), strict=True)) for row in cursor]
            if name == "sqlite_sequence":
                key = {"name"}
            if any(row[column] == "None" for row in rows for column in key):
                key = set()
            tables[name] = key, rows
    return tables


def true_counts(old: Path, new: Path) -> Counts:
    before, after = _tables(old), _tables(new)
    found = {name: _compare(*before.get(name, (set(), [])), *after.get(name, (set(), []))) for name in before | after}
    return {name: counts for name, counts in found.items() if any(counts)}


def _compare(old_key, old, new_key, new) -> tuple[int, int, int]:
    if not (old and new):
        return len(new), len(old), 0
    shared = sorted(old[0].keys() & new[0].keys())
    if not old_key or old_key != new_key:
        before, after = (Counter(tuple(row[name] for name in shared) for row in rows) for rows in (old, new))
        return (after - before).total(), (before - after).total(), 0

    def by_key(rows):
        # 1 and 1.0 are the same key to SQLite, so such a row has changed.
        return {
            tuple(literal_eval(row[name]) for name in sorted(old_key)): [row[name] for name in shared] for row in rows
        }

    before, after = by_key(old), by_key(new)
    changed = sum(before[key] != after[key] for key in before.keys() & after.keys())
    return len(after.keys() - before.keys()), len(before.keys() - after.keys()), changed


def random_table(chance: Random, name: str) -> str:
    columns = [f"{column} {chance.choice(TYPES)}" for column in "abc"]
    key = chance.choice(KEYS)
    without_rowid = " WITHOUT ROWID" if key and chance.random() < 0.3 else ""
    return f"CREATE TABLE {name} ({', '.join(columns + [f'PRIMARY KEY ({key})'] * bool(key))}){without_rowid}"


def random_change(chance: Random, file: sqlite3.Connection) -> None:
    """A change of rows or of the schema, which may fail."""
    table, column = f"t{chance.randrange(4)}", chance.choice("abc")
    values = [chance.choice(VALUES) for _ in range(3)]
    steps = chance.choices(
        (
            [(f"INSERT INTO {table} (a, b, c) VALUES (?, ?, ?)", values)],
            [(f"UPDATE {table} SET {column} = ? WHERE b IS ?", values[:2])],
            [(f"DELETE FROM {table} WHERE {column} IS ?", values[:1])],
            [(f"ALTER TABLE {table} ADD COLUMN d DEFAULT 7", [])],
            [(f"ALTER TABLE {table} DROP COLUMN c", [])],
            [("VACUUM", [])],
            [(f"DROP TABLE {table}", [])],
            [
                ("DROP TABLE IF EXISTS rebuilt", []),
                (random_table(chance, "rebuilt"), []),
                (f"INSERT OR IGNORE INTO rebuilt SELECT a, b, c FROM {table} ORDER BY c DESC", []),
                (f"DROP TABLE {table}", []),
                (f"ALTER TABLE rebuilt RENAME TO {table}", []),
            ],
        ),
        weights=(30, 20, 8, 1, 0.5, 2, 0.2, 2),
    )[0]
    try:
        for sql, params in steps:
            file.execute(sql, params)
    except sqlite3.DatabaseError:
        pass
