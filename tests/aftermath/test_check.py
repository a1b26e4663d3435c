"""The check passes a sound cluster, and notices each kind of harm."""

from collections.abc import Iterator

import pytest

from dqshell.sandbox.local import Sandbox
from tests.flaws.handovers import lose_a_commit
from tests.flaws.locks import cut_off_a_result

from .check import Damage, check, leader, newest_snapshot, on_leader, running_cluster
from .client import Client

DATABASE = "shop"
_FILL = """CREATE TABLE t(v, b);
    WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 1200)
    INSERT INTO t SELECT 2, zeroblob(4000) FROM s"""


@pytest.fixture
def nodes() -> Iterator[Sandbox]:
    with running_cluster() as cluster:
        on_leader(cluster, DATABASE, lambda client: client.execute(_FILL), "fill")
        yield cluster


@pytest.mark.slow
def test_a_sound_cluster_passes_and_one_with_a_dead_node_does_not(nodes: Sandbox) -> None:
    assert not any(map(newest_snapshot, nodes.nodes))
    check(nodes, DATABASE)
    assert all(map(newest_snapshot, nodes.nodes))
    nodes.kill(2)
    with pytest.raises(Damage, match=f"{nodes.addresses[1]} has ended"):
        check(nodes, DATABASE)


@pytest.mark.servers(since="1.18.2")
def test_a_row_that_breaks_its_constraint_is_noticed(nodes: Sandbox) -> None:
    sql = "CREATE TABLE c(n CHECK (n > 0)); PRAGMA ignore_check_constraints = 1; INSERT INTO c VALUES (0)"
    on_leader(nodes, DATABASE, lambda client: client.execute(sql), "break a constraint")
    with pytest.raises(Damage, match="SQLite finds faults"):
        check(nodes, DATABASE)


@pytest.mark.slow
@pytest.mark.servers(since="1.18.2")
def test_a_result_that_was_cut_off_is_noticed(nodes: Sandbox) -> None:
    first = leader(nodes)
    cut_off_a_result(Client(nodes, first.address, DATABASE))
    with pytest.raises(Damage, match=f"{first.address} (has ended|makes no checkpoint)"):
        check(nodes, DATABASE)


@pytest.mark.slow
@pytest.mark.timing
@pytest.mark.servers(since="1.18.3")
def test_a_large_commit_that_lost_its_leader_is_noticed(nodes: Sandbox) -> None:
    lose_a_commit(nodes, DATABASE)
    with pytest.raises(Damage, match=r"differ in t$"):
        check(nodes, DATABASE)
