"""The session has one user at a time, and is never left without a way back."""

from contextlib import suppress
from itertools import count
from threading import Event, Thread
from time import monotonic
from unittest.mock import Mock

import pytest

from dqshell.driver import Session
from dqshell.errors.classes import Cancelled
from dqshell.repl.watchers import SessionKeeper
from dqshell.system import interrupts
from tests.addresses import NOBODY
from tests.interrupt import Interrupt, listening
from tests.limits import LIMIT


@pytest.mark.parametrize("times", [1, 2])
def test_wherever_an_interrupt_comes_the_session_can_be_used_again(times: int) -> None:
    for key in count(1):
        session = Mock()
        keeper = SessionKeeper(session, print)
        interrupt = Interrupt(key, times)
        with suppress(Cancelled), interrupt, keeper.using(print):
            pass
        with keeper.using(print):
            keeper.check_connection(Mock(), monotonic())
        assert session.call_count == 0, "it was in use"
        keeper.check_connection(Mock(), monotonic())
        assert session.call_count > 0, "nobody uses it any more"
        if not interrupt.came:
            return


def test_an_interrupt_ends_the_wait_for_the_session() -> None:
    keeper = SessionKeeper(Mock(), print)
    told = []

    def waiting(message: str) -> None:
        told.append(message)
        if message:
            interrupts.note()

    with listening(), keeper.using(), pytest.raises(Cancelled), keeper.using(waiting):
        pytest.fail("the session has two users")
    assert told == ["waiting for a connection to the leader", ""]


def test_an_interrupt_is_noticed_before_the_wait_is_announced() -> None:
    keeper = SessionKeeper(Mock(), print)
    told = []
    with keeper.using(), pytest.raises(Cancelled), Interrupt(2), keeper.using(told.append):
        pytest.fail("the session has two users")
    assert not any(told)


def test_leaving_does_not_wait_for_a_check_that_a_silent_node_holds_up() -> None:
    session = Session([NOBODY], "db")
    keeper = SessionKeeper(lambda: session, print)
    has_begun, is_answered = Event(), Event()

    def check() -> None:
        with keeper.using(), session.keeper:
            has_begun.set()
            is_answered.wait(LIMIT)
            has_begun.clear()

    background = Thread(target=check)
    background.start()
    assert has_begun.wait(LIMIT)
    keeper.leave()
    session.close()
    still_waits = has_begun.is_set()
    is_answered.set()
    background.join()
    assert still_waits
