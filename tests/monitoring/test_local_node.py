"""`health` finds the faults of this machine's node that its answers do not show, and why it gives none."""

import os
import shlex
import socket
import subprocess
from pathlib import Path

import pytest

from dqshell.data_directory.folders import Folder
from dqshell.data_directory.segments import end_of_batches
from dqshell.data_directory.source import ByteSource
from dqshell.driver import Session
from tests.cli.program import within
from tests.facts import Facts
from tests.small_disk import small_disk


def name_node(directory, id, address):
    Path(directory, "info.yaml").write_text(f"ID: {id}\nAddress: {address}\n", "ascii")
    Path(directory, "cluster.yaml").write_text(f"- Address: {address}\n", "ascii")


@pytest.fixture
def disk(cluster, tmp_path):
    with small_disk(tmp_path / "disk", 20 << 20) as path:
        name_node(path, cluster.nodes[0].id, cluster.addresses[0])
        yield path


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "fault"), [("size=1m", "free space"), ("nr_inodes=4", "free inode"), ("ro", "read-only")]
)
def test_a_disk_that_takes_no_changes_is_a_problem(cluster, disk, option, fault):
    by_file = "-s", f"file://{disk}/cluster.yaml"
    assert within("health", *by_file).code == 0
    subprocess.run(["mount", "-o", f"remount,{option}", disk], check=True)
    for words in by_file, ("-q", "-s", cluster.addresses[0], "--directory", str(disk)):
        done = within("health", *words)
        assert (done.code, done.stdout) == (6, Facts("degraded", cluster.addresses[0], fault)), done
    assert "dqlite_healthy 0" in within("health", *by_file, "-f", "prometheus").stdout
    assert within("health", "-s", cluster.addresses[0]).code == 0


@pytest.mark.parametrize("option", ["bind,ro", "size=0,nr_inodes=0"])
def test_a_disk_without_limits_or_that_only_we_may_not_write_is_sound(disk, option):
    subprocess.run(["mount", "-o", f"remount,{option}", disk], check=True)
    assert within("health", "-s", f"file://{disk}/cluster.yaml").code == 0


def test_the_disk_under_a_mere_list_of_servers_does_not_matter(disk):
    (disk / "info.yaml").unlink()
    subprocess.run(["mount", "-o", "remount,ro", disk], check=True)
    assert within("health", "-s", f"file://{disk}/cluster.yaml").code == 0


def test_a_spare_that_cannot_join_is_removed_as_advised(fresh_cluster, tmp_path):
    spare = fresh_cluster(1, spares=1)
    words = "-s", spare.addresses[0], "health", "--directory", str(tmp_path)
    name_node(tmp_path, spare.nodes[1].id, spare.addresses[1])
    (tmp_path / "join").touch()
    assert within(*words).code == 0, "it has joined this moment"
    os.utime(tmp_path / "join", (0, 0))
    assert within(*words).stdout == Facts("degraded", "still tries to join")

    name_node(tmp_path, 4711, spare.addresses[1])
    done = within(*words, "-q")
    assert (done.code, done.stdout) == (6, Facts("cannot join")), done
    assert within(*shlex.split(done.stdout.partition("run: dqshell")[2]), "--yes").code == 0
    assert within(*words).stdout == Facts("green", "is not a member")


@pytest.mark.servers(since="1.16.5")
def test_the_directory_of_a_running_node_is_found(fresh_cluster):
    [node] = fresh_cluster(1).nodes
    name_node(node.home, node.id, node.address)
    Path(node.home, "cluster.yaml").write_bytes(b"")
    assert within("-s", node.address, "health").stdout == Facts("green", "cluster.yaml is empty", node.home)


def test_a_dropped_segment_is_a_warning_until_it_is_moved_away(cluster, tmp_path):
    data = tmp_path / "data"
    data.mkdir()
    name_node(data, cluster.nodes[0].id, cluster.addresses[0])
    dropped = data / "corrupt-1798820446037451076-0000000000000003-0000000000000102"
    dropped.touch()
    words = "health", "-s", f"file://{data}/cluster.yaml"
    done = within(*words)
    assert (done.code, done.stdout) == (0, Facts("warning", dropped.name, "out of the data directory"))
    dropped.rename(tmp_path / dropped.name)
    assert "corrupt" not in within(*words).stdout


def test_a_nameless_node_is_not_restarted_because_another_is_down(fresh_cluster, monkeypatch):
    nodes = fresh_cluster(3)
    monkeypatch.setattr("dqshell.node_data.places.data_owner._read_sandbox", lambda _: (0, ""))
    monkeypatch.setattr("dqshell.node_data.places.data_owner._is_locked", lambda _: True)  # old releases have no lock
    nodes.kill(3)
    done = within("health", "-s", ",".join(nodes.addresses), "--directory", str(nodes.nodes[0].home))
    assert done.stdout == Facts(nodes.addresses[2], "does not answer")
    assert "restart" not in done.stdout


def test_a_leader_that_only_we_cannot_reach_is_not_restarted(fresh_cluster, monkeypatch):
    nodes = fresh_cluster(3)
    servers = "-s", ",".join(nodes.addresses)
    [leader] = [node for node in nodes.nodes if node.address == within(*servers, "leader").stdout.strip()]
    resolve = socket.getaddrinfo

    def elsewhere(host, port, *rest, **options):
        name = host.decode() if isinstance(host, bytes) else host
        return resolve("127.0.0.2" if f"{name}:{port}" == leader.address else host, port, *rest, **options)

    monkeypatch.setattr("socket.getaddrinfo", elsewhere)
    monkeypatch.setattr("dqshell.node_data.places.data_owner._is_locked", lambda _: True)
    said = within("health", *servers, "--wait", "0", "--directory", str(leader.home)).stdout
    assert (said, "restart the node" in said) == (Facts("Keep the node running"), False)


# `health` reads the directory of a node that does not answer, and that may start at any moment.


@pytest.fixture
def killed(fresh_cluster):
    """A single node with a table."""
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "shop", create=True) as session:
        session.run("CREATE TABLE t (a)")
    cluster.kill(1)
    return cluster


def test_a_node_that_starts_while_its_files_are_read_has_no_damage(killed, monkeypatch):
    open_file, started = Folder.open, []

    def start_and_open(folder, name):
        if name.startswith("open-") and not started:
            started.append(name)
            killed.start(1)
        return open_file(folder, name)

    monkeypatch.setattr(Folder, "open", start_and_open)
    done = within("-s", killed.addresses[0], "health", "--wait", "0", "--directory", str(killed.nodes[0].home))
    assert started
    assert "the node of this machine" in done.stdout
    assert "damage" not in done.stdout


def test_a_segment_that_a_starting_node_shortens_while_it_is_read_is_no_damage(killed, monkeypatch):
    [segment] = Path(killed.nodes[0].home).rglob("open-1")
    with Folder(str(segment.parent)).source(segment.name) as source:
        end = end_of_batches(source)
    note_size = ByteSource.__init__

    def note_size_and_shorten(source, file):
        note_size(source, file)
        if str(getattr(file, "name", "")).endswith(segment.name):
            os.truncate(segment, end)  # the node would rename it next

    monkeypatch.setattr(ByteSource, "__init__", note_size_and_shorten)
    done = within("-s", killed.addresses[0], "health", "--wait", "0", "--directory", str(killed.nodes[0].home))
    assert segment.stat().st_size == end
    assert "no fault was found" in done.stdout
