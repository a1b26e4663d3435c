"""List the databases of the user's sandbox, so that a handover there needs no --database.

No request lists the databases of a cluster. But the nodes of a sandbox run on this machine, and their logs do.
"""

from ...cluster.status.node import Node
from ...config import sandbox
from ...errors import Error
lazy from ...tools.history.log import open_newest
lazy from ...tools.recovery.data_places import find_data


def databases_of_sandbox(leader: Node) -> list[str] | None:
    """All databases of the cluster that this node leads; None unless that is the user's sandbox."""
    try:
        nodes = {(node.id, node.address): node for node in sandbox.read(sandbox.default_directory()).nodes}
        if not all((member.id, member.address) in nodes for member in leader.members):
            return None
        return _databases_in(nodes[leader.id or 0, leader.address].home)
    except Error:
        return None


def _databases_in(directory: str) -> list[str]:
    with find_data([directory]) as places, open_newest(places) as log:
        return list(log.databases())
