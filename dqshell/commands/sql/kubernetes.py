"""Notice SQL that concerns Kubernetes' table `kine`. The package `kube` is imported only if there is such a table."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ...driver import Session, Value
from ...errors import Error, ReadCutOff
from ...output.console import Console
from ...sqltext.statement import BEGIN, Statement

if TYPE_CHECKING:
    from ...kube.guards import Danger

Page = Sequence[tuple[Value, ...]]

_USUAL_DATABASE = "k8s"
_KINE = re.compile(r"\bkine\b", re.IGNORECASE)
_LOCKS = re.compile(r"\b(IMMEDIATE|EXCLUSIVE)\b", re.IGNORECASE)
_HEAD = 2000  # characters in which a statement names the table that it changes
_FOR_PEOPLE = ("auto", "table", "box", "column", "line", "list")  # modes


def is_kubernetes(session: Session) -> bool:
    """Whether the session's database has Kubernetes' table. Raises Error."""
    unconfirmed = session.reads.unconfirmed
    if session.is_missing():
        return False
    try:
        if not session.run("SELECT 1 FROM sqlite_master WHERE name = 'kine' COLLATE NOCASE").fetchall():
            return False
        from ...kube.kine import has_kine

        return has_kine(session)
    finally:
        session.reads.unconfirmed = unconfirmed  # the user sees nothing of these answers


def _warn(console: Console, dangers: Sequence[Danger]) -> bool:
    """Warn, and on a terminal ask. Returns whether the user was asked. Raises Refused."""
    for danger in dangers:
        console.tell("warning", danger.what, shown=True)
        console.tell("hint", danger.advice, shown=True)
    asks = bool(dangers) and console.environment.interactive
    if asks:
        console.confirm("This can break Kubernetes")
    return asks


def warn_of_import(console: Console, session: Session, table: str) -> None:
    """An import writes in transactions. Raises Error."""
    if (session.database == _USUAL_DATABASE or _KINE.fullmatch(table)) and is_kubernetes(session):
        from ...kube.guards import LOCKS

        _warn(console, [LOCKS])


class Guard:
    """Warns before a statement breaks Kubernetes, and asks on a terminal. A script gets each warning once.

    Other databases pay one query, and only if a statement names `kine` or takes the write lock in advance.
    """

    def __init__(self, console: Console) -> None:
        self._console = console
        self._known: tuple[Session, bool] | None = None  # whether the session's database is Kubernetes'
        self._told: set[str] = set()
        self._was_warned = False  # of the lock, in this transaction

    def check(self, statement: Statement, session: Session, is_typed: bool, is_in_one_transaction: bool) -> bool:
        """Call it before a statement that may write. Returns whether the user was asked. Raises Error."""
        transaction = session.transaction
        self._was_warned &= transaction.is_open
        if session.readonly or transaction.is_lost:
            return False
        names_kine = _KINE.search(statement.sql, 0, _HEAD) is not None
        locks = statement.control == BEGIN and _LOCKS.search(statement.sql) is not None
        is_known = self._known is not None and self._known[0] is session
        if not is_known and (names_kine or locks or session.database == _USUAL_DATABASE):
            self._look(statement, session)
        known = self._known
        if names_kine and statement.verb in ("CREATE", "DROP", "ALTER"):
            self._known = None
        if known != (session, True):
            return False
        from ...kube import guards

        warnings = [guards.unnoticed(statement)] if names_kine else []
        writes = statement.writes
        if (locks or (writes and (transaction.is_open or is_in_one_transaction))) and not self._was_warned:
            warnings.append(guards.LOCKS)
        new = [one for one in warnings if one is not None and (is_typed or one.what not in self._told)]
        asks = _warn(self._console, new)
        self._told.update(one.what for one in new)
        self._was_warned |= guards.LOCKS in warnings
        return asks

    def _look(self, statement: Statement, session: Session) -> None:
        try:
            self._known = session, is_kubernetes(session)
        except Error as error:
            if not (error.survives or isinstance(error, ReadCutOff)):  # otherwise, the statement finds out for itself
                error.statement = statement.sql
                raise


def labels(statement: Statement, console: Console) -> Callable[[Page], Page] | None:
    """A function that puts a few words in place of Kubernetes' values, if a person reads this result; else None."""
    settings = console.settings
    if not console.is_for_a_person or settings.mode not in _FOR_PEOPLE or settings.blobs or settings.quote:
        return None
    if not _KINE.search(statement.sql):
        return None
    from ...kube.values import label

    return lambda page: [tuple(label(one) or one if isinstance(one, bytes) else one for one in row) for row in page]
