"""Decide how a statement is sent, by rules that need no connection.

The first row that applies says what goes around the statement. Square brackets enclose one request.

    the statement                           wrapping      usually sent as
    PRAGMA delete_database                  DELETION      [BEGIN IMMEDIATE; PRAGMA ...; COMMIT]
    VACUUM                                  VACUUM        [the size of the database (2)] [VACUUM]
    with exactly_once:
      the COMMIT after a write              TOKEN_FIRST   [the token; COMMIT]
      a BEGIN                               SESSION_ROW   [the session's row, if it has none yet] [BEGIN]
      a write on its own                    TOKEN         [BEGIN IMMEDIATE; the token; INSERT ...; COMMIT]
    a change of rows on its own (1, 2)      TRANSACTION   [BEGIN IMMEDIATE; INSERT ...; COMMIT]
    a change of the schema on its own (2)   TRANSACTION   [BEGIN IMMEDIATE; CREATE ...] [COMMIT]
    anything else                           NONE          [the statement]

1. If the server has the flaw KEEPS_LOCK_AFTER_FAIL.
2. If commits are `checked`, because the server has the flaw KEEPS_LOST_COMMITS.

From 1.18.3 on, ROLLBACK does not undo PRAGMA delete_database, and the server crashes if the connection ends before the
COMMIT. So it goes in one request, and never inside the user's own transaction.

wrapped_sending.py and sending.py carry the plan out.
"""

from enum import Enum, auto
from typing import NamedTuple

from ...sqltext.pragmas import WRITING_PRAGMAS
from ...sqltext.statement import Statement
from ...sqltext.tokens import has_open_comment
from ..quirks.releases import KEEPS_LOCK_AFTER_FAIL, REFUSES_CHECKING_ALTER, Releases
from .transaction import Transaction

_CHANGES_SCHEMA = ("ALTER", "CREATE", "DROP", "REINDEX")


class Wrapping(Enum):
    """See the table above."""

    NONE = auto()
    DELETION = auto()
    TOKEN_FIRST = auto()
    SESSION_ROW = auto()
    TOKEN = auto()
    TRANSACTION = auto()
    VACUUM = auto()


_WITH_OWN_TRANSACTION = Wrapping.TRANSACTION, Wrapping.TOKEN, Wrapping.DELETION


class RequestKind(Enum):
    """The kind of request that has the statement."""

    EXEC = auto()
    PREPARED = auto()  # it is compiled once for all its runs; but with SQL in front of it, it goes as EXEC
    QUERY = auto()
    QUERY_WITHOUT_ROWS = auto()  # it holds no other SQL, so what goes in front of it gets an EXEC request


class Begin(Enum):
    """Where our own BEGIN IMMEDIATE goes."""

    NONE = auto()
    IN_FRONT = auto()
    EARLIER = auto()  # in a request of its own


class Commit(Enum):
    """What makes the changes permanent."""

    NONE = auto()
    ITSELF = auto()  # the statement: a write in autocommit mode, or the COMMIT of a transaction that has not written
    USERS = auto()  # the statement is the COMMIT of a transaction that may have written
    BEHIND = auto()  # our own COMMIT, in the statement's request
    LATER = auto()  # our own COMMIT, in a request of its own


class FirstCheck(Enum):
    """How the size of the database is found out when a transaction begins, so that its COMMIT can be checked."""

    NONE = auto()
    IN_FRONT = auto()  # between our own BEGIN and the statement
    BEHIND = auto()  # in the request of the user's BEGIN IMMEDIATE
    EARLIER = auto()  # in a request before the user's BEGIN, which takes no lock
    QUERY = auto()  # by a query before a write with RETURNING


class Phase(Enum):
    """How far a statement has come. If the connection ends, only COMMITTING leaves its outcome unknown."""

    UNSENT = "nothing of it was sent, or its outcome is settled"
    HARMLESS = "the server has it, and it makes nothing permanent"
    COMMITTING = "the server has it, and may make its changes permanent"


class SendPlan(NamedTuple):
    """How a statement is sent.

    phase       from the statement's request on. With a token it is HARMLESS, because ExactlyOnce knows by itself that a
                COMMIT is in doubt
    holds_lock  the write lock may stay with the connection if that ends during the request, although the user has
                begun no transaction
    """

    wrapping: Wrapping
    request: RequestKind
    begin: Begin
    commit: Commit
    first_check: FirstCheck
    phase: Phase
    holds_lock: bool


class Situation(NamedTuple):
    """All that decides, besides the statement and the transaction.

    checked             the sizes of commits are checked
    has_virtual_tables  the database may have some
    is_repeated         the statement is run often
    goes_alone          the caller needs the statement in a request without the token and its COMMIT
    """

    release: Releases
    unsafe: bool = False
    exactly_once: bool = False
    checked: bool = False
    has_virtual_tables: bool = False
    has_params: bool = False
    is_repeated: bool = False
    goes_alone: bool = False


_AS_EXEC = SendPlan(Wrapping.NONE, RequestKind.EXEC, Begin.NONE, Commit.NONE, FirstCheck.NONE, Phase.HARMLESS, False)
_AS_PREPARED = _AS_EXEC._replace(request=RequestKind.PREPARED)
_AS_QUERY = _AS_EXEC._replace(request=RequestKind.QUERY)


def usual_plan(statement: Statement, transaction: Transaction, is_repeated: bool) -> SendPlan | None:
    """What `plan_for` returns in any situation, for the most frequent statements; None for others. This is quicker."""
    if statement.verb == "SELECT" and statement.reads:
        return _AS_QUERY
    if statement.changes_rows and transaction.is_open and not statement.returning:
        return _AS_PREPARED if is_repeated else _AS_EXEC
    return None


