"""Send what its plan puts around a statement: a transaction of our own, or a commit token.

Outside a transaction, `INSERT ...` may be sent as `BEGIN IMMEDIATE; INSERT ...; COMMIT`. The user must get the same
result and the same errors as without that. send_plan.py has the reasons. If one statement of a request fails, those
after it are not run.
"""

from functools import partial

from ...errors import Busy, DatabaseError, Error, IntegrityError, NotSupportedError, ProgrammingError
from ...sqltext.statement import ROLLBACK, Statement
from ...system.interrupts import raise_if_interrupted
from ...system.module_log import ModuleLog
from ...wire.values import Params
from ..node.connection import Connection, Unsent
from ..quirks.partial_effects import may_be_under_fail
from ..quirks.refusals import holds_anyway
from ..routing.reply import Result
from .binding import BulkWork
from .send_plan import Begin, Commit, Phase, SendPlan, Wrapping
from .sending import Sender
lazy from .exactly_once.writes import ExactlyOnce

_log = ModuleLog(__name__)

_BEGIN = "BEGIN IMMEDIATE"  # a plain BEGIN would wait for another writer forever
_END = "\n; COMMIT"


def send_wrapped(sender: Sender, connection: Connection, params: Params | BulkWork) -> Result:
    """Make the plan for the sender's statement, and carry it out. Raises Error."""
    state, plan = sender.state, sender.plan(params)
    # If the connection ends, an undelivered commit is discarded. Other requests in a transaction may arrive late.
    connection.discard_at_end(plan.commit is not Commit.NONE or not state.transaction.is_open)
    if plan.wrapping is Wrapping.NONE:
        return _as_it_is(sender, connection, plan, params)
    assert not isinstance(params, BulkWork)
    match plan.wrapping:
        case Wrapping.TRANSACTION:
            return _in_own_transaction(sender, connection, plan, params)
        case Wrapping.DELETION:
            return _delete_database(sender, connection, plan)
        case Wrapping.VACUUM:
            if state.once is not None and not state.transaction.is_open:
                state.link.listener.notice("VACUUM cannot be part of a transaction: exactly_once does not cover it")
            return state.commits.vacuum(connection, partial(sender.send, connection, plan, params))
        case _:
            return _exactly_once(sender, connection, plan, params)


def _as_it_is(sender: Sender, connection: Connection, plan: SendPlan, params: Params | BulkWork) -> Result:
    try:
        return sender.send(connection, plan, params)
    except NotSupportedError:
        statement = sender.order.statement
        if statement.pragma is None or not holds_anyway(statement):
            raise
        _log.debug("the server refuses a PRAGMA whose value holds anyway, so it counts as a success")
        if statement.yields_rows:
            return Result.of_value(connection.address, *statement.pragma)
        return Result(connection.address)


def _delete_database(sender: Sender, connection: Connection, plan: SendPlan) -> Result:
    """Raises NotSupportedError if the server does not know PRAGMA delete_database."""
    try:
        with Unsent(connection):
            connection.exec("PRAGMA delete_database")  # without a transaction, this is an error and does nothing
    except ProgrammingError:
        result = sender.send(connection, plan, (), f"{_BEGIN}; ")
        sender.state.drop("the database was deleted", quietly=True)  # the node keeps it as long as a connection is open
        return result
    raise NotSupportedError(
        "this server cannot delete a database: PRAGMA delete_database came with dqlite 1.18.3", node=connection.address
    )


# A transaction of our own.


def _in_own_transaction(sender: Sender, connection: Connection, plan: SendPlan, params: Params) -> Result:
    """Run a change of rows or of the schema in its own transaction, with the same result as without one."""
    statement = sender.order.statement
    _log.debug("wrapping the %s in BEGIN IMMEDIATE and COMMIT, which this server needs", statement.verb)
    result = None
    try:
        if plan.begin is Begin.EARLIER:
            result = _begin_and_read(sender, connection, plan, params)
        else:
            result = sender.send(connection, plan, params, f"{_BEGIN}; ")
        if plan.commit is Commit.LATER:
            sender.commit(connection, result)
        return result
    except DatabaseError as error:
        final = error if connection.closed else _end(sender, connection, error, result)
        raise _without_our_additions(final, statement) from final.__cause__
    except BaseException:
        if plan.begin is Begin.EARLIER:  # a signal may have come after our BEGIN, of which the session does not know
            connection.close()
        raise


