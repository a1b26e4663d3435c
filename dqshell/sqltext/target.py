"""Find the table that a statement changes, or the object that it creates, alters or drops."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from .quoting import fold, quoted, unquoted
from .tokens import spans

_KINDS = frozenset(("TABLE", "INDEX", "VIEW", "TRIGGER"))
_LONGEST_HEAD = 12  # tokens from the verb to the end of the name, as in CREATE UNIQUE INDEX IF NOT EXISTS main . i


@dataclass(frozen=True)
class StatementTarget:
    """What a statement works on. Names are as they were written, without their quotes.

    kind            "table", "index", "view" or "trigger"; "table" for a change of rows, even if it names a view
    schema          "" if the statement names none
    name            the name of the table or object
    on_conflict     the word after OR, such as "IGNORE"; "REPLACE" for that statement; or ""
    is_conditional  it says IF EXISTS, or IF NOT EXISTS
    begin, end      where the name stands in the text, with its schema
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
    def sql(self) -> str:
        """Its name for another statement."""
        return f"{quoted(self.schema)}.{quoted(self.name)}" if self.schema else quoted(self.name)


def target_of(sql: str, verb: str) -> StatementTarget | None:
    """The target of a statement with this verb; None if it has none, or is too incomplete to tell."""
    if verb not in ("INSERT", "REPLACE", "UPDATE", "DELETE", "CREATE", "ALTER", "DROP"):
        return None
    head = list(islice(_after_verb(sql, verb), _LONGEST_HEAD))
    words = [text.upper() for _, text in head]
    kind, on_conflict, is_conditional = "table", "", False
    at = 0
    if verb in ("CREATE", "ALTER", "DROP"):
        while words[at : at + 1] in (["TEMP"], ["TEMPORARY"], ["UNIQUE"], ["VIRTUAL"]):
            at += 1
        if at == len(words) or words[at] not in _KINDS:
            return None
        kind = words[at].lower()
        at += 1
        for condition in (["IF", "EXISTS"], ["IF", "NOT", "EXISTS"]):
            if words[at : at + len(condition)] == condition:
                is_conditional = True
                at += len(condition)
    else:
        if verb == "REPLACE":
            on_conflict = "REPLACE"
        elif len(words) > 1 and words[0] == "OR":
            on_conflict = words[1]
            at = 2
        if verb != "UPDATE":
            at += 1  # INTO, or FROM
    has_schema = words[at + 1 : at + 2] == ["."]
    last = at + 2 if has_schema else at
    if last >= len(head):
        return None
    schema = unquoted(head[at][1]) if has_schema else ""
    begin, name = head[last]
    return StatementTarget(kind, schema, unquoted(name), on_conflict, is_conditional, head[at][0], begin + len(name))


def _after_verb(sql: str, verb: str) -> Iterator[tuple[int, str]]:
    """The tokens after the verb of the main statement, each with its position."""
    code = ((begin, text) for begin, text, is_comment in spans(sql) if not is_comment and text != ";")
    depth = 0
    before = ")"
    for _, text in code:
        # REPLACE is no reserved word, so it may also be the name of a common table expression.
        if depth == 0 and before == ")" and text.upper() == verb:
            break
        depth += (text == "(") - (text == ")")
        before = text
    return code
