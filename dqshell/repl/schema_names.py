"""Hold the names in the database for completion. They are read in the background on a separate connection.

Completion runs at each key, and must not wait for the cluster. So watchers.py calls `fetch` after connecting and
after a change of the schema, and completer.py searches only the resulting `SchemaNames`, called the *catalog*.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

from ..driver import Limits, Session
from ..errors import ProgrammingError
from ..sql.listings import schema_of
from ..sqltext.schema import ForeignKey

# The schema table does not list itself.
_SCHEMA_TABLE = "sqlite_schema"
_SCHEMA_COLUMNS = ("type", "name", "tbl_name", "rootpage", "sql")

type Names = list[tuple[str, str]]  # sorted pairs of a name in lower case, and the name as written


class TableLink(NamedTuple):
    """A foreign key, seen from either of its tables: the other `table`, and pairs of (own column, other column)."""

    table: str
    columns: list[tuple[str, str]]


class SchemaNames:
    """The names in one database. Immutable: a changed schema makes a new catalog.

    It is made from `rows`: (type, name, None) for each object, and (None, table, column) for each column; and
    from the foreign `keys`. A "relation" is a table or a view.
    """

    def __init__(self, rows: Iterable[Sequence[object]] = (), keys: Iterable[ForeignKey] = ()) -> None:
        self._columns: dict[str, list[str]] = {_SCHEMA_TABLE: list(_SCHEMA_COLUMNS)}
        relations = [_SCHEMA_TABLE]
        indexes: list[str] = []
        triggers: list[str] = []
        for kind, name, column in rows:
            if column is not None:
                self._columns.setdefault(str(name).lower(), []).append(str(column))
            elif kind == "index":
                indexes.append(str(name))
            elif kind == "trigger":
                triggers.append(str(name))
            else:
                relations.append(str(name))
        self.relations = _sorted_names(relations)
        self.indexes = _sorted_names(indexes)
        self.triggers = _sorted_names(triggers)
        self.columns = _sorted_names({column for columns in self._columns.values() for column in columns})
        self._links: dict[str, list[TableLink]] = {}
        for key in keys:
            if key.fits_parent:
                self._link(key.table, key.columns, key.parent, key.parent_columns)
                self._link(key.parent, key.parent_columns, key.table, key.columns)

    def _link(self, table: str, columns: Sequence[str], other: str, its_columns: Sequence[str]) -> None:
        # REFERENCES may spell a table differently, or name one that is not there.
        for _, name in matching(self.relations, other.lower(), exact=True):
            link = TableLink(name, list(zip(columns, its_columns, strict=True)))
            self._links.setdefault(table.lower(), []).append(link)

    def links_of(self, table: str) -> list[TableLink]:
        """The foreign keys from and to a table."""
        return self._links.get(table.lower(), [])

    def columns_of(self, relation: str) -> list[str]:
        """The columns in order; none if they are unknown, or there is no such table or view."""
        return self._columns.get(relation.lower(), [])


def _sorted_names(names: Iterable[str]) -> Names:
    return sorted((name.lower(), name) for name in names)


def matching(names: Names, prefix: str, exact: bool = False) -> Names:
    """The names that begin with the prefix (in lower case), or are equal to it if `exact`."""
    begin = bisect_left(names, (prefix,))
    # `beyond` sorts after all names that match: it ends with the lowest or the highest character.
    if exact:
        beyond = f"{prefix}\0"
    else:
        beyond = f"{prefix}\U0010ffff"
    return names[begin : bisect_left(names, (beyond,), begin)]


def fetch(session: Session) -> SchemaNames:
    """Read the catalog of a session's database on a new connection. Raises Error.

    If the columns of views cannot be read, only those of tables are fetched, and if that fails, too, only the names.
    """
    limits = Limits(session.limits.step, session.limits.step, statement=30.0)
    with Session(
        session.cluster,
        session.database,
        limits=limits,
        network=session.network,
        same_cluster_only=True,
        readonly=True,
        databases=session.databases,
    ) as another:
        schema = schema_of(another)
        keys: list[ForeignKey] = []
        with suppress(ProgrammingError):
            keys = schema.foreign_keys()
        for with_columns in ("table", "view"), ("table",):  # a broken view makes the whole query fail
            with suppress(ProgrammingError):
                return SchemaNames(schema.names(*with_columns), keys)
        return SchemaNames(schema.names(), keys)
