"""rolling-restart: when a node counts as back, and what becomes of a run that does not get that far."""

import json
import re
import shlex
import threading
import time
from pathlib import Path

import pytest

from dqshell import applications
from dqshell.cluster.maintenance.rolling import rolling_restart as rolling_run
from dqshell.cluster.maintenance.rolling.rolling_restart import RollingRestart
from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.readiness.application_return import wait_until_online
from dqshell.cluster.status.poller import ClusterPoller
from dqshell.cluster.status.target import Target
from dqshell.driver import STANDBY, VOTER, Connection, Listener, Network, Session
from dqshell.errors import NodeUnreachable, Refused
from dqshell.output.console import Console
from tests.cli.test_rolling_restart import Site, site, states
from tests.cluster.reboots import restart
from tests.conftest import STEADY_LATENCY_MS
from tests.facts import Facts

__all__ = ["site"]

slow = pytest.mark.slow


def follow(site, advice):
    """Type all commands of the advice."""
    commands = re.findall(r"`dqshell ([^`]*)`", advice)
    assert commands, advice
    for command in commands:
        words = shlex.split(command)
        done = site.run(*words, *([] if "weight" in words else ["--yes"]))
        assert done.code == 0, done


@pytest.mark.slow
def test_a_node_stays_drained_for_everybody_until_it_is_ready(site, tmp_path):
    node, gate = site.follower, tmp_path / "gate"
    other = next(address for address in site.cluster.addresses if address != node)
    words = node, "--no-proof", "--ready", f'echo "HEALTH_WARN on $NODE_HOST"; test -e {gate}', "-f", "json"
    done = site.roll(*words, "--wait", "4")
    assert (done.code, states(done)) == (124, ["not undrained"]), done
    assert done.stderr == Facts("error", f"{node} is not ready", "exited with 1: HEALTH_WARN on 127.0.0.1")
    for second in ["drain", "--yes", other], ["rolling-restart", "--yes", "--exec", site.command]:
        done = site.run(*second, XDG_STATE_HOME=str(tmp_path / "elsewhere"))
        assert (done.code, done.stderr) == (7, Facts(node, "rolling restart", "not back in service")), done
    done = site.roll(node, "--no-proof", "--ready", f"test -e {gate} || ! touch {gate}", "-f", "json")
    assert (done.code, states(done), site.asked) == (0, ["done"], [node]), done
    assert site.roles_and_weights() == [("voter", 0)] * 3


@slow
def test_a_check_that_hangs_is_killed_and_undrain_gives_the_run_up(site, tmp_path):
    pid = tmp_path / "pid"
    ready = f"if [ -e {pid} ]; then sleep 600 & echo $! > {pid}; wait; else touch {pid}; fi"
    done = site.roll("--no-proof", "--ready", ready, "--wait", "4", "-f", "json")
    assert (done.code, states(done)) == (124, ["done", "not undrained", "pending"]), done
    cmdline = Path(f"/proc/{pid.read_text().strip()}/cmdline")
    assert not cmdline.exists() or not cmdline.read_bytes()
    changed = site.run("rolling-restart", "-q", "--dry-run", "--no-proof", "--exec", "another")
    assert changed.stderr == Facts("warning", site.asked[0], "another command", "--start-over", "had --ready"), changed
    done = site.run("undrain", "--yes", site.asked[1])
    assert (done.code, "cancels" in done.stderr, "has not restarted" in done.stderr) == (0, True, False), done
    done = site.roll("--no-proof")
    assert (done.code, done.stderr, sorted(site.asked[2:])) == (0, Facts("was given up"), site.cluster.addresses), done


@pytest.mark.slow
def test_a_weight_that_the_program_sets_at_its_start_stays(site):
    def reboot(address, process):
        process.kill()
        restart(site.cluster, address)
        with Connection.connect(address) as connection:
            connection.weight(9)

    node, site.reboot = site.follower, reboot
    assert [site.roll(node, "--no-proof").code for _ in range(2)] == [-9, 0]
    assert site.roles_and_weights()[site.number(node) - 1] == ("voter", 9)


