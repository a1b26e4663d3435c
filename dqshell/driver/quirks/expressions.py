"""Rewrite statements so that they return expressions instead of columns, because expressions have no declared type.

    SELECT * FROM t
    WITH dqshell_rows(c1, c2) AS (SELECT * FROM t) SELECT +c1, +c2 FROM dqshell_rows WHERE 1

    DELETE FROM t RETURNING *, a AS b
    DELETE FROM t RETURNING +"a" AS "a", +"c" AS "c", +a AS b

Rows, their order and parameters stay the same. The names of a query's columns are lost; `names_of` returns them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...sqltext.quoting import fold, quoted, unquoted
from ...sqltext.tokens import has_open_comment, read_tokens

Piece = tuple[int, int, str]  # a token, or everything between parentheses: begin, end and text

ROWS = "dqshell_rows"
_OPERATORS = ("ISNULL", "NOTNULL")  # may be followed by a new name without AS


def as_expressions(sql: str, count: int) -> str:
    """Rewrite the query `sql`, which has `count` columns, so that it returns expressions.

    SQLite would merge the inner and the outer query, and then evaluate `SELECT random() AS r ... ORDER BY r` twice. A
    LIMIT in the inner query and a WHERE in the outer one prevent this.
    """
    sql = _closed(sql)
    _, last = _body(sql)
    rows = ROWS
    while rows in sql.lower():
        rows += "_"
    columns = [f"c{number}" for number in range(count)]
    limit = " LIMIT -1" if last == "ORDER" else ""
    return f"WITH {rows}({','.join(columns)}) AS ({sql}\n{limit}) SELECT +{',+'.join(columns)} FROM {rows} WHERE 1"


def names_of(sql: str) -> str:
    """A query without rows and parameters whose columns have the same names as those of `sql`.

    The leftmost part of a compound query names the columns. With ORDER BY and LIMIT 0, SQLite runs no part at all;
    LIMIT 0 alone would still fill the subqueries of a join.
    """
    body, _ = _body(_closed(sql))
    return f"{body}\nUNION ALL SELECT * FROM ({body}\n) ORDER BY 1 LIMIT 0"


def _closed(sql: str) -> str:
    return sql + "*/" if has_open_comment(sql) else sql


def _body(sql: str) -> tuple[str, str]:
    """The query without its final ORDER BY and LIMIT, and the keyword of the last of these clauses, or ""."""
    clauses = [token for token in read_tokens(sql) if token.depth == 0 and token.upper() in ("ORDER", "LIMIT")]
    return (sql[: clauses[0].begin], clauses[-1].upper()) if clauses else (sql, "")


# Changes of rows.


def target_of(sql: str) -> str:
    """The table that an INSERT, REPLACE, UPDATE or DELETE changes, as SQL, with its schema if given."""
    words = [text for _, _, text in _pieces(sql)]
    at = next(at for at, word in enumerate(words) if word.upper() in ("INTO", "UPDATE", "FROM")) + 1
    if words[at].upper() == "OR":  # UPDATE OR IGNORE t
        at += 2
    return "".join(words[at : at + 3]) if words[at + 1] == "." else words[at]


def returning_expressions(sql: str, columns: Sequence[str]) -> str:
    """Rewrite the statement `sql`, which changes a table with these columns, so that it returns expressions."""
    names = {fold(column): column for column in columns}
    pieces = _pieces(sql)
    begin = max(at for at, (_, _, text) in enumerate(pieces) if text.upper() == "RETURNING") + 1
    start = pieces[begin][0]
    items = []
    for at in range(begin, len(pieces) + 1):
        if at == len(pieces) or pieces[at][2] == ",":
            items.append(_expression(sql, pieces[begin:at], names))
            begin = at + 1
    return sql[:start] + ", ".join(items)


def _expression(sql: str, pieces: Sequence[Piece], names: Mapping[str, str]) -> str:
    """Turn one item of the clause into an expression with the same name, if it is a column or in parentheses."""
    words = [text for _, _, text in pieces]
    if words == ["*"]:
        return ", ".join(f"+{quoted(name)} AS {quoted(name)}" for name in names.values())
    written = sql[pieces[0][0] : pieces[-1][1]]
    end = 1
    while words[end : end + 1] == ["."]:
        end += 2
    rest = [word for word in words[end:] if word.upper() != "AS"]  # the item's new name, if nothing else follows
    column = names.get(fold(unquoted(words[end - 1].strip("( )"))))
    if (column or words[0][0] == "(") and not (
        len(rest) > 1 or "".join(rest).upper() in _OPERATORS or written.lower().startswith(("'", "x'"))
    ):
        written = sql[pieces[0][0] : pieces[end - 1][1]]
        return f"+{written} AS {rest[0] if rest else quoted(column or written)}"
    return written


def _pieces(sql: str) -> list[Piece]:
    """Split the statement, without its comments."""
    pieces: list[Piece] = []
    for token in read_tokens(sql):
        if token.depth == 0:
            begin = pieces.pop()[0] if token == ")" else token.begin
            pieces.append((begin, token.end, sql[begin : token.end]))
    return pieces
