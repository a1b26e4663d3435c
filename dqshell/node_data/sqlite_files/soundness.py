"""Decide what a check by this machine's SQLite means: a database is sound, damaged, or in part not checked here.

`backup`, `restore`, `inspect` and `recover` run PRAGMA integrity_check or quick_check on a copy of a database. But the
SQLite here is not the server's, and a sound database must not be called damaged because of that.

Pages, rows and ordinary indexes are the same for every version of SQLite, so a complaint about them is damage. A
complaint that depends on SQL is not: the server may know more syntax, functions, collations and modules, and it may
compute another result, as for round(2.675, 2). So these count as not checked:

    what this SQLite does                          what is still checked
    it cannot read a view or a trigger             everything else; they have no pages
    it finds a CHECK or a virtual column wrong     everything else
    it takes a stored text for a number            everything else
    it computes other values for an index          the pages of the index, and the number of its entries
    it finds a full-text index out of date         its pages; only with content=, where the user updates the index
    it cannot read or compute an index or a table  its pages, in a temporary copy where it gets a simple definition

A failure of this machine says nothing about the database, and raises MachineError.
"""

import os
import re
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, field

from ...errors import Error, Interrupted
from ...shell_command import shell_command
from ...sqltext.schema import SchemaObject
from ...system.atomic_file import MachineError
from ...system.interrupts import forget, raise_if_interrupted
from ...system.progress import ReportProgress
from .page_file import is_machine_failure, open_database, primary_code
from .unknown_schema import (
    THIS_SQLITE,
    MalformedSchema,
    cannot_read,
    load_schema,
    named,
    objects_of,
    simplify,
    skip_unknown,
)

ASK_THE_SERVER = (
    "The server may have another version of SQLite. To check everything, run `PRAGMA integrity_check` on the server."
)

_STEPS_PER_INTERRUPT_CHECK = 1_000_000  # steps of SQLite's virtual machine between two checks for an interrupt
_PAGES_AT_ONCE = 1024  # that are copied between two checks for an interrupt
_MAX_COMPLAINTS = 10
_UNLIMITED_COMPLAINTS = (1 << 31) - 1

# The generated columns that are not stored, for which `hidden` is 2.
_VIRTUAL_COLUMNS = """SELECT s.name, c.name FROM sqlite_master AS s, pragma_table_xinfo(s.name) AS c
    WHERE s.type = 'table' AND s.rootpage > 0 AND c.hidden = 2"""
# The "computed" indexes, whose entries depend on more than the stored values. The column number -2 is an expression.
_COMPUTED_INDEXES = f"""SELECT i.name, s.name
    FROM sqlite_master AS s, pragma_index_list(s.name) AS i, pragma_index_xinfo(i.name) AS c
    WHERE s.type = 'table' AND s.rootpage > 0 AND (i.partial OR c.cid = -2
        OR upper(c.coll) NOT IN ('BINARY', 'NOCASE', 'RTRIM') OR (s.name, c.name) IN ({_VIRTUAL_COLUMNS}))"""

# The complaints of SQLite's checks that may come from SQL. In each, one named group has the object that it is about.
_COMPLAINT = r"""(?xs)
      wrong\ \#\ of\ entries\ in\ index\ (?P<counted>.*)
    | (?:row|non-unique).*?\ index\ (?P<index>.*)
    | index\ (?P<imprecise>.*)\ stores\ an\ imprecise\ .*
    | CHECK\ constraint\ failed\ in\ (?P<table>.*)
    | unable\ to\ validate\ .*?\ table\ main\.(?P<module>.*?):\ .*
    | malformed\ inverted\ index\ for\ \w+\ table\ main\.(?P<searched>.*)
    | row\ not\ in\ PRIMARY\ KEY\ order\ for\ (?P<ordered>.*)
    | TEXT\ value\ in\ (?P<numeric>.*)\..*
    | \S+\ value\ in\ (?P<column>.*)"""


@dataclass
class IntegrityResult:
    """The result of a check. The database is sound if both lists are empty."""

    flaws: list[str] = field(default_factory=list)  # the first damage, in SQLite's words
    unchecked: list[str] = field(default_factory=list)  # what was not checked, and why

    def notices(self, name: str) -> list[str]:
        """The lines that tell the user what was not checked in this file."""
        if not self.unchecked:
            return []
        return [*(f"{name} was not checked completely: {reason}" for reason in self.unchecked), ASK_THE_SERVER]

    def refuse_damage(self, path: str, advice: str = "") -> None:
        """Raise Error if the file is damaged."""
        if self.flaws:
            raise Error(
                f"{path} is damaged, and fails SQLite's integrity check: {'; '.join(self.flaws)}", advice=advice
            )


def how_to_save_rows(name: str) -> str:
    """Advice for a damaged SQLite file. `name` may also be that of a pipe, which cannot be read again."""
    dump = shell_command("dqshell", "--directory", name if os.path.isfile(name) else "FILE", "-e", ".dump")
    return f"If you have no undamaged copy, print the rows that are still readable as SQL:\n  {dump}"


