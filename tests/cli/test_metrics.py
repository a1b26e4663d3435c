"""dqshell health -f prometheus, as Prometheus' own tool reads it; and the alerts in the documentation."""

import re
import shutil
import subprocess
from pathlib import Path
from time import time

import pytest

from dqshell.config import settings
from dqshell.driver import Connection
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parent.parent.parent / "docs/reference/metrics.md"
needs_promtool = pytest.mark.skipif(
    shutil.which("promtool") is None, reason="there is no promtool (Debian: prometheus)"
)


def samples(text: str) -> dict[str, float]:
    lines = [line for line in text.splitlines() if not line.startswith("#")]
    return {name: float(value) for name, _, value in (line.rpartition(" ") for line in lines)}


def check(*words: str, stdin: str = "") -> None:
    done = subprocess.run(["promtool", *words], input=stdin, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr


def test_a_healthy_cluster(cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, database, "CREATE TABLE t(a)").code == 0
    with Connection.connect(cluster.addresses[0]) as connection:  # another cluster had a database there
        Databases(settings.databases()).add(f"{database}-gone", connection.cluster())
    leader = cluster.addresses[leader_of(cluster) - 1]
    home = cluster.nodes[0].home
    done = within("-s", servers, "health", "-f", "prometheus", "--directory", home, DQSHELL_DATABASE=database)
    assert (done.code, done.stderr) == (0, "")
    found = samples(done.stdout)
    assert found["dqlite_healthy"] == found["dqlite_has_leader"] == found["dqlite_failures_tolerated"] == 1
    assert found["dqlite_voters"] == found["dqlite_voters_online"] == 3
    assert [found[f'dqlite_node_up{{node="{address}"}}'] for address in cluster.addresses] == [1, 1, 1]
    leading = [address for address in cluster.addresses if found[f'dqlite_node_leads{{node="{address}"}}']]
    assert leading == [leader]
    assert 0 < found[f'dqlite_node_latency_seconds{{node="{leader}"}}'] < 5
    assert found[f'dqlite_database_size_bytes{{database="{database}"}}'] == 8192
    assert time() - 3600 < found["dqlite_last_election_timestamp_seconds"] <= time()


@needs_promtool
def test_promtool_finds_nothing_to_improve(tls_cluster: Sandbox, fresh_cluster: ClusterFactory) -> None:
    options = ["-c", str(tls_cluster.cert), "-k", str(tls_cluster.key), "-s", ",".join(tls_cluster.addresses)]
    done = within(*options, "health", "-f", "prometheus", "--directory", tls_cluster.directory)
    assert "dqlite_node_certificate_expiry_timestamp_seconds{" in done.stdout
    check("check", "metrics", stdin=done.stdout)
    broken = fresh_cluster()
    for number in (1, 2):
        broken.kill(number)
    done = within("-s", ",".join(broken.addresses), "--wait", "0", "health", "-f", "prometheus")
    assert done.code in (3, 6)
    assert samples(done.stdout)["dqlite_failures_tolerated"] == -1
    check("check", "metrics", stdin=done.stdout)


TESTS = """
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'dqlite_has_leader{instance="a"}', values: '1x5 0x20'}
      - {series: 'dqlite_failures_tolerated{instance="a"}', values: '1x5 0x20'}
      - {series: 'dqlite_voters{instance="a"}', values: '3x25'}
      - {series: 'node_textfile_mtime_seconds{instance="a",file="/x/dqlite.prom"}', values: '0+60x5 300x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: DqliteHasNoLeader, exp_alerts: []}
      - {eval_time: 5m, alertname: DqliteToleratesNoFailure, exp_alerts: []}
      - {eval_time: 5m, alertname: DqliteMetricsAreOld, exp_alerts: []}
"""


@needs_promtool
def test_the_alerts_in_the_documentation_fire(tmp_path: Path) -> None:
    rules = re.findall(r"^```yaml\n(groups:.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    assert len(rules) == 1
    (tmp_path / "rules.yml").write_text(rules[0])
    check("check", "rules", str(tmp_path / "rules.yml"))
    (tmp_path / "quiet.yml").write_text(TESTS)
    check("test", "rules", str(tmp_path / "quiet.yml"))
    for name in ("DqliteHasNoLeader", "DqliteToleratesNoFailure", "DqliteMetricsAreOld"):
        loud = f"{TESTS}      - {{eval_time: 20m, alertname: {name}, exp_alerts: []}}\n"
        (tmp_path / "loud.yml").write_text(loud)
        done = subprocess.run(
            ["promtool", "test", "rules", str(tmp_path / "loud.yml")], capture_output=True, check=False
        )
        assert done.returncode != 0, f"{name} is silent"
