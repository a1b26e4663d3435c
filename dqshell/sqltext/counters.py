"""Find the calls of SQLite's counters: the functions that tell what earlier statements of the connection have done."""

from __future__ import annotations

from .quoting import folded_name, unquoted
from .tokens import read_tokens, tokens

LAST_INSERT_ROWID, CHANGES, TOTAL_CHANGES = COUNTERS = ("last_insert_rowid", "changes", "total_changes")


def counters_called(sql: str) -> set[str]:
    """The counters that any SQL calls. A table with a list of columns is no call: INSERT INTO changes(id)."""
    lowered = sql.lower()
    if CHANGES not in lowered and LAST_INSERT_ROWID not in lowered:  # only saves the time for reading the tokens
        return set()
    words = [word for word in tokens(sql) if word != "*"]  # SQLite takes changes(*) for changes()
    names = {folded_name(word) for place, word in enumerate(words) if words[place + 1 : place + 3] == ["(", ")"]}
    return names.intersection(COUNTERS)


def name_of_plain_count(sql: str) -> str:
    """For `SELECT changes()`, with or without `AS name`: the name of its column. For any other statement, ""."""
    words = read_tokens(sql)
    if [word.lower() for word in words[:4]] != ["select", CHANGES, "(", ")"]:
        return ""
    if len(words) == 4:
        return sql[words[1].begin : words[3].end]
    return unquoted(words[5]) if len(words) == 6 and words[4].upper() == "AS" else ""
