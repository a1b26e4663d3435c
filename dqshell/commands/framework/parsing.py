"""Fit click to dqshell: its errors, its values, and the habits of sqlite3's dot-commands."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from difflib import get_close_matches
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from ...errors import Cancelled, Error, InterfaceError

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem


Values = dict[str, Any]  # of options, by name

Decorator = Callable[[Callable[..., Any]], Callable[..., Any]]

ORDER = "order"  # among the values: the name of each option that was given, in the order of the command line
OVERRIDDEN = "overridden"  # in a context's `meta`: a notice for each option of which only the last value is used


class _Given(NamedTuple):
    """An option where it was typed. `text`: its value; None if it takes none."""

    name: str
    text: str | None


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
        given, name = list(args), ctx.command_path.rstrip()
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
        order = list(_in_order(self.params, given, ctx.allow_interspersed_args))
        ctx.meta[ORDER] = [one.name for one in order]
        ctx.meta[OVERRIDDEN] = list(_overridden(self.options, order))
        return rest

    def _unknown(self, flag: str, command: str) -> InterfaceError:
        known = [flag for option in self.options for flag in option.opts]
        near = get_close_matches(flag, known, 3, 0.75) or [
            one for one in known if len(flag) > 2 and one.startswith(flag)
        ]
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
        words = [ctx.params[str(one.name)] for one in self.positional]
        words = [word for one in words for word in (one if isinstance(one, tuple) else [one]) if word is not None]
        return self.run(ctx.obj.call(self, ctx), words)

    def run(self, call: Any, words: Sequence[str]) -> object:
        """Call the function. It may return an exit code. Raises Error."""
        assert self.callback is not None
        keywords = inspect.getfullargspec(self.callback).kwonlyargs
        kinds = [one.type.name for one in self.positional]
        words = [
            call.database_named(word) if kinds[at : at + 1] == ["DATABASE"] else word for at, word in enumerate(words)
        ]
        try:
            return self.callback(call, *words, **{name: call.values[name] for name in keywords})
        except (Error, Cancelled):
            call.end_progress()  # another console reports the error
            raise


def _in_order(params: Sequence[click.Parameter], words: Sequence[str], goes_on: bool) -> Iterator[_Given]:
    """The options among the words. Click keeps no order between different options, so it reads them one by one here.

    `goes_on`: options may follow an argument.
    """
    options = [one for one in params if isinstance(one, click.Option)]
    rest = list(reversed(words))
    while rest and (word := rest.pop()) != "--":
        if not word.startswith("-") or word == "-":
            if not goes_on:
                return
            continue
        possible = [one for one in options if any(flag.lstrip("-") in word for flag in one.opts)]
        try:
            yield from _as_typed(possible, [word])
        except click.BadOptionUsage:  # its value is the next word, or missing
            with suppress(click.BadOptionUsage):
                yield from _as_typed(possible, [word, *rest[-1:]])
            del rest[-1:]


def _as_typed(options: Sequence[click.Option], words: list[str]) -> list[_Given]:
    """The options in one word, such as -vvf, which the next word may complete. Raises click.BadOptionUsage."""
    params: list[click.Parameter] = [
        click.Option([*one.opts, f"number_{number}"], count=not takes_value(one)) for number, one in enumerate(options)
    ]
    command = click.Command("", params=params, add_help_option=False)
    ctx = command.make_context("", words, ignore_unknown_options=True, allow_extra_args=True)
    found = []
    for name, value in ctx.params.items():
        option = options[int(name.removeprefix("number_"))]
        if takes_value(option):
            found += [_Given(str(option.name), value)] if value is not None else []
        else:
            fixed = option.flag_value if isinstance(option.flag_value, str) else None  # as -csv has
            found += [_Given(str(option.name), fixed)] * value
    return found


def _overridden(options: Iterable[click.Option], order: Sequence[_Given]) -> Iterator[str]:
    """A notice for each option that takes one value, but was given several."""
    for option in options:
        if not option.multiple and len({one.text for one in order if one.name == option.name}) > 1:
            yield f"{option.opts[-1]} was given more than once; only its last value is used"


def _metavar(argument: click.Argument) -> str:
    name = argument.type.name + ("..." if argument.nargs == -1 else "")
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
    changed = [f"-{word}" if word[:1] == "-" and f"-{word.partition('=')[0]}" in flags else word for word in words]
    has_number = any(word[:1] == "-" and word[1:2].isdigit() for word in words)
    ctx = read(options, changed, command, allow_interspersed_args=not before, ignore_unknown_options=has_number)
    for text in ctx.meta[OVERRIDDEN]:
        notice(text)
    given: Values = {}
    for name in ctx.meta[ORDER]:
        earlier = given.pop(name, 0)
        given[name] = earlier + 1 if ctx.params[name] is True else ctx.params[name]
    return given, ctx.args
