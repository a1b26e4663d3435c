"""Find the virtual tables that must change whenever a table does, as a full-text index must."""

from __future__ import annotations

from collections.abc import Sequence

from ...sqltext.quoting import fold, folded_name
from ...sqltext.schema import SchemaObject
from ...sqltext.target import tables_read
from ...sqltext.tokens import tokens
from ...sqltext.triggers import Trigger


def with_content_from(table: str, schema: Sequence[SchemaObject]) -> set[str]:
    """The names of those whose option `content` is this table, or a view of it."""
    views = {
        fold(item.name): {name for _, name in tables_read(tokens(item.sql))} for item in schema if item.kind == "view"
    }
    sources = [fold(table)]
    for source in sources:  # which grows meanwhile
        sources += [view for view, read in views.items() if source in read and view not in sources]
    return {item.name for item in schema if item.is_virtual and _content_of(item) in sources}


def _content_of(table: SchemaObject) -> str | None:
    for part in table.definition.parts:
        if len(part) > 2 and folded_name(part[0]) == "content" and part[1] == "=":
            return folded_name(part[2])
    return None


def written_by(objects: Sequence[SchemaObject], schema: Sequence[SchemaObject]) -> set[str]:
    """The names of those to which the triggers among `objects` write."""
    written = trigger_targets(objects)
    return {item.name for item in schema if item.is_virtual and fold(item.name) in written}


def trigger_targets(objects: Sequence[SchemaObject]) -> set[str]:
    """The folded names of all tables and views to which the triggers among `objects` write."""
    steps = [step for item in objects if item.kind == "trigger" for step in Trigger(item.sql).steps]
    return {fold(step.target.name) for step in steps if step.target}
