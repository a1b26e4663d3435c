"""Track the state that each item of a script leaves behind, to decide where another process can resume the script.

An item is a statement or a dot-command. `--resume-from N` runs a script from the item number N on, which the code calls
`first`. What an earlier item has left is one of three things:

- It is in a database or a file, and stays there, like the row of an INSERT. The item is skipped.
- It is in the process or its connection, and follows from the item's text, like `.mode csv` or
  `PRAGMA foreign_keys=OFF`. The item is repeated: see `repeats`.
- It is in the process or its connection, and cannot be made again, like a temporary table or last_insert_rowid(). That
  is a `ProcessState`. The script can be resumed after the item only if the rest does not use it.

The ledger goes by the text of the items alone. So the run that stops, and offers a number, comes to the same verdict as
the run that is given this number, and has skipped the items. commands/sql/resuming.py keeps the ledger of a run.
Methods such as `runs`, `changes`, `shows` and `connects` do not do what they are named after. They record that the
current item does it.
"""

import os
from collections.abc import Callable, Iterable
from copy import copy
from typing import NamedTuple

from ...driver.sessions.counters import set_by
from ...output.error_text import InputPlace
from ...sqltext.counter_calls import COUNTERS, TOTAL_CHANGES, called_by, counters_called
from ...sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, SAVEPOINT, Statement
from .needs import ComputedValues, Key, Needs, ProcessState, TemporaryTracker

# The kind of the states for last_insert_rowid() and the other counters, and the keys of states that exist only once.
_COUNTER = "counter"
_PENDING_PRAGMA = ("PRAGMA that waits for a VACUUM", "")
_LAST_STATEMENT = ("last statement", "")
_OUTPUT = ("output", "")
_TOTAL_SHOWN = ("total of .changes", "")

_SHOWING_VERBS = ("SHOW", "DESC", "DESCRIBE")  # of MySQL


class Replay(NamedTuple):
    """What a resumed run does in place of an earlier item."""

    place: InputPlace
    action: Callable[[], object]


class OutputTarget(NamedTuple):
    """The file or |COMMAND that gets the results.

    open              opens it again; the argument says whether to append to the file's content
    is_for_one_item   it was opened by .once or .excel
    can_be_continued  more results can be added to those of another run
    has_results       an item may have written to it
    """

    path: str
    place: InputPlace
    open: Callable[[bool], object]
    is_for_one_item: bool
    can_be_continued: bool
    has_results: bool = False


