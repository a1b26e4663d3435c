"""Two failures at once. The operator runs `health` on each remaining host, and does only what is printed.

Each scene must end with one cluster that has every acknowledged write.
"""

import pytest

from tests.hosts import failures
from tests.hosts.applications import Application, Incus, Lxd, Shop
from tests.hosts.machines import Host, Rack, power_on, wait_for
from tests.hosts.on_call import Operator, Said, copy, line_in, only_if
from tests.screens.commands import command_in


def leader_first(app: Application) -> list[Host]:
    leader = app.leader()
    return [leader, *(host for host in app.hosts if host is not leader)]


def assert_nobody_says(said: Said, *words: str) -> None:
    for host, text in said.items():
        assert not any(word in text for word in words), f"{host} says one of {words}:\n{text}"


def test_no_daemon_is_back_after_a_power_cut(lxd: Lxd) -> None:
    operator = Operator(lxd)
    for host in lxd.hosts:
        host.cut_power()
    for host in lxd.hosts:
        failures.fail_the_start(lxd, host)

    for host, text in operator.health_everywhere().items():
        operator.start(host, told=line_in(text, "Start it"))
    operator.check()


def test_a_host_is_lost_and_the_disk_of_the_other_follower_is_full(incus: Incus) -> None:
    operator = Operator(incus)
    leader, full, lost = leader_first(incus)
    failures.lose_host(incus, lost)
    failures.fill_disk(incus, full)
    assert not incus.write(leader)

    said = operator.health_everywhere("no heartbeat", on=leader)
    assert_nobody_says({leader: said[leader]}, "systemctl restart", "most likely")
    operator.make_room(full, told=said[full])
    incus.check()
    operator.remove(lost, operator.health_everywhere("gone for good"))
    operator.replace(lost)
    operator.check()


def test_the_machine_of_a_large_restore_dies_in_a_transaction(shop: Shop) -> None:
    operator = Operator(shop)
    leader, own, _ = leader_first(shop)
    large = "CREATE TABLE large AS SELECT randomblob(100000) FROM generate_series(1, 400)"
    own.as_root(f"dqshell -C prod backup demo /srv/b.db; rm /srv/b.db.json; sqlite3 /srv/b.db '{large}'")
    own.limit_sending(6 << 20)  # which ends in the middle of a batch, however busy the machine is
    own.as_root("systemd-run -q -u restore dqshell -C prod restore --force --yes /srv/b.db demo")
    wait_for(lambda: own.has_reached_its_limit, "the restore")
    failures.lose_host(shop, own)

    said = operator.health_everywhere("unfinished restore")
    blocked = operator.type(leader, command_in(said[leader], "health --write"), code=6).text
    operator.agree(leader, command_in(line_in(blocked, "blocked all writes"), "transfer"))
    shop.check()
    operator.type(leader, command_in(said[leader], "--clean-up"))
    operator.remove(own, operator.health_everywhere("gone for good"))
    operator.replace(own)
    operator.check()


def test_two_lost_members_come_back_after_a_recovery(shop: Shop) -> None:
    *lost, own = shop.hosts
    operator = Operator(shop, servers=lost)
    for host in lost:
        failures.lose_host(shop, host)
    ask = command_in(operator.health_everywhere("has not asked it")[own], "dqshell health")
    advice = wait_for(lambda: only_if("lost for good", operator.type(own, ask, code=None).text), "the advice")
    operator.recover({own: advice})
    operator.check()
    own.pull_cable()  # until they have elected a leader, which otherwise depends on who is faster
    power_on(*lost)
    shop.hosts = [*lost, own]
    wait_for(lambda: shop.leader() in lost, "the old cluster")
    own.plug_in()

    said = operator.health_everywhere("there are two clusters", on=own)
    assert_nobody_says(said, "Start it")
    operator.stop(own, *lost)
    for host in shop.hosts:
        copy(host, shop.directory(host), own, f"copy-{host.name}")
    inspect = command_in(said[own], "dqshell inspect").replace("DIR1 DIR2 ...", "copy-*")
    assert "diverged" in operator.type(own, inspect).text
    for host in lost:
        operator.type(host, f"sudo mv {shop.directory(host)} old")
    operator.start(own)
    operator.replace(*lost)
    operator.check()


def test_one_lost_member_comes_back_after_a_recovery(incus: Incus) -> None:
    operator = Operator(incus)
    own, lost, returning = incus.hosts
    failures.lose_host(incus, lost)
    failures.lose_host(incus, returning)
    operator.recover(operator.health_everywhere("lost for good"))
    incus.check()
    power_on(returning)
    incus.hosts.append(returning)

    said = operator.health_everywhere("rejects this machine", on=returning)
    assert_nobody_says(said, "dqshell recover")
    assert incus.address(returning) not in said[own]
    operator.stop(returning, told=line_in(said[returning], "still list this machine"))
    operator.agree(returning, f"sudo dqshell -C incus recover --keep {incus.address(returning)}", code=7)
    operator.replace(lost, returning)
    operator.check()


def test_a_certificate_is_replaced_and_another_host_is_lost(incus: Incus) -> None:
    operator = Operator(incus)
    _, distrusted, lost = leader_first(incus)
    failures.replace_certificate(incus, distrusted)
    assert_nobody_says(operator.health_everywhere("server.crt", on=distrusted), "dqshell recover", "firewall")
    failures.lose_host(incus, lost)

    said = operator.health_everywhere("server.crt", on=distrusted)
    operator.put_certificate_back(distrusted, told=said[distrusted])
    incus.check()
    operator.remove(lost, operator.health_everywhere("gone for good"))
    operator.replace(lost)
    operator.check()


def test_after_a_power_cut_one_host_is_damaged_and_another_does_not_boot(incus: Incus) -> None:
    operator = Operator(incus)
    sound, damaged, lost = incus.hosts
    sound.cut_power()
    failures.lose_host(incus, lost)
    failures.truncate_segment(incus, damaged)
    power_on(sound)

    said = operator.health_everywhere("lost for good")
    assert "must come back without this node" in said[damaged]
    command_in(said[damaged], "dqshell recover")  # there is no second one
    operator.recover(said)
    incus.check(sound)
    operator.replace(damaged, lost)
    operator.check()


@pytest.mark.parametrize("kind", [Incus, Shop])
def test_a_drained_voter_is_gone_for_good(rack: Rack, kind: type[Application]) -> None:
    app = kind(rack.add(3))
    operator = Operator(app)
    own, _, gone = app.hosts
    own.run(f"sudo dqshell -C {operator.cluster} drain --yes {gone.ip}")
    failures.lose_host(app, gone)

    said = operator.health_everywhere("undrain", on=own)
    assert_nobody_says({own: said[own]}, "remove")
    own.as_root(r"""sed -i -E 's/("when": *)[0-9.]+/\11/' $(find /home /root /var/lib -path '*/drained/*.json')""")
    said = operator.health_everywhere("gone for good")  # now that the drain is long ago
    assert "drained" in said[own]
    operator.remove(gone, said)
    operator.replace(gone)
    operator.check()
