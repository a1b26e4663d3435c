"""Read the arguments of psql's commands, whose quotes differ from those of dot-commands.

In psql, single quotes enclose a text, and are removed. Double quotes enclose the name of a table or column, and stay:

    'it''s' "My Table"   ->  ["it's", '"My Table"']

psql.py splits the arguments of backslash commands with `psql_words`, and later removes double quotes with `plain`.
"""

import os
import re

from ...errors import InterfaceError
from ...sqltext.patterns import CLOSED_STRING
from ...sqltext.quoting import unquoted

_QUOTED = r"""'((?:[^'\\]|''|\\.)*)'(?!')|"[^"]*\""""
_WORD = rf"""(?:{_QUOTED}|[^\s'"`\\])+"""
_ESCAPE = rb"''|\\(?:([0-7]{1,3})|x([0-9A-Fa-f]{1,2})|(.))"
_ESCAPED = {b"b": b"\b", b"f": b"\f", b"n": b"\n", b"r": b"\r", b"t": b"\t"}
_PROBLEMS = {
    "`": "unlike psql, dqshell does not run commands in backquotes",
    "\\": "unlike psql, dqshell takes only one backslash command in a line",
}

# The arguments of \copy. Other options do not match, because ignoring them would change the data.
_COPY = rf"""(?isx)
    (?P<source> \(.*\) | (?:\w+\.)?"[^"]+" | (?![\w.]+\()\S+ ) \s+ (?P<direction>from|to) \s+
    (?P<file> {CLOSED_STRING} | \S+ )
    (?: [\s(),]+ (?: with | format | text | encoding\s+'?utf-?8'? | (?P<csv>csv)
                   | header\s+(?:false|off|0) | (?P<header>header)(?:\s+(?:true|on|1))?
                   | delimiter\s+(?:as\s+)?e?'(?P<delimiter>.|\\t)' | quote\s+'"' )
    )* [\s);]*"""

# As in psql, each of these words means output after "to", and input after "from". \o redirects only the RESULTS.
RESULTS = ("stdin", "stdout")
STREAMS = (*RESULTS, "pstdin", "pstdout", "-", "'-'")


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


def match_copy(arguments: str) -> re.Match[str] | None:
    r"""The parts of the arguments of \copy, or None if they have another form."""
    return re.fullmatch(_COPY, arguments.rstrip("; "))


def copy_parts(arguments: str) -> tuple[str, bool, str]:
    """The table or query, whether the rows are written rather than read, and the file; "" for a standard stream.

    Raises InterfaceError.
    """
    copy = match_copy(arguments)
    if copy is None:
        raise InterfaceError(r"\copy has other arguments")
    file = "" if copy["file"].lower() in STREAMS else copy_path(copy["file"])
    return copy["source"], copy["direction"].lower() == "to", file


def copy_path(word: str) -> str:
    return path_of(unquoted(word) if word.startswith("'") else word)