@slow
def test_a_command_that_fails_is_never_hidden_and_a_person_can_stop_it(site, monkeypatch):
    failing = site.command.replace("exit 255", "exit 3")
    questions = []

    def answer(_, question, _plan=()):
        questions.append(question)
        if len(questions) > 1:
            raise Refused("cancelled")

    monkeypatch.setattr(Console, "confirm", answer)
    monkeypatch.setattr(Console, "will_ask", True)
    done = site.roll_in_this_process("--no-proof", "--stable", "0", "--exec", failing, "-f", "json")
    assert (done.code, states(done), questions[1]) == (1, ["pending"] * 3, Facts("exit code 3", "2 more nodes")), done
    assert site.roles_and_weights() == [("voter", 0)] * 3


@slow
@pytest.mark.parametrize("is_last", [False, True])
def test_a_command_that_fails_stops_a_script_although_the_node_has_restarted(site, is_last):
    nodes = [site.follower] * is_last
    failing = site.command.replace("exit 255", "exit 3")
    done = site.roll(*nodes, "--no-proof", "--exec", failing)
    assert (done.code, done.stderr, len(site.asked)) == (1, Facts("has restarted", "exit code 3"), 1), done
    assert site.roles_and_weights() == [("voter", 0)] * 3
    done = site.roll(*nodes, "--no-proof", "--exec", f"({failing}) || true")
    assert (done.code, len(site.asked)) == (0, 2 if is_last else 4), done


@slow
@pytest.mark.parametrize("spares", [0, 1])
def test_a_node_that_returns_with_an_empty_disk_is_replaced_as_advised(fresh_cluster, tmp_path, spares):
    site = Site(fresh_cluster(3, STEADY_LATENCY_MS, spares), tmp_path)
    node = site.follower
    number = site.number(node)

    def reinstall(*_):
        site.cluster.wipe(number)
        site.cluster.start(number)

    site.reboot = reinstall
    done = site.roll(node, "--no-proof")
    assert (done.code, done.stderr) == (1, Facts(node, "without its data")), done
    follow(site, done.stderr)
    role = "standby" if spares else "voter"
    assert site.run("add", "--yes", node, "--id", str(site.cluster.nodes[number - 1].id), "--role", role).code == 0
    done = site.roll(node, "--no-proof")
    assert (done.code, done.stdout, site.asked) == (0, "Restarted 1 node.\n", [node]), done
    assert site.run("health", "-q").stdout == Facts("3 voters, 3 online")
    assert site.run("health").code == 0


@pytest.mark.parametrize(("voters", "spares"), [(3, 1), pytest.param(4, 0, marks=slow)])
def test_the_advice_of_undrain_on_another_machine_leaves_three_voters(fresh_cluster, tmp_path, voters, spares):
    site = Site(fresh_cluster(voters, STEADY_LATENCY_MS, spares), tmp_path)
    node = site.follower
    assert site.run("drain", "--yes", node, XDG_STATE_HOME=str(tmp_path / "elsewhere")).code == 0
    done = site.run("undrain", "--yes", node)
    assert done.code == 1, done
    follow(site, done.stderr)
    assert sorted(site.roles_and_weights()) == [("stand-by", 0), *[("voter", 0)] * 3]


@pytest.mark.timing
@pytest.mark.sampled(1)
@pytest.mark.parametrize("command", ["transfer --away-from", "drain", "remove"])
def test_every_handover_lets_a_running_write_end(site, command):
    results = []
    with Session(site.cluster.addresses, "shop") as session:
        session.run("BEGIN IMMEDIATE")
        session.run("INSERT INTO t VALUES (1)")
        leader = session.node
        application = threading.Timer(1.0, lambda: results.append(session.run("COMMIT")))
        application.start()
        done = site.run(*command.split(), leader, "--yes")
        application.join()
    assert (done.code, len(results)) == (0, 1), done
    assert site.run("leader").stdout.strip() != leader


@pytest.mark.slow
@pytest.mark.parametrize(("misses", "code"), [(1, 0), (3, 1)])
def test_a_node_that_misses_the_removal_of_its_marker_is_not_left_drained_silently(site, monkeypatch, misses, code):
    node = site.follower
    assert site.run("drain", "--yes", "--no-proof", node).code == 0
    errors = [NodeUnreachable("no answer", node=node)] * misses
    set_weight = Connection.weight

    def miss(connection, weight):
        if errors:
            raise errors.pop()
        set_weight(connection, weight)

    monkeypatch.setattr(Connection, "weight", miss)
    done = site.run("undrain", "--yes", node)
    assert done.code == code, done
    if code:
        assert site.run("undrain", "--yes", node).code == 0
    assert site.roles_and_weights() == [("voter", 0)] * 3


