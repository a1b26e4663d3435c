"""Find out what remains of a change of rows that has failed.

Normally nothing does. But rows may stay after an error that SQLite has not foreseen, and under FAIL.

SQLite can undo a single statement inside a transaction only if it has kept a journal for that statement. It keeps one
if a constraint may abort the statement. But it foresees no other failure, such as a wrong type for a STRICT column or a
rowid, a text that json_each cannot read, or an overflow in sum():

    CREATE TABLE t(a INT) STRICT;
    BEGIN;
    INSERT INTO t VALUES (1), ('x');   -- fails, but the 1 stays in the transaction, and changes() is 0

With a UNIQUE or NOT NULL column, the same statement leaves nothing. Its bytecode, which EXPLAIN returns, tells the
difference.

Under FAIL (INSERT OR FAIL, ON CONFLICT FAIL, RAISE(FAIL)), the rows that were changed before the failure stay changed,
as SQLite documents (lang_conflict.html). The server's error does not say so. On the same connection, changes()
counts these rows, and returns 0 if there are none.

    INSERT OR FAIL INTO t(id) VALUES (1), (2), (1);   -- fails at the third row; the first two stay

A row is counted before its AFTER triggers and the actions of its foreign keys run. So if changes() is 0, something can
stay only if both of these hold:

1. Something was written before the first row: by a BEFORE or INSTEAD OF trigger of the target, or by REPLACE, which
   first deletes the rows that are in the way.
2. This very error may have been raised under FAIL, by something that the statement can reach.

If both hold, the outcome is unknown. For example, a BEFORE trigger that only guards its table with RAISE(FAIL) leaves
no doubt. If the trigger first writes to another table, there is doubt, but only if the error has the message of that
RAISE.

sessions/settling.py calls `with_remains` to add the answer to the error.
"""

from collections.abc import Collection, Iterator

from ...errors import DatabaseError, IntegrityError, ProgrammingError
from ...errors.facts import Effect
from ...sqltext.quoting import fold, unquoted
from ...sqltext.statement import BEGIN, ROLLBACK, Statement
from ...sqltext.tokens import outside_parentheses, tokens
from ...system.module_log import ModuleLog
from ...wire.rows import Page
from ...wording import counted
from ..node.connection import Connection
from .releases import OUR_NAME_PREFIX
lazy from ...sqltext.side_effects import RowChange, SideEffects, direct_changes
lazy from ...sqltext.triggers import Trigger

_log = ModuleLog(__name__)

_ALL_OBJECTS = (
    f"(SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema WHERE name NOT GLOB '{OUR_NAME_PREFIX}*')"
)
# One query settles nearly all cases: the schema is read only if it has a trigger, and FAIL is mentioned somewhere.
_EFFECTS_QUERY = """SELECT changes(), EXISTS (SELECT 1 FROM {objects} WHERE type = 'trigger'),
    EXISTS (SELECT 1 FROM {objects} WHERE instr(upper(sql), 'FAIL'))"""
SQLITE_CONSTRAINT_FOREIGNKEY = 787  # checked at the end of a statement, and undoes all of it, also under FAIL
_SQLITE_CONSTRAINT_TRIGGER = 1811  # the code of every RAISE
_WRONG_TYPE = (20, 3091)  # SQLITE_MISMATCH and SQLITE_CONSTRAINT_DATATYPE, to which no conflict clause applies

_ABORT = 2  # the second operand of a Halt that undoes the statement
# The instructions that go on to a further row, or run a trigger. Without them, a statement writes only once.
_MORE_THAN_ONE_WRITE = frozenset(("Next", "Prev", "VNext", "SorterNext", "Yield", "RowSetRead", "Program"))
_FORESEES_FUNCTIONS = (3, 39, 3)  # from this release on, SQLite also keeps a journal if the statement calls a function


def may_be_under_fail(error: DatabaseError) -> bool:
    """Whether FAIL applies to this kind of error. Only then does a session commit what the statement has left."""
    return _is_constraint(error) and error.code != SQLITE_CONSTRAINT_FOREIGNKEY


def _is_constraint(error: DatabaseError) -> bool:
    return isinstance(error, IntegrityError) and error.code not in _WRONG_TYPE


def with_remains(
    error: DatabaseError,
    statement: Statement,
    connection: Connection,
    in_transaction: bool,
    has_temporary: bool,
    counted_before: int | None = None,
) -> DatabaseError:
    """The error with what remains of `statement`, which must be the last one that was run on the connection.

    There are three results: some rows stay, nothing stays, or that is unknown. `stays=True` marks an error after which
    changes stay, or may stay in the open transaction.

    Temporary objects are read only if the connection has some (`has_temporary`). On any other connection, the read
    would create the temporary schema. After that, a transaction cannot set temp_store, which CREATE TEMP needs on old
    servers.

    `counted_before`: what changes() returned right after the statement, if a COMMIT may have overwritten it since.
    """
    if in_transaction and not _is_constraint(error):
        return _with_rows_in_doubt(error, statement, connection)
    if not may_be_under_fail(error):
        return error
    _log.debug("asking what remains of the statement that failed with code %s", error.code)
    objects = _ALL_OBJECTS if has_temporary else "sqlite_schema"
    try:
        changed, has_triggers, mentions_fail = connection.query(_EFFECTS_QUERY.format(objects=objects)).fetchall()[0]
        if counted_before is not None:
            changed = counted_before
        needs_schema = not changed and has_triggers and (mentions_fail or statement.mentions("fail"))
        is_in_doubt = needs_schema and _may_keep_uncounted_writes(error, statement, connection, has_temporary)
    except DatabaseError as failure:
        error = error.amended(detail=f"then {failure.message}")
        # A lost transaction leaves nothing.
        if in_transaction:
            return error
        return error.amended(Effect.PART_IN_DOUBT)
    # Inside a transaction, nothing is applied before its end, so the outcome stays "not applied".
    if changed:
        # The count goes into `detail`, because a caller such as executemany replaces `partial` by its own progress.
        count = int(changed)
        stays = f"the statement had changed {counted(count, 'row')} before the error, and that change is kept"
        if in_transaction:
            return error.amended(detail=f"{stays} in the transaction", stays=True)
        return error.amended(Effect.APPLIED, detail=stays, stays=True)
    if not is_in_doubt:
        return error
    if in_transaction:
        detail = (
            "it is unknown whether the changes of the statement's triggers are kept in the transaction, as FAIL allows"
        )
        return error.amended(detail=detail, stays=True)
    return error.amended(Effect.PART_IN_DOUBT)


