"""Explain what damage to a data directory means for its node, and what to do.

`read_directory` says only what is wrong with a file, in a FileFinding. For `inspect`, this module turns each into a
Diagnosis:

    finding    a checksum is wrong in the newest snapshot
    means      The node does not start, or hangs. But an older snapshot and the log have the same data.
    remedy     Move both files of that snapshot away.

Both come from a simulation of the node's start (data_directory/node_start.py). A remedy is advised only if the node is
predicted to start with the whole log after all remedies together. Otherwise the advice is not to start the node
(`_give_up`). What to do instead depends on the other voters. If they have a majority without this node, they can
replace it. If not, the cluster needs a recovery.
"""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from ...applications import Application
from ...cluster.status.quorum import majority
from ...data_directory.configuration import StoredMember
from ...data_directory.damage import DELETED, FileFinding, entries
from ...data_directory.directory_content import DataDirectory
from ...data_directory.names import META, METADATA, closed_segments, snapshot_in
from ...data_directory.node_start import PredictedStart, predict_start
from ...driver import VOTER
from ...driver.routing.advice.finding import Fact
from ...driver.routing.cluster_identity import FIRST_IDS
from ...shell_command import shell_command
from ..places.disk import OPEN_SEGMENT_BYTES
from ..sqlite_files.soundness import ASK_THE_SERVER

WRONG_PAGES = "wrong-pages"
"""The kind of finding for a database that SQLite reports as damaged although all checksums are correct."""

UNCHECKED = "unchecked"
"""The kind of note for a database, or all, that this machine's SQLite could not check completely."""

ODD_ENTRY = "odd-entry"
"""The kind of finding for the first entry that differs from the one in most other directories."""

_VOTERS_UNKNOWN = "The damage may have erased the record of other voters."
_IF_NOT_ALONE = (
    "If the cluster has other voters, do not start this node, because it would lead alone, as a second cluster. Start "
    "those voters, remove this node from the cluster, and add a new node."
)


@dataclass(frozen=True)
class Diagnosis:
    """A finding, with what it means for the node and what to do about it."""

    finding: FileFinding
    means: str  # the consequence for the node, in sentences
    remedy: str  # what to do, in sentences; "" if there is nothing to do
    to_type: Sequence[str] = ()  # the command or text that the remedy ends with, as lines to be typed as they are
    is_loss: bool = False  # the node cannot continue with all of its data
    is_harmless: bool = False  # the node does not need the damaged file, whatever else is damaged
    moves: Sequence[str] = ()  # the files that the remedy says to move away
    extends: bool = False  # the remedy says to add zeros to the file

    @property
    def advice(self) -> str:
        """The remedy, and below it the lines to type."""
        return "\n".join([self.remedy, *self.to_type])

    @property
    def fact(self) -> Fact:
        """The rank of this finding among the causes that `health` reports; the lowest decides the next step."""
        if self.is_reversible:
            return Fact.FILE_HIDDEN
        return Fact.DATA_LOST if self.is_loss else Fact.FAULT

    @property
    def is_reversible(self) -> bool:
        """Whether the file was only renamed or compressed ("packed"). Undoing that may bring back what seems lost."""
        return bool(self.finding.proper_name) or self.finding.kind == "packed"


