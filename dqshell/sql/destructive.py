"""Ask before a statement deletes the database, or empties, overwrites or drops a whole table."""

from __future__ import annotations

from ..driver import Session
from ..output.console import Console
from ..sqltext.quoting import quoted, unquoted
from ..sqltext.statement import Statement
from ..sqltext.tokens import read_tokens
from ..wording import counted
from .schema import ask

_COUNTED = 100_000  # rows are counted only up to here, to keep it cheap
_BEFORE_NAME = frozenset(("FROM", "OR", "ROLLBACK", "ABORT", "REPLACE", "FAIL", "IGNORE", "IF", "EXISTS"))


def ask_about(statement: Statement, session: Session, console: Console) -> None:
    """Ask for confirmation, unless the session refuses the statement anyway. Raises Refused.

    Users can switch this off for tables, but not for the database.
    """
    transaction = session.transaction
    if session.readonly or transaction.is_lost:
        return
    if statement.deletes_database:
        if statement.verb == "PRAGMA" and not transaction.is_open:
            console.confirm(f"This deletes the database {session.database!r} with everything in it, permanently")
        return
    if not console.preferences.flag("confirm") or (whole := affected(statement)) is None:
        return
    kind, name = whole
    rows = ""
    if kind == "table":
        found = ask(session, f"SELECT count(*) FROM (SELECT 1 FROM {quoted(name)} LIMIT {_COUNTED + 1})")
        count = int(found[0][0] or 0) if found else 0
        if not count:
            return  # there is nothing to lose, or the statement will fail
        rows = f", more than {_COUNTED:,} rows" if count > _COUNTED else f", {counted(count, 'row')}"
    effect = {"DELETE": "empties", "UPDATE": "changes every row of"}.get(statement.verb, f"drops the {kind}")
    console.confirm(f"this {effect} {name!r}{rows}")


def affected(statement: Statement) -> tuple[str, str] | None:
    """The kind and name of what is deleted or changed as a whole: by a DROP, or by a DELETE or UPDATE without WHERE.
    None for other statements."""
    words = [token for token in read_tokens(statement.sql) if not token.depth]
    upper = [word.upper() for word in words]
    if statement.verb not in ("DELETE", "UPDATE", "DROP") or (statement.verb != "DROP" and "WHERE" in upper):
        return None
    rest = words[upper.index(statement.verb) + 1 :]
    kind = rest.pop(0).lower() if statement.verb == "DROP" and rest else "table"
    while rest and rest[0].upper() in _BEFORE_NAME:
        del rest[0]
    if rest[1:2] == ["."]:
        del rest[:2]
    return (kind, unquoted(rest[0])) if rest else None
