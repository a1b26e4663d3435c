"""Administration while nodes die and freeze: many commands, each held against what a bare client sees.

It prints what each command did, and ends with 1 if one of them lied, or the cluster was lost.
"""

import os
import re
import shlex
import sys
import threading
from collections import Counter
from random import Random
from tempfile import TemporaryDirectory
from time import monotonic, sleep

from dqshell.driver import SPARE, VOTER, Session
from dqshell.errors import Error
from dqshell.sandbox.local import Sandbox
from dqshell.wire.messages import ROLE_NAMES
from tests.campaigns.table import parser_with_size
from tests.cli.program import Finished, dqshell
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.nodes import wait_until
from tests.soak.bare import Seen

_UNCHANGED = (2, 4, 7)  # exit codes that say so
_BACK = 40.0  # seconds in which a cluster that is whole again has a leader


class Campaign:
    """`lies` are what was found to be untrue; `counts` the exit codes of each command. `state`: the directory in which
    drains are recorded."""

    def __init__(self, cluster: Sandbox, seed: int, state: str, verbose: bool = False) -> None:
        self.lies: list[str] = []
        self.counts: Counter[str] = Counter()
        self._cluster = cluster
        self._state = state
        self._random = Random(seed)
        self._verbose = verbose
        self._down = 0  # the number of the node that is dead or frozen, 0 for none
        self._is_disturbed = False
        with Session(cluster.addresses, "campaign", create=True) as session:
            session.run("CREATE TABLE IF NOT EXISTS t (n INTEGER)")

    def run(self, commands: int) -> None:
        for number in range(commands):
            self._one(number)
            if self._random.random() < 0.6:
                self._heal()
            if self._down == 0:
                self._check_that_it_lives(number)
        self._heal()
        self._check_that_it_lives(commands)

    def _one(self, number: int) -> None:
        random, addresses = self._random, self._cluster.addresses
        before = self._see()
        if not before.leader:
            return
        node = random.choice(addresses)
        name = random.choice(
            ["drain", "drain", "undrain", "undrain", "assign", "assign", "add", "remove", "transfer", "weight"]
        )
        words = {
            "assign": [node, random.choice(["voter", "standby", "spare"])],
            "add": [node, "--id", str(self._cluster.nodes[addresses.index(node)].id), "--role", "voter"],
            "weight": [node, str(number)],
        }.get(name, [node])
        options = [] if name == "weight" else ["--yes"]
        self._is_disturbed = False
        trouble = threading.Timer(
            random.random() * 1.2, self._disturb, [random.random(), random.randint(1, len(addresses))]
        )
        if random.random() < 0.5:
            trouble.start()
        begun = monotonic()
        done = dqshell(
            "-s",
            ",".join(addresses),
            "--timeout",
            "2",
            "--wait",
            "8",
            name,
            *options,
            *words,
            XDG_STATE_HOME=self._state,
            DQSHELL_DATABASE="campaign",
        )
        took = monotonic() - begun
        trouble.cancel()
        if trouble.ident is not None:
            trouble.join()
        self.counts[f"{name} {done.code}"] += 1
        lies = self._lies(name, words, done, before, self._see())
        if self._verbose:
            down = f"node {self._down} down" if self._down else ""
            said = (done.stdout + done.stderr.replace("notice: ", "")).splitlines()
            print(f"{number:4} {took:5.1f} s  {name} {' '.join(words)}: {done.code} {down}  {said[-1:]}", flush=True)
        for lie in lies:
            self.lies.append(f"{number}: {name} {' '.join(words)}: {lie}\n{done}")
            if self._verbose:
                print(f"LIE {self.lies[-1]}", flush=True)

    def _lies(self, name: str, words: list[str], done: Finished, before: Seen, after: Seen) -> list[str]:
        node = words[0]
        role = after.roles.get(node)
        found = []
        if after.leader and done.code in _UNCHANGED and before.roles != after.roles:
            found.append(f"exit code {done.code}, but the roles changed: {before.roles} -> {after.roles}")
        weights = before.weights.keys() & after.weights.keys()
        if done.code in _UNCHANGED and not self._is_disturbed:
            if before.leader != after.leader:
                found.append(f"exit code {done.code}, but the leadership moved")
            changed = [address for address in weights if before.weights[address] != after.weights[address]]
            if changed:
                found.append(f"exit code {done.code}, but the weight of {changed} changed")
        if done.code == 1 and (steps := re.search(r"done before[a-z ]*: (.*?)(\. Work not done|\n|$)", done.stderr)):
            for address, name_ in re.findall(r"made (\S+) a (voter|stand-by|spare)", steps[1]):
                if after.roles and after.roles.get(address) != ROLE_NAMES.index(name_):
                    found.append(f"{address} is no {name_}")
        if done.code != 0 or not after.leader:
            return found
        if name == "assign" and role != ["voter", "standby", "spare"].index(words[1]):
            found.append(f"it has the role {role}")
        if name == "add" and role != VOTER:
            found.append(f"it has the role {role}")
        if name == "remove" and role is not None:
            found.append("it is a member")
        if name == "undrain" and role == SPARE and before.roles.get(node) == VOTER:
            found.append("it lost its vote")
        if not self._is_disturbed:
            if name == "transfer" and after.leader != node:
                found.append(f"{after.leader} leads")
            if name == "weight" and after.weights.get(node) != int(words[1]):
                found.append(f"it weighs {after.weights.get(node)}")
            if name == "drain" and (after.leader == node or not after.works_without(node)):
                found.append("it must not go down")
        return found

    def _see(self) -> Seen:
        """Once a majority agrees, or it is clear that it will not."""
        end = monotonic() + 8.0
        while True:
            seen = Seen(self._cluster)
            if seen.leader or monotonic() > end:
                return seen
            sleep(0.1)

    def _disturb(self, what: float, number: int) -> None:
        """Kill or freeze one node, unless one is down already, or the majority needs it."""
        if self._down or not Seen(self._cluster).works_without(self._cluster.addresses[number - 1]):
            return
        self._is_disturbed = True
        self._down = number
        if what < 0.5:
            self._cluster.kill(number)
        else:
            self._cluster.pause(number)

    def _heal(self) -> None:
        if self._down:
            if self._cluster.status()[self._down - 1].state == "paused":
                self._cluster.resume(self._down)
            else:
                self._cluster.start(self._down)
            self._down = 0

    def _check_that_it_lives(self, number: int) -> None:
        """All nodes run: so there is a leader, and it takes writes."""
        try:
            wait_until(lambda: Seen(self._cluster).leader != "", "nobody leads", _BACK)
            with Session(self._cluster.addresses, "campaign") as session:
                session.run("INSERT INTO t VALUES (?)", [number])
        except (AssertionError, Error) as error:
            self.lies.append(f"{number}: the cluster is lost: {error}")
            raise


def main(commands: int, seed: int, voters: int) -> int:
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    with TemporaryDirectory() as state, running_sandbox(voters, UNHURRIED_MS, launcher, spares=2) as cluster:
        campaign = Campaign(cluster, seed, state, verbose=True)
        try:
            campaign.run(commands)
        finally:
            print(dict(sorted(campaign.counts.items())), f"{len(campaign.lies)} lies", sep="\n")
    return 1 if campaign.lies else 0


if __name__ == "__main__":
    parser = parser_with_size("administration", __doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--voters", type=int, default=3)
    options = parser.parse_args()
    sys.exit(main(options.size, options.seed, options.voters))
