"""Paste what dqshell advises into the shell of a user with sudo, for every machine that prints it."""

from concurrent.futures import ThreadPoolExecutor
from shlex import quote

from tests.hosts.applications import Incus, Shop
from tests.hosts.machines import NETWORK, Host, wait_for
from tests.screens.commands import command_in

DQSHELL = "sudo dqshell -C incus"
GHOST = f"{NETWORK}.1:{Incus.port + 1}"  # nothing listens there
CONFIG = "/home/op/.config/dqshell/config.toml"


def advice(host: Host, command: str, about: str) -> str:
    """The line that has these words; "" if there is none."""
    text = host.run(command, code=None).text.replace(":\n  ", ": ")
    return next((line for line in text.splitlines() if about in line), "")


def follow_everywhere(incus: Incus, about: str) -> None:
    """Read the advice on all machines, and then follow each. Only the first command must succeed."""
    lines = {host: advice(host, f"{DQSHELL} health", about) for host in incus.hosts}
    leader = incus.leader()
    for number, host in enumerate(sorted(lines, key=lambda host: host is leader)):  # a follower first
        named = next((one for one in incus.hosts if f"go to the leader {one.name}," in lines[host]), host)
        named.run(command_in(lines[host]), code=None if number else 0, stdin="yes\n")
    wait_for(lambda: not advice(leader, f"{DQSHELL} health", about), "the cure")
    incus.wait_until_online()
    incus.check()


def run_sql(host: Host, file: str, sql: str) -> None:
    host.as_root(f"sqlite3 {file} {quote(sql)}")


def last_downtime(host: Host) -> list[int]:
    """When Incus began to stop, and when it was ready again. All hosts share this clock."""
    show = "systemctl show incus --value --property Active{}TimestampMonotonic"
    return [int(host.as_root(show.format(event)).out) for event in ("Exit", "Enter")]


def test_advice_about_the_members_of_incus(incus: Incus) -> None:
    leader = incus.leader()
    follower, lost = (host for host in incus.hosts if host is not leader)
    leader.run(f"{DQSHELL} add {GHOST} --id 99 --force --yes")
    for host in incus.hosts:
        host.as_root(
            "cd ~root; mkdir -p .config/dqshell; cat >.config/dqshell/config.toml",
            stdin="[clusters.incus]\nread_only = true\n",
        )
    for_the_leader = command_in(advice(follower, f"{DQSHELL} health", "but Incus does not"))
    assert "Not leader" in follower.run(for_the_leader, stdin="yes\n", code=1).err
    follow_everywhere(incus, "but Incus does not")

    columns = "name, description, address, schema, api_extensions, arch, state"
    pending = f"INSERT INTO nodes ({columns}) SELECT 'n9', '', '{GHOST}', 1, 1, arch, 1 FROM nodes LIMIT 1"
    leader.as_root(f"incus admin sql global {quote(pending)}")
    follow_everywhere(incus, "is pending")

    leader.as_root(f"incus cluster evacuate --force {lost.name}")
    follow_everywhere(incus, "is evacuated")

    refused = f"{DQSHELL} --no-readonly --yes"
    follower.run(command_in(advice(follower, f"{refused} add {GHOST}", "hint:")).replace("NAME", "n9"))
    follower.run(command_in(advice(follower, f"{refused} assign {lost.name} spare", "hint:")).replace("=N", "=3"))
    lost.shut_down()
    incus.hosts.remove(lost)
    follower.run(command_in(advice(follower, f"{refused} remove {lost.name}", "hint:")))
    incus.wait_until_online()
    incus.check()


def test_no_needless_restart_after_a_restore_and_never_two_at_once(incus: Incus) -> None:
    first = incus.hosts[0]
    first.run(f"{DQSHELL} backup db.bin old.db && sudo cp old.db older.db")
    run_sql(first, "/home/op/older.db", "UPDATE nodes SET heartbeat = datetime('now', '-1 day')")
    first.run(f"{DQSHELL} restore --force --yes older.db db.bin && {DQSHELL} health")

    def about_a_wrong_list(host: Host) -> str:
        """The next heartbeat mends the list, so this may take several tries."""
        ghost = f"REPLACE INTO raft_nodes (id, address, role, name) VALUES (99, '{GHOST}', 2, 'n9')"
        run_sql(host, "/var/lib/incus/database/local.db", ghost)
        return advice(host, f"{DQSHELL} health", "which is not a member")

    commands = {one: command_in(wait_for(lambda one=one: about_a_wrong_list(one), "advice")) for one in incus.hosts}
    before = {host: last_downtime(host) for host in incus.hosts}
    with ThreadPoolExecutor() as pool:
        codes = list(pool.map(lambda host: host.run(commands[host], code=None).code, incus.hosts))
    assert set(codes) <= {0, 7}
    if 0 not in codes:  # each has given way to the others
        first.run(commands[first])
    downtimes = sorted(last_downtime(host) for host in incus.hosts if last_downtime(host) != before[host])
    moments = [moment for downtime in downtimes for moment in downtime]
    assert moments
    assert moments == sorted(moments)
    incus.wait_until_online()
    incus.check()


def test_advice_for_a_configured_cluster_after_each_way_to_use_sudo(shop: Shop) -> None:
    host = shop.hosts[0]
    stock_shell = f"dqlite -s {shop.servers} {shop.database}"
    config = f'[clusters.prod]\nservers = "{shop.servers}"\ndatabase = "{shop.database}"\nread_only = true\n'
    host.run(f"mkdir -p ~/.config/dqshell ~/bin; tee {CONFIG} >/tmp/shop.toml", stdin=config)
    host.run("ln -s /usr/bin/dqshell ~/bin")
    ways = {
        "dqshell -C prod": "dqshell ",
        "sudo -E dqshell -C prod": "sudo HOME=/home/op dqshell ",
        f"sudo DQSHELL_CONFIG={CONFIG} DQSHELL_CLUSTER=prod dqshell": "sudo DQSHELL_CONFIG=",
        "sudo -u shop DQSHELL_CONFIG=/tmp/shop.toml dqshell -C prod": "sudo -u shop ",
        f"sudo ~/bin/dqshell -s {shop.servers}": "sudo /home/op/bin/dqshell ",
        f"sudo -i dqshell -s {shop.servers}": "sudo dqshell ",
    }
    for way, beginning in ways.items():
        host.as_root(f"{stock_shell} 'CREATE TABLE dqshell_restore_0123abcd (file)'")  # as a killed restore leaves it
        command = command_in(advice(host, f"{way} health {shop.database}", "--clean-up"))
        assert command.startswith(beginning)
        host.run(f"{command} && {command}")
        assert "dqshell_restore" not in host.as_root(f"{stock_shell} 'SELECT name FROM sqlite_master'").out
    assert "Run:\n  dqshell " in host.run("sudo -i", stdin=f"dqshell -s {shop.servers} health --write", code=2).err
    shop.check()
