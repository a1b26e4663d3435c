"""Which answers of the other members forbid a recovery, and which of them also fail a dry run."""

from __future__ import annotations

import pytest

from dqshell.cluster.status.node import Node
from dqshell.driver import VOTER, ServerInfo
from dqshell.tools.recovery import recovery
from dqshell.tools.recovery.other_members import MemberAnswers
from dqshell.tools.recovery.packed import PackedFolder
from tests.config.machines import MICROK8S
from tests.facts import Facts
from tests.tools.recovery.described import address
from tests.tools.recovery.test_recovery_plan import NEW, home, listening, plan

__all__ = ["listening"]


def leading() -> MemberAnswers:
    node = Node(address(2))
    node.named_leader = address(2)
    node.members = [ServerInfo(id, address(id), VOTER) for id in (1, 2, 3)]
    return MemberAnswers(members=[node])


def rejecting() -> MemberAnswers:
    return MemberAnswers(listening={address(2): "403"}, unusable=[address(2)], rejecting=[address(2)])


def planned(answers, *, moves=None, is_in_place=False):
    own = home(1)
    if is_in_place:
        own.path = MICROK8S
    found = plan(own, moves=moves, application="microk8s" if is_in_place else None)
    found.answers = answers
    return found


@pytest.mark.parametrize(
    ("answers", "moves", "is_in_place", "is_refused"),
    [
        (leading, None, False, True),
        (leading, {1: NEW}, False, False),  # a drill
        (leading, {1: NEW}, True, True),
        (rejecting, None, False, True),
        (rejecting, {1: NEW}, False, False),  # the new cluster calls none of the old members
        (rejecting, {1: NEW}, True, True),
    ],
)
def test_a_cluster_that_may_work_allows_only_a_copy_at_other_addresses(answers, moves, is_in_place, is_refused):
    found = planned(answers(), moves=moves, is_in_place=is_in_place)
    assert (bool(found.objection), found.objection in found.dangers) == (is_refused, is_refused)


@pytest.mark.parametrize(
    ("answers", "data", "running", "excused"),
    [
        (MemberAnswers, "of another machine", address(3), []),
        (leading, "of this machine", address(3), []),
        (leading, "of another machine", address(3), ["cluster is still running", "a node is running"]),
        (leading, "archived", address(3), ["cluster is still running", "a node is running"]),
        (leading, "of another machine", "/dir1", ["cluster is still running"]),
        (rejecting, "of this machine", address(3), ["may still be in use"]),
    ],
)
def test_a_rehearsal_with_a_copy_passes_beside_the_cluster(listening, monkeypatch, answers, data, running, excused):
    local = address(2) if data == "of another machine" else address(1)
    monkeypatch.setattr(recovery, "is_of_this_machine", lambda one: one == local)
    found = planned(answers())
    if data == "archived":
        found.target.directory.files = PackedFolder("/dir1")
    listening.add(running)
    assert found.dangers_of_a_real_run == [Facts(words) for words in excused]


def test_another_program_at_the_address_of_a_lost_member_is_no_running_node(listening):
    listening.add(address(3))
    assert planned(MemberAnswers()).running == [address(3)]
    assert planned(MemberAnswers(other_programs=[address(3)])).running == []
