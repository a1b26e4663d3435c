"""Fit messages and small tables into the width of a terminal."""

from __future__ import annotations

from collections.abc import Sequence

Row = tuple[str | int | float, ...]

_COMMANDS = ("  ssh ", "  --via ", "  dqshell sql ", "  sqlite3 ")  # how the lines begin that users copy


def between_words(text: str, width: int) -> str:
    """Break the long lines of a message between words. Columns, and commands to copy, stay as they are."""
    lines: list[str] = []
    for line in text.split("\n"):
        if len(line) < width or "  " in line.strip() or line.startswith(_COMMANDS):
            lines.append(line)
            continue
        from textwrap import wrap

        indent = line[: len(line) - len(line.lstrip())] + "  "
        lines += wrap(line, width - 1, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return "\n".join(lines)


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
        place = next((place for place, column in enumerate(columns) if not any(column)), None)
        if place is None:
            place = widths.index(max(widths[1:]), 1)  # the first column always stays
            known = columns[names.index("address") if "address" in names[:place] else 0]
            below += [f"{one!s}: {cell!s}" for one, cell in zip(known, columns[place], strict=True) if cell]
        del names[place], columns[place]
    return names, list(zip(*columns, strict=True)), below
