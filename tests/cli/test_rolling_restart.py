"""rolling-restart: each node really restarts, one at a time, and a run that was stopped goes on."""

import json
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import Popen
from typing import Any

import pytest

from dqshell.cluster.membership.cluster_admin import ClusterAdmin
from dqshell.cluster.planning.plan import Plan
from dqshell.driver import STANDBY, VOTER, Connection, Session
from dqshell.sandbox.local import Sandbox
from tests.aftermath.check import check, running_cluster
from tests.cli.program import Finished, Running, within
from tests.cluster.reboots import Machines, Writer, restart, term_of
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory, server_version
from tests.driver.nodes import leader_of, wait_until
from tests.facts import Facts

slow = pytest.mark.slow


class Site(Machines):
    """A cluster whose machines restart their nodes at once, unless `reboot` is replaced.

    The user of `home` knows its `database`, which has the table `t`.
    """

    def __init__(self, cluster: Sandbox, home: Path, database: str = "shop") -> None:
        super().__init__(home, lambda address, _: restart(cluster, address))
        self.cluster = cluster
        self.servers = "-s", ",".join(cluster.addresses)
        assert self.run("--yes", database, "CREATE TABLE IF NOT EXISTS t (n)", DQSHELL_CREATE="").code == 0

    def roll(self, *arguments: str, **variables: str) -> Finished:
        return self.rolling_restart(*self.servers, *arguments, **variables)

    def run(self, *arguments: str, **variables: str) -> Finished:
        return within(*self.servers, *arguments, **{"XDG_STATE_HOME": str(self.home), **variables})

    def roll_in_this_process(self, *arguments: str) -> Finished:
        """For a test that patches dqshell. Only the first node is restarted."""

        def machine() -> None:
            wait_until(lambda: bool(self.asked), "the command does not run")
            restart(self.cluster, self.asked[0])

        with ThreadPoolExecutor(1) as pool:
            rebooting = pool.submit(machine)
            done = self.run("rolling-restart", *arguments)
            rebooting.result()
        return done

    def work_again(self) -> None:
        self.reboot = lambda address, _: restart(self.cluster, address)

    def roles_and_weights(self) -> list[tuple[str, int]]:
        return [(row["role"], row["weight"]) for row in json.loads(self.run("nodes", "-f", "json").stdout)]

    def number(self, address: str) -> int:
        return self.cluster.addresses.index(address) + 1

    @property
    def follower(self) -> str:
        return self.cluster.addresses[leader_of(self.cluster, [1, 2, 3]) % 3]

    @property
    def state_file(self) -> Path:
        [path] = self.home.rglob("state.json")
        return path


@pytest.fixture
def site(fresh_cluster: ClusterFactory, tmp_path: Path) -> Site:
    return Site(fresh_cluster(latency_ms=STEADY_LATENCY_MS), tmp_path)


def states(done: Finished) -> list[str]:
    return [row["state"] for row in json.loads(done.stdout)]


def do_nothing(*_: object) -> None:
    pass


