"""Resume a script, but only if the result is the same as that of an uninterrupted run.

A script that stops, as after a failover, can tell the user to go on with `--resume-from N`. N counts its items, which
are statements and dot-commands. The new process lacks all that the old one had in its memory and its connection:

    1  .mode csv
    2  CREATE TEMP TABLE ids(id);
    3  INSERT INTO books VALUES (7);   -- the script stops here
    4  SELECT * FROM ids;

Item 1 can be repeated. But item 4 needs the temporary table, so this script cannot be resumed at 3.

The interpreter calls a `ResumeTracker` for each item, whether it is run or skipped. The tracker describes the item to a
ledger (dqshell/sql/resuming/ledger.py), which notes what it leaves behind. When the script stops, `obstacle` says
whether it could be resumed. A run with --resume-from does nothing until it has reached item N and found no obstacle.
Only then does it repeat the settings of the items that it has skipped.

Some obstacles do not show in the script's text, such as a file that has changed. The run that stops then "withholds"
the number: it records it on this machine, so that a later run refuses it. Only the user can know whether
`.read '|COMMAND'` gets the same SQL again. No number is offered after such an item, but one that the user gives is
obeyed.
"""

import os
from collections.abc import Iterator, Sequence
from enum import Enum, auto

from ...errors import Error, Refused
from ...output.error_text import InputPlace
from ...shell_command import shell_command
from ...sql.failures import BY_HAND
from ...sql.resuming.ledger import Ledger, OutputTarget, Replay
from ...sql.resuming.upcoming import NestedInput, ScriptPieces
from ...sql.script import DotCommand, Item
from ...sqltext.statement import Statement, parsed
from ...sqltext.tokens import tokens
lazy from ...output.output_file import OutputFile
lazy from ...sql.resuming.looking_ahead import LookAhead
lazy from ...sql.resuming.shell_lines import replaces_file
lazy from ...sql.resuming.withheld import WithheldRecord
lazy from ..framework.dot_command import Shell
lazy from ..prompt.other_shells import from_mysql
lazy from .rest_of_input import rest_of_input
lazy from .resumable import CommandUse, describe_line

_MAX_WITHHELD_NUMBERS = 20  # numbers that are remembered for a script
_ERROR_SWITCHES = ("bail", "\\set", "\\unset")  # commands that can decide whether the script stops at an error

type Fingerprint = tuple[int, int, int] | None


class _Stage(Enum):
    """How far a run has come. It passes from SKIPPING, or from RUNNING if it is not a resumed one, to FAILED."""

    OFF = auto()  # the input is typed, so there is nothing to resume
    SKIPPING = auto()  # until the run has reached item N, and has repeated the settings of the skipped items
    RUNNING = auto()
    FAILED = auto()  # an item has failed, so the record of withheld numbers belongs to this run