def is_open(connection: Connection) -> bool:
    """Whether the transaction is still open after an error such as OR ROLLBACK or a full disk. Raises DatabaseError.

    A second BEGIN fails inside a transaction, without affecting it. If it succeeds, there was none, and ROLLBACK undoes
    it.
    """
    _log.debug("sending BEGIN to find out whether the error has ended the transaction")
    try:
        connection.exec(BEGIN)
    except ProgrammingError:
        return True
    connection.exec(ROLLBACK)
    return False


def _may_keep_uncounted_writes(
    error: DatabaseError, statement: Statement, connection: Connection, has_temporary: bool
) -> bool:
    """Whether something may stay although changes() is 0. This is the rule at the top of this file.

    `direct` has the changes that the statement makes by itself. `reached` has the changes during which a failure could
    come after an uncounted write, including all that their triggers and foreign keys set off.
    """

    def ask(sql: str) -> Page:
        return connection.query(sql).fetchall()

    if statement.target is None:
        return True
    effects = SideEffects(["main", "temp"] if has_temporary else ["main"], OUR_NAME_PREFIX)
    effects.read_all(ask)
    table = fold(statement.target.name)
    direct = direct_changes(statement, table)
    early_triggers = [one for change in direct for one in effects.triggers_of(change, ask) if not one.is_after]
    if any(not step.reads for trigger in early_triggers for step in trigger.steps):
        reached = effects.reached_by(direct, ask)
    elif any(effects.may_replace(change, ask) for change in direct):
        # The BEFORE triggers run before anything is deleted, so their failures leave nothing.
        reached = effects.reached_by([RowChange(table, "DELETE", replaces=True)], ask)
    else:
        return False
    triggers = {trigger for change in reached for trigger in effects.triggers_of(change, ask)}
    actions = {action for change in reached for action in effects.conflict_actions_of(change.table, ask)}
    return _may_come_from_fail(error, triggers, {statement.target.on_conflict, *actions})


def _may_come_from_fail(error: DatabaseError, triggers: Collection[Trigger], actions: Collection[str]) -> bool:
    """Whether the error may have been raised under FAIL, by one of these triggers or by a constraint.

    `actions` are the conflict actions, such as "FAIL", of the statement and of the tables that it reaches.
    """
    steps = [step for trigger in triggers for step in trigger.steps]
    if error.code == _SQLITE_CONSTRAINT_TRIGGER:
        texts = [trigger.condition for trigger in triggers] + [step.sql for step in steps]
        return any(message in error.reason for text in texts for message in _messages_under_fail(text))
    return "FAIL" in actions or any(step.target is not None and step.target.on_conflict == "FAIL" for step in steps)


def _messages_under_fail(sql: str) -> Iterator[str]:
    """The message of each RAISE(FAIL, ...). A computed message is "", which matches any error."""
    words = list(tokens(sql))
    for place in range(len(words)):
        if words[place : place + 4] == ["RAISE", "(", "FAIL", ","]:
            message, after = words[place + 4 : place + 6]
            is_plain = message.startswith("'") and message.isprintable() and after == ")"
            yield unquoted(message) if is_plain else ""


# Errors that SQLite has not foreseen.


def _with_rows_in_doubt(error: DatabaseError, statement: Statement, connection: Connection) -> DatabaseError:
    """The error of a statement inside a transaction that is still open, with what may remain of the statement."""
    if not _may_keep_rows(statement, connection) or connection.closed:  # a lost transaction leaves nothing
        return error
    return error.amended(
        detail="the earlier rows of this statement may stay in the transaction",
        advice=f"{error.advice} To undo them, roll the transaction back.".lstrip(),
        stays=True,
    )


def _may_keep_rows(statement: Statement, connection: Connection) -> bool:
    """Whether the statement may write several rows, and SQLite keeps no journal with which to undo the first ones."""
    try:
        connection.finalize(connection.prepare(statement.sql))
    except DatabaseError:  # it cannot be compiled, so it has not run
        return False
    try:
        program = connection.query(f"EXPLAIN {statement.sql}").fetchall()
        writes_several = any(name in _MORE_THAN_ONE_WRITE for _, name, *_ in program)
        return writes_several and not _has_journal(program, connection)
    except DatabaseError:  # some servers can explain only statements that read
        return not _inserts_one_row(statement)


def _has_journal(program: Page, connection: Connection) -> bool:
    if any(name in ("Halt", "HaltIfNull") and action == _ABORT for _, name, _, action, *_ in program):
        return True
    if not any(name == "Function" for _, name, *_ in program):
        return False
    [(version,)] = connection.query("SELECT sqlite_version()").fetchall()
    return tuple(map(int, str(version).split("."))) >= _FORESEES_FUNCTIONS


def _inserts_one_row(statement: Statement) -> bool:
    words = set(outside_parentheses(tokens(statement.sql)))
    return "VALUES" in words and words.isdisjoint((",", "SELECT"))
