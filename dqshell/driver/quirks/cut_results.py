"""Read a result to its end before its connection closes, on servers that need that (releases.needs_cleanup).

No request stops a query. Suppose that the user presses Ctrl-C during `SELECT * FROM big`. If the connection closes
while a result of more than one frame (one message of the protocol) is being sent, the query stays open until the node
is restarted, and so does its transaction. So the rest is discarded first. If that fails, the user is told which node to
restart.

A result is read to its end, however long that takes. There is a limit only for a recursive query, which may never end,
and for the silence of a node that does not answer other requests either. The wait also ends if the network loses the
packets of the connection (silence.py).

    if                             the limit is
    rows have begun to arrive      `limits.discard` seconds
    none has arrived yet           `limits.patience` seconds; less if the result is certainly too small to be cut
    the user works at the prompt   none, and a thread reads. When the prompt is left, the limits above begin

From 1.18.3 on, a node that loses the leadership ends a query when it next sends rows, and answers nothing until then.
So a transfer of the leadership is advised as a way to end the query, but only while rows flow. A query that sends no
rows ends only by itself, or by a restart. A node is "deposed" once another node has taken the leadership.
"""

import os
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import takewhile
from threading import Event, RLock

from ...errors import Error, Interrupted
from ...errors.classes import Cancelled, ConnectionLost, NoAnswer
from ...sqltext.result_size import ends_at_once, has_small_result, is_recursive, names_any
from ...system import clock
from ...system.interrupts import note
from ...system.module_log import ModuleLog
from ...system.threads import start_thread
from ...wire.messages import ServerInfo
from ...wording import readable_size
from ..node import open_reads
from ..node.connection import Connection
from ..node.limits import SILENCE, Limits
from ..node.listener import Listener
from .restart_marker import KEEP_THE_LEADER, RestartMark, how_to_restart, how_to_transfer, is_only_voter, set_mark

_log = ModuleLog(__name__)

_NOTICE_AFTER_SECONDS = 0.5
_MARKING_STEP_SECONDS = 1.0
_SMALL_RESULT_WAIT_SECONDS = 2.0  # seconds to wait for a query whose result is small: only its end matters
_STALLED_AFTER_SECONDS = 2.0  # seconds without rows after which they no longer count as flowing
_RESTART_ADVICE_AFTER_SECONDS = 10.0  # most queries end by themselves before that
_SIGNALS = (KeyboardInterrupt, SystemExit)  # what handlers of signals raise


def safe_to_send_ahead(queries: Sequence[str], in_transaction: bool) -> Sequence[str]:
    """The leading queries of this list that may be sent in advance, because their results can be discarded.

    They run even if the statement before them fails. So none is sent inside a transaction, whose lock would be held
    until they end. Nor is a recursive query, because it may never end.
    """
    if in_transaction:
        return ()
    return list(takewhile(lambda sql: not is_recursive(sql), queries))


def may_never_end(connection: Connection) -> bool:
    """Whether one of the unread queries is recursive, itself or through a view. Any other query has an end."""
    return any(is_recursive(sql) or names_any(sql, connection.recursive_views) for sql in connection.unread_queries)


@dataclass(eq=False)
class Cleanup:
    """Discards the unread results of one connection when it closes. Exchange calls it through its `Cleaner` protocol.

    is_deposed            a function that tells whether another node has taken the leadership
    has_lock              a function that tells whether the connection may hold the write lock
    goes_on_when_deposed  true for the releases that do not stop their queries when another node takes over
    dies_of_readers       true for the releases that crash if a query stays open while others write
    members               the cluster's members, which decide whether a transfer can be advised
    overdue               the number of a request whose result sessions/background.py has already discarded for as long
                          as is allowed, so that the time limit does not apply a second time; -1 if there is none

    Both functions default to `bool`, which returns False.
    """

    limits: Limits = field(default_factory=Limits)
    listener: Listener = field(default_factory=Listener)
    is_deposed: Callable[[], object] = bool
    has_lock: Callable[[], bool] = bool
    goes_on_when_deposed: bool = False
    dies_of_readers: bool = True
    members: Sequence[ServerInfo] = ()
    overdue: int = -1

    def patience(self, silent: float) -> float:
        """The seconds to wait for more data after so many `silent` ones. Raises NoAnswer to give the node up."""
        if silent > SILENCE or (silent > self.limits.step and self.is_deposed()):
            raise NoAnswer(f"no answer for {silent:.0f} s")
        return _MARKING_STEP_SECONDS

    def close(self, connection: Connection, failure: Error | None) -> None:
        rest = _Rest(self, connection, failure)
        with rest.reading:
            rest.finish()


