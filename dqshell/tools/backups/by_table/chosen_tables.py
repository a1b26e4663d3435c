"""Find the chosen tables in a file and in a database, and refuse those that cannot get the file's rows.

This is the first step of `restore --table`. A table that exists in the database ("live") keeps its present definition,
and gets only the rows from the file ("saved"). So both must have the same columns and types:

    in the file        books(id, title)
    in the database    books(title, id)          accepted, because the order does not matter
    in the database    books(id, title, isbn)    refused: only the database has isbn

A missing table is created as the file defines it, unless its name or that of one of its indexes or triggers is taken.
Also refused are virtual tables, the shadow tables that store their data, and tables that feed them, such as the content
of a full-text index, and tables whose old rows would break an application (see ApplicationCheck).
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from .... import applications
from ....applications.member_facts import ListedMember
from ....driver import Session
from ....errors import ProgrammingError, Refused
from ....render.literals import identifier
from ....shell_command import shell_command
from ....sqltext.quoting import fold, folded_name, quoted
from ....sqltext.schema import Column, Query, SchemaObject, SchemaReader, Table
from ....sqltext.virtual_tables import with_content_from, written_by
from ....wording import did_you_mean, listed, noun_and_names, similar
from ..obstacles import refusal
from ..roster import read_roster
from ..sqlite_file import EditRejected, FileTable, SqliteFile
from ..trial import as_temporary

_MAX_LISTED_NAMES = 10
WHOLE_INSTEAD = "Without --table, you can restore the whole file, but that replaces all other tables, too."


@dataclass
class ChosenTable:
    """A table that gets the rows which the file has for it."""

    stored: FileTable  # those rows, under the name and the definition that the table will have
    saved: list[SchemaObject]  # its definition, indexes and triggers in the file
    live: list[SchemaObject]  # its definition, indexes and triggers in the database; empty if it is missing there
    rows_before: int = 0  # the number of its rows in the database before the restore

    @property
    def name(self) -> str:
        return self.stored.name

    @property
    def exists(self) -> bool:
        return bool(self.live)

    @property
    def has_new_constraints(self) -> bool:
        """Whether its definition or its indexes have changed since the file was made."""
        return not {item.sql for item in self.objects("table", "index")} <= {item.sql for item in self.saved}

    def objects(self, *kinds: str) -> list[SchemaObject]:
        """The objects of these kinds that the table will have: the present ones if it exists, or else the file's."""
        return [item for item in self.live or self.saved if item.kind in kinds]


def named(*tables: str) -> str:
    """List tables for a result, quoted where necessary, so that the user can copy a name into SQL."""
    return listed([identifier(table) for table in tables])


def the_table(*tables: str) -> str:
    """Tables in a sentence, where a bare name would read as a word: "the tables 'a' and 'b'"."""
    return f"the {noun_and_names('table', tables)}"


def objects_of(table: str, objects: Iterable[SchemaObject]) -> list[SchemaObject]:
    """The table with its indexes and triggers, in their order. Automatic indexes, which have no SQL, are left out."""
    return [item for item in objects if item.sql and fold(item.table) == fold(table)]


def count_rows(query: Query, table: str) -> int:
    return int(query(f"SELECT count(*) FROM {quoted(table)}", [])[0][0])


def find_tables(source: SqliteFile, names: Sequence[str]) -> list[FileTable]:
    """The tables of the file that these names mean, each once. Raises Error."""
    tables = {fold(table.name): table for table in source.tables}
    found = []
    for name in names:
        table = tables.get(fold(name)) or tables.get(folded_name(name))
        if table is None:
            raise _no_such_table(source, name)
        if table not in found:
            found.append(table)
    return found


def _no_such_table(source: SqliteFile, name: str) -> ProgrammingError | Refused:
    if source.schema.find(name, "table"):
        return refusal(
            f"{name!r} is an internal table, which cannot be restored alone", "Name only your own tables with --table."
        )
    names = {fold(table.name): named(table.name) for table in source.tables if not table.is_shadow}
    if "," in name:
        advice = "Repeat --table for each table."
    elif near := similar(fold(name), names):
        advice = did_you_mean([names[near[0]]])
    else:
        advice = f"The file has {listed(list(names.values()), _MAX_LISTED_NAMES) or 'no tables'}."
    return ProgrammingError(f"{source.name} has no table {name!r}", advice=advice)


