"""Let an UPDATE or DELETE fail if a word in double quotes must be a column, but is none.

sqltext/double_quotes.py finds those words. Only the server knows the columns, with all views, aliases and temporary
tables, and SQLite never takes a name in backticks for a text. So the statement is sent with backticks, which costs no
request, and leaves no moment in which the schema could change:

    DELETE FROM users WHERE "emial" <> 'x'    is sent as    DELETE FROM users WHERE `emial` <> 'x'

If either of two words may be the column, as in `"Ada" = "name"`, they are tried in turn. That is safe, because a
statement with an unknown column does not begin to run.
"""

from collections.abc import Callable, Iterable

from ..errors import Error, ProgrammingError
from ..sqltext.double_quotes import demands
from ..sqltext.quoting import text_literal, unquoted
from ..sqltext.statement import Statement
from ..sqltext.tree import TreeNode


def run_strictly[T](statement: Statement, run: Callable[[Statement], T]) -> T:
    """Call `run` with a statement that has the same effect, unless a name is mistyped. Raises what `run` raises."""
    wanted = demands(statement.sql)
    failures: dict[str, Error] = {}  # by their reasons
    while True:
        columns = []
        for words in wanted:
            columns += [word for word in words if _no_column(word) not in failures][:1]
            if all(_no_column(word) in failures for word in words):
                raise failures[_no_column(words[0])]
        try:
            return run(type(statement)(_in_backticks(statement.sql, columns)))
        except Error as error:
            original = error.amended(statement=statement.sql) if error.statement else error
            if not (isinstance(error, ProgrammingError) and error.reason in map(_no_column, columns)):
                raise original from error.__cause__
            failures[error.reason] = original


def _no_column(word: TreeNode) -> str:
    """The server's complaint if no column has this name."""
    return f"no such column: {unquoted(word.text)}"


def _in_backticks(sql: str, words: Iterable[TreeNode]) -> str:
    for begin, text in sorted({(word.begin, word.text) for word in words}, reverse=True):
        name = unquoted(text).replace("`", "``")
        sql = f"{sql[:begin]}`{name}`{sql[begin + len(text) :]}"
    return sql


def advice_on_quotes(error: Error) -> str:
    """The advice if a word in double quotes had to be a column; otherwise ""."""
    for words in demands(error.statement or "") if error.reason.startswith("no such column") else ():
        if error.reason == _no_column(words[0]):
            return f"If you mean a text, put it in single quotes: {text_literal(unquoted(words[0].text))}."
    return ""