class _Rest:
    """The unread results of a closed connection, whose socket is still open. `failure`: why they cannot be read.

    The connection `is_streaming` once the first rows of a result have arrived, and more are to come. It `is_awaiting`
    if somebody has asked for the next answer, and `has_sent_ahead` if it has sent further queries in advance.

    `_is_check` means that the query is not the user's, but one that the driver has sent to check the user's statement.
    """

    def __init__(self, cleanup: Cleanup, connection: Connection, failure: Error | None) -> None:
        self._cleanup = cleanup
        self._listener = cleanup.listener
        self._connection = connection
        self._failure = failure
        self._has_lock = cleanup.has_lock()  # now, because the session goes on to other transactions
        self._is_check = connection.is_checking or cleanup.listener.is_checking
        self._is_timed = may_never_end(connection) or self._is_small  # whether the limit counts more than silence
        self._begun = self._seen_alive = clock.monotonic()
        self._is_explained = False  # whether `_show_progress` has given its notice, which it does only once
        self._is_recalled = Event()  # tells the thread to stop
        self.reading = RLock()  # held by the thread that discards
        open_reads.discarded.add(self)

    def finish(self) -> None:
        """Discard the results, or leave that to a thread, and close the socket.

        A first signal, such as Ctrl-C, is postponed until the results are discarded. A second signal stops the
        discarding, or leaves it to a thread if the user is at the prompt.

        If the connection closes because of an interrupt (`was_interrupted`), that interrupt counts as the first signal,
        and is already being raised. Then the second signal is raised only if it is a SystemExit.
        """
        was_interrupted = isinstance(sys.exc_info()[1], (KeyboardInterrupt, Interrupted))
        postponed: BaseException | None = None
        has_thread = False
        try:
            try:
                has_thread = self._clean_up()
            except _SIGNALS as interrupt:
                if was_interrupted:
                    raise
                postponed = interrupt
                has_thread = self._clean_up()
        except _SIGNALS as interrupt:
            has_thread = self._start_thread()
            if not has_thread:
                self._give_up("when interrupted a second time")
            if not was_interrupted or isinstance(interrupt, SystemExit):
                raise
        finally:
            if not has_thread:
                self._close()
        if isinstance(postponed, Cancelled):
            note()  # the next check for an interrupt raises it
        elif postponed is not None:
            raise postponed

    def _clean_up(self) -> bool:
        """Discard the results, within the time limit. Returns whether a thread has taken that work over."""
        connection = self._connection
        if ends_at_once(connection.query_sql) and not connection.has_sent_ahead:  # like SELECT 1
            return False
        _log.debug("reading a result of %s to its end, because this server must not be cut off", connection.address)
        while not self._discard_some():
            if self._start_thread():
                return True
            limit = self._limit()
            if self._is_timed and (self._spent >= limit or self._cleanup.overdue == connection.requests):
                self._give_up(f"after {limit:g} s (see --wait)")
                break
            if not self._is_timed and self._is_silent_for_good(limit):
                self._give_up(f"after {self._silence:.0f} s of silence (see --wait)")
                break
            self._show_progress(limit)
        return False

    @property
    def _spent(self) -> float:
        return clock.monotonic() - self._begun

    @property
    def _silence(self) -> float:
        return min(self._spent, clock.monotonic() - self._connection.last_used)

    @property
    def _is_small(self) -> bool:
        """Whether only one result is unread, and its SQL shows that it is too small to be cut off."""
        return has_small_result(self._connection.query_sql) and not self._connection.has_sent_ahead

    @property
    def _is_flowing(self) -> bool:
        """Whether rows have begun to arrive (`is_streaming`), and the last ones came only a moment ago."""
        return self._connection.is_streaming and clock.monotonic() - self._connection.last_used < _STALLED_AFTER_SECONDS

    @property
    def harmless_end(self) -> str:
        """The advice to end the query by a transfer, which avoids a restart; "" if a transfer would not work.

        A transfer works if rows flow, the release stops its queries when deposed, and another voter is known.
        """
        cleanup = self._cleanup
        if not self._is_flowing or cleanup.goes_on_when_deposed or is_only_voter(cleanup.members):
            return ""
        return how_to_transfer(self._connection.address) if cleanup.members else ""

    def _limit(self) -> float:
        """The seconds after which the discarding is given up. See the table at the top of this module."""
        limits = self._cleanup.limits
        if not self._connection.is_awaiting:  # only queries sent in advance are left, and nobody has cancelled them
            return max(limits.discard, SILENCE)
        may_compute_in_silence = self._cleanup.goes_on_when_deposed and not self._is_timed  # it then answers nobody
        if self._connection.is_streaming or may_compute_in_silence:
            return limits.discard
        return min(limits.patience, _SMALL_RESULT_WAIT_SECONDS) if self._is_small else limits.patience

    def _is_silent_for_good(self, limit: float) -> bool:
        """Whether to give up a silent node. One that answers on a new connection is probably computing our rows."""
        if min(self._silence, clock.monotonic() - self._seen_alive) < limit:
            return False
        try:
            with Connection.connect(self._connection.address, self._cleanup.limits.step, self._connection.dial) as new:
                new.leader()
        except Error:
            return True
        self._seen_alive = clock.monotonic()
        return self._silence >= SILENCE or self._connection.may_be_incomplete  # half a request has no answer

    def _discard_some(self) -> bool:
        """Discard for a moment. Returns whether nothing more will arrive.

        If the node is silent and deposed, the wait ends as if the connection had failed. The exception is a node for
        which a transfer is being advised (`harmless_end`). That node ends the query when it next sends rows, so the
        wait goes on.
        """
        is_silent = self._silence >= _NOTICE_AFTER_SECONDS
        if self._failure is None and is_silent and not self.harmless_end and self._cleanup.is_deposed():
            self._failure = NoAnswer("another node has taken over")
        if self._failure is None:
            try:
                return self._connection.discard(_NOTICE_AFTER_SECONDS)
            except ConnectionLost as failure:
                self._failure = failure
        self._after_failure(self._failure)
        return True

    def _close(self) -> None:
        self._connection.close_socket()
        open_reads.discarded.discard(self)
        _tell(self._listener.discarding, "")

    # In the background.

    def _start_thread(self) -> bool:
        """Leave the work to a thread, if the user goes on at the prompt (`works_on`). Returns whether one has it."""
        if not self._listener.works_on or self._is_recalled.is_set():
            return False
        _in_background.add(self)
        try:
            start_thread(self._work, ())
        except Error:  # no thread is left
            _in_background.remove(self)
            return False
        return True

    def _work(self) -> None:
        """Discard the results in the thread, without a time limit, until they end or `recall` is called.

        `way_out` is the advice to transfer the leadership, which is withdrawn if the rows stop flowing. Without that
        advice, the user is told after a while to restart the node.
        """
        node = self._connection.address
        with self.reading:
            way_out = harmless_end()  # the module's function: a transfer must suit all queries in the background
            _tell(self._listener.danger, self._about_the_background(way_out))
            has_advised_restart = False
            while not self._is_recalled.is_set():
                if self._discard_some():
                    self._close()
                    _in_background.remove(self)
                    if self._failure is None:
                        _tell(self._listener.notice, f"the query on {node} has ended")
                    return
                if way_out and not self.harmless_end:
                    way_out = ""
                    _tell(self._listener.danger, f"the query sends no rows now, so a transfer would block {node}")
                if not (way_out or has_advised_restart) and self._spent >= _RESTART_ADVICE_AFTER_SECONDS:
                    has_advised_restart = True
                    advice = "If you cannot wait, restart that node with `kill -9`"
                    _tell(self._listener.danger, f"the query on {node} is still running. {advice}")
                size = readable_size(self._connection.discarded)
                _tell(self._listener.discarding, f"discarding a result of {node}: {size}, {self._spent:.0f} s")

    def _about_the_background(self, way_out: str) -> str:
        if self._cleanup.goes_on_when_deposed and not self._is_flowing:  # such a node does only one thing at a time
            danger = "the node answers nothing"
        elif self._has_lock:
            danger = "the database stays locked"
        else:
            danger = self._harm_meanwhile
        node = self._connection.address
        if self._is_check:
            what = f"your statement was not sent, but {node} still runs dqshell's own query that was to check it"
        else:
            what = f"dqlite cannot cancel a query, so {node} runs it in the background"
        return f"{what}. Meanwhile, {danger}. Wait for the notice that the query has ended" + (
            f", or {way_out}" if way_out else self._against_a_transfer
        )

    @property
    def _against_a_transfer(self) -> str:
        """A sentence to append, if a transfer would silence the node until the query ends."""
        if self._is_flowing or self._cleanup.goes_on_when_deposed or is_only_voter(self._cleanup.members):
            return ""
        return f". {KEEP_THE_LEADER}"

    def recall(self) -> None:
        """Take the work back from our thread, and `finish` it. If a thread of the program has it, wait for that."""
        self._is_recalled.set()
        with self.reading:
            if self not in _in_background:
                return
            _in_background.remove(self)
        self._begun = clock.monotonic()
        self.finish()

    # Messages.

    @property
    def _harm_meanwhile(self) -> str:
        """What a running query does to its node, which makes no checkpoint until that query ends."""
        if self._cleanup.dies_of_readers:
            return "the node may crash if other clients write more than 30 MB"
        return "the node's memory grows with each write of other clients"

    @property
    def _lasting_harm(self) -> str:
        later = "crash the node later" if self._cleanup.dies_of_readers else "fill the node's memory"
        return f"The query stays open, and may keep the database locked, or {later}"

    def _show_progress(self, limit: float) -> None:
        spent, connection = self._spent, self._connection
        seconds = f"{spent:.0f} of {limit:g} s" if self._is_timed else f"{spent:.0f} s"
        if not connection.is_streaming:
            line = f"waiting for the query: {seconds}; a second Ctrl-C may cost a node restart"
            _tell(self._listener.discarding, line)
            return
        if not self._is_explained and spent >= self._cleanup.limits.patience:
            self._is_explained = True
            way_out = self.harmless_end
            how_long = f", for at most {limit:g} s" if self._is_timed else ""
            _tell(
                self._listener.urgent_notice,
                f"dqlite cannot cancel a query, so the rest of its result is being discarded{how_long}. "
                "A second Ctrl-C or SIGTERM stops that, but then the leader needs a restart"
                + (f". To end the query without harm, {way_out} in another terminal" if way_out else ""),
            )
        progress = f"{readable_size(connection.discarded)}, {seconds}"
        _tell(self._listener.discarding, f"discarding rows: {progress}; a second Ctrl-C costs a node restart")

    def _after_failure(self, failure: Error) -> None:
        """Warn if the query may stay open on the node, now that its result cannot be read.

        A connection that `is_relayed` goes through a tunnel, so it may end although the node lives.
        """
        connection = self._connection
        if failure.may_have_crashed and not connection.is_relayed:
            return  # the node has ended, and its queries with it
        # The warning is needed if rows had begun to arrive, or if the connection may hold the write lock. Otherwise,
        # the node learns that it was deposed before it sends any rows, and ends the query. But some releases go on
        # with the query. They need the warning, too, unless every unread result is too small to be cut off.
        goes_on = self._cleanup.goes_on_when_deposed and not all(map(has_small_result, connection.unread_queries))
        if connection.is_streaming or self._has_lock or goes_on:
            _tell(
                self._listener.warning,
                f"the connection to {connection.address} failed before the end of a result. {self._lasting_harm}. If "
                f"that node is still running, {self._cure}",
            )

    def _give_up(self, when: str) -> None:
        """Warn that the query may stay open. If its rows had begun to arrive, also mark the node for a restart."""
        connection = self._connection
        node = connection.address
        if connection.is_streaming:
            with (
                suppress(Error, KeyboardInterrupt),
                Connection.connect(node, _MARKING_STEP_SECONDS, connection.dial) as another,
            ):
                set_mark(another, RestartMark.CUT_RESULT)
            problem = (
                f"a result was cut off, because dqshell stopped reading it {when}. {self._lasting_harm}. Waiting no "
                "longer helps. To end the query"
            )
        elif self._is_small:
            problem = (
                f"dqlite cannot cancel a query, so {node} may still be running this one. Until the query ends, "
                f"{self._harm_meanwhile}. If you do not expect the query to end"
            )
        else:
            problem = (
                f"dqlite cannot cancel a query, and dqshell stopped waiting for this one {when}. "
                f"{self._lasting_harm}. Unless you know that the query will end with a small result (up to 4 KB)"
            )
        _tell(self._listener.warning, f"{problem}, {self._cure}{self._against_a_transfer}")

    @property
    def _cure(self) -> str:
        """The advice for a query that stays open: restart the node, after a transfer if that is safe.

        A node counts as still computing if no rows flow. After a failure of the connection, we cannot see the flow, so
        the node counts as computing if it had not sent any rows.
        """
        node = self._connection.address
        # A transfer blocks a node that is still computing. On 1.18.2, it crashes one that has a write transaction.
        is_computing = not (self._connection.is_streaming if self._failure else self._is_flowing)
        if is_computing or (self._has_lock and self._cleanup.goes_on_when_deposed):
            restart = f"restart {node}"
        else:
            restart = how_to_restart(node, self._cleanup.members)
        if self._is_small and self._failure is None:  # we have waited only briefly, so the query will probably end
            return restart
        return f"{restart}. If the node does not shut down, use `kill -9`; no committed data is lost"


_in_background: set[_Rest] = set()  # the results that a thread is discarding
os.register_at_fork(after_in_child=open_reads.discarded.clear)  # they are the parent's


def harmless_end() -> str:
    """The advice for one transfer that ends all queries in the background; "" if there is no such query or transfer."""
    ways = {rest.harmless_end for rest in list(_in_background)}
    return ways.pop() if len(ways) == 1 else ""


def _tell(show: Callable[[str], None], message: str) -> None:
    with suppress(OSError):  # often, the output has been closed
        show(message)
