"""Follow the statements after a DROP TABLE that costs rows of other tables, to see whether those rows are missed.

They are missed if the dropped name comes back, because the user then only means to reload or rebuild that table. They
are not missed if their own table is dropped or emptied, too:

    DROP TABLE users;           -- deletes all orders
    CREATE TABLE users(...);    -- now the orders are lost
    DROP TABLE orders;          -- now they are not: the whole schema is being replaced

foreign_keys.py shows this module the statements of a transaction as they are run, and those of a script in advance.
"""

from collections.abc import Iterable, Sequence
from itertools import islice

from ...sqltext.extent import affected
from ...sqltext.quoting import fold, folded_name, quoted
from ...sqltext.statement import SAVEPOINT, Statement
from ...sqltext.statement_target import StatementTarget
from ...sqltext.tokens import tokens


class DroppedTable:
    """The table `name`, whose DROP deletes or changes rows of the tables `losing`.

    is_copied    its own rows were saved in another table
    openers      those of the transaction at the DROP
    former_name  another name that may come back, if the table was renamed before the DROP; otherwise `name`
    is_back      a table has one of these names again
    has_moved    it is the former name, so the other tables refer to a name that is gone
    """

    def __init__(self, name: str, losing: Sequence[str], is_copied: bool, openers: Sequence[str] = ()) -> None:
        self.name = self.former_name = name
        self.is_back = self.has_moved = False
        self.is_copied = is_copied
        self._openers = openers
        self._losing = {fold(table): table for table in losing}
        self._copied_too_late: set[str] = set()  # these are being rebuilt, so dropping them gives up no rows

    @property
    def losing(self) -> list[str]:
        """The tables that have lost rows, and are still there."""
        return list(self._losing.values())

    @property
    def lost(self) -> list[str]:
        """The tables whose rows are missed if nothing else follows."""
        return self.losing if self.is_back else []

    def follow(self, statement: Statement) -> None:
        if statement.verb in ("DROP", "DELETE"):
            table = table_in_main(affected(statement))
            if table in (self.name, self.former_name) and statement.verb == "DROP":
                self.is_back = False
            elif table not in self._copied_too_late:
                self._losing.pop(table, None)
        elif new_table(statement) in (self.name, self.former_name):
            self.is_back, self.has_moved = True, new_table(statement) != self.name
        may_copy = statement.verb in ("CREATE", "INSERT", "REPLACE") and statement.mentions("select")
        if may_copy and statement.target is not None and statement.target.kind == "table":
            self._copied_too_late.update(filter(statement.reads_from, self._losing))

    def lost_after(self, script: Iterable[Statement]) -> list[str]:
        """Follow these statements as far as they matter, and return `lost`. A copied table must not come back."""
        for statement in script:
            self.follow(statement)
            if not self._losing or (self.is_copied and self.is_back):
                break
        return self.lost

    def is_undone_by(self, rollback_to: Statement) -> bool:
        return f"{SAVEPOINT} {quoted(rollback_to.savepoint)}" in self._openers


def table_in_main(target: StatementTarget | None) -> str:
    """The folded name of a target that may be a table in the schema main; otherwise ""."""
    if target is None or target.kind != "table" or not target.may_be_in_main:
        return ""
    return fold(target.name)


def former_name(statement: Statement) -> str:
    """The name that an ALTER TABLE ... RENAME TO takes from a table; otherwise ""."""
    return table_in_main(statement.target) if statement.verb == "ALTER" and new_table(statement) else ""


def new_table(statement: Statement) -> str:
    """The name that a CREATE TABLE or an ALTER TABLE ... RENAME TO gives to a table; otherwise ""."""
    target = statement.target if statement.verb in ("CREATE", "ALTER") else None
    if target is None or target.kind != "table":
        return ""
    if statement.verb == "CREATE":
        return fold(target.name)
    change = list(islice(tokens(statement.sql, target.end), 3))
    return folded_name(change[-1]) if change[:-1] == ["RENAME", "TO"] else ""
