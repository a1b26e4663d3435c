"""Random transactions, random later ones, then an undo: the result is exactly the referee's, or nothing has changed.

The referee knows the rows that SQLite returned after each entry.
For more seeds: python -m tests.past.test_undo_random N
"""

from __future__ import annotations

import sqlite3
import sys
from collections import Counter
from contextlib import closing
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from dqshell.datadir.data_places import DataPlace
from dqshell.past.log import open_log
from tests.past.recorded import Recorded, rows_of
from tests.past.test_history import differences
from tests.past.test_undo import reopened, run, script
from tests.storage.build import Home

TABLES = (
    "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT UNIQUE COLLATE NOCASE, grants INTEGER DEFAULT 0, n)",
    "CREATE TABLE grants(id INTEGER PRIMARY KEY, user REFERENCES users ON DELETE {} ON UPDATE CASCADE, owner TEXT)",
    "CREATE TABLE tree(k TEXT PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE, place UNIQUE) WITHOUT ROWID",
    "CREATE TABLE notes(text)",
)
TRIGGERS = (
    "CREATE TRIGGER a AFTER INSERT ON grants BEGIN UPDATE users SET grants = grants + 1 WHERE id = new.user; END",
    "CREATE TRIGGER b AFTER DELETE ON grants BEGIN UPDATE users SET grants = grants - 1 WHERE id = old.user; END",
    "CREATE TRIGGER c AFTER INSERT ON users BEGIN INSERT INTO grants(user, owner) VALUES (new.id, new.name); END",
    "CREATE TRIGGER d AFTER DELETE ON users BEGIN INSERT INTO notes VALUES (old.name); END",
    "CREATE TRIGGER e BEFORE UPDATE ON tree WHEN new.place = 3 BEGIN SELECT RAISE(IGNORE); END",
)
ENTRIES = 25


def statement(chance: Random) -> str:
    """Names are never used twice, and a grant has that of its user: so the referee recognises a stranger."""
    a, b, name = chance.randint(1, 5), chance.randint(1, 5), f"u{chance.randrange(10**9)}"
    return chance.choice(
        [
            *[f"INSERT INTO users(name) VALUES ('{name}')"] * 3,
            f"DELETE FROM users WHERE id = {a}",
            "DELETE FROM users WHERE id = (SELECT max(id) FROM users)",
            f"UPDATE users SET n = {chance.choice([b, float(b), 'NULL'])} WHERE id <= {a}",
            f"UPDATE users SET id = {b} WHERE id = {a}",
            *[f"INSERT INTO grants(user, owner) SELECT id, name FROM users WHERE id IN ({a}, {b})"] * 2,
            f"DELETE FROM grants WHERE id % 3 = {a % 3}",
            f"UPDATE grants SET (user, owner) = (SELECT id, name FROM users WHERE id = {a}) WHERE id = {b}",
            f"INSERT INTO tree VALUES ('k{a}', (SELECT k FROM tree WHERE k = 'k{b}'), {chance.randint(1, 9)})",
            f"UPDATE tree SET up = 'k{b}' WHERE k = 'k{a}'",
            "UPDATE tree SET place = -place; UPDATE tree SET place = 10 + place",
            f"DELETE FROM tree WHERE k = 'k{a}'",
            f"INSERT INTO notes VALUES ({a})",
            f"DELETE FROM notes WHERE rowid >= {a}",
        ]
    )


def campaign(path: Path, seed: int) -> Counter[str]:
    """Returns how the undos have ended."""
    chance = Random(seed)
    (path / "home").mkdir()
    home, database = Home(path / "home"), Recorded(path / "library")
    action = chance.choice(["CASCADE", "SET NULL", "NO ACTION"])
    triggers = chance.sample(TRIGGERS, chance.choice([0, 0, 2, 4]))
    commands = [database.run(*(one.format(action) for one in TABLES), *triggers) or b""]
    states = [{}, database.rows()]
    while len(commands) < ENTRIES:
        try:
            found = database.run(*"; ".join(statement(chance) for _ in range(chance.randint(1, 4))).split("; "))
        except sqlite3.IntegrityError:
            database.connection.rollback()
            continue
        if found:
            commands.append(found)
            states.append(database.rows())
    home.write(1, commands)
    ends: Counter[str] = Counter()
    with open_log(DataPlace(str(home), "home")) as log:
        events = log.events
        for turn in range(12):
            log.last = chance.randint(6, ENTRIES)
            last = log.last - chance.choice([0, 0, 1, 1, 2, 3])
            first = max(last - chance.choice([0, 0, 1, 3]), 2)
            partial, now = turn % 3 == 0, states[log.last]
            log.events = [one for one in events if one.index <= log.last]
            with closing(reopened(log, path / f"{turn}.db", log.last)) as connection:
                lines = script(log, *range(first, last + 1), partial=partial)
                said, succeeded = run(connection, lines, keep_going=not partial and turn % 2 == 0)
                result = rows_of(connection)
                assert connection.execute("PRAGMA foreign_key_check").fetchall() == []
            about = seed, turn, first, last, log.last, said
            undone = differences(states[first - 1], states[last])
            # One entry that gives a user's id to another looks like a new name, and later grants stay with the id.
            steps = [differences(*states[at - 1 : at + 1]).items() for at in range(first, last + 1)]
            renamed = {key for step in steps for (table, key), rows in step if table == "users" and all(rows)}
            for key, grant in result["grants"].items():
                if grant == now["grants"].get(key) and grant["user"] in renamed:
                    continue
                assert grant["user"] is None or result["users"][grant["user"]]["name"] == grant["owner"], about
            if not succeeded:
                assert (repr(result), bool(said)) == (repr(now), True), about
                assert triggers or partial or last < log.last, about
            elif not partial:
                assert repr(differences(result, now)) == repr({key: undone[key] for key in differences(result, now)})
                assert differences(result, now).keys() == undone.keys(), about
            ends["failed" if not succeeded else "partial" if partial else "exact"] += 1
    return ends


@pytest.mark.parametrize("seeds", [range(6), range(42, 48)])
def test_an_undo_is_exact_or_changes_nothing(tmp_path_factory: pytest.TempPathFactory, seeds: range) -> None:
    ends = sum((campaign(tmp_path_factory.mktemp("undo"), seed) for seed in seeds), Counter[str]())
    assert min(ends["exact"], ends["failed"], ends["partial"]) >= 5, ends


if __name__ == "__main__":
    total: Counter[str] = Counter()
    for number in range(int(sys.argv[1])):
        with TemporaryDirectory() as directory:
            total += campaign(Path(directory), number)
    print(dict(total))
