"""Write changed rows as lines for people, as `dqshell history` prints them.

    12  ~02:10:00  update products 7: stock 40 -> 39

A line has the entry, its estimated time, the kind of change, the table, the key, and the changed columns. Many changes
of one kind in one table and entry are *bulk*, which a terminal shows as a count with a few examples. `masked` hides the
passwords and keys of known applications.

`change.change` is the kind of a change, such as INSERT. UNKNOWN means that the log lacks the old content of a page, and
UNREADABLE that rows cannot be decoded. `longest` is the most characters that are shown of a value, or None for no
limit.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, groupby
from operator import attrgetter
from time import strftime
from typing import Any

from ...applications import Application
from ...node_data.replay.reach import shown_time
from ...render.cell_lines import end_of_piece
from ...render.conversions import blob_literal, real_text
from ...render.json_text import json_of
from ...render.value_text import cell_width, sanitize
from ...sqltext.quoting import text_literal
from ...system.interrupts import raise_if_interrupted
from ...wording import listed, plural
from .changes import DELETE, INSERT, SCHEMA, UNKNOWN, UNREADABLE, UPDATE, Change, Fields, Key, changed_columns
from .history import MEMBERS, HistoryEntry

_MAX_VALUE_CHARACTERS = 60  # characters of a value on a terminal
_MAX_NAMED_KEYS = 10  # keys that are named when rows may have changed
MAX_LISTED_ROWS = 20  # more changes of one kind in one table and entry than this are bulk
_EXAMPLE_ROWS = 3  # rows that are shown as examples of bulk changes
_INDENT = "    "
_MASK, _OTHER_MASK = "(secret)", "(another secret)"

type Bulk = Mapping[tuple[str, str], Sequence[Change]]  # by the kind of change and the table


def masked(change: Change, application: Application) -> Change:
    """Replace the secrets of an application in a change by masks, which still show whether a secret has changed."""
    if change.change == SCHEMA:
        return change
    before, after = change.before or {}, change.after or {}
    secret_columns = _secret_columns(change.table, [before, after], application)
    if not secret_columns:
        return change
    old_masks = dict.fromkeys(secret_columns, _MASK)
    new_masks = dict(old_masks)
    if before and after:
        differing = secret_columns.intersection(changed_columns(before, after))
        new_masks.update(dict.fromkeys(differing, _OTHER_MASK))
    key = change.key
    if _reveals(key, [row.get(name) for row in (before, after) for name in secret_columns]):
        key = _MASK
    masked_before = _with_masks(change.before, old_masks)
    masked_after = _with_masks(change.after, new_masks)
    return replace(change, key=key, before=masked_before, after=masked_after)


def _secret_columns(table: str, rows: Sequence[Fields], application: Application) -> set[str]:
    """The columns that hold a secret in one of these rows. An empty value is no secret."""
    names = {name for row in rows for name in row if application.is_secret(table, name, row)}
    return {name for name in names if any(row.get(name) not in (None, "", b"") for row in rows)}


def _reveals(key: Key, secrets: Sequence[Key]) -> bool:
    """Whether a key contains one of these values. A number does not count: it may be equal by chance."""
    parts = key if isinstance(key, tuple) else (key,)
    return any(isinstance(part, (str, bytes)) and part in secrets for part in parts)


def _with_masks(row: Fields | None, masks: Mapping[str, str]) -> Fields | None:
    """Return a row with masks in place of these columns. NULL stays visible."""
    if row is None:
        return None
    masked_values = {name: mask for name, mask in masks.items() if row.get(name) is not None}
    return {**row, **masked_values}


def bulk_changes(changes: Iterable[Change]) -> Bulk:
    """The changes that are too many for a person to read."""
    groups: dict[tuple[str, str], list[Change]] = {}
    for change in changes:
        if change.change in (INSERT, UPDATE, DELETE):
            groups.setdefault((change.change, change.table), []).append(change)
    return {subject: group for subject, group in groups.items() if len(group) > MAX_LISTED_ROWS}


def step_lines(step: HistoryEntry, with_database: bool, width: int | None, bulk: Bulk) -> Iterator[str]:
    """Yield a line for each changed row of one entry, with the entry's index and time, but sum up the `bulk`.

    `width` is that of the terminal, or None. On a terminal, lines are wrapped, and long values are shortened.
    `with_database`: put the name of the database before each table.
    """
    time = step.when.shown(shown_time)
    longest = None
    if width is not None:  # a terminal is narrow
        time = time.replace(strftime("%Y-%m-%d "), "")
        longest = _MAX_VALUE_CHARACTERS
    prefix = f"{step.database}." if with_database and step.database else ""
    single = (change for change in step.changes if (change.change, change.table) not in bulk)
    for first, *parts in chain(_line_parts(single, prefix, longest), _summary_parts(bulk, prefix)):
        parts.insert(0, f"{step.event.index}  {time}  {first}")
        if width is None:
            yield " ".join(parts)
        else:
            yield from _wrap(parts, width)


def lines_of(changes: Iterable[Change], prefix: str = "") -> list[str]:
    """Return a line for each changed row, with the columns that changed. `prefix` stands before the names of tables."""
    return [" ".join(parts) for parts in _line_parts(changes, prefix, _MAX_VALUE_CHARACTERS)]


def row_lines(changes: Iterable[Change], width: int | None) -> Iterator[str]:
    """Yield the lines of changes that belong to no entry. `width` is as for `step_lines`."""
    for parts in _line_parts(changes, "", None if width is None else _MAX_VALUE_CHARACTERS):
        yield from [" ".join(parts)] if width is None else _wrap(parts, width)


def change_cells(change: Change, is_json: bool) -> tuple[Any, ...]:
    """The key, the old row and the new row. Only JSON can nest values, so other formats get them as JSON texts."""
    cells = change.key, change.before, change.after
    if is_json:
        return cells
    return tuple([json_of(cell) if isinstance(cell, (dict, tuple)) else cell for cell in cells])


def _wrap(parts: Sequence[str], width: int) -> Iterator[str]:
    """Break a line between its parts, or within one that is too long for any line."""
    line = ""
    for part in parts:
        if not line:
            line = part
        elif cell_width(f"{line} {part}") > width:
            yield line
            line = _INDENT + part
        else:
            line = f"{line} {part}"
        # On a very narrow terminal, the indent would take back what the break has gained.
        while cell_width(line) > width > 2 * len(_INDENT):
            end = end_of_piece(line, 0, width, cell_width)
            if end <= len(_INDENT):  # only the indent fits, because the emoji after it is too wide
                break
            yield line[:end]
            line = _INDENT + line[end:]
    yield line


def _line_parts(changes: Iterable[Change], prefix: str, longest: int | None) -> Iterator[list[str]]:
    """Yield the parts of a line for each changed row. A line may be broken between them."""
    for (kind, table), group in groupby(changes, attrgetter("change", "table")):
        if table:
            subject = f"{kind} {prefix}{table}"
        else:
            subject = f"{kind} {prefix.removesuffix('.')}".strip()
        if kind == UNKNOWN:
            yield sanitize(f"{subject}: {_describe_unknown(table, list(group), longest)}").split(" ")
            continue
        for change in group:
            raise_if_interrupted()
            parts = _change_parts(change, subject, prefix, longest)
            yield list(map(sanitize, parts))  # names can contain control characters, too


def _summary_parts(bulk: Bulk, prefix: str) -> Iterator[list[str]]:
    for (kind, table), group in bulk.items():
        summary = f"{kind} {prefix}{table}: {len(group):,} rows"
        if kind == UPDATE:
            columns = {name for change in group for name in changed_columns(change.before or {}, change.after or {})}
            summary += f" ({', '.join(sorted(columns))})"
        yield sanitize(f"{summary}, such as:").split(" ")
        yield from _line_parts(group[:_EXAMPLE_ROWS], prefix, _MAX_VALUE_CHARACTERS)


def _change_parts(change: Change, subject: str, prefix: str, longest: int | None) -> list[str]:
    """Return the parts of the line for one change. `subject` has its kind and its table."""
    if change.change == MEMBERS:
        address = (change.after or change.before or {})["address"]
        return [f"{MEMBERS} {address!s}:", f"{_role(change.before)} -> {_role(change.after)}"]
    if change.change == SCHEMA:
        definition = str(change.after["sql"]) if change.after else "dropped"
        return [f"{SCHEMA} {prefix}{change.key!s}:", *definition.split()]
    if change.change == UNREADABLE:
        return [f"{subject}:", *change.why.split()]
    if not change.table:  # an election
        return [f"{change.change}:", *_column_parts(change, longest)]
    if change.key is None:
        return [f"{subject}:", *_column_parts(change, longest)]
    return [f"{subject} {shown_value(change.key, longest)}:", *_column_parts(change, longest)]


def _role(member: Fields | None) -> str:
    if not member:
        return "no member"
    return str(member["role"])


def _column_parts(change: Change, longest: int | None) -> list[str]:
    """Return the changed columns of an update, or else all columns, with commas between them."""
    before, after = change.before or {}, change.after or {}
    parts = []
    if before and after:
        for name in changed_columns(before, after):
            old, new = _column_text(before.get(name), None), _column_text(after.get(name), None)
            old, new = shorten_pair(old, new, longest)
            if len(old) + len(new) < _MAX_VALUE_CHARACTERS:
                parts.append(f"{name} {old} -> {new},")
            else:  # the new value may go on the next line
                parts += [f"{name} {old}", f"-> {new},"]
    else:
        parts = [f"{name} {_column_text(value, longest)}," for name, value in (before or after).items()]
    if parts:
        parts[-1] = parts[-1].removesuffix(",")
    return parts


def shorten_pair(old: str, new: str, longest: int | None) -> list[str]:
    """Return the texts of two values. Long ones are shown from shortly before the place where they differ."""
    texts = [old, new]
    if longest is not None and max(map(len, texts)) > longest:
        common = next((place for place, pair in enumerate(zip(*texts, strict=False)) if pair[0] != pair[1]), 0)
        if common > longest // 2:
            texts = [f"...{text[common - longest // 3 :]}" for text in texts]
    return [_shorten(text, longest) for text in texts]


def _describe_unknown(table: str, changes: list[Change], longest: int | None) -> str:
    """Say what may have changed on pages whose earlier content is not in the log."""
    keys = [shown_value(change.key, longest) for change in changes if change.key is not None]
    unlisted = "If the entry deleted rows there, they are not listed"
    if not table:
        return (
            "this entry wrote pages that dqshell cannot match with a table, because the log lacks their earlier "
            f"contents. {unlisted}"
        )
    why = f"this entry wrote to the table {table!r}, but the log lacks the old values that would show what changed"
    if not keys:
        return f"{why}. {unlisted}"
    rows = plural(len(keys), "row with the key", "rows with the keys")
    return f"{why}. The {rows} {listed(keys, _MAX_NAMED_KEYS)} may have changed, and other rows may have been deleted"


def _column_text(value: Key, longest: int | None) -> str:
    """Return the text for the value of a column. A blob with JSON is shown as b'TEXT'."""
    if isinstance(value, bytes) and value[:1] in (b"{", b"["):
        with suppress(ValueError, RecursionError):
            text = value.decode()
            json.loads(text)
            return _shorten(f"b{shown_value(text, None)}", longest)
    return shown_value(value, longest)


def shown_value(value: Key, longest: int | None = _MAX_VALUE_CHARACTERS) -> str:
    """A value as an SQL literal, on one line."""
    match value:
        case tuple():
            return f"({', '.join([shown_value(part, longest) for part in value])})"
        case str():
            text = sanitize(text_literal(value).replace("\n", "\\n"))
        case bytes():
            text = blob_literal(value[:longest])  # the rest of a large blob need not be converted
        case float():
            text = real_text(value)
        case None:
            text = "NULL"
        case int():
            text = str(value)
    return _shorten(text, longest)


def _shorten(text: str, longest: int | None) -> str:
    if longest is None or len(text) <= longest:
        return text
    return f"{text[: longest - 3]}..."
