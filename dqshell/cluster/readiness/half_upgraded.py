"""Notice that an upgrade of the application is half done.

When a member starts, it writes its versions, such as that of its schema, into the application's table. It then serves
no requests until all members have the same versions. A member with the old release makes that comparison, too, so it
stops serving if it is restarted during an upgrade. A member that is held up like this still votes and answers
heartbeats, so only the versions reveal the problem.

LXD and Incus leave "evacuated" members out of the comparison. These are members whose workloads were moved away, as for
a reboot. So the versions of an evacuated member hold up no other member, although it can be held up by theirs.

For example, m1 was upgraded, and m2 and m3 were not. If m2 restarts with its old release, it stops serving, too. So the
rolling restart warns before it restarts m2, and does not go on to m3 until m2 has the new release.
"""

from collections.abc import Collection, Sequence

from ...applications import Application
from ...applications.member_facts import ListedMember
from ...driver import Listener
from ...errors import TimedOut
from ...wording import listed, plural
from ..status import application_members
from ..status.cluster_view import View
from ..status.poller import ClusterPoller
from ..status.target import Target


class MemberVersions:
    """The versions of the members at the start of a command.

    behind  the members that had an older release than another
    """

    def __init__(self, view: View, target: Target, listener: Listener) -> None:
        self._target = target
        self._listener = listener
        self._application: Application | None = None
        self._members: Sequence[ListedMember] = ()
        application = target.network.application
        if application is not None and application.has_heartbeats:  # only such applications list versions
            self._application = application
            self._members = application_members.recent_members(view, target)
        self.behind = not_upgraded(self._members)

    def warn_if_half_done(self, addresses: Collection[str]) -> None:
        """Warn before these nodes restart. This is never a refusal, because the restart may upgrade them."""
        application, members = self._application, self._members
        if application is None:
            return
        waiting = [one for one in members if one.address in addresses and must_wait(one, members, application)]
        if waiting:
            self._listener.warning(
                f"an upgrade of {application.title} is half done: {_names(self.behind)} still "
                f"{plural(len(self.behind), 'has', 'have')} the old release. After a restart, {_names(waiting)} "
                f"{plural(len(waiting), 'serves', 'serve')} no requests until the upgrade is done"
            )

    def wait_until_upgraded(self, address: str) -> None:
        """Wait until the restarted member at `address` has the new release. Raises TimedOut, NoLeader.

        The wait also ends if the member can serve with its old release, or if its restart has downgraded it.
        """
        application = self._application
        if application is None:
            return
        poller = ClusterPoller(self._target, self._listener)
        members = self._target.application_list.members
        while True:
            found = application_members.ask(poller.probe_with_leader(), self._target.network)
            if found.tables:  # otherwise the leader has not answered, and what was known still counts
                members = found.members
            behind = not_upgraded(members)
            member = next((one for one in behind if one.address == address), None)
            if member is None or self._was_downgraded(member) or not must_wait(member, members, application):
                self._listener.waiting("")
                return
            what = f"{member.name} still has the old release of {application.title}"
            if not poller.keep_waiting(what):
                raise TimedOut(
                    f"after {poller.seconds:g} s {what}, so it serves no requests",
                    advice=f"Finish the upgrade on {_names(behind)}, by hand or with an --exec that upgrades.",
                )

    def _was_downgraded(self, member: ListedMember) -> bool:
        """Whether the member has an older release than at the start of the command.

        The user is then downgrading the cluster. The member cannot serve until the other members are downgraded, too,
        so the rolling restart must go on to them.
        """
        return any(one.address == member.address and _release(member) < _release(one) for one in self._members)


def not_upgraded(members: Sequence[ListedMember]) -> list[ListedMember]:
    """The members with an older release than another. One that has not finished joining does not count."""
    joined = [member for member in members if not member.is_pending]
    return [member for member in joined if any(_release(member) < _release(other) for other in joined)]


def must_wait(member: ListedMember, members: Sequence[ListedMember], application: Application) -> bool:
    """Whether this member would serve no requests after a restart, because another member has different versions.

    A member `is_pending` if it has not finished joining. Such a member is not held up, and holds up nobody.
    """
    if member.is_pending:
        return False
    compared = member.version.keys() - application.versions_that_may_differ
    counted = [other for other in members if not (other.is_pending or other.state.is_evacuated)]
    return any(other.version.get(name) != member.version[name] for other in counted for name in compared)


def _release(member: ListedMember) -> list[int]:
    """The numbers of a member's versions, as a list that compares as less for an older release."""
    return list(member.version.values())


def _names(members: Sequence[ListedMember]) -> str:
    return listed([member.name for member in members])