class ResumeTracker:
    """Follows the items that `shell` runs. It does nothing if they are typed at the prompt.

    later  the inputs of the command line that have not begun
    use    the current item's dot-command with its parsed words, or None. Its `nested` is set if the command runs
           further items, as .read does

    `skips_transactions` is true with --transaction, which skips the script's own BEGIN and COMMIT. `_sources` are the
    scripts that are being read. The ledger keeps the settings of the skipped items as `repeats`.

    `_first` is the N of --resume-from, or 1. The ledger and `shell.position` know items by their numbers:

        ledger.number      the current item
        ledger.began       the item that has begun the open transaction; 0 if there is none
        position.began     like `ledger.began`, but the current item outside a transaction. Only such an item can be N
        ledger.set_at      the last item that has only changed a setting
        ledger.changed_at  the last item that may have changed a database
        ledger.rows_at     the last item whose statement returns rows
    """

    def __init__(self, shell: Shell, skips_transactions: bool) -> None:
        self.later: Sequence[NestedInput] = ()
        self.use: CommandUse | None = None
        self._shell = shell
        self._first = shell.position.first
        self._ledger = Ledger(self._first, skips_transactions)
        self._sources: list[ScriptPieces] = []  # the innermost script is the last
        self._stage = _Stage.RUNNING if shell.position.in_script else _Stage.OFF
        if self._first > 1:
            self._stage = _Stage.SKIPPING
        self._fingerprints: dict[str, Fingerprint] = {}  # of the nested scripts, when they were read
        self._point = _ResumePoint(self._ledger, shell.position.outputs)
        self._identity: object = None  # identifies the input and its database in the record of withheld numbers
        self._withheld: dict[int, str] = {}  # numbers that a later run must refuse, each with the reason
        self._gone_past: dict[int, str] = {}  # numbers to withhold once a later item changes something; see `went_on`
        self._entered_at = 0  # the last item that is known to run other items, as .read does
        self._generators: dict[int, str] = {}  # the places of the items like `.read |COMMAND`, by number

    @property
    def is_in_file(self) -> bool:
        """Whether the current item belongs to a file or to stdin, if only through a saved query."""
        return any(source.file is not None for source in self._sources)

    def following(self) -> Iterator[Statement]:
        """The statements after the current item, as far as they can be seen."""
        return rest_of_input(self._shell, self._sources, self.later)

    # The course of the input.

    @property
    def is_reading(self) -> bool:
        """Whether some input was entered, and not left yet."""
        return bool(self._sources)

    def enter(self, source: ScriptPieces) -> None:
        """A script begins, perhaps inside another one.

        If the current item was not known to run other items, a resumed run could not skip those, which is an obstacle.
        """
        ledger = self._ledger
        if self._stage is not _Stage.OFF and self._sources and self._entered_at != ledger.number:
            ledger.obstruct(
                f"the command at {ledger.where()} has run statements of its own. dqshell does not know how many, so it "
                "cannot find the place to resume at"
            )
        self._sources.append(source)

    def leave(self) -> None:
        self._sources.pop()

    def begin(self, item: Item, place: InputPlace) -> bool:
        """Take note of an item, before it is run or skipped. Returns whether the input goes on."""
        self.use = None
        self._sources[-1].current = item
        if self._stage is _Stage.OFF:
            return True
        shell, ledger = self._shell, self._ledger
        if self._identity is None and not self._begin_input(item):
            return False
        if place.number == self._first and self._stage is _Stage.SKIPPING and not self._catch_up(item):
            return False
        # No transaction is open, so this item becomes the latest one at which the script could be resumed.
        if shell.position.began == place.number and place.number >= self._first:
            ledger.needs.forget_uses()  # no run will be resumed before this item any more
            if ledger.output is not None or not self._point.is_blank:
                self._point = _ResumePoint(ledger, shell.position.outputs)
        ledger.begin(place)
        self.use = use = _describe(shell, ledger, item, self._sources[-1].name)
        if use is not None:
            self._note_command(use)
        return place.number >= self._first or self._skip(use, place)

    def _skip(self, use: CommandUse | None, place: InputPlace) -> bool:
        """Pass over an item that another run has carried out. Returns whether the input goes on."""
        shell, ledger, repeats = self._shell, self._ledger, self._ledger.repeats
        if ledger.obstacle:
            return self._refuse(ledger.obstacle)
        if use is not None and use.nested is not None:  # run it all the same: item N may be among its nested items
            if use.runs_shell_command:
                shell.console.warning(
                    f"the command at {ledger.where()} is run again, to find the statement to resume at. If the command "
                    "prints other SQL this time, dqshell may resume at the wrong place. Check the result afterwards"
                )
            return use.command.run(shell, use.words)
        if use is not None and use.command.name in _ERROR_SWITCHES and place.number in repeats:
            return self._repeat(repeats.pop(place.number))  # at once, because a skipped .read may still fail
        return True

    def _begin_input(self, item: Item) -> bool:
        """Take note of the very first item. Returns False if the last run of this input has ruled out resuming."""
        session, name = self._shell.session, self._sources[0].name
        self._identity = sorted(session.addresses), session.database, name and os.path.abspath(name), item.text
        if self._first > 1 and (reason := self._record().reason(self._first)):
            path = self._record().path
            advice = (
                f"{BY_HAND}\nTo resume all the same, at the risk of repeated or missing work, first run:\n"
                f"  {shell_command('mv', path, f'{path}.old')}"
            )
            return self._refuse(f"the earlier run found that {reason}", advice)
        return True

    def end(self, place: InputPlace) -> None:
        if self._stage is _Stage.OFF:
            return
        self._ledger.end(place)
        if self._gone_past and self._shell.position.is_done and self._ledger.changed_at == place.number:
            gone_past, self._gone_past = self._gone_past, {}
            for first, reason in gone_past.items():
                self._withhold(first, reason)

    def _note_command(self, use: CommandUse) -> None:
        ledger = self._ledger
        if use.nested is not None:
            self._entered_at = ledger.number
            if use.runs_shell_command:
                self._generators[ledger.number] = ledger.where()
        for path in use.files:
            self._fingerprints.setdefault(os.path.abspath(path), _fingerprint(path))
        if use.data_file:
            self._point.imported.setdefault(use.data_file, _fingerprint(use.data_file))
        if use.pipe:
            self._point.sent_twice = f"|{use.pipe}"
        if use.runs_shell_command:
            self._point.shell_command = self._point.shell_command or ledger.where()

    def went_on(self) -> None:
        """The current item has failed because of the cluster, and the input goes on.

        To resume at this item or right after it would then repeat the later items. So these two numbers are withheld,
        once a later item has changed something (see `end`).
        """
        ledger = self._ledger
        if self._stage is _Stage.OFF:
            return
        if ledger.set_at == ledger.number:
            ledger.obstruct(f"the setting at {ledger.where()} has failed, but would take effect in a resumed run")
        reason = f"later statements would run twice, because the script went on after the error at {ledger.where()}"
        for first in self._shell.position.began, ledger.number + 1:
            if len(self._gone_past) < _MAX_WITHHELD_NUMBERS:
                self._gone_past.setdefault(first, reason)

    def failed(self) -> None:
        """An item has failed. Clear the numbers that an earlier run has withheld, because this run replaces it."""
        if self._identity is not None and self._stage is _Stage.RUNNING:
            self._stage = _Stage.FAILED
            self._record().replace({})

    def _withhold(self, first: int, reason: str) -> str:
        """Let a later run refuse this number. Returns the reason."""
        if len(self._withheld) < _MAX_WITHHELD_NUMBERS:
            self._withheld[first] = reason
            self._record().replace(self._withheld)
        return reason

    def _record(self) -> WithheldRecord:
        return WithheldRecord(self._identity)

    # The run that is resumed.

    def _catch_up(self, item: Item) -> bool:
        """Set what the skipped items have set, or refuse. `item` is the first to be run. Returns whether to go on.

        This also opens the output of a skipped .output or .once again, and appends to it if it has results already. If
        appending is impossible, the output stays closed. No result is lost by that, because `_missing_state` refuses a
        script whose remaining items would use such an output.
        """
        ledger, shell = self._ledger, self._shell
        if ledger.began:
            advice = f"A transaction can only be run whole, from statement {ledger.began} on."
            return self._refuse("that statement is inside a transaction", advice)
        if reason := self._missing_state(self._first, item):
            return self._refuse(reason)
        if not all(map(self._repeat, ledger.repeats.values())):
            return False
        for name in ledger.computed.names:  # parameters whose values the skipped items have computed
            shell.parameters.unset(name)
        shell.session.counters.skipped(ledger.lost_counters)
        output = ledger.output
        if output is not None and (output.can_be_continued or not output.has_results):
            if not self._repeat(Replay(output.place, lambda: output.open(output.has_results))):
                return False
            shell.console.done()  # for .once, the item that opens the file counts, too
        ledger.repeats.clear()
        self._stage = _Stage.RUNNING
        return True

    def _repeat(self, repeat: Replay) -> bool:
        try:
            repeat.action()
        except Error as error:
            return self._shell.failures.add(error, repeat.place)
        return True

    def _refuse(self, reason: str, advice: str = BY_HAND) -> bool:
        message = f"the input cannot be resumed at statement {self._first}: {reason}"
        return self._shell.failures.report(Refused(message, advice=f"Nothing was run this time. {advice}"))

    # The run that stops.

    def obstacle(self, first: int, is_done: bool = True) -> str:
        """Why a run that begins with the item `first` would not continue this one exactly; "" if it would.

        `is_done`: the current item has ended, so its result is complete.
        """
        ledger = self._ledger
        if self._stage in (_Stage.OFF, _Stage.SKIPPING):
            return ""
        if ledger.obstacle and ledger.obstacle_at < first:
            # Withhold the number: if a file changes, another run may reach `first` without meeting this obstacle.
            return self._withhold(first, ledger.obstacle)
        if first in self._withheld:
            return self._withheld[first]
        if 0 < ledger.began < first:
            return f"the transaction that begins with statement {ledger.began} has ended before its COMMIT"
        if reason := self._obstacle_in_files(first):
            return self._withhold(first, reason)
        # The resumed run would skip the current item, although that has not written all of its rows to the output.
        if first > ledger.number and not is_done and ledger.output is not None and ledger.rows_at == ledger.number:
            return f"the result of this statement would be missing in {ledger.output.path}"
        for number, where in self._generators.items():
            if number < first:
                return f"the command at {where} has generated SQL, and may generate other SQL now"
        return self._missing_state(first)

    def _obstacle_in_files(self, first: int) -> str:
        """Why the state of a script, an imported file or an output keeps a run from beginning at `first`; or ""."""
        ledger = self._ledger
        for path in ledger.scripts_before(first):
            if self._fingerprints.get(path) != _fingerprint(path):
                return f"the script {path} has changed since it was run"
        if ledger.output is not None and (path := _missing_file(ledger.output)):
            return f"the output file {path} was moved or removed while it was open"
        if first > ledger.number:  # nothing is run again
            return ""
        for path, fingerprint in self._point.imported.items():
            if fingerprint != _fingerprint(path):
                return f"{path} has changed since it was imported"
        if path := self._point.written_twice():
            return f"some results would be written twice to the output {path!r}"
        return ""

    def caveat(self, first: int) -> str:
        """What the user must know before resuming at `first`."""
        if first <= self._ledger.number and self._point.shell_command:
            return f"Resuming runs the shell command at {self._point.shell_command} again."
        return ""

    def _missing_state(self, first: int, pending: Item | None = None) -> str:
        """What the items from `first` on need, and would lack; or "". The `pending` item is not in the ledger yet."""

        def describe(ledger: Ledger, item: Item, script: str) -> NestedInput | None:
            use = _describe(self._shell, ledger, item, script)
            return None if use is None else use.nested

        return LookAhead(self._ledger, first, describe).what_is_missing(pending, self._sources, self.later)


