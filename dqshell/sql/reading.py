"""Run dqshell's own queries on the user's session.

Such queries look up something for a listing or a hint, such as the columns of a view. If one fails, that need not be an
error for the user. `ask` tolerates the errors after which the connection is still usable (`error.survives`), such as
"no such table". `ask_aside` tolerates all errors.
"""

from collections.abc import Sequence
from typing import Any

from ..driver import Session
from ..errors import DatabaseError, Error, Interrupted
from ..system.interrupts import note
from ..wire.values import Value


def ask(session: Session, sql: str, params: Sequence[Value] = ()) -> Sequence[Sequence[Value]] | None:
    """The rows of a query of our own; None if the server refuses it. Raises Error if the connection is lost."""
    try:
        return session.run(sql, params).fetchall()
    except DatabaseError as error:
        if not error.survives:
            raise
        return None


def ask_aside(session: Session, sql: str, params: Sequence[Value] = ()) -> list[Any]:
    """The rows of a query that only serves a hint; none if it fails. An interrupt takes effect later."""
    try:
        with session.own_reads():
            return session.run(sql, params).fetchall()
    except Error as error:
        if isinstance(error, Interrupted):
            note()
        return []
