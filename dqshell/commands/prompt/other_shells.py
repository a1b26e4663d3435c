"""Translate commands of other shells: psql's backslash commands, and phrases of MySQL."""

from __future__ import annotations

import re
from collections.abc import Callable

from ...errors import InterfaceError
from ...render.literals import identifier
from ...sql.description import COLUMNS, Description, relations
from ...sql.reading import ask
from ...sqltext.patterns import CLOSED_STRING
from ...sqltext.quoting import text_literal, unquoted
from ...sqltext.tokens import read_tokens
from ...system.shell_command import shell_command
from ..framework.dot_command import Shell
from ..framework.words import on_or_off, quoted
from .queries import last_statement

_COLUMNS = """SELECT name AS "column", type, CASE WHEN "notnull" THEN 'not null' END AS nullable,
    dflt_value AS "default", CASE WHEN pk THEN 'primary key' END AS key FROM pragma_table_info({table})"""

# psql's commands that take the same arguments under another name here.
_PSQL_NAMES = dict(
    pair.split("=")
    for pair in (
        "?=help h=help help=help q=quit quit=quit !=shell e=edit i=read include=read ir=read o=output out=output c=use "
        "connect=use echo=print qecho=print conninfo=show l=databases list=databases di=indexes dt=tables "
        "pset=show s=last set=show"
    ).split()
)
# The arguments of \copy. Other options do not match, because ignoring them would change the data.
_COPY = rf"""(?isx)
    (?P<source> \(.*\) | (?![\w.]+\()\S+ ) \s+ (?P<direction>from|to) \s+ (?P<file> {CLOSED_STRING} | \S+ )
    (?: [\s(),]+ (?: with | format | text | encoding\s+'?utf-?8'? | (?P<csv>csv)
                   | header\s+(?:false|off|0) | (?P<header>header)(?:\s+(?:true|on|1))?
                   | delimiter\s+(?:as\s+)?e?'(?P<delimiter>.|\\t)' | quote\s+'"' )
    )* [\s)]*"""

# MySQL's phrases, and our commands for them. NAME stands for any last word.
_MYSQL_PHRASES = {
    **dict.fromkeys(("show tables", "show full tables"), ".tables"),
    **dict.fromkeys(("show tables like NAME", "show full tables like NAME"), ".tables"),
    **dict.fromkeys(("show databases", "show schemas"), ".databases"),
    "show create table NAME": ".schema",
    **dict.fromkeys((f"show {word} from NAME" for word in ("index", "indexes", "indices", "keys")), ".indexes"),
    "use NAME": ".use",
    **dict.fromkeys(("desc NAME", "describe NAME", "show columns from NAME", "show full columns from NAME"), "\\d"),
}


def command_for(text: str) -> str:
    """The dot-command that takes the same argument as this word of another shell; "" if there is none."""
    if not text.startswith("\\"):
        return {"use": "use", "desc": "schema", "describe": "schema"}.get(text.lower(), "")
    if text in ("\\d", "\\d+", "\\dv"):
        return "schema"
    return _PSQL_NAMES.get(text[1:], "")


def lasts(line: str) -> bool:
    """Whether the line's settings for results also apply to later lines."""
    return not re.match(r"\s*\\(?:gx|copy)\b", line)


def from_psql(shell: Shell, line: str) -> str:
    r"""Translate a line that begins with a backslash into our own lines; "" if there is nothing to run.

    Raises InterfaceError.
    """
    name, _, rest = line.strip().removeprefix("\\").partition(" ")
    rest = rest.strip().rstrip(";").strip()
    name = name.rstrip(";+S") or name  # + and S ask psql for more details, and for its own tables
    if name in _TRANSLATORS:
        return _TRANSLATORS[name](shell, rest)
    if name in ("dt", "di", "l") and rest:
        rest = quoted(_like_pattern(rest))
    if name in ("set", "pset") and rest:
        return _translate_setting(name, rest)
    if name in _PSQL_NAMES:
        return f".{_PSQL_NAMES[name]} {rest}".rstrip()
    raise InterfaceError(f"\\{name} is unknown here", advice=".help backslash lists psql's commands that work.")


def _translate_setting(name: str, rest: str) -> str:
    r"""Translate \set or \pset with arguments. Only two settings of psql have a counterpart here."""
    match [name, *rest.split()]:
        case ["pset", "null", text]:
            return f".nullvalue {text}"
        case ["pset", "format", mode]:
            ours = {"aligned": "table", "unaligned": "list"}.get(mode, mode)
            return f".mode {ours}"
    raise InterfaceError(f"\\{name} {rest} is unknown here", advice=".set and .show list the settings.")


def _relation_name(text: str) -> str:
    """The name or pattern in `orders`, `public.ord*` or `main."my orders"`."""
    match = re.fullmatch(r'(?:\w+\.)?(?:(?P<quoted>"(?:[^"]|"")+")|(?P<plain>.+))', text)
    if match is None:
        return text
    return match["plain"] or unquoted(match["quoted"])


def _like_pattern(text: str) -> str:
    """A pattern of psql as one for LIKE."""
    return _relation_name(text).replace("*", "%")


def _views(_: Shell, rest: str) -> str:
    pattern = text_literal(_like_pattern(rest or "*"))
    return f"SELECT name FROM sqlite_schema WHERE type = 'view' AND name LIKE {pattern} ORDER BY 1;"


