"""Pass the prompt's input to the interpreter, and note how it has ended.

The interpreter (commands/sql/interpreter.py) runs SQL and dot-commands, as it does for a script. `Runner` adds what the
prompt needs around each input. Before, it translates the words of other shells, such as `help`, and takes the session
from the background threads. Afterwards, it reconnects if necessary, has the names for completion read again after a
CREATE, and notes whether the rest of a paste must be dropped.

An *item* is one statement or dot-command. `interpreter.recent` keeps the last statements. One that has failed before it
was sent is added with `add_unsent`, so that it counts as the last statement, too. `interpreter.left_out` collects the
items that were not run because of a failure, for the prompt to report.
"""

from collections.abc import Callable

from ..commands.framework.dot_command import DotCommandSpec, named
from ..commands.framework.unknown_words import unknown_at_prompt
from ..commands.prompt.other_shells import is_of_mysql
from ..errors import Error, InterfaceError, Interrupted
from ..errors.classes import Cancelled
from ..errors.facts import ExitCode
from ..sql.habits import INSTEAD_OF_SHOW, UNKNOWN_SHOW
from ..sql.script import DotCommand, Item
from ..sqltext.statement_target import DEFINING_VERBS
from ..sqltext.tokens import tokens
from .input import BackslashEnding, as_text, asks_for_help, backslash_ending, is_yes, items_of, unknown_word
lazy from .watchers import Background

# What may change the names that completion offers, or show the user names that another client has made.
_SCHEMA_COMMANDS = ("edit", "import", "read", "reconnect", "restore", "schema", "tables")
_SCHEMA_COMMANDS_OF_PSQL = r"\e \edit \copy \i \include \ir \include_relative \d \dt".split()


