"""How a change is made: what is said about it is true at the end."""

from dqshell.cluster.status.target import Target
from dqshell.commands.framework.interactive_admin import InteractiveAdmin
from dqshell.driver import Network
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.memory import console, said


def test_what_is_done_stays_done_though_the_majority_is_lost_at_that_moment(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster()
    for number in {1, 2, 3} - {leader_of(cluster)}:
        cluster.kill(number)
    out = console()
    InteractiveAdmin(out, Target(cluster.addresses, Network())).conclude("it is so", []).show(out, has_format=False)
    assert said(out.environment.stdout) == (
        "it is so; the change was made, but the cluster has had a problem since then: "
        "3 voters, 1 online, quorum 2: NO QUORUM, 1 more must come back\n"
    )
