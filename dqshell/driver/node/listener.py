"""Define the callbacks by which a session reports what is going on, such as notices and warnings.

The driver prints nothing itself. The shell passes in a subclass that shows the messages (output/console.py), and a
program may pass its own.
"""

from collections.abc import Sequence
lazy import logging

from ...errors import Refused
from ...wire.messages import ServerInfo


class Listener:
    """Receives messages other than results. This base class logs warnings and dangers, and ignores the rest."""

    works_on = False
    """Whether the user goes on working at the prompt. If so, unwanted results are discarded in the background."""
    is_checking = False
    """Whether the running query only checks a statement that has not been sent yet."""

    def warning(self, message: str) -> None:
        """A node is in danger, and somebody must act. It may be called from another thread."""
        logging.getLogger("dqshell").warning("%s", message)

    def idle(self, message: str) -> None:
        """The open transaction will soon be rolled back for being idle, or was. It is called from another thread."""

    def notice(self, message: str) -> None:
        """Something that the user should know, in one line."""

    def caveat(self, message: str) -> None:
        """A notice that data may be lost, left out or altered. `--quiet` does not hide it."""
        self.notice(message)

    def danger(self, message: str) -> None:
        """A notice that a node may crash or be damaged, or that writes may go to another cluster.

        It is never hidden. The `notice` of this base class shows nothing, so unless a subclass overrides that method,
        the message goes to `warning`.
        """
        if getattr(self.notice, "__func__", None) is Listener.notice:
            self.warning(message)
        else:
            self.caveat(message)

    def urgent_notice(self, message: str) -> None:
        """A `danger` to show at once, even if a pager has not taken the earlier output, because a node waits for us."""
        self.danger(message)

    def detail(self, message: str) -> None:
        """A detail for `--verbose`: which nodes were asked, or what was retried."""

    def pausing(self) -> None:
        """An answer is taking longer. Flush what was written so far. Called a few times for each answer."""

    def waiting(self, message: str) -> None:
        """What we are waiting for, repeated while the wait lasts; "" at its end."""

    def discarding(self, message: str) -> None:
        """Like `waiting`, for an unwanted result. The message also says what harm an interrupt would do."""
        self.waiting(message)

    def stuck(self, message: str) -> None:
        """A node has not answered for a long time, but still leads. Called once for each statement."""

    def joined(self, members: Sequence[ServerInfo]) -> None:
        """A leader was found; these are the members of its cluster."""

    def creates(self, database: str, allowed: bool) -> None:
        """A statement is about to create something in a new database. Raises Refused if that is not allowed."""
        if not allowed:
            raise Refused(f"there is no database {database!r}: nothing was ever created in a database of that name")

    def creates_at_risk(self, database: str, risk: str) -> None:
        """In place of `creates`, if a second database may crash a node. Raises Refused unless the user agrees."""
        raise Refused(
            f"there is no database {database!r}, and creating it could crash the nodes (create=True allows that)",
            advice=f"Check the name.\n{risk}.",
        )
