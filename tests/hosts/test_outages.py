"""The outages of the recovery guide. `health` runs on every remaining host, and its advice is followed.

These cannot be produced here:

- A database that was deleted during an upgrade needs two releases of dqlite (tests/recovery/test_deleted_databases.py).
- Two voters of which neither leads: both applications go from one voter to three by themselves, at a moment that a test
  cannot choose (tests/cli/test_recover.py).
- Two transactions with one number need libdqlite 1.11.1 (tests/recovery/test_conflicting_entries.py).
- A write that is torn by a power cut, because the disks are in memory. A segment is cut short by hand instead.
"""

from __future__ import annotations

import re

from tests.facts import Facts
from tests.hosts import pages
from tests.hosts.applications import Application, Incus, Shop
from tests.hosts.machines import Host, Rack, power_on, reboot, wait_for

ADDRESS = r"10\.0\.0\.\d+:\d+"


class Operator:
    """Types what dqshell and the guide say. It knows only where the files are, and how to start the application."""

    def __init__(self, app: Application) -> None:
        self.app = app
        self.directories = {host: app.directory(host) for host in app.hosts}  # they stay when an address changes
        self.cluster = f"-s {app.servers}" if isinstance(app, Shop) else "-C incus"
        self.contact: Host | None = None  # through which new nodes are to join after a recovery
        app.check()

    def health(self, host: Host) -> str:
        files = f" --directory {self.directories[host]}" if isinstance(self.app, Shop) else ""
        return host.run(f"sudo {pages.line('recovery', 'dqshell health')} {self.cluster}{files}", code=None).text

    def health_everywhere(self, saying: str = "") -> dict[Host, str]:
        """On each host, once it says this: the nodes need some seconds to notice an outage."""

        def said(host: Host) -> str:
            return text if saying in (text := self.health(host)) else ""

        return {host: wait_for(lambda host=host: said(host), f"{saying!r} on {host}") for host in self.app.hosts}

    def hosts_in(self, text: str) -> list[Host]:
        named = re.findall(ADDRESS, text)
        return [host for host in self.app.hosts if self.app.address(host) in named]

    def stop(self, *hosts: Host) -> None:
        for host in hosts:
            host.run(pages.line("recovery", "systemctl stop", {"incus.socket incus": self.app.units}))

    def start(self, *hosts: Host) -> None:
        for host in hosts:
            if self.directories[host] != self.app.directory(host):  # the shop names the directory after its address
                host.run(f"sudo ln -s {self.directories[host]} {self.app.directory(host)}")
                self.app.configure(host)
            host.run(f"sudo systemctl start --no-block {self.app.units}")

    def lose(self, *hosts: Host) -> None:
        for host in hosts:
            host.cut_power()
            self.app.hosts.remove(host)

    def replace(self, *hosts: Host) -> None:
        for host in hosts:
            host.reinstall()
        power_on(*hosts)
        for host in hosts:
            self.app.join(host, self.contact or self.app.leader())
            self.app.hosts.append(host)
            self.directories[host] = self.app.directory(host)

    def recover(self, said: dict[Host, str], new_addresses: dict[str, str] | None = None) -> None:
        """Follow the advice to recover, which must be the same on all hosts, and then the steps that it prints."""
        [advice] = {re.search(r"stop 10\.[^`]*`[^`]* recover [^`]*`[^\n]*", text)[0] for text in said.values()}
        before, command, after = advice.split("`")
        prose = before + after
        for old, new in (new_addresses or {}).items():
            prose = prose.replace(old, new)
            command = re.sub(rf"{old}=NEW_ADDRESS\d", f"{old}={new}", command)
        stopped = self.hosts_in(prose.partition(", and ")[0])
        for host in stopped:  # without a quorum, the applications would try for a minute to hand their roles over
            host.write("/run/systemd/system/service.d/hurry.conf", "[Service]\nTimeoutStopSec=3\n")
            host.as_root("systemctl daemon-reload")
        self.stop(*stopped)
        [here] = stopped if "on its machine" in prose else self.hosts_in(re.search(r"machine of \S+", prose)[0])
        if copies := re.search("Copy the data of (.*) to that machine as (.*), and run", prose):
            for host, name in zip(self.hosts_in(copies[1]), re.findall(r"DIR\d", copies[2]), strict=True):
                copy(host, self.directories[host], here, name)
        command = re.sub("DATA_DIR|DIR1", self.directories[here], command)
        for step in re.findall(r"^\d+\. (.*)", here.run(f"{command} --yes").out, re.MULTILINE):
            self._follow(step, here)

    def _follow(self, step: str, here: Host) -> None:
        hosts = self.hosts_in(step.rpartition(" of ")[2] if step.startswith("Copy /") else step)
        if found := re.match(r"Copy (\S+) back to the machine", step):
            [host] = hosts
            host.run(f"sudo mv {self.directories[host]} old")
            copy(here, found[1], host, self.directories[host])
        elif found := re.match(r"Copy (\S+/cluster.yaml) into", step):
            for host in hosts:
                here.run(f"sudo cat {found[1]} | ssh {host.ip} sudo tee {self.directories[host]}/cluster.yaml")
        elif found := re.match("Write '(.*)' into info.yaml", step):
            hosts[0].run(f"sudo sed -i 's/^Address:.*/{found[1]}/' {self.directories[hosts[0]]}/info.yaml")
        elif found := re.match(r"Start .*: (.*)\. It leads", step):
            hosts[0].run(found[1])
        elif step.startswith("Start "):
            self.start(*hosts)
        elif step.startswith("Run"):
            here.run(step.partition(": ")[2])
        elif step.startswith("Add new nodes"):
            [self.contact] = hosts or [here]
        else:  # `replace` does it
            assert (step.startswith("Delete the data"), hosts) == (True, []), step

    def check(self) -> None:
        """There is one cluster with all writes, also after a reboot."""
        self.app.check()
        self.app.wait_for_voters(3 if len(self.app.hosts) >= 3 else 1)
        for host in self.app.hosts:
            reboot(host)
            self.app.check(host)
        self.app.check()
        assert set(wait_for(self.app.roles, "the members")) == set(map(self.app.address, self.app.hosts))


