"""Write the continuation prompts, for the second and later lines of a statement.

They show why Enter has not run the statement yet, such as a quote that is still open:

    shop> INSERT INTO notes VALUES (
         (...> 'first line
    string...> second line')
"""

from __future__ import annotations

from collections.abc import Sequence

from prompt_toolkit.layout.processors import Processor, Transformation, TransformationInput

from ..sqltext.splitter import Splitter

_OPEN = {"string": "string", "identifier": "name", "comment": "comment", "parenthesis": "(", "trigger": "trigger"}


class Continuation(Processor):
    """The prompts of further lines. Each shows what the lines above leave open.

    It remembers earlier lines, so that typing at the end of a long statement scans nothing again. As a processor of
    the input, it sees the text that is drawn, which during a search is not the one in the buffer.
    """

    def __init__(self) -> None:
        self._drawn: Sequence[str] = ()  # the lines that prompt_toolkit is drawing
        self._seen: Sequence[str] = ()  # the lines that `text` got in its last call
        self._above: Sequence[str] = ()  # `_seen` without its last line
        self._open: list[str] = []  # what is open at the end of each line of `_above`

    def apply_transformation(self, transformation_input: TransformationInput) -> Transformation:
        self._drawn = transformation_input.document.lines
        return Transformation(transformation_input.fragments)

    def prefix(self, width: int, number: int, wraps: int) -> str:
        """The prompt for a line of the text that is drawn. A line that `wraps` gets none, so that it can be copied."""
        if wraps:
            return ""
        return self.text(self._drawn, number, width)

    def text(self, lines: Sequence[str], number: int, width: int) -> str:
        """The prompt for line `number`, counted from 0, right-aligned to this width."""
        if lines is not self._seen and lines[:-1] != self._above:
            self._above = lines[:-1]
            splitter = Splitter()
            self._open = []
            for line in self._above:
                splitter.feed(line + "\n")
                self._open.append(splitter.open)
        self._seen = lines
        label = _OPEN.get(self._open[number - 1], "") if number else ""
        return f"{label}...> ".rjust(width)
