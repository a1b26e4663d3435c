"""Add free pages to a small database after a VACUUM, so that a copy of it cannot crash a node.

From dqlite 1.18.3 on, a node can crash if any program asks it for a copy between a VACUUM and its next checkpoint (see
quirks/shrinking.py). A node of 1.18.2 crashes if it takes a snapshot in that time (CRASHES_ON_SHRUNK_SNAPSHOTS).

No request brings a checkpoint about, but a commit of CHECKPOINT_PAGES does. So one transaction fills a table with that
many pages, and drops it again. No other client ever sees the table. The pages stay in the database as free ones, by
which later commands can tell that the danger is over.
"""

from typing import Protocol

from ...errors import Abandoned, Error, Interrupted, NotApplied, OutcomeUnknown
from ...errors.classes import PartlyDone
from ...errors.facts import Effect
from ...sqltext.statement import Statement
from ..quirks.declared_types import SchemaQuery
from ..quirks.shrinking import SHAPE, Shape
from ..routing.reply import Result
from .atomic import Atomic
from .retry_rule import Attempts, RetryRule

PADDING = "4.2 MB of free pages"

_FILL = "CREATE TABLE dqshell_pad AS SELECT zeroblob(4200000)"
_DROP = "DROP TABLE dqshell_pad"


class _Session(Protocol):
    retry_rule: RetryRule

    def run(self, sql: str | Statement) -> Result: ...

    def atomic(self, *, write: bool) -> Atomic: ...


def shape_of(session: _Session) -> Shape:
    return Shape.from_row(session.run(SchemaQuery(SHAPE)).fetchall()[0])


def pad(session: _Session) -> bool:
    """Pad the database, unless that is needless or cannot help. Returns whether it has. Raises Error.

    Padding twice does no harm, so even an attempt with an unknown outcome is repeated, once.
    """
    attempts = Attempts(session.retry_rule)
    try:
        return _pad(session)
    except (NotApplied, OutcomeUnknown) as error:
        if isinstance(error, Abandoned):
            raise
        attempts.check(error)
        return _pad(session)


def _pad(session: _Session) -> bool:
    if not shape_of(session).needs_padding:
        return False
    with session.atomic(write=True):
        session.run(_FILL)
        session.run(_DROP)
    return True


def after_vacuum(error: Error) -> Error:
    """The error of a padding that has followed a VACUUM. It has the outcome of the VACUUM."""
    failure = error if isinstance(error, (Interrupted, Abandoned)) else PartlyDone(error.reason, code=error.code)
    return failure.amended(
        Effect.APPLIED,
        context=f"VACUUM has run, but dqshell could not add {PADDING} afterwards",
        advice="Run VACUUM again. Until then, a node may crash.",
        statement=None,
        stays=True,
    )
