"""Lay out one of dqshell's own tables, such as that of `doctor`, as aligned lines that fit a terminal.

A table with a frame is unreadable once the terminal wraps its lines. Here, only the last column wraps, within itself:

    node  problem
    n1    the certificate expires
          in 3 days

The results of SQL do not come here: the package `render` lays them out.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from .wrapping import wrapped

Rows = Sequence[Sequence[str]]

_MIN_WRAPPED_COLUMNS = 20


def table_width(rows: Rows) -> int:
    """The width of a table, including its frame."""
    return 1 + sum(width + 3 for width in _widths(rows))  # the left edge, and two blanks and a bar for each column


def aligned(rows: Rows, width: int) -> Iterator[str]:
    """Columns without a frame, of which the last one wraps."""
    widths = _widths(rows)
    for *cells, text in rows:
        start = "".join(cell.ljust(room + 2) for cell, room in zip(cells, widths, strict=False))
        yield from wrapped(text, width, start, " " * len(start)) or [start.rstrip()]


def fitted(rows: Rows, width: int) -> Iterator[str]:
    """Lines in place of a table that is too wide. The first row has the names of the columns.

    Empty columns are left out. If that is not enough, the widest column comes last, and wraps. If the other columns
    leave too little room for it, each value gets a line of its own, with the name of its column.
    """
    columns = [column for column in zip(*rows, strict=True) if any(column[1:])]
    widths = [max(map(len, column)) for column in columns]
    # By how much the lines are too long. Two blanks separate the columns, and the terminal's last cell stays empty.
    excess = sum(room + 2 for room in widths) - 1 - width
    if excess > 0:
        columns.append(columns.pop(widths.index(max(widths))))
        longest_word = max(map(len, " ".join(columns[-1]).split()))
        if max(widths) - excess < max(longest_word, _MIN_WRAPPED_COLUMNS):
            return _records(rows, width)
    return aligned(list(zip(*columns, strict=True)), width)


def _records(rows: Rows, width: int) -> Iterator[str]:
    for number, row in enumerate(rows[1:]):
        if number:
            yield ""
        yield from aligned([(name, cell) for name, cell in zip(rows[0], row, strict=True) if cell], width)


def _widths(rows: Rows) -> list[int]:
    return [max(map(len, column)) for column in zip(*rows, strict=True)]
