"""List what is in the database, as `.tables`, `.indexes` and `.schema` do in sqlite3.

The functions yield the lines that those dot-commands print, in sqlite3's layout. Other modules get a `SchemaReader` for
a session from `schema_of`.
"""

from collections.abc import Iterator, Sequence
from math import ceil
from typing import Any

from ..driver import Session
from ..render.literals import identifier
from ..sqltext.schema import SchemaObject, SchemaReader
from ..sqltext.statement_target import target_of
from ..sqltext.tokens import Token, read_tokens, spans
from .reading import ask
from .script import is_complete

_LINE_CHARACTERS = 80  # characters, regardless of the terminal
_LONG_CREATE_CHARACTERS = 79  # characters from which a CREATE statement gets a line for each column
_NEXT_LINE = "\n  "
_IS_NOT_INTERNAL = "name NOT LIKE 'sqlite\\_%' ESCAPE '\\'"


def schema_of(session: Session, schema: str = "main") -> SchemaReader:
    """A reader for the schema of a session's database. Its methods raise Error if a query fails."""
    return SchemaReader(lambda sql, params: session.run(sql, params).fetchall(), schema)


def schema_if_readable(session: Session, schema: str = "main") -> SchemaReader:
    """A reader that finds nothing where the server refuses a query, as for a broken view.

    It still raises Error if the connection is lost.
    """
    return SchemaReader(lambda sql, params: ask(session, sql, params) or (), schema)


def table_lines(session: Session, pattern: str = "%") -> Iterator[str]:
    """The names of tables and views that are LIKE the pattern, in columns."""
    sql = f"SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND {_IS_NOT_INTERNAL} AND name LIKE ?"
    return _in_columns(session, sql, pattern)


def index_lines(session: Session, table: str = "%") -> Iterator[str]:
    """The names of the indexes of tables that are LIKE `table`, in columns."""
    sql = "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name LIKE ?"
    return _in_columns(session, sql, table)


def _in_columns(session: Session, sql: str, pattern: str) -> Iterator[str]:
    return in_columns([str(row[0]) for row in session.run(f"{sql} ORDER BY 1", [pattern]).fetchall()])


def in_columns(names: Sequence[str]) -> Iterator[str]:
    width = max(map(len, names), default=0)
    columns = max(_LINE_CHARACTERS // (width + 2), 1)
    lines = ceil(len(names) / columns)
    for line in range(lines):
        # The names run down the columns, so a line has every n-th of them.
        yield "  ".join(f"{name:<{width}}" for name in names[line::lines])


def create_statements(session: Session, pattern: str | None = None, *, own: bool = True) -> Iterator[str]:
    """The CREATE statements of tables whose name is LIKE the pattern, and of everything that belongs to them.

    A pattern with one of `*?[` is compared with GLOB. Without `own`, SQLite's internal tables, whose names begin with
    sqlite_, are left out. For views and virtual tables, a comment lists the columns.
    """
    conditions = ["sql IS NOT NULL"]
    params = []
    if not own:
        conditions.append(_IS_NOT_INTERNAL)
    if pattern is not None:
        if set("*?[") & set(pattern):
            conditions.append("lower(tbl_name) GLOB ?")
        else:
            conditions.append("lower(tbl_name) LIKE ? ESCAPE '\\'")
        params.append(pattern)
    sql = f"SELECT type, name, tbl_name, rootpage, sql FROM sqlite_schema WHERE {' AND '.join(conditions)}"
    rows: list[Any] = session.run(f"{sql} ORDER BY rowid", params).fetchall()
    for row in rows:
        entry = SchemaObject(*row)
        yield closed(str(entry.sql) + _signature(session, entry)) + ";"


def indented(sql: str) -> str:
    """Lay out a long CREATE statement with one column per line.

    Views, triggers and statements with comments stay as they are.
    """
    target = target_of(sql, "CREATE")
    has_comments = any(is_comment for _, _, is_comment in spans(sql))
    if has_comments or (target is not None and target.kind in ("view", "trigger")):
        return sql
    words = read_tokens(sql.removesuffix(";"))
    short = _lay_out(words, breaks_lines=False)
    if len(short) < _LONG_CREATE_CHARACTERS:
        return f"{short};"
    return f"{_lay_out(words, breaks_lines=True)};"


def _lay_out(words: Sequence[Token], breaks_lines: bool) -> str:
    """The tokens without blanks next to parentheses. With `breaks_lines`, each column gets a line.

    A token's `depth` is the number of parentheses around it, and it `is_apart` if a blank comes before it.
    """
    text = ""
    for token in words:
        if breaks_lines and token == ")" and token.depth == 0:
            text += "\n"
        elif token.is_apart and token not in ("(", ")") and not text.endswith(("(", _NEXT_LINE)):
            text += " "
        text += token
        if breaks_lines and (token, token.depth) in (("(", 0), (",", 1)):
            text += _NEXT_LINE
    return text


def _signature(session: Session, entry: SchemaObject) -> str:
    """A comment with the columns of a view or virtual table, whose SQL does not list them."""
    if entry.kind != "view" and not entry.is_virtual:
        return ""
    columns = ",".join(identifier(column.name) for column in schema_if_readable(session).columns(entry.name))
    if not columns:
        return ""
    return f"\n/* {identifier(entry.name)}({columns}) */"


def closed(sql: str) -> str:
    """The statement with any open comment at its end closed, so that the comment cannot swallow a semicolon after it.

    As in sqlite3, a CREATE TABLE whose name is in quotes also gets IF NOT EXISTS.
    """
    for prefix in ("CREATE TABLE '", 'CREATE TABLE "'):  # as for SQLite's own tables
        if sql.startswith(prefix):
            sql = "CREATE TABLE IF NOT EXISTS " + sql[len("CREATE TABLE ") :]
    return next((sql + end for end in ("", "*/", "\n") if is_complete(sql + end + ";")), sql)
