"""What a real LXD makes of an import that updates its rows."""

import json

import pytest

from tests.facts import Facts
from tests.peers.test_lxd_restore import members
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
