"""Wrap single statements in a transaction where the server needs one.

Outside a transaction, sending.py sends `BEGIN IMMEDIATE; INSERT ...; COMMIT` in place of `INSERT ...`. The user must
get the same result and the same errors as without that. There are three reasons for it:

1. When INSERT, UPDATE or DELETE fails under FAIL (as in INSERT OR FAIL), the rows that it changed before the failure
   stay. Servers from 1.18.2 on do not commit these rows outside a transaction, and leave the database locked. So we
   send the statement with BEGIN and COMMIT in one request. If it fails, another COMMIT keeps the rows that stay.
2. The size of these statements, and of CREATE, DROP, ALTER and REINDEX, is checked before their COMMIT (see
   large_commits.py).
3. From 1.18.3 on, ROLLBACK does not undo PRAGMA delete_database, and the server crashes if the connection ends before
   the COMMIT. So we send it in one request, too, and never inside the user's own transaction.

A virtual table, such as a full-text index, writes to tables of its own during the COMMIT. That overwrites changes(),
which the server reports only at the end of a request. So if there is such a table, the COMMIT gets its own request.
"""

import logging
from collections.abc import Callable

from ...errors import DatabaseError, IntegrityError, NotSupportedError, ProgrammingError
from ...sqltext.statement import ROLLBACK, Statement
from ..node.connection import Connection, Unsent
from ..quirks.partial_effects import may_be_under_fail
from ..routing.reply import Result

_log = logging.getLogger(__name__)

# Sends the statement, with more SQL before and after it; see Sender._send.
type Send = Callable[..., Result]

_BEGIN = "BEGIN IMMEDIATE"  # a plain BEGIN would wait for another writer forever
_END = "\n; COMMIT"


def in_own_transaction(
    connection: Connection, statement: Statement, send: Send, commit: Callable[[], None], commits_apart: bool
) -> Result:
    """Run a change of rows or of the schema in its own transaction, with the same result as without one.

    BEGIN, the statement and COMMIT share one request if possible. A statement that returns rows needs three requests.
    The COMMIT also gets its own request after a change of the schema, and if the caller sets `commits_apart`.
    """
    _log.debug("wrapping the %s in BEGIN IMMEDIATE and COMMIT, which this server needs", statement.verb)
    try:
        if statement.changes_rows and not (statement.yields_rows or commits_apart):
            return send(f"{_BEGIN}; ", then_commit=True)
        if statement.yields_rows:
            with Unsent(connection):  # if the connection fails here, the statement counts as not sent
                connection.exec(_BEGIN)
            result = send()  # reads all rows
        else:
            result = send(f"{_BEGIN}; ")  # no COMMIT here: SQLite would store it in the SQL of a new index
        commit()
        return result
    except DatabaseError as error:
        final = error if connection.closed else _end(connection, error, commit)
        raise _without_our_additions(final, statement) from final.__cause__
    except BaseException:
        if statement.yields_rows:  # a signal may have come after our BEGIN, of which the session does not know
            connection.close()
        raise


def _end(connection: Connection, error: DatabaseError, commit: Callable[[], None]) -> DatabaseError:
    """End the transaction after a failed statement, if it is still open. Returns the error of the statement.

    Raises DatabaseError if it is unknown how the transaction has ended.
    """
    try:
        if may_be_under_fail(error):
            _log.debug("committing after a failed constraint, to keep the rows that stay under FAIL")
            try:
                commit()
                return error
            except IntegrityError as final:  # a foreign key that is checked only now undoes the whole statement
                error = error.amended(reason=final.reason, code=final.code)
        connection.exec(ROLLBACK)
    except ProgrammingError:
        pass  # no transaction: BEGIN failed, or OR ROLLBACK ended it
    except DatabaseError:
        connection.close()  # with it ends what may still be open
        raise
    return error


def _without_our_additions(error: DatabaseError, statement: Statement) -> DatabaseError:
    """The error that the server would have given for an incomplete statement without the COMMIT after it."""
    reason = error.reason.replace(_END, "")
    if reason == 'near ";": syntax error' and statement.changes_rows:  # at the semicolon that we added
        reason = "incomplete input"
    return error.amended(reason=reason)


def delete_database(connection: Connection, send: Send) -> Result:
    """Run PRAGMA delete_database. Raises NotSupportedError if the server does not know it."""
    try:
        with Unsent(connection):
            connection.exec("PRAGMA delete_database")  # without a transaction, this is an error and does nothing
    except ProgrammingError:
        return send(f"{_BEGIN}; ", then_commit=True)
    raise NotSupportedError(
        "this server cannot delete a database: PRAGMA delete_database came with dqlite 1.18.3", node=connection.address
    )
