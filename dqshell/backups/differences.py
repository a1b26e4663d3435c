"""Tell in what a restored database differs from its file."""

from __future__ import annotations

from collections.abc import Iterator

from ..wording import listed
from .contents import Contents

_SERVER_PAGE_BYTES = 4096  # servers use no other
_AUTO_VACUUM = {0: "NONE", 1: "FULL", 2: "INCREMENTAL"}
_RESTORED = ("sqlite_sequence", "sqlite_stat1")
_MAX_NAMED_COLUMNS = 10


def differences(contents: Contents, database: str, encoding: str, auto_vacuum: int) -> Iterator[str]:
    """A notice for each difference, given the settings of the database. Raises Error."""
    if contents.converted:
        yield (
            f"words such as 'true' in {listed(contents.converted, _MAX_NAMED_COLUMNS)} become 1, 0 or NULL, "
            "as BOOLEAN requires"
        )
    if encoding != contents.encoding:
        yield f"the texts are converted from {contents.encoding} to {encoding}: {database} cannot change its encoding"
    wanted = int(str(contents.setting("auto_vacuum")))
    if wanted != auto_vacuum:
        # See CANNOT_SHRINK and CRASHES_ON_DUMP.
        why = ". Most releases of dqlite can fail after a database has shrunk" if wanted else ""
        yield f"auto_vacuum={_AUTO_VACUUM[wanted]} is not restored: {database} has {_AUTO_VACUUM[auto_vacuum]}{why}"
    if (page_size := contents.setting("page_size")) != _SERVER_PAGE_BYTES:
        yield f"page_size={page_size!r} is not restored: servers use only {_SERVER_PAGE_BYTES}"
    if others := [name for name in contents.internal_tables() if name not in _RESTORED]:
        yield f"of SQLite's own tables, these are not restored: {listed(others)}"
