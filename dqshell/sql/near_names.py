"""Find the table or column that a statement probably meant."""

from __future__ import annotations

import re
from difflib import get_close_matches

from ..driver import Session
from ..sqltext.quoting import fold, folded_name
from ..sqltext.tokens import tokens
from .schema import schema_if_readable

_MISSING = re.compile(
    r"(?:no such (table)|no such column|table .* has no column named):? \"?(?:.*\.)?([^\"]+?)(?:\" - .*)?"
)
_MAX_SEARCHED_TABLES = 10  # of one statement, whose columns are looked at


def meant(message: str, sql: str, session: Session) -> str:
    """The name that is nearest to the one which a server's message misses; "" if there is none. Raises Error."""
    missing = _MISSING.fullmatch(message)
    transaction = session.transaction
    # A read would fix the snapshot of a transaction that has only begun, and its first write could then fail.
    if missing is None or transaction.is_lost or (transaction.is_open and not transaction.may_have_written):
        return ""
    is_table, wanted = missing[1], fold(missing[2])
    names = _table_names(session) if is_table else _column_names(session, sql)
    by_folded = {fold(name): name for name in names if fold(name) != wanted}
    near = get_close_matches(wanted, by_folded, 1, 0.7)
    return by_folded[near[0]] if near else ""


def _table_names(session: Session) -> list[str]:
    return [name for kind, name, _ in schema_if_readable(session).names() if kind in ("table", "view")]


def _column_names(session: Session, sql: str) -> list[str]:
    """The columns of the tables that the statement may name."""
    words = set(map(folded_name, tokens(sql)))
    tables = [name for name in _table_names(session) if fold(name) in words][:_MAX_SEARCHED_TABLES]
    schema = schema_if_readable(session)
    return [column.name for table in tables for column in schema.columns(table)]
