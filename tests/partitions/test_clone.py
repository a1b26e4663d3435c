"""A machine with a copy of a member's files is not that member."""

import shutil
import socket
from pathlib import Path

import pytest

from dqshell.cluster.status.clone import is_clone
from tests.cli.program import within
from tests.config.machines import MICROK8S, write
from tests.facts import Facts
from tests.partitions.sites import CLIENT, PORT, host

pytestmark = pytest.mark.slow


def test_a_clone_is_reported_and_does_not_drain_the_original(new_site, tmp_path):
    site = new_site(tls=True)
    original = site.by_role()[1]
    write(tmp_path, f"{MICROK8S}/info.yaml", f"ID: {original.id}\nAddress: {original.address}\n")
    write(tmp_path, f"{MICROK8S}/cluster.yaml", f"- Address: {original.address}\n")
    directory = Path(f"{tmp_path}/{MICROK8S}")
    shutil.copy(site.cert, directory / "cluster.crt")
    shutil.copy(site.key, directory / "cluster.key")

    def run(*words):
        return within("-C", "microk8s", *words, DQSHELL_ROOT=str(tmp_path))

    assert run("-e", "CREATE TABLE t (a)").code == 0
    with site.switch.machines[host(original)].entered():
        assert (run("health").code, run("describe", "self").code) == (0, 0)
    done = run("health")
    assert (done.code, done.stdout) == (6, Facts("clone", original.address)), done
    with socket.create_server((CLIENT, PORT)):  # the clone's application may run
        done = run("drain", "--yes", "self")
    assert (done.code, done.stderr) == (2, Facts(original.address, "another machine")), done


def test_a_node_behind_nat_is_no_clone(new_site, tmp_path):
    site = new_site(1)
    public = site.nodes[0]
    with socket.create_server(("127.0.0.1", PORT)):
        assert is_clone(str(tmp_path), public.address)
        rules = [
            "add table ip nat",
            "add chain ip nat out { type nat hook output priority -100; }",
            f"add rule ip nat out tcp dport {PORT} redirect",
        ]
        try:
            site.switch.machines[CLIENT].run("nft", "-f", "-", lines=rules)
        except OSError:
            pytest.skip("this kernel has no NAT")
        assert not is_clone(str(tmp_path), public.address)
