"""Repeat the statement of `.watch`. That continues after a failover, unless the statement may have hung its node.

`.watch 2 SELECT count(*) FROM jobs` runs the query every 2 seconds, until Ctrl-C. If there is no leader, or the
statement was not applied because the leader changed, the error is shown, and the next round follows. Any other error
ends the watch, also an unknown outcome. A statement that has crashed or hung one node could do the same to each new
leader, so the driver's `Attempts` decides before each round whether the statement may be sent again.

In a script, only .quit should follow a .watch. After Ctrl-C, any other item makes the script exit with 130, and it
cannot be resumed. Whether a transaction around the .watch commits can depend on the timing of the Ctrl-C (see
`stop_behind` in dqshell/sql/ending.py).
"""

from __future__ import annotations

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
    shell.console.is_watching = True
    try:
        with suppress(Interrupted):
            _repeat(shell, sql.rstrip().rstrip(";"), values, pause)
    except Cancelled:
        shell.console.say("")  # the terminal shows ^C
    finally:
        shell.console.is_watching = False


def _repeat(shell: Shell, sql: str, values: Sequence[Value] | None, pause: float) -> None:
    """Show each result, or an error that the next round may not meet. Raises any other Error.

    A statement during which its node went away (`may_have_crashed`) is repeated only if it has succeeded before.
    """
    console = shell.console
    attempts = Attempts(shell.session.retry_rule)  # since the last success
    has_succeeded = False
    while True:
        console.narrate(strftime("-- %H:%M:%S"))
        try:
            # Check that the statement may be sent again. After its last failure, there may have been no leader to ask.
            if objection := attempts.objection():
                raise Refused(".watch has stopped", advice=objection)
            shell.execute(sql, values)
        except Error as error:
            if error.exit_code is ExitCode.NOT_APPLIED and (has_succeeded or not error.may_have_crashed):
                with suppress(NoLeader):
                    attempts.failed(error)  # raises it after too many failures, or if it may have hung the node
            elif error.exit_code is not ExitCode.NO_LEADER:
                raise
            console.error(error)
        else:
            attempts = Attempts(shell.session.retry_rule)
            has_succeeded = True
        console.done()
        console.flush()  # the reader of a pipe gets the result before the pause
        clock.sleep(pause)
