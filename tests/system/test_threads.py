"""An inbox is waited for as long as is said, and no longer."""

import threading
import time

import pytest

from dqshell.errors import OperationalError
from dqshell.system.threads import Inbox, start_thread


def test_items_may_come_before_and_only_the_last_ones_are_kept() -> None:
    inbox = Inbox(most=1)
    inbox.put("first")
    inbox.put("second")
    assert inbox.take(0.0) == "second"
    assert inbox.take(-1.0) is None


def test_however_short_the_time_is_it_ends() -> None:
    begun = time.monotonic()
    inbox = Inbox()
    for number in range(1000):
        inbox.put(number)
        assert inbox.take(1e-6) == number
        assert inbox.take(1e-6) is None
    assert time.monotonic() - begun < 60.0


def test_a_long_wait_is_cut_and_lasts_as_long_all_the_same() -> None:
    begun = time.monotonic()
    inbox = Inbox()
    assert inbox.take(1.2) is None
    assert 1.2 <= time.monotonic() - begun < 60.0
    threading.Timer(0.7, inbox.put, ["late"]).start()
    assert inbox.take(60.0) == "late"
    assert inbox.take(0.0) is None


def test_a_lack_of_threads_is_reported_also_while_another_error_is_handled(monkeypatch: pytest.MonkeyPatch) -> None:
    def start(_thread: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Thread, "start", start)
    try:
        int("no number")
    except ValueError:
        with pytest.raises(OperationalError, match="no more threads"):
            start_thread(print, ())
