"""A restore keeps the members' identities with the tables of each release, or refuses. Plain SQL is the referee."""

import pytest

from tests.facts import Facts
from tests.tools.backups.member_tables import ID, IDENTITIES, JSON, LINKED, RELEASES, Form, Release
from tests.tools.backups.test_members import INSTANCES, Scene, addresses  # noqa: F401

NODES = "SELECT id, name, address FROM nodes ORDER BY id"
LXD_6_9 = RELEASES["LXD 6.9"]
ONE_OF_EACH_FORM = ["LXD 5.0", "LXD 6.7", "LXD 6.9"]


@pytest.fixture
def scene(addresses, tmp_path):  # noqa: F811
    return Scene(addresses, tmp_path)


def cluster(scene, release, mark, names="abc"):
    return release.cluster(names, scene.addresses, mark)


def accepted(scene, release):
    return sorted(scene.rows(release.form.accepted))


def with_old_client(scene, release):
    """Whom the application must let in after a restore: the present members, and the client of the backup."""
    members = [row for row in accepted(scene, release) if row[0] == release.form.member_type]
    assert len(members) == 3
    return [(1, "client", "old client", "pem of old client"), *members]


def refusal(scene, backup):
    before = scene.dump()
    scene.restore(backup, "--dry-run", code=7)
    said = scene.restore(backup, code=7)
    assert scene.dump() == before
    assert "keeps the present ones" not in said
    return said


@pytest.mark.parametrize("name", RELEASES)
def test_a_rebuilt_cluster_lets_its_members_in(scene, name):
    release = RELEASES[name]
    scene.has(cluster(scene, release, "new"))
    nodes, wanted = scene.rows(NODES), with_old_client(scene, release)
    assert "ids and certificates" in scene.restore(cluster(scene, release, "old", "cab"))
    assert (scene.rows(NODES), accepted(scene, release)) == (nodes, wanted)
    assert scene.rows(INSTANCES) == [(f"old on {member}", member) for member in "abc"]
    assert scene.rows("PRAGMA foreign_key_check") == []
    if release.form is LINKED:
        assert scene.rows("SELECT count(*) FROM certificates") == [(8,)]


def test_fingerprints_of_other_things_are_not_taken_for_those_of_members(scene):
    release = RELEASES["LXD 5.0"]
    tables = f"CREATE TABLE images ({ID}, fingerprint, filename); CREATE TABLE keys ({ID}, fingerprint);"
    rows = "INSERT INTO images VALUES (1, 'of an image', '2'); INSERT INTO keys VALUES (1, 'of a key');"
    scene.has(cluster(scene, release, "new", "123") + tables + rows)
    assert "certificates" in scene.restore(cluster(scene, release, "old", "123") + tables)


@pytest.mark.parametrize("name", RELEASES)
def test_the_same_cluster_gets_exactly_the_file(scene, name):
    sql = cluster(scene, RELEASES[name], "old")
    scene.has(sql)
    before = scene.dump()
    scene.rows("DELETE FROM instances")
    assert scene.restore(sql).count("warning") == 1  # about the restart
    assert scene.dump() == before


@pytest.mark.parametrize(
    "accident",
    [
        "DELETE FROM identities_certificates",
        "DELETE FROM identities WHERE name = 'b'",
        "UPDATE certificates SET certificate = 'damaged'",
        "UPDATE identities SET type = 1",
    ],
)
def test_a_restore_undoes_damage_to_the_certificates(scene, accident):
    sql = cluster(scene, LXD_6_9, "old")
    scene.has(sql)
    before = scene.dump()
    scene.rows(accident)
    assert scene.restore(sql).count("warning") == 1  # about the restart
    assert scene.dump() == before