def is_damaged_page(error: sqlite3.Error) -> bool:
    """Whether a statement has met a damaged page. The same code also stands for the schema of a newer SQLite."""
    return str(error) == "database disk image is malformed"


def is_damage(error: sqlite3.Error) -> bool:
    """Whether this error, from `skip_unknown` or from a later statement, means that the database is damaged."""
    if isinstance(error, MalformedSchema) or str(error) == "unsupported file format":  # that has only the general code
        return True
    return primary_code(error) in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)


def cannot_open(name: str, error: sqlite3.Error) -> Error:
    if is_damage(error):
        return Error(
            f"{name} is damaged, and SQLite cannot open it: {error}",
            advice="Use another backup, or the data of another node.",
        )
    return Error(f"SQLite cannot open {name}: {error}")


def knows_all_syntax(written_by: int) -> bool:
    """Whether this SQLite is at least as new as the one with this version, such as 3040001; 0 is an unknown one."""
    major, minor, patch = sqlite3.sqlite_version_info
    return 0 < written_by <= major * 1_000_000 + minor * 1000 + patch


def check_file(
    path: str, progress: ReportProgress, written_by: int = 0, options: str = "mode=ro&immutable=1"
) -> IntegrityResult:
    """Check a file that nothing writes to, as `check` does."""
    try:
        connection = open_database(path, options)
    except sqlite3.Error as error:
        raise MachineError(f"cannot check {path}: {error}") from None
    with closing(connection):
        return check(connection, path, progress, written_by=written_by)


def check(
    connection: sqlite3.Connection, name: str, progress: ReportProgress, *, is_quick: bool = False, written_by: int = 0
) -> IntegrityResult:
    """Check a database without changing it. Afterwards, the connection ignores definitions that it cannot read.

    A quick check does not compare indexes with their tables. `written_by`: the version of the server's SQLite, such as
    3040001, if it is known. Raises MachineError, Interrupted.
    """
    checker = _Checker("quick_check" if is_quick else "integrity_check", progress)
    try:
        if knows_all_syntax(written_by):  # then a definition that it cannot read is damage
            load_schema(connection)
        checker.check(connection)
    except sqlite3.Error as error:
        if primary_code(error) == sqlite3.SQLITE_INTERRUPT:
            raise Interrupted("interrupted") from None
        if not is_machine_failure(error):
            return IntegrityResult([str(error)])
        if checker.has_copy:
            advice = "Set TMPDIR to a larger disk."
            raise MachineError(f"cannot check a temporary copy of {name}: {error}", advice=advice) from None
        raise MachineError(f"cannot check {name}: {error}") from None
    except UnicodeError:
        unchecked = ["it has a name that is not UTF-8, which Python cannot pass to SQLite"]
        return IntegrityResult(checker.result.flaws, unchecked)
    except MemoryError:
        raise MachineError(f"cannot check {name}: out of memory") from None
    return checker.result


