"""Where maintenance leaves the leadership, and what it says about nodes that have not restarted, or are slow."""

import json
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from dqshell.cluster.planning.choice import best_leader, substitute
from dqshell.cluster.status.quorum import Member
from dqshell.driver import STANDBY, VOTER
from dqshell.sandbox.local import Sandbox
from tests.aftermath.check import check, running_cluster
from tests.aftermath.client import QUERY_SQL, Client
from tests.cli.program import Finished, within
from tests.cluster.known import allowing_checks
from tests.cluster.reboots import restart, term_of
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory, server_version
from tests.driver.nodes import leader_of
from tests.facts import Facts


@pytest.fixture(autouse=True)
def _own_records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


@pytest.fixture
def three(fresh_cluster: ClusterFactory) -> Sandbox:
    return fresh_cluster(latency_ms=STEADY_LATENCY_MS)


def run(cluster: Sandbox, *arguments: str, **variables: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *arguments, **variables)


def by_role(cluster: Sandbox) -> list[str]:
    """The three voters, the leader first."""
    leader = leader_of(cluster, [1, 2, 3])
    return [cluster.addresses[(leader - 1 + step) % 3] for step in range(3)]


@contextmanager
def far_away(address: str, seconds: float) -> Iterator[tuple[str, str]]:
    """The options with which each answer of this node takes that long."""

    def carry(source: socket.socket, sink: socket.socket, delay: float) -> None:
        with suppress(OSError), source:
            while data := source.recv(1 << 16):
                time.sleep(delay)
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def serve() -> None:
        with suppress(OSError):
            while True:
                client, _ = door.accept()
                host, port = address.split(":")
                node = socket.create_connection((host, int(port)))
                for way in (client, node, 0.0), (node, client, seconds):
                    threading.Thread(target=carry, args=way, daemon=True).start()

    with ExitStack() as stack:
        door = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        stack.callback(door.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=serve, daemon=True).start()
        yield "--via", f"{address}=127.0.0.1:{door.getsockname()[1]}"


def test_an_evacuated_member_leads_or_votes_only_if_no_other_can() -> None:
    leader, evacuated, other = (Member(id, f"n{id}", VOTER, leads=id == 1, domain=id) for id in (1, 2, 3))
    evacuated = evacuated.changed(avoided="is evacuated")
    assert best_leader([leader, evacuated, other]) is other
    assert best_leader([leader, evacuated]) is evacuated
    standby = Member(4, "n4", STANDBY, domain=1)
    assert substitute([leader, other, evacuated.changed(role=STANDBY), standby], leader) is standby


@pytest.mark.timing
def test_the_settings_choose_the_leader(three: Sandbox, tmp_path: Path) -> None:
    allowing_checks(three)
    leader, never, preferred = by_role(three)
    config = tmp_path / "config.toml"
    config.write_text(
        f"[clusters.prod]\nservers = {json.dumps(three.addresses)}\n"
        f'preferred_leaders = ["gone", "{preferred}"]\nnever_lead = ["{never}"]\n'
    )

    def on_prod(*words: str) -> Finished:
        return within("-C", "prod", *words, DQSHELL_CONFIG=str(config))

    for words in ["transfer", "--dry-run"], ["known", ".transfer --dry-run"]:
        done = on_prod(*words)
        assert (done.stdout, done.stderr) == (Facts(f"to {preferred}"), Facts("preferred_leaders", "'gone'")), done
    assert on_prod("transfer", "--dry-run", never).stdout == Facts(f"to {never}", "never_lead")
    assert on_prod("plan", "drain", leader).stdout == Facts(f"move the leadership to {preferred}")
    strict = on_prod("drain", "--strict", "--dry-run", leader)
    assert (strict.code, strict.stderr) == (7, Facts(f"{never} is barred from leading by the setting never_lead"))
    term = term_of(three)
    done = on_prod("health", "--prove", "--yes")
    assert done.stdout == Facts(f"not checked: whether {never} can commit")
    assert by_role(three)[0] == preferred, done
    assert term_of(three) - term <= 3, done  # tests/cluster/verdicts/test_elections.py has the exact transfers


@pytest.mark.slow
@pytest.mark.timing
def test_a_preferred_node_leads_only_after_its_substitute_has_lost_the_vote(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster(spares=1, latency_ms=STEADY_LATENCY_MS)
    allowing_checks(cluster)
    preferred, spare = cluster.addresses[0], cluster.addresses[3]
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.prod]\nservers = {json.dumps(cluster.addresses)}\npreferred_leaders = "{preferred}"')
    assert run(cluster, "drain", "--yes", preferred).code == 0
    cluster.stop(1)
    cluster.start(1)
    assert run(cluster, "transfer", "--yes", spare).code == 0
    done = within("-C", "prod", "undrain", "--yes", "-f", "json", preferred, DQSHELL_CONFIG=str(config))
    assert done.code == 0, done
    assert f'"make {spare} a spare", "move the leadership to {preferred}"' in json.dumps(json.loads(done.stdout))
    assert leader_of(cluster, [1, 2, 3]) == 1


