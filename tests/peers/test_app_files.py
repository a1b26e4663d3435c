"""Accidents to the files of go-dqlite's app, with its real program as the referee."""

import json
import time
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.limits import LIMIT
from tests.peers.conftest import OWN_SOCKETS, GoNode, start_process

pytestmark = pytest.mark.peers

NEVER = 3.0  # seconds after which a program that is not ready is taken not to serve; a sound one needs 0.1


def serves(node: GoNode, home: Path, address: str, limit: float) -> bool:
    """Whether the program gets ready, and then has the row."""
    log = home.with_suffix(".log")
    process = start_process([node.program, str(home), address, *node.pair], log, **OWN_SOCKETS)
    try:
        deadline = time.monotonic() + limit
        while "ready\n" not in log.read_text():
            if process.poll() is not None or time.monotonic() > deadline:
                return False
            time.sleep(0.05)
        way = ["-s", address, "-c", node.pair.cert, "-k", node.pair.key, "--wait", str(limit)]
        return within(*way, "demo", "SELECT a FROM t").stdout == "1\n"
    finally:
        process.kill()
        process.wait()


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("info.yaml", None),
        ("info.yaml", ""),
        ("info.yaml", "Address: {here}\n"),
        ("info.yaml", "Address: {here}\nID: 4711\nRole: 0\n"),
        ("info.yaml", "Address: {here}\nID: 2dc171858c3155be\nRole: 0\n"),
        ("info.yaml", "Address: {there}\nID: 3297041220608546238\nRole: 0\n"),
        ("cluster.yaml", None),
        ("cluster.yaml", ""),
        ("cluster.yaml", "- Address: {there}\n"),
        ("cluster.yaml", "- Address: {there}\n- Address: {here}\n"),
        ("join", ""),
    ],
)
def test_inspect_knows_whether_it_serves_and_recover_makes_it(
    go_node: GoNode, tmp_path: Path, free_port: int, file: str, text: str | None
) -> None:
    home, here, there = tmp_path / "node", f"127.0.0.1:{free_port}", f"127.0.0.1:{free_port + 1}"
    process = go_node.start(home, here)
    way = ["-s", here, "-c", go_node.pair.cert, "-k", go_node.pair.key]
    done = within(*way, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1)")
    process.kill()
    process.wait()
    assert done.code == 0, done
    if text is None:
        (home / file).unlink()
    else:
        (home / file).write_text(text.format(here=here, there=there))
    [found] = json.loads(within("inspect", "-f", "json", str(home)).stdout)
    assert [one["file"] for one in found["damage"]] in ([], [file])
    assert serves(go_node, home, here, NEVER if found["damage"] else LIMIT) == (not found["damage"])
    assert within("recover", str(home), "--keep", here, "--yes").code == 0
    assert serves(go_node, home, here, LIMIT)
