"""After `sudo dqshell`, a suggested command works in the user's own shell. tests/hosts has the real sudo."""

import pwd
import sys
from collections.abc import Iterator

import pytest

from dqshell.commands.framework.kept_sudo import typed_sudo
from dqshell.commands.framework.writer import ShellWriter
from dqshell.shell_command import remote_command, shell_command, tool_command, using, writer
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.memory import console

TYPED = "/usr/bin/dqshell health"


@pytest.fixture(autouse=True)
def _installed_and_run_as_root(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr("sys.argv", ["/usr/bin/dqshell"])
    monkeypatch.setattr("os.geteuid", lambda: 0)
    with using(ShellWriter(console().environment)):
        yield


def start(command: str = TYPED, **variables: str) -> None:
    writer().sudo = typed_sudo({"SUDO_COMMAND": command, "HOME": pwd.getpwuid(0).pw_dir, **variables})


@pytest.mark.parametrize("command", [TYPED, "/usr/bin/timeout 5 dqshell health", r"/bin/sh -c dqshell\ health"])
def test_sudo_is_repeated_if_it_was_typed_before_dqshell(command: str) -> None:
    start(command)
    assert shell_command("dqshell", "nodes") == "sudo dqshell nodes"


@pytest.mark.parametrize("command", ["/bin/bash", "/usr/bin/su", "/src/dqshell/dev test"])
def test_a_shell_that_sudo_has_started_needs_none(command: str) -> None:
    start(command)
    assert shell_command("dqshell", "nodes") == "dqshell nodes"


def test_variables_are_repeated_for_the_programs_that_read_them_on_this_machine() -> None:
    start(DQSHELL_CLUSTER="my own", LXD_DIR="/srv/lxd", HOME="/home/ada", EDITOR="vi")
    assert shell_command("dqshell") == "sudo 'DQSHELL_CLUSTER=my own' LXD_DIR=/srv/lxd HOME=/home/ada dqshell"
    assert tool_command("lxc", "list") == "sudo LXD_DIR=/srv/lxd lxc list"
    assert shell_command("rm", "a") == "sudo rm a"
    assert remote_command("dqshell", "health") == "sudo dqshell health"


@pytest.mark.parametrize(
    ("name", "value"),
    [("DQSHELL_KEY", "-----BEGIN PRIVATE KEY-----\nsecret"), ("DQSHELL_SERVERS", "dqlite://ada:secret@a.invalid:1")],
)
def test_a_secret_is_passed_on_but_not_shown(name: str, value: str) -> None:
    start(**{name: value})
    assert shell_command("dqshell") == f"sudo --preserve-env={name} dqshell"


def test_each_program_runs_as_the_user_that_it_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    nobody = pwd.getpwnam("nobody")
    monkeypatch.setattr("os.geteuid", lambda: nobody.pw_uid)
    start(HOME=nobody.pw_dir)
    written = [shell_command(program) for program in ("dqshell", "mv", "systemctl", "ssh", "-C")]
    assert written == ["sudo -u nobody dqshell", "sudo -u nobody mv", "sudo systemctl", "ssh", "-C"]


def test_an_installation_that_sudo_does_not_find_is_named_by_its_path(monkeypatch, tmp_path) -> None:
    program = tmp_path / "dqshell"
    program.touch(0o755)
    for path, words in (program, program), (tmp_path / "__main__.py", f"{sys.executable} -m dqshell"):
        monkeypatch.setattr("sys.argv", [str(path)])
        start()
        assert shell_command("dqshell", "nodes") == f"sudo {words} nodes"


def test_an_anonymous_report_has_no_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "dqshell.tools.report.page.Report.sections", lambda *_: {"Health": [shell_command("dqshell", "nodes")]}
    )
    done = within("report", "--anonymous", "-s", NOBODY, SUDO_COMMAND=TYPED, LXD_DIR="/srv/acme")
    assert done.stdout.endswith("## Health\n\ndqshell nodes\n")
