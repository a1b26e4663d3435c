"""Ask the server which other tables a DROP TABLE or a DELETE would change through their foreign keys.

If `books` refers to `authors` with ON DELETE CASCADE, then `DROP TABLE authors` also deletes books, without a word.
foreign_keys.py refuses or reports such statements, and asks here first: `of_drop("authors")` returns ["books"],
provided that a book really refers to an author. That means direct children, and the queries change nothing.
"""

from collections.abc import Callable, Sequence
from typing import Any

from ...errors import ProgrammingError
from ...sqltext.placeholders import parameter_names
from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import CHANGING_ACTIONS, MAIN_AND_TEMP, ForeignKey, SchemaReader
from ...sqltext.statement import Statement
from ...sqltext.tokens import read_tokens
from ...wire.values import Params
from ..node.crashes import suspecting


class Cascades:
    """Finds the tables that lose or change rows through the actions of their foreign keys.

    `query` runs SQL with parameters, and returns its rows. Names of tables must be given in lower case (`fold`).
    All methods raise DatabaseError.
    """

    def __init__(self, query: Callable[[str, Params], Sequence[Sequence[Any]]]) -> None:
        self._query = query
        self._schema = SchemaReader(query)

    def of_drop(self, table: str) -> list[str]:
        """The other tables in which something happens if this one is dropped."""
        return self._tables_reached(table, f"main.{quoted(table)}")

    def further(self, table: str, children: Sequence[str]) -> list[str]:
        """The tables that these children of a dropped table may reach in turn, as far as the deletion cascades."""
        reached = {fold(name): name for name in (table, *children)}
        direct = len(reached)
        emptied = [table]
        for parent in emptied:  # the list grows meanwhile
            for key in self._schema.foreign_keys_to(parent):
                child = fold(key.table)
                if key.on_delete == "CASCADE" and child in reached and child not in emptied:
                    emptied.append(child)
                    reached |= {fold(name): name for name in self.of_drop(child)}
        return list(reached.values())[direct:]

    def of_delete(self, delete: Statement, params: Params) -> list[str]:
        """The other tables in which something happens if this DELETE is run.

        The deleted rows are found by a query that is made of the text between FROM and RETURNING. A LIMIT stands after
        RETURNING, and would be cut off with it. So for a DELETE that has both, no table is reported.
        """
        assert delete.target is not None
        words = read_tokens(delete.sql)
        if delete.returning:
            outer = [word.upper() if word.depth == 0 else "" for word in words]
            if "LIMIT" in outer:
                return []
            words = words[: outer.index("RETURNING")]
            if isinstance(params, Sequence):
                params = params[: len(parameter_names(delete.sql[: words[-1].end]))]
        verb = next(word for word in words if word.upper() == "DELETE")
        with_clause = delete.sql[words[0].begin : verb.begin]
        rows = delete.sql[delete.target.begin : words[-1].end]  # a final comment would swallow what we add
        return self._tables_reached(fold(delete.target.name), rows, params, with_clause)

    def exists(self, table: str) -> bool:
        return bool(self._columns(table))

    def is_like(self, copy: str, table: str) -> bool:
        """Whether `copy` has at least half of the columns of `table`, and is not one of its children.

        foreign_keys.py asks this of a table that was filled from `table`, to tell whether it is a copy of it.
        """
        keys = self._schema.foreign_keys_to(table)
        # If the table refers to itself, its copy refers to it with the same columns.
        if _referring_columns(keys, copy) - _referring_columns(keys, table):
            return False
        columns = self._columns(table)
        return 2 * len(columns & self._columns(copy)) >= len(columns)

    def _columns(self, table: str) -> set[str]:
        columns = SchemaReader(self._query, MAIN_AND_TEMP).columns(table)  # a copy may be temporary
        return {fold(column.name) for column in columns if not column.is_generated}

    def _tables_reached(self, table: str, rows: str, params: Params = (), with_clause: str = "") -> list[str]:
        """The other tables that refer to some rows of `table`, with an action. `rows`: SQL to follow FROM."""
        reached = set()
        for key in self._schema.foreign_keys_to(table):
            if fold(key.table) == table or key.on_delete not in CHANGING_ACTIONS or not key.fits_parent:
                continue
            try:
                with suspecting("a query that dqshell sent to check the statement's foreign keys"):
                    if self._query(with_clause + referred_row(key, rows), params):
                        reached.add(key.table)
            except ProgrammingError:  # the table is missing, or the statement is wrong; the server will say so
                continue
        return sorted(reached)


def referred_row(key: ForeignKey, rows: str) -> str:
    """A query that has a result if the key refers to one of these rows of its parent. `rows`: SQL to follow FROM."""
    referred = ", ".join(map(quoted, key.parent_columns))
    children = f"SELECT {', '.join(map(quoted, key.columns))} FROM main.{quoted(key.table)}"
    # The parent's columns stand on the left, so that their collation counts.
    return f"SELECT 1 FROM (SELECT {referred} FROM {rows}) WHERE ({referred}) IN ({children}) LIMIT 1"


def _referring_columns(keys: Sequence[ForeignKey], table: str) -> set[str]:
    return {fold(column) for key in keys if fold(key.table) == table for column in key.columns}
