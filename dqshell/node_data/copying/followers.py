"""Wait for a follower to catch up after a VACUUM, because a DUMP before that could crash it.

DUMP is the protocol's request for a copy of a database. Some releases crash on it between a VACUUM and their next
checkpoint, which they make after 1,000 written pages (see driver/quirks/shrinking.py). The leader's answers show when
that is over, but a follower runs no SQL, and may lag behind.

So the roll is called, which shows whether the follower has stored all that the leader has. A read-only session and a
cluster of two members get no roll call. There, dqshell can only wait, and says so:

- A follower is in danger only while its own copy is below 1,000 pages. That is likely only if the leader's copy is not
  much larger, as after padding. So a database of 3,000 pages is copied at once, and a smaller one after a wait.
- A voter that gets no whole message from its leader stops naming that leader after the election timeout. So a voter
  that still names it after that time has received what was on its way. This is no proof: the voter may be working
  through a long backlog. A stand-by never names a leader, so dqshell can only wait for the same time.
"""

from ...cluster.readiness import roll_call
from ...cluster.status.target import Target
from ...driver import STANDBY, VOTER, Connection, Listener, Network
from ...driver.quirks.shrinking import CHECKPOINT_PAGES, Shape, how_to_rule_out_lag
from ...errors import Abandoned, DatabaseError, Interrupted
from ...system import clock
from ...system.deadline import Deadline

ELECTION_TIMEOUT_SECONDS = 7.0  # dqlite's default is between 3 and 6, and is checked twice a second

_FAR_BEYOND_CHECKPOINT_PAGES = 3 * CHECKPOINT_PAGES
_POLL_SECONDS = 0.1
_VOTER_ANSWER_SECONDS = 5.0


def leader_for(follower: Connection) -> str:
    """The address of the node's leader; "" if it has none. Raises DatabaseError.

    Only voters name their leader. For a stand-by, the voters that it lists are asked.
    """
    if address := follower.leader().address:
        return address
    members = follower.cluster()
    roles = {member.address: member.role for member in members}
    if roles.get(follower.address) != STANDBY:
        return ""
    network = Network(min(follower.timeout, _VOTER_ANSWER_SECONDS), follower.dial)
    for voter in (address for address, role in roles.items() if role == VOTER):
        try:
            with network.connect_to_member(voter, members) as connection:
                if address := connection.leader().address:
                    return address
        except Interrupted, Abandoned:
            raise
        except DatabaseError:
            continue
    return ""


class Followers:
    """Waits for followers, once for each command. It calls the roll only if it is given the `cluster`."""

    def __init__(self, listener: Listener, cluster: Target | None) -> None:
        self._listener = listener
        self._cluster = cluster
        # Both are kept for each database and schema version, because a VACUUM raises that version.
        self._present: set[tuple[str, int, str]] = set()  # with the follower's address
        self._deadlines: dict[tuple[str, int], Deadline] = {}

    def keeps_up(self, follower: Connection, database: str, shape: Shape) -> bool:
        """Wait for the follower to catch up. Returns False if it has not. Raises DatabaseError, Refused.

        `shape` has the size and the schema version of the database on the leader.
        """
        key = database, shape.schema_version, follower.address
        if key in self._present:
            return True
        cluster = self._cluster
        if cluster is None or not roll_call.is_possible(follower.cluster()):
            return self._seems_to_keep_up(follower, database, shape)
        nodes = [follower.address]
        cluster.awaited.update(nodes)
        if roll_call.call_roll(nodes, 1, cluster, self._listener, cluster.patience).present:
            self._present.add(key)
        return key in self._present

    def _seems_to_keep_up(self, follower: Connection, database: str, shape: Shape) -> bool:
        """Give the follower time to catch up. Returns False if it loses its leader meanwhile."""
        if not self._deadlines:  # warn only once for each command
            self._listener.danger(
                f"after a VACUUM of {database!r}, a copy could crash a follower that still lags. dqshell asks no "
                "follower that it knows to lag, but has not checked them fully. If there was a recent VACUUM, "
                f"{how_to_rule_out_lag(database)}"
            )
        deadline = self._deadlines.setdefault((database, shape.schema_version), Deadline(ELECTION_TIMEOUT_SECONDS))
        if shape.pages >= _FAR_BEYOND_CHECKPOINT_PAGES:
            return True
        try:
            while leader_for(follower):
                if deadline.has_passed:
                    return True
                self._listener.waiting(f"giving {follower.address} {deadline.left:.0f} s to catch up")
                clock.sleep(_POLL_SECONDS)
            return False
        finally:
            self._listener.waiting("")
