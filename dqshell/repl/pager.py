"""Send long output to a pager, and short output to the screen."""

from collections.abc import Callable
lazy from subprocess import Popen

from ..errors.classes import Cancelled
from ..output.colours import without_colours
from ..output.console import SeenEnough
from ..output.output_file import start_command
from ..render.value_text import cell_width
from ..system import clock, directories
from ..system.environment import Environment, OutputStream
from ..system.interrupts import lend_terminal, wait_for_end


class Pager:
    """The output of one statement or command. After one screenful, or after a moment, it goes to the pager `command`.

    A table that is wider than the screen also goes to the pager, where it can be scrolled sideways. The console sets
    `has_table` if the output is a table. Other long lines are folded. A `heading` is shown only in the pager.

    While the pager runs, Ctrl-C belongs to it. The result ends early only if the pager does.

    `is_left()` is called before the pager gets the terminal, and returns whether the user has already typed q to leave
    it. Then no pager is started. Its default, `bool`, always returns False.

    Normally, writing waits until the pager reads on. But while `environment.is_pressed()` says that an open read
    transaction endangers the node, the output goes into a temporary file instead of waiting.

    If the pager cannot be run, the output goes to the screen, and nothing is lost. Text takes one of three ways:

        held      there is no `_process` yet. If the output ends now, `finish` writes it to the screen
        paged     it goes to the pager's `_input`. The beginning is also kept in `_sent`, because we learn only later,
                  from the shell's exit code, if the pager could not be run
        direct    once that is known (`_is_missing`), `_sent` and all further text go to the screen
    """

    USUAL = "less -SRXF"
    _WRAPPING = "less -RXF"  # for lines that do not fit, which -S would cut
    _NOT_RUN_EXIT_CODES = (126, 127)  # the shell's exit codes if a command cannot be run
    _PIPE_CAPACITY_BYTES = 1 << 16  # bytes that a pipe accepts without a reader
    _HOLD_BACK_SECONDS = 0.3  # seconds for which a possibly short result is held back

    def __init__(self, environment: Environment, command: str, is_left: Callable[[], bool] = bool) -> None:
        self._environment = environment
        self._command = command
        self._is_left = is_left
        self._held: list[str] = []  # the output while it is short
        self._begun = 0.0  # time of its first text
        self._lines = 0
        self._has_long_lines = False
        self.has_table = False
        self.heading = ""
        self._process: Popen[bytes] | None = None
        self._input: OutputStream | None = None  # of the process
        self._sent = ""  # the first texts that were sent to the process, in case it cannot be run
        self._is_missing = False  # whether the command could not be run
        self._has_seen_enough = False  # whether the user typed q before the pager was started

    @property
    def is_open(self) -> bool:
        """Whether the pager controls the terminal."""
        return self._process is not None and self._process.poll() is None

    def write(self, text: str) -> None:
        """Write a text. Raises SeenEnough after the user has left the pager."""
        if self._has_seen_enough:
            raise SeenEnough
        if self._is_missing:
            self._environment.stdout.write(text)
        elif self._input is not None:
            self._send(self._input, text)
        else:
            self._hold(text)

    def _hold(self, text: str) -> None:
        """Keep a text back, and start the pager when the screen would be full."""
        if not self._held:
            self._begun = clock.monotonic()
        self._held.append(text)
        width, height = self._environment.size
        # How many additional rows of the screen the long lines take when they are folded.
        folded = sum([max(cell_width(line) - 1, 0) // width for line in without_colours(text).split("\n")])
        self._has_long_lines = self._has_long_lines or folded > 0
        self._lines += text.count("\n") + folded
        if self._lines >= height - 1 or (folded and self.has_table):
            self._start()

    def flush(self) -> None:
        """More output may take a while, so start the pager if text has been held back for long enough."""
        if self._held and not self._has_seen_enough and clock.monotonic() - self._begun > self._HOLD_BACK_SECONDS:
            self._start()

    def _start(self) -> None:
        self._environment.stdout.flush()
        if self._is_left():
            self._has_seen_enough = True
            raise SeenEnough  # `finish` writes what is held
        variables = {"LESSCHARSET": "utf-8", **self._environment.variables}
        if directories.is_of_caller(directories.home()):
            variables["LESSHISTFILE"] = "-"  # under sudo, less would leave a file of root's in the user's home
        if self.has_table:
            variables["LESS"] = f"-S {variables.get('LESS', '')}"  # for PAGER=less; the user's own options win
        elif self._has_long_lines and self._command == self.USUAL:
            self._command = self._WRAPPING
        self._process, self._input = start_command(self._command, variables, self._environment.is_pressed)
        lend_terminal(self._process)
        held, self._held = self._held, []
        self._send(self._input, self.heading + "".join(held))

    def _send(self, pipe: OutputStream, text: str) -> None:
        if len(self._sent) < self._PIPE_CAPACITY_BYTES:
            self._sent += text
        if self._command not in (self.USUAL, self._WRAPPING):  # another pager may show the codes of a colour
            text = without_colours(text)
        try:
            data = text.encode("utf-8", "surrogateescape")
            while data:
                data = data[pipe.write(data) :]
        except BrokenPipeError:
            self._wait()
            if not self._is_missing:
                raise SeenEnough from None

    def terminate(self) -> None:
        if self._process is not None:
            self._process.terminate()

    def _wait(self) -> int:
        """Wait until the user has left the pager. If it could not be run, write its input to the screen."""
        assert self._process is not None
        code = wait_for_end(self._process, has_terminal=True)
        if code in self._NOT_RUN_EXIT_CODES and not self._is_missing:
            self._is_missing = True
            self._environment.stdout.write(self._sent)
        return code

    def finish(self) -> str:
        """End the output, and wait until the user has left the pager. Returns what went wrong, or ""."""
        code = 0
        is_incomplete = False
        if self._input is not None:
            try:
                self._input.close()  # waits until the pager has read any output from the temporary file
            except BrokenPipeError:
                pass
            except Cancelled:
                is_incomplete = True
            code = self._wait()
        self._environment.stdout.write("".join(self._held))
        self._environment.stdout.flush()
        if is_incomplete:
            return "interrupted: the pager did not get the whole result"
        if code <= 0:  # a negative code stands for a signal, such as that of `terminate`
            return ""
        problem = "cannot be run" if self._is_missing else f"ended with {code}"
        return f"the pager {self._command!r} {problem}. To do without a pager, run .set pager ''"
