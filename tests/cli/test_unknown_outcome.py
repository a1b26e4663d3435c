"""Whoever follows the hint after an unknown outcome finds out the truth."""

import shlex
from collections.abc import Callable

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.errors import NotApplied, OutcomeUnknown
from dqshell.sandbox.local import Sandbox
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, mend, wait_until
from tests.driver.test_leadership_lost import survive, three_nodes, vanish  # noqa: F401
from tests.facts import Facts

from .program import within


def unknown_write(cluster: Sandbox, database: str, frozen: list[int], limit: float | None = None) -> str:
    """Insert 1 while these nodes are frozen. Returns the hint."""
    with Session(cluster.addresses, database, limits=Limits(wait=20.0), create=True) as session:
        session.run("CREATE TABLE t (n)")
        session.run("INSERT INTO t VALUES (0)")
        session.limits.statement = limit
        for number in frozen:
            cluster.pause(number)
        with pytest.raises(OutcomeUnknown) as caught:
            session.run("INSERT INTO t VALUES (1)")
    return caught.value.advice


def follow(hint: str, cluster: Sandbox) -> list[str]:
    """Run the commands of a hint, and agree to what they ask. Returns their names."""
    commands = [shlex.split(line)[1:] for line in hint.splitlines() if line.startswith("  dqshell ")]
    servers = ",".join(cluster.addresses)
    *first, test_write = commands
    for words in first:
        assert within(*words, "--yes", DQSHELL_SERVERS=servers).code == 0
    wait_until(lambda: " took " in within(*test_write, DQSHELL_SERVERS=servers).stdout, "no test write succeeds")
    return [words[0] for words in commands]


def is_applied(cluster: Sandbox, database: str) -> bool:
    with Session(cluster.addresses, database) as session:
        return session.run("SELECT n FROM t WHERE n = 1").fetchall() == [(1,)]


def lead_again(cluster: Sandbox, number: int) -> None:
    address = cluster.addresses[number - 1]
    wait_until(lambda: within("-s", address, "transfer", "--yes", address).code == 0, "the old leader does not lead")


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("fate", "applied"), [(survive, True), (vanish, False)])
def test_after_the_test_write_a_select_tells_the_final_outcome(
    three_nodes: Sandbox,  # noqa: F811
    database: str,
    fate: Callable[[Sandbox, int, list[int]], None],
    applied: bool,
) -> None:
    cluster = three_nodes
    mend(cluster)
    old = leader_of(cluster)
    followers = [node.number for node in cluster.nodes if node.number != old]
    hint = unknown_write(cluster, database, frozen=followers)
    fate(cluster, old, followers)

    assert follow(hint, cluster) == ["health"]
    assert is_applied(cluster, database) == applied
    lead_again(cluster, old)  # it had the write in its log
    assert is_applied(cluster, database) == applied


def test_after_the_transfer_a_late_request_is_refused(three_nodes: Sandbox, database: str) -> None:  # noqa: F811
    cluster = three_nodes
    mend(cluster)
    old = leader_of(cluster)
    # This connection stands for one whose request is still in the network.
    with Connection.connect(cluster.addresses[old - 1]) as late:
        late.open(database)
        hint = unknown_write(cluster, database, frozen=[old], limit=0.2)
        cluster.resume(old)

        assert follow(hint, cluster)[-2:] == ["transfer", "health"]  # from 1.18.3 on, a test write comes first
        with pytest.raises(NotApplied):
            late.exec("INSERT INTO t VALUES (2)")


def test_a_single_voter_is_restarted_instead(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1, UNHURRIED_MS)
    hint = unknown_write(cluster, "db", frozen=[1], limit=0.2)
    assert hint == Facts(f"restart {cluster.addresses[0]}")
    cluster.kill(1)
    cluster.start(1)

    assert follow(hint, cluster) == ["health"]
    assert not is_applied(cluster, "db")
