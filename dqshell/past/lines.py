"""Write changed rows as lines for people."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from time import strftime

from ..products import Product
from ..render.values import blob_literal, cell_width, real_text, sanitize
from ..sqltext.quoting import text_literal
from ..system.interrupts import look
from .changes import SCHEMA, UNKNOWN, UNREADABLE, Change, Fields, Key, changed_columns
from .history import MEMBERS, HistoryEntry
from .reach import shown_time

_LONGEST = 60  # characters of a value on a terminal
_MOST_KEYS = 10
_INDENT = "    "
_MASK, _OTHER_MASK = "(secret)", "(another secret)"


def masked(change: Change, product: Product) -> Change:
    """A change without the secrets of a product. It still shows which of them differ."""
    if change.change == SCHEMA:
        return change
    rows = [change.before or {}, change.after or {}]
    secret = {name for row in rows for name in row if product.is_secret(change.table, name, row)}
    secret = {name for name in secret if any(row.get(name) not in (None, "", b"") for row in rows)}
    if not secret:
        return change
    differ = changed_columns(*rows) if all(rows) else []

    def hidden(row: Fields | None, changed: str) -> Fields | None:
        masks = {name: changed if name in differ else _MASK for name in secret}
        return row and {name: masks.get(name, value) if value is not None else None for name, value in row.items()}

    values = [row[name] for row in rows for name in secret if isinstance(row.get(name), (str, bytes))]
    parts = change.key if isinstance(change.key, tuple) else (change.key,)
    key = _MASK if any(part in values for part in parts) else change.key
    return replace(change, key=key, before=hidden(change.before, _MASK), after=hidden(change.after, _OTHER_MASK))


def step_lines(step: HistoryEntry, with_database: bool, width: int | None) -> Iterator[str]:
    """A line for each changed row, with the entry and the time. With a `width`, it may continue on further lines."""
    time = shown_time(step.time)
    if width is not None:  # a terminal is narrow
        time = time.removeprefix(strftime("%Y-%m-%d "))
    where = f"{step.database}." if with_database and step.database else ""
    for first, *parts in _described(step.changes, where, None if width is None else _LONGEST):
        parts.insert(0, f"{step.event.index}  ~{time}  {first}")
        yield from [" ".join(parts)] if width is None else _wrapped(parts, width)


def lines_of(changes: Iterable[Change], where: str = "", longest: int | None = _LONGEST) -> list[str]:
    """A line for each changed row, with the columns that changed. `longest`: characters of a value."""
    return [" ".join(parts) for parts in _described(changes, where, longest)]


def _wrapped(parts: Sequence[str], width: int) -> Iterator[str]:
    """Break a line between its parts, or within one that is too long for any line."""
    line = ""
    for part in parts:
        if line and cell_width(f"{line} {part}") > width:
            yield line
            line = _INDENT + part
        else:
            line = f"{line} {part}" if line else part
        while cell_width(line) > width > 2 * len(_INDENT):
            end = next(end for end in range(width, 0, -1) if cell_width(line[:end]) <= width)
            yield line[:end]
            line = _INDENT + line[end:]
    yield line


def _described(changes: Iterable[Change], where: str, longest: int | None) -> Iterator[list[str]]:
    """Yield the parts of a line for each changed row."""
    for (change, table), some in groupby(changes, lambda one: (one.change, one.table)):
        subject = f"{change} {where}{table}" if table else f"{change} {where[:-1]}".strip()
        if change == UNKNOWN:
            yield sanitize(f"{subject}: {_unknown(list(some), longest)}").split(" ")
            continue
        for one in some:
            look()
            if change == MEMBERS:
                address = (one.after or one.before or {})["address"]
                roles = [each["role"] if each else "no member" for each in (one.before, one.after)]
                parts = [f"{change} {address!s}:", " -> ".join(map(str, roles))]
            elif change == SCHEMA:
                parts = [f"{change} {where}{one.key!s}:", *str(one.after["sql"] if one.after else "dropped").split()]
            elif change == UNREADABLE:
                parts = [f"{subject}:", *one.why.split()]
            else:
                parts = [
                    f"{subject} {shown_value(one.key, longest)}:" if table else f"{change}:",
                    *_values(one, longest),
                ]
            yield list(map(sanitize, parts))  # names, too


def _values(change: Change, longest: int | None) -> list[str]:
    before, after = change.before or {}, change.after or {}
    parts = []
    if before and after:
        for name in changed_columns(before, after):
            old, new = _difference(before.get(name), after.get(name), longest)
            is_short = len(old) + len(new) < _LONGEST
            parts += [f"{name} {old} -> {new},"] if is_short else [f"{name} {old}", f"-> {new},"]
    else:
        parts = [f"{name} {_shown(value, longest)}," for name, value in (before or after).items()]
    return [*parts[:-1], *(last[:-1] for last in parts[-1:])]


def _difference(old: Key, new: Key, longest: int | None) -> list[str]:
    """Both values. Long ones are shown from where they differ."""
    both = [_shown(old, None), _shown(new, None)]
    if longest is not None and max(map(len, both)) > longest:
        same = next((place for place, pair in enumerate(zip(*both, strict=False)) if pair[0] != pair[1]), 0)
        if same > longest // 2:
            both = [f"...{text[same - longest // 3 :]}" for text in both]
    return [_cut(text, longest) for text in both]


def _unknown(changes: list[Change], longest: int | None) -> str:
    """What may have changed on pages whose earlier content is not in the log."""
    keys = [shown_value(one.key, longest) for one in changes if one.key is not None]
    if not keys:
        return "rows may have been deleted"
    some = ", ".join(keys[:_MOST_KEYS]) + f" and {len(keys) - _MOST_KEYS} more" * (len(keys) > _MOST_KEYS)
    return f"perhaps {some}; others may have been deleted"


def _shown(value: Key, longest: int | None) -> str:
    """The value of a column. A blob with JSON is shown as b'TEXT'."""
    if isinstance(value, bytes) and value[:1] in (b"{", b"["):
        with suppress(ValueError, RecursionError):
            text = value.decode()
            json.loads(text)
            return _cut(f"b{shown_value(text, None)}", longest)
    return shown_value(value, longest)


def shown_value(value: Key, longest: int | None = _LONGEST) -> str:
    """A value as an SQL literal, on one line."""
    if isinstance(value, tuple):
        return f"({', '.join([shown_value(one, longest) for one in value])})"
    if isinstance(value, str):
        text = sanitize(text_literal(value).replace("\n", "\\n"))
    elif isinstance(value, bytes):
        text = blob_literal(value if longest is None else value[:longest])
    else:
        text = "NULL" if value is None else real_text(value) if isinstance(value, float) else str(value)
    return _cut(text, longest)


def _cut(text: str, longest: int | None) -> str:
    return text if longest is None or len(text) <= longest else f"{text[: longest - 3]}..."
