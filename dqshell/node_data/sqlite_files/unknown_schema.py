"""Open a database although this machine's SQLite cannot read all of its schema.

A server's SQLite is usually newer than Python's. One definition in newer syntax makes ours refuse every statement with
"malformed database schema". For example, a single view with new syntax would make all tables of a backup unreadable.

`skip_unknown` makes a connection ignore such objects, so that the others can be queried. It still fails for a
definition that no SQLite can have written, such as one with unbalanced parentheses, because that is damage. For
soundness.py, `simplify` gives the skipped tables and indexes trivial definitions in a temporary copy, so that at least
their pages can be checked.
"""

import sqlite3
from collections.abc import Iterable, Sequence
from contextlib import closing

from ...sqltext.quoting import fold, quoted
from ...sqltext.schema import SchemaObject, SchemaReader
from ...sqltext.statement_target import target_of
from ...wording import listed

THIS_SQLITE = f"SQLite {sqlite3.sqlite_version} on this machine"

_MAX_NAMED_OBJECTS = 5
_MAX_FUNCTION_ARGUMENTS = 20
# One flipped bit turns a text into a blob. SQLite does not mind, but no code that reads the schema expects it.
_BLOBS_IN_SCHEMA = """SELECT 1 FROM sqlite_master
    WHERE 'blob' IN (typeof(type), typeof(name), typeof(tbl_name), typeof(rootpage), typeof(sql))"""


class MalformedSchema(sqlite3.DatabaseError):
    """Damage in the schema for which Python's sqlite3 raises no error of its own."""


def skip_unknown(connection: sqlite3.Connection) -> list[SchemaObject]:
    """Make the connection ignore the objects whose definitions it cannot read, and return them.

    If there are any, the caller must not write, because skipped indexes would not be updated, and skipped triggers
    would not fire. Raises sqlite3.Error, also for a definition that no version of SQLite has written.

    It also counts as damage if an index or a trigger belongs to a table that the schema lacks (`has_orphans`).
    """
    if _can_load(connection):
        if connection.execute(_BLOBS_IN_SCHEMA).fetchall():
            raise MalformedSchema("malformed database schema")
        return []
    _accept_other_arguments(connection)
    try:
        load_schema(connection)
    except sqlite3.DatabaseError:
        connection.execute("PRAGMA writable_schema=ON")  # this also makes SQLite skip unreadable definitions
        objects = objects_of(connection)
        unknown = unknown_among(connection, objects)
        has_orphans = not {fold(item.table) for item in objects} <= {fold(item.name) for item in objects}
        # The error stands if the schema is damaged, or if no skipped definition explains the error.
        if has_orphans or not unknown or not all(map(_is_plausible, unknown)):
            raise
        return unknown
    return []


def unknown_among(connection: sqlite3.Connection, objects: Iterable[SchemaObject]) -> list[SchemaObject]:
    """Those of the objects that the connection has skipped."""
    return [item for item in objects if item.sql and not _is_known(connection, item)]


def load_schema(connection: sqlite3.Connection) -> None:
    """Let SQLite read all definitions. Raises sqlite3.Error."""
    try:
        connection.execute("SELECT 1 FROM sqlite_master LIMIT 0")
    except UnicodeDecodeError as error:  # SQLite's message quotes bytes of the schema
        raise MalformedSchema(error.object.decode(errors="replace")) from None


def schema_of(connection: sqlite3.Connection) -> SchemaReader:
    return SchemaReader(lambda sql, params: connection.execute(sql, params).fetchall())


def objects_of(connection: sqlite3.Connection) -> list[SchemaObject]:
    """All tables, indexes, views and triggers. Raises sqlite3.Error."""
    objects = schema_of(connection).objects()
    if any(list(map(type, item)) != [str, str, str, int, str, str] for item in objects):  # damage can change types
        raise MalformedSchema("malformed database schema")
    return objects


def missing_function(*_: object) -> None:
    """Stands for a function of the node. If a value depends on it, the query must fail rather than invent one."""
    raise NotImplementedError


