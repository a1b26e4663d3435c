"""Translate commands of other shells: psql's backslash commands, and phrases of MySQL."""

from __future__ import annotations

import re

from ...errors import InterfaceError
from ...render.literals import identifier
from ...sql.description import COLUMNS, Description, relations
from ...sqltext.patterns import CLOSED_STRING
from ...sqltext.quoting import text_literal
from ...system.shell_command import shell_command
from ..framework.dot_command import Shell
from ..framework.words import quoted

_COLUMNS = """SELECT name AS "column", type, CASE WHEN "notnull" THEN 'not null' END AS nullable,
    dflt_value AS "default", CASE WHEN pk THEN 'primary key' END AS key FROM pragma_table_info({table})"""

# psql's commands that take the same arguments under another name here.
_NAMES = dict(
    pair.split("=")
    for pair in (
        "?=help h=help help=help q=quit quit=quit !=shell e=edit i=read include=read ir=read o=output out=output c=use "
        "connect=use echo=print qecho=print conninfo=show l=databases list=databases di=indexes dt=tables "
        "pset=show s=last set=show"
    ).split()
)
# The arguments of \copy. Other options do not match, because ignoring them would change the data.
_COPY = rf"""(?isx)
    (\(.*\) | (?![\w.]+\()\S+) \s+ (from|to) \s+ ({CLOSED_STRING} | \S+)
    (?: [\s(),]+ (?: with | format | text | encoding\s+'?utf-?8'? | (csv)
                   | header\s+(?:false|off|0) | (header)(?:\s+(?:true|on|1))?
                   | delimiter\s+(?:as\s+)?e?'(.|\\t)' | quote\s+'"' )
    )* [\s)]*"""


def command_for(text: str) -> str:
    """The dot-command that takes the same argument as this word of another shell; "" if there is none."""
    if not text.startswith("\\"):
        return {"use": "use", "desc": "schema", "describe": "schema"}.get(text.lower(), "")
    return "schema" if text in ("\\d", "\\d+", "\\dv") else _NAMES.get(text[1:], "")


def lasts(line: str) -> bool:
    """Whether the line's settings for results also apply to later lines."""
    return not re.match(r"\s*\\(?:gx|copy)\b", line)


def from_psql(shell: Shell, line: str) -> str:
    r"""Translate a line that begins with a backslash into our own lines; "" if there is nothing to run.

    Raises InterfaceError.
    """
    name, _, rest = line.strip().removeprefix("\\").partition(" ")
    rest = rest.strip().rstrip(";").strip()
    name = name.rstrip(";+S") or name
    if name == "d" and rest:
        return _describe(shell, _relation(rest))
    if name == "dv":
        pattern = text_literal(_relation(rest or "*").replace("*", "%"))
        return f"SELECT name FROM sqlite_schema WHERE type = 'view' AND name LIKE {pattern} ORDER BY 1;"
    if name in ("dt", "di", "l") and rest:
        rest = quoted(_relation(rest).replace("*", "%"))
    if name in ("d", "dp", "z"):
        return ".tables"
    if name in ("x", "gx", "g", "watch"):
        return _again(shell, name, rest)
    if name == "timing":
        timer = rest or ("off" if shell.options.timer else "on")
        _tell(shell, f"timing is {timer}")
        return f".timer {timer}"
    if name == "pset" and (found := re.fullmatch(r"(null|format)\s+(\S+)", rest)):
        value = {"aligned": "table", "unaligned": "list"}.get(found[2], found[2])
        return f"{'.nullvalue' if found[1] == 'null' else '.mode'} {value}"
    if name in ("set", "pset") and rest:
        raise InterfaceError(f"\\{name} {rest} is unknown here", advice=".set and .show list the settings.")
    if name == "copy":
        return _copy(shell, rest)
    if name in _NAMES:
        return f".{_NAMES[name]} {rest}".rstrip()
    raise InterfaceError(f"\\{name} is unknown here", advice="Commands begin with a dot; .help lists them.")


