"""Explain what damage to a data directory means for its node, and what to do.

The reactions of nodes to each kind of damage were tested on libdqlite 1.11.1, 1.18.1 and the development branch.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..cluster.quorum import majority
from ..driver import VOTER
from ..shell_command import shell_command
from ..storage.configuration import StoredMember
from ..storage.damage import Finding, entries
from ..storage.directory import DataDirectory
from ..storage.names import META, closed_segments
from .data_owner import CLUSTER, INFO

WRONG_PAGES = "wrong-pages"
"""The kind of finding for a database that SQLite reports as damaged although all checksums are correct."""

ODD_ENTRY = "odd-entry"
"""The kind of finding for the first entry that differs from the one in most other directories."""

_NO_START = "The node does not start."
_CHECK = "Check the disk: it may be failing."
_WITH_A_LEADER = "start this node when the other members have a leader."


@dataclass(frozen=True)
class Diagnosis:
    """A finding, its meaning for the node (`means`), and `advice`, whose last line may be a command.

    `is_loss`: the node cannot continue with all of its data.
    """

    finding: Finding
    means: str
    advice: str
    is_loss: bool = False


class Diagnostician:
    """Explains the damage to one directory.

    `member`: the node that it belongs to, if known. `shown`: the directory as the user wrote it.
    """

    def __init__(self, found: DataDirectory, member: StoredMember | None, shown: str) -> None:
        self._found = found
        self._closed = {segment.file: segment for segment in found.segments if segment.closed}
        self._last_closed = next(reversed(self._closed), "")
        self._end = found.segments[-1].last if found.segments else 0
        self._covered = found.snapshot.index if found.snapshot and found.snapshot.sound else 0
        voters = [one for one in found.members if one.role == VOTER]
        others = len(voters) - (member is None or member in voters)
        self._is_needed = others < majority(len(voters)) if voters else True
        if not found.has_all_pages:
            way = "save what can be read"
            command = shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", shown)
        else:
            way = "go on with all that can be read"
            command = shell_command("dqshell", "recover", shown, "--keep", member.address if member else "ADDRESS")
        if self._is_needed:
            first = "Do not start this node, and keep its data: there is no majority without it. To"
        else:
            first = (
                "Do not start this node. If the others have a leader, remove it from the cluster, delete its data, and "
                "add it as a new one. If not,"
            )
        self._last_resort = f"{first} {way}:\n{command}"

    def diagnose(self, finding: Finding) -> Diagnosis:
        """Explain one damage."""
        means, advice = self._explain(finding)
        return Diagnosis(finding, means, advice, advice == self._last_resort)

    def _explain(self, finding: Finding) -> tuple[str, str]:
        if finding.kind == WRONG_PAGES:
            return (
                "The node starts with it or not, depending on the release, and has wrong or missing rows.",
                self._last_resort
                if self._is_needed
                else "Compare the other members' directories, and continue with an undamaged one.",
            )
        if finding.kind == ODD_ENTRY:
            return (
                "A node lacks a transaction without knowing it. A leader with a full disk can cause this.",
                "Continue with the data of most members. Remove the others, delete their data, and add them as new "
                "nodes.",
            )
        if finding.kind == "unreadable":
            return "Its content is unknown.", "Try sudo. If that does not help, the disk fails: copy what can be read."
        if finding.file == INFO:
            means = "The program does not know which node it is, and does not start."
            return means, f"Write the node's own Address, ID (decimal) and Role into {INFO}."
        if finding.file == CLUSTER:
            return "The program does not start, or finds no other node.", f"Copy {CLUSTER} from another member."
        if finding.file.startswith("metadata"):
            return self._metadata(finding)
        if finding.file.startswith("snapshot-"):
            return self._snapshot(finding.file.removesuffix(META))
        if finding.kind == "behind":
            means = "Older segments are missing. The node starts from the snapshot, and drops these entries."
            return means, self._last_resort
        return self._open(finding) if finding.file.startswith("open-") else self._in_closed(finding)

    def _metadata(self, finding: Finding) -> tuple[str, str]:
        if finding.kind == "behind":
            return "The node forgot its term, and may vote twice in one.", self._start("")
        found = self._found
        if found.metadata and found.metadata.term >= found.last.term:
            return _NO_START, f"Move {finding.file} away: the other one has what the node needs."
        return _NO_START, self._start(f"Move {finding.file} away, and ")

    def _start(self, before: str) -> str:
        """Advice to start the node: immediately if it is needed for a majority."""
        text = before + ("start this node." if self._is_needed else _WITH_A_LEADER)
        return text[0].upper() + text[1:]

    def _snapshot(self, file: str) -> tuple[str, str]:
        newest = self._found.snapshots[-1]
        if file != newest.file:
            return "The node does not need it: a newer snapshot is sound.", _CHECK
        if self._found.is_whole or (self._covered and self._found.last.index >= newest.index):
            others = "the log has" if self._found.is_whole else "an older snapshot and the log have"
            return (
                f"The node does not start, or hangs. But {others} the same data.",
                f"Move {file} and {file}{META} away.",
            )
        return "The node does not start, or hangs.", self._last_resort

    def _in_closed(self, finding: Finding) -> tuple[str, str]:
        if finding.kind == "overlap":
            return _NO_START, "Move it away: the longer segment that begins alike has all of its entries."
        if finding.kind == "gap":
            return _NO_START, self._last_resort
        segment = self._closed.get(finding.file)
        if segment is None:
            return "The node does not need it: a snapshot has its entries.", _CHECK
        [name] = closed_segments([finding.file])
        is_last = finding.file == self._last_closed
        # If there are no closed segments, nodes treat the first entry of an open one as the next after the snapshot.
        is_spare = name.last <= self._covered and (not is_last or name.last in (self._covered, self._end))
        advice = "Move it and all older segments away: a snapshot has their data." if is_spare else self._last_resort
        if not is_last or finding.kind == "cut-off":
            return _NO_START, advice
        first, last = max(name.first, self._covered + 1), max(self._end, name.last)
        if finding.kind == "empty" and name.last >= self._end:
            lost = f" If it ever had {entries(first, last)}, they are lost." if first <= last else ""
            return f"The node starts without this file, and loses nothing else.{lost}", self._start("")
        lost = f" It loses {entries(first, last)}." if first <= last else ""
        return f"When it starts, the node puts this segment and all later ones aside.{lost}", advice

    def _open(self, finding: Finding) -> tuple[str, str]:
        lost = entries(finding.first, finding.last)
        if finding.kind == "overlap":
            return (
                "It was copied while the node ran. The node would apply these entries twice, which damages databases.",
                "Move it away before the node starts.",
            )
        if finding.kind == "cut-off":
            extend = shell_command("truncate", "-s", "+8M", finding.file)
            return (
                f"The node does not start, or crashes. {lost.capitalize()} and all that follows are missing.",
                f"Copy it again from the stopped node; or give these entries up:\n{extend}",
            )
        if finding.first < finding.last or finding.at == 0:
            return f"When it starts, the node drops {lost}.", self._last_resort
        return (
            f"When it starts, the node drops {lost}. That is normal after a power cut: it was being written.",
            "After a power cut, just start the node.",
        )


def remark(finding: Finding) -> Diagnosis:
    """Explain one of the directory's notes."""
    if finding.kind == "put-aside":
        return Diagnosis(
            finding, "The node started without it, and lost what is in it.", "Keep it until the cause is clear."
        )
    if finding.kind == "empty":
        return Diagnosis(finding, "The node ignores it. A full disk leaves such files.", "Check the space on the disk.")
    return Diagnosis(finding, "The node ignores it.", "")
