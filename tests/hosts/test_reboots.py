"""The guides' commands for reboots and upgrades, and what `health` knows of a machine that is not what it seems."""

from tests.facts import Facts
from tests.hosts.applications import Incus, Shop
from tests.hosts.machines import Host, Rack, power_on, wait_for
from tests.hosts.pages import block, line
from tests.screen import Screen
from tests.screens.commands import command_in

PASSWORD = "correct-horse"


def boot_ids(hosts: list[Host]) -> set[str]:
    return {host.as_root("cat /proc/sys/kernel/random/boot_id").out for host in hosts}


def assert_rebooted_once(hosts: list[Host], earlier_ids: set[str]) -> None:
    assert boot_ids(hosts).isdisjoint(earlier_ids)
    assert [host.boots for host in hosts] == [2] * len(hosts)


def name_cluster(shop: Shop, *hosts: Host) -> None:
    text = f'[clusters.prod]\nservers = "{shop.servers}"\ndatabase = "{shop.database}"\n'
    for host in hosts:
        host.write("/etc/dqshell/config.toml", text)


def enter(screen: Screen, keys: str, until: str) -> str:
    """Type, and return what appears up to the text `until`. sudo gets the password whenever it asks."""
    start = answered = len(screen.received)
    row = screen.row

    def has_appeared() -> bool:
        nonlocal answered
        if "password for op: " in screen.received[answered:]:
            answered = len(screen.received)
            screen.type(f"{PASSWORD}\n")
        return until in " ".join(screen.received[start:].split())

    screen.type(keys)
    screen.wait_for(has_appeared, until, 400)
    print(*screen.lines[row:], sep="\n")
    return screen.received[start:]


def test_a_rolling_restart_from_the_leaders_machine_and_a_clone(incus: Incus, rack: Rack) -> None:
    own, before, names = incus.leader(), boot_ids(incus.hosts), {"lxd": "incus"}
    incus.check()
    with own.terminal() as screen:
        enter(screen, block("operations", "runuser", names), until="[y/N]")
        enter(screen, "y\n", until=f"[3/3] {own.name}: running the command")
        own.wait_until_up(2)
    health = line("operations", "sudo dqshell -C lxd health", names)
    # It may not stay green: the heartbeat from before the reboot can expire just before the next one comes.
    said = wait_for(lambda: (done := own.run(health, code=None)).code == 0 and done.out, "a green cluster")
    assert "undrain" not in said
    with own.terminal() as screen:
        enter(screen, f"{command_in(said, 'rolling-restart')}\n", until="without another restart. Go on? [y/N]")
        enter(screen, "y\n", until="Restarted 1 node, and 2 in an earlier run")
    incus.wait_until_online()
    incus.check()
    assert_rebooted_once(incus.hosts, before)
    assert "run:" not in own.run(health).out

    [clone] = rack.add()
    clone.reinstall(clone_of=own)
    power_on(clone)
    assert clone.run(health, code=6).out == Facts("clone", incus.address(own))
    assert clone.run("sudo dqshell -C incus drain --strict --yes self", code=2).err == Facts("another machine")
    assert "drained" not in own.run(health).out
    incus.check()


def test_a_refused_login_with_an_agent_and_a_sudo_that_asks(shop: Shop) -> None:
    own, before = shop.leader(), boot_ids(shop.hosts)
    name_cluster(shop, own)
    for host in shop.hosts:
        host.as_root(f"echo op:{PASSWORD} | chpasswd; echo 'op ALL=(ALL) ALL' >/etc/sudoers.d/op")
    own.write("/home/op/.ssh/config", "IdentityFile /nowhere\nPreferredAuthentications publickey\n")
    command = block("operations", "runuser", {"lxd": "prod"})
    with own.terminal() as screen:
        enter(screen, "eval $(ssh-agent)\n", until="Agent pid")
        enter(screen, command, until="[y/N]")
        assert enter(screen, "y\n", until="--start-over") == Facts("Permission denied", "still runs")
        enter(screen, "\x03", until="To continue where")
        screen.wait_for(lambda: screen.before_cursor == "$ ", "the shell")
        enter(screen, "ssh-add\n", until="Identity added")
        enter(screen, command, until="runs again. Go on? [y/N]")
        enter(screen, "y\n", until="[y/N]")
        enter(screen, "y\n", until=f"[3/3] {shop.address(own)}: running the command [sudo] password for op:")
        own.wait_until_up(2)
    with own.terminal() as screen:
        enter(screen, command, until="[y/N]")
        enter(screen, "y\n", until="Restarted 1 node, and 2 in an earlier run")
    shop.check()
    assert_rebooted_once(shop.hosts, before)


