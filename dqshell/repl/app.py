"""Run the prompt: read input, pass it to the interpreter, and show the state of the cluster and of the session.

`Prompt` is the loop behind `dqshell DATABASE` on a terminal. An editor reads the input, a `Runner` gives it to the
interpreter, and a `Background` watches the cluster meanwhile. Beyond that, the loop has two rules.

Input that is already waiting must not run after a failure. Suppose that the user pastes these lines:

    INSERT INTO old_jobs SELECT * FROM jobs;   -- fails
    DELETE FROM jobs;

`_stop_paste` then drops the second line, and says so. If all input seems to be a script that was fed to the terminal,
as by `ssh -tt` (`console.input_is_script`), the run also ends with a failure.

Leaving must not lose work unnoticed. So `_may_leave` asks what to do with an open transaction, and the user may stay.
"""

import os
import signal
import termios
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from types import FrameType

from prompt_toolkit.formatted_text import StyleAndTextTuples
from prompt_toolkit.input import Input
from prompt_toolkit.output import Output

from ..commands.framework.call import Quit
from ..commands.prompt.queries import last_statement
from ..driver.node.open_reads import finish_all
from ..driver.quirks.cut_results import harmless_end
from ..errors.classes import Cancelled
from ..errors.facts import ExitCode
from ..output.error_text import shortened
from ..shell_command import using
from ..system import clock
from ..system.deadline import Deadline
from ..system.interrupts import SAME_SIGNAL_SECONDS, note
from ..system.keyboard import MAX_LINE_BYTES
from ..wording import counted, plural
from .appearance import prompt, state_of_cluster
from .dot_writer import PromptWriter
from .editor import Editor, PlainEditor
from .input import as_text, command_in_statement, is_quit, items_of, leaves
from .paste import drop_rest
from .runner import Runner
from .schema_names import matching
lazy from ..driver.routing.database_names import which_databases
lazy from .watchers import Background

# In psql, these mean the unfinished statement. Here they would run the one before it again.
_ABOUT_LAST_STATEMENT = ("\\e", "\\edit", "\\g", "\\gx", "\\watch")

_COMMIT, _ROLL_BACK, _STAY = ("c", "commit"), ("r", "rollback", "roll back"), ("s", "stay")

_EXIT_POLL_SECONDS = 0.2  # seconds between two checks of a query that delays the end
_STATE_WAIT_SECONDS = 0.2  # seconds that the first prompt waits for the cluster, to show its state
_NAMES_WAIT_SECONDS = 1.0  # the wait if no database was chosen, so that the greeting lists the known ones
# The further wait if a startup command needs the leader. A silent node delays a probe by one or two seconds.
_LEADER_WAIT_SECONDS = 3.0


