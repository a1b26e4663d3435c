"""Random transactions on an SQLite database, with the pages that a node's log would have, and all rows after each."""

import sqlite3
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from random import Random
from struct import unpack_from
from typing import Any

from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.replay.timed_log import Log, open_log
from tests.data_directory.build import SIZE, Home, command, compress, snapshot_data

type Rows = dict[str, dict[Any, dict[str, Any]]]

SCHEMA = (
    "CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT, price REAL DEFAULT 1, data BLOB)",
    "CREATE INDEX books_title ON books(title)",
    "CREATE TABLE pairs(note TEXT COLLATE NOCASE, b INTEGER, a TEXT, PRIMARY KEY(a, b)) WITHOUT ROWID",
    "CREATE TABLE names(name TEXT PRIMARY KEY, twice AS (value * 2), value)",
    "CREATE TABLE loose(x, y)",
    "CREATE TABLE audit(id INTEGER PRIMARY KEY AUTOINCREMENT, what TEXT, at TEXT)",
    "CREATE TABLE lines(id INTEGER PRIMARY KEY, book INTEGER REFERENCES books(id) ON DELETE CASCADE, text TEXT)",
    "CREATE TRIGGER told AFTER DELETE ON lines BEGIN INSERT INTO audit(what) VALUES ('line ' || old.id); END",
)


