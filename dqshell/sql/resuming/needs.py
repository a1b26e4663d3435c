"""Track what earlier items of a script have left for later ones, and a resumed run would lack.

The items of a script are its statements and dot-commands, numbered from 1 on. A run with `--resume-from` begins at the
item `first`, in a new process and on a new connection. Suppose that item 3 creates a temporary table, which item 8 uses
for the last time. Then `missed(first)` returns that table for each `first` from 4 to 8, and the script must not be
resumed there. ledger.py decides which states an item makes and uses. It leaves computed parameters to `ComputedValues`,
and temporary objects to `TemporaryTracker`.
"""

from typing import NamedTuple

from ...sqltext.placeholders import numbered_names
from ...sqltext.quoting import fold, folded_name
from ...sqltext.statement import Statement
from ...sqltext.tokens import tokens

type Key = tuple[str, str]
"""A kind of state, and its name, such as ("counter", "last_insert_rowid")."""

_PARAMETER = "parameter"  # the kind of the states of computed parameters

# The kinds of temporary objects. An object's key in `needs.states` is its kind and its folded name.
_NAMED = "temporary table, view or index"
_UNNAMED = "temporary trigger or attached database"  # it also acts on statements that do not name it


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


class ComputedValues:
    """Follows the parameters whose values were computed from the data or the time.

        1  .parameter set :last "(SELECT max(id) FROM t)"
        2  INSERT INTO t VALUES (:last + 1);
        3  INSERT INTO log VALUES (:last);

    A run that resumes at item 2 can compute :last again, which is the same as if the script had been slower. A run that
    resumes at item 3 cannot, because it would get another value than item 2 has used.

    So such a parameter is called fresh until a statement uses it, or anything is changed. After that, it is a
    `ProcessState` in `needs`.
    """

    def __init__(self, needs: Needs) -> None:
        self.needs = needs
        self._fresh: dict[str, str] = {}  # the name of each fresh parameter, and its description for messages
        self._fresh_items: list[int] = []  # the numbers of the items that have set them
        self._was_set = False  # most scripts compute no parameter, and their statements need not be read

    @property
    def names(self) -> list[str]:
        """The names of the parameters that are no longer fresh."""
        return self.needs.names(_PARAMETER)

    @property
    def states(self) -> list[ProcessState]:
        return [self.needs.states[_PARAMETER, name] for name in self.names]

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
            uses_state |= self.needs.use((_PARAMETER, key), state.made_at)
        is_computed = not is_constant or not self._fresh.keys().isdisjoint(keys)
        self.unset(name)
        if uses_state:
            self.needs.states[_PARAMETER, name] = state
        elif is_computed:
            self._fresh[name] = state.what
            self._fresh_items.append(state.made_at)
        return not uses_state

    def unset(self, name: str) -> None:
        """An item unsets a parameter, or gives it another value. Its earlier value no longer matters."""
        for key in name, name[1:]:
            self._fresh.pop(key, None)
            self.needs.states.pop((_PARAMETER, key), None)

    def clear(self) -> None:
        self._fresh.clear()
        self.needs.end(_PARAMETER)

    def use(self, sql: str, number: int) -> bool:
        """An item runs this statement. Returns whether it uses a fresh parameter."""
        keys = _keys(sql) if self._was_set else []
        for key in keys:
            self.needs.use((_PARAMETER, key), number)
        return not self._fresh.keys().isdisjoint(keys)

    def use_all(self, number: int) -> None:
        """The item with this number uses all parameters that are no longer fresh."""
        for name in self.names:
            self.needs.use((_PARAMETER, name), number)

    def end_freshness(self, number: int) -> list[int]:
        """End the freshness of all parameters at this item. Returns the items that can no longer be repeated."""
        for name, what in self._fresh.items():
            self.needs.states[_PARAMETER, name] = ProcessState(number, what)
        items = self._fresh_items
        self._fresh, self._fresh_items = {}, []
        return items


def _keys(sql: str) -> list[str]:
    """The names under which the values of the parameters in this SQL may be stored: both ":last" and "last"."""
    return [key for name in numbered_names(sql) if name for key in (name, name[1:])]