class Ledger:
    """Call `begin` for each item, and then the methods that say what it does.

    place       that of the current item
    repeats     what a resumed run must do again, by the number of the item; only for those before `first`
    obstacle    why the script cannot be resumed anywhere after the item `obstacle_at`; or ""
    output      the file or command that gets the results; None for stdout
    reports     the dot-commands that are switched on, and write something about each statement, such as "changes"
    needs       the ProcessStates so far, and which items use them (see needs.py)
    computed    the parameters whose values were computed

    These are numbers of items, or 0:

    number      the current one
    began       the one that has begun the open transaction
    set_at      the last one that has changed a setting; 0 again after an item that may have changed a database
    changed_at  the last one that may have changed a database
    rows_at     the last one whose statement returns rows
    shell_at    the last one that has run a shell command
    """

    def __init__(self, first: int = 1, skips_transactions: bool = False) -> None:
        self.place = InputPlace(None, 0, 0)
        self.number = 0
        self.repeats: dict[int, Replay] = {}
        self.needs = Needs()
        self.computed = ComputedValues(self.needs)
        self.output: OutputTarget | None = None
        self.obstacle = ""
        self.obstacle_at = 0
        self.began = 0
        self.set_at = 0
        self.changed_at = 0
        self.rows_at = 0
        self.shell_at = 0
        self.reports: set[str] = set()
        self._first = first
        self._skips_transactions = skips_transactions  # --transaction ignores the script's BEGIN and COMMIT
        self._savepoints: list[str] = []  # the names of the open savepoints, with "" for a BEGIN
        self._temporary = TemporaryTracker(self.needs)
        # The item that has set PRAGMA defer_foreign_keys. That setting ends with the transaction, and the item is then
        # removed from `repeats`.
        self._deferred_at = 0
        self._scripts: dict[str, int] = {}  # the files whose items were counted, and the first item that read each
        self._written: dict[str, int] = {}  # files, and the last item that wrote each

    def copy(self) -> Ledger:
        """An independent copy, to which items can be described before they run."""
        other = _copied(self)
        other.needs = _copied(self.needs)
        other.computed = _copied(self.computed)
        other._temporary = _copied(self._temporary)
        other.computed.needs = other._temporary.needs = other.needs
        return other

    @property
    def is_skipping(self) -> bool:
        """Whether the current item comes before `first`, so that an earlier run has carried it out."""
        return self.number < self._first

    @property
    def lost_counters(self) -> list[str]:
        return self.needs.names(_COUNTER)

    def begin(self, place: InputPlace) -> None:
        """The next item begins."""
        self.place, self.number = place, place.number

    def end(self, place: InputPlace | None) -> None:
        """The item at this place has ended. One that runs a script ends after all the items of that script.

        The output of .once or .excel ends with the next item after the one that has opened it.
        """
        if self.output is not None and self.output.is_for_one_item and self.output.place is not place:
            self.send_to(None)

    def where(self) -> str:
        """The current item, for a message."""
        if self.place.file is None:
            return f"statement {self.number}"
        return f"line {self.place.line} of {self.place.file}" if self.place.file else f"line {self.place.line}"

    def repeat(self, action: Callable[[], object]) -> None:
        """The item sets something, and this action sets it again."""
        self.set_at = self.number
        if self.is_skipping:
            self.repeats[self.number] = Replay(self.place, action)

    def obstruct(self, reason: str, since: int = 0) -> None:
        """The script cannot be resumed after the item `since`, by default the current one. The earliest item wins."""
        since = since or self.number
        if not self.obstacle or since < self.obstacle_at:
            self.obstacle, self.obstacle_at = reason, since

    def _make(self, key: Key, what: str, is_guarded: bool = False) -> None:
        """Record that the current item leaves a ProcessState.

        `is_guarded`: a statement that lacks this state fails by itself, instead of silently doing something else.
        """
        self.needs.states[key] = ProcessState(self.number, what, is_guarded)

    # Statements.

    def runs(self, statement: Statement, set_again: Callable[[], object] | None = None) -> None:
        """The item runs a statement. `set_again` repeats it, if it turns out to be a setting."""
        if statement.yields_rows:
            self.rows_at = self.number
        if statement.yields_rows or self.reports or statement.verb in _SHOWING_VERBS:
            self.shows()
        self._note_uses(statement)
        self._make(_LAST_STATEMENT, "the previous statement, which a command runs again", is_guarded=True)
        if statement.pragma is not None:
            self._note_pragma(statement, statement.pragma[0], set_again)
        elif statement.control:
            self._note_control(statement)
        elif statement.makes_temporary:
            self._temporary.create(statement, self.number, self.where())
        elif statement.verb in ("ALTER", "DETACH", "DROP"):
            self._temporary.remove(statement)
        if statement.writes:
            self.changes(set_by(statement))
        if statement.pragma is None and not self.began:  # defer_foreign_keys has ended with the transaction
            self.repeats.pop(self._deferred_at, None)

    def runs_last_statement(self) -> None:
        """The item runs the last statement again, which may be any."""
        self.uses_last_statement()
        self.shows()
        self.changes(COUNTERS)

    def uses_last_statement(self) -> None:
        self.needs.use(_LAST_STATEMENT, self.number)

    def changes(self, counters: Iterable[str] = ()) -> None:
        """The item may change a database, and set these counters, such as last_insert_rowid().

        Each counter gets a new state, except total_changes(). That one adds up all changes, so it keeps the state from
        the first item that has changed something. The same holds for the total that `.changes on` shows.
        """
        self.set_at, self.changed_at = 0, self.number
        self._end_freshness()
        states = self.needs.states
        for counter in counters:
            if counter != TOTAL_CHANGES or (_COUNTER, counter) not in states:
                self._make(
                    (_COUNTER, counter),
                    f"the value of {counter}(), which would be wrong if the earlier statements were skipped",
                    is_guarded=True,
                )
            if _TOTAL_SHOWN not in states:
                self._make(_TOTAL_SHOWN, "the total that .changes writes into the output file", is_guarded=True)

    def names(self, text: str, only_reads: bool = True) -> bool:
        """The item works on the tables that this text names. Returns whether it may use a temporary object."""
        return self._temporary.use(text, self.number, only_reads)

    def _note_uses(self, statement: Statement) -> None:
        """Record which states the statement uses, such as computed parameters, counters and temporary objects."""
        sql, needs = statement.sql, self.needs
        if self.computed.use(sql, self.number):
            self._end_freshness()
        for counter in called_by(statement):
            needs.use((_COUNTER, counter), self.number)
        if "changes" in self.reports and self.output is not None:
            needs.use(_TOTAL_SHOWN, self.number)
        if statement.verb == "VACUUM":
            needs.use(_PENDING_PRAGMA, self.number)
        # Transaction control uses no tables, and a PRAGMA counts only if it reads, as table_info does.
        if not (statement.control or statement.pragma) or statement.reads:
            self.names(sql, only_reads=statement.reads)

    def _note_pragma(self, statement: Statement, name: str, set_again: Callable[[], object] | None) -> None:
        """Record a PRAGMA. It is repeated only if it sets something for the connection (`is_local`)."""
        if name in ("auto_vacuum", "page_size") and statement.writes:
            self._make(_PENDING_PRAGMA, f"the PRAGMA at {self.where()}, which only a VACUUM applies")
        is_ignored = name == "foreign_keys" and self.began  # SQLite ignores it inside a transaction
        if set_again is None or is_ignored or not statement.is_local:
            return
        if name == "defer_foreign_keys":
            self.repeats.pop(self._deferred_at, None)
            self._deferred_at = self.number
        self.repeat(set_again)

    # Transactions, and what belongs to the connection.

    def _note_control(self, statement: Statement) -> None:
        """Follow BEGIN, COMMIT, ROLLBACK and savepoints, to know which item has begun the open transaction."""
        control, savepoints, temporary = statement.control, self._savepoints, self._temporary
        self._end_freshness()
        if control == ROLLBACK_TO:
            temporary.roll_back_partly()
        if self._skips_transactions:
            return
        if control in (BEGIN, SAVEPOINT) and not savepoints:
            self.began = self.number
            savepoints.append(statement.savepoint)
            temporary.transaction_begins()
        elif control == SAVEPOINT:
            savepoints.append(statement.savepoint)
        elif control == ROLLBACK and savepoints:
            temporary.roll_back()
        del savepoints[_savepoints_left(savepoints, statement) :]
        if not savepoints:
            self.began = 0

    def connects(self) -> None:
        """The item replaces the connection."""
        self.needs.end(_COUNTER, _PENDING_PRAGMA[0])
        self.repeats.pop(self._deferred_at, None)
        self._temporary.disconnected()

    # Parameters.

    def sets_parameter(self, name: str, expression: str, is_constant: bool, set_again: Callable[[], object]) -> None:
        """The item gives a parameter the value of an expression.

        `is_constant` means that the value depends neither on the data nor on the time. `set_again` repeats the item.
        """
        uses_state = not is_constant and self.names(expression)
        for counter in counters_called(expression):
            uses_state |= self.needs.use((_COUNTER, counter), self.number)
        state = ProcessState(
            self.number,
            f"the parameter {name}, which is set at {self.where()}. Setting it again might give another value",
        )
        if self.computed.set(name, expression, state, is_constant, uses_state):
            self.repeat(set_again)

    def lists_parameters(self) -> None:
        self.shows()
        self._end_freshness()
        self.computed.use_all(self.number)

    def _end_freshness(self) -> None:
        """The computed parameters can no longer be computed again, so the items that set them are not repeated.

        A parameter that was computed from the data is "fresh" until a statement uses it, or anything is changed. After
        that, computing it again might give another value (see needs.py).
        """
        for number in self.computed.end_freshness(self.number):
            self.repeats.pop(number, None)

    # Files.

    def send_to(self, output: OutputTarget | None) -> None:
        """The item chooses where results go; None is stdout."""
        self.output = output
        self.needs.states.pop(_OUTPUT, None)
        if output is not None:
            self.writes(output.path)

    def shows(self) -> None:
        """The item may write results.

        If the output cannot be appended to, its first result makes it a ProcessState, which each later result uses.
        The item that has opened the output does not count as writing to it.
        """
        output = self.output
        if output is None or output.place is self.place:
            return
        self.needs.use(_OUTPUT, self.number)
        if not (output.has_results or output.can_be_continued):
            self._make(
                _OUTPUT, f"to add results to {output.path}, but dqshell cannot append to that output. Use a new one"
            )
        if not output.has_results:
            self.output = output._replace(has_results=True)

    def reads(self, path: str) -> None:
        """The item runs statements that come from this file. A resumed run must find the same ones, to count them."""
        self._scripts.setdefault(os.path.abspath(path), self.number)

    def writes(self, path: str) -> None:
        """The item writes or removes this file."""
        self._written[os.path.abspath(path)] = self.number
        if read_at := self._scripts.get(os.path.abspath(path)):
            self.obstruct(
                f"the script {path} no longer has the statements that were run, because {self.where()} has changed it",
                since=read_at,
            )

    def runs_shell_command(self) -> None:
        self.shell_at = self.number
        self.changes()
        if self.output is not None and not self.output.path.startswith("|"):  # the command may add to that file
            self.shows()

    def has_written(self, path: str, first: int) -> bool:
        """Whether an item from `first` on is known to write this file."""
        return self._written.get(os.path.abspath(path), 0) >= first

    def scripts_before(self, first: int) -> list[str]:
        return [path for path, number in self._scripts.items() if number < first]


def _savepoints_left(savepoints: list[str], statement: Statement) -> int:
    """How many of the open savepoints stay after a statement that controls the transaction."""
    if statement.control in (COMMIT, ROLLBACK):
        return 0
    if statement.control not in (RELEASE, ROLLBACK_TO) or statement.savepoint not in savepoints:
        return len(savepoints)
    up_to_newest = len(savepoints) - savepoints[::-1].index(statement.savepoint)
    return up_to_newest if statement.control == ROLLBACK_TO else up_to_newest - 1


def _copied[T](owner: T) -> T:
    """A copy with its own containers, which share their elements with the original."""
    other = copy(owner)
    for name, value in vars(owner).items():
        if isinstance(value, (dict, list, set)):
            setattr(other, name, value.copy())
    return other