def _describe(shell: Shell, rest: str) -> str:
    """Show people what psql shows them. Programs get the columns and the names of the indexes, as lines to run."""
    if not rest:
        return ".tables"
    matches = relations(shell.session, _relation_name(rest))
    console = shell.console
    if not console.is_for_a_person:
        return "\n".join(f"{_columns_query(relation.name)}\n.indexes {quoted(relation.name)}" for relation in matches)
    for relation in matches:
        description = Description(shell.session, relation)
        console.line(f"{relation.kind} {relation.name}")
        if description.columns:
            console.show(COLUMNS, description.columns)
        for title, lines in description.facts.items():
            console.line(f"{title}:")
            for line in lines:
                console.line(f"  {line}")
    return ""


def _tell(shell: Shell, message: str) -> None:
    """Confirm a change of a setting to somebody who types."""
    if not shell.reads_script:
        shell.console.notice(message)


def _timing(shell: Shell, rest: str) -> str:
    """Translate psql's command for the timer. Without an argument, it toggles."""
    timer = rest or on_or_off(not shell.options.timer)
    _tell(shell, f"timing is {timer}; the line below each result has the time in any case")
    return f".timer {timer}"


def _expanded_display(shell: Shell, rest: str) -> str:
    """Translate psql's command for one column per line. Without an argument, it toggles."""
    is_on = {"on": True, "off": False, "auto": False}.get(rest, shell.console.settings.mode != "vertical")
    _tell(shell, f"expanded display is {on_or_off(is_on)}")
    if is_on:
        return ".mode vertical"
    if shell.console.on_terminal:
        return ".mode auto"
    return ".mode list"


def _last_sql(shell: Shell) -> str:
    sql = last_statement(shell)
    if not sql:
        raise InterfaceError("there is no last statement")
    return sql


def _watch(shell: Shell, seconds: str) -> str:
    # A dot-command has one line. Joining the statement's lines would change its comments and texts, so run it here.
    shell.commands["watch"].run(shell, [seconds or "2", _last_sql(shell)])
    return ""


def _copy(shell: Shell, rest: str) -> str:
    r"""\copy TABLE|(QUERY) from|to FILE [csv [delimiter 'CHAR']] [header]."""
    copy = re.fullmatch(_COPY, rest)
    if copy is None or not (copy["csv"] or copy["delimiter"] in (None, "\t", "\\t")):  # only csv has another delimiter
        raise InterfaceError(
            r"usage: \copy TABLE from|to FILE [csv [delimiter 'CHAR']] [header]",
            advice=f"`{shell_command('dqshell', 'import')}` and `{shell_command('dqshell', 'export')}` "
            "have more options.",
        )
    file = copy["file"]
    if file.startswith("'"):
        file = unquoted(file)
    if copy["csv"]:
        delimiter = (copy["delimiter"] or ",").replace("\\t", "\t")
        lines = [".mode csv", f".separator {quoted(delimiter)}", ".nullvalue ''"]
    else:
        lines = [".mode tsv"]
    if copy["direction"].lower() == "from":
        lines.append(_copy_from(shell, copy, file))
    else:
        source = copy["source"]
        if source.startswith("("):
            sql = source[1:-1]
        else:
            sql = f"SELECT * FROM {source}"
        lines += [f".headers {on_or_off(bool(copy['header']))}", f".once {quoted(file)}", f"{sql};"]
    return "\n".join(lines)


def _copy_from(shell: Shell, copy: re.Match[str], file: str) -> str:
    """The line that imports the file."""
    from ...files.importing.table import TargetTable

    if not copy["csv"]:
        raise InterfaceError(
            "only csv can be copied from here",
            advice=shell_command("dqshell", "import", "--table", copy["source"], "--", shell.session.database, file),
        )
    table = _relation_name(copy["source"])
    words = [".import"]
    if not copy["delimiter"]:  # --csv would override the separator
        words.append("--csv")
    if copy["header"] and TargetTable(shell.session, table).columns() is not None:  # a new table takes its names
        words += ["--skip", "1"]
    return " ".join([*words, quoted(file), quoted(table)])


# psql's commands that need more than another name. Each function gets the rest of the line.
_TRANSLATORS: dict[str, Callable[[Shell, str], str]] = {
    "copy": _copy,
    "d": _describe,
    "dp": lambda shell, rest: ".tables",
    "dv": _views,
    "g": lambda shell, rest: f"{_last_sql(shell)};",
    "gx": lambda shell, rest: f".mode vertical\n{_last_sql(shell)};",
    "timing": _timing,
    "watch": _watch,
    "x": _expanded_display,
    "z": lambda shell, rest: ".tables",
}


def from_mysql(shell: Shell, sql: str) -> str:
    """Translate a MySQL phrase that is not valid in SQLite; "" if it is unknown."""
    words = _words(sql)
    keywords = ["from" if word.lower() == "in" else word.lower() for word in words]  # MySQL allows either
    if command := _MYSQL_PHRASES.get(" ".join(keywords)):
        return command
    command = _MYSQL_PHRASES.get(" ".join([*keywords[:-1], "NAME"]))
    if command is None:
        return ""
    name = unquoted(words[-1])
    if command in ("\\d", ".schema", ".indexes") and ask(shell.session, _columns_query(name)) == []:
        return f"\\d {identifier(name)}"  # it fails for a missing table, as MySQL does
    if command == "\\d":
        if shell.console.is_for_a_person:
            return f"\\d {identifier(name)}"
        return _columns_query(name)
    if not name:
        return command
    return f"{command} {quoted(name)}"


def _words(sql: str) -> list[str]:
    """The parts of a statement between blanks and comments. A database's name, like shop-1.db, is several tokens."""
    tokens = read_tokens(sql)
    while tokens and tokens[-1] == ";":
        tokens.pop()
    words: list[str] = []
    for token in tokens:
        if words and not token.is_apart:
            words[-1] += token
        else:
            words.append(token)
    return words


def _columns_query(table: str) -> str:
    return _COLUMNS.format(table=text_literal(table)) + ";"
