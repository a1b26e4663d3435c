"""The CPU time for a row of `executemany`: an INSERT beside one with question marks, an UPDATE beside a bare client.

Run it by `./dev bench executemany`. All take turns on one node, inside a transaction; ratios are taken pair by pair.
"""

import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import closing
from typing import Any

from dqshell import driver
from dqshell.sandbox.local import Sandbox
from tests.bench import bare, big

TURNS = 7
ROWS = 20_000
UPDATED_ROWS = 10, 5_000

TUPLES = [(number, f"name {number}", number / 4, number) for number in range(ROWS)]
DICTS = [dict(zip("abcd", row, strict=True)) for row in TUPLES]
FORMS = {
    "names": ("(:a, :b, :c, :d)", DICTS),
    "numbers": ("(?4, ?2, ?3, ?1)", TUPLES),
    "a name twice": ("(:a, :b, :c, :a)", DICTS),
}
UPDATE = "UPDATE filled SET c = ? WHERE a = ?"

# It answers each line of its input, a number of rows, with the microseconds for each.
BARE = f"""{bare.CLIENT}
import time
PREPARE, EXEC, TWO_INTEGERS = 4, 5, bytes([2, 1, 1, 0, 0, 0, 0, 0])
ask(PREPARE, bytes(8) + text("{UPDATE}"))  # the first statement has the id 0
for rows in map(int, sys.stdin):
    begun = time.process_time()
    run(EXEC_SQL, "BEGIN")
    for number in range(rows):
        assert ask(EXEC, bytes(8) + TWO_INTEGERS + struct.pack("<qq", number, number)) == RESULT
    seconds = time.process_time() - begun
    run(EXEC_SQL, "ROLLBACK")
    print(seconds / rows * 1e6, flush=True)
"""


def cost(connection: Any, sql: str, rows: list[Any], given: Callable[[list[Any]], Iterable[Any]]) -> float:
    """The microseconds for each row."""
    begun = time.process_time()
    assert connection.executemany(sql, given(rows)).rowcount == len(rows)
    seconds = time.process_time() - begun
    connection.rollback()
    return seconds / len(rows) * 1e6


def compare_inserts(connection: Any) -> None:
    for how, given in ("list", list), ("iterator", iter):
        for form, (row, rows) in FORMS.items():
            ours, plain = [], []
            for _ in range(TURNS):
                ours.append(cost(connection, f"INSERT INTO t VALUES {row}", rows, given))
                plain.append(cost(connection, "INSERT INTO t VALUES (?, ?, ?, ?)", TUPLES, given))
            print(f"{form}, {how}: {big.compared(ours, plain, 'question marks', 'us')}", flush=True)


def compare_updates(connection: Any, client: subprocess.Popen[str]) -> None:
    for count in UPDATED_ROWS:
        rows = [(number, number) for number in range(count)]
        for how, given in ("list", list), ("iterator", iter):
            ours, least = [], []
            for _ in range(TURNS):
                ours.append(cost(connection, UPDATE, rows, given))
                print(count, file=client.stdin, flush=True)
                least.append(float(client.stdout.readline()))
            print(f"UPDATE, {count:,} rows, {how}: {big.compared(ours, least, 'bare client', 'us')}", flush=True)


def main() -> None:
    with (
        Sandbox.private(1) as sandbox,
        closing(driver.connect(sandbox.addresses, big.DATABASE, create=True)) as connection,
    ):
        for table in "t", "filled":
            connection.execute(f"CREATE TABLE {table} (a INTEGER PRIMARY KEY, b, c, d)")
        connection.executemany("INSERT INTO filled VALUES (?, ?, ?, ?)", TUPLES)
        connection.commit()
        compare_inserts(connection)
        command = [sys.executable, "-c", BARE, sandbox.addresses[0], big.DATABASE]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            compare_updates(connection, client)


if __name__ == "__main__":
    main()
