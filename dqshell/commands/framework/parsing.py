"""Adapt click to dqshell: its errors, its parameter types, and the syntax of sqlite3's dot-commands.

Every command is declared with `@click.command(cls=Command)`. Beyond what click does, a `Command`:

- raises our InterfaceError for a usage error, with advice such as the option that was probably meant;
- records the order of the options, so that `-e A --read B -e C` runs in this order;
- calls its function with a `Call` (see call.py), and prints the `CommandResult` that the function returns.

`ValueKind` is the type of an argument or of an option's value. Its name, such as NODE, appears in the help, and selects
what Tab offers. `read`, `peek` and `given_options` parse words by a list of options, without running a command.
"""

import inspect
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple

import click
lazy from click.shell_completion import CompletionItem

from ...errors import Error, InterfaceError
from ...errors.classes import Cancelled
from ...shell_command import shell_command
from .result import CommandResult
lazy from .other_tools import instead_of_option

type Values = dict[str, Any]  # of options, by name

type Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

ORDER = "order"  # a key of `call.values` and of a context's `meta`: the names of the given options, in their order
OVERRIDDEN = "overridden"  # in a context's `meta`: a notice for each option of which only the last value is used


class ValueKind(click.ParamType):  # type: ignore[type-arg]
    """The type of a value: "NODE", "FILE", "json|text". The name selects what Tab offers.

    `read` converts the text. For a bad text, it raises ValueError(what was expected), or ValueError(what was expected,
    advice).
    """

    def __init__(self, name: str, read: Callable[[str], object] = str) -> None:
        self.name = name
        self.read = read

    def get_metavar(self, param: click.Parameter, ctx: click.Context) -> str:
        return self.name

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> object:
        if not isinstance(value, str):  # click also passes defaults, and values that are converted already
            return value
        try:
            return self.read(value)
        except ValueError as error:
            expected, *advice = error.args
            flag = param.opts[-1] if param else self.name
            raise InterfaceError(f"{flag}: expected {expected}, not {value!r}", advice=" ".join(advice)) from None

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        candidates: list[CompletionItem] = ctx.obj.candidates(self.name, ctx, incomplete)
        return candidates


class PathKind(ValueKind):
    """The type of every value that names a file or a directory, so that "-" is never taken for a name.

    With a `refusal`, which gives the reason, "-" is an error. Otherwise the command gets it, and uses stdin or stdout.
    """

    def __init__(self, name: str, refusal: str | None, read: Callable[[str], object] = str) -> None:
        super().__init__(name, read)
        self.refusal = refusal

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> object:
        if value == "-" and self.refusal:
            what = param.opts[-1] if isinstance(param, click.Option) else self.name
            raise InterfaceError(
                f'{what} cannot be "-": {self.refusal}',
                advice='Give a path. For a file or directory that is named "-", write ./-',
            )
        return super().convert(value, param, ctx)


FILE_OR_STREAM = PathKind("FILE", None)
DIRECTORY = PathKind("DIR", "standard input or output cannot stand for a directory")

# A database whose place among the arguments varies, as in "[DATABASE] FILE". The command itself looks it up.
DATABASE_OR_NEXT = ValueKind("DATABASE")

_FORMATS_OF_OTHER_TOOLS = ("csv", "json")


