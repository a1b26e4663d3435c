"""Hold the options of one `dqshell import`, and refuse those that contradict each other.

The command builds an ImportPlan before the file is read, and run.py carries it out.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from ....errors import InterfaceError
from .form import FileForm, form_of

DETECTED = "detected"
_TYPE = re.compile(
    r"(?is) *(?:(.+?) *= *)??(detected|text|numeric|decimal-point|decimal-comma) *(?:,|$)"
)  # a name may have commas


def _read_types(options: Sequence[str]) -> dict[str, str]:
    """The type that --types gives each column; under "", that of all others. Raises InterfaceError."""
    types = {"": DETECTED}
    for option in options:
        if not option or _TYPE.sub("", option):
            raise InterfaceError(
                f"--types: expected detected, text, numeric, decimal-point or decimal-comma, not {option!r}",
                advice="For single columns, write `--types price=numeric,postcode=text`.",
            )
        types.update((name, kind.lower()) for name, kind in _TYPE.findall(option))
    return types


class ImportPlan:
    """What to import, and how. Raises InterfaceError if the options contradict each other."""

    def __init__(
        self,
        file: str,
        table: str,
        *,
        form: FileForm | None = None,
        columns: Sequence[str] = (),
        header: bool = False,
        skip: int = 0,
        null: str | None = None,
        batch: int | None = None,
        stops: bool = True,
        reject: str = "",
        types: Sequence[str] = (),
        on_conflict: str | None = None,
    ) -> None:
        self.file = file
        self.table = table
        self.form = form or form_of(file)  # what is known about the file; by default, its name decides
        self.columns = list(columns)  # the columns for the fields; by default, all columns
        self.header = header  # the first record names the columns
        self.skip = skip  # records to skip after the header
        self.null = null  # the text that means NULL
        self.form.has_nulls = null is None
        self.batch = batch  # the most rows that are committed together; by default, batch_sizes.py decides
        self.stops = stops  # a bad record ends the import
        self.reject = reject  # a file for bad records; with `skip`, they are appended to it
        self.named_types = _read_types(types)  # by column (see column_types.py)
        self.types = self.named_types.pop("")  # the type of all other columns, if the file has no types
        self.on_conflict = on_conflict  # update or ignore; without it, a duplicate is a bad record
        self.updates = on_conflict == "update"
        if not table:
            raise InterfaceError("the table has no name")
        if header and columns:
            raise InterfaceError(
                "the header (-H) and --columns both name the columns", advice="Use either -H or --columns."
            )
        if null is not None and self.form.is_json:
            raise InterfaceError("--null is for csv and tsv only, because JSON has its own null value")
        if reject and stops:
            raise InterfaceError(
                "--reject saves skipped records, but `--on-error stop` skips no records. Leave out one of the two "
                "options"
            )
        if os.path.exists(reject) and os.path.exists(file) and os.path.samefile(reject, file):
            raise InterfaceError("--reject would overwrite the imported file", advice="Give --reject another file.")
