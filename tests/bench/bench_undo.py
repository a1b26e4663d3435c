"""Our CPU time for applying the script of a large undo, beside the leader's. That script holds the write lock.

Run it by `./dev bench undo [ROWS]`. It undoes a DELETE, an UPDATE and an INSERT of 100,000 rows.
"""

import sys
import tempfile
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench.big import DATABASE, Run, compared, cpu_time, dqshell
from tests.cli.program import within

TABLE = 'CREATE TABLE t(id INTEGER PRIMARY KEY, "key" TEXT, amount INT)'  # the script must quote that name
FILL = """WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
    INSERT INTO t SELECT i, 'name ' || i, nullif(i % 50, 0) FROM n"""
CONTENT = "SELECT count(*), total(amount) FROM t"


def measure(before: list[str], mistake: str) -> str:
    with Sandbox.private(1) as sandbox, tempfile.TemporaryDirectory() as folder:
        address, node = sandbox.addresses[0], sandbox.status()[0].pid
        wanted = within("-s", address, DATABASE, *before, CONTENT).stdout
        assert within("-s", address, DATABASE, mistake).code == 0
        history = "history", DATABASE, "--directory", sandbox.nodes[0].home
        entry = within(*history, "--last", "1").stdout.split(maxsplit=1)[0]
        script = Path(folder, "undo.sql")
        script.write_text(within(*history, "--undo", entry).stdout)

        leader = cpu_time(node)
        ours = Run(dqshell(address, "-q"), script).cpu
        leader = cpu_time(node) - leader
        assert within("-s", address, DATABASE, CONTENT).stdout == wanted
    return compared([ours], [leader], "the leader")


def main(rows: str = "100000") -> None:
    fill = FILL.format(rows=int(rows))
    print("a DELETE:", measure([TABLE, fill], "DELETE FROM t"), flush=True)
    print("an UPDATE:", measure([TABLE, fill], "UPDATE t SET amount = -1"), flush=True)
    print("an INSERT:", measure([TABLE], fill), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
