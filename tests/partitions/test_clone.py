"""A machine with a copy of a member's files is not that member."""

import socket

import pytest

from dqshell.cluster.status.this_machine import is_clone
from tests.certificates import Pair
from tests.cli.program import within
from tests.config.machines import lxd_member
from tests.facts import Facts
from tests.partitions.sites import CLIENT, PORT, host

pytestmark = pytest.mark.slow


def test_a_clone_is_reported_and_does_not_drain_the_original(new_site, tmp_path):
    site = new_site(tls=True)
    original = site.by_role()[1]
    lxd_member(tmp_path / "var/lib/lxd", [original.address], Pair(site.cert, site.key), {})

    def run(*words):
        return within("-C", "lxd", "--transport", "tls", *words, LXD_DIR=str(tmp_path / "var/lib/lxd"))

    assert run("-e", "CREATE TABLE t (a)").code == 0
    with site.switch.machines[host(original)].entered():
        assert (run("health").code, run("describe", "self").code) == (0, 0)
    done = run("health")
    assert (done.code, done.stdout) == (6, Facts("clone", original.address)), done
    with socket.create_server((CLIENT, PORT)):  # the clone's application may run
        done = run("drain", "--yes", "self")
    assert (done.code, done.stderr) == (2, Facts(original.address, "another machine")), done

    for words in ["health"], ["describe", "self"]:  # on the host of the member's container
        done = within("-C", "lxd", "--transport", "tls", *words, DQSHELL_ROOT=str(tmp_path))
        assert done.code == 0, done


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
