"""Track what earlier items of a script have left for later ones, and a resumed run would lack."""

from __future__ import annotations

from typing import NamedTuple

Key = tuple[str, str]
"""A kind of state, and its name."""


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
        """The item `number` uses this state, if it exists. Returns whether it does."""
        state = self.states.get(key)
        if state is not None:
            self._last_uses[state] = number
        return state is not None

    def end(self, *kinds: str) -> None:
        """All states of these kinds have ended."""
        self.states = {key: state for key, state in self.states.items() if key[0] not in kinds}

    def forget_uses(self) -> None:
        """Nobody will resume before the next item."""
        self._last_uses.clear()

    def lacking(self, first: int) -> list[ProcessState]:
        """The states that exist now, but would not in a run that begins with the item `first`."""
        return [state for state in self.states.values() if state.made_at < first]

    def missed(self, first: int) -> ProcessState | None:
        """A state that such a run would lack, although one of its items has used it."""
        return next((state for state, last in self._last_uses.items() if state.made_at < first <= last), None)
