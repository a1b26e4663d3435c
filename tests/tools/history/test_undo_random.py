"""Random transactions that reuse ids often, then an undo: the result is exactly the referee's, or nothing has changed.

The referee gives each row an identity that is not in the database: SQLite's temporary triggers note each INSERT. For
more seeds, with 12 single undos and a series of undos each: ./dev campaign undo
"""

import sqlite3
from collections import Counter
from contextlib import closing
from itertools import count, pairwise
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import pytest

from tests.campaigns.table import parser_with_size
from tests.data_directory.build import Home
from tests.tools.history.recorded import Recorded, log_of, rows_of
from tests.tools.history.undoing import reopened, run, script

TABLES = (
    "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT {unique}, grants INTEGER DEFAULT 0, n, updated_at DEFAULT 0)",
    "CREATE TABLE grants(id INTEGER PRIMARY KEY, user REFERENCES users ON DELETE {action} ON UPDATE CASCADE, role)",
    "CREATE TABLE tree(k TEXT PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE, place UNIQUE) WITHOUT ROWID",
    "CREATE TABLE notes(text, updated_at DEFAULT 0)",
    "CREATE TABLE audit(id INTEGER PRIMARY KEY, what)",
)
KEYS = {"users": "id", "grants": "id", "tree": "k", "notes": "rowid"}  # parents first; audit is not judged
PARENTS = {"grants": ("user", "users"), "tree": ("up", "tree")}
LOGGING = (
    "CREATE TRIGGER l1 AFTER DELETE ON users BEGIN INSERT INTO audit(what) VALUES (old.name); END",
    "CREATE TRIGGER l2 AFTER INSERT ON grants BEGIN INSERT INTO audit(what) VALUES (new.id); END",
    "CREATE TRIGGER l3 AFTER UPDATE ON grants BEGIN INSERT INTO audit(what) VALUES (new.id); END",
)
TRIGGERS = (
    "CREATE TRIGGER a AFTER INSERT ON grants BEGIN UPDATE users SET grants = grants + 1 WHERE id = new.user; END",
    "CREATE TRIGGER b AFTER DELETE ON grants BEGIN UPDATE users SET grants = grants - 1 WHERE id = old.user; END",
    "CREATE TRIGGER c AFTER INSERT ON users BEGIN INSERT INTO grants(user, role) VALUES (new.id, 'first'); END",
    "CREATE TRIGGER e BEFORE UPDATE ON tree WHEN new.place = 3 BEGIN SELECT RAISE(IGNORE); END",
)
STAMPING = tuple(
    f"CREATE TRIGGER s{number} {event} BEGIN UPDATE {table} SET updated_at = datetime('now') WHERE rowid = {row}; END"
    for number, (event, table, row) in enumerate(
        [
            ("AFTER UPDATE ON users", "users", "new.id"),
            ("AFTER UPDATE OF name, n ON users", "users", "new.id"),
            ("AFTER UPDATE ON users WHEN new.updated_at IS old.updated_at", "users", "new.id"),
            ("AFTER INSERT ON users", "users", "new.id"),
            ("AFTER INSERT ON grants", "users", "new.user"),
            ("AFTER UPDATE ON notes", "notes", "old.rowid"),
        ]
    )
)
ENTRIES = 25


class Row(NamedTuple):
    identity: int
    values: dict[str, Any]
    parent: int | None  # the identity of the row that it refers to


type State = dict[tuple[str, Any], Row]  # by table and key


def statement(chance: Random) -> str:
    """There are few ids and values, so that a new row often looks like an old one."""
    a, b, role = chance.randint(1, 4), chance.randint(1, 4), chance.choice(["guest", "guest", "admin"])
    name = chance.choice(["ann", "bob", f"u{chance.randrange(10**9)}"])
    new_user = f"INSERT INTO users(name) VALUES ('{name}')"
    new_grant = f"INSERT INTO grants(user, role) SELECT max(id), '{role}' FROM users"
    last_user = "DELETE FROM users WHERE id = (SELECT max(id) FROM users)"
    return chance.choice(
        [
            *[new_user, f"{new_user}; {new_grant}", last_user] * 2,
            f"{last_user}; {new_user}; {new_grant}",
            f"DELETE FROM users WHERE id = {a}",
            f"DELETE FROM grants WHERE user = {a}; REPLACE INTO users(id, name) VALUES ({a}, '{name}')",
            f"UPDATE users SET n = {chance.choice([b, float(b), 'NULL'])} WHERE id <= {a}",
            f"UPDATE users SET name = 'r{chance.randrange(10**9)}' WHERE id = {a}",
            f"UPDATE users SET id = {b} WHERE id = {a}",
            f"INSERT INTO grants(user, role) SELECT id, '{role}' FROM users WHERE id IN ({a}, {b})",
            *[f"UPDATE grants SET role = iif(role = 'guest', 'admin', 'guest') WHERE id >= {a}"] * 2,
            f"DELETE FROM grants WHERE id % 3 = {a % 3}",
            f"UPDATE grants SET user = {a} WHERE id = {b}",
            f"INSERT INTO tree VALUES ('k{a}', (SELECT k FROM tree WHERE k = 'k{b}'), {chance.randint(1, 5)})",
            f"UPDATE tree SET up = 'k{b}' WHERE k = 'k{a}'",
            "UPDATE tree SET place = -place; UPDATE tree SET place = 10 + place",
            f"DELETE FROM tree WHERE k = 'k{a}'",
            *[f"INSERT INTO notes(text) VALUES ({a % 2}), ({b % 2})"] * 2,
            f"DELETE FROM notes WHERE rowid >= {a}",
            f"DELETE FROM notes WHERE rowid = {a}",
            f"UPDATE notes SET text = {b} WHERE rowid = {a}",
            "DELETE FROM audit",
        ]
    )