@pytest.mark.parametrize(
    ("old", "new"), [("LXD 5.0", "LXD 5.21"), ("LXD 5.0", "LXD 6.9"), ("LXD 5.21", "LXD 6.9"), ("LXD 6.7", "LXD 6.9")]
)
def test_another_form_of_certificates_suits_only_the_same_members(scene, old, new):
    backup = cluster(scene, RELEASES[old], "old")
    scene.has(cluster(scene, RELEASES[new], "new"))
    assert "release of LXD that made the backup" in refusal(scene, backup)
    scene.has(cluster(scene, RELEASES[new], "old"))
    wanted = [row[1:] for row in accepted(scene, RELEASES[new])]
    assert "older release" in scene.restore(backup)
    assert [row[1:] for row in accepted(scene, RELEASES[old])] == wanted


@pytest.mark.parametrize(("old", "new"), [("LXD 5.21", "LXD 6.7"), ("Incus 6.0", "Incus 7")])
def test_an_older_release_with_the_same_form_suits_a_rebuilt_cluster(scene, old, new):
    scene.has(cluster(scene, RELEASES[new], "new"))
    wanted = with_old_client(scene, RELEASES[new])
    assert "older release" in scene.restore(cluster(scene, RELEASES[old], "old"))
    assert accepted(scene, RELEASES[old]) == wanted


def test_a_newer_form_is_refused(scene):
    scene.has(cluster(scene, RELEASES["LXD 6.7"], "new"))
    assert "Upgrade LXD" in refusal(scene, cluster(scene, LXD_6_9, "old"))


@pytest.mark.sampled(3)
@pytest.mark.parametrize("name", ONE_OF_EACH_FORM)
@pytest.mark.parametrize(("joined_as", "once_joined_as"), [("xyz", "abc"), ("abc", "xyz"), ("bca", "cab")])
def test_certificates_keep_the_names_from_before_a_rename(scene, name, joined_as, once_joined_as):
    release = RELEASES[name]
    rename = "UPDATE nodes SET name = id; UPDATE nodes SET name = char(96 + id);"
    scene.has(cluster(scene, release, "new", joined_as) + rename)
    wanted = with_old_client(scene, release)
    scene.restore(cluster(scene, release, "old", once_joined_as) + rename)
    assert accepted(scene, release) == wanted


def test_identities_may_swap_their_names_in_spite_of_the_triggers(scene):
    scene.has(cluster(scene, LXD_6_9, "old", "bac"))
    wanted = accepted(scene, LXD_6_9)
    scene.restore(cluster(scene, LXD_6_9, "old"))
    assert accepted(scene, LXD_6_9) == wanted


def test_a_client_with_the_name_of_a_member_is_in_the_way(scene):
    scene.has(cluster(scene, LXD_6_9, "new", "abx"))
    backup = cluster(scene, LXD_6_9, "old") + LXD_6_9.trust("x", "laptop", type=1)
    assert refusal(scene, backup) == Facts("the name is taken")


@pytest.mark.parametrize("name", ONE_OF_EACH_FORM)
def test_a_member_may_have_been_a_restricted_client(scene, name):
    release = RELEASES[name]
    table = "certificates" if name == "LXD 5.0" else "identities"
    scene.has(cluster(scene, release, "new"))
    wanted = with_old_client(scene, release)
    projects = f"INSERT INTO {table}_projects SELECT id, 1 FROM {table} WHERE type = 1;"
    scene.restore(cluster(scene, release, "old") + release.trust("laptop", "new 2", type=1) + projects)
    assert accepted(scene, release) == wanted
    assert scene.rows(f"SELECT * FROM {table}_projects") == [(1, 1)]


def test_the_operations_of_a_former_identity_go_with_it(scene):
    scene.has(cluster(scene, LXD_6_9, "new"))
    operations = """INSERT INTO operations VALUES (1, 1, NULL), (2, 2, NULL), (3, NULL, 2);
        INSERT INTO operations_resources VALUES (1, 7), (2, 7), (3, 7);"""
    scene.restore(cluster(scene, LXD_6_9, "old") + operations)
    assert scene.rows("SELECT id FROM operations") == [(1,)]
    assert scene.rows("PRAGMA foreign_key_check") == []


