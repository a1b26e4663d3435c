"""Choose the advice: one next step for each node, from all that was found.

`health` and `inspect` get their advice from `choose`. A check knows only its own finding, so the step that it proposes
may do harm beside another. For example, one check finds a node stopped, and would have it started, while another finds
that it has lost its data, and must not start. These rules decide:

1. If there may be two clusters, nothing else is advised. Any other step would choose a side.
2. A node gets the step of its most urgent fact. Several faults count as one, because all must be mended.
3. Without a leader, the cluster comes first, and steps that need a leader are left out. A node that has lost data is
   never started to regain a leader. It is the source of a recovery only if no other node has the data.

The error "no leader" makes no such diagnosis, and never advises a recovery, because it has read no node's files. It
names the first step, and leaves the rest to `health`.
"""

from collections.abc import Sequence
from dataclasses import replace

from ....errors import NoLeader
from ....errors.short_form import NodeAnswer
from ....shell_command import shell_command
from .finding import Fact, Finding
lazy from .outage import ELECTION_SECONDS, Outage

_NEED_A_LEADER = (Fact.WRONGLY_LISTED, Fact.DRAINED, Fact.IN_MAINTENANCE, Fact.ABSENT)
_COUNT_AS_LOST = (
    "Keep the node stopped, and do not delete its files. The cluster must come back without this node. When the other "
    "members have a leader, run this check here again."
)


def choose(findings: Sequence[Finding], outage: Outage | None = None) -> list[Finding]:
    """Return the same findings in the same order, but without the steps that are not to be taken next.

    `outage`: what the nodes have answered, if no leader is confirmed.
    """
    if conflict := next((finding for finding in findings if finding.fact is Fact.CONFLICT), None):
        return [finding if finding is conflict else replace(finding, step="") for finding in findings]
    if outage is not None:
        findings = [replace(finding, step=_step_in_outage(finding, findings, outage)) for finding in findings]
    chosen: list[Finding] = []
    for finding in findings:
        rivals = [other for other in findings if other.node == finding.node and other.step]
        must_wait = bool(finding.node) and any(other.fact < finding.fact for other in rivals)
        is_said = any((other.node, other.step) == (finding.node, finding.step) for other in chosen)
        is_quoted = any(other.step and other.quoted_step == finding.step for other in findings)
        chosen.append(replace(finding, step="") if must_wait or is_said or is_quoted else finding)
    return chosen


def _step_in_outage(finding: Finding, findings: Sequence[Finding], outage: Outage) -> str:
    """The step of this finding while there is no leader (rule 3 above); "" if it gets none.

    The finding NO_LEADER gets the step for the whole cluster, which depends on what the other `findings` say of the
    stopped nodes.
    """
    if finding.fact in _NEED_A_LEADER:
        return ""
    if finding.fact is Fact.DATA_LOST and outage.has_other_data:
        return _COUNT_AS_LOST
    if finding.fact is not Fact.NO_LEADER:
        return finding.step
    lost = _nodes_with(findings, Fact.DATA_LOST) - _nodes_with(findings, Fact.FILE_HIDDEN)
    if lost and outage.lists and not outage.has_other_data:
        return ""  # only spares answer, so the step of the node that has lost data says what to do
    faulty = _nodes_with(findings, Fact.FAULT, Fact.FILE_HIDDEN)
    return outage.way_back(lost, faulty, sound=_nodes_with(findings, Fact.STOPPED) - faulty)


def _nodes_with(findings: Sequence[Finding], *facts: Fact) -> set[str]:
    return {finding.node for finding in findings if finding.fact in facts}


def advice_without_leader(outage: Outage, lead: str = "") -> str:
    """The advice of the error "no leader"; "" if there is none. `lead`: the words before the way to a majority."""
    if conflicts := outage.conflicts():
        advice = str(conflicts[0])
        return f"{advice[0].upper()}{advice[1:]}"
    step = Finding("", _first_step(outage)).hint
    return f"{lead}. {step}".rstrip() if lead else step


def _first_step(outage: Outage) -> str:
    """The step of the error "no leader"; "" if the voters may only be in an election."""
    if not outage.lists:
        return outage.how_to_connect()
    has_majority = outage.is_majority(len(outage.present))
    if has_majority and outage.seconds < ELECTION_SECONDS:
        return ""
    health = shell_command("dqshell", "health")
    absent = outage.absent(outage.voters)
    if has_majority or not absent:
        return f"run `{health}` to find out what the cluster needs"
    return f"{absent.how_to_get_back(faulty=())}. For further advice, run `{health}`"


def no_leader_error(message: str, answers: Sequence[NodeAnswer], outage: Outage, lead: str = "") -> NoLeader:
    """The error "no leader", with that advice. If our certificate or transport is the cause, it says that instead."""
    advice = advice_without_leader(outage, lead)
    if mismatch := outage.mismatch():
        return NoLeader(mismatch.among(len(outage.errors)), answers, advice).amended(mismatch=mismatch)
    return NoLeader(message, answers, advice)


def failed_search(headline: str, outage: Outage, report: Sequence[NodeAnswer]) -> NoLeader:
    """The error for a search. `headline` says how it has ended, and `report` has a line for each known node.

    For example, the message is "no leader within 15 s: 2 of 3 voters unreachable: no majority".
    """
    if error := outage.out_of_reach(report):
        return error
    voters, present = len(outage.voters), len(outage.present)
    if not voters:
        tally = f"{len(report) - len(outage.errors)} of {len(report)} known nodes answered"
    elif outage.is_majority(present):
        tally = f"{present} of {voters} voters answered: a majority, which has not elected a leader yet"
    else:
        tally = f"{outage.missing_voters}: no majority"
    return no_leader_error(f"{headline}: {tally}", report, outage)