class TemporaryTracker:
    """Follows temporary objects and attached databases, which exist only on one connection.

        1  CREATE TEMP TABLE ids(id);         makes a `ProcessState` in `needs.states`
        2  DELETE FROM t WHERE id IN ids;     uses it, so the script cannot be resumed here
        3  DROP TABLE ids;                    uses and ends it, so the script can be resumed from 4 on

    A table, view or index counts as used if a statement has its name as a token. An attached database counts as used by
    any statement that works on tables. A temporary trigger counts as used by any statement that may write to a table. A
    ROLLBACK brings back the objects that existed when the transaction began.

    Where the script's text does not show for certain whether an object exists or is used, it is assumed to be so.
    """

    def __init__(self, needs: Needs) -> None:
        self.needs = needs
        self._trigger_tables: dict[str, str] = {}  # for each temporary trigger, the table that it is on
        self._before_transaction: dict[Key, ProcessState] = {}
        self._dropped: dict[Key, ProcessState] = {}  # in the open transaction
        self._was_created = False  # most scripts create no such object, and their statements need not be read

    def create(self, statement: Statement, number: int, where: str) -> None:
        """Follow the CREATE of a temporary object, or an ATTACH, which has no `target`.

        `number` is the number of the item in the script, and `where` is its place in words, for messages.
        """
        self._was_created = True
        states, target = self.needs.states, statement.target
        if target is None:
            *_, name = tokens(statement.sql)
            states[_UNNAMED, folded_name(name)] = ProcessState(number, f"the database that is attached at {where}")
            return
        kind, name = _NAMED, fold(target.name)
        if target.kind == "trigger":
            kind, self._trigger_tables[name] = _UNNAMED, _table_of_trigger(statement.sql, target.end)
        states.setdefault((kind, name), ProcessState(number, f"the temporary {target.kind} {target.name} from {where}"))

    def remove(self, statement: Statement) -> None:
        """Follow a DROP, an ALTER, which may rename a table, or a DETACH, which has no `target`."""
        states, target = self.needs.states, statement.target
        words = list(tokens(statement.sql))
        if target is None:
            self._drop((_UNNAMED, folded_name(words[-1])))
            return
        name = fold(target.name)
        may_be_temporary = fold(target.schema) in ("", "temp")
        if statement.verb == "ALTER":
            if words[-3:-1] == ["RENAME", "TO"] and may_be_temporary and (_NAMED, name) in states:
                states[_NAMED, folded_name(words[-1])] = states[_NAMED, name]
                self._drop((_NAMED, name))
        elif may_be_temporary and target.kind == "trigger":
            self._drop((_UNNAMED, name))
        elif may_be_temporary:
            self._drop((_NAMED, name))
            for trigger, table in self._trigger_tables.items():
                if table == name:
                    self._drop((_UNNAMED, trigger))

    def _drop(self, key: Key) -> None:
        if key in self.needs.states:
            self._dropped[key] = self.needs.states.pop(key)

    def use(self, text: str, number: int, only_reads: bool) -> bool:
        """Note that the item `number` works on the tables that this text names.

        Returns whether it may use one of the objects.
        """
        if not self._was_created:
            return False
        used = [(_NAMED, name) for name in self.needs.names(_NAMED) if _has_name(text, name)]
        idle = self._trigger_tables if only_reads else {}  # the triggers to leave out, because a query fires none
        used += [(_UNNAMED, name) for name in self.needs.names(_UNNAMED) if name not in idle]
        for key in used:
            self.needs.use(key, number)
        return bool(used)

    def transaction_begins(self) -> None:
        states = self.needs.states
        self._before_transaction = {key: state for key, state in states.items() if key[0] in (_NAMED, _UNNAMED)}
        self._dropped = {}

    def roll_back(self) -> None:
        self.disconnected()  # forgets all objects; the next line brings back those from before the transaction
        self.needs.states.update(self._before_transaction)

    def roll_back_partly(self) -> None:
        """Follow a ROLLBACK TO. Any object that the transaction has dropped may exist again."""
        self.needs.states.update(self._dropped)

    def disconnected(self) -> None:
        self.needs.end(_NAMED, _UNNAMED)


def _table_of_trigger(sql: str, begin: int) -> str:
    """The name after ON, which is searched from `begin` on."""
    words = tokens(sql, begin)
    for word in words:
        if word == "ON":
            break
    return folded_name(next(words, ""))


def _has_name(text: str, name: str) -> bool:
    if name.isidentifier() and name not in fold(text):  # only saves the time for reading the tokens
        return False
    return any(folded_name(word) == name for word in tokens(text))
