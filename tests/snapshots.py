"""Runs a sandbox's node that makes snapshots soon. A launcher, to be put before the command line of a node:

    python snapshots.py THRESHOLD TRAILING python -IS node.py ID ADDRESS DIRECTORY ...

A snapshot is made after THRESHOLD entries; TRAILING ones before it stay in the log, which must not be fewer. With 0
for both, libdqlite decides, also on the releases for which a sandbox postpones snapshots.
"""

import importlib.util
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any


def launcher(before: Sequence[str], threshold: int = 0, trailing: int = 0) -> list[str]:
    """`before`: the words that run another build of libdqlite."""
    return [*before, sys.executable, "-IS", __file__, str(threshold), str(trailing)]


def main(threshold: int, trailing: int, command: list[str]) -> int:
    script = next(at for at, word in enumerate(command) if word.endswith("node.py"))
    spec = importlib.util.spec_from_file_location("node", Path(command[script]))
    assert spec
    assert spec.loader
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    node: Any = module
    library = node.load()
    start = library.dqlite_node_start

    def start_with_snapshots(handle: object) -> int:
        if threshold and library.dqlite_node_set_snapshot_params(handle, threshold, trailing):
            raise SystemExit("error: libdqlite refuses these parameters")
        return int(start(handle))

    library.dqlite_node_start = start_with_snapshots
    node.FATAL_SNAPSHOTS = ()
    node.load = lambda: library
    return int(node.main(command[script + 1 :]))


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
