"""How long a completion takes in a large schema: 5,000 tables with 50,000 columns.

The baseline looks once at the beginning of each column's name. Times are CPU time.
"""

import time

from dqshell.repl.completer import candidates
from dqshell.repl.schema_names import SchemaNames
from tests.bench import big

TABLES, COLUMNS = 5000, 10
RUNS = 30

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


def main() -> None:
    names = catalog()
    columns = [f"column_{column}_{table}" for table in range(TABLES) for column in range(COLUMNS)]
    ratios = []
    for what, text in CASES.items():
        before, _, behind = text.partition("|")  # the cursor
        text, cursor = before + behind, len(before)
        ours, theirs = [], []
        for _ in range(RUNS):
            candidates(before[:-1] + behind, cursor - 1, names)  # at the key before
            begun = time.process_time()
            assert candidates(text, cursor, names), what
            ours.append((time.process_time() - begun) * 1000)
            begun = time.process_time()
            assert [name for name in columns if name.startswith("col")]
            theirs.append((time.process_time() - begun) * 1000)
        print(f"{what:30} {big.compared(ours, theirs, 'bare search', 'ms')}; at most {max(ours):.2f} ms")
        ratios.append(big.ratio(ours, theirs))
    print(f"the slowest: ratio {max(ratios):.2f}")


if __name__ == "__main__":
    main()
