"""`dqshell config` and `dqshell profiles`: what is in force, where it comes from, and what this machine has."""

import json
import os
import pwd
import shlex
import subprocess
from pathlib import Path

import pytest

from dqshell.config.setting_keys import CLUSTER, SHELL
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, command, dqshell, surroundings, within
from tests.config.machines import MICROK8S, closed, cluster_yaml, go_dqlite, juju, lxd, public, write
from tests.facts import Facts
from tests.on_path import with_dqshell
from tests.screen import Screen

pytestmark = pytest.mark.slow


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "config.toml"


def settings(done: Finished) -> dict[str, tuple[object, str | None]]:
    assert done.code == 0
    return {f"{row['section']}.{row['key']}": (row["value"], row["origin"]) for row in json.loads(done.stdout)}


def test_every_setting_is_shown_with_its_origin(path: Path) -> None:
    path.write_text(
        "[clusters.prod]\nservers = 'a.invalid:1'\nwait = 2\n[shell]\nkeys = 'vi'\n[queries]\nall = 'SELECT 1'\n"
    )
    done = within("config", "-C", "prod", "-f", "json", "--timeout", "1.5", DQSHELL_CONFIG=str(path))
    found = settings(done)
    assert set(found) == {
        *(f"clusters.prod.{key}" for key in CLUSTER),
        *(f"shell.{key}" for key in SHELL),
        "queries.all",
    }
    assert found["clusters.prod.servers"] == ("a.invalid:1", f"{path}, line 2")
    assert found["clusters.prod.wait"] == (2, f"{path}, line 3")
    assert found["clusters.prod.timeout"] == (1.5, "--timeout")
    assert found["clusters.prod.database"] == (None, None)
    assert found["shell.keys"] == ("vi", f"{path}, line 5")
    assert found["shell.confirm"] == (True, "default")
    assert found["queries.all"] == ("SELECT 1", f"{path}, line 7")
    assert done.stderr == f"notice: configuration file: {path}, which defines these clusters: prod\n"


def test_without_a_cluster_there_is_still_something_to_show() -> None:
    done = within("config", "-f", "json", DQSHELL_DATABASE="library", HOME="/nowhere")
    assert settings(done)["cluster.database"] == ("library", "DQSHELL_DATABASE")
    assert done.stderr == "notice: configuration file: /nowhere/.config/dqshell/config.toml (not there)\n"


def test_without_a_variable_the_home_directory_is_that_of_the_user() -> None:
    """As for a service of systemd."""
    variables = {name: text for name, text in surroundings().items() if name not in ("HOME", "DQSHELL_CONFIG")}
    done = subprocess.run(command("config"), capture_output=True, env=variables, check=True)
    home = pwd.getpwuid(os.getuid()).pw_dir
    assert done.stderr.decode().startswith(f"notice: configuration file: {home}/.config/dqshell/config.toml")


def test_check_finds_every_mistake(path: Path) -> None:
    path.write_text(
        "[clusters.a]\nservers = 'nonsense'\n[clusters.b]\nservers = 'file:///none'\ntimeut = 1\n"
        "[clusters.c]\nservers = 'dqlite://a.invalid:1/db?timeout=soon'\n[shell]\nmode = 'hieroglyphs'\n"
    )
    done = within("config", "check", DQSHELL_CONFIG=str(path))
    assert done.code == ExitCode.FAILED
    lines = done.stdout.splitlines()
    assert [line.removeprefix(f"{path}, line ").partition(": ")[0] for line in lines] == ["2", "4", "5", "7", "9"]
    assert "did you mean timeout?" in lines[2]


def test_a_file_that_is_not_utf_8_has_a_mistake(path: Path) -> None:
    path.write_bytes(b"[shell]\n# caf\xe9\n")
    done = within("config", "check", DQSHELL_CONFIG=str(path))
    assert (done.stdout, done.code) == (f"{path}, line 2: not UTF-8\n", ExitCode.FAILED)
    assert within("-C", "prod", "leader", DQSHELL_CONFIG=str(path)).first == f"error: {path}, line 2: not UTF-8"