def set_clock(connection: sqlite3.Connection, year: int) -> None:
    """Make the time repeatable. As with a real clock, changes that follow each other may get the same one."""
    calls = count()
    connection.create_function("datetime", 1, lambda _: f"{year + next(calls) // 3}-01-01 00:00:00")


class Referee:
    """Runs the transactions, and knows which row is which after each."""

    def __init__(self, path: Path, schema: list[str]) -> None:
        self.database = Recorded(path)
        set_clock(self.database.connection, 2000)
        self.rows: list[Any] = [{}, {}]  # as SELECT returns them, with their timestamps
        self.commands = [self.database.run(*schema) or b""]
        self.states: list[State] = [{}, {}]
        self.sql = self.database.connection.execute
        self.sql("CREATE TEMP TABLE who(identity INTEGER PRIMARY KEY AUTOINCREMENT, name, key, UNIQUE(name, key))")
        for table, key in KEYS.items():
            forget = f"DELETE FROM who WHERE name = '{table}' AND key = new.{key}"
            new = f"INSERT INTO who(name, key) VALUES ('{table}', new.{key})"
            move = f"UPDATE who SET key = new.{key} WHERE name = '{table}' AND key = old.{key}"
            self.sql(f"CREATE TEMP TRIGGER new_{table} AFTER INSERT ON {table} BEGIN {forget}; {new}; END")
            self.sql(
                f"CREATE TEMP TRIGGER move_{table} AFTER UPDATE ON {table} WHEN new.{key} != old.{key} "
                f"BEGIN {forget}; {move}; END"
            )

    def commit(self, statements: list[str]) -> None:
        try:
            self._note(self.database.run(*statements))
        except sqlite3.IntegrityError:
            self.database.connection.rollback()

    def vacuum(self) -> None:
        """It keeps the order of the notes, but not their rowids."""
        old = list(self.database.rows()["notes"])
        command = self.database.run("COMMIT", "VACUUM", "BEGIN")
        for was, now in zip(old, self.database.rows()["notes"], strict=True):
            self.sql("UPDATE OR REPLACE who SET key = ? WHERE name = 'notes' AND key = ?", (now, was))
        self._note(command)

    def note_undo(self, result: State) -> None:
        """The rows that an undo has put back are the old ones."""
        self.sql("DELETE FROM who")
        for (table, key), row in result.items():
            self.sql("INSERT INTO who VALUES (?, ?, ?)", (row.identity, table, key))
        self.commit([])

    def _note(self, command: bytes | None) -> None:
        if not command:
            return
        who = {(table, key): identity for identity, table, key in self.sql("SELECT * FROM who")}
        state = {}
        for (table, key), values in flat(self.database.rows()).items():
            column, parents = PARENTS.get(table, ("", ""))
            state[table, key] = Row(who[table, key], values, who.get((parents, values.get(column))))
        self.commands.append(command)
        self.states.append(state)
        self.rows.append(self.database.rows())


def flat(rows: dict[str, Any]) -> dict[tuple[str, Any], dict[str, Any]]:
    return {(table, key): values | {"updated_at": 0} for table in KEYS for key, values in rows[table].items()}


def hides_a_timestamp(said: list[str], old: Any, new: Any, before: Any, after: Any) -> bool:
    """Whether the undo of the step from `old` to `new` has left a timestamp different, and has not named the column."""
    for table in "users", "notes":
        for key, row in after[table].items():
            is_ours = repr(old[table].get(key)) != repr(new[table].get(key))
            wanted = (old if is_ours else before)[table][key]
            if row["updated_at"] != wanted["updated_at"] and f"{table}.updated_at" not in " ".join(said):
                return True
    return False


