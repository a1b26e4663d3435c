"""Protect SQL that was written for SQLite, which enforces no foreign keys by default, from dqlite, which does.

Such SQL changes a table by copying its rows to a new one, and dropping the old one. With foreign keys, DROP TABLE first
deletes all rows, and ON DELETE CASCADE then empties other tables. PRAGMA foreign_keys=OFF prevents that, but SQLite
ignores it inside a transaction, in silence:

    BEGIN; PRAGMA foreign_keys=OFF; CREATE TABLE new_authors(...); INSERT INTO new_authors SELECT * FROM authors;
    DROP TABLE authors;   -- would delete all books, so it is refused

preparing.py calls this module before each write. A statement is refused only if two things hold: other tables would
lose rows that the session has not copied, and the session's earlier statements show that those rows should stay. These
are the cases:

    DROP TABLE, DELETE      after a PRAGMA foreign_keys=OFF that this transaction has ignored
    DROP TABLE              of a table whose rows were copied to a successor: a similar table that the session has
                            declared, or any similar table if the script goes on to bring the dropped name back
    CREATE TABLE, RENAME    that brings back a table which this transaction has copied and dropped
    DROP TABLE              outside a transaction, if the script brings the name back, and keeps the other tables
    COMMIT                  of a transaction that has dropped such a table, if it or the script brings it back

In the last two cases, the former name of a table that was renamed before its DROP counts, too.

Any other DROP TABLE that reaches other tables gives a notice, unless the user has just confirmed that. A program with
autocommit is the exception. Nothing tells what it will do next, and nothing could bring the rows back. So its DROP
TABLE leaves them alone, as in SQLite, unless the program has turned foreign keys on itself.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import islice

from ...errors import Refused
from ...sqltext.quoting import fold, quoted
from ...sqltext.statement import ROLLBACK_TO, Statement
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import tokens
from ...system.module_log import ModuleLog
from ...wire.values import Params
from ..node.connection import Connection
from ..routing.link import Link
from ..routing.reply import ReplyTimeout
from .transaction import Transaction
lazy from .cascades import Cascades
lazy from .dropped_tables import DroppedTable, former_name, new_table, table_in_main

_log = ModuleLog(__name__)

_PRAGMA_ADVICE = "Run `PRAGMA foreign_keys=OFF` before the transaction begins"
_MAX_SEARCHED_TOKENS = 20_000  # tokens of a write in which FROM is looked for; a longer one is a list of values
_MAX_REMEMBERED_TABLES = 1000
# After so many statements in a row that fill a table from the same sources, further ones are not searched. They are
# not part of a rebuild, and searching them would take longer than the server needs to run them.
_MAX_STATEMENTS_WITHOUT_NEW_SOURCE = 20


def turns_on(argument: str) -> bool:
    """Whether SQLite reads the argument of a PRAGMA as true."""
    digits = re.match(r"\+?([0-9]{1,9})", argument)
    if digits:
        return int(digits[1]) % 256 != 0  # SQLite keeps only one byte of the number
    return argument in ("on", "yes", "true")


def ignored_pragma(on: bool) -> str:
    """The warning for a PRAGMA foreign_keys that comes too late to change the setting."""
    if on:
        return "PRAGMA foreign_keys=ON has no effect inside a transaction: foreign keys stay off"
    return (
        "PRAGMA foreign_keys=OFF has no effect inside a transaction: foreign keys are still enforced, and so is "
        "ON DELETE"
    )


class ForeignKeys:
    """Checks the statements of one session for rows that foreign keys would delete by surprise.

    `following` returns the statements that the script will run next. It is None if a program runs them one by one.
    """

    def __init__(self, link: Link, transaction: Transaction) -> None:
        self._link = link
        self._transaction = transaction
        self.following: Callable[[], Iterable[Statement]] | None = tuple
        self._turned_off: Connection | None = None  # the connection on which we have done that for the last statement
        # All names of tables are folded.
        self._sources: dict[str, set[str]] = {}  # for each table that a query has filled, the tables that it has read
        self._repeats: dict[str, int] = {}  # for each such table, the statements in a row that added no new source
        self._declared: set[str] = set()  # tables that the session has created with a list of columns, or as temporary
        self._former_names: dict[str, str] = {}  # of the tables that the session has renamed, except its own copies
        self.should_be_off = False  # the open transaction has ignored PRAGMA foreign_keys=OFF
        self._dropped: list[DroppedTable] = []  # by the open transaction, if that has cost rows of other tables
        self.is_on_a_copy = False  # this is a rehearsal, of which nothing stays
        self.is_deferring = False  # PRAGMA defer_foreign_keys=ON was set outside a transaction; see `_defer_again`
        self.announced: Sequence[str] = ()  # the user has just agreed that the next statement reaches these tables

    @contextmanager
    def followed_by(self, following: Callable[[], Iterable[Statement]]) -> Iterator[None]:
        """Set `following` for the statements of this block."""
        outer, self.following = self.following, following
        try:
            yield
        finally:
            self.following = outer

    @property
    def _chosen(self) -> bool | None:
        """What the user's last PRAGMA foreign_keys has set; None if there was none."""
        pragmas = [setting.pragma for setting in self._link.settings.values() if setting.pragma]
        values = [value for name, value in pragmas if name == "foreign_keys" and value]
        return turns_on(values[-1]) if values else None

    @property
    def cascades(self) -> list[str]:
        """What the DROPs of the open transaction have cost the tables that are still there, in words."""
        dropped = self._dropped if self._transaction.is_open else ()
        return [_cascade(table.name, table.losing) for table in dropped if table.losing]

    def are_enforced(self, connection: Connection) -> bool:
        """Whether this connection enforces foreign keys. Raises DatabaseError."""
        if self._link.is_bare:  # no database is open on the connection yet
            return self._chosen is not False
        return connection.query("PRAGMA foreign_keys", reply_timeout=ReplyTimeout(self._link)).fetchall() == [(1,)]

    def check_pragma(self, connection: Connection, name: str, argument: str | None, in_transaction: bool) -> None:
        """Check a PRAGMA before it is sent. Raises DatabaseError."""
        self._turn_on_again(connection)
        if argument is None:
            return
        if name == "defer_foreign_keys":
            self.is_deferring = turns_on(argument) and not in_transaction
        elif name == "foreign_keys" and in_transaction:
            on = turns_on(argument)
            is_ignored = on != self.are_enforced(connection)
            self.should_be_off = is_ignored and not on
            if is_ignored:
                _log.info("SQLite ignores PRAGMA foreign_keys here, because a transaction is open")
                self._link.listener.caveat(ignored_pragma(on))

    def prepare(self, connection: Connection, statement: Statement, params: Params) -> str:
        """Call this last before a statement that may write is sent. Returns a notice for after its success, or "".

        Raises Refused, DatabaseError.
        """
        self._turn_on_again(connection)
        in_transaction = self._transaction.is_open
        if not in_transaction:
            self.should_be_off = False
            self._dropped.clear()
        if self._dropped:
            self._follow_dropped(statement)
        notice = ""
        announced, self.announced = self.announced, ()
        if statement.verb == "DROP":
            notice = self._check_drop(connection, statement, announced)
        elif statement.verb == "DELETE" and self.should_be_off:
            self._check_delete(connection, statement, params)
        elif statement.verb == "ALTER" and (name := former_name(statement)) and name not in self._sources:
            self._former_names[new_table(statement)] = self._former_names.pop(name, name)
        elif statement.verb == "CREATE":
            self._note_creation(statement)
        elif statement.verb in ("INSERT", "REPLACE"):
            self._note_copy(statement)
        if self.is_deferring:
            self._defer_again(connection, statement, in_transaction)
        return notice

    def skipped(self, statement: Statement) -> None:
        """A script is resumed after this CREATE or INSERT, which another process has run. It may begin a rebuild."""
        if statement.verb == "CREATE":
            self._note_creation(statement)
        else:
            self._note_copy(statement)

    def _defer_again(self, connection: Connection, statement: Statement, in_transaction: bool) -> None:
        """Send the user's PRAGMA defer_foreign_keys=ON again, just before the statement for which it was meant.

        If it is set outside a transaction, the queries that the driver sends in between turn it off again.
        """
        only_begins = not in_transaction and statement.may_begin
        if not (statement.pragma or only_begins):
            self.is_deferring = False
            _log.debug("setting defer_foreign_keys again, because our own queries have ended it")
            connection.exec("PRAGMA defer_foreign_keys=ON")

    def _note_creation(self, statement: Statement) -> None:
        target = statement.target
        if target is None or target.kind != "table":
            return
        table = fold(target.name)
        self._repeats.pop(table, None)
        self._former_names.pop(table, None)
        if len(self._declared) > _MAX_REMEMBERED_TABLES:
            self._declared.clear()
        lists_columns = next(tokens(statement.sql, target.end), "") == "("
        if lists_columns or statement.makes_temporary:  # a lasting table made with AS SELECT may be a mere archive
            self._declared.add(table)
        self._note_copy(statement)

    def _note_copy(self, statement: Statement) -> None:
        """Remember from which tables a statement fills its target."""
        if not statement.mentions("select") or statement.target is None:
            return
        if len(self._repeats) > _MAX_REMEMBERED_TABLES:
            self._sources.clear()
            self._repeats.clear()
        target = fold(statement.target.name)
        repeats = self._repeats.get(target, 0)
        if repeats == _MAX_STATEMENTS_WITHOUT_NEW_SOURCE:
            return
        sources = {name for _, name in tables_read(islice(tokens(statement.sql), _MAX_SEARCHED_TOKENS))}
        if not sources:
            return
        earlier = self._sources.get(target, set())
        self._repeats[target] = repeats + 1 if sources <= earlier else 0
        if len(earlier) < _MAX_REMEMBERED_TABLES:
            sources |= earlier
        self._sources[target] = sources

    def _cascades(self, connection: Connection) -> Cascades:
        return Cascades(lambda sql, params: connection.query(sql, params, (), ReplyTimeout(self._link)).fetchall())

    def _copies(self, cascades: Cascades, table: str) -> list[str]:
        """The tables that the session has filled from this one, and that are much like it."""
        filled = [target for target, sources in self._sources.items() if table in sources and target != table]
        return [target for target in filled if cascades.is_like(target, table)]

    def _without_copy(self, cascades: Cascades, names: Sequence[str]) -> list[str]:
        return [name for name in names if not self._copies(cascades, fold(name))]

    def _check_drop(self, connection: Connection, statement: Statement, announced: Sequence[str]) -> str:
        """Refuse a DROP TABLE that costs rows which should stay. Returns the notice for its success, or "".

        The DROP *reaches* the tables in which foreign keys delete or change rows. `losing` are those of them whose rows
        the session has not copied to another table.
        """
        table = table_in_main(statement.target)
        if not (table and self.are_enforced(connection)):
            return ""
        cascades = self._cascades(connection)
        reached = cascades.of_drop(table)
        if not reached:
            return ""
        losing = self._without_copy(cascades, reached)
        _log.info("DROP TABLE reaches %d tables by foreign keys; %d of them have no copy", len(reached), len(losing))
        copies = self._copies(cascades, table)
        further = self._without_copy(cascades, cascades.further(table, reached))
        dropped = DroppedTable(table, losing + further, bool(copies), self._transaction.openers)
        dropped.former_name = self._former_names.get(table, table)
        dropped.is_back = dropped.has_moved = dropped.former_name != table and cascades.exists(dropped.former_name)
        if losing and (self.should_be_off or self._is_rebuilt(table, losing, copies)):
            raise self._refusal_of_drop(dropped, losing)
        losing += further
        if losing and self._transaction.is_open:
            self._dropped.append(dropped)
        elif losing and self.following is not None:
            if lost := dropped.lost_after(self.following()):
                raise self._refusal_of_drop(dropped, lost)
        elif losing and self._chosen is None:
            _log.info("turning foreign keys off for this DROP TABLE, because the program may bring the table back")
            self._turned_off = connection
            connection.exec("PRAGMA foreign_keys=OFF")
            return ""
        return "" if set(reached) <= set(announced) else _cascade(table, reached)

    def _turn_on_again(self, connection: Connection) -> None:
        if self._turned_off is connection:
            connection.exec("PRAGMA foreign_keys=ON")
        self._turned_off = None

    def _is_rebuilt(self, table: str, losing: list[str], copies: list[str]) -> bool:
        """Whether one of the `copies` is a successor of the table. Otherwise, they may only be archives."""
        if not copies:
            return False
        following = self.following() if self.following else ()
        return not self._declared.isdisjoint(copies) or bool(DroppedTable(table, losing, True).lost_after(following))

    def _refusal_of_drop(self, dropped: DroppedTable, losing: Sequence[str]) -> Refused:
        in_transaction = self._transaction.is_open
        rows = f"rows of {', '.join(losing)}"
        keep = _PRAGMA_ADVICE if in_transaction else "Run `PRAGMA foreign_keys=OFF` directly before the DROP"
        advice = f"{keep}, to keep the {rows}. {self._other_ways(dropped, rows)}"
        if self.should_be_off:
            advice += " In that case, leave the PRAGMA out."
        if self.is_on_a_copy:
            advice += " Make that change in the script, and rehearse all of it again."
        elif not in_transaction:
            advice += (
                " No transaction is open, so the earlier statements stay applied. Do not repeat them: run only "
                "the added statement, the DROP and what follows, in one session."
            )
        return Refused(f"dropping {dropped.name} would delete or change {rows}: {self._why}", advice=advice)

    def _other_ways(self, dropped: DroppedTable, rows: str) -> str:
        """The advice that follows the one to keep these `rows` with a PRAGMA."""
        name, former = _as_typed(dropped.name), _as_typed(dropped.former_name)
        advice = f"If those {rows} should be deleted or changed, run `DELETE FROM {name}` directly before the DROP"
        if not dropped.has_moved:
            return f"{advice}, and no earlier."
        return (
            f"They refer to {name} since its RENAME, so make them refer to the new table, with `ALTER TABLE {former} "
            f"RENAME TO {name}; ALTER TABLE {name} RENAME TO {former}` at the end. {advice} instead."
        )

    def _check_delete(self, connection: Connection, statement: Statement, params: Params) -> None:
        """Refuse a DELETE that costs rows of other tables, of which the session has made no copy."""
        if not table_in_main(statement.target):
            return
        cascades = self._cascades(connection)
        if losing := self._without_copy(cascades, cascades.of_delete(statement, params)):
            raise Refused(
                f"this DELETE would also delete or change rows of {', '.join(losing)}: {self._why}",
                advice=f"{_PRAGMA_ADVICE}, to keep those rows. If the rows should go, leave that PRAGMA out.",
            )

    def _follow_dropped(self, statement: Statement) -> None:
        """Refuse to bring back a table whose DROP has cost rows, as long as a rollback can save them."""
        if statement.control == ROLLBACK_TO:
            self._dropped = [dropped for dropped in self._dropped if not dropped.is_undone_by(statement)]
        commits = self._transaction.would_commit(statement)
        for dropped in self._dropped:
            dropped.follow(statement)
            if commits and dropped.losing and self.following is not None:
                dropped.lost_after(self.following())
            is_rebuilt = dropped.is_copied and new_table(statement) == dropped.name
            if dropped.lost and (commits or is_rebuilt):
                rows = f"rows of {', '.join(dropped.lost)}"
                raise Refused(
                    f"{dropped.name} is being replaced, and dropping it has deleted or changed {rows}: {self._why}",
                    advice=f"ROLLBACK brings those rows back. {_PRAGMA_ADVICE}, to keep them. "
                    + self._other_ways(dropped, "rows"),
                )

    @property
    def _why(self) -> str:
        if self.should_be_off:
            return "foreign keys are enforced, because PRAGMA foreign_keys=OFF has no effect inside a transaction"
        return "unlike SQLite, dqlite enforces foreign keys by default"


def _cascade(table: str, reached: Sequence[str]) -> str:
    return f"foreign keys are enforced, so DROP TABLE {table} also deleted or changed rows of {', '.join(reached)}"


def _as_typed(name: str) -> str:
    return name if name.isidentifier() else quoted(name)
