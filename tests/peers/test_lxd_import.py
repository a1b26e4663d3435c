"""What a real LXD makes of an import that updates its rows."""

import json

import pytest

from tests.facts import Facts
from tests.peers.test_lxd_restore import SETTING, members, setting
from tests.peers.test_recovery import lxc

__all__ = ["members"]

pytestmark = [pytest.mark.peers, pytest.mark.timeout(300)]


def test_an_updated_profile_keeps_its_settings(members, tmp_path):
    first, file = members.running[1], tmp_path / "profiles.csv"
    lxc(first, "profile", "create", "web")
    lxc(first, "profile", "set", "web", "limits.cpu=2")
    for action, text, counts in ("update", "ours", "1 new, 1 updated"), ("ignore", "other", "0 new"):
        file.write_text(f"project_id,name,description\n1,web,{text}\n1,mail,{text}\n")
        done = members.dqshell("import", "--timeout=30", str(file), "profiles", "-H", "--on-conflict", action)
        assert (done.code, done.stderr) == (0, Facts(counts))
        for name, config in ("web", {"limits.cpu": "2"}), ("mail", {}):
            profile = json.loads(first.lxc("query", f"/1.0/profiles/{name}"))
            assert (profile["description"], profile["config"]) == ("ours", config)


def test_each_table_with_a_key_survives_its_own_export(members, tmp_path):
    first = members.running[1]
    lxc(first, "network", "acl", "create", "web")
    lxc(first, "network", "acl", "rule", "add", "web", "ingress", "action=allow", "protocol=tcp", "destination_port=80")
    lxc(first, "profile", "set", "default", 'user.note=a "b", \\x41')
    lxc(first, "config", "set", f"{SETTING}=12")

    def sql(query):
        """LXD's own answer, which is a drawn table."""
        lines = first.run("lxd", "sql", "global", query).splitlines()
        return [line.strip("| ") for line in lines if line.startswith("|")][1:]

    def content(table):
        names = [name for name in sql(f"SELECT name FROM pragma_table_info('{table}')") if name != "heartbeat"]
        values = " || ',' || ".join(f'typeof("{name}") || hex("{name}")' for name in names)
        return sql(f"SELECT {values} AS v FROM {table}")

    has_key = """EXISTS (SELECT 1 FROM pragma_table_info(s.name) WHERE pk)
        OR EXISTS (SELECT 1 FROM pragma_index_list(s.name) WHERE "unique")"""
    # LXD's own tasks add and delete these rows at any time, so two readings may differ without an import.
    is_busy = "name LIKE 'operations%' OR name = 'warnings'"
    tables = sql(f"SELECT name FROM sqlite_master AS s WHERE type = 'table' AND ({has_key}) AND NOT ({is_busy})")
    filled = sql(" UNION ALL ".join(f"SELECT DISTINCT '{table}' FROM {table}" for table in tables))
    assert "blob" in content("networks_acls")[0]
    for table in filled:
        before, file = content(table), str(tmp_path / f"{table}.csv")
        assert members.dqshell("export", "--timeout=30", table, "-H", "-o", file).code == 0
        done = members.dqshell("import", "--timeout=30", file, table, "-H", "--on-conflict", "update")
        assert (done.code, done.stderr, content(table)) == (0, Facts("0 new"), before)
    assert "web" in first.lxc("network", "acl", "list")


def test_an_imported_setting_stays_after_the_advised_restart(members, tmp_path):
    lxc(members.running[1], "config", "set", f"{SETTING}=12")
    file = tmp_path / "settings.csv"
    file.write_text(f"key,value\n{SETTING},24\n")
    assert (
        members.dqshell("import", "--timeout=30", "-q", str(file), "config", "-H", "--on-conflict=ignore").stderr == ""
    )
    done = members.dqshell("import", "--timeout=30", "-q", str(file), "CONFIG", "-H", "--on-conflict", "update")
    assert (done.code, done.stderr, setting(members)) == (0, Facts("systemctl restart lxd"), "12")
    members.restart(1)
    lxc(members.running[1], "config", "set", "images.remote_cache_expiry=3")
    assert setting(members) == "24"
