"""Define what `Session.run` takes with a statement: values for its parameters, or bulk work in their place.

Servers do not check the number of values: missing ones become NULL, and some servers ignore extra ones. So `bound`
compares the numbers before anything is sent.

An import sends thousands of rows in many requests. For that, it calls `session.run(insert, work)` once, with a
`BulkWork` in place of the parameters. The session checks the INSERT as usual, and then lets `work.send` use the
connection. If the leader hangs meanwhile, retry_rule.py uses `parts` and `continues` to judge whether the work may be
repeated. The subclasses are in bulk/.
"""

from collections.abc import Callable, Mapping, Sequence

from ...errors import ProgrammingError
from ...sqltext.placeholders import parameter_names
from ...sqltext.statement import Statement
from ...wire.messages import Result
from ...wire.values import Encoded, Params, Value
from ...wording import counted, plural
from ..node.connection import Connection
from ..node.exchange import Patience


def bound(sql: str, params: Params | Mapping[str, Value]) -> Params:
    """The value for each parameter, from a sequence, or by name from a mapping.

    Raises ProgrammingError if there are too few or too many.
    """
    wanted = parameter_names(sql)
    if not isinstance(params, (list, tuple, Encoded)):  # the usual types skip the slower test for a Mapping
        if isinstance(params, Mapping):
            return [_named(name, params) for name in wanted]
        if not (hasattr(params, "__getitem__") and hasattr(params, "__len__")):
            raise ProgrammingError(f"parameters are a sequence or a mapping, not a {type(params).__name__}")
    if len(params) != len(wanted):
        if not params and Statement(sql).verb == "CREATE":
            raise ProgrammingError("the definition contains a parameter, such as ?, which has no value")
        given = f"{counted(len(params), 'value')} {plural(len(params), 'was', 'were')} given"
        raise ProgrammingError(f"the statement has {counted(len(wanted), 'parameter')}, and {given}")
    return params


def _named(name: str, values: Mapping[str, Value]) -> Value:
    if name in ("", "?"):
        raise ProgrammingError("a parameter has no name, so the values must be a sequence")
    try:
        return values[name[1:]]  # without its sign, as in sqlite3
    except KeyError:
        raise ProgrammingError(f"the parameter {name} has no value") from None


class BulkWork:
    """Work of several statements or requests that a session runs like one statement. Only inside a transaction.

    It does not report what remains after a failure. The caller must roll that back.

    The session keeps the last one. So it must not refer to the session, or a dropped session would keep its locks.
    """

    requests = 1  # how many requests it takes
    updates = False  # whether it may also update rows of the table into which its statement inserts

    def send(
        self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]
    ) -> Result | None:
        """Do the work, with a new timeout for each answer. Raises as Connection.exec does.

        Returns what it has changed, if the session is to count that as it does for a single statement.
        """
        raise NotImplementedError

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """The SQL of its statements, each with how often it is run."""
        return [(statement.sql, self.requests)]

    def continues(self, earlier: BulkWork) -> bool:
        """Whether it does the same as that earlier work, but with other rows."""
        return earlier is self