class Diagnostician:
    """Explains the damage to one directory, whose files it reads again. Its methods raise OSError.

    `_is_needed` says that the other voters are too few to elect a leader without this node. FileFinding lists the kinds
    of findings. Of the `directory`, these facts decide:

        last.index     the last entry that can be read
        end            the last entry that exists, even if damage makes it unreadable
        has_all_pages  its snapshot is sound, or it needs none
        is_whole       the log begins with the first entry, so no snapshot is needed
        dropped        the transactions that the log lacks because their files are damaged
    """

    def __init__(
        self, directory: DataDirectory, member: StoredMember | None, shown: str, application: Application
    ) -> None:
        self._directory = directory
        self._member = member  # the node that the directory belongs to, if known
        self._shown = shown  # the directory as the user wrote it
        self._application = application
        self._is_first_node = member is not None and member.id in FIRST_IDS
        self._in_log = {segment.file for segment in directory.segments}  # the segments from which the log was read
        self._dropped = {dropped.file: dropped for dropped in directory.dropped}
        self._closed = closed_segments(directory.files.names())
        # The index of the last entry that a sound snapshot includes; 0 if there is no such snapshot.
        self._covered = directory.covered if directory.has_all_pages else 0
        self._is_needed = _is_needed_for_majority(member, len(directory.voters))

    @cached_property
    def start(self) -> PredictedStart:
        """What happens if the node is started as it is."""
        if not self._directory.damage:
            return PredictedStart(last=self._directory.last.index)
        return predict_start(self._directory, is_first_node=self._is_first_node)

    def diagnose_all(self) -> list[Diagnosis]:
        """Explain all damage. Remedies are kept only if all of them together let the node start with its whole log."""
        diagnoses = [self._diagnose(finding) for finding in self._directory.damage]
        if not diagnoses:
            return diagnoses
        has_loss = any(diagnosis.is_loss for diagnosis in diagnoses)
        if not has_loss and self._is_cured_by(diagnoses):
            return diagnoses
        # The remedies do not bring the whole log back, so none that changes the node's files may be advised.
        for position, diagnosis in enumerate(diagnoses):
            if not diagnosis.is_harmless and not diagnosis.is_reversible:
                diagnoses[position] = self._give_up(diagnosis.finding, diagnosis.means)
        return diagnoses

    def _is_cured_by(self, diagnoses: Sequence[Diagnosis]) -> bool:
        """Whether the node starts with the whole log after these remedies."""
        moved = {name for diagnosis in diagnoses for name in diagnosis.moves}
        extended = {diagnosis.finding.file for diagnosis in diagnoses if diagnosis.extends}
        if not moved and not extended:
            return self.start.loads(self._directory.last.index)
        start = predict_start(self._directory, moved, extended, is_first_node=self._is_first_node)
        return start.loads(self._directory.last.index)

    def _give_up(self, finding: FileFinding, means: str = "") -> Diagnosis:
        """The diagnosis for damage that has no remedy in this directory. `means` replaces the predicted start.

        The advice is to replace the node, unless the other voters certainly need it for a majority. Its last resort is
        `dqshell recover`. That command would refuse a directory whose snapshot is damaged, whose members are unknown,
        or whose application has its own command for a recovery. In those cases, only a backup of the readable data is
        advised.
        """
        condition = ""
        has_own_recovery = self._directory.path and self._application.recover_command(self._directory.path)
        if self._directory.has_all_pages and self._directory.members and not has_own_recovery:
            if len(self._directory.members) > 1:  # inspect may advise a recovery on the other machines, too
                condition = (
                    " Recover only once, on one machine. If other nodes still have data, also name copies of their "
                    "directories in the command, and list their addresses among the nodes to keep."
                )
            goal = "form a new cluster from the data that is still readable"
            address = self._member.address if self._member else "ADDRESS"
            options = self._application.recover_options
            command = shell_command("dqshell", "recover", self._shown, "--keep", address, *options)
        else:  # recover would refuse
            goal = "save the data that is still readable"
            command = shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", self._shown)
        if self._is_needed and self._knows_the_voters:
            remedy = (
                "Do not start this node, and keep its data. The other nodes cannot repair this node, because they "
                f"have no majority without it.{condition} To {goal}:"
            )
        else:
            release = " with dqlite 1.18.3 or later" if finding.kind == DELETED else ""
            remedy = (
                "Do not start this node, and keep its data. Start the other nodes, if there are any. Once they have a "
                f"leader, remove this node from the cluster, move its data aside, and add it as a new node{release}. "
                f"Use the command below only if no other node can become the leader.{condition} To {goal}:"
            )
        return Diagnosis(finding, means or self._prediction, remedy, [command], is_loss=True)

    @property
    def _knows_the_voters(self) -> bool:
        """Whether the files show who votes, and which node this is. Unreadable entries may have added members."""
        return self._member is not None and not (self._directory.lost or self._directory.dropped)

    @property
    def _would_lead_alone(self) -> bool:
        """Whether the entries that can be read list no other voter."""
        return self._is_needed and len(self._directory.voters) <= 1

    @cached_property
    def _prediction(self) -> str:
        """One sentence on what happens if the node is started as it is.

        `start.fails_at` is the file that prevents the start, `start.wrong` the first entry that the node would load
        with wrong content, and `start.last` the last entry that it would load.
        """
        start = self.start
        if snapshot_in(start.fails_at):
            return "The node does not start, or hangs."
        if start.fails_at:
            return "The node does not start."
        if start.wrong:
            return f"If you start the node, it has wrong data from entry {start.wrong} on, and may abort."
        if start.last < self._directory.end:
            return f"If you start the node, it runs, but loses {entries(start.last + 1, self._directory.end)}."
        return f"If you start the node, it has all entries up to {start.last}."

    def _diagnose(self, finding: FileFinding) -> Diagnosis:
        """Explain one finding, as if it were the only damage.

        An "unfit" entry has correct checksums, but no node could have written it. A "misnumbered" segment has the wrong
        indexes in its name. An "overlap" or "misplaced" segment does not fit among the others. DELETED is a snapshot
        that contains a deleted database. A "gap" means that entries before a segment are missing, and a file is
        "behind" if it is older than the file that it belongs to.
        """
        if finding.proper_name:  # the name under which a node would read the file
            return self._diagnose_renamed(finding)
        if finding.kind in (WRONG_PAGES, "unfit", "misnumbered"):
            if self.start.fails_at:
                return self._give_up(finding)
            means = (
                "Whether the node starts depends on its release of dqlite. If it starts, it has wrong or missing rows."
            )
            return self._give_up(finding, means)
        if finding.kind == "packed":
            advice = "Unpack the file before the node starts, and inspect the directory again."
            return Diagnosis(finding, self._prediction, advice)
        if finding.kind in ("overlap", "misplaced"):
            return self._diagnose_stray(finding)
        if finding.file in METADATA:
            return self._diagnose_metadata(finding)
        if snapshot_in(finding.file):
            return self._diagnose_deleted(finding) if finding.kind == DELETED else self._diagnose_snapshot(finding)
        if finding.kind in ("gap", "behind", "unreadable"):
            return self._give_up(finding)
        if finding.file.startswith("open-"):
            return self._diagnose_open_segment(finding)
        return self._diagnose_closed_segment(finding)

    def _start_advice(self) -> str:
        """Advice to start a node that has lost something, and so should not decide an election."""
        if self._would_lead_alone:
            return f"{_VOTERS_UNKNOWN} If this node has always been the only voter, start it. {_IF_NOT_ALONE}"
        if self._is_needed:
            return "Start this node after the other members."
        return "Start this node when the other members have a leader."

    def _diagnose_renamed(self, finding: FileFinding) -> Diagnosis:
        command = shell_command("mv", "-i", "--", finding.file, finding.proper_name)
        advice = (
            f"If the file was renamed or moved on purpose, move it out of {self._shown}. Otherwise, run this command "
            "in that directory, and inspect again:"
        )
        return Diagnosis(finding, self._prediction, advice, [command])

    def _diagnose_stray(self, finding: FileFinding) -> Diagnosis:
        """Explain a segment that does not fit among the other segments."""
        advice = "Move the file away before the node starts."
        if dropped := self._dropped.get(finding.file):
            advice += f" Keep the file, because it has {dropped.described()} that the log lacks."
        return Diagnosis(finding, self._prediction, advice, moves=[finding.file])

    def _diagnose_metadata(self, finding: FileFinding) -> Diagnosis:
        """Explain damage to a file with the term and the vote. One that is "behind" is older than the log."""
        directory = self._directory
        # There are two such files, and the node needs only one that knows the term of its last entry.
        knows_term = directory.metadata is not None and directory.metadata.term >= directory.last.term
        if finding.kind != "behind" and knows_term:
            advice = f"Move {finding.file} away, because the other metadata file has all that the node needs."
            return Diagnosis(finding, self._prediction, advice, moves=[finding.file])
        means = (
            f"{self._prediction} The node has lost the record of its last vote, so it may vote twice in one election, "
            "which could give the cluster two leaders."
        )
        if self._is_needed:  # it cannot wait until the others have a leader, so it would have to vote
            return self._give_up(finding, means)
        if finding.kind == "behind":
            return Diagnosis(finding, means, self._start_advice())
        return Diagnosis(finding, means, f"Move {finding.file} away. {self._start_advice()}", moves=[finding.file])

    def _diagnose_snapshot(self, finding: FileFinding) -> Diagnosis:
        """Explain damage to a snapshot. `directory.snapshot` is the one of the `snapshots` that is used."""
        directory = self._directory
        file = finding.file.removesuffix(META)
        if not directory.has_all_pages:
            return self._give_up(finding)
        if finding.kind == "missing":  # one of the two files of the snapshot is not there
            if self._is_needed:
                return self._give_up(finding)
            means = f"{self._prediction} Perhaps the node was stopped while it received this snapshot."
            return Diagnosis(finding, means, self._start_advice())
        newest = directory.snapshots[-1]
        if directory.snapshot:
            older = directory.snapshots[: directory.snapshots.index(directory.snapshot)]
            if any(snapshot.file == file for snapshot in older):
                return _harmless(finding, "a newer snapshot is intact")
        if directory.last.index < newest.index:  # only the damaged snapshot has the last entries
            return self._give_up(finding)
        others = "the log has" if directory.is_whole else "an older snapshot and the log have"
        means = f"{self._prediction} This snapshot is not needed, because {others} the same data."
        return Diagnosis(finding, means, f"Move {file} and {file}{META} away.", moves=[file, file + META])

    def _diagnose_deleted(self, finding: FileFinding) -> Diagnosis:
        """Explain a snapshot that contains a deleted database. It has the same remedy as a damaged snapshot."""
        means = "The node does not start with any release. dqlite before 1.18.3 cannot delete a database."
        as_damaged = self._diagnose_snapshot(finding)
        if as_damaged.is_loss:
            return self._give_up(finding, means)
        # The log still has the deletion, so the old release would ruin its next snapshot, too.
        remedy = f"Stop the node if it runs. {as_damaged.remedy} Then start it with dqlite 1.18.3 or later."
        return Diagnosis(finding, f"{means} The other files have the same data.", remedy, moves=as_damaged.moves)

    def _diagnose_closed_segment(self, finding: FileFinding) -> Diagnosis:
        """Explain damage to a closed segment.

        The node can do without the file if a snapshot has its entries, or if it is the last segment and is empty. Any
        other damage has no remedy.
        """
        [segment] = closed_segments([finding.file])
        if finding.file not in self._in_log and not self.start.fails_at:
            return _harmless(finding, "a snapshot has its entries")
        if segment.last <= self._covered:
            older = [closed.file for closed in self._closed[: bisect_right(self._closed, segment)]]
            advice = "Move this file and all older segments away. A snapshot has their data."
            return Diagnosis(finding, self._prediction, advice, moves=older)
        is_last = segment.last >= self._directory.end
        if finding.kind == "empty" and is_last and self.start.loads(segment.first - 1):
            lost = f"Whatever the file held of {entries(segment.first, segment.last)} is lost."
            means = f"{lost} The node starts without this file, and keeps all earlier entries."
            return Diagnosis(finding, means, self._start_advice())
        return self._give_up(finding)

    def _diagnose_open_segment(self, finding: FileFinding) -> Diagnosis:
        """Explain damage to an open segment, at the byte `finding.at`, in the entries `first` to `last`."""
        if finding.last < self._directory.end:  # later segments have entries, which the node would lose
            return self._give_up(finding)
        if finding.kind == "cut-off":
            return self._diagnose_cut_off(finding)
        # Only damage to the very last entry can come from a write that was cut short.
        if finding.first < finding.last or finding.at == 0:  # byte 0 is in the file's header, not in an entry
            return self._give_up(finding)
        means = f"{self._prediction} Such damage to the last entry is typical of a power cut during a write."
        return Diagnosis(
            finding,
            means,
            "If the machine has lost power, just start the node. Do the same if an earlier report told you to extend "
            "this file with truncate, and you have done so. Otherwise, check the disk first.",
        )

    def _diagnose_cut_off(self, finding: FileFinding) -> Diagnosis:
        """Explain an open segment whose file ends in the middle of its last batch of entries.

        A node refuses to start with such a file, but it simply drops a last batch that is damaged. So the remedy is to
        fill the file up with zeros.
        """
        missing = entries(finding.first, finding.last).capitalize()
        means = f"{self._prediction} {missing} and any later entries are missing."
        condition = "Otherwise,"
        if self._would_lead_alone:
            condition = (
                "If you cannot, the next step depends on the voters, which the damaged files may not all list. "
                f"{_IF_NOT_ALONE} If this node has always been the only voter,"
            )
        advice = (
            f"If this directory is a copy, make a new copy while the node is stopped. {condition} run this command in "
            "the data directory, and then start the node, which will lack the missing entries:"
        )
        # `truncate` gets the size in whole MiB: the missing bytes, plus the size of a new open segment.
        zeros = f"+{(finding.missing_bytes + OPEN_SEGMENT_BYTES) >> 20}M"
        return Diagnosis(finding, means, advice, [shell_command("truncate", "-s", zeros, finding.file)], extends=True)


