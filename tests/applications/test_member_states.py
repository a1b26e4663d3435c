"""What LXD's tables say about its members reaches plans and `health`. tests/peers has LXD itself."""

import time
from unittest.mock import Mock

import pytest

from dqshell import applications
from dqshell.cluster.leadership.elections import candidates
from dqshell.cluster.maintenance import reboot_gate
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.choice import best_leader
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.readiness import application_return as readiness
from dqshell.cluster.status import application_members
from dqshell.cluster.status.poller import ClusterPoller
from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.cluster.status.target import Target, reusing_connections
from dqshell.commands.framework.interactive_admin import InteractiveAdmin
from dqshell.driver import VOTER, Listener, Network
from dqshell.driver.routing.databases import exists
from dqshell.errors import Refused
from tests.applications.test_health import Tables
from tests.facts import Facts
from tests.memory import console, said

pytestmark = pytest.mark.slow

AGO = "strftime('%Y-%m-%d %H:%M:%f000000+00:00', 'now', '-{} seconds')"


@pytest.fixture
def lxd(cluster, database, monkeypatch):
    """The tables of an LXD with the members m1 to m3, which are online, and all in the default failure domain."""
    monkeypatch.setattr(type(applications.by_name("lxd")), "database", database)  # the cluster is shared
    tables = Tables(cluster, database)
    tables.run(
        "CREATE TABLE nodes (id INTEGER PRIMARY KEY, name, address, schema DEFAULT 60, api_extensions DEFAULT 300, "
        "heartbeat DATETIME DEFAULT CURRENT_TIMESTAMP, state DEFAULT 0, failure_domain_id)"
    )
    tables.run("CREATE TABLE nodes_roles (node_id, role)")
    tables.run("CREATE TABLE config (key, value TEXT)")
    tables.run("CREATE TABLE nodes_failure_domains (id INTEGER PRIMARY KEY, name)")
    tables.run("INSERT INTO nodes_failure_domains VALUES (1, 'rack1'), (2, 'rack2')")
    for number, address in enumerate(cluster.addresses, 1):
        tables.run("INSERT INTO nodes (name, address) VALUES (?, ?)", f"m{number}", address)
    return tables


def observer_for_lxd(addresses):
    network = Network()
    network.application = applications.by_name("lxd")
    return ClusterPoller(Target(addresses, network), Listener())


def test_plans_know_who_is_evacuated_or_offline_and_the_failure_domains(lxd):
    lxd.run("UPDATE nodes SET state = 2, failure_domain_id = 2 WHERE name = 'm1'")
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(21)}, failure_domain_id = 1 WHERE name = 'm2'")
    view = observer_for_lxd(lxd.addresses).probe_with_leader()
    assert [node.is_evacuated for node in view.nodes] == [True, False, False]
    assert [node.application_state.is_offline for node in view.nodes] == [False, True, False]
    assert [member.domain for member in view.members()] == [2, 1, 0]


def test_an_evacuated_member_is_not_chosen_to_lead(lxd):
    for name in "m1", "m2", "m3":
        lxd.run("UPDATE nodes SET state = 2 * (name = ?)", name)
        members = Policy().members(observer_for_lxd(lxd.addresses).probe_with_leader())
        evacuated = members[int(name[1]) - 1]
        assert evacuated.avoided == "is evacuated"
        assert evacuated not in [best_leader(members), *candidates(members)]


