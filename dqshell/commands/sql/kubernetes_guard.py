"""Notice SQL that concerns Kubernetes' table `kine`.

MicroK8s and similar applications keep all of Kubernetes' objects in this one table. Two kinds of SQL break Kubernetes
without any error:

    UPDATE kine SET value = ...   Kubernetes notices only new rows, so it misses the change
    BEGIN IMMEDIATE               the transaction holds the write lock, so Kubernetes cannot write

The interpreter calls `KubernetesGuard` before a statement that may write. The guard prints the warnings of
applications/kine_dangers.py, and asks on a terminal. `labels` makes the table's binary values readable in a result.
"""

import re
from collections.abc import Callable, Sequence
from itertools import pairwise

from ...driver import Session
from ...errors import Error
from ...errors.classes import ReadCutOff
from ...output.console import Console
from ...sqltext.quoting import fold, folded_name
from ...sqltext.statement import BEGIN, Statement
from ...sqltext.statement_target import DEFINING_VERBS
from ...sqltext.tokens import tokens
from ...wire.rows import Page
from ...wire.values import Value
from ..framework.catalog import ToolFunction
lazy from ...applications import kine_dangers
lazy from ...applications.kine_dangers import LOCKS, REWRITES, Danger, is_kine

_USUAL_DATABASE = "k8s"
_MODES_FOR_PEOPLE = ("auto", "table", "box", "column", "line", "list")


def is_kubernetes(session: Session) -> bool:
    """Whether the session's database has Kubernetes' table. Raises Error."""
    if session.is_missing():
        return False
    with session.own_reads():
        if not session.run("SELECT 1 FROM sqlite_master WHERE name = 'kine' COLLATE NOCASE").fetchall():
            return False
        return is_kine("kine", [str(row[1]) for row in session.run("PRAGMA table_info(kine)").fetchall()])


def _warn(console: Console, session: Session, dangers: Sequence[Danger]) -> bool:
    """Warn, and on a terminal ask. Returns whether the user was asked. Raises Refused."""
    for danger in dangers:
        console.tell("warning", danger.what, shown=True)
        console.tell("hint", danger.advice, shown=True)
    asks = bool(dangers) and console.environment.interactive
    if asks:
        console.confirm_change("This can break Kubernetes", session)
    return asks


def warn_of_import(console: Console, session: Session, table: str, updates: bool = False) -> None:
    """Warn before an import into Kubernetes' database, whose transactions hold the write lock. Raises Error.

    `updates` says that the import may also change existing rows, which Kubernetes would not notice.
    """
    if (session.database == _USUAL_DATABASE or fold(table) == "kine") and is_kubernetes(session):
        _warn(console, session, [REWRITES, LOCKS] if updates and fold(table) == "kine" else [LOCKS])


class KubernetesGuard:
    """Warns before a statement breaks Kubernetes, and asks on a terminal. A script gets each warning once.

    It takes one query to find out whether a database is Kubernetes'. That query is made only if the database has
    Kubernetes' usual name, or if a statement uses `kine`, or takes the write lock in advance (BEGIN IMMEDIATE).
    """

    def __init__(self, console: Console) -> None:
        self._console = console
        self._known: tuple[Session, bool] | None = None  # whether the session's database is Kubernetes'
        self._warnings_given: set[Danger] = set()
        self._has_warned_of_lock = False  # in this transaction

    def check(self, statement: Statement, session: Session, is_typed: bool, is_in_one_transaction: bool) -> bool:
        """Warn of the dangers of a statement that may write. Returns whether the user was asked. Raises Error.

        `is_typed`: it is not part of a script, so a warning is repeated. `is_in_one_transaction`: the script runs in
        one transaction, which may not have begun yet.
        """
        transaction = session.transaction
        if not transaction.is_open:
            self._has_warned_of_lock = False
        if session.readonly or transaction.is_lost:
            return False
        locks_in_advance = statement.control == BEGIN and statement.takes_write_lock
        if not self._is_kubernetes(statement, session, locks_in_advance):
            return False
        holds_lock = statement.takes_write_lock and (locks_in_advance or transaction.is_open or is_in_one_transaction)
        dangers = self._dangers(statement, holds_lock)
        new = [danger for danger in dangers if is_typed or danger not in self._warnings_given]
        asks = _warn(self._console, session, new)
        self._warnings_given.update(new)
        if holds_lock:
            self._has_warned_of_lock = True
        return asks

    def _is_kubernetes(self, statement: Statement, session: Session, locks_in_advance: bool) -> bool:
        """Whether the database is Kubernetes'. It is asked only if there is a reason to think so."""
        is_known = self._known is not None and self._known[0] is session
        if not is_known and (locks_in_advance or session.database == _USUAL_DATABASE or _uses_kine(statement)):
            self._ask_database(statement, session)
        known = self._known
        if statement.verb in DEFINING_VERBS and statement.mentions("kine"):
            self._known = None  # the table may come or go, so ask again when it matters
        return known == (session, True)

    def _dangers(self, statement: Statement, holds_lock: bool) -> list[Danger]:
        """The warnings for a statement: that Kubernetes will miss its change, and that it keeps the write lock."""
        dangers = []
        if unnoticed := kine_dangers.unnoticed(statement):
            dangers.append(unnoticed)
        if holds_lock and not self._has_warned_of_lock:
            dangers.append(kine_dangers.LOCKS)
        return dangers

    def _ask_database(self, statement: Statement, session: Session) -> None:
        """Record whether the database is Kubernetes'.

        A failure of our query is ignored if the connection `survives` it, or if the read was merely cut off. The user's
        statement is then sent without a warning, and meets the problem itself if it lasts. Any other error is raised as
        that of the user's statement.
        """
        try:
            self._known = session, is_kubernetes(session)
        except Error as error:
            if not (error.survives or isinstance(error, ReadCutOff)):
                raise error.amended(statement=statement.sql) from None


def _uses_kine(statement: Statement) -> bool:
    """Whether a statement reads, changes or defines a table called kine."""
    # These two tests only save time: a long INSERT is not read token by token because a value says "kinetic".
    if not statement.mentions("kine") or not re.search(r"(?i)\bkine\b", statement.sql):
        return False
    target = statement.target
    if target is not None and target.kind in ("index", "trigger"):
        return ("on", "kine") in pairwise(map(folded_name, tokens(statement.sql)))
    return (target is not None and target.is_named("kine")) or statement.reads_from("kine")


def labels(statement: Statement, console: Console) -> Callable[[Page], Page] | None:
    """A function that puts a few words in place of Kubernetes' values, if a person reads this result; else None."""
    settings = console.settings
    is_for_a_person = console.is_for_a_person and settings.mode in _MODES_FOR_PEOPLE
    wants_exact_values = settings.blobs or settings.quote
    if not is_for_a_person or wants_exact_values or not _uses_kine(statement) or not ToolFunction.KINE_LABEL.exists:
        return None
    label = ToolFunction.KINE_LABEL.load()

    def labelled(value: Value) -> Value:
        if isinstance(value, bytes):
            return label(value) or value
        return value

    return lambda page: [tuple(map(labelled, row)) for row in page]
