"""Read whole tables as of one moment, for `dqshell export` and `.dump`, without endangering the leader.

A read transaction is the usual way. But an export may take any time, and its client may be stopped or killed. From
dqlite 1.18.2 on, the query of a killed client stays open until its node is restarted (HANGS_ON_CUT_RESULTS). Up to
1.18.7, a node also crashes if others write too much while a read is open (DIES_OF_READERS). So the first line of this
table that fits decides:

    the server has neither flaw, or the user has a transaction  read in a transaction
    the tables are small                                        read in a transaction, and hold the output until it ends
    the database can be copied, and our SQLite can read it      read the copy (see node_data/copying/dump.py)
    otherwise                                                   read in a transaction; warn if the node may crash

If the leader changes after the output has begun, the command fails. If that node has died, the exit code is 4.
"""

import marshal
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from itertools import batched
from math import inf
from tempfile import TemporaryFile
from typing import Any, BinaryIO, Protocol

from ...driver import Result, Session
from ...driver.node.crashes import died_in_routine, may_ask_another
from ...driver.quirks.declared_types import UntypedQuery
from ...driver.quirks.releases import DIES_OF_READERS, HANGS_ON_CUT_RESULTS
from ...driver.sessions.retry_rule import Attempts
from ...errors import Error, Interrupted, NodeUnreachable, NotApplied, TimedOut, TransactionLost
from ...errors.classes import ReadCutOff
from ...errors.facts import Contact, Effect
from ...output.console import Console
from ...render.renderer import Write
from ...sqltext.chains import joined
from ...sqltext.subquery import Subquery
from ...system.atomic_file import MachineError, close, scratch_directory, scratch_space
from ...system.deadline import Deadline
from ...system.interrupts import raise_if_interrupted
lazy from ...node_data.copying.dump import CopyOptions, DumpUnsafe
lazy from ...node_data.copying.scratch_copy import UnreadableCopy, scratch_copy

# The tables are small if together they have at most an eighth of the database's size, kept within these two bounds.
ALWAYS_SMALL_BYTES = 4 << 20
_NEVER_SMALL_BYTES = 32 << 20
_DATABASE_TO_TABLES_RATIO = 8

_MIN_VALUE_BYTES = 8  # bytes that each value takes on its way, at least
_FIRST_SAMPLE_ROWS = 64
_QUERIES_MEASURED_TOGETHER = 8
_MAX_IN_MEMORY_CHARACTERS = 8 << 20  # characters of output


class Queryable(Protocol):
    """A session, or a copy of its database."""

    def run(self, sql: str, params: Any = (), /) -> Result: ...


type Plan = Callable[[Queryable], Sequence[Subquery]]
"""Returns the queries for the rows that are wanted. It may read the schema."""


def run_untyped(reader: Queryable, sql: str, params: Any = ()) -> Result:
    """Run a query that qualifies as an UntypedQuery. That spares a session up to two requests, and parsing the SQL."""
    return reader.run(UntypedQuery(sql), params) if isinstance(reader, Session) else reader.run(sql, params)


def read_consistently(
    session: Session, console: Console, plan: Plan, work: Callable[[Queryable, Write], object], write: Write
) -> None:
    """Choose between the session and a copy, and let `work` read from it and write to `write`. Raises Error.

    `plan` may be called several times, and its last call gets the same reader as `work`.

    If the leader is lost before there is any output, the reading begins again. The exception is a leader that one of
    the queries may have crashed.
    """
    user_has_transaction = session.transaction.in_progress
    try:
        _read_until_done(session, console, plan, work, write)
    except Error as error:
        if error.asks_for_rollback and not user_has_transaction:  # the user has nothing to roll back
            advice = "" if isinstance(error, Interrupted) else "Run the command again when the cluster answers."
            raise error.amended(Effect.INCOMPLETE_RESULT, Effect.UNFINISHED_EXPORT, advice=advice) from None
        raise


def _read_until_done(
    session: Session, console: Console, plan: Plan, work: Callable[[Queryable, Write], object], write: Write
) -> None:
    """Call `_read` until it succeeds, or until it must not be repeated.

    It is repeated only if nothing has been written, the user has no transaction, --statement-timeout has not passed,
    and the queries for the user's rows cannot have crashed the node.
    """
    may_begin_again = not session.transaction.in_progress

    def pass_on(text: str) -> None:
        nonlocal may_begin_again
        may_begin_again = False
        write(text)

    attempts = Attempts(session.retry_rule)
    while True:
        session.connect()
        hard_limit = Deadline(session.limits.statement or inf)  # once this has passed, a failure is final
        try:
            return _read(session, console, plan, work, pass_on)
        except (NotApplied, NodeUnreachable) as error:
            is_harmless = may_ask_another(error) or died_in_routine(error)  # the user's queries are not suspected
            if not (may_begin_again and is_harmless) or hard_limit.has_passed:
                raise
            attempts.failed(error)
            console.notice(f"the reading from {error.node or 'the leader'} was cut off, so dqshell begins it again")


