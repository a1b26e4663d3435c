"""Every bit of an archive is protected, and archives of format 1 open, verify and go on.

In the stored archive of format 1, entry 3 has made the row n = 0, and each transaction after it adds 1.
To flip every bit and run --verify each time: ./dev campaign archive-bits
"""

import json
import shutil
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dqshell.node_data.places.packed import PackedFolder
from dqshell.node_data.places.packed_file import TimeMark, pack, read_head, unpack, unpack_as_needed
from tests.campaigns.table import parser
from tests.cli.program import within
from tests.conftest import ROOT
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode, rows_at


def flipped(data: bytes, step: int = 1) -> Iterator[bytes]:
    for bit in range(0, 8 * len(data), step):
        yield data[: bit // 8] + bytes([data[bit // 8] ^ 1 << bit % 8]) + data[bit // 8 + 1 :]


def packed(content: bytes) -> bytes:
    file = BytesIO()
    pack(file, len(content), [content[:7], content[7:]], [TimeMark(5, 1798267553.988, 1, 5, 38157)], b"outline")
    return file.getvalue()


def test_no_flipped_bit_of_a_file_goes_unnoticed() -> None:
    data = packed(b"some content" * 9)
    assert unpack(BytesIO(data)).read() == b"some content" * 9
    for one in flipped(data):
        with pytest.raises(OSError, match="damaged"):
            unpack(BytesIO(one))


def test_a_file_that_is_unpacked_in_part_never_gives_wrong_bytes() -> None:
    content = bytes(range(256)) * 1200
    data, noticed = packed(content), 0
    with unpack_as_needed(BytesIO(data)) as file:
        assert (file.seek(200_000), file.read(9), file.seek(0), file.read()) == (
            200_000,
            content[200_000:][:9],
            0,
            content,
        )
    for one in flipped(data, 11):
        noticed += 1
        with suppress(OSError), unpack_as_needed(BytesIO(one)) as file:
            assert file.read(5000) == content[:5000]
            noticed -= 1
    assert noticed > len(data) // 4


@pytest.mark.skipif(not shutil.which("xz"), reason="xz is not installed")
def test_sed_and_xz_unpack_a_file() -> None:
    content = bytes(range(256)) * 1200
    done = subprocess.run(["sh", "-c", "sed '1,/^$/d' | xz -d"], input=packed(content), capture_output=True, check=True)
    assert done.stdout == content


def flip_all(path: Path, step: int) -> Counter[str]:
    """Flip bits of a small archive in turn: --verify notices, or all moments are still right."""
    node, to = RecordedNode(path), path / "to"
    for count, first in (9, 4), (1, 4):
        for _ in range(count):
            node.run("INSERT INTO books(title) VALUES ('a')")
        node.save(first)
        assert within("archive", str(node.path), str(to)).code == 0
    ends: Counter[str] = Counter()
    for file in sorted(to.iterdir()):
        data = file.read_bytes()
        for one in flipped(data, step):
            file.write_bytes(one)
            done = within("archive", "--verify", str(to))
            assert (done.code, "unexpected" in done.stderr) in ((0, False), (1, False)), done
            assert done.code or all(rows_at(to, index) == node.states[index] for index in (10, 11, 12))
            ends[f"{'noticed' if done.code else 'harmless'} in {file.suffix or file.name}"] += 1
        file.write_bytes(data)
    return ends


def test_verify_notices_damage_in_each_file(tmp_path: Path) -> None:
    ends = flip_all(tmp_path, 251)
    assert (ends["noticed in .packed"] > 20, ends["harmless in .packed"]) == (True, 0)


@pytest.fixture
def old(tmp_path: Path) -> Path:
    return Path(shutil.copytree(ROOT / "tests/released/e150fa5/archive-with-snapshot", tmp_path / "old"))


@pytest.fixture
def its_node(old: Path, tmp_path: Path) -> Path:
    """The directory that the archive was made of. The archive loses its last entry, so that the node has a new one."""
    node, files = tmp_path / "node", PackedFolder(str(old))
    node.mkdir()
    for path in old.iterdir():
        with files.open(path.name.removesuffix(".packed")) as file:
            (node / path.name.removesuffix(".packed")).write_bytes(file.read())
    max(old.glob("0*")).unlink()
    return node


def n_at(path: Path, moment: str) -> str:
    return within("-q", "--directory", str(path), "--at", moment, "library", "SELECT n FROM t").stdout.strip()


def test_format_1_opens_and_verifies(old: Path) -> None:
    assert [n_at(old, one) for one in ("3", "500", "now")] == ["0", "497", "1031"]
    done = within("archive", "--verify", str(old))
    assert (done.code, done.stdout) == (0, Facts("entries 1 to 1036"))


def test_format_1_goes_on_unchanged(old: Path, its_node: Path) -> None:
    before = {path: path.read_bytes() for path in old.glob("*.packed")}
    done = within("archive", str(its_node), str(old))
    assert (done.code, done.stdout) == (0, Facts("entry 1036", "1 new"))
    assert before == {path: path.read_bytes() for path in before}
    assert read_head(BytesIO(max(old.glob("0*")).read_bytes())).version == 2
    assert within("archive", "--verify", str(old)).code == 0
    changes = json.loads(within("history", "--directory", str(old), "--table", "t", "--key", "1", "-f", "json").stdout)
    assert [one["after"]["n"] for one in changes] == list(range(1032))


def test_a_wrong_first_line_of_format_1_neither_ends_the_archive_nor_removes_it(old: Path, its_node: Path) -> None:
    last, [snapshot] = max(old.glob("0*")), old.glob("snapshot*[0-9].packed")
    last.write_bytes(last.read_bytes().replace(b" 2740419774\n", b" 2640419774\n"))
    snapshot.write_bytes(snapshot.read_bytes().replace(b" 1798267559.", b" 1098267559."))
    with pytest.MonkeyPatch.context() as patch:
        for name in "tools.archive.commands.time", "tools.archive.store.now":
            patch.setattr(f"dqshell.{name}", lambda: 1798267600.0)
        assert within("archive", str(its_node), str(old), "--keep", "30d").code == 0
    assert [n_at(old, one) for one in ("500", "1036")] == ["497", "1031"]


if __name__ == "__main__":
    parser("archive-bits", __doc__).parse_args()
    with TemporaryDirectory() as directory:
        print(dict(flip_all(Path(directory), 1)))
