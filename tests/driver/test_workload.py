"""Many writers on a cluster that is being broken. See workload.py, which also runs by itself."""

import pytest

from tests.conftest import ClusterFactory

from .workload import run

pytestmark = pytest.mark.slow

SECONDS = 10.0
WRITERS = 3


def test_in_the_end_the_cluster_holds_what_the_writers_were_told(fresh_cluster: ClusterFactory) -> None:
    report = run(fresh_cluster(), SECONDS, WRITERS, seed=2)
    print(report)
    assert report.lies == []
    assert report.failovers
