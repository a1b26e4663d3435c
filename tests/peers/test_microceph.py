"""Follow dqshell's advice on the MicroCeph that is on PATH. Its daemon is the referee: it must take a new member."""

import re
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.driver import Network
from dqshell.driver.transport import Tls, dialer
from tests.data_directory.build import flip
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.peers.maintenance import Application, maintain
from tests.peers.microceph import PATIENCE_SECONDS, STATE, Machine
from tests.screens.commands import command_in, commands_in

pytestmark = [
    pytest.mark.peers,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.skipif(
        not (shutil.which("microcephd") and shutil.which("microceph")),
        reason="MicroCeph is optional, and is not on PATH",
    ),
]


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[list[Machine]]:
    """Five machines, of which the first three are a cluster."""
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        pytest.skip("MicroCeph is only run as root, and where there is no network (./dev peers)")
    machines = [Machine(tmp_path, number) for number in range(1, 6)]
    first = machines[0]
    try:
        first.bootstrap()
        for machine in machines[1:3]:
            machine.join(first)
        wait_for_health(first, "green: 3 voters")
        yield machines
    finally:
        for machine in machines:
            machine.kill()


def wait_for_health(machine: Machine, words: str) -> str:
    """Return the first output of `health` that has these words."""
    said = []

    def has_them() -> bool:
        said.append(machine.dqshell("health --wait 0").stdout)
        return words in said[-1]

    wait_until(has_them, f"health does not say {words!r}", PATIENCE_SECONDS)
    return said[-1]


def check_that_it_grows(member: Machine, new: Machine, *others: Machine) -> None:
    wait_for_health(member, "green")
    new.join(member)
    assert set(member.roles()) == {machine.name for machine in (member, new, *others)}


def check_that_it_cannot_grow(member: Machine) -> None:
    """MicroCeph compares its lists of members again and again for 5 s. If that time ends in the middle of a comparison,
    the error does not give the reason, so the question is repeated."""
    for _ in range(3):
        refusal = member.run("microceph cluster add m4").stderr
        if "Failed to gather membership data" not in refusal:
            break
    assert refusal == Facts("membership is inconsistent")


def remove_all(machine: Machine, advice: str) -> None:
    for command in commands_in(advice):
        if "cluster remove" in command:
            done = machine.run(command)
            assert done.code == 0 or ("even if it ends with an error" in advice and "post-remove" in done.stderr), done


def recover(machine: Machine, command: str) -> None:
    """Run the command on a stopped member, and follow the steps that it prints."""
    steps = machine.succeed(f"{command} --yes").stdout
    machine.start()
    remove_all(machine, steps)


def test_members_come_and_go_after_each_command_of_maintenance(machines: list[Machine], tmp_path: Path) -> None:
    m1, m2, m3, m4, _ = machines
    members = {member.address: member for member in (m1, m2, m3)}
    directories = {address: member.state / "database" for address, member in members.items()}
    (tmp_path / "var").symlink_to(m1.var)

    def create(name: str) -> bool:
        return m1.run(f"microceph cluster sql \"INSERT INTO config (key, value) VALUES ('{name}', '')\"").code == 0

    where = {"DQSHELL_ROOT": str(tmp_path)}
    microceph = Application("microceph", where, directories, lambda address: members[address].restart(), create)
    confirmed = maintain(microceph, tmp_path / "state")
    assert set(re.findall(r"\w+", m2.succeed("microceph cluster sql 'SELECT key FROM config'").stdout)) >= confirmed
    check_that_it_grows(m1, m4, m2, m3)
    m1.succeed("microceph cluster remove --force m4")
    assert set(m1.roles()) == {"m1", "m2", "m3"}


def test_a_leftover_spare_keeps_new_members_out_until_the_advised_cure(machines: list[Machine]) -> None:
    m1, m2, m3, m4, _ = machines
    tls = Tls(f"{m1.state}/server.crt", f"{m1.state}/server.key", pin=f"{m1.state}/cluster.crt")
    with Network(20.0, dialer("microcluster", tls)).connect(m1.dqshell("leader").stdout.strip()) as connection:
        connection.add(7, "127.0.0.1:1")
    check_that_it_cannot_grow(m1)
    done = m1.dqshell("health")
    assert (done.code, done.stdout) == (6, Facts("temporary spare"))
    m1.succeed(command_in(done.stdout, "127.0.0.1:1"))
    check_that_it_grows(m1, m4, m2, m3)


