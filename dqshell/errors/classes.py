"""Define the classes of errors, and the advice that belongs to each. The package's docstring shows their tree.

The class tells a script or a program what became of the statement. It inherits the defaults of `Error` (base.py), and
overrides the `outcome`, the `exit_code`, the `default_advice`, or what is left of the `contact`. The branches are:

    InterfaceError   the request was not even sent                             exit code 2; 7 if it was Refused
    Unavailable      no node or no leader could be reached                     exit code 3
    NotApplied       the leader or the connection was lost; a retry is safe    exit code 4
    OutcomeUnknown   the statement was sent, and may or may not be applied     exit code 5

Names such as ProgrammingError are those of PEP 249. Users see the docstrings of these classes in `dqshell errors`.
"""

from collections.abc import Sequence

from ..shell_command import shell_command, writer
from .base import Error
from .facts import NOTHING_CHANGED, Contact, Effect, ExitCode, Outcome, Partial
from .short_form import NodeAnswer


def reason_of(error: OSError) -> str:
    """The system's reason for an error, for the middle of a sentence."""
    return (error.strerror or str(error)).lower()


class InterfaceError(Error):
    """The request cannot work; nothing was sent."""

    exit_code = ExitCode.USAGE


class ConfigurationError(InterfaceError):
    """An address, a file or an option is unusable."""


class LocalProtocolError(InterfaceError):
    """The protocol has no way to say this: text with a NUL inside, too many parameters, an integer over 64 bits."""


class NoValue(InterfaceError):
    """A parameter of the statement has no value."""


class Refused(InterfaceError):
    """A safety check refused the request, or the user said no."""

    exit_code = ExitCode.REFUSED


def how_to_send_anyway() -> str:
    """The end of the advice for EndangersServer."""
    return f"To send it anyway, use `{shell_command('dqshell', 'sql', '--unsafe')}`."


class EndangersServer(Refused):
    """This is known to crash or block the server that runs it."""

    @property
    def default_advice(self) -> str:
        return how_to_send_anyway()


class SandboxError(InterfaceError):
    """The throw-away cluster on this machine cannot do that."""

    exit_code = ExitCode.FAILED


class Cancelled(KeyboardInterrupt):
    """Ctrl-C, SIGTERM or SIGHUP arrived during a wait (see system/interrupts.py).

    It is not an Error, so that code which handles or ignores failures does not catch it. A session turns it into
    Interrupted or Abandoned, which say what became of the statement.
    """

    @property
    def doubt(self) -> Error | None:
        """The error of unknown outcome that was being handled when this was raised, or None. Report it instead."""
        error = self.__context__
        return error if isinstance(error, Error) and error.outcome is Outcome.UNKNOWN else None


class DatabaseError(Error):
    """A server failed, or the connection to it."""


class ProgrammingError(DatabaseError):
    """The request is wrong: its SQL is empty or invalid, has an unknown name, or misuses the connection."""


class RowsExpected(ProgrammingError):
    """A statement that returns no rows was sent as a query; servers before 1.18 do not run it."""

    meaning = "the server says that it returns no rows, but it was sent as a query"


class IntegrityError(DatabaseError):
    """A constraint was violated."""


class DataError(DatabaseError):
    """A value is too large or of the wrong type, or there are more parameters than places for them."""


class NotSupportedError(DatabaseError):
    """The server does not know the request, or does not allow it."""


class OperationalError(DatabaseError):
    """The SQL is not at fault. For example, the database is read-only (code 8), full (13) or damaged (267)."""


# From 1.18.3 on, a node that loses the leadership answers nothing while it waits for its running statements. So this
# warning goes with any advice to transfer the leadership.
NOT_WHILE_IT_RUNS = (
    "Do not move the leadership while the node may be running a long statement, because the node would stop answering"
)


def how_to_wait(database: str | None = None) -> str:
    """The advice for Busy. A lock that stays is left to `health`, which knows the release and the number of voters.

    The way to wait longer depends on the command that is running, whose name and options are in `choices`. A command
    without the option --wait does not reach a cluster, so it gets the general advice, as `sql` does.
    """
    choices = writer().choices
    if "wait" not in choices.options or choices.command == "sql":  # also the library, the sandbox, and `errors`
        way = f"use `{shell_command('dqshell', 'sql', '--busy-timeout', 'SECONDS')}`"
    elif "busy_timeout" in choices.options:
        way = "add --busy-timeout SECONDS"
    else:
        way = "raise the setting busy_timeout, in the configuration file or in a DSN"
    health = shell_command("dqshell", "health", "--write", "--", database or "DATABASE")
    return f"Another connection has an open transaction. To wait longer, {way}. If the lock stays, run:\n  {health}"


class Busy(OperationalError):
    """Another connection holds the write lock. A server waits for the lock only if its application has set that up."""

    @property
    def default_advice(self) -> str:
        return how_to_wait()


class BusySnapshot(Busy):
    """The transaction cannot write, because another connection has written since the transaction began to read."""

    default_advice = (
        "Another connection has written since this transaction began to read. "
        "Run ROLLBACK, and begin again with BEGIN IMMEDIATE."
    )


