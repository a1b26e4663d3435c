"""Changes what a stopped node has on its disk, with the right checksums: the node does not notice."""

from pathlib import Path

from dqshell.data_directory.lz4 import MAGIC, decompress
from dqshell.data_directory.names import META
from dqshell.data_directory.segments import read_batches
from tests.data_directory.build import compress, segment, source_of


def alter(home: Path, old: bytes, new: bytes) -> int:
    """Replace some bytes, which must not change in number, in all entries. Returns how many had them."""
    assert len(old) == len(new)
    found = 0
    for path in [*home.glob("[0-9]*-[0-9]*"), *home.glob("open-*")]:
        source = source_of(path.read_bytes())
        entries = [one for batch in read_batches(source) for one in batch.entries(1)]
        contents = [(one.term, one.type, source.read(one.at, one.size)) for one in entries]
        changed = [(term, type, data.replace(old, new)) for term, type, data in contents]
        if changed != contents:
            found += sum(one != other for one, other in zip(changed, contents, strict=True))
            path.write_bytes(segment(changed).ljust(source.size, b"\0") if "open" in path.name else segment(changed))
    return found


def alter_snapshots(home: Path, old: bytes, new: bytes) -> int:
    """The same in all snapshots."""
    assert len(old) == len(new)
    found = 0
    for path in home.glob("snapshot-*"):
        data = path.read_bytes()
        is_compressed = data.startswith(MAGIC)
        content = b"".join(decompress(source_of(data))) if is_compressed else data
        if old in content and path.suffix != META:
            found += 1
            content = content.replace(old, new)
            path.write_bytes(compress(content) if is_compressed else content)
    return found
