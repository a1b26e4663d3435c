"""Recognise the spare that a roll call adds to a cluster for a moment (see cluster/readiness/roll_call.py).

It is no node, so each reader of a list of members leaves it out: that of a node's answer, of a log, and of a
cluster.yaml or local.db, into which an application may have copied it.
"""

from collections.abc import Iterable
from typing import Protocol

ADDRESS = "127.0.0.1:1"  # nothing listens there, and a leader sends nothing to a spare

_SPARE = 2  # the role, as the client protocol numbers it


class _Listed(Protocol):
    @property
    def address(self) -> str: ...

    @property
    def role(self) -> int: ...


def is_temporary(address: object, role: object) -> bool:
    return address == ADDRESS and role == _SPARE


def without_temporary_spare[AnyListed: _Listed](members: Iterable[AnyListed]) -> list[AnyListed]:
    return [member for member in members if not is_temporary(member.address, member.role)]
