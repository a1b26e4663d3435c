"""Notice a PRAGMA that SQLite has accepted and ignored. For PRAGMA foreign_keys, see foreign_keys.py."""

from __future__ import annotations

from ...errors import DatabaseError
from ...sqltext.statement import Statement
from .session import Session

_AUTO_VACUUM = {"none": 0, "0": 0, "full": 1, "1": 1, "incremental": 2, "2": 2}


def without_effect(session: Session, statement: Statement) -> str:
    """Why a PRAGMA that was just run, and returned no rows, had no effect; "" if it may have had one."""
    name, argument = statement.pragma or ("", None)
    if statement.is_local or statement.deletes_database:
        return ""
    if name == "encoding" and argument not in ("utf-8", "utf8"):
        return "PRAGMA encoding has no effect: the database exists already"
    unconfirmed = session.reads.unconfirmed
    try:
        if name == "auto_vacuum":
            is_set = session.run("PRAGMA auto_vacuum").fetchall() == [(_AUTO_VACUUM.get(argument or ""),)]
            return "" if is_set else "PRAGMA auto_vacuum has no effect before the next VACUUM"
        names = [known for (known,) in session.run("PRAGMA pragma_list").fetchall()]
        return "" if name in names or not names else f"PRAGMA {name} has no effect: the server knows none of that name"
    except DatabaseError:  # not the fault of the PRAGMA, which was run
        return ""
    finally:
        session.reads.unconfirmed = unconfirmed  # the user sees nothing of these answers
