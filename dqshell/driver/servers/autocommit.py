"""Wrap single statements in a transaction where the server needs one.

INSERT, UPDATE, DELETE: when one fails under FAIL, the rows that it changed before the failure stay. Servers from 1.18.2
on do not commit these rows outside a transaction, and leave the database locked. So we send the statement with BEGIN
and COMMIT in one request. If it fails, another COMMIT keeps the rows that stay.

PRAGMA delete_database, on servers from 1.18.3 on: ROLLBACK does not undo it, and the server crashes if the connection
ends before the COMMIT. So we send it in one request, too, and never inside the user's own transaction.
"""

from __future__ import annotations

from collections.abc import Callable

from ...errors import DatabaseError, IntegrityError, NotSupportedError, ProgrammingError
from ..connection import Connection, Unsent
from ..reply import Result
from ..statement import COMMIT, ROLLBACK, Statement, has_open_comment

# Sends the statement, with more SQL before and after it.
Send = Callable[..., Result]

_BEGIN = "BEGIN IMMEDIATE"  # a plain BEGIN would wait for another writer forever
_END = "\n; COMMIT"


def change_rows(connection: Connection, statement: Statement, send: Send) -> Result:
    """Run an INSERT, UPDATE or DELETE in its own transaction, with the same result as without one."""
    try:
        if not statement.yields_rows:
            return send(f"{_BEGIN}; ", ("*/" if has_open_comment(statement.sql) else "") + _END)
        with Unsent(connection):
            connection.exec(_BEGIN)
        result = send()  # reads all rows
        connection.exec(COMMIT)
        return result
    except DatabaseError as error:
        if not connection.closed:
            _end(connection, error)
        error.message = error.message.replace(_END, "")
        if error.message == 'near ";": syntax error':  # caused by the semicolon that we added
            error.message = "incomplete input"
        raise


def _end(connection: Connection, error: DatabaseError) -> None:
    """End the transaction after a failed statement, if it is still open. Raises DatabaseError if that is unknown."""
    try:
        if isinstance(error, IntegrityError):
            try:
                connection.exec(COMMIT)
                return
            except IntegrityError as final:  # a foreign key that is checked only now undoes the whole statement
                error.message, error.code = final.message, final.code
        connection.exec(ROLLBACK)
    except ProgrammingError:
        pass  # no transaction: BEGIN failed, or OR ROLLBACK ended it
    except DatabaseError:
        connection.close()  # with it ends what may still be open
        raise


def delete_database(connection: Connection, send: Send) -> Result:
    """Run PRAGMA delete_database. Raises NotSupportedError if the server does not know it."""
    try:
        with Unsent(connection):
            connection.exec("PRAGMA delete_database")  # without a transaction, this is an error and does nothing
    except ProgrammingError:
        return send(f"{_BEGIN}; ", _END)
    raise NotSupportedError(
        "this server cannot delete a database: PRAGMA delete_database came with dqlite 1.18.3", node=connection.address
    )
