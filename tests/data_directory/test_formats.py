"""The readers of single files: they return what was written, and refuse or name what is damaged."""

from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.data_directory.configuration import (
    RaftConfiguration,
    StoredMember,
    decode_configuration,
    decode_snapshot_meta,
    encode_configuration,
)
from dqshell.data_directory.damage import CutOff, Damaged
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.metadata import RaftMetadata, decode_metadata, encode_metadata
from dqshell.data_directory.pages import SizeCollector, read_snapshot
from dqshell.data_directory.segments import (
    COMMAND,
    CONFIGURATION,
    FIRST_BATCH_OFFSET,
    MAX_BATCH_ENTRIES,
    encode_segment,
    end_of_batches,
    read_batch,
    read_format,
)
from dqshell.data_directory.source import checksum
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
from tests.wire.strategies import U64

IDS = st.integers(1, 2**64 - 1)
ADDRESSES = st.binary(max_size=40).map(lambda data: data.replace(b"\0", b"x").decode("utf-8", "surrogateescape"))
MEMBERS = st.builds(StoredMember, IDS, ADDRESSES, st.integers(0, 2))
CONFIGURATIONS = st.builds(
    RaftConfiguration,
    st.lists(MEMBERS, max_size=5, unique_by=lambda member: member.id).map(tuple),
    U64,
)
WORDS = st.binary(max_size=6).map(lambda data: data * 8)
ENTRIES = st.lists(st.tuples(U64, st.integers(0, 255), WORDS), min_size=1, max_size=5)


def slow_checksum(data: bytes, register: int = 0) -> int:
    """Bit by bit, as the polynomial is defined."""
    for byte in data:
        register ^= byte << 24
        for _ in range(8):
            register = (register << 1 ^ (0x04C11DB7 if register >> 31 else 0)) & 0xFFFFFFFF
    return register


@given(data=st.binary(), more=st.binary())
def test_the_checksum_is_that_of_the_polynomial(data: bytes, more: bytes) -> None:
    assert checksum(data) == slow_checksum(data)
    assert checksum(more, checksum(data)) == slow_checksum(data + more)


@given(version=st.integers(1, 2**40 - 1), term=st.integers(0, 2**40 - 1), vote=U64)
def test_metadata_are_read_as_they_were_written(version: int, term: int, vote: int) -> None:
    metadata = RaftMetadata(version, term, vote)
    assert decode_metadata(encode_metadata(metadata)) == metadata


@given(configuration=CONFIGURATIONS)
def test_members_are_read_as_they_were_written(configuration: RaftConfiguration) -> None:
    assert decode_configuration(encode_configuration(configuration), configuration.index) == configuration
    assert decode_snapshot_meta(encode_snapshot_meta(configuration)) == configuration


def test_roles_have_other_numbers_on_the_disk() -> None:
    members = tuple(StoredMember(role + 1, "", role) for role in range(3))
    data = encode_configuration(RaftConfiguration(members))
    assert [data[9 + 10 * at + 9] for at in range(3)] == [1, 0, 2]


def test_a_role_of_a_newer_release_is_an_unknown_format() -> None:
    data = bytearray(encode_configuration(RaftConfiguration((StoredMember(1, "", 0),))))
    data[18] = 3
    with pytest.raises(Damaged, match="the unknown role 3") as caught:
        decode_configuration(bytes(data))
    assert caught.value.kind == "format"


@given(entries=ENTRIES)
def test_entries_are_read_as_they_were_written(entries: list[tuple[int, int, bytes]]) -> None:
    source = source_of(encode_segment(entries))
    read_format(source)
    batch = read_batch(source, FIRST_BATCH_OFFSET)
    assert batch.end == source.size
    found = list(batch.entries(7))
    assert [(entry.term, entry.type, source.read(entry.at, entry.size)) for entry in found] == entries
    assert [entry.index for entry in found] == list(range(7, 7 + len(entries)))


@given(entries=ENTRIES, data=st.data())
def test_a_changed_bit_in_a_batch_is_found(entries: list[tuple[int, int, bytes]], data: st.DataObject) -> None:
    segment = bytearray(encode_segment(entries))
    at = data.draw(st.integers(FIRST_BATCH_OFFSET, len(segment) - 1))
    segment[at] ^= 1 << data.draw(st.integers(0, 7))
    with pytest.raises(Damaged):
        read_batch(source_of(bytes(segment)), FIRST_BATCH_OFFSET)


@given(entries=ENTRIES, data=st.data())
def test_a_batch_that_is_cut_off_is_named_so(entries: list[tuple[int, int, bytes]], data: st.DataObject) -> None:
    segment = encode_segment(entries)
    with pytest.raises(CutOff):
        read_batch(
            source_of(segment[: data.draw(st.integers(FIRST_BATCH_OFFSET, len(segment) - 1))]), FIRST_BATCH_OFFSET
        )


@given(data=st.binary(max_size=200))
def test_any_bytes_are_read_or_refused(data: bytes) -> None:
    for decode in (
        decode_metadata,
        decode_configuration,
        decode_snapshot_meta,
        lambda data: read_format(source_of(data)),
        lambda data: read_batch(source_of(data), 0),
    ):
        with suppress(Damaged):
            decode(data)


def test_a_number_of_entries_that_lies_allocates_nothing() -> None:
    with pytest.raises(CutOff):
        read_batch(source_of(bytes(8) + MAX_BATCH_ENTRIES.to_bytes(8, "little") + bytes(64)), 0)
    with pytest.raises(Damaged):
        read_batch(source_of(bytes(8) + (MAX_BATCH_ENTRIES + 1).to_bytes(8, "little") + bytes(64)), 0)


# Files whose checksums are right, but whose content no node could use, are named with the place of the fault.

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
