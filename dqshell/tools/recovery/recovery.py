"""Hold the plan of a recovery, decide whether it is safe, and carry it out.

planning.py makes a Recovery. The command then asks the old members whether they still run, and puts the result into
`answers`. `answers.sign_of_life` says what shows that the old cluster is still running, or is "". The command shows the
plan (`plan_lines`), and refuses it if it has `dangers`. `carry_out` then writes the target (recover_directory.py).

The target may also be a folder of `dqshell archive`. Then `machine` plans how the member's other files, such as its
certificates, get onto this machine. They are in the tar file MEMBER.

A "drill" is the recovery of a copy under new addresses while the real cluster works. It is allowed because neither
cluster calls the other.
"""

import os
from contextlib import suppress
from dataclasses import dataclass, field
from glob import glob

from ...applications import Application
from ...applications.member_facts import RecoveryFacts
from ...data_directory.configuration import StoredMember
from ...data_directory.names import LOCK
from ...data_directory.recovered_log import recover_log
from ...node_data.inspection.app_files import belongs_to_app, new_app_files
from ...node_data.inspection.losses import Losses
from ...node_data.places.data_owner import INFO, is_of_this_machine, why_running
from ...node_data.places.packed import MEMBER, PackedFolder
from ...node_data.places.set_aside import UNREPORTED, copies_before, suffix_of
from ...system.atomic_file import explained
from ...system.module_log import ModuleLog
from ...wire.messages import SPARE
from . import recover_directory
from .new_machine import NewMachine
from .node_directory import NodeDirectory, running
from .other_members import MemberAnswers

_log = ModuleLog(__name__)


