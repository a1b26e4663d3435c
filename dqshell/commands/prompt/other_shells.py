"""Translate MySQL's commands, and tell completion which arguments the commands of other shells take.

None of these phrases is valid in SQLite. The interpreter asks `from_mysql` for input to run in their place:

    SHOW TABLES;               .tables
    SHOW CREATE TABLE books;   .schema books
    USE shop;                  .use shop
"""

from ...render.literals import identifier
from ...sql.reading import ask
from ...sqltext.quoting import text_literal, unquoted
from ...sqltext.tokens import read_tokens, tokens
from ..framework.dot_command import Shell
from ..framework.words import quoted

_COLUMNS = """SELECT name AS "column", type, CASE WHEN "notnull" THEN 'not null' END AS nullable,
    dflt_value AS "default", CASE WHEN pk THEN 'primary key' END AS key FROM pragma_table_info({table})"""

# Words of psql and MySQL, and the dot-commands with the same arguments.
_SAME_ARGUMENTS = {
    **dict.fromkeys((r"\?", r"\h", r"\help"), "help"),
    **dict.fromkeys((r"\i", r"\include", r"\ir", r"\include_relative"), "read"),
    **dict.fromkeys((r"\o", r"\out"), "output"),
    **dict.fromkeys((r"\c", r"\connect", "use"), "use"),
    **dict.fromkeys((r"\d", r"\d+", r"\dv", r"\sv", "desc", "describe"), "schema"),
    **dict.fromkeys((r"\echo", r"\qecho"), "print"),
    **dict.fromkeys((r"\dt", r"\dt+"), "tables"),
    r"\!": "shell",
}

# MySQL's phrases, and our commands for them. NAME stands for any last word.
_MYSQL_PHRASES = {
    **dict.fromkeys(("show tables", "show full tables"), ".tables"),
    **dict.fromkeys(("show tables like NAME", "show full tables like NAME"), ".tables"),
    **dict.fromkeys(("show databases", "show schemas"), r"\l"),
    "show create table NAME": ".schema",
    **dict.fromkeys((f"show {word} from NAME" for word in ("index", "indexes", "indices", "keys")), ".indexes"),
    "use NAME": ".use",
    **dict.fromkeys(("desc NAME", "describe NAME", "show columns from NAME", "show full columns from NAME"), "\\d"),
}
_FIRST_WORDS = frozenset(phrase.split()[0].upper() for phrase in _MYSQL_PHRASES)


def command_for(text: str) -> str:
    """The dot-command that takes the same argument as this word of another shell; "" if there is none."""
    return _SAME_ARGUMENTS.get(text.lower(), "")


def is_of_mysql(sql: str) -> bool:
    """Whether this is a phrase that `from_mysql` knows."""
    return next(tokens(sql), "") in _FIRST_WORDS and any(_phrases(_words(sql)))


def _phrases(words: list[str]) -> tuple[str, str]:
    """Look the words up twice: as they are, and with NAME in place of the last one. "" stands for no match.

    `show tables` gives (".tables", ""), and `use shop` gives ("", ".use").
    """
    keywords = ["from" if word.lower() == "in" else word.lower() for word in words]  # MySQL allows either
    return _MYSQL_PHRASES.get(" ".join(keywords), ""), _MYSQL_PHRASES.get(" ".join([*keywords[:-1], "NAME"]), "")


def from_mysql(shell: Shell, sql: str) -> str:
    """Translate a MySQL phrase into one command, or one statement without its semicolon; "" if it is unknown."""
    words = _words(sql)
    whole, command = _phrases(words)
    if whole or not command:
        return whole
    name = unquoted(words[-1])
    # MySQL's commands fail if no table or view has this name. Of ours, only \d does.
    is_missing = command in ("\\d", ".schema", ".indexes") and ask(shell.session, columns_query(name)) == []
    if is_missing or (command == "\\d" and shell.console.is_for_a_person):
        return f"\\d {identifier(name)}"
    if command == "\\d":
        return columns_query(name)
    if not name:
        return command
    return f"{command} {quoted(name)}"


def _words(sql: str) -> list[str]:
    """The parts of a statement between blanks and comments. A database's name, like shop-1.db, is several tokens."""
    tokens = read_tokens(sql)
    while tokens and tokens[-1] == ";":
        tokens.pop()
    words: list[str] = []
    for token in tokens:
        if words and not token.is_apart:
            words[-1] += token
        else:
            words.append(token)
    return words


def columns_query(table: str) -> str:
    return _COLUMNS.format(table=text_literal(table))
