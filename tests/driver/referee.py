"""Run statements on a local file, with the very SQLite that the nodes load.

Python's module sqlite3 may be another release, and a launcher brings its own. So `Referee` starts this file as a
process, in the way that a node is started, and that process calls the SQLite to which libdqlite is linked.
"""

import ctypes
import pickle
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from dqshell.sandbox.node import load

ROW, DONE = 100, 101
INTEGER, FLOAT, TEXT, BLOB = 1, 2, 3, 4


class Answer(NamedTuple):
    columns: list[str]
    rows: list[tuple]
    error: str  # "" after a success
    changes: int
    in_transaction: bool


class Referee:
    """Has one connection at a time."""

    def __init__(self, launcher):
        command = [*launcher, sys.executable, "-m", "tests.driver.referee"]
        root = Path(__file__).parents[2]
        self._process = subprocess.Popen(command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def open(self, file: Path):
        send(file, self._process.stdin)

    def run(self, sql):
        send(sql, self._process.stdin)
        return Answer(*pickle.load(self._process.stdout))

    def rows(self, sql):
        answer = self.run(sql)
        assert not answer.error, sql
        return answer.rows

    def close(self):
        self._process.communicate()


def send(message, pipe):
    pickle.dump(message, pipe)
    pipe.flush()


def value_of(sqlite, statement, column):
    kind = sqlite.sqlite3_column_type(statement, column)
    if kind == INTEGER:
        return sqlite.sqlite3_column_int64(statement, column)
    if kind == FLOAT:
        return sqlite.sqlite3_column_double(statement, column)
    if kind in (TEXT, BLOB):
        address = sqlite.sqlite3_column_blob(statement, column)
        data = ctypes.string_at(address, sqlite.sqlite3_column_bytes(statement, column))
        return data.decode() if kind == TEXT else data
    return None


def execute(sqlite, connection, sql):
    """The fields of an Answer."""
    statement, rows = ctypes.c_void_p(), []
    code = sqlite.sqlite3_prepare_v2(connection, sql.encode(), -1, ctypes.byref(statement), None)
    while statement and (code := sqlite.sqlite3_step(statement)) == ROW:
        rows.append(tuple(value_of(sqlite, statement, n) for n in range(sqlite.sqlite3_column_count(statement))))
    error = "" if code in (0, DONE) else sqlite.sqlite3_errmsg(connection).decode()
    columns = [sqlite.sqlite3_column_name(statement, n).decode() for n in range(sqlite.sqlite3_column_count(statement))]
    sqlite.sqlite3_finalize(statement)
    return columns, rows, error, sqlite.sqlite3_changes(connection), not sqlite.sqlite3_get_autocommit(connection)


def serve():
    sqlite = load()  # a library also gives the functions of those that it is linked to
    sqlite.sqlite3_column_int64.restype = ctypes.c_int64
    sqlite.sqlite3_column_double.restype = ctypes.c_double
    sqlite.sqlite3_column_blob.restype = ctypes.c_void_p
    sqlite.sqlite3_column_name.restype = sqlite.sqlite3_errmsg.restype = ctypes.c_char_p
    connection = ctypes.c_void_p()
    with suppress(EOFError):
        while True:
            request = pickle.load(sys.stdin.buffer)
            if isinstance(request, Path):
                sqlite.sqlite3_close(connection)
                assert sqlite.sqlite3_open(bytes(request), ctypes.byref(connection)) == 0
            else:
                send(execute(sqlite, connection, request), sys.stdout.buffer)


if __name__ == "__main__":
    serve()
