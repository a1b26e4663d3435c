"""Writers, readers and administrators on a cluster that is being broken: does dqshell tell each of them the truth?

All run dqshell, which is interrupted now and then. In the end, what it claimed is held against the tables and the
members. It prints what was tried and how often each outcome came, and exits with 1 if one claim was a lie. The same
seed makes the same decisions, though not at the same moments. The campaign partitions breaks the network
instead (partitions.py). Otherwise all_or_nothing.py follows, for half as long again.
"""

import sys
import time
import traceback
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random, randrange
from tempfile import TemporaryDirectory

import hypothesis
from hypothesis.stateful import run_state_machine_as_test

from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from tests.aftermath.client import ADD, Client
from tests.campaigns.table import parser_with_size
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.workload import DATABASE, SessionWriter, ShellWriter, Writer
from tests.partitions.switch import obstacle

from . import partitions, runner
from .actors import Copier, Crew, Operator, Reader, create_tables
from .actors import Writer as ProgramWriter
from .all_or_nothing import STEPS, AllOrNothing
from .bare import rows, settled
from .claims import Claims, Write
from .trouble import Trouble
from .worlds import RealWorld

_SPARE_ID = 0xDEC0DEC0DEC0DEC0


@contextmanager
def _decoy_beside(cluster: Sandbox, claims: Claims) -> Iterator[None]:
    """Run another cluster at the address of a dead spare. It has the same tables, so a statement succeeds there.

    A write to the decoy is a lie. The readers notice if they read there, because its tables are empty.
    """
    with running_sandbox(1, UNHURRIED_MS) as decoy, Client(decoy, decoy.addresses[0], DATABASE) as referee:
        referee.execute("CREATE TABLE t (n INTEGER)")
        referee.execute("CREATE TABLE fixed (i INTEGER PRIMARY KEY, data TEXT)")
        with Client(cluster, settled(cluster).leader) as leader:
            leader.ask(ADD, _SPARE_ID, decoy.addresses[0])
        before = referee.query("PRAGMA data_version")
        yield
        if referee.query("PRAGMA data_version") != before:
            claims.lie("another cluster was written to", referee.query("SELECT n FROM t"))


def run(cluster: Sandbox, seconds: float, seed: int) -> Claims:
    """Have everybody at work for so long; what was claimed, compared."""
    create_tables(cluster, padding=20)
    claims = Claims()
    with TemporaryDirectory(prefix="dqshell-soak-") as directory, _decoy_beside(cluster, claims):
        crew, trouble = Crew(seed, claims, directory), Trouble(cluster, Random(f"{seed} trouble"))
        actors = {
            "first": ProgramWriter(1, cluster, *crew.equip("first")),
            "second": ProgramWriter(2, cluster, *crew.equip("second")),
            "reader": Reader(cluster, *crew.equip("reader")),
            "copier": Copier(cluster, *crew.equip("copier")),
            "operator": Operator(cluster, *crew.equip("operator"), trouble),
        }
        steady: list[Writer] = [
            ShellWriter(seed, 1, cluster.addresses, directory),
            SessionWriter(seed, 2, cluster.addresses),
        ]
        for writer in steady:
            writer.start(crew.ended)
        for name, actor in {**actors, "trouble": trouble}.items():
            crew.start(name, actor.step)
        crew.ended.wait(seconds)
        crew.stop()
        trouble.mend()
        if crew.is_lost:  # the writers would wait for a leader with each statement that is left
            for writer in steady:
                writer.abort()
            return claims
        for writer in steady:
            writer.finish()
            if writer.problem:
                claims.lie(writer.problem, type(writer).__name__)
            for numbers, outcomes in writer.promises:
                claims.wrote(Write(numbers, outcomes, False, type(writer).__name__))
                for outcome in outcomes:
                    claims.count(type(writer).__name__, outcome.value)
        for actor in actors.values():
            actor.finish()
    claims.compare(dict(rows(cluster, "SELECT n, count(*) FROM t GROUP BY n")))  # type: ignore[arg-type]
    for event, times in trouble.events.items():
        claims.counts["trouble", event] = times
    return claims


def transactions(seconds: float, seed: int, claims: Claims) -> None:
    """Run the machine of all_or_nothing.py on real nodes. They never repeat a run exactly, so none is shrunk."""
    interrupts.listen()
    warnings.filterwarnings("ignore", ".*foreign_keys")
    options = hypothesis.settings(max_examples=5, stateful_step_count=30, phases=[hypothesis.Phase.generate])
    end = time.monotonic() + seconds
    with running_sandbox(3, UNHURRIED_MS) as cluster:
        while time.monotonic() < end:
            seed += 1
            machine = hypothesis.seed(seed)(lambda: AllOrNothing(RealWorld(cluster)))
            try:
                run_state_machine_as_test(machine, settings=options)
            except Exception:
                claims.lie("a transaction was not all or nothing, as reported", traceback.format_exc())
                break
    for outcome, times in STEPS.items():
        claims.counts["transactions", outcome] = times


def main(name: str, *arguments: str) -> int:
    parser = parser_with_size(name, __doc__ if name == "soak" else partitions.__doc__, float)
    parser.add_argument("--seed", type=int, default=randrange(1_000_000))
    options = parser.parse_args(arguments)
    if name == "partitions" and (reason := obstacle()):
        print(f"cannot break the network: {reason}", file=sys.stderr)
        return 2
    runner.announce(options.seed)
    if name == "partitions":
        claims = partitions.episodes(options.size * 60, options.seed)
    else:
        with running_sandbox(3, UNHURRIED_MS, spares=2) as cluster:
            claims = run(cluster, options.size * 60, options.seed)
        transactions(options.size * 30, options.seed, claims)
    for (what, outcome), times in sorted(claims.counts.items()):
        print(f"{what:20} {outcome:40} {times:6}")
    print(f"{len(claims.lies)} lies (seed {options.seed})")
    for lie in claims.lies[:20]:  # each was printed in full when it was found
        print(f"  {lie.splitlines()[0]}")
    return 1 if claims.lies else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
