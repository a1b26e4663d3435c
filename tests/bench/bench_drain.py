"""How long a drain of a sound cluster pauses writes: less than 100 ms.

Run it by `./dev bench drain`. A session writes all the time, on nodes with libdqlite's own timing. The figure of a
drain is the longest time between two applied writes while it runs, as a program of its own.
"""

from __future__ import annotations

import statistics
import tempfile
import threading
import time
from contextlib import suppress
from itertools import pairwise

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from tests.cli.program import dqshell
from tests.driver.nodes import leader_of

DRAINS = 7
PAUSE = 0.002  # seconds between two writes


class Writer(threading.Thread):
    """Writes until `ended` is set. `times`: when each write was applied."""

    def __init__(self, addresses: list[str]) -> None:
        super().__init__()
        self.addresses = addresses
        self.ended = threading.Event()
        self.times = [time.monotonic()]

    def run(self) -> None:
        with Session(self.addresses, "demo", create=True) as session:
            session.run("CREATE TABLE t (n)")
            while not self.ended.wait(PAUSE):
                with suppress(Error):
                    session.run("INSERT INTO t VALUES (1)")
                    self.times.append(time.monotonic())

    def catch_up(self) -> int:
        """Wait for the next write, and return its number."""
        count = len(self.times)
        while len(self.times) == count and self.is_alive():
            time.sleep(PAUSE)
        return count


def pauses(voters: int, spares: int, leads: bool) -> list[float]:
    """The longest pause of each drain, in milliseconds. `leads`: drain the leader, not a follower."""
    found = []
    with Sandbox.private(voters, spares=spares) as sandbox, tempfile.TemporaryDirectory() as state:
        writer = Writer(sandbox.addresses)
        writer.start()
        try:
            for _ in range(DRAINS):
                leader = leader_of(sandbox, list(range(1, voters + 1)))
                words = "-s", ",".join(sandbox.addresses), "--yes", sandbox.addresses[(leader - leads) % voters]
                first = writer.catch_up()
                done = dqshell("drain", *words, XDG_STATE_HOME=state)
                assert "can go down" in done.stdout, done
                times = writer.times[first : writer.catch_up() + 1]
                found.append(max(after - before for before, after in pairwise(times)) * 1000)
                assert dqshell("undrain", *words, XDG_STATE_HOME=state).code == 0
        finally:
            writer.ended.set()
            writer.join()
    return found


def main() -> None:
    medians = []
    for voters, spares in (3, 0), (3, 1), (5, 0):
        for leads in False, True:
            found = pauses(voters, spares, leads)
            medians.append(statistics.median(found))
            what = f"{voters} voters{' and a spare' * spares}, {'the leader' if leads else 'a follower'}"
            print(f"{what:<34} median {medians[-1]:4.0f} ms, longest {max(found):4.0f} ms", flush=True)
    print(f"in the worst median {max(medians):.0f} ms, of 100 that are allowed")


if __name__ == "__main__":
    main()
