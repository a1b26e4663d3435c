"""Whether a database exists is found out without creating it, and remembered."""

from pathlib import Path

import pytest

from dqshell.driver import SPARE, VOTER, Network, ServerInfo, Session
from dqshell.driver.routing.cluster_cache import Databases, Remembered
from dqshell.driver.routing.databases import exists, find
from dqshell.sandbox.local import Sandbox
from dqshell.system import clock
from tests.conftest import ClusterFactory
from tests.driver.landscape import address
from tests.driver.landscape import members as listed
from tests.driver.nodes import leader_of
from tests.driver.simulated import N1, NEWEST, sim

__all__ = ["sim"]


def members(*addresses: str) -> list[ServerInfo]:
    return [ServerInfo(number, address, VOTER) for number, address in enumerate(addresses, 1)]


def test_names_are_remembered_for_each_cluster(tmp_path: Path) -> None:
    path = str(tmp_path / "state" / "databases")
    known, here = Databases(path, ["usual"]), members("a.invalid:1", "b.invalid:1", "c.invalid:1")
    assert not known.has("x y\n,", here)
    known.add("x y\n,", here)
    known.add("b\udcff", here)
    assert known.has("x y\n,", members("a.invalid:1", "b.invalid:1", "d.invalid:1")), "one member was replaced"
    assert not known.has("x y\n,", members("a.invalid:1", "d.invalid:1", "e.invalid:1"))
    assert Databases(path, ["usual"]).names(here) == ["usual", "x y\n,", "b\udcff"]


def test_names_follow_a_cluster_until_all_its_members_are_replaced(tmp_path: Path) -> None:
    known = Databases(str(tmp_path / "databases"))
    remembered = Remembered(str(tmp_path / "members"), known)
    known.add("app", listed("A b c"))
    for words in "A b c d", "A c d", "A c d e", "A d e", "d e f":
        remembered.note([address("d")], listed(words))
    assert known.surely_there(listed("d e f g")) == ["app"]
    assert known.names(listed("A")) == known.names(listed("A b' c'")) == []
    remembered.end(listed("d e"))
    assert known.names(listed("d e")) == []
    known.add("app", listed("d e"))
    assert known.surely_there(listed("d e")) == ["app"]


def test_a_name_from_the_time_of_the_first_node_alone_must_be_checked_again_after_the_growth(tmp_path: Path) -> None:
    known = Databases(str(tmp_path / "databases"))
    known.add("app", listed("A"))
    assert known.surely_there(listed("A")) == ["app"]
    known.follow(listed("A b c"))
    assert (known.has("app", listed("A b c")), known.perhaps_there(listed("A b c"))) == (False, ["app"])
    assert known.names(listed("A")) == known.names(listed("A b' c'")) == [], "these are new clusters"
    known.add("app", listed("A b c"))
    assert (known.surely_there(listed("A b c")), known.perhaps_there(listed("A b c"))) == (["app"], [])


def test_a_file_that_is_damaged_or_cannot_be_written_does_no_harm(tmp_path: Path) -> None:
    here = members("a.invalid:1")
    path = tmp_path / "databases"
    path.write_bytes(b"1@a.invalid:1 zz\n\xff\xfe\n1@a.invalid:1 6")
    assert Databases(str(path)).names(here) == []
    Databases("/dev/full/databases").add("a", here)
    Databases("/dev/null").add("a", here)


@pytest.mark.parametrize("is_there", [True, False])
def test_a_follower_is_asked_and_no_node_opens_the_database(is_there: bool, cluster: Sandbox, database: str) -> None:
    if is_there:
        with Session(cluster.addresses, database, create=True) as session:
            session.run("CREATE TABLE t (a)")
    leader = cluster.addresses[leader_of(cluster) - 1]
    with cluster.network.connect(leader) as connection:
        known = connection.cluster()
    for _ in range(2):
        assert find(database, leader, known, cluster.network) == (database if is_there else "")


@pytest.mark.servers(before="1.18.3")  # of later ones, only the leader is asked
def test_nodes_that_do_not_answer_and_spares_are_not_relied_on(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster(3, spares=1)
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        known = session.members
        assert [member.role for member in known].count(SPARE) == 1
    leader = leader_of(cluster, [1, 2, 3])
    dead, frozen = (number for number in (1, 2, 3) if number != leader)
    cluster.kill(dead)
    cluster.pause(frozen)
    assert find(database, cluster.addresses[leader - 1], known, cluster.network) == database
    assert not exists("nowhere", cluster.addresses[leader - 1], known, cluster.network)


def test_a_busy_leader_gets_the_whole_timeout_to_accept_the_connection(sim) -> None:
    def slow_dial(node: str, deadline: float):
        clock.sleep(3)
        assert clock.monotonic() < deadline
        return sim.network.dial(node, deadline)

    sim.kind = NEWEST
    sim.session()  # which makes the database
    assert exists("db", N1, (), Network(5.0, slow_dial))


@pytest.mark.slow
def test_the_beginning_of_a_name_is_another_name(cluster: Sandbox, database: str) -> None:
    """Servers before 1.15.0 would open the longer one."""
    names = [f"{database}-a", f"{database}-a-b", f"{database}-c.d"]
    for name in names:
        with Session(cluster.addresses, name, create=True) as session:
            session.run(f'CREATE TABLE "{name}" (a)')
            known = session.members
    leader = cluster.addresses[leader_of(cluster) - 1]
    for name in names:
        assert find(name, leader, known, cluster.network) == name
        assert find(f"{name}x", leader, known, cluster.network) == ""
    assert find(f"{database}-c", leader, known, cluster.network) in ("", names[2])


def test_a_large_database_whose_name_begins_alike_is_no_hindrance(cluster: Sandbox, database: str) -> None:
    """Servers before 1.15.0 show it to whoever asks for the beginning."""
    with Session(cluster.addresses, f"{database}-a-large", create=True) as session:
        session.run("CREATE TABLE t AS SELECT zeroblob(17000000) AS a")
    name = f"{database}-ab"
    with Session(cluster.addresses, name, create=True) as session:
        session.run("CREATE TABLE t (a)")
        known = session.members
    assert find(name, cluster.addresses[leader_of(cluster) - 1], known, cluster.network) == name
