"""What a session adds to the election when its leader is killed.

Run it by `./dev bench failover`. From the moment at which another node first says that it leads, until a write of the
session that lost its leader is applied there. The ratio compares the times from the kill until these two moments.
"""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from dqshell.driver import Connection, Session
from dqshell.sandbox.local import Sandbox
from tests.bench import big
from tests.driver.nodes import leader_of, mend

FAILOVERS = 20
LATENCY_MS = 20


def first_claim(addresses: list[str]) -> float:
    """Ask these nodes every millisecond; the time at which one first says that it leads."""
    connections = {address: Connection.connect(address) for address in addresses}
    try:
        while True:
            for address, connection in connections.items():
                if connection.leader().address == address:
                    return time.monotonic()
            time.sleep(0.001)
    finally:
        for connection in connections.values():
            connection.close()


def main() -> None:
    outages, elections = [], []
    with (
        Sandbox.private(3, latency_ms=LATENCY_MS) as sandbox,
        Session(sandbox.addresses, "demo", create=True) as session,
    ):
        session.run("CREATE TABLE t (n)")
        for number in range(FAILOVERS):
            leader = leader_of(sandbox)
            session.run(f"INSERT INTO t VALUES ({number})")
            others = [node.address for node in sandbox.nodes if node.number != leader]
            with ThreadPoolExecutor() as pool:
                claimed = pool.submit(first_claim, others)
                killed = time.monotonic()
                sandbox.kill(leader)
                session.run(f"INSERT INTO t VALUES ({number})")
                outages.append((time.monotonic() - killed) * 1000)
                elections.append((claimed.result() - killed) * 1000)
            mend(sandbox)
    added = [outage - election for outage, election in zip(outages, elections, strict=True)]
    print(f"added to the election, of {FAILOVERS}: {min(added):.0f} to {max(added):.0f} ms")
    print(f"in the median {statistics.median(added):.0f} ms")
    print(f"from the kill to the next write: {big.compared(outages, elections, 'the election', 'ms')}")


if __name__ == "__main__":
    main()
