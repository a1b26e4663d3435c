"""Decide whether something that is replicated is safe for every member of a cluster.

While a cluster is upgraded, its members run different releases. The leader's release decides only what happens on the
leader. A new database, a deletion and a VACUUM also reach all other members: one that is down gets them when it
returns, and a spare when it is promoted. A member that does not answer may have any release.

A spare may be away for months, and is sent nothing meanwhile. So its silence alone does not stop a VACUUM.

For example, VACUUM is refused if the leader runs 1.18.3, but a follower runs 1.18.1, which may never make a snapshot
again after it. sessions/preparing.py makes that check. A "kind" is the range of releases that a node may run.
"""

from collections.abc import Sequence

from ...errors.classes import EndangersServer, how_to_send_anyway
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ...wire.messages import SPARE, ServerInfo
from ...wording import listed
from ..node.connection import Connection
from ..quirks.refusals import MIXING, SEVERAL_DATABASES
from ..quirks.releases import CANNOT_DELETE, CANNOT_SHRINK, MIXES_DATABASES, Releases, identify
from .network import Listener, Network
from .probe import NodeReply, ask_all

_log = ModuleLog(__name__)

USE_ONLY_ONE = "Use only one database, unless you know that no node runs an affected release"
_MAX_NAMED_MEMBERS = 3
WARNING_PROBE_SECONDS = 1.0  # the `seconds` of `_ask`, if a silent member only leads to a warning


def members_that_may(
    flaw: Releases, members: Sequence[ServerInfo], network: Network, seconds: float | None = None
) -> str:
    """Which members may have this flaw, as in "10.0.0.3:9001 does not answer"; "" if none may.

    All are asked now, because any of them may have been restarted with another release.
    """
    return _with_flaw(flaw, _ask(members, network, seconds))


def some_member_runs(flaw: Releases, leader: Releases, members: Sequence[ServerInfo], network: Network) -> bool:
    """Whether the kind of the `leader`, or that of another member that answers, may have this flaw."""
    if leader.may(flaw) or len(members) == 1:
        return leader.may(flaw)
    return any(kind is not None and kind.may(flaw) for kind in _ask(members, network, WARNING_PROBE_SECONDS).values())


def _ask(members: Sequence[ServerInfo], network: Network, seconds: float | None = None) -> dict[str, Releases | None]:
    """The kind of each member by its address; None if it does not answer.

    With `seconds`, the wait ends that long after the first answer.
    """

    kinds: dict[str, Releases | None] = dict.fromkeys(member.address for member in members)
    for reply in ask_all(list(kinds), network, network.timeout, _ask_for_release, grace=seconds):
        kinds[reply.address] = reply.release
    return kinds


def _ask_for_release(reply: NodeReply, connection: Connection) -> None:
    if connection.release is not None:  # on a kept connection, `identify` would not show that the node still answers
        connection.leader()
    reply.release = identify(connection)


def _with_flaw(flaw: Releases, kinds: dict[str, Releases | None]) -> str:
    found = []
    for address, kind in kinds.items():
        if kind is None:
            found.append(f"{address} does not answer (its release is unknown)")
        elif kind.may(flaw):
            found.append(f"{address} runs dqlite {kind}")
    return listed(found, _MAX_NAMED_MEMBERS) if found else ""


def risk_of_another_database(leader: Releases, members: Sequence[ServerInfo], network: Network) -> str:
    """The warning for somebody who is about to create a database; "" if that is safe.

    Merely opening a new name creates a database. `leader` is the kind of the leader.
    """
    if leader.may(MIXES_DATABASES):
        return f"{SEVERAL_DATABASES}. {USE_ONLY_ONE}"
    if len(members) == 1:
        return ""
    who = members_that_may(MIXES_DATABASES, members, network, WARNING_PROBE_SECONDS)
    return f"{MIXING}. dqshell cannot rule out such a release here, because {who}. {USE_ONLY_ONE}" if who else ""


def check_members(
    statement: Statement, leader: Connection, kind: Releases, network: Network, listener: Listener
) -> None:
    """Refuse a statement that the leader can run, but another member may not survive. `kind` is the leader's.

    Raises EndangersServer, DatabaseError.
    """
    if statement.deletes_database:
        name, flaw = "PRAGMA delete_database", CANNOT_DELETE
        harm = "a node before dqlite 1.18.3 may crash after it, and never start again"
    elif statement.verb == "VACUUM":
        name, flaw = "VACUUM", CANNOT_SHRINK
        harm = "a node before dqlite 1.18.2 may never make a snapshot again"
    else:
        return
    if kind.may(flaw):
        return  # the leader cannot run it, which has a message of its own
    members = leader.cluster()
    kinds = _ask(members, network)
    unchecked = []
    if flaw is CANNOT_SHRINK:  # a silent spare does not stop a VACUUM, and gets only a notice
        unchecked = [member.address for member in members if member.role == SPARE and kinds[member.address] is None]
    who = _with_flaw(flaw, {address: kinds[address] for address in kinds if address not in unchecked})
    if who:
        reason = f"{name} is refused: {harm}, and {who}"
        _log.info("%s", reason)
        raise EndangersServer(
            reason,
            advice=f"Run the statement when all members are up, and have been upgraded. {how_to_send_anyway()}",
        )
    for address in unchecked:
        listener.notice(
            f"the spare {address} does not answer, so its release was not checked. If it runs a dqlite before "
            "1.18.2, upgrade it before it gets another role"
        )
