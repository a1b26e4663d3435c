"""Drains and rolling restarts of a real LXD, also of members that are evacuated, or in the middle of an upgrade."""

import json
import signal
import subprocess

import pytest

from tests.cli.program import surroundings
from tests.cluster.reboots import Machines
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.peers.maintenance import Application, maintain
from tests.peers.test_lxd_health import members
from tests.peers.test_recovery import lxc

__all__ = ["members"]

pytestmark = [pytest.mark.peers, pytest.mark.timeout(600)]


def test_each_command_of_maintenance_beside_writes(members, tmp_path):
    numbers = {member.address: number for number, member in members.running.items()}
    directories = {member.address: member.home / "database/global" for member in members.running.values()}
    where = {"LXD_DIR": str(members.running[1].home)}

    def create(name):
        words, env = ["timeout", "20", "lxc", "profile", "create", name], surroundings(**where, HOME=str(tmp_path))
        return subprocess.run(words, env=env, input=b"", capture_output=True, check=False).returncode == 0

    lxd = Application("lxd", where, directories, lambda address: members.restart(numbers[address]), create)
    confirmed = maintain(lxd, tmp_path / "state")
    profiles = json.loads(members.running[2].lxc("profile", "list", "--format", "json"))
    assert {profile["name"] for profile in profiles} >= confirmed


def test_each_member_is_evacuated_for_its_restart_and_restored_by_ready(members, tmp_path):
    numbers = {member.address: number for number, member in members.running.items()}

    def reboot(address, _):
        members.evacuate(numbers[address])
        members.restart(numbers[address])

    restore = f'LXD_DIR={tmp_path}/$NODE_NAME lxc cluster restore --force "$NODE_NAME"'
    machines = Machines(tmp_path / "state", reboot)
    done = machines.rolling_restart("-C", "lxd", "--ready", restore, LXD_DIR=str(members.running[1].home))
    assert (done.code, sorted(machines.asked)) == (0, sorted(numbers)), done
    assert "is evacuated" not in done.stderr
    assert members.with_status("Evacuated") == []


def test_a_second_drain_waits_for_the_member_that_is_still_down(members):
    assert members.dqshell("drain", "--yes", "m2").code == 0
    members.running[2].process.terminate()  # LXD 6 gives up its vote then
    members.running[2].process.wait(60)
    refused = members.dqshell("drain", "--yes", "m3")
    assert refused.code == 7, refused
    assert "Start m2" in refused.stderr or f"Start {members.running[2].address}" in refused.stderr, refused

    members.start(2)
    assert members.dqshell("undrain", "--yes", "--wait", "60", "m2").code == 0
    wait_until(members.can_lose_a_member, "m2 is no voter again")
    assert members.dqshell("drain", "--yes", "m3").code == 0
    members.kill(3)
    lxc(members.running[1], "profile", "create", "later")


def test_a_restart_in_a_half_done_upgrade_takes_only_one_member_down(members, tmp_path):
    numbers = {member.address: number for number, member in members.running.items()}
    members.sql("UPDATE nodes SET api_extensions = api_extensions + 1 WHERE name = 'm1'")  # as a newer LXD does
    warning = Facts("warning", "upgrade", "half done", "m2 and m3")
    done = members.dqshell("drain", "--strict", "--dry-run", "--yes", "m2")
    assert (done.code, done.stderr) == (0, warning), done

    machines = Machines(tmp_path / "state", lambda address, _: members.restart(numbers[address], waits=False))
    done = machines.rolling_restart("-C", "lxd", "--wait", "15", "m2", "m3", LXD_DIR=str(members.running[1].home))
    assert (done.code, done.stderr, len(machines.asked)) == (124, warning, 1), done
    [untouched] = {2, 3} - {numbers[machines.asked[0]]}
    lxc(members.running[untouched], "profile", "list")


def test_no_member_waits_for_the_release_of_an_evacuated_one(members, tmp_path):
    members.join(4, members.running[1])  # LXD 6 takes the vote from an evacuated member, and three voters must remain
    members.evacuate(4)
    members.sql("UPDATE nodes SET api_extensions = api_extensions + 1 WHERE name = 'm4'")  # as a newer LXD does
    assert members.problem("half done")
    machines = Machines(tmp_path / "state", lambda *_: members.restart(2))
    done = machines.rolling_restart("-C", "lxd", "--no-proof", "m2", LXD_DIR=str(members.running[1].home))
    assert (done.code, "no requests" in done.stderr) == (0, False), done
    lxc(members.running[2], "profile", "list")


def test_the_drain_of_a_stopped_member_leaves_the_leader_alone(members):
    leader = members.dqshell("leader").stdout.strip()
    follower = next(number for number in (2, 3) if members.running[number].address != leader)
    members.kill(follower)
    done = members.dqshell("drain", "--yes", f"m{follower}")
    assert (done.code, done.stdout) == (0, Facts("can go down")), done
    assert members.dqshell("leader").stdout.strip() == leader


def test_health_finds_out_whether_the_member_on_this_machine_has_caught_up(members):
    def health(seconds):
        return json.loads(members.dqshell("health", "--write", "-f", "json", "--wait", seconds, on=2).stdout)[0]

    own = members.running[2]
    assert members.dqshell("transfer", "--yes", "m1").code == 0
    found = health("60")
    assert (found["local_write"]["stored"], found["caught_up"][own.address]) == (True, True), found

    own.process.send_signal(signal.SIGSTOP)
    found = health("8")
    assert found["local_write"] == {"node": own.address, "stored": False, "ms": None}
    assert not found["caught_up"].get(own.address)
    own.process.send_signal(signal.SIGCONT)
    lxc(members.running[1], "profile", "create", "later")
