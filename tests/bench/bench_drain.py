"""What maintenance costs the applications of a sound cluster: the pauses of their writes, and elections.

Run it by `./dev bench drain`. A bare client writes all the time, on nodes with libdqlite's own timing. A pause is the
time between two applied writes while dqshell runs, as a program of its own. Elections are counted by the term in the
nodes' files.

The baseline is the longest pause while bare TRANSFER requests pass the leadership once around the voters. It takes
turns with the rolling restarts. It restarts no node, because that can cost an election of seconds if it is done by
hand, and any pause would look short beside that.

Now and then, a transfer pauses the writes until the next heartbeat, for 0.5 to 1 s. The sandbox's nodes leave Nagle's
algorithm on, so a follower is often 40 ms behind, and a new leader gives it another try only then (progress.c,
progressShouldReplicate). That matters if the answers of the others are lost on connections from before a restart. With
five voters, it hits about one in five of the later rolling restarts, so the median needs more than one cluster.
"""

from __future__ import annotations

import statistics
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.bench import big
from tests.cli.program import dqshell
from tests.cluster.reboots import Machines, Writer, restart, term_of
from tests.driver.nodes import leader_of

if TYPE_CHECKING:
    from collections.abc import Iterator

DRAINS = 7
CLUSTERS = 3  # of each kind, for the rolling restarts
ROLLING_RESTARTS = 3  # of the same cluster, so that the later ones meet connections from before a restart
STABLE = 1  # seconds between the return of a node and the next step


class Cost(NamedTuple):
    """Of one rolling restart. `pause`: the longest one, in milliseconds."""

    elections: int
    failed_writes: int
    pause: float


@contextmanager
def busy_cluster(voters: int, others: int, role: str) -> Iterator[tuple[Sandbox, Writer, Path]]:
    with Sandbox.private(voters, spares=others) as sandbox, tempfile.TemporaryDirectory() as state:
        servers = "-s", ",".join(sandbox.addresses)
        for address in sandbox.addresses[voters:]:
            assert dqshell(*servers, "assign", "--yes", address, role, XDG_STATE_HOME=state).code == 0
        assert dqshell(*servers, "demo", "CREATE TABLE t (n)", XDG_STATE_HOME=state).code == 0
        with Writer(sandbox, "demo") as writer:
            yield sandbox, writer, Path(state)


def pauses(voters: int, spares: int, leads: bool) -> list[float]:
    """The longest pause of each drain, in milliseconds. `leads`: drain the leader, not a follower."""
    found = []
    with busy_cluster(voters, spares, "spare") as (sandbox, writer, state):
        for _ in range(DRAINS):
            leader = leader_of(sandbox, list(range(1, voters + 1)))
            words = "-s", ",".join(sandbox.addresses), "--yes", sandbox.addresses[(leader - leads) % voters]
            first = writer.catch_up()
            done = dqshell("drain", *words, XDG_STATE_HOME=str(state))
            assert "can go down" in done.stdout, done
            found.append(writer.longest_pause(first))
            assert dqshell("undrain", *words, XDG_STATE_HOME=str(state)).code == 0
    return found


def rolling_restarts(voters: int, standbys: int, *options: str) -> list[Cost]:
    found = []
    with busy_cluster(voters, standbys, "standby") as (sandbox, writer, state):
        machines = Machines(state, lambda address, _: restart(sandbox, address))
        words = "-s", ",".join(sandbox.addresses), "--database", "demo", "--stable", str(STABLE), *options
        for _ in range(ROLLING_RESTARTS):
            term, failed, first = term_of(sandbox), len(writer.failed), writer.catch_up()
            done = machines.rolling_restart(*words)
            assert done.code == 0, done
            found.append(Cost(term_of(sandbox) - term, len(writer.failed) - failed, writer.longest_pause(first)))
    return found


def pause_of_transfers(voters: int, standbys: int) -> float:
    """The longest pause while each voter in turn becomes the leader, in milliseconds."""
    with busy_cluster(voters, standbys, "standby") as (sandbox, writer, _):
        first = writer.catch_up()
        for _ in range(voters):
            leader = check.leader(sandbox)
            check.transfer(sandbox, sandbox.nodes[leader.number % voters])
            time.sleep(STABLE)
        return writer.longest_pause(first)


def main() -> None:
    medians = []
    for voters, spares in (3, 0), (3, 1), (5, 0):
        for leads in False, True:
            found = pauses(voters, spares, leads)
            medians.append(statistics.median(found))
            what = f"{voters} voters{' and a spare' * spares}, {'the leader' if leads else 'a follower'}"
            print(f"drain, {what:<34} median {medians[-1]:4.0f} ms, longest {max(found):4.0f} ms", flush=True)
    beyond, bare = [], []
    for voters, standbys, *options in (3, 0), (3, 2), (5, 0), (5, 2), (3, 0, "--no-proof"), (5, 0, "--no-proof"):
        costs = []
        for _ in range(CLUSTERS):
            costs += rolling_restarts(voters, standbys, *options)
            bare.append(pause_of_transfers(voters, standbys))
        elections, failed, found = zip(*costs, strict=True)
        medians.append(statistics.median(found))
        beyond.append(max(elections) - (1 if options else voters + 1))
        what = " ".join([f"{voters} voters, {standbys} stand-bys", *options])
        print(
            f"rolling restart, {what:<33} at most {max(elections)} elections and {max(failed)} failed writes; "
            f"longest pause: median {medians[-1]:4.0f} ms, longest {max(found):4.0f} ms; "
            f"bare {statistics.median(bare[-CLUSTERS:]):4.0f} ms",
            flush=True,
        )
    print(f"the worst median: {big.compared([max(medians)], [statistics.median(bare)], 'bare transfers', 'ms')}")
    print(f"elections beyond those allowed: {max(0, *beyond)}")


if __name__ == "__main__":
    main()
