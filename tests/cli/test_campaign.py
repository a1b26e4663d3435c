"""Administration keeps its word while nodes die and freeze; `./dev campaign administration` runs for longer."""

from pathlib import Path

import pytest

from tests.conftest import UNHURRIED_MS, ClusterFactory

from .campaign import Campaign


@pytest.mark.slow
def test_no_command_lies_and_no_cluster_is_lost(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    campaign = Campaign(fresh_cluster(spares=2, latency_ms=UNHURRIED_MS), 1, str(tmp_path))
    campaign.run(20)
    assert campaign.lies == []
