"""Wait for the reply to a statement, and hold its result.

A statement may rightly take minutes, but a leader that is frozen or cut off is silent, too. So a session gives its
connection a `ReplyTimeout` in place of a fixed limit. With the default limits:

    after 5 s of silence    the other nodes are asked again and again who leads; if another one does, NoAnswer is raised
    after 15 s              the user is told that the node is stuck
    after 600 s             TimedOut is raised

`Result` is what `Session.run` returns.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from ...errors.classes import NoAnswer, TimedOut
from ...errors.facts import Contact, Effect
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.rows import Page
from ...wire.values import Value
from ..node.connection import Connection
from ..quirks.releases import CRASHES_ON_LATE_READERS
from .link import Link
from .network import Listener

_log = ModuleLog(__name__)

DATA_VERSION = "PRAGMA data_version"

_PAUSE_SECONDS = 0.05  # at the start of a silence, the listener is told of a pause at this interval
_MAX_REPORTED_PAUSES = 22  # together a little longer than the second for which a table holds its first rows back
_STUCK_AFTER_SECONDS = 10.0  # a silent node counts as stuck after this, or after 3 * `limits.step` if that is longer
_CHECK_INTERVAL_SECONDS = 1.0  # seconds between two checks of the other nodes
# If we pause for longer than this between two pieces of an answer, the leadership may have moved in the meantime.
_MAX_ANSWER_GAP_SECONDS = 0.1
_NO_PAGES: Iterator[Page] = iter(())


class ReplyTimeout:
    """Limits the wait for the replies to one statement on the connection of `link`.

    The wait ends when another node leads, or when a time limit is reached. That is `limit` seconds from now, or else
    the link's limit for a whole statement. Without either, `limits.silence` limits the time without any data.
    `limits.step` is the silence after which the other nodes are asked. Messages go to `listener`, or else to that of
    the link.

    On some releases, a node that loses the leadership while a part of a result is on its way crashes when we read it.
    So after a pause in our reading, we first check that the node still leads.

    The connection itself notices if the network has lost the request or the answer (see silence.py).
    """

    def __init__(
        self, link: Link, limit: float | None = None, moment: float = 0.0, listener: Listener | None = None
    ) -> None:
        self.moment = moment  # seconds for which the connection still waits for the answer after Ctrl-C
        self.has_rows = False  # whether the answer is expected to have rows; the caller sets this
        self._link = link
        self._listener = listener or link.listener
        self._limit = link.limits.statement if limit is None else limit
        self.begun = self._last_call = clock.monotonic()
        self._has_told_stuck = False
        self._time_asking_others = 0.0  # seconds of this silence that were spent asking other nodes

    def __call__(self, silent: float) -> float:
        """How many seconds to wait now, after `silent` seconds without data. Raises NoAnswer, TimedOut."""
        limits = self._link.limits
        if self.has_rows:
            self._check_after_gap(silent)
        if not silent:
            self._time_asking_others = 0.0
            if self._limit is None:  # a shortcut for the usual case
                return min(limits.step, limits.silence or _PAUSE_SECONDS, _PAUSE_SECONDS)
        # The time in which we ask the other nodes is silence, too, but the connection does not count it.
        silent += self._time_asking_others
        wait = self._next_wait(silent)

        if self._limit is not None:
            limit, left = self._limit, self.begun + self._limit - clock.monotonic()
        elif limits.silence is not None:
            limit, left = limits.silence, limits.silence - silent
        else:
            return wait
        if left <= 0:
            raise TimedOut(f"no answer within {limit:g} s", node=self._link.address).amended(Effect.MAY_STILL_RUN)
        return max(min(wait, left), 0.001)

    def _check_after_gap(self, silent: float) -> None:
        """Raise NoAnswer if reading the rest of a result would crash the node (CRASHES_ON_LATE_READERS).

        That happens if the node has lost the leadership while we were not reading. So the check is made only when we
        come back to a result after a pause of our own, and not while the node is `silent`.
        """
        link = self._link
        now = clock.monotonic()
        gap, self._last_call = now - self._last_call, now
        reads_on_after_gap = gap > _MAX_ANSWER_GAP_SECONDS and not silent
        if reads_on_after_gap and link.kind.may(CRASHES_ON_LATE_READERS):
            if link.has_moved():
                _log.info("%s has lost the leadership; reading the rest of the result would crash it", link.address)
                raise NoAnswer(
                    "the node has lost the leadership, and would crash if the rest were read", node=link.address
                )
            self._last_call = clock.monotonic()

    def _next_wait(self, silent: float) -> float:
        """The seconds until something is to be done about this silence. Raises NoAnswer."""
        step = self._link.limits.step
        if silent:
            self._listener.pausing()  # so that the rows so far are shown
        if silent >= step:
            self._check_for_new_leader(silent)
            return min(step, _CHECK_INTERVAL_SECONDS)
        if silent < _MAX_REPORTED_PAUSES * _PAUSE_SECONDS:
            return min(step - silent, _PAUSE_SECONDS)
        return step - silent

    def _check_for_new_leader(self, silent: float) -> None:
        """Raise NoAnswer if another node leads by now. Otherwise, tell the user that the wait goes on."""
        link = self._link
        node = link.address
        begun = clock.monotonic()
        if other := link.other_leader():
            _log.info("%s has been silent for %.1f s, and %s leads now: giving up the wait", node, silent, other)
            message = f"{other} took over as the leader while the old leader gave no answer for {silent:.1f} s"
            raise NoAnswer(message, node=node).amended(contact=Contact.CLOSED)
        _log.debug("%s has been silent for %.1f s, and no other node leads: waiting on", node, silent)
        self._listener.waiting(f"waiting for the answer of {node} ({silent:.0f} s)")
        # By then, the connection has noticed if the network is the cause.
        if silent >= max(_STUCK_AFTER_SECONDS, 3 * link.limits.step) and not self._has_told_stuck:
            self._has_told_stuck = True
            self._listener.stuck(f"{node} has not answered for {silent:.0f} s, and no other node leads")
        # Asking takes longer than this only if our process was suspended, and that time must not count as silence.
        self._time_asking_others += min(clock.monotonic() - begun, _CHECK_INTERVAL_SECONDS)


class DataVersion(NamedTuple):
    """The answer to DATA_VERSION. It changes when another connection commits, and holds only for its `connection`."""

    connection: Connection | None
    rows: Page


@dataclass(eq=False, repr=False, slots=True)
class Result:
    """The result of a statement that was applied.

    `columns` is None if the statement has no rows. `rows_affected` and `last_insert_id` are None unless it changes
    rows. `pages` yields the rows in lists, and can be iterated once. The result is complete if that ends without an
    exception.
    """

    node: str | None
    columns: list[str] | None = None
    pages: Iterator[Page] = _NO_PAGES
    rows_affected: int | None = None
    last_insert_id: int | None = None
    data_version: DataVersion | None = None  # from just before the query, if Session.run was asked for it
    _seconds: float = 0.0  # that the node has taken for the first rows of a query
    _close: Callable[[], None] | None = None

    @classmethod
    def of_value(cls, node: str | None, column: str, value: Value) -> Result:
        """A result of one value, for a PRAGMA that we answer ourselves."""
        return cls(node, [column], iter([[(value,)]]))

    def fetchall(self) -> Page:
        """All rows as one list. Raises Error if the result is incomplete."""
        return [row for page in self.pages for row in page]

    def close(self) -> None:
        """Discard the unread rows. The server stops sending, and the connection is replaced."""
        if self._close is not None:
            self._close()
