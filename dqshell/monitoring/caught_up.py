"""Tell for `health --write` whether the nodes have caught up.

A write is committed once a majority has it, so its success says nothing about a node that lags. A roll call tells that
from any machine (see cluster/readiness/roll_call.py). It comes after the test write has committed, because a cluster
that cannot commit would keep its temporary spare.

Where no roll call is made, as in a cluster of two members, the log of this machine's node tells it for that node:

    with closing(LocalWrite(context, "shop")) as local:
        local.watch(view, None, reads_log=True)
        milliseconds, problem = prove_write(...)
        local.wait(milliseconds, 2.0)

The test write changes nothing, so it looks like the test writes of earlier runs, which a lagging node may still be
receiving. So it counts as stored only if, right after the commit, the log has exactly one new transaction. Otherwise a
second test write decides. That one can be recognized, because it raises the schema version.

This check has one limit. If the write of an earlier run reaches a lagging node in the very instant of our commit, it is
taken for ours.
"""

from collections.abc import Mapping

from .. import temporary_spare
from ..cluster.readiness.catch_up import has_stored_test_write
from ..cluster.readiness.roll_call import call_roll
from ..cluster.status.cluster_view import View
from ..cluster.status.health_findings import HealthFindings, about
from ..cluster.status.stall import probe_for_cure
from ..cluster.status.target import Target
from ..data_directory.tail import LogTail
from ..driver import SPARE, VOTER, Listener
from ..driver.routing.advice.absent import run_health_on
from ..driver.routing.advice.finding import Finding
from ..errors import Abandoned, Error, Interrupted, NoLeader, Refused
from ..errors.classes import reason_of
from ..node_data.places.running_directory import running_directory
from ..system import clock
from ..system.deadline import Deadline
from .context import CommandContext
from .local_node import own_node

_PROMPT_ARRIVAL_SECONDS = 0.05  # after the commit
_POLL_SECONDS = 0.002


def who_has_caught_up(
    view: View, target: Target, listener: Listener, seconds: float, findings: HealthFindings
) -> dict[str, bool | None]:
    """Whether each voter and stand-by has caught up within `seconds`, by address; None for one that cannot be asked.

    A voter that lags is added to the problems of `findings`, and a stand-by to the warnings.
    """
    nodes = [node for node in view.nodes if node.role not in (None, SPARE)]
    caught_up: dict[str, bool | None] = dict.fromkeys(node.address for node in nodes)
    online = [node.address for node in nodes if node.is_online]
    try:
        roll = call_roll(online, len(online), target, listener, seconds)
    except (Refused, NoLeader) as error:
        findings.problems.append(Finding(f"the roll call has failed: {error.reason}", error.advice))
        return caught_up
    finally:
        listener.waiting("")
    # The roll call has removed a leftover, if there was one.
    findings.problems = [problem for problem in findings.problems if problem.subject != temporary_spare.ADDRESS]
    for address, why in roll.absent.items():
        step = (
            "Take no other node down until it has caught up. If it has just restarted, repeat this command with a "
            f"longer --wait. Otherwise, {run_health_on([address])}."
        )
        step = probe_for_cure(address, target, listener, step)
        node = view.find(address)
        kind = findings.problems if node.role == VOTER else findings.warnings
        kind.append(about(node, f"has not caught up within {seconds:g} s: it {why}", step))
    return caught_up | dict.fromkeys(roll.present, True) | dict.fromkeys(roll.absent, False)


class LocalWrite:
    """What the log of this machine's node shows of one test write. Close it afterwards.

    address       the node's address; "" if this machine has no node, several nodes, or only a spare, which gets no data
    is_stored     True if the log has the write; False if it did not arrive in time; None if that was not checked
    milliseconds  from the start of the write until it was seen in the log
    """

    def __init__(self, context: CommandContext, database: str) -> None:
        self._context = context
        self._database = database
        self._directory = ""
        self._tail: LogTail | None = None
        self._why_unchecked = ""
        self.address = ""
        self.is_stored: bool | None = None
        self.milliseconds: float | None = None

    def close(self) -> None:
        if self._tail is not None:
            self._tail.close()

    def watch(self, view: View, given: str | None, reads_log: bool) -> None:
        """Find the node, and note where its log ends before the write. `given`: a directory that the user has named."""
        servers = self._context.chosen.text("servers") or ""
        node = own_node(view, servers, given)
        if node is None or node.role in (None, SPARE):
            return
        self.address = node.address
        if node.is_online and not reads_log:  # a roll call cannot ask any other
            return
        self._directory = running_directory(view, node.address, servers, given or "")
        try:
            if self._directory:
                self._tail = LogTail(self._directory, self._database)
            elif node.is_online:  # otherwise, its absence is a problem already
                self._why_unchecked = (
                    "dqshell has found no readable data directory that this node is using. Try sudo, or name the "
                    "directory with --directory"
                )
        except OSError as error:
            self._why_unchecked = f"{self._directory}: {reason_of(error)}"

    def wait(self, write_ms: float, seconds: float) -> HealthFindings:
        """Wait for the write, which has just been committed, and took `write_ms`. Raises Interrupted, Abandoned.

        If a second test write is needed, the node gets `seconds` to store it.
        """
        committed = clock.monotonic()
        try:
            if self._tail is not None:
                self.is_stored = _arrives_promptly(self._tail) or self._stores_another(seconds)
        except Interrupted, Abandoned:
            raise
        except Error as error:
            self._why_unchecked = error.message
        except OSError as error:
            self._why_unchecked = f"{self._directory}: {reason_of(error)}"

        findings = HealthFindings()
        subject = f"the node of this machine, {self.address},"
        if self.is_stored:
            self.milliseconds = round(write_ms + (clock.monotonic() - committed) * 1000, 1)
        elif self.is_stored is False:
            text = f"{subject} lags: it has not stored the test write within {seconds:g} s"
            step = (
                "Take no other node down until this node has caught up. To see whether it has, run this command again."
            )
            findings.warnings.append(Finding(text, step))
        elif self._why_unchecked:
            findings.unchecked.append(f"whether {subject} has stored the test write: {self._why_unchecked}")
        return findings

    def take_from_roll_call(self, caught_up: Mapping[str, bool | None], milliseconds: float) -> None:
        """Use the result of a roll call in place of the log. It has ended `milliseconds` after the write began."""
        if caught_up.get(self.address) is not None:
            self.is_stored = caught_up[self.address]
            self.milliseconds = round(milliseconds, 1) if self.is_stored else None

    def _stores_another(self, seconds: float) -> bool:
        """Make a second test write, and tell whether the node stores it. `target` is a copy with its own `wait`."""
        target = self._context.target.reached_through(self._context.target.addresses)
        target.wait = seconds
        return has_stored_test_write(self.address, self._database, self._directory, target, self._context.console)

    def as_json(self) -> dict[str, object] | None:
        return {"node": self.address, "stored": self.is_stored, "ms": self.milliseconds} if self.address else None


def _arrives_promptly(tail: LogTail) -> bool:
    """Whether exactly one new transaction is in the log at once, and writes only page 1, as a test write does."""
    deadline = Deadline(_PROMPT_ARRIVAL_SECONDS)
    arrived = tail.read()
    while not arrived and deadline.pause(_POLL_SECONDS):
        arrived = tail.read()
    return [transaction.pages for transaction in arrived] == [{1}]
