"""The steps after the recovery of an archive are typed into a shell, on real mounts."""

import ctypes
import errno
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest

from dqshell.node_data.places.data_places import find_data
from dqshell.node_data.places.packed import MEMBER
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.other_members import MemberAnswers
from dqshell.tools.recovery.saved_member import SavedFile, SavedMember
from tests.cli.program import Finished, within
from tests.config.machines import write
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.tools.archive.test_member import ONE, TWO, Machine

_CLONE_FS, _CLONE_NEWNS = 0x200, 0x20000
LAYOUTS = ["directory", "absent", "mount", "bind mount", "link", "broken link"]


@pytest.fixture
def own_mounts() -> Iterator[None]:
    """Run the test in a mount namespace, whose mounts end with it."""
    libc, here = ctypes.CDLL(None), os.getcwd()
    with open("/proc/thread-self/ns/mnt") as before:
        if not shutil.which("mount") or libc.unshare(_CLONE_NEWNS):
            pytest.skip("mount namespaces need root")
        try:
            subprocess.run(["mount", "--make-rprivate", "/"], check=True)
            yield
        finally:
            libc.unshare(_CLONE_FS)  # setns refuses while a thread of the test shares our current directory
            assert libc.setns(before.fileno(), _CLONE_NEWNS) == 0
            os.chdir(here)


@pytest.fixture
def lxd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """An archive with the keys, and a machine on which LXD was installed again."""
    monkeypatch.setattr("dqshell.tools.recovery.commands.recover_command.ask_members", lambda *_: MemberAnswers())
    (top := tmp_path / "it's [a] $path").mkdir()
    machine = Machine(top, "lxd", "nodes", "nodes_roles")
    write(machine.home, "server.key", "former")
    assert machine.archive("--with-keys").code == 0
    shutil.rmtree(machine.data)
    write(machine.home, "server.key", "installed")
    write(machine.data, "open-1", "installed")
    return machine


def mount(*words: object) -> None:
    subprocess.run(["mount", *map(str, words)], check=True)


def lay_out(path: Path, layout: str, disk: Path) -> None:
    """Make `path` one of the LAYOUTS. It keeps its content, unless it is to be absent."""
    if layout == "directory":
        return
    disk.mkdir()
    if layout != "bind mount":
        mount("-t", "tmpfs", "none", disk)
    shutil.move(path, disk / "data")
    if layout in ("absent", "broken link"):
        shutil.rmtree(disk / "data")
    if "link" in layout:
        path.symlink_to(disk / "data")
    elif "mount" in layout:
        path.mkdir()
        mount("--bind", disk / "data", path)


def commands(text: str) -> list[str]:
    return re.findall(r"(?m):\s+((?:chown|mkdir|cp) .*)$", text)


def type_in(*lines: str, **variables: str) -> list[int]:
    """The exit code of each."""
    environment = {**os.environ, **variables}
    return [subprocess.run(["sh", "-c", line], env=environment, check=False).returncode for line in lines]


def follow(done: Finished) -> None:
    assert (done.code, type_in(*commands(done.stdout))) == (0, [0, 0, 0]), done


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def replaced(machine: Machine) -> dict[str, bytes]:
    return contents(Path(f"{machine.to}.replaced"))


def check_is_back(lxd: Machine) -> None:
    recovered = contents(lxd.to)
    assert contents(lxd.data) == {name: recovered[name] for name in recovered if name[0] == "0" or "metadata" in name}
    assert (lxd.home / "server.key").read_text() == "former"
    assert lxd.local("SELECT address FROM raft_nodes") == [(ONE,)]
    assert not [name for name in contents(lxd.home) if "~" in name or "replaced" in name]


@pytest.mark.usefixtures("own_mounts")
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("which", ["data", "home"])
def test_the_steps_work_on_any_disk(lxd: Machine, tmp_path: Path, which: str, layout: str) -> None:
    path = getattr(lxd, which)
    lay_out(path, layout, tmp_path / "disk")
    follow(lxd.recover())
    check_is_back(lxd)
    if layout not in ("directory", "absent"):
        assert contents(tmp_path / "disk/data") == contents(path)
    if layout not in ("absent", "broken link"):
        assert replaced(lxd)["data/open-1"] == replaced(lxd)["files/server.key"] == b"installed"


