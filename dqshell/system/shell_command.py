"""Write the commands that we suggest, so that a user can copy them into a shell whatever the names in them contain."""

from __future__ import annotations

import re
from shlex import quote


def shell_command(*words: str) -> str:
    """A command from its words. Each word reaches the program as it is.

    Options come first, then "--", then arguments that may be arbitrary text. "--" is left out unless one of them looks
    like an option.
    """
    if "--" in words:
        separator = words.index("--")
        if not any(word.startswith("-") for word in words[separator + 1 :]):
            words = words[:separator] + words[separator + 1 :]
    return " ".join(map(_quoted, words))


def _quoted(word: str) -> str:
    """Quote a word. One with control characters or invalid UTF-8 becomes $'...', with octal escapes."""
    if word.isprintable():
        return quote(word)
    data = word.encode("utf-8", "surrogateescape")
    escaped = re.sub(rb"[^\w@%+=:,./ -]", lambda match: b"\\%03o" % ord(match[0]), data)
    return f"$'{escaped.decode('ascii')}'"
