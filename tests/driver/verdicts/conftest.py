"""What dqshell concludes from each way in which a request can go wrong, on a simulated cluster."""

import pytest

from dqshell.driver import Network
from dqshell.errors import Error, bugs
from tests.driver.simulated import sim
from tests.driver.verdicts.threads import threads

__all__ = ["no_search_for_lost_packets", "sim", "threads"]


@pytest.fixture
def records_bugs(monkeypatch):
    """The driver runs in our own program, where an unexpected exception is a bug."""
    monkeypatch.setattr(bugs, "report_bug", lambda error: Error(f"unexpected {type(error).__name__}"))


@pytest.fixture(autouse=True)
def no_search_for_lost_packets(monkeypatch):
    """A silence starts it in a thread, which would outlive the test and use SQLite while that is being closed."""
    monkeypatch.setattr(Network, "_find_loss", lambda *_: "")
