"""Store in-doubt transactions until their outcome is known. Each has its own file, which is written atomically.

If the answer to a COMMIT is lost, and no leader can be reached, the process may end without knowing the outcome. With
exactly_once, the transaction has written a commit token, from which a leader can tell that later (see token.py). So
in_doubt.py stores the token and its cluster here, as SESSION-NUMBER.json. `dqshell settle`, or the next session with
exactly_once, finds the outcome and removes the file.
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from time import localtime, time
from typing import Any

from ....errors import ConfigurationError, Error
from ....errors.classes import reason_of
from ....shell_command import shell_command
from ....system import directories, small_files, state_file
from .token import CommitToken

_SUFFIX = ".json"


@dataclass(eq=False)
class Doubt:
    """The record of an in-doubt transaction: one whose COMMIT had no answer.

    token      its commit token
    statement  COMMIT, or the SQL of a single statement
    database   the database
    addresses  the known addresses of the cluster
    members    the known members, each with id and address
    at         when it happened, in seconds since 1970
    way        the settings that reach the cluster, such as {"cluster": "prod"}; empty unless read from a journal
    """

    token: CommitToken
    statement: str
    database: str
    addresses: Sequence[str]
    members: Sequence[tuple[int, str]]
    at: float = field(default_factory=time)
    way: Mapping[str, str] = field(default_factory=dict)


class Journal:
    """The files in one directory. Only their owner can read them, because they contain SQL.

    `way` is stored with each added doubt: the settings that reach its cluster, as words and paths without secrets.
    """

    def __init__(self, directory: str, way: Mapping[str, str] | None = None) -> None:
        self.directory = directory
        self._way = dict(way or {})

    def add(self, doubt: Doubt) -> None:
        """Store a doubt. Returns when it is on disk. Raises ConfigurationError."""
        entry = {
            "session": doubt.token.session,
            "number": doubt.token.number,
            "statement": doubt.statement,
            "database": doubt.database,
            "addresses": doubt.addresses,
            "members": doubt.members,
            "at": doubt.at,
            "way": self._way,
        }
        try:
            state_file.save(self._path(doubt), entry, private=True)
        except Error as error:
            raise ConfigurationError(error.message, advice=error.advice) from None

    def remove(self, doubt: Doubt) -> None:
        """Delete a settled doubt. Idempotent."""
        directories.remove(self._path(doubt))  # if it stays, it will be settled again, with the same result

    def has(self, doubt: Doubt) -> bool:
        """Whether the doubt is still stored, so nobody else has settled it."""
        return os.path.exists(directories.newest(self._path(doubt)))

    def doubts(self) -> tuple[list[Doubt], list[ConfigurationError]]:
        """All stored doubts, oldest first, and an error for each file that cannot be read.

        Raises ConfigurationError if the directory cannot be read.
        """
        try:
            names = directories.names(self.directory)
        except OSError as error:
            raise state_file.unreadable(self.directory, error) from None
        doubts: list[Doubt] = []
        flaws = []
        for name in names:
            if name.endswith(_SUFFIX):
                try:
                    doubts += _read(os.path.join(self.directory, name))
                except ConfigurationError as error:
                    flaws.append(error)
        return sorted(doubts, key=lambda doubt: doubt.at), flaws

    def _path(self, doubt: Doubt) -> str:
        return os.path.join(self.directory, f"{doubt.token.session}-{doubt.token.number}{_SUFFIX}")


def _read(path: str) -> list[Doubt]:
    """Read one file. Returns an empty list if somebody else has just settled it."""
    try:
        return [state_file.load(path, _parse, small_files.MAX_FILE_WITH_SQL_BYTES, errors="surrogateescape")]
    except FileNotFoundError:
        return []
    except OSError as error:
        problem = reason_of(error)
        settle = shell_command("dqshell", "settle")
        advice = directories.how_to_mend(error) or f"Run `{settle}` as a user who may read the file."
    except state_file.DamagedState:
        problem = "the file is damaged, or is not a record of a transaction in doubt"
        advice = (
            "To see whether its transaction was applied, use a SELECT to look for the changes made when the file was "
            "written. Then move the file out of its folder."
        )
    raise ConfigurationError(f"cannot read {directories.newest(path)}: {problem}", advice=advice)


def _parse(entry: Any) -> Doubt:
    session = entry["session"]
    int(session, 16)  # raises unless it is hexadecimal, because the id becomes part of SQL
    happened_at = float(entry["at"])
    localtime(happened_at)  # raises if the time could not be shown
    return Doubt(
        CommitToken(session, int(entry["number"])),
        str(entry["statement"]),
        str(entry["database"]),
        [str(address) for address in entry["addresses"]],
        [(int(id), str(address)) for id, address in entry["members"]],
        happened_at,
        {str(key): str(value) for key, value in entry.get("way", {}).items()},
    )