@pytest.mark.slow
def test_a_node_that_only_misses_a_request_is_not_said_to_have_gone_down(fresh_cluster, tmp_path, monkeypatch):
    cluster = fresh_cluster(1, spares=1)
    site, spare = Site(cluster, tmp_path), cluster.addresses[1]
    why_unsteady = rolling_run.why_unsteady

    def while_frozen(*arguments):
        monkeypatch.setattr(rolling_run, "why_unsteady", why_unsteady)
        cluster.pause(2)
        try:
            return why_unsteady(*arguments)
        finally:
            cluster.resume(2)

    monkeypatch.setattr(rolling_run, "why_unsteady", while_frozen)
    done = site.roll_in_this_process("--yes", "--stable", "2", "--timeout", "2", "--exec", site.command, spare)
    assert (done.code, done.stderr) == (0, Facts(f"waiting for {spare} again", "no answer")), done
    assert "gone down" not in done.stderr


# The tables of LXD on plain nodes. tests/twin and tests/peers have LXD itself.

LXD = "-C", "lxd", "--transport", "tcp"


@pytest.fixture
def lxd(fresh_cluster, tmp_path):
    site = Site(fresh_cluster(3, STEADY_LATENCY_MS, 1), tmp_path, "db.bin")
    rows = ", ".join(f"('m{site.number(address)}', '{address}')" for address in site.cluster.addresses)
    script = f"""
        CREATE TABLE nodes (id INTEGER PRIMARY KEY, name, address, schema DEFAULT 60, api_extensions DEFAULT 300,
            state DEFAULT 0, heartbeat DEFAULT (datetime('now', '+1 hour')));
        CREATE TABLE nodes_roles (node_id, role);
        INSERT INTO nodes (name, address) VALUES {rows}"""
    assert site.run("db.bin", script).code == 0
    return site


def beat(lxd, address, when):
    done = lxd.run("db.bin", f"UPDATE nodes SET heartbeat = datetime('now', '{when}') WHERE address = '{address}'")
    assert done.code == 0, done


@pytest.mark.slow
@pytest.mark.parametrize("last", ["-5 seconds", pytest.param("-1 hour", marks=slow)])
def test_the_roles_are_left_to_the_application_and_its_next_heartbeat_is_waited_for(lxd, last):
    before = lxd.roles_and_weights()

    def reboot(address, process):
        assert [role for role, _ in lxd.roles_and_weights()] == [role for role, _ in before]
        beat(lxd, address, last)
        restart(lxd.cluster, address)
        time.sleep(3)
        assert process.poll() is None
        beat(lxd, address, "+1 second")

    lxd.reboot = reboot
    done = lxd.roll(*LXD, lxd.follower, "--no-proof")
    assert (done.code, "not checked" in done.stderr, lxd.roles_and_weights()) == (0, False, before), done


@pytest.mark.slow
def test_no_node_goes_down_while_the_application_misses_another(lxd, monkeypatch):
    monkeypatch.setattr("dqshell.cluster.readiness.application_return.APPLICATION_WAIT_SECONDS", 0.0)
    beat(lxd, lxd.cluster.addresses[3], "-1 hour")
    done = lxd.run(*LXD, "rolling-restart", "--yes", "--wait", "1", "--exec", lxd.command, lxd.follower)
    assert (done.code, done.stderr, lxd.asked) == (124, Facts("LXD counts m4 as offline", "--force"), []), done
    assert lxd.run(*LXD, "-q", "drain", "--dry-run", lxd.follower).stderr == Facts("warning", "as offline")


@pytest.mark.slow
def test_a_member_that_waits_for_the_upgrade_of_the_others_is_not_waited_for(lxd):
    node = lxd.follower
    beat(lxd, node, "-1 hour")
    assert lxd.run("db.bin", f"UPDATE nodes SET schema = 61 WHERE address = '{node}'").code == 0
    done = lxd.run(*LXD, "undrain", "--yes", node)
    assert (done.code, done.stderr) == (0, Facts("not checked", "until all members are upgraded")), done


def set_schema(lxd, address, schema):
    done = lxd.run("db.bin", f"UPDATE nodes SET schema = {schema} WHERE address = '{address}'")
    assert done.code == 0, done


