"""Read an application's list of members from a backup or a running database, and match the members of two lists.

An application such as LXD keeps its members and their certificates in tables of its own. Before a restore, members.py
compares the Roster of the backup (`saved`) with that of the cluster (`live`). A member may have been renamed or moved
in between, so `pair_up` tries three rules in turn:

    in the backup              in the cluster             they are the same member because
    id 2, node2, 10.0.0.2      id 2, web, 10.0.0.2        id and address are equal, and the lists share a certificate
    id 3, node3, 10.0.0.3      id 5, node3, 10.0.0.7      the name is equal
    id 4, node4, 10.0.0.4      id 6, mail, 10.0.0.4       the address is equal

A release whose tables we do not know may keep the members' certificates elsewhere. So a text counts as a "stray"
certificate if its column has a name such as "certificate" or "fingerprint", and its row belongs to a member. An example
is the row ('node2', '-----BEGIN ...') in a table peers(name, certificate). We cannot put strays into a backup. But
member_edits.py can tell a backup of the same members, which has them already, from one of other members, which would
lock the present ones out.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from ...applications import Application
from ...applications.application import has_columns
from ...applications.member_facts import ListedMember, Tables, TrustTable
from ...cluster.status.application_members import tables_of, tables_sql
from ...sqltext.quoting import quoted, text_literal
from ...sqltext.schema import Query, SchemaReader
from ...wire.values import Value

_CERTIFICATE_COLUMN = re.compile(r"(^|_)(cert|certificate|fingerprint|identifier|pem|public_key)$", re.IGNORECASE)
_TABLES_OF_IMAGES = ("images", "images_source")  # their fingerprints and certificates are no member's

type Pair = tuple[ListedMember, ListedMember]
"""A member as a backup has it, and as it is now."""


type Row = Mapping[str, Value]
"""The values of a row by column, without its id."""


@dataclass(frozen=True)
class TrustEntry:
    """A member's entry in the table of those whom the application trusts."""

    row: Row
    pem: str  # the certificate that the application accepts for it; "" if there is none
    linked: Sequence[Row] = ()  # its rows in a separate table of certificates, the oldest first

    @property
    def name(self) -> Value:
        """The name that the member had when it joined. Renaming the member does not change it."""
        return self.row["name"]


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


@dataclass
class Roster:
    """What one database says about the members."""

    tables: Tables
    members: list[ListedMember]
    schema: int = 0  # the version of the application's schema; 0 if unknown
    trust: TrustTable | None = None  # the layout of its table of trusted certificates, if we know it
    certificates: dict[Value, TrustEntry] = field(default_factory=dict)  # of members only, by fingerprint
    strays: Sequence[StrayCertificates] = ()  # what looks like the members' certificates in other places

    @property
    def has_certificates(self) -> bool:
        """Whether any certificate of a member was found in a form that we know."""
        return any(entry.pem for entry in self.certificates.values())

    @property
    def release(self) -> tuple[int, ...]:
        """The version of the newest member, as numbers that grow with each release: of the schema, then of the API."""
        newest = max(tuple(member.version.values()) for member in self.members)
        # `newest[0]` is that member's version of the schema. `newest` is empty if the list has no versions.
        return (max(self.schema, newest[0]), *newest[1:]) if newest else ()

    @property
    def oldest_release(self) -> tuple[int, ...]:
        """The version of the oldest member. The application upgrades its data only when all members are upgraded."""
        return min((tuple(one.version.values()) for one in self.members if not one.is_pending), default=())

    def pem(self, fingerprint: Value) -> str:
        """The text of the certificate that the application accepts for this fingerprint; "" if there is none."""
        return self.certificates[fingerprint].pem if fingerprint in self.certificates else ""


def identity(member: ListedMember) -> tuple[object, ...]:
    """The values that a restore must not change, or the member would not start, or be refused by the others."""
    return member.name, member.address, member.id, member.certificate


def have_same_address(one: ListedMember, other: ListedMember) -> bool:
    """Whether both have an address, and it is the same. Some releases of Juju keep no addresses."""
    return bool(one.address) and one.address == other.address


