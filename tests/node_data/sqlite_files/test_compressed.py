"""A backup is compressed by its name, and read by its content."""

import bz2
import gzip
import json
import lzma
import shutil
import subprocess
import zipfile
from hashlib import sha256
from io import BytesIO
from pathlib import Path

import pytest

from dqshell.errors import Error
from dqshell.node_data.sqlite_files.compressed import unpacked
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.facts import Facts
from tests.small_disk import small_disk
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.test_every_backup import as_a_program, dqshell, node
from tests.tools.backups.test_restore import make

__all__ = ["node"]

FORCE = ("restore", "--force", "--yes")
TABLE = "CREATE TABLE t(a, ok BOOLEAN); INSERT INTO t VALUES (hex(randomblob(30000)), 'true')"


def zstd(data, *options, program="zstd"):
    return subprocess.run([program, "-q", *options], input=data, capture_output=True, check=True).stdout


UNPACK = {
    "a.db.zst": lambda data: zstd(data, "-d"),
    "a.db.gz": gzip.decompress,
    "a.db.BZ2": bz2.decompress,
    "a.db.xz": lzma.decompress,
    "a.db.zip": lambda data: zipfile.ZipFile(BytesIO(data)).read("a.db"),
}


def test_each_kind_is_made_and_read_by_every_command(node):
    as_a_program(node, TABLE)
    assert dqshell(node, "backup", "library", "plain.db").code == 0
    expected = everything_in(Path("plain.db"))
    for name, unpack in UNPACK.items():
        assert dqshell(node, "backup", "library", name).code == 0
        data = Path(name).read_bytes()
        Path("unpacked.db").write_bytes(unpack(data))
        assert everything_in(Path("unpacked.db")) == expected
        assert json.loads(Path(f"{name}.json").read_bytes())["sha256"] == sha256(data).hexdigest()
        assert Path(name).stat().st_mode & 0o077 == 0
        assert within("backup", "--verify", name).code == 0
        assert within(f"./{name}", "SELECT length(a) FROM t").stdout == "60000\n"
        assert within("size", "--directory", name).code == 0
        for source in name, "-":
            as_a_program(node, "DELETE FROM t")
            assert within("-s", node.addresses[0], *FORCE, source, "library", stdin=data).code == 0
            assert dqshell(node, "backup", "library", f"{name}{source}.after").code == 0
            assert everything_in(Path(f"{name}{source}.after")) == expected


def test_a_backup_from_a_directory_is_compressed_too(node):
    as_a_program(node, TABLE)
    assert within("backup", "library", "a.gz", "--directory", str(Path(node.directory, "node1"))).code == 0
    assert gzip.decompress(Path("a.gz").read_bytes()).startswith(b"SQLite")
    assert dqshell(node, "-q", "backup", "library", "a.lz4").stderr == Facts("not compressed")


@pytest.mark.parametrize("name", ["a.db.gz", "a.db.zst"])
def test_a_plain_backup_opens_under_a_name_that_promises_more(node, name):
    as_a_program(node, TABLE)
    assert dqshell(node, "backup", "library", "a.db").code == 0
    Path("a.db").rename(name)
    Path("a.db.json").rename(f"{name}.json")
    assert within("backup", "--verify", name).code == 0
    assert dqshell(node, *FORCE, name, "library").code == 0


@pytest.mark.parametrize("program", ["zstd", "pzstd"])
def test_a_backup_that_was_piped_through_zstd_is_verified_and_restored(node, program):
    as_a_program(node, TABLE)
    assert dqshell(node, "backup", "library", "a.db").code == 0
    Path("a.db.zst").write_bytes(zstd(Path("a.db").read_bytes(), "-c", program=program))
    as_a_program(node, "DELETE FROM t")
    assert within("backup", "--verify", "a.db.zst").first == Facts("undamaged", "manifest")
    assert dqshell(node, *FORCE, "a.db.zst", "library").code == 0
    assert dqshell(node, "library", "SELECT length(a) FROM t").stdout == "60000\n"


@pytest.mark.parametrize("name", UNPACK)
def test_a_changed_value_is_noticed_without_the_manifest(node, name):
    as_a_program(node, "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(300000))")
    assert dqshell(node, "backup", "library", name).code == 0
    data = bytearray(Path(name).read_bytes())
    data[200_000] ^= 1
    Path("copy").write_bytes(data)
    done = within("backup", "--verify", "copy")
    assert (done.code, "undamaged" in done.stderr) == (1, False), done


@pytest.mark.parametrize("pack", [gzip.compress, zstd, bz2.compress, lzma.compress])
@pytest.mark.parametrize("fault", ["cut", "last byte", "changed", "text"])
def test_a_damaged_file_restores_nothing(tmp_path, pack, fault):
    data = pack(make(tmp_path / "a.db", TABLE).read_bytes())
    changed = data[:9000] + bytes([data[9000] ^ 1]) + data[9001:]
    file = tmp_path / "backup"
    file.write_bytes({"cut": data[:9000], "last byte": data[:-1], "changed": changed, "text": pack(b"a,b")}[fault])
    done = within("-s", NOBODY, *FORCE, str(file), "library")
    assert (done.code, done.first) == (1, Facts(str(file))), done


def test_a_backup_is_examined_without_being_unpacked(node, monkeypatch):
    as_a_program(node, f"CREATE TABLE wide({', '.join(f'c{number}' for number in range(2000))})")
    monkeypatch.setattr("dqshell.system.compression.unpacking", None)
    done = dqshell(node, "backup", "library", "a.db.gz")
    assert (done.code, done.stderr) == (
        0,
        Facts("a.db.gz was made, but dqshell cannot restore it", "too many columns"),
    )


def test_unpacking_stops_before_the_disk_is_full(tmp_path, monkeypatch):
    file = tmp_path / "a.gz"
    file.write_bytes(gzip.compress(b"SQLite format 3\0" + bytes(20 << 20), 1))
    with small_disk(tmp_path / "disk", 8 << 20) as disk:
        monkeypatch.setattr("tempfile.tempdir", str(disk))
        monkeypatch.setenv("TMPDIR", str(disk))
        free = [8 << 20]
        with (
            pytest.raises(Error, match="no space left"),
            unpacked(str(file), lambda _: free.append(shutil.disk_usage(disk).free)),
        ):
            pass
        assert (min(free) > 1 << 19, list(disk.iterdir())) == (True, [])


@pytest.mark.parametrize("options", [[], ["--table", "t"]])
@pytest.mark.parametrize(("source", "stored"), [("a.db.gz", "1"), ("-", "'true'")])
def test_compression_does_not_make_a_file_a_backup(node, source, stored, options):
    data = gzip.compress(make(Path("a.db"), TABLE).read_bytes())
    Path("a.db.gz").write_bytes(data)
    done = within("-s", node.addresses[0], *FORCE, source, "library", *options, stdin=data)
    assert (done.code, "a server crashes when another client" in done.stderr) == (0, source == "-")
    assert dqshell(node, "library", "SELECT quote(ok) FROM t").stdout == f"{stored}\n"
