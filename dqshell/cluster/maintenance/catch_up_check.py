"""Check that a node has caught up after its maintenance, for `undrain` and the rolling restart.

After a restart, a node answers long before it has all data, and taking the next node down then may stop the writes. The
roll call shows from any machine whether the node has caught up. A cluster of two members gets no roll call. There,
dqshell can only look for a test write in the node's log, and so only on the node's machine.
"""

import shlex
from collections.abc import Sequence

from ...driver.routing.advice.absent import health_elsewhere
from ...errors.classes import reason_of
from ...wording import listed, plural
from ..membership.cluster_admin import ClusterAdmin
from ..planning.known_databases import known_databases
from ..readiness import roll_call
from ..readiness.catch_up import NoTestWrite, has_stored_test_write, not_caught_up


def check_caught_up(admin: ClusterAdmin, address: str) -> bool:
    """Wait until the node has caught up. Returns False if that cannot be checked.

    Raises TimedOut if the node lags; NoLeader; Refused if the cluster does not commit.
    """
    target, listener = admin.target, admin.listener
    if roll_call.is_possible(admin.view.members()):
        target.awaited.add(address)
        roll = roll_call.call_roll([address], 1, target, listener, target.patience)
        if roll.absent:
            raise not_caught_up(address, f"it {roll.absent[address]}", target, listener)
        return bool(roll.present)
    directory = admin.running_directory(address)
    databases = known_databases(admin.view, target.network, admin.policy) if directory and admin.policy.database else []
    if not databases:
        return False
    try:
        if has_stored_test_write(address, databases[0], directory, target, listener):
            return True
    except NoTestWrite as error:
        listener.warning(error.message)
        return False
    except OSError as error:
        listener.warning(f"dqshell cannot read {directory}: {reason_of(error)}")
        return False
    raise not_caught_up(address, "it has not stored a test write", target, listener)


def not_checked(addresses: Sequence[str], database: str) -> str:
    """The notice about nodes for which `check_caught_up` has returned False, with the command that finds out."""
    has, its = plural(len(addresses), "has", "have"), plural(len(addresses), "its", "each node's")
    return (
        f"not checked: whether {listed(addresses)} {has} caught up. In a cluster of two members, only {its} log shows "
        f"that, so run this on its machine:\n  {health_elsewhere()} --write {shlex.quote(database or 'DATABASE')}"
    )
