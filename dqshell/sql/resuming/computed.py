"""Follow the parameters whose values were computed from the data or the time.

This helps to decide where `--resume-from` can continue a script. Its items, the statements and commands, are numbered:

    1  .parameter set :last "(SELECT max(id) FROM t)"
    2  INSERT INTO t VALUES (:last + 1);
    3  INSERT INTO log VALUES (:last);

A run that resumes at item 2 can compute :last again, which is the same as if the script had been slower. A run that
resumes at item 3 cannot, because it would get another value than item 2 has used.

So such a parameter is called fresh until a statement uses it, or anything is changed. After that, it counts as a
`ProcessState`: something that a resumed run lacks (see ledger.py).
"""

from __future__ import annotations

from ...sqltext.parameters import numbered_names
from .needs import Needs, ProcessState

_KIND = "parameter"


class ComputedValues:
    """Keeps a `ProcessState` in `needs` for each computed parameter that is no longer fresh."""

    def __init__(self, needs: Needs) -> None:
        self.needs = needs
        self._fresh: dict[str, str] = {}  # the name of each fresh parameter, and its description for messages
        self._fresh_items: list[int] = []  # the numbers of the items that have set them
        self._was_set = False  # most scripts compute no parameter, and their statements need not be read

    @property
    def names(self) -> list[str]:
        """The names of the parameters that are no longer fresh."""
        return self.needs.names(_KIND)

    @property
    def states(self) -> list[ProcessState]:
        return [self.needs.states[_KIND, name] for name in self.names]

    def set(self, name: str, expression: str, state: ProcessState, is_constant: bool, uses_state: bool) -> bool:
        """Note that an item sets a parameter. Returns whether a resumed run can repeat the item.

        - If the expression reads something that a resumed run lacks, the item cannot be repeated, and `state` is
          recorded for its value. That may be a temporary table (`uses_state`), or a parameter that is no longer fresh.
        - Otherwise, if the value depends on the data, the time or a fresh parameter, the parameter is fresh. The item
          can be repeated until `end_freshness`.
        - Any other value is constant, so the item can always be repeated.
        """
        self._was_set = True
        keys = _keys(expression)
        for key in keys:
            uses_state |= self.needs.use((_KIND, key), state.made_at)
        is_computed = not is_constant or not self._fresh.keys().isdisjoint(keys)
        self.unset(name)
        if uses_state:
            self.needs.states[_KIND, name] = state
        elif is_computed:
            self._fresh[name] = state.what
            self._fresh_items.append(state.made_at)
        return not uses_state

    def unset(self, name: str) -> None:
        """An item unsets a parameter, or gives it another value. Its earlier value no longer matters."""
        for key in name, name[1:]:
            self._fresh.pop(key, None)
            self.needs.states.pop((_KIND, key), None)

    def clear(self) -> None:
        self._fresh.clear()
        self.needs.end(_KIND)

    def use(self, sql: str, number: int) -> bool:
        """An item runs this statement. Returns whether it uses a fresh parameter."""
        keys = _keys(sql) if self._was_set else []
        for key in keys:
            self.needs.use((_KIND, key), number)
        return not self._fresh.keys().isdisjoint(keys)

    def use_all(self, number: int) -> None:
        """The item with this number uses all parameters that are no longer fresh."""
        for name in self.names:
            self.needs.use((_KIND, name), number)

    def end_freshness(self, number: int) -> list[int]:
        """End the freshness of all parameters at this item. Returns the items that can no longer be repeated."""
        for name, what in self._fresh.items():
            self.needs.states[_KIND, name] = ProcessState(number, what)
        items = self._fresh_items
        self._fresh, self._fresh_items = {}, []
        return items


def _keys(sql: str) -> list[str]:
    """The names under which the values of the parameters in this SQL may be stored: both ":last" and "last"."""
    return [key for name in numbered_names(sql) if name for key in (name, name[1:])]
