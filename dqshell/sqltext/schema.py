"""Ask a live database about its schema.

The reader needs only a function that runs a query, so it works alike on a session, on a connection to a node, and on a
connection of Python's sqlite3:

    schema = SchemaReader(lambda sql, params: connection.execute(sql, params).fetchall())
    for key in schema.foreign_keys_to("users"):
        ...

Each method runs exactly one query, keeps nothing, and raises what the function raises. Names are compared as SQLite
does. What only the text of a CREATE statement tells is in definition.py.
"""

from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from .definition import Definition
from .quoting import fold, quoted, text_literal, unquoted
from .tokens import read_tokens

type Query = Callable[[str, Sequence[Any]], Sequence[Sequence[Any]]]
"""Runs SQL with these values for its parameters, and returns all rows."""

type Ask = Callable[[str], Sequence[Sequence[Any]]]
"""The same for a query that has no parameters."""

MAIN_AND_TEMP = ""
"""In place of a schema: both, as for a name that has no schema before it. A temporary table hides one in main."""

CHANGING_ACTIONS = ("CASCADE", "SET NULL", "SET DEFAULT")
"""The actions of a foreign key that change rows. The others make the statement fail."""

ROWID_NAMES = ("rowid", "_rowid_", "oid")
VALUE_WORDS = ("NULL", "TRUE", "FALSE", "CURRENT_DATE", "CURRENT_TIME", "CURRENT_TIMESTAMP")
_IS_STORED_TABLE = "s.type = 'table' AND s.rootpage > 0"
# `hidden` is 1 for the hidden columns of a virtual table, and 2 or 3 for generated columns.
_COLUMN = 'c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden > 1'
_IS_VISIBLE = "c.hidden <> 1"
_HAS_KEY_INDEX = "EXISTS (SELECT 1 FROM pragma_index_list({}) WHERE origin = 'pk')"
_IS_WITHOUT_ROWID = "EXISTS (SELECT 1 FROM pragma_index_info({}))"  # such a table is stored as an index


class SchemaObject(NamedTuple):
    """A row of sqlite_schema.

    kind   "table", "index", "view" or "trigger"
    table  the table that an index or trigger belongs to; otherwise its own name
    root   its first page; 0 for views, triggers and virtual tables
    sql    its CREATE statement; "" for the index behind a constraint
    """

    kind: str
    name: str
    table: str
    root: int
    sql: str
    schema: str = "main"

    @property
    def is_internal(self) -> bool:
        """Whether SQLite has made it by itself, such as sqlite_sequence or the index of a primary key."""
        return self.name.startswith("sqlite_")

    @property
    def is_virtual(self) -> bool:
        return self.kind == "table" and not self.root

    @property
    def is_stored_table(self) -> bool:
        """Whether it is a table with pages of its own."""
        return self.kind == "table" and self.root > 0

    @property
    def definition(self) -> Definition:
        return Definition(self.sql)


class Column(NamedTuple):
    """A column of a table or view."""

    name: str
    type: str
    is_not_null: bool
    default: str | None  # as SQL
    key_position: int  # its place in the primary key, counted from 1; or 0
    is_generated: bool


