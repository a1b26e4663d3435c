"""Where data directories are found: at a path, below it, in an archive."""

import shutil
import subprocess
import tarfile
from pathlib import Path
from random import Random

import pytest

from dqshell.data_directory.directory import read_directory
from dqshell.errors import Error
from dqshell.node_data.places.data_places import find_data
from tests.cli.program import within
from tests.data_directory.build import Home
from tests.facts import Facts


def home(path: Path) -> Home:
    made = Home(path)
    made.closed(1, 3)
    return made


def shown(*paths: Path) -> list[str]:
    with find_data([str(path) for path in paths]) as places:
        return [place.shown for place in places]


def test_a_directory_and_those_below_a_parent(tmp_path: Path) -> None:
    one = home(tmp_path / "lxd" / "database" / "global").path
    other = home(tmp_path / "node2").path
    assert shown(one) == [str(one)]
    assert shown(tmp_path) == [str(other), str(one)]
    assert shown(tmp_path, one) == [str(other), str(one)]


def test_an_archive_is_unpacked_for_as_long_as_it_is_needed(tmp_path: Path) -> None:
    home(tmp_path / "state" / "database")
    (tmp_path / "state" / "secret.key").write_text("not unpacked")
    archive = tmp_path / "backup.tar.gz"
    with tarfile.open(archive, "w:gz") as tar:
        tar.add(tmp_path / "state", "state")
    with find_data([str(archive)]) as [place]:
        assert place.shown == f"{archive}/state/database"
        assert read_directory(place.files).last.index == 3
        with pytest.raises(FileNotFoundError):
            place.files.open("../secret.key")


def test_files_with_two_names_are_links_in_an_archive(tmp_path: Path) -> None:
    """`recover` makes them: the old directory and the new one share their segments."""
    old = home(tmp_path / "global.before-20261224-101112").path
    (tmp_path / "global").mkdir()
    for path in old.iterdir():
        (tmp_path / "global" / path.name).hardlink_to(path)
    for name, mode in ("plain.tar", "w"), ("packed.tar.gz", "w:gz"), ("packed.tar.zst", "w:zst"):
        with tarfile.open(tmp_path / name, mode) as tar:
            tar.add(old, old.name)
            tar.add(tmp_path / "global", "global")
            assert tar.getmember("global/metadata1").islnk()
        with find_data([str(tmp_path / name)]) as [place]:
            assert place.shown == f"{tmp_path / name}/global"
            found = read_directory(place.files)
            assert (found.last.index, found.damage) == (3, [])


@pytest.mark.parametrize("option", ["--gzip", "--zstd"])
@pytest.mark.parametrize("fault", ["cut", "zeros", "checksum"])
def test_a_damaged_archive_is_named(tmp_path: Path, option: str, fault: str) -> None:
    (home(tmp_path / "node").path / "open-9").write_text(Random(1).randbytes(1 << 20).hex())
    archive = tmp_path / "packed"
    subprocess.run(["tar", "-c", option, "--blocking-factor=1000", "-f", archive, "-C", tmp_path, "node"], check=True)
    data = archive.read_bytes()
    zeros = data[:500_000] + bytes(200_000) + data[700_000:]
    archive.write_bytes({"cut": data[:500_000], "zeros": zeros, "checksum": data[:-4] + b"junk"}[fault])
    with pytest.raises(Error, match="cannot unpack") as caught:
        shown(archive)
    assert caught.value.advice == Facts("node may be sound", "again")


@pytest.mark.parametrize("kind", ["gz", "bz2", "xz"])
def test_zeros_behind_a_sound_tar_file_do_no_harm(tmp_path: Path, kind: str) -> None:
    home(tmp_path / "node")
    archive = tmp_path / "padded"
    with tarfile.open(archive, f"w:{kind}") as tar:
        tar.add(tmp_path / "node", "node")
    archive.write_bytes(archive.read_bytes() + bytes(10240))
    assert shown(archive) == [f"{archive}/node"]


def test_what_dqshell_has_archived_is_not_called_damaged_inside_a_tar_file(tmp_path: Path) -> None:
    node, copies = home(tmp_path / "all/node").path, tmp_path / "all/copies"
    assert within("archive", str(node), str(copies)).code == 0
    subprocess.run(["tar", "-caf", "all.tar.zst", "all"], cwd=tmp_path, check=True)
    assert shown(tmp_path / "all.tar.zst/all/node") == [f"{tmp_path}/all.tar.zst/all/node"]
    done = within("inspect", f"{tmp_path}/all.tar.zst")  # the archive may have newer data than the node
    assert (done.code, done.stdout, done.stderr) == (1, "", Facts("is an archive", "unpack", "tar -xf"))
    shutil.rmtree(tmp_path / "all")
    subprocess.run(done.stderr.splitlines()[-1], shell=True, cwd=tmp_path, check=True)
    assert within("inspect", str(copies)).code == 0


def test_a_directory_in_an_archive_can_be_named(tmp_path: Path) -> None:
    archive = tmp_path / "all.tar"
    with tarfile.open(archive, "w") as tar:
        for name in "node1", "node10":
            tar.add(home(tmp_path / name).path, name)
    assert shown(archive) == [f"{archive}/node1", f"{archive}/node10"]
    assert shown(archive / "node1") == [f"{archive}/node1"]
    with pytest.raises(Error, match="contains no dqlite data"):
        shown(archive / "node2")


def test_an_archive_that_does_not_fit_on_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarfile.open(tmp_path / "plain.tar", "w") as plain, tarfile.open(tmp_path / "packed.tar.gz", "w:gz") as packed:
        for tar in plain, packed:
            tar.add(home(tmp_path / str(tar.name).rpartition("/")[2][:5]).path, "node")
    monkeypatch.setattr("dqshell.node_data.places.data_places.free_space", lambda _: 0)
    assert len(shown(tmp_path / "plain.tar")) == 1
    with pytest.raises(Error, match="too little space") as caught:
        shown(tmp_path / "packed.tar.gz")
    assert "TMPDIR" in caught.value.advice


def test_an_archive_writes_nowhere_else(tmp_path: Path) -> None:
    outside = tmp_path / "metadata1"
    archive = tmp_path / "evil.tar"
    with tarfile.open(archive, "w") as tar:
        tar.add(home(tmp_path / "good").path / "metadata1", "/dqshell-archive/metadata1")
        tar.add(tmp_path / "good" / "metadata1", f"../../../../../../../..{outside}")
    assert len(shown(archive)) == 1
    assert not outside.exists()
    assert not Path("/dqshell-archive").exists()


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"", "it is not a tar file"),
        (b"some text\n", "it is not a tar file"),
        (b"\x1f\x8b\x08\0broken", "cannot (read|unpack)"),
    ],
)
def test_a_file_that_is_no_tar_file_is_called_so(tmp_path, content, cause):
    (tmp_path / "file").write_bytes(content)
    with pytest.raises(Error, match=cause), find_data([str(tmp_path / "file")]):
        pass