class TableComparison:
    """Compares tables of the file `source` with those of the `database` that `live` queries. Raises Error."""

    def __init__(self, source: SqliteFile, live: Query, database: str) -> None:
        self._source = source
        self._live = live
        self._database = database
        self._saved_objects = source.schema.objects()
        self._live_objects = SchemaReader(live).objects()

    def choose(self, table: FileTable) -> ChosenTable:
        """Pair a table of the file with the one in the database. Raises Refused if the rows cannot be restored."""
        saved = objects_of(table.name, self._saved_objects)
        live = objects_of(table.name, self._live_objects)
        self._refuse_virtual(table, live or saved)
        definition = next((item for item in live if item.is_stored_table), None)
        if definition is None:
            self._refuse_taken_names(table.name, saved)
            return ChosenTable(table, saved, [])
        stored = FileTable(definition, is_shadow=False, columns=self._columns(table), count=table.count)
        return ChosenTable(stored, saved, live, count_rows(self._live, table.name))

    def _refuse_virtual(self, table: FileTable, its_objects: Sequence[SchemaObject]) -> None:
        """Refuse a virtual table, a shadow table, and a table that feeds a virtual table.

        For example, books feeds the full-text index books_fts in two cases: the option `content` of books_fts leads to
        books, or a trigger of books writes to books_fts.
        """
        if table.is_virtual or table.is_shadow:
            raise refusal(
                f"{table.name!r} cannot be restored alone, because it is a virtual table, or holds a part of the data "
                "of one",
                WHOLE_INSTEAD,
            )
        fed = with_content_from(table.name, self._live_objects)
        fed |= written_by(its_objects, self._live_objects + self._saved_objects)
        if fed:
            raise refusal(
                f"{the_table(table.name)} cannot be restored alone, because it supplies the data of the virtual table "
                f"{listed([repr(name) for name in sorted(fed)])}, which would then be out of date",
                WHOLE_INSTEAD,
            )

    def _refuse_taken_names(self, table: str, saved: Sequence[SchemaObject]) -> None:
        """Refuse to create a missing table if the database already uses its name, or that of its index or trigger.

        This happens if the table was renamed after the backup, because its indexes and triggers keep their names.
        """
        needed = {(item.kind == "trigger", fold(item.name)) for item in saved}  # triggers have a separate namespace
        taken = [
            f"the {item.kind} {item.name!r}" + (f" on {the_table(item.table)}" if item.table != item.name else "")
            for item in self._live_objects
            if (item.kind == "trigger", fold(item.name)) in needed
        ]
        if taken:
            raise refusal(
                f"{the_table(table)} cannot be created with its indexes and triggers, because {self._database} already "
                f"has {listed(taken)}",
                f"If {table!r} was renamed after the backup, rename it back. Otherwise, rename what is in the way, and "
                "run the restore again. To rename an index, a trigger or a view, drop it and create it under another "
                "name.",
            )

    def _columns(self, table: FileTable) -> list[str]:
        """The columns to copy into an existing table. Raises Refused if they differ in more than their order."""
        saved, live = self._source.schema.table(table.name), SchemaReader(self._live).table(table.name)
        if saved is None or live is None:
            raise refusal(f"{the_table(table.name)} has just been dropped", "Run the restore again.")
        if differences := list(self._differences(saved, live)):
            raise refusal(
                f"the columns of {the_table(table.name)} differ: {'; '.join(differences)}",
                "In a copy of the file, give the table the same columns as in the database, for example with "
                "sqlite3. Then restore from that copy.",
            )
        if saved.hidden_rowid and not live.hidden_rowid:
            return table.columns[1:]  # the file's rows begin with their rowid, which the live table cannot take
        return table.columns

    def _differences(self, saved: Table, live: Table) -> Iterator[str]:
        file, database = self._source.name, self._database
        in_file = {fold(column.name): column for column in saved.columns}
        in_database = {fold(column.name): column for column in live.columns}
        for place, own, others in (database, in_database, in_file), (file, in_file, in_database):
            if only := [repr(column.name) for name, column in own.items() if name not in others]:
                yield f"only {place} has {listed(only)}"
        for name, column in in_database.items():
            if name in in_file and _kind_of(column) != _kind_of(in_file[name]):
                yield f"{column.name!r} is {_kind_of(column)} in {database}, but {_kind_of(in_file[name])} in {file}"


def _kind_of(column: Column) -> str:
    """The properties of a column that can change a stored value. A primary key may turn NULL into a number."""
    words = column.type.upper().split() or ["untyped"]
    if column.is_generated:
        words.append("GENERATED")
    if column.key_position:
        words.append("PRIMARY KEY")
    return " ".join(words)


def rehearse(source: SqliteFile, table: ChosenTable) -> int:
    """Load the table into a temporary one on this machine, and return the bytes that it needs, with its indexes.

    If a UNIQUE index on books(title) was added after the backup, two old rows with the same title no longer fit. This
    shows that before the cluster is changed. The size decides whether the restore needs batches.

    Raises Refused if a row breaks a constraint, and Error if this machine lacks the room, a function or a collation.
    """
    name, columns = quoted(table.name), ", ".join(table.stored.columns)
    # As in any restore, a row that broke a CHECK at the time of the backup comes back as it was. So CHECK constraints
    # are tested only if the table's definition (`stored.sql`) differs from the one in the file (`saved`).
    has_same_checks = any(item.sql == table.stored.sql for item in table.saved)
    try:
        source.query(f"PRAGMA ignore_check_constraints={int(has_same_checks)}")
        source.query(as_temporary(table.stored.sql))
        source.query(f"INSERT OR ABORT INTO temp.{name} ({columns}) SELECT {columns} FROM main.{name}")
        for index in table.objects("index"):
            source.query(as_temporary(index.sql))
        return source.bytes_in_use("temp")
    except EditRejected as error:
        raise refusal(
            f"a row in {source.name} breaks a constraint that {the_table(table.name)} has now: {error.message}",
            "Correct such rows in a copy of the file, with sqlite3, and restore from that copy.",
        ) from None
    finally:
        source.query(f"DROP TABLE IF EXISTS temp.{name}")  # it would hide the file's table


# The tables of an application.


class ApplicationCheck:
    """Checks tables for the application that has made the file `source`. `live` queries the database. Raises Error.

    An application such as LXD lists its members in its database. A restore of the whole file keeps their present
    identities (see ../members.py), but `restore --table` copies the rows as they are. So a table is refused if:

        the application knows its members by it, so that old rows could lock them out
        it has the version of the schema, which describes all other tables
        it refers to members by id, and a member has another id than in the file
        it has rows of a member that joined after the file was made, which the restore would delete

    The other tables get only warnings, for example that the application needs a restart.

    `_saved` and `_live` are the lists of members in the file and in the database; None if there is no such list. In
    this class, the id of a member means `member.row`, the id of its row in the application's table of members. That is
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