class Command(click.Command):
    """A command of the command line. Its function gets a `Call`, the arguments, and the options that it names."""

    def __init__(self, name: str, changes: bool = False, **more: Any) -> None:
        super().__init__(name, **{**more, "add_help_option": False})
        self.changes = changes  # it may change a cluster or its data, so a read-only session refuses it
        self.text = inspect.cleandoc(self.help or "")
        self.options = [param for param in self.params if isinstance(param, click.Option) and not param.hidden]
        self.positional = [param for param in self.params if isinstance(param, click.Argument)]
        self.arguments = " ".join(argument.metavar or _metavar(argument) for argument in self.positional)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the words, and note the order of the options. Raises InterfaceError in place of click's errors."""
        name = ctx.command_path.rstrip()
        typed = list(option_words(self.params, args, ctx.allow_interspersed_args))
        try:
            rest = super().parse_args(ctx, _with_long_flags(args, typed))
        except click.NoSuchOption as error:
            if respelled := self._with_our_format(args, error.option_name):
                return self.parse_args(ctx, respelled)
            raise self._unknown_option(error.option_name, name) from None
        except click.BadOptionUsage as error:
            option = next(param for param in self.params if error.option_name in param.opts)
            if takes_value(option):
                raise InterfaceError(f"{error.option_name} needs a value: {option.type.name}") from None
            raise InterfaceError(f"{error.option_name} takes no value") from None
        except click.UsageError:
            usage = f"{name} [OPTIONS] {self.arguments}".rstrip()
            raise InterfaceError(f"usage: {usage}", advice=f"`{name} --help` explains it.") from None
        uses = [use for word in typed for use in word.uses]
        ctx.meta[ORDER] = [option.name for option, _ in uses]
        ctx.meta[OVERRIDDEN] = list(_override_notices(self.options, uses))
        return rest

    def _with_our_format(self, words: Sequence[str], unknown: str) -> list[str]:
        """Translate an `unknown` option that other tools have into ours: `--json` and `-o json` become `--format json`.

        The same holds for csv, and `--header` becomes `--headers`. Returns all the words, or [] if there is no
        translation.
        """
        if "--format" not in _by_flag(self.params) or words.count(unknown) != 1:
            return []
        index = words.index(unknown)
        before, behind = words[:index], words[index + 1 :]
        if unknown.removeprefix("--") in _FORMATS_OF_OTHER_TOOLS:
            return [*before, "--format", unknown.removeprefix("--"), *behind]
        if unknown == "--header" and "--headers" in _by_flag(self.params):
            return [*before, "--headers", *behind]
        if unknown in ("-o", "--output") and behind and behind[0] in _FORMATS_OF_OTHER_TOOLS:
            return [*before, "--format", *behind]
        return []

    def _unknown_option(self, flag: str, command: str) -> InterfaceError:
        """The error for an unknown option, with the likeliest advice."""
        known = [flag for option in self.options for flag in option.opts]
        shown = flag if flag.isprintable() else repr(flag)
        message = f"{command} has no option {shown}"
        if hint := instead_of_option(flag, known, self.arguments):
            advice = hint
        elif command.startswith("."):
            advice = f"Options: {', '.join(map(long, self.options))}."
        elif "--execute" in known:  # this is `dqshell sql`, whose name users usually leave out
            usage = shell_command("dqshell", "sql", "--help")
            message = f"the option {shown} is in the wrong place, or unknown"
            advice = f"An option of a command must follow the name of that command. `{usage}` lists those for SQL."
        else:
            advice = f"`{command} --help` lists all options."
        return InterfaceError(message, advice=advice)

    def values(self, ctx: click.Context) -> Values:
        """The values of the options only. An argument DATABASE is left out, or it would be taken for --database."""
        return {str(option.name): ctx.params.get(str(option.name)) for option in self.options}

    def invoke(self, ctx: click.Context) -> object:
        words: list[str] = []
        for argument in self.positional:
            value = ctx.params[str(argument.name)]
            if isinstance(value, tuple):  # of an argument that can be repeated
                words += value
            elif value is not None:
                words.append(value)
        return self.run(ctx.obj.call(self, ctx), words)

    def run(self, call: Any, words: Sequence[str]) -> object:
        """Call the function, and print its CommandResult. Returns its exit code, if any. Raises Error.

        The function gets the arguments in their order, and those options that it has as keyword-only parameters. A
        DATABASE argument is resolved first. It is also noted in `choices.opened`, so that suggested commands name it.
        """
        assert self.callback is not None
        keywords = inspect.getfullargspec(self.callback).kwonlyargs
        words = list(words)
        for index, argument in enumerate(self.positional[: len(words)]):
            if argument.type.name == "DATABASE" and argument.type is not DATABASE_OR_NEXT:
                words[index] = call.database_named(words[index])
                if not call.at_prompt:
                    call.environment.choices.opened = words[index]
        try:
            with call.resources:
                result = self.callback(call, *words, **{name: call.values[name] for name in keywords})
        except (Error, Cancelled) as error:
            call.end_with(error)
            raise
        if isinstance(result, CommandResult):
            call.show(result)
            return result.exit_code
        return result


class OptionWord(NamedTuple):
    """A word that click takes for options, such as -Hqf, and its `place` among the words.

    `uses` has the known options in it, each with its value as it was typed, which may be the next word. A switch has
    None, or the value that it stands for, as -csv does for --format csv.
    """

    place: int
    text: str
    uses: list[tuple[click.Option, str | None]]


def option_words(
    params: Sequence[click.Parameter], words: Sequence[str], allow_interspersed: bool = True
) -> Iterator[OptionWord]:
    """The words that click takes for options, in their order.

    Click tells only the final value of each option. That is not enough to run `-e A --read B -e C` in this order, or to
    notice that `-f csv -f json` drops a value. Mistakes are skipped here, because click reports them.
    """
    by_flag = _by_flag(params)
    rest = deque(words)
    while rest and rest[0] != "--":
        place, word = len(words) - len(rest), rest.popleft()
        if not _looks_like_option(word):
            if allow_interspersed:
                continue
            return
        uses = []
        for option, value in _options_in(word, by_flag):
            if not takes_value(option):
                value = option.flag_value if isinstance(option.flag_value, str) else None
            elif value is None and rest and _is_value_of(option, rest[0]):
                value = rest.popleft()
            uses.append((option, value))
        yield OptionWord(place, word, uses)


def _with_long_flags(words: Sequence[str], typed: Iterable[OptionWord]) -> list[str]:
    """A copy of the words with --servers for -s, and so on.

    This only saves time. Click first tries each short flag as a long one, and builds an error for that, which imports
    two slow modules.
    """
    words = list(words)
    for word in typed:
        for option, _ in word.uses:
            # The last word may lack its value, and then the error must show it as it was typed.
            if word.text in option.opts and word.place < len(words) - 1:
                words[word.place] = option.opts[-1]
    return words


