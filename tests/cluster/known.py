"""From dqlite 1.18.2 on, a handover needs a database whose write lock it can take."""

from dqshell.cluster.planning.policy import Policy
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.conftest import server_version


def allowing_checks(cluster: Sandbox) -> Sandbox:
    """The cluster, with a known database if its release needs one."""
    if server_version() >= (1, 18, 2):
        for sql in "CREATE TABLE IF NOT EXISTS t (a)", "SELECT * FROM t":
            done = within("-s", ",".join(cluster.addresses), "--yes", "known", sql, DQSHELL_CREATE="")
            assert done.code == 0, done
    return cluster


def allowing_handovers() -> Policy:
    """For a call below the commands: a policy with a database if the release needs one. The lock creates it."""
    return Policy(existing=["known"] if server_version() >= (1, 18, 2) else [], told_locks={"known"})
