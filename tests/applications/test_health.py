"""`health` reads an application's tables on real nodes. tests/peers has LXD itself."""

import json
import os
import re
import shlex
import subprocess

import pytest

from dqshell import applications
from dqshell.applications.member_facts import ListedMember
from dqshell.cluster.status.application_health import judge
from dqshell.cluster.status.application_members import Membership
from dqshell.cluster.status.cluster_view import Node, View
from dqshell.driver import VOTER, Connection, Session
from tests.certificates import make
from tests.cli.program import within
from tests.cli.test_metrics import samples
from tests.config.machines import cluster_yaml, write
from tests.facts import Facts
from tests.screens.commands import command_in

pytestmark = pytest.mark.slow

GHOST = "ghost.invalid:7443"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    home = tmp_path_factory.mktemp("certificates")
    pairs = make(home, "valid"), make(home, "expired", until="20210101000000Z")
    return [(home / os.path.basename(pair.cert)).read_text() for pair in pairs]


class Tables:
    """A database with the tables of an application, in which the members m1 to m3 agree with the cluster."""

    def __init__(self, cluster, database):
        self.addresses = cluster.addresses
        self.database = database

    def run(self, sql, *params):
        with Session(self.addresses, self.database, create=True) as session:
            session.run(sql, params)

    def dqshell(self, *words):
        return within("-s", ",".join(self.addresses), *words)

    def health(self):
        done = self.dqshell("health", self.database, "-f", "json")
        [found] = json.loads(done.stdout)
        assert done.code == (6 if found["problems"] else 0), done
        return found

    def metrics(self):
        return samples(self.dqshell("health", self.database, "-f", "prometheus").stdout)


@pytest.fixture
def microcluster(cluster, database, certificates):
    tables = Tables(cluster, database)
    tables.run(
        "CREATE TABLE core_cluster_members (id INTEGER PRIMARY KEY, name, address, certificate, schema_internal "
        "DEFAULT 6, schema_external DEFAULT 2, heartbeat DATETIME, role DEFAULT 'voter', api_extensions DEFAULT '[1]')"
    )
    for number, address in enumerate(cluster.addresses, 1):
        sql = "INSERT INTO core_cluster_members (name, address, certificate) VALUES (?, ?, ?)"
        tables.run(sql, f"m{number}", address, certificates[0])
    return tables


def test_lists_that_agree_are_green(microcluster):
    found = microcluster.health()
    assert (found["state"], [text for text in found["unchecked"] if "members" in text]) == ("green", [])
    metrics = microcluster.metrics()
    assert (metrics["dqlite_product_members"], metrics["dqlite_product_members_mismatched"]) == (3, 0)


def test_members_of_only_one_list_are_named(microcluster):
    microcluster.run("UPDATE core_cluster_members SET address = ? WHERE name = 'm3'", GHOST)
    ours, theirs = microcluster.health()["problems"]
    assert re.search(rf"m3 \({GHOST}\), but dqlite does not.* cluster remove --force m3$", ours)
    assert theirs.startswith(f"dqlite lists {microcluster.addresses[2]}, but")
    metrics = microcluster.metrics()
    assert (metrics["dqlite_healthy"], metrics["dqlite_product_members_mismatched"]) == (0, 2)


def test_a_member_whose_role_a_heartbeat_has_emptied_is_still_missed(microcluster):
    sql = "INSERT INTO core_cluster_members (name, address, certificate, role) VALUES ('m4', ?, '', '')"
    microcluster.run(sql, GHOST)
    [problem] = microcluster.health()["problems"]
    assert re.search(rf"m4 \({GHOST}\), but dqlite does not.* cluster remove --force m4$", problem)


def test_a_pending_member_is_one_problem(microcluster):
    sql = "INSERT INTO core_cluster_members (name, address, certificate, role) VALUES (?, ?, '', ?)"
    microcluster.run(sql, "new one", GHOST, "PENDING")
    [problem] = microcluster.health()["problems"]
    assert re.search("is pending.* cluster remove --force 'new one'$", problem)
    assert microcluster.metrics()["dqlite_product_members_pending"] == 1


