"""What an application takes back is refused, or said beforehand. tests/peers has LXD itself."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from dqshell import applications
from dqshell.cluster.status.target import Target
from dqshell.commands.framework.operator import Operator
from dqshell.driver import SPARE, VOTER, Network, Session
from dqshell.errors import Refused
from tests.memory import console, said

if TYPE_CHECKING:
    from collections.abc import Iterator

    from dqshell.sandbox.local import Sandbox

_ADDRESSES = [f"n{number}.invalid:8443" for number in range(1, 6)]


@pytest.fixture
def lxd(cluster: Sandbox) -> Iterator[Target]:
    """A cluster with the list of members that LXD has, which is reached without HTTPS."""
    with Session(cluster.addresses, "db.bin") as session:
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
        Operator(console(), lxd).check("remove", _ADDRESSES[1])
    assert "lxc cluster remove 'm 2'" in str(caught.value.advice)
    with pytest.raises(Refused, match="LXD"):
        Operator(console(), lxd).check("assign", _ADDRESSES[1])
    with pytest.raises(Refused, match="LXD"):
        Operator(console(), lxd).check("add", _ADDRESSES[1])


def test_three_members_of_the_control_plane_are_the_only_ones_that_vote(lxd: Target) -> None:
    def losing(*roles: tuple[str, int]) -> bool:
        operator = Operator(console(), lxd)
        operator.warn_if_taken_back(roles)
        return "control-plane" in said(operator.console.environment.stderr)

    with Session(lxd.addresses, "db.bin") as session:
        session.run("INSERT INTO nodes_roles VALUES (1, 3), (2, 3), (3, 2)")
        assert not losing((_ADDRESSES[4], VOTER))
        session.run("INSERT INTO nodes_roles VALUES (3, 3)")
    assert losing((_ADDRESSES[4], VOTER), (_ADDRESSES[0], SPARE))
    assert not losing((_ADDRESSES[2], VOTER), (_ADDRESSES[4], SPARE))


def test_other_clusters_are_not_concerned(cluster: Sandbox) -> None:
    operator = Operator(console(), Target(cluster.addresses, Network()))
    for change in "remove", "assign", "add":
        operator.check(change, _ADDRESSES[1])
    operator.warn_if_taken_back([(_ADDRESSES[4], VOTER)])
    assert said(operator.console.environment.stderr) == ""
