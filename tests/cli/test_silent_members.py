"""A change that is refused because of a frozen member never advises to start that."""

from __future__ import annotations

import re

import pytest

from tests.cli.test_maintenance import run, state
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of
from tests.facts import Facts

__all__ = ["state"]


@pytest.mark.slow
def test_a_frozen_member_is_waited_for_or_restarted(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    leader = leader_of(cluster, [1, 2, 3])
    frozen = cluster.addresses[leader % 3]
    cluster.pause(leader % 3 + 1)
    for words in ["transfer", frozen], ["drain", cluster.addresses[leader - 1]], ["rolling-restart"]:
        done = run(cluster, *words, "--yes", "--timeout", "2")
        step = ["Name another voter"] if words[0] == "transfer" else ["frozen", "restart"]
        assert (done.code, done.stderr) == (7, Facts(frozen, *step)), done
        assert not re.search(r"\b([Ss]tart|recover)\b", done.stderr), done
