"""What an application takes back is refused, or said beforehand. tests/peers has LXD itself."""

from collections.abc import Iterator

import pytest

from dqshell import applications
from dqshell.cluster.planning.plan import remove
from dqshell.cluster.status.quorum import Member
from dqshell.cluster.status.target import Target
from dqshell.commands.framework.interactive_admin import InteractiveAdmin
from dqshell.driver import SPARE, VOTER, Network, Session
from dqshell.errors import Refused
from dqshell.sandbox.local import Sandbox
from tests.facts import Facts
from tests.memory import console, said

_ADDRESSES = [f"n{number}.invalid:8443" for number in range(1, 6)]
_MEMBER = Member(2, _ADDRESSES[1], VOTER)


@pytest.fixture
def lxd(cluster: Sandbox) -> Iterator[Target]:
    """A cluster with the list of members that LXD has, which is reached without HTTPS."""
    with Session(cluster.addresses, "db.bin", create=True) as session:
        session.run("CREATE TABLE nodes (id INTEGER PRIMARY KEY, name TEXT, address TEXT)")
        session.run("CREATE TABLE nodes_roles (node_id INTEGER, role INTEGER)")
        for number, address in enumerate(_ADDRESSES, 1):
            session.run("INSERT INTO nodes VALUES (?, ?, ?)", (number, f"m {number}", address))
        network = Network()
        network.application = applications.by_name("lxd")
        yield Target(cluster.addresses, network)
        session.run("DROP TABLE nodes")
        session.run("DROP TABLE nodes_roles")


def test_the_command_of_the_application_is_named(lxd: Target) -> None:
    with pytest.raises(Refused) as caught:
        InteractiveAdmin(console(), lxd).check_removal(_MEMBER)
    assert "lxc cluster remove 'm 2'" in str(caught.value.advice)
    with pytest.raises(Refused, match="LXD"):
        InteractiveAdmin(console(), lxd).check_new_role(_MEMBER, SPARE)
    with pytest.raises(Refused, match="LXD"):
        InteractiveAdmin(console(), lxd).check_addition()


@pytest.mark.slow
def test_three_members_of_the_control_plane_are_the_only_ones_that_vote(lxd: Target) -> None:
    def losing(*roles: tuple[str, int]) -> bool:
        admin = InteractiveAdmin(console(), lxd)
        admin.warn_if_taken_back(roles)
        return "control-plane" in said(admin.console.environment.stderr)

    with Session(lxd.addresses, "db.bin") as session:
        session.run("INSERT INTO nodes_roles VALUES (1, 3), (2, 3), (3, 2)")
        assert not losing((_ADDRESSES[4], VOTER))
        session.run("INSERT INTO nodes_roles VALUES (3, 3)")
    assert losing((_ADDRESSES[4], VOTER), (_ADDRESSES[0], SPARE))
    assert not losing((_ADDRESSES[2], VOTER), (_ADDRESSES[4], SPARE))


def test_other_clusters_are_not_concerned(cluster: Sandbox) -> None:
    admin = InteractiveAdmin(console(), Target(cluster.addresses, Network()))
    admin.check_removal(_MEMBER)
    admin.check_new_role(_MEMBER, SPARE)
    admin.check_addition()
    admin.warn_if_taken_back([(_ADDRESSES[4], VOTER)])
    assert said(admin.console.environment.stderr) == ""


def operator_of(name: str, cluster: Sandbox) -> InteractiveAdmin:
    network = Network()
    network.application = applications.by_name(name) if name else None
    return InteractiveAdmin(console(), Target(cluster.addresses, network))


@pytest.mark.parametrize(
    ("name", "to_add", "to_remove"),
    [
        ("juju", "juju add-unit", "juju remove-machine -m controller 7"),
        ("microk8s", "microk8s add-node", "microk8s remove-node 127.0.0.1"),
        ("k8s", "k8s get-join-token", "k8s remove-node"),
    ],
)
def test_juju_and_kubernetes_get_a_warning_with_their_command(cluster, name, to_add, to_remove):
    with Session(cluster.addresses, "controller", create=True) as session:
        session.run("CREATE TABLE controller_node (controller_id, dqlite_node_id, dqlite_bind_address)")
        session.run("INSERT INTO controller_node VALUES ('7', ?, '127.0.0.1')", (str(cluster.nodes[1].id),))
        admin = operator_of(name, cluster)
        node = next(one for one in admin.members()[1] if one.id == cluster.nodes[1].id)
        admin.check_addition()
        admin.check_new_role(node, VOTER)
        admin.check_new_role(node, SPARE)
        admin.check_removal(node)
        session.run("DROP TABLE controller_node")
    warnings = said(admin.console.environment.stderr).split("warning: ")[1:]
    assert warnings == [Facts(to_add), Facts(to_add), Facts(to_remove), Facts(to_remove)]


@pytest.mark.parametrize(
    ("name", "count", "keeps_one"), [("microk8s", 3, True), ("microk8s", 4, False), ("", 3, False)]
)
def test_a_removal_promises_no_second_voter_that_the_application_demotes(cluster, name, count, keeps_one):
    members = [Member(id, address, VOTER) for id, address in enumerate(_ADDRESSES[:count], 1)]
    summary = " ".join(operator_of(name, cluster).summary(remove(members, members[-1])))
    assert ("only one voter" in summary, f"{count - 1} voters" in summary) == (keeps_one, not keeps_one)