def copy(source: Host, directory: str, target: Host, to: str) -> None:
    source.run(f"sudo tar -C {directory} -cz . | ssh {target.ip} 'sudo mkdir {to} && sudo tar -C {to} -xz'")


def kill(app: Application, *hosts: Host) -> None:
    """Stop nodes without the chance to hand their votes over."""
    service = app.units.split()[-1]
    for host in hosts:
        host.as_root(f"systemctl kill -s KILL {service}; systemctl stop {app.units}")


def renumber(*hosts: Host) -> None:
    for host in hosts:
        host.cut_power()
        host.set_ip(f"{host.ip}0")
    power_on(*hosts)


def test_stopped_and_frozen_voters(shop: Shop) -> None:
    operator = Operator(shop)
    down = shop.hosts[:2]
    kill(shop, *down)
    for text in operator.health_everywhere("too few voters").values():
        operator.start(*operator.hosts_in(re.search(r"start .*?\. ", text)[0]))
    shop.check()

    shop.wait_for_voters(3)
    for host in down:
        host.as_root("systemctl kill -s STOP shop")
    assert not any("recover" in text for text in operator.health_everywhere("busy or frozen").values())
    for host in down:
        host.run(f"sudo {pages.line('recovery', 'kill -CONT')} $(pidof dqlite-demo)")
    operator.check()


def test_a_spare_whose_voter_is_down(rack: Rack) -> None:
    shop = Shop(rack.add(2))
    operator = Operator(shop)
    kill(shop, shop.hosts[0])
    for text in operator.health_everywhere().values():
        operator.start(*operator.hosts_in(re.search(r"start .*?\. ", text)[0]))
    operator.check()


