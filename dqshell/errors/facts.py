"""Define the facts that an error carries about the outcome of the work, and their wording in messages.

An `Error` (base.py) has an Outcome, an ExitCode, and a Contact, which says what became of the connection. It may also
have Effects, which say what became of the result or the transaction, and a Partial, which says how far work of several
steps had come. `describe` joins them to a message.

For an import that has failed halfway, that may be:

    the connection was reset. Work done before: 1,200 rows imported into t. Work not done: 3 rejected rows
"""

from enum import Enum, IntEnum, StrEnum, auto
from typing import NamedTuple

from ..wording import joined


class Outcome(Enum):
    """What became of a statement."""

    APPLIED = "applied"
    NOT_APPLIED = "not applied"
    UNKNOWN = "unknown"


class ExitCode(IntEnum):
    """The exit codes of the program. Scripts depend on them, so they never change."""

    OK = 0
    FAILED = 1
    USAGE = 2
    NO_LEADER = 3
    NOT_APPLIED = 4
    UNKNOWN = 5
    NOT_HEALTHY = 6
    REFUSED = 7
    TIMED_OUT = 124
    INTERRUPTED = 130


NOTHING_CHANGED = (ExitCode.USAGE, ExitCode.NOT_APPLIED, ExitCode.REFUSED)
"""The exit codes from which a script concludes that nothing was changed."""

EXIT_CODE_MEANINGS = {
    ExitCode.OK: "all applied",
    ExitCode.FAILED: "a statement or command failed",
    ExitCode.USAGE: "bad usage",
    ExitCode.NO_LEADER: "no node can be reached, or the cluster has no leader",
    ExitCode.NOT_APPLIED: "leadership or the connection was lost; the statement (or the whole "
    "transaction) was not applied, and running it again is safe",
    ExitCode.UNKNOWN: "the outcome is unknown: the change may or may not have been applied",
    ExitCode.NOT_HEALTHY: "a check has found a problem, or a difference",
    ExitCode.REFUSED: "refused by a safety check or by the user",
    ExitCode.TIMED_OUT: "a wait timed out",
    ExitCode.INTERRUPTED: "interrupted; no change is left in doubt",
}


class Contact(Enum):
    """What an error tells about the connection to the node, and about the request that was under way.

    A "routine" request is a harmless one of dqshell's own, such as opening a database (see driver/node/crashes.py).
    """

    KEPT = auto()  # the connection can still be used
    # In all other cases, it has ended:
    CLOSED = auto()  # and nothing more is known
    CLOSED_IN_ROUTINE = auto()  # during a routine request, which is not suspected of being the cause
    UNDER_WAY = auto()  # but the request may still take effect, because it may be on its way to a node that still leads
    NODE_GONE = auto()  # because the node went away during the request, which may have crashed it
    NODE_GONE_IN_ROUTINE = auto()  # the same during a routine request
    TUNNEL_ENDED = auto()  # at a tunnel: either the node is gone, or the tunnel may still deliver the request


class Effect(StrEnum):
    """What an error has done to the statement, its result or its transaction, beyond what its class says."""

    APPLIED = "the statement was applied before the error"
    IN_OPEN_TRANSACTION = "the statement is part of the open transaction"
    # A server cannot be told to stop a statement before its first row. Up to 1.18.2, it does nothing else meanwhile,
    # and if the user tries again, the statement blocks the next leader, too.
    MAY_STILL_RUN = "the node may go on running the statement"
    INCOMPLETE_RESULT = "the result is incomplete"
    UNFINISHED_EXPORT = "the export did not finish"
    UNCONFIRMED_RESULTS = (
        "the query results printed so far may be out of date, because the node may no longer have been the leader"
    )
    TRANSACTION_LOST = "the transaction is lost, and nothing of it was applied"
    TRANSACTION_NOT_APPLIED = "the transaction was not applied"
    NOTHING_OF_IT_APPLIED = "nothing of it was applied"  # after a reason that names the transaction
    TRANSACTION_ROLLED_BACK = "this ended the transaction, and all of it was rolled back"
    TRANSACTION_IN_DOUBT = "whether the transaction was committed is unknown"
    SETTLED_AS_NOT_APPLIED = "dqshell has settled the outcome: the transaction was not applied, and never will be"
    NOT_SENT = "the statement was not sent"
    NOT_RUN = "this statement was not run"
    PART_IN_DOUBT = (
        "it is unknown whether the changes that the statement made before the error are kept, as FAIL allows"
    )


NOTHING_OF_TRANSACTION_APPLIED = (
    Effect.TRANSACTION_LOST,
    Effect.TRANSACTION_NOT_APPLIED,
    Effect.NOTHING_OF_IT_APPLIED,
    Effect.SETTLED_AS_NOT_APPLIED,
)


class Partial(NamedTuple):
    """How far work of several steps had come when an error stopped it. Each part is a phrase, or "".

    done     what is applied, and stays: "1,200 rows imported into t"
    unknown  what may or may not be applied: "the next 500 rows"
    left     what is certainly not applied: "3 changes"
    """

    done: str
    unknown: str = ""
    left: str = ""


CUT_SHORT = Partial("", unknown="everything that the command had begun")
"""The Partial of a command that a bug has ended, so that nobody knows how far it had come."""

_MAX_CHAINED_CLAUSES = 2  # more are split into sentences


def describe(
    context: str, reason: str, details: tuple[str, ...], effects: tuple[Effect, ...], partial: Partial | None
) -> str:
    """The message of an error with these facts: first what happened, then what became of the work."""
    clauses = [f"{context}: {reason}" if context else reason, *details]
    # `unsaid` has the effects that the message leaves out. APPLIED is always one of them, because the report of an
    # error states the outcome anyway.
    unsaid = {Effect.APPLIED}
    if Effect.TRANSACTION_LOST in effects:  # its text already says that nothing was applied
        unsaid.add(Effect.TRANSACTION_ROLLED_BACK)
    if Effect.UNFINISHED_EXPORT in effects:  # the transaction was dqshell's own, and has only read
        unsaid |= {Effect.TRANSACTION_LOST, Effect.INCOMPLETE_RESULT}
    clauses += [effect for effect in effects if effect not in unsaid]
    if len(clauses) > _MAX_CHAINED_CLAUSES:
        clauses = [clauses[0] + "".join(map(_as_next_sentence, clauses[1:]))]
    message = joined(*clauses)
    if partial == CUT_SHORT:
        message += ". It is unknown whether the command has changed anything. Check that before you repeat it"
    elif partial is not None:
        before = "done before that transaction" if Effect.TRANSACTION_LOST in effects else "done before"
        parts = {before: partial.done, "whose outcome is unknown": partial.unknown, "not done": partial.left}
        message += "".join(f". Work {label}: {part}" for label, part in parts.items() if part)
    return message


def _as_next_sentence(clause: str) -> str:
    """The clause with the punctuation that joins it to the text before: "the node is down" gives ". The node is down".

    A clause gets no capital if it may begin with a name, or if the manual quotes it, as it does two of the effects.
    """
    if clause == Effect.TRANSACTION_LOST:
        return f". Now {clause}"
    first_word = clause.partition(" ")[0]
    if first_word in ("a", "earlier", "the", "this") and clause != Effect.INCOMPLETE_RESULT:
        return f". {clause[0].upper()}{clause[1:]}"
    return f". {clause}" if first_word == "dqshell" else f"; {clause}"