def as_promised(states: list[State]) -> list[State]:
    """Apply the limit that the manual states. If one step replaces a row by one with the same key, the same parent and
    the same name, that is an update."""
    result = [states[0]]
    for old, new in pairwise(states):
        same = {row.identity: result[-1][key].identity for key, row in old.items()}
        kept = {row.identity for row in new.values()}
        state = {}
        for key, row in new.items():
            if key not in old or row.identity in same or old[key].identity in kept:
                continue
            was = result[-1][key]
            has_its_parent = key[0] != "grants" or was.parent == same.get(row.parent or 0)
            if has_its_parent and was.values.get("name") == row.values.get("name"):
                same[row.identity] = was.identity
        for key, row in new.items():
            state[key] = Row(same.get(row.identity, row.identity), row.values, same.get(row.parent or 0, row.parent))
        result.append(state)
    return result


def expected(states: list[State], entries: list[int]) -> State | None:
    """The last state without these entries; None if there is no such state."""
    known = [{row.identity: (key, row) for key, row in state.items()} for state in states]
    rows = dict(known[-1])
    for identity in {identity for state in known for identity in state}:
        versions = [state.get(identity) for state in known]
        changing = [entry for entry in entries if repr(versions[entry - 1]) != repr(versions[entry])]
        if not changing:
            continue
        old, new = versions[changing[0] - 1], versions[changing[-1]]
        if repr(old) == repr(new):  # the entries have changed it back themselves
            continue
        if old and new and identity not in rows:
            return None
        rows.pop(identity, None)
        if old:
            rows[identity] = old
    state = dict(rows.values())
    return state if len(state) == len(rows) else None


def is_right(result: dict[tuple[str, Any], dict[str, Any]], wanted: State | None) -> bool:
    if wanted is None or repr(sorted(result.items())) != repr(sorted((key, row.values) for key, row in wanted.items())):
        return False
    identities = {key: row.identity for key, row in wanted.items()}
    return all(
        row.parent == identities.get((PARENTS[table][1], row.values[PARENTS[table][0]]))
        for (table, _), row in wanted.items()
        if table in PARENTS
    )


def touches_a_stranger(result: dict[tuple[str, Any], dict[str, Any]], states: list[State], entries: list[int]) -> bool:
    """Whether a partial undo has changed a row that the entries have not, or has given a grant to another user."""
    if is_right(result, expected(states, entries)):  # even if a user who is back looks like his successor
        return False
    now = states[-1]
    steps = [(states[entry - 1], states[entry]) for entry in entries]
    ours = {row.identity for old, new in steps for key, row in new.items() if repr(old.get(key)) != repr(row)}
    if any(result.get(key) != row.values and row.identity not in ours for key, row in now.items()):
        return True
    for key, values in result.items():
        if key[0] == "grants" and values["user"] and (key not in now or now[key].values != values):
            user = "users", values["user"]
            meant = {old[key].parent for old, _ in steps if key in old}
            versions = [state[user] for state in (now, *(old for old, _ in steps)) if user in state]
            is_restored = user not in now or now[user].values != result[user]
            if meant.isdisjoint([row.identity for row in (versions if is_restored else versions[:1])]):
                return True
    return False


def random_schema(chance: Random) -> list[str]:
    action, unique = chance.choice(["CASCADE", "SET NULL", "NO ACTION"]), chance.choice(["UNIQUE COLLATE NOCASE", ""])
    tables = [table.format(action=action, unique=unique) for table in TABLES]
    return tables + chance.sample(STAMPING, chance.choice([0, 1, 2]))


def transaction(chance: Random) -> list[str]:
    return "; ".join(statement(chance) for _ in range(chance.choice([1, 1, 2, 3]))).split("; ")


