"""What dqshell concludes from each way in which a request can go wrong, on a simulated cluster."""

import pytest

from dqshell.driver import Network
from tests.driver.simulated import sim
from tests.driver.verdicts.threads import threads

__all__ = ["no_search_for_lost_packets", "sim", "threads"]


@pytest.fixture(autouse=True)
def no_search_for_lost_packets(monkeypatch):
    """A silence starts it in a thread, which would outlive the test and use SQLite while that is being closed."""
    monkeypatch.setattr(Network, "_find_loss", lambda *_: "")
