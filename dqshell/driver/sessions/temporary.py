"""Track temporary objects and attached databases, and refuse statements after they were lost with their connection.

They exist only on one connection, so a failover ends them. A session checks each statement here, to prevent this:

    CREATE TEMP TABLE books AS SELECT * FROM main.books;   -- then the leader changes
    DELETE FROM books;                                     -- would empty the permanent table
"""

from ...errors import DatabaseError, NotApplied
from ...sqltext.statement import Statement
from ...system.module_log import ModuleLog
from ..node.connection import Connection
from ..quirks.releases import OUR_NAME_PREFIX

_log = ModuleLog(__name__)

_OBJECTS = f"""SELECT
    (SELECT count(*) FROM sqlite_temp_master WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '{OUR_NAME_PREFIX}*')
    + (SELECT count(*) FROM pragma_database_list WHERE name NOT IN ('main', 'temp'))"""
_MAX_SHOWN_CHARACTERS = 60  # characters of a statement that are shown


class TemporaryObjects:
    """Temporary objects and attached databases, as the statements that created them.

    After a temporary table is lost, a statement that uses it would act on a permanent table of the same name. We cannot
    tell for certain which statements these are. So all statements are refused until the objects are created again with
    the same text in the same order, or the user decides to go on without them.
    """

    def __init__(self) -> None:
        self._made: list[str] = []
        self._lost: list[str] = []

    @property
    def are_there(self) -> bool:
        """Whether the connection may have any."""
        return bool(self._made)

    @property
    def are_none(self) -> bool:
        """Whether there are none, and none were lost. Then any other connection is equally good."""
        return not (self._made or self._lost)

    @property
    def lost(self) -> str:
        """The lost objects as text; "" for none."""
        return "; ".join(sql[:_MAX_SHOWN_CHARACTERS] for sql in self._lost)

    def ran(self, statement: Statement, connection: Connection | None, in_transaction: bool) -> None:
        """Record a statement that was run. If it may have removed the last object, ask the server."""
        if statement.makes_temporary:
            self._made.append(_words(statement))
            self._lost = [sql for sql in self._lost if sql != self._made[-1]]
            return
        # Inside a transaction, a rollback may bring the objects back. So ask after its end.
        may_have_removed = statement.control or statement.verb in ("DETACH", "DROP")
        if may_have_removed and connection is not None and not in_transaction:
            try:
                if connection.query(_OBJECTS).fetchall() == [(0,)]:
                    self._made.clear()
            except DatabaseError:  # not the fault of the statement
                pass

    def disconnected(self) -> None:
        """The connection ended."""
        if self._made:
            _log.info("%d temporary objects or attached databases ended with the connection", len(self._made))
        self._lost += [sql for sql in self._made if sql not in self._lost]
        self._made = []

    def take_over(self, another: TemporaryObjects) -> None:
        """Also miss the objects that another session has lost."""
        self._lost = list(another._lost)

    def failed(self, statement: Statement) -> None:
        """Record an object that could not be created, because later statements may rely on it."""
        if _words(statement) not in self._lost:
            self._lost.append(_words(statement))

    def forget(self) -> None:
        """Go on without the lost objects."""
        self._lost = []

    def check(self, statement: Statement) -> None:
        """Raise NotApplied while objects are lost, unless the statement creates the next one of them, or controls a
        transaction."""
        if self._lost and not statement.control and _words(statement) != self._lost[0]:
            raise NotApplied(
                f"temporary objects or attached databases (made by `{self.lost}`) were lost with their connection, so "
                "this statement was not run",
                advice="To get them back, repeat the SQL that made them, with the same text and in the same order. "
                "To go on without the lost objects, run .reconnect",
            )


def _words(statement: Statement) -> str:
    """Its text, in a form in which white space makes no difference."""
    return " ".join(statement.sql.split())
