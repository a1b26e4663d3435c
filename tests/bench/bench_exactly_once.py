"""What commit tokens cost: INSERTs one by one on three nodes, with and without them, for each way that they are sent.

Run it by `./dev bench exactly_once`. The two take turns, so that a noisy machine disturbs both. A turn is some writes
long: where entries of different sizes follow each other, nodes wait 40 ms for one another now and then (TCP's delayed
acknowledgements), with tokens or without.
"""

import os
import statistics
import time

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.wire.values import Value

SQL = "INSERT INTO t(n, data) VALUES (1, ?)"
TURN, SETTLING = 20, 3  # writes, and how many of them are not counted
WORDS = "some words of an ordinary length"
KINDS: list[tuple[str, str, list[Value], int]] = [
    ("no parameters", SQL.replace("?", f"'{WORDS}'"), [], 1000),
    ("a parameter", SQL, [WORDS], 1000),
    ("a text of 50 KiB", SQL, ["words" * 10240], 400),
    ("a blob of 10 KiB", SQL, [os.urandom(10 << 10)], 400),
    ("a blob of 100 KiB", SQL, [os.urandom(100 << 10)], 400),
    ("a blob of 1 MiB", SQL, [os.urandom(1 << 20)], 60),
]


def milliseconds(session: Session, sql: str, params: list[Value]) -> float:
    begun = time.perf_counter()
    session.run(sql, params)
    return (time.perf_counter() - begun) * 1000


def main() -> None:
    with (
        Sandbox.private(3, latency_ms=200) as sandbox,
        Session(sandbox.addresses, "demo", create=True) as plain,
        Session(sandbox.addresses, "demo", create=True, exactly_once=True) as once,
    ):
        plain.run("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, data)")
        print(f"{'':42} {'plain':>9} {'once':>9} {'ratio':>6} {'of the fastest quarters':>24}")
        for name, sql, params, times in KINDS:
            columns: list[list[float]] = [[], []]
            for number in range(times // TURN * 2):
                turn = [milliseconds((plain, once)[number % 2], sql, params) for _ in range(TURN)]
                columns[number % 2] += turn[SETTLING:]
            medians = [statistics.median(column) for column in columns]
            quarters = [sorted(column)[len(column) // 4] for column in columns]
            print(
                f"{name:42} {medians[0]:6.2f} ms {medians[1]:6.2f} ms {medians[1] / medians[0]:6.2f} "
                f"{quarters[1] / quarters[0]:24.2f}",
                flush=True,
            )
            plain.run("DELETE FROM t")


if __name__ == "__main__":
    main()
