"""Read who an application's members are, from a file or a running database, and find those of one in the other."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from ..applications import Application
from ..applications.application import has_columns
from ..applications.facts import Listed, Tables, TrustTable
from ..cluster.status.application_members import tables_of, tables_sql
from ..driver import Value
from ..sqltext.quoting import quoted
from ..sqltext.schema import Query

Pair = tuple[Listed, Listed]
"""A member as a backup has it, and as it is now."""


@dataclass
class Roster:
    """What one database says about the members."""

    tables: Tables
    members: list[Listed]
    schema: int = 0  # its version; 0 if unknown
    trust: TrustTable | None = None
    certificates: dict[Value, Mapping[str, Value]] = field(default_factory=dict)  # rows without ids, by fingerprint


def identity(member: Listed) -> tuple[object, ...]:
    """What the member itself, or the others, would not accept to be different."""
    return member.name, member.address, member.id, member.certificate


def read_roster(query: Query, application: Application) -> Roster | None:
    """None if the list of members is missing, or not as we know it. Raises what `query` raises."""
    migrations = application.identities.migrations if application.identities else ""
    tables = tables_of(query(tables_sql([*application.member_tables, migrations]), []))
    sql = application.members_sql(tables)
    if not sql:
        return None
    try:
        roster = Roster(tables, [application.member(row) for row in query(sql, [])])
    except (ValueError, TypeError, AttributeError):
        return None
    if application.identities is None:
        return roster
    if has_columns(tables, migrations, "version"):
        [(roster.schema,)] = query(f"SELECT CAST(ifnull(max(version), 0) AS INTEGER) FROM {migrations}", [])
    for trust in application.identities.trust:
        if has_columns(tables, trust.name, f"id type name {trust.fingerprint} {trust.certificate}"):
            columns = [column for column in tables[trust.name] if column != "id"]
            selected = ", ".join(f"+{quoted(column)}" for column in columns)  # servers convert by a declared type
            found = query(f"SELECT {selected} FROM {trust.name} WHERE type = {trust.member_type} ORDER BY id", [])
            rows = [dict(zip(columns, row, strict=True)) for row in found]
            roster.trust, roster.certificates = trust, {row[trust.fingerprint]: row for row in rows}
    return roster


def pair_up(saved: Roster, live: Roster, application: Application) -> list[Pair]:
    """The members that are in both. What belonged to the first of a pair will belong to the second."""
    is_same_cluster = not saved.certificates.keys().isdisjoint(live.certificates)
    unclustered = application.identities.unclustered if application.identities else None
    rules: list[Callable[[Listed, Listed], bool]] = [
        # This comes first, because a member may have been given the former name of another.
        lambda old, new: is_same_cluster and (old.row, old.address) == (new.row, new.address),
        lambda old, new: old.name == new.name,
        lambda old, new: old.address in (new.address, unclustered),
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