class Runner:
    """Runs complete input in this thread, while the background threads must not use the session.

    is_working          whether input is being run
    is_outcome_unknown  whether the outcome of the last statement is unknown
    must_stop           whether the input that waits, such as the rest of a paste, must be dropped. The caller resets it
    """

    def __init__(self, background: Background) -> None:
        self._background = background
        self._interpreter = background.interpreter
        self._console = background.console
        self.is_working = False
        self.is_outcome_unknown = False
        self.must_stop = False

    def run_typed(self, text: str) -> None:
        """Run input, or what a word of another shell stands for."""
        interpreter = self._interpreter
        items = items_of(text)
        sql = (items[0].text if items else text).strip(" \t\n")
        word = unknown_word(text)  # the first word of the last statement, if no SQL can begin with it; otherwise ""
        # The word matters only if its statement is the whole input. A single item does not prove that, because an
        # incomplete statement is no item: for `SELECT 1; foo 'a`, the only item is `SELECT 1`, but `word` is foo.
        is_one_unknown_statement = bool(word) and len(items) <= 1 and sql.startswith(word)
        if is_yes(text):  # a program that answers in advance cannot always know whether it will be asked
            self._console.notice(f"the input {text.strip()!r} was ignored, because there was no question to answer")
        elif asks_for_help(text):
            _, *topic = text.strip().rstrip(";").split()  # `help mode;`
            command = "\\help" if len(topic) > 1 else ".help"  # `help create table`
            self.run(" ".join([command, *topic]))
        elif not is_one_unknown_statement or backslash_ending(text) or is_of_mysql(sql):  # the ordinary case
            self.run(text)
        else:  # it cannot be SQL, and need not be sent to find out
            interpreter.recent.add_unsent(sql)
            error = unknown_at_prompt(word, interpreter.commands)
            if sql != word and word.upper() == "SHOW":  # the word alone may mean .show
                error = InterfaceError(UNKNOWN_SHOW, advice=INSTEAD_OF_SHOW)
            self._console.error(error)
            self.must_stop = not interpreter.options.keeps_going

    def _run_ended(self, ending: BackslashEnding) -> bool:
        """Run input that ends with a command of psql, which does its work on the last statement.

        An example is `SELECT 1 \\gx`. `ending.before` has the earlier items, which run first. If they fail, the last
        statement is only noted as left out.

        \\g simply runs the statement. The other commands work on the latest of the recent statements, so the statement
        is first added there as `unsent`. If the command runs it, it is added a second time, and `replace` removes the
        `unsent` entry.
        """
        interpreter = self._interpreter
        if ending.before and not interpreter.run(as_text(ending.before)):
            interpreter.left_out += items_of(ending.statement)
            return False
        if ending.command == "\\g":
            return interpreter.run(f"{ending.statement};")
        interpreter.recent.add_unsent(ending.statement)
        unsent = interpreter.recent.latest
        try:
            return interpreter.run(ending.command)
        finally:
            interpreter.recent.replace(unsent)

    def refuse(self, reason: str, advice: str) -> None:
        """Report why input is not run."""
        self._console.error(InterfaceError(reason, advice=advice))
        self.must_stop = True

    def run(self, text: str) -> bool:
        """Run complete input. Returns False after an error."""
        if ending := backslash_ending(text):
            return self._work([*ending.before, *items_of(ending.statement)], lambda: self._run_ended(ending))
        items = items_of(text)
        has_many = sum(not isinstance(item, DotCommand) for item in items) > 1  # then errors say which one they mean
        return self._work(items, lambda: self._interpreter.run(text, names_lines=has_many))

    def _work(self, items: list[Item], action: Callable[[], bool]) -> bool:
        """Run these items by calling `action`, and update the prompt and the background. Returns False after an error.

        `action` returns whether more input may follow. With `.bail off` (`keeps_going`), it may do so after an error.
        """
        interpreter, failures = self._interpreter, self._interpreter.failures
        failures.interrupted = False
        members = interpreter.session.members
        before, count = interpreter.recent.latest, failures.count
        self.is_working = True
        try:
            goes_on = action() if self.is_offline(items) else self._with_session(items, action)
        except Cancelled:
            goes_on = False
        finally:
            self.is_working = False
            is_unknown = interpreter.exit_code is ExitCode.UNKNOWN
            latest = interpreter.recent.latest
            # An unknown outcome stays noted until another statement was run. Other input does not clear it.
            if is_unknown or (latest and latest is not before and latest.was_run):
                self.is_outcome_unknown = is_unknown
            failures.forgive()  # input at a prompt does not affect the program's exit code
        has_succeeded = goes_on and failures.count == count
        is_error_tolerated = goes_on and interpreter.options.keeps_going
        if not (has_succeeded or is_error_tolerated):
            self.must_stop = True
        if self._console.environment.is_ending:
            return False
        if interpreter.session.node is None or interpreter.session.members != members:
            self._background.probe_now()
        self._background.read_names(anew=any(map(self._may_change_schema, items)))
        return has_succeeded

    def _with_session(self, items: list[Item], action: Callable[[], bool]) -> bool:
        """Call `action` when the session is free. Afterwards, reconnect if necessary, and check for stale reads."""
        interpreter = self._interpreter
        before = interpreter.recent.latest
        has_begun = False
        try:
            with self._background.keeper.using(self._console.waiting):
                has_begun = True
                goes_on = action()
                self._reconnect(interpreter.exit_code)
                if self._console.must_be_fresh:
                    interpreter.ending.check_reads()
            self._background.confirm_reads()
        except Cancelled:
            if interpreter.recent.latest is before:  # otherwise its outcome was reported
                self._console.error(Interrupted("interrupted while looking for the leader"))
            if not has_begun:  # the interpreter has not got the items
                if items and not isinstance(items[0], DotCommand):
                    interpreter.recent.add_unsent(items[0].text)
                interpreter.left_out += items[1:]
            return False
        return goes_on

    def _reconnect(self, code: ExitCode) -> None:
        """Reconnect before the next statement, if the connection was cut.

        In three cases, the background threads reconnect instead, so that the user need not wait: after an interrupt,
        after a search for the leader has just failed, and if no majority answers.
        """
        if not self._interpreter.session.was_cut_off:
            return
        if self._interpreter.failures.interrupted or code is ExitCode.NO_LEADER:
            return
        view = self._console.view
        if view is None or view.majority_answers:
            try:
                self._interpreter.session.connect()
            except Error as error:
                self._console.error(error)

    def _dot_command(self, line: str) -> DotCommandSpec | None:
        """The command at the beginning of this line; None if there is no such command."""
        try:
            return named(self._interpreter.commands, line.split(maxsplit=1)[0])
        except Error:
            return None

    def is_offline(self, items: list[Item]) -> bool:
        """Whether these are only commands that do not need the session, so that they need not wait."""
        return all(map(self._is_offline, items))

    def _is_offline(self, item: Item) -> bool:
        if not (isinstance(item, DotCommand) and item.text.startswith(".")):
            return False
        command = self._dot_command(item.text)
        return command is None or command.offline  # an unknown one only gives an error

    def _may_change_schema(self, item: Item) -> bool:
        if isinstance(item, DotCommand):
            if item.text.split()[0] in _SCHEMA_COMMANDS_OF_PSQL:
                return True
            command = self._dot_command(item.text)
            return command is not None and command.name in _SCHEMA_COMMANDS
        return next(tokens(item.text), "") in DEFINING_VERBS
