"""Examine the cluster for `health`, with the tests that were requested, and put the verdict into words or a row.

`check` probes the nodes, waits for an election that may be in progress, and has examination.py give the verdict. Two
tests are optional: --write commits a write that changes no data, and --prove makes each voter the leader in turn.

Monitoring runs `health` every few seconds, mostly without --write or --prove. So the code of those two tests, which
needs sessions and moves the leadership, is imported only when one is requested.
"""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial

from ..cluster.status.cluster_probe import probe
from ..cluster.status.cluster_view import View
from ..cluster.status.health import GREEN, UNKNOWN, Health
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.poller import ClusterPoller
from ..cluster.status.target import Target, reusing_connections
from ..driver.routing.advice.finding import Finding
from ..driver.routing.countdown import Countdown
from ..errors.facts import ExitCode
from ..output.console import Console
from ..output.wrapping import rows_needed
from ..shell_command import shell_command
from ..system import clock
from ..wording import listed, plural
from .context import CheckScope, CommandContext
from .examination import Examination, gather
lazy from ..cluster.readiness import roll_call
lazy from ..cluster.readiness.write_probe import prove_write
lazy from ..cluster.status.elections_result import ElectionsResult
lazy from ..cluster.status.lookup import missing_majority
lazy from .caught_up import LocalWrite, who_has_caught_up
lazy from .prove import prove_quorum

_MAX_VIEW_AGE_SECONDS = 2.0
_LOCAL_WRITE_WAIT_SECONDS = 2.0


@dataclass
class HealthOptions:
    """What to check beside the answers of the nodes.

    scope               the databases and the data directory that the user has named
    prove               move the leadership to each voter
    max_latency         the milliseconds that a voter may take to answer
    is_verdict_only     only the verdict is shown, as with -q or for Prometheus. It does not need the causes of a
                        failure, so the data directory is normally not searched for them
    has_advice          the verdict includes the next step; False for Prometheus. If there is no leader, that step
                        depends on the node's data, so that is then searched even with `is_verdict_only`
    watches_log         check that this machine's node stores the test write in its log
    log_wait            how many seconds to wait for the nodes to catch up, if the user has given a number
    until_green         wait for every problem to end, and not only for an election
    """

    scope: CheckScope
    prove: bool = False
    max_latency: float | None = None
    is_verdict_only: bool = False
    has_advice: bool = True
    watches_log: bool = False
    log_wait: float | None = None
    until_green: bool = False


type _LocalWrite = LocalWrite  # a field of that type would load the roll call
type _Proof = ElectionsResult  # likewise


@dataclass
class WriteTest:
    """The result of --write.

    milliseconds  that the test write took; None if none has succeeded
    caught_up     whether each voter and stand-by has caught up, by address; None without a roll call
    """

    milliseconds: float | None = None
    local: _LocalWrite | None = None
    caught_up: dict[str, bool | None] | None = None

    def nodes(self, has_caught_up: bool) -> list[str]:
        return [address for address, found in (self.caught_up or {}).items() if found is has_caught_up]


@dataclass
class HealthResult:
    """The result of a check."""

    options: HealthOptions
    examination: Examination
    proof: _Proof | None
    write: WriteTest

    @property
    def health(self) -> Health:
        return self.examination.health

    def exit_code(self, require_leader: bool) -> ExitCode:
        """The exit code of `health`. With `require_leader`, a leader counts only if a majority of the voters names it.

        A green cluster gives REFUSED if the quorum check was withheld, because it might have harmed the leader.
        """
        if self.health.leader is None or (require_leader and not self.health.is_confirmed):
            return ExitCode.NO_LEADER
        if self.health.state != GREEN:
            return ExitCode.NOT_HEALTHY
        return ExitCode.REFUSED if self.proof is not None and self.proof.withheld else ExitCode.OK


