"""Try statements on an empty database of this machine's SQLite, which stands in for one that does not exist.

A server creates a database before it even looks at a statement. So creation.py asks the stand-in whether statements
would create anything (`obstacle`), and lets it answer those that would not (`answer`).
"""

from collections.abc import Iterable, Sequence
from contextlib import closing
lazy import sqlite3

from ...errors import ProgrammingError
from ...errors.server_codes import from_failure
from ...sqltext.placeholders import parameter_names
from ...sqltext.statement import Statement
from ...wire.values import Value
from ..quirks.refusals import changes_schema_table
from ..routing.reply import Result
lazy from ..quirks.many_parameters import with_values

_MAX_STEPS = 1_000_000  # of SQLite's virtual machine: some 10 ms. A statement that needs more is left to the server

NO_VERSION = 0
"""The stand-in's PRAGMA data_version. No server gives this one, so it changes when the database comes into being."""

_PRAGMAS_OF_A_SERVER: dict[str, int | str] = {"data_version": NO_VERSION, "journal_mode": "wal"}


def creates(statement: Statement) -> bool:
    """Whether a statement that succeeds creates something in the database."""
    if statement.verb == "INSERT" and statement.mentions("sqlite_"):  # that is how a dump creates a virtual table
        return changes_schema_table(statement)
    return statement.verb == "CREATE" and not statement.is_local


def needs_database(statement: Statement) -> bool:
    """Whether a statement may leave something behind in an empty database, or on its connection."""
    is_acting_pragma = statement.pragma not in (None, ("journal_mode", "wal")) and not statement.reads
    return is_acting_pragma or statement.verb in ("ANALYZE", "ATTACH", "CREATE", "VACUUM") or creates(statement)


def _connect() -> closing[sqlite3.Connection]:
    trial = sqlite3.connect(":memory:", isolation_level=None)
    trial.text_factory = lambda data: data.decode("utf-8", "surrogateescape")
    trial.set_progress_handler(lambda: 1, _MAX_STEPS)
    return closing(trial)


def answer(statement: Statement, values: Sequence[Value], pragmas: Iterable[Statement], node: str) -> Result | None:
    """The result that `node` would give in an empty database after these `pragmas`; None if that takes long.

    Raises the DatabaseError that it would give, such as "no such table".
    """
    name, _ = statement.pragma or ("", None)
    if name in _PRAGMAS_OF_A_SERVER:
        return Result.of_value(node, name, _PRAGMAS_OF_A_SERVER[name])
    with _connect() as trial:
        try:
            for sql in "PRAGMA foreign_keys=ON", *(pragma.sql for pragma in pragmas):
                trial.execute(sql)
            if values:
                _try(statement, trial)  # so that an error is about the user's own text
            cursor = trial.execute(_as_utf8(with_values(statement.sql, values, None) if values else statement.sql))
            rows = cursor.fetchall()
        except sqlite3.Error as error:
            code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR)  # Python's own complaints have none
            if code == sqlite3.SQLITE_INTERRUPT:
                return None
            raise from_failure(code, str(error), request="query", node=node) from None
        columns = [column[0] for column in cursor.description or ()]
    return Result(node, columns or None, iter([rows] if rows else []))


def obstacle(statement: Statement, behind: Iterable[str], pragmas: Iterable[Statement]) -> str | None:
    """Why these statements would create nothing in an empty database; None if they would create something.

    The reason is appended to "there is no database X", and is "" if that says it all.
    `pragmas` are those before them. Dot-commands among those `behind` are skipped.
    """
    with _connect() as trial:
        rest = (text for text in behind if not text.startswith((".", "\\")))
        try:
            for one in *pragmas, statement:
                _try(one, trial)
            while not creates(statement):
                statement = Statement(next(rest))
                _try(statement, trial)
        except StopIteration:
            return ""
        except (ProgrammingError, sqlite3.Error, ValueError) as error:
            if str(error).startswith("no such table"):  # the missing database explains that
                return ""
            return f", and dqshell has not created it, because the SQL would fail: {error}"
    return None


def _try(statement: Statement, trial: sqlite3.Connection) -> None:
    """Check a statement by compiling it. CREATE is run, because the next statements may need the result. Raises the
    error."""
    if statement.pragma is not None and statement.pragma[0] == "writable_schema":
        trial.execute(statement.sql)
    if statement.control or statement.pragma or not statement.verb:
        return
    sql = _as_utf8(statement.sql)
    if statement.verb not in ("CREATE", "EXPLAIN"):
        sql = f"EXPLAIN {sql}"
    try:
        trial.execute(sql)
    except sqlite3.ProgrammingError:
        # Python complains of missing parameters only after SQLite has compiled the statement, so the SQL is valid.
        if not parameter_names(sql):
            raise
    except sqlite3.OperationalError as error:
        if str(error) != "interrupted":  # by our limit on steps, in a long CREATE ... AS
            raise


def _as_utf8(sql: str) -> str:
    return sql.encode("utf-8", "replace").decode()