def campaign(path: Path, seed: int) -> list[str]:
    """Returns how each undo has ended: "exact", "partial", "refused", or "wrong" with its numbers."""
    chance = Random(seed)
    triggers = chance.sample(TRIGGERS, chance.choice([0, 0, 0, 2, 4]))
    logging = chance.sample(LOGGING, chance.choice([0, 0, 1, 3]))
    referee = Referee(path / "library", [*random_schema(chance), *triggers, *logging])
    while len(referee.commands) < ENTRIES:
        if chance.random() < 0.02:
            referee.vacuum()
        else:
            referee.commit(transaction(chance))
    (path / "home").mkdir()
    home = Home(path / "home")
    home.write(1, referee.commands)
    ends = []
    with log_of(home) as log:
        for turn in range(12):
            present = chance.randint(8, ENTRIES)
            end = present - chance.choice([0, 0, 0, 0, 1, 2])  # the log may end before the present
            last = end - chance.choice([0, 0, 1, 2, 3, 4])
            entries = sorted({max(last - back, 2) for back in chance.choice([[0], [0], [0, 1], [0, 2], [0, 1, 2, 3]])})
            states = as_promised(referee.states[: end + 1] + referee.states[end + 1 : present + 1][-1:])
            partial = turn % 4 == 0 and not triggers
            with closing(reopened(log, path / f"{turn}.db", present)) as connection:
                set_clock(connection, 5000)
                before = rows_of(connection)
                log.last = end
                lines = script(log, *entries, partial=partial)
                log.last = ENTRIES
                said, succeeded = run(connection, lines, keep_going=not partial and turn % 2 == 0)
                after = rows_of(connection)
                assert connection.execute("PRAGMA foreign_key_check").fetchall() == []
            if not succeeded:
                has_reason = triggers or logging or partial or entries != list(range(entries[0], present + 1))
                outcome, is_wrong = "refused", not ((said or partial) and has_reason and repr(after) == repr(before))
            elif partial:
                outcome, is_wrong = (
                    "partial",
                    repr(after) == repr(before) or touches_a_stranger(flat(after), states, entries),
                )
            else:
                result = flat(after)
                if triggers:  # a row that a trigger has added is named in a notice
                    wanted = expected(states, entries) or {}
                    is_named = any(line.startswith("notice") and line.endswith("grants") for line in said)
                    result = {key: row for key, row in result.items() if key in wanted or not is_named}
                outcome, is_wrong = "exact", not is_right(result, expected(states, entries))
            ends.append(f"wrong: seed {seed}, {outcome}, {entries}, {end}, {present}" if is_wrong else outcome)
    return ends


def series(path: Path, seed: int) -> list[str]:
    """Undos that get into the log, between new transactions. Returns how each has ended.

    The first ones go back step by step, and must succeed, if need be without their doubts. The others take any entry,
    even an undo, and may be refused.
    """
    chance = Random(seed)
    referee = Referee(path / "library", [*random_schema(chance), *chance.sample(LOGGING, chance.choice([0, 0, 3]))])
    referee.rows[1] = referee.database.rows()
    connection, commands = referee.database.connection, referee.commands
    (path / "home").mkdir()
    home = Home(path / "home")
    ends: list[str] = []
    waiting: list[int] = []  # the entries that are not undone
    while len(ends) < 20:
        last, is_in_order = len(commands), len(ends) < 10
        if last < 12 or not waiting or chance.random() < 0.3:
            # An undo that frees or allocates pages cannot sign its entry.
            large = ["INSERT INTO notes(text) VALUES (zeroblob(5000))"] * (chance.random() < 0.1)
            # An emptied audit cannot come back, because the undos fire triggers that take its ids.
            referee.commit([sql for sql in transaction(chance) if sql != "DELETE FROM audit"] + large)
            waiting += range(last + 1, len(commands) + 1)
            continue
        entry = waiting.pop() if is_in_order else last - chance.randrange(7)
        segment = home.write(1, commands)
        with log_of(home) as log:
            lines = script(log, entry)
        segment.unlink()
        outcome = "step by step" if is_in_order else "out of order"
        said, succeeded = run(connection, lines)
        if is_in_order and not succeeded:
            outcome += ", in doubt"
            said, succeeded = run(connection, [line for line in lines if not line.endswith("in doubt")])
        rows, after = referee.rows, rows_of(connection)
        wanted = expected(as_promised(referee.states), [entry])
        if succeeded:
            is_wrong = not is_right(flat(after), wanted)
            is_wrong = is_wrong or hides_a_timestamp(said, rows[entry - 1], rows[entry], rows[last], after)
        else:
            outcome, is_wrong = f"{outcome}, refused", is_in_order or repr(after) != repr(rows[last])
        if is_wrong:
            return [*ends, f"wrong: seed {seed}, {outcome}, {entry}, {last}, {said}"]
        if succeeded:
            referee.note_undo(wanted or {})
        ends.append(outcome)
    return ends


@pytest.mark.slow
def test_undos_follow_each_other(tmp_path_factory: pytest.TempPathFactory) -> None:
    ends = {end for seed in range(4) for end in series(tmp_path_factory.mktemp("undo"), seed)}
    assert ends - {"step by step, in doubt"} == {"step by step", "out of order", "out of order, refused"}


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(6), range(42, 48)])
def test_an_undo_is_exact_or_changes_nothing(tmp_path_factory: pytest.TempPathFactory, seeds: range) -> None:
    ends = Counter(end for seed in seeds for end in campaign(tmp_path_factory.mktemp("undo"), seed))
    assert ends.keys() == {"exact", "refused", "partial"}
    assert min(ends.values()) >= 5, ends


if __name__ == "__main__":
    total: Counter[str] = Counter()
    for number in range(parser_with_size("undo", __doc__).parse_args().size):
        for play in campaign, series:
            with TemporaryDirectory() as directory:
                total.update(play(Path(directory), number))
    print(*[f"{count} {end}" for end, count in total.items()], sep="\n")
