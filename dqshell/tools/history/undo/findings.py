"""Write the statements with which an undo script records its failed checks, and rolls back because of them.

The script is plain SQL, which has no IF. So a *finding* is a row of three values: a condition, a subject, and a text.
The statement stores the last two only if the condition is true:

    INSERT OR IGNORE INTO undo_stays SELECT column2, column3 FROM (VALUES
      (/* if */ NOT EXISTS (SELECT 1 FROM users WHERE id IS 7), /* then report */ 'users 7', ': gone')) WHERE column1;

At its end, the script lists what is stored, here "users 7: gone", and gives its *verdict*. Only a trigger can roll back
on a condition, by RAISE(ROLLBACK). So the script deletes its findings, and that fires a temporary trigger for each.

The table undo_stays has the findings from before the changes, and undo_differs has those from after them.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ....render.literals import expression
from ....sqltext.quoting import text_literal

THE_SCHEMA = "'the schema'"
_MAX_STATEMENT_CHARACTERS = 1 << 14  # characters of checks that one statement gets

_FAILED = "nothing was undone: see the obstacles listed above"
_NOTHING_TO_UNDO = (
    "nothing was undone: each row either has an obstacle that is listed above, or already has its old values"
)
_SCHEMA_DIFFERS = (
    "nothing was undone: the tables or triggers differ from those in the data directory from which this SQL was "
    "generated"
)


class Check(NamedTuple):
    """A reason against an undo, and the SQL condition under which it holds."""

    why: str
    condition: str = "1"  # by default, it always holds
    is_uncertain: bool = False  # whether the log cannot tell if the row is still the same one


def make_finding(subject: str, text: str, condition: str) -> str:
    """Return a row for `record`. `subject` and `condition` are SQL, and `text` follows the subject in the list."""
    if condition == "1":
        return f"(1, /* no condition, so always report */ {subject}, {expression(text)})"
    return f"(/* if */ {condition}, /* then {'report' if text else 'note'} */ {subject}, {expression(text)})"


def with_reason(subject: str, why: str, condition: str) -> str:
    return make_finding(subject, f": {why}", condition)


def record(table: str, findings: Iterable[str]) -> Iterator[str]:
    """Yield the lines that put the findings whose condition holds into a table, many with each statement."""
    groups: list[list[str]] = []
    size = _MAX_STATEMENT_CHARACTERS
    for finding in findings:
        if size >= _MAX_STATEMENT_CHARACTERS:
            groups.append([])
            size = 0
        groups[-1].append(finding)
        size += len(finding)
    for *leading, last in groups:
        yield f"INSERT OR IGNORE INTO {table} SELECT column2, column3 FROM (VALUES"
        yield from [f"  {finding}," for finding in leading]
        yield f"  {last}) WHERE column1;"


def verdict(has_restored: str | None, advice: str) -> Iterator[str]:
    """Yield the lines that list all findings, and roll back if they forbid the undo. `advice` ends that error.

    A whole undo rolls back if there is any finding. For a partial undo, pass the condition that it `has_restored`
    something. It rolls back only if that condition is false, or if there is a finding about the schema.
    """
    # If a whole undo was held back by its checks, every row differs, and to list them all would hide the reason.
    only_then = "" if has_restored else " WHERE NOT EXISTS (SELECT 1 FROM undo_stays)"
    yield f"INSERT OR IGNORE INTO undo_stays SELECT * FROM undo_differs{only_then};"
    yield "SELECT what || why AS obstacle FROM undo_stays ORDER BY rowid;"
    yield "-- The next trigger holds the possible errors. Only if one applies does it roll everything back."
    yield "CREATE TEMP TRIGGER undo_verdict BEFORE DELETE ON undo_stays BEGIN SELECT CASE"
    yield _rollback(f"/* the schema has changed */ old.what = {THE_SCHEMA}", _SCHEMA_DIFFERS)
    if has_restored:
        condition, message = "/* no row was restored */ old.what IS NULL", _NOTHING_TO_UNDO
    else:
        condition, message = "/* any check has reported an obstacle */ 1", _FAILED
    yield _rollback(condition, f"{_FAILED}. {advice}" if advice else message)
    yield "END; END;"
    if has_restored:
        yield "-- The next statement makes the undo fail if not a single row was restored."
        yield f"INSERT INTO undo_stays SELECT NULL, '' WHERE /* no row was restored */ NOT {has_restored};"
    yield "DELETE FROM undo_stays /* a scratch list, not your data */ WHERE why NOT NULL;"  # the error quotes it


def _rollback(condition: str, message: str) -> str:
    return f"  WHEN {condition} THEN RAISE(ROLLBACK, {text_literal(message)})"
