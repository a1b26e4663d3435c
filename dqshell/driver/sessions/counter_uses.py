"""Find out which counters of changes a statement reads: in its own text, or through views, triggers and defaults.

The counters are last_insert_rowid(), changes() and total_changes(). They begin at 0 on a new connection, so after a
failover, counters.py refuses a statement that would read one. The call need not be in the statement's text: `DELETE
FROM books` reads a counter if a trigger on `books` stores last_insert_rowid().

The schema is read only after a counter was lost. A trigger is missed if it is set off only indirectly, by the action of
a foreign key, such as ON DELETE CASCADE.
"""

from ...sqltext.counter_calls import (
    CHANGES,
    COUNTERS,
    LAST_INSERT_ROWID,
    called_by,
    counters_called,
    evaluates_expressions,
    trigger_events,
)
from ...sqltext.definition import after_keyword, in_parentheses
from ...sqltext.inserts import insert_head
from ...sqltext.quoting import fold, folded_name
from ...sqltext.schema import SchemaObject, SchemaReader
from ...sqltext.statement import Statement
from ...sqltext.tokens import read_tokens, tokens
from ...sqltext.triggers import Trigger

type Uses = dict[str, str]
"""For each counter that is read, what calls it, such as "the view v"; or "" for the statement itself."""


class CounterUses:
    """Knows the objects of a schema that may call a counter. The constructor raises what the reader raises."""

    def __init__(self, schema: SchemaReader) -> None:
        callers = [entry for entry in schema.objects(mentioning=COUNTERS) if counters_called(entry.sql)]
        self._objects = [entry for entry in callers if entry.kind == "table"]
        if callers:  # any view or trigger may lead to one of them
            self._objects += schema.objects("view", "trigger")

    def of(self, statement: Statement, within: tuple[SchemaObject, ...] = ()) -> Uses:
        """The counters that a statement reads.

        This calls itself for the query of a view and the steps of a trigger. `within` has the views and triggers that
        have led here, which are skipped, so that a cycle ends.
        """
        uses = dict.fromkeys(called_by(statement), "")
        if not self._objects or not evaluates_expressions(statement):
            return uses
        names = {folded_name(word) for word in tokens(statement.sql) if not word.startswith("'")}
        for entry in self._objects:
            if fold(entry.table) in names and entry not in within:
                for counter in self._through(entry, statement, (*within, entry)):
                    uses.setdefault(counter, _describe_caller(entry))
        return uses

    def _through(self, entry: SchemaObject, statement: Statement, within: tuple[SchemaObject, ...]) -> set[str]:
        """The counters that a statement reads through `entry`: a view, a table with defaults, or a trigger.

        The statement names `entry.table`, which is the view or the table itself, or the table that the trigger is on.
        """
        if entry.kind == "view":
            return set(self.of(Statement(_query_of(entry)), within))
        if not statement.changes_rows or statement.target is None or not statement.target.is_named(fold(entry.table)):
            return set()
        if entry.kind == "table":
            return _through_defaults(entry, statement)
        trigger = Trigger(entry.sql)
        if trigger.event not in trigger_events(statement):
            return set()
        return self._through_trigger(trigger, within)

    def _through_trigger(self, trigger: Trigger, within: tuple[SchemaObject, ...]) -> set[str]:
        """The counters that a trigger reads from earlier statements.

        Most triggers read only values that they or their statement have just set. These are not lost.
        """
        read: set[str] = set()
        just_set = set()
        if trigger.is_after and trigger.event == "INSERT":
            just_set.add(LAST_INSERT_ROWID)
        for step in [Statement(f"SELECT {trigger.condition}"), *trigger.steps]:
            read |= self.of(step, within).keys() - just_set
            if step.changes_rows:
                just_set.add(CHANGES)
            if "INSERT" in trigger_events(step):
                just_set.add(LAST_INSERT_ROWID)
        return read


def _through_defaults(table: SchemaObject, statement: Statement) -> set[str]:
    """The counters that are called by the defaults of those columns which an INSERT leaves out."""
    head = insert_head(statement)
    if head is None or head.columns is None:  # it is no INSERT, or gives values to all columns
        return set()
    called: set[str] = set()
    for column in table.definition.parts:
        default = after_keyword("DEFAULT", column)
        if default[:1] == ["("] and folded_name(column[0]) not in head.columns:
            called |= counters_called(" ".join(in_parentheses(default)))
    return called


def _query_of(view: SchemaObject) -> str:
    after_name = next(word for word in read_tokens(view.sql) if word.depth == 0 and word.upper() == "AS")
    return view.sql[after_name.end :]


def _describe_caller(caller: SchemaObject) -> str:
    if caller.kind == "table":
        return f"a default of {caller.name}"
    return f"the {caller.kind} {caller.name}"
