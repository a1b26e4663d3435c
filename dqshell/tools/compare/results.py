"""Describe the result of comparing one node with another, with the tables and rows that differ.

`dqshell compare` finds differing pages, but "page 7 differs" tells a user little. `describe_difference` adds that the
page belongs to the table `users`, and which of its rows differ. It uses the code that reads the history for that.
"""

from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from struct import error as struct_error

from ...node_data.replay.moment import DatabasePages
from ...node_data.replay.page_schema import SCHEMA_ROOT_PAGE, UnreadableRows
from ..history.changes import Change, RowChanges

SAME, DIFFERS, BEHIND, UNKNOWN = "same", "differs", "behind", "unknown"

_MAX_DECODED_PAGES = 1000  # pages whose rows are compared


@dataclass
class ComparisonResult:
    """The result of comparing a database on one node, or in one directory, with that on `other`."""

    database: str
    node: str
    other: str
    state: str = SAME
    pages: int = 0  # the number of pages that differ
    places: Sequence[str] = ()  # the tables and indexes that these belong to
    changes: Sequence[Change] = ()  # the rows that differ: `before` as `other` has them, `after` as `node` does
    problem: str = ""  # why the state is not SAME, if the differing pages do not explain it
    has_parted: bool = False  # two directories have gone on as separate clusters since a recovery
    left_out: str = ""  # a notice about the later entries of two directories, which were not compared


def describe_difference(
    result: ComparisonResult, numbers: Sequence[int], own: DatabasePages, other: RowChanges
) -> None:
    """Add to the result that these pages differ, which tables and indexes they belong to, and which rows differ."""
    result.state = DIFFERS
    result.pages = len(numbers)
    pages = {number: own.read(number) for number in numbers[:_MAX_DECODED_PAGES]}
    with closing(other):
        roots = dict.fromkeys(other.trees.root_of(number) for number in pages)
        owners = [other.schema.by_root.get(root) for root in roots if root not in (0, SCHEMA_ROOT_PAGE)]
        places = [f"{owner.kind} {owner.name}" for owner in owners if owner is not None]
        if SCHEMA_ROOT_PAGE in roots:
            places.append("the schema")
        if 0 in roots:  # overflow pages belong to no tree
            places.append("long values")
        result.places = places
        # The rows that differ are those that a transaction would change by writing our pages to the other node.
        with suppress(UnreadableRows, IndexError, ValueError, struct_error):  # the page cannot be decoded
            result.changes = other.take({number: page for number, page in pages.items() if page})
