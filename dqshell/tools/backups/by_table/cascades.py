"""Find the tables that may have suffered from the same mistake as the chosen ones, because deletions cascade.

If a profile was deleted, ON DELETE CASCADE has removed its devices too, and a restore of `profiles` alone does not
bring them back. `restore --table` then warns of the other table.

Counts of rows do not show such a loss, because newer rows make up for the lost ones. So the values of each foreign key
are compared. A deletion may have cascaded if all three of these hold:

    in the file, some devices have profile_id = 7
    in the database, no device has profile_id = 7
    in the database, the profile 7 is gone
"""

from __future__ import annotations

from collections.abc import Sequence

from ....sqltext.quoting import fold
from ....sqltext.schema import CHANGING_ACTIONS, ForeignKey, Query, SchemaReader
from .differences import Differences


def tables_with_losses(saved: Query, live: Query, chosen: Sequence[str], is_all_utf8: bool) -> list[str]:
    """The tables into which deletions from the `chosen` ones may have cascaded, directly or not. Raises Error."""
    # CHANGING_ACTIONS are CASCADE, SET NULL and SET DEFAULT. A key counts only if the file has it, too, and if it has
    # as many columns as it refers to (`fits_parent`).
    cascading = {_identity(key) for key in SchemaReader(live).foreign_keys() if key.on_delete in CHANGING_ACTIONS}
    keys = [key for key in SchemaReader(saved).foreign_keys() if key.fits_parent and _identity(key) in cascading]
    differences = Differences(saved, live, is_all_utf8)
    tables = list(chosen)
    for parent in tables:  # the list grows during the loop, so indirect cascades are found, too
        for key in keys:
            if fold(key.parent) != fold(parent) or fold(key.table) in map(fold, tables):
                continue
            unused = differences.lost_values(key.table, key.columns)  # such as the profile_id 7 in the example
            if differences.has_lost_rows(parent, key.parent_columns, unused):
                tables.append(key.table)
    return tables[len(chosen) :]


def _identity(key: ForeignKey) -> tuple[str, ...]:
    """What the same foreign key has in common in two databases."""
    return tuple(map(fold, (key.table, key.parent, *key.columns)))
