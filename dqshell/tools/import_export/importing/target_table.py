"""Find out what an import must know about its table, and name the columns of a new one.

That includes the table's columns, its foreign keys, and whether an application keeps it in memory.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from .... import applications
from ....driver import Session
from ....driver.bulk.batch import most_rows, most_short_rows
from ....driver.bulk.joining import can_join
from ....driver.bulk.pack import Pack
from ....driver.bulk.self_references import SelfReference
from ....driver.node.crashes import with_one_more_leader
from ....driver.quirks.releases import COUNTS_IN_A_BYTE
from ....errors import InterfaceError, ProgrammingError
from ....render.literals import identifier
from ....sql.loads import ask
from ....sqltext.chains import joined
from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import MAIN_AND_TEMP, ForeignKey, SchemaReader
from ....sqltext.statement import Statement
from ..column_kinds import STRICT_ANY, converts_nothing, names_a_number
from .numbers import PLAIN, Style

MAX_COLUMNS = 2000  # of a table in SQLite
_MAX_LEADING_ZEROS = 10  # in the number that is appended to a repeated name of a column
_COLUMNS_PER_LINE = 4  # columns of a CREATE TABLE
_SAMPLE_VALUES = 100_000  # of a table, among which numbers are looked for


@dataclass
class TargetColumn:
    """The column that a field goes into."""

    name: str
    kind: str  # the declared type, in capitals
    is_required: bool = False  # NOT NULL
    holds_numbers: bool = False  # its type converts nothing, but the table has numbers in it
    is_empty: bool = False  # its type converts nothing, and the table has no row that shows what it holds
    keeps_notation: bool = False  # it holds numbers, but a field is one only if `export` writes that number so
    reads_blobs: bool | None = False  # `\x` and hex digits are a blob; None if that is in doubt
    style: Style = PLAIN  # how the file writes its numbers
    takes_texts: bool = False  # a text that is no number is stored, even if its type names a number
    is_as_written: bool = False  # the user has said that its fields are texts
    may_be_identifier: bool = False  # it is new, and becomes TEXT if a number would lose its notation
    lost_notation: str = ""  # in a new column, a field whose number is written in another way afterwards
    own_texts: Collection[str] | None = None  # see TargetTable.texts_in; None until a field needs them

    @property
    def reads_numbers(self) -> bool:
        return (self.holds_numbers and not self.keeps_notation) or names_a_number(self.kind)


class TargetTable:
    """The table that an import writes to. It need not exist yet."""

    def __init__(self, session: Session, name: str, schema: str = "") -> None:
        self.name = name
        self.shown = identifier(name)  # in messages, from which it may be copied into SQL
        self.sql = quoted(name)  # its name in statements
        if schema:
            self.sql = f"{quoted(schema)}.{self.sql}"
        # `ordinary_columns` sets these two.
        self.is_view = False
        self.defaults: dict[str, str] = {}  # the SQL of the columns' defaults, by name
        self.session = session
        self.query = partial(ask, session)
        self.schema = SchemaReader(self.query)

    def columns(self) -> list[str] | None:
        """The columns that `SELECT *` returns; None if the table does not exist."""
        try:
            result = self.session.run(f"SELECT * FROM {self.sql} LIMIT 0")
        except ProgrammingError as error:
            if error.reason.startswith("no such table: "):
                return None
            raise
        result.close()
        return result.columns or []

    def ordinary_columns(self) -> list[TargetColumn] | None:
        """The columns that are not generated, as they are declared; None if the table does not exist."""
        table = SchemaReader(self.query, MAIN_AND_TEMP).table(self.name)
        if table is None:
            return None
        self.is_view = table.is_view
        self.defaults = table.defaults
        columns = [TargetColumn(one.name, one.type.upper(), one.is_not_null) for one in table.writable_columns]
        for column in columns:
            if column.kind == "ANY" and self._is_strict:
                column.kind = STRICT_ANY
        return columns

    @cached_property
    def _is_strict(self) -> bool:
        entry = self.schema.find(self.name, "table")
        return entry is not None and any(word.upper() == "STRICT" for word in entry.definition.options)

    def described(self) -> list[TargetColumn] | None:
        """As `ordinary_columns`, with what the first rows show. Also None if the database does not exist."""
        columns = None if self.session.is_missing() else self.ordinary_columns()
        if untyped := [column for column in columns or () if converts_nothing(column.kind)]:
            self._look_for_numbers(untyped)
        return columns

    def rows_in_statement(self, width: int) -> int:
        """How many short rows of `width` values one INSERT may have. Raises Error.

        Some nodes answer nothing else while they run a statement. So it stays small if a row may cause much work, as
        with a trigger, or a foreign key to its own table. `can_join` rules out those tables.
        """
        target = Statement(f"INSERT INTO {self.sql} DEFAULT VALUES").target
        if target is None or self.session.kind.may(COUNTS_IN_A_BYTE):
            return most_rows(width)
        is_quick = with_one_more_leader(partial(can_join, self.session, target))
        return most_short_rows(width) if is_quick else most_rows(width)

    def texts_in(self, column: str) -> set[str]:
        """The texts and blobs that a column for numbers has, as an export writes them. These may go back in."""
        value = quoted(column)
        text = rf"CASE typeof({value}) WHEN 'blob' THEN '\x' || lower(hex({value})) ELSE {value} END"
        sql = f"SELECT DISTINCT {text} FROM {self.sql} WHERE typeof({value}) IN ('text', 'blob') LIMIT {_SAMPLE_VALUES}"
        return {str(found) for (found,) in self.query(sql)}

    def has_blobs(self, column: TargetColumn, if_both: bool | None) -> bool | None:
        """Whether the present values of a column show that hex digits are a blob; None if they leave it in doubt.

        `if_both` is the answer for a column that has both blobs and texts which look like blobs.
        """
        value = quoted(column.name)
        tests = f"max(typeof({value}) = 'blob'), max(typeof({value}) = 'text' AND substr({value}, 1, 2) = '\\x')"
        [(blobs, lookalikes)] = self.query(f"SELECT {tests} FROM {self.sql} WHERE {value} NOT NULL")
        if blobs:
            return if_both if lookalikes else True
        is_ruled_out = names_a_number(column.kind) or (self._is_strict and column.kind != STRICT_ANY)
        return None if blobs is None and not is_ruled_out else False

    def _look_for_numbers(self, columns: Sequence[TargetColumn]) -> None:
        """Set `holds_numbers` of those `columns` that have a number in one of the first rows.

        The query returns one text with a digit for each column, as in "010", where 1 means that it has a number.
        In an empty table, all are 2.
        """
        entry = self.schema.find(self.name, "table")
        if entry is None or not entry.is_stored_table:
            return
        names = [quoted(column.name) for column in columns]
        tests = [f"ifnull(max(typeof({name}) IN ('integer', 'real')), 2)" for name in names]
        sample = f"SELECT {', '.join(names)} FROM {self.sql} LIMIT {_SAMPLE_VALUES // len(names)}"
        [(found,)] = self.query(f"SELECT {joined(' || ', tests)} FROM ({sample})")
        for column, digit in zip(columns, str(found), strict=True):
            column.holds_numbers, column.is_empty = digit == "1", digit == "2"

    @cached_property
    def foreign_keys(self) -> list[ForeignKey]:
        return self.schema.foreign_keys(self.name)

    def self_references(self, columns: Sequence[str]) -> list[SelfReference]:
        """The foreign keys by which rows with these columns refer to each other."""
        places = {fold(name): place for place, name in enumerate(columns)}
        references = []
        for key in self.foreign_keys:
            child, parent = list(map(fold, key.columns)), list(map(fold, key.parent_columns))
            if fold(key.parent) == fold(self.name) and places.keys() >= {*child, *parent}:
                references.append(SelfReference([places[name] for name in child], [places[name] for name in parent]))
        return references


def column_names(fields: Iterable[str | None]) -> tuple[list[str], list[tuple[str, str]]]:
    """Return names for the columns of a new table as sqlite3 makes them, and the old and new name of each changed one.

    An empty name becomes "?". If names are equal, ignoring the case of ASCII letters, each gets its number appended,
    with leading zeros if the result would exist already. Raises InterfaceError if there are too many.
    """
    raw = [field or "?" for field in fields]
    if len(raw) > MAX_COLUMNS:
        raise InterfaceError(
            f"{len(raw):,} columns are too many: a table of SQLite can have {MAX_COLUMNS:,}",
            advice="Divide the columns among several files, and import each into a table of its own.",
        )
    folded = [fold(name) for name in raw]
    repeated = {name for name, count in Counter(folded).items() if count > 1}
    digits = len(str(len(raw)))
    for zeros in range(_MAX_LEADING_ZEROS + 1):
        # As in sqlite3, this search for a number of zeros pads all numbers to one length, but the final names do not.
        tried = {
            f"{name}_{'0' * zeros}{place:0{digits}}" if name in repeated else name
            for place, name in enumerate(folded, 1)
        }
        if len(tried) == len(raw):
            break
    names = list(raw)
    changed = []
    for place, name in enumerate(raw):
        if folded[place] in repeated:
            names[place] = f"{name}_{'0' * zeros}{place + 1}"
            changed.append((name, names[place]))
    return names, changed


def create_table(table: str, names: Sequence[str], types: Sequence[str] = ()) -> str:
    """The CREATE statement in sqlite3's layout. `table` and `types` are SQL; by default, all columns are TEXT."""
    pairs = zip(names, types or ["TEXT"] * len(names), strict=True)
    columns = [f"{quoted(name)} {declared}".rstrip() for name, declared in pairs]
    begins = range(0, len(columns), _COLUMNS_PER_LINE)
    lines = [", ".join(columns[begin : begin + _COLUMNS_PER_LINE]) for begin in begins]
    body = ",\n ".join(lines)
    return f"CREATE TABLE {table}(\n{body})"


