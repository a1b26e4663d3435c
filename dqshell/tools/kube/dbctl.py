"""Read the backups of `microk8s dbctl backup`: a tar.gz of one folder with N.key and N.data for each current key.

For example, 0.key may hold /registry/pods/shop/web-1, and 0.data is then the stored value of that pod. sources.py loads
these files into a temporary SQLite database with Kubernetes' table `kine`, so that the commands of `dqshell kube` can
read them like any other backup. The ids of its rows are only the files' numbers plus one, not Kubernetes' revisions.
"""

import os
import re
import sqlite3
import tarfile
from collections.abc import Iterator
from contextlib import suppress

from ...errors import Error
from ...errors.classes import reason_of
from ...node_data.places.data_places import TAR_DAMAGE
from ...system.interrupts import raise_if_interrupted
from ...wording import readable_size
from .object_values import MAX_VALUE_BYTES

_FILE = re.compile(r"(0|[1-9]\d{0,8})\.(key|data)")


def is_dbctl_backup(path: str) -> bool:
    """Whether the path is such a tar.gz, or its unpacked folder.

    An archive without any files counts, too, because that is what a failed backup looks like.
    """
    if os.path.isdir(path):
        return os.path.exists(os.path.join(path, "0.key"))
    with suppress(OSError, *TAR_DAMAGE), tarfile.open(path) as tar:
        names = (os.path.basename(member.name) for member in tar if member.isfile())
        first_name = next((name for name in names if not name.startswith(".")), None)
        return first_name is None or _FILE.fullmatch(first_name) is not None
    return False


def load(path: str, connection: sqlite3.Connection) -> None:
    """Make a table `kine` with a row for each key. Raises Error if a part is missing, and sqlite3.Error."""
    connection.executescript("""
        PRAGMA journal_mode=OFF;
        CREATE TABLE kine(id INTEGER PRIMARY KEY, name TEXT, created DEFAULT 1, deleted DEFAULT 0,
            create_revision DEFAULT 0, prev_revision DEFAULT 0, lease DEFAULT 0, value BLOB, old_value BLOB);
        CREATE INDEX kine_name_index ON kine(name, id);
        BEGIN;
    """)
    try:
        for number, kind, content in _files(path):
            raise_if_interrupted()
            value: str | bytes
            if kind == "key":
                column, value = "name", content.decode("utf-8", "replace")
            else:
                column, value = "value", content
            # The two files of a key come in any order. The first makes the row, and the second completes it.
            connection.execute(
                f"INSERT INTO kine(id, {column}) VALUES (:id, :value) ON CONFLICT DO UPDATE SET {column} = :value",
                {"id": number + 1, "value": value},
            )
    except OSError as error:
        raise Error(f"cannot read {path}: {reason_of(error)}") from None
    except TAR_DAMAGE as error:
        raise Error(f"cannot unpack {path}: {error}") from None
    connection.execute("COMMIT")
    # The ids count from 1, so the highest id is the number of keys that the backup should have.
    [(complete, last)] = connection.execute("SELECT sum(name != '' AND value NOTNULL), max(id) FROM kine")
    if last is None:
        raise Error(
            f"the backup {path} is empty: it has no Kubernetes objects",
            advice="Use another backup. `microk8s dbctl backup` can write an empty backup without reporting an error.",
        )
    if complete != last:
        raise Error(
            f"the backup {path} cannot be used, because it is incomplete: a file is missing for "
            f"{last - (complete or 0):,} of its {last:,} Kubernetes objects. Use another backup"
        )


def _files(path: str) -> Iterator[tuple[int, str, bytes]]:
    """Yield the number, the kind and the content of each file."""

    def check_size(name: str, size: int) -> None:
        if size > MAX_VALUE_BYTES:
            limit = readable_size(MAX_VALUE_BYTES)
            raise Error(f"{name} in {path} has {readable_size(size)}, and the limit is {limit}")

    if os.path.isdir(path):
        for entry in list(os.scandir(path)):
            if (match := _FILE.fullmatch(entry.name)) and entry.is_file():
                check_size(entry.name, entry.stat().st_size)
                with open(entry.path, "rb") as file:
                    yield int(match[1]), match[2], file.read()
        return
    with tarfile.open(path) as tar:
        for member in tar:
            if (match := _FILE.fullmatch(os.path.basename(member.name))) and member.isfile():
                check_size(member.name, member.size)
                if content := tar.extractfile(member):
                    yield int(match[1]), match[2], content.read()
        while tar.fileobj.read(1 << 20):  # a compressed file has its checksum at the end
            pass
