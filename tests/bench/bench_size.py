"""How the leader's CPU time for `size` grows from 200 to 2,000 tables, each with an index.

Run it by `./dev bench size`.
"""

from dqshell.sandbox.local import Sandbox
from tests.bench.big import compared, cpu_time
from tests.cli.program import within

TURNS = 5
RUNS = {200: 50, 2000: 5}  # in one turn, by the number of tables; a single run is too short for the clock
TABLE = "CREATE TABLE t{0}(id INTEGER PRIMARY KEY, name TEXT UNIQUE); INSERT INTO t{0} VALUES (1, 'one');\n"


def main() -> None:
    with Sandbox.private(1) as sandbox:
        servers, node = ("-s", sandbox.addresses[0]), sandbox.status()[0].pid
        for tables in RUNS:
            script = f"BEGIN; {''.join(map(TABLE.format, range(tables)))} COMMIT;"
            assert within(*servers, f"with{tables}", stdin=script).code == 0

        def milliseconds(tables: int) -> float:
            before = cpu_time(node)
            for _ in range(RUNS[tables]):
                assert within(*servers, "size", f"with{tables}").code == 0
            return (cpu_time(node) - before) / RUNS[tables] * 1000

        few, many = zip(*[(milliseconds(200), milliseconds(2000)) for _ in range(TURNS)], strict=True)
    print(f"2,000 tables: {compared(many, few, '200 tables', 'ms')}")


if __name__ == "__main__":
    main()
