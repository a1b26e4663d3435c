"""The applications on the test hosts. They are the referees, so nothing here uses dqshell."""

import json
import secrets
from abc import ABC, abstractmethod
from itertools import count

from tests.hosts.machines import Host, wait_for


def _large_value() -> str:
    """Each differs on all pages, because SQLite does not write a page that stays the same."""
    return secrets.token_hex(450_000)


class Application(ABC):
    """A cluster on these hosts. `acknowledged` has the names of all objects that it has said were stored."""

    units: str  # what systemctl must stop and start
    port: int

    def __init__(self, hosts: list[Host]) -> None:
        self.hosts = list(hosts)
        self.acknowledged: list[str] = []
        self._numbers = count(1)
        first, *others = hosts
        self.found(first)
        for host in others:
            self.join(host, first)
        self.wait_for_voters(3 if len(hosts) >= 3 else 1)

    @property
    def service(self) -> str:
        """The unit with its node."""
        return self.units.split()[-1]

    def address(self, host: Host) -> str:
        return f"{host.ip}:{self.port}"

    def write(self, host: Host) -> bool:
        """Ask the member on this host to store a new object. Returns whether it was acknowledged."""
        name = f"item{next(self._numbers)}"
        is_stored = self._store(host, name)
        if is_stored:
            self.acknowledged.append(name)
        return is_stored

    def continue_from(self, lost: Application) -> None:
        """Expect the objects of a lost cluster, and write none of their names again."""
        self.acknowledged, self._numbers = lost.acknowledged, lost._numbers

    def check(self, *hosts: Host) -> None:
        """These hosts, or all, are one cluster: each accepts a write, and then has all that was ever acknowledged."""
        for host in hosts or self.hosts:
            wait_for(lambda host=host: self.write(host), f"a write on {host}")
        for host in hosts or self.hosts:
            stored = wait_for(lambda host=host: self.stored(host), f"a read on {host}")
            missing = [name for name in self.acknowledged if name not in stored]
            assert not missing, f"{host} lacks {missing}"

    def wait_for_voters(self, number: int) -> None:
        wait_for(lambda: list(self.roles().values()).count("voter") == number, f"{number} voters")

    def leader(self) -> Host:
        address = wait_for(self._leader, "a leader")
        return next(host for host in self.hosts if self.address(host) == address)

    def _ask_any(self, script: str) -> str:
        for host in self.hosts:
            done = host.as_root(f"timeout 10 {script}", code=None)
            if done.code == 0:
                return done.out
        return ""

    @abstractmethod
    def found(self, host: Host) -> None: ...

    @abstractmethod
    def join(self, host: Host, member: Host) -> None: ...

    @abstractmethod
    def directory(self, host: Host) -> str:
        """The data directory of its node."""

    @abstractmethod
    def roles(self) -> dict[str, str]:
        """The role of each address: voter, stand-by or spare. Empty if there is no leader."""

    @abstractmethod
    def stored(self, host: Host) -> list[str]:
        """The objects that the member on this host shows. Empty if it fails."""

    @abstractmethod
    def write_megabyte(self, host: Host) -> bool:
        """Replace a large object, which `check` ignores. Returns whether the cluster still accepts writes."""

    @abstractmethod
    def _store(self, host: Host, name: str) -> bool: ...

    @abstractmethod
    def _leader(self) -> str: ...


SHOP_UNIT = """\
[Unit]
After=network.target

[Service]
User=shop
StateDirectory=shop
StateDirectoryMode=0700
ExecStart=dqlite-demo --dir /var/lib/shop --api localhost:8001 --db {address} {join}
Restart=on-failure
RestartSec=3

[Install]
WantedBy=multi-user.target
"""


