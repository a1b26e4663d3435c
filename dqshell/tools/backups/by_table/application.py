"""Refuse to restore single tables where that would break an application, and warn of lesser risks.

An application such as LXD lists its members in its database. A restore of the whole file keeps their present identities
(see ../members.py), but `restore --table` copies the rows as they are. So a table is refused if:

    the application knows its members by it, so that old rows could lock them out
    it has the version of the schema, which describes all other tables
    it refers to members by id, and a member has another id than in the file
    it has rows of a member that joined after the file was made

For example, if node3 has joined since the backup, and has rows in the chosen table, the restore would delete these
rows, and is refused. For the other tables, this module only warns, for example that the application needs a restart.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from .... import applications
from ....applications.facts import ListedMember
from ....driver import Session
from ....shell_command import shell_command
from ....sqltext.quoting import quoted
from ....sqltext.schema import Query, SchemaReader
from ....wording import listed
from ..roster import read_roster
from ..sqlite_file import SqliteFile
from .choice import WHOLE_INSTEAD, the_table


class ApplicationCheck:
    """Checks tables for the application that has made the file `source`. `live` queries the database. Raises Error.

    `_saved` and `_live` are the lists of members in the file and in the database; None if there is no such list. In
    this module, the id of a member means `member.row`, the id of its row in the application's table of members. That is
    not its id in dqlite.
    """

    def __init__(self, session: Session, source: SqliteFile, live: Query) -> None:
        self._source = source
        self._query = live
        application = applications.by_tables(source.content, session.network.application) or applications.PLAIN
        self._saved = read_roster(source.query, application)
        if self._saved is None and not application.uses(session.database):  # only some table names matched by chance
            application = applications.PLAIN
        self._application = application
        self._live = read_roster(live, application) if self._saved else None

    def objection(self, table: str) -> tuple[str, str] | None:
        """Why this table of the file must not be restored alone, and what to do instead; None if it may be.

        `identities.table` is the application's table of members, and `identities.migrations` that of its schema
        version.
        """
        title, identities = self._application.title, self._application.identities
        alone = f"{the_table(table)} cannot be restored alone"
        whole = (
            f"{WHOLE_INSTEAD} Before a whole restore, dqshell checks that the file fits the cluster's present members."
        )
        if self._application.knows_members_by(table):
            return (
                f"{alone}, because {title} identifies its members by this table. Old rows could lock members out of "
                "the cluster",
                whole,
            )
        if identities is None:  # it is not known how this application's tables refer to members
            return None
        if table == identities.migrations:
            return f"{alone}, because it records the schema version of all other tables of {title}", whole
        renumbered = self._renumbered_members()
        if renumbered and self._member_columns(self._source.query, table):
            return (
                f"{alone}, because its rows refer to the members of {title} by id, and the id of {renumbered} has "
                f"changed since {self._source.name} was made",
                f"{WHOLE_INSTEAD} A whole restore adapts the ids to the present members.",
            )
        if losing := [member.name for member in self._new_members() if self._has_rows(table, member)]:
            return (
                f"{self._source.name} was made before {listed(losing)} joined the cluster, so {the_table(table)} "
                f"would lose its rows for {listed(losing)}",
                f"Use a newer backup, or undo only the mistake: see `{shell_command('dqshell', 'history', '--help')}`.",
            )
        return None

    def _member_columns(self, query: Query, table: str) -> list[str]:
        """The columns of a table that refer to a member by its id."""
        identities = self._application.identities
        keys = SchemaReader(query).foreign_keys(table)
        return [key.columns[0] for key in keys if identities and key.parent == identities.table]

    def _has_rows(self, table: str, member: ListedMember) -> bool:
        return any(
            self._query(f"SELECT 1 FROM {quoted(table)} WHERE {quoted(column)} = {member.row} LIMIT 1", [])
            for column in self._member_columns(self._query, table)
        )

    def _new_members(self) -> list[ListedMember]:
        """The members that have joined since the file was made, or were still joining then (`is_pending`).

        The file lacks their rows, such as those of their storage pools and networks.
        """
        if self._saved is None or self._live is None:
            return []
        known = {member.row for member in self._saved.members if not member.is_pending}
        return [member for member in self._live.members if member.row not in known]

    def _renumbered_members(self) -> str:
        """The names of the members that have another id than in the file, as after the cluster was rebuilt."""
        if self._saved is None or self._live is None:
            return ""
        ids = {member.name: member.row for member in self._saved.members}
        return listed([member.name for member in self._live.members if ids.get(member.name, member.row) != member.row])

    def warnings(self, tables: Sequence[str]) -> Iterator[str]:
        application = self._application
        if self._saved and self._live and self._saved.schema != self._live.schema:
            yield (
                f"{self._source.name} is from another release of {application.title}. dqshell has not checked whether "
                f"the present release can use the file's rows, so test {application.title} after the restore"
            )
        new = listed([member.name for member in self._new_members()])
        for table in tables:
            if new and self._member_columns(self._source.query, table):
                yield (
                    f"{self._source.name} was made before {new} joined the cluster. After the restore, "
                    f"{the_table(table)} will have no rows for {new}. If you need such rows, use a newer backup"
                )
        if overlooked := [table for table in tables if application.overlooks_restore_of(table)]:
            yield (
                f"{application.title} may not notice the restored rows of {the_table(*overlooked)} until it is "
                f"restarted. Right after the restore, {application.how_to_restart_all()}"
            )
