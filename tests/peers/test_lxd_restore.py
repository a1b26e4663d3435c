"""What a real LXD makes of a restore or an undo, before and after the steps that dqshell prints."""

import http.client
import json
import ssl

import pytest

from tests.certificates import make
from tests.cli.program import within
from tests.facts import Facts
from tests.peers.conftest import demand_lxd, lxd_release
from tests.peers.test_lxd_health import Cluster
from tests.peers.test_recovery import lxc
from tests.tools.backups.test_every_backup import commands_in

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]

SETTING = "images.auto_update_interval"


@pytest.fixture
def members(tmp_path, free_port):
    demand_lxd()
    members = Cluster(tmp_path, free_port)
    try:
        members.form(1)
        yield members
    finally:
        members.kill_all()


def restore(members, file):
    done = members.dqshell("restore", "--timeout=30", "-q", "--force", "--yes", str(file), "db.bin")
    assert (done.code, "\n  systemctl restart lxd" in done.stderr) == (0, True), done
    return done.stderr


def setting(members):
    return members.running[1].lxc("config", "get", SETTING).strip()


def is_trusted(member, pair):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(member.home / "cluster.crt")
    context.load_cert_chain(*pair)
    connection = http.client.HTTPSConnection(member.address, context=context, timeout=30)
    try:
        connection.request("GET", "/1.0/profiles")
        return connection.getresponse().status == 200
    finally:
        connection.close()


def test_settings_and_clients_come_back_with_the_advised_restart(members, tmp_path):
    first, client = members.running[1], make(tmp_path, "late")
    lxc(first, "config", "set", f"{SETTING}=12")
    assert members.dqshell("backup", "--timeout=30", str(tmp_path / "good.db")).code == 0
    lxc(first, "config", "set", f"{SETTING}=99")
    lxc(first, "config", "trust", "add", client[0])
    assert is_trusted(first, client)
    assert "patch" not in restore(members, tmp_path / "good.db")
    assert setting(members) == "99"
    members.restart(1)
    assert (setting(members), is_trusted(first, client)) == ("12", False)

    def undo(table):
        changes = json.loads(members.dqshell("history", "--table", table, "-f", "json").stdout)
        done = members.dqshell("history", "--undo", str(max(int(change["entry"]) for change in changes)), "-q")
        assert done.code == 0, done
        (tmp_path / "undo.sql").write_text(done.stdout)
        assert members.dqshell("--yes", "--read", str(tmp_path / "undo.sql")).code == 0
        return done.stderr

    lxc(first, "profile", "create", "mistake")
    assert "restart" not in undo("profiles")
    lxc(first, "config", "set", f"{SETTING}=77")
    assert "systemctl restart lxd" in undo("config")
    members.restart(1)
    assert setting(members) == "12"


def test_single_tables_come_back_while_lxd_runs(members, tmp_path):
    def restore_tables(*tables):
        options = [f"--table={table}" for table in tables]
        return members.dqshell("restore", "--timeout=30", "--force", "--yes", *options, str(tmp_path / "b"), "db.bin")

    first = members.running[1]
    lxc(first, "profile", "set", "default", "limits.cpu=2")
    lxc(first, "config", "set", f"{SETTING}=12")
    assert members.dqshell("backup", "--timeout=30", str(tmp_path / "b")).code == 0
    lxc(first, "profile", "set", "default", "limits.cpu=3")
    lxc(first, "config", "set", f"{SETTING}=99")
    members.sql("UPDATE profiles SET name = 'mistake'")
    done = restore_tables("profiles")
    assert (done.code, done.stderr) == (0, ""), done
    assert first.lxc("profile", "get", "default", "limits.cpu").strip() == "3"
    assert restore_tables("nodes").code == 7
    done = restore_tables("config", "profiles_config")
    assert (done.code, "systemctl restart lxd" in done.stderr) == (0, True), done
    members.restart(1)
    assert (setting(members), members.running[1].lxc("profile", "get", "default", "limits.cpu").strip()) == ("12", "2")
    lxc(members.running[1], "profile", "create", "later")


def test_the_advised_command_brings_back_the_devices_of_a_profile_at_the_stated_cost(members, tmp_path):
    first, file = members.running[1], str(tmp_path / "b")
    lxc(first, "profile", "create", "web")
    lxc(first, "profile", "set", "web", "limits.cpu=2")
    lxc(first, "profile", "device", "add", "web", "data", "disk", f"source={tmp_path}", "path=/srv")
    assert members.dqshell("backup", "--timeout=30", file).code == 0
    lxc(first, "profile", "create", "test")  # so there are as many profiles and devices as in the backup
    lxc(first, "profile", "device", "add", "default", "newer", "none")
    lxc(first, "profile", "delete", "web")
    done = members.dqshell("restore", "--timeout=30", "--force", "--yes", "--table=profiles", file, "db.bin")
    assert done.code == 0, done
    assert done.stderr == Facts("cascaded", "profiles_config", "1 row of 'profiles_devices'")
    assert first.lxc("profile", "device", "list", "default").split() == ["newer"]

    [command] = commands_in(done.stderr)
    followed = within(*command, "--yes", LXD_DIR=str(first.home))
    assert (followed.code, followed.stderr) == (0, ""), followed
    assert first.lxc("profile", "get", "web", "limits.cpu").strip() == "2"
    assert first.lxc("profile", "device", "get", "web", "data", "path").strip() == "/srv"
    assert first.lxc("profile", "device", "list", "default").split() == []


def test_the_printed_command_has_missing_patches_applied_again(members, tmp_path):
    """Only one release is on PATH, so the backup is one from which the results of the patches were deleted."""
    first = members.running[1]
    lxc(first, "storage", "create", "local", "dir")
    lxc(first, "init", "--empty", "c1", "--storage", "local")
    for table in "config", "storage_volumes_config":
        members.sql(f"DELETE FROM {table} WHERE key = 'volatile.uuid'")
    assert members.dqshell("backup", "--timeout=30", str(tmp_path / "old.db")).code == 0
    members.sql("UPDATE schema SET version = 60")  # as after the restore of an older file, without a restart
    commands = [line for line in restore(members, tmp_path / "old.db").splitlines() if "lxd sql local" in line]
    assert len(commands) == (0 if lxd_release().startswith("5.0.") else 1)
    for command in commands:
        members.follow(command)
    members.restart(1)
    lxc(first, "snapshot", "c1")
    lxc(first, "config", "set", f"{SETTING}=12")


def test_the_members_of_a_rebuilt_cluster_still_trust_each_other(members, tmp_path):
    members.join(2, members.running[1])
    lxc(members.running[1], "profile", "create", "kept")
    assert members.dqshell("backup", "--timeout=30", str(tmp_path / "old.db")).code == 0
    members.kill_all()
    members.home = tmp_path / "new"
    members.home.mkdir()
    members.form(2)
    assert "present certificates of the members of LXD differ" in restore(members, tmp_path / "old.db")
    members.kill_all()
    members.start(1)
    second = members.start(2)
    lxc(second, "profile", "copy", "kept", "later")