class Table(NamedTuple):
    """A table or view, with its columns."""

    name: str
    columns: list[Column]  # those of SELECT *
    has_key_index: bool  # an index enforces its primary key
    is_without_rowid: bool
    is_view: bool

    @property
    def writable_columns(self) -> list[Column]:
        return [column for column in self.columns if not column.is_generated]

    @property
    def defaults(self) -> dict[str, str]:
        """An expression for the default of each column that has one, except the rowid, whose default SQLite ignores."""
        return {
            column.name: _default_expression(column.default)
            for column in self.writable_columns
            if column.default and not (column.key_position and self.is_keyed_by_rowid)
        }

    @property
    def primary_key(self) -> tuple[str, ...]:
        in_order = sorted(self.columns, key=lambda column: column.key_position)
        return tuple(column.name for column in in_order if column.key_position)

    @property
    def is_keyed_by_rowid(self) -> bool:
        """Whether its primary key is another name for the rowid.

        The declared type does not tell, because INTEGER PRIMARY KEY DESC is not the rowid. But every primary key has an
        index, unless it is the rowid.
        """
        return bool(self.primary_key) and not self.has_key_index

    @property
    def rowid_names(self) -> list[str]:
        """The names of the rowid that no column has taken; none if there is no rowid."""
        if self.is_without_rowid or self.is_view:
            return []
        taken = {fold(column.name) for column in self.columns}
        return [name for name in ROWID_NAMES if name not in taken]

    @property
    def hidden_rowid(self) -> str:
        """A name by which to select the rowid, if no column shows it.

        It is "" if the primary key is the rowid, if there is no rowid, or if columns have taken all its names.
        """
        if self.is_keyed_by_rowid or not self.rowid_names:
            return ""
        return self.rowid_names[0]


class Index(NamedTuple):
    """An index of `table`.

    origin   "pk" for the primary key, "u" for a UNIQUE constraint, "c" for CREATE INDEX
    columns  the name of each, or None for an expression, with its collation
    """

    table: str
    name: str
    origin: str
    is_unique: bool
    is_partial: bool
    columns: list[tuple[str | None, str]]


class ForeignKey(NamedTuple):
    """The `columns` of `table` refer to the `parent_columns` of `parent`, which need not exist.

    The parent and its columns are spelled as in the REFERENCES clause. If that names no columns, `is_implicit` is true,
    and they are those of the parent's primary key. Actions are such as "CASCADE" or "NO ACTION".
    """

    table: str
    columns: tuple[str, ...]
    parent: str
    parent_columns: tuple[str, ...]
    is_implicit: bool
    on_update: str
    on_delete: str

    @property
    def fits_parent(self) -> bool:
        """Whether each column has one in the parent. If not, SQLite refuses writes with "foreign key mismatch"."""
        return len(self.columns) == len(self.parent_columns)


