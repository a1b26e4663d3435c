"""How long a completion takes in a large schema: 5,000 tables with 50,000 columns. Milliseconds, median and worst."""

from __future__ import annotations

import sys
import time

from dqshell.repl.candidates import candidates
from dqshell.repl.catalog import SchemaNames

TABLES, COLUMNS = 5000, 10

LONG = "SELECT " + ",\n".join(f"  t.column_{number % 10}_{number % 50} + {number}" for number in range(500))
CASES = {
    "a table, nothing typed": "SELECT * FROM ",
    "a table, its beginning": "SELECT * FROM table_number_43",
    "a table, from within": "SELECT * FROM r_4321",
    "a column without a FROM": "SELECT col",
    "a column by its alias": "SELECT t.| FROM table_number_77 AS t",
    "a column of a join": "SELECT * FROM table_number_77 t JOIN table_number_78 u ON col",
    "nothing typed, on request": "SELECT | FROM table_number_77",
    "at the end of 500 lines": f"{LONG} FROM table_number_7 AS t WHERE co",
    "in the middle of 500 lines": f"{LONG[: len(LONG) // 2]}, co|,{LONG[len(LONG) // 2 :]} FROM table_number_7 AS t",
}


def catalog() -> SchemaNames:
    rows: list[tuple[str | None, str, str | None]] = []
    for table in range(TABLES):
        name = f"table_number_{table}"
        rows.append(("table", name, None))
        rows += [(None, name, f"column_{column}_{table}") for column in range(COLUMNS)]
    return SchemaNames(rows)


def measure(runs: int = 30) -> dict[str, tuple[float, float]]:
    """(median, worst) in milliseconds, by the name of the case."""
    names = catalog()
    results = {}
    for what, text in CASES.items():
        before, _, behind = text.partition("|")  # the cursor
        text, cursor = before + behind, len(before)
        times = []
        for _ in range(runs):
            candidates(before[:-1] + behind, cursor - 1, names)  # at the key before
            begun = time.perf_counter()
            found = candidates(text, cursor, names)
            times.append((time.perf_counter() - begun) * 1000)
            assert found, what
        times.sort()
        results[what] = times[len(times) // 2], times[-1]
    return results


if __name__ == "__main__":
    worst = 0.0
    for what, (median, most) in measure().items():
        print(f"{what:30} {median:8.2f} {most:8.2f}")
        worst = max(worst, median)
    sys.exit(worst > 15.0)
