"""Add advice to an error, based on the input that caused it.

A server's message says what has failed, but not what the user probably meant. failures.py passes each error through
`with_advice`, which adds the first hint that fits:

    the cause                                  the hint
    a no-break space from a web page           the name of that character, and where it stands
    a dump whose child rows come first         put PRAGMA foreign_keys=OFF at its top
    a habit of another database, like now()    Write datetime('now'), which is in UTC.
    a habit of another shell, like \\gset       what to type instead; see habits.py
    a typo, like SELECT * FROM boks            Did you mean books?

Some hints need queries of the schema. If those fail, the error is reported without the hint.
"""

import re

from ..driver import Session
from ..driver.quirks.refusals import ATTACH_TEMPORARY, instead_of_attach
from ..driver.quirks.releases import CANNOT_DELETE
from ..driver.sessions.transaction import RUN_AGAIN
from ..errors import DatabaseError, Error, IntegrityError, Interrupted, ProgrammingError, Refused
from ..errors.classes import Cancelled, NoValue
from ..errors.facts import ExitCode
from ..output.console import Console
from ..sqltext.invisible import advice_on_invisible
from ..sqltext.quoting import fold, folded_name
from ..sqltext.statement import Statement
from ..sqltext.tokens import tokens
from ..system.interrupts import note
from ..wording import similar
from .habits import INSTEAD_OF_SHOW, UNKNOWN_SHOW, instead_of_backslash, instead_of_function
from .listings import schema_if_readable
from .mistyped_names import advice_on_quotes
from .reading import ask_aside

_CHILDREN = """SELECT t.name FROM sqlite_master AS t, pragma_foreign_key_list(t.name) AS k
    WHERE t.type = 'table' AND t.rootpage AND k."table" = ? COLLATE NOCASE"""
_ENFORCED = (
    "dqlite enforces foreign keys, and sqlite3 does not. To load a dump, put this line at its top, before BEGIN:\n"
    "  PRAGMA foreign_keys=OFF;"
)
_NOT_FOR_ANYBODY = (
    "No privilege is missing. dqlite allows nobody to use other files, or to change how a database is stored."
)
_NEAR_DATABASE = 'near "database": syntax error'
# For the habits of other databases, by the server's text in lower case.
_ADVICE_BY_ERROR = {
    'near "ilike": syntax error': "SQLite has no ILIKE. Its LIKE ignores the case of ASCII letters.",
    'unrecognized token: ":"': "For VALUE::TYPE, write `CAST(VALUE AS TYPE)`. For :'name', write :name.",
    "no such function: now": "Write datetime('now'), which is in UTC.",
    _NEAR_DATABASE: "To create a database, open its name with `.use NAME`, or give the name on the command line. "
    "Then run a CREATE TABLE in it.",
    "no such table: information_schema.tables": "Use .tables, or query sqlite_master.",
    "no such table: information_schema.columns": "Use .schema, or query pragma_table_info('TABLE').",
    "not authorized": _NOT_FOR_ANYBODY,
    "authorization denied": _NOT_FOR_ANYBODY,
}
_MISSING_NAME = re.compile(
    r"(?:no such (table)|no such column|table .* has no column named):? \"?(?:.*\.)?([^\"]+?)(?:\" - .*)?"
)
_MAX_SEARCHED_TABLES = 10  # how many of a statement's tables are searched for a similar column


def with_advice(error: Error, session: Session, console: Console, in_script: bool) -> Error:
    """Return the error with a hint at what is probably wrong."""
    if isinstance(error, (Refused, ProgrammingError)) and next(tokens(error.statement or ""), "") == "SHOW":
        # A read-only session refuses SHOW itself, but a writable one would not help.
        return error.amended(reason=UNKNOWN_SHOW, advice=INSTEAD_OF_SHOW)
    # The most specific cause goes first.
    advice = _character_advice(error) or _foreign_key_advice(error, session, in_script)
    advice = advice or _habit_advice(error, session)
    advice = advice or f"{_name_advice(error, session, console)} {advice_on_quotes(error)}".strip()
    if advice:
        error = error.amended(advice=advice)
    # USAGE means a wrong command line, such as a missing --param. Anything else in the input is a failure.
    if error.exit_code is ExitCode.USAGE and not isinstance(error, NoValue):
        return error.amended(exit_code=ExitCode.FAILED)
    return error


def _character_advice(error: Error) -> str:
    """The advice if faulty SQL has an invisible character; otherwise ""."""
    sql = error.statement or ""
    is_misread = isinstance(error, Refused) and not next(tokens(sql), "").isascii()  # and so taken for a write
    return advice_on_invisible(sql, error.reason) if is_misread or isinstance(error, ProgrammingError) else ""