class MembershipChanging(Busy):
    """The cluster changes its membership one step at a time, and another step is under way."""

    default_advice = "Wait until the other change is done, then try again."


class Interrupted(OperationalError):
    """Stopped by the user; nothing was changed."""

    exit_code = ExitCode.INTERRUPTED
    contact = Contact.CLOSED


# The advice that goes with Effect.MAY_STILL_RUN on dqlite up to 1.18.2.
ANSWERS_NOTHING = (
    "The node answers nothing else while it runs the statement. Before you go on, wait for the statement to end, or "
    "restart the node."
)


def interrupted(loss: str, *, node: str | None = None, statement: str | None = None, runs: bool = False) -> Interrupted:
    """The error for an interrupt.

    `loss` is not empty if a transaction ended with the interrupt. `runs` says that the server is still working on the
    statement.
    """
    error = Interrupted(
        "interrupted", node=node, statement=statement, advice=TransactionLost.default_advice if loss else None
    )
    if runs:
        error = error.amended(Effect.MAY_STILL_RUN)
    return error.amended(Effect.TRANSACTION_LOST, asks_for_rollback=True) if loss else error


def interrupted_behind(statement: str) -> Interrupted:
    """The error for an interrupt that came after the statement was applied."""
    return Interrupted("interrupted after this statement", statement=statement).amended(Effect.APPLIED)


class TimedOut(OperationalError):
    """A wait reached its limit; nothing is unknown."""

    exit_code = ExitCode.TIMED_OUT


class PartlyDone(OperationalError):
    """Some steps of a change were done. The next one was refused, or not applied."""

    stays = True


def partly_done(error: Error | Cancelled, partial: Partial, advice: str | None = None) -> Error:
    """The error for work of several steps, of which some were applied before `error` stopped it.

    If the exit code of `error` says that nothing was changed, the error is converted to PartlyDone, so that nobody runs
    the whole work again.
    """
    if isinstance(error, Cancelled):
        error = Interrupted("interrupted")
    if advice is None:
        advice = error.advice
    if error.exit_code in NOTHING_CHANGED:
        error = error.converted(PartlyDone).amended(contact=error.contact)
    return error.amended(partial=partial, advice=advice)


class LeaderElsewhere(OperationalError):
    """The leadership was handed to one node, but another one took it, at the address `leader`.

    This happens during many writes: the target lacks the newest entries, and loses the election. `gap`: milliseconds
    without a leader; 0 if that was not seen.
    """

    default_advice = "Try again, preferably at a time with fewer writes."

    def __init__(self, message: str, leader: str, gap: float) -> None:
        super().__init__(message)
        self.leader = leader
        self.gap = gap


class Unavailable(OperationalError):
    """No node could be asked."""

    exit_code = ExitCode.NO_LEADER
    contact = Contact.CLOSED


class NodeUnreachable(Unavailable):
    """One node could not be reached, or does not speak dqlite."""


class NoLeader(Unavailable):
    """No node that could be reached leads the cluster. `report` has a line for every node that was asked."""

    def __init__(self, message: str, report: Sequence[str | NodeAnswer] = (), advice: str | None = None) -> None:
        super().__init__(message, advice=advice)
        self.report = [str(line) for line in report]
        self.answers = [line for line in report if isinstance(line, NodeAnswer)]  # the facts behind `report`


class NotApplied(OperationalError):
    """Leadership or the connection was lost, and the statement is certain not to have been applied."""

    exit_code = ExitCode.NOT_APPLIED
    contact = Contact.CLOSED
    default_advice = "It is safe to run it again."


class NotLeader(NotApplied):
    """The node has refused the request, because it is not the leader. Nothing was run."""

    meaning = "the node does not lead the cluster any more"
    default_advice = "The node did not carry out the request. It is safe to repeat the request."


class LeadershipMoving(NotApplied):
    """The write was not applied, because it arrived during a handover. Servers up to 1.18.1 send code 7 for that."""

    meaning = "the node was handing its leadership over"


class DatabaseClosed(NotApplied):
    """The node closed the database when it lost the leadership for a while. The statement was not applied."""

    meaning = "the node lost the leadership for a while, and closed the database"


class NotSent(NotApplied):
    """The connection was found dead before the first byte of the statement was sent."""


class ReadCutOff(NotApplied):
    """A read was under way when the connection was lost: nothing was changed, and the result is incomplete."""

    default_advice = (
        "The statement was not retried, because it may be what stopped the node. Read the node's log. Run the "
        "statement again only if it did not crash the node."
    )


class Outdated(NotApplied):
    """The rows may be out of date: no majority confirmed that the node which answered was the leader."""

    @property
    def default_advice(self) -> str:  # type: ignore[override]
        return (
            "Do not rely on these results. Run the query again in a few seconds. If this error repeats, run "
            f"`{shell_command('dqshell', 'health')}`."
        )


