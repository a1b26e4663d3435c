"""Draws the README's picture: a real run on a real terminal, as SVG. `./dev pictures` makes it anew."""

import sys
import tempfile
from collections.abc import Iterator, Sequence
from html import escape
from itertools import groupby
from pathlib import Path

from pyte.screens import Char

ROOT = Path(__file__).parent.parent
sys.path.insert(0, str(ROOT))

from tests.repl.terminal import ENTER, Terminal  # noqa: E402

COLUMNS = 100
PORT = "9001"
PROMPT = "demo@127.0.0.1:"

# What is typed at the prompt, and how the next prompt ends.
FAILOVER = (
    ("CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT);", "> "),
    ("INSERT INTO people(name) VALUES ('Ada'), ('Grace');", "> "),
    ("BEGIN;", "*> "),
    ("INSERT INTO people(name) VALUES ('Edsger');", "*> "),
    (".kill 1", "> "),
    ("COMMIT;", "> "),
    ("SELECT * FROM people;", "> "),
)

# Of a dark terminal, by pyte's names; others come as hex digits.
PALETTE = {
    "black": "#5c6370",
    "red": "#e06c75",
    "green": "#98c379",
    "brown": "#d19a66",
    "blue": "#61afef",
    "magenta": "#c678dd",
    "cyan": "#56b6c2",
    "white": "#dcdfe4",
}
FOREGROUND, BACKGROUND = "#dcdfe4", "#1e2127"
CELL, LINE, MARGIN = 8.4, 19, 14  # pixels: the width of a character, the height of a line, all around


def play(steps: Sequence[tuple[str, str]]) -> list[list[Char]]:
    """The lines of the screen when all has been typed, and the toolbar."""
    with (
        tempfile.TemporaryDirectory() as home,
        Terminal("sandbox", "--port", PORT, home=Path(home), columns=COLUMNS) as terminal,
    ):
        wait_for(terminal, "> ")
        for typed, mark in steps:
            terminal.type(typed + ENTER)
            wait_for(terminal, mark, terminal.row)
        terminal.wait_for(
            lambda: terminal.toolbar.startswith("leader ") and "does not answer" in terminal.toolbar,
            "the new leader and the dead one in the toolbar",
        )
        lines = [terminal.cells(row) for row in range(terminal.row + 1)]
        toolbar = terminal.cells(-1)
        terminal.type(".quit" + ENTER)
        return [*lines, [], toolbar]


def wait_for(terminal: Terminal, mark: str, below: int = -1) -> None:
    terminal.wait_for(
        lambda: (
            terminal.row > below
            and terminal.before_cursor.startswith(PROMPT)
            and terminal.before_cursor.endswith(mark)
            and len(terminal.before_cursor) < len(PROMPT) + 8
        ),
        f"a prompt that ends with {mark!r}",
    )


def svg(lines: Sequence[Sequence[Char]]) -> str:
    width, height = COLUMNS * CELL + 2 * MARGIN, len(lines) * LINE + 2 * MARGIN
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{width:.0f}" height="{height}" '
            f'viewBox="0 0 {width:.0f} {height}" font-family="ui-monospace, Menlo, Consolas, monospace" '
            'font-size="14" xml:space="preserve">',
            f'<rect width="100%" height="100%" rx="8" fill="{BACKGROUND}"/>',
            *(piece for number, line in enumerate(lines) for piece in drawn(number, line)),
            "</svg>",
            "",
        ]
    )


def drawn(number: int, line: Sequence[Char]) -> Iterator[str]:
    """One line of the screen: a rectangle where the background is another, and a text, for all that look alike."""
    column = 0
    top = MARGIN + number * LINE
    for (front, back, bold), group in groupby(line, look):
        text = "".join(char.data for char in group)
        left = MARGIN + column * CELL
        column += len(text)
        if back != BACKGROUND:
            yield f'<rect x="{left:.1f}" y="{top}" width="{len(text) * CELL:.1f}" height="{LINE}" fill="{back}"/>'
        if text.strip():
            weight = ' font-weight="bold"' if bold else ""
            length = f'textLength="{len(text) * CELL:.1f}"'
            yield f'<text x="{left:.1f}" y="{top + 14}" fill="{front}"{weight} {length}>{escape(text)}</text>'


def look(char: Char) -> tuple[str, str, bool]:
    """Foreground, background, and whether it is bold."""
    front, back = colour(char.fg, FOREGROUND), colour(char.bg, BACKGROUND)
    return (back, front, char.bold) if char.reverse else (front, back, char.bold)


def colour(name: str, default: str) -> str:
    return default if name == "default" else PALETTE.get(name.removeprefix("bright"), f"#{name}")


if __name__ == "__main__":
    (ROOT / "docs" / "failover.svg").write_text(svg(play(FAILOVER)), "utf-8")