class _ResumePoint:
    """The last item at which the script could be resumed, and what has happened since then that would happen again.

    `outputs` is the shell's own list of the outputs that were opened. It is cut down here to the output that is still
    open, so that it then has only those that were used since this point.
    """

    def __init__(self, ledger: Ledger, outputs: list[OutputFile]) -> None:
        self.shell_command = ""  # the place in the script of the first shell command since this point
        self.imported: dict[str, Fingerprint] = {}  # each imported file, as it was at its import
        self.sent_twice = ""  # a command that has got a result from \g or \copy
        self._outputs = outputs  # the commands add those that they open
        outputs[:] = outputs[-1:] if ledger.output is not None else []
        self._is_continued = bool(outputs) and ledger.output is not None and ledger.output.has_results
        self._written = self._outputs[0].written if self._outputs else 0  # what the open output had got by this point

    @property
    def is_blank(self) -> bool:
        """Whether no file or shell command is involved, so that this object can serve for a later item, too."""
        return not (self._outputs or self.shell_command or self.imported or self.sent_twice)

    def written_twice(self) -> str:
        """A file or command that would get results a second time; or "".

        A resumed run appends to an output that had results before this point (`_is_continued`), so whatever that output
        has got since would be doubled. It writes every other file anew. Among those other outputs, only a |COMMAND can
        therefore get its results twice.
        """
        for index, output in enumerate(self._outputs):
            if index == 0 and self._is_continued:
                is_doubled = output.written > self._written and (output.path[0] == "|" or os.path.isfile(output.path))
            else:
                is_doubled = output.written > 0 and output.path[0] == "|" and not replaces_file(output.path[1:])
            if is_doubled:
                return output.path
        return self.sent_twice


