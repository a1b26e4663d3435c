"""Restore an SQLite file into a database of a running cluster: in one transaction if it fits, otherwise in batches.

dqlite has no request that loads a file, so the tables are created and filled with SQL. `plan` compares the file with
the database, and returns a Restore. The command shows its summary and warnings, and then calls `carry_out`.

The leader keeps everything that a transaction has written in memory until its COMMIT, which becomes one entry in the
log of every node. If that is too large, the leader loses the leadership. So the sizes decide:

    the file    the old content    what happens
    10 MiB      any                one transaction replaces everything
    100 MiB     100 MiB            batches load it beside the old tables, and a last transaction "swaps" both
    300 MiB     300 MiB            too large together: the old content is saved to a file, and dropped first

Commit tokens (exactly_once) are numbers that transactions write into a small table. If the session has them, they tell
whether a COMMIT without an answer was applied, and a transaction that was lost with its leader is repeated. Batches
need them (see batched_restore.py). The table of tokens is never restored or dropped, because old tokens would give
wrong answers.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from ...driver import Session
from ...driver.quirks.releases import COMPARES_BEGINNINGS
from ...driver.routing.databases import find, may_confuse
from ...driver.routing.member_releases import risk_of_another_database
from ...driver.sessions.exactly_once.token import TABLE_EXISTS
from ...errors import DatabaseError, Interrupted, Outcome, OutcomeUnknown, Refused, TransactionLost
from ...node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE, is_marker
from ...sql.loads import ask
from ...system.module_log import ModuleLog
from ...system.progress import ReportProgress, ignore
from ...wording import counted, listed, noun_and_names, plural, readable_size
from .batched_restore import BatchedRestore
from .contents import UTF8, FileValues
from .loading import BackupLoader
from .restoring_session import RestoringSession
from .sqlite_file import SqliteFile
from .staging import drop_leftovers
from .trial import try_schema

_log = ModuleLog(__name__)

MAX_ONE_TRANSACTION_BYTES = 16 << 20
"""The largest size in bytes that is restored in one transaction."""

MAX_OLD_AND_NEW_BYTES = 450 << 20
"""The size in bytes beyond which old and new content together must not make a database grow.

It never shrinks by itself, every node keeps it in memory, and recent releases send no node more than 500 MiB.
"""

CLEANING_UP = "drop the tables of unfinished restores"

_AUTO_VACUUM_FULL = 1
_SERVER_PAGE_BYTES = 4096  # servers use no other
_RESTORED_INTERNALS = ("sqlite_sequence", "sqlite_stat1")
_NOTABLE_SIZE_RATIO = 1.1  # how many times larger a swap must leave the database for us to name the other way
_MAX_LISTED_NAMES = 10


def plan(
    session: Session, source: SqliteFile, force: bool, is_backup: bool = False, progress: ReportProgress = ignore
) -> Restore:
    """Compare the file with the database. Raises Refused if something must not be replaced.

    `force` allows replacing a database that is not empty. `is_backup` says that the file is restored exactly. In any
    other file, words such as "true" in a BOOLEAN column are converted to numbers (see FileValues).
    """
    present = content_of(session)
    check_name(session)
    if present and not force:
        # No other name is suggested, because some servers do not survive a second database.
        advice = (
            "Nothing was restored. Add --force to replace the whole content of the database, or --table to restore "
            "single tables. At the prompt, the form with --force is `.restore --force FILE`."
        )
        raise Refused(
            f"database {session.database!r} is not empty: it has {listed(present, _MAX_LISTED_NAMES)}", advice=advice
        )
    return Restore(source, FileValues(source, is_backup, progress), session, present, force)


def content_of(session: Session) -> list[str]:
    """The names of the user's tables and views. Raises Error."""
    if session.is_missing():
        return []
    return RestoringSession(session).content()


def unfinished_restores(session: Session) -> list[str]:
    """The markers of the restores that are running in the database, or have stopped. Raises Error."""
    if session.is_missing():
        return []
    return [item.name for item in RestoringSession(session).objects() if is_marker(item.name)]


def clean_up(session: Session, markers: Sequence[str]) -> None:
    """Drop what these restores have loaded. One that still runs then fails, and changes nothing. Raises Error."""
    restoring = RestoringSession(session)
    restoring.commit(partial(drop_leftovers, restoring, markers), again=True)