@pytest.mark.parametrize(("schema", "is_demoted"), [(84, False), (87, True)], ids=["6.8", "6.9"])
def test_a_vote_for_an_evacuated_member_is_said_not_to_last(lxd, schema, is_demoted):
    def notice_for(address):
        network = Network()
        network.application = applications.by_name("lxd")
        admin = InteractiveAdmin(console(), Target(lxd.addresses, network))
        admin.warn_if_taken_back([(address, VOTER)])
        return said(admin.console.environment.stderr)

    lxd.run("UPDATE nodes SET schema = ?", schema)
    lxd.run("UPDATE nodes SET state = 2, schema = 84 WHERE name = 'm2'")  # an upgrade does not wait for this one
    first, second, _ = lxd.addresses
    assert notice_for(second) == (Facts("will override", second, "evacuated") if is_demoted else "")
    assert notice_for(first) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql", "objection"),
    [
        ("UPDATE nodes SET state = 2 WHERE name = 'm2'", "is evacuated"),
        (f"UPDATE nodes SET heartbeat = {AGO.format(60)} WHERE name = 'm2'", "as offline"),
        ("DROP TABLE nodes", "cannot read the members"),
    ],
)
def test_a_machine_may_not_reboot_while_lxd_misses_another_member(lxd, sql, objection):
    def ask_for_the_first():
        network = Network()
        network.application = applications.by_name("lxd")
        admin = ClusterAdmin(Target(lxd.addresses, network), Listener(), Policy())
        _, members = admin.members()
        reboot_gate.check_the_others(admin, members[0])

    lxd.run("UPDATE nodes SET state = 2 WHERE name = 'm1'")
    ask_for_the_first()
    lxd.run(sql)
    with pytest.raises(Refused, match=objection):
        ask_for_the_first()


def test_a_machine_may_reboot_only_after_a_new_heartbeat_of_each_other_member(lxd, monkeypatch):
    network = Network()
    network.application = applications.by_name("lxd")
    admin = ClusterAdmin(Target(lxd.addresses, network, wait=0.0), Listener(), Policy())
    _, [node, *_] = admin.members()
    admin.set_weight(node, DRAINED_WEIGHT)
    later = "UPDATE nodes SET heartbeat = datetime('now', '+1 minute') WHERE name = ?"
    try:
        admin.probe_with_leader()
        lxd.run(later, "m2")
        with monkeypatch.context() as patch:
            patch.setattr(reboot_gate, "APPLICATION_WAIT_SECONDS", 0.0)
            with pytest.raises(Refused, match=f"no heartbeat of .*{lxd.addresses[2]}"):
                reboot_gate.check_once_marked(admin, node)
        lxd.run(later, "m3")
        reboot_gate.check_once_marked(admin, node)
    finally:
        admin.set_weight(node, 0)


def test_the_configured_threshold_decides_who_is_offline(lxd):
    lxd.run("INSERT INTO config VALUES ('cluster.offline_threshold', '120')")
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(60)}")
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(121)} WHERE name = 'm3'")
    view = observer_for_lxd(lxd.addresses).probe_with_leader()
    assert [node.application_state.is_offline for node in view.nodes] == [False, False, True]


def test_the_table_is_read_again_only_after_some_time_and_a_failure_keeps_what_was_known(lxd, monkeypatch):
    poller = observer_for_lxd(lxd.addresses)
    poller.probe_with_leader()
    lxd.run("UPDATE nodes SET state = 2")
    assert not poller.probe().nodes[0].is_evacuated
    monkeypatch.setattr(application_members, "_MAX_LIST_AGE_SECONDS", 0.0)
    assert poller.probe().nodes[0].is_evacuated
    lxd.run("DROP TABLE nodes")
    assert poller.probe().nodes[0].is_evacuated


def test_the_table_can_be_read_twice_where_connections_are_kept(lxd):
    network = Network()
    network.application = applications.by_name("lxd")
    with reusing_connections(Target(lxd.addresses, network)) as target:
        view = ClusterPoller(target, Listener()).probe_with_leader()
        assert [len(application_members.ask(view, target.network).members) for _ in range(2)] == [3, 3]


def test_a_database_that_does_not_exist_is_not_created(cluster, database, monkeypatch):
    missing = f"no-{database}"
    monkeypatch.setattr(type(applications.by_name("lxd")), "database", missing)
    view = observer_for_lxd(cluster.addresses).probe_with_leader()
    assert [node.application_state for node in view.nodes] == [None] * 3
    assert not exists(missing, view.leader.address, view.leader.members, Network())


