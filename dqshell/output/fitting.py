"""Fit a small table into the width of a terminal."""

from __future__ import annotations

from collections.abc import Sequence

Row = tuple[str | int | float, ...]


def fitted(names: Sequence[str], rows: Sequence[Row], width: int) -> tuple[list[str], list[Row], list[str]]:
    """The columns and rows of a table of at most this width, and lines to show below it.

    Empty columns are left out first. Then the widest columns move below the table, with each value after the address or
    first cell of its row.
    """
    names = list(names)
    columns = [list(column) for column in zip(*rows, strict=True)]
    below: list[str] = []
    while len(names) > 1 and columns:
        widths = [
            max(len(name), *(len(str(cell)) for cell in column)) for name, column in zip(names, columns, strict=True)
        ]
        if sum(widths) + 3 * len(widths) + 1 <= width:  # with the lines of the table
            break
        dropped = next((index for index, column in enumerate(columns) if not any(column)), None)
        if dropped is None:
            dropped = widths.index(max(widths[1:]), 1)  # the first column always stays
            labels = columns[0]
            if "address" in names[:dropped]:
                labels = columns[names.index("address")]
            below += [f"{label!s}: {cell!s}" for label, cell in zip(labels, columns[dropped], strict=True) if cell]
        del names[dropped], columns[dropped]
    return names, list(zip(*columns, strict=True)), below
