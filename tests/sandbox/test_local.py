"""A cluster, its nodes' states, and what becomes of its data."""

import os
import shlex
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random

import pytest

from dqshell.driver.node.connection import Connection
from dqshell.errors.classes import SandboxError
from dqshell.sandbox import local, processes
from dqshell.sandbox.local import Sandbox
from tests.cli.program import dqshell
from tests.conftest import LATENCY_MS, UNHURRIED_MS, ClusterFactory, reserved_ports
from tests.driver.nodes import named_leader
from tests.limits import LIMIT
from tests.sandbox.conftest import eventually, leader_of, processes_about

ROOT = Path(__file__).parents[2]


def states(sandbox: Sandbox) -> list[str]:
    return [node.state for node in sandbox.status()]


def rows(address: str, database: str, sql: str) -> list[tuple[object, ...]]:
    with Connection.connect(address) as connection:
        connection.open(database)
        return [row for page in connection.query(sql) for row in page]


def execute(address: str, database: str, *statements: str) -> None:
    with Connection.connect(address) as connection:
        connection.open(database)
        for sql in statements:
            connection.exec(sql)


def test_three_voters_are_ready_as_soon_as_it_is_there(fresh_cluster: ClusterFactory) -> None:
    sandbox = fresh_cluster(latency_ms=UNHURRIED_MS)
    for address in sandbox.addresses:
        with Connection.connect(address) as connection:
            members = {server.address: server.role for server in connection.cluster()}
            assert members == dict.fromkeys(sandbox.addresses, 0)
            assert connection.leader().address in sandbox.addresses
            assert connection.describe().failure_domain == sandbox.addresses.index(address) + 1
    status = sandbox.status(LIMIT)
    assert [(node.number, node.address) for node in status] == list(enumerate(sandbox.addresses, 1))
    assert [(node.state, node.role) for node in status] == [("running", 0)] * 3
    assert [node.is_leader for node in status].count(True) == 1
    assert len({node.id for node in status}) == len({node.pid for node in status}) == 3


def test_a_paused_leader_is_replaced_and_learns_of_it(fresh_cluster: ClusterFactory) -> None:
    sandbox = fresh_cluster()
    old = leader_of(sandbox)
    sandbox.pause(old)
    assert states(sandbox)[old - 1] == "paused"
    assert not named_leader(sandbox.addresses[old - 1], 0.2)
    assert leader_of(sandbox) != old
    sandbox.resume(old)
    assert states(sandbox)[old - 1] == "running"
    address = sandbox.addresses[old - 1]
    assert eventually(lambda: named_leader(address) not in ("", address))


@pytest.mark.slow
def test_data_survives_stopping_all_nodes_and_starting_them(fresh_cluster: ClusterFactory) -> None:
    sandbox = fresh_cluster(latency_ms=UNHURRIED_MS)
    address = sandbox.addresses[leader_of(sandbox) - 1]
    execute(address, "db", "CREATE TABLE t (a)", "INSERT INTO t VALUES (42)")
    for number in (1, 2, 3):
        sandbox.stop(number)
    assert states(sandbox) == ["stopped"] * 3
    for number in (1, 2, 3):
        sandbox.start(number)
    address = sandbox.addresses[leader_of(sandbox) - 1]
    assert rows(address, "db", "SELECT a FROM t") == [(42,)]


def test_a_killed_node_has_its_data_when_it_starts_again(single: Sandbox) -> None:
    execute(single.addresses[0], "db", "CREATE TABLE t (a)", "INSERT INTO t VALUES (42)")
    for _ in range(3):
        single.kill(1)
        single.start(1)
    assert leader_of(single) == 1
    assert rows(single.addresses[0], "db", "SELECT a FROM t") == [(42,)]


def test_a_node_that_was_killed_while_it_shortened_its_log_starts_again(single: Sandbox) -> None:
    """libraft writes the shorter segment first, and then removes the whole one. It does not start with both."""
    execute(single.addresses[0], "db", "CREATE TABLE t (a)", "INSERT INTO t VALUES (42)")
    single.stop(1)
    whole = max(Path(single.nodes[0].home).glob("0*-0*"))
    first, last = whole.name.split("-")
    whole.with_name(f"{first}-{int(last) - 1:016}").write_bytes(whole.read_bytes()[:100])
    single.start(1)
    assert leader_of(single) == 1
    assert rows(single.addresses[0], "db", "SELECT a FROM t") == [(42,)]


def test_a_paused_node_can_be_stopped_and_killed(single: Sandbox) -> None:
    single.pause(1)
    single.stop(1)
    assert states(single) == ["stopped"]
    single.start(1)
    single.pause(1)
    single.kill(1)
    assert states(single) == ["killed"]


def test_what_cannot_be_done_to_a_node_is_refused(single: Sandbox) -> None:
    with pytest.raises(SandboxError, match="node 1 is not paused"):
        single.resume(1)
    with pytest.raises(SandboxError, match="node 1 is running already"):
        single.start(1)
    single.stop(1)
    for address in ("127.0.0.1:99999", "127.0.0.1:0", "10.0.0.1:9001", "9001"):
        with pytest.raises(SandboxError, match="has an address like"):
            single.start(1, address)
    single.start(1)
    single.pause(1)
    with pytest.raises(SandboxError, match="node 1 is paused") as refused:
        single.start(1)
    assert "resume 1" in refused.value.advice
    single.kill(1)
    for action in (single.kill, single.stop, single.pause, single.resume):
        with pytest.raises(SandboxError, match="node 1 is not running") as refused:
            action(1)
        assert "start 1" in refused.value.advice
    with pytest.raises(SandboxError, match="there is no node 2"):
        single.kill(2)


