"""Track what earlier items of a script have left for later ones, and a resumed run would lack.

The items of a script are its statements and dot-commands, numbered from 1 on. A run with `--resume-from` begins at the
item `first`, in a new process and on a new connection. Suppose that item 3 creates a temporary table, which item 8 uses
for the last time. Then `missed(first)` returns that table for each `first` from 4 to 8, and the script must not be
resumed there. ledger.py decides which states an item makes and uses.
"""

from __future__ import annotations

from typing import NamedTuple

Key = tuple[str, str]
"""A kind of state, and its name, such as ("counter", "last_insert_rowid")."""


class ProcessState(NamedTuple):
    """Something that exists only in the process that has run the item `made_at`.

    what        its description, for messages
    is_guarded  a statement that lacks it fails by itself. Otherwise it would silently do something else
    """

    made_at: int
    what: str
    is_guarded: bool = False


class Needs:
    """The states that exist now, and the last item that has used each state."""

    def __init__(self) -> None:
        self.states: dict[Key, ProcessState] = {}
        self._last_uses: dict[ProcessState, int] = {}

    def names(self, kind: str) -> list[str]:
        return [name for known, name in self.states if known == kind]

    def use(self, key: Key, number: int) -> bool:
        """Record that the item `number` uses this state, if the state exists. Returns whether it exists."""
        state = self.states.get(key)
        if state is not None:
            self._last_uses[state] = number
        return state is not None

    def end(self, *kinds: str) -> None:
        """All states of these kinds have ended."""
        self.states = {key: state for key, state in self.states.items() if key[0] not in kinds}

    def forget_uses(self) -> None:
        """Forget the uses so far. Call it if the script will not be resumed before its next item."""
        self._last_uses.clear()

    def lacking(self, first: int) -> list[ProcessState]:
        """The states that exist now, but would not in a run that begins with the item `first`."""
        return [state for state in self.states.values() if state.made_at < first]

    def missed(self, first: int) -> ProcessState | None:
        """A state that was made before the item `first`, and used by that item or a later one; or None."""
        return next((state for state, last in self._last_uses.items() if state.made_at < first <= last), None)