def _read(
    session: Session, console: Console, plan: Plan, work: Callable[[Queryable, Write], object], write: Write
) -> None:
    """Read once, in the first way of the table at the top that fits."""
    # `session.kind` is the range of releases that the leader may run.
    if session.kind.may(DIES_OF_READERS, HANGS_ON_CUT_RESULTS) and not session.transaction.in_progress:
        with closing(_HeldOutput()) as held:
            with session.atomic(write=False):
                with _routine():
                    queries = plan(session)
                is_small = _is_small(session, queries)
                if is_small:
                    work(session, held.add)
            for text in held:
                raise_if_interrupted()
                write(text)
        if is_small:
            return
        with ExitStack() as stack:
            if copy := _open_copy(stack, session, console, plan):
                work(copy, write)
                return
    with session.atomic(write=False):
        with _routine():
            plan(session)  # its queries are not needed here, but its last call must get the same reader as `work`
        work(session, write)


@contextmanager
def _routine() -> Iterator[None]:
    """Wrap queries that read none of the user's rows, and so cannot be what crashes the leader.

    If the leader is lost during them, the error is marked for `died_in_routine`, so that the reading may begin again.
    """
    try:
        yield
    except TransactionLost as error:
        if error.may_have_crashed:
            raise error.amended(contact=Contact.NODE_GONE_IN_ROUTINE) from None
        raise


def _is_small(session: Session, queries: Sequence[Subquery]) -> bool:
    """Whether the results of these queries are small enough to be read in a transaction (see the limits above)."""
    with _routine():
        [(size,)] = _numbers(session, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
    if size <= ALWAYS_SMALL_BYTES:
        return True
    room = min(max(size / _DATABASE_TO_TABLES_RATIO, ALWAYS_SMALL_BYTES), _NEVER_SMALL_BYTES)
    for some in batched(queries, _QUERIES_MEASURED_TOGETHER, strict=False):
        room -= _size_of(session, some, room)
        if room < 0:
            return False
    return True


def _size_of(session: Session, queries: Sequence[Subquery], most: float) -> float:
    """The bytes of some results together, or some number above `most`.

    It measures four times as many rows in each round, so that the node never reads a large table to its end.
    """
    sizes = [0.0] * len(queries)
    unfinished = dict(enumerate(queries))
    sample = _FIRST_SAMPLE_ROWS
    while unfinished and sum(sizes) <= most:
        measures = [_measure(place, query, sample) for place, query in unfinished.items()]
        for place, rows, size in _numbers(session, " UNION ALL ".join(measures)):
            sizes[place] = size
            if rows < sample:
                del unfinished[place]
        sample *= 4
    return sum(sizes)


def _measure(place: int, query: Subquery, sample: int) -> str:
    """A query for `place`, and for the number and the bytes of the first `sample` rows."""
    length = joined(" + ", [f"ifnull(length(CAST({name} AS BLOB)), 0)" for name in query.columns])
    size = f"total(bytes) + count(*) * {query.width * _MIN_VALUE_BYTES}"
    return f"SELECT {place}, count(*), {size} FROM ({query.select(f'{length} AS bytes')} LIMIT {sample})"


def _numbers(session: Session, sql: str) -> list[tuple[Any, ...]]:
    return run_untyped(session, sql).fetchall()


def _open_copy(stack: ExitStack, session: Session, console: Console, plan: Plan) -> Queryable | None:
    """A copy of the database on which the plan's queries run. Returns None if there can be none."""
    limit = session.limits.statement
    deadline = Deadline(inf if limit is None else limit)

    def progress(message: str) -> None:
        if deadline.has_passed:
            raise TimedOut(f"the database was not copied within {limit:g} s (see --statement-timeout)")
        console.progress(message)

    options = CopyOptions(console, session.readonly, preparing=limit)
    session.connect()
    leader = stack.enter_context(session.network.connect(session.node or session.addresses[0]))
    leader.open(session.database)  # it exists, so the copy need not look for it
    try:
        copy = stack.enter_context(scratch_copy(leader, session.database, progress, options))
        for query in plan(copy):
            copy.run(f"{query.select('*')} LIMIT 0")
    except (DumpUnsafe, UnreadableCopy, MachineError) as error:
        stack.close()
        if session.kind.may(DIES_OF_READERS):
            console.warning(
                f"{leader.address} may crash if other clients write 33 MB while dqshell reads the rows directly from "
                "it, so avoid large writes until this command has ended. dqshell cannot read from a copy instead: "
                f"{error.message}"
            )
        return None
    except ReadCutOff:
        progress("")  # raises TimedOut instead, if the time limit has passed
        raise
    console.progress("")
    return copy


class _HeldOutput:
    """Output that waits, so that a pager or a slow pipe does not keep our transaction open. Raises MachineError."""

    def __init__(self) -> None:
        self._first: list[str] = []  # the first pieces, which stay in memory
        self._size = 0  # characters in all pieces
        self._file: BinaryIO | None = None  # for the rest
        self._pieces = 0  # in that file

    def close(self) -> None:
        if self._file is not None:
            close(self._file)

    def add(self, text: str) -> None:
        self._size += len(text)
        if self._size <= _MAX_IN_MEMORY_CHARACTERS:
            self._first.append(text)
            return
        with scratch_space():
            self._file = self._file or TemporaryFile(dir=scratch_directory())  # noqa: SIM115
            marshal.dump(text, self._file)
            self._file.flush()
        self._pieces += 1

    def __iter__(self) -> Iterator[str]:
        """The pieces as they were added, each with whole rows."""
        yield from self._first
        if self._file is not None:
            self._file.seek(0)
            for _ in range(self._pieces):
                yield marshal.load(self._file)
