"""Notice a PRAGMA that SQLite has accepted and ignored. For PRAGMA foreign_keys, see foreign_keys.py.

SQLite reports no error for a mistyped name, as in `PRAGMA user_versoin=3`, or for a setting that comes too late. So the
shell and the PEP 249 interface ask here after a PRAGMA without rows, and tell the user.
"""

from ...errors import DatabaseError
from ...sqltext.statement import Statement
from ..node.signals import is_interrupt, without_outcome
from .session import Session

_AUTO_VACUUM = {"none": 0, "0": 0, "full": 1, "1": 1, "incremental": 2, "2": 2}


def without_effect(session: Session, statement: Statement) -> str:
    """Why a PRAGMA that was just run, and returned no rows, had no effect; "" if it may have had one."""
    name, argument = statement.pragma or ("", None)
    if statement.is_local or statement.deletes_database:
        return ""
    if name == "encoding" and argument not in ("utf-8", "utf8"):
        return "PRAGMA encoding has no effect: the database exists already"
    try:
        with session.own_reads():
            if name == "auto_vacuum":
                return _check_auto_vacuum(session, argument)
            return _check_name(session, name)
    except BaseException as error:
        if is_interrupt(error):  # its outcome is that of our query, and not that of the PRAGMA
            raise without_outcome(error) from None
        if isinstance(error, DatabaseError):  # not the fault of the PRAGMA, which was run
            return ""
        raise


def _check_auto_vacuum(session: Session, argument: str | None) -> str:
    if session.run("PRAGMA auto_vacuum").fetchall() == [(_AUTO_VACUUM.get(argument or ""),)]:
        return ""
    return "PRAGMA auto_vacuum has no effect before the next VACUUM"


def _check_name(session: Session, name: str) -> str:
    names = [known for (known,) in session.run("PRAGMA pragma_list").fetchall()]
    if name in names or not names:  # SQLite can be built without that list
        return ""
    return f"PRAGMA {name} has no effect: the server knows no PRAGMA of that name"
