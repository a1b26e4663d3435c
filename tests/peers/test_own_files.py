"""What applications keep in files of their own, beside dqlite's log."""

import shlex
import sqlite3
import subprocess
import time
from contextlib import closing

import pytest

from tests.cli.program import within
from tests.facts import Facts
from tests.peers.conftest import demand_lxd
from tests.peers.test_recovery import GoNodes, LxdMembers, last_entry, lxc
from tests.sandbox.conftest import eventually
from tests.screens.commands import command_in

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]


@pytest.fixture
def members(tmp_path, free_port):
    demand_lxd()
    made = LxdMembers(tmp_path, free_port)
    yield made
    made.kill_all()


@pytest.fixture
def nodes(go_node, tmp_path, free_port):
    made = GoNodes(go_node, tmp_path, free_port)
    yield made
    made.kill_all()


def data_of(member):
    return str(member.home / "database" / "global")


def in_local_db(member, sql):
    with closing(sqlite3.connect(member.home / "database" / "local.db")) as local, local:
        return local.execute(sql).fetchall()


def check_unclustered(members):
    server = members.start(1, waits=False)
    ready = ["env", f"LXD_DIR={server.home}", "lxd", "waitready", "--timeout", "60"]
    subprocess.run(ready, check=True)  # `start` would skip the test
    lxc(server, "profile", "show", "kept")
    assert "server_clustered: false" in server.lxc("info")
    members.kill_all()


def test_an_lxd_without_a_cluster_comes_back_after_recover(members):
    server = members.start(1)
    server.lxc("profile", "create", "kept")
    members.kill_all()
    data = data_of(server)
    done = within("recover", data, "--keep", "1", "--yes")
    assert (done.code, "cluster add" in done.stdout, within("inspect", data).code) == (0, False, 0), done
    assert "Start the server" in done.stdout
    check_unclustered(members)


def test_the_instances_of_a_lost_member_can_be_read_after_its_removal(members):
    first = members.form(2)
    for target in ("--target", "m1"), ("--target", "m2"), ():
        first.lxc("storage", "create", "local", "dir", *target)
    first.lxc("init", "--empty", "shop", "--storage", "local", "--target", "m2")
    members.kill_all()
    steps = within("recover", data_of(first), "--keep", first.address, "--yes").stdout
    assert steps == Facts("deletes the records")
    first = members.start(1)
    lxc(first, *command_in(steps, "lxc cluster remove").split()[1:])
    assert "shop" not in first.lxc("list")
    read = command_in(steps, "dqshell --directory")
    assert within(*shlex.split(read)[1:]).stdout == Facts("m2", "shop")


def test_the_archive_of_a_member_of_lxd_fails_once_it_is_a_spare(members, tmp_path):
    first = members.form(2)
    second = members.running[2]
    words = "-q", "archive", data_of(second), str(tmp_path / "to")
    assert eventually(lambda: last_entry(second) > 0)
    assert [within(*words).code, within(*words).code] == [0, 0]
    first.lxc("config", "set", "cluster.max_standby=0")  # or LXD would promote it again
    way = *first.pair, "--pin", str(first.home / "cluster.crt"), "--transport", "lxd", "-s", first.address
    done = within(*way, "assign", "--yes", "--force", second.address, "spare")
    assert done.code == 0, done
    deadline = time.monotonic() + 90
    while in_local_db(second, f"SELECT role FROM raft_nodes WHERE address = '{second.address}'") != [(2,)]:
        assert time.monotonic() < deadline
        time.sleep(0.5)
    within(*words)
    done = within(*words)
    assert (done.code, done.stderr) == (1, Facts("local.db", "spare"))


def test_a_node_of_go_dqlite_that_has_just_joined_and_is_then_demoted(nodes, tmp_path):
    for number in range(3):
        nodes.start(number, *range(number)[:1])
    nodes.run(0, "demo", "CREATE TABLE t (a)")
    data = str(nodes.directory(1))
    words = "-q", "archive", data, str(tmp_path / "to")
    for _ in range(2):  # for 30 s, its cluster.yaml still calls it a spare
        done = within(*words)
        assert (done.code, done.stderr) == (0, "")

    nodes.run(0, "remove", "--yes", "--force", "--no-proof", nodes.address(2))
    nodes.run(0, "assign", "--yes", "--force", "--no-proof", nodes.address(1), "spare")  # go-dqlite would take 30 s
    nodes.running[1].terminate()
    nodes.running[1].wait()
    nodes.start(1)  # that renews cluster.yaml at once
    within(*words)
    done = within(*words)
    assert (done.code, done.stderr) == (1, Facts("cluster.yaml", "spare"))

    nodes.running[0].kill()
    nodes.running[0].wait()
    pair = "-c", nodes.node.pair.cert, "-k", nodes.node.pair.key
    said = within("health", "-s", f"file://{data}/cluster.yaml", *pair, "--wait", "0").stdout
    assert said == Facts("spare", "backup")
    nodes.kill_all()
    assert within("recover", data, "--keep", nodes.address(1), "--dry-run").stdout == Facts(
        "spare", "all changes after"
    )
