"""`kube top` and `kube get` on 200,000 rows and 500 MB, and on a tenth of that:  ./dev bench kube [ROWS]

In the table "backlog", each Pod has 20 rows, as when compaction has failed. In "objects", each row is another Pod, and
`top` checks them all. Pods of one Deployment have the same spec, but their own metadata and status. "Longest query" is
the longest time for which the node did not answer another client.

The ratios of `top` are of CPU time, the node's included, because `top` also waits a second to count the writes.
"""

import re
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import Client
from tests.bench import bare
from tests.bench.big import PROGRAM, Run, compared, cpu_compared, cpu_time
from tests.tools.kube.table import BEGUN, Table, encode, managed, owned_by, stamp, thing

_CHUNK = 2000  # rows
_TURNS = 3
_RESTORES = 5
_PODS_IN_A_WRITE = 17  # as in the largest statements of `kube restore`

# It receives the totals of each key, prints a line, and then receives the current values, which have the ids in
# its arguments. They are joined, because a message for each would take several times as long.
_BARE_TOP = f"""{bare.CLIENT}
totals = "max(id), deleted, length(value), count(*), total(length(value)) + total(length(old_value))"
assert run(QUERY_SQL, "SELECT name, " + totals + " FROM kine GROUP BY name") == ROWS
print("the tables", flush=True)
values = "SELECT CAST(group_concat(value, '') AS BLOB) FROM kine WHERE id BETWEEN %d AND %d"
for first in range(int(sys.argv[3]), int(sys.argv[4]), 250):
    assert run(QUERY_SQL, values % (first, first + 249)) == ROWS
"""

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
        with Session([address], "k8s", create=True) as session:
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


def compare_tops(shape: str, top: list[str], sandbox: Sandbox, current: range) -> None:
    client = [sys.executable, "-c", _BARE_TOP, sandbox.addresses[0], "k8s", str(current.start), str(current.stop)]
    nodes = [sandbox.status()[0].pid]
    ours, theirs = [], []
    for _ in range(_TURNS):
        ours.append(Run(top, nodes=nodes))
        theirs.append(Run(client, nodes=nodes))
    tables = compared([run.first_cpu for run in ours], [run.first_cpu for run in theirs], "bare client")
    print(f"top of {shape}, the tables: CPU time {tables}")
    print(f"top of {shape}, the verdict: {cpu_compared(ours, theirs, 'bare client')}")


def measure(shape: str, rows: int, *, with_baseline: bool = False) -> Run:
    keys, value = (rows // 20, pod(1250)) if shape == "backlog" else (rows, pod(3250))
    with Sandbox.private(1, latency_ms=1000) as sandbox, Session(sandbox.addresses, "k8s", create=True) as session:
        table = Table(lambda sql, params: session.run(sql, params).fetchall())
        for start in range(0, rows, _CHUNK):
            session.run(_FILL, (start, min(start + _CHUNK, rows), keys, value))
        [(size,)] = table.run("SELECT sum(length(value)) + total(length(old_value)) FROM kine", ())
        kube = [PROGRAM, "-s", sandbox.addresses[0], "kube"]
        node = sandbox.status()[0].pid
        with longest_wait(sandbox.addresses[0]) as waits:
            before = cpu_time(node)
            top = Run([*kube, "top"])
            spent = cpu_time(node) - before
            get = Run([*kube, "get", "pod", "web-000017", "-n", "shop", "-o", "yaml"])
        if with_baseline:
            end = table.revision() + 1
            compare_tops(shape, [*kube, "top"], sandbox, range(end - keys, end))
    print(f"{shape}, {rows:,} rows, {size / 1e6:.0f} MB: longest query {max(waits):.2f} s")
    print(f"  the node takes {spent:.2f} s of CPU time for top, whose tables appear after {top.first:.1f} s")
    for name, run in (("top", top), ("get", get)):
        print(f"  {name} {run.wall:5.2f} s, {run.cpu:5.2f} s of CPU time, {run.memory:3.0f} MiB", flush=True)
    return top


@contextmanager
def empty_datastore() -> Iterator[Sandbox]:
    with Sandbox.private(3, latency_ms=1000) as sandbox:
        with Session(sandbox.addresses, "k8s", create=True) as session:
            Table(lambda sql, params: session.run(sql, params).fetchall())
        yield sandbox


def longest_write(backup: str) -> float:
    """Restore the backup into three nodes, and return the milliseconds of the slowest statement."""
    with empty_datastore() as sandbox:
        words = [PROGRAM, "-s", sandbox.addresses[0], "kube", "restore", backup, "--yes", "-v"]
        told = subprocess.run(words, capture_output=True, text=True, check=True).stderr
    return float(re.search(r"longest write took (\d+) ms", told)[1])


def longest_bare_write(pods: list[tuple[str, bytes]]) -> float:
    """The same for a bare client, which inserts the Pods without any test."""
    rows = [f"(NULL, '{name}', 1, 0, 0, 0, 0, x'{value.hex()}', NULL)" for name, value in pods]
    times = []
    with empty_datastore() as sandbox, Client(sandbox, sandbox.addresses[0], "k8s") as client:
        for first in range(0, len(rows), _PODS_IN_A_WRITE):
            begun = time.monotonic()
            client.execute(f"INSERT INTO kine VALUES {','.join(rows[first : first + _PODS_IN_A_WRITE])}")
            times.append(time.monotonic() - begun)
            time.sleep(times[-1])  # Kubernetes needs its turn
    return max(times) * 1000


def compare_restores(count: int) -> None:
    with tempfile.TemporaryDirectory() as directory:
        backup = f"{directory}/backup.db"
        with closing(sqlite3.connect(backup, isolation_level=None)) as connection:
            Table(lambda sql, params: connection.execute(sql, params).fetchall())
            connection.execute(_FILL, (0, count, count, pod(3250, has_owner=False)))
            pods = connection.execute("SELECT name, value FROM kine WHERE name LIKE '/registry/pods/%'").fetchall()
        pairs = [(longest_write(backup), longest_bare_write(pods)) for _ in range(_RESTORES)]
    ours, theirs = zip(*pairs, strict=True)
    print(f"restore of {count:,} Pods into three nodes: longest write {compared(ours, theirs, 'bare client', 'ms')}")


def main() -> None:
    rows = int(sys.argv[1]) if sys.argv[1:] else 200_000
    for shape in ("backlog", "objects"):
        small, large = measure(shape, rows // 10), measure(shape, rows, with_baseline=True)
        print(f"ten times the rows take {large.cpu / small.cpu:.1f} times the CPU time")
    compare_restores(rows // 100)


if __name__ == "__main__":
    main()
