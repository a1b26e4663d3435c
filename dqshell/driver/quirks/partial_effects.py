"""Find out what remains of a statement that violated a constraint.

Normally nothing does. But under FAIL (INSERT OR FAIL, ON CONFLICT FAIL, RAISE(FAIL)), the rows that were changed before
the failure stay changed, as SQLite documents (lang_conflict.html). The server's error does not say so. On the same
connection, changes() counts these rows, and returns 0 if there are none (measured on libdqlite 1.11.1 and 1.18.1). It
does not count what triggers did before the first row.
"""

from __future__ import annotations

from ...errors import DatabaseError, Effect, ProgrammingError
from ...sqltext.quoting import fold
from ...sqltext.statement import BEGIN, ROLLBACK, Statement
from ...sqltext.tokens import tokens
from ...system.log import Logger
from ...wording import counted, plural
from ..node.connection import Connection
from .releases import OUR_NAME_PREFIX

_log = Logger(__name__)

_ALL_OBJECTS = (
    f"(SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema WHERE name NOT GLOB '{OUR_NAME_PREFIX}*')"
)
# One query settles nearly all cases: the schema is read only if it has a trigger, and FAIL is mentioned somewhere.
_EFFECTS_QUERY = """SELECT changes(), EXISTS (SELECT 1 FROM {objects} WHERE type = 'trigger'),
    EXISTS (SELECT 1 FROM {objects} WHERE instr(upper(sql), 'FAIL'))"""
_SQLITE_CONSTRAINT_FOREIGNKEY = 787  # checked at the end of a statement, and undoes all of it, also under FAIL


def with_remains(
    error: DatabaseError, statement: Statement, connection: Connection, in_transaction: bool, has_temporary: bool
) -> DatabaseError:
    """The error with what remains of `statement`, which must be the last one that was run on the connection.

    Temporary objects are read only if the connection `has_temporary` ones. Otherwise that would create their schema,
    after which a transaction cannot set temp_store, as CREATE TEMP needs on old servers.
    """
    if error.code == _SQLITE_CONSTRAINT_FOREIGNKEY:
        return error
    _log.debug("asking what remains of the statement that failed with code %s", error.code)
    objects = _ALL_OBJECTS if has_temporary else "sqlite_schema"
    try:
        changed, has_triggers, mentions_fail = connection.query(_EFFECTS_QUERY.format(objects=objects)).fetchall()[0]
        needs_schema = has_triggers and (mentions_fail or statement.mentions("fail"))
        is_in_doubt = needs_schema and _may_have_run_triggers_under_fail(statement, connection, has_temporary)
    except DatabaseError as failure:
        error = error.amended(detail=f"then {failure.message}")
        # A lost transaction leaves nothing.
        if in_transaction:
            return error
        return error.amended(Effect.PART_IN_DOUBT)
    # Inside a transaction, nothing is applied before its end, so the outcome stays "not applied".
    if changed:
        # This is a detail, because a Partial would be replaced by that of a larger work, such as executemany.
        count = int(changed)
        stays = f"before that {counted(count, 'row')} {plural(count, 'was', 'were')} changed, and this stays"
        if in_transaction:
            return error.amended(detail=f"{stays} in the transaction", stays=True)
        return error.amended(Effect.APPLIED, detail=stays, stays=True)
    if not is_in_doubt:
        return error
    if in_transaction:
        return error.amended(detail="it is unknown whether what its triggers did stays in the transaction, under FAIL")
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


def _may_have_run_triggers_under_fail(statement: Statement, connection: Connection, has_temporary: bool) -> bool:
    """Whether triggers that contain FAIL, or run under it, may have been involved."""
    from ...sqltext.definition import conflict_actions
    from ...sqltext.schema import MAIN_AND_TEMP, SchemaReader

    schemas = MAIN_AND_TEMP if has_temporary else "main"
    schema = SchemaReader(lambda sql, params: connection.query(sql, params).fetchall(), schemas)
    objects = schema.objects("table", "trigger", mentioning=("TRIGGER", "FAIL", "REFERENCES", "REPLACE"))
    triggers = [entry for entry in objects if entry.kind == "trigger" and not entry.name.startswith(OUR_NAME_PREFIX)]
    tables = [entry.definition for entry in objects if entry.kind == "table"]
    own_actions = conflict_actions(statement.sql)
    table_actions = {action for table in tables for action in table.conflict_actions}
    trigger_actions = {action for trigger in triggers for action in trigger.definition.conflict_actions}
    if "FAIL" not in own_actions | table_actions | trigger_actions:
        return False
    target = statement.target
    if target is None or any(fold(trigger.table) == fold(target.name) for trigger in triggers):
        return True
    # A foreign key action may run the triggers of any table. It needs a row that is deleted or updated, also by an
    # upsert or by REPLACE.
    overwrites = "REPLACE" in own_actions | table_actions or not {"UPDATE", "DELETE"}.isdisjoint(tokens(statement.sql))
    return overwrites and any(table.has_foreign_keys for table in tables)
