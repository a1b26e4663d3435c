"""Read a result to its end before its connection closes, on servers that need that (releases.HANGS_ON_CUT_RESULTS).

No request stops a query. If the connection closes while a result of more than one frame is being sent, the query stays
open until the node is restarted, and so does its transaction. So the rest is discarded first. If that fails, the user
is told which node to restart.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import takewhile
from time import monotonic

from ...errors import Cancelled, ConnectionLost, Error, Interrupted, NoAnswer
from ...sqltext.result_size import has_small_result, is_constant, may_be_recursive
from ...system.interrupts import note
from ...system.log import Logger
from ...system.shell_command import shell_command
from .connection import Connection
from .limits import SILENCE, Limits
from .listener import Listener
from .restart_marker import RestartMark, set_mark

_log = Logger(__name__)

_QUIET = 0.5  # seconds for which discarding needs no message
_STEP = 1.0  # seconds for each step of marking the node
_SMALL = 2.0  # seconds to wait for a query whose result is small: only its end matters
_SIGNALS = (KeyboardInterrupt, SystemExit)  # what handlers of signals raise
_HARM = "On dqlite 1.18.2 and later, such a query stays open: it may keep the database locked, or crash the node later"


def safe_to_send_ahead(queries: Sequence[str], in_transaction: bool) -> Sequence[str]:
    """The first of these queries, as far as their results can be cleaned up.

    They run even if the statement before them fails. So none may hold the lock of a transaction, or be without an end,
    as a recursive one can.
    """
    if in_transaction:
        return ()
    return list(takewhile(lambda sql: not may_be_recursive(sql), queries))


class Cleanup:
    """Deals with the unread results of a connection that is about to close; see exchange.Cleaner.

    `limits.wait` limits the discarding. `is_deposed` tells whether another node leads, and `has_lock` whether the
    connection may hold the write lock. `goes_on_when_deposed`: the node does not stop queries when another takes over.
    """

    def __init__(
        self,
        limits: Limits | None = None,
        listener: Listener | None = None,
        is_deposed: Callable[[], object] = bool,
        has_lock: Callable[[], bool] = bool,
        goes_on_when_deposed: bool = False,
    ) -> None:
        self._limits = limits or Limits()
        self._listener = listener or Listener()
        self._is_deposed = is_deposed
        self._has_lock = has_lock
        self._goes_on_when_deposed = goes_on_when_deposed

    def patience(self, silent: float) -> float:
        if silent > SILENCE or (silent > self._limits.step and self._is_deposed()):
            raise NoAnswer(f"no answer for {silent:.0f} s")
        return _STEP

    def before_close(self, connection: Connection, failure: Error | None) -> None:
        """The program's first signal waits until this is done. The second one gives the rest of the result up."""
        begun = monotonic()
        was_interrupted = isinstance(sys.exc_info()[1], (KeyboardInterrupt, Interrupted))
        postponed: BaseException | None = None
        try:
            try:
                self._clean_up(connection, failure, begun)
            except _SIGNALS as interrupt:
                if was_interrupted:
                    raise
                postponed = interrupt
                self._clean_up(connection, failure, begun)
        except _SIGNALS as interrupt:
            self._give_up(connection, "reading the rest was interrupted")
            if not was_interrupted or isinstance(interrupt, SystemExit):
                raise
        finally:
            self._show("")
        if isinstance(postponed, Cancelled):
            note()
        elif postponed is not None:
            raise postponed

    def _clean_up(self, connection: Connection, failure: Error | None, begun: float) -> None:
        if is_constant(connection.query_sql) and not connection.has_sent_ahead:
            return
        if failure is None:
            self._discard(connection, begun)
        else:
            self._after_failure(connection, failure)

    def _after_failure(self, connection: Connection, failure: Error) -> None:
        if failure.may_have_crashed and not connection.is_relayed:
            return  # the node has ended, and its queries with it
        # A silent node that has sent no rows yet learns that it was deposed before it sends any.
        goes_on = self._goes_on_when_deposed and connection.query_sql and not has_small_result(connection.query_sql)
        if connection.is_streaming or self._has_lock() or goes_on:
            self._warn(
                f"the connection to {connection.address} failed before the end of a result. If that node is still "
                f"running, restart it; if it leads, run `{shell_command('dqshell', 'transfer')}` first. {_HARM}"
            )

    def _discard(self, connection: Connection, begun: float) -> None:
        limit = self._limit(connection)
        _log.debug("reading a result of %s to its end, because this server must not be cut off", connection.address)
        try:
            while monotonic() - begun < limit:
                if self._discard_some(connection, monotonic() - begun, limit):
                    return
        except (ConnectionLost, NoAnswer) as failure:
            self._after_failure(connection, failure)
        else:
            self._give_up(connection, f"it did not end within {limit:g} s (see --wait)")

    def _limit(self, connection: Connection) -> float:
        if not connection.is_awaiting:  # nobody has given up these queries, so they may take as long as any other
            return max(self._limits.wait, SILENCE)
        if has_small_result(connection.query_sql) and not connection.has_sent_ahead:
            return min(self._limits.wait, _SMALL)
        return self._limits.wait

    def _discard_some(self, connection: Connection, spent: float, limit: float) -> bool:
        """Discard for a moment. Returns whether that was all. Raises ConnectionLost, NoAnswer."""
        if spent >= _QUIET and monotonic() - connection.last_used >= _QUIET and self._is_deposed():
            raise NoAnswer("another node has taken over")
        if spent >= _QUIET:
            self._show(f"discarding the rest of the result: at most {limit:g} s")
        return connection.discard(min(_QUIET, limit - spent))

    def _give_up(self, connection: Connection, why: str) -> None:
        node = connection.address
        restart = f"`{shell_command('dqshell', 'transfer')}`, and then restart {node}"
        if connection.is_streaming:
            with suppress(Error, KeyboardInterrupt), Connection.connect(node, _STEP, connection.dial) as another:
                set_mark(another, RestartMark.CUT_RESULT)
            self._warn(f"a result was cut off, because {why}. Run {restart}. {_HARM}")
        elif has_small_result(connection.query_sql) and not connection.has_sent_ahead:
            self._warn(
                f"{node} goes on with the query, and may crash if others write more than 30 MB before it ends. If "
                f"the query never ends, run {restart}"
            )
        else:
            self._warn(
                f"a query was left before its first row, because {why}. If it never ends, or its result has more "
                f"than 4 KB, run {restart}. {_HARM}"
            )

    def _show(self, message: str) -> None:
        with suppress(OSError):  # the terminal may be gone
            self._listener.waiting(message)

    def _warn(self, message: str) -> None:
        with suppress(OSError):  # often, the output has been closed
            self._listener.warning(message)
