"""Decode and encode the members of a cluster, as an entry of the log or a snapshot stores them.

Raft calls the list of members the "configuration". Each change of the members is an entry with the whole new list, and
a snapshot has the list of its time. So the last such list names the members of a stopped node's cluster. The formats
are those of dqlite's src/raft/configuration.c and uv_snapshot.c:

    members   u8 format, u64 number of members; for each: u64 id, address with a NUL, u8 role. Fields are not aligned.
              The end is padded to a multiple of 8 bytes, with arbitrary data
    snapshot  in the file NAME.meta: u64 format, u64 CRC of the rest, u64 index of the entry that the members are from,
              u64 length; the members. Its own term and index are only in its name
"""

from dataclasses import dataclass
from struct import Struct

from ..temporary_spare import without_temporary_spare
from .damage import CutOff, Damaged
from .names import META
from .source import checksum
lazy from .folders import Folder

FORMAT = 1
MAX_MEMBER_LIST_BYTES = 1 << 20
"""The longest list of members in a snapshot, in bytes."""

_SNAPSHOT = Struct("<4Q")

_ROLES = (1, 0, 2)
"""Converts between the numbers of the client protocol (voter, stand-by, spare) and those on disk (stand-by, voter,
spare), in either direction."""


@dataclass(frozen=True)
class StoredMember:
    """A member of the cluster, as the log or a snapshot records it."""

    id: int
    address: str
    role: int  # 0 voter, 1 stand-by, 2 spare, as in the client protocol


@dataclass(frozen=True)
class RaftConfiguration:
    """The members of the cluster at one point of the log."""

    members: tuple[StoredMember, ...]
    index: int = 0  # of the entry that contains them; 0 if there is none

    @property
    def voters(self) -> set[int]:
        """The ids of the voters."""
        return {member.id for member in self.members if member.role == 0}


def decode_configuration(data: bytes, index: int = 0) -> RaftConfiguration:
    """Decode the members. Raises Damaged."""
    if len(data) < 9:
        raise CutOff("the list of members is cut off", len(data))
    if data[0] != FORMAT:
        raise Damaged(f"the list of members has the unknown format {data[0]}", 0, "format")
    count = int.from_bytes(data[1:9], "little")
    members: dict[int, StoredMember] = {}  # by id
    offset = 9  # after the format and the count
    for _ in range(count):  # a wrong count reaches the end of the data
        nul = data.find(0, offset + 8)
        if nul < 0 or nul + 1 >= len(data):
            raise CutOff("the list of members is cut off", offset)
        id = int.from_bytes(data[offset : offset + 8], "little")
        role = data[nul + 1]
        if role >= len(_ROLES):  # a newer release may have written it
            raise Damaged(f"a member has the unknown role {role}", offset, "format")
        if id in members or not id:
            raise Damaged("the list of members makes no sense", offset)
        members[id] = StoredMember(id, data[offset + 8 : nul].decode("utf-8", "surrogateescape"), _ROLES[role])
        offset = nul + 2
    return RaftConfiguration(tuple(without_temporary_spare(members.values())), index)


def read_snapshot_meta(files: Folder, snapshot: str) -> RaftConfiguration:
    """Read the members from the second file of this snapshot. Raises Damaged, OSError."""
    with files.open(snapshot + META) as file:
        return decode_snapshot_meta(file.read(_SNAPSHOT.size + MAX_MEMBER_LIST_BYTES))


def decode_snapshot_meta(data: bytes) -> RaftConfiguration:
    """The members at the time of the snapshot. Raises Damaged."""
    if len(data) < _SNAPSHOT.size:
        raise CutOff(f"the file has {len(data)} bytes instead of {_SNAPSHOT.size} or more", len(data))
    form, crc, index, length = _SNAPSHOT.unpack_from(data)
    if form != FORMAT:
        raise Damaged(f"the file has format {form} instead of {FORMAT}", 0, "format")
    if not 0 < length <= MAX_MEMBER_LIST_BYTES:
        raise Damaged(f"the list of members has the impossible size of {length} bytes", 24)
    end = _SNAPSHOT.size + length
    if end > len(data):
        raise CutOff(f"the file has {len(data)} bytes instead of {end}", len(data))
    if checksum(data[16:end]) != crc:
        raise Damaged("the checksum is wrong", 8)
    try:
        return decode_configuration(data[_SNAPSHOT.size : end], index)
    except Damaged as error:
        raise error.shifted(_SNAPSHOT.size) from None


def encode_configuration(configuration: RaftConfiguration) -> bytes:
    """Encode the members, padded with zeros to whole words."""
    data = bytearray([FORMAT])
    data += len(configuration.members).to_bytes(8, "little")
    for member in configuration.members:
        data += member.id.to_bytes(8, "little")
        data += member.address.encode("utf-8", "surrogateescape") + b"\0"
        data.append(_ROLES[member.role])
    return bytes(data) + bytes(-len(data) % 8)