def test_a_drill_beside_a_majority_and_then_its_loss(shop: Shop) -> None:
    operator = Operator(shop)
    *others, own = shop.hosts
    operator.stop(own)
    names = {"node1": shop.directory(own), "127.0.0.1:9001": shop.address(own)}
    shop.check(*others)
    own.run(f"sudo {pages.line('recovery', 'recover node1 --keep', names)} --yes", code=7)
    own.run(f"sudo cp -a {shop.directory(own)} copy")
    operator.start(own)
    assert "Delete" not in own.run(f"{pages.line('recovery', 'recover copy --keep')} --yes").out
    own.run("mkdir drill; sudo mv copy drill/127.0.0.1:9101")
    own.run("sudo systemd-run -u drill dqlite-demo --dir $PWD/drill --api localhost:8101 --db 127.0.0.1:9101")
    item = shop.acknowledged[0]
    wait_for(lambda: own.as_root(f"curl -sm 9 localhost:8101/{item}", code=None).out.strip() == item, "the copy")
    assert own.run(f"curl -s -X PUT -d drill localhost:8101/{item}; sudo systemctl stop drill").out.strip() == "done"
    shop.wait_for_voters(3)
    shop.check()

    operator.lose(*others)
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(*others)
    operator.check()


def test_several_nodes_remain(rack: Rack) -> None:
    shop = Shop(rack.add(4))
    wait_for(lambda: "stand-by" in shop.roles().values(), "a stand-by")
    operator = Operator(shop)
    roles = shop.roles()
    lost = [host for host in shop.hosts if roles[shop.address(host)] == "voter"][:2]
    behind = next(host for host in shop.hosts if host not in lost)  # the advice names its machine
    kill(shop, behind)
    shop.check(*lost)
    operator.lose(*lost)
    operator.start(behind)
    wait_for(lambda: behind.as_root("ss -Hltn sport 9001").out, "the node")
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(lost[0])
    operator.check()


def test_one_node_moves_and_another_is_lost(shop: Shop) -> None:
    operator = Operator(shop)
    first, lost, moved = shop.hosts
    renumber(moved)
    shop.check(first)
    said = operator.health_everywhere()
    assert not any("recover" in text for text in said.values())
    first.run(re.search("on another member: (.*)", said[moved])[1] + " --yes")
    operator.lose(moved)
    operator.replace(moved)
    shop.wait_for_voters(3)

    operator.lose(lost)
    shop.check()
    assert not any("recover" in text for text in operator.health_everywhere().values())
    remove = pages.line("operations", "-q remove --yes 127.0.0.1:9003", {"127.0.0.1:9003": shop.address(lost)})
    first.run(f"{remove} -s {shop.servers}")
    operator.replace(lost)
    operator.check()


def test_all_addresses_change(shop: Shop) -> None:
    operator = Operator(shop)
    old = shop.servers.split(",")
    renumber(*shop.hosts)
    operator.recover(operator.health_everywhere(), dict(zip(old, shop.servers.split(","), strict=True)))
    operator.check()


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
    operator.check()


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
    own.run(re.search("from the others.*Run: (.*)", said[own])[1])
    # Until its next heartbeat, Incus may still list the emptied member as a voter.
    operator.health_everywhere("3 voters, 3 online")
    incus.wait_for_voters(3)
    incus.check()

    operator.lose(*others)
    operator.recover(operator.health_everywhere("too few voters"))
    operator.replace(*others)
    operator.check()


def test_all_addresses_of_incus_change(incus: Incus) -> None:
    operator = Operator(incus)
    renumber(*incus.hosts)
    [edit] = {text.split("`")[1] for text in operator.health_everywhere("repeat it on each").values()}
    kill(incus, *incus.hosts)
    members = incus.hosts[0].run("sudo incus admin cluster show").out.replace(":8443", "0:8443")
    for host in incus.hosts:
        host.run(edit, stdin=members)
    operator.start(*incus.hosts)
    operator.check()