def test_the_advised_recovery_works(machines: list[Machine]) -> None:
    m1, m2, m3, m4, _ = machines
    m1.kill()
    m3.kill()
    command = command_in(wait_for_health(m2, "dqshell recover"), "dqshell recover")
    m2.kill()
    recover(m2, command)
    check_that_it_grows(m2, m4)


def test_the_advised_recovery_from_two_directories_works(machines: list[Machine]) -> None:
    *members, new = machines
    members[3].join(members[0])
    settled = ["stand-by", "voter", "voter", "voter"]
    wait_until(lambda: sorted(members[0].roles().values()) == settled, "there is no stand-by", PATIENCE_SECONDS)
    roles = members[0].roles()
    lost = [member for member in members if roles[member.name] == "voter"][:2]
    first, second = (member for member in members if member not in lost)
    for member in lost:
        member.kill()
    command = command_in(wait_for_health(first, "DIR2"), "dqshell recover")
    first.kill()
    second.kill()
    shutil.copytree(second.state, first.var / "copy", ignore=shutil.ignore_patterns("*.socket"))
    recover(first, command.replace("DIR1", f"{STATE}/database").replace("DIR2", "/var/copy"))
    second.start()
    check_that_it_grows(first, new, second)


def test_a_member_that_dqlite_lacks_is_a_problem_until_the_advised_cure(machines: list[Machine]) -> None:
    m1, m2, m3, m4, _ = machines
    m3.kill()
    m1.succeed("dqshell -C microceph remove --force --yes m3")
    wait_until(lambda: m1.roles()["m3"] == "", "no heartbeat empties the role", PATIENCE_SECONDS)
    check_that_it_cannot_grow(m1)
    done = m1.dqshell("health")
    assert (done.code, done.stdout) == (6, Facts("MicroCeph lists m3", "dqlite does not"))
    m1.succeed(command_in(done.stdout, "cluster remove"))
    check_that_it_grows(m1, m4, m2)


def test_a_member_that_only_dqlite_lists_is_removed_as_advised(machines: list[Machine]) -> None:
    m1, m2, m3, m4, m5 = machines
    m1.succeed(f"dqshell -C microceph add --id 5 --force --yes {m5.address}")
    check_that_it_cannot_grow(m1)
    m1.succeed(command_in(m1.dqshell("health").stdout, "remove --yes"))
    check_that_it_grows(m1, m4, m2, m3)


def test_a_member_with_a_damaged_log_gets_a_new_one_as_advised(machines: list[Machine]) -> None:
    m1, m2, m3, m4, _ = machines
    m3.kill()
    flip(m3.state / "database/open-1", 2000)
    command = command_in(wait_for_health(m3, "needs a new copy of the data"), "remove --force --yes")
    m3.succeed(f"snap() {{ :; }}; {command}")  # there is no snapd, so the test stops and starts the daemon
    m3.start()
    wait_for_health(m3, "green: 3 voters")
    check_that_it_grows(m1, m4, m2, m3)


@pytest.mark.parametrize("left", [1, 2])
def test_the_former_members_in_a_backup_can_be_removed_as_restore_says(machines: list[Machine], left: int) -> None:
    m1, *others = machines[:left]
    m1.succeed("dqshell -C microceph backup three.db")
    for machine in machines[left:3]:
        m1.succeed(f"microceph cluster remove --force {machine.name}")
        machine.kill()
    wait_for_health(m1, "green")
    said = m1.succeed("dqshell -C microceph restore --force --yes three.db db.bin").stderr
    wait_until(lambda: m1.roles()["m3"] == "", "no heartbeat empties the role", PATIENCE_SECONDS)
    check_that_it_cannot_grow(m1)
    remove_all(m1, said)
    check_that_it_grows(m1, machines[3], *others)
