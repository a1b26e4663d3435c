"""Repeat the statement of `.watch`. That continues after a failover, unless the statement may have hung its node.

`.watch 2 SELECT count(*) FROM jobs` runs the query every 2 seconds, until Ctrl-C. If there is no leader, or the
statement was not applied because the leader changed, the error is shown, and the next round follows. Any other error
ends the watch, also an unknown outcome. A statement that has crashed or hung one node could do the same to each new
leader, so the driver's `Attempts` decides before each round whether the statement may be sent again.

In a script, only .quit should follow a .watch. After Ctrl-C, any other item makes the script exit with 130, and it
cannot be resumed. Whether a transaction around the .watch commits can depend on the timing of the Ctrl-C (see
`stop_behind` in dqshell/sql/ending.py).
"""

from collections.abc import Sequence
from contextlib import suppress
from time import strftime

from ...driver.sessions.retry_rule import Attempts
from ...errors import Error, InterfaceError, Interrupted, NoLeader, Refused
from ...errors.classes import Cancelled
from ...errors.facts import ExitCode
from ...system import clock
from ...wire.values import Value
from ..framework.dot_command import Shell


def watch(shell: Shell, seconds: str, sql: str, values: Sequence[Value] | None = None) -> None:
    """Repeat a statement until Ctrl-C, which is no error. The interpreter then stops what follows. Raises Error."""
    try:
        pause = float(seconds)
    except ValueError:
        pause = 0.0  # refused below
    if not 0.1 <= pause <= 1e6:
        raise InterfaceError(f"{seconds!r}: expected a number of seconds, 0.1 or more")
    watched = WatchedStatement(shell, sql.rstrip().rstrip(";"), values)
    shell.console.is_watching = True
    try:
        while True:
            shell.console.narrate(strftime("-- %H:%M:%S"))
            try:
                watched.run_once()
            except Interrupted:
                return
            shell.console.done()
            shell.console.flush()  # the reader of a pipe gets the result before the pause
            clock.sleep(pause)
    except Cancelled:
        shell.console.say("")  # the terminal shows ^C
    finally:
        shell.console.is_watching = False


class WatchedStatement:
    """One statement that is run again and again."""

    def __init__(self, shell: Shell, sql: str, values: Sequence[Value] | None = None) -> None:
        self._shell = shell
        self._values = values
        self._sql = sql
        self._attempts = Attempts(shell.session.retry_rule)  # since its last success
        self._has_succeeded = False

    def run_once(self) -> None:
        """Show the result, or an error that the next round may not meet. Raises any other Error."""
        try:
            # Check that the statement may be sent again. After its last failure, there may have been no leader to ask.
            if objection := self._attempts.objection():
                raise Refused(".watch has stopped", advice=objection)
            self._shell.execute(self._sql, self._values)
        except Error as error:
            self._raise_if_final(error)
            self._shell.console.error(error)
        else:
            self._attempts = Attempts(self._shell.session.retry_rule)
            self._has_succeeded = True

    def _raise_if_final(self, error: Error) -> None:
        """Raise the error if it ends the watch.

        A statement during which its node went away (`may_have_crashed`) is repeated only if it has succeeded before.
        `Attempts.failed` raises the error, too, after too many failures, or if the statement may have hung the node.
        """
        if error.exit_code is ExitCode.NO_LEADER:
            return
        if error.exit_code is not ExitCode.NOT_APPLIED or (error.may_have_crashed and not self._has_succeeded):
            raise error
        with suppress(NoLeader):
            self._attempts.failed(error)
