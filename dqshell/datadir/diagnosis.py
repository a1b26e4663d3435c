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
from ..storage.description import DataDirectory
from ..storage.names import META, METADATA, closed_name, closed_segments, segment_in, snapshot_in
from ..storage.start import Start, predict_start
from ..system.shell_command import shell_command

WRONG_PAGES = "wrong-pages"
"""The kind of finding for a database that SQLite reports as damaged although all checksums are correct."""

ODD_ENTRY = "odd-entry"
"""The kind of finding for the first entry that differs from the one in most other directories."""

_REVERSIBLE = ("renamed", "packed")  # what somebody did, and can take back


@dataclass(frozen=True)
class Diagnosis:
    """A finding, what it `means` for the node, and what to do.

    remedy       what to do, in sentences; "" if there is nothing to do
    to_type      the command or the text that the remedy ends with, as lines to be typed as they are
    is_loss      the node cannot continue with all of its data
    is_harmless  the node does not need the damaged file, whatever else is damaged
    moves        the files that the remedy says to move away
    extends      it says to add zeros to the file
    """

    finding: Finding
    means: str
    remedy: str
    to_type: Sequence[str] = ()
    is_loss: bool = False
    is_harmless: bool = False
    moves: Sequence[str] = ()
    extends: bool = False

    @property
    def advice(self) -> str:
        """The remedy, and below it the lines to type."""
        return "\n".join([self.remedy, *self.to_type])


class Diagnostician:
    """Explains the damage to one directory, whose files it reads again. Its methods raise OSError.

    `member`: the node that it belongs to, if known. `shown`: the directory as the user wrote it.
    """

    def __init__(self, found: DataDirectory, member: StoredMember | None, shown: str) -> None:
        self._found = found
        self._member = member
        self._shown = shown
        self._id = member.id if member else 0
        self._in_log = {segment.file for segment in found.segments}
        self._dropped = {one.file: one for one in found.dropped}
        self._closed = closed_segments(found.files.names())
        self._covered = found.snapshot.index if found.snapshot and found.snapshot.sound else 0
        self._is_needed = _is_needed_for_majority(member, found.members)

    @cached_property
    def start(self) -> Start:
        """What happens if the node is started as it is."""
        if not self._found.damage:
            return Start(last=self._found.last.index)
        return predict_start(self._found, self._id)

    def diagnose_all(self) -> list[Diagnosis]:
        """Explain all damage. The remedies count only together."""
        found = [self._diagnose(finding) for finding in self._found.damage]
        if not found or (not any(one.is_loss for one in found) and self._mend(found)):
            return found
        # The remedies do not bring the whole log back, so none that changes the node's files may be advised.
        for at, one in enumerate(found):
            if not one.is_harmless and one.finding.kind not in _REVERSIBLE:
                found[at] = self._give_up(one.finding, one.means)
        return found

    def _mend(self, diagnoses: Sequence[Diagnosis]) -> bool:
        """Whether the node starts with the whole log after these remedies."""
        moved = {name for one in diagnoses for name in one.moves}
        extended = {one.finding.file for one in diagnoses if one.extends}
        start = predict_start(self._found, self._id, moved, extended) if moved or extended else self.start
        return start.loads(self._found.last.index)

    def _give_up(self, finding: Finding, means: str = "") -> Diagnosis:
        """The diagnosis for damage that has no remedy in this directory."""
        if self._found.has_all_pages and self._found.members:
            goal = "go on with all that can be read"
            address = self._member.address if self._member else "ADDRESS"
            command = shell_command("dqshell", "recover", self._shown, "--keep", address)
        else:  # recover would refuse
            goal = "save what can be read"
            command = shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", self._shown)
        if self._is_needed:
            remedy = f"Do not start this node, and keep its data: there is no majority without it. To {goal}:"
        else:
            remedy = (
                "Do not start this node. If the others have a leader, remove it from the cluster, delete its data, and "
                f"add it as a new one. If not, {goal}:"
            )
        return Diagnosis(finding, means or self._verdict, remedy, [command], is_loss=True)

    @cached_property
    def _verdict(self) -> str:
        start = self.start
        if start.fails_at:
            return "The node does not start, or hangs." if snapshot_in(start.fails_at) else "The node does not start."
        if start.wrong:
            return f"The node starts, but with wrong data from entry {start.wrong} on."
        if start.last < self._found.end:
            return f"The node starts, but loses {entries(start.last + 1, self._found.end)}."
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
        advice = "Unless it was renamed on purpose, do this first, and inspect the directory again:"
        return Diagnosis(finding, self._verdict, advice, [command])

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
            return _harmless(finding, "a newer snapshot is sound")
        if found.last.index < newest.index:
            return self._give_up(finding)
        others = "the log has" if found.is_whole else "an older snapshot and the log have"
        means = f"{self._verdict} But {others} the same data."
        return Diagnosis(finding, means, f"Move {file} and {file}{META} away.", moves=[file, file + META])

    def _in_closed(self, finding: Finding) -> Diagnosis:
        [name] = closed_segments([finding.file])
        if finding.file not in self._in_log and not self.start.fails_at:
            return _harmless(finding, "a snapshot has its entries")
        if name.last <= self._covered:
            older = [one.file for one in self._closed[: bisect_right(self._closed, name)]]
            advice = "Move it and all older segments away: a snapshot has their data."
            return Diagnosis(finding, self._verdict, advice, moves=older)
        if finding.kind == "empty" and name.last >= self._found.end and self.start.loads(name.first - 1):
            lost = f"If it ever had {entries(name.first, name.last)}, they are lost."
            means = f"The node starts without this file, and loses nothing else. {lost}"
            return Diagnosis(finding, means, self._then_start())
        return self._give_up(finding)

    def _open(self, finding: Finding) -> Diagnosis:
        if finding.last < self._found.end:
            return self._give_up(finding)
        if finding.kind == "cut-off":
            extend = shell_command("truncate", "-s", "+8M", finding.file)
            missing = f"{entries(finding.first, finding.last).capitalize()} and all that follows are missing."
            advice = "Copy it again from the stopped node; or give these entries up:"
            return Diagnosis(finding, f"{self._verdict} {missing}", advice, [extend], extends=True)
        # Only damage to the very last entry can come from a write that was cut short.
        if finding.first < finding.last or finding.at == 0:
            return self._give_up(finding)
        means = f"{self._verdict} A power cut does that to the entry that is being written."
        return Diagnosis(finding, means, "After a power cut, just start the node.")


def _is_needed_for_majority(member: StoredMember | None, members: Sequence[StoredMember]) -> bool:
    """Whether the other voters are too few to elect a leader. What is unknown counts as the worse case."""
    voters = [one for one in members if one.role == VOTER]
    if not voters:
        return True
    may_vote = member is None or member in voters
    others = len(voters) - 1 if may_vote else len(voters)
    return others < majority(len(voters))


def _harmless(finding: Finding, why: str) -> Diagnosis:
    means = f"The node does not need it: {why}."
    return Diagnosis(finding, means, "Check the disk: it may be failing.", is_harmless=True)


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
