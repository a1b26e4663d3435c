"""Compare the definitions of two databases: their tables, columns, constraints, indexes, views and triggers.

Only the text of the CREATE statements is needed, so a live database need not be copied. Definitions are compared token
by token, because a table that was rebuilt, or restored from a dump, has the same definition in another spelling. So
spacing, comments, the quotes of names, and the letter case of names and keywords do not count.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from ...driver.sessions.exactly_once.token import TABLE as TOKEN_TABLE
from ...node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE, staged_among
from ...sqltext.quoting import fold, folded_name, text_literal, unquoted
from ...sqltext.schema import VALUE_WORDS, Query, SchemaObject, SchemaReader
from ...sqltext.tokens import Token, may_be_name, read_tokens
from ...sqltext.virtual_tables import shadow_names

ADDED, DROPPED, CHANGED = "added", "dropped", "changed"

_SETTINGS = ("user_version", "application_id")
# These are no texts. The X begins a blob, and the others may follow the SET DEFAULT of a foreign key.
_AFTER_DEFAULT = (*VALUE_WORDS, "X", "ON", "NOT", "DEFERRABLE", "MATCH")
_CONSTRAINTS = ("CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN")  # the first words of a table's constraints


class SchemaDifference(NamedTuple):
    """Something that only one database has, or that the two define differently.

    kind      "setting", "table", "column", "constraint", "index", "view" or "trigger"; or the "order" of a table's
              columns, or its "options", such as STRICT
    table     the table or view that it belongs to; "" for a setting
    name      "" for a part of a table that is no column
    old, new  its definitions, for a column without its name; None where it is missing
    """

    kind: str
    table: str
    name: str
    old: str | None
    new: str | None

    @property
    def change(self) -> str:
        if self.old is None:
            return ADDED
        return DROPPED if self.new is None else CHANGED


class DatabaseSchema:
    """The definitions of one database, which `query` reads. Raises what that raises.

    `objects` lacks dqshell's own tables, SQLite's own, and those in which a virtual table keeps its data.
    """

    def __init__(self, query: Query) -> None:
        self.all = SchemaReader(query).objects()
        self.settings = {name: str(query(f"PRAGMA {name}", [])[0][0]) for name in _SETTINGS}
        left_out = {TOKEN_TABLE, UNFINISHED_TABLE, *map(fold, staged_among([item.name for item in self.all]))}
        left_out.update(name for item in self.all if item.is_virtual for name in shadow_names(item))
        self.objects = {
            (item.kind, fold(item.name)): item
            for item in self.all
            if not item.is_internal and fold(item.table) not in left_out
        }

    @property
    def tables(self) -> dict[str, SchemaObject]:
        """The tables whose rows count, by their folded names. sqlite_sequence has the counters of AUTOINCREMENT."""
        counters = [item for item in self.all if item.name == "sqlite_sequence"]
        return {fold(item.name): item for item in (*self.objects.values(), *counters) if item.kind == "table"}


def schema_differences(old: DatabaseSchema, new: DatabaseSchema) -> list[SchemaDifference]:
    """The settings that differ, and then the objects, table by table. A table stands for its indexes."""
    found = [
        SchemaDifference("setting", "", name, old.settings[name], new.settings[name])
        for name in _SETTINGS
        if old.settings[name] != new.settings[name]
    ]
    one_sided = old.tables.keys() ^ new.tables.keys()
    comparer = _Comparer([*old.all, *new.all])
    for key, item in (old.objects | new.objects).items():
        before, after = old.objects.get(key), new.objects.get(key)
        if before and after:
            found += comparer.differences(before, after)
        elif not (item.kind == "index" and fold(item.table) in one_sided):
            found.append(_whole(item, before, after))
    return sorted(found, key=lambda difference: fold(difference.table))


def _whole(item: SchemaObject, old: SchemaObject | None, new: SchemaObject | None) -> SchemaDifference:
    return SchemaDifference(item.kind, item.table, item.name, old.sql if old else None, new.sql if new else None)


class _Comparer:
    """Compares the two definitions of an object. `objects` are those of both databases."""

    def __init__(self, objects: Sequence[SchemaObject]) -> None:
        self._names = {fold(item.name) for item in objects}
        self._names.update(name for item in objects if item.is_stored_table for name in _columns(item))

    def differences(self, old: SchemaObject, new: SchemaObject) -> Iterator[SchemaDifference]:
        if old.sql == new.sql or self._normal(read_tokens(old.sql)) == self._normal(read_tokens(new.sql)):
            return
        if not (old.is_stored_table and new.is_stored_table):
            yield _whole(new, old, new)
            return
        old_columns, new_columns = _columns(old), _columns(new)
        old_order = [name for name in old_columns if name in new_columns]
        new_order = [name for name in new_columns if name in old_columns]
        if old_order != new_order:
            yield SchemaDifference("order", new.name, "", ", ".join(old_order), ", ".join(new_order))
        old_options, new_options = old.definition.options, new.definition.options
        if self._normal(old_options) != self._normal(new_options):
            yield SchemaDifference("options", new.name, "", _text(old, old_options), _text(new, new_options))
        for name, part in (old_columns | new_columns).items():
            before, after = old_columns.get(name), new_columns.get(name)
            if not (before and after) or self._normal(before[1:]) != self._normal(after[1:]):
                texts = _text(old, before, 1), _text(new, after, 1)
                yield SchemaDifference("column", new.name, str(unquoted(part[0])), *texts)
        old_constraints, new_constraints = self._constraints(old), self._constraints(new)
        for key in old_constraints | new_constraints:
            before, after = old_constraints.get(key), new_constraints.get(key)
            if not (before and after):
                yield SchemaDifference("constraint", new.name, "", _text(old, before), _text(new, after))

    def _constraints(self, table: SchemaObject) -> dict[tuple[str, ...], list[Token]]:
        return {self._normal(part): part for part in table.definition.parts if _is_constraint(part)}

    def _normal(self, words: Sequence[Token]) -> tuple[str, ...]:
        return tuple(self._normal_word(word, before) for before, word in pairwise(["", *words]))

    def _normal_word(self, word: str, before: str) -> str:
        """A word in double quotes that names nothing is a text, and so is any name after DEFAULT."""
        is_default = before.upper() == "DEFAULT" and may_be_name(word) and word.upper() not in _AFTER_DEFAULT
        is_text = is_default or word[0] == "'" or (word[0] == '"' and folded_name(word) not in self._names)
        return text_literal(unquoted(word)) if is_text else folded_name(word)


def _columns(table: SchemaObject) -> dict[str, list[Token]]:
    return {folded_name(part[0]): part for part in table.definition.parts if not _is_constraint(part)}


def _is_constraint(part: Sequence[Token]) -> bool:
    return part[0].upper() in _CONSTRAINTS


def _text(table: SchemaObject, part: Sequence[Token] | None, skipped: int = 0) -> str | None:
    """The SQL of a part of the table's definition, without so many tokens at its beginning."""
    if part is None:
        return None
    return table.sql[part[skipped].begin : part[-1].end] if part[skipped:] else ""
