"""Tables of each ordinary shape, through each command that moves rows.

SQLite on this machine makes the same table, and a bare client must read its values and types from the node. Afterwards,
that client must be able to write.
"""

import json
import sqlite3
from contextlib import closing

import pytest

from tests.aftermath.client import Client
from tests.cli.program import within
from tests.cli.stored_values import stored_values


def rows(count, values):
    series = f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {count})"
    return f"{series} INSERT INTO t SELECT {values} FROM s"


def wide(width, name="c{}"):
    """The rows have texts of many lengths, so that they end at many places of the server's buffer."""
    kinds = [("INT", "i"), ("TEXT", "NULL"), ("REAL", "i / 7.0"), ("BLOB", "x'00ff'")]
    columns = [(f'"{name.format(place)}" {kinds[place % 4][0]}', kinds[place % 4][1]) for place in range(width - 2)]
    declared, values = map(", ".join, zip(*columns, strict=True))
    create = f"CREATE TABLE t(id INTEGER PRIMARY KEY, note TEXT, {declared})"
    return create, rows(4000 // width, f"i, printf('%.*c', 8 * i, 'x'), {values}")


SHAPES = {
    "17 columns": wide(17),
    "40 columns": wide(40),
    "300 columns": wide(300),
    "sentences": wide(47, "Question {}: how much do you agree that this year's service, all in all, met your needs?"),
    "other types": (
        "CREATE TABLE t(id BINARY(16) PRIMARY KEY, a LONGBLOB, b BYTEA, c NCHAR(9), d DOUBLE, e BOOLEAN, f DATETIME)",
        rows(9, "CAST(i AS BLOB), x'', x'00', '007', i / 3.0, nullif(i % 3, 2), iif(i % 2, '2027-01-02', NULL)"),
    ),
    "mixed values": (
        "CREATE TABLE t(id PRIMARY KEY, rules TEXT, n)",
        rows(9, "i, iif(i % 2, CAST('[80]' AS BLOB), '[]'), iif(i % 3, i / 2.0, '7')"),
    ),
    "megabytes": (
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT, b BLOB)",
        rows(1, "i, printf('%.*c', 1100000, 'x'), zeroblob(1100000)"),
    ),
    "tree": ("CREATE TABLE t(id INTEGER PRIMARY KEY, boss INT REFERENCES t)", rows(300, "i, 301 - i")),
    "composite key": (
        "CREATE TABLE t(a TEXT COLLATE NOCASE, b INT, c TEXT, PRIMARY KEY (b, a)) WITHOUT ROWID",
        rows(9, "'k' || (i % 3), i / 3, iif(i % 2, '', NULL)"),
    ),
    "strict": (
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a REAL, b BLOB, c TEXT, d ANY) STRICT",
        rows(9, "i, i, x'41', '1.50', 'word'"),
    ),
    "generated": (
        "CREATE TABLE t(id INTEGER PRIMARY KEY, twice AS (2 * n), n INT, label TEXT AS ('n' || n) STORED UNIQUE)",
        rows(9, "i, -i"),
    ),
    "fts5": ("CREATE VIRTUAL TABLE t USING fts5(title, body)", rows(9, "'note ' || i, 'the quick fox'")),
    "rtree": ("CREATE VIRTUAL TABLE t USING rtree(id, low, high)", rows(9, "i, i / 4.0, i")),
}
VIRTUAL = ("fts5", "rtree")


class Moves:
    """The ways from a table in the database `old`. Each returns the database that must then have the same rows."""

    def __init__(self, node, shape):
        self._node, self._shape = node, shape

    def dqshell(self, *words, stdin=""):
        done = within(*words, stdin=stdin, DQSHELL_SERVERS=self._node.address)
        assert done.code == 0, done
        return done

    def update(self, format):
        self.dqshell("export", "old", "t", f"t.{format}", "-H")
        self.dqshell("import", "old", f"t.{format}", "t", "-H", "--on-conflict", "update")
        return "old"

    def insert(self, format):
        assert ".sql" not in self.dqshell("export", "old", "t", f"t.{format}", "-H").stderr
        self.dqshell("old", "DELETE FROM t")
        self.dqshell("import", "old", f"t.{format}", "t", "-H")
        return "old"

    def sql(self):
        self.dqshell("export", "old", "t", "t.sql")
        self.dqshell("old", "--transaction", "PRAGMA defer_foreign_keys=ON", "DELETE FROM t", ".read t.sql")
        return "old"

    def select(self):
        script = self.dqshell("old", "-f", "insert t", "SELECT * FROM t").stdout
        self.dqshell("old", stdin=f"PRAGMA foreign_keys=OFF; BEGIN; DELETE FROM t; {script} COMMIT;")
        return "old"

    def dump(self):
        self.dqshell("loaded", stdin=self.dqshell("old", ".dump").stdout)
        return "loaded"

    def restore(self):
        self.dqshell("backup", "old", "whole.db")
        self.dqshell("restore", "--yes", "whole.db", "restored")
        return "restored"

    def restore_table(self):
        self.dqshell("backup", "old", "table.db")
        self.dqshell("old", "DELETE FROM t")
        self.dqshell("restore", "--yes", "--force", "table.db", "old", "--table", "t")
        return "old"

    def undo(self):
        history = "history", "old", "--directory", self._node.home
        self.dqshell("old", "DELETE FROM t", "CREATE TABLE later(a)")
        entry = str(json.loads(self.dqshell(*history, "--table=t", "--last=1", "-f", "json").stdout)[0]["entry"])
        self.dqshell("old", stdin=self.dqshell(*history, "--undo", entry).stdout)
        return "old"

    def fitting(self):
        """All that are meant to work for the shape, each with its arguments."""
        shape = self._shape
        if shape not in VIRTUAL:
            yield from [(self.undo,), (self.restore_table,)]
        for format in "csv", "tsv", "json", "jsonl", "xlsx":
            if (shape, format) == ("megabytes", "xlsx"):  # no cell is that large
                continue
            if shape not in VIRTUAL:
                yield self.update, format
            if shape != "mixed values":  # `export` warns of these
                yield self.insert, format
        if shape != "generated":
            yield (self.select,)
        yield from [(self.sql,), (self.dump,), (self.restore,)]


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("shape", SHAPES)
def test_a_table_comes_through_whole_and_harms_no_node(fresh_cluster, shape, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cluster = fresh_cluster(1)
    [node] = cluster.nodes
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.executescript(";".join(SHAPES[shape]))
        expected = stored_values(lambda sql: referee.execute(sql).fetchall())
    moves = Moves(node, shape)
    moves.dqshell("old", *SHAPES[shape], "CREATE TABLE others(a)", "ALTER TABLE others ADD migrated")
    for move, *arguments in moves.fitting():
        with Client(cluster, node.address, move(*arguments)) as client:
            is_whole = stored_values(client.query) == expected  # too long to be shown
            assert is_whole, (move.__name__, arguments)
            client.execute("INSERT INTO others VALUES (1, 2)")
