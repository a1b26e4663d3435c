"""What `restore` and `import` make one node write to its log if a table has random keys.

Run it by `./dev bench random_keys [ROWS...] [restore|import] [SHAPE...]`. The ratio compares the log with the database.
"""

import sys
import tempfile
from pathlib import Path

from dqshell.sandbox.local import Sandbox
from tests.bench import big
from tests.random_keys import SHAPES, commits, make_files

WAYS = ("restore", "import")
MIB = 1 << 20


def load(way: str, shape: str, file: Path) -> str:
    """Load the file into a new node, and describe the cost."""
    with Sandbox.private(1) as sandbox:
        program, nodes = [big.PROGRAM, "-s", sandbox.addresses[0]], [sandbox.status()[0].pid]
        if way == "restore":
            run = big.Run([*program, "restore", "-q", str(file), "shop"], nodes=nodes)
        else:
            big.Run([*program, "-q", "shop", SHAPES[shape]])
            text = str(file.with_suffix(".csv"))
            run = big.Run([*program, "import", "-q", "-H", "shop", text, "--table", "orders"], nodes=nodes)
        sizes = commits(sandbox)
    written = big.compared([sum(sizes) / MIB], [file.stat().st_size / MIB], "database", "MiB")
    return f"{written}; largest commit {max(sizes) / MIB:.0f} MiB; {run.cpu:.0f} s of CPU, {run.memory:.0f} MiB held"


def main(*words: str) -> None:
    for rows in [int(word) for word in words if word.isdigit()] or (100_000, 1_000_000):
        for shape in [word for word in words if word in SHAPES] or SHAPES:
            with tempfile.TemporaryDirectory() as directory:
                file = big.apart(make_files, Path(directory), SHAPES[shape], rows)
                for way in [word for word in words if word in WAYS] or WAYS:
                    print(f"{way} of {rows:,} rows, {shape}: {load(way, shape, file)}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
