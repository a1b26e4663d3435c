"""Begin and end the transactions of a PEP 249 connection where its program does not say so, by the setting `begin`.

The default, "optimistic", follows sqlite3 wherever that loses nothing. Outside a transaction, a statement does this:

    SELECT                     begins none, and is remembered; see earlier_queries.py
    INSERT, UPDATE, DELETE     checks the earlier queries, and begins one
    DROP, ALTER                the same, so that a failed reload keeps the old rows. In sqlite3, they commit at once
    SAVEPOINT                  the same, and its RELEASE commits. The earlier queries still count afterwards
    CREATE, ANALYZE, REINDEX   commits at once. It can overwrite nothing, so the check is left to the next write
    PRAGMA user_version = 2    checks the earlier queries. It commits at once, unless the program has read rows
"""

import os
from collections.abc import Sequence
from warnings import warn

from ...errors import IntegrityError, ProgrammingError, Refused
from ...sqltext.pragmas import WRITING_PRAGMAS
from ...sqltext.quoting import fold, quoted
from ...sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK, SAVEPOINT, Statement
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.values import Value
from ..routing.reply import Result
from ..sessions.foreign_keys import ignored_pragma, turns_on
from ..sessions.ignored_pragmas import without_effect
from ..sessions.session import Session
from ..sessions.transaction import Stage
from .earlier_queries import SCHEMA_PRAGMAS, EarlierQueries, is_copy

_log = ModuleLog(__name__)

# The verbs of the statements before which no transaction is begun. "" is the verb of an empty statement.
_BEGIN_NO_TRANSACTION = frozenset(("", "PRAGMA", "VACUUM", "ATTACH", "DETACH"))
_COMMIT_AT_ONCE = frozenset(("CREATE", "ANALYZE", "REINDEX"))
_REMEMBERED_PRAGMAS = WRITING_PRAGMAS | SCHEMA_PRAGMAS
# Returns 1 for a temporary table without triggers, which could write to the database.
_IS_TEMPORARY = (
    "SELECT min(type = 'table') FROM sqlite_temp_master WHERE tbl_name = ? COLLATE NOCASE AND type <> 'index'"
)


