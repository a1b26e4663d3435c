"""Choose the node that a copy comes from, for `dump`, `.dump` and `backup`.

Without a named node, the copy comes from the leader, and the leader may change during it. `from_leader` then asks the
new one, in at most three attempts. But if the node dies after it was asked for the copy, the request itself may have
crashed it. It is then not repeated, because it could crash one leader after another.
"""

from collections.abc import Callable
from functools import partial

from ...cluster.status.cluster_probe import probe_nodes
from ...cluster.status.lookup import connect_to_leader, patiently
from ...cluster.status.target import Target
from ...driver import Connection
from ...driver.node.crashes import died_in_routine
from ...driver.routing.named_servers import check_servers, unlisted
from ...errors.classes import ConnectionDropped, NodeUnreachable, NotLeader, NotSent, ReadCutOff
from ...node_data.copying.dump import CopyOptions, dump
from ...output.console import Console
from ...shell_command import shell_command

_MAX_ATTEMPTS = 3  # leaders to copy from, if the leadership moves each time


def dump_files(
    console: Console,
    target: Target,
    database: str,
    node: str | None,
    options: CopyOptions,
    directory: str = "",
    replace: bool = False,
) -> list[tuple[str, int]]:
    """Copy a database's main file and WAL from `node`, or else the leader, to a directory. Returns paths and sizes.

    `node` is an address, which need not belong to the cluster any more. Raises as `backups.dump.dump` does.
    """
    copy = partial(
        dump, database=database, directory=directory, progress=console.progress, replace=replace, options=options
    )
    if node is None:
        return from_leader(console, target, partial(copy, leader_of=target))
    if target.is_patient:
        look = partial(probe_nodes, [node], target.network)
        patiently(look, target, console, lambda view: "" if view.find(node).is_online else f"waiting for {node}")
    with target.network.connect(node) as connection:
        return copy(connection)


def from_leader[Copied](console: Console, target: Target, copy: Callable[[Connection], Copied]) -> Copied:
    """Copy from the leader, again if the leadership moves during that.

    Two other failures get one more attempt each, because the request for the copy cannot have caused them:

    - The network loses the request or its answer in the first attempt (ConnectionDropped).
    - The leader dies during the routine requests that come before the one for the copy (`died_in_routine`).
    """
    has_lost_leader = False
    for attempt in range(1, _MAX_ATTEMPTS + 1):
        with connect_to_leader(console, target, patient=attempt > 1) as connection:
            try:
                check_one_cluster(connection, target)
                return copy(connection)
            except (NodeUnreachable, NotLeader, NotSent, ReadCutOff) as error:
                # Unless the network is to blame, the request may have crashed the node, and may crash the next one.
                is_first_drop = attempt == 1 and isinstance(error.__cause__, ConnectionDropped)
                may_try_again = isinstance(error, NotLeader) or is_first_drop
                if died_in_routine(error) and not has_lost_leader:
                    may_try_again = has_lost_leader = True
                if attempt == _MAX_ATTEMPTS or not may_try_again:
                    if has_lost_leader and not error.advice:
                        advice = f"No copy was made. Check the cluster with `{shell_command('dqshell', 'health')}`."
                        raise error.amended(advice=advice) from error.__cause__
                    raise
                console.notice(
                    f"the attempt to copy from {connection.address} failed: {error.reason}. dqshell is copying again"
                )
    raise AssertionError("the last attempt ends")


def check_one_cluster(connection: Connection, target: Target) -> None:
    """Raise Refused if the user has named servers of another cluster besides that of the connected node."""
    if len(target.cluster.servers) > 1:
        members = target.cluster.members or connection.cluster()
        if strangers := unlisted(target.cluster, connection.address, members):
            leader = (connection.server or connection.leader()).address or connection.address
            check_servers(strangers, leader, members, target.network)
