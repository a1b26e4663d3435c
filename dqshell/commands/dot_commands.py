"""List the dot-commands: those of the prompt alone, and commands of the command line, on the session's cluster."""

from __future__ import annotations

from ..errors import EXIT_CODE_MEANINGS, Error, ExitCode
from . import data, program, session  # noqa: F401  they declare commands
from .call import AtPrompt
from .command import DECLARED, Command
from .declared import COMMANDS as EVERYWHERE
from .declared import Declared, check_number, split
from .options import CONNECTION, OUTPUT, YES, parse

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .command import Shell
    from .options import Values

_GROUPS = ("Database", "Session", "Data", "Output", "Program")  # in the order of help, after "Cluster"

# Settings of the session, and options for scripts. Only --wait is offered.
_LEFT_OUT = {option.name for option in (*CONNECTION, *OUTPUT, YES)} - {"wait"}


class ClusterCommand(Command):
    """A command of the command line as a dot-command. Its module is imported when it is used.

    `fixed`: the values of options that cannot be given.
    """

    def __init__(self, declared: Declared, group: str = "Cluster", **fixed: object) -> None:
        self._declared = declared
        self._fixed = fixed
        options = [option for option in declared.options if option.name not in _LEFT_OUT | fixed.keys()]
        usage = f"{declared.name.rpartition(' ')[2]} {declared.arguments}"
        super().__init__(usage, group, self._call, options=options, offline=True, changes=declared.changes)

    @property
    def text(self) -> str:
        return self._declared.text.partition("\n\nExamples:")[0]

    @property
    def help(self) -> str:
        return self._declared.help

    def given(self, words: Sequence[str]) -> tuple[Values, Sequence[str]]:
        values, arguments = parse(words, self.options, f".{self.name}", at_prompt=True)
        check_number(arguments, self.arguments, self.usage, f".help {self.name}")
        return values, arguments

    def run(self, shell: Shell, words: Sequence[str]) -> bool:
        if self.name == "plan":
            name, rest = split(["plan", *words])
            if name != "plan":
                return COMMANDS[name].run(shell, rest)
        return super().run(shell, words)

    def _call(self, shell: Shell, *arguments: str, **values: object) -> None:
        """Run the command. An exit code that is not 0 is an error here."""
        defaults = {option.name: option.default for option in self._declared.options}
        code = self._declared.run(AtPrompt(shell, {**defaults, **self._fixed, **values}), arguments)
        if isinstance(code, ExitCode) and code is not ExitCode.OK:
            error = Error(EXIT_CODE_MEANINGS[code])
            error.exit_code = code
            raise error


COMMANDS: dict[str, Command] = {
    **{name: ClusterCommand(declared) for name, declared in EVERYWHERE.items() if declared.at_prompt},
    **{name: command for group in _GROUPS for name, command in DECLARED.items() if command.group == group},
}