class SchemaReader:
    """Reads one schema of a database: "main", "temp", an attached one, or MAIN_AND_TEMP.

    Listing the objects of "temp" opens the temporary database, which matters to some servers (see `spills` in
    driver/quirks/refusals.py).

    The queries use these aliases: `s` for a row of sqlite_master, `c` for a column, `i` for an index, and `k` for a
    column of a foreign key.
    """

    def __init__(self, query: Query, schema: str = "main") -> None:
        self._query = query
        self._schema = schema
        # The last argument of a PRAGMA function.
        self._in_schema = f", {text_literal(schema)}" if schema else ""

    def objects(self, *kinds: str, table: str | None = None, mentioning: Sequence[str] = ()) -> list[SchemaObject]:
        """The objects of these kinds, or of all, in the order of their creation.

        `table` limits the result to that table, and its indexes and triggers. `mentioning` limits it to the objects
        that have one of these words anywhere in their SQL. This filter only makes the result smaller. The word may be
        part of a name or a comment, so ask the `definition` of each object what it means.
        """
        conditions = [_is_one_of(kinds)]
        params = []
        if table is not None:
            conditions.append("s.tbl_name = ? COLLATE NOCASE")
            params.append(table)
        if mentioning:
            conditions.append(_mentions(mentioning))
        return self._objects(" AND ".join(conditions), params)

    def find(self, name: str, *kinds: str) -> SchemaObject | None:
        """The object with this name, if it is of one of these kinds. A trigger may have the name of a table."""
        matches = self._objects(f"{_is_one_of(kinds)} AND s.name = ? COLLATE NOCASE", [name])
        # A temporary object hides one of the same name in main.
        return max(matches, key=lambda entry: entry.schema == "temp", default=None)

    def names(self, *with_columns: str) -> Sequence[Sequence[Any]]:
        """Only names, which is fast even for thousands of tables.

        The rows are (kind, name, None) for each object that is not SQLite's own, and (None, table, column) for each
        column of the kinds `with_columns`: "table", "view". One broken view makes the query fail.
        """
        sql = f"SELECT s.type, s.name, NULL FROM {self._catalog} AS s WHERE s.name NOT GLOB 'sqlite_*'"
        if with_columns:
            sql += f""" UNION ALL SELECT NULL, s.name, c.name
                FROM {self._catalog} AS s, pragma_table_xinfo(s.name, s.schema) AS c
                WHERE {_is_one_of(with_columns)} AND {_IS_VISIBLE}"""
        return self._query(sql, [])

    def columns(self, table: str) -> list[Column]:
        """The columns of a table or view; none if it does not exist. The query fails for a broken view."""
        sql = f"SELECT {_COLUMN} FROM pragma_table_xinfo(?{self._in_schema}) AS c WHERE {_IS_VISIBLE}"
        return [_column(*row) for row in self._query(sql, [table])]

    def table(self, name: str) -> Table | None:
        """A table or view; None if it does not exist. The query fails for a broken view."""
        catalog = f"{quoted(self._schema or 'main')}.sqlite_master"  # leaves the temporary database closed
        is_view = f"EXISTS (SELECT 1 FROM {catalog} WHERE type = 'view' AND name = ? COLLATE NOCASE)"
        arguments = f"?{self._in_schema}"
        rows = self._query(
            f"""SELECT {_HAS_KEY_INDEX.format(arguments)}, {_IS_WITHOUT_ROWID.format(arguments)}, {is_view}, {_COLUMN}
            FROM pragma_table_xinfo({arguments}) AS c WHERE {_IS_VISIBLE}""",
            [name] * 4,
        )
        return _table(name, rows) if rows else None

    def stored_tables(self) -> list[Table]:
        """All tables except virtual ones, whose columns only a server that has their module can tell."""
        arguments = "s.name, s.schema"
        # LIMIT keeps SQLite from merging the subquery into the join, which would repeat its PRAGMAs for each column.
        tables = f"""SELECT {arguments}, {_HAS_KEY_INDEX.format(arguments)} AS has_key_index,
            {_IS_WITHOUT_ROWID.format(arguments)} AS is_without_rowid
            FROM {self._catalog} AS s WHERE {_IS_STORED_TABLE} LIMIT -1"""
        rows = self._query(
            f"""SELECT s.name, has_key_index, is_without_rowid, 0, {_COLUMN}
            FROM ({tables}) AS s, pragma_table_xinfo({arguments}) AS c""",
            [],
        )
        return [_table(name, [row[1:] for row in table_rows]) for name, table_rows in groupby(rows, lambda row: row[0])]

    def indexes(self, table: str | None = None) -> list[Index]:
        """The indexes of a table, or of all. Those of constraints come first, and then the oldest."""
        condition, params = _of_table(table)
        rows = self._query(
            f"""SELECT s.name, i.name, i.origin, i."unique", i.partial, c.name, c.coll
            FROM {self._catalog} AS s, pragma_index_list(s.name, s.schema) AS i,
                pragma_index_xinfo(i.name, s.schema) AS c
            WHERE {condition} AND c."key" ORDER BY s.name, i.origin = 'c', i.seq DESC, c.seqno""",
            params,
        )
        indexes = []
        for (owner, name, origin, is_unique, is_partial), index_rows in groupby(rows, lambda row: tuple(row[:5])):
            columns = [(column, collation) for *_, column, collation in index_rows]
            indexes.append(Index(owner, name, origin, bool(is_unique), bool(is_partial), columns))
        return indexes

    def foreign_keys(self, table: str | None = None) -> list[ForeignKey]:
        """The foreign keys that a table has, or all. SQLite lists those of a table from the last to the first."""
        return self._foreign_keys(*_of_table(table))

    def foreign_keys_to(self, parent: str) -> list[ForeignKey]:
        """The foreign keys that refer to a table, including its own."""
        return self._foreign_keys(f'{_IS_STORED_TABLE} AND k."table" = ? COLLATE NOCASE', [parent])

    @property
    def _catalog(self) -> str:
        """A subquery with the rows of sqlite_master, each with its position and the name of its schema."""
        schemas = [self._schema] if self._schema else ["main", "temp"]
        selects = [
            f"SELECT *, rowid AS position, {text_literal(name)} AS schema FROM {quoted(name)}.sqlite_master"
            for name in schemas
        ]
        return f"({' UNION ALL '.join(selects)})"

    def _objects(self, condition: str, params: Sequence[str]) -> list[SchemaObject]:
        fields = "s.type, s.name, s.tbl_name, ifnull(s.rootpage, 0), ifnull(s.sql, ''), s.schema"
        rows = self._query(f"SELECT {fields} FROM {self._catalog} AS s WHERE {condition} ORDER BY s.position", params)
        return [SchemaObject(*row) for row in rows]

    def _foreign_keys(self, condition: str, params: Sequence[str]) -> list[ForeignKey]:
        # The parent's key is looked up only if that is a stored table, because the PRAGMA fails for a broken view.
        implicit = """SELECT name FROM pragma_table_info(k."table", s.schema) WHERE pk = k.seq + 1"""
        is_stored = f"""k."table" COLLATE NOCASE IN (SELECT name FROM {self._catalog} AS s WHERE {_IS_STORED_TABLE})"""
        rows = self._query(
            f"""SELECT s.name, k.id, k."table", k."to" IS NULL, k.on_update, k.on_delete,
                k."from", ifnull(k."to", CASE WHEN {is_stored} THEN ({implicit}) END)
            FROM {self._catalog} AS s, pragma_foreign_key_list(s.name, s.schema) AS k
            WHERE {_mentions(["REFERENCES"])} AND {condition}""",
            params,
        )
        keys = []
        for (table, _, parent, is_implicit, *actions), key_rows in groupby(rows, lambda row: tuple(row[:6])):
            pairs = [row[6:] for row in key_rows]
            columns = tuple(column for column, _ in pairs)
            parent_columns = tuple(column for _, column in pairs if column is not None)
            keys.append(ForeignKey(table, columns, parent, parent_columns, bool(is_implicit), *actions))
        return keys


