"""drain and undrain: a node goes down for a while, and nobody notices."""

import json
import re
import sqlite3
import threading
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dqshell.cluster.status.quorum import DRAINED_WEIGHT
from dqshell.driver import Connection, Session
from dqshell.errors import Error
from dqshell.node_data.copying.dump import dump
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, Running, within
from tests.cluster.known import allowing_checks
from tests.conftest import UNHURRIED_MS, ClusterFactory, server_version
from tests.driver.nodes import leader_of, rows_by_number
from tests.driver.workload import DATABASE, Report, SessionWriter
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

THREE = "3 voters, 3 online, quorum 2: works, tolerates 1 more failure"
TWO_OF_THREE = "3 voters, 2 online, quorum 2: works, tolerates 0 more failures"


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path


def run(cluster: Sandbox, *arguments: str, **variables: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *arguments, **variables)


def roles(cluster: Sandbox) -> list[str]:
    return [row["role"] for row in json.loads(run(cluster, "nodes", "-f", "json").stdout)]


@pytest.mark.timing
def test_the_vote_and_the_leadership_go_and_the_vote_comes_back(fresh_cluster: ClusterFactory, state: Path) -> None:
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    leader = leader_of(cluster, [1, 2, 3])
    node = cluster.addresses[leader - 1]

    shown = run(cluster, "plan", "drain", "--", node)
    assert shown.stdout.splitlines() == [
        Facts("roll call", "temporary spare"),
        Facts("1. move the leadership to"),
        f"2. make {cluster.addresses[3]} a voter",
        f"3. make {node} a spare",
        f"while {node} is down: {THREE}",
        Facts("stay open" if server_version() == (1, 18, 2) else "rolled back"),
        *[Facts("not protected")] * (server_version() >= (1, 18, 2)),
    ]
    assert list(state.rglob("*.json")) == []

    drained = run(cluster, "drain", "-v", "--yes", node)
    assert (drained.code, drained.stdout) == (0, Facts(f"{node} is drained", "can go down"))
    assert drained.stderr == Facts(f"right now: {THREE}")
    assert roles(cluster) == ["spare" if number == leader else "voter" for number in (1, 2, 3, 4)]
    again = run(cluster, "drain", "--yes", node)
    assert (again.code, "make" in again.stderr) == (0, False), "nothing is left to be done"

    cluster.kill(leader)
    assert run(cluster, "health", "-q").stdout.startswith(f"degraded: {THREE}"), "as many failures are tolerated"
    early = run(cluster, "undrain", "--yes", "--wait", "0.5", node)
    assert (early.code, f"{node} is not back: cannot connect: connection refused" in early.first) == (124, True)
    starting = threading.Timer(0.5, cluster.start, (leader,))
    starting.start()
    back = run(cluster, "undrain", "-v", "--yes", node)
    starting.join()
    assert (back.code, back.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n")
    assert back.stderr == Facts(f"right now: {THREE}")
    assert roles(cluster) == ["voter", "voter", "voter", "spare"]
    assert list(state.rglob("*.json")) == [], "what was put back is forgotten"
    assert run(cluster, "undrain", node).code == 0, "nothing is to be put back, and nothing to be asked"


def test_a_node_comes_back_although_its_substitute_has_died(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    number = leader_of(cluster, [1, 2, 3]) % 3 + 1
    node = cluster.addresses[number - 1]
    assert run(cluster, "drain", "--yes", node).code == 0
    cluster.kill(4)
    back = run(cluster, "undrain", "-v", "--yes", node)
    assert (back.code, back.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n"), back
    assert back.stderr == Facts(f"right now: {THREE}")


def test_a_node_is_waited_for_also_where_it_is_what_the_quorum_lacks(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    number = leader_of(cluster) % 3 + 1
    node, other = cluster.addresses[number - 1], number % 3 + 1
    assert run(cluster, "drain", node).code == 0
    cluster.kill(number)
    cluster.kill(other)
    starting = threading.Timer(1.0, cluster.start, (number,))
    starting.start()
    back = run(cluster, "undrain", "--wait", "60", node)
    starting.join()
    assert back.code == 0, back
    assert back.stdout == Facts(f"{node} is a voter and has caught up", f"But {cluster.addresses[other - 1]} does not")


def test_a_node_that_is_removed_is_drained_no_more(fresh_cluster: ClusterFactory, state: Path) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    node = cluster.addresses[3]
    assert run(cluster, "drain", node).code == 0
    refused = run(cluster, "plan", "drain", cluster.addresses[leader_of(cluster, [1, 2, 3]) % 3])
    assert refused.stdout == Facts("No other node can become a voter")
    assert run(cluster, "remove", "--yes", node).code == 0
    assert list(state.rglob("*.json")) == []


def test_what_somebody_changed_after_the_drain_stays_as_it_is(fresh_cluster: ClusterFactory, state: Path) -> None:
    """Nobody says undrain after a drain; long after, somebody does."""
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    node, substitute = cluster.addresses[leader_of(cluster, [1, 2, 3]) % 3], cluster.addresses[3]
    assert run(cluster, "drain", "--yes", node).code == 0
    assert run(cluster, "assign", "--yes", node, "voter").code == 0
    assert run(cluster, "assign", "--yes", substitute, "standby").code == 0
    shown = run(cluster, "plan", "drain", cluster.addresses[leader_of(cluster, [1, 2, 3]) - 1])
    assert f"make {substitute} a voter\n" in shown.stdout
    done = run(cluster, "undrain", node)
    assert (done.code, done.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n"), (
        "nothing is to be asked"
    )
    assert run(cluster, "health", "-q").stdout == Facts(THREE)
    assert done.stderr.splitlines() == [Facts(f"notice: {substitute} stays a stand-by"), Facts("has not restarted")]
    assert list(state.rglob("*.json")) == []


def test_the_node_itself_gets_its_vote_back_whatever_the_application_made_of_it(fresh_cluster: ClusterFactory) -> None:
    """go-dqlite promotes spares by itself."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    node = cluster.addresses[leader_of(cluster, [1, 2, 3]) % 3]
    assert run(cluster, "drain", "--yes", node).code == 0
    assert run(cluster, "assign", "--yes", node, "standby").code == 0
    assert run(cluster, "undrain", "--yes", node).code == 0
    assert roles(cluster) == ["voter", "voter", "voter", "spare"]


def test_where_nobody_can_take_the_vote_that_is_said(fresh_cluster: ClusterFactory) -> None:
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS))
    node = cluster.addresses[leader_of(cluster) % 3]
    done = run(cluster, "drain", "-v", "--yes", node)
    assert (done.code, done.stdout) == (0, Facts(f"{node} is drained", "can go down"))
    assert done.stderr == Facts(f"right now: {THREE}")
    assert f"detail: while {node} is down: {TWO_OF_THREE}\n" in done.stderr
    assert done.stderr == Facts(f"No other node can become a voter in place of {node}")
    leader = cluster.addresses[leader_of(cluster) - 1]
    both = run(cluster, "drain", "--yes", leader)
    assert both.code == 7
    assert both.stderr == Facts(node, "drained", "quorum would be lost")
    back = run(cluster, "undrain", "-v", node)
    assert (back.code, back.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n")
    assert back.stderr == Facts(f"right now: {THREE}")
    leading = leader_of(cluster)
    cluster.kill(leading % 3 + 1)
    refused = run(cluster, "drain", "--yes", cluster.addresses[leading - 1])
    assert (refused.code, "the quorum would be lost" in refused.stderr) == (7, True)


@pytest.mark.slow
def test_a_node_that_kept_its_vote_has_caught_up_when_undrain_says_so(fresh_cluster: ClusterFactory) -> None:
    """Whatever was acknowledged before, the node has it then, though much more is written meanwhile."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    with Session(cluster.addresses, DATABASE, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER, filler BLOB)")
        number = leader_of(cluster) % 3 + 1
        node = cluster.addresses[number - 1]
        assert run(cluster, "drain", node).code == 0
        cluster.kill(number)
        ten = (
            "WITH RECURSIVE i(n) AS (SELECT ? UNION ALL SELECT n + 1 FROM i LIMIT 10) SELECT n, randomblob(5000) FROM i"
        )
        for n in range(1, 1501, 10):
            session.run(f"INSERT INTO t {ten}", (n,))
    acknowledged = [1500]
    stop = threading.Event()

    def write() -> None:
        with Session(cluster.addresses, DATABASE) as session:
            while not stop.is_set():
                with suppress(Error):  # a busy machine loses leaders
                    session.run("INSERT INTO t VALUES (?, randomblob(5000))", (acknowledged[0] + 1,))
                    acknowledged[0] += 1

    writer = threading.Thread(target=write)
    writer.start()
    try:
        cluster.start(number)
        before = acknowledged[0]
        done = run(cluster, "undrain", "-v", "--yes", "--wait", "60", node)
        held = rows_of(node)
    finally:
        stop.set()
        writer.join()
    assert (done.code, done.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n"), done
    assert done.stderr == Facts(f"right now: {THREE}")
    assert held >= before >= 1500


def rows_of(node: str) -> int:
    """How many rows the table t has in the files of a node."""
    with TemporaryDirectory() as directory, Connection.connect(node, LIMIT) as connection:
        dump(connection, DATABASE, directory, lambda _: None)
        copy = sqlite3.connect(f"{directory}/{DATABASE}")
        try:
            return int(copy.execute("SELECT count(*) FROM t").fetchone()[0])
        finally:
            copy.close()


def test_a_database_that_is_named_has_to_exist(cluster: Sandbox, database: str, state: Path) -> None:
    node = cluster.addresses[leader_of(cluster) % 3]
    assert run(cluster, "drain", node).code == 0
    wrong = run(cluster, "undrain", "--yes", node, database)
    assert (wrong.code, wrong.first) == (1, Facts("error", f"no database {database!r}"))
    assert len(list(state.rglob("*.json"))) == 1, "it is drained still"
    assert run(cluster, database, "CREATE TABLE t (n)").code == 0
    done = run(cluster, "undrain", node, database)
    assert (done.code, done.stdout) == (0, f"{node} is a voter and has caught up, so it is back in service.\n")
    assert run(cluster, database, f".undrain {node}").stdout == f"{node} is a voter and has caught up.\n"


def test_without_a_record_undrain_says_what_it_can(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    spare = cluster.addresses[3]
    done = run(cluster, "undrain", "--yes", spare)
    assert (done.code, done.first) == (1, Facts("error", "no record", spare, "is a spare"))
    assert f"assign {spare} standby" in done.stderr


def test_a_second_undrain_of_a_spare_that_has_not_restarted_succeeds(fresh_cluster: ClusterFactory) -> None:
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS, spares=1))
    spare = cluster.addresses[3]
    codes = [run(cluster, command, "--yes", spare).code for command in ("drain", "undrain", "undrain")]
    assert (codes, roles(cluster).count("voter")) == ([0, 0, 0], 3)


@pytest.mark.slow
def test_two_operators_drain_two_nodes_at_the_same_time(fresh_cluster: ClusterFactory, state: Path) -> None:
    """Each is safe by itself; what is not safe together is refused to one of them, who tries again."""
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS, spares=2))
    servers = ("-s", ",".join(cluster.addresses))

    def drain(number: int) -> Running:
        return Running(*servers, "drain", "-y", cluster.addresses[number], XDG_STATE_HOME=str(state))

    with drain(0) as first, drain(1) as second:
        ends = [first.finish(), second.finish()]
    assert roles(cluster).count("voter") >= 3
    for number, end in enumerate(ends):
        assert end.code in (0, 1, 7), end
        if end.code:
            assert (end.code == 1) == ("done before: " in end.stderr), end
            assert "cluster has changed while this command was running" in end.stderr
            with drain(number) as again:
                assert again.finish().code == 0
    found = roles(cluster)
    assert (found[:2], found.count("voter")) == (["spare", "spare"], 3), ends


def test_of_two_operators_who_drain_at_the_same_time_where_only_one_node_can_go_one_is_refused(
    cluster: Sandbox, state: Path
) -> None:
    """Neither changes anything by that, so that the cluster itself tells them nothing of each other."""
    servers = ("-s", ",".join(cluster.addresses))
    nodes = [address for address in cluster.addresses if address != cluster.addresses[leader_of(cluster) - 1]]
    running = [Running(*servers, "drain", "-y", node, XDG_STATE_HOME=str(state)) for node in nodes]
    with running[0] as first, running[1] as second:
        ends = [first.finish(), second.finish()]
    assert sorted(end.code for end in ends) == [0, 7], ends
    assert len(list(state.rglob("*.json"))) == 1
    assert run(cluster, "undrain", nodes[ends[0].code != 0]).code == 0


def test_whoever_looks_from_another_machine_sees_that_a_node_is_drained(
    fresh_cluster: ClusterFactory, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It kept its vote, so that the list of members tells nothing; what drain recorded is on the first machine."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster)
    node, other = cluster.addresses[leader % 3], cluster.addresses[(leader + 1) % 3]
    assert run(cluster, "weight", node, "7").code == 0
    assert run(cluster, "drain", node).code == 0

    monkeypatch.setenv("XDG_STATE_HOME", str(state / "elsewhere"))
    assert run(cluster, "health").stdout == Facts(f"warning: {node} is drained")
    for change in (("drain", other), ("remove", other), ("assign", other, "spare")):
        refused = run(cluster, *change, "--yes")
        assert (refused.code, f"{node} was drained" in refused.stderr) == (7, True), refused
    allowing_checks(cluster)
    assert run(cluster, "transfer", "--dry-run").stdout.startswith(
        f"leadership would move from {cluster.addresses[leader - 1]} to {other}\n"
    )
    assert run(cluster, "transfer", "--dry-run", node).stdout == Facts(f"to {node}", "drained")
    assert json.loads(run(cluster, "describe", other, "-f", "json").stdout)["Weight"] == 0, "its mark was taken back"
    assert not (state / "elsewhere").exists() or list((state / "elsewhere").rglob("*.json")) == []

    monkeypatch.setenv("XDG_STATE_HOME", str(state))
    assert run(cluster, "undrain", node).code == 0
    assert json.loads(run(cluster, "describe", node, "-f", "json").stdout)["Weight"] == 7


def test_a_node_that_was_drained_on_another_machine_is_undrained_if_it_kept_its_vote(
    cluster: Sandbox, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = cluster.addresses[leader_of(cluster) % 3]
    assert run(cluster, "drain", node).code == 0
    monkeypatch.setenv("XDG_STATE_HOME", str(state / "elsewhere"))
    assert "is drained" in run(cluster, "health").stdout
    assert run(cluster, "undrain", "--force", node).code == 0
    assert "is drained" not in run(cluster, "health").stdout


def test_rolling_reboots_from_two_machines_cost_no_vote(
    fresh_cluster: ClusterFactory, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A node that was restarted bears no mark, and may vote instead of the next one before it is undrained."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    for number in (1, 2):
        monkeypatch.setenv("XDG_STATE_HOME", str(state / str(number)))
        allowing_checks(cluster)
        assert run(cluster, "drain", "--yes", cluster.addresses[number - 1]).code == 0
        cluster.kill(number)
        cluster.start(number)
    for number in (1, 2):
        monkeypatch.setenv("XDG_STATE_HOME", str(state / str(number)))
        back = run(cluster, "undrain", "-v", "--yes", cluster.addresses[number - 1])
        assert (back.code, back.stderr) == (0, Facts(f"right now: {THREE}")), back
        assert ("stays a voter" in back.stderr) == (number == 1)


def test_of_two_operators_on_two_machines_who_drain_at_the_same_time_not_both_succeed(
    cluster: Sandbox, state: Path
) -> None:
    """Where only one node can go. Each marks its own, and then looks for the other's mark."""
    servers = ("-s", ",".join(cluster.addresses))
    nodes = [address for address in cluster.addresses if address != cluster.addresses[leader_of(cluster) - 1]]
    running = [Running(*servers, "drain", "-y", node, XDG_STATE_HOME=str(state / node)) for node in nodes]
    with running[0] as first, running[1] as second:
        ends = [first.finish(), second.finish()]
    assert sorted(end.code for end in ends) in ([0, 7], [7, 7]), ends
    drained = [node for node, end in zip(nodes, ends, strict=True) if end.code == 0]
    health = run(cluster, "health").stdout
    assert [node for node in nodes if f"{node} is drained" in health] == drained
    for node in drained:
        assert run(cluster, "undrain", "--force", node).code == 0


@pytest.mark.slow
@pytest.mark.timing
@pytest.mark.parametrize("spares", [0, 1])
def test_a_rolling_reboot_loses_nothing_of_what_is_written_meanwhile(
    spares: int, fresh_cluster: ClusterFactory
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=spares)
    with Session(cluster.addresses, DATABASE, create=True) as setup:
        setup.run("CREATE TABLE t (n INTEGER)")
    writers = [SessionWriter(1, number, cluster.addresses) for number in range(2)]
    stop = threading.Event()
    for writer in writers:
        writer.start(stop)
    try:
        for number in (1, 2, 3):
            node = cluster.addresses[number - 1]
            drained = run(cluster, "drain", "--yes", "--database", DATABASE, node)
            assert drained.code == 0, drained
            cluster.kill(number) if number == 2 else cluster.stop(number)
            assert run(cluster, "nodes").code == 0, "somebody leads while it is down"
            cluster.start(number)
            back = run(cluster, "undrain", "--yes", node, DATABASE)
            assert back.code == 0, back
            assert back.stdout.startswith(f"{node} is a voter and has caught up")
    finally:
        stop.set()
        for writer in writers:
            writer.finish()
    report = Report()
    rows = rows_by_number(cluster, DATABASE)
    for writer in writers:
        report.compare(writer, rows)
    assert report.lies == [], str(report)
    assert rows, "the writers wrote"
    assert roles(cluster) == ["voter", "voter", "voter", *["spare"] * spares]


def test_undrain_gives_the_vote_back_also_where_an_older_drain_is_recorded(
    fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Drained on one machine and undrained on another; then the other way round, when there is a spare."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS, spares=1)
    node = cluster.addresses[leader_of(cluster, [1, 2, 3]) % 3]

    def on(machine: str, *arguments: str) -> Finished:
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / machine))
        return run(cluster, *arguments)

    cluster.pause(4)
    assert on("first", "drain", "--yes", node).code == 0, "it keeps its vote"
    cluster.resume(4)
    assert on("second", "undrain", "--yes", "--force", node).code == 0
    assert on("second", "drain", "--yes", node).code == 0, "the spare takes its vote"
    done = on("first", "undrain", "--yes", "--force", node)
    assert (done.code, done.stdout.partition(",")[0]) == (0, f"{node} is a voter and has caught up")


def test_a_node_that_was_drained_removed_and_added_counts_like_any_other(fresh_cluster: ClusterFactory) -> None:
    cluster = allowing_checks(fresh_cluster(latency_ms=UNHURRIED_MS))
    leader = leader_of(cluster)
    node, other = (cluster.nodes[number - 1] for number in (1, 2, 3) if number != leader)
    assert run(cluster, "drain", "--yes", node.address).code == 0
    assert run(cluster, "remove", "--yes", node.address).code == 0
    assert run(cluster, "describe", node.address).stdout.endswith("|0\n"), "the mark goes"
    with Connection.connect(node.address) as connection:
        connection.weight(DRAINED_WEIGHT)  # by a remove of earlier versions
    assert run(cluster, "add", "--yes", "--role", "voter", "--id", str(node.id), node.address).code == 0
    done = run(cluster, "drain", "-v", "--yes", other.address)
    assert (done.code, done.stdout) == (0, Facts(f"{other.address} is drained", "can go down")), done
    assert done.stderr == Facts(f"right now: {THREE}")


def test_a_frozen_member_is_waited_for_or_restarted(fresh_cluster):
    """A change that is refused because of a frozen member never advises to start that."""
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    frozen = cluster.addresses[leader % 3]
    cluster.pause(leader % 3 + 1)
    for words in ["transfer", frozen], ["drain", cluster.addresses[leader - 1]], ["rolling-restart"]:
        done = run(cluster, *words, "--yes", "--timeout", "2")
        step = ["Name another voter"] if words[0] == "transfer" else ["frozen", "restart"]
        assert (done.code, done.stderr) == (7, Facts(frozen, *step)), done
        assert not re.search(r"\b([Ss]tart|recover)\b", done.stderr), done
