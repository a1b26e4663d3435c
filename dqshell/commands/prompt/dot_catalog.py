"""List the dot-commands: those of the prompt alone, and commands of the command line, on the session's cluster.

The interpreter looks each dot-command up in `COMMANDS`. `.tables` exists only at the prompt and in scripts, and is
declared in a module of this package,
or of a tool. `.nodes` is the command `dqshell nodes`, wrapped in a `ClusterCommand`. That runs
the same function, but takes the cluster and the format from the session, so it has no options such as -s and -f.
"""

from collections.abc import Sequence

from click import Option

from ...errors import Error
from ...errors.facts import EXIT_CODE_MEANINGS, ExitCode
from ..framework.call import run_at_prompt
from ..framework.catalog import COMMANDS as PROGRAM_COMMANDS
from ..framework.catalog import DOT_COMMAND_MODULES, CommandEntry, module_named, split
from ..framework.dot_command import DECLARED, DotCommandSpec, Shell
from ..framework.options import connection_options, output_options
from ..framework.parsing import options_of, together

# In the order of help.
_GROUPS = ("Database", "Look", "Maintain", "Data", "Output", "Session", "Applications", "Program", "Also")

# The options that a dot-command lacks: those for the connection and the output, apart from --wait.
_LEFT_OUT = {option.name for option in options_of(together(connection_options, output_options))} - {"wait"}


class ClusterCommand(DotCommandSpec):
    """A command of the command line as a dot-command. Its module is imported when it is used.

    Options that are `fixed` have these values, and cannot be given.
    """

    offline = True  # it makes its own connections

    def __init__(self, entry: CommandEntry, **fixed: object) -> None:
        self._entry = entry
        self._fixed = fixed
        self.name = entry.name.rpartition(" ")[2]  # "kill" for "sandbox kill"
        self.short = entry.short or self.name
        self.group = entry.group
        self.action = self._call

    # These are properties, so that the list of all commands imports none of them.
    arguments = property(lambda self: self._entry.load().arguments)
    changes = property(lambda self: self._entry.load().changes)
    text = property(lambda self: self._entry.load().text.partition("\n\nExamples:")[0])
    help = property(lambda self: self._entry.help)

    @property
    def options(self) -> list[Option]:  # type: ignore[override]
        offered = [option for option in self._entry.load().options if option.name not in _LEFT_OUT | self._fixed.keys()]
        return sorted(offered, key=lambda option: option.name == "yes")  # Tab must not begin with that one

    def run(self, shell: Shell, words: Sequence[str]) -> bool:
        """Run the command. `.plan drain NODE` is run as `.drain --dry-run NODE`."""
        if self.name == "plan":
            name, rest = split(["plan", *words])
            if name != "plan":
                return COMMANDS[name].run(shell, rest)
        return super().run(shell, words)

    def _call(self, shell: Shell, *arguments: str, **values: object) -> bool:
        """Run the command. An exit code that is not 0 stops further input, as an error does."""
        code = run_at_prompt(self._entry.load(), shell, *arguments, **self._fixed, **values)
        if not isinstance(code, ExitCode) or code is ExitCode.OK:
            return True
        if shell.console.on_terminal and not shell.reads_script:  # the user has just read what is wrong
            return shell.options.keeps_going
        message = f".{self._entry.name} has ended with exit code {int(code)}: {EXIT_CODE_MEANINGS[code]}"
        raise Error(message).amended(exit_code=code)


_ALL = [command for name in DOT_COMMAND_MODULES for command in DECLARED[module_named(name).__name__]]
_ALL += [ClusterCommand(entry) for entry in PROGRAM_COMMANDS.values() if entry.at_prompt]
_ALL.sort(key=lambda command: _GROUPS.index(command.group))
COMMANDS: dict[str, DotCommandSpec] = {command.name: command for command in _ALL}
