"""Put numbers, sizes, durations and lists into words, in the same way in every message."""

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
lazy from difflib import get_close_matches

_SIZE_UNITS = (("GB", 1000**3), ("MB", 1000**2), ("KB", 1000))
_TIME_UNITS = (("day", 86400), ("hour", 3600), ("minute", 60))
_ROLES = ("voter", "stand-by", "spare")

MAX_LISTED_NODES = 6  # two lines of addresses


def plural(number: int, one: str, several: str = "") -> str:
    """The word that goes with a number: "row" or "rows", "was" or "were"."""
    if number == 1:
        return one
    return several or f"{one}s"


def counted(number: int, noun: str) -> str:
    """A number with its noun: "1 row", "1,200 rows"."""
    return f"{number:,} {plural(number, noun)}"


def millions(number: float) -> str:
    """An estimate of a million or more: "about 3.2 billion"."""
    if number >= 1e15:
        return "more than 1,000 trillion"
    number = float(f"{number:.2g}")
    units = ((1e12, "trillion"), (1e9, "billion"), (1e6, "million"))
    size, unit = next((each for each in units if number >= each[0]), units[-1])
    return f"about {number / size:g} {unit}"


def listed(names: Sequence[str], most: int | None = None) -> str:
    """Names in a sentence: "a, b and c". If there are more than `most`: "a, b and 7 more"."""
    if most is not None and len(names) > most:
        return f"{', '.join(names[:most])} and {len(names) - most:,} more"
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} and {names[-1]}"


def noun_and_names(noun: str, names: Sequence[str], most: int | None = None) -> str:
    """Names in quotes, after their noun: "table 'a'", "columns 'a' and 'b'". `most` is as for `listed`."""
    return f"{plural(len(names), noun)} {listed([repr(name) for name in names], most)}"


def rank_of_role(role: str | None) -> int:
    """The place of a role in a message. Voters come first, because the quorum depends on them."""
    return _ROLES.index(role) if role in _ROLES else len(_ROLES)


def listed_by_role(roles: Mapping[str, str | None], most: int | None = MAX_LISTED_NODES) -> str:
    """Nodes in a sentence, given their roles: "the voter a, and the spares b, c and 7 more". All voters are named."""
    parts = []
    for role in sorted(dict.fromkeys(roles.values()), key=rank_of_role):
        nodes = [node for node in roles if roles[node] == role]
        names = listed(nodes, None if role == "voter" else most)
        parts.append(f"the {plural(len(nodes), role)} {names}" if role in _ROLES else names)
    return f"{', '.join(parts[:-1])}, and {parts[-1]}" if len(parts) > 1 else parts[0]


def on_one_line(text: str, may_wrap: bool = False) -> str:
    """Join each command to its sentence, for output that has one line for each text.

    Advice has each command on an indented line of its own, below a colon. This moves the command behind that colon.
    Backticks show where it ends if another sentence follows, or if the line `may_wrap`.
    """
    text = re.sub(r":\n  (.+)\n(?=\S)", r": `\1`. ", text)
    return re.sub(r":\n  (.+)$", r": `\1`" if may_wrap else r": \1", text)


def similar(word: str, known: Iterable[str], most: int = 1, similarity: float = 0.6) -> list[str]:
    """The known words of which this one may be a misspelling, the likeliest first."""
    return get_close_matches(word, known, most, similarity)


def mistyped(word: str, known: Iterable[str]) -> list[str]:
    """A stricter `similar`: a known word counts only if letters are swapped, or one letter is wrong, missing or extra.

    A word that differs more may mean the opposite, as --unsafe and --safe do.
    """
    letters = Counter(word)
    near = [name for name in known if (letters - Counter(name)).total() <= 1 and (Counter(name) - letters).total() <= 1]
    return similar(word, near, most=3, similarity=0.75)


def did_you_mean(names: Sequence[str]) -> str:
    """The question "Did you mean a or b?"; "" if there are no names."""
    return f"Did you mean {' or '.join(names)}?" if names else ""


def by_word(hints: dict[str, str]) -> dict[str, str]:
    """A table of hints, with each hint under each of the words in its key."""
    return {word: hint for words, hint in hints.items() for word in words.split()}


def readable_size(size: float) -> str:
    """A number of bytes: "512 bytes", "2.1 KB"."""
    for unit, factor in _SIZE_UNITS:
        if size >= factor:
            return f"{size / factor:.1f} {unit}"
    return counted(round(size), "byte")


def duration(seconds: float) -> str:
    """Seconds in the largest unit of which they are at least two, rounded down: "90 seconds", "4 minutes"."""
    for unit, length in _TIME_UNITS:
        if seconds >= 2 * length:
            return counted(int(seconds // length), unit)
    return counted(int(max(seconds, 0)), "second")


def ago(seconds: float) -> str:
    """A time in the past, to the minute at best: "12 minutes ago"."""
    if seconds < 120:
        return "a moment ago"
    return f"{duration(seconds)} ago"


def joined(*clauses: str) -> str:
    """The clauses of one message, without those that are empty."""
    return "; ".join(clause for clause in clauses if clause)
