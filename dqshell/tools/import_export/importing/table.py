"""Describe the table that an import writes to, and design a new one for a file if there is none.

TargetTable reads what an import must know from the schema. For a new table, `column_names` makes names from the header,
and `column_types` chooses the types. A column gets a numeric type only if each value would read back exactly as the
file has it:

    7, -12          INTEGER
    1.5, 2.0        REAL
    1, 1.5          NUMERIC
    12.50, 3.25     TEXT, because 12.50 would become 12.5. It is a quantity: only its notation would change
    01234, 10115    TEXT, because 01234 would become 1234. It is a code: it would lose digits

A value that makes a column of numbers TEXT is an obstacle. columns.py names it to the user, and suggests a numeric type
if it is a quantity.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property, partial
from itertools import islice
from math import isfinite
from typing import NamedTuple

from ....driver import Session
from ....driver.bulk.self_references import SelfReference
from ....driver.node.crashes import with_one_more_leader
from ....driver.sessions.schema_changes import change_schema
from ....errors import DataError, InterfaceError, ProgrammingError
from ....render.literals import identifier
from ....render.values import real_text
from ....sqltext.chains import joined
from ....sqltext.quoting import fold, quoted
from ....sqltext.schema import MAIN_AND_TEMP, ForeignKey, SchemaReader
from ....system.interrupts import raise_if_interrupted
from ....wire.values import Value
from ....wording import listed, plural
from ..column_kinds import STRICT_ANY, converts_nothing
from .records import Records

MAX_COLUMNS = 2000  # of a table in SQLite
_MAX_LEADING_ZEROS = 10  # in the number that is appended to a repeated name of a column
_COLUMNS_PER_LINE = 4  # columns of a CREATE TABLE
_RECORDS_AT_ONCE = 1000
_MAX_NAMED_COLUMNS = 5
_SAMPLE_VALUES = 100_000  # of a table, among which numbers are looked for


def check_column_count(columns: int) -> None:
    """Refuse more columns than a new table can have. Raises InterfaceError."""
    if columns > MAX_COLUMNS:
        raise InterfaceError(
            f"{columns:,} columns are too many: a table of SQLite can have {MAX_COLUMNS:,}",
            advice="Divide the columns among several files, and import each into a table of its own.",
        )


def named_columns(names: Collection[str]) -> str:
    """Some columns in a message: columns 'a' and 'b'."""
    shown = listed([repr(name) for name in sorted(names)], _MAX_NAMED_COLUMNS)
    return f"{plural(len(names), 'column', 'columns')} {shown}"


def ask(session: Session, sql: str, params: Sequence[Value] = ()) -> list[tuple[Value, ...]]:
    """Return the rows of one of our own queries. If the leader fails meanwhile, the query is run once more."""
    return with_one_more_leader(lambda: session.run(sql, params).fetchall())


def drop_if_empty(session: Session, table: str) -> bool:
    """Drop a table, whose name is SQL, unless it has rows. Returns whether it was dropped. Raises Error."""
    with session.atomic(write=True) as block:  # so that nobody else inserts rows before it is dropped
        if ask(session, f"SELECT 1 FROM {table} LIMIT 1"):
            block.discard()
            return False
        change_schema(session, f"DROP TABLE {table}")
    return True


class TargetTable:
    """The table that an import writes to. It need not exist yet."""

    def __init__(self, session: Session, name: str, schema: str = "") -> None:
        self.name = name
        self.shown = identifier(name)  # in messages, from which it may be copied into SQL
        self.sql = quoted(name)  # its name in statements
        if schema:
            self.sql = f"{quoted(schema)}.{self.sql}"
        # `ordinary_columns` sets these three.
        self.is_view = False
        self.required: frozenset[str] = frozenset()  # the names of the columns that cannot be NULL
        self.defaults: dict[str, str] = {}  # the SQL of the columns' defaults, by name
        self.session = session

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

    def ordinary_columns(self) -> list[tuple[str, str]] | None:
        """Return the name and declared type, in capitals, of each column that is not generated.

        Returns None if the table does not exist.
        """
        table = SchemaReader(partial(ask, self.session), MAIN_AND_TEMP).table(self.name)
        if table is None:
            return None
        self.is_view = table.is_view
        self.defaults = table.defaults
        self.required = frozenset(column.name for column in table.writable_columns if column.is_not_null)
        columns = [(column.name, column.type.upper()) for column in table.writable_columns]
        if any(kind == "ANY" for _, kind in columns) and self._is_strict():
            return [(name, STRICT_ANY if kind == "ANY" else kind) for name, kind in columns]
        return columns

    def _is_strict(self) -> bool:
        entry = SchemaReader(partial(ask, self.session)).find(self.name, "table")
        return entry is not None and any(word.upper() == "STRICT" for word in entry.definition.options)

    def untyped_with_numbers(self, columns: Sequence[tuple[str, str]]) -> list[int]:
        """The positions of the `columns` that store a text as it is, but have a number in one of the first rows.

        The query returns one text with a digit for each such column, as in "010", where 1 means that it has a number.
        """
        untyped = {place: quoted(name) for place, (name, kind) in enumerate(columns) if converts_nothing(kind)}
        entry = SchemaReader(partial(ask, self.session)).find(self.name, "table") if untyped else None
        if entry is None or not entry.is_stored_table:
            return []
        flags = joined(" || ", [f"ifnull(max(typeof({name}) IN ('integer', 'real')), 0)" for name in untyped.values()])
        sample = f"SELECT {', '.join(untyped.values())} FROM {self.sql} LIMIT {_SAMPLE_VALUES // len(untyped)}"
        [(found,)] = ask(self.session, f"SELECT {flags} FROM ({sample})")
        return [place for place, flag in zip(untyped, str(found), strict=True) if flag == "1"]

    @cached_property
    def foreign_keys(self) -> list[ForeignKey]:
        return SchemaReader(partial(ask, self.session)).foreign_keys(self.name)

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
    with leading zeros if the result would exist already.
    """
    raw = [field or "?" for field in fields]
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


