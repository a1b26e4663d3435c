"""Show results and messages at the prompt: long results in a pager, and below each what the statement did.

Commands send all their output to a `Console` (output/console.py). This subclass adds what only the interactive prompt
needs: the pager, a queue for messages from background threads, and the *footer* below each result, such as:

    applied, 3 rows changed (4.2 ms, 10.0.0.1:9001)
"""

import os
import threading
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from ..config.setting_keys import FLAG
from ..driver.node.open_reads import is_discarding
from ..driver.quirks.releases import RUNS_ALONE, WAITS_FOR_STATEMENTS
from ..driver.quirks.restart_marker import KEEP_THE_LEADER
from ..driver.sessions.further_rows import MeasuredDelete
from ..errors import Abandoned, Error, Interrupted
from ..errors.facts import Effect
from ..output.asking import NO
from ..output.console import MODES_FOR_PEOPLE, Console, SeenEnough
from ..output.error_text import InputPlace
from ..output.notices import safe
from ..output.recent import RecentStatement
from ..render.renderer import Renderer
from ..sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK
from ..system.interrupts import lend_terminal, times_interrupted
from ..wording import counted
from .lock_warnings import WriteLock
from .pager import Pager
from .paste import has_end
lazy from ..cluster.status.cluster_view import View
lazy from ..driver import Session


