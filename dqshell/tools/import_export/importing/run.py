"""Import a file into a table for `dqshell import`, batch by batch, even if the leader changes.

`Import` leads through the stages. It checks the encoding (text.py), opens the file (reading.py), matches its fields to
columns and creates a missing table (columns.py), prepares --on-conflict (conflicts.py), and loads the rows
(loading.py). Then it reports the counts, and the values that may be stored otherwise than the user expects, such as a
text in a numeric column.

If the import ends early, the batches that were committed stay. The error then says how many rows that is, and how to
go on, as in "To resume, run the import with `--skip 4000`". A table that was created for this import and has got no row
is dropped again.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress

from ....driver import Session
from ....driver.bulk.batch import RejectedRow
from ....driver.bulk.insert import Bulk
from ....errors import DataError, Error, InterfaceError, Interrupted, Outcome
from ....errors.classes import Cancelled, LocalProtocolError
from ....errors.facts import ExitCode
from ....output.console import Console
from ....render.literals import identifier
from ....sqltext.quoting import quoted
from ....system.decoding import WrongEncoding
from ....wording import counted, plural
from ..marks import HEADERLESS, has_mark
from .columns import ColumnChoice, Columns
from .conflicts import BLOB, EMPTY, NUMBER, Conflicts
from .json_records import UnknownKeys
from .loading import ORDER_ADVICE, FileLoader, without_rollback
from .lookalikes import Lookalikes
from .plan import DETECTED, ImportPlan
from .reading import is_sheet, open_records
from .records import Record, Records
from .rejects import RejectFile
from .rows import RowMaker
from .source import ImportSource
from .table import TargetTable, drop_if_empty, named_columns
from .text import check_text

_MAX_SHOWN_RECORDS = 5  # bad records that are shown if no file collects them
_DUPLICATE = "UNIQUE constraint failed"
_GC_THRESHOLD_OBJECTS = 200_000  # objects before Python searches for reference cycles, which rows do not have


class Import:
    """One run of a plan. Raises Error, which says how many rows are in the table, and how to resume.

    `resuming` writes the command that goes on with a given --skip. `missing_options` are those that the user must add
    to the command line to resume, apart from --skip. A dot-command gives `import_arguments` (see FileLoader).
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        plan: ImportPlan,
        resuming: Callable[[int], str] | None = None,
        missing_options: Sequence[str] = (),
        import_arguments: Sequence[str] = (),
    ) -> None:
        self._session = session
        self._console = console
        self._plan = plan
        self._table = TargetTable(session, plan.table)
        reject = None if plan.stops else self._reject
        self._loader = FileLoader(self._table, plan.skip, reject)
        self._loader.resuming = resuming
        self._loader.missing_options = missing_options
        self._loader.import_arguments = import_arguments
        self._choice = ColumnChoice(plan, self._table, self._loader, console)
        self._conflicts: Conflicts | None = None
        self._rows: RowMaker | None = None
        self._is_in_transaction = session.transaction.in_progress  # that of the user, who commits it
        self._rejected = 0  # the number of bad records that were skipped
        self._rejected_lines: set[int] = set()
        self._may_be_out_of_order = False  # whether a rejected row may refer to one that came later
        self._rejects = RejectFile(plan.reject, appends=plan.skip > 0)

    def run(self, source: ImportSource) -> ExitCode:
        """Import everything. Returns FAILED if records were rejected."""
        begun = self._console.clock()
        thresholds = gc.get_threshold()
        gc.set_threshold(_GC_THRESHOLD_OBJECTS)
        with ExitStack() as files:
            try:
                if source.total and not is_sheet(source, self._plan.form):  # a pipe has no total
                    check_text(source, self._plan.form.encoding, self._console)
                files.enter_context(self._rejects)  # only now, because this empties the file
                self._run(source)
                self._conclude(self._console.clock() - begun)
            except (Error, Cancelled) as error:
                # After the last commit, an interrupt is no failure: whoever ran it again would have all rows twice.
                is_too_late = self._loader.is_complete and isinstance(error, (Cancelled, Interrupted))
                if not is_too_late:
                    self._report_surprises()
                    raise self._with_progress(error) from None
                self._conclude(self._console.clock() - begun)
            finally:
                gc.set_threshold(*thresholds)
        return ExitCode.FAILED if self._rejected else ExitCode.OK

    def _run(self, source: ImportSource) -> None:
        """Open the file, match its fields to the columns, and load it.

        To choose the columns, `_choice` may have to read some records. It returns them as `already_read`, so that they
        are imported, too. `columns` is None if the file has no records.
        """
        plan = self._plan
        known = None  # the columns of the table, if it exists
        if not self._session.is_missing():  # the database exists
            known = self._table.ordinary_columns()
        if plan.on_conflict:
            self._conflicts = Conflicts(self._table, plan)
        # With --skip, this may be a resumed import, whose first run has created the table with these types.
        if known is not None and plan.named_types and not plan.skip:
            self._console.caveat(f"--types has no effect, because the table {self._table.shown} exists already")
        has_header = plan.header or (known is None and not plan.columns)
        records = self._open(source, known or [], has_header)
        if has_header:
            columns, already_read = self._choice.with_header(records, known, source)
        else:
            columns, already_read = self._choice.without_header(records, known, source)
        if columns is None:
            return
        if self._conflicts and plan.form.is_json and not plan.columns:
            already_read = self._conflicts.check_objects(already_read, records)
        self._load(source, records, columns, already_read)

    def _load(self, source: ImportSource, records: Records, columns: Columns, already_read: list[Record]) -> None:
        """Set up how records become rows, and load them.

        All fields of a format such as csv are texts, and a column without a type stores them as they are.
        `number_places` are the positions of such columns in which the table already has numbers.

        With --on-conflict, `lookalikes` gives a field a second value that it may stand for, such as the number 1 for
        the text '1'.

        `optional` has the positions at which a missing JSON key does not become NULL. The column gets its default
        instead, or keeps its value in an update.
        """
        plan = self._plan
        number_places = []
        if plan.form.has_only_texts and not self._choice.has_created_table:
            number_places = self._table.untyped_with_numbers(columns)
        merge = None  # how --on-conflict treats a row that exists
        if self._conflicts:
            merge = self._conflicts.merge([name for name, _ in columns], number_places)
            self._loader.updates = bool(merge.updated)
        required: frozenset[str] = frozenset()  # NOT NULL columns, in which an empty field stays an empty text
        if plan.form.format == "csv" and plan.null is None:  # only then does an empty field mean NULL
            required = self._table.required
        defaults: dict[int, str] = {}
        if plan.form.is_json:  # only there can a record leave out a column
            declared = self._table.defaults
            defaults = {place: declared[name] for place, (name, _) in enumerate(columns) if name in declared}
        # An update keeps each column that a record leaves out, whether it has a default or not.
        optional = range(len(columns)) if merge and plan.form.is_json else defaults
        rows = self._rows = RowMaker(
            records, columns, plan.form.format, plan.null, required, again=already_read, defaults=optional
        )
        if self._conflicts:
            keys = {rows.names.index(name) for name in self._conflicts.key_columns}
            rows.lookalikes = Lookalikes([kind for _, kind in columns], plan.form, plan.null, keys)
        else:
            rows.number_places = number_places  # with --on-conflict, the steps of `merge` note such numbers instead
        self._skip_records(rows)
        selected = [quoted(name) for name, _ in columns]
        self._loader.run(
            rows,
            source,
            self._console,
            plan.batch,
            columns=selected,
            defaults=defaults,
            merge=merge,
            is_view=self._table.is_view,
        )

    def _open(self, source: ImportSource, known: Columns, has_header: bool) -> Records:
        """Return the records of the file. `known` has the columns of the table, if it exists."""
        plan = self._plan
        if has_header and not plan.header and has_mark(source.path, HEADERLESS):
            raise InterfaceError(
                f"{source.name} was exported without a header, so line 1 is a row and cannot name the columns",
                advice="Name the columns with `--columns NAME,...` or export the file again with -H.",
            )
        width = 0 if has_header else len(plan.columns or known)
        names = [name for name, _ in known]
        records = open_records(source, plan.form, width, has_header, self._console, names)
        records.keeps_empty = width == 1 and plan.form.has_only_texts  # then every line is a value
        return records

    def _skip_records(self, rows: RowMaker) -> None:
        """Carry out --skip, and correct the number of skipped records: the file may have fewer."""
        # Without -H, the header is one of the records to skip, and it is already read.
        header = 1 if self._choice.has_found_header else 0
        skipped = header + rows.skip(max(self._plan.skip - header, 0))
        self._loader.skipped += skipped - self._plan.skip

    def _reject(self, rejected: RejectedRow) -> None:
        """Handle a row that could not be inserted."""
        self._rejected += 1
        self._rejected_lines.add(rejected.line)
        self._may_be_out_of_order |= self._loader.may_be_out_of_order(rejected.error)
        if self._rejected <= _MAX_SHOWN_RECORDS and not self._plan.reject:
            self._console.caveat(f"line {rejected.line} is skipped: {rejected.error.message}")
        self._rejects.add(rejected)

    def _conclude(self, seconds: float) -> None:
        """Report an import that has reached the end of its file.

        `bulk` has counted the rows: `applied` were inserted, and `not_new` were good, but not inserted, as with
        --on-conflict.
        """
        bulk, rows = self._loader.bulk, self._rows
        if bulk is None or rows is None:
            self._console.notice(f"{self._plan.file} has no records: nothing was imported")
            return
        self._loader.settle()
        self._report_surprises()
        self._report_oddities(rows, bulk)
        speed = f"in {seconds:.1f} s"
        if seconds >= 1:
            speed += f" ({(bulk.applied + bulk.not_new) / seconds:,.0f} a second)"
        summary = f"{counted(self._loader.imported, 'row')} imported into {self._table.shown} {speed}"
        if self._conflicts:
            # To tell updated rows from unchanged ones would make the leader do about 15 % more work.
            fate = "updated or unchanged" if self._loader.updates else "already there"
            summary += f": {bulk.applied:,} new, {bulk.not_new:,} {fate}"
            if self._conflicts.has_ignoring_trigger and bulk.not_new:
                summary += " or ignored by a trigger"
        if self._rejected:
            summary += f", {self._rejected:,} rejected"
        if self._rejected > _MAX_SHOWN_RECORDS and not self._plan.reject:
            summary += " (`--reject FILE` saves all of them, with reasons)"
        tell = self._console.caveat if self._rejected else self._console.conclude
        tell(summary)
        if self._may_be_out_of_order:
            cause = "A rejected row has a foreign key whose parent row is missing, or comes in a later batch."
            self._console.tell("hint", f"{cause} {ORDER_ADVICE}", shown=True)

    @property
    def _unless_rejected(self) -> str:
        """A reservation to append to a sentence about stored values.

        Such values are counted when they are read, so they may belong to a record that was rejected later.
        """
        return ", unless their records were rejected" if self._rejected else ""

    def _report_surprises(self) -> None:
        """Warn of merged lines, of blobs and numbers that were stored as texts, and of new rows without a key.

        This is called for an import that ends early, too, if it has imported any row.
        """
        rows, table = self._rows, self._table.shown
        if rows is None or self._loader.bulk is None or not self._loader.imported:
            return
        if merged := rows.records.merged:
            first = min(merged)
            others = f" The same goes for {counted(len(merged) - 1, 'later record')}." if len(merged) > 1 else ""
            self._console.warning(
                f"lines {first} to {merged[first]} were read as one record, probably because of a stray quote.{others} "
                "Check the quotes in the file, because rows may be missing from the table"
            )
        blobs, numbers = rows.hex_texts, rows.number_texts
        if self._conflicts:  # with --on-conflict, not every field is stored, so ask which ones were
            blobs, numbers = map(self._conflicts.stored_instead_of, (BLOB, NUMBER))
        if blobs:
            warning = (
                rf"fields that look like blobs (\x and hex digits) were stored as texts in the {named_columns(blobs)}"
                f"{self._unless_rejected}. If all of these texts should be blobs, convert them with this SQL, which "
                "needs SQLite 3.41 on the server:"
            )
            repairs = [_turning_into_blobs(table, identifier(name)) for name in sorted(blobs)]
            self._console.warning("\n  ".join([warning, *repairs]))
        if numbers:
            notice = (
                f"numbers were stored as texts in the untyped {named_columns(numbers)}, where other rows have numbers"
                f"{self._unless_rejected}. Comparisons can go wrong, because the text '9' counts as greater than the "
                "number 10. The following SQL converts such texts, also in older rows. It skips very long numbers, "
                "and texts that would not read the same as a number, such as 007, 1.10 or 1,000:"
            )
            repairs = [_turning_into_numbers(table, identifier(name)) for name in sorted(numbers)]
            self._console.caveat("\n  ".join([notice, *repairs]))
        if self._conflicts and self._conflicts.has_added_keyless_rows:
            self._console.caveat(
                f"records with NULL in the key ({named_columns(self._conflicts.key_columns)}) cannot match an "
                f"existing row, so they were added as new rows. The table {table} already had rows with an empty key, "
                "so check the table for duplicates"
            )

    def _report_oddities(self, rows: RowMaker, bulk: Bulk) -> None:
        """Point out lines that look like totals, and the values that did not fit their numeric columns.

        Unlike `_report_surprises`, this is called only for an import that has reached the end of its file.
        """
        caveat = self._console.caveat
        # Some records were skipped because their rows exist, and it is not known which.
        has_ignored = bool(bulk.not_new) and not self._loader.updates
        for line in self._loader.stray_records.suspicious_lines(rows.records):
            if line not in self._rejected_lines:
                looks = "looks" if has_ignored else "was imported, but looks"
                caveat(
                    f"line {line} {looks} different from the other lines. Check that the line is real data, and not a "
                    "total or a comment"
                )
        is_all_imported = not (self._rejected or has_ignored)
        if rows.non_numbers:
            caveat(_about_non_numbers(rows, is_all_imported))
        if rows.rounded:
            integers = f"{counted(rows.rounded, 'integer')} of more than 64 bits"
            rounded = f"the import has rounded {integers}"
            if not is_all_imported:
                each = plural(rows.rounded, "It", "Each")
                rounded = f"the file has {integers}. {each} was rounded if its record was imported"
            caveat(f"{rounded}. To keep all digits, use a TEXT column")
        if self._conflicts:
            rows.emptied &= self._conflicts.stored_instead_of(EMPTY)  # only where a NULL was really stored
        if rows.emptied:
            emptied = f"empty fields became NULL in the numeric {named_columns(rows.emptied)}{self._unless_rejected}"
            if self._choice.has_created_table and self._plan.types == DETECTED:
                caveat(f"{emptied}. To keep them as empty texts, drop the table and import again with `--types text`")
            elif self._plan.form.format == "tsv":  # tsv has its own notation for NULL, so this may be unexpected
                caveat(emptied)

    # An import that ends early.

    def _with_progress(self, cause: Error | Cancelled) -> Error:
        """The error to report: it also says how far the import came, and how to resume it.

        Inside the user's transaction, nothing is committed, so the error only counts the rows that belong to it.
        """
        error = Interrupted("interrupted") if isinstance(cause, Cancelled) else cause
        bulk = self._loader.bulk  # None if the loading has not begun
        if bulk is not None:
            with suppress(Error):  # a failure to report rejected records must not hide the first error
                self._loader.settle()
            error = _error_about_file(error, bulk)
        error = self._with_encoding_advice(error)
        if self._is_in_transaction:
            if self._loader.may_be_out_of_order(error):
                error = error.amended(advice=ORDER_ADVICE)
            if bulk is not None and self._session.transaction.is_open:
                rows = counted(bulk.applied, "row")
                return error.amended(detail=f"before that, the import had added {rows} to the uncommitted transaction")
            return error
        error = without_rollback(error)
        is_empty = (bulk is None or not bulk.applied) and error.outcome is not Outcome.UNKNOWN
        if self._choice.has_created_table and is_empty:
            return self._without_table(error)
        adding = ""
        if isinstance(error, UnknownKeys) and not (self._plan.columns or self._table.is_view):
            # Only a table that this import has created gets new columns by itself.
            adding = "; ".join(f"ALTER TABLE {self._table.sql} ADD COLUMN {quoted(key)}" for key in error.keys)
        if bulk is not None:
            error = self._loader.with_progress(error, adding)
        if error.reason.startswith(_DUPLICATE) and not (self._conflicts or self._table.is_view):
            how = "add" if self._loader.resuming else "use the import subcommand with"
            advice = f"To update or keep rows that exist, {how} `--on-conflict update` or `--on-conflict ignore`."
            error = error.amended(advice=f"{error.advice} {advice}".lstrip())
        error = _with_missing_table(error, self._table.name)
        if line := self._rejects.first_missing:
            advice = "Take the unsaved records from the original file, and give --reject a file that can be written."
            error = error.amended(
                detail=f"the rejected records from line {line} on could not be saved in {self._plan.reject}",
                advice=f"{advice} {error.advice}".rstrip(),
            )
        return error

    def _with_encoding_advice(self, error: Error) -> Error:
        """For a wrong encoding, advise to begin again. If committed rows stay, `with_progress` replaces that advice."""
        if not isinstance(error, WrongEncoding):
            return error
        advice = self._loader.how_to_name_encoding(error, self._plan.skip)
        if self._loader.bulk is None and not self._choice.has_created_table:
            return error.amended(detail="nothing was imported", advice=advice)
        if self._is_in_transaction:
            advice = f"Do not commit this part of the import. {advice}"
        return error.amended(advice=advice)

    def _without_table(self, error: Error) -> Error:
        """Drop a table that was created in vain, and return the error to report. The next run creates it again."""
        table = self._table.shown
        try:
            if drop_if_empty(self._session, self._table.sql):
                return error.amended(detail=f"nothing was imported, and the table {table} was dropped again")
        except Error as failure:
            if failure.outcome is Outcome.UNKNOWN:
                return error.amended(
                    detail=f"nothing was imported, and the table {table} may still exist",
                    advice="If it exists, drop it. Then run the import again from the beginning.",
                )
        return self._loader.with_progress(error)


