"""Tell Pygments the words and quotes of SQLite."""

from pygments.lexer import words
from pygments.lexers.sql import SqlLexer
from pygments.token import Comment, Keyword, Name, Number, String, Text

from ..sqltext.patterns import COMMENT, QUOTED_NAME, STRING
from .keywords import FUNCTIONS, KEYWORDS

_END_OF_WORD = r"(?![\w$])"


class SqliteLexer(SqlLexer):
    """Reads SQL as SQLite does, also while it is being typed: a quote or a comment may still be open.

    Its rules replace those of ANSI SQL, in which comments nest, and names such as `name` and `data` are keywords.
    """

    name = "SQLite"
    tokens = {  # noqa: RUF012
        "root": [
            (r"\s+", Text),
            (COMMENT, Comment),
            (STRING, String),
            (QUOTED_NAME, Name.Variable),
            (r"\.?\d[\w.]*", Number),
            (r"[?:@$#][\w$]*", Name.Builtin),
            (words(FUNCTIONS, suffix=r"(?=\s*\()"), Name.Function),
            (words(KEYWORDS, suffix=_END_OF_WORD), Keyword),
            (r"[\w$]+|.", Text),
        ]
    }