def _is_needed_for_majority(member: StoredMember | None, voters: int) -> bool:
    """Whether the other voters are too few to elect a leader without this `member`.

    Without any voters, the answer is True. If the member is unknown, it is assumed to be a voter.
    """
    may_vote = member is None or member.role == VOTER
    others = voters - 1 if may_vote else voters
    return others < majority(voters)


def _harmless(finding: FileFinding, why: str) -> Diagnosis:
    means = f"The node does not need this file, because {why}."
    return Diagnosis(finding, means, "Check the disk: it may be failing.", is_harmless=True)


def odd_entry(finding: FileFinding) -> Diagnosis:
    """Explain a finding of the kind ODD_ENTRY."""
    return Diagnosis(
        finding,
        "One of the nodes lacks a transaction, and cannot notice that. A leader with a full disk can cause such a "
        "difference.",
        "Keep the members whose data is in the majority. Remove the other members, move their data aside, and add "
        "them as new nodes.",
    )


def explain_note(finding: FileFinding, directory: DataDirectory) -> Diagnosis:
    """Explain one of the directory's notes, which are the findings that do not count as damage."""
    if finding.kind == UNCHECKED and finding.file:
        return Diagnosis(finding, "No damage was found in the rest of the database.", ASK_THE_SERVER)
    if finding.kind == UNCHECKED:
        return Diagnosis(finding, "dqshell has still checked the node's files themselves.", "")
    left_out = next((one for one in directory.left_out if one.file == finding.file), None)
    contents = ""
    if left_out:
        contents = f" The file has {left_out.described()} that the log lacks."
    if finding.kind == "put-aside":
        return Diagnosis(
            finding,
            f"The node then started without the file.{contents}",
            "Check the disk, and keep the file, because it may hold the only copy of some changes.",
        )
    if finding.kind == "empty":
        return Diagnosis(
            finding, "The node ignores this file. A full disk leaves such files.", "Check the space on the disk."
        )
    return Diagnosis(finding, f"The node ignores this file.{contents}", "")
