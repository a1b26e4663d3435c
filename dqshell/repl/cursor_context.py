"""Analyse the statement around the cursor, and find the columns that can be meant there.

Completion (completer.py) works on unfinished SQL, which no parser accepts. So this module goes by tokens and a few
keywords. With the cursor at the `|` in `SELECT u.na| FROM users u`, a `CursorContext` has:

    word        "na"
    qualifier   "u"
    before      ["SELECT"]
    sources()   the table users, with the alias u and its columns

A *relation* is a table, a view or a subquery. The `scanner` also serves the highlighting in highlighting.py.
"""

import re
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ..sqltext.quoting import unquoted
from ..sqltext.tokens import spans

type ColumnsOf = Callable[[str], list[str]]
type Level = list[InputToken | Level]  # the tokens of a query; each pair of parentheses becomes a nested list

_BEFORE_RELATION = frozenset("FROM JOIN INTO UPDATE TABLE VIEW REFERENCES".split())
_ENDS_FROM = frozenset(
    """
    WHERE GROUP ORDER HAVING LIMIT UNION EXCEPT INTERSECT SET VALUES SELECT RETURNING IF ADD DROP RENAME OF BEGIN
    """.split()
)
_JOINS = frozenset("JOIN LEFT RIGHT INNER CROSS NATURAL FULL OUTER ON USING AS INDEXED".split())
_QUERIES = ("SELECT", "WITH", "VALUES")
_NAME = re.compile(r"[^\W\d]\w*|\"(?:[^\"]|\"\")*\"|`(?:[^`]|``)*`|\[[^]]*\]")


class InputToken:
    """A token of the input, and its position. A line with a dot-command between statements is one token."""

    __slots__ = ("begin", "end", "ends_statement", "is_command", "is_comment", "text", "upper")

    def __init__(self, begin: int, text: str, is_comment: bool = False, is_command: bool = False) -> None:
        self.begin = begin
        self.end = begin + len(text)
        self.text = text
        self.upper = text.upper()
        self.is_comment = is_comment
        self.is_command = is_command
        self.ends_statement = is_command or text == ";"

    @property
    def is_name(self) -> bool:
        return _NAME.fullmatch(self.text) is not None

    @property
    def name(self) -> str:
        return unquoted(self.text)


class Scanner:
    """Tokenizes the input. Reuses the tokens before the first change."""

    def __init__(self) -> None:
        self._last: tuple[str, list[InputToken]] = "", []

    def tokens(self, text: str) -> list[InputToken]:
        old_text, tokens = self._last

        def may_differ(token: InputToken) -> bool:  # a token depends on all text up to the character after it
            return token.end >= len(old_text) or not text.startswith(old_text[: token.end + 1])

        tokens = tokens[: bisect_left(tokens, True, key=may_differ)]
        last = next((token for token in reversed(tokens) if not token.is_comment), None)
        is_between = last is None or last.ends_statement  # between statements, a dot may begin a command
        offset = tokens[-1].end if tokens else 0
        while offset < len(text):
            for begin, word, is_comment in spans(text, offset):
                offset = begin + len(word)
                if is_between and word[0] == "." and _begins_line(text, begin):
                    offset = _end_of_line(text, begin)
                    tokens.append(InputToken(begin, text[begin:offset], is_command=True))
                    break  # scan anew from the next line, because a quote in a command opens no string
                tokens.append(InputToken(begin, word, is_comment))
                if not is_comment:
                    is_between = word == ";"
            else:
                break
        self._last = text, tokens
        return tokens


def _end_of_line(text: str, position: int) -> int:
    end = text.find("\n", position)
    return end if end >= 0 else len(text)


def _begins_line(text: str, position: int) -> bool:
    line_begin = text.rfind("\n", 0, position) + 1
    return not text[line_begin:position].strip()


scanner = Scanner()


@dataclass
class FromItem:
    """An item of a FROM clause: a table, a view or a subquery."""

    name: str  # "" for a subquery
    alias: str  # how the statement refers to it
    columns: list[str]