def plan_for(statement: Statement, transaction: Transaction, situation: Situation) -> SendPlan:
    wrapping = _wrapping(statement, transaction, situation)
    request = _request_kind(statement, situation)
    if wrapping in _WITH_OWN_TRANSACTION:
        begin, commit = _own_transaction(statement, wrapping, request, situation)
    elif not transaction.would_commit(statement):
        begin, commit = Begin.NONE, Commit.NONE
    elif transaction.is_open and transaction.may_have_written:
        begin, commit = Begin.NONE, Commit.USERS
    else:
        begin, commit = Begin.NONE, Commit.ITSELF

    first_check = FirstCheck.NONE
    if situation.checked and not transaction.is_open and wrapping is not Wrapping.DELETION:
        first_check = _first_check(statement, begin, commit, situation)
    if request is RequestKind.PREPARED:
        has_check = first_check in (FirstCheck.BEHIND, FirstCheck.EARLIER)
        if has_check or commit in (Commit.USERS, Commit.BEHIND):  # more SQL may go with it
            request = RequestKind.EXEC

    # The COMMIT of a transaction that has written nothing leaves nothing in doubt.
    leaves_doubt = commit is not Commit.NONE and not (commit is Commit.ITSELF and transaction.is_open)
    is_committing = leaves_doubt and wrapping not in (Wrapping.TOKEN, Wrapping.TOKEN_FIRST)
    phase = Phase.COMMITTING if is_committing else Phase.HARMLESS
    holds_lock = begin is Begin.EARLIER or statement.returning or (statement.changes_rows and commit is Commit.LATER)
    return SendPlan(wrapping, request, begin, commit, first_check, phase, holds_lock)


def _wrapping(statement: Statement, transaction: Transaction, situation: Situation) -> Wrapping:
    if statement.deletes_database:
        return Wrapping.DELETION
    if statement.verb == "VACUUM":
        return Wrapping.VACUUM
    if transaction.is_open:
        needs_token = situation.exactly_once and transaction.may_have_written and transaction.would_commit(statement)
        return Wrapping.TOKEN_FIRST if needs_token else Wrapping.NONE
    if situation.exactly_once and statement.may_begin:
        return Wrapping.SESSION_ROW
    if not statement.writes:
        return Wrapping.NONE
    if situation.exactly_once:
        if statement.pragma is not None:
            return Wrapping.TOKEN if statement.pragma[0] in WRITING_PRAGMAS else Wrapping.NONE
        return Wrapping.NONE if statement.verb == "DETACH" else Wrapping.TOKEN  # DETACH cannot run in a transaction
    if situation.checked and (statement.changes_rows or statement.verb in _CHANGES_SCHEMA):
        return Wrapping.TRANSACTION
    if statement.changes_rows and not situation.unsafe and situation.release.may(KEEPS_LOCK_AFTER_FAIL):
        return Wrapping.TRANSACTION
    return Wrapping.NONE


def _request_kind(statement: Statement, situation: Situation) -> RequestKind:
    if statement.yields_rows:
        return RequestKind.QUERY
    # Whether an ALTER TABLE must check the old rows depends on the schema and on SQLite's release, so all count.
    if statement.verb == "ALTER" and situation.release.may(REFUSES_CHECKING_ALTER):
        return RequestKind.QUERY_WITHOUT_ROWS
    return RequestKind.PREPARED if situation.is_repeated else RequestKind.EXEC


def _own_transaction(
    statement: Statement, wrapping: Wrapping, request: RequestKind, situation: Situation
) -> tuple[Begin, Commit]:
    """Where our BEGIN and COMMIT go. They share the statement's request, unless one of these reasons forbids it.

    - A query holds no other SQL.
    - A virtual table, such as a full-text index, writes to tables of its own during the COMMIT. That overwrites
      changes(), which the server reports only at the end of a request.
    - SQLite would store what follows a CREATE INDEX in the SQL of the index. With a token, sending.py avoids that.
    - An unclosed comment would swallow the COMMIT. Without a token, the comment is closed.
    - The parameters of a request go to its first statement, which must not be the token.
    """
    if wrapping is Wrapping.DELETION:
        return Begin.IN_FRONT, Commit.BEHIND
    if request is RequestKind.QUERY:
        return Begin.EARLIER, Commit.LATER
    may_lose_count = statement.changes_rows and situation.has_virtual_tables
    if wrapping is Wrapping.TRANSACTION:
        return Begin.IN_FRONT, Commit.BEHIND if statement.changes_rows and not may_lose_count else Commit.LATER
    if (
        may_lose_count
        or request is RequestKind.QUERY_WITHOUT_ROWS
        or situation.goes_alone
        or has_open_comment(statement.sql)
    ):
        return Begin.EARLIER, Commit.LATER
    return Begin.EARLIER if situation.has_params else Begin.IN_FRONT, Commit.BEHIND


def _first_check(statement: Statement, begin: Begin, commit: Commit, situation: Situation) -> FirstCheck:
    if statement.returning:
        return FirstCheck.QUERY
    if begin is Begin.IN_FRONT or commit is Commit.BEHIND:
        return FirstCheck.IN_FRONT
    if statement.may_begin and not situation.has_params:  # the requests with a check would drop the parameters
        return FirstCheck.BEHIND if statement.takes_write_lock else FirstCheck.EARLIER
    return FirstCheck.NONE
