"""Tell whether DUMP is safe on servers that crash when they copy a shrunk database (CRASHES_ON_DUMP), and make it so.

DUMP is the request by which a backup gets a copy of a database from a node. From dqlite 1.18.3 on, it can crash that
node after a VACUUM, as long as the VACUUM is only in the node's write-ahead log (WAL). So commands that make copies
first ask the leader for the `Shape` of the database. For example, a database of 200 pages with 5 tables and indexes is
safe if its schema version is 5. If that is 6, a VACUUM cannot be ruled out.

The danger begins when a node applies the transaction that makes a database smaller, and ends with that node's next
checkpoint, which it makes when its WAL has 1,000 pages. No request shows either. But the leader's answers rule the
danger out in two cases, unless auto_vacuum is on, with which any transaction can shrink the database:

    never vacuumed  Each CREATE and each VACUUM counts in the schema's version, and that equals the number of objects.
                    ALTER and DROP would spoil that. So after them, dqshell sets the version to the number of objects
                    plus a multiple of _VERSIONS_PER_LEAP, which is a "leap" (see `keeping_copies_safe`).
    1,000 pages     The database has at least that many. VACUUM writes every page that remains, and a database grows by
                    writing pages. So there was a checkpoint, unless a reader held it up, and only a leader has readers.
                    But a follower that lags may not have reached that checkpoint (see node_data/copying/followers.py).

Up to 1.18.7, no reader can have held the checkpoint up if the database has _MAX_WAL_PAGES or more. With a WAL that
long, the leader would have crashed instead of answering us (releases.DIES_OF_READERS). Later releases have no
such limit.

LXD 6 drops and creates its triggers at each start, after which the schema version cannot rule a VACUUM out.
"""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Any, NamedTuple, Protocol

from ...errors import Abandoned, Error, Interrupted
from ...errors.classes import PartlyDone
from ...errors.facts import Effect
from ...shell_command import shell_command
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ..node.connection import Connection
from .releases import CRASHES_ON_DUMP, Releases
from .write_lock import when_unlocked
lazy from .declared_types import UntypedQuery

_log = ModuleLog(__name__)

CHECKPOINT_PAGES = 1000
PADDING = "4.2 MB of free pages"
_MAX_WAL_PAGES = 8200
_VERSIONS_PER_LEAP = 1 << 20  # versions of the schema; far more than statements bring about
_MAX_LEAPS = 2047  # the version has 31 bits

# A virtual table makes its shadow tables with CREATE statements, so these count like any others.
SHAPE = """SELECT page_count, page_size, auto_vacuum, schema_version, user_version OR application_id,
    (SELECT count(*) FROM sqlite_master WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*')
    FROM pragma_page_count, pragma_page_size, pragma_auto_vacuum, pragma_schema_version, pragma_user_version,
    pragma_application_id"""


def next_version(row: Sequence[object]) -> int:
    """The next schema version that says the same about a VACUUM as the present one, given the answer to SHAPE."""
    shape = Shape.from_row(row)
    if shape.was_never_vacuumed:
        return shape.next_unvacuumed_version
    return shape.schema_version + 1


def how_to_rule_out_lag(database: str) -> str:
    """The end of a sentence on how to make sure that followers do not lag, without asking them for a copy."""
    check = shell_command("dqshell", "health", "--write", "--", database)
    return f"check that the followers have caught up (with only two members, on the follower's machine):\n  {check}"


def how_to_end_auto_vacuum(database: str) -> str:
    command = shell_command("dqshell", "sql", "--", database, "PRAGMA auto_vacuum=NONE; VACUUM")
    return f"To turn auto_vacuum off, run:\n  {command}"