class Beginning:
    """Runs the statements of one connection, with the BEGIN and COMMIT that `begin` implies.

    `begin` is "optimistic", "deferred", "immediate" or "sqlite3". If `commits_early` is false, CREATE and RELEASE stay
    in the transaction even with "optimistic". `may_begin` is false with autocommit, and in a script.
    """

    def __init__(self, session: Session, begin: str) -> None:
        self._session = session
        self._begin = begin
        self.commits_early = begin == "optimistic"
        self._earlier = EarlierQueries(session)
        self._before_transaction = self._earlier  # the queries that were checked when we began the transaction
        self._begun_by: Statement | None = None  # the statement for which we have begun the transaction

    @property
    def objection(self) -> str:
        """Why the first write was refused; "" if it was not."""
        return self._earlier.objection

    @property
    def in_transaction(self) -> bool:
        return self._session.transaction.in_progress or bool(self.objection)

    @property
    def has_only_read(self) -> bool:
        """Whether a query has begun the open transaction, which has neither changes nor savepoints."""
        transaction = self._session.transaction
        is_begun_by_query = self._begun_by is not None and self._begun_by.reads
        return is_begun_by_query and transaction.openers == [BEGIN] and not transaction.has_changes

    def forget_queries(self) -> None:
        if self._earlier.version is not None:
            self._earlier = EarlierQueries(self._session)

    def leave_to_parent(self) -> None:
        """In a forked child: the queries and the transaction so far belong to the parent."""
        self.forget_queries()
        self._begun_by = None

    def warn_of_discarding(self) -> None:
        """The connection ends. Warn if that rolls back what sqlite3 would have committed."""
        first, self._begun_by = self._begun_by, None
        if self.commits_early and first and _commits_in_sqlite3(first) and self._session.transaction.in_progress:
            _warn(
                f"the connection has ended without commit(), so its {first.verb} and all later changes are rolled "
                f"back. Unlike in sqlite3, this {first.verb} has begun a transaction"
            )

    # Running a statement.

    def run(self, statement: Statement, values: Sequence[Value], may_begin: bool) -> Result:
        """Raises as Session.run does, and BusySnapshot."""
        session = self._session
        if self.prepare(statement, may_begin):
            return self._run_first(statement, values)
        if statement.control == RELEASE and self._ends_transaction(statement):
            self._before_transaction.carry_over()
            result = session.run(COMMIT)
            self._earlier = self._before_transaction
            return result
        is_watched = may_begin and self._begin == "optimistic" and not (session.readonly or self.in_transaction)
        return self._send(statement, values, is_watched)

    def _send(self, statement: Statement, values: Sequence[Value], is_watched: bool) -> Result:
        """`is_watched`: a later write may rest on what this statement reads, and no transaction protects that write."""
        if statement.verb == "PRAGMA" and not values:
            return self._run_pragma(statement, is_watched)
        if not is_watched:
            return self._session.run(statement, values)
        if statement.reads:
            return self._earlier.run(statement, values)
        return self._run_at_once(statement, values)

    def _run_first(self, statement: Statement, values: Sequence[Value]) -> Result:
        """Run the statement for which a transaction has just been begun."""
        session, earlier = self._session, self._before_transaction
        try:
            result = self._send(statement, values, is_watched=False)
        except ProgrammingError, IntegrityError, Refused:
            # Many programs try to add a column, and ignore the error. They must not keep the write lock.
            if self._begin == "optimistic" and _commits_in_sqlite3(statement) and session.transaction.is_open:
                session.run(ROLLBACK)
                self._earlier = earlier
            raise
        if statement.pragma and self._begin == "optimistic" and not earlier.has_read_rows:
            session.run(COMMIT)
        return result

    def _run_at_once(self, statement: Statement, values: Sequence[Value]) -> Result:
        """Run a statement that begins no transaction. What the program has read before still counts afterwards."""
        if is_copy(statement):
            self._earlier.note()
        begun = clock.monotonic()
        result = self._session.run(statement, values)
        if statement.verb == "CREATE":
            self._earlier.forget_schema()
        if is_copy(statement):
            self._earlier.remember_copy(statement, values, clock.monotonic() - begun)
        return result

    def _ends_transaction(self, release: Statement) -> bool:
        """Whether this releases the savepoint for which we have begun the transaction."""
        if not (self.commits_early and self._begun_by and self._begun_by.control == SAVEPOINT):
            return False
        savepoints, released = self._session.transaction.openers[1:], f"{SAVEPOINT} {quoted(release.savepoint)}"
        return savepoints[:1] == [released] and released not in savepoints[1:]

    # Beginning.

    def prepare(self, statement: Statement, may_begin: bool) -> bool:
        """Begin a transaction if the statement needs one, and return whether that was done.

        No transaction is begun while one is open, or while a lost one awaits `rollback`. A transaction whose BEGIN has
        failed (Stage.UNBEGUN) also counts as lost, but it has lost no work. So it needs no `rollback`, and the program
        may just try its statement again, as in sqlite3.
        """
        transaction = self._session.transaction
        has_read = self._earlier.version is not None
        ends = statement.control in (BEGIN, COMMIT, ROLLBACK)
        if not transaction.is_open and (ends or not transaction.is_lost):
            self._begun_by = None
        if ends or statement.verb == "VACUUM":  # the program expects no transaction after these
            if statement.control in (COMMIT, ROLLBACK) and has_read and not transaction.in_progress:
                self._session.run(BEGIN)  # so that its COMMIT or ROLLBACK finds one
            self.forget_queries()
        elif transaction.is_open:
            if has_read and self._writes_to_database(statement):
                self._allow_write()
        elif may_begin and transaction.stage in (Stage.NONE, Stage.UNBEGUN) and self._belongs_in_transaction(statement):
            self._before_transaction = self._earlier
            self._begin_for(statement)
            self._begun_by = statement if transaction.in_progress else None
            return transaction.in_progress
        return False

    def _belongs_in_transaction(self, statement: Statement) -> bool:
        """After a query, even `PRAGMA user_version = 2` may rest on what was read."""
        if statement.pragma and statement.pragma[0] in WRITING_PRAGMAS:
            return self._earlier.version is not None and not statement.reads
        return statement.verb not in _BEGIN_NO_TRANSACTION

    def _begin_for(self, statement: Statement) -> None:
        """Begin a transaction, if the setting `begin` demands one for this statement."""
        session = self._session
        if self._begin == "sqlite3":
            if statement.changes_rows:
                self._allow_write()
        elif self._begin != "optimistic":
            session.run("BEGIN IMMEDIATE" if self._begin == "immediate" or statement.writes else BEGIN)
            if statement.writes:
                self._allow_write()  # it may have read in an earlier one; see `_allow_foreign_keys`
        else:
            if session.transaction.is_lost:  # the last BEGIN has failed, which must not stop a query
                session.transaction.ended()
            if self.commits_early and statement.verb in _COMMIT_AT_ONCE and not self.objection:
                return
            if statement.control == SAVEPOINT or self._writes_to_database(statement):
                self._allow_write()
            elif statement.writes:  # to a temporary table, which needs no lock
                session.run(BEGIN)

    def _allow_write(self) -> None:
        self._earlier.allow_write()
        self.forget_queries()

    def _writes_to_database(self, statement: Statement) -> bool:
        """Whether the statement may write, and not only to a temporary table."""
        if not (self._session.temporary.are_there and (statement.changes_rows or statement.verb == "DROP")):
            return statement.writes
        target = statement.target
        if target is None or target.kind != "table" or fold(target.schema) not in ("", "temp"):
            return True
        return self._session.run(_IS_TEMPORARY, [target.name]).fetchall() != [(1,)]

    # PRAGMAs.

    def _run_pragma(self, statement: Statement, is_watched: bool) -> Result:
        """Run a PRAGMA. busy_timeout is answered here, without asking the node."""
        name, argument = statement.pragma or ("", None)
        session = self._session
        if name == "busy_timeout" and (argument is None or argument.isdecimal()):  # the client does the waiting
            _log.debug("PRAGMA busy_timeout is answered here, and not sent")
            if argument is not None:
                session.limits.busy = int(argument) / 1000
            return Result.of_value(session.node, "timeout", round(session.limits.busy * 1000))
        if name == "foreign_keys" and argument is not None and session.transaction.is_open:
            self._allow_foreign_keys(turns_on(argument))
        if is_watched and statement.reads and name in _REMEMBERED_PRAGMAS:
            result = self._earlier.run(statement, [])
        else:
            result = session.run(statement)
        if not result.columns and (reason := without_effect(session, statement)):
            _warn(reason)
        return result

    def _allow_foreign_keys(self, on: bool) -> None:
        """Before PRAGMA foreign_keys, which SQLite ignores inside a transaction: end the transaction, or warn.

        It is ended if a mere query has begun it, because in sqlite3 the PRAGMA works after queries. The next write then
        fails if anybody has committed since, as it would have in that transaction.
        """
        if self._session.run("PRAGMA foreign_keys").fetchall() == [(on,)]:
            return
        if self.has_only_read:
            self._earlier.note()
            self._earlier.give_up("its queries were run in a transaction that PRAGMA foreign_keys has ended")
            self._session.run(ROLLBACK)
        else:
            _warn(ignored_pragma(on))


def _commits_in_sqlite3(statement: Statement) -> bool:
    """Whether it is a write for which sqlite3 begins no transaction."""
    return statement.writes and not statement.changes_rows


def _warn(message: str) -> None:
    warn(message, RuntimeWarning, stacklevel=2, skip_file_prefixes=(os.path.dirname(__file__),))
