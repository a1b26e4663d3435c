"""Restore some tables of a file: make the plan, tell the user what it will do, and replace the rows.

`dqshell restore --table books --force shop.db shop` replaces the rows of books, and leaves all other tables alone.
TableRestore narrows the file to the chosen tables, and then works like the Restore of a whole file (../restore.py). Its
constructor makes the checks, and changes nothing in the database:

    1. Can each table get the file's rows, and do they fit its constraints (chosen_tables.py)?
    2. Can the old rows stay until the new ones are complete? Unlike a whole restore, this one never drops them first.
    3. Would a foreign key refer to a missing row (dangling_keys.py), or to the wrong one (differences.py)?

If the last check fails, the advice has the command that restores the related tables too, and says how many newer rows
that would cost.

TableLoader then does the writing. Small tables are emptied and filled in one transaction. Large ones are first loaded
under temporary names by ../batched_restore.py, and then put in place of the old ones.

Nothing cascades, because a restore turns foreign keys off. SQL cannot turn a trigger off, so those of an existing table
are dropped, and created again in the same transaction.

An AUTOINCREMENT counter never goes back. If it is 80 in the file and 95 in the database, it stays 95, so that no id is
given out twice.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from ....driver import Session
from ....errors import Error, Refused
from ....node_data.sqlite_files.unfinished_restore import restore_command
from ....sqltext.quoting import fold
from ....sqltext.schema import Query, SchemaReader
from ....sqltext.virtual_tables import trigger_targets
from ....system.progress import ReportProgress
from ....wording import counted, listed, plural
from .. import restore
from ..contents import UTF8, FileValues
from ..loading import BackupLoader
from ..obstacles import refusal
from ..restoring_session import RestoringSession
from ..sqlite_file import SqliteFile
from ..staging import Staging
from .chosen_tables import (
    WHOLE_INSTEAD,
    ApplicationCheck,
    ChosenTable,
    TableComparison,
    count_rows,
    find_tables,
    named,
    objects_of,
    rehearse,
    the_table,
)
from .dangling_keys import FoldedReference, ReferenceCheck
from .differences import Differences


class TableRestore(restore.Restore):
    """A planned restore of the tables with these `names`, to which it narrows the file `source`. Raises Error.

    `force` allows replacing the rows of tables that exist. `_live` runs queries on the database, and `source.query` on
    the file. A `ChosenTable` has the table's rows in `stored`, and its definition, indexes and triggers in the file in
    `saved`.

    The base class decides whether the restore is `in_batches`. It sets `no_swap` to a reason if the old tables cannot
    be kept until the new ones are loaded.
    """

    restored = "every chosen table"
    can_save_first = False  # that would drop the old rows first

    def __init__(
        self,
        session: Session,
        source: SqliteFile,
        names: Sequence[str],
        force: bool,
        is_backup: bool,
        progress: ReportProgress,
    ) -> None:
        self.source = source
        self._live = _queries_of(session)
        self._application = ApplicationCheck(session, source, self._live)
        self._comparison = TableComparison(source, self._live, session.database)
        self._in_file = {fold(table.name): table for table in source.tables}
        self._unchecked: list[str] = []  # notices about rehearsals that have failed; `_size_of` adds them
        restore.check_name(session)
        self.chosen = [self._choose(table.name) for table in find_tables(source, names)]
        self._names = [table.name for table in self.chosen]
        existing = [table for table in self.chosen if table.exists]
        if existing and not force:
            tables = listed([f"{the_table(table.name)} ({counted(table.rows_before, 'row')})" for table in existing])
            raise refusal(
                f"{session.database} already has {tables}", "To replace these rows with those of the file, add --force."
            )
        self._sizes = [self._size_of(table, progress) for table in self.chosen]
        objects = [item for table in self.chosen for item in table.objects("index", "trigger")]
        source.narrow([table.stored for table in self.chosen], objects, min(sum(self._sizes), source.size))

        contents = FileValues(source, is_backup, progress)
        # In the base class, `force` would let the swap also drop what programs create meanwhile.
        super().__init__(source, contents, session, [table.name for table in existing], force=False)
        if self.no_swap:  # the old rows would have to be dropped first, and this says why
            raise refusal(
                f"{the_table(*self.replaces)} cannot be replaced, because {self.no_swap}. With --table, the old "
                "rows must stay until the new ones are loaded",
                WHOLE_INSTEAD,
            )
        if not self.in_batches:
            self.unfinished = []  # do not drop what earlier restores have left behind: this one needs no room
        progress("checking the foreign keys")
        self._is_all_utf8 = contents.encoding == self._encoding == UTF8
        self._differences = Differences(source.query, self._live, self._is_all_utf8)
        self._references = ReferenceCheck(source.query, self._live, self._names, self._is_all_utf8)
        if dangling := self._references.would_dangle():
            change = f"Change the rows whose foreign keys would break, and run the restore again. {WHOLE_INSTEAD}"
            raise refusal(self._describe(dangling), self._how_to_add([], dangling, otherwise=change))
        if reused := self._differences.reused_ids(self._references.keys, self._names):
            raise self._refusal_of(reused)
        self.loading = TableLoader(self.loading, self.chosen, self._check_references)

    def _choose(self, name: str) -> ChosenTable:
        if fold(name) not in self._in_file:
            raise Refused(f"{self.source.name} has no table {name!r}")
        if objection := self._application.objection(name):
            raise refusal(*objection)
        return self._comparison.choose(self._in_file[fold(name)])

    def _size_of(self, table: ChosenTable, progress: ReportProgress) -> int:
        """Return an upper limit for the bytes that the table needs. Raises Refused if its rows break a new constraint.

        `rehearse` finds out both, by inserting the rows into a temporary table on this machine. That is skipped if the
        whole file fits into one transaction, and the table has no new constraint.
        """
        source = self.source
        if source.size <= restore.MAX_ONE_TRANSACTION_BYTES and not table.has_new_constraints:
            return source.size
        progress(f"looking at {named(table.name)}")
        try:
            return rehearse(source, table)
        except Refused:
            raise
        except Error as error:
            if table.has_new_constraints:
                self._unchecked.append(
                    "dqshell could not check in advance that the file's rows fit the present constraints of "
                    f"{the_table(table.name)}: {error.message}"
                )
            return source.size

    def _replaced_size(self) -> int:
        """Estimate the bytes of the rows that are replaced, assuming that an old row is as large as a new one."""
        sizes = zip(self.chosen, self._sizes, strict=True)
        return min(self._old_size, sum(size * table.rows_before // (table.stored.count or 1) for table, size in sizes))

    def _check_references(self) -> None:
        if dangling := self._references.dangle_now():
            raise refusal(
                self._describe(dangling),
                "The foreign keys were in order when the restore began, so a program may have changed rows during "
                "the restore. Run the restore again, which checks the foreign keys again.",
            )

    def _describe(self, dangling: Sequence[FoldedReference]) -> str:
        pairs = dict.fromkeys((self._spelled(key.child), self._spelled(key.parent)) for key in dangling)
        return "; ".join(
            f"rows of {the_table(child)} would refer to rows that are missing from {the_table(parent)}"
            for child, parent in pairs
        )

    def _refusal_of(self, reused: Mapping[FoldedReference, int]) -> Refused:
        problem = "; ".join(
            f"the id {id} of {the_table(self._spelled(key.parent))} may have gone to another row since the backup, so "
            f"rows of {the_table(self._spelled(key.child))} would belong to the wrong one"
            for key, id in reused.items()
        )
        other_way = self._how_to_add([], list(reused), otherwise=WHOLE_INSTEAD)
        return refusal(problem, f"If it is still the same row, give it its old values, and try again. {other_way}")

    def _with_needed(self, wanted: Sequence[str], dangling: Sequence[FoldedReference]) -> list[str]:
        """Return the tables that must be restored besides the chosen ones, so that no foreign key breaks.

        The search begins with the `wanted` tables, or with those of the `dangling` keys, and adds all that these need
        in turn. A foreign key is dangling if some of its rows would refer to a missing row after the restore. If a key
        dangles although both of its tables are restored, it must be newer than the file.

        Raises Refused, with a whole sentence, if the tables cannot be restored.
        """
        others: list[str] = []
        while wanted or dangling:
            involved = {name for key in dangling for name in (key.child, key.parent)}
            further = wanted or sorted(map(self._spelled, involved.difference(map(fold, self._names + others))))
            if not further:
                raise Refused(f"A foreign key was added after {self.source.name} was made")
            others += further
            for name in further:
                try:
                    self._choose(name)
                except Refused as error:
                    raise Refused(f"You cannot restore {the_table(name)} as well, because {error.message}") from None
            names = self._names + others
            references = ReferenceCheck(self.source.query, self._live, names, self._is_all_utf8)
            dangling = references.would_dangle()
            dangling += self._differences.reused_ids(references.keys, names)
            wanted = []
        return others

    def _how_to_add(self, wanted: Sequence[str], dangling: Sequence[FoldedReference], otherwise: str) -> str:
        """The command that also restores the tables of `_with_needed`, and the rows that it would cost.

        If these tables cannot be restored, the advice has the reason, and then the sentence `otherwise`.
        """
        try:
            others = self._with_needed(wanted, dangling)
        except Refused as error:
            return f"{error.message}. {otherwise}"
        command = restore_command(self.source.origin, self.database, self._names + others)
        newer = {name: self._differences.count_newer_rows(name) for name in others}
        if losses := [f"{counted(rows, 'row')} of {name!r}" for name, rows in newer.items() if rows]:
            were = plural(sum(newer.values()), "was", "were")
            cost = f"You would then lose {listed(losses)} that {were} added or changed after the backup"
        else:
            it = plural(len(others), "it has", "they have")
            cost = f"That loses no rows, because {it} none that are newer than the backup"
        return f"You can restore {the_table(*others)} too. {cost}. To do so, run:\n  {command}"

    def _spelled(self, folded: str) -> str:
        """The name of a table as the file spells it, for its name in lower case."""
        return self._in_file[folded].name if folded in self._in_file else folded

    def summary(self, will: str = "will") -> str:
        return f"{self.row_counts()} {will} be restored from {self.source.name} into {self.database}"

    def row_counts(self) -> str:
        return listed([f"{named(table.name)} ({_before_and_after(table)})" for table in self.chosen])

    def steps(self) -> Iterator[str]:
        if self.in_batches:
            yield from super().steps()
        else:
            yield "replace the rows in one transaction"

    def warnings(self, will: str = "will") -> Iterator[str]:
        yield from super().warnings(will)
        yield from self._application.warnings(self._names)

    def _left_out(self) -> Iterator[str]:
        """Yield what this restore does not check, or does not bring back."""
        yield from self._unchecked
        present = {fold(item.name) for item in SchemaReader(self._live).objects("table", "view")}
        present.update(map(fold, self._names))
        for table in self.chosen:
            kept = {fold(item.name) for item in table.objects("table", "index", "trigger")}
            lacking = [f"the {item.kind} {item.name!r}" for item in table.saved if fold(item.name) not in kept]
            if lacking:
                yield (
                    f"{self.source.name} has {listed(lacking)} on {the_table(table.name)}, but {self.database} does "
                    "not. This restore copies only rows, so create what you need afterwards"
                )
            if absent := sorted(map(self._spelled, trigger_targets(table.objects("trigger")) - present)):
                yield (
                    f"a trigger of {the_table(table.name)} will fail as long as {self.database} lacks "
                    f"{the_table(*absent)}"
                )
        if others := self._differences.tables_with_losses(self._names):
            by_hand = f"If you need that data, copy it from {self.source.name} by hand"
            yield (
                f"earlier deletions from {the_table(*self._names)} may have cascaded to {the_table(*others)}. This "
                "restore does not bring back the data that was lost there. "
                + self._how_to_add(others, [], otherwise=by_hand)
            )


def _queries_of(session: Session) -> Query:
    """Return a function that queries the session's database.

    If the database does not exist, the function returns no rows and sends no query, which would create the database.
    """
    restoring = RestoringSession(session)
    return lambda sql, params: [] if session.is_missing() else restoring.query(sql, params)


def _before_and_after(table: ChosenTable) -> str:
    before = counted(table.rows_before, "row") if table.exists else "missing"
    return f"before: {before}; after: {counted(table.stored.count, 'row')}"


class TableLoader(BackupLoader):
    """Does for the `chosen` tables what the loader `whole` would do for the database.

    The file, `source`, lists only these tables by now, with the indexes and triggers that they will have (see
    `SqliteFile.narrow`). So for an existing table, `source.triggers` has its present triggers, not those in the file.
    A chosen table has the rows of the file as `stored`, and its present objects in the database as `live`.
    `check_references` raises Refused if a foreign key dangles at the end.
    """

    def __init__(
        self, whole: BackupLoader, chosen: Sequence[ChosenTable], check_references: Callable[[], None]
    ) -> None:
        super().__init__(whole.session, whole.source, whole.contents, whole.encoding)
        self._chosen = chosen
        self._check_references = check_references

    def command(self) -> str:
        return restore_command(self.source.origin, self.session.database, [table.name for table in self._chosen])

    def _has_planned_tables(self, planned: Sequence[str]) -> bool:
        """Whether the chosen tables are defined as in the plan. The other tables, in `planned`, do not matter."""
        objects = self.session.schema.objects()
        for table in self._chosen:
            if {item.sql for item in objects_of(table.name, objects)} != {item.sql for item in table.live}:
                return False
        return True

    def replace_at_once(self) -> None:
        self.read = 0  # the transaction may be a repetition
        counters = self._note_old_state()
        for table in self._chosen:
            if table.exists:
                self.session.empty(table.name, table.objects("trigger"))
            else:
                self.make_all(item.sql for item in table.objects("table", "index"))
            self.copy(table.name, table.stored.columns)
        self._finish_tables(counters)

    def swap(self, staging: Staging) -> None:
        """Drop the old tables, and rename the loaded ones, whose temporary names begin with `staging.prefix`."""
        run = self.session.run
        counters = self._note_old_state()
        statistics = []  # of ANALYZE, which DROP TABLE deletes
        if self.session.schema.find("sqlite_stat1", "table"):
            for table in self._chosen:
                statistics += run("SELECT tbl, idx, stat FROM sqlite_stat1 WHERE tbl = ?", [table.name]).fetchall()
        self.session.drop([table.stored.definition for table in self._chosen if table.exists])
        staging.rename([item for table in self._chosen for item in table.objects("table", "index")])
        for name in counters:
            run("UPDATE sqlite_sequence SET name = ? WHERE name = ?", [name, staging.prefix + name])
        for row in statistics:
            run("INSERT INTO sqlite_stat1 (tbl, idx, stat) VALUES (?, ?, ?)", row)
        self._finish_tables(counters)

    def _note_old_state(self) -> dict[str, int]:
        """Set `rows_before` of each existing table. Returns the least value of each table's AUTOINCREMENT counter."""
        live = self.session.query
        counters = {}
        for table in self._chosen:
            if table.exists:
                table.rows_before = count_rows(live, table.name)
            if table.stored.definition.definition.has_autoincrement:  # the second `definition` is the parsed SQL
                counters[table.name] = max(_counter(live, table.name), _counter(self.source.query, table.name))
        return counters

    def _finish_tables(self, counters: dict[str, int]) -> None:
        """Check the row counts, raise the counters to these values, create the triggers, and check the foreign keys."""
        run = self.session.run
        self._check_rows()
        for name, least in counters.items():
            raised = run("UPDATE sqlite_sequence SET seq = max(seq, ?) WHERE name = ?", [least, name])
            if least and not raised.rows_affected:
                run("INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)", [name, least])
        self.make_all(self.source.triggers)
        self.session.progress("checking the foreign keys")
        self._check_references()


def _counter(query: Query, table: str) -> int:
    if SchemaReader(query).find("sqlite_sequence", "table") is None:
        return 0
    sql = "SELECT ifnull(max(CAST(seq AS INTEGER)), 0) FROM main.sqlite_sequence WHERE name = ? COLLATE NOCASE"
    return int(query(sql, [table])[0][0])
