"""Provoke STALLS_AFTER_RESTART with the bare client: a former leader comes back with a write that only it has.

    node = stop_with_lost_write(cluster, "shop")
    cluster.start(node.number)
    has_stalled(cluster, node)   # True on a release with the flaw

The cluster needs three voters or more, with a latency of at most 300 ms, and must not take a snapshot meanwhile.
"""

import time
from contextlib import suppress

from dqshell.config.sandbox_file import SandboxNode
from dqshell.sandbox.local import Sandbox

from .check import leader, on_leader
from .client import Client, Failure

_LOG_MEGABYTES = 40  # more than the 32 MiB that a leader sends in one message
_ABSENCE_SECONDS = 6.0  # until the next leader has given up some messages, and begins again with the first entry
_SETTLING_SECONDS = 5.0  # a node that stalls names the leader for a moment, too
_WATCHING_SECONDS = 2.0


def stop_with_lost_write(cluster: Sandbox, database: str) -> SandboxNode:
    """Stop the leader with an uncommitted write, and let the others go on. Returns that former leader.

    The new table `stall` has the value 'kept' afterwards. The uncommitted value is 'lost'.
    """
    old = leader(cluster)
    others = [node for node in cluster.nodes if node is not old]
    with Client(cluster, old.address, database) as client:
        client.execute("CREATE TABLE stall(value)")
        for _ in range(_LOG_MEGABYTES):
            client.execute("INSERT INTO stall VALUES (zeroblob(1000000))")
        client.execute("BEGIN")
        client.execute("INSERT INTO stall VALUES ('lost')")
        for node in others:
            cluster.kill(node.number)
        with suppress(Failure):  # it loses the leadership
            client.execute("COMMIT")
    cluster.stop(old.number)
    for node in others:
        cluster.start(node.number)
    on_leader(cluster, database, lambda client: client.execute("INSERT INTO stall VALUES ('kept')"), "write")
    time.sleep(_ABSENCE_SECONDS)
    return old


def has_stalled(cluster: Sandbox, voter: SandboxNode) -> bool:
    """Whether a voter that has just started answers, but stays without a leader."""
    time.sleep(_SETTLING_SECONDS)
    deadline = time.monotonic() + _WATCHING_SECONDS
    with Client(cluster, voter.address) as client:
        while time.monotonic() < deadline:
            if client.leader():
                return False
            time.sleep(0.05)
    return True