def _about_non_numbers(rows: RowMaker, is_all_imported: bool) -> str:
    if rows.non_numbers == 1:
        fate = "It was stored as text" + ("" if is_all_imported else " if its record was imported")
        return f"1 value in a numeric column is not a number: {rows.first_non_number}. {fate}"
    values = counted(rows.non_numbers, "value")
    fate = "They were stored as text" + ("" if is_all_imported else " if their records were imported")
    return f"{values} in numeric columns are not numbers. The first is {rows.first_non_number}. {fate}"


def _with_missing_table(error: Error, target: str) -> Error:
    """Add advice if the error is about a missing table other than the `target` of the import."""
    missing = error.reason.removeprefix("no such table: main.")
    if missing in (error.reason, target):  # if it equals the reason, the error is not about a missing table
        return error
    advice = (
        "The import has stopped, probably because a trigger or a foreign key refers to the missing table "
        f"{missing!r}. Create that table, or correct the reference."
    )
    return error.amended(advice=f"{advice} {error.advice}".rstrip())


def _turning_into_blobs(table: str, column: str) -> str:
    blob = f"unhex(substr({column}, 3))"
    return rf"UPDATE {table} SET {column} = {blob} WHERE substr({column}, 1, 2) = '\x' AND {blob} NOT NULL;"


def _turning_into_numbers(table: str, column: str) -> str:
    number = f"CAST({column} AS NUMERIC)"
    is_short_text = f"typeof({column}) = 'text' AND length({column}) <= 15"
    comes_back = f"CAST({number} AS TEXT) = {column} COLLATE BINARY"
    return f"UPDATE {table} SET {column} = {number} WHERE {is_short_text} AND {comes_back};"


def _error_about_file(error: Error, bulk: Bulk) -> Error:
    """Turn the error of one statement into an error about the file, with the line of the record that caused it."""
    if type(error) is Interrupted:  # drop what it says about the batch; the caller adds the count of rows
        error = Interrupted("interrupted")
    if isinstance(error, LocalProtocolError):  # the problem is in the file, not in the command
        error = error.converted(DataError)
        if bulk.stopped_at is not None and error.reason.startswith("parameter "):  # of a statement for that one row
            error = error.amended(reason=f"column {error.reason.removeprefix('parameter ')}")
    if bulk.stopped_at is not None:
        error = error.amended(context=f"line {bulk.stopped_at.line}")
    return error
