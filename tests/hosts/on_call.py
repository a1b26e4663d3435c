"""An operator on call, who reads what dqshell prints on each host, and types what it says."""

import re

from tests.hosts import pages
from tests.hosts.applications import Application, Incus, Shop
from tests.hosts.failures import BALLAST, OLD_CERTIFICATE
from tests.hosts.machines import Done, Host, power_on, reboot, wait_for
from tests.screens.commands import command_in

PATIENCE_SECONDS = 90  # a typed command that takes longer hangs
CONFIG = "/etc/dqshell/config.toml"
_ADDRESS = r"\d+\.\d+\.\d+\.\d+:\d+"

type Said = dict[Host, str]


def line_in(text: str, containing: str) -> str:
    """The first line of this text that contains these words."""
    lines = [line for line in text.splitlines() if containing in line]
    assert lines, f"{containing!r} was not printed:\n{text}"
    return lines[0]


def hint_about(address: str, text: str) -> str:
    """The hint below the problem of this node, with its commands; "" if there is none."""
    found = re.search(rf"^problem: .*{re.escape(address)} .*\n(hint: .*(?:\n(?:  |Remove ).*)*)", text, re.MULTILINE)
    return found[1] if found else ""


def to_start(text: str) -> str:
    """The addresses in the first advice to start nodes. For a plain program, that advice has no command."""
    others = rf"[Ss]tart ({_ADDRESS}(?: and {_ADDRESS})*)"
    own = rf"this machine, ({_ADDRESS}).* Start it"
    found = re.search(f"{others}|{own}", " ".join(text.split()))
    assert found, f"no node is to be started:\n{text}"
    return found[1] or found[2]


def only_if(containing: str, text: str) -> str:
    """The text if it contains these words; otherwise ""."""
    return text if containing in text else ""


