"""A statement that waits for a node which is frozen."""

from collections.abc import Iterator
from contextlib import contextmanager

from dqshell.sandbox.local import Sandbox
from tests.cli.program import Running
from tests.driver.nodes import bytes_waiting_for, mend, wait_until

TABLE = "CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (0); DELETE FROM t;"

# The bytes of what may be asked first, if the connection has rested: who leads, and whether the schema has changed.
QUESTIONS = (16, 40)


@contextmanager
def frozen_with(script: str, cluster: Sandbox, *options: str, before: str) -> Iterator[Running]:
    """A run in the database "db" of a cluster of one node, which is frozen with the first statement of the script.

    The session must have used its connection a moment before: after a while it asks who leads, and sends nothing to a
    node that does not answer. Where the machine was so slow, it is begun again, with what has to run `before`. With
    --unsafe, no look at the schema goes before a write.
    """
    [address] = cluster.addresses
    state = f"{cluster.directory}/state"  # or it would settle what an earlier test has left in doubt at this address
    for _ in range(10):
        with Running("-s", address, "--unsafe", *options, "db", XDG_STATE_HOME=state) as running:
            running.begin(before)
            cluster.pause(1)
            running.say(script)
            wait_until(lambda: bytes_waiting_for(address) >= 16, "nothing is sent")
            if bytes_waiting_for(address) not in QUESTIONS:
                yield running
                return
        mend(cluster)
    raise AssertionError("it is always too late")
