"""Clusters of other programs that lost their majority."""

import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from tests.addresses import NOBODY
from tests.cli.program import within
from tests.peers.conftest import GoNode, Member, demand_lxd, form_lxd_cluster, lxd_daemon, lxd_preseed
from tests.sandbox.conftest import eventually

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]


class GoNodes:
    """Nodes of go-dqlite's app that can be killed and started."""

    def __init__(self, node: GoNode, home: Path, port: int) -> None:
        self.node = node
        self.home = home
        self.port = port
        self.running: dict[int, subprocess.Popen[bytes]] = {}

    def address(self, number: int) -> str:
        return f"127.0.0.1:{self.port + number}"

    def directory(self, number: int) -> Path:
        return self.home / f"node{number}"

    def start(self, number: int, *join: int, address: str = "") -> None:
        known = [self.address(one) for one in join]
        self.running[number] = self.node.start(self.directory(number), address or self.address(number), known)

    def kill_all(self) -> None:
        for process in self.running.values():
            process.kill()
        for process in self.running.values():
            process.wait()
        self.running.clear()

    def run(self, number: int, *words: str) -> str:
        """What dqshell says of the cluster, asked through this node."""
        way = ["-s", self.address(number), "-c", self.node.pair.cert, "-k", self.node.pair.key]
        done = within(*way, *words)
        assert done.code == 0, done
        return done.stdout

    def roles(self, number: int) -> dict[str, str]:
        nodes = json.loads(self.run(number, "nodes", "-f", "json"))
        return {node["address"]: node["role"] for node in nodes if node["role"]}


@pytest.fixture
def go_nodes(go_node: GoNode, tmp_path: Path, free_port: int) -> Iterator[GoNodes]:
    nodes = GoNodes(go_node, tmp_path, free_port)
    with ExitStack() as stack:
        stack.callback(nodes.kill_all)
        yield nodes


def listed(directory: Path) -> list[str]:
    return [node["Address"] for node in yaml.safe_load((directory / "cluster.yaml").read_text())]


@pytest.mark.parametrize(("count", "left"), [(3, [2]), (5, [1, 4])])
def test_programs_with_go_dqlite_go_on(go_nodes: GoNodes, count: int, left: list[int]) -> None:
    for number in range(count):
        go_nodes.start(number, *range(number)[:1])
    go_nodes.run(0, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)")
    go_nodes.kill_all()
    for number in set(range(count)) - set(left):
        shutil.rmtree(go_nodes.directory(number))
    infos = {number: (go_nodes.directory(number) / "info.yaml").read_bytes() for number in left}

    keep = ",".join(go_nodes.address(number) for number in left)
    done = within("recover", *(str(go_nodes.directory(number)) for number in left), "--keep", keep, "--yes")
    assert done.code == 0, done
    first = next(number for number in left if f". Start {go_nodes.address(number)}." in done.stdout)
    assert set(listed(go_nodes.directory(first))) == set(keep.split(","))
    assert infos == {number: (go_nodes.directory(number) / "info.yaml").read_bytes() for number in left}

    for number in sorted(left, key=lambda one: one != first):
        go_nodes.start(number)
    assert go_nodes.run(first, "demo", "SELECT a FROM t") == "1\n2\n"
    assert set(go_nodes.roles(first)) == set(keep.split(","))

    for number in sorted(set(range(count)) - set(left))[: 3 - len(left)]:
        go_nodes.start(number, first)
    assert eventually(lambda: list(go_nodes.roles(first).values()) == ["voter"] * 3)
    assert go_nodes.run(first, "demo", "INSERT INTO t VALUES (3); SELECT count(*) FROM t") == "3\n"


def test_all_nodes_of_a_program_with_go_dqlite_move(go_nodes: GoNodes) -> None:
    """By the steps that are printed: go-dqlite's own files have the addresses, too."""
    for number in range(3):
        go_nodes.start(number, *range(number)[:1])
    go_nodes.run(0, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)")
    go_nodes.kill_all()
    moved = {number: go_nodes.address(number + 5) for number in range(3)}
    moves = [word for number, new in moved.items() for word in ("--move", f"{go_nodes.address(number)}={new}")]
    keep = ",".join(go_nodes.address(number) for number in moved)
    done = within("recover", *(str(go_nodes.directory(number)) for number in moved), "--keep", keep, *moves, "--yes")
    assert done.code == 0, done

    first = next(number for number, new in moved.items() if f". Start {new}." in done.stdout)
    source = re.search(r"Copy (\S+/cluster.yaml) into ", done.stdout)
    assert source
    for number, new in moved.items():
        if number != first:
            shutil.copy(source[1], go_nodes.directory(number))
            info = go_nodes.directory(number) / "info.yaml"
            assert f"Write 'Address: {new}' into info.yaml" in done.stdout
            info.write_text(info.read_text().replace(go_nodes.address(number), new))
    for number in sorted(moved, key=lambda one: one != first):
        go_nodes.start(number, address=moved[number])
    assert set(go_nodes.roles(first + 5)) == set(moved.values())
    assert go_nodes.run(first + 5, "demo", "SELECT a FROM t") == "1\n2\n"


