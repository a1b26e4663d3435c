"""Tell from the text of a statement what it does.

A statement counts as a read only if that is certain. In doubt, it may write.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property
from itertools import pairwise

from ..errors import ProgrammingError
from .patterns import NO_CODE
from .pragmas import ACTING_PRAGMAS, ANSWERING_PRAGMAS, LOCAL_PRAGMAS, READING_PRAGMAS, SILENT_PRAGMAS
from .quoting import folded_name
from .target import StatementTarget, target_of
from .tokens import outside_parentheses, tokens

# A plain first word. It is all that most statements need, so they are not tokenized.
_FIRST_WORD = re.compile(r"[ \t\n\f\r]*([A-Za-z]+)(?=[ \t\n\f\r(]|\Z)").match
# Semicolons, and everything that can contain one without ending the statement.
_SEMICOLON = f"{NO_CODE}|;"

BEGIN, COMMIT, ROLLBACK = "BEGIN", "COMMIT", "ROLLBACK"
SAVEPOINT, RELEASE, ROLLBACK_TO = "SAVEPOINT", "RELEASE", "ROLLBACK TO"
_CONTROLS = {BEGIN: BEGIN, COMMIT: COMMIT, "END": COMMIT, ROLLBACK: ROLLBACK, SAVEPOINT: SAVEPOINT, RELEASE: RELEASE}
_BEFORE_A_NAME = frozenset("EXISTS IF INDEX NOT TABLE TRIGGER UNIQUE VIEW VIRTUAL".split())
_BEGIN_TO_WRITE = frozenset(("IMMEDIATE", "EXCLUSIVE"))
_READS = frozenset(("SELECT", "VALUES"))
_CHANGES = frozenset(("INSERT", "REPLACE", "UPDATE", "DELETE"))


class Statement:
    """One SQL statement, and what its text tells for certain. Raises ProgrammingError if there are several.

    sql               the text, without its semicolon and anything after it
    verb              the first keyword in capitals; after WITH, that of the main statement; "" if empty
    control           BEGIN, COMMIT (also for END), ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK_TO, or ""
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
    deletes_database  is PRAGMA delete_database, also after EXPLAIN
    """

    def __init__(self, sql: str) -> None:
        self.sql = sql = _the_only_one(sql)
        self.control = self.savepoint = self.pragma_schema = ""
        self.pragma: tuple[str, str | None] | None = None
        self.reads = self.yields_rows = self.changes_rows = self.returning = False
        self.is_local = self.deletes_database = False
        first = _FIRST_WORD(sql)
        words = tokens(sql, first.end() if first else 0)
        self.verb = first[1].upper() if first else next(words, "")
        if self.verb == "WITH":
            self.verb = _verb_after_with(words)
        if self.verb in _READS:
            self.yields_rows = True
            self.reads = not _optimizes(sql)
        elif self.verb in _CHANGES:
            self.changes_rows = True
            self.returning = self.yields_rows = _has_returning(sql)
        elif self.verb in _CONTROLS:
            self._control(words)
        elif self.verb == "EXPLAIN":
            self._explain(words)
        elif self.verb == "PRAGMA":
            self._pragma(words)
        elif self.verb == "CREATE":
            self.is_local = _is_temporary(words)
        elif self.verb == "ATTACH":
            self.is_local = True
        elif not self.verb:
            self.reads = True
        self.makes_temporary = self.is_local and self.pragma is None
        self.lasts = not (self.reads or self.is_local)
        self.writes = self.lasts and not self.control

    @cached_property
    def target(self) -> StatementTarget | None:
        """The table whose rows it changes, or the object that it creates, alters or drops."""
        return target_of(self.sql, self.verb)

    @property
    def takes_write_lock(self) -> bool:
        """Whether other connections may be unable to write from this statement until the end of its transaction."""
        if self.control == BEGIN:
            return not _BEGIN_TO_WRITE.isdisjoint(tokens(self.sql))
        return self.writes

    def calls(self, *functions: str) -> bool:
        """Whether its own text calls one of these functions, which are given in small letters."""
        lowered = self.sql.lower()
        if not any(function in lowered for function in functions):  # only saves the time for reading the tokens
            return False
        return any(after == "(" and folded_name(word) in functions for word, after in pairwise(tokens(self.sql)))

    def _explain(self, words: Iterator[str]) -> None:
        self.reads = True
        if _explained(words) == "PRAGMA":
            self._pragma(words)  # some act even when they are only compiled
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
        acts = name in ACTING_PRAGMAS or (argument is not None and name not in READING_PRAGMAS)
        self.reads = not acts
        self.yields_rows = name in ANSWERING_PRAGMAS or not (acts or name in SILENT_PRAGMAS)
        self.is_local = acts and name in LOCAL_PRAGMAS
        self.deletes_database = self.pragma == ("delete_database", None)

    def _control(self, words: Iterator[str]) -> None:
        self.control = _CONTROLS[self.verb]
        rest = list(words)
        if self.control == ROLLBACK and "TO" in rest:
            self.control = ROLLBACK_TO
        if self.control in (SAVEPOINT, RELEASE, ROLLBACK_TO) and rest:
            self.savepoint = folded_name(rest[-1])


def _the_only_one(sql: str) -> str:
    """The statement in `sql`, up to its semicolon. Servers run only the first of several, and drop or half-apply the
    rest."""
    before, _, behind = sql.partition(";")
    if not behind.strip("; \t\n\r\f"):
        return before
    end = next(_ends(sql), len(sql))
    if next(tokens(sql, end), ""):
        raise ProgrammingError("more than one statement where one was expected; nothing was run", statement=sql)
    return sql[:end]


def statements(script: str) -> Iterator[Statement]:
    """The statements of a script. The last one needs no semicolon."""
    begin = 0
    for end in _ends(script):
        yield Statement(script[begin:end])
        begin = end + 1
    if next(tokens(script, begin), ""):
        yield Statement(script[begin:])


def _ends(sql: str) -> Iterator[int]:
    """The places of the semicolons that end a statement."""
    begin = 0
    is_trigger = False
    for token in re.finditer(_SEMICOLON, sql):
        end = token.start()
        if sql[end] != ";":
            continue
        words = tokens(sql[begin:end])
        first = next(words, "")
        if first:
            if not is_trigger:
                is_trigger = _creates_trigger(first, words)
            elif first == "END" and not next(words, ""):
                is_trigger = False
            if not is_trigger:
                yield end
        begin = end + 1


def _is_temporary(words: Iterator[str]) -> bool:
    """Whether CREATE makes a temporary object. `words` are those after CREATE."""
    if next(words, "") in ("TEMP", "TEMPORARY"):
        return True
    schema = next((word for word in words if word not in _BEFORE_A_NAME), "")
    return folded_name(schema) == "temp" and next(words, "") == "."


def _explained(words: Iterator[str]) -> str:
    """The first keyword after EXPLAIN [QUERY PLAN]."""
    word = next(words, "")
    if word == "QUERY":
        next(words, "")
        word = next(words, "")
    return word


def _creates_trigger(first: str, words: Iterator[str]) -> bool:
    if first == "EXPLAIN":
        first = _explained(words)
    what = next(words, "")
    if what in ("TEMP", "TEMPORARY"):
        what = next(words, "")
    return first == "CREATE" and what == "TRIGGER"


def is_setting(sql: str) -> bool:
    """Whether the statement only changes a setting of the connection."""
    return "pragma" in sql[:1000].lower() and Statement(sql).is_local


def _verb_after_with(words: Iterator[str]) -> str:
    """The first keyword after the common table expressions."""
    pairs = pairwise(outside_parentheses(words))
    return next((word for before, word in pairs if before == ")" and word not in ("AS", ",")), "WITH")


def _optimizes(sql: str) -> bool:
    """Whether the query may use optimize() of FTS4 or the table pragma_optimize, which write."""
    if "optimize" not in sql.lower():
        return False
    words = ["", *map(folded_name, tokens(sql))]
    return "pragma_optimize" in words or ("optimize", "(") in pairwise(words)


def _has_returning(sql: str) -> bool:
    return "returning" in sql.lower() and "RETURNING" in outside_parentheses(tokens(sql))
