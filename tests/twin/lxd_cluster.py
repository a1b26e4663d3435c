"""A real cluster of LXD or Incus, which is driven and judged through its own API."""

import http.client
import json
import os
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from tests.aftermath.check import Damage, place_in_memory
from tests.conftest import reserved_ports
from tests.peers.conftest import demand_lxd, start_process

_PATIENCE = 120.0  # seconds for each step
# LXD 6 can end with this if the voters start much later than it does, as they may on a busy machine.
_FOUND_NO_LEADER = "Failed initializing global database: context deadline exceeded"
_EMPTY_INSTANCE = {
    "source": {"type": "none"},
    "config": {"security.privileged": "true"},
    "devices": {"root": {"type": "disk", "path": "/", "pool": "pool"}},
}


@dataclass(frozen=True)
class Application:
    name: str  # as after dqshell -C
    daemon: str
    client: str
    init: tuple[str, ...]
    variable: str  # names a member's directory


LXD = Application("lxd", "lxd", "lxc", ("lxd", "init"), "LXD_DIR")
INCUS = Application("incus", "incusd", "incus", ("incus", "admin", "init"), "INCUS_DIR")


class Member:
    def __init__(self, application: Application, home: Path, address: str) -> None:
        self.application = application
        self.home = home
        self.name = home.name
        self.address = address
        self.variables = {application.variable: str(home)}
        home.mkdir()
        self.start()

    def start(self) -> None:
        # What it mounts goes away with it.
        words = ["unshare", "--mount", self.application.daemon]
        self.process = start_process(words, self.home.with_suffix(".log"), **self.variables)

    def stop(self) -> None:
        self.process.terminate()
        wait_for(lambda: self.process.poll() is not None, f"{self.name} does not shut down")

    def wait_until_ready(self) -> None:
        wait_for(self._is_ready, f"{self.name} does not start")

    def _is_ready(self) -> bool:
        if self.process.poll() is not None:
            log = self.home.with_suffix(".log").read_text(errors="replace")
            if _FOUND_NO_LEADER not in log:
                errors = [line for line in log.splitlines() if "error" in line.lower()]
                raise Damage(f"it has ended: {' '.join(errors[-2:])}")
            self.start()  # as systemd does
        self.ask("GET", "/internal/ready")
        return True

    def ask(self, method: str, path: str, body: object = None) -> Any:
        """Make a request of the API. Raises Damage."""
        try:
            with closing(http.client.HTTPConnection("localhost")) as connection:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.settimeout(60)
                connection.sock.connect(str(self.home / "unix.socket"))
                connection.request(
                    method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"}
                )
                answer = json.load(connection.getresponse())
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise Damage(f"{self.name} does not answer {method} {path}: {error}") from error
        if answer["type"] == "error":
            raise Damage(f"{self.name} refuses {method} {path}: {answer['error']}")
        return answer["metadata"]

    def names_of(self, collection: str) -> set[str]:
        """The names of all "profiles" or "instances". Some releases add the project to their URLs."""
        return {url.partition("?")[0].rpartition("/")[2] for url in self.ask("GET", f"/1.0/{collection}")}

    def sql(self, query: str) -> Any:
        answer = self.ask("POST", "/internal/sql", {"database": "global", "query": query})
        return answer["Results"][0]["rows"]

    def client(self, line: str) -> str:
        return self.run(self.application.client, *line.split())

    def run(self, *words: str, input: str = "") -> str:
        env = {**os.environ, **self.variables, "HOME": str(self.home.parent)}
        limited = ["timeout", str(_PATIENCE), *words]
        done = subprocess.run(limited, input=input, env=env, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Damage(f"'{' '.join(words)}' fails on {self.name}: {done.stderr.strip()}")
        return done.stdout

    def snapshots(self) -> set[Path]:
        return set(self.home.glob("database/global/snapshot-*.meta"))


class Cluster:
    def __init__(self, members: list[Member]) -> None:
        self.members = members
        self.first = members[0]
        self._confirmed: set[str] = set()

    def form(self, offline_after: int) -> None:
        first = self.first
        for member in self.members:
            member.wait_until_ready()
        first.client(f"config set core.https_address={first.address}")
        first.client(f"cluster enable {first.name}")
        first.client(f"config set cluster.offline_threshold={offline_after}")
        for member in self.members[1:]:
            token = first.client(f"cluster add -q {member.name}").split()[-1]
            preseed = {"cluster": {"enabled": True, "server_address": member.address, "cluster_token": token}}
            member.run(*member.application.init, "--preseed", input=json.dumps(preseed))
        for member in self.members:
            first.client(f"storage create pool dir --target {member.name}")
        first.client("storage create pool dir")
        self.wait_until_settled()

    def _listed(self) -> dict[Member, Any]:
        listed = {one["server_name"]: one for one in self.first.ask("GET", "/1.0/cluster/members?recursion=1")}
        return {member: listed[member.name] for member in self.members}

    def with_role(self, *roles: str) -> list[Member]:
        """The members that have one of these roles."""
        return [member for member, listed in self._listed().items() if set(roles) & set(listed["roles"])]

    def voters(self) -> list[Member]:
        """LXD 6 has renamed the role, and does not list it for the leader."""
        return self.with_role("database", "database-voter", "database-leader")

    def offline(self) -> list[str]:
        return [member.name for member, listed in self._listed().items() if listed["status"] != "Online"]

    def wait_for_heartbeats(self) -> None:
        """Wait for a new one of each member. By an old one, it may be online now, and offline a moment later."""
        heard = f"SELECT count(*) FROM nodes WHERE unixepoch(heartbeat) > {int(time.time())}"
        wait_for(lambda: self.first.sql(heard) == [[len(self.members)]], "a member answers no heartbeat")

    def wait_until_settled(self) -> None:
        wait_for(lambda: not self.offline(), "members stay offline")
        voters = 3 if len(self.members) > 2 else 1
        wait_for(lambda: len(self.voters()) >= voters, "a voter is missing")

    def keep_writing(self, ended: threading.Event) -> None:
        """Create profiles, through each member in turn."""
        for number in count():
            with suppress(Damage):
                self.members[number % len(self.members)].ask("POST", "/1.0/profiles", {"name": f"p{number}"})
                self._confirmed.add(f"p{number}")
            if ended.wait(0.5):
                return

    def check_service(self, instance: str) -> None:
        """Raise Damage unless all members are online, an instance can be placed, and no profile is lost."""
        if offline := self.offline():
            raise Damage(f"{instance}: these members are offline: {', '.join(offline)}")
        # Not with `lxc init`: just after a start, that can miss the end of the operation, and hang.
        operation = self.first.ask("POST", "/1.0/instances", {"name": instance, **_EMPTY_INSTANCE})
        try:
            if problem := self.first.ask("GET", f"/1.0/operations/{operation['id']}/wait")["err"]:
                raise Damage(f"no instance is made: {problem}")
        except Damage as error:
            if "Operation not found" not in str(error):  # a member that has just started clears its operations
                raise
        wait_for(lambda: instance in self.first.names_of("instances"), "no instance is made")
        confirmed = set(self._confirmed)  # the writer may still be at work
        if lost := confirmed - self.first.names_of("profiles"):
            raise Damage(f"{len(lost)} of {len(confirmed)} confirmed profiles are lost")

    def check_aftermath(self) -> None:
        """Raise Damage unless the cluster works after a snapshot on each voter and a restart of all members."""
        before = {member: member.snapshots() for member in self.voters()}
        [leader] = self.with_role("database-leader")

        def write() -> bool:
            leader.sql(";".join(["UPDATE profiles SET description = hex(randomblob(8)) WHERE id = 1"] * 200))
            return all(member.snapshots() - old for member, old in before.items())

        wait_for(write, "a voter takes no snapshot")
        for member in self.members:
            if member.process.poll() is not None:
                raise Damage(f"{member.name} has ended")
        _kill(self.members)  # in an orderly shutdown, the last ones would wait for a quorum
        for member in self.members:
            member.start()
        for member in self.members:
            member.wait_until_ready()
        self.wait_for_heartbeats()
        self.wait_until_settled()
        if (found := self.first.sql("SELECT * FROM pragma_integrity_check")) != [["ok"]]:
            raise Damage(f"SQLite finds faults: {found}")
        self.check_service("after-restart")


@contextmanager
def running(application: Application, size: int, offline_after: int) -> Iterator[Cluster]:
    """A cluster that calls a member offline after so many seconds without a heartbeat. Skips the test if it cannot."""
    demand_lxd()
    if not shutil.which(application.daemon):
        pytest.skip(f"{application.daemon} is not on PATH")
    with TemporaryDirectory(prefix="dqshell-twin-", dir=place_in_memory()) as top, reserved_ports() as port:
        members = [Member(application, Path(top, f"m{n}"), f"127.0.0.{20 + n}:{port}") for n in range(1, size + 1)]
        try:
            cluster = Cluster(members)
            try:
                cluster.form(offline_after)
            except Damage as error:
                pytest.skip(f"this machine cannot do it: {error}")
            yield cluster
        finally:
            _kill(members)


def _kill(members: list[Member]) -> None:
    for member in members:
        member.process.kill()
    for member in members:
        member.process.wait()


def wait_for(condition: Callable[[], object], problem: str) -> None:
    """Wait until a condition holds, through errors of the API. Raises Damage."""
    deadline = time.monotonic() + _PATIENCE
    cause = ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except Damage as error:
            cause = f" ({error})"
        time.sleep(0.25)
    raise Damage(problem + cause)