class PromptConsole(Console):
    """The console of the prompt.

    While the user types, only the editor may write to the terminal. So the background threads store what they have to
    show in these attributes, and call `refresh`:

    view     the cluster as it was seen last; None until then, and after a statement has found that it has changed
    waits    what the background waits for, or ""
    news     messages to show above the input line
    changed  a descriptor that `refresh` makes readable, as in eventfd(2)

    `input_is_script` is a guess that the input comes from a script that is fed to the terminal, as by `ssh -tt`, and
    not from a person. app.py sets it in two cases: all input so far has arrived before the prompt asked for it; or the
    input that was dropped after an error contains a `.quit`.
    """

    _ways_to_decline = NO  # a blank line is not among them, because at the prompt it may be part of a paste

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.view: View | None = None
        self.input_is_script = False
        self.waits = ""
        self.news: list[str] = []
        self.changed = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self._pager: Pager | None = None  # for the current result
        self._shows_table = False  # whether that result is a table
        self._elsewhere = ""  # if a result went to a file: the notice for `done` to show in place of the footer
        self._warnings: list[str] = []  # those that wait for the end of the current result
        self._session: Session | None = None
        self._open_line = ""  # the last message, if it has no line end, such as a question
        self._interrupts: int | None = None  # `times_interrupted` when a |COMMAND began to get the current result
        self.write_lock = WriteLock()
        self.environment.keyboard.meanwhile = self._warn_of_write_lock

    def attend(self, session: Session) -> None:
        super().attend(session)
        self._session = self.write_lock.session = session

    def announce(self, text: str) -> None:
        """Show a text above the input line, or as soon as there is one."""
        self.news.append(text)
        self.refresh()

    def refresh(self) -> None:
        os.eventfd_write(self.changed, 1)

    def show_news(self) -> None:
        while self.news:
            self.say(self.news.pop(0))

    def renderer(self, fits: bool = True, red: str = "") -> Renderer:
        self._shows_table = self.settings.is_table
        return super().renderer(fits, red)

    def write(self, text: str) -> None:
        # While watching, results follow each other by themselves, so no pager may wait for a key.
        if self._pager is None and self.environment.interactive and not self.is_watching:
            self._begin_result()
        if self._pager is not None:
            self.progress("")
            self._pager.has_table = self._shows_table
            self._pager.write(text)
        else:
            super().write(text)

    def _begin_result(self) -> None:
        """Prepare the pager. A |COMMAND of `.output` may be one, too, so Ctrl-C belongs to it during a result."""
        if self.on_terminal and (command := self._pager_command()):
            self._pager = Pager(self.environment, command, lambda: self.environment.keyboard.has_pressed(b"q"))
            if self.has_footer and (lock := self.write_lock.text):  # the pager will hide the footer and the toolbar
                self._pager.heading = f"({lock}; other writers wait while you read)\n"
        elif self._interrupts is None and self.output_file is not None and self.output_file.process is not None:
            self._interrupts = times_interrupted()
            lend_terminal(self.output_file.process)

    def _pager_command(self) -> str:
        """The pager to use; "" for none.

        The setting `pager` is a command, or on or off. On means $PAGER, or else the usual pager. Without the setting,
        the usual pager is used, except on a terminal that can only show text.
        """
        chosen = self.preferences["pager"]
        if chosen is None:
            return "" if self.environment.is_dumb else Pager.USUAL
        command = str(chosen).strip()
        try:
            is_on = FLAG.parse(command.removesuffix(";"))
        except ValueError:
            return command
        return self.environment.variables.get("PAGER", Pager.USUAL) if is_on else ""

    def pass_on(self) -> None:
        if self._pager is not None:
            self._pager.flush()
        else:
            super().pass_on()

    def done(self) -> None:
        self._shows_table = False
        try:
            self._finish_page()
        finally:
            while self._warnings:
                super().warning(self._warnings.pop(0))
        elsewhere, self._elsewhere = self._elsewhere, ""
        self._finish_output()
        if elsewhere:
            self.notice(elsewhere)
        self._open_line = ""  # Enter has ended it
        self._warn_of_write_lock()

    def _finish_output(self) -> None:
        """Call `Console.done`. A |COMMAND that has got a Ctrl-C gets no further results. Raises Error."""
        interrupts, self._interrupts = self._interrupts, None
        try:
            super().done()
            if interrupts not in (None, times_interrupted()):
                self.send_to(None)
        finally:
            lend_terminal(None)

    def _warn_of_write_lock(self) -> None:
        """Show the warning if it is due. A question, or the prompt of a dumb terminal, is repeated below it."""
        if warning := self.write_lock.take_warning():
            line = self._open_line
            if line:
                self.say("")
            self.warning(warning)
            self.say(line, end="")

    def ask(self, question: str, answers: Collection[str]) -> str | None:
        """Ask a question, as `Console.ask` does.

        There is one exception: the input is a script, its end has already arrived, and it has a transaction open.
        Waiting would then keep the transaction open, because no more input will come. So only an answer that has
        already arrived counts, and without one the result is None.
        """
        keyboard = self.environment.keyboard
        if self.input_is_script and self._session is not None and self._session.transaction.is_open:
            keyboard.collect(patiently=True)
            if has_end(bytes(keyboard.waiting)):
                answer = keyboard.take_answer(answers)
                if answer not in answers:
                    answer = None
                self.say(question + (answer or ""))
                return answer
        return super().ask(question, answers)

    def error(self, error: Error, place: InputPlace | None = None) -> None:
        """Report an error. If a result is in the pager, mark it there as incomplete, too.

        After an error, app.py drops the rest of a paste. `keyboard.collect` reads all input that has arrived so far,
        and only that input counts as part of the paste.
        """
        if self._pager is not None and self._pager.is_open:
            with suppress(SeenEnough):
                self._pager.write("(incomplete: leave the pager to see why)\n")
        elif not (isinstance(error, (Interrupted, Abandoned)) or _in_background()):
            # Input from before this message belongs to the paste. Later input is the user's reply to the message. After
            # Ctrl-C there is nothing to collect, because the terminal has dropped the earlier input.
            self.environment.keyboard.collect(patiently=True)
        if isinstance(error, Interrupted) and Effect.MAY_STILL_RUN in error.effects and self._session is not None:
            error = _for_this_release(error, self._session)
        super().error(error, place)

    def warning(self, message: str) -> None:
        if self._pager is None or _in_background():
            super().warning(message)
        else:  # postpone it: showing it would end the pager before an error can mark the result as incomplete
            self._warnings.append(message)

    def say(self, text: str, end: str = "\n") -> None:
        """Write a message, after the current result if there is one."""
        self._finish_page()
        super().say(text, end)
        self._open_line = "" if end else text

    def _show_wait(self, message: str, way_out: str) -> None:
        if _in_background():
            self.waits = message
            self.refresh()
        elif self._pager is None or not self._pager.is_open:  # otherwise the pager has the terminal
            super()._show_wait(message, way_out)

    def idle(self, message: str) -> None:
        self.warning(message)

    def debug(self, level: str, line: str, is_repeated: bool) -> None:
        self.tell(level, line, shown=False)
        if not (is_repeated and _in_background()):  # the background probes the cluster every few seconds
            self.announce(f"{level}: {line}")
        if self._pager is None and not _in_background():
            self.show_news()

    def tell(self, level: str, message: str, shown: bool) -> None:
        if shown and _in_background():
            super().tell(level, message, shown=False)  # only for the log, because the editor has the terminal
            self.announce(f"{level}: {message}")
        else:
            super().tell(level, message, shown)

    @property
    def has_footer(self) -> bool:
        return self.settings.mode in MODES_FOR_PEOPLE and self.on_terminal

    def summary(self, done: RecentStatement, in_transaction: bool) -> None:
        self.write_lock.follow(done.lasted())
        if self.has_footer:
            self._write_footer(done, in_transaction)
        elif self.output_file is not None and not self.on_terminal:
            if done.statement.reads:
                rows = "the result" if done.rows is None else counted(done.rows, "row")
                self._elsewhere = f"{rows} written to {self.output_file.path}"
            else:
                self._elsewhere = _effect_in_words(done, in_transaction)

    def _write_footer(self, done: RecentStatement, in_transaction: bool) -> None:
        latency = None
        if self.view is not None:
            latency = next((node.latency for node in self.view.nodes if node.address == done.node), None)
        done.ended()
        text = safe(footer(done, in_transaction, latency, self.environment.width, self.write_lock.text))
        if self._pager is None:
            super().write(f"{text}\n")  # a footer alone needs no pager
        else:
            self._pager.write(f"{text}\n")

    def end_pager(self) -> None:
        """End the pager without waiting for the user, because the program ends."""
        if self._pager is not None:
            self._pager.terminate()

    def _finish_page(self) -> None:
        if self._pager is None:
            return
        try:
            complaint = self._pager.finish()
        finally:
            self._pager = None
        if complaint:
            self.notice(complaint)