def check(context: CommandContext, target: Target, options: HealthOptions) -> HealthResult:
    """Ask the nodes, read the application's tables, and make the tests that were requested. Raises Error."""
    console = context.console
    with reusing_connections(target) as reusing:
        if options.until_green:
            view, leaderless = _probe_until_green(context, reusing, options)
        else:
            view, leaderless = _probe_past_an_election(console, reusing, target.wait)
        lacks_leader = bool(view.voters) and not view.leader_is_confirmed
        reads_stopped_node = not options.is_verdict_only or (options.has_advice and lacks_leader)
        scope = replace(options.scope, reads_stopped_node=reads_stopped_node)
        gathered = gather(context, view, scope, reusing.network)

    findings = gathered.findings
    begun = clock.monotonic()
    write = _test_write(context, view, target, options, findings) if scope.write_to else WriteTest()
    has_failed = bool(scope.write_to and view.leader) and write.milliseconds is None
    if has_failed or (findings.problems and clock.monotonic() - begun > _MAX_VIEW_AGE_SECONDS):  # a node may be gone
        view, leaderless = _probe_past_an_election(console, target, 0)
    proof = None
    if options.prove and view.leader_is_confirmed:
        proof = prove_quorum(context, view)
        findings.problems[:0] = proof.problems  # first, because `health -q` shows only one problem
        view, leaderless = _probe_past_an_election(console, target, target.wait)  # the leadership has moved

    lagging = write.nodes(has_caught_up=False)
    examination = Examination(
        context, view, gathered, max_latency=options.max_latency, leaderless=leaderless, lagging=lagging, proof=proof
    )
    return HealthResult(options, examination, proof, write)


def _test_write(
    context: CommandContext, view: View, target: Target, options: HealthOptions, findings: HealthFindings
) -> WriteTest:
    """Make the test write, and find out who has it.

    If only the verdict is shown, no roll call is made, because nobody would see that its spare was left behind.
    """
    database = options.scope.write_to
    assert database
    console, known = context.console, context.known_databases()
    calls_roll = not options.is_verdict_only and view.leader_is_confirmed and roll_call.is_possible(view.members())
    with closing(LocalWrite(context, database)) as local:
        if options.watches_log:
            local.watch(view, options.scope.directory, reads_log=not calls_roll)
        milliseconds, problem = prove_write(database, view, target, console, context.readonly, known)
        if problem:
            findings.problems.insert(0, Finding(problem, is_caveat=True))
            return WriteTest(None, local)
        findings.extend(local.wait(milliseconds, options.log_wait or target.network.brief(_LOCAL_WRITE_WAIT_SECONDS)))
        if not calls_roll:
            return WriteTest(milliseconds, local)
        committed = clock.monotonic()
        caught_up = who_has_caught_up(view, target, console, options.log_wait or target.network.timeout, findings)
        local.take_from_roll_call(caught_up, milliseconds + (clock.monotonic() - committed) * 1000)
        return WriteTest(milliseconds, local, caught_up)


def _probe_until_green(context: CommandContext, target: Target, options: HealthOptions) -> tuple[View, float]:
    """Repeat `_probe_past_an_election` until the cluster is green, or the time is up."""
    console = context.console
    countdown = Countdown(target.wait, console)
    while True:
        view, leaderless = _probe_past_an_election(console, target, countdown.left)
        gathered = gather(context, view, options.scope, target.network)
        health = Examination(context, view, gathered, max_latency=options.max_latency).health
        if health.state == GREEN or not countdown.keep_waiting("the cluster is not green yet"):
            return view, leaderless


