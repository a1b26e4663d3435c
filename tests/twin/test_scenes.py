"""A short version of `./dev campaign twin`. That of the scenes with LXD is in tests/peers/test_rolling_restart.py."""

from dataclasses import replace
from functools import partial

import pytest

from . import clients
from .campaign import all_scenes
from .harm import Harm
from .scene import SOUND, Scene, judge

pytestmark = [
    pytest.mark.servers(since="1.18.3"),  # once is enough: it chooses its releases itself
    pytest.mark.timing,  # the leadership moves beside a writer
]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["upgrade/trixie-forky/ooN/tour", "upgrade/trixie-forky/dnN/tour"])
def test_no_command_harms_a_cluster_during_its_upgrade(name: str) -> None:
    report = judge(all_scenes()[name])
    assert report.verdict == SOUND, str(report)


@pytest.mark.slow
def test_three_clients_make_large_commits_at_once() -> None:
    jobs = [[clients.Job("update", uses_library)] * 2 for uses_library in (False, False, True)]
    report = judge(Scene("large commits", partial(clients.play, "forky", 5000, jobs)))
    assert report.verdict == SOUND, str(report)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "lost_by_hand"),
    [("trixie/runaway-script/none", 1), ("forky/runaway-argument/drain-leader", 0), ("forky/load-restore/none", 1)],
)
def test_a_mistake_costs_no_more_voters_than_by_hand(name: str, lost_by_hand: int) -> None:
    """The twin is not played, because its result is known."""
    scene = next(scene for scene in all_scenes().values() if scene.name.startswith(f"mistakes/{name}/"))
    report = judge(replace(scene, twins=0))
    assert not report.harm.exceeds(Harm(lost_voters=lost_by_hand)), str(report)
    assert not report.faults, str(report)
