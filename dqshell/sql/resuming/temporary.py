"""Follow temporary objects and attached databases through the text of a script.

They exist only on one connection, so a script that is continued with `--resume-from` lacks them. The ledger (ledger.py)
reports each item, which is a statement or a dot-command, to the tracker:

    1  CREATE TEMP TABLE ids(id);         makes a `ProcessState`
    2  DELETE FROM t WHERE id IN ids;     uses it, so the script cannot be resumed here
    3  DROP TABLE ids;                    uses and ends it, so the script can be resumed from 4 on

A table, view or index counts as used if a statement has its name as a token. An attached database counts as used by any
statement that works on tables. A temporary trigger counts as used by any statement that may write to a table. A
ROLLBACK brings back the objects that existed when the transaction began.
"""

from __future__ import annotations

from ...sqltext.quoting import fold, folded_name
from ...sqltext.statement import Statement
from ...sqltext.tokens import tokens
from .needs import Key, Needs, ProcessState

# The kinds of objects. An object's key in `needs.states` is its kind and its folded name.
_NAMED = "temporary table, view or index"
_UNNAMED = "temporary trigger or attached database"  # it also acts on statements that do not name it


class TemporaryTracker:
    """Keeps a `ProcessState` in `needs.states` for each object that exists, and tells `needs` which items use it.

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