class CursorContext:
    """What surrounds the cursor in a text: the word that is being typed, and the statement that it belongs to.

    If `quiet` is set, the attributes `qualifier` and `before` are missing, and the methods must not be called.

    The methods take a function `columns_of`, which returns the columns of a stored table or view, by its name.
    """

    def __init__(self, text: str, cursor: int) -> None:
        self.quiet = False  # nothing can be completed, because the cursor is in a string, a comment or a number
        self.word = ""  # the word that is being typed
        self.begin = cursor  # where that word begins
        tokens = scanner.tokens(text)
        # tokens[first:before] stand before the word at the cursor, and tokens[behind:last] after it.
        behind = bisect_left(tokens, cursor, key=lambda token: token.begin)
        before = behind
        if behind and (tokens[behind - 1].end > cursor or _may_go_on(tokens[behind - 1], cursor)):
            typed = tokens[behind - 1]  # the cursor is inside it, or at its end
            if typed.is_comment or typed.text[0] in "'?:@#$.0123456789":  # or a string, parameter, command or number
                self.quiet = True
                return
            self.word = text[typed.begin : cursor]
            self.begin = typed.begin
            before -= 1
        first = next((index for index in range(before, 0, -1) if tokens[index - 1].ends_statement), 0)
        last = next((index for index in range(behind, len(tokens)) if tokens[index].ends_statement), len(tokens))
        earlier = [token for token in tokens[first:before] if not token.is_comment]
        # `_tokens` has the statement without the word at the cursor, and `_cursor_index` of them precede that word.
        self._cursor_index = len(earlier)
        self._tokens = earlier + [token for token in tokens[behind:last] if not token.is_comment]
        self.qualifier = ""  # the name before a dot in front of the word
        if len(earlier) > 1 and earlier[-1].text == "." and earlier[-1].end == self.begin:
            self.qualifier = earlier[-2].name
            del earlier[-2:]
        self.before = [token.upper for token in earlier]  # the earlier words and signs, in capitals

    def columns(self, name: str, columns_of: ColumnsOf) -> list[str]:
        """The columns of a table or common table expression, anywhere in the statement."""
        return _Queries(self._tokens, self._cursor_index, columns_of).columns(name)

    def sources(self, columns_of: ColumnsOf) -> list[FromItem]:
        """The relations in the FROM clause around the cursor, then those of the enclosing queries."""
        queries = _Queries(self._tokens, self._cursor_index, columns_of)
        return [source for level in queries.around for source in queries.sources(level)]

    def joined(self, columns_of: ColumnsOf) -> list[FromItem]:
        """The relations that the innermost query has named before the cursor."""
        queries = _Queries(self._tokens[: self._cursor_index], self._cursor_index, columns_of)
        return queries.sources(queries.around[0])


def _may_go_on(token: InputToken, cursor: int) -> bool:
    """Whether text typed directly after this token would belong to it."""
    if token.end != cursor:
        return False
    text = token.text
    if token.is_comment:
        return text.startswith("--") or not text.endswith("*/")
    if text[0] in "'\"`[":
        closer = "]" if text[0] == "[" else text[0]
        return len(text) == 1 or not text.endswith(closer)
    return text[-1].isalnum() or text[-1] in "_$"