def test_members_without_heartbeats_are_one_problem_that_names_the_leader(lxd):
    assert lxd.health()["state"] == "green"
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(600)}")
    [problem] = lxd.health()["problems"]
    assert problem == Facts("LXD counts m1", "m2", "m3", "offline", "10 minutes", "no recent heartbeats", "restart LXD")
    assert "clock" not in problem
    assert lxd.metrics()["dqlite_product_members_offline"] == 3


def test_a_restart_is_advised_only_if_the_heartbeats_stay_away(lxd):
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(600)}")
    [problem] = lxd.health()["problems"]
    assert problem.partition("restart")[0] == Facts("a restore", "Wait 20 s", "--write")


@pytest.mark.timing
def test_heartbeats_that_stay_away_after_a_restore_are_only_a_warning(lxd, monkeypatch):
    monkeypatch.setattr(readiness, "APPLICATION_WAIT_SECONDS", 0.0)
    network = Network()
    network.application = applications.by_name("lxd")
    target, listener = Target(lxd.addresses, network, wait=1.0), Mock(Listener)
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(600)} WHERE name = 'm2'")
    readiness.wait_after_restore("another", target, listener)
    listener.warning.assert_not_called()
    readiness.wait_after_restore(lxd.database, target, listener)
    listener.warning.assert_called_once_with(Facts("restore is done", "m2 as offline", "dqshell health"))


def test_a_command_that_only_the_leader_accepts_names_its_machine(lxd):
    leader = lxd.health()["leader"]
    lxd.run("DELETE FROM nodes WHERE address = ?", next(one for one in lxd.addresses if one != leader))
    assert lxd.health()["problems"] == [Facts(f"the leader m{lxd.addresses.index(leader) + 1}", "remove-raft-node")]


def test_a_leader_that_stamps_its_own_row_needs_no_restart(lxd):
    lxd.run(f"UPDATE nodes SET heartbeat = {AGO.format(600)} WHERE address <> ?", lxd.health()["leader"])
    [problem] = lxd.health()["problems"]
    assert problem == Facts("offline", "just started", "failed heartbeats")
    assert "restart" not in problem


def test_a_leader_whose_clock_is_behind_is_found_although_its_heartbeats_look_fresh_there(lxd, monkeypatch):
    monkeypatch.setattr("dqshell.applications.lxd.time", lambda: time.time() + 300)
    assert lxd.health()["problems"] == [Facts("offline", "the leader", "5 minutes behind that of this machine")]


def test_a_member_that_is_pending_or_down_is_not_blamed_on_a_clock(lxd):
    sql = f"INSERT INTO nodes (name, address, state, heartbeat) VALUES (?, ?, ?, {AGO.format(600)})"
    lxd.run(sql, "joining", "joining.invalid:1", 1)
    lxd.run(sql, "gone", "gone.invalid:1", 0)
    offline = [problem for problem in lxd.health()["problems"] if "offline" in problem]
    assert offline == ["LXD counts gone (gone.invalid:1) as offline: no heartbeat for 10 minutes"]


def test_a_heartbeat_that_is_no_time_is_not_judged(lxd):
    lxd.run("UPDATE nodes SET heartbeat = ''")
    assert lxd.health()["state"] == "green"
    assert "dqlite_product_members_offline" not in lxd.metrics()


def test_an_evacuated_member_is_a_warning(lxd):
    lxd.run("UPDATE nodes SET state = 2 WHERE name = 'm2'")
    found = lxd.health()
    assert (found["state"], found["warnings"][-1]) == ("green", Facts("m2", "is evacuated", "lxc cluster restore m2"))
    assert lxd.metrics()["dqlite_product_members_evacuated"] == 1


def test_failure_domains_are_those_of_the_table(lxd):
    assert lxd.health()["warnings"] == []
    lxd.run("UPDATE nodes SET failure_domain_id = 2")
    assert lxd.health()["warnings"] == [Facts("all voters are in the same failure domain, rack2", "can stop")]
    lxd.run("UPDATE nodes SET failure_domain_id = id")
    assert lxd.health()["warnings"] == []
