"""Find the calls of SQLite's counters: the functions that tell what earlier statements of the connection have done.

They are last_insert_rowid(), changes() and total_changes(). Their values belong to one connection. So they can be wrong
after a reconnect, in a resumed script, or after a batch that was rolled back, and the code for those cases must know
whether a statement such as `INSERT INTO item VALUES (last_insert_rowid())` depends on them.
"""

from __future__ import annotations

from .quoting import folded_name
from .tokens import tokens

LAST_INSERT_ROWID, CHANGES, TOTAL_CHANGES = COUNTERS = ("last_insert_rowid", "changes", "total_changes")


def counters_called(sql: str) -> set[str]:
    """The counters that this SQL calls. A table with a list of columns, as in INSERT INTO changes(id), is no call."""
    lowered = sql.lower()
    if CHANGES not in lowered and LAST_INSERT_ROWID not in lowered:  # only saves the time for reading the tokens
        return set()
    words = [word for word in tokens(sql) if word != "*"]  # SQLite takes changes(*) for changes()
    names = {folded_name(word) for place, word in enumerate(words) if words[place + 1 : place + 3] == ["(", ")"]}
    return names.intersection(COUNTERS)
