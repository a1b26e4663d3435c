"""A real cluster of go-dqlite's `app`, whose TLS is Go's."""

import json
from pathlib import Path

import pytest

from tests.certificates import make
from tests.cli.program import within
from tests.config.machines import MICROK8S, go_dqlite, write
from tests.peers.conftest import GoCluster

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]


def test_the_pair_of_the_cluster_opens_it(go_cluster: GoCluster) -> None:
    way = ["-s", ",".join(go_cluster.addresses), "-c", go_cluster.pair.cert, "-k", go_cluster.pair.key]
    nodes = json.loads(within(*way, "nodes", "-f", "json").stdout)
    assert {node["address"] for node in nodes} == set(go_cluster.addresses)
    assert [node["error"] for node in nodes] == [None] * 3
    done = within(*way, "demo", "CREATE TABLE t (a); INSERT INTO t VALUES (zeroblob(100000)); SELECT length(a) FROM t")
    assert (done.stdout, done.code) == ("100000\n", 0)


@pytest.mark.parametrize("name", ["cluster.yaml", "info.yaml"])
def test_the_files_that_a_node_keeps_lead_to_it(go_cluster: GoCluster, name: str) -> None:
    way = ["-s", f"file://{go_cluster.home / name}", "-c", go_cluster.pair.cert, "-k", go_cluster.pair.key]
    assert within(*way, "leader").stdout.strip() in go_cluster.addresses


def test_go_refuses_a_stranger(go_cluster: GoCluster, tmp_path: Path) -> None:
    stranger = make(tmp_path, "stranger", "DNS:cluster")
    way = ["-s", go_cluster.addresses[0], "--ca", go_cluster.pair.cert]
    done = within(*way, "-c", stranger.cert, "-k", stranger.key, "leader")
    assert done.code == 3
    assert "rejects our certificate" in done.stderr
    assert stranger.cert in done.stderr
    done = within(*way, "leader")
    assert done.code == 3
    assert "requires a certificate" in done.stderr
    assert "--cert and --key" in done.stderr


def test_without_tls_the_way_is_shown(go_cluster: GoCluster) -> None:
    done = within("-s", go_cluster.addresses[0], "leader")
    assert done.code == 3
    assert "If the node expects TLS, name your certificate with --cert and --key" in done.stderr


def test_the_profile_of_microk8s_needs_nothing_but_its_name(go_cluster: GoCluster, tmp_path: Path) -> None:
    """MicroK8s is such a program: its directory has what go-dqlite's app keeps there, and the pair."""
    go_dqlite(tmp_path, cert=Path(go_cluster.pair.cert).read_text(), key=Path(go_cluster.pair.key).read_text())
    write(tmp_path, f"{MICROK8S}/cluster.yaml", (go_cluster.home / "cluster.yaml").read_text())
    done = within("-C", "microk8s", "nodes", "-f", "json", DQSHELL_ROOT=str(tmp_path))
    assert {node["address"] for node in json.loads(done.stdout)} == set(go_cluster.addresses)
    assert within("-C", "microk8s", "-e", "SELECT 'reached'", DQSHELL_ROOT=str(tmp_path)).stdout == "reached\n"