class Recorded:
    """A database in WAL mode, like that of a node. `run` returns the command of a transaction for the log."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)  # for __del__
        self.connection.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
        self.connection.execute("PRAGMA synchronous=OFF")
        self.connection.execute(f"PRAGMA page_size={SIZE}")
        self.connection.execute("PRAGMA journal_mode=WAL")
        self.connection.execute("PRAGMA wal_autocheckpoint=0")
        self.connection.execute("PRAGMA foreign_keys=ON")
        self.at = 32

    def __del__(self) -> None:
        self.connection.close()

    def run(self, *statements: str, values: tuple[Any, ...] = ()) -> bytes | None:
        """None if nothing was changed."""
        self.connection.execute("BEGIN")
        for statement in statements:
            self.connection.execute(statement, values)
        self.connection.execute("COMMIT")
        with open(f"{self.path}-wal", "rb") as file:
            file.seek(self.at)
            log = file.read()
        if not log:
            return None
        self.at += len(log)
        numbers, pages = [], []
        for at in range(0, len(log), 24 + SIZE):
            numbers.append(unpack_from(">I", log, at)[0])
            pages.append(log[at + 24 : at + 24 + SIZE])
        return command(self.path.stem, numbers, pages)

    def rows(self) -> Rows:
        return rows_of(self.connection)

    def content(self) -> bytes:
        """The whole file."""
        copy = sqlite3.connect(f"{self.path}-copy")
        self.connection.backup(copy)
        copy.close()
        return Path(f"{self.path}-copy").read_bytes()


def recorded_home(path: Path, *transactions: str | Sequence[str]) -> tuple[Home, Recorded]:
    """A data directory and its database "library". Each transaction, of one statement or several, is an entry."""
    (path / "home").mkdir()
    home, database = Home(path / "home"), Recorded(path / "library")
    if transactions:
        home.write(1, [database.run(*([one] if isinstance(one, str) else one)) or b"" for one in transactions])
    return home, database


def log_of(home: Home) -> AbstractContextManager[Log]:
    return open_log(DataPlace(str(home), "home"))


def rows_of(connection: sqlite3.Connection) -> Rows:
    """All rows by table and key, as SELECT returns them."""
    found: Rows = {}
    tables = "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite!_%' ESCAPE '!'"
    for name, sql in connection.execute(tables).fetchall():
        info = connection.execute(f'PRAGMA table_xinfo("{name}")').fetchall()
        keys = [row[1] for row in sorted(info, key=lambda row: row[5]) if row[5]]
        rowid = "NULL" if "WITHOUT ROWID" in sql else "rowid"
        cursor = connection.execute(f'SELECT {rowid}, * FROM "{name}"')
        columns = [column[0] for column in cursor.description[1:]]
        found[name] = {}
        for rowid, *values in cursor:
            row = dict(zip(columns, values, strict=True))
            key = tuple(row[key] for key in keys) if keys else (rowid,)
            found[name][key if len(key) > 1 else key[0]] = row
    return found


def random_transaction(chance: Random, number: int) -> list[str]:
    """The statements of one transaction, of any kind."""
    book, text = chance.randrange(120), "é" * chance.choice([0, 3, 40, 3000, 9000])
    size = chance.choice([0, 1, 100, 3000, 20000])
    once = [
        f"INSERT INTO books(title, price, data) VALUES ('t{number}{text}', {book}, randomblob({size}))",
        f"INSERT INTO books(title, price) SELECT 'many' || books.id, books.id / 4.0 FROM books LIMIT {book}",
        f"UPDATE books SET price = price + 1 WHERE id % 13 = {book % 13}",
        f"UPDATE books SET title = upper(title) WHERE id = {book}",
        f"UPDATE books SET data = randomblob(length(data)) WHERE id % 50 = {book % 50}",
        "UPDATE books SET data = substr(data, 1, length(data) - 5) || x'0102030405' "
        f"WHERE length(data) > 5000 AND id % 3 = {book % 3}",
        f"UPDATE books SET id = id + 1000 WHERE id = {book}",
        f"DELETE FROM books WHERE id = {book}",
        f"DELETE FROM books WHERE id % 7 = {book % 7}",
        f"INSERT OR REPLACE INTO books VALUES ({book}, 'replaced', 7, NULL)",
        f"INSERT OR REPLACE INTO pairs VALUES ('n{text}', {book % 7}, 'a{number % 30}')",
        f"INSERT OR REPLACE INTO pairs SELECT title, id, 'from books' FROM books WHERE id % 5 = {book % 5}",
        f"UPDATE pairs SET note = note || 'x' WHERE b = {book % 7}",
        f"DELETE FROM pairs WHERE b = {book % 7}",
        f"INSERT OR REPLACE INTO names VALUES ('name{book}', {book * 1e17})",
        f"INSERT OR REPLACE INTO names VALUES (x'41ff{book + 0x4141:04x}', x'{book:04x}')",
        f"UPDATE names SET name = name || '!' WHERE value > {book}",
        "DELETE FROM names",
        f"INSERT INTO loose VALUES ({book}, NULL), ({-book}, 1e300), ('', 9223372036854775807)",
        f"UPDATE loose SET y = x, x = y WHERE x = {book}",
        f"DELETE FROM loose WHERE x < {book}",
        f"INSERT OR IGNORE INTO lines(book, text) SELECT id, '{text}' FROM books WHERE id % 11 = {book % 11}",
        "DELETE FROM lines",
        f"CREATE TABLE extra{number}(a INTEGER, b DEFAULT 'd')",
        f"CREATE TABLE extra{number} AS SELECT * FROM books",
        f"CREATE INDEX extra{number} ON loose(y, x)",
    ]
    return [chance.choice(once) for _ in range(chance.choice([1, 1, 1, 2, 4]))]


def on_an_extra_table(chance: Random, names: list[str]) -> list[str]:
    """Changes of the schema."""
    name = chance.choice(names)
    return [
        chance.choice(
            [
                f"DROP TABLE {name}",
                f"ALTER TABLE {name} ADD COLUMN c{chance.randrange(10**6)} DEFAULT 5.5",
                f"ALTER TABLE {name} RENAME TO {name}x",
                f"INSERT INTO {name} DEFAULT VALUES",
                f"DELETE FROM {name}",
            ]
        )
    ]


def record(
    home: Home, database: Recorded, chance: Random, count: int, snapshots: tuple[int, ...] = (), first: int = 1
) -> list[Rows]:
    """Write a data directory with so many entries, and snapshots after some. Returns the rows after each entry.

    `first`: older entries are left out.
    """
    states: list[Rows] = []
    commands: list[bytes] = []
    for statement in SCHEMA:
        commands.append(database.run(statement) or b"")
        states.append(database.rows())
    while len(commands) < count:
        names = [name for name in states[-1] if name.startswith("extra")]
        use_extra = names and chance.random() < 0.2
        statements = on_an_extra_table(chance, names) if use_extra else random_transaction(chance, len(commands))
        try:
            found = database.run(*statements)
        except sqlite3.Error:
            database.connection.execute("ROLLBACK")
            continue
        if found:
            commands.append(found)
            states.append(database.rows())
            if len(commands) in snapshots:
                path = home.snapshot(len(commands))
                path.write_bytes(compress(snapshot_data(**{database.path.stem: (database.content(), b"")})))
    home.write(first, commands[first - 1 :])
    return states
