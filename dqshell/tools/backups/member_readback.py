"""Edit the members in a copy of a backup, and read them back to see whether the edits have had their effect.

Before a restore, members.py gives the members in a temporary copy their present names, addresses, ids and certificates,
so that they can start with it. These edits are made for the releases of LXD and Incus that we know. Another one may
have further tables, constraints or triggers, so statements that succeed prove nothing. For example, a table that we do
not know may still refer to a certificate that an edit has deleted.

So the list of members, the Roster, is read from the edited copy. Each present member must have its identity there, and
no foreign key may be newly broken. Otherwise the restore is refused. `saved` is the roster of the backup, and `live`
that of the cluster.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from ...applications import Application
from ...errors import Error
from ...sqltext.quoting import quoted
from ...wire.values import Value
from ...wording import listed, plural
from .member_edits import Edit, missing_certificates
from .roster import Roster, read_roster
from .sqlite_file import EditRejected, SqliteFile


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
    if tables := [repr(name) for name, before in dangled.items() if _dangling_rows(source, name) - before]:
        return f"Adapting the backup would break foreign keys in the {plural(len(tables), 'table')} {listed(tables)}"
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
    missing = missing_certificates(saved, live)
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
