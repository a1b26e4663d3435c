"""Applications are recognised by their tables, and answer for their own commands."""

import re
import sqlite3
from contextlib import closing

import pytest

from dqshell import applications
from dqshell.applications.member_facts import ListedMember, RecoveryFacts
from dqshell.data_directory.configuration import StoredMember
from dqshell.driver.routing import from_settings
from tests.config.machines import cluster_yaml, lxd, write
from tests.conftest import ROOT
from tests.facts import Facts


@pytest.mark.parametrize(
    ("tables", "assumed", "expected"),
    [
        ("nodes nodes_roles", None, "LXD"),
        ("nodes nodes_roles", "incus", "Incus"),
        ("nodes nodes_roles networks_integrations", "lxd", "Incus"),
        ("core_cluster_members", None, "the application"),
        ("internal_cluster_members", "microovn", "MicroOVN"),
        ("core_cluster_members disks", None, "MicroCeph"),
        ("kine", "k8s", "Canonical Kubernetes"),
        ("controller_node", None, "Juju"),
        ("nodes books", "lxd", None),
    ],
)
def test_an_application_is_recognised_by_its_tables(tables, assumed, expected):
    found = applications.by_tables(tables.split(), applications.by_name(assumed))
    assert (found and found.title) == expected


def test_only_the_heartbeat_is_noise():
    application = applications.by_name("lxd")
    assert application.is_noise("nodes", ["heartbeat"])
    assert not application.is_noise("nodes", ["heartbeat", "address"])
    assert not application.is_noise("nodes", [])
    assert not application.is_noise("images", ["heartbeat"])


@pytest.mark.parametrize(
    ("name", "table", "column", "row", "is_secret"),
    [
        ("lxd", "config", "value", {"key": "core.trust_password"}, True),
        ("lxd", "config", "key", {"key": "core.trust_password"}, False),
        ("lxd", "config", "value", {"key": "maas.api.key"}, True),
        ("lxd", "instances_config", "value", {"key": "limits.cpu"}, False),
        ("lxd", "storage_buckets_keys", "secret_key", {}, True),
        ("lxd", "secrets", "value", {"type": 2, "value": "made up"}, True),
        ("lxd", "secrets", "entity_id", {}, False),
        ("lxd", "identities", "metadata", {"metadata": '{"secret":"made up","expiry":"2030-01-01"}'}, True),
        ("lxd", "identities", "metadata", {"metadata": b'{"secret": "made up"}'}, True),
        ("lxd", "identities", "metadata", {"metadata": '{"cert":"secret","secret": ""}'}, False),
        ("lxd", "operations", "metadata", {"metadata": '{"serverName":"m4","secret":"made up"}'}, True),
        ("lxd", "operations", "metadata", {"metadata": '{"fds":{"0":"made up"}}'}, True),
        ("lxd", "operations", "metadata", {"metadata": '{"download_progress":"5%"}'}, False),
        ("lxd", "operations", "inputs", {"inputs": '{"config":{"pure.api.token":"made up"}}'}, True),
        ("lxd", "operations", "inputs", {"inputs": '{"config":{"acme.eab.hmac":"made up"}}'}, True),
        ("lxd", "config", "value", {"key": "core.proxy_https", "value": "http://user:made-up@proxy.invalid"}, True),
        ("lxd", "config", "value", {"key": "core.proxy_https", "value": "http://proxy.invalid:3128"}, False),
        ("lxd", "oidc_sessions", "refresh_token", {}, True),
        ("incus", "config", "value", {"key": "acme.provider.environment"}, True),
        ("incus", "config", "value", {"key": "acme.eab.hmac"}, True),
        ("incus", "config", "value", {"key": "acme.provider"}, False),
        ("microceph", "core_token_records", "secret", {}, True),
        ("microceph", "config", "value", {"key": "keyring.client.admin"}, True),
        ("juju", "secret_content", "content", {}, True),
        ("juju", "autocert_cache", "data", {}, True),
        ("juju", "model_migration", "target_macaroons", {}, True),
        ("juju", "secret_revision", "secret_id", {}, False),
        ("microk8s", "kine", "old_value", {"name": "/registry/secrets/default/a"}, True),
        ("microk8s", "kine", "value", {"name": "/registry/pods/default/secret"}, False),
    ],
)
def test_secrets_are_known(name, table, column, row, is_secret):
    assert applications.by_name(name).is_secret(table, column, row) == is_secret


def test_role_3_means_the_opposite_in_lxd_and_incus():
    members = [ListedMember(f"m{n}", f"m{n}.invalid:1", roles=frozenset([3] if n < 4 else [])) for n in range(1, 6)]
    of_lxd, of_incus = applications.by_name("lxd"), applications.by_name("incus")
    assert "control-plane" in of_lxd.demotes(members, ["m5.invalid:1"])
    assert not of_lxd.demotes(members, ["m1.invalid:1"])
    assert "database-client" in of_incus.demotes(members[:1], ["m1.invalid:1"])
    assert not of_incus.demotes(members, ["m5.invalid:1"])


