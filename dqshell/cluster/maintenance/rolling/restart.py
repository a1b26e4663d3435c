"""Restart one node, or ask the user to, and wait for the restart. Each step is recorded in the state file.

This is the middle of a node's turn in a rolling restart (see rolling_restart.py). The node is drained, so it has a
drain marker: a special weight, which it forgets when it restarts. The exit code of a command such as `ssh ... reboot`
says little, so the loss of that marker is what proves the restart (see RestartWatch):

    begin        checks that the marker is there, and saves the phase RESTARTING
    run_command  starts the user's command, if there is one
    wait         polls until the node answers without the marker, saves the phase RETURNING, and sets the marker again

The marker is set again so that nobody relies on the node before it is undrained. The saved phase keeps a run that was
interrupted from restarting the node twice.
"""

from collections.abc import Mapping
from enum import StrEnum
from subprocess import Popen
from time import time

from ....driver import Connection, Listener, Network
from ....driver.quirks.restart_marker import exact_weight, set_weight
from ....errors import DatabaseError, Error, Refused, TimedOut
from ....system import clock
from ....system.deadline import Deadline
from ....system.module_log import ModuleLog
from ...planning.drain_records import DrainRecord
from ...status.drain_marker import DrainMarker, read_marker
from .command import may_have_worked, process_identity, running_pid, start_command
from .restart_record import RunState, Turn, TurnPhase

_log = ModuleLog(__name__)

_POLL_SECONDS = 0.1  # seconds between two polls of the node
_FAILURE_GRACE_SECONDS = 10.0  # seconds for which a node may still go down after its command has plainly failed


