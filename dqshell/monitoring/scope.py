"""Define the scope of an examination of the cluster's health (see examination.py): what it reads, and for how long."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class CheckScope:
    """What one examination reads, and how long it waits. The defaults suit a check that runs every few seconds.

    database            the database that the user has named; if None, the application's or the configured one is read
    write_to            the database in which the caller makes a test write
    directory           the data directory of this machine's node; if None, the application's is used
    reads_stopped_node  read all of that data if the node does not answer. This adds causes, and changes no verdict
    timeout             the seconds for each step with the leader; without it, --timeout
    """

    database: str | None = None
    write_to: str | None = None
    directory: str | None = None
    reads_stopped_node: bool = False
    timeout: float | None = None
