"""Describe which files make up a member of an application, apart from dqlite's log and snapshots."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import filter as matching


@dataclass(frozen=True)
class MemberFiles:
    """The files of a member. All paths are relative to one directory, its root. Patterns are those of the shell."""

    data: str = ""  # dqlite's directory
    public: tuple[str, ...] = ()  # patterns
    secret: tuple[str, ...] = ()  # patterns of private keys, and of files that contain secrets
    databases: tuple[str, ...] = ()  # those of the files that SQLite may be writing
    needed: tuple[str, ...] = ()  # patterns of those without which it does not come back
    needed_in_cluster: tuple[str, ...] = ()  # the same, but a server that is not clustered lacks them
    elsewhere: str = ""  # what is neither in these files nor in the database, in words
    is_tested: bool = False  # a test brings the real application back from these files

    def absent(self, present: Sequence[str], is_clustered: bool = True) -> list[str]:
        """The needed files that are not among these."""
        needed = self.needed + self.needed_in_cluster if is_clustered else self.needed
        return [pattern for pattern in needed if not matching(present, pattern)]

    def root_of(self, directory: str) -> str:
        """The root that a data directory is in; "" if it is in none, as a copy may be."""
        end = f"/{self.data}".rstrip("/")
        # Links are resolved only if need be: the number behind a snap's "current" differs on the next machine.
        for path in os.path.abspath(directory), os.path.realpath(directory):
            if path.endswith(end):
                return path.removesuffix(end)
        return ""


def app_files(data: str = "") -> tuple[str, ...]:
    """The patterns of the public files that programs of go-dqlite's `app` have in their data directory."""
    names = ("info.yaml", "cluster.yaml", "localnode.yaml", "tuning.yaml", "failure-domain", "*.crt")
    return tuple(os.path.join(data, name) for name in names)
