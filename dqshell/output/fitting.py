"""Lay out one of dqshell's own tables, such as that of `doctor`, as aligned lines that fit a terminal.

A table with a frame is unreadable once the terminal wraps its lines. Here, only the last column wraps, within itself:

    node  problem
    n1    the certificate expires
          in 3 days

The results of SQL do not come here: the package `render` lays them out.
"""

from collections.abc import Collection, Iterator, Sequence

from .wrapping import wrapped

type Rows = Sequence[Sequence[str]]

_MIN_WRAPPED_COLUMNS = 20
_MIN_NAME_COLUMNS = 20


def table_width(rows: Rows) -> int:
    """The width of a table, including its frame."""
    return 1 + sum(width + 3 for width in _widths(rows))  # the left edge, and two blanks and a bar for each column


def aligned(rows: Rows, width: int) -> Iterator[str]:
    """Columns without a frame, of which the last one wraps."""
    widths = _widths(rows)
    for *cells, text in rows:
        start = "".join(cell.ljust(room + 2) for cell, room in zip(cells, widths, strict=False))
        yield from wrapped(text, width, start, " " * len(start)) or [start.rstrip()]


def fitted(rows: Rows, width: int, names: Collection[str] = (), optional: Collection[str] = ()) -> Iterator[str]:
    """Lines in place of a table that is too wide. The first row has the names of the columns.

    Empty columns are left out. Then these steps are taken until the lines fit:

    1. The `optional` columns are left out.
    2. The longest values in the columns `names` lose their middle.
    3. The widest column comes last, and wraps.
    4. Each value gets a line of its own, with the name of its column. All values are then shown whole.
    """
    columns = [column for column in zip(*rows, strict=True) if any(column[1:])]
    if _excess(columns, width) > 0:
        columns = [column for column in columns if column[0] not in optional]
    room = width
    while names and _excess(columns, width) > 0 and room >= _MIN_NAME_COLUMNS:
        columns = [_shortened(column, room) if column[0] in names else column for column in columns]
        room -= 1
    if (excess := _excess(columns, width)) > 0:
        widths = [max(map(len, column)) for column in columns]
        columns.append(columns.pop(widths.index(max(widths))))
        longest_word = max(map(len, " ".join(columns[-1]).split()))
        if max(widths) - excess < max(longest_word, _MIN_WRAPPED_COLUMNS):
            return _records(rows, width)
    return aligned(list(zip(*columns, strict=True)), width)


def _excess(columns: Rows, width: int) -> int:
    """By how much the lines are too long. Two blanks separate the columns, and the terminal's last cell stays empty."""
    return sum(max(map(len, column)) + 2 for column in columns) - 1 - width


def _shortened(names: Sequence[str], room: int) -> tuple[str, ...]:
    """Cut the middle out of the longer names, because related names often differ only at their ends."""
    end = (room - 3) // 2
    return tuple(name if len(name) <= room else f"{name[: room - 3 - end]}...{name[-end:]}" for name in names)


def _records(rows: Rows, width: int) -> Iterator[str]:
    for number, row in enumerate(rows[1:]):
        if number:
            yield ""
        yield from aligned([(name, cell) for name, cell in zip(rows[0], row, strict=True) if cell], width)


def _widths(rows: Rows) -> list[int]:
    return [max(map(len, column)) for column in zip(*rows, strict=True)]
