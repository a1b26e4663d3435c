"""Read rows that have more columns than a server can send.

Even the shortest names of 510 columns fill a page (see result_columns.py). So each such row is sent as several shorter
ones, which `join_rows` puts together again. With at most two columns, `SELECT a, b, c FROM t` would become:

    SELECT CASE part WHEN 0 THEN a WHEN 1 THEN c END, CASE part WHEN 0 THEN b END
    FROM t CROSS JOIN (SELECT 0 AS part UNION ALL SELECT 1)

SQLite never reorders a CROSS JOIN, so the parts of a row follow each other.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil

from ...sqltext.subquery import Subquery
from .result_columns import MAX_COLUMNS


def select_split(expressions: Sequence[str], source: str) -> Subquery:
    """A query of these expressions from a table. Its rows are split if that is necessary."""
    parts = ceil(len(expressions) / MAX_COLUMNS)
    width = ceil(len(expressions) / parts)
    if parts > 1:
        expressions = [_by_part(expressions[place::width]) for place in range(width)]
        numbers = " UNION ALL ".join(f"SELECT {part} AS dqshell_part" for part in range(parts))
        source = f"{source} CROSS JOIN ({numbers})"
    return Subquery(f"SELECT {', '.join(f'{one} AS _' for one in expressions)} FROM {source}", width)


def _by_part(expressions: Sequence[str]) -> str:
    return f"CASE dqshell_part {' '.join(f'WHEN {part} THEN {one}' for part, one in enumerate(expressions))} END"
