"""Give the members in a copy of a backup the identities that they have now, and check the result.

LXD and Incus list their members in a table. A member finds its row there by its address when it starts, and remembers
the id. Its node in dqlite has the same id. So if node2 has moved from 10.0.0.2 to 10.0.0.7 since the backup, it could
not start after a restore. members.py therefore runs these edits on a temporary copy of the backup, and restores that.
Each Pair is one member: `old` as the backup has it, and `new` as it is now.

The others let a member in only if the database has its certificate. If node2 got a new one after the backup, its old
entry in the table of trusted certificates is deleted, and the present one inserted. A `TrustTable` describes that
table. If it has a `link`, the certificates themselves are in another table, and a third one connects the two. All else
about a member, such as its roles, its groups and its instances, is data, and stays as the backup has it.

A Roster is what one database says about the members; `saved` is that of the backup, and `live` that of the cluster. Its
`certificates` are the members' entries in the trusted table, by fingerprint. The entries of clients are not among them.

The statements run on the copy with the application's triggers, and without its foreign keys. So nothing cascades: rows
that depend on a replaced certificate are deleted here if we know their table. In any other table they are left
dangling, and `edit_and_check` then reports that the schema is not one that we know.

The edits are made for the releases of LXD and Incus that we know. Another one may have further tables, constraints or
triggers, so statements that succeed prove nothing. The Roster is therefore read back from the edited copy. Each present
member must have its identity there, and no foreign key may be newly broken. Otherwise the restore is refused.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import count

from ...applications import Application
from ...applications.member_facts import IdentityColumns, TrustTable
from ...errors import Error
from ...sqltext.quoting import quoted
from ...sqltext.schema import ForeignKey, SchemaReader
from ...wire.values import Value
from ...wording import listed, noun_and_names, plural
from .roster import Pair, Roster, Row, TrustEntry, read_roster
from .sqlite_file import EditRejected, SqliteFile

type Edit = tuple[str, Sequence[Value]]


def set_column(table: str, column: str, pairs: Sequence[Pair]) -> Iterator[Edit]:
    """Give the members their present values in this column, which is `name` or `address`."""
    changed = [(old, new) for old, new in pairs if getattr(old, column) != getattr(new, column)]
    for old, _ in changed:  # the values are unique, and two members may have swapped theirs
        yield f"UPDATE {table} SET {column} = randomblob(16) WHERE id = ?", [old.row]
    for old, new in changed:
        yield f"UPDATE {table} SET {column} = ? WHERE id = ?", [getattr(new, column), old.row]


def lower_versions(table: str, pairs: Sequence[Pair]) -> Iterator[Edit]:
    """Lower each member's version in the backup to its present one, if the backup's is higher.

    A member does not start while another is listed as newer.
    """
    for old, new in pairs:
        for column, number in new.version.items():
            if old.version.get(column, 0) > number:
                yield f"UPDATE {table} SET {column} = ? WHERE id = ?", [number, old.row]


def renumber(identities: IdentityColumns, saved: Roster, pairs: Sequence[Pair], schema: SchemaReader) -> Iterator[Edit]:
    """Give the members their present ids, also in all rows that refer to them.

    Edits that go by the old ids must come first. `member.row` is a member's id in the application's table of members.
    """
    ids = {old.row: new.row for old, new in pairs if old.row != new.row}
    if not ids:
        return
    highest = max(*ids.values(), *(member.row for member in saved.members))
    for member in saved.members:
        if member.row not in ids and member.row in ids.values():  # it has left, and another one has its id
            highest += 1
            ids[member.row] = highest
    # Each item is a table, its column with a member's id, and an SQL condition for the rows in which that applies.
    places = [(identities.table, "id", "true")]
    places += [(key.table, key.columns[0], "true") for key in schema.foreign_keys_to(identities.table)]
    places += [place for place in identities.references if place[0] in saved.tables]
    # An id moves in two steps, such as 2 to -6 and then -6 to 5, so that no two rows have the same id in between.
    moves = [(old, -1 - new) for old, new in ids.items()] + [(-1 - new, new) for new in ids.values()]
    for table, column, condition in dict.fromkeys(places):
        update = f"UPDATE {quoted(table)} SET {quoted(column)} = ? WHERE {quoted(column)} = ? AND {condition}"
        for before, after in moves:
            yield update, [after, before]
    if "sqlite_sequence" in saved.tables:
        yield "UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = ?", [highest, identities.table]


def _missing_certificates(saved: Roster, live: Roster) -> dict[Value, TrustEntry]:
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
        added = _missing_certificates(saved, live)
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


# Applying the edits, and reading the members back.


def edit_and_check(
    source: SqliteFile, edits: Sequence[Edit], application: Application, saved: Roster, live: Roster
) -> str:
    """Apply the edits to `source`, and check the result. Raises Error.

    Returns a sentence on why the `live` members could not run with the edited file, or "" if they could.
    """
    if fault := _uncopyable_certificates(source, saved, live):
        return fault
    restored: Roster | None = saved  # without edits, the backup is restored as it is
    dangled = {}  # by table, the foreign keys that are broken even before the edits
    if edits:
        for table in source.stored_tables:
            with suppress(Error):  # SQLite cannot check a key whose parent has no unique index; it never worked
                dangled[table.name] = _dangling_rows(source, table.name)
        try:
            source.amend(edits)
        except EditRejected as error:
            return f"A constraint or trigger in the backup rejects their details, with the error {error.message!r}"
        restored = read_roster(source.query, application)
    if restored is None or not _has_identities(restored, saved, live):
        return "An attempt on a copy of the backup failed to set their ids, names, addresses and certificates"
    if tables := [name for name, before in dangled.items() if _dangling_rows(source, name) - before]:
        return f"Adapting the backup would break foreign keys in the {noun_and_names('table', tables)}"
    return ""


def _uncopyable_certificates(source: SqliteFile, saved: Roster, live: Roster) -> str:
    """Say which of the members' certificates the backup lacks, and dqshell cannot copy into it; or return "".

    `roster.certificates` has the entries by which the application trusts its members, by fingerprint. `entry.pem` is
    the text of an entry's certificate, and `roster.pem(fingerprint)` looks that text up. Both are "" if no text was
    found. There are two obstacles:

    1. The backup lacks an entry, and we have no text to copy. That is harmless if each member has its certificate in
       its own row (`member.certificate`), because no member depends on these entries then.
    2. `live.strays` are rows that seem to hold a member's certificate, in a table that dqshell does not know. Such a
       row is harmless if the backup has the same row, or if one of its values is a fingerprint whose certificate the
       backup has.

    The second check is skipped if the cluster has certificates in the known table, and the backup has all of those.
    Such a backup was made with the present members' certificates.
    """
    missing = _missing_certificates(saved, live)
    without_pem = [str(entry.name) for entry in missing.values() if not entry.pem]
    if without_pem and not all(member.certificate for member in live.members):
        return (
            f"The present certificate of {listed(without_pem)} is not in the backup, and dqshell did not find "
            "it in the running database either"
        )
    if live.has_certificates and not missing:
        return ""
    tables = {
        repr(stray.table)
        for stray in live.strays
        if not stray.is_in(source.query) and not any(map(saved.pem, stray.values.values()))
    }
    if tables:
        return (
            "dqshell does not know how their certificates are stored in the "
            f"{plural(len(tables), 'table')} {listed(sorted(tables))}"
        )
    return ""


def _has_identities(restored: Roster, saved: Roster, live: Roster) -> bool:
    """Whether all `live` members have their row and their certificate in the `restored` roster.

    `member.row` is a member's id in the application's table.
    """
    found = {(member.row, member.name, member.address) for member in restored.members}
    if any((member.row, member.name, member.address) not in found for member in live.members):
        return False
    # The application finds a certificate by its fingerprint. If the backup has a certificate for it, we expect that
    # text, because the live text may be the very damage that the restore is to undo.
    present = {key: entry.pem for key, entry in live.certificates.items() if entry.pem}
    return all(restored.pem(key) == (saved.pem(key) or pem) for key, pem in present.items())


def _dangling_rows(source: SqliteFile, table: str) -> Counter[tuple[Value, Value]]:
    """How many rows break each foreign key of a table, by the key's parent table and number.

    The rows are only counted, because the edits may change their rowids.
    """
    return Counter((parent, key) for _, _, parent, key in source.query(f"PRAGMA foreign_key_check({quoted(table)})"))
