"""List the statements that the input will run after the current one, as far as they can be seen.

The driver asks for them before a DROP TABLE that would delete rows of other tables (see
driver/sessions/dropped_tables.py). That is rare, so nothing is read ahead until then.
"""

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from ...errors import InterfaceError, ProgrammingError
from ...sql.resuming.ledger import Ledger
from ...sql.resuming.upcoming import NestedInput, ScriptPieces
from ...sql.script import DotCommand, Item
from ...sql.script_file import MAX_SCRIPT_DEPTH, open_script, readable
from ...sqltext.quoting import quoted
from ...sqltext.statement import Statement
from ..framework.dot_command import Shell
from .resumable import describe_line


def rest_of_input(shell: Shell, sources: Sequence[ScriptPieces], later: Sequence[NestedInput]) -> Iterator[Statement]:
    """`sources` are the open scripts, with the innermost last, and `later` the inputs after them. Raises Cancelled."""
    for source in reversed(sources):
        yield from _statements(shell, source.rest(), source.name, depth=0)
    for nested in later:
        yield from _statements_in(shell, nested, depth=0)


def _statements(shell: Shell, items: Iterable[Item], script: str, depth: int) -> Iterator[Statement]:
    """An `.import` stands for the CREATE TABLE that it may run."""
    for item in items:
        with suppress(InterfaceError, ProgrammingError):  # the item itself will fail in its turn
            if not isinstance(item, DotCommand):
                yield Statement(item.text)
                continue
            use = describe_line(shell, Ledger(), item.text, script)
            if use.command.name == "import":
                _, (_, table) = use.given()
                yield Statement(f"CREATE TABLE {quoted(table)}")
            elif use.nested is not None and depth < MAX_SCRIPT_DEPTH:
                yield from _statements_in(shell, use.nested, depth + 1)


def _statements_in(shell: Shell, nested: NestedInput, depth: int) -> Iterator[Statement]:
    if not nested.path:
        yield from _statements(shell, ScriptPieces([f"{nested.text}\n"]).rest(), "", depth)
    elif os.path.isfile(nested.path):
        with open_script(nested.path) as file:
            yield from _statements(shell, ScriptPieces(readable(file, nested.path)).rest(), nested.path, depth)
