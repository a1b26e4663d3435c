"""Add up an upper bound for the work of statements, including their triggers and the actions of foreign keys.

This is the entry to the package. After a leader has stopped answering, sessions/retry_rule.py asks here whether the
statement that it was running could hang the next leader, too. It could if its bound is above MAX_ROWS. If the table t
has 2,000 rows, `why_long` answers:

    SELECT * FROM t                      "", so it may be retried
    SELECT * FROM t AS a, t AS b         "may examine about 4.3 million rows of 't'"
    a recursive query                    "may run for a long time, because it is recursive"

The unit of the bound is one examined row, and a written row counts as five. `DELETE FROM authors WHERE born < 1900`
costs the scan of `authors`, and then for each of its rows the deletion, the DELETE triggers, the search for its
children in `books`, and any cascade from there.

The bounds come from EXPLAIN, but a server explains a write only with the write lock, or not at all. So each write is
bounded as the query that finds its rows, and so are the steps of its triggers, and the searches for the children of its
foreign keys. Each method whose name begins with `_of_` returns work in examined rows; `_Change.rows` are changed rows.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import pairwise, takewhile
from math import isfinite
from typing import NamedTuple

from ...errors import DatabaseError
from ...sqltext.assignments import assignments
from ...sqltext.definition import conflict_actions
from ...sqltext.placeholders import with_literals
from ...sqltext.quoting import fold, folded_name
from ...sqltext.reading_part import has_other_subqueries, reading_part
from ...sqltext.schema import CHANGING_ACTIONS, ROWID_NAMES, ForeignKey, Query, SchemaObject
from ...sqltext.statement import Statement
from ...sqltext.statement_target import DEFINING_VERBS, tables_read
from ...sqltext.tokens import tokens
from ...sqltext.triggers import Trigger
from ...wire.values import Value
from ...wording import listed, millions
from .large_values import weight_of_row
from .program import Program, QueryBound, Unbounded
from .rewriting import children_query, outside_trigger, rows_in_values, stand_in
from .tables import MAX_ROWS, SLOW_PRAGMAS, Tables

_ROWS_PER_WRITE = 5  # writing one row takes as long as examining this many
_BYTES_PER_ROW = 10  # when a whole database is checked or rewritten, this many bytes count as one row
_MAX_PASSES = 4  # for triggers that fill the tables which other triggers read
_MAX_CHANGES = 2000  # changes that one statement may set off; a trigger's step or a foreign key's action counts as one

type Parts = Sequence[tuple[str, int]]
"""The SQL of statements, each with how often it runs."""


class _Change(NamedTuple):
    """The insertion, update or deletion (`event`) of at most `rows` rows of a table or view.

    columns   those that an update sets
    replaces  OR REPLACE is in effect, which a trigger takes over from its statement
    causes    the chain of triggers and foreign keys that has led to this change
    """

    table: str
    event: str
    rows: float
    columns: frozenset[str] = frozenset()
    replaces: bool = False
    causes: tuple[SchemaObject | ForeignKey, ...] = ()


class Work:
    """Bounds the statements of one transaction, in their order.

    `changes` are the earlier writes of that transaction, and `are_all` is False if that list is incomplete. Raises
    DatabaseError if the schema cannot be read, or the connection is lost.

    `query` asks the next leader, which lacks the effects of this transaction. So `_tables` records them: the rows that
    were `inserted`, and the tables that were `rewritten` or `altered`. `_tables.is_known` becomes false after a write
    whose effects are unknown. `weight_of_row` says how many ordinary rows one row with large values counts as.
    """

    def __init__(self, query: Query, changes: Parts = (), are_all: bool = True) -> None:
        self._tables = tables = Tables(query)
        self._has_foreign_keys = bool(tables.ask("PRAGMA foreign_keys")[0][0])
        self._triggers_recurse = bool(tables.ask("PRAGMA recursive_triggers")[0][0])
        self._defers_keys = False  # whether PRAGMA defer_foreign_keys has run
        self._has_new_triggers: set[str] = set()  # tables that may have got a trigger in this transaction
        self._has_new_children: set[str] = set()  # tables to which a foreign key from this transaction refers
        self._may_break_keys = False  # whether the present statement may violate a foreign key, even for a moment
        self._inserted: Counter[str] = Counter()  # the rows that the present statement inserts, by table
        self._changes = 0  # how many changes the present statement has set off so far; see _MAX_CHANGES
        self._tables.is_known = are_all
        for sql, times in changes:
            self._after(Statement(sql), times)

    def why_long(self, parts: Parts, params: Sequence[Value] = ()) -> str:
        """Why these statements together may run for long, as words to follow "the statement"; "" if they cannot."""
        rows = 0.0
        for sql, times in parts:
            try:
                rows += self.rows_examined(Statement(sql), params, times)
            except Unbounded as reason:
                return f"may run for a long time, because {reason}"
            if not rows <= MAX_ROWS:
                tables = list(self._tables.scanned)
                amount = millions(rows) if isfinite(rows) else f"more than {MAX_ROWS:,}"
                return f"may examine {amount} rows" + (f" of {listed([*map(repr, tables)], 4)}" if tables else "")
        return ""

    def _after(self, statement: Statement, times: int) -> None:
        """Record an earlier statement of the transaction. Its work does not count, but its effects on the tables do."""
        if statement.pragma is not None and statement.pragma[0] == "defer_foreign_keys":
            self._defers_keys = True
        try:
            self.rows_examined(statement, times=times)
        except Unbounded:
            self._tables.is_known = False

    def rows_examined(self, statement: Statement, params: Sequence[Value] = (), times: int = 1) -> float:
        """The most rows that the statement examines if it is run so many times. Raises Unbounded."""
        self._tables.scanned.clear()
        statement = Statement(with_literals(statement.sql, params, stand_in))
        try:
            with _understood():
                return self._with_growth(statement, times)
        finally:
            if statement.verb in DEFINING_VERBS:
                self._note_definition(statement)

    def _with_growth(self, statement: Statement, times: int) -> float:
        """Bound the statement, allowing for the rows that it adds to the tables which its triggers read.

        Each pass assumes the effects that the previous pass has found. The bound holds once a pass finds no new ones.
        """
        tables = self._tables
        reading = self._reading(statement)  # a write finds its rows before it changes any
        before = tables.inserted
        self._may_break_keys = False
        for _ in range(_MAX_PASSES):
            assumed = tables.inserted, dict(tables.rewritten), self._may_break_keys
            self._inserted, self._changes = Counter(), 0
            rows = times * reading.examined + self._effects(statement, times * reading.results)
            if statement.verb in ("UPDATE", "DELETE") and statement.mentions("select"):
                rows += times * self._reading(statement).examined  # its subqueries may see the changes
            tables.inserted = before + self._inserted
            if assumed == (tables.inserted, tables.rewritten, self._may_break_keys):
                return rows
        raise Unbounded("its triggers fill the tables that they read")

    # Queries.

    def _reading(self, statement: Statement) -> QueryBound:
        """The bound for finding the rows that a statement returns or changes."""
        if has_other_subqueries(statement):
            raise Unbounded("it has a subquery in an upsert or after RETURNING")
        target = self._tables.find(fold(statement.target.name)) if statement.target else None
        if sql := reading_part(statement, all_columns=target is not None and target.kind == "view"):
            return self._query(sql)
        if not statement.changes_rows:
            return QueryBound(1, 1)
        if any(tables_read(tokens(statement.sql))):
            raise Unbounded("it reads a table among its values")
        rows = rows_in_values(statement)
        return QueryBound(rows * weight_of_row(statement.sql), rows)

    def _query(self, sql: str) -> QueryBound:
        texts = self._tables.begin_query(sql)
        bound = Program(self._tables.ask(f"EXPLAIN {sql}"), self._tables).bound()
        rows = max(bound.examined, 1)
        return bound._replace(examined=rows * weight_of_row(texts, rows))

    # What a statement does with its rows.

    def _effects(self, statement: Statement, rows: float) -> float:
        """The work that the statement does with the `rows` that it has found, beyond finding them."""
        if statement.changes_rows:
            return self._of_write(statement, _Change(table="", event="", rows=rows))
        if statement.verb in DEFINING_VERBS:
            return self._of_definition(statement, rows)
        is_slow_pragma = statement.pragma is not None and statement.pragma[0] in SLOW_PRAGMAS
        if is_slow_pragma or statement.verb in ("VACUUM", "ANALYZE", "REINDEX"):
            if not self._tables.is_known:
                raise Unbounded("its transaction may have filled the tables that it reads")
            return self._tables.database_bytes / _BYTES_PER_ROW + self._tables.inserted.total() * _ROWS_PER_WRITE
        return 0

    def _of_write(self, statement: Statement, change: _Change) -> float:
        """The work of a write, with all that it sets off. An upsert counts as both an INSERT and an UPDATE.

        `change` has the number of rows, and what the write takes over from its causes. Its table and event are set
        here.
        """
        target = statement.target
        if target is None or not target.may_be_in_main:
            raise Unbounded("it does not write to the main database")
        self._check_virtual_table(statement, fold(target.name))
        columns = frozenset(column for column, _ in assignments(statement.sql))
        replaces = change.replaces or target.on_conflict == "REPLACE"
        events = {"INSERT" if statement.verb == "REPLACE" else statement.verb, *(["UPDATE"] if columns else [])}
        change = change._replace(table=fold(target.name), columns=columns, replaces=replaces)
        rows = sum(self._of_change(change._replace(event=event)) for event in sorted(events))
        return rows + change.rows * (weight_of_row(statement.sql) - 1)

    def _check_virtual_table(self, statement: Statement, name: str) -> None:
        """Raise Unbounded for a write to a virtual table, unless it changes single rows of a search index."""
        table = self._tables.find(name)
        if table is None or not table.is_virtual:
            return
        # A full-text table takes commands, such as 'rebuild', in the column that has its own name.
        assert statement.target is not None
        words = [folded_name(word) for word in tokens(statement.sql, statement.target.end)]
        columns = takewhile(lambda word: word != ")", words) if words[:1] == ["("] else ()
        is_command = name in columns and "delete" not in words  # the command 'delete' removes only one row
        if is_command or not self._tables.is_search_index(table):
            raise Unbounded(f"nothing limits the work of {name!r}")

    def _of_definition(self, statement: Statement, rows: float) -> float:
        """The work of a CREATE, ALTER or DROP."""
        target = statement.target
        if statement.verb == "CREATE":
            return rows * _ROWS_PER_WRITE  # those of an index, or of a table that is made from a query
        found = self._tables.find(fold(target.name)) if target and target.kind in ("table", "index") else None
        if found is None or (statement.verb == "ALTER" and "RENAME" in tokens(statement.sql)):
            return 0
        if found.is_virtual:
            return self._tables.database_bytes / _BYTES_PER_ROW
        table = fold(found.table)
        rows = self._tables.rows(table)
        if statement.verb == "ALTER":  # a new column may be checked for each row, and a dropped one rewrites them
            return rows * (_ROWS_PER_WRITE if "DROP" in tokens(statement.sql) else 1) * weight_of_row(statement.sql)
        if found.kind == "table":  # SQLite deletes its rows first
            return rows + self._of_foreign_keys(_Change(table, "DELETE", rows + 1))
        return rows

    def _note_definition(self, statement: Statement) -> None:
        """Record what a CREATE, ALTER or DROP changes, because the leader has the schema from before it.

        For ALTER and CREATE TRIGGER, every word of the statement is treated as the name of an affected table.
        """
        target, words = statement.target, list(tokens(statement.sql))
        if target is None:
            return
        found = self._tables.find(fold(target.name))
        names = set(map(folded_name, words))
        if statement.verb == "DROP":
            self._tables.altered.add(fold(found.table if found else target.name))
        elif target.is_conditional and self._tables.has(target.kind, fold(target.name)):
            return  # IF NOT EXISTS
        elif statement.verb == "ALTER" or (statement.verb, target.kind) == ("CREATE", "trigger"):
            self._tables.altered |= names
            self._has_new_triggers |= names
        else:
            self._has_new_children |= {folded_name(name) for word, name in pairwise(words) if word == "REFERENCES"}

    # What a change sets off.

    def _of_change(self, change: _Change) -> float:
        """The work of a change with its triggers and foreign keys. Also records its effect on the table.

        With REPLACE, each row may first delete one other row for its rowid, and one for each unique index.
        """
        tables = self._tables
        self._changes += 1
        if self._changes > _MAX_CHANGES:
            raise Unbounded("it has too many parts to check")
        if change.table in self._has_new_triggers:
            raise Unbounded("its transaction has changed the schema")
        if change.event == "INSERT":
            self._inserted[change.table] += change.rows  # type: ignore[assignment]
        else:
            tables.rewritten[change.table] = tables.rewritten.get(change.table, frozenset()) | change.columns
        table = tables.find(change.table)
        definition = table.sql if table else ""
        may_lose_parent = change.event != "INSERT"  # an INSERT removes no parent, but may add a child without one
        if may_lose_parent or table is None or table.definition.has_foreign_keys:
            self._may_break_keys = True
        rows = change.rows * _ROWS_PER_WRITE * weight_of_row(definition)
        rows += self._of_triggers(change) + self._of_foreign_keys(change)
        if change.event != "DELETE" and (change.replaces or "REPLACE" in conflict_actions(definition)):
            keys = 1 + sum(index.is_unique for index in tables.schema.indexes(change.table))
            rows += self._of_change(change._replace(event="DELETE", rows=change.rows * keys))
        return rows

    def _of_triggers(self, change: _Change) -> float:
        rows = 0.0
        for stored in self._tables.triggers(change.table):
            trigger = Trigger(stored.sql)
            if trigger.event != change.event or (trigger.columns and trigger.columns.isdisjoint(change.columns)):
                continue
            if stored in change.causes:
                if self._triggers_recurse:
                    raise Unbounded(f"the trigger {stored.name!r} is recursive")
                continue
            table = self._tables.find(change.table)
            assert table is not None
            condition = [f"SELECT {trigger.condition}"] if trigger.condition else []
            for sql in [*condition, *(step.sql for step in trigger.steps)]:
                step = outside_trigger(sql, table)
                reading = self._reading(step)
                rows += change.rows * reading.examined
                if step.changes_rows:
                    caused = change._replace(rows=change.rows * reading.results, causes=(*change.causes, stored))
                    rows += self._of_write(step, caused)
        return rows

    def _of_foreign_keys(self, change: _Change) -> float:
        """The work for the children of the changed rows. A child finds its parent by a unique index."""
        if not self._has_foreign_keys:
            return 0
        rows = 0.0
        if change.table in self._has_new_children:  # the leader lacks these keys; assume a scan of all new rows
            if change.event != "INSERT" or not self._tables.is_known:
                raise Unbounded("its transaction has changed the schema")
            rows += change.rows * sum(count for name, count in self._tables.inserted.items() if name != change.table)
        for key in self._tables.schema.foreign_keys_to(change.table):
            if key.fits_parent and self._searches_children(change, key):
                search = self._query(children_query(key))
                # An action looks for the children, and so does the check of the key.
                rows += 2 * change.rows * search.examined + self._of_action(change, key, search.results)
        return rows

    def _searches_children(self, change: _Change, key: ForeignKey) -> bool:
        """Whether SQLite may search the child table of this key for each changed parent row.

        For a DELETE it always does, and for an UPDATE if that may change the key. For an INSERT, it searches only while
        some child row lacks its parent. If the key is immediate, only the present statement can have left such a row.
        If the key is deferred, an earlier statement of the transaction can have left one, too: by inserting a child, or
        by updating or deleting any row.
        """
        tables = self._tables
        if change.event == "INSERT":
            child = tables.find(fold(key.table))
            may_be_deferred = self._defers_keys or child is None or "DEFERRED" in tokens(child.sql)
            if not may_be_deferred:
                return self._may_break_keys
            filled = filter(None, map(tables.find, tables.inserted))
            has_new_children = any(table.definition.has_foreign_keys for table in filled)
            return has_new_children or bool(tables.rewritten) or not tables.is_known
        if change.event == "UPDATE":
            generated = {fold(column.name) for column in tables.schema.columns(change.table) if column.is_generated}
            key_columns = set(map(fold, key.parent_columns))
            return bool(change.columns.intersection(ROWID_NAMES) or key_columns & (change.columns | generated))
        return True

    def _of_action(self, change: _Change, key: ForeignKey, children_of_one: float) -> float:
        """The work of a key's ON DELETE or ON UPDATE action, if each parent has at most `children_of_one` children."""
        action = {"DELETE": key.on_delete, "UPDATE": key.on_update}.get(change.event)
        if action not in CHANGING_ACTIONS:
            return 0
        child, rows = fold(key.table), change.rows * children_of_one
        causes = *change.causes, key
        if (change.event, action) != ("DELETE", "CASCADE"):
            if key in change.causes:
                raise Unbounded("its foreign keys update each other in a circle")
            return self._of_change(_Change(child, "UPDATE", rows, frozenset(map(fold, key.columns)), causes=causes))
        # Each row is deleted only once. So one more round with all rows covers a cascade of any depth.
        if change.causes.count(key) == 2:
            return 0
        all_rows = self._tables.rows(child) + 1
        rows = all_rows if key in change.causes else min(rows, all_rows)
        return self._of_change(_Change(child, "DELETE", rows, causes=causes))


@contextmanager
def _understood() -> Iterator[None]:
    """Turn a failure to analyze the statement into Unbounded. An error that ends the connection passes unchanged."""
    try:
        yield
    except RecursionError:
        raise Unbounded("it has too many parts to check") from None
    except DatabaseError as error:
        if not error.survives:
            raise
        raise Unbounded("the next leader cannot explain it") from None
