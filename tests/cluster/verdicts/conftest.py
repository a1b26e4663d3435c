"""What dqshell concludes about voters and leaders, on a simulated cluster."""

from tests.driver.simulated import sim

__all__ = ["sim"]