class _Queries:
    """The nested queries of a statement, and their relations."""

    def __init__(self, tokens: Sequence[InputToken], cursor_index: int, columns_of: ColumnsOf) -> None:
        self._columns_of = columns_of
        self._common_tables: dict[str, list[str]] = {}  # the columns of common table expressions
        whole: Level = []
        stack = [whole]
        self.around = [whole]  # the queries around the cursor, the innermost first
        # `stack` has the whole statement, and a level for each parenthesis that is open at this token.
        for count, token in enumerate(tokens, 1):
            if token.text == "(":
                inner: Level = []
                stack[-1].append(inner)
                stack.append(inner)
            elif token.text != ")":
                stack[-1].append(token)
            elif len(stack) > 1:
                stack.pop()
            if count == cursor_index:
                self.around = stack[::-1]
        if any(token.upper == "WITH" for token in tokens):
            self._find_common_tables(whole)

    def _find_common_tables(self, level: Level) -> None:
        """Note the columns of each common table expression: `name [(columns)] AS [NOT] [MATERIALIZED] (query)`."""
        for index, item in enumerate(level):
            if not isinstance(item, list):
                continue
            self._find_common_tables(item)
            before = index - 1
            while before > 0 and _upper(level[before]) in ("NOT", "MATERIALIZED"):
                before -= 1
            follows_as = before >= 1 and _upper(level[before]) == "AS"
            is_query = bool(item) and _upper(item[0]) in _QUERIES
            if not (follows_as and is_query):
                continue
            declared, name = level[before - 1], level[before - 2]
            if not isinstance(declared, list):  # the list of columns is optional
                name, declared = declared, []
            if isinstance(name, InputToken) and name.is_name:
                columns = [token.name for token in declared if isinstance(token, InputToken) and token.is_name]
                self._common_tables[name.name.lower()] = columns or self._result_columns(item)

    def columns(self, name: str) -> list[str]:
        return self._common_tables.get(name.lower(), self._columns_of(name))

    def sources(self, level: Level) -> list[FromItem]:
        """The relations in the FROM clause of one query."""
        clause = _FromClause(self.columns)
        for item in level:
            if not isinstance(item, list):
                clause.read_token(item)
            elif clause.expects_item:
                clause.add(FromItem("", "", self._result_columns(item)))
            else:
                clause.end_item()
        return clause.items

    def _result_columns(self, level: Level) -> list[str]:
        """The names of the columns that a query returns, as far as known."""
        words = list(map(_upper, level))
        if "SELECT" not in words:
            return []
        begin = words.index("SELECT") + 1
        ends = [index for index, word in enumerate(words) if word in ("FROM", "UNION", "EXCEPT", "INTERSECT", "WHERE")]
        end = next((index for index in ends if index > begin), len(words))
        names: list[str] = []
        for index in range(begin, end):
            item = level[index]
            ends_column = index + 1 == end or words[index + 1] == ","  # the last word of a column gives its name
            if not isinstance(item, InputToken) or not ends_column:
                continue
            if item.text == "*":  # `t.*` gets the columns of the other relations, too
                names += [column for source in self.sources(level) for column in source.columns]
            elif item.is_name:
                names.append(item.name)
        return names


class _FromClause:
    """Collects the relations of one query from its tokens, which may be incomplete or wrong."""

    def __init__(self, columns_of: ColumnsOf) -> None:
        self._columns_of = columns_of
        self.items: list[FromItem] = []
        self.expects_item = False  # a relation or subquery must follow
        self._is_listing = False  # inside the clause, where a comma leads to another item
        self._current: FromItem | None = None  # the item whose alias may follow

    def add(self, item: FromItem) -> None:
        self.items.append(item)
        self._current = item
        self.expects_item = False

    def end_item(self) -> None:
        self._current = None

    def read_token(self, token: InputToken) -> None:
        upper = token.upper
        # ON before any relation is that of an index or a trigger, not of a join.
        names_table = upper == "ON" and (self.expects_item or not self.items)
        if upper in _BEFORE_RELATION or names_table or (upper == "," and self._is_listing):
            self._is_listing = self.expects_item = True
            self.end_item()
        elif upper in _ENDS_FROM:
            self._is_listing = self.expects_item = False
            self.end_item()
        elif self.expects_item and token.is_name:
            self.add(FromItem(token.name, token.name, self._columns_of(token.name)))
        elif self._current is not None and upper != "AS":
            if upper == ".":  # the last name was that of a schema, and the table follows
                self.items.pop()
                self.expects_item = True
            elif token.is_name and upper not in _JOINS:
                self._current.alias = token.name
            self.end_item()


def _upper(item: InputToken | Level) -> str:
    """A token in capitals, or "(" for a part in parentheses."""
    return "(" if isinstance(item, list) else item.upper


def expects_relation(before: Sequence[str]) -> bool:
    """Whether the name of a table or view comes next, after the words `before`, at least one, in capitals."""
    if before[-2:] in (["DO", "UPDATE"], ["FOR", "UPDATE"]):
        return False
    if before[-1] in _BEFORE_RELATION:
        return True
    if before[-1] == ",":  # in FROM a, b
        for word in reversed(before):
            if word == "FROM":
                return True
            if word in _ENDS_FROM or word in ("(", ")", "ON", "BY"):
                return False
    if before[-1] == "ON":  # of an index or a trigger
        return before[0] == "CREATE" and _BEFORE_RELATION.isdisjoint(before[:-2])
    if before[-1] == "EXISTS":
        return before[:2] in (["DROP", "TABLE"], ["DROP", "VIEW"])
    return False
