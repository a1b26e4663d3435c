r"""Answer a request for help on SQL, such as psql's `\h insert`, with the right page of SQLite's manual."""

from __future__ import annotations

from collections.abc import Sequence

MANUAL = "https://sqlite.org/lang.html"

_OBJECTS = ("index", "table", "trigger", "view")
_WITH_OWN_PAGE = "analyze delete explain insert reindex replace returning savepoint select update upsert vacuum with"
_PAGES = {
    **{word: f"lang_{word}" for word in _WITH_OWN_PAGE.split()},
    **{f"{verb} {kind}": f"lang_{verb}{kind}" for verb in ("create", "drop") for kind in _OBJECTS},
    **dict.fromkeys(("begin", "commit", "end", "rollback", "transaction"), "lang_transaction"),
    **dict.fromkeys(("from", "group", "having", "join", "limit", "order", "union", "values", "where"), "lang_select"),
    **dict.fromkeys(("create", "drop", "sql"), "lang"),
    "alter": "lang_altertable",
    "create unique": "lang_createindex",
    "create virtual": "lang_createvtab",
    "pragma": "pragma",
    "release": "lang_savepoint",
}


def sql_help(words: Sequence[str]) -> list[str]:
    """The lines of help on the statement or clause that begins with these words; none if there is no such SQL."""
    for length in (2, 1):
        if page := _PAGES.get(" ".join(words[:length]).lower()):
            return ["dqlite runs SQLite's SQL, whose manual explains this:", f"  https://sqlite.org/{page}.html"]
    return []
