"""Files whose checksums are right, but whose content no node could use, are named with the place of the fault."""

from __future__ import annotations

from pathlib import Path

import pytest

from dqshell.data_directory.configuration import (
    RaftConfiguration,
    StoredMember,
    decode_snapshot_meta,
    encode_configuration,
)
from dqshell.data_directory.damage import Damaged
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.metadata import RaftMetadata, encode_metadata
from dqshell.data_directory.pages import SizeCollector, read_snapshot
from dqshell.data_directory.segments import COMMAND, CONFIGURATION, end_of_batches
from tests.data_directory.build import (
    ONE,
    Home,
    command,
    compress,
    encode_snapshot_meta,
    entries,
    first_page,
    flip,
    page,
    segment,
    snapshot_data,
    source_of,
    wal,
)
from tests.facts import Facts

TWICE = RaftConfiguration(ONE.members * 2)


@pytest.mark.parametrize("is_compressed", [False, True])
@pytest.mark.parametrize(
    ("content", "fact"),
    [
        (snapshot_data(db=(first_page(1), b"")) + bytes(8), "follows the last database"),
        (snapshot_data(db=(first_page(1) + bytes(8), b"")), "a database has 4104 bytes"),
        (snapshot_data(db=(first_page(1), bytes(8))), "a WAL has only 8 bytes"),
        (snapshot_data(db=(first_page(1), wal((1, 1, first_page(1)))[:-8])), "a WAL has 4144 bytes"),
        (snapshot_data(**{"n" * 9000: (b"", b"")}), "has no end"),
    ],
    ids=["rest", "part of a page", "part of a WAL's header", "part of a frame", "long name"],
)
def test_a_malformed_snapshot_is_refused(content: bytes, fact: str, is_compressed: bool) -> None:
    with pytest.raises(Damaged) as caught:
        read_snapshot(source_of(compress(content) if is_compressed else content), SizeCollector())
    assert caught.value.what == Facts(fact)
    assert ("of the decompressed content" in caught.value.what) == is_compressed


def test_a_fault_in_the_members_of_a_snapshot_has_its_offset_in_the_file() -> None:
    data = encode_snapshot_meta(RaftConfiguration((*ONE.members, StoredMember(1, "again", 0))))
    with pytest.raises(Damaged, match="list of members") as caught:
        decode_snapshot_meta(data)
    assert caught.value.at == data.index(b"again") - 8


@pytest.mark.parametrize(
    ("type", "data", "fact"),
    [
        (77, bytes(8), "type 77"),
        (CONFIGURATION, encode_configuration(TWICE), "list of members"),
        (COMMAND, command("library", [1], [page(7)]), "not SQLite's"),
        (COMMAND, command("library", [2], [bytes(512)]), "pages of 512 bytes"),
    ],
    ids=["type", "members", "first page", "page size"],
)
def test_the_log_ends_before_an_entry_that_cannot_be_applied(tmp_path: Path, type: int, data: bytes, fact: str) -> None:
    Home(tmp_path).snapshot(4)
    (tmp_path / "open-1").write_bytes(segment([(1, COMMAND, command("library", [3], [page(1)])), (1, type, data)]))
    found = read_directory(str(tmp_path))
    assert [(one.file, one.what, one.first) for one in found.damage] == [("open-1", Facts(fact), 6)]
    assert found.last.index == 5


@pytest.mark.parametrize(("version", "fact"), [(0, "version 0"), (1, "the same as metadata1")])
def test_metadata_with_an_impossible_version_are_damaged(tmp_path: Path, version: int, fact: str) -> None:
    Home(tmp_path).snapshot(4)
    (tmp_path / "metadata2").write_bytes(encode_metadata(RaftMetadata(version, 9, 0)))
    assert [(one.file, one.what) for one in read_directory(str(tmp_path)).damage] == [("metadata2", Facts(fact))]


def test_transactions_behind_a_damaged_header_are_counted_as_lost(tmp_path: Path) -> None:
    home = Home(tmp_path)
    home.snapshot(4)
    flip(home.opened(1, 5, 9), len(entries(5, 6, 1)) + 1)  # the checksum of the header of entry 7
    found = read_directory(str(home))
    assert found.lost is not None
    assert (found.last.index, found.lost.last, found.lost.transactions) == (6, 9, {"library": 2})


@pytest.mark.parametrize("damaged", [5, 6, 7])
def test_in_a_running_node_only_the_last_batch_may_be_unfinished(damaged: int) -> None:
    data = bytearray(entries(5, 7, 1) + bytes(4096))
    data[len(entries(5, damaged, 1)) - 1] ^= 1
    expected = len(entries(5, 6, 1)) if damaged == 7 else len(data)  # other damage stays, so that it is reported
    assert end_of_batches(source_of(bytes(data))) == expected