class TransactionLost(NotApplied):
    """The open transaction died with its connection: none of its statements was applied."""

    default_advice = "Run ROLLBACK, then begin the transaction again."
    asks_for_rollback = True


def how_to_find_out(
    may_arrive: bool,
    database: str = "DATABASE",
    node: str | None = None,
    by_restart: bool = False,
    transfer_may_block: bool = False,
    despite_lock: Sequence[str] = (),
) -> str:
    """The advice after an unknown outcome; docs/guides/scripts.md explains each step.

    The last step is always a test write, which makes the outcome final. The flags decide which steps come before it:

    - `may_arrive`: the node may still be the leader, and the request may be in the network, in a proxy, or unread in
      the node's socket. So the leadership must be moved first. Without this flag, the other two are ignored.
    - `by_restart`: the node must be restarted in place of that transfer, as the only voter, or on dqlite 1.18.2.
    - `transfer_may_block`: the node may be running the statement, and would answer nothing after a transfer. So the
      user first repeats a test write. The statement holds the write lock, so that write succeeds only after its end.

    Without such a first test write, our lost connection may still hold the lock, for which a transfer would wait in
    vain. `despite_lock` has the options that the transfer needs then.
    """
    may_come = "dqshell did not retry the change. It may have been applied, or may still take effect later."
    lead = "dqshell did not retry the change. To make its outcome final, run a test write:"
    steps = [shell_command("dqshell", "health", "--write", "--", database)]
    if may_arrive and by_restart:
        lead = f"{may_come} To make the outcome final, restart {node or 'the leader'}, and then run a test write:"
    elif may_arrive and node and transfer_may_block:
        lead = (
            f"{may_come} Do not move the leadership yet, because the "
            "node would stop answering while it runs the statement. First repeat this test write until it succeeds:\n"
            f"  {steps[0]}\n"
            f"If the statement never ends, restart {node}, which may need `kill -9`. When the test write has "
            "succeeded, make sure that the request cannot arrive late:"
        )
        steps.insert(0, shell_command("dqshell", "transfer", "--away-from", node))
    elif may_arrive and node:
        lead = f"{may_come} To make the outcome final, move the leadership, and then run a test write:"
        steps.insert(0, shell_command("dqshell", "transfer", *despite_lock, "--away-from", node))
    elif may_arrive:  # nothing is known about the node, not even its release
        lead = (
            f"{may_come} With one voter, or on dqlite 1.18.2, restart the leader in place of the transfer below. "
            f"{NOT_WHILE_IT_RUNS}. To make the outcome final, run:"
        )
        steps.insert(0, shell_command("dqshell", "transfer", "--unsafe"))
    return "\n  ".join([lead, *steps]) + "\nOnce that test write has succeeded, look for your change with a SELECT."


class OutcomeUnknown(OperationalError):
    """The statement was sent, but nothing tells whether it was applied. It must never be repeated blindly."""

    outcome = Outcome.UNKNOWN
    exit_code = ExitCode.UNKNOWN
    contact = Contact.CLOSED

    @property
    def default_advice(self) -> str:
        return how_to_find_out(self.may_still_arrive)


class LeadershipLost(OutcomeUnknown):
    """The node lost the leadership during the request, so it is unknown whether a change was applied.

    The next leader may have the entry or not; the answer is the same in both cases.
    """

    meaning = "the node lost the leadership before a majority had confirmed the request"


class StoppedByServer(LeadershipLost):
    """The node lost the leadership while it ran the statement, and stopped it (code 9, servers from 1.18.3 on).

    SQLite calls this "interrupted", although no user did it.
    """

    meaning = "the node lost the leadership, and stopped the statement"


class ConnectionLost(OutcomeUnknown):
    """The connection ended (end of file, reset, broken pipe) after sending had begun, before the answer was in."""

    contact = Contact.NODE_GONE


class NoAnswer(OutcomeUnknown):
    """The node stopped answering while it ran the statement. Closing the connection does not stop it."""

    contact = Contact.UNDER_WAY


class ConnectionDropped(NoAnswer, ConnectionLost):
    """The network has lost the request or its answer. The node may be sound."""


class Abandoned(OutcomeUnknown):
    """The user stopped waiting for the answer. The server continues with what it has begun."""

    contact = Contact.UNDER_WAY


class ServerFailed(OutcomeUnknown):
    """The server failed, and did not say whether the change was applied."""


class RowsYielded(OutcomeUnknown):
    """A statement that returns rows was executed without reading them (code 100; later servers: code 1).

    Harmless for a SELECT. A writing statement with RETURNING may be applied later, and the next write may crash the
    leader (gateway.c, handle_exec).
    """

    meaning = "a statement that returns rows was run without reading them"

    contact = Contact.KEPT


class AdministrationFailed(OutcomeUnknown):
    """A change of the cluster failed. Only the list of members tells how far it went."""

    contact = Contact.KEPT
    default_advice = "Check the cluster's nodes before you try again."


class RemoteProtocolError(OutcomeUnknown):
    """The answer is not in dqlite's protocol."""