@pytest.mark.parametrize("role", ["PENDING", ""])
def test_the_wait_for_a_member_that_never_joined_is_ended_as_advised(microcluster, role):
    def versions_that_microcluster_compares():
        sql = "SELECT DISTINCT schema_external, api_extensions FROM core_cluster_members WHERE NOT role='pending'"
        with Session(microcluster.addresses, microcluster.database) as session:
            return [tuple(row) for page in session.run(sql).pages for row in page]

    columns = "name, address, certificate, role, schema_external, api_extensions"
    microcluster.run(f"INSERT INTO core_cluster_members ({columns}) VALUES ('m4', ?, '', ?, 1, '[]')", GHOST, role)
    assert len(versions_that_microcluster_compares()) == 2
    upgrade, removal = microcluster.health()["problems"]
    assert (upgrade, removal) == (Facts("upgrade is half done: m4", "first"), Facts("cluster remove --force m4"))
    _, *words = shlex.split(command_in(upgrade, "UPDATE"))
    assert microcluster.dqshell(*(microcluster.database if word == "db.bin" else word for word in words)).code == 0
    assert versions_that_microcluster_compares() == [(2, "[1]")]
    assert microcluster.health()["problems"] == [removal]


@pytest.mark.parametrize(
    ("change", "fact"),
    [("schema_external = 1", "schema_external 1 instead of 2"), ("api_extensions = '[]'", "api_extensions 0 instead")],
)
def test_an_upgrade_that_is_half_done(microcluster, change, fact):
    microcluster.run(f"UPDATE core_cluster_members SET {change} WHERE name = 'm2'")
    [problem] = microcluster.health()["problems"]
    assert re.search(f"upgrade is half done: m2 .*{fact}", problem)
    assert microcluster.metrics()["dqlite_product_members_behind"] == 1


def test_the_own_certificate_of_a_member_counts(microcluster, certificates):
    microcluster.run("UPDATE core_cluster_members SET certificate = ? WHERE name = 'm1'", certificates[1])
    microcluster.run("UPDATE core_cluster_members SET certificate = '/dev/zero' WHERE name = 'm2'")
    found = microcluster.health()
    [problem] = found["problems"]
    assert re.search(r"certificate of m1 .* expired \d+ days ago", problem)
    assert any("certificate of m2" in text for text in found["unchecked"])
    expiry = microcluster.metrics()['dqlite_member_certificate_expiry_timestamp_seconds{member="m1"}']
    assert expiry == pytest.approx(1609459200, abs=5)


@pytest.mark.parametrize(
    "change",
    [
        "ALTER TABLE core_cluster_members RENAME address TO url",
        "UPDATE core_cluster_members SET api_extensions = 'many'",
        "ALTER TABLE core_cluster_members RENAME TO books",
    ],
)
def test_an_unknown_schema_is_not_guessed_at(microcluster, change):
    microcluster.run(change)
    found = microcluster.health()
    assert found["state"] == "green"
    assert any("application's members" in text for text in found["unchecked"])
    assert "dqlite_product_members" not in microcluster.metrics()


def test_a_mistyped_database_is_not_created(cluster, database):
    done = within("-s", cluster.addresses[0], "health", database)
    assert (done.code, f"no database {database!r}" in done.stderr) == (2, True)
    assert within("-s", cluster.addresses[0], "--no-create", database, "SELECT 1", DQSHELL_CREATE="").code == 7


def test_an_application_costs_two_round_trips(microcluster, monkeypatch):
    connections = []
    init = Connection.__init__
    monkeypatch.setattr(Connection, "__init__", lambda self, *more: init(self, *more) or connections.append(self))

    def cost(*words):
        connections.clear()
        assert microcluster.dqshell("health", *words).code == 0
        return len(connections), sum(connection.requests for connection in connections)

    cost(microcluster.database)  # finds out that it exists
    plain = cost()
    assert cost(microcluster.database) == (plain[0], plain[1] + 2)


def test_lxd_keeps_certificates_in_another_table_since_5_21(cluster, database, certificates):
    tables = Tables(cluster, database)
    tables.run("CREATE TABLE nodes (id INTEGER PRIMARY KEY, name, address, schema, api_extensions, state)")
    tables.run("CREATE TABLE nodes_roles (node_id, role)")
    tables.run("CREATE TABLE identities (type, name, metadata)")
    for number, address in enumerate(cluster.addresses, 1):
        tables.run("INSERT INTO nodes VALUES (?, ?, ?, 73, 400, 0)", number, f"m{number}", address)
    for kind, name in (3, "m2"), (2, "m3"):  # a member, and a client
        tables.run("INSERT INTO identities VALUES (?, ?, ?)", kind, name, json.dumps({"cert": certificates[1]}))
    [problem] = tables.health()["problems"]
    assert re.search("certificate of m2 .*expired.*lxc cluster remove", problem)


