"""Put numbers, sizes and lists into words, in the same way in every message."""

from __future__ import annotations

from collections.abc import Sequence

_SIZE_UNITS = (("GB", 1000**3), ("MB", 1000**2), ("KB", 1000))


def plural(number: int, one: str, several: str = "") -> str:
    """The word that goes with a number: "row" or "rows", "was" or "were"."""
    if number == 1:
        return one
    return several or f"{one}s"


def counted(number: int, noun: str) -> str:
    """A number with its noun: "1 row", "1,200 rows"."""
    return f"{number:,} {plural(number, noun)}"


def listed(names: Sequence[str], most: int | None = None) -> str:
    """Names in a sentence: "a, b and c". If there are more than `most`: "a, b and 7 more"."""
    if most is not None and len(names) > most:
        return f"{', '.join(names[:most])} and {len(names) - most:,} more"
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} and {names[-1]}"


def readable_size(size: float) -> str:
    """A number of bytes: "512 bytes", "2.1 KB"."""
    for unit, factor in _SIZE_UNITS:
        if size >= factor:
            return f"{size / factor:.1f} {unit}"
    return counted(round(size), "byte")


def joined(*clauses: str) -> str:
    """The clauses of one message, without those that are empty."""
    return "; ".join(clause for clause in clauses if clause)