class Shop(Application):
    """The demo of go-dqlite, as a service with a user of its own. dqshell knows nothing of it."""

    units = "shop"
    port = 9001
    database = "demo"

    @property
    def servers(self) -> str:
        return ",".join(map(self.address, self.hosts))

    def configure(self, host: Host, member: Host | None = None) -> None:
        join = f"--join {self.address(member)}" if member else ""
        host.write("/etc/systemd/system/shop.service", SHOP_UNIT.format(address=self.address(host), join=join))
        host.as_root("systemctl enable shop")

    def found(self, host: Host) -> None:
        self.join(host, None)

    def join(self, host: Host, member: Host | None) -> None:
        self.configure(host, member)
        host.as_root("systemctl start shop")
        wait_for(lambda: self.write(host), f"the shop on {host}")

    def directory(self, host: Host) -> str:
        return f"/var/lib/shop/{self.address(host)}"

    def roles(self) -> dict[str, str]:
        return dict(line.split("|")[1:] for line in self._stock_shell(".cluster").splitlines())

    def stored(self, host: Host) -> list[str]:
        urls = " ".join(f"localhost:8001/{name}" for name in self.acknowledged)
        done = host.as_root(f"curl --silent --fail-early --max-time 10 --write-out '\\n' {urls}", code=None)
        answers = [line for line in done.out.splitlines() if line and "no rows" not in line]
        return [] if done.code or not set(answers) <= set(self.acknowledged) else answers

    def write_megabyte(self, host: Host) -> bool:
        put = "curl --silent --max-time 10 -X PUT --data-binary @- localhost:8001/large"
        return host.as_root(put, code=None, stdin=_large_value()).out == "done"

    def _store(self, host: Host, name: str) -> bool:
        done = host.as_root(f"curl --silent --max-time 10 -X PUT -d {name} localhost:8001/{name}", code=None)
        return done.out == "done"

    def _leader(self) -> str:
        return self._stock_shell(".leader").strip()

    def _stock_shell(self, command: str) -> str:
        return self._ask_any(f"dqlite -s {self.servers} {self.database} {command}")


class Incus(Application):
    name = "incus"
    client = "incus"
    admin = "incus admin"
    units = "incus.socket incus"
    port = 8443

    def found(self, host: Host) -> None:
        self._enable(host)
        host.as_root(f"{self.client} config set core.https_address {self.address(host)}")
        host.as_root(f"{self.client} cluster enable {host.name}")

    def join(self, host: Host, member: Host) -> None:
        self._enable(host)
        # After a recovery, it makes no token until the first heartbeat.
        status = f"{self.client} cluster show {member.name}"
        wait_for(lambda: "status: Online" in member.as_root(status, code=None).out, f"{member} to be online")
        token = member.as_root(f"{self.client} cluster add --quiet {host.name}").out.split()[-1]
        cluster = {"enabled": True, "server_address": self.address(host), "cluster_token": token}
        host.as_root(f"{self.admin} init --preseed", stdin=json.dumps({"cluster": cluster}))

    def directory(self, host: Host) -> str:
        return f"/var/lib/{self.name}/database/global"

    def members(self) -> list[dict]:
        return json.loads(self._ask_any(f"{self.client} cluster list --format json") or "[]")

    def wait_until_online(self) -> None:
        """Until it lists exactly its hosts, and all as online."""
        wanted = {host.name: "Online" for host in self.hosts}
        wait_for(lambda: {one["server_name"]: one["status"] for one in self.members()} == wanted, f"{wanted}")

    def roles(self) -> dict[str, str]:
        names = {"database": "voter", "database-standby": "stand-by"}
        return {
            one["url"].removeprefix("https://"): next((names[role] for role in one["roles"] if role in names), "spare")
            for one in self.members()
        }

    def stored(self, host: Host) -> list[str]:
        done = host.as_root(f"timeout 10 {self.client} query /1.0/profiles", code=None)
        return [] if done.code else [url.rpartition("/")[2] for url in json.loads(done.out)]

    def write_megabyte(self, host: Host) -> bool:
        # Through its API, this would also fail whenever a member cannot be notified.
        sql = f"UPDATE profiles SET description = '{_large_value()}' WHERE name = 'default'"
        done = host.as_root(f"timeout 10 {self.admin} sql global -", code=None, stdin=sql)
        # This command does not wait for the lock, which another member may hold for a moment.
        return done.code == 0 or "database is locked" in done.text

    def _store(self, host: Host, name: str) -> bool:
        return host.as_root(f"timeout 10 {self.client} profile create {name}", code=None).code == 0

    def _leader(self) -> str:
        urls = [one["url"] for one in self.members() if "database-leader" in one["roles"]]
        return urls[0].removeprefix("https://") if urls else ""

    def _enable(self, host: Host) -> None:
        host.as_root("systemctl enable --now incus.socket incus-startup")


class Lxd(Incus):
    name = "lxd"
    client = "lxc"
    admin = "lxd"
    units = "lxd.socket lxd"

    def _enable(self, host: Host) -> None:
        host.as_root("systemctl enable --now lxd.socket lxd-containers")
