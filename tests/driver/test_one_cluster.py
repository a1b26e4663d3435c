"""Nothing is read or written where it is a matter of luck which cluster gets it."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from dqshell.driver import Limits, Network, ServerInfo, Session
from dqshell.driver.sessions.exactly_once.in_doubt import settle_later
from dqshell.driver.sessions.exactly_once.journal import Doubt
from dqshell.driver.sessions.exactly_once.token import CommitToken
from dqshell.errors import Refused
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.facts import Facts

from .nodes import Notices, leader_of, leads, wait_until
from .strangers import listener, nobody, stays_silent


def test_with_servers_of_two_clusters_nothing_is_read_written_or_copied(
    cluster: Sandbox, fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    other = fresh_cluster(1)
    for servers in [*cluster.addresses, *other.addresses], [*other.addresses, *cluster.addresses]:
        with Session(servers, database, create=True) as session:
            for sql in "SELECT 1", "CREATE TABLE t (x)", "SELECT 1":
                with pytest.raises(Refused, match="belong to two clusters"):
                    session.run(sql)
    copy = str(tmp_path / "copy.db")
    for words in (
        [database, "CREATE TABLE t (x)"],
        [database, "SELECT 1"],
        [database, ".dump"],
        ["leader"],
        ["size", database],
        ["compare", database],
        ["backup", database, copy],
        ["backup", database, copy, "--node", other.addresses[0]],
        ["dump", "--leader", database, "--output", str(tmp_path)],
    ):
        done = within("-s", f"{other.addresses[0]},{cluster.addresses[0]}", *words)
        assert (done.code, done.stdout, done.stderr) == (7, "", Facts("two clusters")), words
    assert not list(tmp_path.glob("*.db*"))
    for addresses in cluster.addresses, other.addresses:
        with Session(addresses, database, create=True) as session:
            assert session.run("SELECT count(*) FROM sqlite_schema").fetchall() == [(0,)]


def test_other_names_and_addresses_where_nobody_is_do_no_harm(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    port = cluster.addresses[leader_of(cluster) - 1].rpartition(":")[2]
    with nobody() as gone, listener(stays_silent) as silent:
        servers = [f"localhost:{port}", gone, silent, cluster.addresses[0]]
        with Session(servers, database, create=True) as session:
            session.run("CREATE TABLE t (x)")
        assert within("-s", ",".join(servers), database, "SELECT count(*) FROM t").stdout == "0\n"
        assert within("-s", ",".join(servers), "backup", database, str(tmp_path / "copy.db")).code == 0


def test_nothing_is_written_to_a_node_that_was_recovered_alone_while_the_others_are_named(
    fresh_cluster: ClusterFactory, database: str
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    number = leader_of(cluster) % 3 + 1
    alone, others = cluster.addresses[number - 1], [a for a in cluster.addresses if a != cluster.addresses[number - 1]]
    # A recovered node that hears from its old cluster gives up the leadership, or crashes. Nobody talks to a spare.
    done = within("-s", ",".join(others), "assign", alone, "spare", "--yes", "--force")
    assert done.code == 0, done
    cluster.stop(number)
    done = within("recover", cluster.nodes[number - 1].home, "--keep", alone, "--yes", "--force")
    assert done.code == 0, done
    cluster.start(number)
    wait_until(lambda: leads(alone), "it does not lead")
    left = [node for node in (1, 2, 3) if node != number]
    with Session([alone, *others], database, create=True) as session:
        for node in left:  # whichever leader answers first is taken
            cluster.pause(node)
        session.run("SELECT 1")
        for node in left:
            cluster.resume(node)
        wait_until(lambda: any(leads(address) for address in others), "the others have no leader")
        assert session.node == alone
        with pytest.raises(Refused, match="belong to two clusters"):
            session.run("CREATE TABLE t (x)")
    with Session([alone], database, create=True) as session:
        session.run("CREATE TABLE t (x)")

    class Thaws(Notices):
        """Lets the others go on when the one that was recovered was found."""

        def joined(self, members: Sequence[ServerInfo]) -> None:
            for node in left:
                cluster.resume(node)
            wait_until(lambda: any(leads(address) for address in others), "the others have no leader")

    for node in left:
        cluster.pause(node)
    doubt = Doubt(
        CommitToken("ab", 1), "COMMIT", database, cluster.addresses, [(n.id, n.address) for n in cluster.nodes]
    )
    with pytest.raises(Refused, match="belong to two clusters"):
        settle_later(doubt, [], Limits(), Network(), Thaws())
