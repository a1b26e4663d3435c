"""Find the table that a statement changes or the object that it creates, alters or drops; and the tables it reads.

    INSERT OR IGNORE INTO main.log SELECT * FROM a JOIN b

Here, the target is the table `log` in the schema `main`, with the conflict action IGNORE, and `tables_read` yields `a`
and `b`. Most callers get the target as `Statement.target` (statement.py). Only the text is read: nothing checks that
the tables exist, and views and triggers are not followed.
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple

from .quoting import fold, folded_name, quoted, unquoted
from .tokens import code_spans

CHANGING_VERBS = frozenset(("INSERT", "REPLACE", "UPDATE", "DELETE"))
DEFINING_VERBS = frozenset(("CREATE", "ALTER", "DROP"))

_KINDS = ("TABLE", "INDEX", "VIEW", "TRIGGER")
_MAX_HEAD_TOKENS = 12  # tokens from the verb to the end of the name, as in CREATE UNIQUE INDEX IF NOT EXISTS main . i
# All of these are reserved words, so none can be a name.
_ENDS_FROM = frozenset("WHERE GROUP HAVING ORDER LIMIT UNION EXCEPT INTERSECT SELECT VALUES SET RETURNING".split())


class StatementTarget(NamedTuple):
    """What a statement works on. Names are as they were written, without their quotes.

    kind            "table", "index", "view" or "trigger"; "table" for a change of rows, even if it names a view
    schema          "" if the statement names none
    name            the name of the table or object
    on_conflict     the word after OR, such as "IGNORE"; "REPLACE" for that statement; or ""
    is_conditional  it says IF EXISTS, or IF NOT EXISTS
    begin, end      the offsets of the name in the text, with its schema
    """

    kind: str
    schema: str
    name: str
    on_conflict: str
    is_conditional: bool
    begin: int
    end: int

    def is_named(self, *names: str) -> bool:
        """Whether it has one of these names, which are given in small letters."""
        return fold(self.name) in names

    @property
    def may_be_in_main(self) -> bool:
        """Whether the statement names the schema main, or none."""
        return fold(self.schema) in ("", "main")

    @property
    def sql(self) -> str:
        """Its name for another statement."""
        if self.schema:
            return f"{quoted(self.schema)}.{quoted(self.name)}"
        return quoted(self.name)


def target_of(sql: str, verb: str) -> StatementTarget | None:
    """The target of a statement with this verb; None if it has none, or is too incomplete to tell."""
    if verb in CHANGING_VERBS:
        return _changed_table(_Head(sql, verb), verb)
    if verb in DEFINING_VERBS:
        return _defined_object(_Head(sql, verb))
    return None


def _changed_table(head: _Head, verb: str) -> StatementTarget | None:
    """Read `[OR action] [INTO | FROM] name`."""
    on_conflict = ""
    if verb == "REPLACE":
        on_conflict = "REPLACE"
    elif head.accept("OR"):
        on_conflict = head.accept_one_of("ROLLBACK", "ABORT", "FAIL", "IGNORE", "REPLACE")
    if verb != "UPDATE" and not head.accept_one_of("INTO", "FROM"):
        return None
    return head.target("table", on_conflict, is_conditional=False)


def _defined_object(head: _Head) -> StatementTarget | None:
    """Read `[TEMP | UNIQUE | VIRTUAL] kind [IF [NOT] EXISTS] name`."""
    head.accept_one_of("TEMP", "TEMPORARY", "UNIQUE", "VIRTUAL")
    kind = head.accept_one_of(*_KINDS)
    if not kind:
        return None
    is_conditional = head.accept("IF", "EXISTS") or head.accept("IF", "NOT", "EXISTS")
    return head.target(kind.lower(), "", is_conditional)


class _Head:
    """The first tokens after the verb of the main statement, which are consumed from the left."""

    def __init__(self, sql: str, verb: str) -> None:
        self._tokens = list(islice(_after_verb(sql, verb), _MAX_HEAD_TOKENS))

    def accept(self, *words: str) -> bool:
        """Consume these words if they come next."""
        if tuple(text.upper() for _, text in self._tokens[: len(words)]) != words:
            return False
        del self._tokens[: len(words)]
        return True

    def accept_one_of(self, *words: str) -> str:
        """Consume and return the next word if it is one of these; otherwise return ""."""
        if not self._tokens or self._tokens[0][1].upper() not in words:
            return ""
        _, text = self._tokens.pop(0)
        return text.upper()

    def target(self, kind: str, on_conflict: str, is_conditional: bool) -> StatementTarget | None:
        """The target whose name, or schema and name, come next."""
        if not self._tokens:
            return None
        begin, name = self._tokens.pop(0)
        name_begin = begin
        schema = ""
        if self.accept("."):
            if not self._tokens:
                return None
            schema = unquoted(name)
            name_begin, name = self._tokens.pop(0)
        return StatementTarget(kind, schema, unquoted(name), on_conflict, is_conditional, begin, name_begin + len(name))


def _after_verb(sql: str, verb: str) -> Iterator[tuple[int, str]]:
    """The tokens after the verb of the main statement, each with its position."""
    code = code_spans(sql)
    depth = 0
    # The verb comes first, or after the last common table expression. Elsewhere, REPLACE may be the name of one.
    may_be_verb = True
    for _, text in code:
        if may_be_verb and text.upper() == verb:
            break
        if text == "(":
            depth += 1
        elif text == ")":
            depth -= 1
        may_be_verb = text == ")" and depth == 0
    return code


def tables_read(words: Iterable[str]) -> Iterator[tuple[str, str]]:
    """The folded schema, or "", and name of each table after a FROM, JOIN or IN, also in subqueries.

    `words` come from `tokens`. Only the position tells a table from a value, because SQLite also takes 'text' for a
    name there. Views, table-valued functions and common table expressions look like tables.
    """
    is_in_from = [False]  # for the statement, and for each open parenthesis
    expects_table = False
    before = ""
    for word, schema in _with_qualifiers(words):
        if word == "(":
            # FROM (a JOIN b) has tables in the parentheses, but IN (a, b) has values.
            expects_table = expects_table and before != "IN"
            is_in_from.append(expects_table)
        elif word == ")":
            is_in_from = is_in_from[:-1] or [False]
            expects_table = False
        elif word in _ENDS_FROM:
            is_in_from[-1] = expects_table = False
        elif word == "FROM" and before != "DISTINCT":  # IS DISTINCT FROM compares values
            is_in_from[-1] = expects_table = True
        elif word in ("JOIN", "IN") or (word == "," and is_in_from[-1]):
            expects_table = True
        elif expects_table:
            yield folded_name(schema), folded_name(word)
            expects_table = False
        before = word


def _with_qualifiers(words: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Pair each word with the name before its dot, or with "". The tokens of `main.t` give only (t, main)."""
    held = qualifier = ""
    for word in words:
        if word == ".":
            held, qualifier = "", held
            continue
        if held:
            yield held, qualifier
            qualifier = ""
        held = word
    if held:
        yield held, qualifier
