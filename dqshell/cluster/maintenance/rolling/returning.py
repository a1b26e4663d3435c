"""Wait until a node that has restarted can be relied on: it stays up, its application is back, and it is ready."""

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
    """Begins anew if the node may have gone down meanwhile. Raises TimedOut, NoLeader, Refused."""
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
            raise TimedOut(f"{message}: {problem}", advice="Look at its log.")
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
