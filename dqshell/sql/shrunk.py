"""Warn if a statement has made it dangerous for other programs to copy the database.

Some releases of dqlite crash if a client asks for the files of a database (the request DUMP) soon after the database
has shrunk. A VACUUM can shrink it, and with auto_vacuum any transaction can. driver/quirks/shrinking.py has the rule;
its `Shape` holds the figures of the database that the rule needs. The executor calls this module after a VACUUM, and
after a PRAGMA auto_vacuum.
"""

from __future__ import annotations

from ..driver import Session
from ..driver.quirks.releases import CRASHES_ON_DUMP
from ..driver.quirks.shrinking import SHAPE, Shape
from ..driver.routing.member_releases import WARNING_PROBE_SECONDS, members_that_may
from ..output.console import Console
from ..sqltext.statement import Statement
from .reading import ask_aside


def warn_of_copies(statement: Statement, session: Session, console: Console) -> None:
    """After a VACUUM or PRAGMA auto_vacuum: warn if a member may have the flaw, and the database is in danger."""
    is_question = statement.pragma is not None and statement.pragma[1] is None  # a PRAGMA without an argument
    # `session.kind` is the range of releases that the leader may have. If that is safe, the other members are checked.
    if is_question or not (
        session.kind.may(CRASHES_ON_DUMP)
        or members_that_may(CRASHES_ON_DUMP, session.members, session.network, WARNING_PROBE_SECONDS)
    ):
        return
    for shape in map(Shape.from_row, ask_aside(session, SHAPE)):
        # `shape.danger` is the reason why a DUMP may crash a node, or "".
        if shape.auto_vacuum or (statement.verb == "VACUUM" and shape.danger):
            effect = "turns auto_vacuum off, and grows" if shape.auto_vacuum else "grows"
            message = (
                f"a node may now crash if another program dumps {session.database!r}. Backups with dqshell cause no "
                f"crash. The command below {effect} the database by 4.2 MB. After that, each node is safe once it has "
                "caught up. Run the command once in a shell:\n"
                f"  {shape.curing_command(session.database)}"
            )
            console.tell("warning", message, shown=True)
