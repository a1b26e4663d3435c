"""How fast pandas reads and writes tables, beside a Session that only moves the rows.

    python -m tests.bench.bench_pandas [ROWS]

CPU time of this process, on a sandbox with one node. All take turns, and the best turn counts.
"""

import gc
import sys
import warnings
from collections.abc import Callable
from itertools import count
from time import process_time

import pandas as pd
import sqlalchemy as sa

from dqshell import driver
from dqshell.driver.bulk.insert import Bulk
from dqshell.sandbox.local import Sandbox
from tests.conftest import running_sandbox

TURNS = 4


def seconds(work: Callable[[], object]) -> float:
    gc.collect()  # as in a program that does only this
    begun = process_time()
    work()
    return process_time() - begun


def compare(what: str, ways: dict[str, Callable[[], object]]) -> None:
    times = [[seconds(work) for work in ways.values()] for _ in range(TURNS)]
    best = [min(turns) for turns in zip(*times, strict=True)]
    for name, took in zip(ways, best, strict=True):
        print(f"{what:6} {name:36} {took:7.2f} s {best[0] / took:7.0%}")


def main(sandbox: Sandbox, rows: int) -> None:
    frame = pd.DataFrame({"id": range(rows), "name": [f"name-{i}" for i in range(rows)], "real": 0.37})
    tuples = list(frame.itertuples(index=False, name=None))
    connection = driver.connect(sandbox.addresses, "bench", create=True)
    session = connection.session
    engine = sa.create_engine(f"dqlite://{sandbox.addresses[0]}/bench")
    numbers = count()

    def by_session() -> None:
        table = f"t{next(numbers)}"
        session.run(f"CREATE TABLE {table} (id INTEGER, name TEXT, real REAL)")
        session.run("BEGIN")
        bulk = Bulk(session, table, width=3, careless=True)
        for row in tuples:
            bulk.add(row)
        bulk.flush()
        session.run("COMMIT")

    compare(
        "write",
        {
            "Session": by_session,
            "to_sql, connection": lambda: frame.to_sql(f"t{next(numbers)}", connection, index=False),
            "to_sql, SQLAlchemy": lambda: frame.to_sql(f"t{next(numbers)}", engine, index=False),
            "to_sql, SQLite in memory": lambda: frame.to_sql("t", sa.create_engine("sqlite://"), index=False),
        },
    )
    query = "SELECT * FROM t0"
    compare(
        "read",
        {
            "Session, into a frame": lambda: pd.DataFrame(
                session.run(query).fetchall(), columns=["id", "name", "real"]
            ),
            "Session, into a list": lambda: session.run(query).fetchall(),
            "read_sql, connection": lambda: pd.read_sql(query, connection),
            "read_sql, SQLAlchemy": lambda: pd.read_sql(query, engine),
        },
    )
    engine.dispose()
    connection.close()


if __name__ == "__main__":
    gc.enable()  # as in a program, while the configuration of the tests has disabled it
    warnings.filterwarnings("ignore", "pandas only supports SQLAlchemy")
    with running_sandbox(1, 100) as sandbox:
        main(sandbox, int(sys.argv[1]) if sys.argv[1:] else 1_000_000)
