"""Insert a batch into a table that refers to itself, so that a row may come before the one that it refers to.

The foreign keys are deferred until the batch's COMMIT, which still refuses an orphan. But it does not say which row
that is, and the usual search by halves would part good rows from their parents. So the whole batch is inserted on
trial, and the server is asked which parents are missing then.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from ...errors import Error, IntegrityError
from ..sessions.session import Session
from .batch import DEFAULT, Batch, InsertStatement, Position, Row, most_rows
from .pack import Pack

DEFER = "PRAGMA defer_foreign_keys=ON"  # until the transaction ends
ORPHAN = "FOREIGN KEY constraint failed"

_SQLITE_CONSTRAINT_FOREIGNKEY = 787
# Other writers wait during a trial.
_MAX_BAD_ROWS = 500
_MAX_TRIALS = 10


class Reference(NamedTuple):
    """A foreign key: the values at these `places` of a row must be in these `columns` of `parent`. Names are SQL."""

    places: Sequence[int]
    parent: str
    columns: Sequence[str]


def find_bad_rows(
    session: Session, insert: InsertStatement, packs: Sequence[Pack], references: Sequence[Reference], stops: bool
) -> dict[Position, Error]:
    """The rows that keep the others from being committed. Changes nothing. Raises Error, BadRow.

    If the load `stops` at a bad row, the result has only one. It is empty if there are too many to find them quickly.
    """
    bad: dict[Position, Error] = {}
    for _ in range(_MAX_TRIALS):
        batch = Batch(session, insert, packs, 1 if stops else _MAX_BAD_ROWS, known_bad=bad)
        with session.atomic(write=True) as trial:
            trial.discard()
            session.run(DEFER)
            batch.insert(careful=True)
            if batch.has_stopped:
                return batch.bad if stops else {}
            orphans = {one for key in references for one in _orphans(session, packs, key)} - batch.bad.keys()
        if not orphans:
            return batch.bad
        error = IntegrityError(ORPHAN, code=_SQLITE_CONSTRAINT_FOREIGNKEY)
        if stops:
            return {min(orphans): error}
        bad = batch.bad | dict.fromkeys(orphans, error)  # without these, their own children are orphans
    return {}


def _orphans(session: Session, packs: Sequence[Pack], key: Reference) -> Iterator[Position]:
    condition = " AND ".join(f"{column} = ?" for column in key.columns)
    is_missing = f"(NOT EXISTS (SELECT 1 FROM {key.parent} WHERE {condition}))"
    children = _children(packs, key.places)
    while some := dict(islice(children, most_rows(len(key.places)))):
        params = [value for values in some.values() for value in values]
        answers = session.run(f"VALUES {','.join([is_missing] * len(some))}", params).fetchall()
        yield from (position for position, (answer,) in zip(some, answers, strict=True) if answer)


def _children(packs: Sequence[Pack], places: Sequence[int]) -> Iterator[tuple[Position, Row]]:
    """Each row that refers to something, with the values by which it does, unless they are uncertain."""
    for number, pack in enumerate(packs):
        lookalikes = [pack.lookalikes[place] for place in places if place in pack.lookalikes]
        for index in range(pack.count):
            row = pack.row(index)
            values = [row[place] for place in places]
            may_be_blob = any(isinstance(column[index], bytes) for column in lookalikes)
            if not (None in values or DEFAULT in values or may_be_blob):
                yield (number, index), values
