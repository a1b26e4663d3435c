"""Make the statements that put the members' present certificates into a copy of a backup.

The members of LXD and Incus let each other in only if their database has the other's certificate. If node2 got a new
one after the backup, a restore would lock it out. So members.py edits a temporary copy of the backup first: it deletes
the old entry of node2 from the table of trusted certificates, and inserts the present one. A Roster is what one
database says about the members; `saved` is that of the backup, and `live` that of the cluster. Its `certificates` are
the members' entries in that table, by fingerprint. The entries of clients are not among them.

A `Pair` is one member, as the backup lists it and as the cluster does. A `TrustTable` describes the table of trusted
certificates. If it has a `link`, the certificates themselves are in another table, and a third one connects the two.

The statements run on the copy with the application's triggers, and without its foreign keys. So nothing cascades: rows
that depend on a replaced certificate are deleted here if we know their table. In any other table they are left
dangling, and member_readback.py then reports that the schema is not one that we know.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import count

from ...applications.facts import IdentityColumns, TrustTable
from ...sqltext.quoting import quoted
from ...sqltext.schema import ForeignKey
from ...wire.values import Value
from .member_edits import Edit
from .roster import Pair, Roster, Row, TrustEntry
from .sqlite_file import SqliteFile


def missing_certificates(saved: Roster, live: Roster) -> dict[Value, TrustEntry]:
    """The present entries that the backup lacks, or has without their certificate."""
    return {
        key: entry
        for key, entry in live.certificates.items()
        if key not in saved.certificates or (entry.pem and not saved.pem(key))
    }


class CertificateEdits:
    """The edits for the file `source`, whose roster `saved` has its certificates in the form `trust`."""

    def __init__(self, identities: IdentityColumns, trust: TrustTable, source: SqliteFile, saved: Roster) -> None:
        self._dependents = identities.dependents
        self._trust = trust
        self._source = source
        self._saved = saved
        self._ids: dict[str, Iterator[int]] = {}  # the unused ids, by table

    def replace(self, live: Roster, pairs: Sequence[Pair]) -> Iterator[Edit]:
        """Add the certificates that the backup lacks, in place of the former ones of the same members.

        Any entry with the fingerprint of an added certificate is deleted first. The backup may have such an entry
        without the certificate's text, or for a client that has become a member since. Entries that both sides have get
        their present names.
        """
        trust, saved = self._trust, self._saved
        added = missing_certificates(saved, live)
        for key in [*self._outdated(live, pairs, added.values()), *added]:
            yield from self._remove(key)
        renamed = {
            key: entry.name
            for key, entry in live.certificates.items()
            if key not in added and entry.name != saved.certificates[key].name
        }
        for key in renamed:  # LXD's triggers refuse a name that another entry has, even for a moment
            yield f"UPDATE {trust.name} SET name = hex(randomblob(16)) WHERE {trust.fingerprint} = ?", [key]
        for key, name in renamed.items():
            yield f"UPDATE {trust.name} SET name = ? WHERE {trust.fingerprint} = ?", [name, key]
        for entry in added.values():
            yield from self._add(entry)

    def _outdated(self, live: Roster, pairs: Sequence[Pair], added: Collection[TrustEntry]) -> list[Value]:
        """The fingerprints of the backup's entries that the `added` certificates replace.

        The candidates are the `former` entries, which the backup has and the cluster lacks. The cluster may have lost
        one by accident, so a candidate is deleted only if its name shows that it is replaced. For example, an added
        entry named web replaces a candidate named web. If the member web is called node2 in the backup, the entry
        replaces a candidate named node2, too.

        But an entry keeps the name with which its member joined, so it may match neither name of a renamed member.
        Therefore, if there are enough added entries for all members in `pairs`, every candidate is deleted, except
        those of members that have left the cluster.
        """
        saved = self._saved
        former = {key: entry.name for key, entry in saved.certificates.items() if key not in live.certificates}
        names = {entry.name for entry in added}
        names |= {old.name for old, new in pairs if new.name in names}
        if len(added) >= len(pairs):
            left = {member.name for member in saved.members} - {old.name for old, _ in pairs}
            names |= set(former.values()) - left
        return [key for key, name in former.items() if name in names]

    def _remove(self, fingerprint: Value) -> Iterator[Edit]:
        trust = self._trust
        is_it = f"{trust.fingerprint} = ?"
        if link := trust.link:
            its_links = f"{link.identity_id} IN (SELECT id FROM {trust.name} WHERE {is_it})"
            its_certificates = f"id IN (SELECT {link.certificate_id} FROM {link.name} WHERE {its_links})"
            yield f"DELETE FROM {link.certificates} WHERE {its_certificates}", [fingerprint]
            yield f"DELETE FROM {link.name} WHERE {its_links}", [fingerprint]
        for sql in self._cascade(trust.name, is_it):
            yield sql, [fingerprint]

    def _cascade(self, table: str, condition: str, followed: Sequence[ForeignKey] = ()) -> Iterator[str]:
        """Yield the statements that delete the rows of `table` that meet `condition`.

        The rows that refer to them are deleted first, but only in the tables that we know (`_dependents`). `followed`
        has the foreign keys that have led to this table.
        """
        for key in self._source.schema.foreign_keys_to(table):
            if key.table in self._dependents and key not in followed:  # a table may refer to itself
                parents = f"SELECT {quoted(key.parent_columns[0])} FROM {table} WHERE {condition}"
                yield from self._cascade(key.table, f"{quoted(key.columns[0])} IN ({parents})", [*followed, key])
        yield f"DELETE FROM {table} WHERE {condition}"

    def _add(self, entry: TrustEntry) -> Iterator[Edit]:
        identity_id = self._new_id(self._trust.name)
        yield self._insert(self._trust.name, {"id": identity_id, **entry.row})
        link = self._trust.link
        if link is None:
            return
        for row in entry.linked:
            # Fingerprints are unique, and the backup may have this one without its identity.
            same = f"FROM {link.certificates} WHERE fingerprint = ?"
            yield f"DELETE FROM {link.name} WHERE {link.certificate_id} IN (SELECT id {same})", [row["fingerprint"]]
            yield f"DELETE {same}", [row["fingerprint"]]
            certificate_id = self._new_id(link.certificates)
            yield self._insert(link.certificates, {"id": certificate_id, **row})
            yield self._insert(link.name, {link.identity_id: identity_id, link.certificate_id: certificate_id})

    def _insert(self, table: str, row: Row) -> Edit:
        columns = [column for column in row if column in self._saved.tables[table]]
        into = f"{table} ({', '.join(map(quoted, columns))})"
        return f"INSERT INTO {into} VALUES ({', '.join('?' * len(columns))})", [row[column] for column in columns]

    def _new_id(self, table: str) -> int:
        """An id that the backup has never used. A used one would inherit the rows that refer to its former owner."""
        if table not in self._ids:
            used = self._source.query(f"SELECT max(id) FROM {table}")
            if self._source.has_sequence:
                used += self._source.query("SELECT seq FROM sqlite_sequence WHERE name = ?", [table])
            self._ids[table] = count(1 + max((id for (id,) in used if isinstance(id, int)), default=0))
        return next(self._ids[table])
