"""Insert many rows into one table, each exactly once.

One request and one commit for each row would make `import`, `restore` and `executemany` slow. So `Bulk` collects rows
into packs, which are the rows of one INSERT, and packs into batches, each of which is one transaction. With 5 short
columns, a pack has 51 rows, and a batch 10,000.

Rows are bound to a prepared INSERT, as many as 255 parameters allow, unless the caller brings larger packs. A batch is
sent only when it is complete, so other writers wait no longer than necessary. It is kept until its COMMIT is confirmed.
If the leadership moves before that, the batch is sent again to the next leader.

If a row violates a constraint, the batch is rolled back, and sent again in small transactions. These are "careful":
each INSERT has a savepoint, so that a bad row is left out, and only noted in `batch.bad` (see batch.py). In a
transaction that is not careful, a bad row raises BadRow. So does a row that ends the transaction or fails its COMMIT.

Unless the caller has a transaction, each of these methods calls the next:

    method    catches                   and then
    flush     nothing
    _settle   BadRow                    halves a very large batch, or calls `_commit` carefully for a few packs each
    _commit   BadRow, only if careful   calls itself for each half of the rows, through `_commit_halves`
    _insist   TransactionLost           sends the same batch again
    _attempt  the COMMIT's violation    raises BadRow; for a table that refers to itself, it first tries once more

A batch that was rolled back is never counted. `_account_for` counts the others, and reports their bad rows.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import chain

from ...errors import Error, IntegrityError, OutcomeUnknown, ProgrammingError, TransactionLost
from ...errors.classes import ReadCutOff
from ...errors.facts import Effect
from ...system import clock
from ...system.module_log import ModuleLog
from ..node.signals import came_after_commit, without_statement
from ..sessions.retry_rule import Attempts
from ..sessions.session import Session
from .batch import MAX_CAREFUL_BATCH_ROWS, BadRow, Batch, InsertStatement, RejectedRow, Row
from .merge import Merge, MergeStatement
from .pack import Pack, size_of
from .self_references import ParentsFirstBatch, SelfReference

_log = ModuleLog(__name__)


# The usual limits of a batch, far below the size at which old servers lose the leadership.
MAX_BATCH_ROWS, MAX_BATCH_BYTES = 10_000, 1 << 20

_SQLITE_ROW = 100


class Bulk:
    """Inserts rows into one table. Call `add` for each row and `flush` at the end; rows are applied only when flushed.

    `table` and `columns` are SQL, quoted if necessary. Without `columns`, each row has `width` values, one for each
    column. Instead of `table` and `columns`, `around` may give the SQL before and after the rows, and `row` that of
    each row by its number. `defaults` has, by position, the SQL that replaces the value DEFAULT in a row. If the table
    may already have some of the rows, give a `merge` (see merge.py) in place of all these arguments.

    `rows` and `size` (in bytes) limit a batch. The caller may change them later, as `most_rows` and `most_bytes`.

    A batch with bad rows is applied in several transactions. `reject` is called for each row that cannot be inserted,
    after its transaction is applied. Without `reject`, the first such row raises an error: the rows before it are
    applied, the rows after it are not. A COMMIT without an answer is an error, unless the session can find out its
    outcome (exactly_once).

    `references` are the foreign keys of the table to itself. With them, the rows of a batch may come in any order (see
    self_references.py). That has two consequences:

    - If the load stops at a bad row, and an earlier row refers to a later one, no row of that batch is applied.
    - If a deferred foreign key fails the COMMIT, the batch is inserted once more. After each statement, `has_orphan` is
      then asked whether a row of that statement lacks its parent.

    Counters:

        applied     rows that are certainly in the table. With `is_view`, all rows that the view has accepted
        not_new     good rows that were not inserted, because of `merge`, a conflict clause or a trigger
        settled     the sum of `applied`, `not_new`, and the rows that were given to `reject`
        pending     rows that wait to be sent
        doubtful    rows of the transaction whose COMMIT had no answer. They follow those that `settled` counts
        seconds     the time that the committed batches have taken to insert, during which other writers had to wait
        stopped_at  the bad row that raised the error
        fell_short  whether some good rows before that one were not applied either

    While the server works, the next rows are encoded and `meanwhile` is called. It may do a little other work, must not
    raise or wait, and returns whether more work is left.

    If a transaction is open, the rows become part of it, and the caller commits it. A batch cannot be rolled back by
    itself then, so it is careful from the start. With `careless`, the caller promises to give up the whole transaction
    if a row fails. Then no savepoints are needed, which saves time.
    """

    def __init__(
        self,
        session: Session,
        table: str = "",
        *,
        columns: Sequence[str] = (),
        width: int = 0,
        around: tuple[str, str] | None = None,
        row: Callable[[int], str] | None = None,
        defaults: Mapping[int, str] | None = None,
        merge: Merge | None = None,
        references: Sequence[SelfReference] = (),
        has_orphan: Callable[[Pack], bool] | None = None,
        rows: int = MAX_BATCH_ROWS,
        size: int = MAX_BATCH_BYTES,
        reject: Callable[[RejectedRow], object] | None = None,
        careless: bool = False,
        is_view: bool = False,
        meanwhile: Callable[[], bool] | None = None,
    ) -> None:
        self.applied = self.not_new = self.settled = self.pending = self.doubtful = 0
        self.seconds = 0.0
        self.stopped_at: RejectedRow | None = None
        self.fell_short = False
        self._references = references
        self._has_orphan = has_orphan
        self._careless = careless
        self._is_view = is_view
        self._session = session
        if around is None:
            names = f"({','.join(columns)})" if columns else ""
            around = f"INSERT INTO {table}{names} VALUES", ""
        if merge is None:
            self._insert = InsertStatement(around, len(columns) or width, meanwhile, defaults or {}, row)
        else:
            self._insert = MergeStatement(merge, meanwhile)
        self._meanwhile = meanwhile
        self.most_rows = max(rows, 1)
        self.most_bytes = size
        self._reject = reject
        self._packs: list[Pack] = []
        self._rows: list[Row] = []  # the pending rows that are not in a pack yet
        self._origins: list[object] = []
        self._size = 0  # of the pending rows, in bytes

    def check(self) -> None:
        """Compile the statement without running it, to find errors that affect all rows. Raises Error."""
        for sql, parameters in self._insert.samples():
            self._explain(sql, [None] * parameters)

    def _explain(self, sql: str, params: Row) -> None:
        attempts = Attempts(self._session.retry_rule, is_short=True)  # EXPLAIN runs nothing
        while True:
            try:
                self._session.run(f"EXPLAIN {sql}", params).fetchall()
                return
            except ReadCutOff as error:
                attempts.failed(error)
            except ProgrammingError as error:
                if error.code == _SQLITE_ROW:  # 1.18.1 answers every EXPLAIN of a write like this, after compiling it
                    return
                raise

    def add(self, row: Row, origin: object = None) -> None:
        """Add a row. Raises as `flush` does if this completes a batch.

        `origin` says where the row came from, such as its line. It is reported with the row if that is rejected.
        """
        self._rows.append(row)
        self._origins.append(origin)
        self.pending += 1
        self._size += size_of(row)
        if len(self._rows) == self._insert.most:
            self._pack()
        self._flush_if_full()

    def extend(self, pack: Pack) -> None:
        """Add a pack of rows, at most as many as fit into one statement. Raises as `add` does."""
        if pack.count > self.most_rows:
            middle = pack.count // 2
            self.extend(pack.part(0, middle))
            self.extend(pack.part(middle, pack.count - middle))
            return
        if self.pending + pack.count > self.most_rows:
            self.flush()
        self._pack()
        self._packs.append(pack)
        self.pending += pack.count
        self._size += pack.size
        self._flush_if_full()

    def _pack(self) -> None:
        if self._rows:
            values = list(chain.from_iterable(self._rows))
            self._packs.append(Pack(values, self._insert.width, self._origins.__getitem__))
            self._rows, self._origins = [], []

    def _flush_if_full(self) -> None:
        if self.pending >= self.most_rows or self._size >= self.most_bytes:
            self.flush()

    def flush(self) -> None:
        """Send and commit all pending rows. Raises Error; `applied` says how many rows were applied."""
        self._pack()
        packs, self._packs = self._packs, []
        self.pending = self._size = 0
        if not packs:
            return
        _log.debug("inserting a batch of %d rows", sum(pack.count for pack in packs))
        if self._session.transaction.in_progress:
            batch = self._batch(packs)
            try:
                batch.insert(careful=not self._careless)
            except BadRow as bad:
                if not self._session.transaction.is_open:
                    raise bad.error.amended(Effect.TRANSACTION_ROLLED_BACK) from None
                raise bad.error.amended() from None  # a copy, or it would form a reference cycle with its context
            self._account_for(batch)
        else:
            self._settle(packs)

    def _settle(self, packs: Sequence[Pack]) -> None:
        """Commit these packs: in one transaction, or in several if some rows are bad. Raises Error."""
        try:
            self._commit(packs)
        except BadRow:
            _log.info("a batch has a bad row, and was rolled back; looking for that row")
            # Small transactions are costly with random keys, so spare most rows of a large batch from them.
            if sum(pack.count for pack in packs) > MAX_BATCH_ROWS and not self._references:
                self._settle(packs[: len(packs) // 2])
                self._settle(packs[len(packs) // 2 :])
                return
            # Finding the bad rows takes long, so do it in small transactions that let other writers in.
            few = max(MAX_CAREFUL_BATCH_ROWS // max(pack.count for pack in packs), 1)  # packs for each transaction
            for begin in range(0, len(packs), few):
                self._commit(packs[begin : begin + few], careful=True)

    def _batch(self, packs: Sequence[Pack]) -> Batch:
        stops = self._reject is None
        if self._references:
            return ParentsFirstBatch(self._session, self._insert, packs, stops, self._references)
        return Batch(self._session, self._insert, packs, stops)

    def _commit(self, packs: Sequence[Pack], careful: bool = False) -> None:
        """Commit these packs in one transaction: all rows, or with `careful` all except the bad ones.

        Raises Error, BadRow.
        """
        batch = self._batch(packs)
        try:
            self._insist(batch, careful)
        except OutcomeUnknown:
            self.doubtful = self._settled_rows(batch)
            # Report the bad rows although the batch may have to be repeated: twice is better than never.
            if self._reject is not None:
                for rejected in batch.rejected():
                    self._reject(rejected)
            raise
        except BadRow as bad:
            if not careful:
                raise
            self._commit_halves(packs, bad.error)
        except BaseException as error:
            if not came_after_commit(error):  # an interrupt may come when the batch is applied already
                raise
            self._account_for(batch)
            raise without_statement(error) from None

    def _commit_halves(self, packs: Sequence[Pack], error: Error) -> None:
        """Commit each half of these rows by itself, until the bad rows are found.

        This is needed if a bad row ends the whole transaction, or fails its COMMIT, as with a deferred foreign key.
        """
        if len(packs) > 1:
            middle = len(packs) // 2
            halves = packs[:middle], packs[middle:]
        elif packs[0].count > 1:
            middle = packs[0].count // 2
            halves = [packs[0].part(0, middle)], [packs[0].part(middle, packs[0].count - middle)]
        else:
            batch = self._batch(packs)
            batch.bad[0, 0] = error  # the first row of the first pack, which is the only one
            self._account_for(batch)
            return
        for half in halves:
            self._commit(half, careful=True)

    def _settled_rows(self, batch: Batch) -> int:
        """The number of rows that this batch deals with for good: the good ones (`sent`), and those for `reject`."""
        if self._reject is None:
            return batch.sent
        return batch.sent + len(batch.bad)

    def _account_for(self, batch: Batch) -> None:
        """Count the rows of an applied batch, and report the bad ones.

        Without `reject`, it raises the error of the first bad row.
        """
        # SQLite does not count the rows that the trigger of a view inserts.
        inserted = batch.sent if self._is_view else batch.inserted
        self.applied += inserted
        self.not_new += batch.sent - inserted
        self.settled += self._settled_rows(batch)
        for rejected in batch.rejected():
            if self._reject is None:
                self.stopped_at = rejected
                self.fell_short = batch.fell_short
                raise rejected.error
            self._reject(rejected)

    def _insist(self, batch: Batch, careful: bool) -> None:
        """Repeat the attempt after a failover, as long as that is safe. Raises Error, BadRow."""
        attempts = Attempts(self._session.retry_rule)
        while True:
            try:
                return self._attempt(batch, careful)
            except TransactionLost as error:
                attempts.failed(error)

    def _attempt(self, batch: Batch, careful: bool) -> None:
        """Insert the batch in one transaction, and count its rows. Raises Error, BadRow.

        If a table refers to itself and the COMMIT fails, the batch is inserted once more with a `check`. The batch
        calls that function after each statement, so that the rows without a parent are found.
        """
        try:
            with self._session.atomic(write=True, meanwhile=self._meanwhile) as block:
                begun = clock.monotonic()
                batch.insert(careful)
                self.seconds += clock.monotonic() - begun
                if not batch.sent:  # no row was good, so there is nothing to commit
                    block.discard()
        except IntegrityError as error:  # of the COMMIT
            if batch.check or not self._references:  # with a `check`, this was the second attempt already
                raise BadRow(error) from None
            # Committing the batch in halves would separate rows from their parents.
            batch.check = partial(self._refuse_orphans, error)
            self._attempt(batch, careful)
        else:
            self._account_for(batch)

    def _refuse_orphans(self, violation: Error, pack: Pack) -> None:
        if self._has_orphan and self._has_orphan(pack):
            raise violation.amended()
