"""`kube top` and `kube get` on 200,000 rows and 500 MB, and on a tenth of that:  ./dev bench kube [ROWS]

In the table "backlog", each Pod has 20 rows, as when compaction has failed. In "objects", each row is another Pod, and
`top` checks them all. Pods of one Deployment have the same spec, but their own metadata and status. "Longest query" is
the longest time for which the node did not answer another client.
"""

from __future__ import annotations

import os
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.bench.big import PROGRAM, Run
from tests.kube.table import BEGUN, Table, encode, managed, owned_by, stamp, thing

_CHUNK = 2000  # rows

# @@@@@@ becomes the number of the Pod, and #### that of its Deployment.
_FILL = """
    WITH RECURSIVE n(i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ?2),
    pods(i, name, value) AS (SELECT i, printf('/registry/pods/shop/web-%06d', i % ?3),
        CAST(replace(replace(?4, '@@@@@@', printf('%06d', i % ?3)),
            '####', printf('%04d', i % ?3 / 20 % 10000)) AS BLOB)
        FROM n)
    INSERT INTO kine SELECT i + 3, name, i < ?3, 0, 0, max(i + 3 - ?3, 0), 0, value, iif(i < ?3, NULL, value) FROM pods
"""


def pod(size: int, has_owner: bool = True) -> bytes:
    """A Pod of about this size. One with an owner is left to its controller, and is not restored."""
    container = {"name": "web", "image": "web.invalid/web:####", "resources": {"limits": {"cpu": "1", "memory": "1Gi"}}}
    container["env"] = [{"name": f"SETTING_{number}", "value": "value-####"} for number in range(size // 120)]
    conditions = [
        {"type": name, "status": "True", "lastTransitionTime": stamp(BEGUN)}
        for name in ("Initialized", "Ready", "ContainersReady", "PodScheduled")
    ]
    state = {"name": "web", "ready": True, "containerID": "containerd://@@@@@@", "image": container["image"]}
    status = {"phase": "Running", "podIP": "@@@@@@", "conditions": conditions, "containerStatuses": [state]}
    fields = {"f:spec": {f"f:field{number}": {} for number in range(size // 85)}}
    metadata = {"labels": {"app": "web", "hash": "####"}}
    if has_owner:
        metadata |= owned_by(thing("apps/v1/ReplicaSet", "shop/web-####"))
    metadata["managedFields"] = [managed(name, BEGUN, fields) for name in ("kube-controller-manager", "kubelet")]
    return encode(thing("Pod", "shop/web-@@@@@@", metadata, spec={"containers": [container]}, status=status))


@contextmanager
def longest_wait(address: str) -> Iterator[list[float]]:
    """The seconds that each small query of another client takes meanwhile."""
    waits, stop = [0.0], threading.Event()

    def ask() -> None:
        with Session([address], "k8s") as session:
            while not stop.wait(0.02):
                begun = time.monotonic()
                session.run("SELECT 1").fetchall()
                waits.append(time.monotonic() - begun)

    thread = threading.Thread(target=ask)
    thread.start()
    try:
        yield waits
    finally:
        stop.set()
        thread.join()


def node_seconds(sandbox: Sandbox) -> float:
    """The CPU time of its only node."""
    fields = Path(f"/proc/{sandbox.status()[0].pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(shape: str, rows: int) -> Run:
    keys, value = (rows // 20, pod(1250)) if shape == "backlog" else (rows, pod(3250))
    with Sandbox.private(1, latency_ms=1000) as sandbox, Session(sandbox.addresses, "k8s", create=True) as session:
        table = Table(lambda sql, params: session.run(sql, params).fetchall())
        for start in range(0, rows, _CHUNK):
            session.run(_FILL, (start, min(start + _CHUNK, rows), keys, value))
        [(size,)] = table.run("SELECT sum(length(value)) + total(length(old_value)) FROM kine", ())
        kube = [PROGRAM, "-s", sandbox.addresses[0], "kube"]
        with longest_wait(sandbox.addresses[0]) as waits:
            before = node_seconds(sandbox)
            top = Run([*kube, "top"])
            spent = node_seconds(sandbox) - before
            get = Run([*kube, "get", "pod", "web-000017", "-n", "shop", "-o", "yaml"])
    print(f"{shape}, {rows:,} rows, {size / 1e6:.0f} MB: longest query {max(waits):.2f} s")
    print(f"  the node takes {spent:.2f} s of CPU time for top")
    for name, run in (("top", top), ("get", get)):
        print(f"  {name} {run.wall:5.2f} s, {run.cpu:5.2f} s of CPU time, {run.memory:3.0f} MiB", flush=True)
    return top


def longest_write(objects: int) -> str:
    """Restore so many Pods into three nodes, and return what the program says of its slowest statement."""
    with tempfile.TemporaryDirectory() as directory, Sandbox.private(3, latency_ms=1000) as sandbox:
        with closing(sqlite3.connect(f"{directory}/backup.db", isolation_level=None)) as connection:
            Table(lambda sql, params: connection.execute(sql, params).fetchall())
            connection.execute(_FILL, (0, objects, objects, pod(3250, has_owner=False)))
        with Session(sandbox.addresses, "k8s", create=True) as session:
            Table(lambda sql, params: session.run(sql, params).fetchall())
        words = [PROGRAM, "-s", sandbox.addresses[0], "kube", "restore", f"{directory}/backup.db", "--yes", "-v"]
        told = subprocess.run(words, capture_output=True, text=True, check=True).stderr
        return next(line.removeprefix("detail: ") for line in told.splitlines() if "longest write" in line)


def main() -> None:
    rows = int(sys.argv[1]) if sys.argv[1:] else 200_000
    for shape in ("backlog", "objects"):
        small, large = measure(shape, rows // 10), measure(shape, rows)
        print(f"ten times the rows take {large.cpu / small.cpu:.1f} times the CPU time")
        print(f"top of {shape}: the tables after {large.first:.1f} s")
        print(f"top of {shape}: the verdict after {large.wall:.1f} s")
    print(f"restore of {rows // 100:,} Pods into three nodes: {longest_write(rows // 100)}")


if __name__ == "__main__":
    main()
