"""The archive of a real cluster in trouble, held against what a client has read."""

from pathlib import Path

import pytest

from tests.tools.archive.campaign import campaign


@pytest.mark.slow
def test_all_moments_of_a_cluster_in_trouble_are_as_a_client_has_read_them(tmp_path: Path) -> None:
    found = campaign(tmp_path, 300, seed=1, threshold=50, trailing=500)
    assert found["runs"] > 1
