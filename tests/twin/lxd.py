"""The scenes lxd/MEMBERS/PACE/ACT, and the same for incus: maintenance of a cluster whose program manages the roles.

The program is the referee. No machine may go down while it counts another as offline. A while after the work, it must
list all members as online, and be able to place an instance.
"""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import product as combinations

from tests.aftermath.check import Damage

from .application import in_background
from .lxd_cluster import INCUS, LXD, Application, Cluster, Member, running
from .scene import Dqshell, Scene


@dataclass(frozen=True)
class Pace:
    """Times in seconds."""

    shutdown: float  # until the machine stops the daemon
    downtime: float  # until it starts it again
    offline_after: int = 20  # LXD's default; heartbeats come twice as often
    verdict_after: float = 60

    @property
    def outlasts_elections(self) -> bool:
        """With a short limit, a change of leader is enough for all members to count as offline for a moment."""
        return self.offline_after >= Pace.offline_after


PACES = {
    "slow-shutdown": Pace(15, 2),  # a heartbeat arrives during the shutdown
    "slow-boot": Pace(1, 25),  # the member is called offline, and loses its role
    "brief": Pace(6, 0, offline_after=11, verdict_after=13),  # a slow shutdown, with the least that LXD allows
}


def _reboot(cluster: Cluster, pace: Pace, address: str) -> None:
    member = next(member for member in cluster.members if member.address == address)
    cluster.first.wait_until_ready()
    # The only voter of two has lent its vote. As `drain` warns, the list of members is of no use until it has it back.
    is_only_voter = len(cluster.members) == 2 and member is cluster.first
    if pace.outlasts_elections and not is_only_voter and (offline := cluster.offline()):
        raise Damage(f"{member.name} goes down while these members are offline: {', '.join(offline)}")
    time.sleep(pace.shutdown)
    member.stop()
    time.sleep(pace.downtime)
    member.start()


def _reboot_by_hand(cluster: Cluster, pace: Pace, member: Member) -> None:
    _reboot(cluster, pace, member.address)
    member.wait_until_ready()
    cluster.wait_until_settled()


def rolling_restart(cluster: Cluster, pace: Pace, dqshell: Dqshell | None) -> None:
    before = [member.process for member in cluster.members]
    if not dqshell:
        for member in cluster.members:
            _reboot_by_hand(cluster, pace, member)
        return
    dqshell.run("rolling-restart --yes --stable 1", reboot=partial(_reboot, cluster, pace))
    dqshell.faults += [f"{member.name} was not restarted" for member in cluster.members if member.process in before]


def drain(cluster: Cluster, pace: Pace, dqshell: Dqshell | None) -> None:
    """Reboot the leader. If it is a voter afterwards, it leads again: only then would a wrong copy of its role show."""
    [member] = cluster.with_role("database-leader")
    if not dqshell:
        _reboot_by_hand(cluster, pace, member)
        return
    dqshell.run(f"drain --yes {member.name}")
    _reboot(cluster, pace, member.address)
    dqshell.run(f"undrain --yes --wait 120 {member.name}")
    dqshell.run("compare --yes")  # each start of LXD 6 looks like a VACUUM, so it may have to pad
    if not pace.outlasts_elections:
        cluster.wait_for_heartbeats()
    dqshell.run("health --prove --yes")
    dqshell.run(f"transfer --yes {member.name}", (0, 7))


ACTS = [rolling_restart, drain]


def scenes() -> Iterator[Scene]:
    for application, size, pace, act in combinations((LXD, INCUS), (2, 3, 4, 5), PACES, ACTS):
        name = f"{application.name}/{size}/{pace}/{act.__name__.replace('_', '-')}"
        yield Scene(name, partial(_play, application, size, PACES[pace], act))


def _play(
    application: Application,
    size: int,
    pace: Pace,
    act: Callable[[Cluster, Pace, Dqshell | None], None],
    dqshell: Dqshell | None,
) -> None:
    with running(application, size, pace.offline_after) as cluster:
        if dqshell:
            dqshell.variables.update(cluster.first.variables, DQSHELL_CLUSTER=application.name)
        with in_background(cluster.keep_writing):
            act(cluster, pace, dqshell)
        time.sleep(pace.verdict_after)
        cluster.check_service("after-maintenance")
        cluster.check_aftermath()
