"""Judge whether a cluster is healthy, from the answers of its nodes at one moment.

`Health` gets a View (those answers), and gives the verdict that `dqshell health` prints:

    green      there is no problem, though there may be warnings, such as an even number of voters
    degraded   the cluster may still commit, but has a problem, such as a member that does not answer
    no quorum  too few voters are online
    unknown    no node tells who the members are

The summary adds the numbers: "degraded: 3 voters, 2 online, quorum 2: works, tolerates 0 more failures". The verdict is
"no quorum" only if that is certain, and not if this machine may merely be unable to reach the voters.

Each problem or warning is a Finding: what was seen, and a step that would help. Steps can contradict each other, so
`choose` keeps only those that are to be taken next. monitoring/examination.py adds what the answers do not show.

`view.authority` is the node whose list of members is used; None if no node has one. A "lone voter" (`would_lead_alone`)
lists itself as the only voter while another node leads, as after it has lost its data. A Finding with an empty `text`
only carries a step, and becomes a hint. Its `fact` says which kind of finding it is. `view.unreached_leader` is a
leader that the voters name, but that does not answer us. `view.cut_off` are the voters that answer, but do not name
the leader. A "mismatch" means that our certificate or transport does not fit the nodes.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ... import temporary_spare
from ...driver import STANDBY, VOTER
from ...driver.quirks.releases import KEEPS_TRANSACTIONS
from ...driver.quirks.restart_marker import RestartMark, how_to_mend
from ...driver.routing.advice.absent import Presence, run_health_on
from ...driver.routing.advice.finding import Fact, Finding
from ...driver.routing.advice.next_steps import choose
from ...driver.transport.dial import HOW_TO_RENEW
from ...shell_command import shell_command
from ...wording import counted, on_one_line
from .absences import (
    about_absence,
    about_lone_first_node,
    about_lone_voter,
    how_a_vote_returns,
    how_to_stop,
    how_to_wait_for_a_vote,
)
from .agreement import about_named_leader, about_several_clusters, contradictions, outdated
from .cluster_view import Node, View
from .health_findings import HealthFindings, about
from .quorum import Member, QuorumState, without, without_drained
lazy from ...driver.routing.advice.outage import ELECTION_SECONDS
lazy from .restart_advice import advise_restart, restart_command
lazy from .same_problem import SameProblems
lazy from .stall import with_cure

GREEN, DEGRADED, NO_QUORUM, UNKNOWN = "green", "degraded", "no quorum", "unknown"


class Health:
    """The health of a cluster. `state`: green, degraded, no quorum, or unknown if no member answers. `problems`
    explain why it is not green; `warnings` could become problems.

    `leader`: the address of a node that says it leads. `is_confirmed`: whether a majority of the voters agrees.
    `named_leader`: the leader that a majority names, even if this machine cannot reach it.
    """

    def __init__(
        self,
        view: View,
        listed: Mapping[int, str],
        max_latency: float | None,
        leaderless: float = 0.0,
        *,
        gathered: HealthFindings | None = None,
        failed: Collection[str] = (),
    ) -> None:
        """`listed`: addresses by id from a cluster.yaml. `max_latency`: the milliseconds that a voter may take.
        `leaderless`: how many seconds there has been no leader. `gathered`: what was found beyond the answers of the
        nodes. `failed`: the nodes that were absent at a roll call, or could not take the leadership."""
        self.leader = view.leader.address if view.leader else None
        self.is_confirmed = view.leader_is_confirmed
        self.named_leader = _named_by_a_majority(view)
        self._doubt = _why_the_count_proves_nothing(view)
        self.quorum_state = _quorum_state(view, failed, bool(self._doubt))
        self._view = view

        found = HealthFindings(list(_problems(view, max_latency, leaderless)), list(_warnings(view, listed)))
        for node in view.nodes:
            if node.certificate_days is not None:
                what = f"the certificate of {node.address}"
                found.note_expiry(what, node.certificate_days, HOW_TO_RENEW, subject=node.address)
        if gathered is not None:
            found.extend(gathered)
        self._choose_steps(found, view, leaderless)

    def _choose_steps(self, found: HealthFindings, view: View, leaderless: float) -> None:
        """Keep only the steps that are to be taken next, and sort the findings into problems, warnings and hints.

        `outage` describes a cluster without a confirmed leader. A "conflict" is a finding that the nodes belong to
        several clusters. `choose` keeps the order of the findings, so the problems still come first in its result.
        """
        outage = None if self.is_confirmed else view.outage(leaderless)
        if outage is not None and self.named_leader is None:
            found.problems = outage.conflicts() + found.problems
        # Show only one conflict, and put it first, because `health -q` shows only one problem. The last conflict is
        # kept, because that is the one which was found in the files of this machine.
        conflicts = [problem for problem in found.problems if problem.fact is Fact.CONFLICT]
        others = [problem for problem in found.problems if problem.fact is not Fact.CONFLICT]
        if self.is_confirmed:  # a leftover spare can be removed then, and may be the cause of the other problems
            others.sort(key=lambda problem: problem.subject != temporary_spare.ADDRESS)
        problems = conflicts[-1:] + others
        chosen = choose([*problems, *found.warnings, *how_to_stop(view, problems)], outage)
        chosen = [self._with_name(finding) for finding in chosen]
        self._problems = [problem for problem in chosen[: len(problems)] if problem.text]
        self._warnings = [warning for warning in chosen[len(problems) :] if warning.text]
        self._hints = [finding for finding in chosen if finding.step and not finding.text]
        self._mismatch = outage.mismatch() if outage and not conflicts else None

    @property
    def state(self) -> str:
        if self._view.authority is None:
            return UNKNOWN
        if not (self.quorum_state.works or self._doubt):
            return NO_QUORUM
        return DEGRADED if self._problems else GREEN

    @property
    def problems(self) -> list[str]:
        return list(map(_for_programs, self._problems))

    @property
    def warnings(self) -> list[str]:
        return list(map(_for_programs, self._warnings))

    @property
    def hint(self) -> str:
        """The first next step that the texts in `problems` leave out, such as that for an absent node; or ""."""
        if self._mismatch is not None:
            return f"{self._mismatch.advice} `health -v` shows the details."
        steps = [problem.step for problem in self._problems if problem.fact is Fact.ABSENT and problem.step]
        return next(iter([*steps, *(one.hint for one in self._hints)]), "")

    def remarks(self, *, on_terminal: bool = False, in_short: bool = False) -> Iterator[tuple[str, str]]:
        """The problems, hints and warnings for a person, each with its label.

        If an absent node was drained, the drain is reported in place of the absence.
        `on_terminal` changes only the layout: steps and their commands get lines of their own. `in_short`: nodes with
        the same problem are named together, certificates only by their names, and minor warnings are left out.
        """
        drains = {warning.node: warning for warning in self._warnings if warning.fact is Fact.DRAINED}
        problems, warnings, hints = self._problems, self._warnings, [one.hint for one in self._hints]
        if in_short:
            problems, hints = self._with_short_mismatch()
            problems, warnings = self._shortened(problems, drains), self._shortened(warnings, drains)
        for problem in problems:
            if problem.fact in (Fact.CONFLICT, Fact.ABSENT):
                # A drain that is shown here is taken out of `drains`, so it is not repeated as a warning.
                cause = drains.pop(problem.node, problem)
                yield "problem", cause.text
                if step := cause.step or problem.step:
                    yield "hint", step
            elif on_terminal and problem.fact is Fact.NO_LEADER and problem.step:
                if not (in_short and self.state == NO_QUORUM):  # the summary "no quorum" says it already
                    yield "problem", problem.text
                hints.insert(0, problem.hint)  # this hint comes after the lines about the nodes that are down
            elif not on_terminal and self._is_about_lone_voter(problem):
                yield "problem", str(problem)  # as for an absent node, its removal has a line of its own
            else:
                yield from _labelled("problem", problem, on_terminal)
        yield from (("hint", hint if on_terminal else on_one_line(hint)) for hint in hints)
        for warning in warnings:
            is_said = warning.fact is Fact.DRAINED and warning.node not in drains  # in place of its absence
            if not is_said:
                yield from _labelled("warning", warning, on_terminal)

    def _with_short_mismatch(self) -> tuple[list[Finding], list[str]]:
        """The problems and the hints. For a mismatch, one problem replaces the absences of all nodes concerned."""
        mismatch = self._mismatch
        if mismatch is None:
            return self._problems, [one.hint for one in self._hints]
        cause = Finding(mismatch.among(len(self._view.nodes)))
        others = [one for one in self._problems if not (one.fact is Fact.ABSENT and one.node in mismatch.nodes)]
        later_hints = [one.hint for one in self._hints if one.fact is not Fact.NO_LEADER]
        return [cause, *others], [self.hint, *later_hints]

    def _is_about_lone_voter(self, finding: Finding) -> bool:
        return any(node.would_lead_alone and node.address == finding.node for node in self._view.nodes)

    def _shortened(self, findings: list[Finding], drained: Collection[str]) -> list[Finding]:
        """Leave out minor findings, and merge equal ones about several nodes, unless these are `drained`."""
        findings = [finding for finding in findings if not finding.is_minor]
        if len(findings) < 2:
            return findings
        return SameProblems(self._view).merged(findings, apart=drained)

    def _with_name(self, finding: Finding) -> Finding:
        name = self._view.names().get(finding.node)
        if name and finding.begins_with_node:
            return replace(finding, text=f"{name}: {finding.text}")
        return finding

    @property
    def summary(self) -> str:
        """The state, and the numbers behind it. It says "NO QUORUM" only if that is certain."""
        if self._doubt:
            return f"{self.state}: {self.quorum_state.counts}: {self._doubt}"
        if self.state == UNKNOWN:
            return f"{self.state}: {self._view.no_members}"
        return f"{self.state}: {self.quorum_state}"

    def __str__(self) -> str:
        return self.line()

    def line(self, may_wrap: bool = False) -> str:
        """One line with the first problem, or else the first warning that is not minor.

        It also names the drained nodes, because the numbers still count them, and the nodes that must be restarted.
        If the line `may_wrap`, its commands are in backticks.
        """
        drains = list(map(self._with_name, _about_drained_members(self._view)))
        parts = [self.summary, *(drain.text for drain in drains)]
        warnings = [warning for warning in self._warnings if not warning.is_minor and warning not in drains]
        if self._problems:
            problems = [one.text if one.fact is Fact.ABSENT else str(one) for one in self._problems]
            parts.append(first_of(problems, may_wrap, "more problem"))
            caveats = [one for one in self._problems[1:] if one.is_caveat and self.is_confirmed]
            parts += [first_of([one.text], may_wrap) for one in caveats]
            if len(problems) > 1:  # if a needed restart is the only problem, it is in the line already
                parts += [f"{node.address} must be restarted" for node in _to_restart(self._view)]
            warnings = [warning for warning in warnings if warning.is_caveat and self.is_confirmed]
        if warnings:
            parts.append(f"warning: {first_of(list(map(str, warnings)), may_wrap)}")
        return "; ".join(parts)


def first_of(texts: Sequence[str], may_wrap: bool, noun: str = "") -> str:
    """The first text on one line, and how many others there are. `noun` is what to count them as."""
    first = " ".join(on_one_line(texts[0], may_wrap).split())
    others = counted(len(texts) - 1, noun) if noun else f"{len(texts) - 1} more"
    return f"{first} (and {others})" if len(texts) > 1 else first


def _labelled(label: str, finding: Finding, on_terminal: bool) -> list[tuple[str, str]]:
    """On a terminal, a step that is a sentence of its own becomes a hint."""
    if not on_terminal:
        return [(label, _with_step(finding))]
    if finding.step and not finding.step[0].islower():
        return [(label, finding.text), ("hint", finding.step)]
    return [(label, str(finding))]


def _for_programs(finding: Finding) -> str:
    """A finding as -q, JSON and CSV show it: a step that people get as a hint is on the same line.

    The step for an absent node is left out, so that monitoring does not offer its removal at every reboot.
    """
    return finding.text if finding.fact is Fact.ABSENT else _with_step(finding)


def _with_step(finding: Finding) -> str:
    return str(replace(finding, step=on_one_line(finding.step)))


# The numbers.


def _named_by_a_majority(view: View) -> str | None:
    leader = view.leader or view.unreached_leader
    if leader is None or view.followers(leader) < view.quorum:
        return None
    return leader.address


def _quorum_state(view: View, failed: Collection[str], is_in_doubt: bool) -> QuorumState:
    """Count the votes that help to commit.

    A voter that has `failed` in a roll call or an election does not count, although it answers.
    Normally, a voter counts only if it follows the leader. Without a leader, the count would then be 0, which hides how
    many voters must come back. So without a leader, all voters that answer are counted in two cases: there is certainly
    no quorum, or too few voters can be asked.
    """
    if view.leader is None and (_cannot_ask_enough(view) or not is_in_doubt):
        return view.votes
    return QuorumState(without(view.members(), failed))


def _cannot_ask_enough(view: View) -> bool:
    """Whether too few voters are online, but would be enough with those that may be running and cannot be asked."""
    online = sum(node.is_online for node in view.voters)
    return online < view.quorum <= online + len(view.absent(view.voters).possible_nodes)


def _lacks_tunnels(view: View) -> bool:
    """Whether too few voters answer because only some members have a --via."""
    return bool(view.via.routes and not view.majority_answers and view.tunnels_needed)


def _why_the_count_proves_nothing(view: View) -> str:
    """Why the cluster may work although too few voters count; "" if the count decides.

    The cluster may elect a leader, or be out of our reach. Or the leader may have its majority with a voter that has
    probably lost its data.
    """
    if not view.majority_answers and any(node.would_lead_alone for node in view.voters):
        return "works only with a vote that cannot be trusted"
    if view.has_busy_leader:
        return "the leader is busy or frozen"
    if _cannot_ask_enough(view):
        unusable = view.absent(view.voters).possible_nodes
        return f"{counted(len(unusable), 'more voter')} may be running, but cannot be asked"
    if view.unreached_leader is not None:
        verb = "ask" if view.unreached_leader.presence is Presence.UNUSABLE else "reach"
        return f"this machine cannot {verb} the leader"
    if _lacks_tunnels(view):
        return "there is no tunnel to the other nodes"
    if view.leader is None and view.majority_answers:
        return (
            "a majority answers, but there is no leader, so the cluster serves no requests. The voters that answer are "
            "not counted as online until they have a leader"
        )
    return ""


# Problems.


def _problems(view: View, max_latency: float | None, leaderless: float) -> Iterator[Finding]:
    """The problems of the cluster as a whole come first, because `health -q` shows only one."""
    leadership = _leadership_problem(view, leaderless)
    if leadership is not None:
        yield leadership
    several = about_several_clusters(view)
    yield from several
    if not several and leadership is None and len(view.voters) == 2:
        yield replace(_how_to_get_a_third(view), text="there are 2 voters, and if one of them fails, nobody can write")
    for node in view.nodes:
        has_own_cluster = several and node.claims_to_lead and not node.is_leader  # which is reported above
        if not has_own_cluster and (problem := _node_problem(node, view, max_latency)):
            yield problem
    for node in _to_restart(view):
        yield about(node, f"must be restarted: {node.restart_reason}", _how_to_restart(node, view), Fact.NEEDS_RESTART)


def _to_restart(view: View) -> list[Node]:
    return [node for node in view.nodes if node.restart_reason and node.is_online]


def _leadership_problem(view: View, leaderless: float) -> Finding | None:
    if view.authority is None:
        return Finding("", fact=Fact.NO_LEADER)  # the summary says that no node has a list of members
    if error := view.out_of_reach():
        assert view.unreached_leader is not None
        return Finding(error.message, error.advice or "", view.unreached_leader.address, Fact.OUT_OF_REACH)
    if _lacks_tunnels(view):
        return Finding("this machine does not reach a majority of the voters", view.tunnels_needed)
    if view.leader is None:
        return Finding(_why_nobody_leads(view, leaderless), fact=Fact.NO_LEADER)
    if not view.leader_is_confirmed:
        text = (
            f"{view.leader.address} says that it leads, but no majority of the voters agrees, so the cluster may be "
            "unable to commit"
        )
        return Finding(text, fact=Fact.NO_LEADER)
    if view.leader.role != VOTER:
        role = f"a {view.leader.role_name}" if view.leader.role_name else "not a member"
        return about(view.leader, f"leads, though it is {role}", "transfer the leadership")
    return None


def _why_nobody_leads(view: View, seconds: float) -> str:
    quorum_state = view.votes
    if _cannot_ask_enough(view):
        return "no leader was found, because too few voters can be asked"
    if not quorum_state.voters:
        return "there is no leader"  # the summary says why
    if not quorum_state.works:
        return "there is no leader, because too few voters are online"
    if seconds < ELECTION_SECONDS:
        return "there is no leader: an election may be in progress"
    voters = f"{quorum_state.online} of {quorum_state.voters} voters"
    return f"there has been no leader for {seconds:.0f} s or longer, though {voters} answer"


def _how_to_get_a_third(view: View) -> Finding:
    candidates = [one for one in view.members() if one.role != VOTER and one.online and not one.drained]
    if not candidates or view.application is not None:  # an application assigns the roles itself
        way_back = how_a_vote_returns(view) or how_to_wait_for_a_vote(view)
        return way_back or Finding("", "add a third voter, or remove one of the two")
    best = min(candidates, key=lambda one: (one.role != STANDBY, one.weight or 0))  # a stand-by has the data already
    return Finding("", f"To get a third, run this here:\n  {shell_command('dqshell', 'assign', best.address, 'voter')}")


def _node_problem(node: Node, view: View, max_latency: float | None) -> Finding | None:
    if node.would_lead_alone:
        return about_lone_voter(node, view)
    if node.is_replaced:
        step = "Remove this member from the cluster"
        if not node.members:
            step = (
                "Check whether the node's disk is mounted. If it is not, mount it, and restart the node. If the data "
                "is really lost, remove this member from the cluster"
            )
        step += ". Then add the node that now runs at its address as a new member"
        return about(node, f"{node.absence}: {node.error}", step, Fact.WRONGLY_LISTED)
    if node.error is not None:
        is_only_a_given_address = node.role is None and view.authority is not None
        return None if is_only_a_given_address else about_absence(node, view)
    if node.awaits_data:
        step = (
            f"A new stand-by needs some time to receive it. If the problem remains, {run_health_on([node.address])}, "
            "and read the application's log there"
        )
        return about(node, "is a stand-by, but has not received the cluster's data yet", step)
    if node in view.cut_off and (view.leader or view.unreached_leader):
        return _about_cut_off_voter(node, view)
    if node.role == VOTER and max_latency is not None and node.latency is not None and node.latency > max_latency:
        return about(node, f"took {node.latency:.1f} ms to answer, more than your limit of {max_latency:g} ms")
    return None


def _about_cut_off_voter(node: Node, view: View) -> Finding:
    seen = f"answers, but {node.said}, so its vote does not count"
    if cure := with_cure(view, node):
        return about(node, seen, cure, Fact.NEEDS_RESTART)
    return about(
        node,
        f"{seen}. It may have just started, or be cut off from the leader. If this lasts, check the network between "
        "the voters, and whether the node has lost its data directory",
    )


def _how_to_restart(node: Node, view: View) -> str:
    """How to restart a node, so that the cluster keeps working while it is down.

    A leader on dqlite 1.18.2 (KEEPS_TRANSACTIONS) may crash after a handover, so none is advised for it.
    """
    crashes_in_handover = node.is_leader and node.release is not None and node.release.may(KEEPS_TRANSACTIONS)
    may_be_damaged = node.restart_mark is not RestartMark.CUT_RESULT  # a query that was left open damages no data
    advice = how_to_mend(node.address) if may_be_damaged else f"Restart {node.address}"
    if command := restart_command(view):
        advice = f"{advice}. {command}"
    if len(_to_restart(view)) > 1:
        advice = f"Take only one node down at a time. {advice}"

    if node.role == VOTER and view.votes.voters == view.votes.online == 2 and not crashes_in_handover:
        drain = shell_command("dqshell", "drain", node.address)
        advice = f"The quorum needs both voters, so first run `{drain}`. {advice}"
    else:
        if node.is_leader and len(view.voters) > 1 and not crashes_in_handover:
            transfer = shell_command("dqshell", "transfer", "--away-from", node.address)
            advice = f"To move the leadership away first, run `{transfer}`. {advice}"
        if view.leader_is_confirmed:  # otherwise, the cluster is down already
            advice = advise_restart(view, node, advice, is_fault_seen=True)

    if node.is_leader and may_be_damaged:
        return (
            "This node is the leader, so it may have damaged the data on the other nodes. Check that with `PRAGMA "
            f"integrity_check`. {advice}"
        )
    return advice


# Warnings.


def _warnings(view: View, listed: Mapping[int, str]) -> Iterator[Finding]:
    members = view.members()
    yield from about_lone_first_node(view)
    yield from _about_the_number_of_voters(members, view)
    yield from _about_failure_domains(view)
    yield from _about_drained_members(view)
    yield from _about_releases(view)
    roles = {member.role for member in members}
    if VOTER in roles and len(roles) > 1 and STANDBY not in roles:
        yield Finding("there is no stand-by that could replace a voter immediately", is_minor=True)
    cut_off = [about_named_leader(node, view) for node in view.cut_off]  # these are already reported as problems
    yield from (finding for finding in contradictions(view) if finding not in cut_off)
    if view.authority is not None:
        yield from map(Finding, outdated(view.authority.members, listed))
    for node in view.nodes:
        if node.has_unknown_role:
            yield about(
                node,
                f"has a role that is {node.role_name}, perhaps from a newer release of dqlite. dqshell does not count "
                "that node as a voter",
            )


def _about_the_number_of_voters(members: Sequence[Member], view: View) -> Iterator[Finding]:
    voters = [member for member in members if member.role == VOTER]
    if len(voters) > 2 and len(voters) % 2 == 0:
        yield Finding(
            f"{len(voters)} voters tolerate no more failures than {len(voters) - 1} would, so an odd number of voters "
            "is better"
        )
    if len(voters) == 1 and len(members) > 1:  # as after a recovery
        others = [member.address for member in members if member.role != VOTER and member.online]
        # Two voters are no better than one.
        advice = Finding("", f"Make voters of {' and '.join(others[:2])}" if len(others) > 1 else "Add another node")
        if len(others) < 2 and len(members) >= 3:  # there are enough members, but some are away
            advice = how_a_vote_returns(view) or advice
        yield replace(advice, text=f"if {voters[0].address} fails, nobody can write: it is the only voter")


def _about_failure_domains(view: View) -> Iterator[Finding]:
    voters = view.voters
    default = view.application.default_failure_domain if view.application else 0
    domains = {voter.domain for voter in voters}  # None for a voter that does not answer, unless the application tells
    if len(voters) > 1 and len(domains) == 1 and domains.isdisjoint([None, default]):
        yield Finding(
            f"all voters are in the same failure domain, {voters[0].domain_name}, so the failure of one rack or site "
            "can stop the cluster"
        )


def _about_drained_members(view: View) -> Iterator[Finding]:
    without_them = QuorumState(without_drained(view.members()))
    for node in view.nodes:
        if not node.is_drained or node.role is None:
            continue
        is_needed = node.role == VOTER and node not in view.cut_off and not without_them.works
        text = (
            "is drained for maintenance, so it may go down until it is undrained"
            if view.majority_answers
            else "is drained"
        )
        if node.drain_marker is not None and node.drain_marker.is_rolling:  # it may have restarted already
            text = "is drained, and not back in service yet"
        elif is_needed:
            text = (
                "is marked as drained, but must not go down, because the quorum needs it. Drain it again, or undrain it"
            )
        if node.drain_marker is not None and node.drain_marker.has_details:
            text += f" ({node.drain_marker})"
        yield about(node, text)


def _about_releases(view: View) -> Iterator[Finding]:
    groups = [f"{', '.join(addresses)} ({release})" for release, addresses in view.releases.items()]
    if len(groups) > 1:
        yield Finding(
            f"the nodes run different releases of dqlite: {'; '.join(groups)}",
            "Upgrade the nodes with the older release",
        )