def _begin_and_read(sender: Sender, connection: Connection, plan: SendPlan, params: Params) -> Result:
    """Begin the transaction for a write with RETURNING, send that, and read all its rows.

    Our COMMIT follows only after the last row. So an interrupt until then leaves no doubt that nothing was applied.
    """
    with Unsent(connection):
        connection.exec(_BEGIN)
    try:
        result = sender.send(connection, plan, params)
        raise_if_interrupted()  # the wait for the rows goes on for a moment after an interrupt
    except KeyboardInterrupt:
        sender.phase = Phase.HARMLESS
        raise
    return result


def _end(sender: Sender, connection: Connection, error: DatabaseError, result: Result | None) -> DatabaseError:
    """End the transaction after a failure, if it is still open. Returns the error of the statement.

    Under FAIL, as in INSERT OR FAIL, the rows that a statement has changed before its failure stay. So they are
    committed. Raises DatabaseError if it is unknown how the transaction has ended.
    """
    try:
        if may_be_under_fail(error):
            _log.debug("committing after a failed constraint, to keep the rows that stay under FAIL")
            try:
                sender.commit(connection, result)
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


# A commit token.


def _exactly_once(sender: Sender, connection: Connection, plan: SendPlan, params: Params) -> Result:
    """After an error nothing was applied, unless the transaction is `once.in_doubt`."""
    state, once = sender.state, sender.state.once
    assert once is not None
    state.counters.before_token(sender.order.statement)
    sender.phase = plan.phase
    once.prepare(connection, state.transaction)
    if plan.wrapping is Wrapping.SESSION_ROW:
        return sender.send(connection, plan, params)
    if plan.wrapping is Wrapping.TOKEN_FIRST:
        result = _commit_with_token(sender, once, connection, plan, params)
    else:
        try:
            result = _write_with_token(sender, once, connection, plan, params)
        except Error as error:
            if once.in_doubt is None:
                once.undo(connection)
                once.check_row(connection, error, state.transaction)
            raise
    sender.phase = Phase.COMMITTING  # whatever goes wrong from here on must not report "not applied"
    return result


def _write_with_token(
    sender: Sender, once: ExactlyOnce, connection: Connection, plan: SendPlan, params: Params
) -> Result:
    """Run the statement in its own transaction. The token comes first, so that changes() reports the statement."""
    statement = sender.order.statement
    if plan.commit is Commit.BEHIND:
        try:
            before = ""
            if plan.begin is Begin.EARLIER:
                once.begin(connection)
            else:
                before = f"{_BEGIN}; {once.next_token()}; "
            with once.committing(statement):
                return sender.send(connection, plan, params, before)
        except ProgrammingError:  # run the statement alone, to get an error message without our additions
            once.undo(connection)
            plan = sender.plan(params, goes_alone=True)
    once.begin(connection)
    result = sender.send(connection, plan, params)  # reads all rows, because nothing may be shown before it is applied
    with once.committing(statement, result):
        sender.commit(connection, result)
    return result


def _commit_with_token(
    sender: Sender, once: ExactlyOnce, connection: Connection, plan: SendPlan, params: Params
) -> Result:
    """Commit the user's transaction with a token. A failure of the token ends the transaction.

    Busy is an exception. If writing the token gets Busy, another client has the write lock. So this transaction has
    written nothing, and is committed without a token. But if the token was written, the Busy has come from the COMMIT.
    Then it is raised.
    """
    try:
        before = f"{once.next_token()}; "
        with once.committing(sender.order.statement, Result(connection.address)):
            return sender.send(connection, plan, params, before)
    except Busy:
        if once.has_written_token(connection):
            raise
        return sender.send(connection, plan, params)
    except DatabaseError as error:
        once.check_row(connection, error, sender.state.transaction)
        raise
