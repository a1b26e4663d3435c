"""The twin notices harm that shows only after a snapshot and a restart, and blames dqshell only where it did worse."""

from __future__ import annotations

import pytest

from tests.aftermath.check import Damage
from tests.aftermath.client import Client

from . import campaign
from .application import Application
from .releases import mixed_cluster
from .scene import BOTH_FAIL, MISBEHAVED, SOUND, WORSE, Dqshell, Scene


@pytest.mark.slow
@pytest.mark.mixed
def test_a_deleted_database_beside_an_old_node_is_noticed() -> None:
    with mixed_cluster("forky", "trixie") as cluster:
        application = Application(cluster, 1)
        with Client(cluster, cluster.addresses[0], "second") as client:
            for sql in "CREATE TABLE t(v)", "BEGIN IMMEDIATE", "PRAGMA delete_database", "COMMIT":
                client.execute(sql)
        with pytest.raises(Damage, match=f"node 2 |{cluster.addresses[1]}"):
            application.check_aftermath()


@pytest.mark.parametrize(
    ("line", "harmful", "verdict", "code"),
    [
        ("--version", [], SOUND, 0),
        ("--misspelt", [], MISBEHAVED, 1),
        ("--version", ["dqshell"], WORSE, 1),
        ("--version", ["dqshell", "hand"], BOTH_FAIL, 0),
    ],
)
def test_the_verdict_of_a_campaign(line: str, harmful: list[str], verdict: str, code: int, monkeypatch, capsys) -> None:
    def play(dqshell: Dqshell | None) -> None:
        if dqshell:
            dqshell.run(line)
        if ("dqshell" if dqshell else "hand") in harmful:
            raise Damage("a node has ended")

    monkeypatch.setattr(campaign.lxd, "scenes", lambda: [Scene("example", play)])
    assert campaign.main(["exam*"]) == code
    assert f"example: {verdict}" in capsys.readouterr().out
