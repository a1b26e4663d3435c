"""Find the columns that triggers set, and among them those that only get the current time, such as updated_at.

An undo checks that each row has its old values in the end. But its own UPDATE fires triggers like this one:

    CREATE TRIGGER touch AFTER UPDATE ON users BEGIN
        UPDATE users SET updated_at = CURRENT_TIMESTAMP, version = version + 1 WHERE id = new.id;
    END

Here, updated_at is an *update time*: it may differ after an undo, which then only prints a notice. `version` is no
time, so it must get its old value back. With `AFTER UPDATE OF name`, updated_at would also be *resettable*: one more
UPDATE of that column alone can set it back, because that does not fire the trigger again.
"""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from ....sqltext.assignments import assignments
from ....sqltext.definition import conflict_actions
from ....sqltext.quoting import fold
from ....sqltext.triggers import Trigger
from .current_schema import CurrentDatabase, CurrentTable


class TriggerColumns(NamedTuple):
    """The columns of a table that triggers set."""

    update_times: tuple[str, ...] = ()  # get the current time when the row or one of its children changes
    resettable_times: tuple[str, ...] = ()  # one more UPDATE sets them back, and changes only update times besides
    others: tuple[str, ...] = ()  # all columns that triggers set, to whatever value, except the update times


def find_trigger_columns(current: CurrentDatabase) -> defaultdict[str, TriggerColumns]:
    """Return the columns that triggers set, by the name of their table."""
    # By the folded names of a table and a column: the table and event of each trigger, and whether it sets the time.
    setters: dict[str, dict[str, list[tuple[str, str, bool]]]] = {}
    guarded = set()  # tables in which a trigger may refuse an UPDATE
    for entry in current.schema.objects("trigger"):
        trigger = Trigger(entry.sql)
        if trigger.event == "UPDATE" and conflict_actions(entry.sql):
            guarded.add(fold(entry.table))
        for step in trigger.steps:
            for column, is_time in assignments(step.sql):
                assert step.target
                columns = setters.setdefault(fold(step.target.name), {})
                columns.setdefault(column, []).append((fold(entry.table), trigger.event, is_time))
    found: defaultdict[str, TriggerColumns] = defaultdict(TriggerColumns)
    for name in current.names():
        if fold(name) in setters and (table := current.table(name)):
            found[name] = _of_table(current, table, setters[fold(name)], fold(name) in guarded)
    return found


def _of_table(
    current: CurrentDatabase, table: CurrentTable, setters: dict[str, list[tuple[str, str, bool]]], is_guarded: bool
) -> TriggerColumns:
    """Sort the columns of one table. `is_guarded`: a trigger may refuse an UPDATE of it, so no time is resettable.

    `setters` has, for each column, the triggers that set it: their table, their event, and whether they set the time. A
    column of a key is never a timestamp. One that only the INSERT of its own row sets, such as created_at, is no
    update time.
    """
    own = fold(table.name)
    # Only triggers of this table and of its children set timestamps. A time that any other trigger sets is data.
    family = {own} | {fold(reference.child) for reference in current.references if reference.parent == table.name}
    identifying = set(table.keys).union(*table.uniques)
    times, update_times = [], []
    for column in table.columns:
        found = setters.get(fold(column), [])
        if found and column not in identifying and all(is_time and name in family for name, _, is_time in found):
            times.append(column)
            if set(found) != {(own, "INSERT", True)}:
                update_times.append(column)
    resettable = []
    for column in times:
        writes = current.writes(table, updates=[column])
        harmless = {(table.name, other) for other in update_times if other != column}
        # The column is resettable if the triggers that its UPDATE fires set only other update times of this table.
        if not is_guarded and harmless >= {(write.table, write.column) for write in writes if write.is_triggered}:
            resettable.append(column)
    others = [column for column in table.columns if fold(column) in setters and column not in update_times]
    return TriggerColumns(tuple(update_times), tuple(resettable), tuple(others))
