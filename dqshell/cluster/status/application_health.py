"""Judge the application's own records of its members: their list, states, versions and certificates.

An application such as LXD keeps a table of its members, apart from dqlite's list. The application can be broken by what
that table says, although dqlite is healthy. `judge` gets the table (see application_members.py), and reports:

    a member that only one of the lists has     LXD lists m3 (10.0.0.3:8443), but dqlite does not
    an upgrade that is half done                m2 has an older schema than m1
    a certificate that has expired, or soon will
    a member that counts as offline             it has not answered the heartbeats that the application's leader sends
    a member that is out of service             it is evacuated, for example: its workloads were moved away

monitoring/examination.py adds these findings to those of `health`. A "cure" is the advice that goes with a finding.

A member `is_pending` if it has not finished joining. A node whose `role` is None is not in dqlite's list.

States and tables that dqshell does not know are reported as "not checked". Only the application's own tools can judge
them.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ...driver.routing.advice.finding import Fact, Finding
from ...errors.classes import ConfigurationError, reason_of
from ...wording import counted, listed, plural
from .absences import how_to_end_evacuation
from .application_members import ListedMembers, Membership, SomeApplication, is_same, on_this_machine
from .cluster_view import Node, View
from .health_findings import HealthFindings
lazy from ...applications import Application
lazy from ...applications.member_facts import Heartbeat, ListedMember, MemberPhase
lazy from ...driver.transport import certificate
lazy from .restart_advice import advise_restart

_MAX_NAMED_MEMBERS = 5
_MIN_CLOCK_OFFSET_SECONDS = 2.0  # a smaller difference may be only the time that the answer took


@dataclass
class MemberFindings(HealthFindings):
    """The findings about an application's members, with the facts behind them.

    names        the application's names for the nodes, by address
    named        every name of a member that was seen, so that an anonymous report can hide it
    application  whose list of members was read; if None, the rest is empty
    members      that list
    mismatched   the addresses that are in one list of members, and not in another
    behind       the members whose versions are older than another member's
    days         the days until each member's own certificate expires, by the member's name
    """

    names: Mapping[str, str] = field(default_factory=dict)
    named: list[str] = field(default_factory=list)
    application: SomeApplication = None
    members: ListedMembers = field(default_factory=list)
    mismatched: set[str] = field(default_factory=set)
    behind: ListedMembers = field(default_factory=list)
    days: dict[str, float] = field(default_factory=dict)

    def note_mismatch(self, address: str, text: str, cure: str) -> None:
        """Add the problem that only one of the lists of members has this address."""
        self.mismatched.add(address)
        self.problems.append(Finding(text, cure, address, Fact.WRONGLY_LISTED))

    @property
    def offline(self) -> list[ListedMember]:
        """The members that the application counts as offline. One that is still joining is reported separately."""
        return [member for member in self.members if member.state.is_offline and not member.is_pending]

    @property
    def evacuated(self) -> list[ListedMember]:
        return [member for member in self.members if member.state.is_evacuated]


def judge(view: View, membership: Membership) -> MemberFindings:
    """Compare the application's list of members with the nodes' answers in `view`, and run all checks."""
    found = MemberFindings()
    if membership.unchecked:
        found.unchecked.append(f"the application's members and versions: {membership.unchecked}")
    elif membership.application is not None and membership.application.member_tables:
        found.application, found.members = membership.application, membership.members
        found.named += [member.name for member in found.members]
        _compare_versions(found, membership.application, membership, view)  # first, because it may block other cures
        _compare_with_dqlite(found, membership.application, view)
        _compare_with_this_machine(found, membership.application, view)
        _check_certificates(found, membership.application)
        _check_heartbeats(found, membership.application, view)
        _check_phases(found, membership.application)
    return found


def _named(member: ListedMember) -> str:
    return f"{member.name} ({member.address})" if member.address else member.name


def _all_named(members: Sequence[ListedMember]) -> str:
    return listed([_named(member) for member in members], _MAX_NAMED_MEMBERS)


def _node_of(member: ListedMember, view: View) -> Node | None:
    return next((node for node in view.nodes if is_same(member, node)), None)


def _answers(member: ListedMember, view: View) -> bool:
    return any(node.is_online and is_same(member, node) for node in view.nodes)


def _name_of_leader(found: MemberFindings, view: View) -> str:
    assert view.leader is not None  # the table was read there
    return next((member.name for member in found.members if is_same(member, view.leader)), view.leader.address)


def _compare_with_dqlite(found: MemberFindings, application: Application, view: View) -> None:
    nodes = [node for node in view.nodes if node.role is not None]
    may_have_left = MemberPhase.LEAVING, MemberPhase.UNKNOWN  # dqlite may rightly lack these; see `_check_phases`
    for member in found.members:
        node = next((node for node in nodes if is_same(member, node)), None)
        cure = application.cure_for_missing(member, len(nodes))
        if member.is_pending:
            if node is not None:
                remove = application.how_to_forget(member, is_lost=not node.is_online)
                cure = f"If it stays pending for more than a minute, remove it. To do so, {remove}"
            text = f"{_named(member)} is pending: it has not finished joining"
            found.problems.append(Finding(text, cure, member.address, Fact.WRONGLY_LISTED))
        elif node is None and member.state.phase not in may_have_left:
            text = f"{application.title} lists {_named(member)}, but dqlite does not"
            found.note_mismatch(member.address, text, cure)
    for node in nodes:
        if not any(is_same(member, node) for member in found.members):
            cure = application.cure_for_unlisted(node.address, _name_of_leader(found, view))
            found.note_mismatch(node.address, f"dqlite lists {node.address}, but {application.title} does not", cure)


def _compare_with_this_machine(found: MemberFindings, application: Application, view: View) -> None:
    """Check the list of members that the application keeps in this machine's files (`local_list`), if it has one.

    An address is reported only if the table and dqlite agree about it, and this list differs from both.
    `application.home` is the application's directory on this machine, and is empty if there is none.
    """
    if not (application.local_list and application.home):
        return
    what = f"{application.local_list} on this machine"
    try:
        local = {member.address: member for member in on_this_machine(application)}
    except OSError as error:
        found.unchecked.append(f"{what}: {error.filename or 'it'} cannot be read: {reason_of(error)}")
        return
    in_table = {member.address: member for member in found.members}
    in_dqlite = {node.listed_as or node.address for node in view.nodes if node.role is not None}
    for address, member in in_table.items():
        if address in in_dqlite and address not in local and not member.is_pending:
            found.mismatched.add(address)
            found.problems.append(_outdated_here(f"{what} lacks the member {_named(member)}", application, view))
    for address, member in local.items():
        if address not in in_dqlite and address not in in_table:
            found.mismatched.add(address)
            text = f"{what} lists {_named(member).strip()}, which is not a member"
            found.problems.append(_outdated_here(text, application, view))
            if member.name:
                found.named.append(member.name)


def _outdated_here(text: str, application: Application, view: View) -> Finding:
    """The finding that this machine's list is outdated, which a restart mends.

    All machines may print this advice at the same time. So the advised command begins with `drain --strict`, which lets
    only one machine go on to its restart.
    """
    service = application.service(application.home).with_quorum()
    if len(view.voters) > view.quorum:  # otherwise, even one restart stops the cluster
        drain = application.dqshell("drain", "--strict", "--yes", "self")
        undrain = application.dqshell("undrain", "--yes", "--wait", "600", "self")
        service = replace(service, restart=f"{drain} && {service.restart} && {undrain}")
    here = next(iter(view.on_this_machine()), None)
    # The list comes from the leader's heartbeats, so the fault may be on any machine.
    cure = f"Restart one member at a time. {service.restart_advice('On this machine, run')}"
    restart = advise_restart(view, here, cure, is_fault_seen=False)
    step = (
        f"{application.title} normally corrects this list within a minute, so wait and check again. Do the following "
        f"only if the problem remains. {restart}"
    )
    return Finding(text, step, here.address if here else "", Fact.NEEDS_RESTART)


def _compare_versions(found: MemberFindings, application: Application, membership: Membership, view: View) -> None:
    """Report the members that an upgrade has not reached yet.

    An upgraded member writes its versions into the table, and then serves nobody until all members have the same.
    `member.version` has several numbers by name, such as that of the schema.
    """
    members = [member for member in found.members if not member.is_pending]
    if not members:
        return
    if not all(member.version for member in members):
        found.unchecked.append(f"the members' versions: dqshell does not know where {application.title} keeps them")
        return
    newest = max(members, key=lambda member: list(member.version.values()))
    for member in found.members if application.waits_for_pending else members:
        versions = ", ".join(
            f"{name} {own} instead of {newest.version[name]}"
            for name, own in member.version.items()
            if own < newest.version[name]
        )
        if not versions:
            continue
        found.behind.append(member)
        text = f"an upgrade is half done: {_named(member)} is behind {newest.name}, with {versions}"
        sql = application.upgrade_sql(membership.tables, member, newest)
        end_wait = application.dqshell(application.database, sql)
        node = _node_of(member, view)
        if sql and (member.is_pending or node is None or node.role is None):
            # Another finding advises the member's removal. As a `subject`, the member gets both steps.
            cure = (
                f"The upgraded members wait for {member.name}, and may refuse to remove it meanwhile. If {member.name} "
                f"is gone for good, or has failed to join, end that wait first. Run:\n  {end_wait}"
            )
            found.problems.append(Finding(text, cure, subject=member.address))
            continue
        cure = f"Upgrade and restart {application.title} on {member.name}."
        if node is not None:
            cure = advise_restart(view, node, cure, is_fault_seen=True)
        if sql and not _answers(member, view):
            cure += f" If {member.name} is gone for good, run:\n  {end_wait}"
        found.problems.append(Finding(text, cure, member.address))


def _check_certificates(found: MemberFindings, application: Application) -> None:
    missing = [member for member in found.members if not (member.certificate or member.is_pending)]
    if missing and application.lists_certificates:
        found.unchecked.append(
            f"the member certificate of {_all_named(missing)}: dqshell has found no certificate under that name in "
            "the tables that it knows"
        )
    for member in found.members:
        if not member.certificate:
            continue
        what = f"the member certificate of {_named(member)}"
        try:
            if not certificate.is_pem(member.certificate):  # `read` would take any other text for a path
                raise ConfigurationError("not PEM")
            found.days[member.name] = certificate.read(member.certificate)[0].days_left
        except ConfigurationError:
            found.unchecked.append(f"{what}: it cannot be read")
            continue
        remove = application.how_to_remove(member.name, member.address, is_lost=True)
        rejoin = f"To get a new certificate, the member must join again. {application.removal_effect}".rstrip()
        cure = (
            f"The other members refuse new connections from {member.name}. {rejoin} First remove the member. To do "
            f"so, {remove}"
        )
        found.note_expiry(what, found.days[member.name], cure, member.address)


def _check_heartbeats(found: MemberFindings, application: Application, view: View) -> None:
    """Report the members that the application counts as offline."""
    unknown = [member for member in found.members if member.state.heartbeat is None and not member.is_pending]
    if unknown and application.has_member_states:
        found.unchecked.append(
            f"whether {application.title} counts {_all_named(unknown)} as online: dqshell has not found the time of "
            "the last heartbeat"
        )
    down = [member for member in found.offline if not _answers(member, view)]
    if down:
        found.problems.append(Finding(_count_as_offline(down, application)))
    answering = [member for member in found.offline if member not in down]
    if answering:
        found.problems.append(Finding(_count_as_offline(answering, application), _why_offline(answering, found, view)))


def _check_phases(found: MemberFindings, application: Application) -> None:
    """Report the members that are out of service, such as evacuated ones.

    Somebody has taken them out on purpose, so this is only a warning, as for a drained node.
    """
    for member in found.members:
        phase, text = member.state.phase, f"{_named(member)} {member.state.absence}"
        if phase is MemberPhase.UNKNOWN:
            found.unchecked.append(f"whether a member is in service in {application.title}: {text}")
        elif phase is not MemberPhase.IN_SERVICE:
            step = f"Take no other member down until {application.title} has finished with {member.name}"
            if phase is MemberPhase.EVACUATED:
                step = how_to_end_evacuation(application, member.name)
            found.warnings.append(Finding(text, step, member.address, Fact.IN_MAINTENANCE))


def _latest_heartbeat(members: Sequence[ListedMember]) -> Heartbeat:
    heartbeats = [member.state.heartbeat for member in members if member.state.heartbeat is not None]
    return min(heartbeats, key=lambda heartbeat: heartbeat.age)


def _count_as_offline(members: Sequence[ListedMember], application: Application) -> str:
    names = _all_named(members)
    return f"{application.title} counts {names} as offline: no heartbeat for {_rounded(_latest_heartbeat(members).age)}"


def _why_offline(members: Sequence[ListedMember], found: MemberFindings, view: View) -> str:
    """What is known about the cause if members count as offline although their nodes answer."""
    assert view.leader is not None  # the table was read there
    assert found.application is not None
    they_answer = plural(len(members), "Its node answers", "Their nodes answer")
    leader = next((member for member in found.members if is_same(member, view.leader)), None)
    # The leader also records its own heartbeat. If that is overdue by the leader's clock, the clocks are not to blame.
    if leader is not None and leader.is_overdue:
        return f"{they_answer}, but {_about_silent_leader(leader, found.application, view)}"
    offset = _latest_heartbeat(members).clock_offset
    if abs(offset) < _MIN_CLOCK_OFFSET_SECONDS:
        return (
            f"{they_answer}. A member that has just started is online again with the next heartbeat. If a member "
            f"stays offline, look for failed heartbeats in the log of the leader {view.leader.address}"
        )
    direction = "behind" if offset > 0 else "ahead of"
    return (
        f"{they_answer}, so a wrong clock is a likely cause: the clock of the leader {view.leader.address} is "
        f"{_rounded(abs(offset))} {direction} that of this machine"
    )


def _about_silent_leader(leader: ListedMember, application: Application, view: View) -> str:
    """Advice if even the leader's own heartbeat is overdue.

    Recording a heartbeat is a write, so anything that stops writes also stops the heartbeats. There is one more cause,
    which dqshell cannot see. LXD and Incus keep their own copy of their role, and act as the leader only if that copy
    says voter (cluster/gateway.go, isLeader). They read the copy when they start, so they do not notice a promotion
    that was made only in dqlite.
    """
    assert leader.state.heartbeat is not None
    condition = "In that case"
    if len(view.voters) == 1:
        condition = "If the leader became a voter when another member was drained, undrain that member. Otherwise"
    cure = (
        f"If writes succeed, the leader's {application.title} may not know that its node is a voter, because the role "
        f"was changed only in dqlite. {condition}, restart {application.title} on {leader.name}"
    )
    if application.home:  # the application's directory tells how it is installed, and so how to restart it
        cure += f". {application.service(application.home).with_quorum().restart_advice('On that machine, run')}"
    check = application.dqshell("health", "--write")
    return (
        f"the leader {leader.name} has recorded no recent heartbeats. That is normal just after an election or a "
        f"restore, but dqshell has not checked the cause. Wait {_rounded(leader.state.heartbeat.threshold)}, and then "
        f"run `{check}`. {advise_restart(view, view.leader, cure, is_fault_seen=False)}"
    )


def _rounded(seconds: float) -> str:
    """Unlike `wording.duration`, this rounds to the nearest: a clock that is 299 s behind is 5 minutes behind."""
    if seconds < 120:
        return f"{seconds:.0f} s"
    return counted(round(seconds / 60), "minute")
