"""Define `Application`, the base class for what dqshell knows about a program that runs dqlite.

An application such as LXD keeps its own list of members beside dqlite's, and has its own commands to change it. So
`health`, `restore` or `recover` ask the Application where its files are, how to read its tables, and what to advise:

    LXD.remove_command("n3", "10.0.0.3:8443", is_lost=True)    "lxc cluster remove --force --yes n3"
    PLAIN.remove_command("n3", "10.0.0.3:8443", is_lost=True)  "", because no command is known

The methods here give the defaults, which suit an unknown application (PLAIN). A family of applications that are built
alike, such as LXD and Incus, is a subclass, and each application is an instance. In the comments and docstrings of the
class, "it" is the application. A lost member is one whose machine is gone for good.

`variables` are the environment variables. A patch is a change that an application applies to its data only once.
"""

import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Any, ClassVar

from ..config import servers
from ..config.profiles import AccessDenied, NotInstalled, exists, root
from ..config.setting_keys import Setting
from ..data_directory.folders import Folder
from ..errors import ConfigurationError
from ..shell_command import shell_command
from ..system.next_step import NextStep
from .member_facts import IdentityColumns, ListedMember, Patch, RecoveryFacts, Tables, UpgradeRequest
from .member_files import MemberFiles, app_files, lasting_app_files
from .services import Service

# Names of columns and of settings whose values are secret, in every application.
_SECRET = re.compile(r"password|passphrase|secret|token|private.?key|keyring|credential|(?<=[._-])key$", re.IGNORECASE)
# Columns such as secret_id only refer to a secret.
_REFERENCE = re.compile(r"(^|_)(id|uuid|type|name)$")
_PASSWORD_IN_URL = re.compile(r"://[^/@:]*:[^/@]+@")
# The name of a field in JSON, at any depth, unless its value is empty.
_FILLED_FIELD = re.compile(r'"([\w.-]+)"\s*:(?!\s*(?:""|null))')


