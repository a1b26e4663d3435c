"""Read metadata1 and metadata2: the term of a node, and its vote (dqlite src/raft/uv_metadata.c).

A node must remember both across restarts, or it could vote twice in one election. It writes the two files in turn, each
time with the next version number: odd versions to metadata1, and even ones to metadata2. The file with the greater
version is valid. So if metadata1 has version 7 and term 3, and metadata2 has version 8 and term 4, the node is in term
4.

Both files have 32 bytes and no checksum: u64 format, u64 version, u64 term, u64 id of the node that got the vote.
"""

from dataclasses import dataclass
from struct import Struct

from .damage import CutOff, Damaged

FORMAT = 1
TERM_STEP = 1_000_000  # what a recovery adds to the term
_LAYOUT = Struct("<4Q")
_IMPLAUSIBLE_ELECTION_COUNT = 1 << 40  # neither a few elections per second nor recoveries get that far


@dataclass(frozen=True)
class RaftMetadata:
    """The state that a node must remember across restarts, so that it never votes twice in a term."""

    version: int  # increases with each write
    term: int
    vote: int  # the id of the node that got the vote in this term; 0 for none

    @property
    def file(self) -> str:
        """The name of the file for this version."""
        return "metadata1" if self.version % 2 else "metadata2"


def decode_metadata(data: bytes) -> RaftMetadata:
    """Decode the file. Raises Damaged; nodes remove a file that raises CutOff, and use the other one."""
    if len(data) < _LAYOUT.size:
        raise CutOff(f"the file has {len(data)} bytes instead of {_LAYOUT.size}", len(data))
    if len(data) > _LAYOUT.size:
        raise Damaged(f"the file has {len(data)} bytes instead of {_LAYOUT.size}", _LAYOUT.size)
    form, version, term, vote = _LAYOUT.unpack(data)
    if form != FORMAT:
        raise Damaged(f"the file has format {form} instead of {FORMAT}", 0, "format")
    if not 0 < version < _IMPLAUSIBLE_ELECTION_COUNT:
        raise Damaged(f"the file has the impossible version {version}", 8)
    if term >= _IMPLAUSIBLE_ELECTION_COUNT:
        raise Damaged(f"the file has term {term}, which no node reaches", 16)
    return RaftMetadata(version, term, vote)


def encode_metadata(metadata: RaftMetadata) -> bytes:
    """Encode the content of `metadata.file`."""
    return _LAYOUT.pack(FORMAT, metadata.version, metadata.term, metadata.vote)
