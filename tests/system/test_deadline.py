"""A time limit, and pauses within it."""

from dqshell.system.deadline import Deadline


def test_a_pause_uses_up_some_of_the_time() -> None:
    deadline = Deadline(60.0)
    assert deadline.pause(0.01)
    assert deadline.elapsed >= 0.01
    assert 0 < deadline.left <= 59.99
    assert not deadline.has_passed


def test_no_pause_goes_beyond_the_deadline() -> None:
    deadline = Deadline(0.02)
    deadline.pause(30.0)
    assert deadline.has_passed
    assert deadline.left == 0
    assert not deadline.pause(30.0)
    assert deadline.elapsed < 30