def reboot_with_schema(lxd, schema):
    def reboot(address, _):
        restart(lxd.cluster, address)
        time.sleep(0.5)  # its dqlite answers before it writes its versions
        set_schema(lxd, address, schema)

    lxd.reboot = reboot


@pytest.mark.slow
@pytest.mark.parametrize("by_hand", [False, True])
def test_a_run_stops_at_a_member_that_keeps_the_old_release_and_goes_on_with_the_upgrade(lxd, by_hand):
    *old, new = lxd.cluster.addresses
    set_schema(lxd, new, 61)
    done = lxd.run(*LXD, "-q", "rolling-restart", "--exec", lxd.command)
    assert (done.code, done.stderr) == (7, Facts("warning", "half done", "m1, m2 and m3", "--yes")), done

    words = *LXD, "--no-proof", *old
    done = lxd.roll(*words, "--wait", "5")
    [stopped] = lxd.asked
    assert (done.code, done.stderr) == (124, Facts(f"m{lxd.number(stopped)} still has the old release")), done

    if by_hand:
        set_schema(lxd, stopped, 61)
    reboot_with_schema(lxd, 61)
    done = lxd.roll(*words, "--exec", f": upgrade; {lxd.command}")
    assert (done.code, sorted(lxd.asked)) == (0, sorted(old if by_hand else [stopped, *old])), done


@pytest.mark.slow
@pytest.mark.parametrize("schema", [61, 59])
def test_a_run_may_upgrade_or_downgrade_the_members(lxd, schema):
    reboot_with_schema(lxd, schema)
    done = lxd.roll(*LXD, "--no-proof", "--stable", "1", *lxd.cluster.addresses[2:])
    assert (done.code, len(lxd.asked), "half done" in done.stderr) == (0, 2, False), done


@pytest.mark.slow
def test_a_member_that_never_finished_joining_is_no_sign_of_an_upgrade(lxd):
    assert lxd.run("db.bin", "INSERT INTO nodes (name, address, schema, state) VALUES ('m9', '', 1, 1)").code == 0
    done = lxd.run(*LXD, "drain", "--dry-run", lxd.follower)
    assert (done.code, "upgrade" in done.stderr) == (0, False), done


@pytest.mark.slow
@pytest.mark.parametrize("schema", [61, 59])
def test_the_release_of_an_evacuated_member_counts_only_for_its_own_restart(lxd, schema, monkeypatch):
    monkeypatch.setattr("dqshell.cluster.readiness.application_return.APPLICATION_WAIT_SECONDS", 0.0)
    node = lxd.follower
    assert lxd.run("db.bin", f"UPDATE nodes SET state = 2, schema = {schema} WHERE name = 'm4'").code == 0
    for command in "drain", "rolling-restart":
        done = lxd.run(*LXD, command, "--dry-run", node)
        assert (done.code, "upgrade" in done.stderr) == (0, False), done
        assert lxd.run(*LXD, command, "--dry-run", "m4").stderr == Facts("half done", "m4 serves no requests")
    beat(lxd, node, "-1 hour")
    done = lxd.run(*LXD, "undrain", "--yes", "--wait", "1", node)
    assert (done.code, done.stderr) == (124, Facts("as offline")), done


@pytest.mark.slow
def test_incus_serves_beside_a_member_with_more_api_extensions(lxd):
    assert lxd.run("db.bin", "UPDATE nodes SET api_extensions = 301 WHERE name = 'm4'").code == 0
    for name, waits in ("lxd", True), ("incus", False):
        done = lxd.run("-C", name, "--transport", "tcp", "drain", "--dry-run", lxd.follower)
        assert (done.code, "no requests" in done.stderr) == (0, waits), done


@pytest.mark.slow
def test_a_drain_that_has_changed_roles_is_reversed_without_giving_a_vote(lxd, monkeypatch):
    """Released versions have drained LXD as they drain a plain cluster."""
    monkeypatch.setattr("dqshell.cluster.readiness.application_return.APPLICATION_WAIT_SECONDS", 0.0)
    node = lxd.follower
    assert lxd.run("drain", "--yes", node).code == 0
    done = lxd.run(*LXD, "undrain", "--yes", node)
    assert (done.code, done.stderr) == (0, Facts("warning", "LXD has not chosen another voter")), done
    rows = json.loads(lxd.run("nodes", "-f", "json").stdout)
    assert [row["address"] for row in rows if row["role"] != "voter"] == [node, lxd.cluster.addresses[3]]
    assert ({row["weight"] for row in rows}, list(lxd.home.rglob("drained/*.json"))) == ({0}, [])


