"""Import a file into a table for `dqshell import`, batch by batch, even if the leader changes.

`Import` has the file surveyed (survey.py), creates a missing table, prepares --on-conflict (on_conflict.py), and loads
the rows (file_loader.py). Then it reports the counts.

If the import ends early, the batches that were committed stay. The error then says how many rows that is, and how to
go on, as in "To resume, run the import with `--skip 4000`". A table that was created for this import and has got no row
is dropped again.
"""

import gc
import os
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from functools import partial
from json import dumps
from typing import BinaryIO

from ....driver import Session
from ....driver.bulk.batch import RejectedRow
from ....driver.bulk.insert import Bulk
from ....errors import DataError, Error, InterfaceError, Interrupted, Outcome
from ....errors.classes import Cancelled, LocalProtocolError, reason_of
from ....errors.facts import ExitCode
from ....output.console import Console
from ....render.literals import identifier
from ....shell_command import shell_command
from ....sql.loads import drop_if_empty
from ....sqltext.quoting import quoted
from ....system.decoding import WrongEncoding
from ....wording import counted, listed, plural
from .blobs import BlobInDoubt
from .delimited_records import Misquoted
from .file_loader import ORDER_ADVICE, FileLoader, without_rollback
from .import_plan import ImportPlan
from .import_source import ImportSource, encoding_advice
from .json_records import json_text
from .lookalikes import Lookalikes
from .numbers import COMMA, PLAIN, POINT
from .on_conflict import Conflicts
from .row_maker import NoNumber, RowMaker
from .shapes import WrongShape
from .survey import Layout, Survey
from .target_table import TargetTable, create_table

_MAX_SHOWN_RECORDS = 5  # bad records that are shown if no file collects them
_MAX_LISTED_COLUMNS = 12
_DUPLICATE = "UNIQUE constraint failed"
_GC_THRESHOLD_OBJECTS = 200_000  # objects before Python searches for reference cycles, which rows do not have


