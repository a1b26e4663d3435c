"""A restore compares an application's members, on real nodes. tests/hosts has the applications themselves."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Connection, Session
from dqshell.node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE
from dqshell.output.console import Console
from dqshell.output.wrapping import between_words
from dqshell.tools.backups import restore
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.facts import Facts
from tests.screens.commands import command_in

LXD = """
CREATE TABLE schema (version); INSERT INTO schema VALUES (60);
CREATE TABLE nodes (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, address TEXT UNIQUE,
    schema DEFAULT 60, api_extensions DEFAULT 300, state DEFAULT 0);
CREATE TABLE nodes_roles (node_id REFERENCES nodes (id), role);
CREATE TABLE certificates (id INTEGER PRIMARY KEY AUTOINCREMENT, fingerprint UNIQUE, type, name, certificate);
CREATE TABLE instances (name, node_id UNIQUE REFERENCES nodes (id) ON DELETE CASCADE);
CREATE TABLE warnings (entity_type_code, entity_id); INSERT INTO warnings VALUES (10, 1), (5, 1);
"""
AS_IDENTITIES = """
ALTER TABLE certificates RENAME TO identities; ALTER TABLE identities RENAME fingerprint TO identifier;
ALTER TABLE identities RENAME certificate TO metadata; UPDATE identities SET type = 3 WHERE type = 2;
"""
MEMBERS = "SELECT n.id, name, address, fingerprint FROM nodes AS n JOIN certificates USING (name) ORDER BY 1"
INSTANCES = "SELECT i.name, n.name FROM instances AS i JOIN nodes AS n ON n.id = node_id ORDER BY 1"


def lxd(names, addresses, keys="live"):
    sql = f"{LXD} INSERT INTO certificates VALUES (NULL, '{keys} client', 1, 'client', '');"
    for id, (name, address) in enumerate(zip(names, addresses, strict=False), 1):
        sql += f"""INSERT INTO nodes (name, address) VALUES ('{name}', '{address}');
            INSERT INTO certificates VALUES (NULL, '{keys} {id}', 2, '{name}', 'PEM');
            INSERT INTO instances VALUES ('{keys} of {name}', {id});"""
    return sql


class Scene:
    def __init__(self, addresses, folder):
        self.addresses = addresses
        self.database = "db.bin"
        self.file = folder / "backup.db"

    def dqshell(self, *words, stdin=b""):
        return within("-s", ",".join(self.addresses), *words, stdin=stdin)

    def rows(self, sql):
        with Session(self.addresses, self.database, create=True) as session:
            return [tuple(row) for row in session.run(sql).fetchall()]

    def has(self, sql):
        tables = self.rows("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'")
        drops = "".join(f"DROP TABLE {name};" for (name,) in reversed(tables))
        done = self.dqshell("sql", self.database, f"BEGIN; {drops} {sql} COMMIT")
        assert done.code == 0, done

    def save(self, sql):
        self.file.unlink(missing_ok=True)
        with closing(sqlite3.connect(self.file)) as file:
            file.executescript(f"PRAGMA journal_mode=WAL; BEGIN; {sql} COMMIT")
        return self.file.read_bytes()

    def restore(self, sql, *options, code=0):
        before = self.save(sql)
        done = self.dqshell("restore", "--force", "--yes", *options, str(self.file), self.database)
        assert done.code == code, done
        assert self.file.read_bytes() == before
        return done.stderr

    def dump(self):
        return self.dqshell(self.database, ".dump").stdout


@pytest.fixture(scope="module")
def addresses(launcher):
    with running_sandbox(3, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox.addresses


@pytest.fixture
def scene(addresses, tmp_path):
    scene = Scene(addresses, tmp_path)
    scene.has(lxd("abc", addresses))
    return scene


@pytest.mark.parametrize(
    "accident",
    [
        "DELETE FROM instances",
        "DELETE FROM certificates",
        "DELETE FROM nodes WHERE id = 2",
        "UPDATE nodes SET address = 'wrong.invalid:1' WHERE id = 2",
        "INSERT INTO nodes (name, address, state) VALUES ('joining', 'd.invalid:1', 1)",
    ],
)
def test_unchanged_members_get_exactly_the_file(scene, addresses, accident):
    before = scene.dump()
    scene.rows(accident)
    assert "members" not in scene.restore(lxd("abc", addresses))
    assert scene.dump() == before


@pytest.mark.parametrize("way", ["at once", "in batches", "pipe", "dot"])
def test_a_rebuilt_cluster_keeps_its_identities(scene, addresses, monkeypatch, way):
    members = scene.rows(MEMBERS)
    data = scene.save(lxd("cab", addresses, "old"))
    if way == "in batches":
        monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 1 << 17)
        scene.save(lxd("cab", addresses, "old") + "CREATE TABLE large AS SELECT zeroblob(200000) AS b;")
    if way == "dot":
        done = scene.dqshell("--yes", "db.bin", f".restore --force {scene.file}")
    else:
        file = "-" if way == "pipe" else str(scene.file)
        done = scene.dqshell("restore", "--force", "--yes", file, "db.bin", stdin=data)
    assert done.code == 0, done
    assert "addresses, ids and certificates" in done.stderr
    assert scene.rows(MEMBERS) == members
    assert scene.rows(INSTANCES) == [(f"old of {name}", name) for name in "abc"]
    assert scene.rows("SELECT fingerprint FROM certificates WHERE type = 1") == [("old client",)]
    assert scene.rows("SELECT * FROM warnings") == [(10, 3), (5, 1)]


def test_a_dry_run_says_what_is_kept(scene, addresses):
    before = scene.dump()
    assert "present certificates of the members of LXD differ" in scene.restore(
        lxd("abc", addresses, "old"), "--dry-run"
    )
    assert scene.dump() == before


def test_members_that_swapped_their_names_keep_their_instances(scene, addresses):
    members = scene.rows(MEMBERS)
    assert "a gets the instances and settings that b has" in scene.restore(lxd("bac", addresses))
    assert scene.rows(MEMBERS) == members
    assert scene.rows(INSTANCES) == [("live of a", "b"), ("live of b", "a"), ("live of c", "c")]


def test_a_member_that_has_left_gives_way_and_is_named(scene, addresses):
    members = scene.rows(MEMBERS)
    assert "lxc cluster remove --force --yes" in scene.restore(lxd("dabc", ["d.invalid:1", *addresses], "old"))
    assert scene.rows(MEMBERS) == [*members, (5, "d", "d.invalid:1", "old 1")]
    assert scene.rows(INSTANCES) == [(f"old of {name}", name) for name in "abcd"]


@pytest.mark.parametrize(
    ("names", "change", "advice"),
    [
        ("ab", "", "lxc cluster remove c"),
        ("abc", "UPDATE nodes SET state = 1 WHERE id = 3;", "lxc cluster remove c"),
        ("xyz", "UPDATE nodes SET address = name || '.invalid:1';", "x, y and z"),
        ("abz", "UPDATE nodes SET address = 'z.invalid:1' WHERE id = 3;", "a, b and z"),
        ("abd", "INSERT INTO nodes (name, address) VALUES ('c', 'c.invalid:1');", "a, b, d and c"),
        ("abc", "INSERT INTO schema VALUES (61);", "Upgrade LXD"),
        ("abc", "UPDATE nodes SET schema = 61;", "Upgrade LXD"),
        ("abc", AS_IDENTITIES, "release of LXD that made the backup"),
        ("abc", "DROP TABLE nodes;", "Name a backup of db.bin"),
    ],
)
def test_what_would_lock_a_member_out_is_refused(scene, addresses, names, change, advice):
    before = scene.dump()
    for options in [], ["--dry-run"]:
        assert advice in scene.restore(lxd(names, addresses, "old") + change, *options, code=7)
    assert scene.dump() == before


@pytest.mark.parametrize(("saved", "restored", "said"), [(299, 299, "restart LXD"), (301, 300, "API versions")])
def test_another_version_of_the_api(scene, addresses, saved, restored, said):
    assert said in scene.restore(lxd("abc", addresses) + f"UPDATE nodes SET api_extensions = {saved};")
    assert scene.rows("SELECT DISTINCT api_extensions FROM nodes") == [(restored,)]


def test_a_copy_in_a_sandbox_is_replaced_by_any_other(scene):
    scene.has(lxd("ab", ["a.invalid:1", "b.invalid:1"]))
    assert "member" not in scene.restore(lxd("a", ["a.invalid:1"], "old"))
    assert scene.rows(MEMBERS) == [(1, "a", "a.invalid:1", "old 1")]


def test_a_copy_in_another_database_is_replaced_by_any_other(cluster, database, tmp_path):
    scene = Scene(cluster.addresses, tmp_path)
    scene.database = database
    scene.restore(lxd("abc", cluster.addresses))
    assert "warning" not in scene.restore(lxd("a", cluster.addresses, "old"))


def test_the_members_are_read_from_what_an_unfinished_restore_has_saved(scene, addresses, tmp_path):
    members, saved = scene.rows(MEMBERS), tmp_path / "old.db"
    saved.write_bytes(scene.save(lxd("abc", addresses)))
    scene.has(f"CREATE TABLE {UNFINISHED_TABLE} AS SELECT 'backup.db' AS file, '{saved}' AS saved;")
    scene.restore(lxd("abc", addresses, "old"))
    assert scene.rows(MEMBERS) == members


def test_a_change_of_the_members_during_the_question_is_noticed(scene, addresses, monkeypatch):
    monkeypatch.setattr(Console, "confirm", lambda *_: scene.rows("UPDATE nodes SET name = 'x' WHERE id = 1"))
    assert "in the meantime" in scene.restore(lxd("abc", addresses), code=7)


def test_microcluster_takes_only_a_backup_of_its_present_members(scene, addresses):
    sql = "CREATE TABLE core_cluster_members (id INTEGER PRIMARY KEY, name, address, role, certificate);"
    for id, address in enumerate(addresses):
        sql += f"INSERT INTO core_cluster_members VALUES ({id}, 'm{id}', '{address}', 'voter', 'PEM');"
    scene.has(sql)
    assert "warning" not in scene.restore(sql)
    for change in "UPDATE core_cluster_members SET certificate = 'old'", "DELETE FROM core_cluster_members":
        said = scene.restore(f"{sql} {change} WHERE id = 1;", code=7)
        assert f"m1 ({addresses[1]})" in said
        assert "dqshell recover" in said


def test_the_last_member_of_microcluster_can_remove_another_only_if_dqlite_lists_that(fresh_cluster, tmp_path):
    scene = Scene(fresh_cluster(1).addresses, tmp_path)
    sql = f"""CREATE TABLE core_cluster_members (id INTEGER PRIMARY KEY, name, address, role, certificate);
        INSERT INTO core_cluster_members VALUES (1, 'm1', '{scene.addresses[0]}', 'voter', 'PEM');"""
    scene.has(sql)
    said = scene.restore(f"{sql} INSERT INTO core_cluster_members VALUES (2, 'm2', 'm2.invalid:1', 'voter', 'PEM');")
    add, remove = command_in(said, "cluster remove").split(" && ")
    assert (add, remove) == (Facts("dqshell add", "m2.invalid:1"), Facts("cluster remove --force m2"))


def test_juju_takes_only_a_backup_of_its_present_members(fresh_cluster, tmp_path):
    scene = Scene(fresh_cluster(1).addresses, tmp_path)
    scene.database = "controller"
    with Connection.connect(scene.addresses[0]) as connection:
        [node] = connection.cluster()
    sql = f"""CREATE TABLE controller_node (controller_id, dqlite_node_id, dqlite_bind_address);
        INSERT INTO controller_node VALUES ('0', '{node.id}', '{node.address.rpartition(":")[0]}');"""
    scene.has(sql)
    assert scene.restore(sql).count("warning") == 1  # about the restart
    assert "controller-0" in scene.restore(f"{sql} UPDATE controller_node SET dqlite_node_id = '77';", code=7)


# What a restore says about restarts and patches. tests/peers/test_lxd_restore.py follows that on LXD itself.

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
