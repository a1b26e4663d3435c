"""What commands say about a voter that has come back with an empty data directory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.cli.program import within
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import wait_until
from tests.facts import Facts

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox
    from tests.cli.program import Finished
    from tests.conftest import ClusterFactory


def run(cluster: Sandbox, *arguments: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *arguments)


def test_it_is_not_called_a_voter_and_its_id_is_not_trusted(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    first, second, third = cluster.addresses
    assert run(cluster, "db", "CREATE TABLE t (a)").code == 0
    assert run(cluster, "transfer", second, "--yes", "--database", "db").code == 0
    cluster.wipe(3)
    down = run(cluster, "undrain", third, "--yes", "--wait", "0")
    assert down.stderr == Facts("is not back", "Start the node", "--wait")
    cluster.start(3)
    for words in (["assign", third, "voter"], ["add", third, "--yes", "--role", "voter"]):
        done = run(cluster, *words)
        assert (done.code, done.stdout, done.stderr) == (7, "", Facts("without its data", "disk is mounted"))
    assert run(cluster, "health").stdout == Facts("disk is mounted", "really lost, remove this member")

    # A new leader sends the log to the empty node, which then lists the old member at its own address.
    assert run(cluster, "transfer", first, "--yes").code == 0
    hint = Facts("knows no leader", "lost its data directory")
    wait_until(lambda: run(cluster, "health").stdout == hint, "health does not name the lost data")
    assert run(cluster, "remove", third, "--yes").code == 0
    assert run(cluster, "add", third, "--dry-run").stderr == Facts("former member", "lost its data", "--id")


def test_a_recovery_works_once_the_named_nodes_are_stopped(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    first, second, third = cluster.addresses
    assert run(cluster, "db", "CREATE TABLE t (a)").code == 0
    for number in (2, 3):
        cluster.wipe(number)
    cluster.stop(1)
    for number in (2, 3, 1):
        cluster.start(number)
    empty = " and ".join(sorted([second, third]))
    advice = Facts("last changes may be lost", f"stop {empty}", f"stop {first}", f"recover --keep {first}")
    assert run(cluster, "health", "--wait", "0").stdout == advice
    compared = run(cluster, "compare", "db", "--wait", "0").stderr
    assert compared == Facts("2 of 3 voters not online", "dqshell health")
    for number in (1, 2, 3):
        cluster.stop(number)
    assert within("recover", "--keep", first, f"{cluster.directory}/node1", "--yes").code == 0
