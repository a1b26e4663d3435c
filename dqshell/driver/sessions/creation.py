"""Prevent databases from being created by mistake.

dqlite creates a database when it is opened, and then keeps it. A query on the mistyped name `libary` would leave a new
database behind. So if a database does not exist (see routing/databases.py), a session does not open it before a
statement that creates something, and that SQLite on this machine accepts. Until then the connection is "bare", and
statements are handled like this:

    statement                       action
    BEGIN, SAVEPOINT and the like   keep, and send when the database is opened
    a PRAGMA for the connection     keep, and send when the database is opened
    DROP ... IF EXISTS              ignore
    anything else                   open the database if this statement creates something, or one that follows soon;
                                    otherwise refuse: there is no such database

On dqlite 1.17.0 to 1.18.1, a second database crashes the nodes (MIXES_DATABASES). If the leader may have such a
release, every name is looked up, also in the library, and a database is created only if the user agrees.
"""

import logging
import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from threading import Lock
from typing import Protocol
lazy import sqlite3

from ...config import settings
from ...errors import ProgrammingError, Refused
from ...sqltext.parameters import parameter_names
from ...sqltext.statement import Statement
from ...system.deadline import Deadline
from ...wire.messages import ServerInfo
from ..node.connection import Connection, Unsent
from ..quirks.refusals import changes_schema_table
from ..quirks.releases import MIXES_DATABASES
from ..routing.cluster_cache import Databases
from ..routing.databases import look_up
from ..routing.member_releases import risk_of_another_database, some_member_runs
from ..routing.reply import Result
from .state import State
lazy from ..routing.database_names import which_databases

_log = logging.getLogger(__name__)


class Input(Protocol):
    """A statement or dot-command of a script."""

    @property
    def text(self) -> str: ...


_looking = Lock()
_POLL_SECONDS = 0.01
_MAX_TRIAL_STEPS = 1_000_000  # of SQLite's virtual machine: some 10 ms. A statement that needs more is accepted


