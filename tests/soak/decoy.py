"""Another cluster at the address of a dead spare. It has the same tables, so a statement that reaches it succeeds."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from tests.aftermath.client import ADD, Client
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.workload import DATABASE

from .bare import settled

if TYPE_CHECKING:
    from collections.abc import Iterator

    from dqshell.sandbox.local import Sandbox

    from .claims import Claims

_SPARE_ID = 0xDEC0DEC0DEC0DEC0


@contextmanager
def decoy_beside(cluster: Sandbox, claims: Claims) -> Iterator[None]:
    """A write to the decoy is a lie. The readers notice if they read there, because its tables are empty."""
    with running_sandbox(1, UNHURRIED_MS) as decoy, Client(decoy, decoy.addresses[0], DATABASE) as referee:
        referee.execute("CREATE TABLE t (n INTEGER)")
        referee.execute("CREATE TABLE fixed (i INTEGER PRIMARY KEY, data TEXT)")
        with Client(cluster, settled(cluster).leader) as leader:
            leader.ask(ADD, _SPARE_ID, decoy.addresses[0])
        before = referee.query("PRAGMA data_version")
        yield
        if referee.query("PRAGMA data_version") != before:
            claims.lie("another cluster was written to", referee.query("SELECT n FROM t"))
