"""Describe which files make up a member of an application, apart from dqlite's log and snapshots.

A dead machine cannot be replaced from dqlite's data alone: LXD, for example, also needs local.db, server.crt and
server.key. Each application lists such files in a `MemberFiles`. `dqshell archive` saves them, and a recovery puts them
on the new machine. In part, LXD's description is:

    MemberFiles("database/global", public=("server.crt",), secret=("server.key",), needed=("server.crt", "server.key"))

`public` and `secret` select the files. A file counts as secret unless `public` lists it, so a pattern there may have a
wildcard only in a folder that the application fills itself. The other patterns say how much it matters if a file is
missing.
"""

import os
from collections.abc import Sequence
from fnmatch import filter as matching
from fnmatch import fnmatchcase
from typing import NamedTuple

EVERYTHING_BELOW = "/**"  # as the end of a pattern: all files in a folder, and in the folders below it


class MemberFiles(NamedTuple):
    """The files of a member. All paths are relative to one directory, its root. Patterns are those of the shell."""

    data: str = ""  # dqlite's directory
    public: tuple[str, ...] = ()  # patterns of the files that are known to have no secrets
    secret: tuple[str, ...] = ()  # patterns of its other files, such as private keys
    databases: tuple[str, ...] = ()  # the files among them that are SQLite databases, and may be in use
    needed: tuple[str, ...] = ()  # patterns of the files without which the member cannot be brought back
    needed_in_cluster: tuple[str, ...] = ()  # more such patterns, which apply only to a member of a cluster
    lasting: tuple[str, ...] = ()  # patterns of files that not every member has, but that are never removed on purpose
    member_records: str = ""  # the pattern of the files that each have the address of one member
    elsewhere: str = ""  # what is neither in these files nor in the database, in words
    is_tested: bool = False  # a test brings the real application back from these files

    def is_secret(self, path: str) -> bool:
        """Whether a file of the member is secret, which it is unless it is listed as public."""
        return not any(fnmatchcase(path, pattern) for pattern in self.public)

    def is_edited_by_users(self, path: str) -> bool:
        """Whether a path is in a folder that is saved with all its content, such as args/ of MicroK8s."""
        patterns = self.public + self.secret
        return any(pattern.endswith(EVERYTHING_BELOW) and fnmatchcase(path, pattern) for pattern in patterns)

    def is_in_free_folder(self, path: str) -> bool:
        """Whether a path is in a subfolder of a folder that `is_edited_by_users`. Users may put anything there."""
        return self.is_edited_by_users(os.path.dirname(path))

    def required(self, is_clustered: bool) -> tuple[str, ...]:
        """The patterns of the files without which this kind of server cannot be brought back."""
        return self.needed + self.needed_in_cluster if is_clustered else self.needed

    def is_vital(self, path: str, is_clustered: bool) -> bool:
        """Whether the member is known to depend on this file, if it has it."""
        return any(fnmatchcase(path, pattern) for pattern in self.required(is_clustered) + self.lasting)

    def absent(self, present: Sequence[str], is_clustered: bool = True) -> list[str]:
        """The patterns of the needed files that match none of the `present` paths."""
        return [pattern for pattern in self.required(is_clustered) if not matching(present, pattern)]

    def root_of(self, directory: str) -> str:
        """The member's root, given its data directory; "" if that path does not end in `data`, as with a copy."""
        end = f"/{self.data}".rstrip("/")
        # Links are resolved only if need be: the number behind a snap's "current" differs on the next machine.
        for path in os.path.abspath(directory), os.path.realpath(directory):
            if path.endswith(end):
                return path.removesuffix(end)
        return ""


def app_files(data: str = "") -> tuple[str, ...]:
    """The patterns of the public files that programs of go-dqlite's `app` have in their data directory."""
    names = ("info.yaml", "cluster.yaml", "localnode.yaml", "tuning.yaml", "failure-domain", "cluster.crt")
    return tuple(os.path.join(data, name) for name in names)


def lasting_app_files(data: str = "") -> tuple[str, ...]:
    """Those files in the data directory that a program of go-dqlite's `app` never removes."""
    return tuple(os.path.join(data, name) for name in ("info.yaml", "cluster.yaml", "cluster.crt", "cluster.key"))
