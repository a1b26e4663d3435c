"""Hold what a round of elections has found, and put it into words.

A voter that answers may still be unable to reach the other voters. `health --prove` and `drain --strict` find that out
by making the voters lead in turn, and asking each voter who leads. A voter that names the present leader must have got
its messages (see leadership/elections.py). For example:

    heard = {a: {a, b, c}, b: {a, b}}

Here a and b have led, and each has named the other, so they can commit together. But c did not name b, which is
reported as "c got no messages from the leader b". This class has a module of its own, because health.py reports the
result, too.
"""

from dataclasses import dataclass, field
from itertools import permutations

from ...driver.routing.advice.absent import run_health_on
from ...driver.routing.advice.finding import Finding
from ...errors import Error, TimedOut
from ...errors.classes import AdministrationFailed, LeaderElsewhere

CHECK_THE_NETWORK = "Check the network: the voters must reach each other, in both directions."
UNLESS_RESTARTED = "If a node has just been restarted, it may still be catching up, so try again in a minute."
IF_CUT_OFF = f"{CHECK_THE_NETWORK} {UNLESS_RESTARTED}"
IF_NOT_ELECTED = (
    "Try again, because a handover can fail at first after a node has restarted. If it keeps failing, check the "
    "network: the voters must reach each other, in both directions."
)


def likely_causes(voter: str) -> str:
    """Where to look if a voter that names the leader fails to take over. Its answers do not tell the cause."""
    return (
        f"Try again in a minute if {voter} has just been restarted, because it may still be catching up. Otherwise, "
        f"{run_health_on([voter])}. Also check the firewalls between the voters (in both directions), and whether a "
        f"slow link or disk means that {voter} lags behind."
    )


class NotAnswering(Error):
    """A voter has stopped answering during the check."""


@dataclass
class ElectionsResult:
    """What passing the leadership around has shown, by address.

    heard    for each node that has led, the voters that named it
    failed   why each of these nodes did not take the leadership, or could not keep it
    leaders  who led at each probe of the cluster, in order

    `withheld` says why the round has ended early, if a handover might have damaged a leader.
    """

    heard: dict[str, set[str]] = field(default_factory=dict)
    failed: dict[str, Error] = field(default_factory=dict)
    leaders: list[str] = field(default_factory=list)
    withheld: Error | None = None

    @property
    def leader(self) -> str:
        return self.leaders[-1]

    @property
    def has_moved(self) -> bool:
        return len(set(self.leaders)) > 1

    @property
    def problems(self) -> list[Finding]:
        """A finding for each node that has failed, with advice, and for each connection that does not work."""
        failures = [Finding(self.failure(one), self.advice(one), one, begins_with_node=True) for one in self.failed]
        return [*failures, *map(Finding, self.unheard())]

    def failure(self, address: str) -> str:
        """What happened to a node that has `failed`."""
        error = self.failed[address]
        if isinstance(error, NotAnswering):
            return f"{address} does not answer any more ({error.reason})"
        if isinstance(error, AdministrationFailed):
            return f"{address} could not take the leadership"  # the server's own text adds nothing
        return f"{address} could not take the leadership ({error.reason})"

    def advice(self, address: str) -> str:
        """What to do about a node that has `failed`.

        LeaderElsewhere and TimedOut mean that the node was not elected. AdministrationFailed means that the leader has
        reported the failure of the transfer.
        """
        error = self.failed[address]
        if isinstance(error, (LeaderElsewhere, TimedOut)):
            return IF_NOT_ELECTED
        if isinstance(error, NotAnswering):
            return f"Wait until {address} answers again, or restart it."
        if isinstance(error, AdministrationFailed) or not error.advice:
            return likely_causes(address)
        return error.advice

    def unheard(self) -> list[str]:
        """A sentence for each node that did not name another as the leader, among the nodes that have led.

        Nodes that have stopped answering are left out, because `failure` explains their silence.
        """
        pairs = permutations([one for one in self.heard if not isinstance(self.failed.get(one), NotAnswering)], 2)
        return [
            f"{other} got no messages from the leader {one}" for one, other in pairs if other not in self.heard[one]
        ]