class Prompt:
    """A session at the prompt. Input runs in this thread; the background watches the cluster.

    By default, `input` and `output` are the terminal.
    """

    def __init__(self, background: Background, input: Input | None = None, output: Output | None = None) -> None:
        self._background = background
        self._interpreter = background.interpreter
        self._console = console = background.console
        self._runner = Runner(background)
        self._unfinished = ""  # a half-typed statement that a command has interrupted; it is offered again
        self._has_cancelled_exit = False  # whether the last input was an attempt to leave, ended by Ctrl-C
        self._has_script_failed = False  # whether a script that was fed to the prompt has stopped before its end
        self._is_private = False  # whether the current input stays out of the history, as after a leading space
        self._private_sql: str | None = None  # the last statement that was run from private input
        console.edited = self._add_edited_to_history
        self._writer = PromptWriter(self._interpreter)
        self._is_plain = input is None and console.environment.is_dumb
        self._editor: Editor | PlainEditor
        if self._is_plain:
            self._editor = PlainEditor(console, self._prompt, self._is_command)
        else:
            self._editor = Editor(background, self._prompt, self._is_command, input, output)

    def run(self) -> None:
        """Read and run input until the user leaves."""
        self._console.works_on = True  # a person waits to type, so unwanted results are discarded in the background
        ends = nullcontext() if self._is_plain else _orderly_ends(self._stop_work)
        try:
            with using(self._writer), ends:
                self._run_until_left()
        finally:
            self._console.works_on = False
            self._background.stop()

    def _stop_work(self) -> bool:
        """Interrupt the input that is being run, and end the prompt afterwards. Returns False if none is being run.

        `note` records an interrupt, as Ctrl-C does.
        """
        self._console.environment.is_ending = True
        self._console.works_on = False
        if self._runner.is_working:
            self._console.end_pager()
            note()
        return self._runner.is_working

    def _run_until_left(self) -> None:
        self._greet()
        # Input that is there before the first prompt suggests a script. `_run_next` corrects this guess.
        self._console.input_is_script = self._console.environment.keyboard.has_input
        try:
            for notice in self._console.preferences.notices:
                self._console.notice(notice)
            self._run_startup()
            goes_on = True
        except Quit:
            goes_on = not self._may_leave()
        while goes_on and not self._console.environment.is_ending:
            if self._runner.must_stop or self._editor.has_ctrl_c_waiting():
                self._stop_paste()
            self._console.show_news()
            self._follow_colour()
            self._editor.apply_preferences()
            try:
                goes_on = self._run_next()
            except Quit:
                goes_on = False
            if not goes_on:
                goes_on = not self._may_leave()
        if self._has_script_failed and not self._interpreter.chosen_exit_code:
            self._interpreter.chosen_exit_code = ExitCode.FAILED

    def _greet(self) -> None:
        session, console = self._interpreter.session, self._console
        self._background.wait(_STATE_WAIT_SECONDS if session.database else _NAMES_WAIT_SECONDS)
        if self._interpreter.is_on_files:
            state = "This database was opened from files. No cluster is connected."
        else:
            state = state_of_cluster(console.cluster, console.view, session.addresses)
        console.greet(f"{state}\nType .help for help. End SQL with a semicolon. Ctrl-D leaves.")
        if not session.database:
            self._explain_missing_database()

    def _run_startup(self) -> None:
        """Run the commands that the configuration has for the start of the prompt, each once.

        If a command fails, or cannot be run without a leader, the later ones are skipped, because they may depend on
        it. So is the input that was typed ahead.
        """
        console = self._console
        commands = console.preferences.startup(console.cluster)
        for index, command in enumerate(commands):
            problem = "was not run, because no leader was found"
            if self._can_run(command.text):
                if not command.text.lstrip().startswith((".", "\\")):  # say which statement the result belongs to
                    console.notice(f"at startup: {shortened(command.text, 60)}")
                if self._runner.run(command.text):
                    continue
                problem = "ended with an error, and is not tried again"
            lines = [f"the startup command `{shortened(command.text, 60)}` ({command.origin}) {problem}."]
            if left := len(commands) - index - 1:
                lines.append(f"{counted(left, 'later command')} {plural(left, 'was', 'were')} not run.")
            console.environment.keyboard.collect(patiently=True)  # so that `_stop_paste` drops what was typed ahead
            console.warning("\n".join(lines))
            self._runner.must_stop = True
            return

    def _can_run(self, text: str) -> bool:
        """Whether a startup command can run without a long wait for a leader.

        In an outage, the user needs the prompt at once. So a command is run only if it needs no connection
        (`is_offline`), if the session is connected (`session.node`), or if a probe has found a leader with a quorum.
        """
        if self._runner.is_offline(items_of(text)):
            return True
        if self._console.view is None:
            with suppress(Cancelled):
                self._background.wait(_LEADER_WAIT_SECONDS)
        view = self._console.view
        return self._interpreter.session.node is not None or (view is not None and view.leader_is_confirmed)

    def _follow_colour(self) -> None:
        """If the cluster was chosen by an address and not by its name, give the prompt its configured colour, too."""
        console = self._console
        if not console.cluster and console.prompt_color == "none":
            console.prompt_color = console.preferences.colour_at(self._interpreter.session.addresses)

    def _explain_missing_database(self) -> None:
        message = "no database was chosen. Open one with `.use DATABASE`; .nodes and .health work without one"
        view = self._console.view
        members = []
        if view is not None and view.authority is not None:  # the node whose list of members counts
            members = view.authority.members
        databases = self._interpreter.session.databases
        names = databases.names(members) if databases else []
        self._console.notice(f"{message}. {which_databases(names, most=None)}")

    def _may_leave(self) -> bool:
        """Deal with an open transaction, and with a query that still runs. Returns False if the user stays.

        If the user stays, the exit code and the guess that the input is a script are reset. `must_stop` then makes the
        loop drop the input that waits.
        """
        if self._end_transaction() and self._wait_for_query():
            return True
        self._interpreter.chosen_exit_code = None  # the exit code given to .exit
        self._console.input_is_script = self._has_script_failed = False
        self._runner.must_stop = True
        return False

    def _wait_for_query(self) -> bool:
        """Before leaving, wait for an interrupted query that still runs on a node. Returns False if the user stays.

        This waits only if there is a command that would end the query without harm. The user may press Ctrl-C to return
        to the prompt, and type that command. If the next input is another attempt to leave, this does not wait again.
        """
        console = self._console
        way_out = harmless_end()  # the command that ends the abandoned queries without a restart, or ""
        if not way_out or self._has_cancelled_exit or not self._writer.at_prompt:
            return True
        deadline = Deadline(self._interpreter.session.limits.discard)
        try:
            console.danger(f"dqshell ends when the query has ended. To end it now, press Ctrl-C, and {way_out}")
            while harmless_end() and deadline.pause(_EXIT_POLL_SECONDS):
                console.discarding(console.waits)
        except Cancelled:
            self._has_cancelled_exit = True
        console.discarding("")
        return not self._has_cancelled_exit

    def _end_transaction(self) -> bool:
        """Ask what to do with an open transaction. Returns False if the user stays."""
        interpreter = self._interpreter
        environment = self._console.environment
        can_ask = environment.interactive and not environment.is_ending
        if not (interpreter.session.transaction.is_open and can_ask):
            return True
        if self._has_script_failed and self._console.input_is_script:
            return True  # nobody would answer, and the write lock would stay
        question = "A transaction is open. Commit it, roll it back, or stay? [c/r/S] "
        try:
            answer = self._console.ask(question, _COMMIT + _ROLL_BACK + _STAY)
        except Cancelled:  # Ctrl-C means to stay
            return False
        if answer is None:  # Ctrl-D again
            return True
        if answer in _ROLL_BACK:
            self._runner.run("ROLLBACK;")
            return True
        if answer in _COMMIT:
            self._runner.run("COMMIT;")
            transaction = interpreter.session.transaction
            if not (transaction.in_progress or self._runner.is_outcome_unknown):
                return True
        return False

    # Interpret what was typed.

    def _run_next(self) -> bool:
        """Read and run the next input. Returns False if it ends the session. Raises Quit."""
        statement, self._unfinished = self._unfinished, ""
        was_waiting = self._console.environment.keyboard.has_input
        try:
            text = self._editor.read(statement)
        except EOFError:
            return False
        except KeyboardInterrupt as interrupt:  # a plain one only discards the line
            self._runner.must_stop = isinstance(interrupt, Cancelled)  # Ctrl-C between two statements stops a paste
            return True
        # If we had to wait for the input, a person is typing. A command that leaves the prompt proves nothing, because
        # script(1) may send the end of its input late.
        if not (was_waiting or leaves(text)):
            self._console.input_is_script = False
        self._is_private = text.startswith(" ")
        if self._console.environment.keyboard.has_cut_line:
            self._refuse_cut_line()
            return True
        # A command that is typed in the middle of a statement is run, and the statement is offered again afterwards.
        if parts := command_in_statement(text, self._is_command):
            statement, text = parts
            if text.split()[0] not in ("\\r", "\\reset"):  # which discards the statement in psql
                self._unfinished = f"{statement}\n"
            if text.split()[0] in _ABOUT_LAST_STATEMENT:
                advice = "End the statement with a semicolon first, or press F4 to edit it."
                self._runner.refuse(
                    f"`{text}` was not run: it would act on the previous statement, not on the unfinished one", advice
                )
                return True
        if is_quit(text):
            return False
        before = self._interpreter.recent.latest
        self._runner.run_typed(text)
        if self._is_private and self._interpreter.recent.latest is not before:
            self._private_sql = last_statement(self._interpreter)
        self._has_cancelled_exit = False
        return True

    def _refuse_cut_line(self) -> None:
        reason = f"the terminal has cut off a line after {MAX_LINE_BYTES} bytes, so the input was not run"
        self._runner.refuse(reason, "Put the input into a file, and run the file with `.read FILE`.")
        self._interpreter.recent.add_unsent("")  # so that \g runs neither the cut line nor the statement before it

    def _stop_paste(self) -> None:
        """Drop the input that waits after a failure, a "no" or Ctrl-C, and say how many statements were not run.

        The dropped input has two parts: the `items` that the interpreter has read but not run, and the `rest`, which
        still waits in the terminal. If the rest has a `.quit` or Ctrl-D (`rest.leaves`), it is taken for a script. A
        script has failed if anything is dropped, or if it leaves a transaction open.

        The editor keeps the dropped text, and `way_back` tells the user how to get it back.
        """
        keyboard = self._console.environment.keyboard
        self._runner.must_stop = keyboard.has_cut_line = False
        items, self._interpreter.left_out = self._interpreter.left_out, []
        rest = drop_rest(keyboard)
        size = len(items) + rest.size
        if size and rest.leaves:
            self._console.input_is_script = True
        if self._console.input_is_script and (size or self._interpreter.session.transaction.is_open):
            self._has_script_failed = True
        if self._interpreter.failures.interrupted:  # somebody is there to press Ctrl-C
            self._console.input_is_script = False
        if not size:
            return
        text = f"{as_text(items)}\n{rest.text}".strip("\n")
        message = f"{counted(size, 'later statement')} {plural(size, 'was', 'were')} not run"
        way_back = self._editor.keep(text, self._is_private or rest.is_private)
        if way_back and not rest.leaves:
            message += f". {way_back}"
        self._console.caveat(message)

    def _add_edited_to_history(self, text: str) -> None:
        """Add what `.edit` is about to run to the history, unless it was made from a private statement."""
        if last_statement(self._interpreter) == self._private_sql:
            self._is_private = True
        if not self._is_private:
            self._editor.add_to_history(text.strip())

    def _is_command(self, word: str) -> bool:
        """Whether `.word` is a command rather than the end of a name like `t.word`."""
        name, catalog = word[1:].lower(), self._background.catalog
        known = matching(catalog.relations, name, exact=True) or matching(catalog.columns, name, exact=True)
        return name in self._interpreter.commands and not known

    def _prompt(self, columns: int) -> StyleAndTextTuples:
        view = self._console.view
        leader = ""
        if view is None:
            leader = "(connecting)"
        elif view.leader is not None:
            leader = view.leader.address
        own = self._console.preferences.text("prompt")
        return prompt(
            self._interpreter.session, leader, self._runner.is_outcome_unknown, self._console.cluster, columns, own
        )


