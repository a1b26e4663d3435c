"""Write the statements with which an undo script records its failed checks in a temporary table.

The script is plain SQL, which has no IF. So a *finding* is a row of three values: a condition, a subject, and a text.
The statement stores the last two only if the condition is true:

    INSERT OR IGNORE INTO undo_stays SELECT column2, column3 FROM (VALUES
      (/* if */ NOT EXISTS (SELECT 1 FROM users WHERE id IS 7), /* then report */ 'users 7', ': gone')) WHERE column1;

At its end, the script lists what is stored, here "users 7: gone". script.py and result.py supply the findings.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ....render.literals import expression

THE_SCHEMA = "'the schema'"
_MAX_STATEMENT_CHARACTERS = 1 << 14  # characters of checks that one statement gets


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