@pytest.mark.usefixtures("own_mounts")
@pytest.mark.parametrize("layout", ["mount", "link"])
def test_a_real_node_starts_after_the_steps(fresh_cluster: ClusterFactory, tmp_path: Path, layout: str) -> None:
    sandbox = fresh_cluster(1)
    [node] = sandbox.nodes
    home, new = Path(node.home), str(tmp_path / "new")
    assert within("-s", node.address, "shop", "CREATE TABLE t AS SELECT 'kept' AS a").code == 0
    write(home, "info.yaml", f"Address: {node.address}\nID: {node.id}\n")
    write(home, "cluster.key", "the key")
    assert within("archive", str(home), new, "--with-keys").code == 0
    assert within("-s", node.address, "shop", "INSERT INTO t VALUES ('later')").code == 0
    sandbox.stop(1)
    lay_out(home, layout, tmp_path / "disk")
    done = within("recover", "--yes", new, "--keep", node.address)
    follow(done)
    sandbox.start(1)
    assert within("-s", node.address, "shop", "INSERT INTO t VALUES ('new')").code == 0
    follow(done)  # by mistake
    sandbox.stop(1)
    sandbox.start(1)
    assert within("-s", node.address, "-f", "list", "shop", "SELECT a FROM t").stdout == "kept\nnew\n"
    sandbox.stop(1)
    assert (tmp_path / "disk/data/cluster.key").read_text() == "the key"
    if layout == "mount":
        subprocess.run(["umount", home], check=True)


def test_finished_steps_change_nothing_if_they_are_typed_again(lxd: Machine) -> None:
    done = lxd.recover()
    follow(done)
    write(lxd.data, "open-1", "newer")
    write(lxd.home, "server.key", "newer")
    before = contents(lxd.home), replaced(lxd)
    follow(done)
    assert (contents(lxd.home), replaced(lxd)) == before


def test_the_copy_changes_nothing_if_the_recovered_directory_has_gone(lxd: Machine) -> None:
    done = lxd.recover()
    follow(done)
    shutil.rmtree(lxd.to)
    before = contents(lxd.home)
    assert type_in(commands(done.stdout)[1]) == [1]
    assert contents(lxd.home) == before


@pytest.mark.parametrize("program", ["mv", "cp", "tar", "sync", "touch", "rm"])
@pytest.mark.parametrize("call", [1, 2])
def test_an_interrupted_step_is_typed_again(lxd: Machine, tmp_path: Path, program: str, call: int) -> None:
    """The program does its work, but fails in its first or second call."""
    calls = tmp_path / "calls"
    script = f'#!/bin/sh\n{shutil.which(program)} "$@"; echo >>{calls}; [ $(wc -l <{calls}) != {call} ]\n'
    write(tmp_path / "bin", program, script)
    (tmp_path / "bin" / program).chmod(0o755)
    for command in commands(lxd.recover().stdout):
        if type_in(command, PATH=f"{tmp_path}/bin:{os.environ['PATH']}") != [0]:
            assert type_in(command) == [0]
    check_is_back(lxd)
    assert list(replaced(lxd).values()).count(b"installed") == 2


@pytest.mark.usefixtures("own_mounts")
def test_the_steps_are_typed_again_after_the_disk_was_mounted_or_full(lxd: Machine) -> None:
    done = lxd.recover()
    follow(done)
    mount("-t", "tmpfs", "-o", "size=4k", "none", lxd.data)
    assert type_in(commands(done.stdout)[1]) != [0]
    mount("-o", "remount,size=1m", lxd.data)
    follow(done)
    check_is_back(lxd)


def test_modes_that_a_copy_has_dropped_are_mended(lxd: Machine) -> None:
    def is_private(folder: Path) -> bool:
        return not any(path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir()))

    subprocess.run(["chmod", "-R", "a+rwX", lxd.to], check=True)
    done = lxd.recover()
    assert is_private(lxd.to)
    subprocess.run(["chmod", "-R", "a+rwX", lxd.to], check=True)  # on its way to another machine
    follow(done)
    assert is_private(lxd.data)
    assert Path(f"{lxd.to}.replaced").stat().st_mode & 0o077 == 0


def test_the_journal_of_a_replaced_database_goes_with_it(lxd: Machine) -> None:
    write(lxd.home, "database/local.db-journal", "installed")
    follow(lxd.recover())
    assert replaced(lxd)["files/database/local.db-journal"] == b"installed"


def test_files_in_nested_folders_are_put_back(lxd: Machine) -> None:
    names = ["args/certs.d/registry.invalid/hosts.toml", "args/ö x/\\n", "-C"]
    write(lxd.home, names[0], "installed")
    files = {name: SavedFile(b"former", owner=f"{os.getuid()}:{os.getgid()}") for name in names}
    (lxd.to / MEMBER).write_bytes(SavedMember("lxd", ONE, str(lxd.home), files["-C"].owner, files, []).encode())
    follow(lxd.recover())
    assert [contents(lxd.home)[name] for name in names] == [b"former"] * 3
    assert replaced(lxd)[f"files/{names[0]}"] == b"installed"


def test_the_archive_may_lie_in_the_data_directory(lxd: Machine) -> None:
    lxd.to = lxd.to.rename(lxd.data / "new")
    done = lxd.recover()
    follow(done)
    assert done.stdout == Facts("out of the data directory")
    lxd.to = lxd.to.rename(lxd.root / "new")
    check_is_back(lxd)
    assert Path(f"{lxd.home}.replaced/data/open-1").read_text() == "installed"


