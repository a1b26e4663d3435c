"""Read texts that contain a NUL character, for `dqshell export` and `.dump`, or refuse to cut them off.

A server cuts a text off at its first NUL, so 'a' || char(0) || 'b' arrives as 'a', without an error. Therefore a first
query searches all rows for such texts. If a column has one, the real query asks for all texts of that column as hex
digits, here 610062, and they are turned back into texts when they arrive.

The search reads all rows anyway, so it also looks for other values that the caller asks about (see lossy_values.py).
"""

from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

from ...driver import Result, Session
from ...driver.quirks.releases import RUNS_ALONE, needs_cleanup
from ...errors import Error, ProgrammingError
from ...sqltext.chains import joined
from ...sqltext.placeholders import parameter_names
from ...sqltext.quoting import texts_as_hex
from ...sqltext.statement import Statement
from ...sqltext.subquery import Subquery
from ...wire.values import Value
from ...wording import listed
from .consistent_read import Queryable, run_untyped

_MAX_NAMED_COLUMNS = 5
_ENCODINGS = {"61": "utf-8", "6100": "utf-16le", "0061": "utf-16be"}  # by the bytes of the letter a


class ColumnFindings(IntEnum):
    """What a column has: a text with a NUL, or a value for which one of its Conditions holds."""

    NUL = 1
    NUMBER = 2
    TEXT = 3
    BLOB = 4


class Conditions(NamedTuple):
    """SQL conditions for the numbers, texts and blobs to look for in a column.

    {0} stands for the column. The default "0" is false, and so finds nothing.
    """

    number: str = "0"
    text: str = "0"
    blob: str = "0"

    def test(self, column: str) -> str:
        """The SQL for what is found in one value; 0 or NULL for nothing."""
        number, text, blob = (condition.format(column) for condition in self)
        # Numbers sort before all texts, and blobs after them. These comparisons are quicker than typeof().
        return (
            f"CASE WHEN {column} < '' THEN ({number}) * {ColumnFindings.NUMBER:d} "
            f"WHEN {column} >= x'' THEN ({blob}) * {ColumnFindings.BLOB:d} "
            f"WHEN instr({column}, char(0)) THEN {ColumnFindings.NUL:d} "
            f"WHEN ({text}) AND {column} NOT NULL THEN {ColumnFindings.TEXT:d} END"
        )


class WholeTexts:
    """Runs a query so that its texts arrive whole. If no text has a NUL, the original query is run.

    The constructor already makes the search. `reader` is a session, or a local copy of the database. `conditions` has,
    for each column, the other values that the search is to look for. `is_untyped`: the query lists only expressions.
    """

    def __init__(
        self,
        reader: Queryable,
        sql: str,
        names: Sequence[str],
        conditions: Sequence[Conditions] = (),
        is_untyped: bool = False,
    ) -> None:
        self._reader = reader
        self._is_untyped = is_untyped
        self.names = names  # of the query's columns; without them, no NUL is looked for
        self._query = Subquery(sql, len(names))
        self._places = self._query.columns  # the names by which an outer query refers to these columns
        self._encoding = "utf-8"  # of the database, and so of a text that arrives as hex digits
        self._conditions = conditions or [Conditions()] * len(names)
        self.found = self._find()  # the set of ColumnFindings of each column
        # The positions of the columns in which servers would cut a text off.
        self.cut = [place for place, found in enumerate(self.found) if ColumnFindings.NUL in found]
        if self.cut:
            # A new connection knows the encoding only once it has read the schema.
            [(letter,)] = run_untyped(reader, "SELECT hex('a') FROM sqlite_master LIMIT 1").fetchall()
            self._encoding = _ENCODINGS[str(letter)]

    def _find(self) -> list[set[ColumnFindings]]:
        if not self.names:
            return []
        seen: list[set[Value]] = [set() for _ in self.names]
        for page in run_untyped(self._reader, self._search()).pages:
            for place, flags in enumerate(zip(*page, strict=True)):
                seen[place].update(flags)
        return [{found for found in ColumnFindings if found in flags} for flags in seen]

    def _search(self) -> str:
        """Return the query that searches all rows. For each value, it gives one of the ColumnFindings, or 0 or NULL.

        Each finding of a column is in the result at least once. Usually, DISTINCT keeps the result short. That matters
        most on a server that `needs_cleanup`, where each query must be read to its end. The exception is for older
        servers (RUNS_ALONE), which answer nobody else while they run a statement.
        """
        places = self._places
        tests = [f"{wanted.test(place)} AS {place}" for wanted, place in zip(self._conditions, places, strict=False)]
        # The long tests stand behind FROM, where the driver need not read them to count the columns.
        flags = f"{', '.join(places)} FROM ({self._query.select(', '.join(tests))}) WHERE {joined(' OR ', places)}"
        reader = self._reader
        if isinstance(reader, Session) and reader.kind.may(RUNS_ALONE) and not needs_cleanup(reader.kind):
            # These older servers serve nobody else until a query has filled a message. Every 16th row is added, so
            # that one is full after about 4,000 rows. On newer servers, a long result is the greater risk.
            return f"SELECT {flags} OR random() % 16 = 0"
        return f"SELECT DISTINCT {flags}"

    def check_no_nul(self, advice: str) -> None:
        """Raise Error if a text has a NUL, for a caller that cannot write such a text whole."""
        if self.cut:
            names = listed([repr(self.names[place]) for place in self.cut], _MAX_NAMED_COLUMNS)
            raise Error(f"some texts in {names} would be cut off at a NUL character", advice=advice)

    def run(self) -> Result:
        """Run the query. Read the result through `pages`, because its texts may be hex digits."""
        sql = self._query.sql
        if self.cut:
            values = self._places.copy()
            for place in self.cut:
                values[place] = texts_as_hex(values[place])
            sql = self._query.select(", ".join(f"{value} AS _" for value in values))
        return run_untyped(self._reader, sql) if self._is_untyped else self._reader.run(sql)

    def pages(self, result: Result) -> Iterator[list[tuple[Value, ...]]]:
        """Return the pages of the result, with whole texts."""
        if not self.cut:
            return result.pages
        return (list(map(self._with_whole_texts, page)) for page in result.pages)

    def _with_whole_texts(self, row: tuple[Value, ...]) -> tuple[Value, ...]:
        """Turn the hex digits back into texts.

        Invalid UTF-8 keeps its bytes. Invalid UTF-16 becomes U+FFFD, because surrogateescape keeps no byte below 128.
        """
        errors = "surrogateescape" if self._encoding == "utf-8" else "replace"
        cells = list(row)
        for place in self.cut:
            if isinstance(cell := cells[place], str):
                cells[place] = bytes.fromhex(cell).decode(self._encoding, errors)
        return tuple(cells)


def check_query(session: Session, sql: str) -> None:
    """Search the result of a user's query, and raise Error if a text has a NUL. This runs the query once more.

    Only a plain query can be searched, not a PRAGMA, a write with RETURNING, or a statement with parameters.
    """
    statement = Statement(sql)
    if statement.verb not in ("SELECT", "VALUES", "WITH") or not statement.reads or parameter_names(sql):
        return
    try:
        empty = session.run(f"SELECT * FROM ({statement.sql}\n) LIMIT 0")
        empty.fetchall()
    except ProgrammingError:  # the query itself fails too, with a message about the user's own text
        return
    WholeTexts(session, statement.sql, empty.columns or []).check_no_nul(
        "Select such a column with hex(). Or export its table to .sql or .json, which keeps the texts whole."
    )
