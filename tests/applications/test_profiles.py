"""Profiles find what applications keep on a machine: the trees here are made as those applications make them."""

import os
import re
from pathlib import Path

import pytest

from dqshell import applications
from dqshell.config.file import ConfigFile
from dqshell.config.merged import Configuration
from dqshell.config.profiles import AccessDenied, NotInstalled
from dqshell.config.setting_keys import Setting
from dqshell.config.settings import ChosenSettings
from dqshell.driver.routing.from_settings import select
from dqshell.errors import ConfigurationError
from tests.addresses import NOBODY
from tests.config.machines import MICROK8S, closed, go_dqlite, juju, lxd, microcluster, public, write


def find(name: str, root: Path, **variables: str) -> dict[str, Setting]:
    profile = next(profile for profile in applications.PROFILES if profile.name == name)
    return profile.find({"DQSHELL_ROOT": str(root), **variables})


@pytest.mark.parametrize(
    ("name", "directory"),
    [
        ("microk8s", MICROK8S),
        ("k8s", "/var/snap/k8s/common/var/lib/k8s-dqlite"),
    ],
)
def test_of_a_go_dqlite_app_the_one_certificate_serves_for_all(name: str, directory: str, tmp_path: Path) -> None:
    go_dqlite(tmp_path, directory)
    assert find(name, tmp_path) == {
        "servers": f"file://{tmp_path}{directory}/cluster.yaml",
        "transport": "tls",
        "database": "k8s",
        "cert": f"{tmp_path}{directory}/cluster.crt",
        "key": f"{tmp_path}{directory}/cluster.key",
    }


@pytest.mark.parametrize(
    ("name", "directory"),
    [
        ("k8sd", "/var/snap/k8s/common/var/lib/k8sd/state"),
        ("microcloud", "/var/snap/microcloud/common/state"),
        ("microovn", "/var/snap/microovn/common/state"),
        ("microceph", "/var/snap/microceph/common/state"),
    ],
)
def test_a_member_of_a_microcluster_shows_its_own_certificate_and_pins_the_cluster_s(
    name: str, directory: str, tmp_path: Path
) -> None:
    microcluster(tmp_path, directory)
    home = f"{tmp_path}{directory}"
    assert find(name, tmp_path) == {
        "servers": f"file://{home}/database/cluster.yaml",
        "transport": "microcluster",
        "database": "db.bin",
        "cert": f"{home}/server.crt",
        "key": f"{home}/server.key",
        "pin": f"{home}/cluster.crt",
    }
    os.remove(f"{home}/database/cluster.yaml")
    with pytest.raises(NotInstalled, match="belongs to no cluster yet"):
        find(name, tmp_path)


@pytest.mark.parametrize(
    ("name", "directory"),
    [("lxd", "/var/snap/lxd/common/lxd"), ("lxd", "/var/lib/lxd"), ("incus", "/var/lib/incus")],
)
def test_the_members_of_lxd_and_incus_stand_in_their_local_database(name: str, directory: str, tmp_path: Path) -> None:
    lxd(tmp_path, directory, ["n9.invalid:8443", "n1.invalid:8443", "n2.invalid:8443"])
    home = f"{tmp_path}{directory}"
    before = Path(home, "database", "local.db").read_bytes()
    assert find(name, tmp_path) == {
        "servers": "n1.invalid:8443,n2.invalid:8443,n9.invalid:8443",
        "transport": name,
        "database": "db.bin",
        "cert": f"{home}/server.crt",
        "key": f"{home}/server.key",
        "pin": f"{home}/cluster.crt",
    }
    assert Path(home, "database", "local.db").read_bytes() == before
    assert os.listdir(f"{home}/database") == ["local.db"]


def test_lxd_that_is_not_clustered_is_not_found_and_told_apart(tmp_path: Path) -> None:
    lxd(tmp_path, addresses=[])
    with pytest.raises(NotInstalled, match=r"not clustered.* `lxd sql`"):
        find("lxd", tmp_path)


def test_a_leftover_directory_does_not_hide_the_one_in_use(tmp_path: Path) -> None:
    (tmp_path / "var/snap/lxd/common/lxd").mkdir(parents=True)
    lxd(tmp_path)
    assert find("lxd", tmp_path)["servers"] == "n1.invalid:8443"


def test_lxd_dir_beats_the_usual_places(tmp_path: Path) -> None:
    lxd(tmp_path, "/elsewhere", ["n7.invalid:8443"])
    lxd(tmp_path)
    assert find("lxd", tmp_path, LXD_DIR=f"{tmp_path}/elsewhere")["servers"] == "n7.invalid:8443"
    with pytest.raises(NotInstalled):
        find("lxd", tmp_path, LXD_DIR=f"{tmp_path}/nowhere")


def test_what_is_no_database_is_not_found(tmp_path: Path) -> None:
    write(tmp_path, "/var/lib/lxd/database/local.db", "not an SQLite database, though it is long enough for one" * 99)
    with pytest.raises(NotInstalled, match="file is not a database"):
        find("lxd", tmp_path)