def test_the_truststore_is_held_against_the_table(tmp_path):
    for name in "m1", "old":
        text = f"name: {name}\naddress: {name}.invalid:1\n"
        write(tmp_path, f"/var/snap/microovn/common/state/truststore/{name}.yaml", text)
    nodes = [Node(f"m{number}.invalid:1", number) for number in (1, 2)]
    for node in nodes:
        node.role = VOTER
    members = [ListedMember(f"m{node.id}", node.address, version={"schema": 1}) for node in nodes]
    application = applications.by_name("microovn").here({"DQSHELL_ROOT": str(tmp_path)})
    lacks, extra = map(str, judge(View(nodes), Membership(application, members=members)).problems)
    assert lacks.startswith("truststore on this machine lacks the member m2")
    assert re.match("truststore on this machine lists old .*\n  snap restart microovn.daemon$", extra)


@pytest.fixture
def juju(fresh_cluster, tmp_path):
    """A cluster whose first node is that of a Juju controller on this machine."""
    sandbox = fresh_cluster()
    (tmp_path / "var/lib/juju").mkdir(parents=True)
    (tmp_path / "var/lib/juju/dqlite").symlink_to(sandbox.nodes[0].home)
    ids = [node.id for node in sandbox.nodes]
    write(tmp_path, "/var/lib/juju/dqlite/cluster.yaml", cluster_yaml(sandbox.addresses, ids))
    write(tmp_path, "/var/lib/juju/dqlite/info.yaml", f"Address: {sandbox.addresses[0]}\nID: {ids[0]}\nRole: 0\n")
    with Session(sandbox.addresses, "controller", create=True) as session:
        session.run("CREATE TABLE controller_node (controller_id, dqlite_node_id, dqlite_bind_address)")
        for number, id in enumerate(ids):
            session.run("INSERT INTO controller_node VALUES (?, ?, '127.0.0.1')", (str(number), str(id)))
    # With a state of its own, or the databases of an earlier cluster on these ports would be known.
    variables = {"DQSHELL_ROOT": str(tmp_path), "XDG_STATE_HOME": str(tmp_path / "state")}
    return sandbox, lambda *words: within("-C", "juju", *words, **variables)


def test_members_have_their_names_and_metrics_their_cluster(juju):
    sandbox, dqshell = juju
    assert dqshell("describe", "Controller-2").stdout.startswith(f"{sandbox.addresses[2]}|")
    assert samples(dqshell("health", "-f", "prometheus").stdout)['dqlite_healthy{cluster="juju"}'] == 1
    metrics = samples(dqshell("health", "-f", "prometheus", "--cluster-label", 'a "b"').stdout)
    assert all(r'{cluster="a \"b\""' in name for name in metrics)
    assert dqshell("-e", "DELETE FROM controller_node WHERE controller_id = '2'").code == 0
    report = dqshell("report", "--anonymous").stdout
    assert ("but Juju does not" in report, "controller-1" in report) == (True, False)
    command = dqshell("health").stdout.partition("but Juju does not. Run: ")[2].splitlines()[0]
    assert dqshell(*shlex.split(command)[3:]).code == 0
    assert "Juju does not" not in dqshell("health").stdout


@pytest.mark.slow
def test_the_directory_tells_why_the_node_of_this_machine_is_down(juju):
    sandbox, dqshell = juju
    home = sandbox.nodes[0].home
    sandbox.stop(1)
    done = dqshell("health")
    assert (done.code, "is stopped, and no fault was found" in done.stdout) == (6, True)
    assert f"problem: controller-0: {sandbox.addresses[0]} does not answer" in done.stdout

    segment = max(name for name in os.listdir(home) if re.fullmatch(r"\d+-\d+", name))
    with open(f"{home}/{segment}", "r+b") as file:
        file.seek(8)
        file.write(b"\xff" * 8)
    assert re.search(f"has damage in .*/{segment}", dqshell("health").stdout)
    assert "has damage" not in dqshell("health", "-f", "prometheus").stdout

    for step in dqshell("health").stdout.partition("leader can send. ")[2].splitlines()[0].split("`")[1].split(" && "):
        words = shlex.split(step)
        assert (dqshell(*words[3:]).code if words[0] == "dqshell" else subprocess.call(words)) == 0
    sandbox.start(1)
    assert dqshell("assign", "--yes", "controller-0", "voter").code == 0
    assert dqshell("compare").stdout.count("has the same data") == 2

    sandbox.stop(1)
    open(f"{home}/cluster.yaml", "w").close()  # as a full disk leaves it
    done = dqshell("health")
    assert (done.code, "/cluster.yaml: it is empty" in done.stderr) == (2, True)


def test_a_node_that_was_removed_is_not_to_be_started(juju):
    sandbox, dqshell = juju
    assert dqshell("remove", "--yes", "controller-0").code == 0
    sandbox.stop(1)
    said = dqshell("health").stdout
    assert ("is not a member any more" in said, "Start it" in said) == (True, False)
    assert dqshell("health", "-q").stdout.startswith("degraded"), "the verdict needs no reading of the data"
