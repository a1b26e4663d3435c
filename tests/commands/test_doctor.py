"""The installation, looked at."""

import json
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import dqshell
from tests.facts import Facts

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("launcher")]  # doctor starts a node, to try the sandbox


def findings(**variables: str) -> tuple[dict[str, tuple[str, str]], str, int]:
    """By the name of each check its state and what was found; then stderr and the exit code."""
    done = dqshell("doctor", "-f", "json", **variables)
    rows = json.loads(done.stdout)
    return {row["check"]: (row["state"], row["found"]) for row in rows}, done.stderr, done.code


def test_a_sound_installation_is_all_ok(tmp_path: Path) -> None:
    found, stderr, code = findings(XDG_STATE_HOME=str(tmp_path))
    assert {state for state, _ in found.values()} == {"ok"}
    assert (stderr, code) == ("", 0)
    assert found["libdqlite"][1].startswith("reports version 1.")


def test_a_missing_library_is_a_warning_that_says_what_to_install(tmp_path: Path) -> None:
    found, stderr, code = findings(XDG_STATE_HOME=str(tmp_path), DQSHELL_LIBDQLITE="/nowhere/libdqlite.so")
    assert found["libdqlite"][0] == "warning"
    assert "apt-get install libdqlite-dev" in stderr
    assert code == 0


def test_a_state_directory_that_others_may_write_to_is_a_warning(tmp_path: Path) -> None:
    (tmp_path / "dqshell").mkdir()
    (tmp_path / "dqshell").chmod(0o777)
    found, stderr, _ = findings(XDG_STATE_HOME=str(tmp_path))
    assert found["state directory"][0] == "warning"
    assert f"chmod 700 {tmp_path}/dqshell" in stderr


def test_a_state_directory_that_cannot_be_is_bad() -> None:
    found, _, code = findings(XDG_STATE_HOME="/proc/1/nowhere")
    assert found["state directory"][0] == "bad"
    assert code == 6


def test_a_configuration_with_a_mistake_is_bad_and_its_line_is_told(tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    where = {"XDG_STATE_HOME": str(tmp_path), "DQSHELL_CONFIG": str(config)}
    config.write_text("[shell]\nkeys = 'vi'\n")
    assert findings(**where)[0]["configuration"] == ("ok", str(config))
    config.write_text("[clusters.a]\ncert = 'gone'\n")
    mistake = f"{config}, line 2: cert: cannot read {tmp_path}/gone: no such file or directory"
    assert findings(**where)[0]["configuration"][1] == mistake
    config.write_text("[shell]\nkeys = 'ed'\n")
    found, stderr, code = findings(**where)
    assert found["configuration"] == ("bad", f"{config}, line 2: keys: expected emacs or vi, not 'ed'")
    assert "dqshell config check" in stderr
    assert code == 6


def test_the_applications_on_this_machine_are_named(tmp_path: Path) -> None:
    assert findings(DQSHELL_ROOT=str(tmp_path))[0]["profiles"] == ("ok", "none")
    juju = tmp_path / "var/lib/juju/dqlite/cluster.yaml"
    juju.parent.mkdir(parents=True)
    juju.write_text(f"[{{Address: '{NOBODY}'}}]")
    assert findings(DQSHELL_ROOT=str(tmp_path))[0]["profiles"] == ("ok", "juju")


def test_a_cluster_that_is_named_is_checked_too(cluster: Sandbox, tmp_path: Path) -> None:
    def checked(server: str) -> tuple[str, int]:
        done = dqshell("doctor", "-f", "json", "-s", server, XDG_STATE_HOME=str(tmp_path))
        return json.loads(done.stdout)[-1]["state"], done.code

    assert checked(cluster.addresses[0]) == ("ok", 0)
    assert checked(NOBODY) == ("bad", 6)
    assert checked("") == ("bad", 6)


@pytest.mark.parametrize(("launcher_words", "fact"), [("false", "code 1"), ("/nowhere/loader", "no such file")])
def test_a_sandbox_that_cannot_start_is_a_warning(tmp_path: Path, launcher_words: str, fact: str) -> None:
    found, _, code = findings(TMPDIR=str(tmp_path), DQSHELL_TEST_LAUNCHER=launcher_words)
    assert (found["sandbox"], code) == (("warning", Facts(fact)), 0)
    assert not list(tmp_path.glob("dqshell-sandbox-*"))


def test_the_cluster_of_the_environment_is_not_left_out_in_silence(tmp_path: Path) -> None:
    _, stderr, code = findings(XDG_STATE_HOME=str(tmp_path), DQSHELL_SERVERS=NOBODY)
    assert (stderr, code) == (Facts("cluster", "not checked"), 0)
    done = dqshell(*stderr.rpartition("\n  dqshell")[2].split(), DQSHELL_SERVERS=NOBODY)
    assert done.stdout + done.stderr == Facts(NOBODY, "connection refused")
