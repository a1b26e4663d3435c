"""A short run of what `./dev campaign soak` does for as long as one likes."""

import os

import pytest

from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.partitions.switch import obstacle

from . import soak
from .partitions import episodes
from .soak import run


@pytest.mark.slow
def test_nobody_is_lied_to(fresh_cluster: ClusterFactory) -> None:
    claims = run(fresh_cluster(latency_ms=UNHURRIED_MS, spares=2), seconds=8.0, seed=1)
    assert claims.lies == []
    tried = {what for what, _ in claims.counts}
    assert tried >= {"SessionWriter", "ShellWriter", "backup", "read", "trouble"}


def test_without_root_the_soak_with_partitions_says_so(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(soak, "obstacle", obstacle.__wrapped__)
    assert soak.main("partitions") == 2
    assert "need root" in capsys.readouterr().err


@pytest.mark.slow
def test_a_round_with_partitions() -> None:
    if reason := obstacle():
        pytest.skip(reason)
    claims = episodes(seconds=1.0, seed=220)  # a deaf follower, and a drain
    assert claims.lies == []
    assert {what for what, _ in claims.counts} >= {"fault", "drain", "library"}
