"""Run the prompt: read input, pass it to the interpreter, and show how the cluster and the session are."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from prompt_toolkit.input import Input
from prompt_toolkit.output import Output

from ..commands.framework.call import Quit
from ..commands.framework.dot_command import DotCommandSpec, named
from ..commands.framework.unknown_words import unknown_at_prompt
from ..commands.prompt.catalog import ClusterCommand
from ..commands.prompt.other_shells import from_mysql
from ..commands.prompt.queries import last_statement
from ..driver.node.cut_results import harmless_end
from ..errors import Cancelled, Error, ExitCode, InterfaceError, Interrupted
from ..output.recent import RecentStatement
from ..sql.script import DotCommand, Item, Script
from ..sqltext.splitter import UnreadableScript
from ..sqltext.tokens import tokens
from ..system.deadline import Deadline
from ..system.interrupts import note
from ..system.shell_command import GIVEN
from .appearance import prompt
from .catalog import matching
from .editor import Editor, PlainEditor
from .ending import orderly_ends
from .input import asks_for_help, ended, has_many_statements, interruption, is_complete, is_quit, unknown_word
from .startup import HOW_TO_GO_ON, WITHOUT_CLUSTER, run_startup, state_of_cluster

if TYPE_CHECKING:
    from prompt_toolkit.formatted_text import StyleAndTextTuples

    from .background import Background


# What may change the names that completion offers, or show the user names that another client has made.
_SCHEMA_VERBS = ("CREATE", "ALTER", "DROP")
# In psql, these mean the unfinished statement. Here they would run the one before it again.
_ABOUT_LAST_STATEMENT = ("\\e", "\\edit", "\\g", "\\gx", "\\watch")
_SCHEMA_COMMANDS = ("edit", "import", "read", "reconnect", "restore", "schema", "tables")
_SCHEMA_COMMANDS_OF_PSQL = r"\e \edit \copy \i \include \ir \include_relative \d \dt".split()

_LOOK = 0.2  # seconds between two looks at a query that delays the end
_WAIT_FOR_STATE = 0.2  # seconds that the first prompt waits for the cluster, to show its state
_WAIT_FOR_NAMES = 1.0  # the same if it names the databases of the cluster
_WAIT_FOR_LEADER = 3.0  # seconds more if a startup command needs the leader; a silent node delays a look by one or two


class Prompt:
    """A session at the prompt. Input runs in this thread; the background watches the cluster.

    By default, `input` and `output` are the terminal.
    """

    def __init__(self, background: Background, input: Input | None = None, output: Output | None = None) -> None:
        self._background = background
        self._interpreter = background.interpreter
        self._console = console = background.console
        self._unfinished = ""  # the statement in which a command was typed
        self._is_outcome_unknown = False  # whether the outcome of the last statement is unknown
        self._has_come_back = False  # whether the last input was an attempt to leave, which Ctrl-C has ended
        self._is_working = False  # whether input is being run
        self._is_private = False  # whether that input stays out of the history, as after a leading space
        self._private_sql: str | None = None  # the last statement that such input has run
        console.on_edited = self._add_edited_to_history
        self._is_plain = input is None and console.environment.is_dumb
        self._editor: Editor | PlainEditor
        if self._is_plain:
            self._editor = PlainEditor(console, self._prompt, self._is_command)
        else:
            self._editor = Editor(background, self._prompt, self._is_command, input, output)

    def run(self) -> None:
        """Read and run input until the user leaves."""
        self._console.works_on = True
        GIVEN.at_prompt = self._can_transfer
        try:
            if self._is_plain:
                self._run_until_left()
            else:
                with orderly_ends(self._stop_work):
                    self._run_until_left()
        finally:
            self._console.works_on = False
            GIVEN.at_prompt = bool
            self._background.stop()

    def _can_transfer(self) -> bool:
        return not (self._interpreter.session.readonly or self._console.environment.is_ending)

    def _stop_work(self) -> bool:
        """Interrupt the input that is being run, and end the prompt afterwards. Returns False if there is none."""
        self._console.environment.is_ending = True
        self._console.works_on = False
        if self._is_working:
            self._console.end_pager()
            note()
        return self._is_working

    def _run_until_left(self) -> None:
        self._greet()
        try:
            for notice in self._console.preferences.notices:
                self._console.notice(notice)
            run_startup(
                self._console.preferences.startup(self._console.cluster), self._run, self._can_run, self._console
            )
            goes_on = True
        except Quit:
            goes_on = not self._may_leave()
        while goes_on and not self._console.environment.is_ending:
            self._console.show_news()
            self._follow_colour()
            self._editor.apply_preferences()
            try:
                goes_on = self._run_next()
            except Quit:
                goes_on = False
            if not goes_on:
                goes_on = not self._may_leave()

    def _greet(self) -> None:
        session, console = self._interpreter.session, self._console
        self._background.wait(_WAIT_FOR_STATE if session.database else _WAIT_FOR_NAMES)
        state = WITHOUT_CLUSTER
        if isinstance(self._interpreter.commands["nodes"], ClusterCommand):  # files have a command that refuses
            state = state_of_cluster(console.cluster, console.view, session.addresses)
        console.greet(f"{state}\n{HOW_TO_GO_ON}")
        if not session.database:
            self._explain_missing_database()

    def _can_run(self, text: str) -> bool:
        """Whether a startup command can run without a long wait for a leader. In an outage, the prompt is needed."""
        if self._is_offline(text):
            return True
        if self._console.view is None:
            with suppress(Cancelled):
                self._background.wait(_WAIT_FOR_LEADER)
        view = self._console.view
        return self._interpreter.session.node is not None or (view is not None and view.leader_is_confirmed)

    def _follow_colour(self) -> None:
        """A production cluster keeps its colour if it was reached by an address instead of its name."""
        console = self._console
        if not console.cluster and console.prompt_color == "none":
            console.prompt_color = console.preferences.colour_at(self._interpreter.session.addresses)

    def _explain_missing_database(self) -> None:
        message = "no database was chosen. Open one with .use DATABASE; .nodes and .health work without one"
        view = self._console.view
        members = []
        if view is not None and view.authority is not None:
            members = view.authority.members
        databases = self._interpreter.session.databases
        if databases is not None and (names := databases.names(members)):
            message += f"; known here: {', '.join(names)}"
        self._console.notice(message)

    def _may_leave(self) -> bool:
        """Returns False if the user stays."""
        if self._end_transaction() and self._wait_for_query():
            return True
        self._interpreter.left_with = None  # the exit code given to .exit
        return False

    def _wait_for_query(self) -> bool:
        """Keep the way back to the prompt open while a command there would end an unwanted query without harm.

        Returns False if the user takes it. Somebody who then leaves again at once is not held up.
        """
        console = self._console
        way_out = harmless_end()
        if not way_out or self._has_come_back or not self._can_transfer():
            return True
        deadline = Deadline(self._interpreter.session.limits.discard)
        try:
            console.danger(f"dqshell ends when the query has ended. To end it now, press Ctrl-C, and {way_out}")
            while harmless_end() and deadline.pause(_LOOK):
                console.discarding(console.waits)
        except Cancelled:
            self._has_come_back = True
        console.discarding("")
        return not self._has_come_back

    def _end_transaction(self) -> bool:
        """Ask what to do with an open transaction. Returns False if the user stays."""
        interpreter = self._interpreter
        environment = self._console.environment
        can_ask = environment.interactive and not environment.is_ending
        if not (interpreter.session.transaction.is_open and can_ask):
            return True
        self._console.say("A transaction is open. Commit it, roll it back, or stay? [c/r/S] ", end="")
        try:
            answer = environment.stdin.readline()
        except Cancelled:
            answer = b"\n"  # Ctrl-C means to stay
        if not answer:  # Ctrl-D again
            self._console.say("")
            return True
        choice = answer.strip().lower()[:1]
        if choice == b"r":
            self._run("ROLLBACK;")
            return True
        if choice == b"c":
            self._run("COMMIT;")
            transaction = interpreter.session.transaction
            if not (transaction.in_progress or self._is_outcome_unknown):
                return True
        return False

    # Interpret what was typed.

    def _run_next(self) -> bool:
        """Read and run the next input. Returns False if it ends the session. Raises Quit."""
        statement, self._unfinished = self._unfinished, ""
        try:
            text = self._editor.read(statement)
        except EOFError:
            return False
        except KeyboardInterrupt:  # the user discards the line
            return True
        # A command that is typed in the middle of a statement is run, and the statement is offered again afterwards.
        if not is_complete(text) and (parts := interruption(text, self._is_command)):
            statement, text = parts
            if is_complete(statement) or unknown_word(statement):
                self._run(statement)
            elif text.split()[0] in _ABOUT_LAST_STATEMENT:
                self._unfinished = f"{statement}\n"
                advice = "End it with a semicolon first, or press F4 to edit it."
                self._console.error(InterfaceError(f"{text} does not work on an unfinished statement", advice=advice))
                return True
            elif text not in ("\\r", "\\reset"):  # which discards the statement in psql
                self._unfinished = f"{statement}\n"
        if is_quit(text):
            return False
        self._is_private = text.startswith(" ")
        before = self._last_done()
        self._run_typed(text)
        if self._is_private and self._last_done() != before:
            self._private_sql = last_statement(self._interpreter)
        self._has_come_back = False
        return True

    def _add_edited_to_history(self, text: str) -> None:
        """Add what `.edit` is about to run, unless it was made from a statement that the user has kept out."""
        if last_statement(self._interpreter) == self._private_sql:
            self._is_private = True
        if not self._is_private:
            self._editor.add_to_history(text.strip())

    def _run_typed(self, text: str) -> None:
        """Run input, or what a word of another shell stands for."""
        if unknown_word(text) and (command := from_mysql(self._interpreter, text)):
            self._run(command)  # as SQL, a read-only session would refuse DESCRIBE
        elif error := self._unknown_command(text):
            self._console.error(error)
        elif asks_for_help(text):
            _, *topic = text.strip().rstrip(";").split()  # `help mode;`
            command = "\\help" if len(topic) > 1 else ".help"  # `help create table`
            self._run(" ".join([command, *topic]))
        else:
            self._run(text)

    def _unknown_command(self, text: str) -> InterfaceError | None:
        """The error for input that cannot be SQL, and need not be sent to find out."""
        word = unknown_word(text)
        is_first = text.lstrip().startswith(word) and not has_many_statements(text)
        if not word or not is_first or asks_for_help(text):
            return None
        return unknown_at_prompt(word, self._interpreter.commands)

    def _is_command(self, word: str) -> bool:
        """Whether `.word` is a command rather than the end of a name like `t.word`."""
        name, catalog = word[1:].lower(), self._background.catalog
        known = matching(catalog.relations, name, exact=True) or matching(catalog.columns, name, exact=True)
        return name in self._interpreter.commands and not known

    def _dot_command(self, line: str) -> DotCommandSpec | None:
        """The command at the beginning of this line; None if there is no such command."""
        try:
            return named(self._interpreter.commands, line.split(maxsplit=1)[0])
        except Error:
            return None

    def _is_offline(self, text: str) -> bool:
        """Whether this is a command that does not need the session, so that it need not wait."""
        if not text.lstrip().startswith("."):
            return False
        command = self._dot_command(text)
        return command is None or command.offline  # an unknown one only gives an error

    def _may_change_schema(self, item: Item) -> bool:
        if isinstance(item, DotCommand):
            if item.text.split()[0] in _SCHEMA_COMMANDS_OF_PSQL:
                return True
            command = self._dot_command(item.text)
            return command is not None and command.name in _SCHEMA_COMMANDS
        return next(tokens(item.text), "") in _SCHEMA_VERBS

    # Run it.

    def _run(self, text: str) -> bool:
        """Run complete input, and bring the prompt and the background up to date. Returns False after an error."""
        interpreter = self._interpreter
        text, is_vertical = ended(text) or (text, False)
        items = list(_items_of(text))
        has_many = sum(not isinstance(item, DotCommand) for item in items) > 1
        interpreter.failures.interrupted = False
        members = interpreter.session.members
        before = self._last_done()
        failures = interpreter.failures.count
        has_succeeded = False
        self._is_working = True
        try:
            if self._is_offline(text):
                interpreter.run(text)
            else:
                with self._background.keeper.using(self._console.waiting):
                    self._run_statements(text, is_vertical, has_many)
                    self._reconnect(interpreter.exit_code)
                    if self._console.must_be_fresh:
                        interpreter.check_reads()
                self._background.look_back()
            has_succeeded = interpreter.failures.count == failures
        except Cancelled:
            if self._last_done() == before:  # otherwise its outcome was reported
                self._console.error(Interrupted("interrupted while looking for the leader"))
        finally:
            self._is_working = False
            is_unknown = interpreter.exit_code is ExitCode.UNKNOWN
            if is_unknown or self._last_done() != before:  # the `?` stays until another statement has run
                self._is_outcome_unknown = is_unknown
            interpreter.failures.forgive()  # input at a prompt does not affect the program's exit code
        if self._console.environment.is_ending:
            return False
        if interpreter.failures.interrupted:
            self._editor.discard_typed()
        if interpreter.session.node is None or interpreter.session.members != members:
            self._background.look_now()
        self._background.read_names(anew=any(map(self._may_change_schema, items)))
        return has_succeeded

    def _run_statements(self, text: str, is_vertical: bool, has_many: bool) -> None:
        """Run input, with one column per line if it `is_vertical`. If it `has_many` statements, errors say which."""
        settings = self._console.settings
        mode = settings.mode
        if is_vertical:
            settings.mode = "vertical"
        try:
            self._interpreter.run(text, names_lines=has_many)
        finally:
            if is_vertical:
                settings.mode = mode

    def _last_done(self) -> list[RecentStatement]:
        return self._interpreter.recent.last(1, self._interpreter.session.transaction)

    def _reconnect(self, code: ExitCode) -> None:
        """Reconnect before the next statement, if the connection was cut.

        The background does it instead if a search has just failed, would be useless, or must not delay the user.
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

    def _prompt(self, columns: int) -> StyleAndTextTuples:
        view = self._console.view
        leader = ""
        if view is None:
            leader = "(connecting)"
        elif view.leader is not None:
            leader = view.leader.address
        own = self._console.preferences.text("prompt")
        return prompt(self._interpreter.session, leader, self._is_outcome_unknown, self._console.cluster, columns, own)


def _items_of(text: str) -> Iterator[Item]:
    """The statements and commands that the interpreter will find in this input."""
    with suppress(UnreadableScript):  # the interpreter reports it, and runs nothing behind it
        yield from Script().feed(f"{text}\n;")
