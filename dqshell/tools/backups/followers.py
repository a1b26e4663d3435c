"""Wait for a follower to catch up after a VACUUM, because a DUMP before that could crash it.

DUMP is the protocol's request for a copy of a database. Some releases crash on it between a VACUUM and their next
checkpoint, which they make after 1,000 written pages (see driver/quirks/shrinking.py). The leader's answers show when
that is over, but a follower runs no SQL, and may lag behind.

The follower is in danger only while its own copy of the database is still below 1,000 pages. That is likely only if the
leader's copy is not much larger, as after the SQL that dqshell advises to make DUMP safe (shrinking.GROW). So dump.py
copies a database of 3,000 pages at once, but for one of 1,200 pages, it first waits here for one election timeout.

A voter that gets no whole message from its leader stops naming that leader after the election timeout. So a voter that
still names it after the wait has received what was on its way. This is no proof: the voter may be working through a
long backlog. A stand-by never names a leader, so dqshell can only wait for the same time.
"""

from __future__ import annotations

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
        except (Interrupted, Abandoned):
            raise
        except DatabaseError:
            continue
    return ""


class Followers:
    """Waits for followers, and remembers for one command since when each database is known to be safe on the leader."""

    def __init__(self, listener: Listener | None = None) -> None:
        self._listener = listener or Listener()
        self._deadlines: dict[tuple[str, int], Deadline] = {}  # by database and schema version, which a VACUUM raises

    def keeps_up(self, follower: Connection, database: str, shape: Shape) -> bool:
        """Give the follower time to catch up. Returns False if it loses its leader meanwhile. Raises DatabaseError.

        `shape` has the size and the schema version of the database on the leader. All followers share one deadline, so
        a command that copies several of them waits only once.
        """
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