@dataclass
class Recovery:
    """The plan of a recovery: the newest log is put into the directory of a remaining node, with new members.

    That node is the only voter of the new cluster, so it leads immediately. The other remaining nodes are stand-bys.
    Lost members stay as spares if the application must remove them itself.
    """

    application: Application
    homes: list[NodeDirectory]  # all directories that were read
    source: NodeDirectory  # the one whose log is used
    target: NodeDirectory  # the one that is replaced
    before: tuple[StoredMember, ...]  # the present members
    after: tuple[StoredMember, ...]  # those of the new cluster, the voter first
    losses: Losses
    answers: MemberAnswers = field(default_factory=MemberAnswers)  # the old members' answers, once they were asked
    abort_risks: list[str] = field(default_factory=list)  # why the node may abort even after the recovery, with advice
    corrected: list[str] | None = None  # the application's files that `carry_out` has changed; None until it has
    machine: NewMachine | None = None  # if the target is a folder of `dqshell archive`
    outdated_servers: list[str] = field(default_factory=list)  # where a setting `servers` names no remaining node

    @property
    def kept(self) -> list[StoredMember]:
        """The remaining members, with their new addresses and roles."""
        return [member for member in self.after if member.role != SPARE]

    @property
    def lost(self) -> list[StoredMember]:
        """The members that are left out."""
        kept = {member.id for member in self.kept}
        return [member for member in self.before if member.id not in kept]

    @property
    def moved(self) -> list[tuple[StoredMember, StoredMember]]:
        """The members that get a new address, before and after."""
        old = {member.id: member for member in self.before}
        return [(old[member.id], member) for member in self.after if member.address != old[member.id].address]

    @property
    def is_written(self) -> bool:
        """Whether an earlier run has already made the target what this plan would make it.

        If the member's files are to be put back, the target must still have MEMBER, because the next steps unpack it.
        """
        target = self.target
        if (target.recovered_from, target.recovered_with) != (self.source.directory.last, self.after):
            return False
        return not (self.machine and self.machine.files) or os.path.exists(os.path.join(target.path, MEMBER))

    @property
    def lacks(self) -> list[str]:
        """The application's files that the member needs, and is known not to have."""
        if self.machine:
            return self.machine.lacks
        return self.files_not_beside if self.is_in_place else []  # a copy goes back to a machine that we cannot see

    @property
    def files_not_beside(self) -> list[str]:
        """The application's files, such as certificates, that the member needs, but are missing around the target."""
        files = self.application.files
        root = files.root_of(self.target.path)
        patterns = files.public + files.secret if root else ()
        present = [path for pattern in patterns for path in glob(pattern, root_dir=root)]
        return files.absent(present, is_clustered=len(self.before) > 1)

    @property
    def is_in_place(self) -> bool:
        """Whether the target is at the path where the application keeps its data, rather than a copy elsewhere."""
        places = [os.path.realpath(self.application.data_directory(home)) for home in self.application.directories]
        return os.path.realpath(self.target.path).endswith(tuple(places))

    @property
    def is_apart(self) -> bool:
        """Whether no remaining node has an address of the old cluster, so that the two clusters stay apart."""
        old = {member.address for member in self.before} | self.answers.addresses_in_use
        return old.isdisjoint(member.address for member in self.kept)

    @property
    def is_drill(self) -> bool:
        """Whether a copy becomes a separate cluster, beside the one that still works."""
        if not (self.answers.sign_of_life and self.is_apart):
            return False
        # At the application's own path, the data is a copy only if the moved nodes still answer at their old addresses.
        return not self.is_in_place or all(old.address in self.answers.answering for old, _ in self.moved)

    @property
    def splits_the_cluster(self) -> bool:
        return bool(self.answers.sign_of_life) and not self.is_drill

    @property
    def objection(self) -> str:
        """Why the answers of the members forbid the recovery; "" if they do not."""
        # A copy that is recovered under new addresses calls no old member, so it does not matter whether those work.
        is_harmless = self.is_drill or (self.is_apart and not self.answers.sign_of_life and not self.is_in_place)
        return "" if is_harmless else self.answers.objection(self.before)

    @property
    def is_of_a_copy(self) -> bool:
        """Whether the target is not the directory from which its node runs: an archive, or another machine's data."""
        own = [member.address for member in self.before if member.id == self.target.id]
        return isinstance(self.target.directory.files, PackedFolder) or not any(map(is_of_this_machine, own))

    @property
    def running(self) -> list[str]:
        """Reasons to believe that a node is running on this machine, which forbids the recovery.

        Normally, a program that listens at a member's address counts. In a drill, that may be the real cluster, so only
        a node that uses the target itself counts. This exception needs a lock file in the target, which shows such a
        node, or a target that is a folder of `dqshell archive` (PackedFolder), from which no node runs.
        """
        target = self.target
        has_lock = os.path.exists(os.path.join(target.path, LOCK))
        if self.is_drill and (has_lock or isinstance(target.directory.files, PackedFolder)):
            return [reason] if (reason := why_running(target.path, ())) else []
        lost = {member.address for member in self.lost}
        return running(self.homes, but=lost.intersection(self.answers.other_programs))

    @property
    def dangers(self) -> list[str]:
        """The reasons for which the command refuses the recovery."""
        dangers = [self.objection] if self.objection else []
        if self.moved and (objection := self.application.move_objection(self.source.tables)[0]):
            dangers.append(objection)
        if self.source.directory.damage:
            dangers.append(f"{self.source.shown} is damaged")
        return dangers + self._running_nodes

    @property
    def dangers_of_a_real_run(self) -> list[str]:
        """Those of the `dangers` that stop only a real run, and that a dry run tolerates.

        People rehearse with a copy while the cluster is in use, and often without its certificates. So a dry run
        tolerates the members' `objection`, except if the cluster still works and would be split by recovering the
        node's real directory. If there is an objection, and the target is a copy that no node uses, a dry run also
        tolerates nodes that run on this machine.
        """
        if not self.objection or (self.splits_the_cluster and not self.is_of_a_copy):
            return []
        if not self.is_of_a_copy or why_running(self.target.path, ()):
            return [self.objection]
        return [self.objection, *self._running_nodes]

    @property
    def _running_nodes(self) -> list[str]:
        return [f"a node is running ({reason})" for reason in self.running]

    @property
    def for_the_application(self) -> RecoveryFacts:
        """The facts that the application needs to correct its files, and to name its next steps."""
        # The source comes last, so that its names win.
        names = {id: name for home in [*self.homes, self.source] for id, name in home.names.items()}
        moved = [new for _, new in self.moved]
        return RecoveryFacts(self.target.path, self.kept, self.lost, moved, names, self._former_directory)

    @property
    def _former_directory(self) -> str:
        """Where the newest data stays as it was. That is known only once the target is written."""
        if self.source is not self.target:
            return os.path.abspath(self.source.shown)
        return next(iter(copies_before(self.target.path)), "")

    def texts(self) -> dict[str, str | None]:
        """The new content of the files of go-dqlite's app that change, by name; None for one that is removed."""
        target = self.target
        had_info = target.saved and INFO in map(os.path.basename, target.saved.files)
        if not (had_info or belongs_to_app(target.directory, target.owner)):
            return {}
        with explained("read", target.shown, sudo=True):
            return new_app_files(target.directory.files, self.after)


def carry_out(recovery: Recovery) -> str:
    """Carry out the recovery. Returns the path of the target's old directory.

    The new directory has the marker file UNREPORTED, with the index of its last entry. Remove it after the next steps.
    Raises as `recover_directory.replace` does.
    """
    members = [member.address for member in recovery.after]
    _log.info("recovering %s from %s, with the members %s", recovery.target.shown, recovery.source.shown, members)
    with explained("read", recovery.source.shown, sudo=True):
        log = recover_log(recovery.source.directory, recovery.after)
    target = recovery.target
    texts: dict[str, str | bytes | None] = {**recovery.texts(), UNREPORTED: str(log.last.index)}
    if recovery.machine:
        texts[MEMBER] = recovery.machine.corrected(recovery.for_the_application)
    before = recover_directory.replace(target.path, recovery.source.directory.files, log, texts)
    with suppress(OSError):  # if this fails, the next steps tell the user how to correct the files
        recovery.corrected = recovery.application.correct_files(recovery.for_the_application, suffix_of(before))
        _log.info("corrected the application's files: %s", recovery.corrected)
    return before
