"""A sandbox that cannot be made says why, and leaves nothing behind."""

import os
import socket
import threading
from pathlib import Path

import pytest

from dqshell.config import sandbox_file as record
from dqshell.errors.classes import SandboxError
from dqshell.sandbox import local, node
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.facts import Facts
from tests.sandbox.conftest import processes_about


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    return tmp_path / "sandbox"


def refusal(directory: Path, words: str, **options: object) -> SandboxError:
    """The error with these words, for a sandbox of which nothing is left."""
    with pytest.raises(SandboxError, match=words) as refused:
        Sandbox.create(directory, **options)
    assert not directory.exists()
    assert not processes_about(str(directory))
    return refused.value


@pytest.mark.parametrize(("taken", "at_the_last_moment"), [(0, False), (2, False), (1, True)])
def test_a_port_that_is_taken_is_named(
    directory: Path, free_port: int, taken: int, at_the_last_moment: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if at_the_last_moment:
        monkeypatch.setattr(local, "check_ports", lambda ports: None)
    with socket.create_server(("127.0.0.1", free_port + taken)):
        assert "--port" in refusal(directory, f"port {free_port + taken} .* is taken", port=free_port).advice


def test_a_node_whose_port_was_taken_meanwhile_does_not_start_again(single: Sandbox) -> None:
    single.stop(1)
    port = int(single.addresses[0].rpartition(":")[2])
    with (
        socket.create_server(("127.0.0.1", port)),
        pytest.raises(SandboxError, match=rf"port {port} .* is taken"),
    ):
        single.start(1)
    dying = socket.create_server(("127.0.0.1", port))
    threading.Timer(0.2, dying.close).start()
    single.start(1)
    assert [status.state for status in single.status()] == ["running"]


@pytest.mark.parametrize("port", [0, -1, 65534, 70000])
def test_ports_that_do_not_exist_are_refused(directory: Path, port: int) -> None:
    refusal(directory, "is not possible for 3 nodes", port=port)


def test_a_missing_libdqlite_is_named_with_its_package(
    directory: Path, free_port: int, launcher: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(node.LIBRARY_VARIABLE, "/nonexistent")
    refusal(directory, "cannot be loaded from /nonexistent", port=free_port, launcher=launcher)
    monkeypatch.setattr(node, "LIBRARY_VARIABLE", "UNSET")
    error = refusal(directory, "libdqlite is not installed", port=free_port, launcher=launcher)
    assert "apt-get install libdqlite-dev" in error.advice


def test_a_launcher_that_does_not_exist_or_fails_is_named(directory: Path, free_port: int) -> None:
    refusal(directory, "no sandbox can be made", port=free_port, launcher=["/nonexistent"])
    failing = ["sh", "-c", "echo no such thing; exit 9"]
    refusal(directory, "node 1 did not start: no such thing", port=free_port, launcher=failing)


def test_without_openssl_there_is_no_certificate(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(directory.parent))
    assert "apt-get install openssl" in refusal(directory, "openssl", nodes=1, tls=True).advice


def test_a_second_sandbox_in_the_same_directory_is_refused(single: Sandbox) -> None:
    with pytest.raises(SandboxError, match="already") as refused:
        Sandbox.create(single.directory)
    assert f"dqshell sandbox status --dir {single.directory}" in refused.value.advice
    assert f"dqshell sandbox down --dir {single.directory}" in refused.value.advice
    assert [status.state for status in single.status()] == ["running"]


def test_what_stands_before_up_counts_for_it_and_is_refused_before_others(
    tmp_path: Path, free_port: int, launcher: list[str]
) -> None:
    where = ("--dir", str(tmp_path / "x"))
    try:
        done = within("sandbox", "--nodes", "1", "--port", str(free_port), "up", *where)
        assert (done.code, done.stdout) == (0, f"127.0.0.1:{free_port}\n")
        again = within("sandbox", "up", "--nodes", "1", "--port", str(free_port), *where)
        assert again.first == Facts("sandbox", tmp_path / "x", "already"), "and no other program has its port"
        refused = within("sandbox", "--tls", "status", *where)
        assert (refused.code, "--tls" in refused.stderr) == (2, True)
    finally:
        assert within("sandbox", "down", *where).code == 0


def test_the_default_directory_needs_no_option(
    tmp_path: Path, free_port: int, launcher: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    directory = record.default_directory()
    assert directory == str(tmp_path / "dqshell" / "sandbox")
    with (
        Sandbox.create(directory, 1, port=free_port, launcher=launcher),
        pytest.raises(SandboxError) as refused,
    ):
        Sandbox.create(directory)
    assert refused.value.advice.endswith("dqshell sandbox down")


def test_a_directory_that_holds_other_things_is_left_alone(directory: Path) -> None:
    directory.mkdir()
    letters = directory / "letters"
    letters.write_text("dear friend")
    with pytest.raises(SandboxError, match="not empty"):
        Sandbox.create(directory)
    assert letters.read_text() == "dear friend"


def test_a_file_is_no_directory(directory: Path) -> None:
    directory.write_text("")
    with pytest.raises(SandboxError, match="is not a directory"):
        Sandbox.create(directory)
    with pytest.raises(SandboxError, match="no sandbox can be made"):
        Sandbox.create(directory / "deeper")
    with pytest.raises(SandboxError, match="there is no sandbox"):
        Sandbox.open(directory)


def test_a_damaged_state_file_is_named(directory: Path) -> None:
    directory.mkdir()
    state = directory / record.STATE_FILE
    for text in ("", "[]", "{}", '{"nodes": [{}]}', '{"nodes": [], "latency_ms": 0}'):
        state.write_text(text)
        with pytest.raises(SandboxError, match=r"sandbox\.json cannot be read"):
            Sandbox.open(directory)


def test_an_empty_directory_will_do(directory: Path, free_port: int, launcher: list[str]) -> None:
    directory.mkdir()
    with Sandbox.create(directory, 1, port=free_port, launcher=launcher) as sandbox:
        assert os.path.samefile(sandbox.directory, directory)


def test_a_directory_is_the_same_by_any_name(tmp_path: Path, directory: Path, single: Sandbox) -> None:
    link = tmp_path / "link"
    link.symlink_to(directory)
    assert [status.state for status in Sandbox.open(link).status()] == ["running"]
