"""The README, and the guide to operations, followed on separate machines. Its reboots are in test_reboots.py."""

from __future__ import annotations

import pytest

from tests.hosts import pages
from tests.hosts.applications import Incus, Lxd, Shop
from tests.hosts.machines import Rack, power_on, wait_for


@pytest.mark.parametrize("kind", [Incus, Lxd])
def test_the_readme_finds_the_application_and_what_is_wrong_with_it(rack: Rack, kind: type[Incus]) -> None:
    application = kind(rack.add(3))
    one, _, three = application.hosts
    application.check()
    health = pages.line("README", "-C microk8s health", {"microk8s": kind.name})
    one.run(pages.line("README", "dqshell doctor"))
    assert kind.name in one.run(pages.line("README", "dqshell profiles")).out
    wait_for(lambda: one.run(health, code=None).code == 0, "a green cluster")
    assert "sudo" in one.run(health.removeprefix("sudo "), code=None).err

    three.cut_power()
    assert application.address(three) in one.run(health, code=6).out
    power_on(three)
    application.wait_until_online()
    application.check()
    wait_for(lambda: one.run(health, code=None).code == 0, "a green cluster")


def test_the_prompt_goes_on_when_the_machine_of_the_leader_fails(shop: Shop) -> None:
    leader = shop.leader()
    here = next(host for host in shop.hosts if host is not leader)
    with here.terminal() as screen:
        screen.type(pages.line("README", "dqshell -s 10.0.0.1", {"library": shop.database}) + "\r")
        screen.wait_for(lambda: screen.before_cursor == f"demo@{shop.address(leader)}> ", "the prompt")
        leader.cut_power()
        wait_for(lambda: shop.write(here), "a write")
        screen.type("INSERT INTO model VALUES ('typed', 'typed');\r")
        screen.wait_for(lambda: any(line.startswith("applied") for line in screen.lines), "the outcome")
    shop.acknowledged.append("typed")
    power_on(leader)
    shop.check()