def test_keys_that_were_broken_in_the_backup_are_no_obstacle(scene):
    scene.has(cluster(scene, LXD_6_9, "new"))
    wanted = with_old_client(scene, LXD_6_9)
    broken = """INSERT INTO nodes_roles VALUES (99, 1); INSERT INTO operations_resources VALUES (99, 1);
        CREATE TABLE unenforceable (name REFERENCES instances (name));
        ALTER TABLE nodes ADD project_id REFERENCES projects (id); UPDATE nodes SET project_id = 99 WHERE id = 1;"""
    scene.restore(cluster(scene, LXD_6_9, "old", "cab") + broken)
    assert accepted(scene, LXD_6_9) == wanted


def test_a_backup_with_the_identities_but_not_their_certificates_gets_them(scene):
    scene.has(cluster(scene, LXD_6_9, "old"))
    wanted = accepted(scene, LXD_6_9)
    scene.restore(cluster(scene, LXD_6_9, "old") + "UPDATE identities SET id = id + 10 WHERE type = 3;")
    assert accepted(scene, LXD_6_9) == wanted


def made_up(tables, form, more):
    """A release that does not exist. `more` is what it stores for each identity, beside what `form` does."""
    return Release(99, tables, Form(form.insert + more, form.member_type, ""))


NO_FORM = Form("", 3, "")
MADE_UP = {
    "did not find it": made_up(
        f"{IDENTITIES} CREATE TABLE vault (owner INTEGER, content TEXT);",
        JSON,
        """UPDATE identities SET metadata = '';
        INSERT INTO vault SELECT id, 'pem of {key}' FROM identities WHERE identifier = '{key}';""",
    ),
    "seals": made_up(
        f"{LXD_6_9.tables} CREATE TABLE seals (of INTEGER REFERENCES certificates (id) ON DELETE CASCADE, seal TEXT);",
        LINKED,
        "INSERT INTO seals SELECT max(id), 'seal of {key}' FROM certificates;",
    ),
    "grants": made_up(
        IDENTITIES.replace(" AUTOINCREMENT", "") + "CREATE TABLE grants (of INTEGER REFERENCES identities (id));",
        JSON,
        "INSERT INTO grants SELECT max(id) FROM identities;",
    ),
    "principals": made_up(
        f"CREATE TABLE principals ({ID}, title TEXT, pem TEXT);",
        NO_FORM,
        "INSERT INTO principals (title, pem) VALUES ('{name}', 'pem of {key}');",
    ),
    "nodes_keys": made_up(
        f"{LXD_6_9.tables} CREATE TABLE nodes_keys (node_id INTEGER REFERENCES nodes (id), public_key TEXT);",
        LINKED,
        "INSERT INTO nodes_keys SELECT id, 'key of {key}' FROM nodes WHERE name = '{name}';",
    ),
}


@pytest.mark.parametrize("reason", MADE_UP)
def test_an_unknown_schema_suits_only_the_same_members(scene, reason):
    release = MADE_UP[reason]
    backup = cluster(scene, release, "old")
    scene.has(cluster(scene, release, "new"))
    assert refusal(scene, backup) == Facts(reason, "Nothing was restored", "dqshell recover")
    scene.has(backup)
    before = scene.dump()
    scene.rows("DELETE FROM instances")
    assert ("not checked" in scene.restore(backup)) == (reason in ("did not find it", "principals"))
    assert scene.dump() == before


@pytest.mark.parametrize("event", ["INSERT ON identities_certificates", "UPDATE OF id ON nodes"])
def test_a_trigger_that_swallows_an_edit_is_noticed(scene, event):
    scene.has(cluster(scene, LXD_6_9, "new"))
    trigger = f"CREATE TRIGGER swallow BEFORE {event} BEGIN SELECT RAISE(IGNORE); END;"
    assert "failed to set" in refusal(scene, cluster(scene, LXD_6_9, "old", "cab") + trigger)


def test_members_without_any_certificates_are_restored_with_a_warning(scene):
    release = made_up("", NO_FORM, "")
    scene.has(cluster(scene, release, "new"))
    nodes = scene.rows(NODES)
    assert "not checked" in scene.restore(cluster(scene, release, "old", "cab"))
    assert scene.rows(NODES) == nodes
