"""What dqshell concludes about voters and leaders, on a simulated cluster."""

from tests.driver.simulated import sim
from tests.driver.verdicts.conftest import no_search_for_lost_packets, threads

__all__ = ["no_search_for_lost_packets", "sim", "threads"]
