"""Group rows for one statement, and statements for one request.

A request costs a server much more than a row, so loads send many rows at once. They keep these groups until they are
known to be applied, because a group must be sent again after a failover, or in parts to find a bad row.

    Pack        the rows of one INSERT, as a flat list: (1, 'a') and (2, 'b') are [1, 'a', 2, 'b'], with the width 2
    OneRequest  several whole statements of a script
    EachRow     the rows of a statement that takes one at a time, such as an UPDATE

A "place" is a position, counted from 0: that of a row in its pack for `row` and `origin`, and otherwise that of a
column in a row. A "lookalike" is a second value that a field of a file may stand for, such as the number 1 beside the
text '1'. Only `import --on-conflict` has those (see merge.py).
"""

from collections import deque
from collections.abc import Callable, Sequence
from functools import cached_property
from itertools import chain

from ...errors import DatabaseError, ProgrammingError
from ...sqltext.statement import Statement
from ...sqltext.statement_target import StatementTarget
from ...wire.messages import Result
from ...wire.values import MAX_PARAMS, Encoded, ManyParams, Params, Value, decode_params
from ..node.connection import Connection
from ..node.exchange import Patience
from ..sessions.binding import BulkWork

type Origin = Callable[[int], object]


class Pack:
    """The rows for one INSERT, with `width` values each, stored one after another.

    `bytes_in_file` is the size of the text from which they were read, or 0 if that is unknown.
    """

    def __init__(self, values: Sequence[Value], width: int, origin: Origin, bytes_in_file: int = 0) -> None:
        self.bytes_in_file = bytes_in_file
        self.values = values
        self.width = width
        self.count = len(values) // width  # of rows
        self.origin = origin  # returns where a row came from, by its position
        self.lookalikes: dict[int, Sequence[Value]] = {}  # for a Merge: second values of some columns, by their places
        self._encoded: Encoded | None = None
        self._compact_size = 0  # set by `compact`

    @cached_property
    def values(self) -> Sequence[Value]:
        """The values after `compact`. They are needed again only in rare cases, such as the search for a bad row."""
        encoded = self.encode()
        count_size = 4 if isinstance(encoded, ManyParams) else 1
        return decode_params(encoded.data, 0, len(encoded.data), count_size)[0]

    def compact(self) -> None:
        """Keep the values only in their encoded form, which takes much less memory. Raises LocalProtocolError."""
        self.encode()
        self._compact_size = self.bytes_in_file or size_of(self.values)
        del self.values

    @property
    def size(self) -> int:
        """The approximate size in bytes."""
        if self._compact_size:
            return self._compact_size
        if self.bytes_in_file:
            return max(self.bytes_in_file, 8 * len(self.values))  # short values take more memory than text
        if self._encoded is None:
            return size_of(self.values)
        return len(self._encoded.data)

    def row(self, place: int) -> Sequence[Value]:
        return self.values[place * self.width : (place + 1) * self.width]

    def part(self, first: int, count: int) -> Pack:
        """A pack of only these rows."""
        if count == self.count:
            return self
        values = self.values[first * self.width : (first + count) * self.width]
        part = Pack(values, self.width, lambda place: self.origin(first + place))
        part.lookalikes = {place: column[first : first + count] for place, column in self.lookalikes.items()}
        return part

    @staticmethod
    def together(rows: Sequence[Pack]) -> Pack:
        """Join packs of one row each into one pack."""
        pack = Pack([value for row in rows for value in row.values], rows[0].width, lambda place: rows[place].origin(0))
        for place in {place for row in rows for place in row.lookalikes}:
            pack.lookalikes[place] = [row.lookalikes.get(place, [None])[0] for row in rows]
        return pack

    def with_lookalikes(self, places: Sequence[int]) -> Pack:
        """A wider pack, in which each row is followed by its lookalikes for these columns, or NULL if it has none."""
        if not places:
            return self
        columns = [self.values[place :: self.width] for place in range(self.width)]
        columns += [self.lookalikes.get(place, [None] * self.count) for place in places]
        return Pack(list(chain.from_iterable(zip(*columns, strict=True))), len(columns), self.origin)

    @property
    def is_encoded(self) -> bool:
        return self._encoded is not None

    def encode(self) -> Encoded:
        """The values encoded as parameters; computed once. Raises LocalProtocolError."""
        if self._encoded is None:
            self._encoded = ManyParams(self.values) if len(self.values) > MAX_PARAMS else Encoded(self.values)
        return self._encoded


_SAVEPOINT = "dqshell_together"


class OneRequest(BulkWork):
    """Several complete INSERT, REPLACE, UPDATE or DELETE statements, without parameters or results.

    Run it with the first of them as the statement; errors name that one. A request costs a server several times as much
    as a single INSERT. But if one of several statements in a request fails, the server does not say which one, and
    keeps the effect of those before it. So there is a savepoint before them, to which we return after an error.
    """

    def __init__(self, texts: Sequence[str]) -> None:
        self.texts = texts

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        sql = f"SAVEPOINT {_SAVEPOINT};" + ";".join(self.texts) + f";RELEASE {_SAVEPOINT}"
        try:
            connection.exec(sql, reply_timeout=reply_timeout())
        except DatabaseError as error:
            if error.survives:  # the connection is still usable
                self._take_back(connection)
            raise

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """The SQL of each statement, with how often it runs."""
        return [(text, 1) for text in self.texts]

    def continues(self, earlier: BulkWork) -> bool:
        """Whether this request only inserts plain values, into tables that the `earlier` request has filled, too.

        sessions/retry_rule.py then assumes that this request is as quick as the earlier one was.
        """
        tables = self._tables_filled()
        return isinstance(earlier, OneRequest) and None not in tables and tables <= earlier._tables_filled()

    def _tables_filled(self) -> set[StatementTarget | None]:
        """The target of each INSERT of plain values, and None for any other statement."""
        statements = map(Statement, self.texts)
        return {one.target if one.verb == "INSERT" and not one.mentions("select") else None for one in statements}

    def _take_back(self, connection: Connection) -> None:
        try:
            connection.exec(f"ROLLBACK TO {_SAVEPOINT};RELEASE {_SAVEPOINT}")
        except ProgrammingError:
            pass  # no such savepoint: nothing was run, or the error ended the whole transaction


class EachRow(BulkWork):
    """Runs a statement once for each of these rows of parameters. The session then checks it only once for all.

    Each row waits for the answer to the one before. If it were sent ahead, it would also run after an error has ended
    the transaction, and be committed. A guard in its request would prevent that. But up to dqlite 1.18.1, only the
    first statement of a request can have parameters, and a later node takes twice as long for a row with a guard.
    """

    def __init__(self, rows: Sequence[Params]) -> None:
        self.requests = len(rows)
        self._left = deque(rows)
        self._changed = self._last_insert_id = 0

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> Result:
        """If the database is locked (Busy), the session calls this again, and it goes on with the refused row."""
        while self._left:
            answer = connection.exec_again(statement.sql, self._left[0], None, reply_timeout())
            self._left.popleft()
            self._changed += answer.rows_affected
            self._last_insert_id = answer.last_insert_id
        return Result(self._last_insert_id, self._changed)


def size_of(values: Sequence[Value]) -> int:
    """The approximate size of these values in bytes."""
    try:
        return len("".join(filter(None, values)))  # type: ignore[arg-type]  # texts and NULLs: the common case
    except TypeError:
        return sum([len(value) if isinstance(value, (str, bytes)) else 8 for value in values])