class Restart:
    """The restart in one `turn`. Close it afterwards.

    `record` is what the drain has saved about the node, such as the weight to restore. `sighting` is what the last poll
    has shown: the node is UNCHANGED if it still answers with its marker, and RESTARTED if it answers without it.

    dqshell never kills the command, not even at the time limit: it may be halfway through an upgrade, or between
    stopping the node and starting it.
    """

    def __init__(
        self, state: RunState, turn: Turn, record: DrainRecord | None, network: Network, listener: Listener
    ) -> None:
        self._record = record
        self._network = network
        self._state = state
        self._turn = turn
        self._listener = listener
        self._watch = RestartWatch(turn.address, DrainMarker(turn.marker), network, listener)
        self._process: Popen[bytes] | None = None
        # Once the command has failed, the time for which the node may still go down. None until then.
        self._grace: Deadline | None = None
        # When to warn that the node still runs (see `_remind`); None if no warning is due. If an earlier run has asked
        # for the restart, the warning is due at once.
        self._reminder = Deadline(0) if turn.phase is TurnPhase.RESTARTING else None
        self.sighting = Sighting.RESTARTED if turn.phase is TurnPhase.RETURNING else Sighting.UNCHANGED

    def close(self) -> None:
        self._watch.close()

    def begin(self, command: str) -> None:
        """Save that the restart may be asked for from now on. `command` is the user's restart command, or "".

        Raises Refused unless the node answers with its drain marker, because only the marker's loss shows a restart.
        """
        turn = self._turn
        if self._watch.poll() is not Sighting.UNCHANGED:
            raise Refused(
                f"{turn.address} does not answer as a drained node, so dqshell could not tell when it has restarted",
                advice="Check that the node runs, and that no program sets its weight.",
            )
        turn.phase = TurnPhase.RESTARTING
        turn.command = command
        turn.started = time()
        turn.command_exit = None
        turn.has_failed = False
        self._state.save()

    def run_command(self, name: str, variables: Mapping[str, str], has_terminal: bool) -> None:
        """Start the command. Raises Error."""
        turn = self._turn
        try:
            self._process = start_command(turn.command, turn.address, name, variables, has_terminal)
        except Error:
            turn.has_failed = True
            raise
        turn.process = process_identity(self._process.pid)
        self._state.save()

    def wait(self, seconds: float) -> None:
        """Wait until the node has restarted, and the command has ended: it may have more to do to the machine.

        Raises TimedOut; Error if the command has failed; Refused if somebody else has drained the node.
        """
        deadline = Deadline(seconds)
        while True:
            pid = self._running_command()
            self._update_sighting()
            if self.sighting is Sighting.RESTARTED and pid is None:
                break
            self._give_up_if_failed()
            if pid is None:
                self._remind()
            if deadline.has_passed:
                raise self._timed_out(seconds, pid)
            if pid is None or self._process is None:  # otherwise the command has the screen
                what = self.sighting if pid is None else f"waits for its command, process {pid}"
                self._listener.waiting(
                    f"{self._turn.address} {what} ({deadline.elapsed:.0f} s of at most {seconds:g} s)"
                )
            clock.sleep(_POLL_SECONDS)
        self._listener.waiting("")

    def _update_sighting(self) -> None:
        """Poll the node until it has restarted. From then on, keep its drain marker set."""
        if self.sighting is not Sighting.RESTARTED:
            self.sighting = self._watch.poll()
            if self.sighting is not Sighting.RESTARTED:
                return
            self._turn.phase = TurnPhase.RETURNING
            self._state.save()  # before the marker is back, or the next run would think that it has not restarted
        self.keep_drained()

    def keep_drained(self) -> str:
        """Put the marker back on a node that has restarted, so that nobody relies on it too early.

        Returns why the node may not have stayed up since the last call; "" if the marker was still there. Raises
        Refused if somebody else has drained the node.
        """
        turn = self._turn
        try:
            with self._network.connect(turn.address) as connection:
                found = read_marker(connection)
                if found is None:
                    self._remember(exact_weight(connection))
                    set_weight(connection, turn.marker)
                    return "the node is no longer marked as drained, so it may have restarted again"
        except DatabaseError as error:
            return error.message
        if found.weight != turn.marker:
            raise Refused(f"{turn.address} was {found}", advice="Wait until that maintenance has ended.")
        return ""

    def _remember(self, weight: int) -> None:
        """If the node's program has set a weight at its start, record it as the weight that the undrain restores."""
        if weight and self._record is not None:
            self._record.weight = weight
            self._record.save()

    def _running_command(self) -> int | None:
        """The pid of the restart command, whether this run or an earlier one has started it; None if it has ended.

        The first call after our own command has ended also saves its exit code in the turn. After a plain failure, it
        starts `_grace`. After an exit code that a reboot may have caused, it starts `_reminder`.
        """
        turn = self._turn
        if self._process is None:
            return running_pid(turn.process)
        code = self._process.poll()
        if code is None:
            return self._process.pid
        self._process = None
        _log.info("the command for %s has ended with exit code %d", turn.address, code)
        turn.process = ""
        turn.command_exit = code
        if not may_have_worked(code):  # the codes with which a reboot ends ssh or a shell are no failure
            turn.has_failed = True
            self._grace = Deadline(_FAILURE_GRACE_SECONDS)
        elif code != 0:
            self._reminder = Deadline(_FAILURE_GRACE_SECONDS)
        self._state.save()
        if code != 0:
            how = f"has exited with {code}, which can happen when a machine reboots"
            if turn.has_failed:
                how = f"has failed with exit code {code}"
            self._listener.warning(f"the restart command {how}; checking whether {turn.address} restarts anyway")
        return None

    def _remind(self) -> None:
        """Warn once if the node still runs when its restart is overdue.

        This is no error, because a command whose login was refused looks the same as a slow shutdown.
        """
        if self._reminder is None or not self._reminder.has_passed or self.sighting is not Sighting.UNCHANGED:
            return
        self._reminder = None
        turn = self._turn
        text = f"{turn.address} still runs"
        if turn.command_exit:
            text += f", so the command may have failed (exit code {turn.command_exit})"
        text += (
            ". If its machine is not shutting down already, restart the node yourself. The rolling restart then "
            "continues."
        )
        if turn.command:
            text += (
                "\nOr press Ctrl-C, fix the cause, and run the rolling restart again on this machine, without "
                "--yes. dqshell then offers to repeat the command. In a script, --start-over repeats the command"
            )
            text += ", but also for the nodes that are done." if self._state.restarted else "."
        self._listener.warning(text)

    def _give_up_if_failed(self) -> None:
        """Raise an Error if the command has failed, and the node still runs unchanged after the grace period."""
        if self._grace is None or self.sighting is not Sighting.UNCHANGED:
            return
        if self._grace.has_passed:
            raise self._command_failed()

    def _command_failed(self) -> Error:
        turn = self._turn
        return Error(
            f"the command has failed with exit code {turn.command_exit}, and {turn.address} has not restarted",
            advice="Fix the command of --exec.",
        )

    def _timed_out(self, seconds: float, pid: int | None) -> Error:
        turn = self._turn
        after = f"after {seconds:g} s {turn.address}"
        if pid is not None:
            return TimedOut(
                f"{after} {self.sighting}, and its command has not ended",
                advice=f"The command is still running as process {pid}. End that process if it hangs. --wait allows "
                "more time.",
            )
        if self.sighting is Sighting.SILENT:
            return TimedOut(
                f"{after} is not back, and does not answer",
                advice="Check its machine and the network. --wait allows more time.",
            )
        if self._grace is not None:
            return self._command_failed()
        advice = "Its machine may still be shutting down. --wait allows more time."
        if turn.command and turn.command_exit != 0:
            turn.has_failed = True  # ssh also ends with 255 if it cannot connect
            advice += " The command may have failed, so the next run starts it again."
        else:
            advice += (
                " If the machine is not shutting down, restart the node yourself, because the next run does not "
                "repeat the same command unasked. If you change --exec, it does run the new command."
            )
        return TimedOut(f"{after} has not restarted", advice=advice)


