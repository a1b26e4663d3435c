r"""Implement psql's backslash commands. Each either works as in psql, or says that it is not supported.

Most of them translate their arguments, and call a dot-command through `_dot`: `\i setup.sql` runs `.read setup.sql`.
`_command("i include", "FILE")` declares one with its names and its arguments. The interpreter calls `find_psql` for
each line that begins with a backslash. help_topics.py has their help. A command that is `offline` does not need the
session. An argument LINE takes the rest of the line as it is.
"""

from collections.abc import Callable
from copy import copy
from functools import partial

from ...errors import InterfaceError
from ...output.output_file import OutputFile
from ...output.recent import RecentStatement
from ...sql.description import COLUMNS, Description, definition_of, relations
from ...sql.habits import PSQL_HELP, hint_for_psql
from ...sqltext.schema import SchemaObject
from ..framework.call import run_at_prompt
from ..framework.catalog import ToolFunction
from ..framework.dot_command import Action, DotCommandSpec, Shell, on_off
from ..framework.words import on_or_off
from .help_topics import MANUAL
from .other_shells import columns_query, is_of_mysql
from .psql_formats import encoding, expanded, field_separator, set_format, toggle_format, tuples_only
from .psql_lists import QUERIES, list_objects, list_rows, show, show_view, tell
from .psql_words import beside, path_of, plain, psql_words, schema_and_name
from .watching import watch
lazy from ..cluster.databases_command import databases

# The commands that get their suffix, a + or an S. All others ignore it.
_LISTS = ("d", "dt", "di")


class PsqlCommand(DotCommandSpec):
    """Its name begins with the backslash."""

    def words(self, rest: str) -> list[str]:
        if self.kinds == ["LINE"] or (self.kinds == ["FILE"] and rest.startswith("|")):
            return [rest] if rest else []
        return psql_words(rest if self.kinds == ["TEXT"] else rest.rstrip("; "))

    def misused(self) -> InterfaceError:
        hint = hint_for_psql(self.name[1:])
        if not self.arguments:
            return InterfaceError(f"{self.name} takes no arguments in dqshell", advice=hint)
        return InterfaceError(f"usage: {self.name} {self.arguments}", advice=f"dqshell supports only this form. {hint}")


_COMMANDS: dict[str, PsqlCommand] = {}


def find_psql(line: str) -> tuple[DotCommandSpec, list[str]]:
    """Find the command in a line that begins with a backslash, and split its arguments. Raises InterfaceError."""
    name, *rest = line.split(maxsplit=1)
    bare = name[1:].rstrip(";+S")
    command = _COMMANDS.get(bare)
    if command is None:
        raise InterfaceError(f"{name} is unknown here", advice=hint_for_psql(bare))
    if bare in _LISTS:
        command = copy(command)
        command.action = partial(command.action, suffix=name.removeprefix(f"\\{bare}").rstrip(";"))
    return command, command.words("".join(rest))


def _command(names: str, arguments: str = "", offline: bool = False) -> Callable[[Action], Action]:
    def declare(action: Action) -> Action:
        for name in names.split():
            _COMMANDS[name] = PsqlCommand(f"\\{name} {arguments}", "", action, offline=offline)
        return action

    return declare


def _dot(name: str, shell: Shell, *words: str) -> bool:
    return shell.commands[name].run(shell, words)


_command("!", "LINE", offline=True)(partial(_dot, "shell"))
_command("conninfo", offline=True)(partial(_dot, "show"))
_command("e edit")(partial(_dot, "edit"))
_command("q quit", "[CODE]", offline=True)(partial(_dot, "quit"))
_command("s", "[N]", offline=True)(partial(_dot, "last"))
_command("errverbose", offline=True)(partial(_dot, "last"))
_command("r reset", offline=True)(lambda shell: None)  # only the prompt can have an unfinished statement to discard


@_command("?", "[TOPIC]", offline=True)
def _topics(shell: Shell, *topic: str) -> None:
    if topic in (("commands",), ("options",), ("variables",)):  # those of psql
        topic = ("backslash",)
    _dot("help", shell, *topic)


@_command("h help", "[WORD...]", offline=True)
def _help(shell: Shell, *words: str) -> None:
    if not words:
        _dot("help", shell)
        return
    topic = " ".join(words)
    try:
        _dot("help", shell, topic)
    except InterfaceError:  # the user means SQL, so a dot-command with a similar name would be no help
        advice = f"dqlite runs SQLite's SQL: see {MANUAL}\n.help lists the commands."
        raise InterfaceError(f"there is no help on {topic!r}", advice=advice) from None