def test_check_finds_files_that_are_not_there(path: Path) -> None:
    path.write_text(
        "[clusters.a]\nservers = 'a.invalid:1'\ncert = 'gone'\nkey = 'gone'\n"
        f"[clusters.lxd]\npin = 'gone'\nca = '{path}'\n"
    )
    done = within("config", "check", DQSHELL_CONFIG=str(path))
    gone = f"cannot read {path.parent}/gone"
    assert done.stdout.splitlines() == [
        f"{path}, line {line}: {key}: {gone}: no such file or directory"
        for line, key in ((3, "cert"), (4, "key"), (6, "pin"))
    ]


@pytest.mark.parametrize("line", ["mode = 'hieroglyphs'", "theme = 'none at all'"])
def test_what_the_prompt_cannot_use_is_said_with_its_line(line: str, path: Path, cluster: Sandbox) -> None:
    path.write_text(f"[shell]\n{line}\n")
    assert within("config", "check", DQSHELL_CONFIG=str(path)).stdout.startswith(f"{path}, line 2: ")
    variables = with_dqshell(path.parent, DQSHELL_CONFIG=str(path))
    with Screen(["dqshell", "-s", cluster.addresses[0], "db"], variables, path.parent) as screen:
        screen.wait_for(lambda: any(f"error: {path}, line 2: " in line for line in screen.lines), "the error")


def test_check_is_content_with_a_good_file_and_says_which(path: Path, cluster: Sandbox) -> None:
    path.write_text(f"[clusters.a]\nservers = {cluster.addresses}\n[shell]\nmode = 'box'\n")
    done = within("config", "check", DQSHELL_CONFIG=str(path))
    assert (done.code, done.stdout, done.stderr) == (0, "", f"notice: {path}: no mistakes\n")
    path.unlink()
    assert within("config", "check", DQSHELL_CONFIG=str(path)).code == ExitCode.USAGE
    assert within("config", "check", DQSHELL_CONFIG="").code == ExitCode.USAGE


# Profiles: behind what they find is a cluster that tests share.


def test_profiles_shows_what_is_there_and_why_others_are_not(tmp_path: Path) -> None:
    lxd(tmp_path)
    done = within("profiles", "-f", "json", DQSHELL_ROOT=str(tmp_path))
    rows = {row["name"]: row for row in json.loads(done.stdout)}
    assert rows["lxd"] == {
        "name": "lxd",
        "state": "found",
        "servers": "n1.invalid:8443",
        "transport": "lxd",
        "database": "db.bin",
        "reason": None,
    }
    assert rows["microk8s"]["state"] == "not found"
    assert (
        rows["microk8s"]["reason"]
        == f"there is no directory {tmp_path}/var/snap/microk8s/current/var/kubernetes/backend"
    )
    assert list(rows) == "microk8s k8s k8sd lxd incus juju microcloud microovn microceph sandbox".split()


def test_a_cluster_is_reached_through_its_profile(tmp_path: Path, cluster: Sandbox) -> None:
    juju(tmp_path, cluster.addresses)
    done = dqshell("-C", "juju", "-e", "SELECT 'reached'", DQSHELL_ROOT=str(tmp_path))
    assert (done.code, done.stdout) == (0, "reached\n")
    assert within("leader", "-C", "juju", DQSHELL_ROOT=str(tmp_path)).stdout.strip() in cluster.addresses


def test_a_cluster_behind_tls_is_reached_through_its_profile(tmp_path: Path, tls_cluster: Sandbox) -> None:
    cert, key = Path(tls_cluster.cert).read_text(), Path(tls_cluster.key).read_text()
    go_dqlite(tmp_path, addresses=tls_cluster.addresses, cert=cert, key=key)
    members = {node.id: node.address for node in tls_cluster.nodes}
    write(tmp_path, f"{MICROK8S}/cluster.yaml", cluster_yaml(members.values(), members))
    done = dqshell("-C", "microk8s", "-e", "SELECT 'reached'", DQSHELL_ROOT=str(tmp_path))
    assert (done.code, done.stdout, done.stderr) == (0, "reached\n", "")


def test_a_juju_controller_s_certificate_serves_from_memory(tmp_path: Path, tls_cluster: Sandbox) -> None:
    """Addresses that are not on the loopback mean TLS; here they lead back to this machine."""
    port = tls_cluster.addresses[0].rpartition(":")[2]
    cert, key = Path(tls_cluster.cert).read_text(), Path(tls_cluster.key).read_text()
    juju(tmp_path, [f"localhost:{port}"], cert, key)
    done = dqshell("-C", "juju", "nodes", "-f", "json", DQSHELL_ROOT=str(tmp_path))
    assert done.code == 0, done
    assert all(row["online"] for row in json.loads(done.stdout))


