"""Cut the text of a statement into tokens.

All analysis of SQL begins here, so that a keyword in a string or a comment is never taken for code. There are three
views of a text such as `select f('x') /* y */;`:

    tokens        SELECT, F, (, 'x', )    with words in capitals, to compare them with keywords
    spans         each token as it was written, with its offset; also the comment and the semicolon
    read_tokens   the same without comments, as `Token`s that also know how deep in parentheses they are

This is simpler than SQLite's tokenizer: an operator such as <= is two tokens, and so is a blob such as x'00'.
"""

import re
from collections.abc import Iterable, Iterator

from .patterns import COMMENT, QUOTED_NAME, STRING
from .quoting import folded_name

# One token of SQL, as in SQLite's src/tokenize.c. Any character beyond ASCII may be part of a name. The pattern lists
# the characters that a name cannot contain: that compiles in 1 ms, and the opposite in 8 ms. It is compiled on first
# use.
_TOKEN = rf"""(?xsa)
        (?P<skip>[ \t\n\f\r][ \t-\r]*|\ufeff|{COMMENT})
      | (?P<word>[^\x00-@\[-^`{{-\x7f][^\x00-\#%-/:-@\[-^`{{-\x7f]*)
      | {STRING} | {QUOTED_NAME}
      | \.?\d[\w.]* | [?:@\#$][^\x00-\#%-/:-@\[-^`{{-\x7f]*
      | ."""

# A name after one of these is that of a table, a module or a type, even if a parenthesis follows.
_NOT_BEFORE_A_CALL = frozenset(". AS EXISTS INTO JOIN REFERENCES TABLE USING VIEW".split())


def tokens(sql: str, begin: int = 0) -> Iterator[str]:
    """The tokens of a statement from `begin` on, words in capitals, without blanks, comments and semicolons."""
    for token in re.compile(_TOKEN).finditer(sql, begin):
        text = token.group()
        if token.lastgroup == "word":
            yield text.upper() if text.isascii() else text
        elif token.lastgroup != "skip" and text != ";":
            yield text


def spans(sql: str, begin: int = 0) -> Iterator[tuple[int, str, bool]]:
    """All tokens except blanks, unchanged: the start of each, its text, and whether it is a comment.

    `begin`: where the first one may start. A token depends only on its own text and the next character.
    """
    for token in re.compile(_TOKEN).finditer(sql, begin):
        text = token.group()
        is_skipped = token.lastgroup == "skip"
        if not is_skipped or text[0] in "-/":
            yield token.start(), text, is_skipped


def code_spans(sql: str, begin: int = 0) -> Iterator[tuple[int, str]]:
    """As `spans`, without comments and semicolons: the start of each token, and its text."""
    return ((start, text) for start, text, is_comment in spans(sql, begin) if not is_comment and text != ";")


class Token(str):
    """The text of a token, with its place in the statement."""

    begin = end = 0  # offsets in the statement
    depth = 0  # how many parentheses are around it
    is_apart = False  # whether there is a blank or a comment before it


def read_tokens(sql: str) -> list[Token]:
    """All tokens without the comments."""
    words = []
    end = depth = 0
    for begin, text, is_comment in spans(sql):
        if not is_comment:
            token = Token(text)
            if text == ")":
                depth -= 1
            token.depth = depth
            token.is_apart = begin > end
            token.begin = begin
            token.end = end = begin + len(text)
            if text == "(":
                depth += 1
            words.append(token)
    return words


def outside_parentheses(words: Iterator[str]) -> Iterator[str]:
    """The words that no parentheses enclose. The outermost parentheses themselves are among them."""
    depth = 0
    for word in words:
        if word == ")":
            depth -= 1
        if depth == 0:
            yield word
        if word == "(":
            depth += 1


def may_be_name(token: str) -> bool:
    """Whether a token is a word or a quoted name. A keyword counts, too."""
    first = token[0]
    return first.isalpha() or first in '_"`[' or not first.isascii()


def called_functions(words: Iterable[str]) -> frozenset[str]:
    """The folded names of the functions that these tokens call.

    The result also has keywords that stand before a parenthesis, such as IN. It leaves out a table before the list of
    its columns, so `INSERT INTO changes(a)` does not call changes().
    """
    upper = ["", "", *(word.upper() for word in words)]  # so that each has two words before it
    if upper[2:4] == ["CREATE", "INDEX"] or upper[2:4] == ["CREATE", "UNIQUE"]:
        # In an index, ON begins no join condition. A table follows it, as one follows TABLE.
        upper = ["TABLE" if word == "ON" else word for word in upper]
    functions = set()
    opened = []  # the positions of the parentheses that are open
    for place, word in enumerate(upper):
        if word == "(":
            opened.append(place)
        elif word == ")" and opened:
            begin = opened.pop()
            if _is_call(upper[max(begin - 3, 0) : begin], upper[place + 1 : place + 4]):
                functions.add(folded_name(upper[begin - 1]))
    return frozenset(functions)


def _is_call(before: list[str], after: list[str]) -> bool:
    """Whether parentheses hold the arguments of a function, given up to three words on each side of them.

    A name after FROM is that of a table, except in IS DISTINCT FROM. `name(...) AS (` defines a common table.
    """
    *earlier, keyword, name = before
    if not name or name.startswith("'") or keyword in _NOT_BEFORE_A_CALL:
        return False
    if keyword == "FROM" and earlier != ["DISTINCT"]:
        return False
    is_common_table = after[:2] in (["AS", "("], ["AS", "NOT"]) or after == ["AS", "MATERIALIZED", "("]
    return not is_common_table


def has_open_comment(sql: str) -> bool:
    """Whether the statement ends inside a comment, which would swallow any SQL that we add."""
    if "/*" not in sql:
        return False
    *_, (_, last, is_comment) = spans(sql)
    return is_comment and last.startswith("/*") and (len(last) < 4 or not last.endswith("*/"))


def terminated(sql: str) -> str:
    """The statement with a semicolon, so that more SQL can follow, even if it ends with a comment."""
    closer = "*/" if has_open_comment(sql) else ""
    return f"{sql}{closer}\n; "
