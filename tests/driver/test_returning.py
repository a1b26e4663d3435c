"""INSERT ... RETURNING on servers that run it as a query: a peer answers as they do, in several pages."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Limits, Session
from dqshell.errors.classes import ConnectionLost
from dqshell.errors.facts import ExitCode, Outcome
from tests.limits import LIMIT
from tests.wire.naive import encode_pages

from .pretender import Pretender, pretending

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.usefixtures("trusting")

INSERT = "INSERT INTO t SELECT i FROM n RETURNING i"
PAGES = encode_pages(["i"], [(i,) for i in range(1000)])


@contextmanager
def session_with(pages: list[bytes]) -> Iterator[Session]:
    """On a leader that answers a query with these pages, and ends the connection if the last of them is missing."""
    node = Pretender()
    node.pages = pages
    limits = Limits(step=LIMIT, wait=0.0)
    with pretending(node), Session([node.address], "d", limits=limits, unsafe=True, create=True) as session:
        yield session


def test_what_a_write_returns_is_all_there_before_any_of_it_is_shown() -> None:
    with session_with(PAGES) as session:
        result = session.run(INSERT)
        node = session.node
        result.close()  # as a pager does that is closed early
        assert session.node == node is not None
        assert len(result.fetchall()) == 1000


def test_a_write_is_unknown_whose_rows_are_cut_off() -> None:
    with session_with(PAGES[:-1]) as session:
        with pytest.raises(ConnectionLost) as caught:
            session.run(INSERT)
        assert (caught.value.outcome, caught.value.exit_code) == (Outcome.UNKNOWN, ExitCode.UNKNOWN)
