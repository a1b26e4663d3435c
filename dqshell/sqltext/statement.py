"""Tell from the text of a statement what it does.

The driver must know that before it sends the statement, to choose the request, and later to decide whether it may be
sent again after a failure. A statement counts as a read only if that is certain. In doubt, it may write.

    statement                     reads   yields_rows   is_local   lasts   writes
    SELECT 1                      yes     yes
    DELETE FROM t RETURNING id            yes                      yes     yes
    CREATE TEMP TABLE t(a)                              yes
    BEGIN                                                          yes

A name is "folded" if its ASCII letters are made small, as SQLite does to compare names.
"""

import re
from collections.abc import Iterator
from functools import cached_property, lru_cache
from itertools import pairwise

from ..errors import ProgrammingError
from .pragmas import (
    ACTING_PRAGMAS,
    ANSWERING_PRAGMAS,
    LOCAL_PRAGMAS,
    READING_PRAGMAS,
    SILENT_PRAGMAS,
    WRITING_PRAGMAS,
)
from .quoting import fold, folded_name
from .splitter import Splitter, skip_plain_text
from .statement_target import CHANGING_VERBS, StatementTarget, tables_read, target_of
from .tokens import called_functions, code_spans, outside_parentheses, tokens

# A plain first word. It is all that most statements need, so they are not tokenized.
_FIRST_WORD = re.compile(r"[ \t\n\f\r]*([A-Za-z]+)(?=[ \t\n\f\r(]|\Z)").match

BEGIN, COMMIT, ROLLBACK = "BEGIN", "COMMIT", "ROLLBACK"
SAVEPOINT, RELEASE, ROLLBACK_TO = "SAVEPOINT", "RELEASE", "ROLLBACK TO"
_CONTROLS = {BEGIN: BEGIN, COMMIT: COMMIT, "END": COMMIT, ROLLBACK: ROLLBACK, SAVEPOINT: SAVEPOINT, RELEASE: RELEASE}
_MAX_CACHED_CHARACTERS = 4096  # longer texts are rarely run twice
_USUAL_CONTROLS = (BEGIN, "BEGIN IMMEDIATE", COMMIT, ROLLBACK)
_READS = frozenset(("SELECT", "VALUES"))


class Statement:
    """One SQL statement, and what its text tells for certain. Raises ProgrammingError if there are several.

    sql               the text, without its semicolon and anything after it
    verb              the first keyword in capitals; after WITH, that of the main statement; "" if empty
    control           BEGIN, COMMIT (also for END), ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK_TO, or ""
    may_begin         is a BEGIN or a SAVEPOINT, which begins a transaction if none is open
    savepoint         the name of the savepoint, folded
    reads             certainly changes nothing
    yields_rows       has columns, so it is sent as a query
    changes_rows      is an INSERT, REPLACE, UPDATE or DELETE
    returning         has a RETURNING clause
    pragma            (name, argument or None), folded; also for EXPLAIN PRAGMA
    pragma_schema     the schema before the name of a PRAGMA, folded; "" if there is none
    is_local          creates or sets something that belongs to this connection only
    makes_temporary   creates a temporary object or attaches a database
    lasts             may change something that outlives the connection, or begins or ends a transaction
    writes            may change something that outlives the connection, and is no transaction control
    takes_write_lock  other connections may be unable to write from now until the end of its transaction
    deletes_database  is PRAGMA delete_database, also after EXPLAIN
    """

    is_checked_edit = False
    """Set by a caller that edits sqlite_schema, and that makes the server read the new schema before the COMMIT."""

    def __init__(self, sql: str) -> None:
        self.sql = sql = _only_statement(sql)
        self.control = self.savepoint = self.pragma_schema = ""
        self.pragma: tuple[str, str | None] | None = None
        self.reads = self.yields_rows = self.changes_rows = self.returning = False
        self.may_begin = self.is_local = self.deletes_database = self.takes_write_lock = False
        self.verb, words = _verb_and_rest(sql)
        if self.verb in _READS:
            self.yields_rows = True
            self.reads = not self._optimizes()
        elif self.verb in CHANGING_VERBS:
            self.changes_rows = True
            self.returning = self.yields_rows = _has_returning(sql)
        elif self.verb in _CONTROLS:
            self._control(words)
        elif self.verb == "EXPLAIN":
            self._explain(words)
        elif self.verb == "PRAGMA":
            self._pragma(words)
        elif self.verb == "CREATE":
            self.is_local = self._creates_temporary(words)
        elif self.verb == "ATTACH":
            self.is_local = True
        elif not self.verb:
            self.reads = True
        self.makes_temporary = self.is_local and self.pragma is None
        self.lasts = not (self.reads or self.is_local)
        self.writes = self.lasts and not self.control
        self.takes_write_lock |= self.writes

    @cached_property
    def target(self) -> StatementTarget | None:
        """The table whose rows it changes, or the object that it creates, alters or drops."""
        return target_of(self.sql, self.verb)

    @property
    def may_shrink(self) -> bool:
        """Whether it is a VACUUM, or turns auto_vacuum on."""
        name, value = self.pragma or ("", None)
        return self.verb == "VACUUM" or (name == "auto_vacuum" and value not in (None, "none", "0"))

    def mentions(self, text: str) -> bool:
        """Whether this text, given in small letters, occurs anywhere in the SQL, even in a comment or a value.

        That decides nothing. It only saves the time for reading the tokens of a statement that cannot be concerned.
        """
        return text in self.sql.lower()

    def reads_from(self, table: str) -> bool:
        """Whether its own text has this table, given in small letters, after a FROM, JOIN or IN."""
        return self.mentions(table) and any(name == table for _, name in tables_read(tokens(self.sql)))

    def _optimizes(self) -> bool:
        """Whether a query uses optimize() of FTS4 or the table pragma_optimize, which write."""
        if not self.mentions("optimize"):
            return False
        return "optimize" in called_functions(tokens(self.sql)) or self.reads_from("pragma_optimize")

    def _creates_temporary(self, words: Iterator[str]) -> bool:
        if next(words, "") in ("TEMP", "TEMPORARY"):
            return True
        return self.mentions("temp") and self.target is not None and fold(self.target.schema) == "temp"

    def _explain(self, words: Iterator[str]) -> None:
        self.reads = True
        if _verb_after_explain(words) == "PRAGMA":
            self._pragma(words)  # some PRAGMAs take effect when they are only compiled
            if self.pragma is not None and self.pragma[0] in WRITING_PRAGMAS:  # these do not
                self.reads = True
        self.yields_rows = True

    def _pragma(self, words: Iterator[str]) -> None:
        name = folded_name(next(words, ""))
        token = next(words, "")
        if token == ".":
            self.pragma_schema = name
            name = folded_name(next(words, ""))
            token = next(words, "")
        argument = None
        if token in ("=", "("):
            argument = folded_name(next(words, ""))
            if argument in ("-", "+"):
                argument += next(words, "")
        self.pragma = (name, argument)
        # A PRAGMA acts if it sets a value, as `user_version = 1` does, or if it needs none, as `optimize`. One that
        # does not act is a question, and returns rows unless it is among the SILENT_PRAGMAS.
        sets = argument is not None and name not in READING_PRAGMAS
        acts = sets or name in ACTING_PRAGMAS
        self.reads = not acts
        self.yields_rows = name in ANSWERING_PRAGMAS or not (acts or name in SILENT_PRAGMAS)
        self.is_local = acts and name in LOCAL_PRAGMAS
        self.deletes_database = self.pragma == ("delete_database", None)

    def _control(self, words: Iterator[str]) -> None:
        self.control = _CONTROLS[self.verb]
        self.may_begin = self.control in (BEGIN, SAVEPOINT)
        rest = list(words)
        self.takes_write_lock = self.control == BEGIN and rest[:1] in (["IMMEDIATE"], ["EXCLUSIVE"])
        if self.control == ROLLBACK and "TO" in rest:
            self.control = ROLLBACK_TO
        if self.control in (SAVEPOINT, RELEASE, ROLLBACK_TO) and rest:
            self.savepoint = folded_name(rest[-1])


