"""Fit click to dqshell: its errors, its values, and the habits of sqlite3's dot-commands."""

from __future__ import annotations

import inspect
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any

import click

from ...errors import Cancelled, Error, InterfaceError

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem


Values = dict[str, Any]  # of options, by name

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

ORDER = "order"  # among the values: the name of each option that was given, in the order of the command line
OVERRIDDEN = "overridden"  # in a context's `meta`: a notice for each option of which only the last value is used


class Kind(click.ParamType):  # type: ignore[type-arg]
    """The type of a value: "NODE", "FILE", "json|text". The name selects what Tab offers.

    `read` raises ValueError with what was expected, and perhaps with advice.
    """

    def __init__(self, name: str, read: Callable[[str], object] = str) -> None:
        self.name = name
        self.read = read

    def get_metavar(self, *_: object, **__: object) -> str:  # click 8.2 added a parameter
        return self.name

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> object:
        try:
            return self.read(value) if isinstance(value, str) else value
        except ValueError as error:
            expected, *advice = error.args
            flag = param.opts[-1] if param else self.name
            raise InterfaceError(f"{flag}: expected {expected}, not {value!r}", advice=" ".join(advice)) from None

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        found: list[CompletionItem] = ctx.obj.candidates(self.name, ctx, incomplete)
        return found


class Command(click.Command):
    """A command of the command line. Its function gets a `Call`, the arguments, and the options that it names.

    changes  it may change a cluster or its data, so a read-only session refuses it
    """

    def __init__(self, name: str, changes: bool = False, **more: Any) -> None:
        super().__init__(name, **{**more, "add_help_option": False})
        self.changes = changes
        self.text = inspect.cleandoc(self.help or "")
        self.options = [one for one in self.params if isinstance(one, click.Option) and not one.hidden]
        self.positional = [one for one in self.params if isinstance(one, click.Argument)]
        self.arguments = " ".join(one.metavar or _metavar(one) for one in self.positional)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Raises InterfaceError."""
        words = list(args)  # click empties its list
        name = ctx.command_path.rstrip()
        try:
            rest = super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            raise self._unknown(error.option_name, name) from None
        except click.BadOptionUsage as error:
            option = next(one for one in self.params if error.option_name in one.opts)
            what = f"needs a value: {option.type.name}" if takes_value(option) else "takes no value"
            raise InterfaceError(f"{error.option_name} {what}") from None
        except click.UsageError:
            usage = f"{name} [OPTIONS] {self.arguments}".rstrip()
            raise InterfaceError(f"usage: {usage}", advice=f"{name} --help explains it.") from None
        typed = list(_in_order(self.params, words, ctx.allow_interspersed_args))
        ctx.meta[ORDER] = [option.name for option, _ in typed]
        ctx.meta[OVERRIDDEN] = list(_overridden(self.options, typed))
        return rest

    def _unknown(self, flag: str, command: str) -> InterfaceError:
        from difflib import get_close_matches  # only a mistake needs it

        known = [flag for option in self.options for flag in option.opts]
        near = get_close_matches(flag, known, 3, 0.75)
        if not near and len(flag) > 2:  # it may be an abbreviation
            near = [one for one in known if one.startswith(flag)]
        if near:
            advice = f"Did you mean {' or '.join(near)}?"
        elif command.startswith("."):
            advice = f"Options: {', '.join(map(long, self.options))}."
        else:
            advice = f"{command} --help lists all."
        return InterfaceError(f"{command} has no option {flag}", advice=advice)

    def values(self, ctx: click.Context) -> Values:
        """The values of the options. An argument DATABASE must not be taken for the setting of that name."""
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
        """Call the function. It may return an exit code. Raises Error."""
        assert self.callback is not None
        keywords = inspect.getfullargspec(self.callback).kwonlyargs
        words = list(words)
        for place, argument in enumerate(self.positional[: len(words)]):
            if argument.type.name == "DATABASE":
                words[place] = call.database_named(words[place])
        try:
            return self.callback(call, *words, **{name: call.values[name] for name in keywords})
        except (Error, Cancelled):
            call.end_progress()  # another console reports the error
            raise


def _in_order(
    params: Sequence[click.Parameter], words: Sequence[str], allow_interspersed: bool
) -> Iterator[tuple[click.Option, str | None]]:
    """Each use of an option among the words, with its value as it was typed; None if it has none.

    Click tells only the final value of each option. That is not enough to run `-e A --read B -e C` in this order, or to
    notice that `-f csv -f json` drops a value. Mistakes are skipped here, because click reports them.
    """
    by_flag = {flag: one for one in params if isinstance(one, click.Option) for flag in one.opts}
    rest = deque(words)
    while rest:
        word = rest.popleft()
        if word == "--" or not (allow_interspersed or _looks_like_option(word)):
            return
        for option, value in _options_in(word, by_flag):
            if not takes_value(option):
                # Some flags stand for a value, as -csv does for --format csv.
                yield option, option.flag_value if isinstance(option.flag_value, str) else None
            elif value is not None:
                yield option, value
            elif _may_lack_value(option) and (not rest or _looks_like_option(rest[0])):
                yield option, None
            elif rest:
                yield option, rest.popleft()


def _options_in(word: str, by_flag: Mapping[str, click.Option]) -> Iterator[tuple[click.Option, str | None]]:
    """The options in one word, such as --format=csv or -Hqfcsv, each with the value that is attached to it."""
    if not _looks_like_option(word):
        return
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


def _may_lack_value(option: click.Option) -> bool:
    """Whether its value is optional, as in `--watch [SECONDS]`."""
    return option.type.name.startswith("[")


def _overridden(options: Iterable[click.Option], typed: Sequence[tuple[click.Option, str | None]]) -> Iterator[str]:
    """A notice for each option that takes one value, but was given several."""
    for option in options:
        values = {value for one, value in typed if one.name == option.name}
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
    return [one for one in command.params if isinstance(one, click.Option)]


def is_among(option: click.Option, decorator: Decorator) -> bool:
    """Whether a command has this option from that decorator."""
    return any((one.opts, one.help) == (option.opts, option.help) for one in options_of(decorator))


def takes_value(option: click.Parameter) -> bool:
    return isinstance(option.type, Kind)


def long(option: click.Option) -> str:
    """The last flag and the value, as a dot-command has them: "--format MODE"."""
    return f"{option.opts[-1]} {option.type.name}" if takes_value(option) else option.opts[-1]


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
    notice: Callable[[str], object] = str,
) -> tuple[Values, list[str]]:
    """The options of a dot-command that were given, the last one last, and the other words. Raises InterfaceError.

    As in sqlite3, a whole name may follow one dash, and a negative number is no option. The value of an option without
    one is how often it was given. `before`: no options follow the first word. `notice` hears of overridden values.
    """
    flags = {flag for option in options for flag in option.opts}
    spelled_out = []
    for word in words:
        lacks_a_dash = word.startswith("-") and f"-{word.partition('=')[0]}" in flags
        spelled_out.append(f"-{word}" if lacks_a_dash else word)
    # Click takes a negative number for an unknown option. It leaves those among the arguments if it may ignore them.
    has_number = any(word[:1] == "-" and word[1:2].isdigit() for word in words)
    ctx = read(options, spelled_out, command, allow_interspersed_args=not before, ignore_unknown_options=has_number)
    for text in ctx.meta[OVERRIDDEN]:
        notice(text)
    given: Values = {}
    for name in ctx.meta[ORDER]:
        earlier = given.pop(name, 0)  # so that its last use decides its place
        given[name] = earlier + 1 if ctx.params[name] is True else ctx.params[name]
    return given, ctx.args
