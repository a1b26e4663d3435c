"""Write the commands that we suggest on the command line: with the user's options, and with sudo if it was typed.

Any message can suggest a command, by calling `shell_command` (see shell_command.py). While dqshell runs,
cli/main.py lets a ShellWriter write these commands. After `sudo dqshell -C prod drain 10.0.0.2:9001`:

    shell_command("dqshell", "undrain", "10.0.0.2:9001")  ->  sudo dqshell undrain 10.0.0.2:9001 -C prod

Most runs suggest nothing, so the modules that do the work are imported only when a command is written.
"""

from functools import cached_property

from ...shell_command import CommandWriter, Sudo, UserChoices, exact_command, without_needless_dashes
from ...system.environment import Environment
lazy from .kept_options import missing_options
lazy from .kept_sudo import typed_sudo


class ShellWriter(CommandWriter):
    """Writes commands for the shell from which the user has started the run with this `environment`."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment

    @property
    def choices(self) -> UserChoices:
        return self._environment.choices

    @cached_property
    def sudo(self) -> Sudo | None:
        if "SUDO_COMMAND" not in self._environment.variables:
            return None
        return typed_sudo(self._environment.variables)

    def dqshell_command(self, words: tuple[str, ...]) -> str:
        if not self.choices.command:
            return super().dqshell_command(words)
        words = without_needless_dashes(words)
        end = words.index("--") if "--" in words else len(words)
        return exact_command("dqshell", *words[:end], *missing_options(self.choices, words), *words[end:])