@pytest.mark.slow
def test_voters_that_must_not_lead_still_pass_the_quorum_check(lxd):
    assert lxd.run("db.bin", "UPDATE nodes SET state = 2").code == 0
    done = lxd.roll(*LXD, lxd.follower)
    assert (done.code, "not proven" in done.stderr) == (0, False), done


@slow
def test_a_voter_that_the_application_has_chosen_meanwhile_does_not_fail_the_next_check(lxd):
    first, second, third, spare = lxd.cluster.addresses
    assert lxd.run("transfer", "--yes", first).code == 0

    def reboot(address, _):
        if len(lxd.asked) == 1:
            with Connection.connect(lxd.run("leader").stdout.strip()) as leader:
                ids = {member.address: member.id for member in leader.cluster()}
                leader.assign(ids[spare], VOTER)
                leader.assign(ids[address], STANDBY)
        restart(lxd.cluster, address)

    lxd.reboot = reboot
    done = lxd.roll(*LXD, second, third)
    assert (done.code, sorted(lxd.asked)) == (0, [second, third]), done


@pytest.mark.slow
def test_a_node_that_misses_the_last_look_loses_its_marker_anyway(fresh_cluster, tmp_path, monkeypatch) -> None:
    cluster = fresh_cluster(1, spares=1)
    site, spare = Site(cluster, tmp_path), cluster.addresses[1]
    members, put_back = ClusterAdmin.members, RollingRestart._put_back

    def while_frozen(admin):
        monkeypatch.setattr(ClusterAdmin, "members", members)
        cluster.pause(2)
        try:
            return members(admin)
        finally:
            cluster.resume(2)

    def put_back_after_a_miss(*arguments):
        monkeypatch.setattr(ClusterAdmin, "members", while_frozen)
        return put_back(*arguments)

    monkeypatch.setattr(RollingRestart, "_put_back", put_back_after_a_miss)
    done = site.roll_in_this_process("--yes", "--stable", "0", "--timeout", "2", "--exec", site.command, spare)
    assert (done.code, site.roles_and_weights()) == (0, [("voter", 0), ("spare", 0)]), done


@pytest.mark.slow
def test_an_evacuation_that_has_ended_during_a_wait_is_not_remembered(lxd, monkeypatch):
    monkeypatch.setattr("dqshell.cluster.status.application_members._MAX_LIST_AGE_SECONDS", 3600.0)
    network = Network()
    network.application = applications.by_name("lxd")
    target = Target(lxd.cluster.addresses, network)
    poller = ClusterPoller(target, Listener())
    assert lxd.run("db.bin", "UPDATE nodes SET state = 2").code == 0
    assert poller.probe_with_leader().nodes[0].is_evacuated
    assert lxd.run("db.bin", "UPDATE nodes SET state = 0").code == 0
    wait_until_online(target.addresses, target, Listener())
    assert not poller.probe_with_leader().nodes[0].is_evacuated


@pytest.mark.slow
def test_a_vote_that_an_evacuation_has_cost_is_to_be_restored(lxd):
    node = lxd.follower
    with Connection.connect(lxd.run("leader").stdout.strip()) as leader:
        ids = {member.address: member.id for member in leader.cluster()}
        leader.remove(ids[node])
    assert lxd.run("db.bin", "UPDATE nodes SET state = 2 WHERE name = 'm4'").code == 0
    for words in ["rolling-restart"], ["drain", lxd.run("leader").stdout.strip()]:
        done = lxd.run(*LXD, *words, "--dry-run")
        assert (done.code, done.stderr) == (7, Facts("lxc cluster restore m4")), done


@pytest.mark.slow
def test_a_member_that_has_come_back_without_its_vote_is_waited_for(lxd):
    node, leader_address = lxd.follower, lxd.run("leader").stdout.strip()
    with Connection.connect(leader_address) as leader:
        leader.assign(next(member.id for member in leader.cluster() if member.address == node), STANDBY)
    done = lxd.run(*LXD, "drain", leader_address, "--dry-run")
    assert (done.code, done.stderr) == (7, Facts("LXD chooses the voters", "check again")), done
