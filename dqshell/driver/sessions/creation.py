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

With the setting `create`, nothing is refused. A statement that may leave something behind opens the database. Any
other, such as a read, is answered by an empty database on this machine (stand_in.py).

On dqlite 1.17.0 to 1.18.1, a second database crashes the nodes (MIXES_DATABASES). If the leader may have such a
release, every name is looked up, also in the library, and a database is created only if the user agrees.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from threading import Lock
from typing import Protocol

from ...config import settings
from ...errors import ProgrammingError, Refused
from ...errors.classes import NotSent
from ...shell_command import exact_command
from ...sqltext.statement import Statement
from ...system.deadline import Deadline
from ...system.module_log import ModuleLog
from ...wire.messages import ServerInfo
from ...wire.values import Value
from ..node.connection import Connection, Unsent
from ..quirks.releases import CRASHES_ON_DUMP, MIXES_DATABASES
from ..routing.cluster_cache import Databases
from ..routing.databases import look_up
from ..routing.member_releases import risk_of_another_database, some_member_runs
from ..routing.reply import Result
from .state import State
lazy from ..routing.database_names import which_databases
lazy from .stand_in import answer, creates, needs_database, obstacle

_log = ModuleLog(__name__)


class Input(Protocol):
    """A statement or dot-command of a script."""

    @property
    def text(self) -> str: ...


_looking = Lock()
_POLL_SECONDS = 0.01


class Creation:
    """Guards against creating `database` by mistake.

    `allowed` says whether a missing database may be created:

        True   Yes, without a word, by any statement that an empty database cannot answer.
        None   Yes, by a statement that creates something. The listener is told first, and may raise to refuse.
        False  No, so nothing is run in it. `listener.creates` is called with False, and raises the refusal.

    `known` has the names that were found in the cluster. Other names are looked up before they are opened. Without
    `known`, any name is opened where that harms no node. Session calls these arguments `create` and `databases`.

    `is_settled` becomes true when no statement needs a check any more, because the database is there.
    `kept` are the statements that began the transaction on a bare connection, and are still to be sent.
    """

    def __init__(
        self, database: str | None, state: State, allowed: bool | None, known: Databases | None = None
    ) -> None:
        self._database = database or ""
        self._is_chosen = database is not None
        self._link = state.link
        self._transaction = state.transaction
        self._allowed = allowed
        self.is_settled = False
        self._known = known
        self.kept: list[str] = []
        self._has_seen_it_empty = False  # whether that transaction has seen an empty database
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
        # On the newest releases, the only way to look a name up is to open it.
        if self._allowed and (self._known is None or self._link.kind.may(CRASHES_ON_DUMP)):
            self.is_settled = True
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
        self.is_settled = not self.is_forbidden
        return True

    def _is_trusted(self, known: Databases, members: Sequence[ServerInfo], is_harmful: bool) -> bool:
        """Whether the name needs no check. `is_harmful`: opening a missing database may crash the leader."""
        if not is_harmful:
            return known.has(self._database, members)
        is_of_application = self._link.network.has_database_of_application(self._database)
        return is_of_application or self._database in known.surely_there(members)

    def check(self, connection: Connection, statement: Statement, values: Sequence[Value]) -> Result | None:
        """Check a statement that may create the database.

        Returns None if the caller is to send the statement, and a result if it was handled without a database. A
        database that is open but has never had a schema (`is_new`) also counts as one that is about to be created.

        Raises ProgrammingError (no such database), Refused, and DatabaseError if the connection fails.
        """
        if not self._transaction.is_open:
            self.kept.clear()
            self._has_seen_it_empty = False
        if self._link.is_bare:
            if not self.may_open(connection.address, self._link.members):
                return self._run_without(connection, statement, values)
            self._link.open()  # somebody else has created it in the meantime
        self._begin(connection)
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

    def _run_without(self, connection: Connection, statement: Statement, values: Sequence[Value]) -> Result | None:
        """Run a statement on a bare connection. Returns None if the database now exists and the statement must be
        sent."""
        link, transaction = self._link, self._transaction
        if not self._is_chosen:
            raise ProgrammingError("no database was chosen", advice=f"Choose one with `.use DATABASE`. {self._names()}")
        if self.is_forbidden:
            link.listener.creates(self._database, False)
        if statement.control and (transaction.is_open or statement.may_begin):
            self.kept.append(statement.sql)
            transaction.sent(statement)
            transaction.succeeded(statement)
        elif statement.is_local and statement.pragma is not None:
            link.keep(statement, statement.pragma[0], transaction.is_open)
        elif self._allowed:
            return self._answer_or_create(connection, statement, values)
        elif not _drops_if_exists(statement):
            self._create(connection, statement)
            return None
        return Result(connection.address)

    def _answer_or_create(self, connection: Connection, statement: Statement, values: Sequence[Value]) -> Result | None:
        """Answer as an empty database would. If that is not possible, create the database, and return None."""
        if not needs_database(statement):
            self._has_seen_it_empty = self._transaction.is_open
            if result := answer(statement, values, self._link.settings.values(), connection.address):
                return result
        self._check_name()
        self._make(connection)
        return None

    def _create(self, connection: Connection, statement: Statement) -> None:
        """Create the database for this statement, or for one behind it. Raises ProgrammingError, Refused."""
        reason = obstacle(statement, (item.text for item in self.behind), self._link.settings.values())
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
                path = self._database if "/" in self._database else f"./{self._database}"
                advice = f"To open the file of that name, run `{exact_command('dqshell', path)}`."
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
        if "/" in self._database and os.path.isfile(self._database):
            raise Refused(
                f"{self._database} is a file on this machine, and not a database of the cluster",
                advice="Name a database of the cluster. dqshell does not change SQLite files.",
            )

    def _make(self, connection: Connection) -> None:
        _log.info("creating the database on %s", connection.address)
        self._link.open()
        self.is_settled = True
        if self._known is not None:
            self._known.add(self._database, self._link.members)
        self._begin(connection)

    def _begin(self, connection: Connection) -> None:
        """Send the statements that began the transaction. It is lost if it has read what is no longer true."""
        while self.kept and self._transaction.is_open:
            connection.exec(self.kept[0])
            del self.kept[0]  # only now, because it is sent again if the database is locked
        has_seen_it_empty, self._has_seen_it_empty = self._has_seen_it_empty, False
        if has_seen_it_empty and self._transaction.is_open and not is_new(connection):
            connection.close()
            raise NotSent("another client has created the database meanwhile", node=connection.address)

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
