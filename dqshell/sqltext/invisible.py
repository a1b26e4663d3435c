"""Name an invisible character in faulty SQL, which otherwise looks right in every message.

SQL that was copied from a web page or a chat often has no-break spaces. To SQLite, each character beyond ASCII is a
letter, so it reads two words with such a space between them as one name.
"""

lazy import unicodedata

from .quoting import unquoted
from .tokens import code_spans

_BLANK_LETTERS = "\u2800\u3164\ufe0f\uffa0"  # they count as printable, but show nothing
_MAX_SHOWN_CHARACTERS = 60


def advice_on_invisible(sql: str, reason: str = "") -> str:
    """The advice for the first invisible character; "" if there is none.

    In quotes, such a character may be meant. It then counts only in a name that the `reason` of the error mentions.
    """
    for _, token in () if sql.isascii() else code_spans(sql):
        is_suspect = token[0] not in "'\"`[" or (token[0] != "'" and unquoted(token) in reason)
        if is_suspect and (character := next(filter(_is_invisible, token), "")):
            name = f"U+{ord(character):04X} {unicodedata.name(character, '')}".rstrip()
            shown = "".join(f"<U+{ord(one):04X}>" if _is_invisible(one) else one for one in token)
            return (
                f"The SQL has the invisible character {name}, which SQLite takes for a letter. Replace it with an "
                f"ordinary space, or remove it:\n  {shown[:_MAX_SHOWN_CHARACTERS]}"
            )
    return ""


def _is_invisible(character: str) -> bool:
    return not (character.isascii() or character.isprintable()) or character in _BLANK_LETTERS