_recent_statement = lru_cache(maxsize=128)(Statement)


def parsed(sql: str) -> Statement:
    """The Statement for this text. If the text is likely to come again, the object is cached, and callers share it."""
    if len(sql) < _MAX_CACHED_CHARACTERS and ("?" in sql or ":" in sql or sql in _USUAL_CONTROLS):
        return _recent_statement(sql)
    return Statement(sql)


def _only_statement(sql: str) -> str:
    """The statement in `sql`, up to its semicolon.

    Several are refused, because servers run only the first, and drop or half-apply the rest.
    """
    before, _, behind = sql.partition(";")
    if not behind.strip("; \t\n\r\f"):
        return before
    # Text follows the first semicolon. Mostly, that semicolon is inside a value, or the text is only a comment. These
    # two cases need no splitter. What remains is a trigger, a very long statement, or several statements.
    end = skip_plain_text(sql)
    if end == len(sql) or (sql[end] == ";" and not next(tokens(sql, end), "")):
        return sql[:end]
    begin = _first_token(sql)
    completed = Splitter().feed(sql[begin:])
    if not completed:
        return sql
    end = begin + len(completed[0].text)
    if next(tokens(sql, end), ""):
        raise ProgrammingError(
            "the SQL has more than one statement, but only one is allowed here, so nothing was run", statement=sql
        )
    return sql[:end]


def statements(script: str) -> Iterator[Statement]:
    """The statements of a script. The last one needs no semicolon; if it lacks more, the server will say so."""
    splitter = Splitter()
    # The newline makes the splitter decide on the last characters, which it would otherwise hold back.
    for statement in splitter.feed(script[_first_token(script) :] + "\n"):
        yield Statement(statement.text)
    if splitter.unfinished is not None:
        yield Statement(splitter.unfinished.text.removesuffix("\n"))


def _first_token(sql: str) -> int:
    """Where the first statement begins. Unlike the splitter, SQLite's parser also skips a byte order mark."""
    return next((begin for begin, _ in code_spans(sql)), len(sql))


def _verb_after_explain(words: Iterator[str]) -> str:
    """The first keyword after EXPLAIN [QUERY PLAN]."""
    word = next(words, "")
    if word == "QUERY":
        next(words, "")
        word = next(words, "")
    return word


def _verb_and_rest(sql: str) -> tuple[str, Iterator[str]]:
    """The verb of the main statement, and the tokens after it, which are read only when they are asked for."""
    if first := _FIRST_WORD(sql):
        words = tokens(sql, first.end())
        verb = first[1].upper()
    else:
        words = tokens(sql)
        verb = next(words, "")
    if verb == "WITH":
        verb = _verb_after_with(words)
    return verb, words


def _verb_after_with(words: Iterator[str]) -> str:
    """The first keyword after the common table expressions."""
    pairs = pairwise(outside_parentheses(words))
    return next((word for before, word in pairs if before == ")" and word not in ("AS", ",")), "WITH")


def _has_returning(sql: str) -> bool:
    return "returning" in sql.lower() and "RETURNING" in outside_parentheses(tokens(sql))