def _by_flag(params: Sequence[click.Parameter]) -> dict[str, click.Option]:
    return {flag: param for param in params if isinstance(param, click.Option) for flag in param.opts}


def _options_in(word: str, by_flag: Mapping[str, click.Option]) -> Iterator[tuple[click.Option, str | None]]:
    """The options in one word, such as --format=csv or -Hqfcsv, each with the value that is attached to it."""
    flag, equals, value = word.partition("=")
    if flag in by_flag and len(flag) > 2:  # a long option, with two dashes or with one
        yield by_flag[flag], value if equals else None
    elif not word.startswith("--"):
        for end, letter in enumerate(word[1:], 2):
            option = by_flag.get(f"-{letter}")
            if option is not None and takes_value(option):
                yield option, word[end:] or None
                return
            if option is not None:
                yield option, None


def _looks_like_option(word: str) -> bool:
    return word.startswith("-") and word != "-"


def _is_value_of(option: click.Option, next_word: str) -> bool:
    """Whether an option takes the next word. An optional value, as in `--watch [SECONDS]`, is never an option."""
    return not (option.type.name.startswith("[") and _looks_like_option(next_word))


def _override_notices(
    options: Iterable[click.Option], uses: Sequence[tuple[click.Option, str | None]]
) -> Iterator[str]:
    """A notice for each option that takes one value, but was given several."""
    for option in options:
        values = {value for used, value in uses if used.name == option.name}
        if len(values) > 1 and not option.multiple:
            yield f"{option.opts[-1]} was given more than once; only its last value is used"


def _metavar(argument: click.Argument) -> str:
    name = argument.type.name
    if argument.nargs == -1:
        name += "..."
    return name if argument.required else f"[{name}]"


def together(*decorators: Decorator) -> Decorator:
    """Join decorators of options into one. Help shows the options in this order."""

    def decorate(function: Callable[..., Any]) -> Callable[..., Any]:
        for decorator in reversed(decorators):
            function = decorator(function)
        return function

    return decorate


@cache
def options_of(decorator: Decorator) -> list[click.Option]:
    """The options that a decorator declares, the hidden ones too."""
    command = click.command()(decorator(lambda: None))
    return [param for param in command.params if isinstance(param, click.Option)]


def is_among(option: click.Option, decorator: Decorator) -> bool:
    """Whether the decorator declares this option, with the same flags and the same help."""
    return any((declared.opts, declared.help) == (option.opts, option.help) for declared in options_of(decorator))


def takes_value(option: click.Parameter) -> bool:
    return isinstance(option.type, ValueKind)


def long(option: click.Option) -> str:
    """The last flag and the value, as a dot-command has them: "--format MODE"."""
    flag = option.opts[-1]
    if takes_value(option):
        return f"{flag} {option.type.name}"
    return flag


def read(
    options: Iterable[click.Option], words: Sequence[str], name: str = "dqshell", **settings: Any
) -> click.Context:
    """Read words by these options. The other words are `args` of the result. Raises InterfaceError."""
    return Command(name, params=list(options)).make_context(name, list(words), allow_extra_args=True, **settings)


def peek(options: Iterable[click.Option], words: Sequence[str], **settings: Any) -> click.Context:
    """Like `read`, but ignore all mistakes."""
    return read(options, words, resilient_parsing=True, ignore_unknown_options=True, **settings)


def given_options(
    words: Sequence[str],
    options: Sequence[click.Option],
    command: str,
    before: bool = False,
    notice: Callable[[str], object] = lambda _text: None,
) -> tuple[Values, list[str]]:
    """Read the words of a dot-command. Raises InterfaceError.

    Returns the options that were given, in the order of their last use, and the other words. The value of a flag is how
    often it was given. As in sqlite3, a whole name may follow one dash, and a negative number is no option.

    With `before`, options must stand before the first other word. `notice` is called for each overridden value.
    """
    flags = {flag for option in options for flag in option.opts}
    spelled_out = []
    for word in words:
        lacks_a_dash = word.startswith("-") and f"-{word.partition('=')[0]}" in flags
        if lacks_a_dash:
            word = f"-{word}"
        spelled_out.append(word)
    # Click takes a negative number for an unknown option. It leaves those among the arguments if it may ignore them.
    has_number = any(word[:1] == "-" and word[1:2].isdigit() for word in words)
    ctx = read(options, spelled_out, command, allow_interspersed_args=not before, ignore_unknown_options=has_number)
    for text in ctx.meta[OVERRIDDEN]:
        notice(text)
    given: Values = {}
    for name in ctx.meta[ORDER]:
        earlier = given.pop(name, 0)  # so that its last use decides its place
        if ctx.params[name] is True:
            given[name] = earlier + 1
        else:
            given[name] = ctx.params[name]
    return given, ctx.args
