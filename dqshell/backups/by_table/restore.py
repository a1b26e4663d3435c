"""Plan the restore of some tables, and tell the user what it will do."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...driver import Session
from ...errors import Error, Refused
from ...sqltext.quoting import fold
from ...sqltext.schema import Query, SchemaReader
from ...system.progress import ReportProgress
from ...wording import counted, listed
from .. import restore
from ..contents import UTF8, Contents
from ..restoring_session import RestoringSession
from ..sqlite_file import SqliteFile
from ..unfinished import restore_command
from .application import ApplicationCheck
from .choice import ChosenTable, Comparison, count_rows, find_tables, refusal
from .loading import TableLoading
from .references import Reference, References
from .rehearsal import has_new_constraints, rehearse
from .virtual import trigger_targets


class TableRestore(restore.Restore):
    """A planned restore of the tables with these `names`, to which it narrows the file `source`. Raises Error."""

    restored = "every chosen table"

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
        self._comparison = Comparison(source, self._live, session.database)
        self._in_file = {fold(table.name): table for table in source.tables}
        self._unchecked: list[str] = []
        restore.check_name(session)
        self.chosen = [self._choose(table.name) for table in find_tables(source, names)]
        self._names = [table.name for table in self.chosen]
        existing = [table for table in self.chosen if table.exists]
        if existing and not force:
            tables = listed([f"{table.name} ({counted(table.rows_before, 'row')})" for table in existing])
            raise refusal(f"{session.database} already has {tables}", "With --force, these rows are replaced.")
        self._sizes = [self._size_of(table, progress) for table in self.chosen]
        objects = [item for table in self.chosen for item in table.objects("index", "trigger")]
        source.narrow([table.stored for table in self.chosen], objects, min(sum(self._sizes), source.size))

        contents = Contents(source, is_backup, progress)
        super().__init__(source, contents, session, [table.name for table in existing], force=False)
        if self.no_swap:
            raise refusal(
                f"{listed(self.replaces)} cannot be replaced in one step: {self.no_swap}",
                "Restore the whole file, without --table. Or make a backup, delete the present rows after "
                "`PRAGMA foreign_keys=OFF`, which still fires their triggers, and try again.",
            )
        if not self.in_batches:
            self.unfinished = []  # it needs no room, so it need not disturb another restore
        progress("checking the foreign keys")
        references = References(
            source.query,
            self._live,
            chosen=[fold(name) for name in self._names],
            missing=[fold(table.name) for table in self.chosen if not table.exists],
            is_all_utf8=contents.encoding == self._encoding == UTF8,
        )
        self._refuse_dangling(references.would_dangle())
        self.loading = TableLoading(self.loading, self.chosen, lambda: self._refuse_dangling(references.dangle_now()))

    def _choose(self, name: str) -> ChosenTable:
        if objection := self._application.objection(name):
            raise refusal(*objection)
        return self._comparison.choose(self._in_file[fold(name)])

    def _size_of(self, table: ChosenTable, progress: ReportProgress) -> int:
        """At most how many bytes it needs. Raises Refused if its rows break a constraint that is new."""
        source = self.source
        if source.size <= restore.MAX_ONE_TRANSACTION_BYTES and not has_new_constraints(table):
            return source.size
        progress(f"looking at {table.name}")
        try:
            return rehearse(source, table)
        except Refused:
            raise
        except Error as error:
            if has_new_constraints(table):
                self._unchecked.append(f"did not check that {table.name} still accepts these rows: {error.message}")
            return source.size

    def _replaced_size(self) -> int:
        """An estimate, which takes the old rows to be as large as the new ones."""
        sizes = zip(self.chosen, self._sizes, strict=True)
        return min(self._old_size, sum(size * table.rows_before // (table.stored.count or 1) for table, size in sizes))

    def _refuse_dangling(self, keys: Sequence[Reference]) -> None:
        if not keys:
            return
        pairs = dict.fromkeys((self._spelled(key.child), self._spelled(key.parent)) for key in keys)
        what = "; ".join(f"rows of {child} would refer to rows that {parent} lacks" for child, parent in pairs)
        chosen = set(map(fold, self._names))
        others = list(dict.fromkeys(name for pair in pairs for name in pair if fold(name) not in chosen))
        by_hand = "Change the rows that refer to them first, or restore the whole file, without --table."
        if not others:
            raise refusal(what, f"That foreign key is newer than {self.source.name}. {by_hand}")
        if obstacle := next(filter(None, map(self._obstacle_to, others)), ""):
            raise refusal(what, f"You cannot add {listed(others)}, because {obstacle}. {by_hand}")
        command = restore_command(self.source.origin, self.database, self._names + others)
        raise refusal(what, f"To restore {listed(others)} too, and lose any later changes there, run:\n  {command}")

    def _spelled(self, folded: str) -> str:
        return self._in_file[folded].name if folded in self._in_file else folded

    def _obstacle_to(self, name: str) -> str:
        """Why this table cannot be restored with the chosen ones; "" if it can."""
        if fold(name) not in self._in_file:
            return f"{self.source.name} has no table {name}"
        try:
            self._choose(name)
        except Refused as error:
            return error.message
        return ""

    def __str__(self) -> str:
        return f"{self.row_counts()} will be restored from {self.source.name} into {self.database}"

    def row_counts(self) -> str:
        return listed([f"{table.name} ({_before_and_after(table)})" for table in self.chosen])

    def steps(self) -> Iterator[str]:
        if self.in_batches:
            yield from super().steps()
        else:
            yield "replace the rows in one transaction"

    def warnings(self) -> Iterator[str]:
        yield from super().warnings()
        yield from self._application.warnings(self._names)

    def _smaller_way(self, size: int) -> Iterator[str]:
        yield from ()

    def _left_out(self) -> Iterator[str]:
        yield from self._unchecked
        present = {fold(item.name) for item in SchemaReader(self._live).objects("table", "view")}
        present.update(map(fold, self._names))
        for table in self.chosen:
            kept = {fold(item.name) for item in table.objects("table", "index", "trigger")}
            if lacking := [f"the {item.kind} {item.name}" for item in table.saved if fold(item.name) not in kept]:
                yield f"{table.name} keeps its definition, so it does not get {listed(lacking)} of {self.source.name}"
            if absent := sorted(map(self._spelled, trigger_targets(table.objects("trigger")) - present)):
                yield f"a trigger of {table.name} will fail as long as {self.database} lacks {listed(absent)}"
        yield from self._emptied_children()

    def _emptied_children(self) -> Iterator[str]:
        """The mistake that has deleted rows of a chosen table may have cascaded."""
        keys = [key for key in SchemaReader(self._live).foreign_keys() if key.on_delete == "CASCADE"]
        seen = set(map(fold, self._names))
        parents = [table.name for table in self.chosen if table.rows_before < table.stored.count]
        for parent in parents:  # which grows meanwhile
            for key in keys:
                child = self._in_file.get(fold(key.table))
                if child is None or fold(key.parent) != fold(parent) or fold(child.name) in seen:
                    continue
                seen.add(fold(child.name))
                rows = count_rows(self._live, child.name)
                if rows < child.count:
                    parents.append(child.name)
                    yield (
                        f"{child.name} is not restored. It has {counted(rows, 'row')}, but {child.count:,} in "
                        f"{self.source.name}, and deletions in {parent} cascade into it"
                    )


def _queries_of(session: Session) -> Query:
    """Runs queries on the session's database. A missing one has no tables, and is not created by asking."""
    restoring = RestoringSession(session)
    return lambda sql, params: [] if session.is_missing() else restoring.query(sql, params)


def _before_and_after(table: ChosenTable) -> str:
    before = counted(table.rows_before, "row") if table.exists else "missing"
    return f"before: {before}; after: {counted(table.stored.count, 'row')}"
