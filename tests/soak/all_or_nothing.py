"""A user who does anything, in any order, while anything goes wrong. Is each transaction all or nothing, as reported?

The referee is a SQLite database of its own. It runs each statement that dqshell has reported as a success, and it never
loses a transaction. After each step, the cluster must have committed the same rows as the referee.
"""

import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import count
from typing import Any

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import DatabaseConnection
from dqshell.errors import Error, IntegrityError, Outcome, TransactionLost
from tests.memory import console

from .worlds import World

INSERT, SELECT = "INSERT INTO t VALUES (?)", "SELECT a FROM t"
BEGINS = ["BEGIN", "BEGIN IMMEDIATE"]
SAVEPOINTS = ["SAVEPOINT a", "SAVEPOINT b", "RELEASE a", "RELEASE b", "ROLLBACK TO a"]
CACHE_SIZE, FOREIGN_KEYS = "PRAGMA cache_size=900", "PRAGMA foreign_keys=ON"
WITHOUT_EFFECT = ["SELEC 1", "DELETE FROM missing", CACHE_SIZE, FOREIGN_KEYS]

# Something that happens during a step, or None. The world gives each number its meaning.
ACCIDENTS = st.sampled_from([*[None] * 72, *range(24)])

STEPS: Counter[str] = Counter()  # how they have ended


