"""Every maintenance command beside large writes and long queries, and SIGKILL for dqshell at random moments.

Each round has a new cluster with libdqlite's own timing, and repeats one job on it, such as a drain and its undrain. A
command that was killed is run again, and a node that dqshell has marked for a restart is restarted. Then a bare client
compares the data of all nodes. These findings fail the campaign:

    fork      the nodes have different data in a database
    damage    the nodes cannot be compared, because one has crashed or cannot lead, or SQLite finds faults
    leftover  the temporary spare of a roll call has survived the next command that changes the cluster
    election  the plain drain of a follower has cost one
    fault     dqshell has hung, or has reported a bug

Outages are only counted, because a busy machine causes some. A seed fixes the decisions, but not the timing.
"""

import argparse
import os
import re
import select
import signal
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from dqshell.config.sandbox_file import SandboxNode
from dqshell.errors.classes import SandboxError
from dqshell.sandbox.local import LAUNCHER_VARIABLE, Sandbox
from tests.aftermath import check
from tests.aftermath.client import VOTER, Client, Failure
from tests.cli.program import ROOT, command, surroundings
from tests.cluster.reboots import term_of
from tests.twin.releases import mixed_cluster

from . import runner
from .heavy_load import DATABASES, FIRST, SECOND, HeavyLoad, create_tables, write_a_row

# The commands of each job, by the names under which they are counted.
JOBS = {
    "transfer": {"transfer": "transfer"},
    "drain-leader": {"drain LEADER": "drain {leader}", "undrain": "undrain {leader}"},
    "drain-follower": {"drain FOLLOWER": "drain {follower}", "undrain": "undrain {follower}"},
    "drain-strict": {"drain --strict": "drain --strict {any}", "undrain": "undrain {any}"},
    "assign": {"assign standby": "assign {any} standby", "assign voter": "assign {any} voter"},
    "remove": {"remove": "remove {any}", "add": "add {any} --id {id} --role voter"},
    "rolling-restart": {"rolling-restart": "rolling-restart --stable 0.5 --wait 20"},
    "health-write": {"health --write": "health --write"},
    "health-prove": {"health --prove": "health --prove"},
}

# The moments for a kill. Each has what dqshell logs then, and the longest delay after that, in seconds.
MOMENTS = {
    "early": ("connected to", 0.4),
    "later": ("connected to", 3.0),
    "handover": ("to transfer the leadership to", 0.02),
    "roll-call": ("", 0.002),  # when the leader lists the temporary spare
    "never": ("", 0.0),
}

_KILLED = -signal.SIGKILL
_REPEATS = 2  # of the job in one round
_HANG_SECONDS = 300.0
_OUTAGE_SECONDS = 3.0  # without a commit
_CHATTER = "debug:", "detail:", "info:"
_REBOOT = re.compile(r"^reboot (\S+)\n", re.MULTILINE)


