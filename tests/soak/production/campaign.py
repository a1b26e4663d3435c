"""Failovers, rolling restarts and reboots on a cluster as people run it, with the default options of dqshell."""

import os
import shlex
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from random import Random, randrange
from tempfile import TemporaryDirectory
from textwrap import indent

from tests.campaigns import table
from tests.cli.program import command
from tests.partitions.switch import obstacle
from tests.soak import runner
from tests.soak.production import failover, loads, restarts
from tests.soak.production.cluster import FAULTS, FIVE_HOSTS, HOSTS, Cluster, production_cluster
from tests.soak.production.runs import LIE, NEEDLESS, RIGHT, Finding, User

type Scene = Callable[[User], tuple[str, list[Finding]]]


def play(
    scenes: Sequence[Scene], program: Sequence[str], launcher: Sequence[str], hosts: Mapping[str, str] = HOSTS
) -> Iterator[Finding]:
    """Play the scenes on one cluster. Prints a line for each, and the output of each run that was not right."""
    if not scenes:
        return
    with production_cluster(launcher, hosts) as cluster:
        for number, scene in enumerate(scenes, 1):
            cluster.mend()
            with TemporaryDirectory(dir=cluster.home) as home:
                story, findings = scene(User(program, cluster, Path(home)))
            print(f"{number}/{len(scenes)} {story}", flush=True)
            for finding in (*findings, _aftermath(cluster)):
                if finding.verdict != RIGHT:
                    print(indent(str(finding), "    "), end="\n\n", flush=True)
                yield finding


def _aftermath(cluster: Cluster) -> Finding:
    subject = "the cluster afterwards"
    for address, process in cluster.processes.items():
        if address not in cluster.down and process.poll() is not None:
            return Finding(subject, NEEDLESS, cluster.last_words(address))
    if lost := set(cluster.confirmed) - set(cluster.tags()):
        return Finding(subject, LIE, f"{len(lost)} confirmed writes are lost")
    return Finding(subject, RIGHT)


def main() -> int:
    parser = table.parser("production", __doc__)
    parser.set_defaults(failovers=table.CAMPAIGNS["production"].amount)
    parser.add_argument("--failovers", type=int, metavar="N", help="kill, SIGTERM and freeze in turn (%(default)s)")
    parser.add_argument("--imports", type=int, default=6, metavar="N", help="that update rows through a failover (6)")
    parser.add_argument("--tables", type=int, default=6, metavar="N", help="restores of one, through a failover (6)")
    parser.add_argument("--restarts", type=int, default=10, metavar="N", help="the last has a slow link (10)")
    parser.add_argument("--reboots", type=int, default=3, metavar="N", help="of each of five voters, after a drain (3)")
    parser.add_argument("--seed", type=int, default=randrange(10**6), help="fixes when each command begins")
    parser.add_argument("--program", metavar="PATH", help="another dqshell than that of this checkout")
    options = parser.parse_args()
    if reason := obstacle():
        parser.error(reason)
    if options.program and not shutil.which(options.program):
        parser.error(f"{options.program} is no program")
    program = [os.path.abspath(shutil.which(options.program))] if options.program else command()

    random, faults = Random(options.seed), islice(cycle(FAULTS), options.failovers)
    scenes = [partial(failover.play, fault=fault, random=random) for fault in faults]
    faults = islice(cycle(FAULTS), options.imports)
    scenes += [partial(loads.play_import, fault=fault, random=random) for fault in faults]
    for number, fault in enumerate(islice(cycle(FAULTS), options.tables)):
        scenes.append(partial(loads.play_restore, fault=fault, random=random, is_large=number % 2 == 1))
    scenes += [partial(restarts.play_rolling_restart, is_slow=left == 1) for left in range(options.restarts, 0, -1)]
    print(f"seed {options.seed}: {shlex.join(program)}", flush=True)
    findings: list[Finding] = []
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    try:
        findings.extend(play(scenes, program, launcher))
        findings.extend(play([restarts.play_reboots] * options.reboots, program, launcher, FIVE_HOSTS))
    finally:  # also after Ctrl-C, or the loss of the cluster
        reports = [runner.Report(one.subject, one.subject, one.verdict, one.is_failure) for one in findings]
        code = runner.summarize(reports)
    return code


if __name__ == "__main__":
    sys.exit(main())