class Operator:
    """Beyond what is printed, it knows only where the files are, and how to start the shop and to add a member.

    The shop is `prod` in the configuration of each host, with the hosts `servers`, or all.
    """

    def __init__(self, app: Application, servers: list[Host] | None = None) -> None:
        self.app = app
        self.directories = {host: app.directory(host) for host in app.hosts}  # they stay when an address changes
        self.cluster = app.name if isinstance(app, Incus) else "prod"
        self.contact: Host | None = None  # through which new nodes are to join after a recovery
        self._servers = ",".join(map(app.address, servers or app.hosts))
        for host in app.hosts:
            self._configure(host)
        app.check()

    def _configure(self, host: Host) -> None:
        if isinstance(self.app, Shop):
            host.write(CONFIG, f'[clusters.prod]\nservers = "{self._servers}"\ndatabase = "{self.app.database}"\n')

    # Reading

    def health(self, host: Host) -> str:
        files = f" --directory {self.directories[host]}" if isinstance(self.app, Shop) else ""
        command = f"sudo {pages.line('recovery', 'dqshell health')} -C {self.cluster}{files}"
        return self.type(host, command, code=None).text

    def health_everywhere(self, saying: str = "", on: Host | None = None) -> Said:
        """On each host that is on. The nodes need some seconds to notice an outage, so this is repeated until the
        host `on`, or each, says these words."""

        def once_it_is_said(host: Host) -> str:
            return wait_for(lambda: only_if(saying, self.health(host)), f"{saying!r} on {host}")

        hosts = [host for host in self.app.hosts if host.is_on]
        said = {host: once_it_is_said(host) for host in hosts if on in (None, host)}
        return {host: said.get(host) or self.health(host) for host in hosts}

    def hosts_in(self, text: str) -> list[Host]:
        named = re.findall(_ADDRESS, text)
        return [host for host in self.app.hosts if self.app.address(host) in named]

    # Typing

    def type(self, host: Host, command: str, code: int | None = 0) -> Done:
        return host.run(command, code=code, seconds=PATIENCE_SECONDS)

    def agree(self, host: Host, command: str, code: int | None = 0) -> Done:
        """Type a command that may ask before it changes something, and say yes."""
        return self.type(host, command if "--yes" in command else f"{command} --yes", code)

    def stop(self, *hosts: Host, told: str = "") -> None:
        """With the command of the manual. If the advice is given as `told`, it must have that of an application."""
        names = {"incus.socket incus": self.app.units, "incus": self.app.service}
        command = pages.line("../reference/applications", "sh -c 'timeout", names)
        if told and isinstance(self.app, Incus):
            assert command in told, told
        for host in hosts:
            self.type(host, command)

    def start(self, *hosts: Host, told: str = "") -> None:
        """With the command in the advice `told`, or else with that of the manual."""
        command = pages.line("../reference/applications", "restart incus --no-block", {"incus": self.app.service})
        if told and isinstance(self.app, Incus):
            command = command_in(told, "systemctl restart")
        for host in hosts:
            if self.directories[host] != self.app.directory(host):  # the shop names the directory after its address
                self.type(host, f"sudo ln -s {self.directories[host]} {self.app.directory(host)}")
                self.app.configure(host)
            self.type(host, command)

    def restart(self, host: Host, told: str) -> None:
        assert "restart" in told.lower(), told
        if isinstance(self.app, Incus):
            self.type(host, command_in(told, "systemctl restart"))
        else:
            self.stop(host)
            self.start(host)

    def make_room(self, host: Host, told: str) -> None:
        advice = line_in(told, "Make room")
        self.type(host, f"sudo rm {BALLAST}")
        self.restart(host, advice)
        assert "run this check again" in advice, advice

        def is_back() -> bool:
            if self.app.write(host):
                return True
            if "Start it" in (said := self.health(host)):
                self.start(host, told=line_in(said, "Start it"))
            return False

        wait_for(is_back, f"the node of {host}", seconds=300)

    def put_certificate_back(self, host: Host, told: str) -> None:
        advice = line_in(told, "Put the listed certificate")
        self.type(host, f"sudo mv {OLD_CERTIFICATE}/server.{{crt,key}} /var/lib/{self.app.service}")
        self.restart(host, advice)

    def remove(self, lost: Host, said: Said) -> None:
        """Remove a member that is gone for good. All hosts must advise that, and it is typed on the first."""
        [command] = {command_in(hint_about(self.app.address(lost), text), "remove") for text in said.values()}

        def is_removed() -> bool:
            done = self.agree(next(iter(said)), command, code=None)
            assert done.code == 0 or "Server isn't ready yet" in done.text, done.text  # Incus, just after its start
            return done.code == 0

        wait_for(is_removed, "the removal")

    def replace(self, *hosts: Host) -> None:
        """Install these hosts anew, and let them join."""
        self.app.hosts = [host for host in self.app.hosts if host not in hosts]
        for host in hosts:
            host.reinstall()
        power_on(*hosts)
        for host in hosts:
            self._configure(host)
            self.app.join(host, self.contact or self.app.leader())
            self.app.hosts.append(host)
            self.directories[host] = self.app.directory(host)

    # A recovery

    def recover(self, said: Said, new_addresses: dict[str, str] | None = None) -> None:
        """Follow the advice to recover, which must be the same on all hosts, and then the steps that it prints."""
        [advice] = {re.search(r"stop 10\.[^`]*`[^`]* recover [^`]*`[^`\n]*", text)[0] for text in said.values()}
        before, command, after = advice.split("`")
        prose = before + after
        for old, new in (new_addresses or {}).items():
            prose = prose.replace(old, new)
            command = re.sub(rf"{old}=NEW_ADDRESS\d", f"{old}={new}", command)
        self.app.hosts = [
            host for host in self.app.hosts if "must come back without this node" not in said.get(host, "")
        ]
        stopped = self.hosts_in(prose.partition(", and ")[0])
        for host in stopped:
            self.stop(host, told=said[host])
        [here] = stopped if "on its machine" in prose else self.hosts_in(re.search(r"machine of \S+", prose)[0])
        if copies := re.search("Copy (the data|the folder around).* of (.*) to that machine as (.*), and run", prose):
            for host, name in zip(self.hosts_in(copies[2]), re.findall(r"DIR\d", copies[3]), strict=True):
                is_the_data = copies[1] == "the data"
                copy(host, self.directories[host] + ("" if is_the_data else "/.."), here, name)
                command = command.replace(name, name if is_the_data else f"{name}/global")
        command = re.sub("DATA_DIR|DIR1", self.directories[here], command)
        for step in re.findall(r"^\d+\. (.*)", self.agree(here, command).out, re.MULTILINE):
            self._follow(step, here)

    def _follow(self, step: str, here: Host) -> None:
        hosts = self.hosts_in(step.rpartition(" of ")[2] if step.startswith("Copy /") else step)
        if found := re.match(r"Copy (\S+) back to the machine", step):
            [host] = hosts
            self.type(host, f"sudo mv {self.directories[host]} old")
            copy(here, found[1], host, self.directories[host])
        elif found := re.match(r"Copy (\S+/cluster.yaml) into", step):
            for host in hosts:
                self.type(here, f"sudo cat {found[1]} | ssh {host.ip} sudo tee {self.directories[host]}/cluster.yaml")
        elif found := re.match("Write '(.*)' into info.yaml", step):
            self.type(hosts[0], f"sudo sed -i 's/^Address:.*/{found[1]}/' {self.directories[hosts[0]]}/info.yaml")
        elif step.startswith("Start "):
            self.start(*hosts, told=step if "sudo" in step else "")
        elif step.startswith(("Run", "Remove the lost member", "To remove the lost", "Optional: to see")):
            self.type(here, command_in(step))
        elif found := re.match("Add (.*) to the servers of the cluster prod", step):
            self._servers = ",".join([self._servers, *re.findall(_ADDRESS, found[1])])
            for host in self.app.hosts:
                self._configure(host)
        elif step.startswith("Add new nodes"):
            [self.contact] = hosts or [here]
        else:  # `replace` does it
            assert "must never start with the old data" in step, step
            assert not self.hosts_in(step.partition("must never start")[0]), step

    # The result

    def check(self) -> None:
        """The hosts are one cluster with all writes, and `health` says on each that it is green."""
        self.app.check()
        self.app.wait_for_voters(3 if len(self.app.hosts) >= 3 else 1)
        members = set(map(self.app.address, self.app.hosts))
        wait_for(lambda: set(self.app.roles()) == members, f"the members {members}")
        self.health_everywhere("green: ")

    def check_with_reboots(self) -> None:
        """The same, also after each host has rebooted."""
        self.check()
        for host in self.app.hosts:
            reboot(host)
            self.app.check(host)
        self.app.check()
        assert set(wait_for(self.app.roles, "the members")) == set(map(self.app.address, self.app.hosts))


def copy(source: Host, directory: str, target: Host, to: str) -> None:
    source.run(f"sudo tar -C {directory} -cz . | ssh {target.ip} 'sudo mkdir {to} && sudo tar -C {to} -xz'")
