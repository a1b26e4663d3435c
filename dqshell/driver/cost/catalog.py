"""Look up the tables, views and triggers that a statement names, with few requests."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby
from typing import NamedTuple

from ...sqltext.definition import Definition
from ...sqltext.quoting import fold, quoted, text_literal
from ...sqltext.schema import Query
from ...sqltext.target import tables_read
from ...sqltext.tokens import tokens

_ROWID_NAMES = ("rowid", "_rowid_", "oid")
_SCHEMA_TABLES = ("sqlite_master", "sqlite_schema")


class StoredTable(NamedTuple):
    """A table with pages of its own. The names of columns are folded."""

    schema: str
    name: str
    columns: tuple[str, ...]
    key: tuple[str, ...] = ()
    has_rowid: bool = True

    @property
    def sql(self) -> str:
        return f"{quoted(self.schema)}.{quoted(self.name)}"

    @property
    def rowid(self) -> str:
        """A name for its rowid; "" if there is none."""
        return next((name for name in _ROWID_NAMES if self.has_rowid and name not in self.columns), "")

    def has(self, column: str) -> bool:
        return column in self.columns or column == self.rowid


class Catalog:
    """What has been read of the schemas for one estimate. It takes folded names, and "" for any schema."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._asked = set(_SCHEMA_TABLES)
        self._schemas = ["temp", "main"]  # in the order in which SQLite searches them
        self._objects: dict[tuple[str, str], StoredTable | str] = {}  # for a view, its SQL
        self._triggers: list[tuple[str, str]] = []

    def table(self, schema: str, name: str) -> StoredTable | None:
        if name in _SCHEMA_TABLES:
            return StoredTable(schema or "main", name, ("type", "name", "tbl_name", "rootpage", "sql"))
        found = self._find(schema, name)
        return found if isinstance(found, StoredTable) else None

    def view(self, schema: str, name: str) -> str:
        """The CREATE statement of a view; "" if there is none."""
        found = self._find(schema, name)
        return found if isinstance(found, str) else ""

    def triggers(self, table: str) -> list[str]:
        """The CREATE statements of the triggers on a table or view."""
        self._load([table])
        return [sql for name, sql in self._triggers if name == table]

    def load_tables_of(self, sql: str) -> None:
        """Look up at once all that this SQL reads."""
        self._load(name for _, name in tables_read(tokens(sql)))

    def _find(self, schema: str, name: str) -> StoredTable | str | None:
        self._load([name])
        places = [(each, name) for each in self._schemas if schema in ("", each)]
        return next((self._objects[place] for place in places if place in self._objects), None)

    def _load(self, names: Iterable[str]) -> None:
        new = sorted(set(names) - self._asked)
        self._asked.update(new)
        if new:
            # To read the temporary schema would open it, which matters to some servers (see `spills`).
            for schema in self._read("main", new):
                self._schemas.append(schema)
                self._read(schema, new)

    def _read(self, schema: str, names: list[str]) -> list[str]:
        """Read what one schema has under these names. Returns the schemas beside main that are open."""
        rows = self._query(
            f"""SELECT s.type, s.tbl_name, s.name, CASE WHEN c.cid > 0 THEN '' ELSE s.sql END, c.name, c.pk
            FROM {quoted(schema)}.sqlite_master AS s
            LEFT JOIN pragma_table_xinfo(CASE WHEN s.rootpage > 0 THEN s.name END, {text_literal(schema)}) AS c
            WHERE s.type <> 'index' AND s.tbl_name COLLATE NOCASE IN ({", ".join(map(text_literal, names))})
            UNION ALL SELECT 'schema', name, name, '', NULL, 0 FROM pragma_database_list WHERE name <> 'main'""",
            [],
        )
        for (kind, name, _), group in groupby(rows, lambda row: tuple(row[:3])):
            texts, columns, in_key = zip(*(row[3:] for row in group), strict=True)
            if kind == "trigger":
                self._triggers.append((fold(name), texts[0]))
            elif kind == "view":
                self._objects[schema, fold(name)] = texts[0]
            elif columns[0] is not None:
                columns = tuple(map(fold, columns))
                key = tuple(column for column, place in zip(columns, in_key, strict=True) if place)
                has_rowid = not Definition(texts[0]).is_without_rowid
                self._objects[schema, fold(name)] = StoredTable(schema, name, columns, key, has_rowid)
        return [fold(name) for kind, name, *_ in rows if kind == "schema"]