def test_each_machine_asks_before_its_reboot_and_all_are_upgraded(shop: Shop) -> None:
    first, before, names = shop.leader(), boot_ids(shop.hosts), {"microk8s": "prod"}
    name_cluster(shop, *shop.hosts)
    for host in sorted(shop.hosts, key=lambda host: host is not first):
        undrain = line("reboots", "undrain --yes --wait", names)
        host.run("sudo crontab -", stdin=f"@reboot {undrain} && touch /run/undrained\n")
        host.write("/srv/ask", block("reboots", "for attempt", names))
        host.run("sudo sh /srv/ask", code=None)
        shop.check(*(other for other in shop.hosts if other is not host))
        host.wait_until_up(2)
        wait_for(lambda host=host: host.as_root("test -e /run/undrained", code=None).code == 0, "the undrain")

    def processes() -> set[str]:
        return {host.as_root("systemctl show --property InvocationID shop").out for host in shop.hosts}

    item = shop.acknowledged[0]
    for host in shop.hosts:
        host.write("/usr/local/bin/shop-selftest", f"#!/bin/sh\ncurl --silent localhost:8001/{item} | grep -x {item}\n")
        host.as_root("chmod +x /usr/local/bin/shop-selftest")
    earlier = processes()
    database = {f"{word} shop": f"{word} {shop.database}" for word in ("backup", "--database")}
    assert shop.leader().run(block("reboots", "before-upgrade.db", database)).out == Facts("Restarted 3 nodes")
    assert processes().isdisjoint(earlier)
    shop.check()
    assert_rebooted_once(shop.hosts, before)


def test_a_reinstalled_spare_joins_as_advised(rack: Rack) -> None:
    shop = Shop(rack.add(2))
    voter, spare = shop.hosts
    spare.reinstall()
    power_on(spare)
    name_cluster(shop, spare)
    shop.configure(spare, voter)
    spare.as_root("systemctl start shop")
    health = "sudo dqshell -C prod health"
    wait_for(lambda: "cannot join" in spare.run(health, code=None).out, "the join to fail")
    remove = f"{command_in(spare.run(health, code=6).out, 'remove')} --yes"
    spare.run(remove)
    shop.check()
    spare.run(remove, code=None)  # it must not take the new member
    assert shop.address(spare) in shop.roles()
    spare.run(health)


def test_a_voter_with_a_full_disk_counts_again_after_the_advice(shop: Shop) -> None:
    leader = shop.leader()
    full, other = (host for host in shop.hosts if host is not leader)
    name_cluster(shop, full)
    health = "sudo dqshell -C prod health"
    full.run(health)
    full.as_root("cat /dev/zero >/srv/ballast", code=1)
    # More than the segments that the node has allocated in advance.
    rows = "REPLACE INTO model VALUES ('large', randomblob(100000));\n" * 300
    leader.run(f"dqshell -q -s {shop.servers} {shop.database}", stdin=rows)
    assert full.run(health, code=6).out == Facts("full disk", "Make room", "restart the node")
    full.run("sudo rm /srv/ballast && sudo systemctl restart shop")
    wait_for(lambda: full.run(health, code=None).code == 0, "a green cluster")
    other.cut_power()
    shop.check(leader, full)
