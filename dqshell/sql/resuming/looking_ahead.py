"""Look through the rest of the input, to see whether it needs something that a resumed run would lack.

An item is a statement or a dot-command, and `--resume-from` begins a script at the item `first`. Suppose that this
script fails at item 2:

    1  CREATE TEMP TABLE ids AS SELECT id FROM t;
    2  DELETE FROM log;
    3  DELETE FROM t WHERE id IN ids;

Only item 3 shows that the script cannot be resumed at 2. The ledger (ledger.py) records which items make and use
*states* that exist only in one process, such as this table. So a copy of the ledger is told about the remaining items,
and about the scripts that they `.read`. None of them is run.

A state is *lacking* if an item before `first` has made it. It is *missed* if `first` or a later item also uses it.

If the rest cannot be read yet, it may need any lacking state. The script can then be resumed only if all lacking states
are *guarded*. A state is guarded if a statement that lacks it fails, instead of silently doing something else. The
value of last_insert_rowid() is guarded, because a resumed session refuses to read it. A temporary table is not guarded,
because its name could mean an ordinary table in the resumed run.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from io import BufferedReader
from subprocess import DEVNULL, PIPE, Popen
from typing import BinaryIO

from ...errors import Error
from ...output.error_text import InputPlace
from ...system.environment import InputFile
from ..script import Item
from ..script_file import MAX_SCRIPT_DEPTH, open_script, readable
from .ledger import Ledger
from .needs import ProcessState
from .shell_lines import files_printed
from .upcoming import InputNotVisible, NestedInput, ScriptPieces

type Describe = Callable[[Ledger, Item, str], NestedInput | None]
"""Tells a ledger what an item of the script with this path does. Returns the input that the item runs, if any."""


class _Decided(Exception):
    """No further item can change the verdict."""


class LookAhead:
    """Describes items to a copy of the ledger before their turn, for a run that begins with the item `first`."""

    def __init__(self, ledger: Ledger, first: int, describe: Describe) -> None:
        self._ledger = ledger.copy()
        self._first = first
        self._describe = describe
        self._depth = 0

    def what_is_missing(
        self, pending: Item | None, sources: Sequence[ScriptPieces], later: Sequence[NestedInput]
    ) -> str:
        """Say what a run that begins with the item `first` would lack, and may need; "" if nothing.

        `sources` are the open scripts, with the innermost last, and `later` the inputs after them. A run that has
        stopped passes None for `pending`. A resumed run that is about to begin passes its first item, which the ledger
        does not have yet. Only in that case does this method wait for the rest of a script that comes from a pipe.
        `at_hand` yields the items that were read already, and `further` reads more.
        """
        try:
            if pending is None:
                self._ledger.end(self._ledger.place)
            else:
                self._describe_items([pending], sources[-1].name)
            for source in reversed(sources):
                self._describe_items(source.at_hand(), source.name)
                self._check_that_more_matters()
                self._describe_items(source.further(may_wait=pending is not None), source.name)
                self._ledger.end(None)  # of the item that has run this script
            for nested in later:
                self._enter(nested)
        except _Decided:
            pass
        except InputNotVisible:
            if self._unguarded() and self._missed() is None:
                return (
                    "the remaining statements, which dqshell cannot check in advance, may need "
                    f"{self._unguarded()[0].what}"
                )
        missed = self._missed()
        return "" if missed is None else f"the remaining statements need {missed.what}"

    def _missed(self) -> ProcessState | None:
        return self._ledger.needs.missed(self._first)

    def _unguarded(self) -> list[ProcessState]:
        return [state for state in self._ledger.needs.lacking(self._first) if not state.is_guarded]

    def _check_that_more_matters(self) -> None:
        """Raise _Decided if it is not worth reading more input.

        That is so if a state is already known to be missed, or if only guarded states are lacking.
        """
        if self._missed() or not self._unguarded():
            raise _Decided

    def _describe_items(self, items: Iterable[Item], script: str) -> None:
        ledger = self._ledger
        for item in items:
            if self._missed() or not ledger.needs.lacking(self._first):
                raise _Decided
            place = InputPlace(script, item.line, max(ledger.number + 1, self._first))
            ledger.begin(place)
            if nested := self._describe(ledger, item, script):
                self._enter(nested)
            ledger.end(place)

    def _enter(self, nested: NestedInput) -> None:
        self._check_that_more_matters()
        if self._depth == MAX_SCRIPT_DEPTH:
            raise InputNotVisible
        self._depth += 1
        if nested.path:
            self._describe_file(nested.path)
        else:
            self._describe_items(ScriptPieces([f"{nested.text}\n"]).further(may_wait=True), "")
        self._depth -= 1

    def _describe_file(self, path: str) -> None:
        """Describe the items of a file, or of the output of a |COMMAND that only prints files."""
        is_command = path.startswith("|")
        files = files_printed(path[1:]) if is_command else [path]
        if files is None or not (is_command or os.path.isfile(path)) or any(map(self._may_change, files)):
            raise InputNotVisible
        try:
            with _output_of(path[1:]) if is_command else open_script(path) as file:
                self._describe_items(ScriptPieces(readable(file, path)).further(may_wait=True), path)
        except Error:
            raise InputNotVisible from None

    def _may_change(self, path: str) -> bool:
        """Whether an item may change the file before its turn comes, so that its present content proves nothing.

        That is so if an item from `first` on is known to write the file. It is also assumed if one of these items runs
        any shell command; `ledger.shell_at` is the number of the last one that does.

        But few shell commands really change a script. So they are ignored if all that is at stake are parameters
        (`ledger.computed.states`), because a statement fails if its parameter has no value.
        """
        ledger = self._ledger
        if ledger.has_written(path, self._first):
            return True
        lacks_only_parameters = all(state in ledger.computed.states for state in self._unguarded())
        return ledger.shell_at >= self._first and not lacks_only_parameters


@contextmanager
def _output_of(command: str) -> Iterator[BinaryIO]:
    """Raises InputNotVisible at the end if the command fails."""
    with Popen(command, shell=True, stdin=DEVNULL, stdout=PIPE, stderr=DEVNULL) as process:
        assert process.stdout is not None
        yield BufferedReader(InputFile(process.stdout.fileno(), closefd=False))
    if process.returncode:
        raise InputNotVisible
