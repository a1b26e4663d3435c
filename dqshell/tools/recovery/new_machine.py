"""Bring a member back from an archive, on a machine that has none of its files.

A member needs more than its log: the application keeps its certificates and settings outside the data directory.
`dqshell archive` saves those in the file MEMBER, member.tar.gz (see saved_member.py).

A recovery writes only the directory that it is given. So it leaves the member's files in that directory, still packed
as MEMBER, but corrected for the new list of members. NewMachine tells what the archive lacks, and makes the steps that
the user runs afterwards:

    1. Install the application, and stop it.
    2. Give the recovered directory to its former owner, and copy it to where the application had its data.
    3. Unpack the member's files into the application's folder.
"""

import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path

from ...applications import PLAIN, Application
from ...applications.member_facts import RecoveryFacts
from ...node_data.places.data_owner import CLUSTER, INFO
from ...node_data.places.packed import MEMBER
from ...system.atomic_file import explained
from ...system.next_step import NextStep
from ...system.scratch_folder import scratch_folder
from ...wording import listed
from . import placing
from .saved_member import SavedFile, SavedMember, lacking_files

_OLD_SUFFIX = ".before-recovery"


@dataclass(frozen=True)
class NewMachine:
    """What an archive has and lacks for the member that is recovered.

    `application.files` describes the application's files. Its `data` is the path of the data directory below `root`.
    """

    application: Application
    saved: SavedMember | None  # None if the archive has no files that fit this member
    root: str  # the application's folder, into which these files are unpacked; "" if it is not known
    other: str = ""  # the address of another member, if the archive has the files of that one

    @classmethod
    def plan(
        cls, application: Application, saved: SavedMember | None, address: str, variables: Mapping[str, str]
    ) -> NewMachine:
        """Decide whether the saved files fit the recovered member, which had this `address`.

        They fit if they are of the same application, and have this address or none. For PLAIN, which stands for any
        program that dqshell does not know, the files of another member fit, too.
        """
        if saved is None or saved.application.files != application.files:
            return cls(application, saved=None, root="")
        if saved.address in ("", address):
            return cls(application, saved, application.root_for(saved.root, variables))
        if application is PLAIN:  # its members differ only in info.yaml, which a recovery writes
            return cls(application, saved, root="")
        return cls(application, saved=None, root="", other=saved.address)

    @property
    def lacks(self) -> list[str]:
        return lacking_files(self.application, self.saved)

    @property
    def files(self) -> dict[str, SavedFile]:
        """The saved files that the user must put back. A recovery writes info.yaml and cluster.yaml by itself."""
        written = [os.path.join(self.application.files.data, name) for name in (INFO, CLUSTER)]
        saved = self.saved.files if self.saved else {}
        return {path: file for path, file in saved.items() if path not in written}

    def doubts(self) -> Iterator[str]:
        """Yield the warnings for the plan: why the member may not come back from this archive."""
        title = self.application.title
        if self.other:
            yield (
                f"the certificates and settings in the archive belong to {self.other}, and not to the member that you "
                f"keep. If you meant to bring back {self.other}, use `--keep {self.other}` instead"
            )
        if self.lacks:
            yield (
                f"the archive lacks this member's {listed(self.lacks)}. {title[0].upper()}{title[1:]} does not work "
                "until you restore each missing file from another copy"
            )
        if not self.application.files.is_tested:
            yield (
                f"the authors of dqshell have not tested whether {title} can be recovered from an archive, so check "
                "the result carefully"
            )

    def corrected(self, recovered: RecoveryFacts) -> bytes | None:
        """The content of MEMBER in the recovered directory; None if it needs none. Raises Error.

        The application corrects its files in a temporary folder, and keeps the old versions there with _OLD_SUFFIX.
        These old versions are left out. The files that it lists as `secret` are never written to that folder, and stay
        as they are. A file that an earlier recovery has added is written there, because it may be corrected again.

        The files are returned uncorrected in two cases: the member was in no cluster, and so has no `address`, or some
        needed files were already `absent` when the archive saved the member.
        """
        files = self.files
        if not (self.saved and files):
            return None
        if not self.saved.address or self.saved.absent:
            return replace(self.saved, files=files).encode()
        with explained("correct", MEMBER), scratch_folder() as root:
            for name, file in files.items():
                if not any(fnmatchcase(name, pattern) for pattern in self.application.files.secret):
                    path = Path(root, name)
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(file.content)
            self.application.correct_files(
                replace(recovered, directory=os.path.join(root, self.application.files.data)), _OLD_SUFFIX
            )
            for path in filter(Path.is_file, Path(root).rglob("*")):
                if _OLD_SUFFIX not in (name := str(path.relative_to(root))):
                    files[name] = replace(files.get(name, SavedFile(b"")), content=path.read_bytes())
        return replace(self.saved, files=files).encode()

    def steps(self, shown: str) -> Iterator[NextStep]:
        """What puts the recovered directory, which the user calls `shown`, and the member's files in their places."""
        assert self.saved
        title = self.application.title
        root = self.root or os.path.abspath(shown)  # if the application's folder is not known, `shown` stands in for it
        place = os.path.normpath(os.path.join(root, self.application.files.data))
        replaced = placing.folder_for_replaced(shown, root, place)
        is_in_place = os.path.realpath(place) == os.path.realpath(shown)
        if self.application is not PLAIN or not is_in_place:
            stop = self.application.service(place).stop
            yield NextStep(
                f"Install the same release of {title} as before on this member's machine, and mount any disks that it "
                f"used. Then stop {title}",
                stop,
            )
        yield NextStep(
            "Give the recovered data to its former owner, and keep other users out",
            placing.make_private(shown, self.saved.owner),
        )
        if not is_in_place:
            yield NextStep(
                f"Copy the recovered data to where {title} had its data. Any files that are already there are first "
                f"moved to {replaced}, so they are not lost. Paste this long command as it is",
                placing.copy_data(shown, place, replaced),
            )
        if self.files:
            unpack = placing.unpack_files(os.path.join(place, MEMBER), root, replaced)
            yield NextStep(
                f"Restore the member's files ({listed(list(self.files), 6)}). The command moves any existing files of "
                f"these names to {replaced}, unpacks the saved files from {MEMBER}, and then deletes that tar file. "
                "Paste this long command as it is",
                unpack,
            )
        if not is_in_place and placing.is_inside(shown, place):
            yield NextStep(
                f"Move the folder {shown} out of the data directory, to any other place. The node does not need that "
                "folder, because you have copied its files"
            )