def read_roster(query: Query, application: Application) -> Roster | None:
    """Read the members and their certificates. Raises what `query` raises.

    Returns None if the list of members is missing, or not as we know it. Certificates are read only if the application
    has `identities`, which say in which tables they are.
    """
    migrations = application.identities.migrations if application.identities else ""
    tables = tables_of(query(tables_sql([*application.member_tables, migrations]), []))
    sql = application.members_sql(tables)
    if not sql:
        return None
    try:
        roster = Roster(tables, [application.member(row) for row in query(sql, [])])
    except ValueError, TypeError, AttributeError:
        return None
    if application.identities is None:
        return roster
    if has_columns(tables, migrations, "version"):
        [(roster.schema,)] = query(f"SELECT CAST(ifnull(max(version), 0) AS INTEGER) FROM {migrations}", [])
    trust = application.identities.trust_in(tables)
    if trust and has_columns(tables, trust.name, f"id {trust.fingerprint}"):
        roster.trust, roster.certificates = trust, _read_trusted(query, tables, trust)
    roster.strays = _find_strays(query, application.identities.table, roster.members, roster.certificates)
    if roster.trust and roster.has_certificates:  # these tables were understood, so what they hold is not stray
        roster.strays = [stray for stray in roster.strays if stray.table not in roster.trust.columns]
    return roster


def _read_trusted(query: Query, tables: Tables, trust: TrustTable) -> dict[Value, TrustEntry]:
    """Read the members' entries in the table of trusted certificates, by fingerprint. Clients are left out."""

    def rows(table: str, first: str, rest: str) -> list[tuple[Value, Row]]:
        """Read rows of `table` under the alias `r`, each paired with the value of the expression `first`.

        `rest` is the SQL after the table: its joins and its WHERE clause.
        """
        columns = [column for column in tables[table] if column != "id"]
        selected = ", ".join(f"+r.{quoted(column)}" for column in columns)  # + stops conversions by declared type
        found = query(f"SELECT +{first}, {selected} FROM {table} AS r {rest} ORDER BY r.id", [])
        return [(value, dict(zip(columns, values, strict=True))) for value, *values in found]

    linked: list[tuple[Value, Row]] = []
    if link := trust.link:
        joins = (
            f"JOIN {link.name} AS link ON link.{link.certificate_id} = r.id "
            f"JOIN {trust.name} AS t ON t.id = link.{link.identity_id} WHERE t.type = {trust.member_type}"
        )
        linked = rows(link.certificates, f"t.{trust.fingerprint}", joins)
    trusted = {}
    for stored, row in rows(trust.name, trust.certificate_sql("r"), f"WHERE r.type = {trust.member_type}"):
        fingerprint, pem = row[trust.fingerprint], ""
        with suppress(ValueError):
            pem = trust.pem_in(stored)
        trusted[fingerprint] = TrustEntry(row, pem, [one for owner, one in linked if owner == fingerprint])
    return trusted


def pair_up(saved: Roster, live: Roster, application: Application) -> list[Pair]:
    """The members that are in both rosters. A restore gives the rows of each saved member to its live partner.

    A member's `row` is its id in the application's table. It `is_pending` if it has not finished joining. `unclustered`
    is the address that the application gives to a server outside any cluster; such a member of the backup matches any
    address.
    """
    is_same_cluster = not saved.certificates.keys().isdisjoint(live.certificates)
    unclustered = application.identities.unclustered if application.identities else None
    rules: list[Callable[[ListedMember, ListedMember], bool]] = [
        # This comes first, because a member may have been given the former name of another.
        lambda old, new: is_same_cluster and (old.row, old.address) == (new.row, new.address),
        lambda old, new: old.name == new.name,
        lambda old, new: have_same_address(old, new) or old.address == unclustered,
    ]
    olds, news = list(saved.members), list(live.members)
    pairs = []
    for is_same in rules:
        for new in list(news):
            # A member that was still joining at the time of the backup lacks most of its rows there.
            old = next((old for old in olds if is_same(old, new) and (new.is_pending or not old.is_pending)), None)
            if old is not None:
                pairs.append((old, new))
                olds.remove(old)
                news.remove(new)
    return pairs


def _find_strays(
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