@_command("c connect u", "[DATABASE]")
def _connect(shell: Shell, database: str = "-") -> None:
    if "=" in database or "://" in database:
        raise InterfaceError(
            r"\c takes no connection string, only a database", advice="To connect to an address, use .connect."
        )
    _dot("use", shell, shell.session.database if database == "-" else plain(database))


# What the database contains.


@_command("l list", offline=True)
def _list_databases(shell: Shell) -> None:
    if shell.is_on_files:
        _dot("databases", shell)
        return
    if not shell.session.members:  # only a connection shows that the session's own database exists
        shell.session.connect()
    run_at_prompt(databases, shell)


_command("dt", "[PATTERN]")(partial(list_objects, ["table"]))
_command("di", "[PATTERN]")(partial(list_objects, ["index"]))
_command("dv", "[PATTERN]")(partial(list_objects, ["view"]))
_command("sv", "VIEW")(show_view)
for _name, _sql in QUERIES.items():
    _command(_name, "[PATTERN]")(partial(list_rows, _sql))


@_command("dp z", "[PATTERN]")
def _privileges(shell: Shell, pattern: str = "*") -> None:
    shell.console.notice("dqlite has no privileges: whoever can connect may read and change every table")
    _dot("tables", shell, schema_and_name(pattern)[1].replace("*", "%"))


@_command("d", "[PATTERN]")
def _describe(shell: Shell, pattern: str = "", *, suffix: str = "") -> None:
    """Show people what psql shows them. Programs get the columns and the names of the indexes."""
    if not pattern:
        if suffix:
            list_objects(["table", "view"], shell, suffix=suffix)
        else:
            _dot("tables", shell)
        return
    console = shell.console
    for relation in relations(shell.session, schema_and_name(pattern)[1]):
        if relation.kind in ("index", "trigger"):
            _describe_index_or_trigger(shell, relation)
            continue
        if not console.is_for_a_person:
            result = shell.session.run(columns_query(relation.name))
            show(shell, result.columns or [], result.fetchall())
            _dot("indexes", shell, relation.name)
            continue
        description = Description(shell.session, relation)
        kind = "virtual table" if relation.is_virtual else relation.kind
        console.line(f"{kind} {relation.name}")
        if description.columns:
            console.show(COLUMNS, description.columns)
        for title, lines in description.facts.items():
            console.line(f"{title}:")
            for line in lines:
                console.line(f"  {line}")


def _describe_index_or_trigger(shell: Shell, relation: SchemaObject) -> None:
    definition = definition_of(shell.session, relation)
    if not shell.console.is_for_a_person:
        show(
            shell, ["type", "name", "table", "definition"], [(relation.kind, relation.name, relation.table, definition)]
        )
        return
    shell.console.line(f"{relation.kind} {relation.name} on {relation.table}")
    shell.console.line("Definition:")
    for line in definition.splitlines():
        shell.console.line(f"  {line}")


# Input and output.


@_command("i include", "FILE")
def _include(shell: Shell, file: str) -> bool:
    return _dot("read", shell, path_of(file))


@_command("ir include_relative", "FILE")
def _include_relative(shell: Shell, file: str) -> bool:
    return _dot("read", shell, beside(shell.position.script, path_of(file)))


@_command("o out", "[FILE]")
def _output(shell: Shell, file: str = "") -> None:
    _dot("output", shell, "--", path_of(file))


@_command("qecho", "[LINE]", offline=True)
def _echo_with_results(shell: Shell, line: str = "") -> None:
    try:
        words = psql_words(line)
    except InterfaceError as error:  # a text is not worth stopping a script for
        shell.console.warning(f"{error.message}. Everything after the first command is printed as text, and is not run")
        words = line.split()
    if line.split()[:1] == ["-n"]:
        shell.console.line(" ".join(words[1:]), end="")
    else:
        shell.console.line(" ".join(words))


@_command("echo", "[LINE]", offline=True)
def _echo(shell: Shell, line: str = "") -> None:
    with shell.console.diverted(None):  # unlike \qecho, it writes to stdout even after \o FILE
        _echo_with_results(shell, line)


