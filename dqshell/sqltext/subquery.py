"""Select from the result of a query, whatever its columns are called.

Backups, exports and the driver wrap a given query in another one. They cannot use the names of its columns, which may
be expressions, or occur twice. So the columns are renamed by position. `Subquery("SELECT a, a FROM t", 2)` makes this
of `select("max(c1)")`:

    WITH dqshell_rows(c0, c1) AS (SELECT a, a FROM t) SELECT max(c1) FROM dqshell_rows
"""

from typing import NamedTuple


class Subquery(NamedTuple):
    """A SELECT that returns `width` columns."""

    sql: str
    width: int

    @property
    def columns(self) -> list[str]:
        """The names of its columns in `select`. Their own names need not be unique."""
        return [f"c{place}" for place in range(self.width)]

    def select(self, expressions: str) -> str:
        """A query of its rows, to which further clauses can be added."""
        source = f"WITH dqshell_rows({', '.join(self.columns)}) AS ({self.sql}\n)"  # a comment may end it
        return f"{source} SELECT {expressions} FROM dqshell_rows"