def _probe_past_an_election(console: Console, target: Target, wait: float) -> tuple[View, float]:
    """The cluster, and how many seconds there has been no leader.

    If a majority answers, wait up to `wait` seconds for an election. Also wait if a leader is out of reach: it may just
    have failed. `poller.settled` gives voters a moment to learn of a new leader, and new stand-bys to get their data.

    If the user has typed --wait, the time is also spent on waiting for a majority to answer.
    """
    poller = ClusterPoller(target, console, with_releases=True, wait=wait)

    def obstacle(view: View) -> str:
        if view.unreached_leader:
            return "the leader does not answer"
        return "there is no leader" if view.leader is None and view.majority_answers else ""

    look = partial(probe, target, console, with_releases=True)
    view = poller.until(look, missing_majority) if target.is_patient else look()
    starting = poller.elapsed if target.is_patient else 0.0  # no election could succeed during that time
    view = poller.settled(view, with_stand_bys=True)
    view = poller.until(lambda: poller.settled(poller.probe(), with_stand_bys=True), obstacle, view)
    leaderless = poller.elapsed - starting if view.leader is None else 0.0
    return view, leaderless


def explain_wait(checked: HealthResult, console: Console) -> None:
    """Name --until-green to a user who has given --wait, and gets a verdict other than green without any waiting."""
    options, health = checked.options, checked.health
    is_for_leader = options.log_wait and not (options.until_green or options.prove or options.scope.write_to)
    if is_for_leader and health.leader is not None and health.state != GREEN:
        latency = [] if options.max_latency is None else ["--max-latency", f"{options.max_latency:g}"]
        database = ["--", options.scope.database] if options.scope.database else []
        wait = f"{options.log_wait:g}"
        command = shell_command("dqshell", "health", "--until-green", "--wait", wait, *latency, *database)
        console.notice(f"--wait waits only for a leader. To wait until the cluster is green, run:\n  {command}")


def in_words(checked: HealthResult, console: Console, verbose: bool) -> list[str]:
    """The result as lines. A terminal gets a short form, except with `verbose`. Scripts rely on a line per finding.

    If the findings do not fit on the screen, the verdict is repeated below them.
    """
    lines = list(_lines(checked, console.on_terminal, verbose))
    if console.on_terminal:
        width, height = console.environment.size
        if rows_needed("\n".join(lines), width) >= height:  # the verdict has scrolled away
            lines.append(checked.health.summary)
    return lines


def _lines(checked: HealthResult, on_terminal: bool, verbose: bool) -> Iterator[str]:
    health, examination = checked.health, checked.examination
    yield health.summary
    have_led = len(checked.proof.heard) if checked.proof else 0
    if health.is_confirmed and have_led < 2:  # the line about the quorum check names the leader, too
        yield f"leader: {health.leader}"
    for label, text in examination.remarks(on_terminal=on_terminal, in_short=on_terminal and not verbose):
        yield f"{label}: {text}"
    for text in examination.optional_tests(in_short=not verbose):
        yield f"not checked: {text}"
    if have_led > 1:
        yield f"quorum check: {have_led} voters have led in turn; {health.leader or 'none'} leads now"
    write = checked.write
    if write.milliseconds is not None:
        text = f"a write to {checked.options.scope.write_to} took {write.milliseconds:.0f} ms"
        if present := write.nodes(has_caught_up=True):
            text += f"; {listed(present)} {plural(len(present), 'has', 'have')} caught up"
        elif (local := write.local) and local.is_stored:
            text += f"; the node of this machine, {local.address}, stored it within {local.milliseconds:.0f} ms"
        yield text


def as_row(checked: HealthResult) -> dict[str, object]:
    """The result as one row, for -f. Scripts depend on the keys and their order."""
    health = checked.health
    numbers = health.quorum_state.numbers
    answering = [node for node in checked.examination.view.nodes if node.is_online and node.role is not None]
    return {
        "state": health.state,
        "leader": health.leader or health.named_leader,
        # If no member answers, the voters cannot be counted, so each number is None.
        **(dict.fromkeys(numbers) if health.state == UNKNOWN else numbers),
        "problems": health.problems,
        "warnings": health.warnings,
        "unchecked": checked.examination.unchecked,
        "drained": [node.address for node in answering if node.is_drained],
        "needs_restart": [node.address for node in answering if node.restart_reason],
    }
