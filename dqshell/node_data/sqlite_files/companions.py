"""Find the files that belong to an SQLite file: its WAL or journal, and the manifest of a backup.

The WAL and the journal are SQLite's "logs". They may have changes that the file itself lacks, so `restore` must read
them, and `backup` must not write a file beside an old one.

SQLite follows symbolic links, and keeps its logs beside the real file. So if latest.db is a link to /backups/shop.db,
the WAL that counts is /backups/shop.db-wal, and not latest.db-wal.
"""

import os

from ...errors import Error
from ...system.atomic_file import explained

LOGS = ("-wal", "-journal")


def beside(path: str, suffix: str) -> str:
    """The path of the file's companion with this suffix. If `path` is a link, the companion is beside its target."""
    return (os.path.realpath(path) if os.path.islink(path) else path) + suffix


def logs_of(path: str) -> list[str]:
    """The logs that exist, and that SQLite applies when it opens the file."""
    return [beside(path, suffix) for suffix in LOGS if os.path.lexists(beside(path, suffix))]


def manifest_of(path: str) -> str:
    """The path of the manifest, which normally lies beside the real file.

    Stores such as git-annex make each file a link, and so have the manifest beside the link. That path is returned if a
    manifest exists only there.
    """
    real = beside(path, ".json")
    if not os.path.lexists(real) and os.path.lexists(path + ".json"):
        return path + ".json"
    return real


def reading_options(path: str) -> str:
    """The options for SQLite with which it reads an existing log, and creates none."""
    return "mode=ro" if logs_of(path) else "mode=ro&immutable=1"


def check_logs_are_readable(path: str) -> None:
    """Raise Error with the cause if a log cannot be read. SQLite would only say that it cannot open the database."""
    for log in filter(os.path.isfile, logs_of(path)):
        with explained("read", log, sudo=True):
            os.close(os.open(log, os.O_RDONLY))


def check_logs_are_found(path: str) -> None:
    """Raise Error if a log lies beside a link, where SQLite would ignore it."""
    for suffix in LOGS:
        log = path + suffix
        if os.path.isfile(log) and os.path.getsize(log) and not os.path.exists(beside(path, suffix)):
            raise Error(
                f"{path} is a link to {os.path.realpath(path)}, so SQLite would ignore the changes in {log}",
                advice=f"Copy {path} and {log} into one directory with `cp -L`, and use the copy of {path}.",
            )