class AllOrNothing(RuleBasedStateMachine):
    def __init__(self, world: World) -> None:
        super().__init__()
        self.world = world
        self.referee = sqlite3.connect(":memory:", isolation_level=None)
        self.referee.execute("CREATE TABLE t (a UNIQUE)")
        self.committed: set[int] = set()
        self.numbers = count(1)
        self.has_read = False  # since the last COMMIT or ROLLBACK
        # About the referee's open transaction:
        self.statements: list[str] = []  # that the user has tried in it, including the running one
        self.has_failed = False  # the user has got an error in it
        self.may_have_lock = False
        self.failed_opener = ""
        self.refusals = 0

    @initialize(
        begin=st.sampled_from(["optimistic", "deferred", "autocommit", "immediate", "sqlite3"]),
        has_idle_limit=st.booleans(),
        exactly_once=st.booleans(),
        unsafe=st.booleans(),
    )
    def connect(self, begin: str, has_idle_limit: bool, **settings: bool) -> None:
        self.begin = begin
        self.session = self.world.session(has_idle_limit, **settings)
        self.connection = DatabaseConnection(self.session, begin == "autocommit", begin)

    def teardown(self) -> None:
        self.referee.close()
        self.world.close()

    # What the user does.

    @rule(sql=st.sampled_from([*BEGINS, "COMMIT", "COMMIT", "ROLLBACK"]), accident=ACCIDENTS)
    def begin_or_end(self, sql: str, accident: int | None) -> None:
        self._execute(sql, accident)

    @rule(sql=st.sampled_from(SAVEPOINTS), accident=ACCIDENTS)
    def savepoint(self, sql: str, accident: int | None) -> None:
        self._execute(sql, accident)

    @rule(accident=ACCIDENTS, then_waits=st.booleans())
    def insert(self, accident: int | None, then_waits: bool) -> None:
        self._execute(f"INSERT INTO t VALUES ({next(self.numbers)})", accident)
        if then_waits:
            self.wait(another_writes=False)

    @rule(conflict=st.sampled_from(["ABORT", "ROLLBACK"]))
    def violate_a_constraint(self, conflict: str) -> None:
        self._execute(f"INSERT OR {conflict} INTO t VALUES (0), (0)", None)

    @rule(accident=ACCIDENTS, then=st.sampled_from([SELECT, *WITHOUT_EFFECT]), then_waits=st.booleans())
    def read(self, accident: int | None, then: str, then_waits: bool) -> None:
        self._execute(SELECT, accident)
        self._execute(then, None)
        if then_waits:
            self.wait(another_writes=True)

    @rule(
        size=st.sampled_from([3, 600]),
        halfway=st.sampled_from(["nothing", "wait", "fail over", "bad row", "or rollback"]),
        accident=ACCIDENTS,
    )
    def executemany(self, size: int, halfway: str, accident: int | None) -> None:
        rows = [(next(self.numbers),) for _ in range(size)]
        self._begin_implicitly(INSERT)
        is_part = self.referee.in_transaction

        def slowly() -> Iterator[tuple[int]]:
            yield from rows[:-1]
            if halfway == "wait":
                self.world.wait()
            elif halfway == "fail over":
                self.world.fail_over()
            elif halfway == "bad row":
                yield rows[0]
            elif halfway == "or rollback" and is_part:
                self.violate_a_constraint("ROLLBACK")
            yield rows[-1]

        cursor = self.connection.cursor()
        is_disturbed = halfway in ("fail over", "or rollback")
        error = self._try(lambda: cursor.executemany(INSERT, slowly()), None if is_disturbed else accident)
        applied = size if error is None else cursor.rowcount
        if error is not None and error.outcome is Outcome.UNKNOWN:
            assert not is_part
            applied = max(applied, len(self.world.rows() - self.committed))
        self.referee.executemany(INSERT, rows[:applied])

    @rule(accident=ACCIDENTS)
    def dump(self, accident: int | None) -> None:
        output = console()
        with self.world.accident(accident):
            has_succeeded = Interpreter(self.session, output).run(".dump t")
        self.session.transaction.is_scripted = False  # the other statements come from the library
        if has_succeeded:
            assert output.environment.stdout.getvalue().count("INSERT INTO") == len(self._seen())
        else:
            self.has_failed = True

    # What happens between two statements.

    @rule(another_writes=st.booleans())
    def wait(self, another_writes: bool) -> None:
        self.world.wait()
        if another_writes:
            self.world.write_elsewhere()
            assert self.may_have_lock or not self.world.has_harmful_reader(), "an idle reader stays"

    @rule()
    def fail_over(self) -> None:
        self.world.fail_over()

    # The referee.

    @invariant()
    def the_cluster_has_what_was_reported(self) -> None:
        self._note_end()
        assert self.world.rows() == self.committed, "the cluster has other rows than were reported"
        if self.refusals >= 2:  # otherwise most steps would be spent in lost transactions
            self._execute("ROLLBACK", None)
            self._note_end()

    def _seen(self) -> set[int]:
        return {value for (value,) in self.referee.execute(SELECT)}

    def _note_end(self) -> None:
        if not self.referee.in_transaction:
            self.committed = self._seen()
            self.statements = []
            self.has_failed = self.may_have_lock = False
            self.failed_opener = ""
            self.refusals = 0

    def _try(self, step: Callable[[], object], accident: int | None) -> Error | None:
        try:
            with self.world.accident(accident):
                step()
        except Error as error:
            STEPS[f"{type(error).__name__}, {error.outcome.value}"] += 1
            self.has_failed = True
            self.refusals += isinstance(error, TransactionLost)
            return error
        STEPS["success"] += 1
        return None

    def _begin_implicitly(self, sql: str) -> None:
        """Begin a transaction where docs/reference/library.md says that the library does."""
        self._note_end()
        self.statements.append(sql)
        verb = sql.split(maxsplit=1)[0]
        if self.begin == "sqlite3":
            begins = verb in ("INSERT", "DELETE")
        elif self.begin == "optimistic":
            begins = verb in ("INSERT", "DELETE", "SAVEPOINT", "SELEC")
        else:
            begins = self.begin != "autocommit" and verb != "PRAGMA" and sql not in (*BEGINS, "COMMIT", "ROLLBACK")
        is_first = not self.referee.in_transaction or self.has_failed
        is_immediate = begins and is_first and (self.begin in ("immediate", "optimistic") or sql in WITHOUT_EFFECT)
        self.may_have_lock |= is_immediate or verb == "INSERT" or sql == "BEGIN IMMEDIATE"
        is_ended_by_release = self.begin == "optimistic" and verb == "SAVEPOINT"
        if begins and not (self.referee.in_transaction or is_ended_by_release):
            self.referee.execute("BEGIN")

    def _execute(self, sql: str, accident: int | None) -> None:
        self._begin_implicitly(sql)
        rows: list[Any] = []

        def run() -> None:
            cursor = self.connection.execute(sql)
            if sql == SELECT:
                rows.extend(value for (value,) in cursor)

        error = self._try(run, accident)
        if error is None or error.outcome is Outcome.APPLIED:
            self._follow_success(sql)
            assert sql != SELECT or set(rows) == self._seen(), "the transaction goes on without its first part"
        elif error.outcome is Outcome.UNKNOWN:
            if self.world.rows() != self.committed:
                self.referee.execute(sql)
            self.referee.rollback()
        else:
            self._follow_failure(sql, error)

    def _ends_mere_queries(self) -> bool:
        """Whether PRAGMA foreign_keys has ended a transaction that a query has begun, as it may if nothing is lost."""
        first, running = self.statements[0], self.statements[-1]
        return (first, running) == (SELECT, FOREIGN_KEYS) and not self.connection.in_transaction

    def _follow_success(self, sql: str) -> None:
        if self._ends_mere_queries():
            assert self._seen() == self.committed
            self.referee.commit()
        if self.referee.in_transaction and sql in (*BEGINS, self.failed_opener):
            assert self.has_failed, "the user was never told that the last transaction is gone"
            self.referee.rollback()
            self.has_failed = False
        self.failed_opener = ""
        if sql in ("COMMIT", "ROLLBACK"):
            if self.has_read and not self.referee.in_transaction:  # these may also end queries that began none
                self.referee.execute("BEGIN")
            self.has_read = False
        self.has_read |= sql == SELECT
        self.referee.execute(sql)

    def _follow_failure(self, sql: str, error: Error) -> None:
        if isinstance(error, IntegrityError):
            with suppress(sqlite3.IntegrityError):
                self.referee.execute(sql)
        elif sql.startswith(("BEGIN", "SAVEPOINT")) and not self.referee.in_transaction:
            self.referee.execute(sql)  # what follows is meant for a transaction all the same
            self.failed_opener = sql
        elif sql.startswith(("COMMIT", "RELEASE")) and not self.connection.in_transaction:
            self.referee.rollback()
