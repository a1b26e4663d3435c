"""Derive from foreign keys which tables can be joined, and on which conditions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..render.literals import identifier
from .catalog import SchemaNames
from .context import FromItem


def joinable(sources: Sequence[FromItem], catalog: SchemaNames) -> list[str]:
    """The tables that share a foreign key with these: first the new ones, and first those of the last source."""
    tables = [link.table for source in reversed(sources) for link in catalog.links_of(source.name)]
    present = {source.name.lower() for source in sources}
    return sorted(dict.fromkeys(tables), key=lambda table: table.lower() in present)


def conditions(sources: Sequence[FromItem], catalog: SchemaNames) -> Iterator[tuple[str, str]]:
    """The conditions that join the last source to an earlier one, the nearest first.

    Each comes in two spellings: beginning with the last source, and with the earlier one.
    """
    if not sources:
        return
    *earlier, joined = sources
    for other in reversed(earlier):
        for link in catalog.links_of(joined.name):
            if link.table.lower() == other.name.lower():
                pairs = [(_column(joined, own), _column(other, theirs)) for own, theirs in link.columns]
                yield (
                    " AND ".join(f"{own} = {theirs}" for own, theirs in pairs),
                    " AND ".join(f"{theirs} = {own}" for own, theirs in pairs),
                )


def _column(source: FromItem, name: str) -> str:
    return f"{identifier(source.alias)}.{identifier(name)}"
