"""Two failures that are drawn at random. This finds new scenes, and runs only in `./dev campaign pairs`.

The operator follows the advice that it understands. If none is left and the cluster is not whole, the test fails.
Then read what was printed: the advice may be wrong or missing, or only new to the operator. Whether a cause that was
named is true, only a reader can tell.
"""

import os
import random
import time
from collections.abc import Callable

import pytest

from tests.hosts import failures
from tests.hosts.applications import Application, Incus, Lxd, Shop
from tests.hosts.machines import Host, Rack, power_on
from tests.hosts.on_call import Operator, Said, hint_about, line_in
from tests.screens.commands import command_in

SEEDS = range(1, 1 + int(os.environ.get("DQSHELL_TEST_SEEDS", "0")))
PAUSE_SECONDS = 15  # before each round, for elections and heartbeats
ROUNDS = 12


class Investigator(Operator):
    """An operator who chooses among the advice. It can go to each machine that is not lost, and see what is amiss."""

    def __init__(self, app: Application) -> None:
        super().__init__(app)
        self.all_hosts = list(app.hosts)
        self.addresses = {host: app.address(host) for host in app.hosts}  # as the cluster knows them
        self.to_replace: list[Host] = []

    def follow_one(self, said: Said) -> str:
        """Follow the least drastic advice. Returns its words, or "" if there is none."""
        for words, cure in self._cures_for_the_own_node().items():
            for host, text in said.items():
                if words in text:
                    cure(host, text)
                    return f"{words!r} on {host}"
        return self._visit_the_absent(said) or self._give_up_the_lost(said)

    def _cures_for_the_own_node(self) -> dict[str, Callable[[Host, str], object]]:
        return {
            "Make room": self.make_room,
            "Give the machine that address again": self._restore_address,
            "Put the listed certificate": self.put_certificate_back,
            "needs a new copy of the data": self._refill,
            "Start it": lambda host, text: self.start(host, told=line_in(text, "Start it")),
            "or restart the node": lambda host, text: self.restart(host, line_in(text, "or restart the node")),
        }

    def _restore_address(self, host: Host, _: str) -> None:
        host.cut_power()
        host.set_ip(self.addresses[host].partition(":")[0])
        power_on(host)

    def _refill(self, host: Host, text: str) -> None:
        advice = line_in(text, "needs a new copy of the data")
        if "Stop the node if it runs" in advice:
            self.stop(host)
        self.type(host, command_in(advice))
        if "Stop the node if it runs" in advice:
            self.start(host)

    def _visit_the_absent(self, said: Said) -> str:
        """Look after the power and the cable of a machine that is said not to answer."""
        for host in self.app.hosts:
            if not any(f"{self.addresses[host]} does not answer" in text for text in said.values()):
                continue
            if not host.is_on:
                power_on(host)
                return f"{host} does not answer, and was off"
            if not host.is_plugged_in:
                host.plug_in()
                return f"{host} does not answer, and had no cable"
        return ""

    def _give_up_the_lost(self, said: Said) -> str:
        lost = [host for host in self.all_hosts if host not in self.app.hosts and host not in self.to_replace]
        if not lost:
            return ""
        if all("lost for good" in text for text in said.values()):
            self.recover(said)
            self.to_replace = [host for host in self.all_hosts if host not in self.app.hosts]
            return "'lost for good'"
        if all("gone for good" in hint_about(self.addresses[lost[0]], text) for text in said.values()):
            self.remove(lost[0], said)
            self.to_replace.append(lost[0])
            return "'gone for good'"
        return ""


@pytest.mark.parametrize("seed", SEEDS)
def test_the_advice_ends_in_one_cluster(rack: Rack, seed: int) -> None:
    draw = random.Random(seed)
    kind = draw.choice([Incus, Lxd, Shop])
    app = kind(rack.add(3))
    operator = Investigator(app)
    leader = app.leader()
    hosts = draw.sample([leader, *(host for host in app.hosts if host is not leader)], 2)
    for failure, host in zip(draw.choices(failures.failures_of(kind), k=2), hosts, strict=True):
        print(f"\n=== seed {seed}: {kind.__name__}, which {leader} has led: {failure.__name__} on {host}")
        failure(app, host)

    for _ in range(ROUNDS):
        time.sleep(PAUSE_SECONDS)
        said = operator.health_everywhere()
        followed = operator.follow_one(said)
        print(f"=== followed: {followed or 'nothing'}")
        if followed:
            continue
        if operator.to_replace:
            operator.replace(*operator.to_replace)
            operator.to_replace = []
        elif all(text.startswith("green") for text in said.values()):
            break
    assert len(app.hosts) == len(operator.all_hosts), "a lost host was never given up"
    operator.check()
