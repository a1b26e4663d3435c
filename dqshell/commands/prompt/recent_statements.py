"""Show the last statements with their outcomes, so that similar ones can be told apart.

This is the list that `.last` prints. After a failover, the user must see which statement was applied and which was not.
Long INSERTs often differ only in a value in their middle. So `abridged` does not simply cut a long statement off: it
keeps its beginning, its end, and the places where it first differs from the others, with " ... " between them.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from textwrap import wrap
from time import localtime, strftime

from ...output.console import Console
from ...output.error_text import shortened
from ...output.notices import safe
from ...output.recent import RecentStatement
from .queries import with_values

_MAX_UNABRIDGED_CHARACTERS = 130
# The characters that remain of a longer one: at its beginning, on each side of a difference, and at its end.
_HEAD_CHARACTERS, _CONTEXT_CHARACTERS, _TAIL_CHARACTERS = 40, 16, 24
_MIN_STATEMENT_COLUMNS = 20


def show_recent(console: Console, recent: Sequence[RecentStatement]) -> None:
    """Show a list that fits the terminal; or a result like any other, if the format is not that of a table."""
    if console.is_for_a_person:
        texts = abridged([with_values(done) for done in recent])
    else:
        texts = [shortened(done.sql) for done in recent]
    if console.fits_tables:
        for line in _lines(recent, texts, console.environment.width):
            console.line(line)
        return
    rows = []
    for done, text in zip(recent, texts, strict=True):
        time, outcome, milliseconds, count = _facts(done)
        rows.append((time, outcome, done.node, milliseconds, count, text))
    console.show(("time", "outcome", "node", "ms", "rows", "statement"), rows)


def _facts(done: RecentStatement) -> tuple[str, str, float, int | None]:
    """The time of day, the outcome, the milliseconds, and the number of rows."""
    outcome = "pending" if done.outcome is None else done.outcome.value
    count = done.rows if done.changed is None else done.changed
    return strftime("%H:%M:%S", localtime(done.began)), outcome, round(done.seconds * 1000, 1), count


def _lines(recent: Sequence[RecentStatement], texts: Sequence[str], width: int) -> Iterator[str]:
    """The list. To leave room for the statements it has no frame, and names the node only where that changes."""
    if not recent:
        yield "No statement has been run yet."
        return
    rows = [["time", "outcome", "ms", "rows"]]
    rows += [["" if fact is None else str(fact) for fact in _facts(done)] for done in recent]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    title, *facts = [
        f"{time:<{widths[0]}}  {outcome:<{widths[1]}}  {milliseconds:>{widths[2]}}  {count:>{widths[3]}}  "
        for time, outcome, milliseconds, count in rows
    ]
    yield f"{title}statement"
    node: str | None = ""
    for done, before, text in zip(recent, facts, texts, strict=True):
        if done.node != node:
            node = done.node
            yield f"on {node}:" if node else "not sent to a node:"
        for line in wrap(safe(text), max(width - len(title) - 1, _MIN_STATEMENT_COLUMNS), break_on_hyphens=False):
            yield before + line
            before = " " * len(title)


def abridged(statements: Sequence[str]) -> list[str]:
    """Each statement on one line. A long one keeps its ends, and its first difference from each other statement."""
    texts = [re.sub(r"\n\s*", " ", statement) for statement in statements]
    return [text if len(text) <= _MAX_UNABRIDGED_CHARACTERS else _abridge(text, texts) for text in texts]


def _abridge(text: str, others: Sequence[str]) -> str:
    kept = {*range(_HEAD_CHARACTERS), *range(len(text) - _TAIL_CHARACTERS, len(text))}
    for other in others:
        place = _first_difference(text, other)
        kept.update(range(max(place - _CONTEXT_CHARACTERS, 0), min(place + _CONTEXT_CHARACTERS, len(text))))
    # Group consecutive positions, such as 0 1 2 and 7 8. Within a group, position minus list index is constant.
    runs = groupby(enumerate(sorted(kept)), lambda pair: pair[1] - pair[0])
    return " ... ".join("".join(text[position] for _, position in run) for _, run in runs)


def _first_difference(text: str, other: str) -> int:
    shorter = min(len(text), len(other))
    return next((place for place in range(shorter) if text[place] != other[place]), shorter)
