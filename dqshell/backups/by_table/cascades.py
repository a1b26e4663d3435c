"""Find the tables that may have suffered from the same mistake as the chosen ones, because deletions cascade."""

from __future__ import annotations

from collections.abc import Sequence

from ...driver.sessions.cascades import CHANGING_ACTIONS
from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import Query, SchemaReader
from .choice import ChosenTable


def tables_with_losses(saved: Query, live: Query, chosen: Sequence[ChosenTable]) -> list[str]:
    """The others in which fewer rows than in the file refer to a table that has lost rows. Raises Error."""
    in_file = {(key.table, key.columns) for key in SchemaReader(saved).foreign_keys()}
    keys = [key for key in SchemaReader(live).foreign_keys() if (key.table, key.columns) in in_file]
    names = [table.name for table in chosen]
    parents = [table.name for table in chosen if table.rows_before < table.stored.count]
    found: list[str] = []
    for parent in parents:  # which grows meanwhile
        for key in keys:
            if fold(key.parent) != fold(parent) or key.on_delete not in CHANGING_ACTIONS or key.table in names + found:
                continue
            referring = f"SELECT count({quoted(key.columns[0])}) FROM {quoted(key.table)}"
            if live(referring, [])[0][0] < saved(referring, [])[0][0]:
                found.append(key.table)
                parents.append(key.table)
    return found
