"""Write a database as SQL, as `.dump` does in sqlite3, as of one moment.

A dump is first planned from the schema, as a list of texts and of queries for rows. consistent_read.py then chooses the
`reader` on which those queries run: the session, or a local copy of the database. It may plan again for another reader.
The output has this form, with indexes, triggers and views after the tables:

    PRAGMA foreign_keys=OFF;
    BEGIN TRANSACTION;
    CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT);
    INSERT INTO books VALUES(1,'Emma');
    COMMIT;

dqshell's own tables are included only if a pattern names them, because their rows have no meaning in another database,
or later. One is the table of commit tokens, by which a session finds out whether a COMMIT was applied. The others are
left by an unfinished restore: a marker table, and the staged tables, which the restore fills under temporary names that
begin with the marker's name.

A server cuts a text off at a NUL character. So the rows are read through WholeTexts (nul_texts.py), which gets such
texts whole.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ...driver import Session
from ...driver.sessions.exactly_once.token import TABLE
from ...errors import Error, InterfaceError, ProgrammingError
from ...errors.server_codes import CORRUPT_VTAB
from ...node_data.sqlite_files.unfinished_restore import is_marker, staged_among
from ...output.console import Console
from ...output.notices import safe
from ...output.progress_line import FileProgress, with_progress
from ...render.format_settings import Settings
from ...render.literals import Insert
from ...render.renderer import Write
from ...sql.listings import closed
from ...sqltext.chains import joined
from ...sqltext.definition import Definition
from ...sqltext.quoting import fold, folded_name, quoted, text_literal
from ...sqltext.schema import ROWID_NAMES, SchemaObject, SchemaReader, Table
from ...sqltext.subquery import Subquery
from ...sqltext.tokens import has_open_comment, tokens
from ...sqltext.virtual_tables import feeding_steps, module_of, option, shadow_names, tables_with_indexed_rowids
from ...wording import counted, listed, noun_and_names
from .consistent_read import Queryable, read_consistently, run_untyped
from .nul_texts import WholeTexts


class _Rows(NamedTuple):
    """Stands for the rows of a table in the plan of a dump, until they are read."""

    table: str
    columns: list[str]
    has_rowid: bool  # the first of the columns is the rowid
    sql: str  # the query that reads them
    replaces: bool = False  # they take the place of rows with the same rowids


type _Part = str | _Rows  # a text to write as it is, or rows to read

_COMMIT = "COMMIT;\n"
_MAX_TABLES_LOOKED_UP_SINGLY = 10

# SQLite's own tables cannot be created. These statements make them ready for their rows.
_RESTORED_INTERNALS = {
    "sqlite_sequence": "DELETE FROM sqlite_sequence;\n",
    **{f"sqlite_stat{number}": "ANALYZE sqlite_schema;\n" for number in range(1, 5)},
}


class SqlDump:
    """One run of `.dump`.

    After a failure, the output ends with a ROLLBACK, so that nobody restores half of it by mistake. A damaged table is
    such a failure, but its readable rows and all other tables are written first.

    `may_be_damaged` says that the database is read from files. Each table is then also searched for damage that causes
    no error.
    """

    def __init__(
        self,
        session: Session,
        console: Console,
        patterns: Sequence[str],
        options: Collection[str] = (),
        may_be_damaged: bool = False,
    ) -> None:
        self._may_be_damaged = may_be_damaged
        self._session = session
        self._reader: Queryable = session
        self._schema = SchemaReader(lambda sql, params: run_untyped(self._reader, sql, params).fetchall())
        self._stored: dict[str, Table] = {}  # by name, if so many are dumped that all were read with one query
        self._console = console
        self._patterns = patterns
        self._options = options
        self._data_only = "data_only" in options
        self._writable_schema = False  # the planned output has turned this PRAGMA on, and must turn it off
        self._indexed_by_rowid: set[str] = set()  # the folded names of tables that must keep their rowids
        self._planned: list[_Part] = []
        self._markers: list[str] = []  # the marker tables of the unfinished restores that are left out
        self._damage = ""  # as a message: the last error from damage, or else the first table with zeroed rows
        self._saved: dict[str, int] = {}  # how many rows of each damaged table were written

    def run(self) -> None:
        """Write the dump. Raises Error."""
        self._session.connect()
        self._check()
        try:
            with with_progress(self._write, FileProgress.of_results(self._console)) as write:
                read_consistently(self._session, self._console, self._plan, self._write_all, write)
            self._report_damage()
        except BaseException:
            if not self._data_only:
                self._write("ROLLBACK; -- the dump is incomplete\n")
            raise
        if self._markers:
            database = self._session.database
            self._console.caveat(
                f"the database {database!r} has tables that an unfinished restore has left behind. The dump leaves "
                "these tables out"
            )

    def _plan(self, reader: Queryable) -> list[Subquery]:
        """Note the parts of the dump, and return the queries for its rows."""
        self._reader = reader
        self._planned = list(self._parts())
        return [Subquery(part.sql, len(part.columns)) for part in self._planned if isinstance(part, _Rows)]

    def _write_all(self, reader: Queryable, write: Write) -> None:
        for part in self._planned:
            if not isinstance(part, str):
                for whole in self._queries(reader, part):
                    self._write_rows(part, whole, write)
            elif part != _COMMIT or not self._damage:  # after damage, `run` ends the dump with ROLLBACK
                write(part)

    def _queries(self, reader: Queryable, rows: _Rows) -> list[WholeTexts]:
        """Return the query for the rows of a table; for a damaged table, the queries for its readable rows.

        WholeTexts needs a name for each column, but the output does not use these names.
        """
        names = ["_"] * len(rows.columns)
        whole = partial(WholeTexts, reader, names=names, is_untyped=True)
        table = self._look_up(rows.table) if self._may_be_damaged else None
        if table is None:
            return [whole(rows.sql)]
        try:
            if not _has_zeroed_rows(reader, table):
                return [whole(rows.sql)]  # its search reads all values, and so meets any damage
            self._damage = self._damage or f"the table {rows.table!r} is damaged: it has zeros in place of rows"
        except Error as error:
            if not _is_damage(error):
                raise
            self._damage = error.reason
        parts = _readable_parts(reader, table, Subquery(rows.sql, len(names)))
        self._saved[rows.table] = sum(parts.values())
        return [whole(sql) for sql in parts]

    def _report_damage(self) -> None:
        """Raise Error if a table was damaged."""
        if not self._damage:
            return
        saved = [f"{counted(count, 'row')} of {name!r}" for name, count in self._saved.items()]
        advice = (
            f"Damage was found only in the {noun_and_names('table', list(self._saved))}. The dump has the "
            f"{listed(saved)} that could be read. A row next to the damage may have wrong values."
        )
        if not self._data_only:
            advice += " To load the dump, first change the ROLLBACK in its last line to COMMIT."
        advice += " If a row violates a constraint during the load, delete its line from the dump."
        raise Error(self._damage, advice=advice)

    def _check(self) -> None:
        """Refuse a mistyped database name, because its empty dump would look like a backup. Raises InterfaceError.

        A pattern without a match gets only a message, because it is no error in sqlite3 either.
        """
        if self._session.is_new():
            database = self._session.database
            raise InterfaceError(f"there is no database {database!r}", advice=self._console.other_databases(database))
        for pattern in self._patterns:
            if not self._fetch(f"SELECT 1 FROM sqlite_schema AS o WHERE {_like(pattern)} LIMIT 1"):
                self._console.caveat(f"nothing matches {pattern!r}, so the dump does not contain it")

    def _parts(self) -> Iterator[_Part]:
        """Yield the statements that follow from the schema, with a placeholder for the rows of each table.

        A table keeps its rowids if a virtual table refers to them.
        """
        self._writable_schema = False
        if not self._data_only:
            yield "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
        is_wanted = " OR ".join(map(_like, self._patterns)) or f"tbl_name <> '{TABLE}'"
        # sqlite_sequence comes last: it exists only once a table with AUTOINCREMENT has been created.
        tables = self._fetch(
            f"SELECT name, sql FROM sqlite_schema AS o WHERE ({is_wanted}) AND type = 'table' AND sql NOT NULL "
            "ORDER BY tbl_name = 'sqlite_sequence', rowid"
        )
        staged = set() if self._patterns else set(staged_among([name for name, _ in tables]))
        self._markers = list(filter(is_marker, staged))
        # A virtual table, such as a full-text index, may store the rowids of another table, which must then keep them.
        virtual = [table for table in self._schema.objects("table", mentioning=["VIRTUAL"]) if table.is_virtual]
        if virtual:
            self._indexed_by_rowid = tables_with_indexed_rowids(self._schema.objects())
        dumped = {name: sql for name, sql in tables if name not in staged}
        stored = self._schema.stored_tables() if len(dumped) > _MAX_TABLES_LOOKED_UP_SINGLY else []
        self._stored = {table.name: table for table in stored}
        if self._data_only:
            yield from self._data(list(dumped), [table for table in virtual if table.name in dumped])
        else:
            for name, sql in dumped.items():
                yield from self._table(name, sql)
            for table, sql in self._fetch(
                f"SELECT tbl_name, sql FROM sqlite_schema AS o WHERE ({is_wanted}) AND sql NOT NULL "
                "AND type IN ('index', 'trigger', 'view') ORDER BY rowid"
            ):
                if table not in staged:
                    yield _with_semicolon(sql)
        if self._writable_schema:
            yield "PRAGMA writable_schema=OFF;\n"
        if not self._data_only:
            yield _COMMIT

    def _is_left_out(self, name: str) -> bool:
        return name.startswith("sqlite_") and (name not in _RESTORED_INTERNALS or "nosys" in self._options)

    def _data(self, tables: Sequence[str], virtual: Sequence[SchemaObject]) -> Iterator[_Part]:
        """Yield the rows for a database that has the same schema. Those of the `virtual` tables come last."""
        apart = {name for table in virtual for name in (fold(table.name), *shadow_names(table))}
        yield from (self._rows(name) for name in tables if fold(name) not in apart and not self._is_left_out(name))
        for table in filter(shadow_names, virtual):
            yield from self._virtual_data(table, tables)

    def _virtual_data(self, table: SchemaObject, tables: Sequence[str]) -> Iterator[_Part]:
        """Yield what fills a virtual table, such as a full-text index, after the other `tables` have their rows.

        The table exists already, and so do its shadow tables, which it fills by itself. The first case applies:

            it indexes another table                  it is rebuilt from that table
            triggers fill it, under certain rowids    its rows replace those that the triggers have added
            triggers fill it otherwise                nothing is needed
            it does not store its texts               its shadow tables get their rows, which fails unless it is empty
            any other                                 its rows are inserted
        """
        name, content = table.name, option(table, "content")
        self._indexed_by_rowid.add(fold(name))  # its rowids say to which rows of another table it refers
        triggers = [item for item in self._schema.objects("trigger") if fold(item.table) in map(fold, tables)]
        steps = feeding_steps(table, triggers)
        words = {folded_name(word) for step in steps for word in tokens(step.sql)}
        if content:
            yield f"INSERT INTO {quoted(name)}({quoted(name)}) VALUES('rebuild');\n"
        elif content is None and not (steps and words.isdisjoint((*ROWID_NAMES, "docid"))):
            yield self._rows(name)._replace(replaces=bool(steps))
        elif not steps:
            for suffix in ("data", "config") if module_of(table) == "fts5" else ():  # a new index has rows in these
                is_empty = f"NOT EXISTS (SELECT 1 FROM {quoted(f'{name}_idx')})"
                yield f"DELETE FROM {quoted(f'{name}_{suffix}')} WHERE {is_empty};\n"
            yield from (self._rows(shadow) for shadow in tables if fold(shadow) in shadow_names(table))

    def _table(self, name: str, sql: str) -> Iterator[_Part]:
        if self._is_left_out(name):
            return
        if Definition(sql).is_virtual:
            yield from self._virtual_table(name, sql)
        else:
            yield _RESTORED_INTERNALS.get(name) or f"{closed(sql)};\n"
            yield self._rows(name)

    def _virtual_table(self, name: str, sql: str) -> Iterator[str]:
        """Yield a virtual table as a row of the schema.

        CREATE VIRTUAL TABLE would also create its shadow tables, which are dumped as ordinary ones.
        """
        if not self._writable_schema:
            yield "PRAGMA writable_schema=ON;\n"
            self._writable_schema = True
        literal = text_literal(name)
        yield (
            "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
            f"VALUES('table',{literal},{literal},0,{text_literal(sql)});\n"
        )

    def _rows(self, name: str) -> _Rows:
        """Return the placeholder for the rows of a table, with their query.

        There are no columns if SQLite cannot read the table's definition. On the server, that is an error. On a local
        copy, the query is built without columns on purpose: it fails, and consistent_read.py then plans again on the
        server, whose SQLite may be newer.
        """
        table = self._look_up(name)
        columns = [column.name for column in table.writable_columns] if table else []
        if not columns and self._reader is self._session:
            advice = "A newer SQLite has written it, or it is damaged. To dump other tables, name them after .dump."
            raise Error(f"SQLite cannot read the definition of the table {name!r}", advice=advice)
        # The + keeps servers from converting a DATETIME or BOOLEAN. Each message repeats the names, so they are short.
        selected = [f"+{quoted(column)} AS _" for column in columns]
        rowid = ""
        if table and ("preserve_rowids" in self._options or fold(name) in self._indexed_by_rowid):
            rowid = self._rowid(table)
        if rowid:
            columns.insert(0, rowid)
            selected.insert(0, rowid)
        sql = f"SELECT {','.join(selected)} FROM main.{quoted(name)}"
        if name == "sqlite_sequence" and self._markers:
            sql += " WHERE " + " AND ".join(f"name NOT GLOB '{marker}_*'" for marker in self._markers)
        return _Rows(name, columns, bool(rowid), sql)

    def _write_rows(self, rows: _Rows, whole: WholeTexts, write: Write) -> None:
        """Write the rows of one query as INSERT statements."""
        settings = Settings("insert")
        settings.table = rows.table
        settings.lossless = True
        if rows.has_rowid:
            settings.headers = True  # each INSERT names its columns, because it could not set the rowid otherwise
        renderer = Insert(settings, write)
        renderer.verb = "REPLACE" if rows.replaces else "INSERT"
        renderer.keeps_line_breaks = "newlines" in self._options
        result = whole.run()
        try:
            renderer.columns(rows.columns)
            for page in whole.pages(result):
                renderer.rows(page)
        finally:
            result.close()
        renderer.finish()

    def _look_up(self, name: str) -> Table | None:
        return self._stored.get(name) or self._schema.table(name)

    def _rowid(self, table: Table) -> str:
        """The name of a rowid worth preserving; "" if there is none, or if a column represents it."""
        if not table.hidden_rowid or table.name in self._stored:
            return table.hidden_rowid
        # A virtual table may lack a rowid although the schema does not show that.
        try:
            self._fetch(f"SELECT {table.hidden_rowid} FROM main.{quoted(table.name)} LIMIT 0")
        except ProgrammingError:
            return ""
        return table.hidden_rowid

    def _fetch(self, sql: str) -> list[tuple[str, ...]]:
        return run_untyped(self._reader, sql).fetchall()  # type: ignore[return-value]

    def _write(self, text: str) -> None:
        if self._console.on_terminal:  # names may contain control characters, too
            text = safe(text)
        self._console.write(text)


def _with_semicolon(sql: str) -> str:
    """The statement of an index, a trigger or a view, with a semicolon that no comment hides."""
    if has_open_comment(sql):
        return f"{sql}*/;\n"
    # Like sqlite3, do not look whether the dashes begin a comment. Another line does no harm.
    if "--" in sql:
        return f"{sql}\n;\n"
    return f"{sql};\n"


def _like(pattern: str) -> str:
    """An SQL condition for the objects that match a pattern, and for the shadow tables of matching virtual tables."""
    literal = text_literal(pattern)
    return (
        f"name LIKE {literal} ESCAPE '\\' OR EXISTS (SELECT 1 FROM sqlite_schema WHERE name LIKE {literal} ESCAPE '\\' "
        "AND type = 'table' AND rootpage = 0 AND substr(o.name, 1, length(name) + 1) = name || '_')"
    )


# The rows of a damaged table that can still be read, for a database in files.
#
# A query fails as a whole at the first damaged page. The rows before that page can be read with a LIMIT, and those
# after the last damaged page in reverse order. If the page with the rows 300 to 399 of 1,000 is damaged:
#
#     SELECT ... FROM t ORDER BY rowid LIMIT 299
#     SELECT ... FROM t ORDER BY rowid DESC LIMIT 601
#
# A zeroed sector inside a page causes no error. SQLite reads each row that began there as an empty one, with the
# rowid 0. Of a row that began just before the sector, only a part of the rowid may be left. So a damaged table's empty
# rows are left out.
#
# The rows between two damaged pages of a table are not found. The command `.recover` of sqlite3 may find them.


def _is_damage(error: Error) -> bool:
    """Whether a query has met damage, and other queries may still succeed."""
    # node_data/replay/opened.py, which serves databases in files, reports damage with this code, which keeps the
    # connection.
    return error.code == CORRUPT_VTAB


def _has_zeroed_rows(reader: Queryable, table: Table) -> bool:
    """Whether SQLite takes zeros for rows of this table. It reads the whole table. Raises Error."""
    if not _sort_key(table):
        return False
    count = f"SELECT count(*) FROM main.{quoted(table.name)}"
    # A table may have a real row with the rowid 0. A search by the key finds only that one, and no zeroed rows.
    real_ones = f"({count} WHERE {_sort_key(table)[0]} = 0)" if table.rowid_names else "0"
    [(has_any,)] = run_untyped(
        reader, f"SELECT ({count} NOT INDEXED WHERE {_is_zeroed(table)}) > {real_ones}"
    ).fetchall()
    return bool(has_any)


def _readable_parts(reader: Queryable, table: Table, query: Subquery) -> dict[str, int]:
    """Queries for those rows of `query` that can be read, with the number of rows of each. Raises Error.

    `query` is a SELECT on the table that ends with its name. The two ordered queries leave out all rows with the
    rowid 0, so a real row with that rowid gets a query of its own.
    """
    key = _sort_key(table)
    parts = {}
    if table.rowid_names:  # a search by the key finds a real row with the rowid 0
        sql = f"{query.sql} WHERE {key[0]} = 0 AND {_has_values(table)}"
        parts[sql], _ = _count_readable(reader, sql, query.width)
    for direction in ("ASC", "DESC"):
        order = ", ".join(f"{name} {direction}" for name in key)
        sql = f"{query.sql} WHERE NOT {_is_zeroed(table)} AND {_has_values(table)} ORDER BY {order}"
        count, is_all = _count_readable(reader, sql, query.width)
        parts[f"{sql} LIMIT {count}"] = count
        if is_all:
            break
    return {sql: count for sql, count in parts.items() if count}


def _sort_key(table: Table) -> list[str]:
    """The SQL for the values by which the table's rows are sorted.

    That is the rowid, under the first of its names that no column hides, or else the primary key.
    """
    return [*table.rowid_names[:1]] or list(map(quoted, table.primary_key))


def _is_zeroed(table: Table) -> str:
    """The condition for a row of zeros.

    It is written so that SQLite reads each row. It would answer `rowid = 0` by a search, and `key IS NULL` from the
    schema.
    """
    first = _sort_key(table)[0]
    return f"+{first} = 0" if table.rowid_names else f"typeof({first}) = 'null'"


def _has_values(table: Table) -> str:
    """The SQL condition that a row is not empty.

    All NOT NULL columns must have a value. In a table without NOT NULL columns, a value in any column is enough. A
    column that is the rowid does not count, because even an empty row has a rowid.
    """
    columns = [one for one in table.writable_columns if not (one.key_position and table.is_keyed_by_rowid)]
    is_given = {column: f"typeof({quoted(column.name)}) <> 'null'" for column in columns}
    if required := [is_given[column] for column in columns if column.is_not_null]:
        return joined(" AND ", required)
    return f"({joined(' OR ', list(is_given.values()))})" if columns else "1"


def _count_readable(reader: Queryable, sql: str, width: int) -> tuple[int, bool]:
    """How many rows a query returns before it meets damage, and whether these are all.

    The LIMIT is doubled until the query fails, and then found by bisection.
    """
    readable, unreadable = 0, 0  # the highest limit that worked, and the lowest that failed (0 while none has)
    while unreadable != readable + 1:
        limit = (readable + unreadable) // 2 if unreadable else 2 * readable + 1
        first = Subquery(f"{sql} LIMIT {limit}", width)
        # SQLite reads only the values that a query needs.
        length = joined(" + ", [f"ifnull(length(CAST({name} AS BLOB)), 0)" for name in first.columns])
        try:
            [(count, _)] = reader.run(first.select(f"count(*), total({length})")).fetchall()
        except Error as error:
            if not _is_damage(error):
                raise
            unreadable = limit
            continue
        assert isinstance(count, int)
        if count < limit:
            return count, True
        readable = limit
    return readable, False
