"""Random tables of random schemas are restored after random mistakes. SQLite says what must come of it.

The examples are seeded. For more of them: ./dev campaign backups
"""

import os
import sqlite3
from contextlib import closing, suppress
from pathlib import Path
from random import Random

import pytest

from dqshell.tools.backups import restore
from tests.tools.backups.awkward import _quoted, make_awkward
from tests.tools.backups.test_by_table import Database, in_file
from tests.tools.backups.test_there_and_back import as_backup

KEYS = [1, 2, 3, "1", "02", 2.0, 2.5, "a", "A", "b ", "b", b"a", "it's", None]
KEY_TYPES = ["", "INT", "TEXT", "NUMERIC", "TEXT COLLATE NOCASE", "COLLATE RTRIM"]
FAMILY = ["kin0", "kin1", "kin2"]


def opened(path):
    file = sqlite3.connect(path, isolation_level=None)
    file.execute("PRAGMA synchronous=OFF")
    return closing(file)


def add_family(file, random):
    """Tables that refer to each other or to themselves, and note each change in `trail`."""
    file.execute("CREATE TABLE trail (what)")
    for place, table in enumerate(FAMILY):
        columns = ", ".join(f"{name} {random.choice(KEY_TYPES)}" for name in "abxy")
        key = random.choice(["(x) REFERENCES {}", "(x) REFERENCES {} (a)", "(x, y) REFERENCES {} (a, b)"])
        parent = random.choice(FAMILY[: place + 1])
        file.execute(f"""CREATE TABLE {table} (id INTEGER PRIMARY KEY {random.choice(["", "AUTOINCREMENT"])}, {columns},
            UNIQUE (a), UNIQUE (a, b), FOREIGN KEY {key.format(parent)} ON DELETE CASCADE)""")
        for event in random.sample(["INSERT", "DELETE"], random.randrange(3)):
            body = "INSERT INTO trail VALUES (1)"
            file.execute(f"CREATE TRIGGER {table}_{event} AFTER {event} ON {table} BEGIN {body}; END")
    add_rows(file, random)


def add_rows(file, random):
    file.execute("PRAGMA foreign_keys=ON")
    for table in FAMILY:
        for _ in range(25):
            with suppress(sqlite3.IntegrityError):
                file.execute(f"INSERT INTO {table} VALUES (NULL, ?, ?, ?, ?)", random.choices(KEYS, k=4))


def make_mistakes(file, tables, random):
    for table in FAMILY:
        file.execute("PRAGMA foreign_keys=ON")
        with suppress(sqlite3.IntegrityError):
            file.execute(f"DELETE FROM {table} WHERE id % 3 = ?", [random.randrange(5)])
    add_rows(file, random)
    file.execute("PRAGMA foreign_keys=OFF")
    for table in tables:
        if table not in FAMILY[:2] and random.random() < 0.7:
            file.execute(f"{random.choice(['DROP TABLE', 'DELETE FROM'])} {_quoted(table)}")


def would_dangle(chosen, encoding):
    """By SQLite's own check of a file in which the family has the rows that it would get."""
    with opened(":memory:") as mixed:
        mixed.executescript(f"PRAGMA encoding='{encoding}'; ATTACH 'saved.db' AS saved; ATTACH 'now.db' AS now")
        for table in FAMILY:
            origin = "saved" if table in chosen else "now"
            for (sql,) in mixed.execute(f"SELECT sql FROM {origin}.sqlite_schema WHERE name = ?", [table]).fetchall():
                mixed.executescript(f"{sql}; INSERT INTO main.{table} SELECT * FROM {origin}.{table}")
        return bool(mixed.execute("PRAGMA main.foreign_key_check").fetchall())


def delete_orphans(file):
    """SQLite's cascades compare by other rules than its check, so they may leave some."""
    file.execute("PRAGMA foreign_keys=OFF")
    while orphans := [row for row in file.execute("PRAGMA foreign_key_check") if row[0] in FAMILY]:
        for table, rowid, *_ in orphans:
            file.execute(f"DELETE FROM {table} WHERE id = ?", [rowid])


def expected_after(chosen, before, saved):
    expected = {**before, **{f"rows of {table}": saved[f"rows of {table}"] for table in chosen}}
    expected["schema"] = sorted({*before["schema"], *(item for item in saved["schema"] if item[2] in chosen)})
    expected["counters"] = counters = dict(before["counters"])
    for table in saved["counters"].keys() & chosen:
        counters[table] = max(saved["counters"][table], counters.get(table, 0))
    return expected


@pytest.mark.sampled(1)
@pytest.mark.parametrize("seed", range(int(os.environ.get("DQSHELL_TEST_SEEDS", "6"))))
def test_the_chosen_tables_are_as_in_the_backup_and_all_else_stays(seed, fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    random = Random(seed)
    make_awkward(Path("made.db"), random)
    with opened("made.db") as file:
        add_family(file, random)
        delete_orphans(file)
        names = "SELECT name FROM pragma_table_list WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY 1"
        tables = [name for (name,) in file.execute(names) if name not in ("docs", "trail")]  # docs feeds an index
        as_backup(Path("made.db"), Path("saved.db"))
        make_mistakes(file, tables, random)
        delete_orphans(file)
        as_backup(Path("made.db"), Path("damaged.db"))
    live = Database(fresh_cluster(nodes=1), "library")
    assert live.restore(file="damaged.db").code == 0
    saved, expected = in_file("saved.db"), live.everything()
    for _ in range(3):
        monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", random.choice([0, 1 << 30]))
        chosen = random.sample(tables, random.randint(1, len(tables)))
        code = 7 if would_dangle(chosen, *saved["encoding"][0]) else 0
        for option in "--dry-run", "--yes":
            done = live.restore(*chosen, options=["--force", option])
            assert done.code == code, done
        if code == 0:
            expected = expected_after(chosen, expected, saved)
        found = live.everything()
        assert found.keys() == expected.keys()
        assert [name for name in expected if found[name] != expected[name]] == []