@pytest.mark.parametrize("options", [[], ["--tls"]], ids=["plain", "tls"])
def test_the_sandbox_that_stays_is_a_profile_too(options: list[str], tmp_path: Path, free_port: int) -> None:
    where = {"DQSHELL_ROOT": "", "XDG_STATE_HOME": str(tmp_path)}
    missing = dqshell("-C", "sandbox", "leader", **where)
    assert missing.first == Facts("error: dqshell cannot use the sandbox", f"no sandbox in {tmp_path}/dqshell/sandbox")
    up = dqshell("sandbox", "up", *options, "--nodes", "1", "--port", str(free_port), **where)
    try:
        assert up.stdout == f"127.0.0.1:{free_port}\n"
        done = dqshell("-C", "sandbox", stdin="CREATE TABLE t (a); SELECT 'reached';", **where)
        assert (done.code, done.stdout, done.stderr) == (0, "reached\n", "")
        done = dqshell("-C", "sandbox", "nosuch", "SELECT 1", **where)
        assert (done.code, done.first) == (1, "error: there is no database 'nosuch'")
        assert "profiles|ok|sandbox" in dqshell("doctor", "-f", "list", **where).stdout
        if options:  # a notice has the command that connects, with the certificate
            words = up.stderr.splitlines()[-1].removeprefix("  dqshell ")
            assert within(*shlex.split(words), "SELECT 1").stdout == "1\n"
    finally:
        assert dqshell("sandbox", "down", **where).code == 0


def test_a_script_is_told_of_the_only_cluster_on_this_machine_but_does_not_take_it(
    tmp_path: Path, cluster: Sandbox
) -> None:
    juju(tmp_path, cluster.addresses)
    done = within("leader", DQSHELL_ROOT=str(tmp_path))
    assert done.code == ExitCode.USAGE
    assert done.stderr == Facts("error: no servers given", "a Juju controller", "hint: Use `-C juju`", "-s host:port")
    lxd(tmp_path)
    assert "`-C lxd` or `-C juju`" in within("transfer", "--yes", DQSHELL_ROOT=str(tmp_path)).stderr


def test_without_a_cluster_those_that_may_not_be_looked_at_are_named() -> None:
    with public() as root:
        lxd(root)
        database = root / "var/lib/lxd/database"
        # All modules are loaded by this: perhaps they are not for others to read either.
        assert "has found LXD on this machine" in within("leader", DQSHELL_ROOT=str(root)).stderr
        with closed(database):
            done = within("leader", DQSHELL_ROOT=str(root))
    assert done.code == ExitCode.USAGE
    told = f"{database}/local.db: permission denied"
    assert done.stderr == Facts("error: no servers given", "LXD may be", told, "hint: Try sudo", "-s host:port")


@pytest.mark.parametrize(("answer", "expected"), [("y", "127.0.0.1:"), ("n", "error: cancelled")])
def test_at_a_terminal_the_only_cluster_on_this_machine_is_offered(
    answer: str, expected: str, tmp_path: Path, cluster: Sandbox
) -> None:
    juju(tmp_path, cluster.addresses)
    variables = with_dqshell(tmp_path, DQSHELL_ROOT=str(tmp_path))
    with Screen(["dqshell", "leader"], variables, tmp_path) as screen:
        screen.wait_for(lambda: screen.before_cursor.endswith("[y/N] "), "the question")
        assert "will use a Juju controller on this machine, as with `-C juju`" in screen.lines[-1]
        screen.type(f"{answer}\r")
        screen.wait_for(lambda: any(line.startswith(expected) for line in screen.lines), "the answer")


def test_the_sample_in_the_help_names_a_cluster_that_profiles_points_to(tmp_path: Path) -> None:
    path, sample = within("config", "--help").stdout.partition(" into ~/")[2].split(":\n", 1)
    file = tmp_path / path
    file.parent.mkdir(parents=True)
    file.write_text(sample.partition("\n\n")[0])
    assert "clusters.prod|database|library|" in within("-C", "prod", "config", HOME=str(tmp_path)).stdout
    assert within("profiles", HOME=str(tmp_path)).stderr == Facts("-C", "prod")
    file.write_text("[")
    assert within("profiles", HOME=str(tmp_path)).code == 0