@dataclass(frozen=True)
class Application:
    """A program that runs dqlite. A family of applications is a subclass, and overrides what it knows."""

    name: str  # for -C
    title: str  # its name in messages
    tool: str = ""  # the command with which operators manage it
    directories: tuple[str, ...] = ()  # where it may keep its files
    variable: str = ""  # an environment variable that, if set, replaces `directories`
    own_table: str = ""  # a table that the other applications of its family lack
    keeps: str = ""  # if it runs two clusters: what this one stores, such as "its own members"
    home: str = ""  # its directory on this machine, once `here` has found it
    is_below_root: bool = False  # `home` is below DQSHELL_ROOT, so it belongs to a container or a mounted disk

    # The rest is the same for a whole family.
    database: ClassVar[str] = ""  # the name of its database in dqlite
    upgrade: ClassVar[UpgradeRequest | None] = None  # the HTTP request that leads to dqlite, behind an HTTPS server
    data: ClassVar[str] = ""  # dqlite's directory, relative to the application's
    beside: ClassVar[str] = ""  # a file by which the family is recognised, relative to dqlite's directory
    compresses: ClassVar[bool] = True  # its dqlite compresses snapshots
    files: ClassVar[MemberFiles] = MemberFiles(
        public=app_files(),
        secret=("*.key", "*.crt"),
        lasting=lasting_app_files(),
        elsewhere="its settings, any files that it keeps besides dqlite's, and certificates outside its data directory",
        is_tested=True,
    )

    signs: ClassVar[tuple[frozenset[str], ...]] = ()  # a database is the family's if it has all tables of one set
    noise: ClassVar[tuple[str, ...]] = ()  # TABLE or TABLE.COLUMN that it writes all the time, such as heartbeats
    secrets: ClassVar[tuple[str, ...]] = ()  # TABLE.COLUMN that is secret, although its name does not say so
    secret_settings: ClassVar[tuple[str, ...]] = ()  # keys of settings that are secret, although their names hide that
    secret_documents: ClassVar[tuple[str, ...]] = ()  # TABLE.COLUMN with JSON, which is secret if one of its fields is
    secret_fields: ClassVar[tuple[str, ...]] = ()  # those fields that are secret, although their names do not say so

    member_tables: ClassVar[tuple[str, ...]] = ()  # the tables whose columns `members_sql` needs to know
    model_tables: ClassVar[tuple[str, ...]] = ()  # the tables whose columns `models_sql` needs to know
    identities: ClassVar[IdentityColumns | None] = None  # None if a restore cannot put other members into a backup
    local_list: ClassVar[str] = ""  # the name of the file or folder that `local_members` reads
    manages: ClassVar[bool] = False  # it controls dqlite's members: a change by others is reverted, or breaks it
    re_adds_members: ClassVar[bool] = False  # if a member of its own list is missing in dqlite, it adds it again
    keeps_role: ClassVar[bool] = False  # each member has a copy of its dqlite role, which only the application updates
    waits_for_pending: ClassVar[bool] = False  # a member that has not finished joining holds up an upgrade, too
    default_failure_domain: ClassVar[int] = 0  # that of a node for which nobody has set one
    has_heartbeats: ClassVar[bool] = False  # `member` fills in `ListedMember.silence`
    versions_that_may_differ: ClassVar[tuple[str, ...]] = ()  # keys of `ListedMember.version` that need not be equal
    has_roles: ClassVar[bool] = False  # it gives members roles of its own, which decide who may vote
    has_member_states: ClassVar[bool] = False  # `member` fills in `ListedMember.state`
    keeps_lost: ClassVar[bool] = False  # it can remove only members that dqlite lists, so lost ones stay as spares
    missing_effect: ClassVar[str] = "will list it as offline"  # about a member that dqlite lacks; follows `title`
    about_several_removals: ClassVar[str] = ""  # a sentence about what to expect if more than one member is lost
    removal_effect: ClassVar[str] = ""  # a sentence about what else the removal of a lost member deletes

    in_memory: ClassVar[str] = ""  # why it must restart after a restore; continues a sentence that begins with `title`
    cached_tables: ClassVar[tuple[str, ...]] = ()  # patterns for the tables in which it overlooks changes by others
    has_one_time_patches: ClassVar[bool] = False  # it records changes that it applies only once; see Patch
    patches: ClassVar[tuple[Patch, ...]] = ()  # the patches that are known to work when they are repeated

    # Its files on this machine.

    @property
    def description(self) -> str:
        return f"{self.title}: {self.keeps}" if self.keeps else self.title

    @property
    def transport(self) -> str:
        """The name of the transport that reaches its nodes; "" if `find_settings` reads that from its files."""
        return ""

    @property
    def folder(self) -> str:
        """The name of a folder by which `by_path` recognises the path of its data directory."""
        return self.name

    @property
    def static(self) -> dict[str, Setting]:
        """The settings that are known without reading its files."""
        if not self.transport:
            return {"database": self.database}
        return {"transport": self.transport, "database": self.database}

    def find_settings(self, directory: str) -> dict[str, Setting]:
        """Read the settings that are not `static`, such as the servers, from the application's files in `directory`.

        Raises NotInstalled, AccessDenied.
        """
        raise NotImplementedError

    def find(self, variables: Mapping[str, str]) -> dict[str, Setting]:
        """The settings of its cluster on this machine. Raises NotInstalled, AccessDenied."""
        return self._find(variables)[1]

    def here(self, variables: Mapping[str, str]) -> Application:
        """Return a copy whose `home` is the application's directory on this machine.

        Raises NotInstalled, AccessDenied.
        """
        places = self._places(variables)
        home = places[0] if len(places) == 1 else self._find(variables)[0]
        is_below_root = bool(root(variables)) and not variables.get(self.variable)
        return replace(self, home=home, is_below_root=is_below_root)

    def _find(self, variables: Mapping[str, str]) -> tuple[str, dict[str, Setting]]:
        """The first of its directories in which `find_settings` succeeds, and the settings from there.

        Raises NotInstalled, AccessDenied.
        """
        directories = self._places(variables)
        failure: Exception = NotInstalled(f"there is no directory {' or '.join(directories)}")
        for directory in directories:
            try:
                if exists(directory):
                    return directory, {**self.static, **self.find_settings(directory)}
            except AccessDenied as error:
                failure = error
            except NotInstalled as error:
                if not isinstance(failure, AccessDenied):  # keep an earlier denial: it may be installed there
                    failure = error
        raise failure

    def _places(self, variables: Mapping[str, str]) -> list[str]:
        """The directories in which it may keep its files on this machine."""
        if named := variables.get(self.variable):
            return [named]
        return [root(variables) + path for path in self.directories]

    def data_directory(self, home: str) -> str:
        """The directory of dqlite's files below the application's `home`."""
        return os.path.join(home, self.data).rstrip("/")

    def data_directories(self, variables: Mapping[str, str]) -> list[str]:
        """The directories of dqlite's files on this machine, whether the node runs or not.

        Raises NotInstalled, AccessDenied.
        """
        places = [self.data_directory(place) for place in self._places(variables)]
        existing = [place for place in places if exists(place)]
        if not existing:
            raise NotInstalled(f"there is no data directory {' or '.join(places)} on this machine")
        return existing

    def root_for(self, former: str, variables: Mapping[str, str]) -> str:
        """Choose the directory on this machine into which a member's saved `files` belong.

        `former` is the directory from which they were saved. This machine may need another directory, as when a snap
        has replaced a package. If the application's environment `variable` is set, it decides. Otherwise, the first
        directory that exists is taken, and `former` is tried first. If none exists, the result is `former`.
        """
        roots = [self.files.root_of(self.data_directory(place)) for place in self._places(variables)]
        if variables.get(self.variable):
            return roots[0]
        return next(filter(os.path.isdir, [former, *roots]), former)

    def is_beside(self, files: Folder) -> bool:
        """Whether the file that `beside` names is next to this data directory, which marks it as this family's."""
        if not self.beside:
            return False
        try:
            files.open(self.beside).close()
        except OSError:
            return False
        return True

    def own_address(self, files: Folder) -> str:
        """The address of a data directory's node, by the application's files beside it; "" if they do not tell."""
        return ""

    def address_here(self) -> str:
        """The address of the node in `home`, on this machine; "" if the files there do not tell."""
        directory = self.data_directory(self.home)
        if address := self.own_address(Folder(directory)):
            return address
        try:  # go-dqlite's app describes its own node in this file
            return servers.read(f"file://{directory}/info.yaml").addresses[0]
        except ConfigurationError:
            return ""

    def local_members(self, files: Folder) -> list[ListedMember]:
        """The members according to the application's files beside a data directory. Raises OSError."""
        return []

    def certificates_here(self) -> list[ListedMember]:
        """The members whom its files in `home` trust, each with a `certificate` or a `fingerprint`. Raises OSError."""
        return [member for member in self.local_members(Folder(self.data_directory(self.home))) if member.certificate]

    def patches_here(self) -> list[str]:
        """The names of the patches that its files in `home` list as applied; none if they do not tell."""
        return []

    # Its database.

    @property
    def lists_certificates(self) -> bool:
        """Whether each member has a certificate of its own, which the HTTPS servers of the others look up."""
        return self.upgrade is not None

    def resemblance(self, tables: Collection[str]) -> int:
        """Rate how much a database with these tables looks like this application's.

        Returns 0 if it is not of this family, 2 if it is surely this application's, and otherwise 1.
        """
        if not any(sign.issubset(tables) for sign in self.signs):
            return 0
        if self.own_table and self.own_table in tables:
            return 2
        return 1

    def uses(self, database: str) -> bool:
        """Whether it keeps data in a database of this name."""
        return database == self.database

    @property
    def lock_effect(self) -> str:
        """A sentence about what happens to it while somebody else keeps the write lock."""
        return f"Meanwhile, {self.title} cannot save any change"

    def caches(self, table: str) -> bool:
        """Whether it notices a change that others make in this table only when it restarts."""
        return any(fnmatchcase(table, pattern) for pattern in self.cached_tables)

    def overlooks_restore_of(self, table: str) -> bool:
        """Whether it must restart to notice a restore of this table, which fires no triggers."""
        return self.caches(table)

    def knows_members_by(self, table: str) -> bool:
        """Whether this table says who its members are, so that restoring old rows could lock them out."""
        return table in self.member_tables

    def data_elsewhere(self, tables: Collection[str]) -> str:
        """Say in a sentence that most of its data is outside dqlite, if these tables show that; otherwise ""."""
        return ""

    def is_noise(self, table: str, changed: Iterable[str]) -> bool:
        """Whether the application changes these columns all the time, as with heartbeats."""
        if table in self.noise:
            return True
        columns = [f"{table}.{column}" for column in changed]
        return bool(columns) and all(column in self.noise for column in columns)

    def is_secret(self, table: str, column: str, row: Mapping[str, object]) -> bool:
        """Whether this column of a row is known to contain a password, a token or a private key."""
        if f"{table}.{column}" in self.secrets:
            return True
        if f"{table}.{column}" in self.secret_documents:
            fields = _FILLED_FIELD.findall(str(row.get(column)))
            known = self.secret_fields + self.secret_settings
            return any(field in known or _names_a_secret(field) for field in fields)
        if column == "value":  # a table of settings
            key = str(row.get("key", ""))
            has_password = "proxy" in key and _PASSWORD_IN_URL.search(str(row.get(column)))
            return key in self.secret_settings or bool(has_password or _SECRET.search(key))
        return _names_a_secret(column)

    def members_sql(self, tables: Tables) -> str:
        """The query for its own list of members; "" if the `member_tables` are not as we know them."""
        return ""

    def member(self, row: Sequence[Any]) -> ListedMember:
        """Read a row of the query from `members_sql`. Raises ValueError, TypeError.

        An override must look the state up among the known ones, so that any other becomes `MemberPhase.UNKNOWN`.
        """
        raise NotImplementedError

    def models_sql(self, tables: Tables) -> str:
        """The query for its other databases (Juju's models), each as owner, name and database; "" if it has none."""
        return ""

    # Its commands. Each is "" if there is none, or we do not know it.

    def dqshell(self, *words: str) -> str:
        """Build a command line of dqshell that works on this application's cluster."""
        if not self.home:  # the user has named the servers in another way
            return shell_command("dqshell", *words)
        return shell_command("dqshell", "-C", self.name, *words)

    def service(self, directory: str) -> Service:
        """The commands that start and stop it. `directory` is its own, or one below, and tells how it is installed."""
        return Service()

    def add_command(self) -> str:
        """The command with which a new member begins to join."""
        return ""

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        """The command that removes a member, whose `name` may be "". If it `is_lost`, it is not asked to help."""
        return ""

    def restore_command(self, name: str) -> str:
        """The command that ends the evacuation of a member, whose workloads were moved away or stopped."""
        return ""

    def recover_command(self, directory: str) -> str:
        """Its own command for a recovery, if `dqshell recover` must not do it.

        `directory` is the data directory, or "" if that is in its usual place.
        """
        return ""

    def repeat_patches_command(self, patches: Sequence[Patch]) -> str:
        """The command after which a member applies these of its `patches` again, at its next start."""
        return ""

    # Advice for a running cluster.

    def how_to_run(self, command: str, member: str = "one of the members") -> str:
        """Say where to run a command of its `tool`, as the end of a sentence.

        The place matters, because the tool talks to the daemon of the machine that it is on.
        """
        return f"go to {member}, and run:\n  {command}"

    def how_to_add(self) -> str:
        """Say where and how to add a member, as the end of a sentence."""
        return self.how_to_run(self.add_command())

    def how_to_remove(self, name: str, address: str, is_lost: bool) -> str:
        """Say where and how to remove a member, as the end of a sentence."""
        return self.how_to_run(self.remove_command(name, address, is_lost), "another member")

    def how_to_restart_all(self, at_once: bool = False) -> str:
        """The end of a sentence that says to restart every member, with the commands on lines of their own."""
        order = "on all members at the same time" if at_once else "on each member in turn"
        places = [self.home] if self.home else self.directories  # which tell how it is installed
        commands = dict.fromkeys(filter(None, (self.service(place).with_quorum().restart for place in places)))
        if not commands:
            return f"restart {self.title} {order}"
        if len(commands) == 1:
            return "\n  ".join([f"restart {self.title} {order}:", *commands])
        choices = [
            f"If {self.title} is {'' if 'snap' in command.split() else 'not '}installed as a snap, run:\n  {command}"
            for command in commands
        ]
        return f"restart {self.title} {order}. " + "\n".join(choices)

    def about_roles(self) -> str:
        """How to influence who votes, if it `manages` the members."""
        return ""

    def demotes(self, members: Sequence[ListedMember], addresses: Sequence[str]) -> str:
        """Why it would turn members at these `addresses` into spares again; "" if it would not."""
        return ""

    def cure_for_missing(self, member: ListedMember, nodes: int) -> str:
        """What to do about a member that only the application lists. `nodes`: the number of dqlite's members."""
        remove = self.how_to_remove_missing(member, nodes)
        when = f"Remove {member.name} from {self.title} only if it is gone for good, and is not to join again."
        return " ".join(filter(None, [when, self.removal_effect, f"To remove it, {remove}"]))

    def how_to_remove_missing(self, member: ListedMember, nodes: int) -> str:
        """Like `how_to_remove`, for a member that only the application lists."""
        remove = self.remove_command(member.name, member.address, is_lost=True)
        return self.how_to_run(remove, f"any member other than {member.name}")

    def how_to_forget(self, member: ListedMember, is_lost: bool) -> str:
        """Like `how_to_remove`, for a member that has not finished joining."""
        return self.how_to_remove(member.name, member.address, is_lost)

    def cure_for_unlisted(self, address: str, leader: str) -> str:
        """What to do about a member that only dqlite lists. `leader`: its name or address."""
        return f"Run:\n  {self.dqshell('remove', '--yes', address)}"

    def upgrade_sql(self, tables: Tables, member: ListedMember, newest: ListedMember) -> str:
        """The statement after which it stops waiting for the upgrade of a `member` that is gone.

        `newest` is a member that is upgraded already.
        """
        return ""

    # Recovery.

    def recovery_objection(self) -> str:
        """The advice with which `dqshell recover` refuses its data without --force; "" if there is no objection."""
        return ""

    @property
    def recover_options(self) -> tuple[str, ...]:
        """The options without which `dqshell recover` refuses its data."""
        return ("--force",) if self.recovery_objection() else ()

    def move_objection(self, tables: Collection[str]) -> tuple[str, str]:
        """Why a recovery cannot give its members new addresses, and what to do instead; both "" if it can."""
        return "", ""

    def correct_files(self, recovery: RecoveryFacts, suffix: str) -> list[str]:
        """Make its files beside the data directory agree with a recovery. Returns those that were changed.

        Keeps the old ones, with `suffix` after their names. Raises OSError.
        """
        return []

    def has_corrected(self, recovery: RecoveryFacts) -> bool:
        """Whether its files show that `correct_files` has succeeded in an earlier run. Raises OSError."""
        return True

    def restore_files(self, directory: str, suffix: str) -> None:
        """Undo `correct_files`. Raises OSError."""

    def steps_before_start(self, recovery: RecoveryFacts, is_corrected: bool) -> Iterator[NextStep]:
        """What to do after a recovery, before the leader starts. `is_corrected`: `correct_files` has succeeded."""
        yield from ()

    def steps_for_others(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        """What to do before the other remaining members start."""
        yield from ()

    def steps_for_lost(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        """What to do when the cluster runs again, so that the application forgets the lost members."""
        for member in recovery.lost:
            if command := self.remove_command(recovery.names.get(member.id, ""), member.address, is_lost=True):
                text = f"To remove the lost member {recovery.named(member)} from {self.title}, run"
                if "NAME" in command.split():
                    text += " this with the member's name (usually its host name) in place of NAME"
                yield NextStep(text, command)


PLAIN = Application("", "the program")
"""Any program that is none of the applications."""


def _names_a_secret(name: str) -> bool:
    return bool(_SECRET.search(name)) and not _REFERENCE.search(name)


def has_columns(tables: Tables, table: str, columns: str) -> bool:
    """Whether the table has all of these columns, which spaces separate."""
    return set(columns.split()).issubset(tables.get(table, ()))


def force_if(is_lost: bool) -> tuple[str, ...]:
    """The option with which an application's command removes a member without its help."""
    return ("--force",) if is_lost else ()