def _habit_advice(error: Error, session: Session) -> str:
    """The advice for a habit from another database or shell; otherwise ""."""
    reason = error.reason.lower()
    if not isinstance(error, DatabaseError):
        return ""
    if reason == 'unrecognized token: "\\"':
        return instead_of_backslash(error.statement or "")
    if reason not in _ADVICE_BY_ERROR:
        return instead_of_function(reason, session.database)
    verb = Statement(error.statement or "").verb
    if verb == "ATTACH" and reason == "not authorized":
        return (
            f"No privilege is missing: dqlite allows nobody to attach a file. {ATTACH_TEMPORARY} {instead_of_attach()}"
        )
    if verb == "DROP" and reason == _NEAR_DATABASE:
        if session.kind.may(CANNOT_DELETE):  # `kind` is the range of releases that the server may have
            return "This server cannot drop a database, which needs dqlite 1.18.3. You can only drop its tables."
        return "Open the database that you want to drop, and run `PRAGMA delete_database` in it."
    return _ADVICE_BY_ERROR[reason]


def _name_advice(error: Error, session: Session, console: Console) -> str:
    """The advice if the name of the database, a table or a column is mistyped.

    `session.is_new()` means that the database is empty and always was, so its name is probably wrong.
    """
    if not isinstance(error, ProgrammingError):
        return ""
    try:
        if error.reason.startswith("no such table") and session.is_new():
            return console.no_such_database(session.database)
        if not error.advice and (name := _similar_name(error.reason, error.statement or "", session)):
            return f"Did you mean {name}?"
    except Cancelled, Interrupted:
        note()  # records the interrupt again, so that it takes effect after the error was reported
    except Error:  # the next statement will run into the same problem, and report it
        pass
    return ""


def _similar_name(message: str, sql: str, session: Session) -> str:
    """The existing name that is most like the unknown one in a server's message; "" if none is. Raises Error."""
    missing = _MISSING_NAME.fullmatch(message)
    transaction = session.transaction
    # A read would fix the snapshot of a transaction that has only begun, and its first write could then fail.
    if missing is None or transaction.is_lost or (transaction.is_open and not transaction.may_have_written):
        return ""
    is_table, wanted = missing[1], fold(missing[2])
    names = _table_names(session) if is_table else _column_names(session, sql)
    by_folded = {fold(name): name for name in names if fold(name) != wanted}
    near = similar(wanted, by_folded, similarity=0.7)
    return by_folded[near[0]] if near else ""


def _table_names(session: Session) -> list[str]:
    return [name for kind, name, _ in schema_if_readable(session).names() if kind in ("table", "view")]


def _column_names(session: Session, sql: str) -> list[str]:
    """The columns of the tables that the statement may name."""
    words = set(map(folded_name, tokens(sql)))
    tables = [name for name in _table_names(session) if fold(name) in words][:_MAX_SEARCHED_TABLES]
    schema = schema_if_readable(session)
    return [column.name for table in tables for column in schema.columns(table)]


def _foreign_key_advice(error: Error, session: Session, in_script: bool) -> str:
    """The advice if enforced foreign keys are the cause, as in a dump in which a table precedes its parent.

    There are three cases: a row refers to a table that does not exist yet; a foreign key fails in a dump; or one fails
    in another script, where the table may refer to itself. A dump wraps its statements in one transaction, so a script
    with an open transaction is taken for a dump. `ask_aside` runs a query, and returns no rows if that fails.
    """
    if not in_script or error.context:  # the context is a line of an imported file, which is no dump
        return ""
    parent = error.reason.removeprefix("no such table: main.")
    is_missing = isinstance(error, ProgrammingError) and parent != error.reason
    if is_missing and (children := ask_aside(session, _CHILDREN, [parent])):
        return f"{children[0][0]} refers to {parent}, which does not exist yet. {_ENFORCED}"
    is_dump = session.transaction.is_open and isinstance(error, (IntegrityError, ProgrammingError))
    if is_dump and error.reason.lower().startswith("foreign key"):
        return _ENFORCED
    if isinstance(error, IntegrityError) and error.reason.startswith("FOREIGN KEY"):
        return _order_advice(Statement(error.statement or ""), session)
    return ""


def _order_advice(statement: Statement, session: Session) -> str:
    """The advice for an INSERT whose parent may come later in the script, as in an export to .sql."""
    if statement.verb != "INSERT" or statement.target is None:
        return ""
    table = statement.target.name
    if not any(fold(str(child)) == fold(table) for (child,) in ask_aside(session, _CHILDREN, [table])):
        return ""
    return (
        f"The table {table!r} refers to itself, so the parent row may come later in the script. To load the script "
        "without checking foreign keys, put this line at its top:\n  PRAGMA foreign_keys=OFF;"
    )


def for_a_script(error: Error, how_to_go_on: str) -> Error:
    """Return the error with advice that a script's owner can follow.

    `how_to_go_on` is added to it, and may be empty.
    """
    if error.asks_for_rollback:  # which only a user at the prompt can type
        error = error.amended(advice=RUN_AGAIN)
    if how_to_go_on:  # on a line of its own, because the advice may end with a command
        error = error.amended(advice=f"{error.advice}\n{how_to_go_on}".lstrip())
    return error
