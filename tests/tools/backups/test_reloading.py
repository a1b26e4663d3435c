"""What a restore says about restarts and patches. tests/peers/test_lxd_restore.py follows that on LXD itself."""

import pytest

from dqshell.driver import Connection
from dqshell.output.wrapping import between_words
from tests.facts import Facts
from tests.tools.backups.test_members import addresses, lxd, scene  # noqa: F401

# ruff: noqa: F811

VOLUMES, CLUSTER = "storage_set_volume_uuid_v2", "cluster_config_volatile_uuid"
RESULTS = {
    VOLUMES: "INSERT INTO storage_volumes_config VALUES (1, 'volatile.uuid');",
    CLUSTER: "INSERT INTO config VALUES ('volatile.uuid', 'u');",
}


def release(addresses, schema, *patches):
    return f"""{lxd("abc", addresses)} UPDATE schema SET version = {schema}; UPDATE nodes SET schema = {schema};
        CREATE TABLE config (key, value); CREATE TABLE storage_volumes AS SELECT 1 AS id;
        CREATE TABLE storage_volumes_config (storage_volume_id, key); {"".join(map(RESULTS.get, patches))}"""


@pytest.mark.parametrize("option", ["-q", "--dry-run"])
def test_each_member_must_restart(scene, addresses, option):
    said = scene.restore(lxd("abc", addresses), option)
    assert said == Facts("trusted clients", "in turn", "snap restart --reload lxd", "systemctl restart lxd")
    assert "patch" not in said


def test_a_copy_in_a_sandbox_needs_no_restart(scene):
    copy = lxd("a", ["a.invalid:1"])
    scene.has(copy)
    assert "restart" not in scene.restore(copy)


@pytest.mark.parametrize(
    ("live", "saved", "lacking"),
    [
        (60, [60], []),
        (73, [60], [VOLUMES]),
        (87, [60], [VOLUMES, CLUSTER]),
        (87, [73, VOLUMES], [CLUSTER]),
        (87, [87, VOLUMES], [CLUSTER]),  # made between the upgrade of the tables and the patches
        (87, [80, VOLUMES, CLUSTER], []),
    ],
)
def test_only_the_patches_that_the_backup_lacks_are_named(scene, addresses, live, saved, lacking):
    scene.has(release(addresses, live))
    said = scene.restore(release(addresses, *saved), "--dry-run")
    assert [patch for patch in RESULTS if patch in said] == lacking
    assert ("does not repeat the data fixes" in said) == (saved[0] < live)
    commands = [line for line in said.splitlines() if line.startswith("  ")]
    assert set(commands) <= set(between_words(said, 40).splitlines())


def test_incus_gets_no_patches_of_lxd(scene, addresses):
    own = "CREATE TABLE networks_integrations (id);"
    scene.has(release(addresses, 80) + own)
    said = scene.restore(release(addresses, 73) + own, "--dry-run")
    assert (said, "DELETE" in said) == (Facts("does not repeat the data fixes", "systemctl restart incus"), False)


def test_a_backup_from_the_middle_of_an_upgrade_counts_as_one_of_the_older_release(scene, addresses):
    middle = release(addresses, 73, VOLUMES) + "UPDATE nodes SET schema = 87 WHERE id = 1;"
    scene.has(release(addresses, 87))
    assert scene.restore(middle) == Facts("older release", CLUSTER, "at the same time")
    scene.has(release(addresses, 73))
    assert "older release" not in scene.restore(middle)
    assert scene.rows("SELECT DISTINCT schema FROM nodes") == [(73,)]


def test_a_cluster_in_the_middle_of_an_upgrade_has_applied_no_patches_yet(scene, addresses):
    scene.has(release(addresses, 73, VOLUMES) + "UPDATE nodes SET schema = 87 WHERE id = 1;")
    said = scene.restore(release(addresses, 73, VOLUMES), "--dry-run")
    assert (said, "patch" in said) == (Facts("half done", "same release"), False)


def test_controllers_of_juju_without_addresses_are_matched_by_id(scene, addresses):
    with Connection.connect(addresses[0]) as connection:
        ids = [member.id for member in connection.cluster()]
    rows = ", ".join(f"('{number}', '{id}', 0)" for number, id in enumerate(ids))
    juju = "CREATE TABLE controller_node (controller_id, dqlite_node_id, life_id);"
    juju += f"INSERT INTO controller_node VALUES {rows};"
    scene.database = "controller"
    scene.has(juju)
    assert "restart jujud" in scene.restore(juju)
    assert "does not list controller-2" in scene.restore(f"{juju} DELETE FROM controller_node WHERE rowid = 3;", code=7)
    assert "remove-machine" in scene.restore(f"{juju} INSERT INTO controller_node VALUES ('7', '77', 0);")
