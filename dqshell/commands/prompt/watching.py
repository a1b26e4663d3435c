"""Run the rounds of `.watch`, which outlasts a leader unless its statement may have stopped that node."""

from __future__ import annotations

from contextlib import suppress

from ...driver.sessions.retry_rule import Attempts
from ...errors import Error, ExitCode, NoLeader, Refused
from ..framework.dot_command import Shell


class Watch:
    """One statement that is run again and again."""

    def __init__(self, shell: Shell, sql: str) -> None:
        self._shell = shell
        self._sql = sql
        self._attempts = Attempts(shell.session.retry_rule)  # since its last success
        self._has_succeeded = False

    def run_once(self) -> None:
        """Show the result, or an error that the next round may not meet. Raises any other Error."""
        try:
            # If nobody led after the last failure, the statement could not be judged then.
            if objection := self._attempts.objection():
                raise Refused(".watch has stopped", advice=objection)
            self._shell.execute(self._sql)
        except Error as error:
            self._raise_if_final(error)
            self._shell.console.error(error)
        else:
            self._attempts = Attempts(self._shell.session.retry_rule)
            self._has_succeeded = True

    def _raise_if_final(self, error: Error) -> None:
        if error.exit_code is ExitCode.NO_LEADER:
            return
        if error.exit_code is not ExitCode.NOT_APPLIED or (error.may_have_crashed and not self._has_succeeded):
            raise error
        with suppress(NoLeader):
            self._attempts.failed(error)