class Sighting(StrEnum):
    """What one poll of the node shows."""

    UNCHANGED = "is still running"
    SILENT = "does not answer"
    RESTARTED = "has restarted"


class RestartWatch:
    """Finds out whether a node that has the drain `marker` has really restarted. Close it afterwards.

    Neither the command's exit code nor a silent node tells that: `ssh ... reboot` often fails although it has worked, a
    machine may take minutes to shut down, and a node may merely be cut off. A node has restarted if our connection to
    it has ended, and it answers on a new one without the marker, which a node keeps only in memory.

        the old connection  a new connection            the node
        answers                                         is still running
        has ended           fails                       does not answer
        has ended           shows our marker            is still running; only the connection was lost
        has ended           shows no marker             has restarted
    """

    def __init__(self, address: str, marker: DrainMarker, network: Network, listener: Listener) -> None:
        self._address = address
        self._marker = marker
        self._network = network
        self._listener = listener
        self._connection: Connection | None = None  # to the process that had the marker
        self._has_warned = False

    def poll(self) -> Sighting:
        """Look at the node once, as in the table above. Raises Refused if somebody else has drained it since."""
        if self._connection is not None:
            try:
                self._keep_marker(self._connection)
                return Sighting.UNCHANGED
            except DatabaseError:
                self.close()
        try:
            self._connection = self._network.connect(self._address)
            found = read_marker(self._connection)
        except DatabaseError:
            self.close()
            return Sighting.SILENT
        if found == self._marker:
            return Sighting.UNCHANGED
        self.close()
        if found is not None:
            raise Refused(f"{self._address} was {found}", advice="Wait until that maintenance has ended.")
        return Sighting.RESTARTED

    def _keep_marker(self, connection: Connection) -> None:
        """The same process still answers. So if the marker is gone, a person or a program has set a weight."""
        if read_marker(connection) is not None:
            return
        set_weight(connection, self._marker.weight)
        if not self._has_warned:
            self._has_warned = True
            self._listener.warning(
                f"{self._address} was no longer marked as drained, although it has not restarted. A person or a "
                "program has set its weight. dqshell has marked the node again"
            )

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None


def why_unsteady(address: str, seconds: float, network: Network, listener: Listener) -> str:
    """Ask the node on one connection for this long, which a crash would end. Returns what has failed, or ""."""
    deadline = Deadline(seconds)
    try:
        with network.connect(address) as connection:
            while not deadline.has_passed:
                listener.waiting(f"{address} must stay up for another {deadline.left:.0f} s")
                clock.sleep(_POLL_SECONDS)
                connection.describe()
    except DatabaseError as error:
        return error.message
    finally:
        listener.waiting("")
    return ""
