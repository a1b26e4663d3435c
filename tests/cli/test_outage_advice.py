"""What `health` and `recover` say and do in small outages."""

import json
import os
from pathlib import Path

import pytest

from dqshell.cluster.status.cluster_view import View
from dqshell.node_data.inspection.causes import causes
from dqshell.node_data.places.data_places import DataPlace
from tests import isolation
from tests.cli.program import dqshell, within
from tests.conftest import ClusterFactory
from tests.data_directory import build
from tests.facts import Facts

pytestmark = pytest.mark.slow


def test_a_spare_says_to_start_the_only_voter(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1, spares=1)
    voter, spare = cluster.addresses
    cluster.kill(1)
    for words in ["nodes"], ["--wait", "0", "demo", "SELECT 1"]:
        done = within("-s", f"{spare},{voter}", *words)
        assert (done.code, done.stderr) == (3, Facts("dqshell health")), done
    done = within("-s", f"{spare},{voter}", "health")
    assert (done.code, done.stdout) == (3, Facts(f"{spare} has no data", "backup", f"start {voter}")), done


def test_one_survivor_is_counted_in_every_format(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster(3)
    for node in cluster.nodes:
        cluster.kill(node.number)
    cluster.start(1)
    config = tmp_path / "config.toml"
    config.write_text(f"[clusters.prod]\nservers = '{cluster.addresses[0]}'\n")
    text = within("-C", "prod", "health", DQSHELL_CONFIG=str(config)).stdout
    assert text == Facts("1 online", "1 more must come back", "DATA_DIR -C prod")
    health = ["-s", cluster.addresses[0], "health", "-f"]
    [row] = json.loads(within(*health, "json").stdout)
    assert (row["online"], row["tolerates"]) == (1, -1)
    assert within(*health, "prometheus").stdout == Facts("dqlite_voters_online 1")


@pytest.mark.parametrize("library", ["", "1.16.0", "1.18.7"])
def test_a_snapshot_that_the_node_may_not_load_is_named(tmp_path: Path, library: str) -> None:
    build.Home(tmp_path).snapshot(3).write_bytes(build.snapshot_data())
    [cause] = causes(DataPlace(str(tmp_path), str(tmp_path)), View([]), None, lambda: library, str)
    assert ("not compressed" in cause.text, "Start it" in cause.step) == (True, False)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.usefixtures("no_route_out")
def test_files_of_root_get_the_owner_of_the_directory(tmp_path: Path) -> None:
    home = tmp_path / "data"
    home.mkdir()
    snapshot = build.Home(home).snapshot(3)
    os.chown(home, 4711, 4712)
    assert within("recover", str(home), "--keep", "1", "--yes").code == 0
    assert {(path.stat().st_uid, path.stat().st_gid) for path in [home, *home.iterdir()]} == {(4711, 4712)}
    assert [path.stat().st_uid for path in tmp_path.glob(f"data.before-*/{snapshot.name}")] == [0]


@pytest.mark.usefixtures("no_route_out")
@pytest.mark.parametrize("run", [within, dqshell])
def test_a_test_that_could_reach_other_machines_fails(run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(isolation, "is_isolated", lambda: False)
    build.Home(tmp_path).snapshot(3)
    with pytest.raises(AssertionError, match="no_route_out"):
        run("recover", str(tmp_path), "--keep", "1", "--dry-run")