def named(objects: Iterable[SchemaObject]) -> str:
    """The objects in a sentence: "the view a and the index b"."""
    return listed([f"the {item.kind} {item.name}" for item in objects], _MAX_NAMED_OBJECTS)


def cannot_read(unknown: Sequence[SchemaObject]) -> str:
    """Say that these objects were skipped."""
    return f"{THIS_SQLITE} cannot read the SQL of {named(unknown)}"


def simplify(copy: sqlite3.Connection, objects: Sequence[SchemaObject]) -> set[str]:
    """Give these objects, and the indexes of these tables, definitions that fit any pages. Raises sqlite3.Error.

    Objects without pages, such as views, are removed instead. Returns the names of the objects that got a new
    definition. The copy can then only be checked.
    """
    copy.execute("PRAGMA writable_schema=ON")
    tables = {item.name for item in objects if item.kind == "table"}
    indexes = [item for item in objects_of(copy) if item.kind == "index" and item.table in tables]
    for item in (*objects, *indexes):
        row = [item.kind, item.name]
        if item.root:
            copy.execute("UPDATE sqlite_master SET sql = ? WHERE type = ? AND name = ?", [_simple_sql(item), *row])
        else:
            copy.execute("DELETE FROM sqlite_master WHERE type = ? AND name = ?", row)
    [(version,)] = copy.execute("PRAGMA schema_version")
    copy.execute(f"PRAGMA schema_version={version + 1}")  # so that the definitions are read again
    copy.execute("PRAGMA writable_schema=OFF")
    load_schema(copy)
    return {item.name for item in (*objects, *indexes) if item.root}


def _simple_sql(item: SchemaObject) -> str:
    """A trivial definition for which SQLite expects the same kind of b-tree.

    SQLite still expects an index to have an entry for each row, unless the index is partial.
    """
    name = quoted(item.name)
    if item.kind == "index":
        condition = " WHERE 0" if item.definition.is_partial else ""
        return f"CREATE INDEX {name} ON {quoted(item.table)}(NULL){condition}"
    if item.definition.is_without_rowid:
        return f"CREATE TABLE {name}(a PRIMARY KEY) WITHOUT ROWID"
    return f"CREATE TABLE {name}(a)"


def _can_load(connection: sqlite3.Connection) -> bool:
    try:
        load_schema(connection)
    except sqlite3.OperationalError:  # it is not about a definition
        raise
    except sqlite3.DatabaseError:
        return False
    return True


def _accept_other_arguments(connection: sqlite3.Connection) -> None:
    """Let definitions call SQLite's functions with any number of arguments, such as json_valid() with two.

    A table with such a call could not be skipped: SQLite would load it without its constraints, and with NULL in
    virtual columns.
    """
    counts: dict[str, set[int]] = {}
    with closing(sqlite3.connect(":memory:")) as empty:
        for name, _, _, _, count, _ in empty.execute("PRAGMA function_list"):
            counts.setdefault(name, set()).add(count)
    for name, known in counts.items():
        if min(known) >= 0:  # a count of -1 means that it takes any number already
            for count in set(range(_MAX_FUNCTION_ARGUMENTS + 1)) - known:
                connection.create_function(name, count, missing_function, deterministic=True)


def _is_known(connection: sqlite3.Connection, item: SchemaObject) -> bool:
    """Whether SQLite has accepted a definition. No PRAGMA tells that of a trigger, and EXPLAIN runs nothing."""
    if item.kind not in ("table", "index", "view", "trigger"):
        return False
    try:
        connection.execute(f"EXPLAIN DROP {item.kind} main.{quoted(item.name)}").close()
    except sqlite3.OperationalError as error:
        return str(error) != f"no such {item.kind}: main.{item.name}"
    except UnicodeError:  # Python cannot ask for this name
        pass
    return True


def _is_plausible(item: SchemaObject) -> bool:
    """Whether any version of SQLite may have stored this definition."""
    target = target_of(item.sql, "CREATE")
    if target is None or (target.kind, fold(target.name)) != (item.kind, fold(item.name)):
        return False
    return item.definition.is_balanced
