"""Read a statement as tokens that know where they stand."""

from __future__ import annotations

from .statement import spans


class Token(str):
    """A token from `begin` to `end`. `depth`: how many parentheses are around it. `is_apart`: there is a blank or a
    comment before it."""

    begin = end = depth = 0
    is_apart = False


def read_tokens(sql: str) -> list[Token]:
    """All tokens without the comments."""
    found = []
    end = depth = 0
    for begin, text, is_comment in spans(sql):
        if not is_comment:
            token = Token(text)
            depth -= text == ")"
            token.begin, token.depth, token.is_apart = begin, depth, begin > end
            token.end = end = begin + len(text)
            depth += text == "("
            found.append(token)
    return found