# A notation is a way to write a value, and is named by an example. _NONE is for a value that only TEXT would keep.
_INTEGER, _WHOLE, _FRACTION, _EMPTY, _NONE = "1", "1.0", "1.5", "", "none"
# For each set of notations, the type that keeps them all unchanged. Any other set needs TEXT.
_TYPES = {
    frozenset((_INTEGER,)): "INTEGER",
    frozenset((_WHOLE,)): "REAL",
    frozenset((_FRACTION,)): "REAL",
    frozenset((_WHOLE, _FRACTION)): "REAL",
    frozenset((_INTEGER, _FRACTION)): "NUMERIC",
}
_NUMBER = re.compile(r" *[-+]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)? *")
_WITH_COMMA = re.compile(r" *[-+]?[0-9]+(?:(?:[.\s'][0-9]{3})*,[0-9]+|(?:,[0-9]{3})+(?:\.[0-9]+)?) *")
# Digits that a number would lose: a leading zero (01234), a plus sign (+4930123), or too many before or after a point.
_CODE = re.compile(r" *(?:-?0[0-9]|\+[0-9]+ *$|[-+]?[0-9]{19}|[-+]?(?=[0-9]*\.)[0-9.]{18,}[1-9])")


def is_number(text: str) -> bool:
    """Whether a numeric column would store this text as a number."""
    return _NUMBER.fullmatch(text) is not None


def is_number_with_comma(text: str) -> bool:
    """Whether this is a number such as 1,5 or 1.234,50 or 1,234.50, which SQLite cannot read."""
    return _WITH_COMMA.fullmatch(text) is not None


def is_quantity(text: str) -> bool:
    """Whether a numeric column would only change the notation of this text, as from 12.50 to 12.5."""
    return is_number(text) and not _is_code(text)


def _is_code(text: str) -> bool:
    return _CODE.match(text) is not None and _notation(text) == _NONE


class ColumnTypes(NamedTuple):
    """The types for the columns of a new table."""

    types: list[str]
    obstacles: dict[int, str]  # by the place of each column that mostly has numbers, a value that makes it TEXT


