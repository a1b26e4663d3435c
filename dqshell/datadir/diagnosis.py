"""Explain what damage to a data directory means for its node, and what to do.

Both come from the prediction of the node's start (storage/start.py). A remedy is advised only if the node is predicted
to start with the whole log after it.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from ..cluster.quorum import majority
from ..driver import VOTER
from ..storage.configuration import StoredMember
from ..storage.damage import Finding, entries
from ..storage.directory import DataDirectory
from ..storage.names import META, METADATA, closed_name, closed_segments, segment_in, snapshot_in
from ..storage.start import Start, predict_start
from ..system.shell_command import shell_command

WRONG_PAGES = "wrong-pages"
"""The kind of finding for a database that SQLite reports as damaged although all checksums are correct."""

ODD_ENTRY = "odd-entry"
"""The kind of finding for the first entry that differs from the one in most other directories."""

_UNDONE = ("renamed", "packed")  # what somebody did, and can take back
_CHECK = "Check the disk: it may be failing."


@dataclass(frozen=True)
class Diagnosis:
    """A finding, its meaning for the node (`means`), and `advice`. Lines after its first are to be typed as they are.

    `is_loss`: the node cannot continue with all of its data. `moves`: the files that the advice says to move away.
    `extends`: it says to add zeros to the file.
    """

    finding: Finding
    means: str
    advice: str
    is_loss: bool = False
    moves: Sequence[str] = ()
    extends: bool = False


class Diagnostician:
    """Explains the damage to one directory, whose files it reads again. Its methods raise OSError.

    `member`: the node that it belongs to, if known. `shown`: the directory as the user wrote it.
    """

    def __init__(self, found: DataDirectory, member: StoredMember | None, shown: str) -> None:
        self._found = found
        self._id = member.id if member else 0
        self._in_log = {segment.file for segment in found.segments}
        self._dropped = {one.file: one for one in found.dropped}
        self._closed = closed_segments(found.files.names())
        self._end = found.lost.last if found.lost else found.last.index
        self._covered = found.snapshot.index if found.snapshot and found.snapshot.sound else 0
        voters = [one for one in found.members if one.role == VOTER]
        others = len(voters) - (member is None or member in voters)
        self._is_needed = others < majority(len(voters)) if voters else True
        if not found.has_all_pages or not found.members:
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

    @cached_property
    def start(self) -> Start:
        """What happens if the node is started as it is."""
        return predict_start(self._found, self._id) if self._found.damage else Start(last=self._found.last.index)

    def diagnose_all(self) -> list[Diagnosis]:
        """Explain all damage. The remedies count only together."""
        found = [self._diagnose(finding) for finding in self._found.damage]
        if not found or (not any(one.is_loss for one in found) and self._mend(found)):
            return found
        return [
            one if one.advice == _CHECK or one.finding.kind in _UNDONE else self._give_up(one.finding, one.means)
            for one in found
        ]

    def _mend(self, diagnoses: Sequence[Diagnosis]) -> bool:
        """Whether the node starts with the whole log after these remedies."""
        moved = {name for one in diagnoses for name in one.moves}
        extended = {one.finding.file for one in diagnoses if one.extends}
        start = predict_start(self._found, self._id, moved, extended) if moved or extended else self.start
        return start.loads(self._found.last.index)

    def _give_up(self, finding: Finding, means: str = "") -> Diagnosis:
        return Diagnosis(finding, means or self._verdict, self._last_resort, is_loss=True)

    @cached_property
    def _verdict(self) -> str:
        start = self.start
        if start.fails_at:
            return "The node does not start, or hangs." if snapshot_in(start.fails_at) else "The node does not start."
        if start.wrong:
            return f"The node starts, but with wrong data from entry {start.wrong} on."
        if start.last < self._end:
            return f"The node starts, but loses {entries(start.last + 1, self._end)}."
        return f"The node starts, with all entries up to {start.last}."

    def _diagnose(self, finding: Finding) -> Diagnosis:
        if finding.kind == WRONG_PAGES:
            means = "The node starts with it or not, depending on the release, and has wrong or missing rows."
            return self._give_up(finding, self._verdict if self.start.fails_at else means)
        if finding.kind == "renamed":
            return self._renamed(finding)
        if finding.kind == "packed":
            return Diagnosis(
                finding, self._verdict, "Unpack it before the node starts, and inspect the directory again."
            )
        if finding.kind in ("overlap", "misplaced"):
            return self._stray(finding)
        if finding.file in METADATA:
            return self._metadata(finding)
        if snapshot_in(finding.file):
            return self._snapshot(finding)
        if finding.kind in ("gap", "behind", "unreadable"):
            return self._give_up(finding)
        return self._open(finding) if finding.file.startswith("open-") else self._in_closed(finding)

    def _then_start(self) -> str:
        """Advice to start the node: immediately if it is needed for a majority."""
        return "Start this node." if self._is_needed else "Start this node when the other members have a leader."

    def _renamed(self, finding: Finding) -> Diagnosis:
        segment = segment_in(finding.file)
        assert segment
        command = shell_command("mv", "-i", "--", finding.file, closed_name(segment.first, segment.last))
        advice = f"Unless it was renamed on purpose, do this first, and inspect the directory again:\n{command}"
        return Diagnosis(finding, self._verdict, advice)

    def _stray(self, finding: Finding) -> Diagnosis:
        advice = "Move it away before the node starts."
        if dropped := self._dropped.get(finding.file):
            advice += f" Keep it: it has {dropped.described()} that the log lacks."
        return Diagnosis(finding, self._verdict, advice, moves=[finding.file])

    def _metadata(self, finding: Finding) -> Diagnosis:
        found = self._found
        if finding.kind != "behind" and found.metadata and found.metadata.term >= found.last.term:
            advice = f"Move {finding.file} away: the other one has what the node needs."
            return Diagnosis(finding, self._verdict, advice, moves=[finding.file])
        means = f"{self._verdict} It forgot its term, and may vote twice in one."
        if self._is_needed:
            return self._give_up(finding, means)
        if finding.kind == "behind":
            return Diagnosis(finding, means, self._then_start())
        return Diagnosis(finding, means, f"Move {finding.file} away. {self._then_start()}", moves=[finding.file])

    def _snapshot(self, finding: Finding) -> Diagnosis:
        found, file = self._found, finding.file.removesuffix(META)
        if not found.has_all_pages:
            return self._give_up(finding)
        if finding.kind == "missing":
            if self._is_needed:
                return self._give_up(finding)
            return Diagnosis(finding, f"{self._verdict} Perhaps it was receiving the snapshot.", self._then_start())
        newest = found.snapshots[-1]
        if found.snapshot and file in [one.file for one in found.snapshots[: found.snapshots.index(found.snapshot)]]:
            return Diagnosis(finding, "The node does not need it: a newer snapshot is sound.", _CHECK)
        if found.last.index < newest.index:
            return self._give_up(finding)
        others = "the log has" if found.is_whole else "an older snapshot and the log have"
        means = f"{self._verdict} But {others} the same data."
        return Diagnosis(finding, means, f"Move {file} and {file}{META} away.", moves=[file, file + META])

    def _in_closed(self, finding: Finding) -> Diagnosis:
        [name] = closed_segments([finding.file])
        if finding.file not in self._in_log and not self.start.fails_at:
            return Diagnosis(finding, "The node does not need it: a snapshot has its entries.", _CHECK)
        if name.last <= self._covered:
            older = [one.file for one in self._closed[: bisect_right(self._closed, name)]]
            advice = "Move it and all older segments away: a snapshot has their data."
            return Diagnosis(finding, self._verdict, advice, moves=older)
        if finding.kind == "empty" and name.last >= self._end and self.start.loads(name.first - 1):
            lost = f"If it ever had {entries(name.first, name.last)}, they are lost."
            means = f"The node starts without this file, and loses nothing else. {lost}"
            return Diagnosis(finding, means, self._then_start())
        return self._give_up(finding)

    def _open(self, finding: Finding) -> Diagnosis:
        if finding.last < self._end:
            return self._give_up(finding)
        if finding.kind == "cut-off":
            extend = shell_command("truncate", "-s", "+8M", finding.file)
            missing = f"{entries(finding.first, finding.last).capitalize()} and all that follows are missing."
            advice = f"Copy it again from the stopped node; or give these entries up:\n{extend}"
            return Diagnosis(finding, f"{self._verdict} {missing}", advice, extends=True)
        if finding.first < finding.last or finding.at == 0:
            return self._give_up(finding)
        means = f"{self._verdict} A power cut does that to the entry that is being written."
        return Diagnosis(finding, means, "After a power cut, just start the node.")


def odd_entry(finding: Finding) -> Diagnosis:
    """Explain a finding of the kind ODD_ENTRY."""
    return Diagnosis(
        finding,
        "A node lacks a transaction without knowing it. A leader with a full disk can cause this.",
        "Continue with the data of most members. Remove the others, delete their data, and add them as new nodes.",
    )


def remark(finding: Finding, found: DataDirectory) -> Diagnosis:
    """Explain one of the directory's notes."""
    left_out = next((one for one in found.left_out if one.file == finding.file), None)
    has = f" It has {left_out.described()} that the log lacks." if left_out else ""
    if finding.kind == "put-aside":
        return Diagnosis(finding, f"The node started without it.{has}", "Keep it until the cause is clear.")
    if finding.kind == "empty":
        return Diagnosis(finding, "The node ignores it. A full disk leaves such files.", "Check the space on the disk.")
    return Diagnosis(finding, f"The node ignores it.{has}", "")
