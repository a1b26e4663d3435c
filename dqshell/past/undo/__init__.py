"""Write the SQL that takes transactions back, whole or not at all.

    rows            what the transactions have changed, taken together
    current_schema  the tables as they are at the end of the log: keys, references, and what triggers reach
    parents         whether a key that an old row refers to still means the same row
    order           an order of the changes that suits triggers, foreign keys and unique values
    terms           the SQL for one row: its name, its key, its values
    checks          the conditions under which a row cannot be taken back
    plan            puts these together
    script          the statements

The cluster may change after the script was written. So the script checks everything itself, inside its transaction.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..log import Log
from .current_schema import open_present
from .parents import Parents
from .plan import make_plan
from .rows import Span, Undone, read_undone
from .script import UndoScript

__all__ = ["Span", "Undone", "read_undone", "undo"]


def undo(log: Log, undone: Undone, *, partial: bool = False) -> Sequence[str]:
    """The lines of the script. `partial`: take back the rows that allow it, and name the others. Raises Error."""
    with open_present(log, undone.database) as present:
        plan = make_plan(undone, present, partial=partial)
        parents = Parents(log, undone, present)
        return list(UndoScript(plan, present, parents, partial=partial).lines())