def column_types(
    records: Records, width: int, null: str | None, seen: Callable[[int], object], has_gaps: bool = False
) -> ColumnTypes:
    """Choose the types for the columns of a new table, so that every value reads back as it is in the file.

    A column gets INTEGER, REAL or NUMERIC if all its values are numbers as SQLite writes them, and otherwise TEXT.
    NULLs and records of another width do not count. `null` is the text that means NULL. `seen` is called with the
    number of records so far.

    With `has_gaps`, an empty text among numbers is a missing number, unless the file has another way to write NULL.

    An obstacle arises in two ways. Either one value fits no numeric type (_NONE), like "n/a" in 1, 2, n/a. Or no type
    fits all notations together, as in 1, 2.0, or in numbers with an empty text. The second kind is known only at the
    end of the file.

    Reading stops early once all columns are TEXT. But it goes on while an obstacle is a quantity, because a later code
    in that column would replace that obstacle (see `_note_codes`).
    """
    count = 0
    columns: list[dict[str, str]] = [{} for _ in range(width)]  # the notations in each, with an example
    obstacles: dict[int, str] = {}
    for fields in _fields(records, width):
        raise_if_interrupted()
        has_gaps = has_gaps and None not in fields  # a NULL shows that the file has another way to write it
        for place, notations in enumerate(columns):
            if _NONE not in notations:
                texts = [field for field in fields[place::width] if field is not None and field != null]
                had_numbers = bool(notations.keys() - {_EMPTY})
                notations |= _notations(texts)
                if _NONE in notations and (had_numbers or _are_mostly_numbers(texts)):
                    obstacles[place] = notations[_NONE]
        _note_codes(obstacles, fields, width, null)
        if all(_NONE in notations for notations in columns) and not any(map(is_quantity, obstacles.values())):
            break
        count += len(fields) // width
        seen(count)
    types = []
    for place, notations in enumerate(columns):
        if has_gaps:
            notations.pop(_EMPTY, None)
        types.append(_TYPES.get(frozenset(notations), "TEXT"))
        if types[-1] == "TEXT" and len(notations) > 1 and _NONE not in notations:
            obstacles[place] = "" if _EMPTY in notations else notations[_WHOLE]  # no type keeps both 1 and 1.0
    return ColumnTypes(types, obstacles)


def _note_codes(obstacles: dict[int, str], fields: Sequence[str | None], width: int, null: str | None) -> None:
    """Replace an obstacle that is a quantity by a code in its column, so that no numeric type is suggested."""
    for place, value in obstacles.items():
        if is_quantity(value):
            codes = (field for field in fields[place::width] if field and field != null and _is_code(field))
            obstacles[place] = next(codes, value)


def _are_mostly_numbers(texts: Sequence[str]) -> bool:
    numbers = sum(is_number(text) or is_number_with_comma(text) for text in texts)
    return 2 * numbers > len(texts) - texts.count("")


def _fields(records: Records, width: int) -> Iterator[Sequence[str | None]]:
    """Yield the fields of many records at a time, in one flat list. Bad records are left out."""
    while True:
        if taken := records.take(_RECORDS_AT_ONCE, width):
            yield taken.values  # type: ignore[misc]  # texts
            continue
        batch = list(islice(records, _RECORDS_AT_ONCE))
        if not batch:
            return
        flat: list[str | None] = []
        for record in batch:
            try:
                fields = records.fields(record)
            except DataError:
                continue
            if len(fields) >= width and not any(fields[width:]):
                flat += fields[:width]
        yield flat


def _notations(texts: Sequence[str]) -> dict[str, str]:
    """Return the notations of these texts, each with an example. After one that is no number, no others matter."""
    try:
        # The usual case, without a loop in Python. Up to 18 digits always fit into 64 bits.
        if list(map(str, map(int, texts))) == texts and max(map(len, texts), default=0) < 19:
            return {_INTEGER: texts[0]} if texts else {}
    except ValueError:
        pass
    notations = {}
    for text in texts:
        notations[_notation(text)] = text
        if _NONE in notations:
            break
    return notations


def _notation(text: str) -> str:
    """Return the notation of a number, or _NONE if SQLite would not write the same text back."""
    if not text:
        return _EMPTY
    if text.removeprefix("-").isdecimal():
        is_stored = str(int(text[:20])) == text and -(1 << 63) <= int(text) < 1 << 63
        return _INTEGER if is_stored else _NONE
    try:
        number = float(text)
    except ValueError:
        return _NONE
    as_sqlite_writes_it = real_text(number) if "e" in text else repr(number)
    if text != as_sqlite_writes_it or not isfinite(number) or text == "-0.0":
        return _NONE
    return _WHOLE if number.is_integer() else _FRACTION
