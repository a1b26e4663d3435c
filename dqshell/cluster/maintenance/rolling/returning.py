"""Wait until a node that has restarted can be relied on: it stays up, its application is back, and it is ready.

A node may answer right after its start, and crash a moment later. If the rolling restart took the next node down then,
the cluster could lose its quorum. So the node must follow the leader, keep one connection open for `options.stable`
seconds, be online in its application, and pass the user's command of --ready. If it has lost its drain marker by then,
which a node forgets when it restarts, the wait begins again.
"""

from __future__ import annotations

from ....errors import TimedOut
from ....system.deadline import Deadline
from ...membership.cluster_admin import ClusterAdmin
from ...readiness.application import wait_for_heartbeat
from ...readiness.upgrade import MemberVersions
from ...status import application_members
from ..undrain import wait_until_back
from .command import variables_for
from .options import RollingOptions
from .ready import wait_until_ready
from .report import NodeReport
from .restart import Restart
from .watch import why_unsteady


def wait_until_reliable(
    admin: ClusterAdmin,
    restart: Restart,
    report: NodeReport,
    options: RollingOptions,
    versions: MemberVersions,
    with_application: bool,
) -> None:
    """Wait as described above, and again if the node may have gone down. Raises TimedOut, NoLeader, Refused.

    `restart.keep_drained` sets the drain marker again if it is gone. Like `why_unsteady`, it returns why the node may
    have gone down, or "". Without `with_application`, the caller must call `wait_for_application` later.
    """
    address, listener = report.node.address, admin.listener
    deadline = Deadline(options.wait)
    while True:
        wait_until_back(admin, report.node)
        restart.keep_drained()
        problem = why_unsteady(address, options.stable, admin.target.network, listener)
        if not problem:
            if with_application:
                wait_for_application(admin, report, options, versions)
            problem = restart.keep_drained()
        if not problem:
            return
        if deadline.has_passed:
            message = f"after {options.wait:g} s {address} has not answered steadily for {options.stable:g} s"
            raise TimedOut(f"{message}: {problem}", advice="Look for the cause in that node's system log.")
        listener.notice(f"waiting for {address} again: {problem}")


def wait_for_application(
    admin: ClusterAdmin, report: NodeReport, options: RollingOptions, versions: MemberVersions
) -> None:
    """Wait for what the application's tables say, and then for the user's check. Raises TimedOut, NoLeader."""
    address = report.node.address
    versions.wait_until_upgraded(address)
    wait_for_heartbeat(address, admin.target, admin.listener)
    if options.ready:
        variables = variables_for(address, report.name, options.variables)
        wait_until_ready(options.ready, address, variables, options.wait, admin.listener)
        application_members.read_anew(admin.target)  # the command may have ended an evacuation