def test_microk8s_removes_a_node_by_its_bare_address():
    command = applications.by_name("microk8s").remove_command("", "[2001:db8::3]:19001", is_lost=True)
    assert command == "microk8s remove-node 2001:db8::3 --force"


@pytest.mark.parametrize(
    ("version", "has_options"), [("", True), ("v1.32.2", True), ("v1.35.0", True), ("v1.36.1", False)]
)
def test_the_recovery_of_k8sd_has_the_options_of_its_release(version, has_options, tmp_path):
    if version:
        write(tmp_path, "/snap/k8s/current/meta/snap.yaml", f"name: k8s\nversion: {version}\n")
    command = applications.by_name("k8sd").recover_command(
        f"{tmp_path}/var/snap/k8s/common/var/lib/k8sd/state/database"
    )
    assert ("--skip-k8s-dqlite" in command, "--k8s-dqlite-state-dir=" in command) == (has_options, has_options)


@pytest.mark.parametrize(("address", "transport"), [("[::1]:17666", "tcp"), ("controller-0.invalid:17666", "tls")])
def test_the_snap_of_juju_is_found(address, transport, tmp_path):
    write(tmp_path, "/var/snap/jujud/current/dqlite/cluster.yaml", cluster_yaml([address]))
    write(tmp_path, "/var/snap/jujud/current/runtime.conf", "controller-cert: ours\ncontroller-private-key: secret\n")
    found = applications.by_name("juju").find({"DQSHELL_ROOT": str(tmp_path)})
    assert found["transport"] == transport
    if transport == "tls":
        with open(found["cert"]) as cert, open(found["key"]) as key:
            assert (cert.read(), key.read()) == ("ours", "secret")


def test_the_library_knows_the_names_of_applications(tmp_path, monkeypatch):
    lxd(tmp_path)
    monkeypatch.setenv("DQSHELL_ROOT", str(tmp_path))
    monkeypatch.delenv("LXD_DIR", raising=False)
    assert from_settings.choose("lxd", {})["servers"] == "n1.invalid:8443"


@pytest.mark.slow
def test_no_code_outside_the_package_names_an_application():
    """But for the names of transports, which are settings."""
    names = re.compile(rf"""["']({"|".join(application.name for application in applications.ALL)}|raft_nodes)["']""")
    files = [
        path
        for path in (ROOT / "dqshell").rglob("*.py")
        if not {"applications", "kube", "kubernetes_guard"} & {path.parent.name, path.stem}
    ]
    lines = [line for path in files for line in path.read_text("utf-8").splitlines() if names.search(line)]
    assert [line for line in lines if "TRANSPORTS" not in line and "dialer(" not in line] == []


@pytest.mark.parametrize(
    ("name", "add", "remove"),
    [
        ("microcloud", "microcloud add", "microcloud remove --force m1"),
        ("k8sd", "k8s get-join-token NAME", "k8s remove-node --force m1"),
    ],
)
def test_applications_with_their_own_commands_for_members(name, add, remove):
    application = applications.by_name(name)
    assert (application.add_command(), application.remove_command("m1", "m1.invalid:1", is_lost=True)) == (add, remove)


def test_lxd_stops_waiting_for_a_lost_member_after_the_advised_statement():
    lost, newest = ListedMember("m1", "m1.invalid:1", row=1), ListedMember("m2", "m2.invalid:1", row=2)
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE nodes (id, schema, api_extensions)")
        database.execute("INSERT INTO nodes VALUES (1, 70, 300), (2, 73, 390), (3, 70, 300)")
        database.execute(applications.by_name("lxd").upgrade_sql({}, lost, newest))
        assert database.execute("SELECT * FROM nodes").fetchall() == [(1, 73, 390), (2, 73, 390), (3, 70, 300)]


def test_a_recovery_of_microcluster_lists_each_file_that_needs_a_new_address(tmp_path):
    first, second = StoredMember(1, "new1.invalid:1", 0), StoredMember(2, "new2.invalid:1", 0)
    recovery = RecoveryFacts(str(tmp_path / "database"), [first, second], [], [first, second], {1: "m1", 2: "m2"})
    application = applications.by_name("microovn")
    assert list(map(str, application.steps_before_start(recovery, is_corrected=False))) == [
        Facts(f"address: {first.address}", "daemon.yaml", "m1"),
        Facts(f"address: {first.address}", "truststore/m1.yaml"),
        Facts(f"address: {second.address}", "truststore/m2.yaml"),
        Facts("patch.global.sql", "UPDATE", first.address, second.address),
        Facts("is only a copy", "/var/snap/microovn/common/state"),
    ]
    assert list(map(str, application.steps_for_others(recovery))) == [
        Facts(tmp_path / "truststore", "m2"),
        Facts(f"address: {second.address}", "daemon.yaml", "m2"),
    ]