def _for_this_release(error: Interrupted, session: Session) -> Error:
    """Reword the error for an interrupted statement that may still run, with what this release of dqlite does.

    The new advice replaces the general words of MAY_STILL_RUN, and the caution. `session.kind.may(X)` tells whether
    the node's release may have the behaviour X. With RUNS_ALONE, a node answers nothing else during a statement. With
    WAITS_FOR_STATEMENTS, it stops answering if it loses the leadership meanwhile.
    """
    if error.details:  # they would be lost
        return error
    advice = error.advice_after_caution
    if not is_discarding():  # while a result is being discarded, the background gives this advice
        state = ", and may answer nothing meanwhile" if session.kind.may(RUNS_ALONE) else ""
        if session.kind.may(WAITS_FOR_STATEMENTS):
            advice = f"{KEEP_THE_LEADER}. {advice}"
        advice = (
            f"dqlite cannot cancel a statement, so the node may still run it{state}. Do not repeat the statement "
            f"before it has ended. If it never ends, restart that node. {advice}"
        ).rstrip()
    short = Interrupted(error.reason, node=error.node, statement=error.statement, advice=advice)
    effects = [effect for effect in error.effects if effect is not Effect.MAY_STILL_RUN]
    return short.amended(*effects, context=error.context, partial=error.partial)


def _in_background() -> bool:
    return threading.get_ident() != threading.main_thread().ident


# The line below a result.

_MIN_SHOWN_LATENCY_MS = 2.0


def footer(done: RecentStatement, in_transaction: bool, latency: float | None, width: int = 80, lock: str = "") -> str:
    """Say what a statement did, how long it took, and where.

    `latency` is the part of that time spent on the network, in milliseconds. `lock` is the text of a `WriteLock`.
    """
    milliseconds = done.seconds * 1000
    if milliseconds >= 1000:
        time = f"{done.seconds:.2f} s"
    else:
        time = f"{milliseconds:.1f} ms"
        if latency is not None and _MIN_SHOWN_LATENCY_MS <= latency <= milliseconds:
            time += f", {latency:.1f} ms of it network"
    if done.went_on:  # the rest of the result took much longer, and `seconds` covers only the first rows
        time = f"the first after {time}"
    where = f", {done.node}" if done.node else ""  # no node is needed to end a lost transaction
    effect, facts = _effect_in_words(done, in_transaction), f"({time}{where})"
    text = f"{effect} {facts}"
    if _further_rows(done) and len(text) > width:
        text = f"{effect}\n  {facts}"
    if not lock:
        return text
    return f"{text}; {lock}" if len(f"{text}; {lock}") <= width else f"{text}\n  {lock}"


def _further_rows(done: RecentStatement) -> str:
    """The words after the count, if triggers or foreign keys have made a DELETE change further rows; otherwise ""."""
    statement = done.statement
    if not isinstance(statement, MeasuredDelete) or not statement.further_rows:
        return ""
    # The number is not exact if it may include the internal rows of a virtual table.
    count = f"{statement.further_rows:,}" if statement.is_exact else "some"
    return f", and {count} more by foreign keys or triggers"


def _effect_in_words(done: RecentStatement, in_transaction: bool) -> str:
    """What a statement did: the rows that it returned, its effect on the transaction, or the rows that it changed.

    `done.rows` is None if there is no counted result, and `done.changed` if there is no count of changed rows.
    """
    control = done.statement.control
    if done.rows == 0 and not _further_rows(done):
        return "no rows"
    if done.rows is not None and not _further_rows(done):
        return counted(done.rows, "row")
    if control == BEGIN:
        return "transaction open"
    # Releasing the outermost savepoint commits.
    if control == COMMIT or (control == RELEASE and not in_transaction):
        return "committed"
    if control == ROLLBACK:
        return "rolled back"
    effect = "done" if done.changed is None else f"{counted(done.changed, 'row')} changed{_further_rows(done)}"
    if done.statement.reads or control:
        return effect
    if in_transaction:
        return f"{effect}, not committed yet"
    if done.changed is None:
        return "applied"
    return f"applied, {effect}"
