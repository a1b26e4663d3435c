"""Run all input in one transaction, for `--transaction`.

Then a script is applied completely or not at all. The executor sends each statement through `OneTransaction`:

    the input                    what is sent
    PRAGMA foreign_keys=OFF;     PRAGMA foreign_keys=OFF
    BEGIN;
    INSERT INTO t VALUES (1);    BEGIN IMMEDIATE, and then the INSERT
    COMMIT;
    (its end)                    COMMIT
"""

from collections.abc import Sequence

from ..driver import Result, Session
from ..driver.bulk.pack import OneRequest
from ..driver.sessions.foreign_keys import turns_on
from ..driver.sessions.retry_rule import Attempts
from ..errors import Error, InterfaceError, TransactionLost
from ..errors.facts import Effect, describe
from ..output.console import Console
from ..output.error_text import InputPlace
from ..sqltext.pragmas import WRITING_PRAGMAS
from ..sqltext.statement import BEGIN, COMMIT, ROLLBACK, Statement
from ..wire.values import Value

type Run = tuple[Statement, Sequence[Value] | OneRequest, InputPlace | None]

_MAX_KEPT_CHARACTERS = 16 << 20  # characters of SQL that are kept for a second attempt
# Settings of the connection that change what a statement does, and take effect inside a transaction.
_PRAGMAS_WITH_RULES = frozenset(
    "case_sensitive_like ignore_check_constraints legacy_alter_table query_only recursive_triggers "
    "reverse_unordered_selects trusted_schema writable_schema".split()
)


class OneTransaction:
    """The transaction that --transaction puts around all input.

    It begins before the first statement other than a PRAGMA (most have no effect in a transaction), and ends with the
    input. BEGIN and COMMIT in the input are skipped, so several dumps can be run together. ROLLBACK is refused.
    Savepoints work as usual.

    With --exactly-once, a transaction that was lost, and certainly not applied, is run again once from the stored
    input. Each of these rules that second attempt out:

    - Rows were shown, and the second attempt might find other rows.
    - The input is too large to be stored.
    - One of the _PRAGMAS_WITH_RULES was set inside the transaction.
    - A command has called `run_only_once` (see commands/sql/resumable.py).
    """

    def __init__(self, session: Session, console: Console) -> None:
        self._session = session
        self._console = console
        self.has_begun = False
        self._has_tried_commit = False
        self._has_noted_skip = False
        # The input so far, for a second attempt; None if there can be none.
        self._kept: list[Run] | None = [] if session.exactly_once else None
        self._size = 0  # characters of SQL so far
        self.failed_at: InputPlace | None = None  # the place of an earlier statement that failed in the second attempt

    @property
    def is_committed(self) -> bool:
        return self._has_tried_commit and not self._session.transaction.in_progress

    def use(self, session: Session) -> None:
        """Continue with another session, which is possible until the transaction begins."""
        self._session = session
        if self._kept:  # these PRAGMAs were for the former session
            self._kept.clear()

    def run_only_once(self) -> None:
        """Rule out a second attempt, because something was done that it would not repeat exactly."""
        self._kept = None

    def begin(self) -> None:
        """Begin the transaction, unless it has begun."""
        if not self.has_begun:
            self.run(Statement("BEGIN IMMEDIATE"), ())
            self.has_begun = True

    def skips(self, statement: Statement) -> bool:
        """Whether to skip the statement. Begins the transaction if it needs one. Raises InterfaceError for ROLLBACK.

        PRAGMA foreign_keys=OFF is refused once the transaction has begun, unless foreign keys are off already.
        """
        if statement.control == ROLLBACK:
            raise InterfaceError("ROLLBACK is refused in a script with --transaction")
        if statement.control in (BEGIN, COMMIT):
            if not self._has_noted_skip:
                self._console.notice("BEGIN and COMMIT are skipped: --transaction runs all input in one transaction")
            self._has_noted_skip = True
            return True
        name, value = statement.pragma or ("", None)
        turns_off = name == "foreign_keys" and not turns_on(value or "on")
        if self.has_begun and turns_off and self._session.run("PRAGMA foreign_keys").fetchall() == [(1,)]:
            raise InterfaceError(  # rows would be deleted by a cascade that should be off
                "PRAGMA foreign_keys=OFF has no effect inside the one transaction that --transaction makes",
                advice="Make the PRAGMA the first statement of the input. dqshell then runs it before it starts the "
                "transaction.",
            )
        # Of the PRAGMAs, only those that write to the database belong in the transaction.
        if statement.verb and (not name or (name in WRITING_PRAGMAS and not statement.reads)):
            self.begin()
        return False

    def run(
        self, statement: Statement, params: Sequence[Value] | OneRequest, place: InputPlace | None = None
    ) -> Result:
        """Run a statement of the input. Raises Error.

        The statement is also kept for a second attempt. If `params` is a `OneRequest`, it holds several statements that
        are sent together. A PRAGMA of _PRAGMAS_WITH_RULES rules the second attempt out.
        """
        attempts = Attempts(self._session.retry_rule)
        try:
            result = self._session.run(statement, params)
        except TransactionLost as error:
            self._run_again(error, attempts)
            return self._session.run(statement, params)
        except Error:
            self._kept = None  # with `.bail off`, a second attempt would go on as if this statement had not failed
            raise
        self._size += sum(map(len, params.texts)) if isinstance(params, OneRequest) else len(statement.sql)
        # A new connection gets all settings at its start, so a second attempt would apply this one to earlier input.
        changes_rules = self.has_begun and statement.is_local and (statement.pragma or ("",))[0] in _PRAGMAS_WITH_RULES
        if statement.yields_rows or changes_rules or self._size > _MAX_KEPT_CHARACTERS:
            self._kept = None
        if self._kept is not None:
            self._kept.append((statement, params, place))
        return result

    def _run_again(self, error: TransactionLost, attempts: Attempts) -> None:
        """Run everything so far on the new leader. Raises the error if that is impossible."""
        kept, self._kept = self._kept, None
        if kept is None or not self.has_begun:
            raise error
        attempts.check(error)  # raises the error if this transaction may have stopped the node
        # The notice must not say that the statement was not run, because it is about to be run.
        effects = tuple(effect for effect in error.effects if effect is not Effect.NOT_RUN)
        loss = describe(error.context, error.reason, error.details, effects, error.partial)
        self._console.notice(f"{loss}. dqshell is running the whole transaction again")
        if self._session.transaction.is_lost:
            self._session.run(ROLLBACK)
        self._session.temporary.forget()  # the second attempt makes the temporary objects again
        self._session.counters.forget()
        # The loop sets `failed_at`, so that it names the statement if that raises an error.
        for statement, params, self.failed_at in kept:
            try:
                self._session.run(statement, params)
            except Error as failure:
                if isinstance(params, OneRequest):
                    raise failure.amended(
                        detail="the error is in this statement, or in one of the next statements"
                    ) from None
                raise
        self.failed_at = None

    def finish(self, ok: bool) -> None:
        """End the input, and commit if nothing failed. Raises as COMMIT does."""
        if not self.has_begun:
            return
        if ok:
            self._has_tried_commit = True
            self.run(Statement(COMMIT), ())
        elif self._session.transaction.is_open:
            self._session.run(ROLLBACK)
            self._console.caveat("the transaction was rolled back: nothing of the input was applied")