def _describe(shell: Shell, ledger: Ledger, item: Item, script: str) -> CommandUse | None:
    """Tell the ledger what an item does. Returns the use of a command, if it is one or stands for one."""
    text = item.text
    try:
        if not isinstance(item, DotCommand):
            statement = parsed(text)
            if statement.verb != "USE":
                if ledger.is_skipping and _may_begin_rebuild(statement):
                    ledger.repeat(lambda: shell.session.foreign_keys.skipped(statement))
                ledger.runs(statement, lambda: shell.session.run(statement).fetchall())
                return None
            text = from_mysql(shell, text)
            if not text:
                return None
        return describe_line(shell, ledger, text, script)
    except Error:  # running the item will raise the same error, so it leaves nothing behind
        return None


def _may_begin_rebuild(statement: Statement) -> bool:
    """Whether the statement may begin the rebuild of a table: CREATE a new one, copy the rows, DROP the old one.

    The session's guard of foreign keys must know of it even if it is skipped, to refuse a later DROP TABLE.
    """
    if statement.verb == "CREATE":
        return True
    inserts = statement.verb in ("INSERT", "REPLACE")
    return inserts and statement.mentions("select") and "SELECT" in tokens(statement.sql)


def _missing_file(output: OutputTarget) -> str:
    """The output's path, if the file has got results and is no longer there; otherwise ""."""
    is_file = output.path and not output.path.startswith("|")
    return output.path if is_file and output.has_results and not os.path.exists(output.path) else ""


def _fingerprint(path: str) -> Fingerprint:
    """What changes when a file is written; None if there is no ordinary file."""
    if not os.path.isfile(path):
        return None
    status = os.stat(path)
    return status.st_ino, status.st_size, status.st_mtime_ns
