"""Write changed rows as lines for people."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import groupby
from time import strftime

from ..products import Product
from ..render.values import blob_literal, cell_width, real_text, sanitize
from ..sqltext.quoting import text_literal
from ..system.interrupts import look
from ..wording import listed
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
    before, after = change.before or {}, change.after or {}
    secret = _secret_columns(change.table, [before, after], product)
    if not secret:
        return change
    differing = changed_columns(before, after) if before and after else []
    old_masks = dict.fromkeys(secret, _MASK)
    new_masks = {name: _OTHER_MASK if name in differing else _MASK for name in secret}
    key = change.key
    if _reveals(key, [row.get(name) for row in (before, after) for name in secret]):
        key = _MASK
    return replace(change, key=key, before=_hidden(change.before, old_masks), after=_hidden(change.after, new_masks))


def _secret_columns(table: str, rows: Sequence[Fields], product: Product) -> set[str]:
    """The columns that hold a secret in one of these rows. An empty value is none."""
    names = {name for row in rows for name in row if product.is_secret(table, name, row)}
    return {name for name in names if any(row.get(name) not in (None, "", b"") for row in rows)}


def _reveals(key: Key, secrets: Sequence[Key]) -> bool:
    """Whether a key contains one of these values. A number does not count: it may be equal by chance."""
    parts = key if isinstance(key, tuple) else (key,)
    return any(isinstance(part, (str, bytes)) and part in secrets for part in parts)


def _hidden(row: Fields | None, masks: Mapping[str, str]) -> Fields | None:
    """A row with masks in place of these columns. NULL stays visible."""
    if row is None:
        return None
    return {name: None if value is None else masks.get(name, value) for name, value in row.items()}


def step_lines(step: HistoryEntry, with_database: bool, width: int | None) -> Iterator[str]:
    """A line for each changed row, with the entry and the time. With a `width`, it may continue on further lines."""
    time = shown_time(step.time)
    longest = None
    if width is not None:  # a terminal is narrow
        time = time.removeprefix(strftime("%Y-%m-%d "))
        longest = _LONGEST
    where = f"{step.database}." if with_database and step.database else ""
    for first, *parts in _described(step.changes, where, longest):
        parts.insert(0, f"{step.event.index}  ~{time}  {first}")
        if width is None:
            yield " ".join(parts)
        else:
            yield from _wrapped(parts, width)


def lines_of(changes: Iterable[Change], where: str = "", longest: int | None = _LONGEST) -> list[str]:
    """A line for each changed row, with the columns that changed. `longest`: characters of a value."""
    return [" ".join(parts) for parts in _described(changes, where, longest)]


def _wrapped(parts: Sequence[str], width: int) -> Iterator[str]:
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
            end = next(end for end in range(width, 0, -1) if cell_width(line[:end]) <= width)
            yield line[:end]
            line = _INDENT + line[end:]
    yield line


def _described(changes: Iterable[Change], where: str, longest: int | None) -> Iterator[list[str]]:
    """Yield the parts of a line for each changed row. A line may be broken between them."""
    for (change, table), some in groupby(changes, lambda one: (one.change, one.table)):
        subject = f"{change} {where}{table}" if table else f"{change} {where[:-1]}".strip()
        if change == UNKNOWN:
            yield sanitize(f"{subject}: {_unknown(list(some), longest)}").split(" ")
            continue
        for one in some:
            look()
            parts = _parts_of(one, subject, where, longest)
            yield list(map(sanitize, parts))  # names can contain control characters, too


def _parts_of(one: Change, subject: str, where: str, longest: int | None) -> list[str]:
    if one.change == MEMBERS:
        address = (one.after or one.before or {})["address"]
        return [f"{MEMBERS} {address!s}:", f"{_role(one.before)} -> {_role(one.after)}"]
    if one.change == SCHEMA:
        definition = str(one.after["sql"]) if one.after else "dropped"
        return [f"{SCHEMA} {where}{one.key!s}:", *definition.split()]
    if one.change == UNREADABLE:
        return [f"{subject}:", *one.why.split()]
    if not one.table:  # an election
        return [f"{one.change}:", *_values(one, longest)]
    return [f"{subject} {shown_value(one.key, longest)}:", *_values(one, longest)]


def _role(member: Fields | None) -> str:
    return str(member["role"]) if member else "no member"


def _values(change: Change, longest: int | None) -> list[str]:
    """The changed columns of an update, or else all columns, with commas between them."""
    before, after = change.before or {}, change.after or {}
    parts = []
    if before and after:
        for name in changed_columns(before, after):
            old, new = _difference(before.get(name), after.get(name), longest)
            if len(old) + len(new) < _LONGEST:
                parts.append(f"{name} {old} -> {new},")
            else:  # the new value may go on the next line
                parts += [f"{name} {old}", f"-> {new},"]
    else:
        parts = [f"{name} {_shown(value, longest)}," for name, value in (before or after).items()]
    if parts:
        parts[-1] = parts[-1].removesuffix(",")
    return parts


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
    return f"perhaps {listed(keys, _MOST_KEYS)}; others may have been deleted"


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
    elif isinstance(value, float):
        text = real_text(value)
    elif value is None:
        text = "NULL"
    else:
        text = str(value)
    return _cut(text, longest)


def _cut(text: str, longest: int | None) -> str:
    return text if longest is None or len(text) <= longest else f"{text[: longest - 3]}..."
