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

import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import product
from pathlib import Path
from typing import NamedTuple

from dqshell.sandbox.local import Sandbox
from tests.aftermath import check
from tests.bench import big
from tests.cli.program import dqshell
from tests.cluster.reboots import Machines, Writer, restart, term_of
from tests.driver.nodes import leader_of

DRAINS = 7
CLUSTERS = 3  # of each kind, for the rolling restarts
ROLLING_RESTARTS = 3  # of the same cluster, so that the later ones meet connections from before a restart
STABLE = 1  # seconds between the return of a node and the next step


class Cost(NamedTuple):
    """Of one command. `pause`: the longest one, in milliseconds."""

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


def cost_of(run: Callable[[], object], sandbox: Sandbox, writer: Writer) -> Cost:
    term, failed, first = term_of(sandbox), len(writer.failed), writer.catch_up()
    run()
    return Cost(term_of(sandbox) - term, len(writer.failed) - failed, writer.longest_pause(first))


def drains(voters: int, spares: int, leads: bool) -> list[Cost]:
    """`leads`: drain the leader, not a follower."""
    costs = []
    with busy_cluster(voters, spares, "spare") as (sandbox, writer, state):

        def run(*words: str) -> None:
            variables = {"XDG_STATE_HOME": str(state), "DQSHELL_DATABASE": "demo"}
            done = dqshell("-s", ",".join(sandbox.addresses), *words, "--yes", **variables)
            assert done.code == 0, done

        for _ in range(DRAINS):
            leader = leader_of(sandbox, list(range(1, voters + 1)))
            node = sandbox.addresses[(leader - leads) % voters]
            costs.append(cost_of(partial(run, "drain", node), sandbox, writer))
            for _ in range(2):  # the second one says that the node is not about to restart
                run("undrain", node)
    return costs


def rolling_restarts(voters: int, standbys: int) -> list[Cost]:
    with busy_cluster(voters, standbys, "standby") as (sandbox, writer, state):
        machines = Machines(state, lambda address, _: restart(sandbox, address))

        def run() -> None:
            words = "-s", ",".join(sandbox.addresses), "--database", "demo", "--stable", str(STABLE)
            done = machines.rolling_restart(*words)
            assert done.code == 0, done

        return [cost_of(run, sandbox, writer) for _ in range(ROLLING_RESTARTS)]


def pause_of_transfers(voters: int, standbys: int) -> float:
    """The longest pause while each voter in turn becomes the leader, in milliseconds."""
    with busy_cluster(voters, standbys, "standby") as (sandbox, writer, _):
        first = writer.catch_up()
        for _ in range(voters):
            leader = check.leader(sandbox)
            check.transfer(sandbox, sandbox.nodes[leader.number % voters])
            time.sleep(STABLE)
        return writer.longest_pause(first)


def report(what: str, costs: list[Cost]) -> float:
    """Print a line. Returns the median of the longest pauses."""
    elections, failed, pauses = zip(*costs, strict=True)
    median: float = statistics.median(pauses)
    print(
        f"{what:<46} at most {max(elections)} elections and {max(failed)} failed writes; "
        f"longest pause: median {median:4.0f} ms, longest {max(pauses):4.0f} ms",
        flush=True,
    )
    return median


def main() -> None:
    medians, beyond, bare = [], [], []
    for (voters, spares), leads in product([(3, 0), (3, 1), (5, 0)], [False, True]):
        costs = drains(voters, spares, leads)
        what = f"{'the leader' if leads else 'a follower'}, {voters} voters{' and a spare' * spares}"
        medians.append(report(f"drain of {what}", costs))
        beyond += [cost.elections - leads for cost in costs]
    for voters, standbys in (3, 0), (3, 2), (5, 0), (5, 2):
        costs = []
        for _ in range(CLUSTERS):
            costs += rolling_restarts(voters, standbys)
            bare.append(pause_of_transfers(voters, standbys))
        medians.append(report(f"rolling restart, {voters} voters, {standbys} stand-bys", costs))
        beyond += [cost.elections - 1 for cost in costs]
    print(f"the worst median: {big.compared([max(medians)], [statistics.median(bare)], 'bare transfers', 'ms')}")
    print(f"elections beyond those allowed: {max(0, *beyond)}")


if __name__ == "__main__":
    main()
