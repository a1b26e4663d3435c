"""Import what explains a cluster in trouble.

A short look at a healthy cluster needs none of this, so the other modules import it lazily. A command that runs long
or changes the cluster imports this module at its start. When trouble comes, an upgrade may have replaced our files.
"""

from ... import applications
from ...driver.routing.advice import conflicts, next_steps, outage
from . import absences, restart_advice, stall, this_machine

__all__ = ["absences", "applications", "conflicts", "next_steps", "outage", "restart_advice", "stall", "this_machine"]
