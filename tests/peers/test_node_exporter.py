"""Our metrics as a real node_exporter serves them."""

import shutil
import subprocess
from contextlib import closing
from http.client import HTTPConnection

import pytest

from tests.cli.program import within
from tests.cli.test_metrics import samples
from tests.driver.nodes import wait_until
from tests.peers.test_lxd import accepts

pytestmark = pytest.mark.peers


def test_node_exporter_serves_two_clusters(cluster, free_port, tmp_path):
    exporter = shutil.which("prometheus-node-exporter")
    if exporter is None:
        pytest.skip("prometheus-node-exporter is not installed")
    for name, servers in ("alive", cluster.addresses[0]), ("dead", f"127.0.0.1:{free_port + 1}"):
        done = within("-s", servers, "health", "-f", "prometheus", "--cluster-label", name)
        (tmp_path / f"{name}.prom").write_text(done.stdout)
    options = ["--collector.disable-defaults", "--collector.textfile", f"--collector.textfile.directory={tmp_path}"]
    with subprocess.Popen([exporter, *options, f"--web.listen-address=127.0.0.1:{free_port}"]) as process:
        try:
            wait_until(lambda: accepts(f"127.0.0.1:{free_port}"), "it does not listen")
            with closing(HTTPConnection("127.0.0.1", free_port)) as connection:
                connection.request("GET", "/metrics")
                served = samples(connection.getresponse().read().decode())
        finally:
            process.kill()
    assert [served[f'dqlite_healthy{{cluster="{name}"}}'] for name in ("alive", "dead")] == [1, 0]
    assert served["node_textfile_scrape_error"] == 0