class Shape(NamedTuple):
    """The size and the schema version of a database, and the other facts that decide whether DUMP is safe."""

    pages: int
    page_size: int
    auto_vacuum: bool
    is_blank: bool  # nothing was ever written to it
    schema_version: int
    objects: int  # tables, indexes, views and triggers

    @classmethod
    def of(cls, leader: Connection) -> Shape:
        """Ask about the open database. Raises DatabaseError."""
        return cls.from_row(when_unlocked(leader, lambda: leader.query(SHAPE)).fetchall()[0])

    @classmethod
    def from_row(cls, row: Sequence[object]) -> Shape:
        """Read the answer to SHAPE."""
        pages, page_size, auto_vacuum, version, is_marked, objects = (int(str(value)) for value in row)
        is_blank = not (version or is_marked)  # `is_marked`: it has a user_version or an application_id
        shape = cls(pages, page_size, bool(auto_vacuum), is_blank, version, objects)
        _log.debug("DUMP of this database is %s", f"dangerous: {shape.danger}" if shape.danger else "safe")
        return shape

    @property
    def was_never_vacuumed(self) -> bool:
        return self.schema_version % _VERSIONS_PER_LEAP == self.objects

    @property
    def next_unvacuumed_version(self) -> int:
        """The next version of the schema that rules out a VACUUM."""
        leaps = self.schema_version // _VERSIONS_PER_LEAP % _MAX_LEAPS + 1
        return leaps * _VERSIONS_PER_LEAP + self.objects

    @property
    def is_large(self) -> bool:
        """Whether the database is so large that a VACUUM, which writes every page, would have made a checkpoint due."""
        return self.pages >= CHECKPOINT_PAGES and not self.auto_vacuum

    @property
    def may_await_checkpoint(self) -> bool:
        """Whether a reader may have kept a VACUUM of this large database in the WAL of a leader up to 1.18.7."""
        return not self.was_never_vacuumed and self.pages < _MAX_WAL_PAGES

    @property
    def danger(self) -> str:
        """Why DUMP may crash a node; "" if it is safe."""
        if self.auto_vacuum:
            return "this database has auto_vacuum, so any transaction may have made it smaller"
        if self.is_large or self.was_never_vacuumed:
            return ""
        return "dqshell cannot rule out that a VACUUM has shrunk this database"

    @property
    def needs_padding(self) -> bool:
        """Whether there is a danger that more pages would end (see `pad`)."""
        return bool(self.danger) and not self.auto_vacuum


class _Session(Protocol):
    @property
    def kind(self) -> Releases: ...

    def run(self, sql: str | Statement) -> Any: ...

    def atomic(self, *, write: bool) -> AbstractContextManager[object]: ...


def _shape_of(session: _Session) -> Shape:
    return Shape.from_row(session.run(UntypedQuery(SHAPE)).fetchall()[0])


def pad(session: _Session) -> bool:
    """Add free pages to a small database, unless that is needless or cannot help. Returns whether it has. Raises Error.

    No request brings a checkpoint about, but a commit of CHECKPOINT_PAGES does. So one transaction fills a table with
    that many pages, and drops it again. No other client ever sees the table. The pages stay in the database as free
    ones, by which later commands can tell that the danger is over. That also ends CRASHES_ON_SHRUNK_SNAPSHOTS.
    """
    if not _shape_of(session).needs_padding:
        return False
    with session.atomic(write=True):
        session.run("CREATE TABLE dqshell_pad AS SELECT zeroblob(4200000)")
        session.run("DROP TABLE dqshell_pad")
    return True


def after_vacuum(error: Error) -> Error:
    """The error of a padding that has followed a VACUUM. It has the outcome of the VACUUM."""
    failure = error if isinstance(error, (Interrupted, Abandoned)) else PartlyDone(error.reason, code=error.code)
    return failure.amended(
        Effect.APPLIED,
        context=f"VACUUM has run, but dqshell could not add {PADDING} afterwards",
        advice="Run VACUUM again. Until then, a node may crash.",
        statement=None,
        stays=True,
    )


@contextmanager
def keeping_copies_safe(session: _Session) -> Iterator[None]:
    """Around our own ALTER and DROP, inside a transaction, so that they do not look like a VACUUM. Raises Error.

    Otherwise, the database could no longer be copied from followers. So if there was no VACUUM before, the version
    advances to the next one that says so. With 5 objects at version 5, a DROP leaves 4 objects at version 6, and we set
    2**20 + 4. Setting it back to 4 would make other connections trust a schema that they have cached earlier.
    """
    was_safe = session.kind.may(CRASHES_ON_DUMP) and _shape_of(session).was_never_vacuumed
    yield
    if was_safe:
        shape = _shape_of(session)
        if not shape.was_never_vacuumed:
            session.run(f"PRAGMA schema_version={shape.next_unvacuumed_version}")
