"""Read texts that contain a NUL. Servers cut them off there, so a second query finds them and fetches them whole."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ..driver import Result, Session, Value
from ..driver.quirks.releases import RUNS_ALONE, needs_cleanup
from ..sqltext.chains import joined
from ..sqltext.subquery import Subquery
from .consistent_read import Reader

# Numbers sort before all texts, and blobs after them. These comparisons are quicker than typeof().
_HAS_NUL = "({0} >= '' AND {0} < x'' AND instr({0}, char(0)) > 0)"
_TEXT_AS_HEX = "CASE typeof({0}) WHEN 'text' THEN hex({0}) ELSE {0} END"
_ENCODINGS = {"61": "utf-8", "6100": "utf-16le", "0061": "utf-16be"}  # by the bytes of the letter a


class WholeTexts:
    """Runs a query so that its texts arrive whole. If none has a NUL, the original query is run."""

    def __init__(self, reader: Reader, sql: str, names: Sequence[str]) -> None:
        self._reader = reader
        self.names = names  # of the query's columns; without them, no NUL is looked for
        self._query = Subquery(sql, len(names))
        self._places = self._query.columns
        self._encoding = "utf-8"  # of the database, and so of a text that arrives as hex digits
        self.cut = self._columns_with_nul()  # the positions of the columns in which servers would cut a text off
        if self.cut:
            # A new connection knows the encoding only once it has read the schema.
            [(letter,)] = reader.run("SELECT hex('a') FROM sqlite_master LIMIT 1").fetchall()
            self._encoding = _ENCODINGS[str(letter)]

    def _columns_with_nul(self) -> list[int]:
        if not self.names:
            return []
        found: set[int] = set()
        for page in self._reader.run(self._search()).pages:
            for row in set(page):
                found.update(place for place, has_nul in enumerate(row) if has_nul)
        return sorted(found)

    def _search(self) -> str:
        """A query with a flag for each column. If the column has a NUL, its flag is set in at least one row."""
        tests = [_HAS_NUL.format(place) for place in self._places]
        flags = ", ".join(f"{test} AS _" for test in tests)  # each message repeats the names
        any_nul = joined(" OR ", tests)
        reader = self._reader
        if isinstance(reader, Session) and reader.kind.may(RUNS_ALONE) and not needs_cleanup(reader.kind):
            # These older servers serve nobody else until a query has filled a message. A sample of the other rows
            # fills one for about each 4,000 rows, or fewer. For newer servers, a long result is the greater risk.
            return f"{self._query.select(flags)} WHERE {any_nul} OR random() % 16 = 0"
        return f"{self._query.select(f'DISTINCT {flags}')} WHERE {any_nul}"

    def run(self) -> Result:
        """Run the query, whose rows are for `pages`."""
        if not self.cut:
            return self._reader.run(self._query.sql)
        values = self._places.copy()
        for place in self.cut:
            values[place] = _TEXT_AS_HEX.format(values[place])
        return self._reader.run(self._query.select(", ".join(f"{value} AS _" for value in values)))

    def pages(self, result: Result, form: Callable[[], Any]) -> Iterator[list[tuple[Value, ...]] | str]:
        """Return the pages of the result: lists of rows, or text as from `Result.pages_made_by`."""
        if not self.cut:
            return result.pages_made_by(form)
        return (list(map(self._with_whole_texts, page)) for page in result.pages)

    def _with_whole_texts(self, row: tuple[Value, ...]) -> tuple[Value, ...]:
        """Turn the hex digits back into texts."""
        errors = "surrogateescape" if self._encoding == "utf-8" else "replace"
        cells = list(row)
        for place in self.cut:
            if isinstance(cell := cells[place], str):
                cells[place] = bytes.fromhex(cell).decode(self._encoding, errors)
        return tuple(cells)
