"""Write a database as SQL, as `.dump` does in sqlite3, from a single transaction.

The table of commit tokens is included only if it is named, because its rows have no meaning in another database, or
later.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from ..driver import Session
from ..driver.exactly_once.token import TABLE
from ..driver.statement import quoted
from ..errors import Error, InterfaceError, ProgrammingError
from ..output.console import Console, safe
from ..render.literals import Insert
from ..render.settings import Settings
from ..render.values import text_literal
from ..sql.schema import closed
from .nul_texts import WholeTexts

_SAVEPOINT = "dqshell_dump"  # begins a transaction, or joins the open one


class SqlDump:
    """One run of `.dump`. After a failure, the output ends with a ROLLBACK, so that nobody restores half of it by
    mistake."""

    def __init__(
        self, session: Session, console: Console, patterns: Sequence[str], options: Collection[str] = ()
    ) -> None:
        self._session = session
        self._console = console
        self._patterns = patterns
        self._options = options
        self._data_only = "data_only" in options
        self._writable_schema = False

    def run(self) -> None:
        """Write the dump. Raises Error."""
        self._session.run(f"SAVEPOINT {_SAVEPOINT}")
        try:
            self._check()
            try:
                self._run()
            except BaseException:
                if not self._data_only:
                    self._write("ROLLBACK; -- the dump is incomplete\n")
                raise
        finally:
            with suppress(Error):  # the transaction only read
                if self._session.transaction.is_open:
                    self._session.run(f"RELEASE {_SAVEPOINT}")
                elif self._session.transaction.is_lost:
                    self._session.run("ROLLBACK")

    def _check(self) -> None:
        """Refuse a mistyped database name, because its empty dump would look like a backup. Raises InterfaceError.

        Patterns without a match are not an error in sqlite3, so they are none here.
        """
        if self._session.is_new():
            database = self._session.database
            raise InterfaceError(f"there is no database {database!r}", advice=self._console.no_such_database(database))
        for pattern in self._patterns:
            if not self._fetch(f"SELECT 1 FROM sqlite_schema AS o WHERE {_like(pattern)} LIMIT 1"):
                self._console.notice(f"nothing matches {pattern!r}, so the dump does not contain it")

    def _run(self) -> None:
        if not self._data_only:
            self._write("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")
        which = " OR ".join(map(_like, self._patterns)) or f"tbl_name <> '{TABLE}'"
        tables = self._fetch(
            f"SELECT name, sql FROM sqlite_schema AS o WHERE ({which}) AND type = 'table' AND sql NOT NULL "
            "ORDER BY tbl_name = 'sqlite_sequence', rowid"
        )
        for name, sql in tables:
            self._table(name, sql)
        if not self._data_only:
            for (sql,) in self._fetch(
                f"SELECT sql FROM sqlite_schema AS o WHERE ({which}) AND sql NOT NULL "
                "AND type IN ('index', 'trigger', 'view') ORDER BY rowid"
            ):
                self._write(sql + ("\n;\n" if "--" in sql else ";\n"))
        if self._writable_schema:
            self._write("PRAGMA writable_schema=OFF;\n")
        if not self._data_only:
            self._write("COMMIT;\n")

    def _table(self, name: str, sql: str) -> None:
        schema = ""
        if name == "sqlite_sequence" and "nosys" not in self._options:
            schema = "DELETE FROM sqlite_sequence;\n"
        elif len(name) == 12 and name.startswith("sqlite_stat") and "nosys" not in self._options:
            schema = "ANALYZE sqlite_schema;\n"
        elif name.startswith("sqlite_"):
            return
        elif sql.startswith("CREATE VIRTUAL TABLE"):
            if not self._data_only:
                self._virtual_table(name, sql)
                return
        else:
            schema = f"{closed(sql)};\n"
        if not self._data_only:
            self._write(schema)
        self._rows(name)

    def _virtual_table(self, name: str, sql: str) -> None:
        """Write a virtual table as a row of the schema. Its shadow tables are dumped as ordinary ones, so it must not
        create them."""
        if not self._writable_schema:
            self._write("PRAGMA writable_schema=ON;\n")
            self._writable_schema = True
        quoted = text_literal(name)
        self._write(
            "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)"
            f"VALUES('table',{quoted},{quoted},0,{text_literal(sql)});\n"
        )

    def _rows(self, name: str) -> None:
        columns = [column for (column,) in self._fetch("SELECT name FROM pragma_table_info(?, 'main')", name)]
        # Every page repeats the names, so make them short.
        selected = [f"{quoted(column)} AS _" for column in columns]
        settings = Settings("insert")
        settings.table = name
        settings.lossless = True
        if "preserve_rowids" in self._options and (rowid := self._rowid(name, columns)):
            settings.headers = True
            columns.insert(0, rowid)
            selected.insert(0, rowid)
        renderer = Insert(settings, self._write)
        renderer.keeps_line_breaks = "newlines" in self._options
        whole = WholeTexts(self._session, f"SELECT {','.join(selected)} FROM main.{quoted(name)}", ["_"] * len(columns))
        result = whole.run()
        try:
            renderer.columns(columns)
            for page in whole.pages(result, renderer.form):
                renderer.text(page) if isinstance(page, str) else renderer.rows(page)
        finally:
            result.close()
        renderer.finish()

    def _rowid(self, name: str, columns: Sequence[str]) -> str:
        """The name of a rowid worth preserving; "" if there is none, or if a column represents it."""
        known = {column.lower() for column in columns}
        rowid = next((word for word in ("rowid", "_rowid_", "oid") if word not in known), "")
        keys = self._fetch("SELECT upper(type) FROM pragma_table_info(?, 'main') WHERE pk", name)
        if [key for (key,) in keys] == ["INTEGER"] and not self._fetch(
            "SELECT 1 FROM pragma_index_list(?, 'main') WHERE origin = 'pk'", name
        ):
            return ""
        try:
            self._fetch(f"SELECT {rowid or 'NULL'} FROM main.{quoted(name)} LIMIT 0")
        except ProgrammingError:
            return ""
        return rowid

    def _fetch(self, sql: str, *params: str) -> list[tuple[str, ...]]:
        return self._session.run(sql, params).fetchall()  # type: ignore[return-value]

    def _write(self, text: str) -> None:
        # Names may contain control characters, too.
        self._console.write(safe(text) if self._console.on_terminal else text)


def _like(pattern: str) -> str:
    """An SQL condition for the objects that match a pattern, and for the shadow tables of matching virtual tables."""
    literal = text_literal(pattern)
    return (
        f"name LIKE {literal} ESCAPE '\\' OR EXISTS (SELECT 1 FROM sqlite_schema WHERE name LIKE {literal} ESCAPE '\\' "
        "AND sql LIKE 'CREATE VIRTUAL TABLE%' AND substr(o.name, 1, length(name) + 1) = name || '_')"
    )