class _Checker:
    """One check with this PRAGMA, which fills in `result`. Its methods raise sqlite3.Error."""

    def __init__(self, pragma: str, progress: ReportProgress) -> None:
        self.result = IntegrityResult()
        self.has_copy = False  # whether the check has needed a temporary copy of the database
        self._pragma = pragma
        self._progress = progress
        self._simplified: set[str] = set()  # the names of tables and indexes in the copy

    def check(self, connection: sqlite3.Connection) -> None:
        """Check the database itself if this SQLite can, and otherwise a copy with simplified definitions.

        `unknown` has the objects whose definitions this SQLite cannot read. The copy is needed if one of them has
        pages, which its `root` page shows. Otherwise, `_failure_of_run` checks the database itself, and the copy is
        needed only if that check cannot finish.
        """
        connection.set_progress_handler(self._must_stop, _STEPS_PER_INTERRUPT_CHECK)
        unknown = skip_unknown(connection)
        # SQLite would complain that nothing uses the pages of a table or index that it has skipped.
        if any(item.root for item in unknown) or self._failure_of_run(connection):
            self.has_copy = True
            with closing(sqlite3.connect("", isolation_level=None)) as copy:  # SQLite keeps it in a temporary file
                connection.backup(copy, pages=_PAGES_AT_ONCE, progress=lambda *_: raise_if_interrupted())
                copy.text_factory = connection.text_factory
                copy.set_progress_handler(self._must_stop, _STEPS_PER_INTERRUPT_CHECK)
                unknown = skip_unknown(copy)  # the copy's own connection must skip them, too
                self._check_copy(copy, unknown)
            if not unknown and not self.result.unchecked:  # nothing was simplified, so a CHECK had stopped the run
                self.result.unchecked.append(f"{THIS_SQLITE} cannot compute the CHECK constraints")
        if unknown:
            self.result.unchecked.insert(0, cannot_read(unknown))

    def _must_stop(self) -> bool:
        self._progress("checking it")
        return forget()  # True if the user has interrupted; this also clears the interrupt

    def _check_copy(self, copy: sqlite3.Connection, unknown: Sequence[SchemaObject]) -> None:
        """Simplify more and more definitions, until the check runs to its end.

        First come the `unknown` objects, then the indexes that SQLite must compute, and then the tables with computed
        parts. The check is run after each of these steps.
        """
        copy.execute("PRAGMA ignore_check_constraints=ON")
        self._simplified |= simplify(copy, unknown)
        computed = _Computed(copy, self._simplified)
        for objects in (computed.indexes(), computed.tables()):
            failure = self._failure_of_run(copy)
            if not failure:
                return
            if objects:
                self.result.unchecked.append(f"{THIS_SQLITE} cannot compute {named(objects)} ({failure})")
                self._simplified |= simplify(copy, objects)
        if failure := self._failure_of_run(copy):
            self.result.unchecked.append(f"{THIS_SQLITE} cannot run the check ({failure})")

    def _failure_of_run(self, connection: sqlite3.Connection) -> str:
        """Run the check, and add what it finds to `result`.

        Returns "" if it ran to its end, or SQLite's error if it gave up because it cannot compute something.
        """
        try:
            self._run(connection)
        except (sqlite3.OperationalError, sqlite3.DataError) as error:  # damage is neither of these
            if is_machine_failure(error) or primary_code(error) == sqlite3.SQLITE_INTERRUPT:
                raise
            return str(error).replace("user-defined function raised exception", "it lacks a form of a function")
        return ""

    def _run(self, connection: sqlite3.Connection) -> None:
        """Run the check. A complaint is a flaw, unless a computed part explains it, which is then "unchecked"."""
        complaints = [str(row[0]) for row in connection.execute(f"PRAGMA {self._pragma}({_MAX_COMPLAINTS})")]
        if complaints == ["ok"]:
            return
        computed = _Computed(connection, self._simplified)
        flaws = [complaint for complaint in complaints if not computed.explains(complaint)]
        if not flaws and len(complaints) == _MAX_COMPLAINTS:  # the limit may have cut off real damage
            with closing(connection.execute(f"PRAGMA {self._pragma}({_UNLIMITED_COMPLAINTS})")) as rows:
                flaws = next(([complaint] for (complaint,) in rows if not computed.explains(complaint)), [])
        self.result.flaws.extend(flaws)
        if computed.differing:
            self.result.unchecked.append(
                f"{THIS_SQLITE} computes other values for {named(computed.differing)} than were stored or accepted"
            )


class _Computed:
    """The parts of a database that depend on what SQLite computes. Raises sqlite3.Error."""

    def __init__(self, connection: sqlite3.Connection, simplified: set[str]) -> None:
        self.differing: dict[SchemaObject, None] = {}  # those that SQLite has complained about, in order
        self._simplified = simplified
        self._objects = {item.name: item for item in objects_of(connection) if item.kind in ("table", "index")}
        self._indexes: dict[str, str] = dict(connection.execute(_COMPUTED_INDEXES))  # the table of each
        self._columns = {f"{table}.{column}": table for table, column in connection.execute(_VIRTUAL_COLUMNS)}

    def indexes(self) -> list[SchemaObject]:
        """The computed indexes that come from a CREATE INDEX, and are not simplified yet."""
        return [item for item in self._not_simplified() if item.name in self._indexes and item.sql]

    def tables(self) -> list[SchemaObject]:
        """The tables, not simplified yet, that are virtual, or have a virtual column or a computed key."""
        own_indexes = {index.name for index in self.indexes()} | self._simplified
        names = {table for index, table in self._indexes.items() if index not in own_indexes}
        names.update(self._columns.values())
        return [item for item in self._not_simplified() if item.name in names or item.is_virtual]

    def _not_simplified(self) -> list[SchemaObject]:
        return [item for item in self._objects.values() if item.name not in self._simplified]

    def explains(self, complaint: str) -> bool:
        """Whether a complaint of SQLite may come from a computed part, and so is no sign of damage.

        If so, that part is added to `differing`, unless it was simplified. `kind` is the group of _COMPLAINT that
        matches. For example, "row 5 missing from index i" is explained if i is on lower(name), but not if it is on the
        plain column.

        Three kinds are damage even in a computed part: a wrong number of entries in an index that is not partial
        ("counted"), a wrong full-text index that has its own content ("searched"), and rows out of order in a table
        that was not simplified ("ordered").
        """
        match = re.fullmatch(_COMPLAINT, complaint)
        if not match:
            return False
        kind = str(match.lastgroup)
        name = match[kind]
        if kind == "column":
            name = self._columns.get(name, "")
        item = self._objects.get(name)
        if item is None:
            return False
        if kind == "counted" and not item.definition.is_partial:  # such an index has an entry for each row
            return False
        if kind == "searched" and not item.definition.has_external_content:
            return False
        if name in self._simplified:
            return True
        if kind == "ordered" or (item.kind == "index" and name not in self._indexes):
            return False
        self.differing[item] = None
        return True
