"""Send a script's next queries along with the present one, so that they do not each wait for a round trip.

    SELECT * FROM a;    is run now
    SELECT * FROM b;    is sent along with it
    DELETE FROM c;      is no plain query, so it and all later items wait for their turn

A plain query is a SELECT or VALUES that only reads, and has no parameters. An item is a statement or a dot-command.

The executor calls `fill` to choose what it sends along, and `take` when the turn of each item comes. Results still
appear in the order of the script. `show_arrived` is a shortcut that writes many small results at once.
"""

from collections import deque
from collections.abc import Sequence
from itertools import chain, groupby, islice
from operator import itemgetter

from ..driver import Session
from ..errors import Error
from ..output.recent import MAX_KEPT_STATEMENTS, RecentStatement, RecentStatements
from ..render.renderer import Renderer
from ..sqltext.placeholders import parameter_names
from ..sqltext.statement import Statement
from ..system import clock
from .script import DotCommand, Item

# The most queries, and characters, that are sent in advance. The kernel accepts this much without blocking the sender.
_MAX_QUERIES_AHEAD = 400
_MAX_CHARACTERS_AHEAD = 1 << 14
# While more answers than this are due, pause to let them gather. Waking up for each answer costs more than showing it.
_MANY_ANSWERS = 30
_PAUSE_SECONDS_PER_QUERY = 0.00003  # so short that the node should still have queries left after a pause
_MIN_SHARE_FOR_PAUSE = 0.1  # the share of the outstanding answers that must come at once to justify another pause


class Pipeline:
    """The queries that were sent in advance, and whose turn has not come yet.

    `renderer` shows all their results. One is enough, because no command can change the format in between.
    """

    def __init__(self) -> None:
        self.renderer: Renderer | None = None
        self._sent: deque[tuple[str, Statement]] = deque()  # each with the text of its item
        self._has_paused = False

    def take(self, sql: str) -> Statement | None:
        """The parsed statement, if `sql` is the next query that was sent in advance.

        For any other text, return None, and forget all queries that were sent.
        """
        if self._sent and self._sent[0][0] is sql:  # the same item, not an equal one that follows later
            return self._sent.popleft()[1]
        self._sent.clear()
        self.renderer = None
        return None

    def fill(self, statement: Statement, behind: Sequence[Item]) -> Sequence[Statement]:
        """Choose the queries to send along with this statement, from the items `behind` it in the script.

        The choice ends at the first item that is not a plain query, or at the limits for one sending.
        """
        if not _is_plain_query(statement):
            return ()
        self._has_paused = False
        size = 0
        for item in behind[:_MAX_QUERIES_AHEAD]:
            size += len(item.text)
            if isinstance(item, DotCommand) or size > _MAX_CHARACTERS_AHEAD or "\0" in item.text:
                break
            try:
                following = Statement(item.text)
            except Error:  # it is reported when its turn comes
                break
            if not _is_plain_query(following):
                break
            self._sent.append((item.text, following))
        return [following for _, following in self._sent]

    def show_arrived(self, session: Session, recent: RecentStatements) -> int:
        """Show the results that have arrived whole. Returns their number.

        This bypasses the executor's steps for each statement, which a complete answer to a plain query does not need.
        The last query is left to the executor, so that there is always a statement at which an interrupt is reported.
        `session.arrived` yields the column names and the rows of each result.
        """
        renderer = self.renderer
        if renderer is None or not self._sent:
            return 0
        statements = (statement for _, statement in islice(self._sent, len(self._sent) - 1))
        results = list(session.arrived(statements))
        for columns, alike in groupby(results, key=itemgetter(0)):
            pages = [page for _, page in alike]
            if renderer.is_seamless:  # the format does not show where one result ends
                pages = [list(chain.from_iterable(pages))]
            for page in pages:
                renderer.columns(columns)
                renderer.rows(page)
                renderer.finish()
        for _, page in results:
            statement = self._sent.popleft()[1]
            if len(self._sent) < MAX_KEPT_STATEMENTS:  # `.last` keeps only the latest, so skip the earlier ones
                done = RecentStatement(statement)
                done.node = session.node
                done.rows = len(page)
                recent.add(done, session.transaction)
        self._let_answers_gather(len(results))
        return len(results)

    def _let_answers_gather(self, shown: int) -> None:
        """Pause once after the queries were sent, and again whenever many answers were `shown` at once.

        If only few were shown, a pause would gather nothing, and only cause a delay. That is so for large results, and
        for most answers through TLS, because they are read one at a time.
        """
        waiting = len(self._sent)
        if waiting > _MANY_ANSWERS and (not self._has_paused or shown >= waiting * _MIN_SHARE_FOR_PAUSE):
            self._has_paused = True
            clock.sleep_uninterrupted(waiting * _PAUSE_SECONDS_PER_QUERY)


def _is_plain_query(statement: Statement) -> bool:
    return statement.reads and statement.verb in ("SELECT", "VALUES") and not parameter_names(statement.sql)
