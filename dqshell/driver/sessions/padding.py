"""Add free pages to a small database after a VACUUM, so that a copy of it cannot crash a node.

From dqlite 1.18.3 on, a node can crash if any program asks it for a copy between a VACUUM and its next checkpoint (see
quirks/shrinking.py). No request brings a checkpoint about, but a commit of CHECKPOINT_PAGES does. So one transaction
fills a table with that many pages, and drops it again. No other client ever sees the table. The pages stay in the
database as free ones, by which later commands can tell that the danger is over.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...errors import Abandoned, Error, Interrupted, NotApplied, OutcomeUnknown
from ...errors.classes import PartlyDone
from ...errors.facts import Effect
from ..quirks.declared_types import SchemaQuery
from ..quirks.releases import CRASHES_ON_DUMP
from ..quirks.shrinking import SHAPE, Shape
from ..routing.member_releases import some_member_runs
from .retry_rule import Attempts

if TYPE_CHECKING:
    from .session import Session

PADDING = "4.2 MB of free pages"

_FILL = "CREATE TABLE dqshell_pad AS SELECT zeroblob(4200000)"
_DROP = "DROP TABLE dqshell_pad"


def pad_after_vacuum(session: Session) -> bool:
    """Pad the database if its VACUUM has endangered a node. Returns whether it has.

    Raises an Error whose outcome is that of the VACUUM: applied.
    """
    try:
        return some_member_runs(CRASHES_ON_DUMP, session.kind, session.members, session.network) and pad(session)
    except Error as error:
        is_interrupt = isinstance(error, (Interrupted, Abandoned))
        failure = error if is_interrupt else PartlyDone(error.reason, code=error.code)
        raise failure.amended(
            Effect.APPLIED,
            context=f"VACUUM has run, but dqshell could not add {PADDING} afterwards",
            advice="Run VACUUM again. Until then, a node may crash if another program asks it for a copy.",
            statement=None,
            stays=True,
        ) from error.__cause__


def pad(session: Session) -> bool:
    """Pad the session's database, unless that is needless or cannot help. Returns whether it has. Raises Error.

    A session of its own keeps the user's settings and counters out of this. Padding twice does no harm, so even an
    attempt with an unknown outcome is repeated, once.
    """
    with session.for_own_writes() as own:
        attempts = Attempts(own.retry_rule)
        try:
            return _pad(own)
        except (NotApplied, OutcomeUnknown) as error:
            if isinstance(error, Abandoned):
                raise
            attempts.check(error)
            return _pad(own)


def _pad(session: Session) -> bool:
    with session.own_reads():
        shape = Shape.from_row(session.run(SchemaQuery(SHAPE)).fetchall()[0])
    if not shape.needs_padding:
        return False
    with session.atomic(write=True):
        session.run(_FILL)
        session.run(_DROP)
    return True