@pytest.mark.slow
def test_a_strict_drain_does_not_leave_the_leadership_far_away(three: Sandbox) -> None:
    allowing_checks(three)
    leader, near, far = by_role(three)
    with far_away(far, 0.05) as via:
        done = run(three, *via, "drain", "--strict", "--yes", near)
    assert (done.code, done.stdout) == (0, Facts("can go down")), done
    if server_version() == (1, 18, 2):
        assert (by_role(three)[0], done.stderr) == (far, Facts(f"move the leadership to {far}")), "it must not return"
    else:
        assert by_role(three)[0] == leader


@pytest.mark.slow
@pytest.mark.parametrize(("spares", "delay"), [(1, 0.2), (0, 2.2)])
def test_undrain_waits_for_a_slow_node(fresh_cluster: ClusterFactory, spares: int, delay: float) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS, spares)
    _, node, _ = by_role(cluster)
    assert run(cluster, "weight", node, "7").code == 0
    assert run(cluster, "drain", "--yes", "--no-proof", node).code == 0
    restart(cluster, node)
    with far_away(node, delay) as via:
        done = run(cluster, *via, "undrain", "--yes", "--wait", "60", node)
    assert (done.code, "restarted" in done.stderr) == (0, False), done
    assert done.stdout == f"{node} is a voter and has caught up, so it is back in service.\n"
    assert run(cluster, "describe", node).stdout.endswith("|7\n"), "the restart had cleared the weight"


@pytest.mark.parametrize(("undrained", "code"), [(1, 0), (2, 7)])
def test_five_voters_can_spare_one_that_was_undrained_without_a_restart(
    fresh_cluster: ClusterFactory, undrained: int, code: int
) -> None:
    cluster = fresh_cluster(5, STEADY_LATENCY_MS)
    leader = cluster.addresses[leader_of(cluster) - 1]
    last, *others = (address for address in cluster.addresses if address != leader)
    for node in others[:undrained]:
        assert run(cluster, "drain", node).code == run(cluster, "undrain", node).code == 0
    done = run(cluster, "drain", last)
    assert (done.code, done.stderr.count("dqshell undrain")) == (code, undrained if code else 0), done


def test_a_second_administrator_is_told_to_wait(three: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    _, first, second = by_role(three)
    monkeypatch.setenv("SUDO_USER", "alice")
    assert run(three, "drain", first).code == 0
    assert run(three, "drain", "--yes", second).stderr == Facts(f"Restart and undrain {first} first")
    monkeypatch.setenv("SUDO_USER", "bob")
    done = run(three, "drain", "--yes", second)
    assert (done.code, done.stderr) == (7, Facts(f"{first} was drained by alice a moment ago", "Wait")), done
    assert "undrain" not in done.stderr.lower()


@pytest.mark.slow
def test_the_query_to_a_new_leader_leaves_no_database_behind() -> None:
    with running_cluster() as cluster:
        allowing_checks(cluster)
        assert run(cluster, "health", "--prove", "--yes").code == 0
        for address in cluster.addresses:
            restart(cluster, address)  # they apply the log again
        assert run(cluster, "health", "--prove", "--yes").code == 0
        check(cluster, "shop")
        for node in cluster.nodes:
            found = within("inspect", node.home).stdout
            assert ("shop" in found, "dqshell_" in found) == (True, False), found


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize("words", [["drain"], ["transfer", "--away-from"]])
def test_the_leadership_does_not_stay_on_a_node_that_serves_nobody(
    three: Sandbox, words: list[str], tmp_path: Path
) -> None:
    stuck, leader, other = by_role(three)
    numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000)"
    with Client(three, stuck, "shop") as client:
        client.execute(f"CREATE TABLE t AS {numbers} SELECT hex(randomblob(2000)) AS b FROM s")
        client.execute("BEGIN; INSERT INTO t VALUES (1)")
        client.send(QUERY_SQL, 0, "SELECT b FROM t")
        client.receive()
    assert run(three, "shop", "SELECT count(*) FROM t", DQSHELL_CREATE="").code == 0, "only a known database is asked"
    assert run(three, "transfer", "--yes", "--unsafe", leader).code == 0
    assert run(three, "weight", stuck, "0").code == 0  # the transfer has marked it; an election would not
    with Client(three, leader, "shop") as client:
        client.execute("INSERT INTO t VALUES (2)")
    dsn = f"dqlite://{leader}/?preferred_leaders={stuck}"
    done = within("-s", dsn, "--timeout", "2", "--yes", *words, leader)
    assert done.stderr == Facts(f"{stuck} became the leader, but served no client", f"Restart {stuck}"), done
    assert (done.code, by_role(three)[0]) == (0, other), done
    assert run(three, "shop", "INSERT INTO t VALUES (3)").code == 0
    assert run(three, "health").stdout == Facts(f"{stuck} must be restarted")
