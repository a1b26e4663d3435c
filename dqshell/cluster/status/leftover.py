"""Tell a temporary spare that was left behind from that of a running roll call (see readiness/roll_call.py)."""

from ... import temporary_spare
from ...driver import Connection, Network
from ...driver.routing.kept_connections import borrow
from ...errors import DatabaseError
from ...shell_command import shell_command
from ...system.deadline import Deadline
from .cluster_view import View

_LEFTOVER_SECONDS = 5.0  # no roll call keeps its spare for so long
_POLL_SECONDS = 0.02


def stays(view: View, network: Network) -> bool:
    """Whether the leader lists a temporary spare, and goes on listing the same one for some seconds."""
    leader = view.leader
    if leader is None or leader.temporary_spare is None:
        return False
    deadline = Deadline(_LEFTOVER_SECONDS)
    try:
        with borrow(network, leader.address, Connection.leader) as (connection, _):
            while any(server.id == leader.temporary_spare for server in connection.all_servers()):
                if not deadline.pause(_POLL_SECONDS):
                    return True
    except DatabaseError:
        pass  # the next probe shows what has become of the leader
    return False


def how_to_remove() -> str:
    return shell_command("dqshell", "remove", temporary_spare.ADDRESS)
