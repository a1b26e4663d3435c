"""A full disk or a limit of this machine is named as such, and is never damage of a node or an archive."""

import os
import resource
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from dqshell.data_directory.segments import COMMAND
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, within
from tests.facts import Facts
from tests.node_data.copying.test_backup import fill
from tests.small_disk import small_disk
from tests.tools.archive.recorded_node import RecordedNode

pytestmark = pytest.mark.slow

READERS = (
    "inspect {node}",
    "recover {node} --keep 1 --dry-run",
    "history --directory {archive}",
    "archive --verify {archive}",
    "library --directory {archive} -e .tables",
    "compare --directory {node} --directory {archive}",
)


@pytest.fixture(scope="module")
def data(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """A node and its archive, with a segment that is too large to be unpacked in memory."""
    top = tmp_path_factory.mktemp("data")
    node = RecordedNode(top)
    node.run("INSERT INTO books(data) VALUES (zeroblob(1100000))")
    node.fill(15)
    node.save()
    assert within("archive", str(node.path), str(top / "archive")).code == 0
    return {"node": node.path, "archive": top / "archive"}


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """A file system of 64 pages."""
    with small_disk(tmp_path / "disk", 64 * 4096) as path:
        yield path


def fill_up(disk: Path, free_pages: int) -> None:
    with (disk / "ballast").open("wb", buffering=0) as file:
        with suppress(OSError):
            while True:
                file.write(bytes(4096))
        file.truncate(max(file.tell() - free_pages * 4096, 0))


def use_for_temporary_files(disk: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(disk))
    monkeypatch.setattr("tempfile.tempdir", str(disk))


@contextmanager
def limited(what: int, value: int) -> Iterator[None]:
    usual = resource.getrlimit(what)
    resource.setrlimit(what, (value, usual[1]))
    try:
        yield
    finally:
        resource.setrlimit(what, usual)


def text_without_damage(done: Finished) -> str:
    said = " ".join((done.stdout + done.stderr).split())
    for claim in (
        "damage",
        "lost because",
        "the backup lacks",
        "cannot be read",
        "move the damaged file",
        "unexpected",
        "differs",
        "has different contents for entry",
    ):
        assert claim not in said.lower().replace("no damage found", ""), done
    return said


@pytest.mark.parametrize("free_pages", [0, 3, 64])
@pytest.mark.parametrize("reader", READERS)
@pytest.mark.usefixtures("no_route_out")
def test_a_full_disk_under_the_temporary_files(
    data: dict[str, Path], disk: Path, reader: str, free_pages: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill_up(disk, free_pages)
    use_for_temporary_files(disk, monkeypatch)
    done = within(*reader.format(**data).split())
    assert text_without_damage(done) == Facts(str(disk), "TMPDIR")
    assert (done.code == 0) == reader.startswith(("inspect", "recover")), done


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.usefixtures("no_route_out")
def test_a_limit_for_the_size_of_files(data: dict[str, Path], reader: str) -> None:
    with limited(resource.RLIMIT_FSIZE, 1_000_000):
        done = within(*reader.format(**data).split())
    assert text_without_damage(done) == Facts("temporary file", "file too large", "ulimit -f")


@pytest.mark.sampled(2)
@pytest.mark.parametrize("reader", READERS)
@pytest.mark.usefixtures("no_route_out")
def test_a_limit_for_open_files(data: dict[str, Path], reader: str) -> None:
    words = reader.format(**data).split()
    assert within(*words).code == 0  # now all modules are imported
    for spare in range(1, 7):
        descriptors = [os.open(os.devnull, os.O_RDONLY) for _ in range(spare)]
        for descriptor in descriptors:
            os.close(descriptor)
        with limited(resource.RLIMIT_NOFILE, descriptors[-1] + 1):
            done = within(*words)
        said = text_without_damage(done)
        causes = "too many open files", "unable to open", "SQLite cannot open it"
        assert done.code == 0 or any(cause in said for cause in causes), done


@pytest.mark.parametrize("free_pages", [0, 1, 2])
def test_a_full_disk_under_the_archive(data: dict[str, Path], disk: Path, free_pages: int) -> None:
    fill_up(disk, free_pages)
    words = ["archive", str(data["node"]), str(disk / "to")]
    done = within(*words)
    assert (done.code, text_without_damage(done)) == (1, Facts("cannot write", "no space left"))
    assert f"{disk}/to/" in done.stderr
    (disk / "ballast").unlink()
    assert within(*words).code == 0
    assert within("archive", "--verify", str(disk / "to")).code == 0


def test_a_full_disk_under_a_backup(data: dict[str, Path], disk: Path) -> None:
    for moment in ([], ["--at", "5"]):
        done = within("backup", "library", str(disk / "copy.db"), "--directory", str(data["node"]), *moment)
        assert (done.code, text_without_damage(done)) == (1, Facts(f"cannot write {disk}/copy.db", "no space left"))
        assert "TMPDIR" not in done.stderr


def test_running_nodes_are_not_compared_on_a_full_disk(
    cluster: Sandbox, database: str, disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill(cluster, database, 100, 5000)
    use_for_temporary_files(disk, monkeypatch)
    done = within("-s", ",".join(cluster.addresses), "compare", database)
    assert (done.code, text_without_damage(done)) == (1, Facts(f"error: cannot write a temporary file in {disk}"))


@pytest.mark.parametrize("later", [0, 10])
def test_an_entry_that_cannot_be_parsed_is_no_damage_of_the_archive(tmp_path: Path, later: int) -> None:
    node = RecordedNode(tmp_path)
    node.fill(8)
    node.entries.append((1, COMMAND, b"\1\x63" + bytes(14)))
    node.fill(later)
    node.save()
    for _ in range(2):
        done = within("archive", str(node.path), str(tmp_path / "to"))
        assert (done.code, text_without_damage(done)) == (1, Facts("cannot parse entry 11"))
        assert str(node.path) in done.stderr
        done = within("archive", "--verify", str(tmp_path / "to"))
        assert (done.code, done.stdout) == (0, Facts("entries 1 to 10,"))
