"""An answer about a data directory holds only while that directory stays as it was."""

from io import StringIO

from dqshell.cli.main import run
from dqshell.system.environment import Environment
from tests.cli.program import SETTLED
from tests.cluster.approval.person import _Keyboard
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.memory import Terminal


def test_nothing_is_recovered_if_the_node_has_run_during_the_question(fresh_cluster):
    cluster = fresh_cluster(1)
    [node] = cluster.nodes
    cluster.stop(1)

    def run_for_a_moment():
        cluster.start(1)
        leader_of(cluster)
        cluster.stop(1)

    def recover(meanwhile):
        stderr = Terminal()
        environment = Environment(_Keyboard(meanwhile), StringIO(), stderr, {**SETTLED, "TERM": "dumb"})
        return run(["recover", node.home, "--keep", node.address], environment), " ".join(stderr.getvalue().split())

    assert recover(run_for_a_moment) == (7, Facts("has changed in the meantime"))
    assert recover(bool)[0] == 0