class Creation:
    """Guards against creating `database` by mistake.

    `allowed` says whether a missing database may be created:

        True   Yes, by any statement.
        None   Yes, by a statement that creates something. The listener is told first, and may raise to refuse.
        False  No, so nothing is run in it. `listener.creates` is called with False, and raises the refusal.

    `known` has the names that were found in the cluster. Other names are looked up before they are opened. Without
    `known`, any name is opened where that harms no node. Session calls these arguments `create` and `databases`.

    `is_settled` becomes true when no statement needs a check any more, because the database exists or may be created.
    """

    def __init__(
        self, database: str | None, state: State, allowed: bool | None, known: Databases | None = None
    ) -> None:
        self._database = database or ""
        self._is_chosen = database is not None
        self._link = state.link
        self._transaction = state.transaction
        self._allowed = allowed
        self.is_settled = allowed is True
        self._known = known
        self._kept: list[str] = []  # statements that began a transaction on a bare connection
        self._other = ""  # the database that a server before 1.15.0 would open instead of this one
        self.behind: Sequence[Input] = ()  # the next statements of the script, if known

    @property
    def is_forbidden(self) -> bool:
        return self._allowed is False

    def may_open(self, leader: str, members: Sequence[ServerInfo]) -> bool:
        """Whether the database can be opened without creating it. Raises DatabaseError.

        `look_up` returns the name of the database that the server would open. If creating is forbidden, finding the
        name does not settle the matter: `check` must still refuse a database that is new and empty.
        """
        if not self._is_chosen:
            return False
        is_harmful = self._link.kind.may(MIXES_DATABASES) and not self._link.network.is_file
        if self._known is None and is_harmful:
            self._known = Databases(settings.databases())
        if self.is_settled or self._known is None:
            return True
        self._other = ""
        if not self._is_trusted(self._known, members, is_harmful):
            link = self._link
            with _one_at_a_time(link.limits.wait):
                opened = look_up(self._database, leader, members, link.network, self._known, link.listener, link.kind)
            if opened != self._database:
                self._other = opened
                return False
        self.is_settled = self._allowed is None
        return True

    def _is_trusted(self, known: Databases, members: Sequence[ServerInfo], is_harmful: bool) -> bool:
        """Whether the name needs no check. `is_harmful`: opening a missing database may crash the leader."""
        if not is_harmful:
            return known.has(self._database, members)
        is_of_application = self._link.network.has_database_of_application(self._database)
        return is_of_application or self._database in known.surely_there(members)

    def check(self, connection: Connection, statement: Statement) -> Result | None:
        """Check a statement that may create the database.

        Returns None if the caller is to send the statement, and a result if it was handled without a database. A
        database that is open but has never had a schema (`is_new`) also counts as one that is about to be created.

        Raises ProgrammingError (no such database), Refused, and DatabaseError if the connection fails.
        """
        if self._link.is_bare:
            if not self.may_open(connection.address, self._link.members):
                return self._run_without(connection, statement)
            self._open(connection)  # somebody else has created it in the meantime
        if self.is_settled or (self._allowed is None and not creates(statement)):
            return None
        if is_new(connection):
            self._announce()
        self.is_settled = True
        return None

    def _announce(self, only_if_risky: bool = False) -> None:
        """Tell the listener that the database is about to be created. It may refuse that by raising an error."""
        if self._allowed:
            return
        link = self._link
        risk = risk_of_another_database(link.kind, link.members, link.network)
        if only_if_risky and not risk and not self.is_forbidden:
            return
        if risk and self._allowed is None:
            if some_member_runs(MIXES_DATABASES, link.kind, link.members, link.network):
                link.listener.creates_at_risk(self._database, risk)
                return
            link.listener.danger(risk)  # a member does not answer, so its release is unknown
        link.listener.creates(self._database, self._allowed is None)

    def _run_without(self, connection: Connection, statement: Statement) -> Result | None:
        """Run a statement on a bare connection. Returns None if the database now exists and the statement must be
        sent."""
        link, transaction = self._link, self._transaction
        if not self._is_chosen:
            raise ProgrammingError("no database was chosen", advice=f"Choose one with `.use DATABASE`. {self._names()}")
        if self.is_forbidden:
            link.listener.creates(self._database, False)
        if not transaction.is_open:
            self._kept.clear()
        if statement.control and (transaction.is_open or statement.may_begin):
            self._kept.append(statement.sql)
            transaction.sent(statement)
            transaction.succeeded(statement)
        elif statement.is_local and statement.pragma is not None:
            link.keep(statement, statement.pragma[0], transaction.is_open)
        elif not _drops_if_exists(statement):
            self._create(connection, statement)
            return None
        return Result(connection.address)

    def _create(self, connection: Connection, statement: Statement) -> None:
        """Create the database for this statement, or for one behind it. Raises ProgrammingError, Refused."""
        reason = _obstacle(statement, (item.text for item in self.behind), self._link.settings.values())
        if reason is not None:
            advice = f"{self._names()} A new database begins with a CREATE statement."
            if self._link.kind.may(MIXES_DATABASES):
                advice += " On this release of dqlite, it also needs a yes, or the setting create=true."
            if reason and creates(statement):
                advice = (
                    "Correct the SQL. dqshell has tried it only on this machine's SQLite. If the SQL needs the "
                    "server's newer SQLite, set DQSHELL_CREATE=true to skip this check."
                )
            elif os.path.isfile(self._database):
                advice = f"To read the file of that name, name it as ./{self._database} instead."
            raise ProgrammingError(f"there is no database {self._database!r}{reason}", advice=advice)
        self._check_name()
        self._announce()
        self._make(connection)

    def create(self) -> None:
        """Create a database that is missing or new, for a command whose purpose is to fill it.

        Since that is what the user wants, the listener is asked only if creating may harm the server, or is forbidden.
        Raises Refused, DatabaseError.
        """
        assert self._link.connection is not None
        self._check_name()
        self._announce(only_if_risky=True)
        if self._link.is_bare:  # a remembered name, or that of an application, has been opened already
            with Unsent(self._link.connection):
                self._make(self._link.connection)

    def note_deletion(self) -> None:
        if self._known is not None:
            self._known.forget(self._database, self._link.members)

    def _check_name(self) -> None:
        if self._other:
            raise Refused(
                f"this server would confuse a database {self._database!r} with {self._other!r}",
                advice="Choose another name. Servers since 1.15.0 compare whole names.",
            )

    def _make(self, connection: Connection) -> None:
        _log.info("creating the database on %s", connection.address)
        self._open(connection)
        self.is_settled = True
        if self._known is not None:
            self._known.add(self._database, self._link.members)

    def _open(self, connection: Connection) -> None:
        """Open the database, and send the statements that began the transaction."""
        self._link.open()
        while self._kept:
            connection.exec(self._kept.pop(0))

    def _names(self) -> str:
        """The names of known databases in words, or how to find them."""
        return which_databases(self._known.names(self._link.members) if self._known else [], self._database)


