"""`backup --keep` from a follower that answers its client, but has missed changes."""

import pytest

from tests.cli.program import dqshell
from tests.driver.nodes import wait_until

pytestmark = pytest.mark.slow


def test_a_stand_by_that_is_cut_off_replaces_no_backup(site, tmp_path):
    leader, _, follower = site.by_role()

    def run(*words):
        return dqshell("-s", leader.address, *words)

    assert run("assign", follower.address, "standby", "--yes", "--force").code == 0
    assert run("shop", "CREATE TABLE t AS SELECT 1 AS n").code == 0
    backup = "backup", "shop", str(tmp_path), "--keep", "1"
    wait_until(lambda: run(*backup, "--node", follower.address).code == 0, "the follower has no data")
    site.deafen(follower)
    assert run("shop", "INSERT INTO t VALUES (2)").code == 0
    assert run(*backup).code == 0
    good = set(tmp_path.glob("shop-*"))
    for source in ("--node", follower.address, "--wait", "1"), ("--directory", str(follower.home)):
        done = run(*backup, *source)
        assert (done.code, set(tmp_path.glob("shop-*")) > good) == (1, True), done
