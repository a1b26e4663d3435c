"""On the whole schema of a real LXD, right and mistaken statements end as they do in SQLite.

LXD would not survive them, so its database is copied into a sandbox, whose libdqlite DQSHELL_TEST_LAUNCHER chooses.
SQLite runs the same statements on the same file. For more rounds, and their counts: ./dev campaign lxd-outcomes -s
"""

import os
import sqlite3
from collections import Counter
from contextlib import closing, suppress
from random import Random

import pytest

from dqshell.driver.quirks.releases import LOSES_RETURNING, identify
from dqshell.driver.routing.leader import Search
from tests.cli.program import within
from tests.limits import LIMIT
from tests.peers.test_lxd_restore import members
from tests.peers.test_recovery import lxc

__all__ = ["members"]

pytestmark = [pytest.mark.peers, pytest.mark.timeout(1800)]

SEEDS = int(os.environ.get("DQSHELL_TEST_SEEDS", "1"))
SETUP = (
    "project create shop",
    "profile create web",
    "profile set web limits.cpu=2",
    "network acl create web",
    "storage create pool dir",
    "profile device add default root disk path=/ pool=pool",
    "init --empty one",
    "init --empty two --profile default --profile web",
)


class Table:
    """Writes statements for one table, with values that fit the types of its columns."""

    def __init__(self, referee, name):
        self.referee, self.name = referee, name
        self.types = dict(referee.execute("SELECT name, upper(type) FROM pragma_table_info(?)", [name]))
        keys = referee.execute('SELECT "from", "table" FROM pragma_foreign_key_list(?)', [name])
        self.parents = dict(keys)

    def stored(self, chance, table, column):
        """One of the values that a column has, as a literal."""
        rows = self.referee.execute(f'SELECT quote("{column}") FROM "{table}" ORDER BY 1').fetchall()
        return chance.choice(rows)[0] if rows else "NULL"

    def fitting(self, chance, column):
        if column in self.parents:
            return self.stored(chance, self.parents[column], "id")
        if self.types[column] == "BOOLEAN":
            return str(chance.randrange(2))
        if "INT" in self.types[column]:
            return str(chance.randrange(1, 10_000) if column == "id" else chance.randrange(4))
        return f"'value {chance.randrange(10_000)}'"

    def mistaken(self, chance, column):
        """A duplicate, a NULL, or a parent that does not exist. The column may well accept it."""
        duplicate = self.stored(chance, self.name, column)
        return chance.choice((duplicate, duplicate, "NULL", "987654" if column in self.parents else duplicate))

    def insert(self, chance, mistakes=0.0, action=""):
        values = [(self.mistaken if chance.random() < mistakes else self.fitting)(chance, one) for one in self.types]
        return f'INSERT{action} INTO "{self.name}" VALUES ({", ".join(values)})'

    def statement(self, chance, may_return):
        column, other = chance.choice(list(self.types)), chance.choice(list(self.types))
        where = f'WHERE "{other}" {chance.choice(("IS", "IS", ">="))} {self.stored(chance, self.name, other)}'
        action = chance.choice(("", "", "", "", " OR IGNORE", " OR REPLACE"))
        value = chance.choice((self.fitting, self.mistaken))(chance, column)
        sql = chance.choice(
            (
                self.insert(chance, 0.0, action),
                self.insert(chance, 0.4, action),
                self.insert(chance, 0.4) + " ON CONFLICT DO NOTHING",
                f'UPDATE{action} "{self.name}" SET "{column}" = {value} {where}',
                f'UPDATE "{self.name}" SET "{column}" = {self.mistaken(chance, column)}',
                f'DELETE FROM "{self.name}" {where}',
                f'UPDATE "{self.name}" SET misspelled = 1',
            )
        )
        return f'{sql} RETURNING quote("{column}")' if may_return and chance.random() < 0.3 else sql

    @property
    def rows_query(self):
        values = " || ',' || ".join(f'quote("{column}")' for column in self.types)
        return f"SELECT '{self.name}', {values} FROM \"{self.name}\""


def filled_tables(referee, chance):
    """All tables. LXD leaves many empty, so they get rows here, their parents first."""
    names = referee.execute("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'")
    tables = [Table(referee, name) for (name,) in names.fetchall()]
    for table in tables * 5:
        with suppress(sqlite3.IntegrityError):
            referee.execute(table.insert(chance))
    return tables


def expected_of(referee, script):
    """The lines and the exit code that SQLite's answers call for. Like dqshell, it stops at the first error."""
    lines, count = [], 0
    for sql in script:
        try:
            cursor = referee.execute(sql)
            lines += [value for (value,) in cursor]
        except sqlite3.DatabaseError:
            referee.rollback()
            return lines, 1
        if sql not in ("BEGIN", "COMMIT"):
            [(count,)] = referee.execute("SELECT changes()")
        lines.append(f"changes: {count}")
    return lines, 0


def scripts(chance, tables, may_return):
    """Two single statements for each table, and transactions with one for each."""
    for table in chance.sample(tables * 2, 2 * len(tables)):
        yield [table.statement(chance, may_return)]
    order = chance.sample(tables, len(tables))
    for pair in zip(order[::2], order[1::2], strict=False):
        yield ["BEGIN", *(table.statement(chance, may_return) for table in pair), "COMMIT"]


def compare(cluster, database, file, seed):
    """Yield the exit code of each script, after checking all that it has done."""
    chance, servers = Random(seed), ("-s", ",".join(cluster.addresses))
    with closing(sqlite3.connect(file, isolation_level=None)) as referee:
        referee.execute("PRAGMA foreign_keys = ON")
        tables = filled_tables(referee, chance)
        referee.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        restored = within(*servers, "restore", "--force", "--yes", str(file), database)
        assert restored.code == 0, restored
        all_rows = " UNION ALL ".join(table.rows_query for table in tables)
        with Search(cluster.addresses).run(LIMIT) as bare:
            bare.open(database)
            for script in scripts(chance, tables, not identify(bare).may(LOSES_RETURNING)):
                lines, code = expected_of(referee, script)
                done = within(*servers, database, ".changes on", *script)
                printed = [line.partition("   total_changes")[0] for line in done.stdout.splitlines()]
                assert (done.code, printed) == (code, "\n".join(lines).splitlines()), (seed, script, done)
                assert "unknown" not in done.stderr.lower(), (seed, script, done)
                assert "stays" not in done.stderr, (seed, script, done)
                assert sorted(bare.query(all_rows).fetchall()) == sorted(referee.execute(all_rows)), (seed, script)
                yield code


def test_statements_end_as_in_sqlite(members, cluster, database, tmp_path):
    for command in SETUP:
        lxc(members.running[1], *command.split())
    backup = tmp_path / "lxd.db"
    assert members.dqshell("backup", "--timeout=30", "db.bin", str(backup)).code == 0
    codes = Counter()
    for seed in range(SEEDS):
        file = tmp_path / f"{seed}.db"
        file.write_bytes(backup.read_bytes())
        codes.update(compare(cluster, database, file, seed))
    print(f"as in SQLite: {codes[0]} scripts that succeed, and {codes[1]} that fail")
    assert min(codes[0], codes[1]) > 30 * SEEDS