@contextmanager
def _one_at_a_time(seconds: float) -> Iterator[None]:
    """Wait so long for the look-up of another thread, whose result may spare the nodes a further copy.

    The lock is polled, because a wait for it would block all greenlets if gevent has not patched it.
    """
    deadline = Deadline(seconds)
    while not (has_lock := _looking.acquire(blocking=False)) and deadline.pause(_POLL_SECONDS):
        pass
    try:
        yield
    finally:
        if has_lock:
            _looking.release()


def _drops_if_exists(statement: Statement) -> bool:
    return statement.verb == "DROP" and statement.target is not None and statement.target.is_conditional


def is_new(connection: Connection) -> bool:
    """Whether the open database is empty and always was. Raises DatabaseError if the connection fails."""
    return connection.query("PRAGMA schema_version").fetchall() == [(0,)]


# Servers say that a statement is wrong only after they have created the database for it. So we try statements on an
# empty database of SQLite on this machine.


def creates(statement: Statement) -> bool:
    """Whether a statement that succeeds creates something in the database."""
    if statement.verb == "INSERT" and statement.mentions("sqlite_"):  # that is how a dump creates a virtual table
        return changes_schema_table(statement)
    return statement.verb == "CREATE" and not statement.is_local


def _obstacle(statement: Statement, behind: Iterable[str], pragmas: Iterable[Statement] = ()) -> str | None:
    """Why these statements would create nothing in an empty database; None if they would create something.

    The reason is appended to "there is no database X", and is "" if that says it all.
    `pragmas` are those before them. Dot-commands among those `behind` are skipped.
    """
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as trial:
        trial.set_progress_handler(lambda: 1, _MAX_TRIAL_STEPS)
        rest = (text for text in behind if not text.startswith((".", "\\")))
        try:
            for one in *pragmas, statement:
                _try(one, trial)
            while not creates(statement):
                statement = Statement(next(rest))
                _try(statement, trial)
        except StopIteration:
            return ""
        except (ProgrammingError, sqlite3.Error, ValueError) as error:
            if str(error).startswith("no such table"):  # the missing database explains that
                return ""
            return f", and dqshell has not created it, because the SQL would fail: {error}"
    return None


def _try(statement: Statement, trial: sqlite3.Connection) -> None:
    """Check a statement by compiling it. CREATE is run, because the next statements may need the result. Raises the
    error."""
    if statement.pragma is not None and statement.pragma[0] == "writable_schema":
        trial.execute(statement.sql)
    if statement.control or statement.pragma or not statement.verb:
        return
    sql = statement.sql.encode("utf-8", "replace").decode()
    if statement.verb not in ("CREATE", "EXPLAIN"):
        sql = f"EXPLAIN {sql}"
    try:
        trial.execute(sql)
    except sqlite3.ProgrammingError:
        # Python complains of missing parameters only after SQLite has compiled the statement, so the SQL is valid.
        if not parameter_names(sql):
            raise
    except sqlite3.OperationalError as error:
        if str(error) != "interrupted":  # by our limit on steps, in a long CREATE ... AS
            raise