def test_a_second_recovery_shows_the_same_steps_and_writes_nothing(lxd: Machine) -> None:
    first = lxd.recover()
    before = contents(lxd.to.parent)
    second = lxd.recover()
    assert (second.code, second.stdout, contents(lxd.to.parent)) == (0, first.stdout, before)
    assert second.stderr == Facts("already recovered")
    follow(second)
    assert lxd.recover().stdout == first.stdout
    check_is_back(lxd)


def test_a_recovery_with_the_wrong_member_is_corrected_by_another(lxd: Machine) -> None:
    assert lxd.recover(keep=TWO).code == 0
    follow(lxd.recover())
    check_is_back(lxd)


def test_a_recovered_directory_keeps_its_steps_without_the_archive(lxd: Machine) -> None:
    first = lxd.recover()
    shutil.rmtree(next(lxd.to.parent.glob("to.before-*")))
    second = lxd.recover()
    assert (commands(second.stdout), "unknown file" in second.stderr) == (commands(first.stdout), False)
    follow(second)
    check_is_back(lxd)


@pytest.mark.usefixtures("own_mounts")
@pytest.mark.parametrize("layout", ["mount", "bind mount"])
def test_a_mount_point_is_recovered_and_undone_as_advised(lxd: Machine, tmp_path: Path, layout: str) -> None:
    node = Machine(tmp_path / "other", "shop")
    lay_out(node.data, layout, tmp_path / "disk")
    before = contents(node.data)
    recover = "recover", "--yes", "--keep", ONE
    rehearsal = node.run(*recover, "--dry-run", "-v", node.data)
    assert (rehearsal.code, rehearsal.stderr) == (0, Facts("A real run would be refused", "mount point"))
    refused = node.run(*recover, node.data)
    assert (refused.code, refused.stderr) == (7, Facts("mount point"))
    there, back = commands(refused.stderr)
    assert type_in(there) == [0]
    [copy] = node.data.parent.glob("shop.copy-*")
    assert (node.run(*recover, copy).code, type_in(back)) == (0, [0])
    assert TWO not in node.run("inspect", node.data).stdout
    undo = node.run("recover", "--undo", "--yes", node.data)
    assert (undo.code, type_in(*commands(undo.stderr)), contents(node.data)) == (7, [0], before)


@pytest.mark.usefixtures("own_mounts")
def test_a_link_is_recovered_and_undone_on_its_disk(lxd: Machine, tmp_path: Path) -> None:
    node = Machine(tmp_path / "other", "shop")
    lay_out(node.data, "link", tmp_path / "disk")
    before = contents(node.data)
    assert node.run("recover", "--yes", "--keep", ONE, node.data).code == 0
    assert contents(tmp_path / "disk/data") == contents(node.data) != before
    assert node.run("recover", "--undo", "--yes", node.data).code == 0
    assert (node.data.is_symlink(), contents(node.data)) == (True, before)


@pytest.mark.parametrize("link", ["in place of the directory", "of the user"])
def test_the_files_beside_a_linked_directory_are_corrected(lxd: Machine, tmp_path: Path, link: str) -> None:
    node = Machine(tmp_path / "other", "lxd", "nodes", "nodes_roles")
    if link == "of the user":
        (path := tmp_path / "shortcut").symlink_to(node.data)
    else:
        (path := node.data).symlink_to(shutil.move(node.data, tmp_path / "disk"))
    assert node.run("recover", "--yes", "--keep", ONE, path).code == 0
    assert node.local("SELECT address FROM raft_nodes") == [(ONE,)]
    assert node.run("recover", "--undo", "--yes", path).code == 0
    assert len(node.local("SELECT address FROM raft_nodes")) == 3


def test_a_directory_with_other_data_does_not_count_as_recovered_from_the_archive(lxd: Machine, tmp_path: Path) -> None:
    other = Machine(tmp_path / "other", "lxd", "nodes", "nodes_roles", "more")
    other.archive("--with-keys")
    assert (lxd.recover().code, other.recover().code) == (0, 0)
    shutil.rmtree(lxd.to)
    other.to.rename(lxd.to)
    assert "already recovered" not in lxd.recover("--dry-run").stdout


def test_an_unreadable_archive_beside_the_recovered_directory_is_named(lxd: Machine) -> None:
    assert lxd.recover().code == 0
    with patch(
        "dqshell.tools.recovery.node_directory.recover_log",
        side_effect=PermissionError(errno.EACCES, "Permission denied"),
    ):
        assert lxd.recover().stderr == Facts("to.before", "sudo")


def test_the_members_files_are_not_looked_for_beside_a_tar_file(lxd: Machine, tmp_path: Path) -> None:
    assert lxd.recover().code == 0
    packed = shutil.make_archive(str(tmp_path / "packed"), "tar", lxd.to)
    with find_data([packed]) as [place]:
        assert read_node_directory(place).archived is None
