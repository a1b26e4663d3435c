"""Let our own commands ALTER and DROP without making a database look as if it had been vacuumed.

Such a database can no longer be copied from followers (see quirks/shrinking.py). We know that our own change is no
VACUUM. So if there was none before, we advance the schema's version to the next one that says so. Setting it back
instead would make other connections trust a schema that they have cached earlier.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ...errors import TransactionLost
from ..quirks.declared_types import SchemaQuery
from ..quirks.releases import CRASHES_ON_DUMP
from ..quirks.shrinking import SHAPE, Shape, next_unvacuumed_version
from .retry_rule import Attempts
from .session import Session


@contextmanager
def keeping_copies_safe(session: Session) -> Iterator[None]:
    """Use it around changes of the schema, inside a transaction. Raises Error."""
    was_safe = _may_expire(session)
    yield
    if was_safe:
        [row] = session.run(SchemaQuery(SHAPE)).fetchall()
        if not Shape.from_row(row).was_never_vacuumed:
            session.run(f"PRAGMA schema_version={next_unvacuumed_version(row)}")


def _may_expire(session: Session) -> bool:
    if not session.kind.may(CRASHES_ON_DUMP):
        return False
    return Shape.from_row(session.run(SchemaQuery(SHAPE)).fetchall()[0]).was_never_vacuumed


def change_schema(session: Session, sql: str) -> None:
    """Run one statement: in the open transaction, or in one that is repeated once if it is lost. Raises Error."""
    is_alone = not session.transaction.in_progress
    attempts = Attempts(session.retry_rule)
    try:
        _change(session, sql)
    except TransactionLost as error:
        if not is_alone:
            raise
        attempts.check(error)
        _change(session, sql)


def _change(session: Session, sql: str) -> None:
    with session.atomic(write=True), keeping_copies_safe(session):
        session.run(sql)