@dataclass
class Tally:
    """`codes` and `elections` are by the name of the command. A killed run has no entry in `elections`."""

    codes: dict[str, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    elections: dict[str, list[int]] = field(default_factory=lambda: defaultdict(list))
    events: Counter[str] = field(default_factory=Counter)
    pauses: list[float] = field(default_factory=list)

    def __str__(self) -> str:
        lines = [f"{'command':18}{'killed':>6}  {'elections (most)':18}exit codes"]
        for name, codes in sorted(self.codes.items()):
            elections = self.elections[name]
            cost = f"{sum(elections)} in {len(elections)} ({max(elections, default=0)})"
            ends = ", ".join(f"{code}: {times}" for code, times in sorted(codes.items()) if code != _KILLED)
            lines.append(f"{name:18}{codes[_KILLED]:6}  {cost:18}{ends}")
        lines += [f"{times:6}  {event}" for event, times in sorted(self.events.items())]
        outages = [pause for pause in self.pauses if pause > _OUTAGE_SECONDS]
        lines.append(
            f"{len(outages):6}  outages of over {_OUTAGE_SECONDS:g} s, together {sum(outages):.1f} s of "
            f"{sum(self.pauses):.0f} s; the longest pause was {max(self.pauses, default=0):.1f} s"
        )
        return "\n".join(lines)


class Round:
    """One job on one cluster. `variables` are the environment of dqshell, which is killed at one of the `moments`."""

    def __init__(
        self, cluster: Sandbox, random: Random, variables: dict[str, str], moments: Sequence[str], tally: Tally
    ) -> None:
        self.transcript: list[str] = []
        self.findings: list[str] = []
        self._cluster = cluster
        self._random = random
        self._variables = {**variables, "DQSHELL_SERVERS": ",".join(cluster.addresses), "DQSHELL_DATABASE": FIRST}
        self._moments = moments
        self._tally = tally
        self._was_killed = False

    def play(self, job: str) -> None:
        cluster, random, events = self._cluster, self._random, self._tally.events
        create_tables(cluster)
        self._execute([SECOND, "SELECT 1"])  # so that dqshell knows both databases
        databases = DATABASES if random.random() < 0.75 else [FIRST]
        with HeavyLoad(cluster, databases, random) as load:
            for _ in range(1 if job == "rolling-restart" else _REPEATS):
                self._work(job)
            if self._leftovers():
                self._run("transfer", "transfer")
        self._tally.pauses += load.pauses
        events["large commits"] += load.large_commits
        kind = "with kills" if self._was_killed else "without kills"
        events[f"rounds {kind}"] += 1
        self._restart_marked(also_the_leader=True)
        for _ in range(2):  # a leader refuses changes for a minute or more if a promotion has timed out
            with suppress(check.Damage):
                check.readmit(cluster)
        check.readmit(cluster)
        for database in DATABASES * 2:  # on 1.18.2, a former leader is only sound after two commits
            check.on_leader(cluster, database, write_a_row, "write")
        for database in DATABASES:
            try:
                check.compare_voters(cluster, database)
            except check.Damage as damage:
                if " differ in " not in str(damage):
                    raise
                self.findings.append(f"fork of the {database} database, {kind}: {damage}")

    def _work(self, job: str) -> None:
        random, leader = self._random, check.leader(self._cluster)
        roles = check.on_leader(self._cluster, "", Client.roles, "list the members")
        followers = [node for node in self._cluster.nodes if roles.get(node.id) == VOTER and node is not leader]
        follower = random.choice(followers or [leader])
        node = random.choice([leader, follower])
        for name, line in JOBS[job].items():
            words = line.format(leader=leader.address, follower=follower.address, any=node.address, id=node.id)
            time.sleep(random.uniform(0.0, 0.5))
            if self._run(name, words, random.choice(self._moments)) == _KILLED:
                self._run(name, words)
            if name == "undrain":  # only a second one tells dqshell that the node is not about to restart
                self._execute([*words.split(), "--yes"])

    def _run(self, name: str, line: str, moment: str = "never") -> int:
        """Run a command, judge what it has left, and return its exit code."""
        cluster, events = self._cluster, self._tally.events
        earlier, leader, term = self._leftovers(), check.leader(cluster), term_of(cluster)
        words = [*line.split(), "--yes", *(["--exec", 'echo "reboot $NODE"'] if name == "rolling-restart" else [])]
        code = self._execute(words, moment)
        self._tally.codes[name][code] += 1
        if code == _KILLED:
            time.sleep(0.5)  # for a request that is on its way
        leftovers, elections = self._leftovers(), term_of(cluster) - term
        if code != _KILLED:
            self._tally.elections[name].append(elections)
        if name == "drain FOLLOWER" and elections and leader.address not in words:
            self.findings.append(f"election in `{line}`")
        if leftovers - earlier:
            events[f"leftovers of a command that {'was killed' if code == _KILLED else 'ended'}"] += 1
        if earlier - leftovers:
            events["leftovers removed by a later command"] += 1
        elif earlier and code != _KILLED and words[0] != "health":
            self.findings.append(f"leftover after `{line}`")
        self._restart_marked(also_the_leader=False)
        return code

    def _execute(self, words: Sequence[str], moment: str = "never") -> int:
        """Run dqshell, and reboot the nodes that it asks for. Kill it soon after the moment, if that comes."""
        cluster, said, reboots, has_come = self._cluster, "", 0, False
        logged, longest_delay = MOMENTS[moment]
        delay, end = self._random.uniform(0.0, longest_delay), time.monotonic() + _HANG_SECONDS
        earlier, leader = self._leftovers(), check.leader(cluster)
        with subprocess.Popen(
            command("-vv", *words),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=self._variables,
            cwd=self._variables["HOME"],
            start_new_session=True,
        ) as process:
            assert process.stdout
            try:
                while time.monotonic() < end:
                    if select.select([process.stdout], [], [], 0.1 if moment == "never" else 0.002)[0]:
                        if not (news := os.read(process.stdout.fileno(), 1 << 16)):
                            process.wait()
                            break
                        said += news.decode(errors="replace")
                    for address in _REBOOT.findall(said)[reboots:]:
                        reboots += 1
                        self._restart(cluster.nodes[cluster.addresses.index(address)])
                    is_awaited = moment != "never" and not has_come
                    if is_awaited and (logged in said if logged else self._strangers(leader) - earlier):
                        has_come, end = True, time.monotonic() + delay
            finally:
                process.kill()
        code = process.returncode
        if code == _KILLED and has_come:
            self._tally.events[f"kills: {moment}"] += 1
            self._was_killed = True
        elif code < 0 or "Traceback" in said or "a bug in dqshell" in said:
            self.findings.append(f"fault of `{' '.join(words)}`")
        self.transcript.append(f"$ {' '.join(words)}: {f'killed, {moment}' if code == _KILLED else code}")
        self.transcript += [f"  {line}" for line in said.splitlines() if not line.startswith(_CHATTER)]
        return code

    def _leftovers(self) -> set[int]:
        members = check.on_leader(self._cluster, "", Client.roles, "list the members")
        return members.keys() - {node.id for node in self._cluster.nodes}

    def _strangers(self, node: SandboxNode) -> set[int]:
        """As `_leftovers`, but by the list of this node, and without waiting for it."""
        with suppress(Failure, OSError), Client(self._cluster, node.address, timeout=0.05) as client:
            return client.roles().keys() - {one.id for one in self._cluster.nodes}
        return set()

    def _restart_marked(self, also_the_leader: bool) -> None:
        for node in self._cluster.nodes:
            with suppress(OSError), Client(self._cluster, node.address) as client:
                if client.weight() >> 53 and (also_the_leader or client.leader() != node.address):
                    self._tally.events["restarts of marked nodes"] += 1
                    self._restart(node)

    def _restart(self, node: SandboxNode) -> None:
        self._cluster.kill(node.number)  # a node with a query does not stop in an orderly way
        self._cluster.start(node.number)


def play(options: argparse.Namespace, tally: Tally, seed: int) -> runner.Report:
    """Play a round on a new cluster."""
    releases, jobs = options.mix or [os.environ.get(LAUNCHER_VARIABLE, "")], options.job or list(JOBS)
    job, random = jobs[seed % len(jobs)], Random(seed)
    spares = int(random.random() < 0.2)
    of_nodes = [*random.sample(releases, len(releases))] * 4
    with mixed_cluster(*of_nodes[: 3 + spares], spares=spares, latency_ms=0) as cluster, TemporaryDirectory() as home:
        variables = surroundings(HOME=home, PYTHONPATH=str(options.source.resolve()), DQSHELL_CREATE="")
        round_ = Round(cluster, random, variables, options.kill or list(MOMENTS), tally)
        try:
            round_.play(job)
        except (check.Damage, SandboxError) as damage:
            round_.findings.append(f"damage: {damage}")
    verdict = " and ".join(sorted({re.split("[ :]", finding)[0].upper() for finding in round_.findings})) or "sound"
    story = "\n".join([*round_.findings, *round_.transcript])
    return runner.Report(f"seed {seed}, {job}", job, verdict, bool(round_.findings), story)


def main() -> int:
    parser = runner.parser("maintenance", __doc__)
    parser.add_argument("--job", action="append", choices=JOBS, help="play only this job; can be repeated")
    parser.add_argument("--kill", action="append", choices=MOMENTS, help="only at this moment; can be repeated")
    parser.add_argument("--mix", nargs="+", metavar="RELEASE", help="system, trixie, forky, or launchers")
    parser.add_argument("--source", type=Path, default=ROOT, metavar="TREE", help="of another dqshell")
    options, tally = parser.parse_args(), Tally()
    reports = runner.run(runner.seeds(options), partial(play, options, tally), options)
    print(tally)
    return runner.summarize(reports)


if __name__ == "__main__":
    sys.exit(main())
