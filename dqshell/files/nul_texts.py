"""Read texts that contain a NUL. Servers cut them off there, so a second query finds them and fetches them whole."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from ..driver import Result, Session, Value
from ..sqltext.quoting import quoted

if TYPE_CHECKING:
    from ..driver.sessions.snapshot_reads import FrozenReader

_HAS_ONE = "(typeof({0}) = 'text' AND instr({0}, char(0)) > 0)"
_AS_BLOB = f"CASE WHEN {_HAS_ONE} THEN CAST({{0}} AS BLOB) ELSE {{0}} END"  # a blob arrives whole
# A third faster, because numbers sort before texts, and blobs after them.
_MAY_HAVE_ONE = "({0} >= '' AND instr({0}, char(0)))"


class WholeTexts:
    """The rows of a query with whole texts. `names`: those of its columns.

    `cut`: positions of the columns in which servers cut a text off. If it is empty, as without names, the original
    query is run.
    """

    def __init__(self, session: Session | FrozenReader, sql: str, names: Sequence[str]) -> None:
        self._session = session
        self._sql = sql
        self.names = names
        self._places = [f"c{place}" for place in range(len(names))]
        self._source = f"WITH q({','.join(self._places)}) AS ({sql}\n)"
        self.cut = self._find()

    def _find(self) -> list[int]:
        if not self.names:
            return []
        some = " OR ".join(map(_MAY_HAVE_ONE.format, self._places))
        if not self._session.run(f"{self._source} SELECT 1 FROM q WHERE {some} LIMIT 1").fetchall():
            return []
        each = ", ".join(f"max({_HAS_ONE.format(place)})" for place in self._places)
        [found] = self._session.run(f"{self._source} SELECT {each} FROM q").fetchall()
        return [place for place, is_cut in enumerate(found) if is_cut]

    def run(self) -> Result:
        """Run the query, whose rows are for `pages`."""
        if not self.cut:
            return self._session.run(self._sql)
        selected = []
        for place, (column, name) in enumerate(zip(self._places, self.names, strict=True)):
            value = _AS_BLOB.format(column) if place in self.cut else column
            selected.append(f"{value} AS {quoted(name)}")
        # Further columns tell these texts from real blobs.
        selected += [_HAS_ONE.format(self._places[place]) for place in self.cut]
        return self._session.run(f"{self._source} SELECT {', '.join(selected)} FROM q")

    def pages(self, result: Result, form: Callable[[], Any]) -> Iterator[list[tuple[Value, ...]] | str]:
        """The rows, or text as from `Result.pages_made_by`."""
        if not self.cut:
            return result.pages_made_by(form)
        width = len(self.names)
        return ([self._restored(row, width) for row in page] for page in result.pages)

    def _restored(self, row: tuple[Value, ...], width: int) -> tuple[Value, ...]:
        cells = list(row[:width])
        for place, is_cut in zip(self.cut, row[width:], strict=True):
            cell = cells[place]
            if is_cut and isinstance(cell, bytes):
                cells[place] = cell.decode("utf-8", "surrogateescape")
        return tuple(cells)
