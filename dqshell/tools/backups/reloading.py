"""Say what an application needs after a restore, because it keeps some things in its memory or in its own files.

A restore changes the database behind the back of the running application, which may go on with what it has read
earlier. So members.py prints these warnings with the plan.

A file from an older release needs more. The application upgrades its tables at the next restart. But LXD notes outside
this database which one-time patches of the data it has applied, and does not repeat them. So the user gets a command
that makes it repeat those that the file lacks.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ...applications import Application
from ...applications.facts import Patch
from ...cluster.readiness.upgrade import not_upgraded
from .roster import Roster
from .sqlite_file import SqliteFile


@dataclass(frozen=True)
class Reloading:
    """How an application takes in a restored database."""

    application: Application
    is_older: bool = False  # the file is from before the end of an upgrade
    patches: Sequence[Patch] = ()  # those that the members have applied, and that the file lacks
    is_half_upgraded: bool = False  # only some members of the running cluster have the new release

    @classmethod
    def after_comparing(cls, application: Application, source: SqliteFile, saved: Roster, live: Roster) -> Reloading:
        """`saved` was read from the file `source`, and `live` from the cluster. Raises Error."""
        is_older = saved.oldest_release < live.oldest_release or saved.schema < live.schema
        # The schema version tells which patches the members have applied, but an earlier restore may have lowered that
        # version. So the record in this machine's files counts, too.
        noted = application.patches_here()
        applied = [patch for patch in application.patches if live.schema >= patch.since_schema or patch.name in noted]
        lacking = [patch for patch in applied if _lacks(source, patch)]
        return cls(application, is_older, lacking, is_half_upgraded=bool(not_upgraded(live.members)))

    def warnings(self, file: str) -> Iterator[str]:
        """What to do after the restore, in that order."""
        application, title = self.application, self.application.title
        if self.is_older:
            text = (
                f"{file} is from an older release of {title}. After the restore, requests may fail until you restart "
                f"{title}, which then upgrades the tables"
            )
            if application.has_one_time_patches:
                text += (
                    f". Some features may stay broken even then, because {title} does not repeat the data fixes "
                    "(patches) of its earlier upgrades. Use a backup from the present release if you have one"
                )
            yield text
        if self.patches:
            abilities = " or ".join(patch.needed_to for patch in self.patches)
            yield (
                f"{file} lacks data fixes (patches) that newer releases of {title} need in order to {abilities}. "
                f"dqshell has not checked for other patches. Each member has the missing patches on record as done. "
                f"The command below deletes that record, so that {title} applies them at its next start. Run it on "
                f"each member after the restore and before the restart, even if you plan to downgrade {title}:\n"
                f"  {application.repeat_patches_command(self.patches)}"
            )
        if self.is_half_upgraded:
            yield f"an upgrade of {title} is half done, so give all members the same release before you restart them"
        restart = application.how_to_restart_all(at_once=self.is_older or self.is_half_upgraded or bool(self.patches))
        if application.in_memory:
            yield f"{title} {application.in_memory}. Right after the restore, {restart}"
        elif self.is_older or self.is_half_upgraded:
            yield f"right after the restore, {restart}"


def _lacks(source: SqliteFile, patch: Patch) -> bool:
    """Whether the file has the tables that the patch changes, and the patch's own query finds the change missing."""
    return set(patch.tables).issubset(source.content) and bool(source.query(patch.is_missing_sql, [])[0][0])
