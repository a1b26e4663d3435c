"""Convert what a user types in another encoding than UTF-8, so that it is UTF-8 in the database.

We read the terminal as UTF-8, and so does Python 3.15 with the arguments. In a Latin-1 locale, `é` is the single byte
0xE9, which is not valid UTF-8, and arrives as a lone surrogate. No other client could find a text with that byte.

Valid UTF-8 is left alone, because many terminals send it whatever the locale says.
"""

from __future__ import annotations

import re
import sys

_BEYOND_ASCII = r"[^\x00-\x7f]+"


def from_locale(text: str) -> str:
    """Decode the bytes in a text that are not valid UTF-8 by the locale's encoding. If that fails, too, they stay."""
    return text if _is_valid(text) else re.sub(_BEYOND_ASCII, _decoded, text)


def command_from_locale(line: str) -> str:
    """Like `from_locale`, for a line that may name a file.

    If Python encodes file names as UTF-8, the line stays as it is, because a converted name would not match the file's.
    """
    return line if sys.getfilesystemencoding() == "utf-8" else from_locale(line)


def _is_valid(text: str) -> bool:
    try:
        text.encode("utf-8")
    except UnicodeEncodeError:
        return False
    return True


def _decoded(characters: re.Match[str]) -> str:
    import locale

    if _is_valid(characters[0]):
        return characters[0]
    try:
        return characters[0].encode("utf-8", "surrogateescape").decode(locale.nl_langinfo(locale.CODESET))
    except (UnicodeError, LookupError):
        return characters[0]
