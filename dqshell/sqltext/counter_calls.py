"""Find the calls of SQLite's counters: the functions that tell what earlier statements of the connection have done.

They are last_insert_rowid(), changes() and total_changes(). Their values belong to one connection. So they can be wrong
after a reconnect, in a resumed script, or after a batch that was rolled back, and the code for those cases must know
whether a statement such as `INSERT INTO item VALUES (last_insert_rowid())` depends on them.
"""

from .quoting import folded_name
from .statement import Statement
from .tokens import read_tokens, tokens

LAST_INSERT_ROWID, CHANGES, TOTAL_CHANGES = COUNTERS = ("last_insert_rowid", "changes", "total_changes")


def counters_called(sql: str) -> set[str]:
    """The counters that this SQL calls. A table with a list of columns, as in INSERT INTO changes(id), is no call."""
    lowered = sql.lower()
    if CHANGES not in lowered and LAST_INSERT_ROWID not in lowered:  # only saves the time for reading the tokens
        return set()
    words = [word for word in tokens(sql) if word != "*"]  # SQLite takes changes(*) for changes()
    names = {folded_name(word) for place, word in enumerate(words) if words[place + 1 : place + 3] == ["(", ")"]}
    return names.intersection(COUNTERS)


def evaluates_expressions(statement: Statement) -> bool:
    """Whether the statement calls the functions in its text. CREATE VIEW only stores them, for example."""
    if statement.changes_rows or statement.verb in ("SELECT", "VALUES"):
        return True
    target = statement.target
    if statement.verb != "CREATE" or target is None or target.kind != "table":
        return False
    return next(tokens(statement.sql, target.end), "") == "AS"


def called_by(statement: Statement) -> set[str]:
    """The counters whose values from before the statement are read by its own text."""
    sql = statement.sql
    called = counters_called(sql)
    if not called or not evaluates_expressions(statement):
        return set()
    if statement.returning and trigger_events(statement) == {"INSERT"}:
        # After RETURNING, last_insert_rowid() is that of the new row.
        returning = next(word for word in read_tokens(sql) if word.depth == 0 and word.upper() == "RETURNING")
        called.discard(LAST_INSERT_ROWID)
        called |= counters_called(sql[: returning.begin])
    return called


def trigger_events(statement: Statement) -> set[str]:
    """The kinds of triggers that a change of rows may set off."""
    if statement.verb not in ("INSERT", "REPLACE"):
        return {statement.verb}
    if "UPDATE" in tokens(statement.sql):  # ON CONFLICT DO UPDATE
        return {"INSERT", "UPDATE"}
    return {"INSERT"}
