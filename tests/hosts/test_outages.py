"""The outages of the recovery guide. `health` runs on every remaining host, and its advice is followed.

These cannot be produced here:

- A database that was deleted during an upgrade needs two releases of dqlite
  (tests/node_data/inspection/test_deleted_databases.py).
- Two voters of which neither leads: both applications go from one voter to three by themselves, at a moment that a test
  cannot choose (tests/tools/recovery/commands/test_recover.py).
- Two transactions with one number need libdqlite 1.11.1 (tests/tools/recovery/test_conflicting_entries.py).
- A write that is torn by a power cut, because the disks are in memory. A segment is cut short by hand instead.
"""

from tests.facts import Facts
from tests.hosts import pages
from tests.hosts.applications import Application, Incus, Shop
from tests.hosts.failures import crash_node, freeze_node, lose_host
from tests.hosts.machines import Host, Rack, power_on, wait_for
from tests.hosts.on_call import Operator, line_in, to_start
from tests.screens.commands import command_in


def crash(app: Application, *hosts: Host) -> None:
    for host in hosts:
        crash_node(app, host)


def lose(app: Application, *hosts: Host) -> None:
    for host in hosts:
        lose_host(app, host)


def renumber(*hosts: Host) -> None:
    for host in hosts:
        host.cut_power()
        host.set_ip(f"{host.ip}0")
    power_on(*hosts)


def test_stopped_and_frozen_voters(shop: Shop) -> None:
    operator = Operator(shop)
    down = shop.hosts[:2]
    crash(shop, *down)
    for text in operator.health_everywhere("too few voters").values():
        operator.start(*operator.hosts_in(to_start(text)))
    shop.check()

    shop.wait_for_voters(3)
    for host in down:
        freeze_node(shop, host)
    assert not any("recover" in text for text in operator.health_everywhere("busy or frozen").values())
    for host in down:
        host.run(f"sudo {pages.line('recovery', 'kill -CONT')} $(pidof dqlite-demo)")
    operator.check_with_reboots()


def test_a_spare_whose_voter_is_down(rack: Rack) -> None:
    shop = Shop(rack.add(2))
    operator = Operator(shop)
    crash(shop, shop.hosts[0])
    for text in operator.health_everywhere().values():
        operator.start(*operator.hosts_in(to_start(text)))
    operator.check_with_reboots()


def test_a_drill_beside_a_majority_and_then_its_loss(shop: Shop) -> None:
    operator = Operator(shop)
    *others, own = shop.hosts
    operator.stop(own)
    names = {"node1": shop.directory(own), "127.0.0.1:9001": shop.address(own)}
    shop.check(*others)
    own.run(f"sudo {pages.line('recovery', 'recover node1 --keep', names)} --yes", code=7)
    own.run(f"sudo cp -a {shop.directory(own)} copy")
    operator.start(own)
    assert "aside" not in own.run(f"{pages.line('recovery', 'recover copy --keep')} --yes").out
    own.run("mkdir drill; sudo mv copy drill/127.0.0.1:9101")
    own.run("sudo systemd-run -u drill dqlite-demo --dir $PWD/drill --api localhost:8101 --db 127.0.0.1:9101")
    item = shop.acknowledged[0]
    wait_for(lambda: own.as_root(f"curl -sm 9 localhost:8101/{item}", code=None).out.strip() == item, "the copy")
    assert own.run(f"curl -s -X PUT -d drill localhost:8101/{item}; sudo systemctl stop drill").out.strip() == "done"
    shop.wait_for_voters(3)
    shop.check()

    lose(shop, *others)
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(*others)
    operator.check_with_reboots()


def test_several_nodes_remain(rack: Rack) -> None:
    shop = Shop(rack.add(4))
    wait_for(lambda: "stand-by" in shop.roles().values(), "a stand-by")
    operator = Operator(shop)
    roles = shop.roles()
    lost = [host for host in shop.hosts if roles[shop.address(host)] == "voter"][:2]
    behind = next(host for host in shop.hosts if host not in lost)  # the advice names its machine
    crash(shop, behind)
    shop.check(*lost)
    lose(shop, *lost)
    operator.start(behind)
    wait_for(lambda: behind.as_root("ss -Hltn sport 9001").out, "the node")
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(lost[0])
    operator.check_with_reboots()


def test_one_node_moves_and_another_is_lost(shop: Shop) -> None:
    operator = Operator(shop)
    first, lost, moved = shop.hosts
    renumber(moved)
    shop.check(first)
    said = operator.health_everywhere()
    assert not any("recover" in text for text in said.values())
    operator.agree(first, command_in(line_in(said[moved], "on another member"), "remove"))
    lose(shop, moved)
    operator.replace(moved)
    shop.wait_for_voters(3)

    lose(shop, lost)
    shop.check()
    assert not any("recover" in text for text in operator.health_everywhere().values())
    remove = pages.line("operations", "-q remove --yes 127.0.0.1:9003", {"127.0.0.1:9003": shop.address(lost)})
    first.run(f"{remove} -s {shop.servers}")
    operator.replace(lost)
    operator.check_with_reboots()


def test_all_addresses_change(shop: Shop) -> None:
    operator = Operator(shop)
    old = shop.servers.split(",")
    renumber(*shop.hosts)
    operator.recover(operator.health_everywhere(), dict(zip(old, shop.servers.split(","), strict=True)))
    operator.check_with_reboots()


def test_a_disk_is_full(shop: Shop) -> None:
    operator = Operator(shop)
    full = shop.leader()
    full.as_root("head -c 1M /dev/zero | tr '\\0' x >/run/large; cat /dev/zero >/ballast || true")
    put = "sed -i 'y/xy/yx/' /run/large; curl -sm 5 -T /run/large localhost:8001/large"
    wait_for(lambda: full.as_root(put, code=None).out.strip() != "done", "a write that fails")
    said = operator.health_everywhere()
    assert said[full] == Facts("full disk")
    assert not any("recover" in text for text in said.values())
    full.run("sudo rm /ballast")
    operator.stop(full)
    full.run(f"sudo {pages.line('recovery', 'dqshell inspect copy', {'copy': shop.directory(full)})}")
    operator.start(full)
    operator.check_with_reboots()


def test_incus_with_a_damaged_member_and_then_without_a_majority(incus: Incus) -> None:
    operator = Operator(incus)
    *others, own = incus.hosts
    operator.stop(own)
    incus.check(*others)
    for way in "-C incus", incus.directory(own):
        assert "still running" in own.run(f"sudo dqshell recover {way} --keep {own.name} --yes", code=7).err
    own.as_root(f"truncate -s 40 $(ls {incus.directory(own)}/0* | tail -1)")
    said = operator.health_everywhere()
    assert not any("recover" in text for text in said.values())
    own.run(command_in(line_in(said[own], "needs a new copy of the data"), "mv "))
    # Until its next heartbeat, Incus may still list the emptied member as a voter.
    operator.health_everywhere("3 voters, 3 online")
    incus.wait_for_voters(3)
    incus.check()

    lose(incus, *others)
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(*others)
    operator.check_with_reboots()


def test_all_addresses_of_incus_change(incus: Incus) -> None:
    operator = Operator(incus)
    renumber(*incus.hosts)
    [edit] = {
        command_in(text, "cluster edit") for text in operator.health_everywhere("run the command on each").values()
    }
    operator.stop(*incus.hosts)
    members = incus.hosts[0].run("sudo incus admin cluster show").out.replace(":8443", "0:8443")
    for host in incus.hosts:
        host.run(edit, stdin=members)
    operator.start(*incus.hosts)
    operator.check_with_reboots()
