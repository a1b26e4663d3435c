"""Examine a cluster. `health`, the metrics, `report`, `doctor` and `nodes --watch` all get their verdict here.

A cluster whose nodes all answer may still be broken for its application. So `gather` looks beyond the answers: into the
configured database, and at this machine. `Examination` puts both together. A caller chooses how it asks the nodes, and
how much time it has, but not what is checked:

    view = probe(target, console, with_releases=True)   # the answers of all nodes
    gathered = gather(context, view, CheckScope())
    Examination(context, view, gathered).health.state   # such as "green" or "degraded"
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from .. import temporary_spare
from ..cluster.maintenance.rolling.unfinished import unfinished_maintenance
from ..cluster.status import leftover
from ..cluster.status.application_health import MemberFindings, judge
from ..cluster.status.application_members import Membership, add_states, names_in
from ..cluster.status.cluster_view import View
from ..cluster.status.health import Health, first_of
from ..cluster.status.health_findings import HealthFindings
from ..driver import Network
from ..driver.routing.advice.finding import Finding
from ..wording import on_one_line
from .context import CheckScope, CommandContext
from .local_node import add_local_causes, add_local_faults
lazy from ..cluster.status.elections_result import ElectionsResult
lazy from .database_content import read_database
lazy from .local_certificates import add_certificate_faults


@dataclass
class ExtraFindings:
    """What was found beyond the answers of the nodes. `findings` also includes the findings in `members`."""

    scope: CheckScope
    findings: HealthFindings
    members: MemberFindings


def gather(context: CommandContext, view: View, scope: CheckScope, network: Network | None = None) -> ExtraFindings:
    """Run all checks that `scope` allows. A check that cannot be made is listed as not checked.

    If `network` still has its connection to the leader, a healthy application takes two round trips. Raises
    Interrupted, and ConfigurationError if the user has named a database that does not exist.
    """
    network = network or context.target.network
    scope = replace(scope, directory=scope.directory or context.local_directory)
    application = network.application
    membership, content = Membership(application), HealthFindings()
    # Read the database that the user has named, or else the application's. Without an application, read the configured
    # database, or else the one for the test write.
    if database := scope.database or (application.database if application else (context.database or scope.write_to)):
        membership, content = read_database(database, context, view, scope, network)
    add_states(view, membership.members)
    names = names_in(view, membership)
    view.names = lambda: names  # otherwise, the view would ask the leader again
    members = judge(view, membership)
    members.names = names
    members.named += names.values()  # all names that an anonymous report must hide

    findings = HealthFindings()
    findings.extend(members)
    findings.extend(content)
    if view.application is not None:
        add_certificate_faults(findings, context, view, members)
    if scope.reads_stopped_node:
        add_local_causes(findings, context, view, scope.directory)
    add_local_faults(findings, context, view, scope)
    if leftover.stays(view, network):
        text = f"the temporary spare {temporary_spare.ADDRESS} of an earlier dqshell command is still listed"
        findings.problems.append(
            Finding(text, f"To remove it, run:\n  {leftover.how_to_remove()}", subject=temporary_spare.ADDRESS)
        )
    findings.warnings += unfinished_maintenance(view.members())
    return ExtraFindings(scope, findings, members)


class Examination:
    """The verdict on a cluster: its `health`, and what is `unchecked`.

    `view` has the answers of the nodes, and may be newer than what was `gathered`. The caller may add:

        max_latency    the milliseconds that a voter may take to answer
        leaderless     for how many seconds the cluster has had no leader
        lagging        the addresses of nodes that were absent at the roll call after a test write
        proof          the result of a quorum check (--prove)
    """

    def __init__(
        self,
        context: CommandContext,
        view: View,
        gathered: ExtraFindings,
        *,
        max_latency: float | None = None,
        leaderless: float = 0.0,
        lagging: Collection[str] = (),
        proof: ElectionsResult | None = None,
    ) -> None:
        self.view = view
        self.members = gathered.members
        add_states(view, self.members.members)
        view.names = lambda: self.members.names  # a newer view would ask the leader again
        findings = gathered.findings
        failed = [*lagging, *(proof.failed if proof else ())]
        self.health = Health(view, context.target.listed, max_latency, leaderless, gathered=findings, failed=failed)
        # Checks that could not be made, and tests that the user has not asked for.
        self._not_possible = [*findings.unchecked, *_voters_not_tested(view, proof)]
        self._not_requested = list(_tests_not_requested(view, gathered.scope, proof))
        self.unchecked = [*map(on_one_line, self._not_possible), *self.optional_tests()]

    def optional_tests(self, in_short: bool = False, command: str = "") -> list[str]:
        """What only --prove or --write would check. `command` is put before these options.

        `in_short`: one short text for all, and none if the cluster has a problem.
        """
        tests = self._not_requested
        if not in_short:
            return [f"{test.question} ({command}{test.option}{test.cost})" for test in tests]
        text = ", ".join(f"{test.subject} ({test.option})" for test in tests)
        return [text] if text and not self.health.problems else []

    def remarks(self, *, on_terminal: bool = False, in_short: bool = False) -> Iterator[tuple[str, str]]:
        """The problems, hints and warnings, and the checks that could not be made, each with its label.

        See `Health.remarks` for the arguments.
        """
        yield from self.health.remarks(on_terminal=on_terminal, in_short=in_short)
        for text in self._not_possible:
            yield "not checked", text if on_terminal else on_one_line(text)

    def line(self, may_wrap: bool) -> str:
        """The verdict in one line. If there is no problem, it also names the first check that could not be made."""
        line = self.health.line(may_wrap)
        if self._not_possible and not self.health.problems:
            line += f"; not checked: {first_of(self._not_possible, may_wrap)}"
        return line


def _voters_not_tested(view: View, proof: ElectionsResult | None) -> Iterator[str]:
    """Yield a "not checked" text for each voter that --prove has left untested."""
    if view.leader is None or proof is None:
        return
    tried = [*proof.heard, *proof.failed]  # the voters that have led in the check, or have failed to
    for address in (node.address for node in view.voters if node.address not in tried):
        why = "the quorum check has ended without making it leader"
        if proof.withheld is None:  # a withheld check has given its own advice
            why += ". To test that voter, repeat this command while the voter is online"
        yield f"whether {address} can commit, because {why}"


class _OptionalTest(NamedTuple):
    """A test that `health` makes only with an `option`. `subject` is the short form of its `question`."""

    option: str
    subject: str
    question: str
    cost: str = ""


def _tests_not_requested(view: View, scope: CheckScope, proof: ElectionsResult | None) -> Iterator[_OptionalTest]:
    has_others = len(view.voters) > 1
    if view.leader and proof is None and has_others:
        yield _OptionalTest(
            "--prove", "links between voters", "whether the voters reach each other", ", moves the leadership"
        )
    if view.leader and not scope.write_to:
        replication = ", and the voters keep up" if has_others else ""
        yield _OptionalTest("--write", "writes", f"whether a database accepts writes{replication}")
