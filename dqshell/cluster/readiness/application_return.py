"""Wait until the application is back on a node. Its dqlite answers well before the other members count on it again.

The leader of an application such as LXD sends heartbeats to the members, and notes the time of each answer in its table
of members. A member whose last answer is too old counts as offline. So after m2 has rebooted, its node may vote again
within seconds, while LXD counts m2 as offline until the next heartbeat.

`undrain` and the rolling restart poll that table before they rely on the member, and `restore` does so after it has
brought back old heartbeats. With an application that has no heartbeats, these waits end at once.
"""

from collections.abc import Collection

from ...applications.member_facts import ListedMember
from ...driver import Listener
from ...errors import Error, TimedOut
from ...errors.classes import Cancelled
from ...shell_command import shell_command
from ...wording import listed
from ..status import application_members
from ..status.cluster_view import View
from ..status.poller import ClusterPoller
from ..status.target import Target
from .half_upgraded import must_wait

# Long enough for several heartbeats, which come every 10 s, and for go-dqlite to adjust the roles, every 30 s.
APPLICATION_WAIT_SECONDS = 35.0

_USUAL_VOTERS = 3  # all applications keep so many voters, if they have enough members


def wait_for_heartbeat(address: str, target: Target, listener: Listener) -> None:
    """Wait until a member that has restarted answers a heartbeat. Raises TimedOut, NoLeader.

    A heartbeat from before the restart does not count: it may expire a moment later.
    """
    _wait(target, listener, [address], must_be_new=True)


def wait_until_online(addresses: Collection[str], target: Target, listener: Listener) -> None:
    """Wait until the application counts none of these members as offline. Raises TimedOut, NoLeader."""
    _wait(target, listener, addresses, must_be_new=False)


def wait_after_restore(database: str, target: Target, listener: Listener) -> None:
    """Wait until new heartbeats have replaced those of the backup, by which all members are offline.

    The restore is done, so whatever ends this wait is only a warning.
    """
    application = target.network.application
    if application is None or not application.has_heartbeats or database != application.database:
        return
    try:
        view = ClusterPoller(target, listener).probe_with_leader()
        wait_until_online([node.address for node in view.nodes if node.is_online], target, listener)
    except Error as error:
        listener.warning(
            f"the restore is done, but {application.title} may not work yet: {error.message}. {error.advice}"
        )
    except Cancelled:
        listener.warning(f"the restore is done, but {application.title} may not work until its next heartbeat")


def _wait(target: Target, listener: Listener, addresses: Collection[str], must_be_new: bool) -> None:
    """Poll the table of members until the application counts none of these as offline. Raises TimedOut, NoLeader.

    With `must_be_new`, also wait until each has answered a heartbeat since this wait began. A member's `silence` is the
    seconds since its last answer.

    Only a member that stays offline causes TimedOut. In three other cases, the wait ends without an error, and with
    `must_be_new`, a warning says what was not checked:

    - A member counts as online, but answers no new heartbeat in time.
    - The table cannot be read. `found.unchecked` says why.
    - A half-done upgrade keeps all of these members from serving (`must_wait`).
    """
    application = target.network.application
    if application is None or not application.has_heartbeats:
        return
    poller = ClusterPoller(target, listener, wait=max(target.wait, APPLICATION_WAIT_SECONDS))
    while True:
        view = poller.probe_with_leader()
        waited = poller.elapsed
        found = application_members.ask(view, target.network)
        members = [member for member in found.members if member.address in addresses]
        serving = [member for member in members if not must_wait(member, found.members, application)]
        if members and not serving:
            problem = "a restarted member serves no requests until all members are upgraded"
        elif offline := _offline_names(serving):
            what = f"{application.title} counts {listed(offline)} as offline"
            if not poller.keep_waiting(what):
                advice = f"To find out why, run `{shell_command('dqshell', 'health')}`. --wait allows more time."
                raise TimedOut(f"after {waited:.0f} s, {what}", advice=advice)
            continue
        else:
            unheard = must_be_new and _longest_silence(members) > waited  # its last answer was before this wait
            problem = "the member has answered no heartbeat since its restart" if unheard else found.unchecked
            is_temporary = unheard or not found.tables  # without tables, the leader has not answered
            what = f"waiting for a heartbeat of {application.title}"
            if is_temporary and waited < APPLICATION_WAIT_SECONDS and poller.keep_waiting(what):
                continue
        listener.waiting("")
        application_members.read_anew(target)
        if problem and must_be_new:
            listener.warning(
                f"not checked: whether {application.title} is back on {listed(list(addresses))}: {problem}"
            )
        return


def _offline_names(members: Collection[ListedMember]) -> list[str]:
    return [member.name for member in members if member.is_overdue]


def _longest_silence(members: Collection[ListedMember]) -> float:
    return max((member.silence or 0.0 for member in members), default=0.0)


def wait_for_voters(target: Target, listener: Listener) -> None:
    """Give the application time to replace a voter that it has demoted. Raises NoLeader."""
    application = target.network.application
    if application is None:
        return
    poller = ClusterPoller(target, listener, wait=APPLICATION_WAIT_SECONDS)
    what = f"waiting for {application.title} to choose another voter"
    if _lacks_voters(poller.until(poller.probe_with_leader, lambda view: what if _lacks_voters(view) else "")):
        listener.warning(
            f"{application.title} has not chosen another voter within {APPLICATION_WAIT_SECONDS:g} s, so the cluster "
            f"has fewer than {_USUAL_VOTERS} voters. Take no other node down until it has {_USUAL_VOTERS} again"
        )


def _lacks_voters(view: View) -> bool:
    """Whether there are fewer than three voters, although enough members are online to have three."""
    return len(view.voters) < _USUAL_VOTERS <= sum(member.online for member in view.members())