class Import:
    """One run of a plan. Raises Error, which says how many rows are in the table, and how to resume.

    `missing_options` are those that the user must add to the command line to resume, apart from --skip.
    `has_options` is false for .import, which lacks the options that let a bad record in.
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        plan: ImportPlan,
        missing_options: Sequence[str] = (),
        has_options: bool = True,
    ) -> None:
        self._session = session
        self._console = console
        self._plan = plan
        self._table = TargetTable(session, plan.table)
        reject = None if plan.stops else self._reject
        self._loader = FileLoader(self._table, plan.skip, reject)
        self._loader.missing_options = missing_options
        self._how = "add" if has_options else "use the import subcommand with"  # an option, in advice
        self._lost_notations: dict[str, str] = {}  # an example for each new column whose numbers lose their notation
        self._has_created_table = False
        self._conflicts: Conflicts | None = None
        self._is_in_transaction = session.transaction.in_progress  # that of the user, who commits it
        self._rejected = 0  # the number of bad records that were skipped
        self._may_be_out_of_order = False  # whether a rejected row may refer to one that came later
        self._rejects = _RejectFile(plan.reject, appends=plan.skip > 0)

    def run(self, source: ImportSource) -> ExitCode:
        """Import everything. Returns FAILED if records were rejected."""
        begun = self._console.clock()
        thresholds = gc.get_threshold()
        gc.set_threshold(_GC_THRESHOLD_OBJECTS)
        with ExitStack() as files:
            try:
                if self._plan.on_conflict:
                    self._conflicts = Conflicts(self._table, self._plan)
                layout = Survey(self._plan, self._table, source, self._console).run()
                files.enter_context(self._rejects)  # only now, because this empties the file
                if layout.columns:
                    self._load(source, layout)
                self._conclude(self._console.clock() - begun)
            except WrongShape as error:
                line = f"line {error.line}"
                advice = f"Correct {line} of the file. To leave out bad records, {self._how} `--on-error skip`."
                raise error.amended(context=line, detail="nothing was imported", advice=advice) from None
            except (Error, Cancelled) as error:
                # After the last commit, an interrupt is no failure: whoever ran it again would have all rows twice.
                is_too_late = self._loader.is_complete and isinstance(error, (Cancelled, Interrupted))
                if not is_too_late:
                    raise self._with_progress(error) from None
                self._conclude(self._console.clock() - begun)
            finally:
                gc.set_threshold(*thresholds)
        return ExitCode.FAILED if self._rejected else ExitCode.OK

    def _create_table(self, layout: Layout) -> None:
        names, kinds = [column.name for column in layout.columns], [column.kind for column in layout.columns]
        statement = create_table(self._table.sql, names, kinds)
        if layout.found_header:  # the loader's advice for resuming must skip that record
            self._loader.create_table(statement)
        else:
            self._session.run(statement)
        self._has_created_table = True
        self._lost_notations = {column.name: column.lost_notation for column in layout.columns if column.lost_notation}
        table, columns = self._table.shown, counted(len(names), "column")
        if len(names) <= _MAX_LISTED_COLUMNS:
            typed = ", ".join(f"{identifier(name)} {kind}".rstrip() for name, kind in zip(names, kinds, strict=True))
            columns = f"the {plural(len(names), 'column')} {typed}"
        self._console.notice(f"the table {table} was created, with {columns}")

    def _load(self, source: ImportSource, layout: Layout) -> None:
        """Set up how records become rows, and load them.

        `optional` has the positions at which a missing JSON key does not become NULL. The column gets its default
        instead, or keeps its value in an update.
        """
        plan, records, columns = self._plan, layout.records, layout.columns
        names = [column.name for column in columns]
        if layout.is_new:
            self._create_table(layout)
        merge = None  # how --on-conflict treats a row that exists
        if self._conflicts:
            if layout.keys and not plan.columns:
                self._conflicts.check_keys(layout.keys)
            merge = self._conflicts.merge(names)
            self._loader.updates = bool(merge.updated)
        defaults: dict[int, str] = {}
        if plan.form.is_json:  # only there can a record leave out a column
            declared = self._table.defaults
            defaults = {place: declared[name] for place, name in enumerate(names) if name in declared}
        optional = range(len(columns)) if merge and plan.form.is_json else defaults
        rows = RowMaker(records, columns, plan.form, plan.null, defaults=optional, is_new=layout.is_new)
        if self._conflicts:
            rows.lookalikes = Lookalikes([column.kind for column in columns], plan.form, plan.null)
        # Without -H, the header of an existing table is one of the records to skip. The file may have fewer records.
        header = int(layout.found_header and not layout.is_new)
        self._loader.skipped += header + rows.skip(max(plan.skip - header, 0)) - plan.skip
        options = {"columns": list(map(quoted, names)), "defaults": defaults, "merge": merge}
        self._loader.run(rows, source, self._console, plan.batch, is_view=self._table.is_view, **options)

    def _reject(self, rejected: RejectedRow) -> None:
        """Handle a row that could not be inserted."""
        self._rejected += 1
        self._may_be_out_of_order |= self._loader.may_be_out_of_order(rejected.error)
        if self._rejected <= _MAX_SHOWN_RECORDS and not self._plan.reject:
            self._console.caveat(f"line {rejected.line} is skipped: {rejected.error.message}")
        self._rejects.add(rejected)

    def _conclude(self, seconds: float) -> None:
        """Report an import that has reached the end of its file.

        `bulk` has counted the rows: `applied` were inserted, and `not_new` were good, but not inserted, as with
        --on-conflict.
        """
        bulk = self._loader.bulk
        if bulk is None:
            self._console.notice(f"{self._plan.file} has no records: nothing was imported")
            return
        self._loader.settle()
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
        if lost := [f"{name!r} ({example})" for name, example in self._lost_notations.items()]:
            summary += f". The numbers in the {plural(len(lost), 'column')} {listed(lost)} have lost their notation"
        tell = self._console.caveat if self._rejected else self._console.conclude
        tell(summary)
        if self._may_be_out_of_order:
            cause = "A rejected row has a foreign key whose parent row is missing, or comes in a later batch."
            self._console.tell("hint", f"{cause} {ORDER_ADVICE}", shown=True)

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
        if isinstance(error, WrongEncoding) and (bulk is None or self._is_in_transaction):
            error = error.amended(detail="" if bulk else "nothing was imported", advice=encoding_advice(error))
        if self._is_in_transaction:
            if self._loader.may_be_out_of_order(error):
                error = error.amended(advice=ORDER_ADVICE)
            if bulk is not None and self._session.transaction.is_open:
                rows = counted(bulk.applied, "row")
                return error.amended(detail=f"before that, the import had added {rows} to the uncommitted transaction")
            return error
        error = without_rollback(error)
        is_empty = (bulk is None or not bulk.applied) and error.outcome is not Outcome.UNKNOWN
        if self._has_created_table and is_empty:
            return self._without_table(error)
        if bulk is not None:
            error = self._with_way_on(error)
        if advice := self._option_for(cause):
            error = error.amended(advice=f"{error.advice} {advice}".lstrip())
        if line := self._rejects.first_missing:
            advice = "Take the unsaved records from the original file, and give --reject a file that can be written."
            error = error.amended(
                detail=f"the rejected records from line {line} on could not be saved in {self._plan.reject}",
                advice=f"{advice} {error.advice}".rstrip(),
            )
        return error

    def _with_way_on(self, error: Error) -> Error:
        """The error of a load, with how far it came, and how to go on."""
        error = self._loader.with_progress(error)
        if self._plan.form.has_short_rows:
            again = f"So drop the table {self._table.shown}, and run the import again from the beginning."
            return error.amended(advice=f"The file has short rows, which only a new table accepts. {again}")
        return error

    def _option_for(self, cause: Error | Cancelled) -> str:
        """The advice for a bad record that an option would let in; "" if there is none."""
        how = self._how
        if isinstance(cause, NoNumber):
            return _way_for(cause, how)
        if isinstance(cause, BlobInDoubt):
            blob, text = (self._plan.types_option({cause.column.name: kind}) for kind in ("blob", "text"))
            return f"To say which it is, {how} `{blob}` or `{text}`."
        is_duplicate = isinstance(cause, Error) and cause.reason.startswith(_DUPLICATE)
        if is_duplicate and not (self._conflicts or self._table.is_view):
            return f"To update or keep rows that exist, {how} `--on-conflict update` or `--on-conflict ignore`."
        return ""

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


def _way_for(error: NoNumber, how: str) -> str:
    """Name the options with which such a text goes into a column for numbers."""
    styles = {"decimal-comma": COMMA, "decimal-point": POINT} if error.column.style is PLAIN else {}
    kinds = [kind for kind, style in styles.items() if style.plain(error.text)]
    options = " or ".join(f"`{shell_command('--types', f'{error.column.name}={kind}')}`" for kind in kinds or ["text"])
    if kinds:
        return f"To read it as a number, {how} {options}."
    return f"To store such texts as they are, {how} {options}. If the text stands for NULL, give it to --null."


def _error_about_file(error: Error, bulk: Bulk) -> Error:
    """Turn the error of one statement into an error about the file, with the line of the record that caused it."""
    if type(error) is Interrupted:  # drop what it says about the batch; the caller adds the count of rows
        error = Interrupted("interrupted")
    if isinstance(error, LocalProtocolError):  # the problem is in the file, not in the command
        error = error.converted(DataError)
    if bulk.stopped_at is not None:
        error = error.amended(context=f"line {bulk.stopped_at.line}")
    return error


class _RejectFile:
    """A JSON Lines file with the line, the reason and the original of each bad record.

    With `--on-error skip`, an import goes on after a bad record. This file lets the user correct those records later:

        {"line": 3, "reason": "expected 2 fields but found 1", "record": ["7"]}

    It is a context manager. If `path` is "", it writes nothing.
    """

    def __init__(self, path: str, appends: bool) -> None:
        self.first_missing = 0  # the line of the first record that could not be written; later ones are missing, too
        self._path = path
        self._mode = "ab" if appends else "wb"
        self._file: BinaryIO | None = None

    def __enter__(self) -> None:
        if not self._path:
            return
        try:
            # Without a buffer, a failure shows at the record that it concerns.
            self._file = open(self._path, self._mode, 0, opener=partial(os.open, mode=0o600))  # type: ignore[assignment]
        except OSError as error:
            raise InterfaceError(f"cannot write {self._path}: {reason_of(error)}") from None

    def __exit__(self, *_: object) -> None:
        if self._file is not None:
            with suppress(OSError):
                self._file.close()

    def add(self, rejected: RejectedRow) -> None:
        """Write one record. Raises Error for the first one that cannot be written."""
        if self._file is None or self.first_missing:
            return
        line, content = rejected.origin
        if isinstance(content, Misquoted):  # its fields have lost their quotes
            content = content.text
        text = json_text({"line": line, "reason": rejected.error.message, "record": content}, dumps).encode() + b"\n"
        size = os.fstat(self._file.fileno()).st_size
        try:
            while text:  # without a buffer, a write may take only a part
                text = text[self._file.write(text) :]
        except OSError as failed:
            self.first_missing = line
            with suppress(OSError):  # remove an incomplete line
                self._file.truncate(size)
            raise Error(f"cannot write {self._path}: {reason_of(failed)}") from None
