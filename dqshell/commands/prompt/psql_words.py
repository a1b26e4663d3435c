"""Read the arguments of psql's commands, whose quotes differ from those of dot-commands.

In psql, single quotes enclose a text, and are removed. Double quotes enclose the name of a table or column, and stay:

    'it''s' "My Table"   ->  ["it's", '"My Table"']

psql.py splits the arguments of backslash commands with `psql_words`, and later removes double quotes with `plain`.
"""

import os
import re

from ...errors import InterfaceError
from ...sqltext.quoting import unquoted

_QUOTED = r"""'((?:[^'\\]|''|\\.)*)'(?!')|"[^"]*\""""
_WORD = rf"""(?:{_QUOTED}|[^\s'"`\\])+"""
_ESCAPE = rb"''|\\(?:([0-7]{1,3})|x([0-9A-Fa-f]{1,2})|(.))"
_ESCAPED = {b"b": b"\b", b"f": b"\f", b"n": b"\n", b"r": b"\r", b"t": b"\t"}
_PROBLEMS = {
    "`": "unlike psql, dqshell does not run commands in backquotes",
    "\\": "unlike psql, dqshell takes only one backslash command in a line",
}


def psql_words(text: str) -> list[str]:
    """Split arguments as psql does: single quotes are removed, and double quotes stay. Raises InterfaceError."""
    if left := re.sub(_WORD, "", text).strip():
        raise InterfaceError(_PROBLEMS.get(left[0], "a quote is not closed"))
    return [re.sub(_QUOTED, _without_single_quotes, word[0]) for word in re.finditer(_WORD, text)]


def _without_single_quotes(part: re.Match[str]) -> str:
    if part[1] is None:
        return part[0]
    return re.sub(_ESCAPE, _byte, part[1].encode("utf-8", "surrogateescape")).decode("utf-8", "surrogateescape")


def _byte(escape: re.Match[bytes]) -> bytes:
    octal, hexadecimal, other = escape.groups()
    if octal:
        return bytes([int(octal, 8) & 0xFF])
    if hexadecimal:
        return bytes([int(hexadecimal, 16)])
    return _ESCAPED.get(other, other or b"'")


def plain(word: str) -> str:
    """A word without the double quotes around it."""
    return unquoted(word) if re.fullmatch(r'"(?:[^"]|"")*"', word) else word


def path_of(word: str) -> str:
    return os.path.expanduser(plain(word))


def beside(script: str, path: str) -> str:
    r"""The file that `\ir PATH` means in this script. Either may be a |COMMAND, which has no folder."""
    if path == "-" or path.startswith("|") or script.startswith("|"):
        return path
    return os.path.join(os.path.dirname(script), path)


def schema_and_name(text: str) -> tuple[str, str]:
    """The parts of `orders`, `temp.ord*` or `main."my orders"`. PostgreSQL's usual schema counts as none."""
    match = re.fullmatch(r'(\w+|"\w+")\.(.+)', text)
    if match is None:
        return "", plain(text)
    schema = plain(match[1])
    return "" if schema.lower() == "public" else schema, plain(match[2])
