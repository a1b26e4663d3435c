"""Let our own commands ALTER and DROP without making a database look as if it had been vacuumed.

From dqlite 1.18.3 on, a node can crash when it copies a database for a backup after a VACUUM. dqshell rules a VACUUM
out if the schema version equals the number of tables, indexes and other objects, apart from a multiple of 2**20 (see
quirks/shrinking.py). But ALTER and DROP also break that equality, and the database could then no longer be copied from
followers.

`import` and `restore` know that their own change is no VACUUM. So if there was none before, they advance the version to
the next one that says so. With 5 objects at version 5, a DROP leaves 4 objects at version 6, and we set 2**20 + 4.
Setting it back to 4 would make other connections trust a schema that they have cached earlier.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from ...errors import TransactionLost
from ..quirks.releases import CRASHES_ON_DUMP
from .padding import shape_of
from .retry_rule import Attempts
from .session import Session


@contextmanager
def keeping_copies_safe(session: Session) -> Iterator[None]:
    """Use it around changes of the schema, inside a transaction. Raises Error."""
    was_safe = session.kind.may(CRASHES_ON_DUMP) and shape_of(session).was_never_vacuumed
    yield
    if was_safe:
        shape = shape_of(session)
        if not shape.was_never_vacuumed:
            session.run(f"PRAGMA schema_version={shape.next_unvacuumed_version}")


def change_schema(session: Session, sql: str) -> None:
    """Run one statement: in the open transaction, or in one that is repeated once if it is lost. Raises Error."""
    attempts = Attempts(session.retry_rule, most=1 if session.transaction.in_progress else 2)
    while True:
        try:
            with session.atomic(write=True), keeping_copies_safe(session):
                session.run(sql)
            return
        except TransactionLost as error:
            attempts.failed(error)
