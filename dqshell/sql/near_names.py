"""Find the table or column that a statement probably meant."""

from __future__ import annotations

import re
from difflib import get_close_matches

from ..driver import Session
from ..render.literals import identifier
from ..sqltext.quoting import fold, unquoted
from ..sqltext.tokens import tokens
from .schema import ask

_MISSING = re.compile(
    r"(?:no such (table)|no such column|table .* has no column named):? \"?(?:.*\.)?([^\"]+?)(?:\" - .*)?"
)
_MOST_TABLES = 10  # of one statement, whose columns are looked at


def meant(message: str, sql: str, session: Session) -> str:
    """The name that is nearest to the one which a server's message misses; "" if there is none. Raises Error."""
    missing = _MISSING.fullmatch(message)
    transaction = session.transaction
    # A read would fix the snapshot of a transaction that has only begun, and its first write could then fail.
    if missing is None or transaction.is_lost or (transaction.is_open and not transaction.may_have_written):
        return ""
    names = _first(session, "SELECT name FROM sqlite_master WHERE type IN ('table', 'view')")
    if not missing[1]:
        words = {fold(unquoted(word)) for word in tokens(sql)}
        tables = [name for name in names if fold(name) in words][:_MOST_TABLES]
        names = [str(row[1]) for name in tables for row in ask(session, f"PRAGMA table_info({identifier(name)})") or ()]
    by_folded = {fold(name): name for name in names if fold(name) != fold(missing[2])}
    return next((by_folded[name] for name in get_close_matches(fold(missing[2]), by_folded, 1, 0.7)), "")


def _first(session: Session, sql: str) -> list[str]:
    return [str(row[0]) for row in ask(session, sql) or ()]