class LxdMembers:
    """Members of an LXD cluster that can be killed and started."""

    def __init__(self, home: Path, port: int) -> None:
        self.home = home
        self.port = port
        self.running: dict[int, Member] = {}

    def start(self, number: int, waits: bool = True) -> Member:
        member = Member(self.home / f"m{number}", f"127.0.0.{20 + number}:{self.port}", lxd_daemon(self.home, number))
        self.running[number] = member
        if waits:
            member.run("lxd", "waitready", "--timeout", "50")
        return member

    def start_together(self, numbers: list[int]) -> None:
        """Start these members again, and do what their unit's Restart=on-failure does until all are ready.

        LXD 6 can exit while it opens its database after a cold start, probably because a second election interrupts it.
        Without dqshell, it did so in 8 of 58 starts of two members of three.
        """
        for number in numbers:
            self.start(number, waits=False)
        deadline = time.monotonic() + 50
        while waiting := [number for number in numbers if not is_ready(self.running[number])]:
            for number in waiting:
                has_ended = self.running[number].process.poll() is not None
                log = (self.home / f"m{number}.out").read_text(errors="replace")
                assert time.monotonic() < deadline, log
                if has_ended:
                    assert "Failed initializing global database" in log, log
                    self.start(number, waits=False)

    def form(self, size: int) -> Member:
        """Start so many members, and make one cluster of them. Returns the first."""
        return form_lxd_cluster([self.start(number, waits=False) for number in range(1, size + 1)])

    def join(self, number: int, first: Member) -> None:
        member = self.start(number)
        member.run("lxd", "init", "--preseed", input=lxd_preseed(number, member, first))

    def kill_all(self) -> None:
        for member in self.running.values():
            member.process.kill()
        for member in self.running.values():
            member.process.wait()


def is_ready(member: Member) -> bool:
    words = ["env", f"LXD_DIR={member.home}", "lxd", "waitready", "--timeout", "1"]
    return subprocess.run(words, capture_output=True, check=False).returncode == 0


def lxc(member: Member, *words: str, input: str = "") -> None:
    """What fails here is dqshell's fault, and not the machine's."""
    env = {**os.environ, "LXD_DIR": str(member.home), "HOME": str(member.home.parent)}
    done = subprocess.run(
        ["lxc", *words], input=input, env=env, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stderr


def test_one_of_three_members_of_lxd_goes_on(tmp_path: Path, free_port: int) -> None:
    demand_lxd()
    members = LxdMembers(tmp_path, free_port)
    try:
        first = members.form(3)
        first.lxc("profile", "create", "kept")
        members.kill_all()
        left = members.running[3]
        done = within("recover", str(left.home / "database" / "global"), "--keep", left.address, "--yes")
        assert done.code == 0, done

        members.running.clear()
        left = members.start(3)
        lxc(left, "profile", "show", "kept")
        commands = re.findall(r": lxc (cluster remove .*)", done.stdout)
        assert [command.split()[-1] for command in commands] == ["m1", "m2"]
        for command in commands:
            lxc(left, *command.split())
        members.join(4, left)
        way = [*left.pair, "--pin", str(left.home / "cluster.crt"), "--transport", "lxd", "-s", left.address]
        names = within(*way, "db.bin", "SELECT name FROM nodes ORDER BY id").stdout.split()
        assert names == ["m3", "m4"]
    finally:
        members.kill_all()


def last_entry(member: Member) -> int:
    """The last entry that a running member has on disk."""
    [found] = json.loads(within("inspect", "-f", "json", str(member.home / "database" / "global")).stdout)
    return int(found["last_index"])


def test_a_stand_by_of_lxd_goes_on(tmp_path: Path, free_port: int) -> None:
    """LXD's own list of members has its role, too, and has to agree."""
    demand_lxd()
    members = LxdMembers(tmp_path, free_port)
    try:
        first = members.form(4)
        first.lxc("profile", "create", "kept")
        everyone = dict(members.running)
        newest = last_entry(first)
        assert eventually(lambda: min(map(last_entry, everyone.values())) >= newest), "the others get it a little later"
        members.kill_all()
        # On a busy machine, LXD may have given the vote to the last member instead of an earlier one.
        directories = {number: str(member.home / "database" / "global") for number, member in everyone.items()}
        [stand_by] = [one for one in everyone if ", stand-by; stopped" in within("inspect", directories[one]).stdout]
        left, directory = everyone[stand_by], directories[stand_by]
        done = within("recover", directory, "--keep", left.address, "--yes")
        assert done.code == 0, done

        members.running.clear()
        left = members.start(stand_by)
        lxc(left, "profile", "show", "kept")
        for command in re.findall(r": lxc (cluster remove .*)", done.stdout):
            lxc(left, *command.split())
        lxc(left, "cluster", "list")
        members.join(5, left)
        lxc(left, "cluster", "remove", "--force", "--yes", "m5")
    finally:
        members.kill_all()


def test_an_address_in_lxds_database_is_mended_while_all_members_are_stopped(tmp_path: Path, free_port: int) -> None:
    demand_lxd()
    members = LxdMembers(tmp_path, free_port)

    def nodes(member: Member, sql: str) -> str:
        way = [*member.pair, "--pin", str(member.home / "cluster.crt"), "--transport", "lxd", "-s", member.address]
        done = within(*way, "db.bin", sql)
        assert done.code == 0, done
        return done.stdout

    try:
        first = members.form(3)
        right = nodes(first, "SELECT name, address FROM nodes ORDER BY id")
        nodes(first, f"UPDATE nodes SET address = '{NOBODY}' WHERE name = 'm3'")
        members.kill_all()

        newest = max(members.running, key=lambda number: last_entry(members.running[number]))
        directory = str(members.running[newest].home / "database" / "global")
        mend = f"UPDATE nodes SET address = '{members.running[3].address}' WHERE name = 'm3'"
        done = within("--directory", directory, "--yes", "db.bin", mend)
        assert done.code == 0, done
        assert f"update nodes 3: address '{NOBODY}' -> " in done.stderr

        order = sorted(members.running, key=lambda number: number != newest)
        members.start_together(order[:2])
        members.start_together(order[2:])
        for member in members.running.values():
            assert nodes(member, "SELECT name, address FROM nodes ORDER BY id") == right
    finally:
        members.kill_all()