def _is_one_of(kinds: Sequence[str]) -> str:
    if not kinds:
        return "1"
    return f"s.type IN ({', '.join(map(text_literal, kinds))})"


def _mentions(words: Sequence[str]) -> str:
    # Not LIKE, whose meaning PRAGMA case_sensitive_like changes.
    return "(" + " OR ".join(f"instr(upper(s.sql), {text_literal(word.upper())})" for word in words) + ")"


def _of_table(table: str | None) -> tuple[str, list[str]]:
    """The condition for one stored table, or for all, with its parameters."""
    if table is None:
        return _IS_STORED_TABLE, []
    return f"{_IS_STORED_TABLE} AND s.name = ? COLLATE NOCASE", [table]


def _default_expression(default: str) -> str:
    """Turn what follows DEFAULT into an expression. A single name there means a text."""
    first, *others = read_tokens(default)
    if others or first[0] in ".0123456789" or first.upper() in VALUE_WORDS:
        return f"({default}\n)"  # it may end with a comment
    return text_literal(unquoted(first))


def _column(name: str, declared: str, is_not_null: int, default: str | None, key: int, is_generated: int) -> Column:
    return Column(name, declared, bool(is_not_null), default, key, bool(is_generated))


def _table(name: str, rows: Sequence[Sequence[Any]]) -> Table:
    """Build a Table from rows that each have three facts about the table, and then one column."""
    has_key_index, is_without_rowid, is_view = map(bool, rows[0][:3])
    return Table(name, [_column(*row[3:]) for row in rows], has_key_index, is_without_rowid, is_view)