def _relation(text: str) -> str:
    """The name or pattern in `orders`, `public.ord*` or `main."my orders"`."""
    found = re.fullmatch(r'(?:\w+\.)?(?:"((?:[^"]|"")+)"|(.+))', text)
    return (found[2] or found[1].replace('""', '"')) if found else text


def _describe(shell: Shell, pattern: str) -> str:
    """Show people what psql shows them. Programs get the columns and the names of the indexes, as lines to run."""
    found = relations(shell.session, pattern)
    console = shell.console
    if not console.is_for_a_person:
        return "\n".join(f"{_columns_of(one.name)}\n.indexes {quoted(one.name)}" for one in found)
    for relation in found:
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


def _again(shell: Shell, name: str, rest: str) -> str:
    """Translate commands about the last statement, or about the form of results."""
    if name == "x":
        is_on = {"on": True, "off": False, "auto": False}.get(rest, shell.console.settings.mode != "vertical")
        _tell(shell, f"expanded display is {'on' if is_on else 'off'}")
        return f".mode {'vertical' if is_on else 'auto' if shell.console.on_terminal else 'list'}"
    last = shell.recent.last(1, shell.session.transaction)
    if not last:
        raise InterfaceError("there is no last statement")
    sql = last[0].statement.sql
    if name == "watch":
        return f".watch {rest or 2} {' '.join(sql.split())}"
    return f"{sql};" if name == "g" else f".mode vertical\n{sql};"


def _copy(shell: Shell, rest: str) -> str:
    r"""\copy TABLE|(QUERY) from|to FILE [csv [delimiter 'CHAR']] [header]."""
    from ...files.importing.table import TargetTable

    found = re.fullmatch(_COPY, rest)
    if found is None or not (found[4] or found[6] in (None, "\t", "\\t")):  # only csv has another delimiter
        raise InterfaceError(
            r"usage: \copy TABLE from|to FILE [csv [delimiter 'CHAR']] [header]",
            advice="dqshell import and dqshell export have more options.",
        )
    what, direction, file, is_csv, has_header, delimiter = found.groups()
    delimiter = "\t" if delimiter == "\\t" else delimiter
    mode = f".mode csv\n.separator {quoted(delimiter or ',')}\n.nullvalue ''\n" if is_csv else ".mode tsv\n"
    if file[0] == "'":
        file = file[1:-1].replace("''", "'")
    path = quoted(file)
    if direction.lower() == "from":
        if not is_csv:
            raise InterfaceError(
                "only csv can be copied from here",
                advice=shell_command("dqshell", "import", "--table", what, "--", shell.session.database, file),
            )
        table = _relation(what)
        skips = has_header and TargetTable(shell.session, table).columns() is not None  # a new one takes its names
        return f"{mode}.import {'' if delimiter else '--csv '}{'--skip 1 ' if skips else ''}{path} {quoted(table)}"
    sql = f"SELECT * FROM {what}" if what[0] != "(" else what[1:-1]
    return f"{mode}.headers {'on' if has_header else 'off'}\n.once {path}\n{sql};"


def from_mysql(shell: Shell, sql: str) -> str:
    """Translate a MySQL phrase that is not valid in SQLite; "" if it is unknown."""
    words = " ".join(sql.split()).rstrip("; ")
    for pattern, line in (
        (r"show (?:full )?tables(?: like '(.*)')?", ".tables {0}"),
        (r"show (?:databases|schemas)", ".databases"),
        (r"show create table (\S+)", ".schema {0}"),
        (r"show (?:index|indexes|indices|keys) (?:from|in) (\S+)", ".indexes {0}"),
        (r"use (\S+)", ".use {0}"),
        (r"(?:desc|describe|show (?:full )?columns (?:from|in)) (\S+)", ""),
    ):
        if found := re.fullmatch(pattern, words, re.IGNORECASE):
            name = ((found.groups() or ("",))[0] or "").strip("`\"'")
            if line:
                return line.format(quoted(name) if name else "").rstrip()
            return f"\\d {identifier(name)}" if shell.console.is_for_a_person else _columns_of(name)
    return ""


def _columns_of(table: str) -> str:
    return _COLUMNS.format(table=text_literal(table)) + ";"
