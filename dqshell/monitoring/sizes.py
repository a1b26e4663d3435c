"""Measure databases for `report` and the metrics, without creating one, and without waiting long for a busy leader."""

from __future__ import annotations

from ..cluster.status.node import View
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS
from ..driver import Limits, Listener, Session
from ..errors import Refused
from .context import CommandContext
from .database_content import why_not_open


def open_database(context: CommandContext, view: View, name: str) -> Session:
    """Open a session that only reads, and gives up after a short time.

    It never creates the database, but raises Refused, now or at the first statement. Raises DatabaseError.
    """
    assert view.leader is not None
    if reason := why_not_open(name, context, view):
        raise Refused(reason)
    seconds = context.target.network.brief(STEP_TIMEOUT_SECONDS)
    return context.target.reached_through([view.leader.address]).session(
        name,
        Listener(),
        limits=Limits(step=seconds, wait=seconds, busy=0.0, statement=seconds),
        readonly=True,
        create=False,
    )


def pages_of(session: Session) -> tuple[int, int]:
    """The number of pages of a session's database, and their size in bytes. Raises Error."""
    sql = "SELECT page_count, page_size FROM pragma_page_count, pragma_page_size"
    [(pages, page_size)] = session.run(sql).fetchall()
    return int(pages or 0), int(page_size or 0)
