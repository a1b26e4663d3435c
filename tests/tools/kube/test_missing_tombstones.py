"""`kube undelete --directory` where a node's log has the rows of an object, but no tombstone."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dqshell.driver import Session
from tests.cli.program import Finished
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.facts import Facts
from tests.tools.kube.conftest import Running
from tests.tools.kube.table import key_of, terminating, thing

SHOP = thing("Namespace", "shop")
WANTED = thing("ConfigMap", "shop/wanted")
REVOKED = thing("rbac.authorization.k8s.io/v1/RoleBinding", "shop/revoked")


class Node(Running):
    directory: str

    def undelete(self, *words: str, code: int = 0) -> Finished:
        return self.kube("undelete", *words, "-y", "--directory", self.directory, code=code)

    def delete_unseen(self, *objects: dict) -> None:
        """Delete and compact in one transaction. As at the beginning of a log, the tombstones never show."""
        self.session.run("BEGIN")
        self.delete(*objects)
        self.compact()
        self.session.run("COMMIT")

    def has(self, *objects: dict) -> list[bool]:
        return [key_of(one) in self.current() for one in objects]


@pytest.fixture
def node(fresh_cluster: ClusterFactory) -> Iterator[Node]:
    cluster = fresh_cluster(1, STEADY_LATENCY_MS)
    with Session(cluster.addresses, "k8s", create=True) as session:
        node = Node(session)
        node.directory = cluster.directory
        node.put(SHOP, WANTED, REVOKED)
        node.compact()
        yield node


@pytest.mark.parametrize("by_sql", [False, True])
def test_an_earlier_deletion_comes_back_only_by_its_name(node: Node, by_sql: bool) -> None:
    node.delete_unseen(REVOKED)
    if by_sql:
        node.session.run("DELETE FROM kine WHERE name LIKE '%/shop%'")
    else:
        node.put(terminating(SHOP))
        node.delete(WANTED, SHOP)
    node.compact()
    words = "rolebindings revoked -n shop"
    assert node.undelete("ns", "shop").stderr.splitlines() == [Facts("left out"), Facts(words)]
    assert node.has(SHOP, WANTED, REVOKED) == [True, True, False]
    assert node.undelete(*words.split()).stderr == Facts("may have changed again before it was deleted")
    assert node.has(REVOKED) == [True]


def test_what_a_separate_statement_has_deleted_comes_back_with_a_warning(node: Node) -> None:
    node.put(terminating(SHOP))
    node.session.run("DELETE FROM kine WHERE name = ?", (key_of(REVOKED),))
    node.delete(WANTED, SHOP)
    node.compact()
    assert node.undelete("ns", "shop").stderr.splitlines() == [Facts("deleted separately", "shop/revoked")]
    assert node.has(SHOP, WANTED, REVOKED) == [True] * 3


def test_a_namespace_whose_deletion_is_before_the_log_is_not_taken_for_whole(node: Node) -> None:
    node.delete_unseen(REVOKED, WANTED, SHOP)
    assert node.undelete("ns", "shop", code=7).stderr == Facts("compaction has removed a part")