def check_name(session: Session) -> None:
    """Refuse a name for which the server has opened another database.

    Old servers compare only the beginnings of names, and so may confuse "shop" with "shop2". `kind.may(FLAW)` is true
    if the server's release may have that flaw.
    """
    leader = session.node or session.addresses[0]
    if not session.kind.may(COMPARES_BEGINNINGS) or not may_confuse(session.database, leader, session.network):
        return
    opened = find(session.database, leader, session.members, session.network)
    if opened not in ("", session.database):
        raise Refused(
            f"this server would confuse a database {session.database!r} with {opened!r}",
            advice="Choose another name. Servers since 1.15.0 compare whole names.",
        )


class Restore:
    """A planned restore of the file `source` into the database of a session.

    replaces    the tables and views that are dropped
    unfinished  the marker tables of other restores (see unfinished_restore.py), whose tables are dropped, too
    no_swap     why the old content must be dropped first; "" if it stays until the new one is whole
    must_save   the caller must back up the old content first. False if `replaces` has UNFINISHED_TABLE, because
                the old content is then only what an unfinished restore has left

    `_plain` is the user's session, and `_session` is the RestoringSession around it. `_makes_tokens` says that the
    table of commit tokens does not exist yet, and is created for the batches.
    """

    restored = "the whole file"  # for messages
    can_save_first = True

    def __init__(
        self, source: SqliteFile, contents: FileValues, session: Session, replaces: Sequence[str], force: bool
    ) -> None:
        self.source = source
        self.contents = contents
        self.database = session.database
        self.replaces = list(replaces)
        self.in_batches = source.size > MAX_ONE_TRANSACTION_BYTES
        self.unfinished = unfinished_restores(session)
        self._force = force
        self._plain = session
        self._session = RestoringSession(session)
        self._encoding, self._auto_vacuum = contents.encoding, 0  # of the database
        self._size = self._old_size = 0  # in bytes: of the database, and of its content
        self._makes_tokens = False
        # A database `is_new` if nothing was ever written to it, so there is nothing to measure.
        if not session.is_missing() and not session.is_new():
            try:
                self._measure()
            except DatabaseError as error:
                raise error.amended(context="nothing was restored") from None
        self.no_swap = self._why_no_swap()
        self.must_save = bool(self.no_swap) and UNFINISHED_TABLE not in replaces
        self.loading = BackupLoader(self._session, source, contents, self._encoding)

    def _measure(self) -> None:
        """Read the database's `_encoding`, `_auto_vacuum` and `_size`, and the `_old_size` of its content."""
        [(encoding, *numbers)] = ask(
            self._plain,
            """SELECT encoding, auto_vacuum, page_count * page_size, (page_count - freelist_count) * page_size
            FROM pragma_encoding, pragma_auto_vacuum, pragma_page_count, pragma_page_size, pragma_freelist_count""",
        )
        self._encoding = str(encoding)
        self._auto_vacuum, self._size, self._old_size = (int(str(number)) for number in numbers)
        if self.unfinished:  # that restore's tables do not count, so take the size that it noted at its start
            self._old_size = int(str(self._session.value(f"SELECT old_size FROM {self.unfinished[0]}") or 0))

    def _replaced_size(self) -> int:
        """The bytes that the restore replaces. A restore of single tables overrides this."""
        return self._old_size

    def _why_no_swap(self) -> str:
        """Say why the old content must be dropped before the new one is loaded; "" if it can stay until the swap.

        Old content that fits into one transaction can always stay. Larger content cannot in two cases. With
        auto_vacuum=FULL, the commit that drops the old tables would also move the new pages into the freed space. And
        the old and the new content together must not make the database grow beyond MAX_OLD_AND_NEW_BYTES.
        """
        if not self.in_batches or not self.replaces or self._replaced_size() <= MAX_ONE_TRANSACTION_BYTES:
            return ""
        if self._auto_vacuum == _AUTO_VACUUM_FULL:
            return f"{self.database} has auto_vacuum, and cannot replace so much data in one commit"
        both = self._old_size + self.source.size
        if both > max(MAX_OLD_AND_NEW_BYTES, self._size):  # if both fit into its present size, it does not grow
            return (
                f"{self.database} would grow to {readable_size(both)} with both the old and the new content, which is "
                f"above dqshell's fixed limit of {readable_size(MAX_OLD_AND_NEW_BYTES)}"
            )
        return ""

    def save_first(self) -> None:
        """Apply --save-first: plan to save the old content, and to drop it before the batches, even if both fit."""
        self.must_save = bool(self.replaces) and UNFINISHED_TABLE not in self.replaces
        if self.in_batches and self.must_save and not self.no_swap:
            self.no_swap = f"you have chosen --save-first for {self.database}"

    def growth(self, will: str = "will") -> Iterator[str]:
        """How large a restore in batches leaves the database, and what stays of the old content.

        Nothing is said with auto_vacuum=FULL, because each commit then removes the free pages.
        """
        if not self.in_batches or not self.replaces or self._auto_vacuum == _AUTO_VACUUM_FULL:
            return
        # Free pages are used first. The file's rows may need fewer pages than they have there.
        least = max(self._size, self.source.size)  # the size afterwards if the old content is dropped first
        after = least if self.no_swap else max(self._size, self._old_size + self.source.size)
        now, where = readable_size(self._size), "in the memory of every node and in later backups"
        if readable_size(after) == now:
            yield f"{self.database} {will} keep its size of about {now}, {where}"
        else:
            yield (
                f"{self.database} {will} grow from {now} to as much as {readable_size(after)}, {where}. The database "
                "does not shrink by itself"
            )
        yield (
            f"the replaced rows may stay readable in the unused space of {self.database} and of its later backups, "
            "until new rows overwrite them. This matters only if the old rows contain secrets"
        )
        if self.can_save_first and after > least * _NOTABLE_SIZE_RATIO:
            yield (
                f"to limit {self.database} to about {readable_size(least)}, use --save-first. That option saves the "
                "old tables to a file, and drops them before it loads the new ones. Programs then find no tables "
                "until the restore has finished"
            )

    def summary(self, will: str = "will") -> str:
        """What is restored, and what is dropped. A dry run gives "would" as `will`, also for the other messages."""
        tables = [table for table in self.source.tables if not table.is_shadow]
        # The total includes the rows of shadow tables, because those are the rows of a virtual table.
        total = self.loading.total
        content = f"{counted(len(tables), 'table')}, {total} {plural(total, 'row')}"
        manner = "in batches" if self.in_batches else "in one transaction"
        text = f"{self.source.name} ({content}) {will} be restored into {self.database}, {manner}"
        if self.replaces:
            text += f"; everything in {self.database} {will} be dropped: {listed(self.replaces, _MAX_LISTED_NAMES)}"
        return text

    def steps(self) -> Iterator[str]:
        if self.unfinished:
            yield CLEANING_UP
        if self.must_save:
            yield "save the old content to a file"
        if not self.in_batches:
            yield "replace the content in one transaction"
            return
        if self.no_swap:
            yield "drop the old content"
        yield "load the tables in batches, under other names"
        yield "swap the tables in one transaction"

    def warnings(self, will: str = "will") -> Iterator[str]:
        """The risks of this restore, each as a message for the user."""
        if self.contents.harmful:
            yield (
                f"some values in {_the_columns(self.contents.harmful)} do not fit the declared type, and are restored "
                "as they are. dqshell can read them, but a server crashes when another client selects them. Find "
                "them with typeof(), and correct them before other clients read them. BOOLEAN takes only integers, "
                "and DATE, DATETIME and TIMESTAMP take only integers and text"
            )
        if self.source.may_miss_its_wal:
            yield (
                f"{self.source.name} may lack the latest changes, because it is in WAL mode but came without a -wal "
                "file. If it was taken from a database that a program has open, close that program, and copy the "
                "database again"
            )
        if self.no_swap:
            fate = "saved to a file, and dropped first" if self.must_save else "dropped first"
            yield (
                f"programs {will} find no tables until the restore has finished. The old content {will} be {fate}, "
                f"because {self.no_swap}"
            )
        if warning := self._plain.load.take_warning(self.source.size):
            yield warning

    def notices(self, will: str = "will") -> Iterator[str]:
        """What else happens, and in what the database will differ from the file. Raises Error."""
        yield from self.source.unchecked
        if self.unfinished:
            yield (
                f"{self.database} has the temporary tables of an earlier, unfinished restore, which {will} be "
                f"dropped. If that earlier restore is still running, it {will} fail"
            )
        if self.contents.converted:
            yield (
                f"the restore converts words in {_the_columns(self.contents.converted)}, because the type BOOLEAN "
                "cannot hold text. Words such as 'true' and 'false' become 1 and 0, and an empty text becomes NULL"
            )
        if self._encoding != self.contents.encoding:
            yield (
                f"the texts are converted from {self.contents.encoding} to {self._encoding}, because {self.database} "
                "cannot change its encoding"
            )
        yield from self._left_out()

    def _left_out(self) -> Iterator[str]:
        """Yield what the database does not get from the file.

        Servers use only one page size, and most can fail after auto_vacuum has shrunk a database (see CANNOT_SHRINK
        and CRASHES_ON_DUMP).
        """
        if self.source.staged:
            yield f"{self.source.name} has the temporary tables of an unfinished restore, which are left out"
        internals = [table.name for table in self.source.schema.objects("table") if table.is_internal]
        parts = [f"table {name}" for name in internals if name not in _RESTORED_INTERNALS]
        for name, present in ("auto_vacuum", self._auto_vacuum), ("page_size", _SERVER_PAGE_BYTES):
            if self.source.setting(name) != present:
                parts.append(f"setting {name}")
        if parts:
            yield f"the restore leaves out the file's {listed(parts)}. This does not affect the rows of your tables"

    def try_out(self) -> str:
        """Find out whether the server can make the tables, views and indexes. Changes nothing. Raises Error.

        Opening a missing database creates it. That must be avoided in a read-only session, and on releases that a
        second database may harm. The trial then uses another database that is known to exist, if there is one.

        Returns what was not checked, and why; or "".
        """
        plain = self._plain
        database: str | None = self.database
        if plain.is_missing() and (
            plain.readonly or risk_of_another_database(plain.kind, plain.members, plain.network)
        ):
            known = plain.databases.surely_there(plain.members) if plain.databases else []
            database = next(iter(known), None)
        if database is None:
            return "the tables, because that would create the database"
        statements = self.source.definitions + [index.sql for index in self.source.indexes]
        with plain.network.connect(plain.node or plain.addresses[0]) as leader:
            leader.open(database)
            leader.timeout = max(leader.timeout, plain.limits.busy)
            if try_schema(leader, statements, self.source.name, self.database, plain.readonly):
                return ""
        return "the virtual tables and the indexes with expressions, because this session is read-only"

    def prepare(self) -> None:
        """Clean up after other restores. Call it before commit tokens are turned on for the batches. Raises Error."""
        if self.unfinished:
            clean_up(self._plain, self.unfinished)
        if self.in_batches and not self._plain.exactly_once:
            self._makes_tokens = self._plain.is_missing() or not self._session.value(TABLE_EXISTS)

    def carry_out(self, progress: ReportProgress, saved: str = "") -> int:
        """Restore the file, and return the number of rows. With `must_save`, `saved` is the path of the backup.

        Raises Error, whose outcome is that of the whole restore.
        """
        _log.info("restoring %d rows into %s", self.loading.total, self.database)
        self._session.progress = progress
        if self._plain.is_new():
            self._plain.creation.create()
            if self._encoding != UTF8:  # it can be chosen only before the first table is created
                self._plain.run(f"PRAGMA encoding='{self._encoding}'")
        if self.in_batches:
            self.try_out()  # the batches create no virtual table, so they would not notice a missing module
        self._load(saved)
        _log.info("restored %d rows into %s", self.loading.read, self.database)
        return self.loading.read

    def _load(self, saved: str) -> None:
        try:
            if self.in_batches:
                batches = BatchedRestore(
                    self.loading, self.replaces, self._force, empties=bool(self.no_swap), saved=saved
                )
                batches.run(self._old_size, self._makes_tokens)
            else:
                self._session.commit(self._replace_at_once, again=self._session.exactly_once)
        except (TransactionLost, Interrupted) as error:
            advice = f"{self.database} is as it was. It is safe to run the restore again."
            if error.outcome is Outcome.APPLIED:
                advice = f"{self.restored.capitalize()} was restored into {self.database}."
            raise error.amended(advice=advice) from None
        except OutcomeUnknown as error:
            advice = error.advice  # with commit tokens, it says how to settle the transaction
            if not self._session.exactly_once:
                advice = (
                    f"Wait until another write to {self.database} has succeeded, and then check its tables before you "
                    "run the restore again."
                )
            raise error.amended(advice=f"Either {self.restored} was restored, or nothing was. {advice}") from None

    def _replace_at_once(self) -> None:
        self.loading.check_unchanged(self.replaces)
        self.loading.replace_at_once()


def _the_columns(names: Sequence[str]) -> str:
    return f"the {noun_and_names('column', names, _MAX_LISTED_NAMES)}"