# SIGTERM and SIGHUP end the prompt, and leave the terminal and the nodes in order.
#
# By default, these signals end the program at once. The terminal would stay in the editor's raw mode, and the user
# would not learn the outcome of a running statement. So the prompt runs inside `_orderly_ends`.

# Turn off bracketed paste, wrap lines, and show the cursor.
_RESET_TERMINAL = b"\x1b[?2004l\x1b[?7h\x1b[?25h\x1b[0m\r\n"


@contextmanager
def _orderly_ends(stop_work: Callable[[], bool], terminal: int = 0) -> Iterator[None]:
    """Restore the `terminal`, a file descriptor, before SIGTERM or SIGHUP ends the program as usual.

    `stop_work` interrupts the running statement or command, and returns whether there was one. If there was, the
    program ends only when this block is left, so that the statement's result is read and its outcome is reported.
    Otherwise, or after a second signal, the program ends at once.
    """
    try:
        modes = termios.tcgetattr(terminal)
    except termios.error:
        yield
        return
    received: list[int] = []

    def end(number: int) -> None:
        signal.signal(number, signal.SIG_DFL)
        try:
            termios.tcsetattr(terminal, termios.TCSANOW, modes)
            os.write(terminal, _RESET_TERMINAL)
        except termios.error, OSError:
            pass  # the terminal is closed
        os.kill(os.getpid(), number)

    def on_signal(number: int, _frame: FrameType | None) -> None:
        if received:
            end(number)
        received.append(number)
        signal.signal(number, signal.SIG_IGN)
        clock.sleep_uninterrupted(SAME_SIGNAL_SECONDS)  # a terminal that is closed sends its signal twice
        signal.signal(number, on_signal)
        if not stop_work():
            finish_all()  # ends the work of other threads in order; one may be reading the schema
            end(number)

    earlier_handlers = {number: signal.signal(number, on_signal) for number in (signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        if received:
            finish_all()
            end(received[0])
        for number, handler in earlier_handlers.items():
            signal.signal(number, handler)