def has_orphan(table: TargetTable, columns: Sequence[str], pack: Pack) -> bool:
    """Whether one of these rows, which were just inserted into these columns, lacks its parent. Raises Error.

    SQLite reports the violation of a deferred foreign key only at the COMMIT, without naming a row. But an import must
    name the bad record. So the batch is inserted again, and this is asked after each of its statements. PRAGMA
    foreign_key_check would read the whole table each time.
    """
    places = {fold(name): place for place, name in enumerate(columns)}
    for key in table.foreign_keys:
        if places.keys() >= set(map(fold, key.columns)):
            values = [pack.row(row)[places[fold(name)]] for row in range(pack.count) for name in key.columns]
            if table.session.run(_orphan_query(table.sql, key, pack.count), values).fetchall():
                return True
    return False


def _orphan_query(table: str, key: ForeignKey, rows: int) -> str:
    """A query that takes the key's values of so many rows as parameters, and returns a row if one is an orphan.

    A value without a parent counts only if the table really has a row with it, because its record may have been
    skipped, or the value converted.
    """
    given = [f"given.column{number + 1}" for number in range(len(key.columns))]
    stored = [f"child.{quoted(name)}" for name in key.columns]

    def lacks_parent(values: Sequence[str]) -> str:
        # As for a foreign key, only the affinity of the parent's column counts.
        same = [f"parent.{quoted(name)} = +{value}" for name, value in zip(key.parent_columns, values, strict=True)]
        return f"NOT EXISTS (SELECT 1 FROM {quoted(key.parent)} AS parent WHERE {' AND '.join(same)})"

    row = f"({','.join('?' * len(given))})"
    is_stored = f"({', '.join(stored)}) = ({', '.join(given)})"
    return f"""SELECT 1 FROM (VALUES {",".join([row] * rows)}) AS given
        WHERE CASE WHEN {" AND ".join(f"{value} NOT NULL" for value in given)} AND {lacks_parent(given)}
        THEN EXISTS (SELECT 1 FROM {table} AS child WHERE {is_stored} AND {lacks_parent(stored)}) END LIMIT 1"""


def restart_warning(table: TargetTable) -> str:
    """The advice to restart if the application keeps this table in memory; otherwise "". Raises Error.

    LXD does that with `config`, for example, and then notices imported rows only after a restart.
    """
    session = table.session

    def overlooks(application: applications.Application) -> bool:
        return application.uses(session.database) and application.caches(fold(table.name))

    # Most imports concern no table that any application keeps in memory, and so need no query.
    if not any(map(overlooks, applications.ALL)):
        return ""
    tables = [name for kind, name, _ in table.schema.names() if kind == "table"]
    application = applications.by_tables(tables, session.network.application)
    if application is None or not overlooks(application):
        return ""
    restart = application.how_to_restart_all()
    return f"{application.title} {application.in_memory}. If this import has changed a row, {restart}"