def test_the_certificate_of_a_juju_controller_is_held_in_memory_only(tmp_path: Path) -> None:
    juju(tmp_path, ["n1.invalid:17666", "n2.invalid:17666"])
    before = set(tmp_path.rglob("*"))
    found = find("juju", tmp_path)
    assert (found["transport"], found["database"]) == ("tls", "controller")
    for key, text in (("cert", "the certificate\n"), ("key", "the key\n")):
        path = str(found[key])
        assert path.startswith("/proc/self/fd/")
        assert "/memfd:" in os.readlink(path)
        assert os.stat(path).st_mode & 0o077 == 0
        assert Path(path).read_text() == Path(path).read_text() == text
        assert not os.get_inheritable(int(path.rpartition("/")[2]))
    assert set(tmp_path.rglob("*")) == before


def test_a_single_juju_controller_on_the_loopback_does_without_tls(tmp_path: Path) -> None:
    juju(tmp_path, [NOBODY])
    found = find("juju", tmp_path)
    assert found["transport"] == "tcp"
    assert "cert" not in found


@pytest.mark.parametrize(
    "conf", ["tag: machine-0\n", "- a list\n", "{ not yaml", "controllercert: 7\ncontrollerkey: x"]
)
def test_an_agent_that_is_no_controller_is_not_found(conf: str, tmp_path: Path) -> None:
    juju(tmp_path, ["n1.invalid:17666"])
    write(tmp_path, "/var/lib/juju/agents/machine-0/agent.conf", conf)
    with pytest.raises(NotInstalled, match="no controller"):
        find("juju", tmp_path)


@pytest.mark.parametrize("profile", applications.ALL, ids=lambda profile: profile.name)
def test_on_a_bare_machine_nothing_is_found_and_the_places_are_named(profile: object, tmp_path: Path) -> None:
    name = profile.name  # type: ignore[attr-defined]
    with pytest.raises(NotInstalled, match=f"^there is no directory {tmp_path}/var/"):
        find(name, tmp_path)


@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("microk8s", "/var/snap/microk8s/current"),
        ("microk8s", f"{MICROK8S}/cluster.key"),
        ("lxd", "/var/lib/lxd/database"),
        ("lxd", "/var/lib/lxd/server.key"),
        ("microcloud", "/var/snap/microcloud/common/state/database"),
        ("juju", "/var/lib/juju/agents"),
        ("juju", "/var/lib/juju/agents/machine-0/agent.conf"),
    ],
)
def test_a_permission_is_not_an_absence(name: str, path: str) -> None:
    with public() as root:
        go_dqlite(root)
        lxd(root)
        microcluster(root)
        juju(root, ["n1.invalid:17666"])
        assert find(name, root)
        with closed(Path(f"{root}{path}")):
            with pytest.raises(AccessDenied, match=f"^{re.escape(f'{root}{path}')}.*: permission denied$"):
                find(name, root)
            with pytest.raises(ConfigurationError, match="permission denied") as caught:
                cluster({"cluster": name}, root)
        assert caught.value.advice == "Try sudo."


def test_a_leftover_directory_does_not_hide_one_that_may_not_be_looked_at() -> None:
    with public() as root:
        write(root, "/var/lib/lxd/server.key")
        lxd(root, "/var/snap/lxd/common/lxd")
        with closed(root / "var/snap/lxd/common/lxd/database"), pytest.raises(AccessDenied, match="permission denied"):
            find("lxd", root)


# A profile among the other sources.


def cluster(options: dict[str, object], root: Path, text: str = "") -> ChosenSettings:
    return select(options, {"DQSHELL_ROOT": str(root)}, Configuration(ConfigFile("config.toml", text)))


def test_the_file_may_change_and_extend_a_profile(tmp_path: Path) -> None:
    lxd(tmp_path)
    found = cluster(
        {"cluster": "lxd", "wait": 1.0}, tmp_path, "[clusters.lxd]\nread_only = true\nwait = 3\ntimeout = 2"
    )
    assert [
        (key, found[key], found.origin(key)) for key in ("servers", "read_only", "wait", "timeout", "database")
    ] == [
        ("servers", "n1.invalid:8443", "profile lxd"),
        ("read_only", True, "config.toml, line 2"),
        ("wait", 1.0, "--wait"),
        ("timeout", 2.0, "config.toml, line 4"),
        ("database", "db.bin", "profile lxd"),
    ]


def test_a_profile_of_another_machine_needs_only_servers(tmp_path: Path) -> None:
    text = "[clusters.microk8s]\nservers = 'n1.invalid:19001'\ncert = '/me.crt'"
    found = cluster({"cluster": "microk8s"}, tmp_path, text)
    assert (found.servers().addresses, found["transport"], found["database"]) == (["n1.invalid:19001"], "tls", "k8s")
    found = cluster({"cluster": "lxd", "servers": "a.invalid:1"}, tmp_path)
    assert (found.servers().addresses, found["transport"], found["database"]) == (["a.invalid:1"], "lxd", "db.bin")


def test_a_profile_that_is_not_found_is_said_with_the_reason(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match="cannot use MicroK8s") as caught:
        cluster({"cluster": "microk8s"}, tmp_path)
    assert "dqshell profiles" in caught.value.advice
    with pytest.raises(ConfigurationError, match="there is no cluster 'microk9s'") as caught:
        cluster({"cluster": "microk9s"}, tmp_path)
    assert caught.value.advice == "Did you mean microk8s?"


def test_a_pipe_in_the_place_of_a_file_holds_nobody_up(tmp_path: Path) -> None:
    go_dqlite(tmp_path)
    key = Path(f"{tmp_path}{MICROK8S}/cluster.key")
    key.unlink()
    os.mkfifo(key)
    with pytest.raises(NotInstalled, match=r"cluster.key: not a file$"):
        find("microk8s", tmp_path)
