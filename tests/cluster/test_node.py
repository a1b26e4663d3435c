"""A node counts as the member that it is, and not as the one whose address it has."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from dqshell.cluster.status.agreement import disagreements, several_clusters
from dqshell.cluster.status.cluster_probe import probe_nodes
from dqshell.cluster.status.cluster_view import BLANK, Node, View
from dqshell.cluster.status.health import Health
from dqshell.commands.cluster.membership import _known_identity
from dqshell.driver import VOTER, ServerInfo, Session
from dqshell.errors import InterfaceError
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, lone_node, named_leader, wait_until
from tests.facts import Facts


def test_a_blank_node_at_a_member_s_address_is_no_voter(
    fresh_cluster: ClusterFactory, tmp_path: Path, launcher: list[str]
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    good, lost = (number for number in (1, 2, 3) if number != leader)
    cluster.kill(lost)
    address, other = cluster.addresses[lost - 1], cluster.addresses[good - 1]
    with lone_node(4242, address, tmp_path / "blank", launcher):
        view = probe_nodes(cluster.addresses)
        node = view.find(address)
        assert (node.is_online, str(node.error)) == (False, BLANK)
        health = Health(view, {}, None)
        assert str(health.quorum_state) == "3 voters, 2 online, quorum 2: works, tolerates 0 more failures"
        assert health.problems == [Facts(f"{address} is lost to this cluster: {BLANK}", "remove this member", "add")]
        servers = ",".join(cluster.addresses)
        for command in "drain", "remove":
            done = within("-s", servers, command, "--yes", other)
            assert done.code == 7
            assert done.stderr == Facts(f"hint: Remove {address} from the cluster first.")
        assert within("-s", servers, "remove", "--yes", address).code == 0
        done = within("-s", servers, "add", "-v", "--yes", "--id", "4242", "--role", "voter", address)
        assert (done.code, "right now: 3 voters, 3 online" in done.stderr) == (0, True), done


def test_a_member_that_is_a_cluster_of_its_own_is_no_voter_of_this_one(
    fresh_cluster: ClusterFactory, tmp_path: Path, launcher: list[str]
) -> None:
    """So it is with a machine that was reinstalled with the id of a first node."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    lost = leader_of(cluster) % 3 + 1
    cluster.kill(lost)
    address = cluster.addresses[lost - 1]
    with lone_node(0x2DC171858C3155BE, address, tmp_path / "blank", launcher):
        wait_until(lambda: named_leader(address) == address, "it does not lead itself")
        view = probe_nodes(cluster.addresses)
        assert not view.find(address).is_online
        assert Health(view, {}, None).quorum_state.online == 2
        assert several_clusters(view)


def test_a_single_node_with_a_new_address_works_and_is_listed_under_its_old_one(
    fresh_cluster: ClusterFactory, tmp_path: Path, launcher: list[str], free_port: int
) -> None:
    cluster = fresh_cluster(1)
    [old], new = cluster.addresses, f"127.0.0.1:{free_port}"
    with Session([old], "library", create=True) as session:
        session.run("CREATE TABLE t (x)")
    cluster.stop(1)
    with lone_node(cluster.nodes[0].id, new, Path(cluster.nodes[0].home), launcher):
        wait_until(lambda: named_leader(new) == new, "it does not lead")
        view = probe_nodes([new])
        assert [(node.address, node.listed_as, node.is_leader) for node in view.nodes] == [(new, old, True)]
        assert Health(view, {}, None).state == "green"
        [told] = disagreements(view)
        assert told == Facts(
            f"{new} is listed", f"old address {old}", f"dqshell recover DIR --keep {old} --move {old}={new}"
        )
        assert within("-s", new, "leader").stdout == f"{new}\n"
        assert within("-s", new, "health", "--write", "library").code == 0
        assert within("-s", new, "backup", "library", str(tmp_path / "backup.db")).code == 0
        assert within("-s", new, "weight", old, "3").code == 0
        with lone_node(4242, old, tmp_path / "blank", launcher):
            assert Health(probe_nodes([new]), {}, None).state == "green", (
                "the old address may be another machine's by now"
            )


def test_a_voter_with_a_new_address_is_removed_and_added(
    fresh_cluster: ClusterFactory, launcher: list[str], free_port: int
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    moved = leader_of(cluster) % 3 + 1
    node, new = cluster.nodes[moved - 1], f"127.0.0.1:{free_port}"
    cluster.stop(moved)
    servers = ",".join([*cluster.addresses, new])
    with lone_node(node.id, new, Path(node.home), launcher):
        told = within("-s", servers, "health").stdout
        old = node.address
        remove, add = (
            f"dqshell remove {old} -s {servers}",
            f"dqshell add {new} --id {node.id} --role voter -s {servers}",
        )
        assert told == Facts(f"warning: {new}", "is not in the cluster's list", f"{remove}\n  {add}")
        assert within("-s", servers, "remove", "--yes", old).code == 0
        told = within("-s", servers, "health").stdout
        assert told == Facts(
            f"{old}, started with a new address", f"{node.id:x}", "If you are sure", f"new address: {add}"
        )
        done = within("-s", servers, "add", "-v", "--yes", "--role", "voter", "--id", str(node.id), new)
        assert (done.code, "right now: 3 voters, 3 online" in done.stderr) == (0, True), done


def test_add_finds_the_id_of_a_member_with_a_new_address(
    fresh_cluster: ClusterFactory, launcher: list[str], free_port: int
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    moved = leader_of(cluster) % 3 + 1
    node, new = cluster.nodes[moved - 1], f"127.0.0.1:{free_port}"
    cluster.stop(moved)
    servers = ",".join(cluster.addresses)
    add = "-s", servers, "add", "--yes", "--role", "voter", new
    with lone_node(node.id, new, Path(node.home), launcher):
        early = within(*add)
        assert (early.code, early.stderr) == (2, Facts(f"(id {node.id})", f"dqshell remove {node.address}"))
        assert within("-s", servers, "remove", "--yes", node.address).code == 0
        done = within(*add, "-v")
        assert (done.code, done.stderr) == (0, Facts("right now: 3 voters, 3 online")), done
        assert done.stderr == Facts("suggests that it is the former member", node.address, f"{node.id:x}")


@pytest.mark.parametrize(
    ("listed", "why"),
    [
        ([], "the node is new"),
        ([7, 8], "does not show which"),
        ([1, 2], "does not show which"),
        ([1, 7, 8], "does not show which"),
    ],
)
def test_add_asks_for_an_id_that_it_cannot_tell(listed: list[int], why: str) -> None:
    members = [ServerInfo(id, f"n{id}.invalid:9001", VOTER) for id in listed]
    view = View([Node(f"n{id}.invalid:9001", id, role=VOTER) for id in (1, 2)])
    with pytest.raises(InterfaceError) as raised:
        _known_identity(Node("new.invalid:9001", members=members), Mock(view=view))
    assert (raised.value.message, raised.value.advice) == (Facts(why), Facts("--id"))
