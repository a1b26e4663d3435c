"""`health` on a real LXD that is broken in one way after another. Every printed step is typed."""

import json
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dqshell import temporary_spare
from dqshell.driver import SPARE, VOTER, Network
from dqshell.driver.transport import Tls, dialer
from tests.certificates import make
from tests.cli.program import surroundings, within
from tests.cli.test_metrics import samples
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.peers.conftest import demand_lxd
from tests.peers.test_recovery import LxdMembers, lxc, lxd_daemon
from tests.screens.commands import command_in

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]

OFFLINE = 'dqlite_product_members_offline{cluster="lxd"}'


class Cluster(LxdMembers):
    def dqshell(self, *words, on=1):
        return within("-C", "lxd", *words, LXD_DIR=str(self.running[on].home))

    def sql(self, statement):
        assert self.dqshell("-e", statement).code == 0

    def problem(self, words, on=1):
        done = self.dqshell("health", on=on)
        assert done.code == 6, done
        return next(line for line in done.stdout.splitlines() if line.startswith("problem: ") and words in line)

    def awaited(self, words, on=1):
        """The first answer of `health` that has these words. While members start or elect, the next one may differ."""
        answers = []

        def has_them():
            answers.append(self.dqshell("health", on=on).stdout)
            return words in answers[-1]

        wait_until(has_them, f"health does not say {words!r}")
        return answers[-1]

    def follow(self, message, containing=""):
        """Type the command that a message suggests."""
        command = command_in(message, containing)
        script = f'dqshell() {{ {sys.executable} -m dqshell "$@"; }}; {command}'
        env = surroundings(LXD_DIR=str(self.running[1].home), HOME=str(self.home))
        done = subprocess.run(["sh", "-c", script], env=env, capture_output=True, text=True, timeout=90, check=False)
        assert done.returncode == 0, (command, done.stderr)

    def follow_beside_a_writer(self, message, containing):
        """Type the command while another client holds the write lock for a moment, as LXD's heartbeats do."""
        words = [sys.executable, "-m", "dqshell", "-C", "lxd"]
        env = surroundings(LXD_DIR=str(self.running[1].home), HOME=str(self.home))
        with subprocess.Popen(words, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writer:
            print("BEGIN IMMEDIATE;\n.print locked\n.shell sleep 2\nROLLBACK;", file=writer.stdin)
            writer.stdin.close()
            assert writer.stdout.readline() == "locked\n"
            self.follow(message, containing)
        assert writer.returncode == 0

    def kill(self, number):
        self.running[number].process.kill()
        self.running[number].process.wait()

    def restart(self, number, waits=True):
        self.running[number].process.terminate()  # as systemd does
        self.running[number].process.wait(60)
        self.start(number, waits)

    def evacuate(self, number):
        """The releases have different options to skip the question."""
        lxc(self.running[number], "cluster", "evacuate", f"m{number}", input="yes\n")

    def bare_client(self):
        """A connection to the first member."""
        home, address, _ = self.running[1]
        tls = Tls(f"{home}/server.crt", f"{home}/server.key", pin=f"{home}/cluster.crt")
        return Network(20.0, dialer("lxd", tls)).connect(address)

    def listed(self):
        """What LXD itself says about its members, by name."""
        env = surroundings(LXD_DIR=str(self.running[1].home), HOME=str(self.home))
        words = ["lxc", "cluster", "list", "--format", "json"]
        done = subprocess.run(words, env=env, capture_output=True, text=True, timeout=60, check=True)
        return {member["server_name"]: member for member in json.loads(done.stdout)}

    def with_status(self, status):
        return [name for name, member in self.listed().items() if member["status"] == status]

    def is_green(self):
        return self.dqshell("health").code == 0

    def can_lose_a_member(self):
        """Green is not enough: beside two members, LXD keeps one voter, and promotes the others only later."""
        done = self.dqshell("health")
        return done.code == 0 and "3 voters" in done.stdout and "about the members: it lists" not in done.stdout


@pytest.fixture
def members(tmp_path, free_port):
    demand_lxd()
    members = Cluster(tmp_path, free_port)
    try:
        members.form(3)
        wait_until(members.can_lose_a_member, "LXD is not green")
        yield members
    finally:
        members.kill_all()


def test_each_problem_is_mended_by_its_command(members, free_port):
    first = members.running[1]
    columns = "name, description, address, schema, api_extensions, arch, state"
    ghost = f"127.0.0.29:{free_port}"
    members.sql(f"INSERT INTO nodes ({columns}) SELECT 'm9', '', '{ghost}', 1, 1, arch, 1 FROM nodes WHERE id = 1")
    pem = Path(make(members.home, "m9", "DNS:m9").cert).read_text()  # a member is trusted before it is pending
    trusted = {"name": "m9", "type": "server", "certificate": "".join(pem.split("-----")[2].split())}
    lxc(first, "query", "--request", "POST", "--data", json.dumps(trusted), "/1.0/certificates")
    pending = members.problem("m9")
    members.follow_beside_a_writer(pending, "UPDATE")
    members.follow(pending, "cluster remove")
    wait_until(members.is_green, "the pending member is still there")

    assert members.dqshell("add", ghost, "--id", "99", "--force", "--yes").code == 0
    members.follow(members.problem("but LXD does not"))
    wait_until(members.is_green, "dqlite still lists it")

    members.kill(1)  # the first member would found a cluster if its directory were empty
    segment = min((first.home / "database/global").glob("0*-0*"), key=lambda path: path.name)
    segment.write_bytes(segment.read_bytes()[:-16] + b"\xff" * 16)
    cure = "needs a new copy of the data, which the leader can send. The command"
    [problem] = [line for line in members.awaited(cure).splitlines() if line.startswith("problem: ") and cure in line]
    members.follow(problem.removesuffix(" && systemctl restart lxd --no-block"))
    first = members.start(1)
    wait_until(members.can_lose_a_member, "it is no voter again")

    members.kill(3)
    assert "Start it: systemctl restart lxd --no-block" in members.problem("of this machine", on=3)
    members.sql("UPDATE nodes SET schema = schema - 1 WHERE name = 'm3'")
    members.follow(members.problem("upgrade is half done: m3"))
    assert "upgrade" not in members.dqshell("health").stdout

    members.follow(members.dqshell("remove", "m3", "--yes").stderr, "cluster remove")
    members.join(4, first)
    wait_until(members.is_green, "the new member has not made it green")
    lxc(first, "cluster", "list")


def test_health_agrees_with_lxd_about_the_states_of_members(members):
    first = members.running[1]
    assert {member["failure_domain"] for member in members.listed().values()} == {"default"}
    assert "warning" not in members.dqshell("health").stdout
    for name, member in members.listed().items():
        first.lxc("cluster", "edit", name, input=json.dumps({**member, "failure_domain": "cellar"}))
    assert "all voters are in the same failure domain, cellar" in members.dqshell("health").stdout
    for name, member in members.listed().items():
        first.lxc("cluster", "edit", name, input=json.dumps({**member, "failure_domain": f"rack-{name}"}))
    assert len({member["failure_domain"] for member in members.listed().values()}) == 3
    assert "failure domain" not in members.dqshell("health").stdout

    members.evacuate(2)
    assert members.with_status("Evacuated") == ["m2"]
    lines = members.dqshell("health").stdout.splitlines()
    [warning] = [line for line in lines if line.startswith("warning: m2 ")]
    assert "evacuated" in warning
    [advice] = [line for line in lines if "cluster restore" in line]  # LXD 6 also takes its vote, which is a problem
    members.follow(f"{advice} --force")  # it would ask
    assert members.with_status("Evacuated") == []
    assert "evacuated" not in members.dqshell("health").stdout

    for number, member in members.running.items():
        assert members.dqshell("describe", "self", on=number).stdout.startswith(f"{member.address}|")


def test_a_leader_that_does_not_know_of_its_vote_is_cured_by_a_restart(members):
    first = members.running[1]
    # While LXD 6 lacks stand-bys, it adjusts the roles after each heartbeat, and would take the vote of m2 at once.
    lxc(first, "config", "set", "cluster.max_standby", "0")
    # m2 starts as a member does that has heard of losing its vote, and has got it back by a bare ASSIGN since.
    members.kill(2)
    with closing(sqlite3.connect(members.running[2].home / "database/local.db")) as local:
        with local:
            local.execute("UPDATE raft_nodes SET role = ? WHERE id = 2", [SPARE])
        members.start(2)
        stored = "SELECT role FROM raft_nodes WHERE id = 2"
        wait_until(lambda: local.execute(stored).fetchall() == [(VOTER,)], "no heartbeat has corrected the file")
    with members.bare_client() as client:
        client.transfer(2)
    # Keep the default cluster.offline_threshold. With a lower one, all members can look offline for a moment before m1
    # has written its last round of heartbeats, and this wait would end too early.
    wait_until(lambda: len(members.with_status("Offline")) == 3, "LXD does not count them as offline")

    problem = members.problem("as offline")
    assert problem == Facts(
        "m2 has recorded no recent heartbeats", "its node is a voter", "LXD on m2", "systemctl restart lxd"
    )
    assert "clock" not in problem
    assert samples(members.dqshell("health", "-f", "prometheus").stdout)[OFFLINE] == 3

    members.restart(2)
    wait_until(lambda: len(members.with_status("Online")) == 3, "the restart has not cured it")
    wait_until(members.is_green, "m2 does not get its vote back", 120)  # LXD 6 takes it at a shutdown


def test_a_replaced_certificate_is_found_on_its_member_and_cured_as_advised(members):
    home = members.running[2].home
    assert "server.crt" not in members.dqshell("health", on=2).stdout
    members.kill(2)
    for name in "server.crt", "server.key":
        (home / name).rename(home / f"{name}.old")
    process = lxd_daemon(members.home, 2)  # it makes new ones, and may never get ready
    try:
        wait_until((home / "server.key").exists, "LXD has made no new certificate")
        said = members.awaited("is not one that", on=2)
        assert said == Facts("server.crt", "m2 is listed with", "back", "systemctl restart lxd")
        assert "has damage" not in said
    finally:
        process.kill()
        process.wait()
    for name in "server.crt", "server.key":
        (home / f"{name}.old").rename(home / name)
    members.start(2)
    wait_until(lambda: members.dqshell("health", on=2).code == 0, "the old files have not cured it")


def test_a_leftover_spare_in_local_db_is_no_server_and_has_one_cure(members):
    wait_until(members.can_lose_a_member, "the cluster is not formed")
    with members.bare_client() as connection:
        connection.add(4711, temporary_spare.ADDRESS)

    def is_copied():
        with closing(sqlite3.connect(members.running[1].home / "database/local.db")) as local:
            return bool(local.execute("SELECT 1 FROM raft_nodes WHERE id = 4711").fetchall())

    wait_until(is_copied, "LXD has not copied the spare")
    assert len(json.loads(members.dqshell("nodes", "-f", "json").stdout)) == 3
    problem = members.problem("")
    assert (problem, "local.db" in members.dqshell("health").stdout) == (Facts("temporary spare"), False)
    members.follow(problem)
    assert members.is_green()
    planned = members.dqshell("assign", "--dry-run", "--force", "m3", "spare")
    assert (planned.code, planned.stdout) == (0, Facts("roll call")), planned
