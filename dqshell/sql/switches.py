"""Hold sqlite3's switches that tell more about each statement, or change what follows an error.

Dot-commands such as `.timer on` set the attributes of `RunOptions`. The executor reads them, and calls `after` when a
statement has succeeded, which prints the lines of `.changes` and `.timer`.
"""

from __future__ import annotations

from ..output.console import Console
from ..output.recent import RecentStatement


class RunOptions:
    """The switches of the dot-commands, and the number of changed rows that `.changes` shows.

    echo, timer, changes  as the dot-commands of these names
    plans                 show the plan of each statement before it runs (.eqp)
    keeps_going           go on after errors (.bail off)
    is_behind             the counts lack the changes of a batch (batches.py), so `.changes on` must ask the server
    """

    def __init__(self, keeps_going: bool) -> None:
        self.echo = self.timer = self.changes = self.plans = False
        self.keeps_going = keeps_going
        self.is_behind = False
        self._last: int | None = 0  # None if the count was lost with the server's answer
        self._total = 0

    @property
    def reports_each_statement(self) -> bool:
        return self.echo or self.timer or self.changes or self.plans

    def count(self, changed: int, total: int) -> None:
        """Set the counts that the server has for this connection."""
        self._last = changed
        self._total = total
        self.is_behind = False

    def after(self, console: Console, done: RecentStatement) -> None:
        """Called after a statement was applied."""
        if done.statement.changes_rows:
            self._last = done.changed
            self._total += done.changed or 0
        if self.changes:
            last = "unknown" if self._last is None else self._last
            console.line(f"changes: {last}   total_changes: {self._total}")
        if self.timer:
            done.ended()
            # The prompt's footer shows the same time, unless more rows came long after the first ones (`went_on`).
            if done.went_on or not console.has_footer:
                console.say(f"Run Time: real {done.lasted():.3f}")
