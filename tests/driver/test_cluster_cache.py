"""A cluster is found through members that were seen last time, and never another one."""

from pathlib import Path

import pytest

from dqshell.driver import VOTER, Limits, Network, ServerInfo, Session
from dqshell.driver.routing.cluster_cache import Remembered
from dqshell.errors import NoLeader
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.driver.nodes import Notices, leader_of, wait_until


def members(*names: str) -> list[ServerInfo]:
    """`1a` is the node with the id 1 at a.invalid:1."""
    return [ServerInfo(int(name[0]), f"{name[1]}.invalid:1", VOTER) for name in names]


def test_the_newest_members_count(tmp_path: Path) -> None:
    known = Remembered(str(tmp_path / "state" / "members"))
    assert known.others(["a.invalid:1"]) == []
    known.note(["a.invalid:1"], members("1a", "2b", "3c"))
    known.note(["x.invalid:1"], members("1x", "2y"))
    assert known.others(["a.invalid:1"]) == known.others(["c.invalid:1", "d.invalid:1"]) == members("1a", "2b", "3c")
    known.note(["alias.invalid:1"], members("1a", "5e"))  # the cluster was made anew
    assert known.others(["a.invalid:1"]) == known.others(["alias.invalid:1"]) == members("1a", "5e")
    known.note(["a.invalid:1"], members("1a"))
    assert known.others(["a.invalid:1"]) == []


def test_a_server_that_was_only_named_beside_a_member_is_none(tmp_path: Path) -> None:
    known = Remembered(str(tmp_path / "members"))
    known.note(["staging.invalid:1", "prod.invalid:1"], members("1a", "2b"))
    assert known.others(["staging.invalid:1"]) == []
    assert known.others(["prod.invalid:1", "staging.invalid:1"]) == members("1a", "2b")


def test_a_damaged_file_and_a_full_disk_do_no_harm(tmp_path: Path) -> None:
    path = tmp_path / "members"
    path.write_bytes(
        b"a.invalid:1 1@a.invalid:1,2@b.invalid:1\n\n\xff\xfe\na.invalid:1 zz@a.invalid:1\na.invalid:1 1@a.invalid:1,"
    )
    assert Remembered(str(path)).others(["a.invalid:1"]) == members("1a", "2b")
    path.write_bytes(b"a.invalid:1 1@a.invalid:1,2@b.invalid:1\n" * 5000)
    Remembered(str(path)).note(["a.invalid:1"], members("1a", "3c"))
    assert path.read_bytes() == b"a.invalid:1 1@a.invalid:1,3@c.invalid:1\n"
    for nowhere in ("/dev/full/members", "/dev/null", str(tmp_path)):
        Remembered(nowhere).note(["a.invalid:1"], members("1a", "2b"))
        assert Remembered(nowhere).others(["a.invalid:1"]) == members("1a", "2b")  # only this process knows them


def test_writes_go_on_while_the_only_named_server_is_down(
    fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    cluster = fresh_cluster(3)
    named = cluster.addresses[0]
    network, notices = Network(), Notices()
    network.remembered = Remembered(str(tmp_path / "members"))

    def write() -> None:
        with Session([named], database, create=True, network=network, listener=notices) as session:
            session.run("CREATE TABLE IF NOT EXISTS t (a)")

    write()
    assert not any(named in heard for heard in notices.heard)
    cluster.kill(1)
    wait_until(lambda: leader_of(cluster, [2, 3]) != 1, "no other node leads")
    write()
    assert any(named in heard for heard in notices.heard)
    done = within("-s", named, "nodes", XDG_STATE_HOME=str(tmp_path))  # other tests have used these ports, too
    assert done.code == 3, "nothing was remembered for this user"


@pytest.mark.slow
@pytest.mark.timing
def test_a_wait_that_ends_with_the_first_search_keeps_its_answers(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(3)
    assert within("-s", cluster.addresses[1], "nodes", XDG_STATE_HOME=str(tmp_path)).code == 0
    cluster.kill(1)
    cluster.kill(3)
    for named in cluster.addresses[:2]:  # a dead one, and the survivor
        done = within("-s", named, "--wait", "1", "db", "SELECT 1", XDG_STATE_HOME=str(tmp_path))
        has_answered = any(f"{cluster.addresses[1]}: {said}" in done.stderr for said in ("knows no", "says that"))
        assert (done.code, has_answered, "kill -9" in done.stderr) == (3, True, False), done


@pytest.mark.parametrize("are_new", [True, False])
def test_members_of_another_cluster_are_not_used(
    are_new: bool, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    """The named server is down, and its old neighbours are new ones, or have a cluster without it."""
    network = Network(2.0)
    network.remembered = Remembered(str(tmp_path / "members"))
    neighbours = [ServerInfo(node.id + are_new, node.address, VOTER) for node in cluster.nodes]
    network.remembered.note([NOBODY], [ServerInfo(7, NOBODY, VOTER), *neighbours])
    with (
        Session([NOBODY], database, create=True, limits=Limits(wait=2.0), network=network) as session,
        pytest.raises(NoLeader),
    ):
        session.run("CREATE TABLE t (a)")
