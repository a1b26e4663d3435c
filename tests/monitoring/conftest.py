import pytest

from tests.conftest import UNHURRIED_MS
from tests.monitoring.machine import Machine


@pytest.fixture
def machine(fresh_cluster, tmp_path):
    return Machine(fresh_cluster(latency_ms=UNHURRIED_MS), tmp_path)