@_command("warn", "[LINE]", offline=True)
def _warn(shell: Shell, line: str = "") -> None:
    shell.console.narrate(" ".join(psql_words(line)), is_needed=True)


@_command("copy", "[LINE]")
def _copy(shell: Shell, line: str = "") -> None:
    before = shell.recent.latest
    try:
        ToolFunction.PSQL_COPY.load()(shell, line)
    finally:
        last = shell.recent.latest
        if last and last is not before and (last.statement.reads or not last.was_run):
            shell.recent.forget(last.sql)  # \g must repeat the user's last statement, not the query of \copy


# The last statement again.


def _last(shell: Shell) -> RecentStatement:
    last = shell.recent.latest
    if last is None or not last.sql:
        raise InterfaceError("there is no last statement")
    return last


@_command("p print", offline=True)
def _print(shell: Shell) -> None:
    shell.console.line(_last(shell).sql)


@_command("g", "[FILE]")
def _go(shell: Shell, file: str = "") -> bool:
    if file.startswith("("):
        raise _COMMANDS["g"].misused()
    last = _last(shell)
    if not file:
        return _repeat(shell, last)
    with shell.console.diverted(None if file == "-" else OutputFile(path_of(file))):
        return _repeat(shell, last)


def _repeat(shell: Shell, last: RecentStatement) -> bool:
    # A dot-command is the last statement if it takes one, and has stopped before running that.
    if last.sql.startswith(".") or is_of_mysql(last.sql):
        return shell.run(last.sql)
    shell.execute(last.sql, last.values)
    return True


@_command("gx", "[FILE]")
def _go_expanded(shell: Shell, file: str = "") -> bool:
    settings = copy(shell.console.settings)
    settings.mode = "vertical"
    with shell.console.formatted(settings):
        return bool(_go(shell, file))


@_command("watch", "[SECONDS]")
def _watch(shell: Shell, seconds: str = "2") -> None:
    last = _last(shell)
    watch(shell, seconds, last.sql, last.values)


# Settings.


_command("x", "[on|off|auto]")(expanded)
_command("a")(partial(toggle_format, "list"))
_command("H html")(partial(toggle_format, "html"))
_command("t", "[on|off]")(tuples_only)
_command("f", "[TEXT]")(field_separator)
_command("encoding", "[NAME]", offline=True)(encoding)


@_command("timing", "[on|off]")
def _timing(shell: Shell, flag: str = "") -> None:
    shell.options.timer = on_off(flag) if flag else not shell.options.timer
    message = f"timing is {on_or_off(shell.options.timer)}"
    if shell.console.has_footer and not shell.options.timer:
        message += ", but the line below each result always shows the time"
    tell(shell, message)


@_command("set", "[NAME] [VALUE...]")
def _set(shell: Shell, name: str = "", *value: str) -> None:
    if not name:
        _dot("show", shell)
    elif name == "ON_ERROR_STOP":
        _dot("bail", shell, "".join(value) or "on")
    else:
        raise InterfaceError(
            f"{name} is unknown here: of psql's variables, dqshell has only ON_ERROR_STOP",
            advice=".parameter gives values to statements, and .set lists the settings.",
        )


@_command("unset", "NAME")
def _unset(shell: Shell, name: str) -> None:
    _set(shell, name, "off")


@_command("pset", "[NAME] [VALUE]")
def _pset(shell: Shell, *words: str) -> None:
    match words:
        case []:
            _dot("show", shell)
        case ["null", text]:
            _dot("nullvalue", shell, plain(text))
        case ["format", name]:
            set_format(shell, name)
        case ["fieldsep", *text]:
            field_separator(shell, *text)
        case ["recordsep", text]:
            shell.console.settings.row_separator = plain(text)
        case ["tuples_only" | "t", *flags]:
            tuples_only(shell, *flags)
        case ["pager", flag]:
            _dot("set", shell, "pager", on_or_off(on_off(flag)))
        case ["expanded" | "x", *flags]:
            expanded(shell, *flags)
        case _:
            raise InterfaceError(f"\\pset {' '.join(words)} is unknown here", advice=_instead_of_pset(words[0]))


def _instead_of_pset(name: str) -> str:
    if name in ("csv_fieldsep", "title"):
        return hint_for_psql(name)
    return f"`.help formats` shows how to change the look of results. {PSQL_HELP}"
