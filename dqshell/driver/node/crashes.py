"""Keep a request during which a node has crashed from being sent to another node, which it might crash, too.

Suppose that a query crashes the leader of three voters. A client that simply retried would crash the next leader, and
the cluster would lose its quorum. So if a node goes away during a request, that request is "suspected": the user gets
an error, and no other node is asked.

Every loop over nodes or leaders checks with this module. Questions about the cluster, such as LEADER, are never
suspected, nor are BEGIN and ROLLBACK. Work that the user wants to outlast a leader (batches of rows, exactly-once
writes, and `run_transaction`) gets one more try, if sessions/retry_rule.py allows it.

"Routine" requests get one more try, too: opening a database, and the driver's own queries before the user's work. The
application sends such requests to the next leader anyway. A copy of a database is not routine, nor is anything that has
the user's SQL in it.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ...errors import Error, NodeUnreachable
from ...errors.classes import ConnectionDropped, ConnectionLost, NoAnswer, NotSent, ReadCutOff
from ...errors.facts import Contact
from ...shell_command import shell_command

LARGE_COPY_BYTES = 1 << 24  # a smaller copy takes a node only milliseconds, and little memory


def may_ask_another(error: Error) -> bool:
    """Whether the request that failed with this error may be sent to another node."""
    return not error.may_have_crashed


def died_in_routine(error: Error) -> bool:
    """Whether the node went away during or between routine requests, so that one more leader may be tried.

    It went away between two requests if it could not be reached, or if the connection was found dead before sending.
    A node that has only stayed silent (NoAnswer) does not count as gone.
    """
    if error.may_have_crashed:
        return error.contact is Contact.NODE_GONE_IN_ROUTINE
    return isinstance(error, (NodeUnreachable, NotSent)) and not isinstance(error.__cause__, NoAnswer)


def with_one_more_leader[Answer](ask: Callable[[], Answer]) -> Answer:
    """Call `ask`, which runs queries of our own on a session. If the leader fails meanwhile, call it once more.

    Each query must only read the schema, or pass once over a table. Such queries are harmless to repeat, although the
    rough estimate of their work in sessions/retry_rule.py might forbid that.
    """
    try:
        return ask()
    except ReadCutOff as error:
        if error.contact is Contact.NODE_GONE_IN_ROUTINE:  # the session has tried a second leader already
            raise
    return ask()


def during_copy(error: NoAnswer, size: int | None) -> Error:
    """The error of a node that had just answered, and was then asked for a copy of `size` bytes (None if unknown).

    A node makes the copy in memory, and does nothing else meanwhile. So silence during a large one counts as a crash.
    """
    if not isinstance(error, ConnectionDropped) and (size is None or size >= LARGE_COPY_BYTES):
        return error.amended(contact=Contact.NODE_GONE)
    return error


def suspected(request: str, error: Error, *, is_routine: bool = False) -> ReadCutOff:
    """The error to report if `may_ask_another` forbids going on with a `request` that changes nothing."""
    harm = "may have stalled the node" if isinstance(error, NoAnswer) else "may have crashed the node"
    if is_routine:
        harm = f"is normally harmless, but {harm}"
    node = error.node or "the node"
    verdict = ReadCutOff(
        error.message,
        node=error.node,
        advice=f"Nothing was changed. Check with `{shell_command('dqshell', 'nodes')}` whether {node} runs. "
        "If the node is down, read its log before you try again.",
    ).amended(detail=f"this happened during {request}")
    detail = f"the request {harm}, so dqshell did not repeat it on another node"
    return verdict.amended(detail=detail, contact=Contact.NODE_GONE_IN_ROUTINE if is_routine else Contact.NODE_GONE)


@contextmanager
def suspecting(request: str, *, is_routine: bool = False) -> Iterator[None]:
    """Raise the error of `suspected` if the node goes away during this block."""
    try:
        yield
    except ConnectionLost as error:
        if may_ask_another(error):
            raise
        raise suspected(request, error, is_routine=is_routine) from None
