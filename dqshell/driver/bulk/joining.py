"""Decide whether one INSERT of several rows certainly does the same as one INSERT for each row.

`executemany` and scripts are much faster if they send the second line in place of the first:

    INSERT INTO t VALUES (1); INSERT INTO t VALUES (2);
    INSERT INTO t VALUES (1), (2);

The two differ wherever the end of a statement matters:

- changes() and total_changes() count only finished statements, and a default or a trigger may call them;
- foreign keys are checked only then. In between, a later row, a trigger or a conflict clause may mend what a row broke.

The caller must check the rows themselves, because a subquery among them is evaluated only once. It must also send the
last row alone, so that changes() tells the same afterwards.
"""

from itertools import pairwise

from ...sqltext.counter_calls import CHANGES, TOTAL_CHANGES, counters_called
from ...sqltext.quoting import fold, folded_name
from ...sqltext.schema import MAIN_AND_TEMP, SchemaObject, SchemaReader
from ...sqltext.statement_target import StatementTarget
from ...sqltext.tokens import tokens
from ..quirks.declared_types import UntypedQuery
from ..quirks.releases import OUR_NAME_PREFIX
from ..sessions.session import Session


def schema_of(session: Session) -> SchemaReader:
    """A reader of the objects that the statements of this session can use. Its methods raise Error."""
    schema = MAIN_AND_TEMP if session.temporary.are_there else "main"
    return SchemaReader(lambda sql, params: session.run(UntypedQuery(sql), params).fetchall(), schema)


def can_join(session: Session, target: StatementTarget, updates: bool = False) -> bool:
    """Whether INSERTs into `target` can be joined. `updates`: they have ON CONFLICT DO UPDATE. Raises Error."""
    if fold(target.schema) not in ("", "main", "temp"):
        return False
    schema = schema_of(session)
    # dqshell's own triggers do not prevent joining, because they only look at the new row.
    objects = [entry for entry in schema.objects(table=target.name) if not entry.name.startswith(OUR_NAME_PREFIX)]
    if any(entry.kind in ("trigger", "view") for entry in objects):
        return False
    tables = [entry for entry in objects if entry.kind == "table"]  # a temporary one may have the same name
    if any(counters_called(table.sql) & {CHANGES, TOTAL_CHANGES} for table in tables):
        return False
    overwrites = updates or target.on_conflict == "REPLACE"
    if not any(_may_mend_a_key(schema, table, overwrites) for table in tables):
        return True
    return session.run("PRAGMA foreign_keys").fetchall() == [(0,)]  # foreign keys are off, as while a dump is run


def _may_mend_a_key(schema: SchemaReader, table: SchemaObject, overwrites: bool) -> bool:
    """Whether a row may mend a foreign key that an earlier row of this table has broken.

    A joined INSERT would then succeed, although the single INSERT of the earlier row fails. There are two such cases:

    - The table refers to itself, so a later row may be the missing parent.
    - A row may overwrite another row, and the table has foreign keys or is the parent of some.
    """
    parents = {folded_name(name) for word, name in pairwise(tokens(table.sql)) if word == "REFERENCES"}
    if fold(table.name) in parents:
        return True
    if overwrites or "REPLACE" in table.definition.conflict_actions:
        return bool(parents or schema.foreign_keys_to(table.name))
    return False
