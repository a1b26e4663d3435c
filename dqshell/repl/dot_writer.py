"""Write the commands that we suggest at the prompt as dot-commands, such as `.transfer --away-from 10.0.0.1:9001`.

Any message can suggest a command, by calling `shell_command` (see shell_command.py). While the prompt runs,
app.py lets a PromptWriter write these commands, so that the user can type them without leaving:

    shell_command("dqshell", "undrain", "10.0.0.2:9001")  ->  .undrain 10.0.0.2:9001
    shell_command("dqshell", "inspect", "DIR")            ->  dqshell inspect DIR, because the prompt has no .inspect
"""

import shlex
from collections.abc import Sequence

from ..commands.framework.writer import ShellWriter
from ..commands.sql.interpreter import Interpreter
lazy from ..commands.framework.words import quoted
lazy from ..commands.prompt.dot_catalog import COMMANDS, ClusterCommand


class PromptWriter(ShellWriter):
    """Writes a command for a shell only if the user cannot type it at the prompt of this `interpreter`."""

    def __init__(self, interpreter: Interpreter) -> None:
        super().__init__(interpreter.console.environment)
        self._interpreter = interpreter

    @property
    def at_prompt(self) -> bool:
        """Whether to suggest dot-commands. A read-only session refuses most, and an ending prompt reads none."""
        return not (self._interpreter.session.readonly or self._environment.is_ending)

    def dqshell_command(self, words: tuple[str, ...]) -> str:
        line = self._as_dot_command(words) if self.at_prompt else ""
        return line or super().dqshell_command(words)

    def _as_dot_command(self, words: Sequence[str]) -> str:
        """The line to type; "" if the command needs a shell, as with -s or --help."""
        command = COMMANDS.get(words[0]) if words else None
        # With these options, dqshell has opened the database from files, so the prompt has no cluster.
        is_on_files = self.choices.options.get("directory") or self.choices.options.get("at")
        if not isinstance(command, ClusterCommand) or is_on_files:
            return ""
        rest = list(words[1:])
        # `.health --write` makes its test write in the session's database. So that database (`choices.opened`), or the
        # placeholder DATABASE, need not be named.
        if rest in (["--write", "--", "DATABASE"], ["--write", "--", self.choices.opened]):
            rest = ["--write"]
        rest = [word for word in rest if word != "--"]
        flags = {flag for option in command.options for flag in option.opts}
        if any(word.startswith("-") and word not in flags for word in rest):
            return ""
        return " ".join([f".{command.name}", *(word if shlex.quote(word) == word else quoted(word) for word in rest)])
