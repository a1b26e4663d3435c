"""The README, and the guide to operations, followed on separate machines. Its reboots are in test_reboots.py."""

import re

import pytest

from tests.hosts import pages
from tests.hosts.applications import Incus, Lxd, Shop
from tests.hosts.machines import Done, Host, Rack, power_on, reboot, wait_for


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


def follow(shop: Shop, host: Host, example: str, names: dict[str, str] | None = None) -> Done:
    """Type an example of the guide, with this cluster in place of the sandbox."""
    names = {**{f"127.0.0.1:900{number}": f"10.0.0.{number}:9001" for number in (1, 2, 3)}, **(names or {})}
    return host.run(f"export DQSHELL_SERVERS={shop.servers}; {pages.line('operations', example, names)}")


def confirm(shop: Shop, host: Host, example: str, names: dict[str, str] | None = None) -> None:
    """The same on a terminal, for an example that asks."""
    with host.terminal() as screen:
        screen.type(f"export DQSHELL_SERVERS={shop.servers} PS1='code $? '; ")
        screen.type(pages.line("operations", example, names) + "\r")
        screen.wait_for(lambda: screen.before_cursor.endswith("[y/N] "), "the question")
        screen.type("y\r")
        screen.wait_for(lambda: re.fullmatch(r"code \d+ ", screen.before_cursor), "the end")
        print(*screen.lines, sep="\n")
        assert screen.before_cursor == "code 0 "


def wait_until_reset(leader: Host, returned: Host) -> None:
    """After a power cut, the leader keeps its dead connection until TCP's next retransmission is refused.

    Those pauses double, so the node may hear nothing from its leader for as long again as it was down.
    """
    connections = f"ss -Htni state established dst {returned.ip}"
    wait_for(lambda: "backoff:" not in leader.as_root(connections).out, "the end of the dead connection")


def test_a_drained_machine_can_go_down(shop: Shop) -> None:
    one, two, three = shop.hosts
    assert follow(shop, two, "dqshell nodes").out.count("\tvoter\t") == 3
    assert "can go down" in follow(shop, two, "dqshell drain --yes 127.0.0.1").out
    one.cut_power()
    shop.check(two, three)
    power_on(one)
    wait_until_reset(shop.leader(), one)
    follow(shop, two, "-q undrain --yes")
    follow(shop, two, "health --write library", {"library": shop.database})

    follow(shop, two, "transfer --yes")
    assert shop.leader() is three
    assert follow(shop, one, "dqshell leader").out == f"{shop.address(three)}\n"
    three.cut_power()
    shop.check(one, two)


def test_a_dead_node_is_replaced(shop: Shop) -> None:
    one, two, three = shop.hosts
    three.reinstall()
    follow(shop, two, "-q remove --yes")
    power_on(three)
    shop.join(three, one)
    follow(shop, two, "-q add --yes", {"$id": id_of(shop, three)})
    one.cut_power()
    shop.check(two, three)
    power_on(one)
    reboot(two, three)
    shop.check()


def id_of(shop: Shop, host: Host) -> str:
    return re.search(r"(?i)\bid: (\d+)", host.run(f"sudo cat {shop.directory(host)}/info.yaml").out)[1]


def postpone_adjustment_of_roles(shop: Shop, *hosts: Host) -> None:
    """go-dqlite demotes any one of four voters. Each node looks every 30 s from its start, so all start anew."""
    leader = shop.leader()
    for host in sorted(hosts, key=lambda host: host is not leader):  # a leader would replace a missing voter
        host.as_root("systemctl kill -s KILL shop")  # it hands no role over, and systemd starts it again
    shop.check(*hosts)


def test_a_fourth_machine_takes_the_place_of_the_third(rack: Rack, shop: Shop) -> None:
    one, two, three = shop.hosts
    [four] = rack.add()
    shop.join(four, one)
    wait_for(lambda: shop.roles().get(shop.address(four)) == "stand-by", "the fourth node")
    before = shop.roles()
    follow(shop, two, "plan remove")
    assert shop.roles() == before

    names = {"4711": id_of(shop, four)}
    postpone_adjustment_of_roles(shop, one, two, three, four)
    confirm(shop, two, "dqshell add 10.0.0.4", names)
    confirm(shop, two, "dqshell assign 10.0.0.3")
    confirm(shop, two, "dqshell remove 10.0.0.3")
    three.cut_power()
    shop.hosts = [one, two, four]
    assert shop.roles() == dict.fromkeys(map(shop.address, shop.hosts), "voter")
    follow(shop, two, "dqshell weight")
    assert "10" in follow(shop, one, "dqshell describe").out.strip().split("|")
    reboot(*shop.hosts)
    shop.check()
