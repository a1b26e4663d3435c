"""Show what is in the database: `.tables`, `.indexes` and `.schema` as in sqlite3, and `\\d` for people."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from difflib import get_close_matches
from fnmatch import fnmatchcase
from itertools import groupby

from ..driver import Session, Value
from ..errors import DatabaseError, ProgrammingError
from ..render.literals import identifier
from ..sqltext.quoting import fold, unquoted
from ..sqltext.tokens import Token, read_tokens, spans
from .script import is_complete

_WIDTH = 80  # characters, regardless of the terminal
_LONG = 79  # characters


def ask(session: Session, sql: str, params: Sequence[Value] = ()) -> Sequence[Sequence[Value]] | None:
    """The rows of a query of our own; None if the server refuses it. Raises Error if the connection is lost."""
    try:
        return session.run(sql, params).fetchall()
    except DatabaseError as error:
        if not error.survives:
            raise
        return None


def table_lines(session: Session, pattern: str = "%") -> Iterator[str]:
    """The names of tables and views that are LIKE the pattern, in columns."""
    return _in_columns(
        session,
        "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' "
        "AND name LIKE ? ORDER BY 1",
        pattern,
    )


def index_lines(session: Session, table: str = "%") -> Iterator[str]:
    """The names of the indexes of tables that are LIKE `table`, in columns."""
    return _in_columns(
        session, "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name LIKE ? ORDER BY 1", table
    )


def _in_columns(session: Session, sql: str, pattern: str) -> Iterator[str]:
    names = [str(row[0]) for row in session.run(sql, [pattern]).fetchall()]
    width = max(map(len, names), default=0)
    columns = max(_WIDTH // (width + 2), 1)
    lines = -(-len(names) // columns)
    for line in range(lines):
        yield "  ".join(f"{name:<{width}}" for name in names[line::lines])


def create_statements(session: Session, pattern: str | None = None, *, own: bool = True) -> Iterator[str]:
    """The CREATE statements of tables whose name is LIKE the pattern, and of everything that belongs to them.

    A pattern with one of `*?[` is compared with GLOB. `own`: include SQLite's own tables. For views and virtual tables,
    a comment lists the columns.
    """
    where = "" if own else "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND "
    if pattern is not None:
        where += "lower(tbl_name) " + ("GLOB ?" if set("*?[") & set(pattern) else "LIKE ? ESCAPE '\\'") + " AND "
    rows = session.run(
        f"SELECT sql, name FROM sqlite_schema WHERE {where}sql IS NOT NULL ORDER BY rowid",
        [] if pattern is None else [pattern],
    ).fetchall()
    for sql, name in rows:
        yield closed(str(sql) + _signature(session, str(sql), str(name))) + ";"


def indented(sql: str) -> str:
    """Lay out a long CREATE statement with one column per line. Views, triggers and statements with comments stay as
    they are."""
    if any(is_comment for _, _, is_comment in spans(sql)) or re.match("(?i)CREATE (?:VIEW|TRIG)", sql):
        return sql
    short = long = ""
    for token in read_tokens(sql.removesuffix(";")):
        blank = " " if token.is_apart and token not in ("(", ")") and short[-1:] != "(" else ""
        short += blank + token
        long += "\n" if token == ")" and not token.depth else "" if long.endswith("\n  ") else blank
        long += token
        if (token, token.depth) in (("(", 0), (",", 1)):
            long += "\n  "
    return f"{short if len(short) < _LONG else long};"


def _signature(session: Session, sql: str, name: str) -> str:
    if not sql.startswith(("CREATE VIEW ", "CREATE VIRTUAL TABLE ")):
        return ""
    rows = ask(session, "SELECT name FROM pragma_table_info(?, 'main')", [name])  # None if the view is broken
    columns = ",".join(identifier(str(row[0])) for row in rows or ())
    return f"\n/* {identifier(name)}({columns}) */" if columns else ""


def closed(sql: str) -> str:
    """The statement in a form in which a final comment cannot swallow the semicolon."""
    for prefix in ("CREATE TABLE '", 'CREATE TABLE "'):  # as for SQLite's own tables
        if sql.startswith(prefix):
            sql = "CREATE TABLE IF NOT EXISTS " + sql[len("CREATE TABLE ") :]
    return next((sql + end for end in ("", "*/", "\n") if is_complete(sql + end + ";")), sql)


# Descriptions for people: columns, indexes, constraints and triggers, and what refers to a table.

COLUMNS = ("column", "type", "nullable", "default")

_OBJECTS = "SELECT '{0}', name, type, sql FROM {0}.sqlite_{1}schema WHERE type IN ('table', 'view')"
# In the following, {0} is main or temp, and {1} the table with its CREATE statements.
_COLUMNS = """SELECT name, type, "notnull", dflt_value, pk FROM pragma_table_xinfo(?, '{0}') WHERE hidden <> 1"""
_INDEXES = """SELECT l.name, l.origin, l."unique", s.sql, i.name
    FROM pragma_index_list(?, '{0}') AS l JOIN pragma_index_info(l.name, '{0}') AS i LEFT JOIN {1} AS s USING (name)
    ORDER BY l.origin = 'c', l.seq DESC, i.seqno"""
_KEYS = """SELECT '', id, "table", on_update, on_delete, "from", "to" FROM pragma_foreign_key_list(?, '{0}')
    ORDER BY id DESC, seq"""
_REFERENCES = """SELECT s.name, f.id, f."table", f.on_update, f.on_delete, f."from", f."to"
    FROM {1} AS s JOIN pragma_foreign_key_list(s.name, '{0}') AS f
    WHERE s.type = 'table' AND lower(f."table") = lower(?) ORDER BY s.name, f.id DESC, f.seq"""
_TRIGGERS = "SELECT sql FROM {1} WHERE type = 'trigger' AND lower(tbl_name) = lower(?) ORDER BY name"


class Relation:
    """A table or view. `schema`: main or temp."""

    def __init__(self, schema: str, name: str, kind: str, sql: str) -> None:
        self.schema = schema
        self.name = name
        self.sql = sql
        self.kind = "virtual table" if sql[:15].upper() == "CREATE VIRTUAL " else kind


class Description:
    """`columns`: a row of COLUMNS for each. `facts`: titles with lines."""

    def __init__(self, session: Session, relation: Relation) -> None:
        catalog = "sqlite_temp_schema" if relation.schema == "temp" else "main.sqlite_schema"

        def rows_of(sql: str) -> Sequence[Sequence[Value]]:
            return session.run(sql.format(relation.schema, catalog), [relation.name]).fetchall()

        parts, options = _parts(relation.sql) if relation.kind == "table" else ([], [])
        broken = []
        try:
            columns = rows_of(_COLUMNS)
        except DatabaseError as error:
            if relation.kind == "table" or not error.survives:
                raise
            columns, broken = [], [error.message]  # a view of something that does not exist
        indexes = rows_of(_INDEXES)
        key = [str(name) for _, name in sorted((int(row[4] or 0), row[0]) for row in columns if row[4])]
        # Such a column is the rowid itself, and needs no index.
        never_null = key if key and not any(row[1] == "pk" for row in indexes) else []
        self.columns = [
            _column(str(name), str(type_), bool(notnull) or name in never_null, default, parts)
            for name, type_, notnull, default, _ in columns
        ]
        facts = {
            "Broken": broken,
            "Indexes": [f"PRIMARY KEY {_list(key)}"] * bool(key) + list(_indexes(indexes)),
            "Check constraints": [check for part in parts for check in _checks(part)],
            "Foreign keys": list(_keys(rows_of(_KEYS))),
            "Referenced by": list(_keys(rows_of(_REFERENCES))),
            "Triggers": [_event(str(row[0])) for row in rows_of(_TRIGGERS)],
            "Options": [_text(options)] * bool(options),
            "Definition": relation.sql.splitlines() if relation.kind != "table" else [],
        }
        self.facts = {title: lines for title, lines in facts.items() if lines}


def relations(session: Session, pattern: str) -> list[Relation]:
    """The tables and views with this name, or whose names match it, if it contains `*` or `?`.

    Raises ProgrammingError if there are none, with a similar name.
    """
    sql = _OBJECTS.format("main", "")
    if session.temporary.are_there:
        sql += f" UNION ALL {_OBJECTS.format('temp', 'temp_')}"
    known = [Relation(*(str(value) for value in row)) for row in session.run(f"{sql} ORDER BY 2").fetchall()]
    known.append(Relation("main", "sqlite_schema", "table", ""))
    if set("*?") & set(pattern):
        found = [one for one in known if one.sql and fnmatchcase(fold(one.name), fold(pattern).replace("[", "[[]"))]
    else:
        found = [one for one in known if fold(one.name) == fold(pattern)]
    if found:
        return found
    near = get_close_matches(fold(pattern), [fold(one.name) for one in known], 1)
    name = next((one.name for one in known if [fold(one.name)] == near), "")
    raise ProgrammingError(f"no such table: {pattern}", advice=f"Did you mean {name}?" if name else None)


def _column(
    name: str, type_: str, never_null: bool, default: Value, parts: Sequence[Sequence[Token]]
) -> tuple[str, str, str, str]:
    words = next((part for part in parts if fold(unquoted(part[0])) == fold(name)), [])
    if collation := _after("COLLATE", words):
        type_ = f"{type_} COLLATE {collation[0]}".lstrip()
    generated = _after("AS", words)
    value = f"generated as {_text(_in_parentheses(generated))}" if generated else default
    return name, type_, "not null" if never_null else "", "" if value is None else str(value)


def _indexes(rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    for (name, origin, is_unique, sql), columns in groupby(rows, lambda row: tuple(row[:4])):
        names = [str(row[4]) for row in columns]
        if sql is not None:  # also has expressions, the order, and the condition
            tokens = read_tokens(str(sql))
            yield f"{identifier(str(name))} {'UNIQUE ' * bool(is_unique)}{_text(tokens[tokens.index(Token('(')) :])}"
        elif origin == "u":
            yield f"UNIQUE {_list(names)}"


def _keys(rows: Sequence[Sequence[Value]]) -> Iterator[str]:
    """Foreign keys. Each row has a column of one, behind the table that has it, or ''."""
    for (table, _, target, on_update, on_delete), columns in groupby(rows, lambda row: tuple(row[:5])):
        pairs = [tuple(row[5:]) for row in columns]
        to = "" if pairs[0][1] is None else _list([str(name) for _, name in pairs])  # otherwise the primary key
        text = f"FOREIGN KEY {_list([str(name) for name, _ in pairs])} REFERENCES {identifier(str(target))}{to}"
        text += "".join(
            f" ON {event} {action}"
            for event, action in (("UPDATE", on_update), ("DELETE", on_delete))
            if action != "NO ACTION"
        )
        yield f"{identifier(str(table))} {text}" if table else text


def _event(sql: str) -> str:
    """The beginning of a trigger, up to its statements."""
    words = read_tokens(sql)
    end = next((place for place, word in enumerate(words) if word.upper() == "BEGIN"), len(words))
    begin = next((place for place, word in enumerate(words) if word.upper() == "TRIGGER"), -1) + 1
    return _text(words[begin:end])


def _checks(part: Sequence[Token]) -> Iterator[str]:
    for place, word in enumerate(part):
        if word.upper() == "CHECK":
            name = f"{part[place - 1]} " if place > 1 and part[place - 2].upper() == "CONSTRAINT" else ""
            yield f"{name}CHECK {_text(_in_parentheses(part[place + 1 :]))}"


def _parts(sql: str) -> tuple[list[list[Token]], list[Token]]:
    """The definitions of columns and constraints in a CREATE TABLE, and the options behind them."""
    parts: list[list[Token]] = [[]]
    options: list[Token] = []
    for token in read_tokens(sql):
        if token.depth == 1 and token == ",":
            parts.append([])
        elif token.depth:
            parts[-1].append(token)
        else:
            options = [*options, token] if token != ")" else []
    return [part for part in parts if part], options if parts[0] else []


def _in_parentheses(tokens: Sequence[Token]) -> Sequence[Token]:
    """The tokens up to the parenthesis that closes the first one."""
    end = next((place for place, one in enumerate(tokens) if one == ")" and one.depth == tokens[0].depth), len(tokens))
    return tokens[: end + 1]


def _after(word: str, part: Sequence[Token]) -> Sequence[Token]:
    """The tokens of a definition after this word, which is not in parentheses."""
    place = next((place for place, token in enumerate(part) if token.depth == 1 and token.upper() == word), len(part))
    return part[place + 1 :]


def _text(tokens: Iterable[Token]) -> str:
    """Write tokens on one line, without comments."""
    return "".join(f" {token}" if token.is_apart else token for token in tokens).strip()


def _list(names: Iterable[str]) -> str:
    return f"({', '.join(map(identifier, names))})"
