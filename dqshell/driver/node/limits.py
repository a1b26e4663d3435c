"""Define the time limits of a session."""

from dataclasses import dataclass

SILENCE = 600.0  # seconds; no finite statement on a database in memory is known to take this long
_MIN_LIMIT_SECONDS = 0.5  # even a healthy cluster may need that long


def patience(wait: float, step: float) -> float:
    """The time limit for things that need no election: a node's first answer, a commit, or a change of the cluster.

    It is usually `wait`. But a `wait` of 0, or nearly 0, only means "do not wait for an election", so these things
    then still get `step` seconds.
    """
    return wait if wait >= _MIN_LIMIT_SECONDS else max(wait, step)


@dataclass(eq=False)
class Limits:
    """Time limits in seconds.

    step       each step with one node. If a statement is silent for this long, other nodes are asked who leads
    wait       the search for a leader; with 0, each node is asked, but no election is awaited
    busy       retries while another writer holds the database
    statement  a hard limit for a statement; None for none
    silence    the longest silence of a statement, if there is no hard limit
    idle       how long an open transaction may be without a statement; 0 for ever, and None for the default
    patient    the first search for a leader goes on even while no node answers, as later searches always do
    """

    step: float = 5.0
    wait: float = 15.0
    busy: float = 5.0
    statement: float | None = None
    silence: float | None = SILENCE
    idle: float | None = None
    patient: bool = False

    @property
    def patience(self) -> float:
        """See the function `patience`."""
        return patience(self.wait, self.step)

    @property
    def discard(self) -> float:
        """The limit for an unwanted result that is silent or recursive. It is long: giving up costs a node restart."""
        return 10 * max(self.wait, _MIN_LIMIT_SECONDS)
