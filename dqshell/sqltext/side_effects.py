"""Follow a change of rows through triggers and foreign keys, to all the tables that it may write to.

A statement names one table, but may change many:

    CREATE TABLE item(owner REFERENCES person ON DELETE CASCADE);
    CREATE TRIGGER noted AFTER DELETE ON item BEGIN INSERT INTO log VALUES (old.owner); END;

Here, `DELETE FROM person` also deletes from `item`, and inserts into `log`. `INSERT INTO person` does neither. The
driver's work-arounds (driver/quirks/) need this, for example to tell what a failed statement may have left behind.

The answer errs towards too many tables. It does not evaluate the conditions of triggers, and assumes that foreign keys
and recursive triggers are on. A temporary table and a stored one with the same name count as one. All names are folded:
their ASCII letters are in lower case.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NamedTuple

from .definition import conflict_actions
from .inserts import is_upsert
from .quoting import fold, quoted, text_literal
from .schema import CHANGING_ACTIONS, Ask
from .statement import Statement
from .triggers import Trigger


class RowChange(NamedTuple):
    """One way in which rows of a table or view change.

    event     "INSERT", "UPDATE" or "DELETE"
    column    the one that a foreign key updates; "" if any column may change
    replaces  OR REPLACE is in force, which a statement passes on to its triggers
    """

    table: str
    event: str
    column: str = ""
    replaces: bool = False


def direct_changes(statement: Statement, table: str) -> tuple[RowChange, ...]:
    """What the text of an INSERT, REPLACE, UPDATE or DELETE does to `table`, which is its target."""
    target = statement.target if statement.mentions("replace") else None  # only saves the time to parse it
    replaces = target is not None and target.on_conflict == "REPLACE"
    if statement.verb in ("UPDATE", "DELETE"):
        return (RowChange(table, statement.verb, "", replaces),)
    insert = RowChange(table, "INSERT", "", replaces)
    if is_upsert(statement):
        return insert, insert._replace(event="UPDATE")
    return (insert,)


@dataclass
class _TableRules:
    """What the schema says about writes to one table. Its SQL is parsed only if a change reaches the table."""

    definition: str = ""
    trigger_texts: list[str] = field(default_factory=list)

    @cached_property
    def triggers(self) -> list[Trigger]:
        return [Trigger(sql) for sql in self.trigger_texts]

    @cached_property
    def conflict_actions(self) -> frozenset[str]:
        return conflict_actions(self.definition)


class _Reference(NamedTuple):
    """A column of a foreign key, with the actions of that key."""

    table: str
    column: str
    on_update: str
    on_delete: str


class SideEffects:
    """The triggers, conflict clauses and foreign keys in these `schemas`.

    Triggers whose names begin with `ignored_prefix` are left out. Callers use that for dqshell's own triggers.

    After `read_all`, no method runs a query. Until then, the schema of a table is read when a change first reaches
    that table. The methods raise what `ask` raises.
    """

    def __init__(self, schemas: Sequence[str], ignored_prefix: str) -> None:
        self.is_complete = False  # whether `read_all` has run
        self._schemas = schemas
        self._ignored_prefix = ignored_prefix
        self._rules: dict[str, _TableRules] = defaultdict(_TableRules)
        self._references: dict[str, list[_Reference]] = defaultdict(list)  # by the table that they refer to

    def reached_by(self, changes: Iterable[RowChange], ask: Ask) -> set[RowChange]:
        """These changes, and all that they may cause."""
        found = set(changes)
        waiting = list(found)
        while waiting:
            caused = set(self._caused_by(waiting.pop(), ask)) - found
            found |= caused
            waiting += caused
        return found

    def triggers_of(self, change: RowChange, ask: Ask) -> list[Trigger]:
        """The triggers that the change itself may fire."""
        triggers = self._rules_of(change.table, ask).triggers
        return [trigger for trigger in triggers if trigger.is_fired_by(change.event, change.column)]

    def conflict_actions_of(self, table: str, ask: Ask) -> frozenset[str]:
        """The actions after ON CONFLICT in the definition of a table."""
        return self._rules_of(table, ask).conflict_actions

    def is_parent(self, table: str, ask: Ask) -> bool:
        """Whether a foreign key with an action refers to the table."""
        return bool(self._references_to(table, ask))

    def may_replace(self, change: RowChange, ask: Ask) -> bool:
        """Whether the change may delete other rows of its table, because they have the same key."""
        if change.event == "DELETE":
            return False
        return change.replaces or "REPLACE" in self.conflict_actions_of(change.table, ask)

    def _caused_by(self, change: RowChange, ask: Ask) -> Iterator[RowChange]:
        """The changes that this one may cause directly: through REPLACE, through triggers, and through foreign keys."""
        if self.may_replace(change, ask):
            yield RowChange(change.table, "DELETE", replaces=True)
        for trigger in self.triggers_of(change, ask):
            for step in trigger.steps:
                if step.target is not None:
                    for direct in direct_changes(step, fold(step.target.name)):
                        yield direct._replace(replaces=direct.replaces or change.replaces)
        if change.event == "INSERT":
            return
        for reference in self._references_to(change.table, ask):
            action = reference.on_delete if change.event == "DELETE" else reference.on_update
            if action == "CASCADE" and change.event == "DELETE":
                yield RowChange(reference.table, "DELETE", "", change.replaces)
            elif action in CHANGING_ACTIONS:
                yield RowChange(reference.table, "UPDATE", reference.column, change.replaces)

    # Reading the schema.

    def read_all(self, ask: Ask) -> None:
        """Read about all tables, with one query."""
        rows = ask(" UNION ALL ".join([*self._rules_queries("1"), *self._references_queries("1")]))
        self._rules.clear()
        self._references.clear()
        self._keep(rows)
        self.is_complete = True

    def _rules_of(self, table: str, ask: Ask) -> _TableRules:
        if not self.is_complete and table not in self._rules:
            is_wanted = f"s.tbl_name = {text_literal(table)} COLLATE NOCASE"
            self._keep(ask(" UNION ALL ".join(self._rules_queries(is_wanted))))
        return self._rules[table]

    def _references_to(self, table: str, ask: Ask) -> list[_Reference]:
        if not self.is_complete and table not in self._references:
            is_wanted = f'k."table" = {text_literal(table)} COLLATE NOCASE'
            # Searching the SQL for the name first is much faster, but would miss a name whose quotes are doubled there.
            if set(table).isdisjoint("\"'`"):
                is_wanted = f"instr(lower(s.sql), {text_literal(table)}) AND {is_wanted}"
            self._keep(ask(" UNION ALL ".join(self._references_queries(is_wanted))))
        return self._references[table]

    def _rules_queries(self, condition: str) -> Iterator[str]:
        for schema in self._schemas:
            yield f"""SELECT s.type, s.tbl_name, s.sql, NULL, NULL, NULL FROM {quoted(schema)}.sqlite_master AS s
                WHERE {condition} AND (s.type = 'trigger' AND s.name NOT GLOB '{self._ignored_prefix}*'
                OR s.type = 'table' AND instr(upper(s.sql), 'CONFLICT'))"""

    def _references_queries(self, condition: str) -> Iterator[str]:
        actions = ", ".join(map(text_literal, CHANGING_ACTIONS))
        for schema in self._schemas:
            yield f"""SELECT 'key', k."table", s.name, k."from", k.on_update, k.on_delete
                FROM {quoted(schema)}.sqlite_master AS s, pragma_foreign_key_list(s.name, {text_literal(schema)}) AS k
                WHERE s.rootpage > 0 AND s.type = 'table' AND instr(upper(s.sql), 'REFERENCES') AND {condition}
                AND (k.on_update IN ({actions}) OR k.on_delete IN ({actions}))"""

    def _keep(self, rows: Sequence[Sequence[Any]]) -> None:
        """Store the rows of the two kinds of queries above. `text` is the child table of a key, or else the SQL."""
        for kind, table, text, column, on_update, on_delete in rows:
            if kind == "key":
                self._references[fold(table)].append(_Reference(fold(text), fold(column), on_update, on_delete))
            elif kind == "trigger":
                self._rules[fold(table)].trigger_texts.append(text)
            else:
                self._rules[fold(table)].definition += f"{text}\n"
