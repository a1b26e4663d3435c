"""Read the rows of a file in a form that a server stores with the same types and bytes.

A restore sends the values as parameters of INSERTs. But the protocol ends a text at a NUL, and has only UTF-8. So in a
column where that would change a value, the values are "packed": texts travel as blobs. An added first byte, t or b,
tells texts from real blobs, and the INSERT takes it off again:

    in the file           sent as           stored as
    the text a, NUL, b    x'74610062'       the text a, NUL, b
    the blob x'0102'      x'620102'         the blob x'0102'
    the integer 7         7                 the integer 7

loading.py gets both the INSERT and its parameters from FileValues.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from ...driver.bulk.batch import most_rows
from ...driver.quirks.typed_values import Fitted, needs_fitting
from ...errors import DataError, Error
from ...sqltext.quoting import quoted, text_literal, texts_as_hex, unquoted
from ...sqltext.schema import Column
from ...system.progress import ReportProgress
from ...wire.values import Value
from .sqlite_file import FileTable, RowOrder, SqliteFile

UTF8 = "UTF-8"

_TEXT, _BLOB = b"t", b"b"
_COUNT_NUL = "sum(typeof({0}) = 'text' AND instr({0}, char(0)))"
# || takes the bytes as they are. CAST converts them in some versions of SQLite, if the database is UTF-16.
_UNPACKED = (
    f"CASE WHEN typeof({{0}}) <> 'blob' THEN {{0}} WHEN substr({{0}}, 1, 1) = x'{_TEXT.hex()}' "
    "THEN substr({0}, 2) || '' ELSE substr({0}, 2) END"
)


class FileValues:
    """The values in a file. Raises Error.

    A backup is restored exactly. In any other file, words such as "true" in a BOOLEAN column become what they mean,
    because servers crash when they send a text from there.

        converted  the columns that have such words, as "table.column"
        harmful    the columns that are restored with a value that servers crash on (see declared_types.py)
    """

    def __init__(self, source: SqliteFile, is_backup: bool, progress: ReportProgress) -> None:
        self._source = source
        self._is_backup = is_backup
        self._shadows = {table.name for table in source.tables if table.is_shadow}
        self.encoding = str(source.setting("encoding"))
        self.converted: list[str] = []
        self.harmful: list[str] = []
        self._meanings: dict[tuple[str, str], str] = {}  # SQL that replaces the words, by table and quoted column
        self._with_nul: dict[str, dict[str, int]] = {}  # how many texts have a NUL, by table and quoted column
        for table in source.tables:
            if table.count:
                progress(f"looking at {table.name}")
                self._scan_table(table)

    def _first_row(self, table: str, columns: Sequence[str]) -> Sequence[Any]:
        return next(self._source.rows(table, columns, 1))[0]

    def _scan_table(self, table: FileTable) -> None:
        """Count the texts with a NUL in each column, and check the columns whose declared type servers act on."""
        counts = self._first_row(table.name, [_COUNT_NUL.format(column) for column in table.columns])
        by_column = zip(table.columns, counts, strict=True)
        self._with_nul[table.name] = {column: count for column, count in by_column if count}
        for column in self._source.schema.columns(table.name):
            if not needs_fitting(column.type.upper()):
                continue
            if not column.is_generated:
                self._scan_typed_column(table.name, column)
                continue
            with suppress(Error):  # only the server may have the function that computes it
                self._scan_typed_column(table.name, column)

    def _scan_typed_column(self, table: str, column: Column) -> None:
        """Check a BOOLEAN, date or time column, and add it to `converted` or `harmful` if it belongs there."""
        value = quoted(column.name)
        harmful_types = "'real', 'blob'"
        if column.type.upper() == "BOOLEAN":
            harmful_types += ", 'text'"
            # A generated column is not copied, but computed by the server, so its words cannot be replaced.
            if not (self._is_backup or column.is_generated) and (meaning := self._meaning_of_words(table, value)):
                self.converted.append(f"{table}.{column.name}")
                self._meanings[table, value] = meaning
                value = meaning
        if self._first_row(table, [f"max(typeof({value}) IN ({harmful_types}))"])[0]:
            self.harmful.append(f"{table}.{column.name}")

    def _meaning_of_words(self, table: str, column: str) -> str:
        """SQL for the values of a BOOLEAN column, with 1, 0 or NULL in place of its words; "" if it has none."""
        fitted = Fitted(column, "BOOLEAN")
        cases = []
        for [(text,)] in self._source.rows(table, [f"DISTINCT CASE typeof({column}) WHEN 'text' THEN {column} END"], 1):
            if isinstance(text, str):
                with suppress(DataError):  # it is no such word
                    meaning = "NULL" if fitted[text] is None else repr(fitted[text])
                    cases.append(f"WHEN {text_literal(text)} THEN {meaning}")
        return f"CASE {column} {' '.join(cases)} ELSE {column} END" if cases else ""

    def insert(self, table: str, columns: Sequence[str], encoding: str, prefix: str) -> tuple[str, str]:
        """Return the parts of a table's INSERT that come before and after the rows of parameters.

        `encoding` is that of the database that is restored into. `prefix` is put before the table's name there.
        """
        # A new virtual table puts some rows into its shadow tables, which the file's rows replace.
        verb = "REPLACE" if table in self._shadows else "INSERT"
        into = f"{verb} INTO {quoted(prefix + table)}({','.join(columns)})"
        packed = self._packed(table, columns, encoding)
        if not packed:
            return f"{into} VALUES", ""
        values = [f"column{place + 1}" for place in range(len(columns))]  # as SQLite names those of VALUES
        for place in packed:
            values[place] = _UNPACKED.format(values[place])
        return f"{into} SELECT {', '.join(values)} FROM (VALUES", ")"

    def rows(
        self, table: str, columns: Sequence[str], encoding: str, order: RowOrder | None = None
    ) -> Iterator[Sequence[Sequence[Value]]]:
        """Yield the parameters of `insert` for all rows of a table, in groups that fit into one statement."""
        packed = self._packed(table, columns, encoding)
        selected = [self._meanings.get((table, column), column) for column in columns]
        for place in packed:
            selected[place] = texts_as_hex(selected[place])
        for rows in self._source.rows(table, selected, most_rows(len(columns)), order):
            try:
                yield [self._pack(row, packed, encoding) for row in rows] if packed else rows
            except UnicodeError:
                raise DataError(
                    f"a text in the table {table!r} is not valid {self.encoding}, so it cannot be converted to the "
                    f"database's encoding, {encoding}",
                    advice="Nothing was restored. Correct that text in a copy of the file, and restore the copy.",
                ) from None

    def changed_columns(self, table: str, ask: Callable[[str], Value]) -> Iterator[str]:
        """The columns in which the restored table has another number of texts with a NUL than the file has.

        That can happen in a numeric column, where newer versions of SQLite store a text of digits and a NUL as a
        number. `ask` runs a query on the server.
        """
        for column, count in self._with_nul.get(table, {}).items():
            if ask(f"SELECT {_COUNT_NUL.format(column)} FROM {quoted(table)}") != count:
                yield f"{table}.{unquoted(column)}"

    def _packed(self, table: str, columns: Sequence[str], encoding: str) -> Sequence[int]:
        """The positions of the packed columns: those with a NUL if file and database are UTF-8, and otherwise all."""
        if self.encoding == encoding == UTF8:
            return [place for place, column in enumerate(columns) if column in self._with_nul.get(table, ())]
        return range(len(columns))

    def _pack(self, row: Sequence[Value], places: Sequence[int], encoding: str) -> list[Value]:
        """Pack the values at these positions of a row. `rows` has selected their texts as hex digits."""
        values = list(row)
        for place in places:
            value = values[place]
            if isinstance(value, bytes):
                values[place] = _BLOB + value
            elif isinstance(value, str):
                data = bytes.fromhex(value)
                if encoding != self.encoding:
                    data = data.decode(self.encoding).encode(encoding)
                values[place] = _TEXT + data
        return values
