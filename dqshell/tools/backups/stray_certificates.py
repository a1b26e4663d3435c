"""Find what looks like the members' certificates in a release whose tables we do not know.

The members of LXD and Incus let each other in only if their database has the other's certificate. A later release may
keep these in a new table. So this module guesses: a text counts if its column has a name such as "certificate" or
"fingerprint", and its row belongs to a member. An example is the row ('node2', '-----BEGIN ...') in a table peers(name,
certificate).

We cannot put such "stray" certificates into a backup. But member_readback.py can tell a backup of the same members,
which has them already, from one of other members, which would lock the present ones out.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...applications.facts import ListedMember
from ...sqltext.quoting import quoted, text_literal
from ...sqltext.schema import Query, SchemaReader
from ...wire.values import Value

_CERTIFICATE_COLUMN = re.compile(r"(^|_)(cert|certificate|fingerprint|identifier|pem|public_key)$", re.IGNORECASE)
_TABLES_OF_IMAGES = ("images", "images_source")  # their fingerprints and certificates are no member's


class StrayCertificates(NamedTuple):
    """The certificates and fingerprints in one row that belongs to a member."""

    table: str
    values: dict[str, str]  # by column

    def is_in(self, query: Query) -> bool:
        """Whether another database has these values in a row of the same table."""
        columns = {name for (name,) in query("SELECT name FROM pragma_table_info(?)", [self.table])}
        if not columns.issuperset(self.values):
            return False
        condition = " AND ".join(f"{quoted(column)} = ?" for column in self.values)
        return bool(query(f"SELECT 1 FROM {quoted(self.table)} WHERE {condition}", list(self.values.values())))


def find_strays(
    query: Query, members_table: str, members: Sequence[ListedMember], fingerprints: Iterable[Value]
) -> list[StrayCertificates]:
    """Find the texts that look like certificates in the rows that belong to members.

    A row belongs to a member if it is the member's own row in `members_table`, has a foreign key to that row, or has
    the member's name or fingerprint in any column.
    """
    schema = SchemaReader(query)
    ids = ", ".join(str(member.row) for member in members)
    names = ", ".join(text_literal(str(name)) for name in [*(member.name for member in members), *fingerprints])
    references = {(key.table, key.columns[0]) for key in schema.foreign_keys_to(members_table)}
    references.add((members_table, "id"))
    strays = []
    for table in schema.stored_tables():
        columns = [column.name for column in table.writable_columns]
        wanted = list(filter(_CERTIFICATE_COLUMN.search, columns))
        if not wanted or table.name in _TABLES_OF_IMAGES:
            continue
        selected = ", ".join(f"+{quoted(column)}" for column in wanted)  # servers convert by a declared type
        belongs = " OR ".join(  # without the plus, the name "1" would equal the number 1
            f"+{quoted(column)} IN ({ids if (table.name, column) in references else names})" for column in columns
        )
        for row in query(f"SELECT {selected} FROM {quoted(table.name)} WHERE {belongs}", []):
            by_column = zip(wanted, row, strict=True)
            texts = {column: value for column, value in by_column if value and isinstance(value, str)}
            if texts:
                strays.append(StrayCertificates(table.name, texts))
    return strays
