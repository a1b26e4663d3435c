"""What dqshell concludes from each way in which a request can go wrong, on a simulated cluster."""

from tests.driver.simulated import sim

__all__ = ["sim"]
