"""A real cluster in which a test acts at an exact moment of a command. A bare client judges the result."""

from pathlib import Path

from dqshell.cluster.leadership import handover
from dqshell.cluster.leadership.transfer_request import send_transfer
from dqshell.driver import Connection
from tests.aftermath.client import Client
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import leader_of


class Scene:
    """Nodes with the database "app", which has a table t. `first` leads at the start, and `second` and `third` vote."""

    def __init__(self, fresh_cluster, monkeypatch, voters=3):
        self.cluster = fresh_cluster(voters, latency_ms=STEADY_LATENCY_MS)
        self._monkeypatch = monkeypatch
        leader = self.leader
        self.first, self.second, *others = sorted(self.cluster.nodes, key=lambda node: node is not leader)
        self.third = next(iter(others), None)
        self.execute("app", "CREATE TABLE t (a)")

    @property
    def leader(self):
        running = [number for number, state in self.cluster.states().items() if state != "killed"]
        return self.cluster.nodes[leader_of(self.cluster, running) - 1]

    def client(self, database="", node=None):
        return Client(self.cluster, (node or self.leader).address, database)

    def execute(self, database, sql):
        with self.client(database) as client:
            client.execute(sql)

    @property
    def roles(self):
        """The role of each member that the leader lists, by id."""
        with self.client() as client:
            return client.roles()

    @property
    def marked(self):
        """The nodes that have a weight, which is where dqshell puts its markers."""
        return [node for node in self.cluster.nodes if self._weight(node)]

    def _weight(self, node):
        with self.client(node=node) as client:
            return client.weight()

    def has_logged(self, text):
        """Whether the files of the first node contain these bytes."""
        return any(text in file.read_bytes() for file in Path(self.first.home).rglob("*") if file.is_file())

    def run(self, *words, **variables):
        """Run dqshell. A node among the words stands for its address."""
        words = [getattr(word, "address", word) for word in words]
        return within("-s", ",".join(self.cluster.addresses), *words, **{"DQSHELL_DATABASE": "app", **variables})

    def on(self, request, before=bool, after=bool):
        """Act whenever dqshell calls this method of a connection. Returns a list that gets the node of each call."""
        method, nodes = getattr(Connection, request), []

        def call(connection, *arguments):
            nodes.append(connection.address)
            before()
            result = method(connection, *arguments)
            after()
            return result

        self._monkeypatch.setattr(Connection, request, call)
        return nodes

    def during_handover(self, context):
        """Send each request for a transfer inside `context(protection)`, when dqshell has taken its locks."""

        def call(connection, server_id, protection, timeout):
            with context(protection):
                send_transfer(connection, server_id, protection, timeout)

        self._monkeypatch.setattr(handover, "send_transfer", call)
