"""The database on which the campaign works, and the files that its commands read."""

import sqlite3
from contextlib import closing
from functools import cache
from pathlib import Path

from tests.tools.kube.table import Table, thing

from .check import TABLE
from .client import Client

# Some servers bear only one database, so it has the tables of all applications. `models` demands this name.
DATABASE = "controller"
ROWS = 2000  # of the table t, a page each: more than the buffers of a socket hold, and more than a checkpoint waits for
_OBJECTS = 300

_T = f"""CREATE TABLE t(id INTEGER PRIMARY KEY, v, b);
    WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
    INSERT INTO t SELECT i, 2, i || hex(zeroblob(1990)) FROM s"""
_MODEL = f"CREATE TABLE model(uuid, name); INSERT INTO model VALUES ('{DATABASE}', 'one'), ('{DATABASE}', 'two')"


@cache
def _kine(letter: str) -> str:
    """The script for Kubernetes' table, with config maps that are filled with a letter."""
    with closing(sqlite3.connect(":memory:")) as connection:
        table = Table(lambda sql, params: connection.execute(sql, params).fetchall())
        table.put(thing("Namespace", "default"))
        table.put(*(thing("ConfigMap", f"default/map{n}", data={"text": letter * 7000}) for n in range(_OBJECTS)))
        schema = [sql for (sql,) in connection.execute("SELECT sql FROM sqlite_master WHERE tbl_name = 'kine'")]
        rows = [line.partition("VALUES")[2][:-1] for line in connection.iterdump() if 'INTO "kine"' in line]
    return f"{'; '.join(schema)}; INSERT INTO kine VALUES {', '.join(rows)}"


def fill(client: Client) -> None:
    """Make the tables as a run expects them, whatever an earlier one has done."""
    wanted = {"t": (ROWS, _T), "model": (2, _MODEL), "kine": (_OBJECTS + 3, _kine("a"))}
    for (name,) in client.query("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'"):
        assert isinstance(name, str)
        if name in wanted and client.query(f"SELECT count(*) FROM {name}") == [(wanted[name][0],)]:
            del wanted[name]
        elif name != TABLE:
            client.execute(f"DROP TABLE {name}")
    for _, script in wanted.values():
        client.execute(script)


def write_files(directory: Path) -> None:
    """shop.db is a backup with other config maps than the cluster has, and rows.csv is as large as the table t."""
    with closing(sqlite3.connect(directory / "shop.db")) as connection:
        connection.executescript(f"BEGIN; {_T}; {_MODEL}; {_kine('b')}; COMMIT")
    (directory / "rows.csv").write_text("".join(f"{n},{'x' * 3990}\n" for n in range(ROWS)))
