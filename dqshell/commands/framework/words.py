r"""Split a dot-command, or the value of -f, into words; and write such words.

Scripts that were written for sqlite3's shell must work unchanged, so its rules for quotes apply, and not a Unix
shell's:

    'my file.csv' "a\tb" it's   ->  ["my file.csv", "a\tb", "it's"]
"""

import re

from ...errors import InterfaceError

# Compiled when the first line is split.
_WORD = r"""(?s)\s*(%s)(?:'([^']*)'|"((?:[^"\\]|\\.)*)"|([^\s'"]\S*))"""
_NAME_BEFORE_QUOTE = r"""(?:[:@$]?\w+=(?=['"]))?"""
_ESCAPE = r"\\([0-7]{1,3}|.)"
_ESCAPED = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


def split_words(line: str, command: str, has_names: bool = False) -> list[str]:
    """Split a line as sqlite3 does.

    Quotes matter only at the start of a word, and backslashes everywhere except in single quotes. If the command
    `has_names`, quotes may also begin after NAME=, where single ones stay, because they mark a text.
    """
    if not ("'" in line or '"' in line or "\\" in line):
        return line.split()
    words = []
    pattern = re.compile(_WORD % (_NAME_BEFORE_QUOTE if has_names else ""))
    position = 0
    while line[position:].strip():
        word = pattern.match(line, position)
        if word is None:
            raise InterfaceError(f".{command}: a quote is not closed")
        name, single_quoted, double_quoted, plain = word.groups()
        if single_quoted is not None:
            words.append(f"{name}'{single_quoted}'" if name else single_quoted)
        else:
            text = double_quoted or plain or ""
            words.append(name + (re.sub(_ESCAPE, _unescaped, text, flags=re.DOTALL) if "\\" in text else text))
        position = word.end()
    return words


def _unescaped(escape: re.Match[str]) -> str:
    code = escape[1]
    if code[0] in "01234567":
        return chr(int(code, 8) & 0xFF)
    return _ESCAPED.get(code, code)


def quoted(word: str) -> str:
    """Write a word of a dot-command so that `split_words` returns it as it is."""
    if re.fullmatch(r"[\w./%-]+", word):
        return word
    if "'" not in word and "\n" not in word:
        return f"'{word}'"
    return '"' + re.sub(r'[\\"]', r"\\\g<0>", word).replace("\n", r"\n") + '"'


def on_or_off(flag: bool) -> str:
    return "on" if flag else "off"
