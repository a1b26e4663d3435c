"""Work in the background of the prompt: watch the cluster, keep the session connected, and read the schema.

Every three seconds, a thread probes all nodes, for the toolbar. If the leader has changed while the user was thinking,
it reconnects the session, and says above the input line if an open transaction was lost. It also *confirms reads*: a
leader that is cut off may answer with old data, so after a query the voters are asked whether it still leads.

Only one thread at a time may use the session, which `SessionKeeper` ensures. The *foreground* is the main thread, which
runs the user's input.

This starts before the prompt, so that nodes answer while prompt_toolkit is imported, which takes longer.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Lock

from ..cluster.status import cluster_probe
from ..cluster.status.cluster_view import View
from ..cluster.status.target import Target
from ..commands.sql.interpreter import Interpreter
from ..driver import Network, Session
from ..errors import DatabaseError, Error, NoLeader, TransactionLost
from ..output.error_text import explain
from ..sql.executor import outdated
from ..system import clock
from ..system.deadline import Deadline
from ..system.interrupts import raise_if_interrupted
from ..system.progress import ignore
from ..system.threads import Inbox, start_thread
from .prompt_console import PromptConsole
from .schema_names import SchemaNames, fetch

POLL_SECONDS = 3.0
_STEP_TIMEOUT_SECONDS = 1.0  # seconds for each step with a node; slower nodes are shown as silent
_RECENT_USE_SECONDS = 1.5  # a user who was active so recently will soon notice a problem anyway
_KEEPS_TRYING = "dqshell keeps trying to connect. For a diagnosis, run .health"


class Background:
    """The background threads. What they find out is in `console` and `catalog`."""

    def __init__(self, interpreter: Interpreter) -> None:
        assert isinstance(interpreter.console, PromptConsole)
        self.console = interpreter.console
        self.keeper = SessionKeeper(lambda: interpreter.session, self.console.announce)
        self.catalog = SchemaNames()
        self.console.write_lock.tables = lambda: {name for name, _ in self.catalog.relations}
        self.interpreter = interpreter
        self._names_from: object = None  # the session and the node for which the catalog was read; None if outdated
        self._wake = Inbox(most=1)  # a message here ends the pause between two probes
        self._has_probed = Inbox(most=1)  # gets a message after each probe, for `wait`
        self._is_ended = False

    def start(self) -> None:
        start_thread(self._watch, ())

    def wait(self, seconds: float) -> None:
        """Wait at most `seconds` until the cluster was probed once, and the connection was checked.

        Raises Cancelled.
        """
        self._has_probed.take(seconds)

    def stop(self) -> None:
        """Stop using the session, without waiting."""
        self._is_ended = True
        self._wake.put(True)
        self.keeper.leave()

    def probe_now(self) -> None:
        """Probe the cluster immediately, because it has changed."""
        self.console.view = None
        self._wake.put(True)

    def _watch(self) -> None:
        """Probe the cluster again and again, until `stop`. Runs in its own thread."""
        while not self._is_ended:
            begun = clock.monotonic()
            session = self.interpreter.session
            # The probe gets a copy of the session's network with shorter time limits. The copy keeps the members that
            # are remembered from earlier runs, and what is known about the application.
            usual = session.network
            network = Network(usual.for_watching(_STEP_TIMEOUT_SECONDS), usual.dial, usual.transport)
            network.remembered = usual.remembered
            network.application = usual.application
            target = Target(session.addresses, network)
            target.cluster = session.cluster
            view = cluster_probe.probe(target, until=cluster_probe.all_heard)
            if not self._is_ended:
                self.console.view = view
                self.console.refresh()
                self.keeper.check_connection(view, begun)
                self.console.refresh()
            self._has_probed.put(True)
            self._wake.take(POLL_SECONDS)

    def confirm_reads(self) -> None:
        """Start a thread that checks whether the rows that were just read were stale."""
        if self.interpreter.session.reads.is_open:  # some reads are not confirmed yet
            start_thread(self.keeper.confirm_reads, ())

    def read_names(self, anew: bool = False) -> None:
        """Read the schema for completion, if the connection is new, or `anew` after a change."""
        session = self.interpreter.session
        source = session, session.node
        if anew:
            self._names_from = None  # if a transaction is open, this makes the first call after its end read the names
        is_up_to_date = source == self._names_from
        # The names are read on another connection, which would not see what an open transaction has changed.
        if session.node is None or session.transaction.is_open or is_up_to_date:
            return
        self._names_from = source
        start_thread(self._read_names, (source,))

    def _read_names(self, source: tuple[Session, str]) -> None:
        with suppress(Error):  # keep the old names
            catalog = fetch(source[0])
            if source is self._names_from:  # otherwise a newer catalog is being read
                self.catalog = catalog


class SessionKeeper:
    """Shares the session between the foreground and the background, because only one thread may use it.

    The background calls `check_connection`. The foreground uses the session inside `using`.
    """

    def __init__(self, session: Callable[[], Session], announce: Callable[[str], object]) -> None:
        self._session = session
        self._announce = announce
        self._lock = Lock()
        self._told: type[Error] | None = None  # the kind of problem that the user knows of since the last connection
        self._given_up_on: Session | None = None  # the session for which connecting failed permanently
        self._last_use = 0.0  # when the foreground was last done with the session
        self._leaderless = 0  # number of consecutive probes without a leader

    @contextmanager
    def using(self, waiting: Callable[[str], object] = ignore) -> Iterator[None]:
        """Reserve the session. `waiting` is called if that takes a moment. Raises Cancelled."""
        raise_if_interrupted()
        moment = Deadline(0.3)
        try:
            while not self._lock.acquire(timeout=0.05):  # an interrupt cannot end this wait, so it is short
                raise_if_interrupted()
                if moment.has_passed:
                    waiting("waiting for a connection to the leader")
        finally:
            waiting("")
        try:
            yield
        finally:
            self._given_up_on = None  # the user may have removed the cause
            self._last_use = clock.monotonic()
            self._lock.release()

    def leave(self) -> None:
        """Take the lock and never release it, so that the background stops using the session, which will be closed.

        If the background keeps the lock, it is waiting for a silent node. The session is then abandoned, because
        closing it would wait for that node, too.
        """
        if not self._lock.acquire(timeout=_STEP_TIMEOUT_SECONDS):
            self._session().keeper.is_abandoned = True

    def confirm_reads(self) -> None:
        """Show a notice if the rows that were read may be stale. The session stays usable while voters are asked."""
        check = None
        with self.using():
            session = self._session()
            reason = session.reads.take_lost()  # why earlier reads can never be confirmed, or ""
            try:
                if not reason:
                    check = session.start_read_check()  # None if there is nothing to check
            except DatabaseError as error:
                reason = error.message
        if check is not None:
            check.ask()
            with self.using(), session.keeper:  # `session.keeper` is the driver's lock against its own threads
                reason = check.doubt()
        if reason:
            self._announce(f"notice: {outdated(reason)}")

    def check_connection(self, view: View, begun: float) -> None:
        """Check the connection after a probe of the cluster that started at `begun`.

        `session.check` drops a dead connection, and with it an open transaction, whose loss is announced. Then the
        session is connected if the probe has found a leader. Otherwise, the outage is reported.

        Nothing is done if the session is in use, or was used after `begun`, because it may know more than the probe.
        Nor is anything done if it is connected (`session.node`), and was used a moment ago.
        """
        if not self._lock.acquire(blocking=False):
            return
        try:
            if self._last_use > begun:
                return
            session = self._session()
            if session.node is not None:
                self._told = None
                if clock.monotonic() - self._last_use < _RECENT_USE_SECONDS:
                    return
            elif session.found_no_leader:  # the user knows already, from the error of a statement
                self._told = self._told or NoLeader
            was_lost = session.transaction.is_lost
            session.check()
            if session.transaction.is_lost and not was_lost:
                self._announce(
                    f"notice: {session.take_cause()}; {session.transaction.loss}\n"
                    f"hint: {TransactionLost.default_advice}"
                )
            if view.leader is None:
                self._report_no_leader(session, view)
            else:
                self._leaderless = 0
                self._connect(session)
        except Error as error:
            self._announce_once(type(error), "\n".join(explain(error)))
        finally:
            self._lock.release()

    def _connect(self, session: Session) -> None:
        if session is self._given_up_on:
            return
        try:
            session.connect()
        except NoLeader:
            raise
        except Error:  # another attempt would fail in the same way, or even do harm
            self._given_up_on = session
            raise

    def _report_no_leader(self, session: Session, view: View) -> None:
        """Report a missing leader, but not the moment between two leaders."""
        self._leaderless += 1
        nobody_there = not any(node.is_online for node in view.nodes)
        if nobody_there or self._leaderless == 2:  # one probe may fall into an election
            # `no_members` says why no node has a list of members. `out_of_reach` returns an error if the voters name a
            # leader that does not answer us.
            problem = view.no_members if nobody_there else "no node leads the cluster now"
            if unreached := view.out_of_reach():
                problem = unreached.message
            self._announce_once(NoLeader, f"notice: {problem}\nhint: {_KEEPS_TRYING}")
            session.take_cause()  # marks the cause of the loss as reported, so that reconnecting does not repeat it

    def _announce_once(self, kind: type[Error], text: str) -> None:
        """One message for each kind of problem, however an outage develops. The toolbar shows the present state."""
        if kind is not self._told:
            self._told = kind
            self._announce(text)