@pytest.mark.timing
@pytest.mark.parametrize(
    ("voters", "standbys"),
    [(3, 0), pytest.param(3, 2, marks=slow), pytest.param(5, 0, marks=slow), pytest.param(2, 0, marks=slow)],
)
def test_all_nodes_restart_with_one_election_and_end_as_they_were(
    voters: int, standbys: int, fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(voters, STEADY_LATENCY_MS, standbys)
    site = Site(cluster, tmp_path)
    for address in cluster.addresses[voters:]:
        assert site.run("assign", "--yes", address, "standby").code == 0
    assert site.run("weight", cluster.addresses[1], "7").code == 0
    restarts: dict[str, float] = {}

    def reboot(address: str, _: object) -> None:
        restart(cluster, address, shutdown=0.2)
        restarts[address] = time.monotonic()

    site.reboot = reboot
    before, term = site.roles_and_weights(), term_of(cluster)
    with Writer(cluster, "shop") as writer:
        done = site.roll("--database", "shop", "-f", "json")
        writer.catch_up()
    assert done.code == 0, done
    rows = json.loads(done.stdout)
    assert [(row["node"], row["state"], row["exit_code"]) for row in rows] == [(one, "done", 255) for one in site.asked]
    assert sorted(site.asked) == cluster.addresses
    assert "going down" in done.stderr, "the output of the command"
    assert term_of(cluster) - term == 1, done
    assert site.roles_and_weights() == before
    assert list(tmp_path.rglob("*.json")) == []
    assert site.run("shop", "SELECT name FROM sqlite_master").stdout == "t\n"
    if server_version() == (1, 18, 2):
        last_write: dict[str, float] = {}
        for (_, former), (when, leader) in zip(writer.applied, writer.applied[1:], strict=False):
            if leader != former and leader in last_write:
                assert last_write[leader] < restarts[leader] < when, "it has led again without a restart"
            last_write[leader] = when


@slow
@pytest.mark.timing
def test_the_cluster_is_sound_afterwards(tmp_path: Path) -> None:
    with running_cluster() as cluster:
        site = Site(cluster, tmp_path)
        with Writer(cluster, "shop"):
            done = site.roll()
        assert (done.code, done.stdout) == (0, "Restarted 3 nodes.\n"), done
        check(cluster, "shop")


def test_a_dry_run_and_a_run_without_yes_change_nothing(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    site, term = Site(cluster, tmp_path, database), term_of(cluster)
    shown = site.run("plan", "rolling-restart")
    assert (shown.code, shown.stdout) == (0, Facts(*cluster.addresses, "temporary spare", "moves once")), shown
    assert site.run(database, ".rolling-restart --dry-run").stdout == Facts("moves once")
    assert site.run("rolling-restart", "--dry-run", "--no-proof").stdout == Facts("moves once", "not proven")
    rows = json.loads(site.run("rolling-restart", "--dry-run", "-f", "json", site.follower).stdout)
    assert [list(row)[:7] for row in rows] == [["node", "name", "role", "state", "exit_code", "seconds", "steps"]]
    for words, code in (([], 7), (["--yes", "--readonly"], 7), (["--yes", "--database", "typo"], 1), (["-y", "x"], 2)):
        assert site.run("rolling-restart", "--exec", site.command, *words).code == code
    assert site.run("rolling-restart", "--yes", "--exec", " ").code == 2
    assert (term_of(cluster), site.asked, list(tmp_path.rglob("*.json"))) == (term, [], [])


@pytest.mark.slow
def test_the_command_gets_its_node_by_the_environment(site: Site) -> None:
    node = site.follower
    done = site.roll(node, "--exec", f'cat; echo "<$NODE $NODE_HOST $NODE_NAME $OTHER>"; {site.command}', OTHER="kept")
    assert (done.code, done.stdout, site.asked) == (0, Facts("Restarted 1 node"), [node]), done
    assert f"<{node} 127.0.0.1 127.0.0.1 kept>" in done.stderr


@pytest.mark.slow
def test_without_a_command_it_asks_the_person(site: Site) -> None:
    node = site.follower
    words = "rolling-restart", "-qy", "--stable", "0", node
    with Running(*site.servers, *words, XDG_STATE_HOME=str(site.home)) as running:
        assert running.process.stderr is not None
        assert running.process.stderr.readline().decode() == Facts(f"Restart {node} now")
        restart(site.cluster, node)
        assert running.finish().code == 0


@pytest.mark.timing
@pytest.mark.slow
def test_a_machine_that_is_slow_to_go_down_is_waited_for_and_not_told_again(site: Site) -> None:
    site.reboot = do_nothing
    words = "--exec", site.command.replace("exit 255", "exit 0"), "-f", "json"
    done = site.roll(*words, "--wait", "1")
    assert (done.code, states(done)) == (124, ["not restarted", "pending", "pending"]), done
    assert done.stderr == Facts("error", f"{site.asked[0]} has not restarted", "To continue", "run it again")
    other = site.run("drain", "--yes", json.loads(done.stdout)[1]["node"])
    assert (other.code, other.stderr) == (7, Facts("rolling restart", "Wait")), other

    site.work_again()
    late = threading.Timer(1.5, restart, (site.cluster, site.asked[0]))
    late.start()
    done = site.roll(*words)
    late.join()
    assert (done.code, states(done), sorted(site.asked)) == (0, ["done"] * 3, site.cluster.addresses), done


@pytest.mark.timing
@pytest.mark.slow
def test_a_machine_that_does_not_come_back_stops_it(site: Site) -> None:
    site.reboot = lambda address, _: site.cluster.kill(site.number(address))
    done = site.roll("--wait", "1.5", "-f", "json")
    assert (done.code, states(done), done.stderr) == (124, ["down", "pending", "pending"], Facts("is not back")), done
    again = site.roll("--wait", "0.5", "-f", "json")
    assert (again.code, states(again), len(site.asked)) == (124, ["down", "pending", "pending"], 1), again


@slow
def test_a_command_that_has_failed_runs_again_with_a_warning(site: Site) -> None:
    node = site.follower
    done = site.roll(node, "--exec", "no-such-program")
    assert (done.code, done.stderr) == (1, Facts("failed with exit code 127", "has not restarted")), done
    done = site.roll(node, "-q")
    assert (done.code, done.stderr, site.asked) == (0, Facts("warning", node, "trying again"), [node]), done


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.parametrize("ending", [signal.SIGKILL, pytest.param(signal.SIGINT, marks=slow)])
def test_an_interrupted_run_goes_on_and_restarts_no_node_twice(site: Site, ending: int) -> None:
    def reboot(address: str, process: Popen[bytes]) -> None:
        if len(site.asked) == 2:
            process.send_signal(ending)
            process.wait()
        restart(site.cluster, address)

    site.reboot, term = reboot, term_of(site.cluster)
    first = site.roll("-f", "json")
    if ending == signal.SIGINT:
        assert (first.code, states(first)) == (130, ["done", "not restarted", "pending"]), first
    done = site.roll("-f", "json")
    assert (done.code, states(done)) == (0, ["done earlier", "done", "done"]), done
    assert sorted(site.asked) == site.cluster.addresses
    assert term_of(site.cluster) - term == 1


@slow
@pytest.mark.parametrize("why", ["old", "--start-over", "other nodes"])
def test_an_earlier_run_that_does_not_count_makes_it_skip_nothing(site: Site, why: str) -> None:
    def reboot(address: str, process: Popen[bytes]) -> None:
        if len(site.asked) == 2:
            process.kill()
        restart(site.cluster, address)

    site.reboot = reboot
    site.roll()
    if why == "old":
        facts = json.loads(site.state_file.read_text())
        site.state_file.write_text(json.dumps({**facts, "updated": facts["updated"] - 30 * 86400}))
    words = {"old": [], "--start-over": ["--start-over"], "other nodes": site.cluster.addresses}[why]
    done = site.roll(*words, "--no-proof")
    assert (done.code, sorted(site.asked[2:])) == (0, site.cluster.addresses), done
    assert ("starting over" in done.stderr) == (why != "--start-over")


def test_a_state_that_cannot_be_read_or_written_stops_it(site: Site) -> None:
    site.reboot = lambda _, process: process.kill()
    site.roll("--no-proof")
    facts = json.loads(site.state_file.read_text())
    for text in "{", json.dumps({**facts, "version": 2}), json.dumps({**facts, "turn": 5}):
        site.state_file.write_text(text)
        done = site.run("rolling-restart", "--yes", "--exec", site.command)
        assert (done.code, done.stderr) == (7, Facts("state.json", "damaged", "--start-over")), done
    done = site.run("rolling-restart", "--yes", "--exec", site.command, XDG_STATE_HOME=str(site.state_file))
    assert (done.code, done.first, len(site.asked)) == (2, Facts("cannot write"), 1), done


@pytest.mark.slow
def test_while_it_waits_nobody_else_takes_a_node_down_or_fools_it(site: Site, tmp_path: Path) -> None:
    node = site.follower
    others: list[Finished] = []

    def reboot(address: str, process: Popen[bytes]) -> None:
        for home in site.home, tmp_path / "elsewhere":
            others.append(site.run("rolling-restart", "--yes", "--exec", site.command, XDG_STATE_HOME=str(home)))
            others.append(site.run("undrain", "--yes", address, XDG_STATE_HOME=str(home)))
        with Connection.connect(address) as connection:
            connection.weight(0)
            wait_until(lambda: connection.describe().weight != 0, "the marker is not set again")
        assert process.poll() is None
        restart(site.cluster, address)

    site.reboot = reboot
    done = site.roll(node, "--no-proof")
    assert (done.code, done.stderr, site.asked) == (0, Facts("warning", "no longer marked as drained"), [node]), done
    hints = "Wait", "Wait", "Try again when", "Wait"
    assert [(one.code, one.stderr) for one in others] == [(7, Facts("rolling restart", hint)) for hint in hints]


@slow
def test_a_node_that_was_undrained_by_hand_does_not_count_as_restarted(site: Site) -> None:
    site.reboot = lambda _, process: process.kill()
    site.roll("--no-proof")
    assert site.run("undrain", "--yes", site.asked[0]).code == 0
    site.work_again()
    done = site.roll("--no-proof")
    assert (done.code, done.stderr, sorted(site.asked[1:])) == (0, Facts("trying again"), site.cluster.addresses), done


@slow
def test_nor_does_a_node_that_was_undrained_twice(site: Site) -> None:
    node, other, _ = site.cluster.addresses
    site.reboot = lambda _, process: process.kill()
    site.roll(node, "--no-proof")
    assert [site.run("undrain", "--yes", node).code for _ in range(2)] == [0, 0]
    site.work_again()
    done = site.roll(other, "--no-proof", "-f", "json")
    assert (done.code, states(done)) == (0, ["done"]), done


@slow
@pytest.mark.parametrize("earlier", ["a drain", "a stopped run", "a run that was given up"])
def test_earlier_work_does_not_let_undrain_disturb_the_run_of_another_machine(site: Site, earlier: str) -> None:
    node = site.follower
    elsewhere = Site(site.cluster, site.home / "elsewhere")
    site.reboot = elsewhere.reboot = lambda _, process: process.kill()
    if earlier == "a drain":
        assert site.run("drain", "--yes", "--no-proof", node).code == 0
    else:
        site.roll(node, "--no-proof")
    if earlier == "a run that was given up":
        assert site.run("undrain", "--yes", node).code == 0
    restart(site.cluster, node)
    elsewhere.roll(node, "--no-proof", USER="bob")  # two markers of one user and minute can be equal by chance
    done = site.run("undrain", "--yes", node)
    assert (elsewhere.asked, done.code, done.stderr) == ([node], 7, Facts("rolling restart")), done


@slow
@pytest.mark.parametrize("spares", [0, 2])
def test_two_runs_from_two_machines_never_have_two_nodes_down(
    fresh_cluster: ClusterFactory, tmp_path: Path, spares: int
) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS, spares)
    sites = [Site(cluster, tmp_path / name) for name in "ab"]
    down: set[str] = set()
    most_down = [0]
    ends: list[Finished] = []

    def reboot(address: str, _: object) -> None:
        if address not in down:
            down.add(address)
            most_down[0] = max(most_down[0], len(down))
            restart(cluster, address, shutdown=1.0)
            down.remove(address)

    def roll(site: Site, nodes: list[str]) -> None:
        site.reboot = reboot
        ends.append(site.roll(*nodes))

    halves = cluster.addresses[:1], cluster.addresses[1:3]
    threads = [threading.Thread(target=roll, args=pair) for pair in zip(sites, halves, strict=True)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert (len(ends), most_down[0] <= 1) == (2, True), ends
    assert {end.code for end in ends} <= {0, 1, 7}, ends


def test_a_node_that_is_down_stops_it_unless_it_is_left_out(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    site = Site(fresh_cluster(3, STEADY_LATENCY_MS, 1), tmp_path)
    site.cluster.kill(4)
    done = site.run("rolling-restart", "--dry-run")
    assert (done.code, done.stderr) == (7, Facts(f"{site.cluster.addresses[3]} does not answer", "--force")), done
    assert states(site.run("rolling-restart", "--dry-run", "--force", "-f", "json")) == [*["pending"] * 3, "left out"]
    site.cluster.kill(site.number(site.follower))
    done = site.run("rolling-restart", "--yes", "--force", "--exec", site.command)
    assert (done.code, done.stderr, site.asked) == (7, Facts("quorum would be lost"), []), done


@slow
def test_a_node_that_crashes_after_its_start_is_waited_for_again(site: Site) -> None:
    def reboot(address: str, _: object) -> None:
        restart(site.cluster, address)
        restart(site.cluster, address, shutdown=2.0)

    site.reboot = reboot
    done = site.roll(site.follower, "--stable", "4")
    assert (done.code, done.stderr) == (0, Facts(f"waiting for {site.asked[0]} again")), done


@slow
def test_a_command_that_still_runs_is_waited_for_also_by_the_next_run(site: Site, tmp_path: Path) -> None:
    node, gate = site.follower, tmp_path / "gate"
    words = node, "--exec", site.command.replace("exit 255", f"while [ ! -e {gate} ]; do sleep 0.1; done")
    try:
        for _ in range(2):
            done = site.roll(*words, "--wait", "3")
            assert (done.code, done.stderr) == (124, Facts("has restarted", "has not ended", "process")), done
    finally:
        gate.touch()
    assert (site.roll(*words).code, site.asked) == (0, [node])


@pytest.mark.slow
def test_a_write_transaction_may_end_before_the_leadership_moves(site: Site) -> None:
    results: list[Any] = []
    with Session(site.cluster.addresses, "shop", create=True) as session:
        session.run("BEGIN IMMEDIATE")
        session.run("INSERT INTO t VALUES (1)")
        leader = session.node
        assert leader is not None

        def commit() -> None:
            wait_until(lambda: any(weight for _, weight in site.roles_and_weights()), "the leader is not drained")
            time.sleep(0.5)
            results.append(session.run("COMMIT"))

        application = threading.Thread(target=commit)
        application.start()
        done = site.roll(leader, "--no-proof", DQSHELL_DATABASE="shop")
        application.join()
    assert (done.code, len(results), site.run("shop", "SELECT count(*) FROM t").stdout) == (0, 1, "1\n"), done


@slow
def test_a_change_of_roles_that_an_application_has_disturbed_is_planned_again(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    site = Site(fresh_cluster(3, STEADY_LATENCY_MS, 1), tmp_path)
    node, before, perform = site.follower, site.roles_and_weights(), ClusterAdmin.perform
    plans: list[Plan] = []

    def overtaken(admin: ClusterAdmin, plan: Plan) -> None:
        plans.append(plan)
        if len(plans) % 2 == 0:  # the first plans of the drain and of the undrain are disturbed
            perform(admin, plan)
            return
        leader = next(one for one in plan.before if one.leads)
        in_steps = {step.id for step in plan.steps}
        other = next(one for one in plan.before if one is not leader and one.id not in in_steps)
        with Connection.connect(leader.address) as application:
            application.assign(other.id, STANDBY)
            try:
                perform(admin, plan)
            finally:
                application.assign(other.id, VOTER)

    monkeypatch.setattr(ClusterAdmin, "perform", overtaken)
    done = site.roll_in_this_process("--yes", "--stable", "0", "--exec", site.command, node)
    assert (done.code, done.stderr.count("planning this step again"), site.asked) == (0, 2, [node]), done
    assert site.roles_and_weights() == before
