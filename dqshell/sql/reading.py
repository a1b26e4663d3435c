"""Run our own queries on the user's session."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from ..driver import Session, Value
from ..errors import DatabaseError, Error, Interrupted
from ..system.interrupts import note

_SAVEPOINT = "dqshell_reading"


@contextmanager
def one_moment(session: Session) -> Iterator[None]:
    """Begin a transaction for queries, or join the open one. Raises Error."""
    is_ours = not session.transaction.is_open
    session.run(f"SAVEPOINT {_SAVEPOINT}")
    try:
        yield
    finally:
        with suppress(Error):  # the transaction only read
            if session.transaction.is_open:
                session.run(f"RELEASE {_SAVEPOINT}")
            elif session.transaction.is_lost and is_ours:
                session.run("ROLLBACK")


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
