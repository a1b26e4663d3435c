"""Votes that only seem to be there, and votes that an application has taken from a member."""

import shlex
from pathlib import Path

import pytest

from dqshell.applications.lxd import LXD
from dqshell.applications.member_facts import MemberPhase, MemberState
from dqshell.cluster.status.cluster_view import ALONE, LoneVoter, why_replaced
from dqshell.cluster.status.health import DEGRADED, Health
from dqshell.driver import SPARE, STANDBY, VOTER, Connection, Session
from tests.cli.program import within
from tests.cluster.views import Cluster, voters
from tests.conftest import running_sandbox
from tests.driver.nodes import wait_until
from tests.facts import Facts


def line_of_lxd(cluster):
    view = cluster.view
    view.application, view.names = LXD, lambda: {"n3.invalid:1": "m3"}
    health = Health(view, {}, None)
    assert (health.state, "remove" in str(health)) == (DEGRADED, False)
    return str(health)


def test_the_member_that_lxd_has_demoted_is_named_with_its_way_back():
    cluster = Cluster(VOTER, VOTER, SPARE)
    assert line_of_lxd(cluster) == Facts("m3", "check again")
    cluster.nodes[2].application_state = MemberState(MemberPhase.EVACUATED)
    assert line_of_lxd(cluster) == Facts("lxc cluster restore m3")
    cluster.kill(3)
    assert line_of_lxd(cluster) == Facts("start it", "lxc cluster restore m3")
    cluster.nodes[2].application_state = MemberState()
    assert line_of_lxd(cluster) == Facts("Start m3")


@pytest.mark.parametrize(("role", "is_lone"), [(VOTER, True), (STANDBY, True), (SPARE, False)])
def test_a_follower_that_is_its_own_only_voter_is_not_the_member(role, is_lone):
    cluster = Cluster(VOTER, VOTER, role)
    cluster.nodes[2].members = voters(3).members[2:]
    why = why_replaced(cluster.nodes[2], cluster.members[2], cluster.nodes[0], cluster.nodes)
    assert type(why) is LoneVoter if is_lone else why is None
    assert why_replaced(cluster.nodes[2], cluster.members[2], None, cluster.nodes) is None


def test_it_is_not_stopped_while_writes_need_its_vote():
    cluster = voters(3)
    cluster.nodes[2].error = LoneVoter(ALONE)
    cluster.kill(2)
    health = Health(cluster.view, {}, None)
    assert (health.state, "NO QUORUM" in health.summary) == (DEGRADED, False)
    assert health.problems[1] == Facts("first start the other voters")


@pytest.mark.slow
@pytest.mark.timing
def test_a_wiped_first_node_that_follows_is_found_and_removed_without_a_loss(launcher):
    def migrate(addresses):
        with Session(addresses, "shop", create=True) as session:
            for number in range(8):
                session.run(f"CREATE TABLE t{number} (x)")

    def dqshell(*words):
        return within("-s", ",".join(sandbox.addresses), *words, DQSHELL_CREATE="")  # so that "shop" becomes known

    with running_sandbox(3, 0, launcher) as sandbox:
        first, second, third = sandbox.addresses
        migrate(sandbox.addresses)
        assert dqshell("shop", "INSERT INTO t1 VALUES (1);" * 30).code == 0
        assert dqshell("transfer", "--yes", second).code == 0
        sandbox.kill(1)
        for pattern in "0*", "open-*", "metadata*", "snapshot*":
            for file in Path(sandbox.nodes[0].home).glob(pattern):
                file.unlink()
        sandbox.pause(2)
        sandbox.pause(3)
        sandbox.start(1)
        migrate([first])
        sandbox.resume(2)
        sandbox.resume(3)

        def follows():
            with Connection.connect(first) as connection:
                return connection.leader().address in (second, third)

        wait_until(follows, "it does not follow the leader", 40)
        health = dqshell("health")
        assert (health.code, health.stdout) == (6, Facts("2 online", f"{first} would lead alone", "Stop it now"))
        for words in ["drain", third], ["transfer", first], ["remove", third], ["rolling-restart", "--exec", "true"]:
            assert dqshell(*words, "--yes", "--wait", "3").code == 7
        leader = dqshell("leader").stdout.strip()
        other = 3 if leader == second else 2
        sandbox.kill(other)  # now the leader has its majority only with the wiped node
        for words in ["drain", leader], ["remove", first], ["remove", sandbox.addresses[other - 1]]:
            refused = dqshell(*words, "--yes", "--wait", "3")
            assert (refused.code, refused.stderr) == (7, Facts("too few voters")), refused
        sandbox.start(other)
        wait_until(lambda: "2 online" in dqshell("health").stdout, "the voter is not back", 40)
        sandbox.kill(1)
        [command] = [line for line in health.stdout.splitlines() if line.startswith("  dqshell")]
        assert within(*shlex.split(command)[1:], "--yes").code == 0
        assert dqshell("shop", "INSERT INTO t1 VALUES (2)").code == 0
        assert dqshell("transfer", "--yes").code == 0
        assert dqshell("shop", "SELECT count(*) FROM t1").stdout == "31\n"