def test_down_leaves_no_process_and_no_directory(fresh_cluster: ClusterFactory) -> None:
    sandbox = fresh_cluster()
    sandbox.pause(1)
    sandbox.kill(2)
    pids = processes.find(sandbox.directory).values()
    assert processes_about(sandbox.directory)
    sandbox.down()
    assert not processes_about(sandbox.directory)
    assert [os.path.exists(f"/proc/{pid}") for pid in pids] == [False, False]  # not even as zombies
    assert not os.path.exists(sandbox.directory)
    sandbox.down()


def test_nodes_keep_nothing_open_that_their_maker_had_open(tmp_path: Path, fresh_cluster: ClusterFactory) -> None:
    with open(tmp_path / "lock", "w", encoding="utf-8") as lock:
        os.set_inheritable(lock.fileno(), True)
        sandbox = fresh_cluster(1)
    (node,) = sandbox.status()
    process = Path(f"/proc/{node.pid}")
    held = []
    for entry in (process / "fd").iterdir():
        with suppress(FileNotFoundError):  # closed meanwhile
            held.append(os.readlink(entry))
    assert os.readlink(process / "fd" / "1") == str(sandbox.nodes[0].log)
    assert os.readlink(process / "cwd") == sandbox.nodes[0].home
    assert str(tmp_path / "lock") not in held


def test_a_detached_sandbox_outlives_its_maker_and_is_found_again_with_its_launcher(
    tmp_path: Path, free_port: int, launcher: list[str]
) -> None:
    directory = tmp_path / "sandbox"
    options = "--dir", str(directory), "--nodes", "1", "--port", str(free_port)
    assert dqshell("sandbox", "up", *options, DQSHELL_TEST_LAUNCHER=shlex.join(["env", "A=b c", *launcher])).code == 0
    with Sandbox.open(directory) as sandbox:
        assert (sandbox.addresses, leader_of(sandbox)) == ([f"127.0.0.1:{free_port}"], 1)
        for _ in range(2):
            (node,) = sandbox.status()
            assert b"A=b c" in Path(f"/proc/{node.pid}/environ").read_bytes()
            sandbox.kill(1)
            sandbox.start(1)
        assert states(Sandbox.open(directory)) == ["running"]
    assert not directory.exists()
    with pytest.raises(SandboxError, match="there is no sandbox"):
        Sandbox.open(directory)


@pytest.mark.slow
def test_several_databases_outlive_many_changes(single: Sandbox) -> None:
    """A snapshot is due after 1024 changes by default. Taking one, libdqlite 1.18.1 mixes the pages of databases up."""
    databases = ("a", "b")
    (address,) = single.addresses
    random = Random(1)

    def check() -> None:
        for name in databases:
            assert rows(address, name, "PRAGMA integrity_check") == [("ok",)]

    with ExitStack() as stack:
        connections = [stack.enter_context(Connection.connect(address)) for _ in databases]
        for connection, name in zip(connections, databases, strict=True):
            connection.open(name)
            connection.exec("CREATE TABLE t (a)")
        for _ in range(1200):
            random.choice(connections).exec(f"INSERT INTO t VALUES (randomblob({random.randrange(20_000)}))")
    check()
    single.stop(1)
    single.start(1)
    assert leader_of(single) == 1
    check()


def test_without_a_port_the_first_free_ones_are_taken(
    tmp_path: Path, free_port: int, launcher: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local, "FIRST_PORT", free_port)
    with (
        Sandbox.create(tmp_path / "a", 1, latency_ms=LATENCY_MS, launcher=launcher) as first,
        Sandbox.create(tmp_path / "b", 2, latency_ms=LATENCY_MS, launcher=launcher) as second,
    ):
        assert first.addresses == [f"127.0.0.1:{free_port}"]
        assert second.addresses == [f"127.0.0.1:{free_port + 1}", f"127.0.0.1:{free_port + 2}"]


def test_sandboxes_that_start_at_once_share_the_ports_out(tmp_path: Path, free_port: int, launcher: list[str]) -> None:
    script = (
        "import sys; from dqshell.sandbox import local; "
        f"local.FIRST_PORT = {free_port}; "
        f"local.Sandbox.create(sys.argv[1], 2, latency_ms={LATENCY_MS}, launcher={launcher!r})"
    )
    directories = [tmp_path / name for name in "abc"]
    makers = [subprocess.Popen([sys.executable, "-c", script, str(directory)], cwd=ROOT) for directory in directories]
    codes = [maker.wait() for maker in makers]
    addresses = []
    with ExitStack() as stack:
        for directory in directories:
            if directory.exists():
                sandbox = stack.enter_context(Sandbox.open(directory))
                assert states(sandbox) == ["running"] * 2
                addresses += sandbox.addresses
    assert codes == [0, 0, 0]
    assert len(set(addresses)) == 6


def test_reserved_ports_are_nobody_elses() -> None:
    with reserved_ports() as first, reserved_ports() as second, reserved_ports() as third:
        assert len({first, second, third}) == 3
