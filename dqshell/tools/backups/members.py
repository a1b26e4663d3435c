"""Keep a restore from locking an application's members out of their own cluster.

An application such as LXD lists its members in its database, and a backup has the list of its time. If node3 has joined
since, it is missing from that list after `restore --force`. A running member relies on what it has read earlier, so the
harm may show only at its next start.

So the list in the file (`saved`) is compared with the one in the cluster (`live`):

    a member ...                          LXD and Incus           microcluster and Juju
    is unchanged                          the file's rows         the file's rows
    has another name, address or key      it keeps its identity   refused
    is only in the cluster                refused                 refused
    is only in the file                   a warning               a warning

A member "keeps its identity" through edits of a temporary copy of the file (member_edits.py). These are read back
before anything is loaded. A member that the file lacks cannot simply be kept: it would have no settings for the
file's storage pools and networks.

`application.identities` describes the columns that must be edited to keep an identity. Only LXD and Incus have it.

Both lists are `Roster`s. Their `trust` describes the table in which that release keeps the members' certificates, and
is None if dqshell knows no such table there. A pair is one member as (`old`, `new`): in the file, and in the cluster.
`known` is the application that the user's settings name, as with `-C lxd`, or None. A member `is_pending` if it has not
finished joining.

LXD 5.0, LXD 5.21 to 6.7, and LXD 6.8 and later each store the certificates in their own way, so they cannot be carried
from one of these ranges to another. The members are compared only in the application's own database, and not in a
sandbox. If no certificates are found, the restore only warns.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

from ... import applications
from ...applications import Application
from ...applications.member_facts import IdentityColumns, ListedMember, Patch
from ...cluster.readiness.half_upgraded import not_upgraded
from ...driver import Session
from ...driver.routing.cluster_identity import FIRST_IDS
from ...errors import Refused
from ...node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE
from ...shell_command import shell_command
from ...sql.loads import ask
from ...system.progress import ignore
from ...wording import listed
from . import member_edits
from .member_edits import edit_and_check
from .obstacles import refusal
from .restore import content_of
from .roster import Pair, Roster, have_same_address, identity, pair_up, read_roster
from .sqlite_file import SqliteFile


class MemberCheck:
    """Compares the members in the file `source` with those in the database of a session. Its methods raise Error."""

    def __init__(self, session: Session, source: SqliteFile, warn: Callable[[str], None]) -> None:
        self._session = session
        self._source = source
        self._warn = warn
        self._application = applications.PLAIN  # stands for an unknown application, until `reconcile` finds one
        self._nodes: dict[int, str] = {}  # the addresses of dqlite's members, by id; set by `_read_live`
        self._compared: list[ListedMember] = []  # the cluster's members as `reconcile` has found them
        self._reloading: _Reloading | None = None  # set by `_compare`

    def reconcile(self) -> None:
        """Edit a temporary copy of `source` so that it has the present members, or raise Refused.

        `source` reads from that copy afterwards. Neither the file nor the database is changed.
        """
        database, known = self._session.database, self._session.network.application
        if database not in applications.DATABASES:
            return
        tables = content_of(self._session)
        application = applications.by_tables(tables, known) or applications.by_tables(self._source.content, known)
        if application is None or application.database != database or not application.member_tables:
            return
        self._application = application
        if live := self._read_live():
            self._compared = live.members
            self._compare(live)
        elif known:
            self._warn(
                f"not checked: whether {self._source.name} has the present members of {application.title}, because "
                f"{database} does not list them. Make sure that the file is a backup of these members, or they will "
                "refuse each other after the restore"
            )

    def warn_of_restart(self) -> None:
        """Say what the application needs after the restore. A copy in a sandbox needs nothing.

        `_reloading` makes these warnings. It is already set if `reconcile` has compared the members.
        """
        database, known = self._session.database, self._session.network.application
        reloading = self._reloading
        if reloading is None:
            application = known or applications.by_tables(self._source.content)
            if application is None or not application.uses(database):
                return
            # This database lists the members, but `reconcile` has found none of them in the cluster: it is a copy.
            if database == application.database and not known:
                return
            reloading = _Reloading(application)
        for warning in reloading.warnings(self._source.name):
            self._warn(warning)

    def check_unchanged(self) -> None:
        """Raise Refused if the members have changed since `reconcile`, as while the user was asked to confirm."""
        if not self._compared:
            return
        live = self._read_live()
        if live is None or list(map(identity, live.members)) != list(map(identity, self._compared)):
            raise refusal(
                f"the members of {self._application.title} have changed in the meantime", "Run the restore again."
            )

    def _read_live(self) -> Roster | None:
        """Read the application's list of members, and keep only those that run nodes of this cluster.

        Returns None if there is no list, or if it describes another cluster, as it does for a copy in a sandbox.

        A restore that has dropped the old content leaves UNFINISHED_TABLE, with the path of a backup of that
        content in its second column, `saved`. The list is then read from this backup.
        """
        session = self._session
        if session.is_missing():
            return None
        live = read_roster(partial(ask, session), self._application)
        if live is None and UNFINISHED_TABLE in content_of(session):
            _, *saved = next(iter(ask(session, f"SELECT * FROM {UNFINISHED_TABLE}")), [""])
            if saved and os.path.isfile(str(saved[0])):
                with SqliteFile(str(saved[0]), progress=ignore) as old:
                    live = read_roster(old.query, self._application)
        if live is None:
            return None
        with session.network.connect(session.node or session.addresses[0]) as leader:
            self._nodes = {node.id: node.address for node in leader.cluster()}
        members = list(filter(self._has_node, live.members))
        # The first node of most clusters has the same id. So members that match only by this id, and have no address,
        # may be a copy in a sandbox. They count only if the user has named the application.
        if session.network.application is None and all(one.id in FIRST_IDS and not one.address for one in members):
            return None
        return replace(live, members=members) if members else None

    def _has_node(self, member: ListedMember) -> bool:
        """Whether a member runs a node of this cluster.

        `member.id` is its id in dqlite, or None if the application's list goes by addresses. The first node of most
        clusters has one of FIRST_IDS, so for such an id, the host must match, too.
        """
        if member.id is None:
            return member.address in self._nodes.values()
        if member.id not in self._nodes:
            return False
        host = self._nodes[member.id].rpartition(":")[0].strip("[]")
        return member.id not in FIRST_IDS or member.address in ("", host)  # Juju keeps no port, or no address

    def _compare(self, live: Roster) -> None:
        """Apply the table at the top of this module to the file's members and the `live` ones. Raises Refused.

        The `unpaired` members are only in the file, and the `joined` ones are only in the cluster.
        """
        application, file = self._application, self._source.name
        saved = read_roster(self._source.query, application)
        if saved is None or not saved.members:
            raise refusal(
                f"{file} has no list of the members of {application.title}, so {application.title} could not start "
                "after the restore",
                f"Name a backup of {application.database}.",
            )
        self._refuse_newer(saved, live)
        pairs = pair_up(saved, live, application)
        unpaired = [member for member in saved.members if all(member is not old for old, _ in pairs)]
        joined = [member for member in live.members if all(member is not new for _, new in pairs)]
        if joined:
            raise self._refusal_for_unlisted(joined, saved, unpaired)
        for member in unpaired:
            if taken := [one for one in live.members if member.name == one.name or have_same_address(member, one)]:
                raise refusal(
                    f"{file} lists a former member {_named([member])}, whose name or address now belongs to "
                    f"{_named(taken)}",
                    self._how_to_rebuild(saved),
                )
        if application.identities:
            self._keep_identities(application.identities, saved, live, pairs)
        else:
            self._refuse_changed(pairs)
        self._warn_of_missing([member for member in unpaired if not member.is_pending and not self._has_node(member)])
        self._reloading = _Reloading.after_comparing(application, self._source, saved, live)

    def _warn_of_missing(self, members: Sequence[ListedMember]) -> None:
        application = self._application
        for member in members:
            remove = application.how_to_remove_missing(member, len(self._nodes))
            warning = (
                f"{self._source.name} has the member {_named([member])}, which is not in this cluster. After the "
                f"restore, {application.title} {application.missing_effect}. You can then remove {member.name}. The "
                f"removal also deletes the records of everything on {member.name}. To remove it, {remove}"
            )
            if len(members) > 1 and member is members[-1]:
                warning += f"\n{application.about_several_removals}"
            self._warn(warning.rstrip())

    def _refuse_newer(self, saved: Roster, live: Roster) -> None:
        """Refuse a file from a newer release of the application than the members run.

        `ours` is the release in the cluster, and `theirs` the one that the file needs. A `release` is that of the
        newest member, as a tuple: the version of the schema comes first, and that of the API last. `saved.schema` is
        the version of the file's own schema, or 0 if that is unknown.

        The application upgrades its data only when all members are upgraded. So if `saved.schema` is known, the file's
        newest member does not count. The file then needs the higher of two schema versions: `saved.schema`, and that of
        its oldest member.
        """
        ours, theirs = live.release, saved.release
        if self._application.identities:  # a newer API is no obstacle, because `_keep_identities` lowers that version
            ours, theirs = ours[:-1], theirs[:-1]
        if saved.schema:  # in the middle of an upgrade, some members are ahead of the data
            theirs = max((saved.schema,), saved.oldest_release[:1])
        if ours and theirs > ours:
            title = self._application.title
            raise refusal(
                f"{self._source.name} is from a newer release of {title}, so the members could not start after the "
                "restore",
                f"Upgrade {title} on all members, and run the restore again.",
            )

    def _keep_identities(self, identities: IdentityColumns, saved: Roster, live: Roster, pairs: Sequence[Pair]) -> None:
        """Give the members in the copy of the file their present identities, and warn of that. Raises Refused.

        Certificates can be replaced only if both releases keep them in the same way. Otherwise the file must have all
        present certificates already.
        """
        title, file = self._application.title, self._source.name
        edits = {
            "names": list(member_edits.set_column(identities.table, "name", pairs)),
            "addresses": list(member_edits.set_column(identities.table, "address", pairs)),
            "API versions": list(member_edits.lower_versions(identities.table, pairs)),
            "ids": list(member_edits.renumber(identities, saved, pairs, self._source.schema)),
        }
        if live.trust and live.trust == saved.trust:
            certificates = member_edits.CertificateEdits(identities, live.trust, self._source, saved)
            edits["certificates"] = list(certificates.replace(live, pairs))
        elif not live.certificates.keys() <= saved.certificates.keys():
            raise refusal(
                f"{file} lacks the members' present certificates. dqshell cannot add them, because the backup is from "
                f"a release of {title} that stores certificates differently",
                f"Set up a new cluster with the release of {title} that made the backup. Restore the backup there, and "
                "then upgrade that cluster.",
            )
        all_edits = [edit for statements in edits.values() for edit in statements]
        if fault := edit_and_check(self._source, all_edits, self._application, saved, live):
            what = f"dqshell cannot adapt {file} to the present members of {title}"
            raise refusal(f"{what}. {fault}", _how_to_get_the_members())
        # If the cluster has no certificates, but the same members, the backup brings deleted certificates back.
        brings_them_back = live.trust == saved.trust and saved.has_certificates and not all_edits
        if not live.has_certificates and not brings_them_back:
            self._warn(
                f"not checked: whether {file} has the members' present certificates, because dqshell found none in "
                f"{self._application.database} to compare. Make sure that the file is a backup of these members, or "
                "they will refuse each other after the restore"
            )
        kept = [what for what, statements in edits.items() if statements]
        if not kept:
            return
        text = (
            f"the present {listed(kept)} of the members of {title} differ from those in {file}. The restore keeps "
            "the present ones, so that the members can go on working together"
        )
        for old, new in pairs:
            if old.name != new.name:
                text += f". The member {new.name} gets the instances and settings that {old.name} has in the backup"
        if any(old.name != new.name for old, new in pairs):
            text += ". If that is wrong, rename the members to their names in the backup, and run the restore again"
        self._warn(text)

    def _refuse_changed(self, pairs: Sequence[Pair]) -> None:
        if changed := [new for old, new in pairs if identity(old) != identity(new)]:
            raise refusal(
                f"{self._source.name} has another name, address, id or certificate for {_named(changed)}. After a "
                f"restore, the members of {self._application.title} may refuse each other",
                _how_to_get_the_members(),
            )

    def _refusal_for_unlisted(
        self, joined: Sequence[ListedMember], saved: Roster, unpaired: Sequence[ListedMember]
    ) -> Refused:
        application = self._application
        what = (
            f"{self._source.name} does not list {_named(joined)} among the members of {application.title}. After the "
            "restore, a member that is not listed might never start again"
        )
        # If the file has members that the cluster lacks, the unlisted ones have probably replaced those.
        if not application.identities or any(not member.is_pending for member in unpaired):
            return refusal(what, self._how_to_rebuild(saved))
        advice = (
            "Use a newer backup if you have one. Otherwise, remove each unlisted member, run the restore, and let the "
            "member join again. To remove a member, first export and delete its instances. Then run this on another "
            "member:"
        )
        advice += "".join(f"\n  {application.remove_command(one.name, one.address, is_lost=False)}" for one in joined)
        return refusal(what, advice)

    def _how_to_rebuild(self, saved: Roster) -> str:
        if not self._application.identities:
            return _how_to_get_the_members()
        names = listed([member.name for member in saved.members if not member.is_pending])
        return (
            "Use a backup of the present members if you have one. A restore matches members by name, so this file "
            f"needs members named {names}. Rename or add members until the cluster has them, and run the restore again."
        )


def _how_to_get_the_members() -> str:
    """The advice if dqshell cannot edit the members in a backup, as with Juju."""
    return (
        "Use a backup that was made with the present members, or bring back the old cluster from an archive or "
        f"from the files of one of its members: see `{shell_command('dqshell', 'recover', '--help')}`."
    )


def _named(members: Sequence[ListedMember]) -> str:
    return listed([f"{member.name} ({member.address})" if member.address else member.name for member in members])


@dataclass(frozen=True)
class _Reloading:
    """What an application needs after a restore, because it keeps some things in its memory or in its own files.

    A restore changes the database behind the back of the running application, which may go on with what it has read
    earlier. A file from an older release needs more. The application upgrades its tables at the next restart. But LXD
    notes outside this database which one-time patches of the data it has applied, and does not repeat them. So the user
    gets a command that makes it repeat those that the file lacks.
    """

    application: Application
    is_older: bool = False  # the file is from before the end of an upgrade
    patches: Sequence[Patch] = ()  # those that the members have applied, and that the file lacks
    is_half_upgraded: bool = False  # only some members of the running cluster have the new release

    @classmethod
    def after_comparing(cls, application: Application, source: SqliteFile, saved: Roster, live: Roster) -> _Reloading:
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
