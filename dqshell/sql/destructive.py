"""Ask before a statement deletes the database, or empties, overwrites or drops a whole table or column.

A forgotten WHERE is easy to type. So the executor calls `ask_about` before a write that is not part of a script, and
before any deletion of the database. For `DELETE FROM person`, the question may be:

    This empties 'person', which has 12 rows. Through foreign keys, it also deletes rows of 'item'. Go on? [y/N]

sqltext/extent.py decides from the text which statements are destructive. Nothing is asked about an empty table.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ..driver import Session
from ..driver.sessions.cascades import referred_row
from ..errors import DatabaseError
from ..output.console import Console
from ..sqltext.extent import affected, dropped_column, self_comparison
from ..sqltext.quoting import fold, quoted, text_literal
from ..sqltext.schema import CHANGING_ACTIONS, Ask, ForeignKey, SchemaReader
from ..sqltext.statement import Statement
from ..sqltext.statement_target import StatementTarget
from ..wording import counted, listed

_MAX_COUNTED_ROWS = 100_000  # rows are counted only up to here, to keep it cheap

# Beyond this many foreign keys in a row, all rows of a table count as reached. That also ends a cycle of keys.
_MAX_EXACT_STEPS = 4


def ask_about(statement: Statement, session: Session, console: Console) -> None:
    """Ask for confirmation, unless the session refuses the statement anyway. Raises Refused.

    The setting `confirm` can switch all questions off, except the one before a deletion of the database. That question
    is skipped only where the session refuses the deletion anyway: after EXPLAIN, and inside a transaction.
    """
    transaction = session.transaction
    if session.readonly or transaction.is_lost:
        return
    if statement.deletes_database:
        if statement.verb == "PRAGMA" and not transaction.is_open:
            question = f"This deletes the database {session.database!r} with everything in it, permanently"
            console.confirm_change(question, session)
        return
    if not console.preferences.flag("confirm"):
        return
    target = affected(statement)
    if target is None:
        return
    question = f"This {_effect(statement, target)} {target.name!r}"
    reached: list[str] = []
    if target.kind == "table":
        rows = _rows_in_words(session, target)
        if not rows:
            return  # there is nothing to lose, or the statement will fail
        question += f", which has {rows}"
        if statement.verb in ("DROP", "DELETE"):
            reached, sentence = _cascade(session, target)
            question += sentence
        question += _cause(statement)
    console.confirm(question)
    if console.will_ask:
        session.foreign_keys.announced = reached  # so that no notice names these tables again


def _cause(statement: Statement) -> str:
    """What the question adds if the statement has a WHERE that only seems to choose rows."""
    comparison = self_comparison(statement)
    if not comparison:
        return ""
    cause = f". The condition `{comparison}` compares a column with itself, so it is true for every value but NULL"
    return f"{cause}. Double quotes name a column; a text needs single quotes" if '"' in comparison else cause


def _cascade(session: Session, table: StatementTarget) -> tuple[list[str], str]:
    """The tables that foreign keys change if this one is emptied, and what the question adds about them.

    The query `applies` returns a row only if foreign keys are switched on, and if the name does not mean a temporary
    table. Only tables in the schema main are examined.
    """
    queries = session.own_queries
    applies = "SELECT 1 FROM pragma_foreign_keys WHERE foreign_keys"
    try:
        if not table.schema and "temp" in queries.schemas():  # a temporary table hides one in main
            names = "SELECT name FROM temp.sqlite_master WHERE type = 'table'"
            applies += f" AND {text_literal(table.name)} COLLATE NOCASE NOT IN ({names})"
        if not (table.may_be_in_main and queries.run([applies])[0]):
            return [], ""
        losing, changing = _tables_reached(lambda sql: queries.run([sql])[0], table.name)
    except DatabaseError as error:
        if not error.survives:  # the connection is lost
            raise
        return [], f". dqshell could not check whether foreign keys change other tables: {error.message}"
    effects = [
        f"{verb} rows of {listed([repr(name) for name in names])}"
        for verb, names in (("deletes", losing), ("changes", changing))
        if names
    ]
    if not effects:
        return [], ""
    return losing + changing, f". Through foreign keys, it also {', and '.join(effects)}"


def _effect(statement: Statement, target: StatementTarget) -> str:
    """What the statement does to its target, as the words before the name."""
    match statement.verb:
        case "DROP":
            return f"drops the {target.kind}"
        case "ALTER":
            return f"drops the column {dropped_column(statement)!r} from every row of"
        case "DELETE":
            return "empties"
        case "UPDATE":
            return "changes every row of"
    return "may overwrite every row of"


def _rows_in_words(session: Session, table: StatementTarget) -> str:
    """The number of rows in words; "" if there are none, or there is no such table."""
    counting = f"SELECT count(*) FROM (SELECT 1 FROM {table.sql} LIMIT {_MAX_COUNTED_ROWS + 1})"
    try:
        [[(count,)]] = session.own_queries.run([counting])
    except DatabaseError as error:
        if not error.survives:
            raise
        return ""
    if not count:
        return ""
    if count > _MAX_COUNTED_ROWS:
        return f"more than {_MAX_COUNTED_ROWS:,} rows"
    return counted(count, "row")


class _Change(NamedTuple):
    """What happens to the rows of `table` that `where` selects, `steps` foreign keys away from the emptied table."""

    table: str
    columns: frozenset[str] = frozenset()  # the folded names of those that are set; none if the rows are deleted
    where: str = ""
    steps: int = 0

    @property
    def rows(self) -> str:
        return f"main.{quoted(self.table)}{self.where}"


def _tables_reached(query: Ask, table: str) -> tuple[list[str], list[str]]:
    """The other tables that lose rows if this one is emptied, and those whose rows only change.

    With these tables, the result for `person` is (["item"], ["note"]):

        CREATE TABLE item(id INTEGER PRIMARY KEY, owner REFERENCES person ON DELETE CASCADE);
        CREATE TABLE note(item REFERENCES item ON DELETE SET NULL);

    The search follows the foreign keys breadth-first. For each key, a query checks that some row really refers to the
    affected rows. So `note` is left out if none of its rows refers to an item that has an owner. Triggers are not
    followed. Raises what `query` raises.
    """
    keys = SchemaReader(lambda sql, _: query(sql)).foreign_keys()
    found: set[_Change] = set()
    waiting = deque([_Change(table)])
    while waiting:
        parent = waiting.popleft()
        for key, child in _actions(keys, parent):
            if fold(child.table) != fold(table) and child not in found and query(referred_row(key, parent.rows)):
                found.add(child)
                waiting.append(child)
    losing = {change.table for change in found if not change.columns}
    return sorted(losing), sorted({change.table for change in found} - losing)


def _actions(keys: Sequence[ForeignKey], parent: _Change) -> Iterator[tuple[ForeignKey, _Change]]:
    """Yield each foreign key that acts on this change, with what it does to its own table."""
    for key in keys:
        # `parent.columns` is empty if the parent's rows are deleted. An update matters only if it sets a column that
        # the key refers to.
        action = key.on_update if parent.columns else key.on_delete
        if fold(key.parent) != fold(parent.table) or action not in CHANGING_ACTIONS or not key.fits_parent:
            continue
        if parent.columns and parent.columns.isdisjoint(map(fold, key.parent_columns)):
            continue
        deletes = action == "CASCADE" and not parent.columns
        columns = frozenset(() if deletes else map(fold, key.columns))
        if parent.steps == _MAX_EXACT_STEPS:
            yield key, _Change(key.table, columns, steps=parent.steps)
        else:
            # The parent's columns may ignore letter case. To name one table too many is better than to miss one.
            referring = ", ".join(f"{quoted(column)} COLLATE NOCASE" for column in key.columns)
            referred = f"SELECT {', '.join(map(quoted, key.parent_columns))} FROM {parent.rows}"
            yield key, _Change(key.table, columns, f" WHERE ({referring}) IN ({referred})", parent.steps + 1)
