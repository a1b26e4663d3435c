"""Measure databases, within a short time."""

from __future__ import annotations

from ..driver import Limits, Listener, Session
from .context import Context

STEP_TIMEOUT_SECONDS = 2.0
"""Seconds for each step with a node, for commands that must end soon."""


def open_database(context: Context, leader: str, name: str) -> Session:
    """Open a session that only reads, and gives up after a short time.

    It never creates the database, but raises Refused at the first statement.
    """
    return context.target.reached_through([leader]).session(
        name,
        Listener(),
        limits=Limits(step=STEP_TIMEOUT_SECONDS, wait=STEP_TIMEOUT_SECONDS, busy=0.0, statement=STEP_TIMEOUT_SECONDS),
        readonly=True,
        create=False,
        databases=context.known_databases(),
    )


def pages_of(session: Session) -> tuple[int, int]:
    """The number of pages of a session's database, and their size in bytes. Raises Error."""
    sql = "SELECT page_count, page_size FROM pragma_page_count, pragma_page_size"
    [(pages, page_size)] = session.run(sql).fetchall()
    return int(pages or 0), int(page_size or 0)
