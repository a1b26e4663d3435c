"""Define the base class of all errors: the facts that an error carries, and how each layer adds to them.

No layer knows everything about a failure. The connection knows what broke, the session knows what became of the
transaction, and the script knows the line. So an error is a set of facts, and each layer raises a copy with more:

    error = Error("the connection was reset")
    error = error.amended(Effect.TRANSACTION_LOST)
    error = error.amended(context="line 12")

The message is made from the facts: "line 12: the connection was reset; the transaction is lost, and nothing of it was
applied". Code decides by the facts, and never by that text. facts.py defines them, and classes.py has the subclasses.
"""

from typing import Self, TypedDict, Unpack

from .code_names import sqlite_name
from .facts import NOTHING_OF_TRANSACTION_APPLIED, Contact, Effect, ExitCode, Outcome, Partial, describe
from .short_form import Mismatch


class _Replaced(TypedDict, total=False):
    """The facts that `Error.amended` can replace. The outcome is not among them."""

    reason: str
    advice: str
    caution: str
    code: int | None
    node: str | None
    statement: str | None
    exit_code: ExitCode
    stays: bool
    contact: Contact
    asks_for_rollback: bool
    mismatch: Mismatch | None


def _beginning_with(caution: str, text: str) -> str:
    """Return the advice `text` with the `caution` at its beginning, unless it is there already."""
    return text if text.startswith(caution) else f"{caution}\n{text}".rstrip()


class Error(Exception):
    """Any error that dqshell reports.

        outcome    what became of the statement
        exit_code  that of a program which ends with this error
        contact    what became of the connection, and of the request that was under way
        message    all of it in words, for people; our code never searches it
        reason     what happened, without any later additions; the text of the server, if it sent the error
        context    where it happened, such as "line 12"; or ""
        details    more about what happened, each a clause
        effects    what became of the statement, its result and its transaction
        partial    how much of a larger work was done before, or None
        advice     what to do next, or ""; our code never compares it
        caution    the beginning of the advice that no later advice replaces, such as why a statement was not retried
        code       the (extended) code of SQLite or dqlite, if a server sent one
        node       the address of the node
        statement  the SQL
        stays      part of the statement was done, and is not undone

    An error never changes after it was raised. Whoever knows more raises a copy: see `amended`.

    Two facts describe the advice, so giving other advice resets them:

        asks_for_rollback  the advice is to end a lost transaction with ROLLBACK
        mismatch           our certificate or transport does not fit the node; it has the advice in short

    If a class has a `meaning`, its errors show that instead of the server's text, which may be as misleading as "disk
    I/O error".
    """

    outcome = Outcome.NOT_APPLIED
    exit_code = ExitCode.FAILED
    contact = Contact.KEPT
    stays = False
    asks_for_rollback = False
    mismatch: Mismatch | None = None
    caution = ""
    meaning = ""
    context = ""
    details: tuple[str, ...] = ()
    effects: tuple[Effect, ...] = ()
    partial: Partial | None = None
    _own_advice: str | None = None

    def __init__(
        self,
        message: str,
        *,
        code: int | None = None,
        node: str | None = None,
        statement: str | None = None,
        advice: str | None = None,
    ) -> None:
        super().__init__(message)
        self.message = self.reason = message
        self.code = code
        self.node = node
        self.statement = statement
        if advice is not None:
            self._own_advice, self.asks_for_rollback = advice, False

    def __str__(self) -> str:
        return self.message

    def amended(
        self,
        *effects: Effect,
        context: str = "",
        detail: str = "",
        partial: Partial | None = None,
        **replaced: Unpack[_Replaced],
    ) -> Self:
        """A copy with more facts, or with some facts replaced.

            raise error.amended(Effect.INCOMPLETE_RESULT, statement=sql) from None

        The `effects` and the `detail` are appended to those of this error, and the `context` is put before its context.
        New advice replaces the old advice, except for the `caution` at its beginning. The copy's message, outcome and
        `stays` are derived from all its facts.
        """
        copy = type(self).__new__(type(self))  # without __init__, whose arguments differ between the classes
        if "advice" in replaced:
            replaced.setdefault("asks_for_rollback", False)
            replaced.setdefault("mismatch", None)
        advice = replaced.pop("advice", None)
        vars(copy).update(vars(self), **replaced)
        if advice is not None:
            copy._own_advice = advice if "caution" in replaced else _beginning_with(self.caution, advice)
        copy.args = self.args
        copy.__cause__ = self.__cause__
        copy.context = ": ".join(part for part in (context, self.context) if part)
        copy.details = (*self.details, detail) if detail else self.details
        copy.effects = (*self.effects, *(effect for effect in effects if effect not in self.effects))
        copy.partial = partial or self.partial
        copy._draw_conclusions()
        return copy.with_traceback(self.__traceback__)

    def converted[AnyError: Error](self, kind: type[AnyError], advice: str | None = None) -> AnyError:
        """An error of another class about the same event. It has the outcome and exit code of that class, and also its
        advice, unless other `advice` is given."""
        other = kind(self.reason, code=self.code, node=self.node, statement=self.statement, advice=advice)
        if self.may_have_crashed:
            other.contact = Contact.NODE_GONE
        other.details = self.details
        if self.caution:
            other._own_advice, other.caution = _beginning_with(self.caution, other.advice), self.caution
        other.__traceback__ = self.__traceback__
        return other.amended(*self.effects, context=self.context, partial=self.partial)

    @property
    def advice(self) -> str:
        """What to do next, in words for people; "" if there is no advice."""
        return self.default_advice if self._own_advice is None else self._own_advice

    @property
    def default_advice(self) -> str:
        """The advice of the class. If it names a command, it is a property, so that it gets the user's options."""
        return ""

    @property
    def survives(self) -> bool:
        """Whether the connection stays usable after this error."""
        return self.contact is Contact.KEPT

    @property
    def may_have_crashed(self) -> bool:
        """Whether the node went away during the request, which may be the cause."""
        return self.contact in (Contact.NODE_GONE, Contact.NODE_GONE_IN_ROUTINE, Contact.TUNNEL_ENDED)

    @property
    def may_still_arrive(self) -> bool:
        """Whether the request may still reach a node that leads, and take effect."""
        return self.contact in (Contact.UNDER_WAY, Contact.TUNNEL_ENDED)

    @property
    def has_lost_transaction(self) -> bool:
        """Whether the message says that nothing of the transaction was applied."""
        return any(effect in NOTHING_OF_TRANSACTION_APPLIED for effect in self.effects)

    @property
    def has_own_advice(self) -> bool:
        """Whether this error was given its own advice, which replaces the default advice of its class."""
        return self._own_advice is not None

    @property
    def advice_after_caution(self) -> str:
        return self.advice[len(self.caution) :].lstrip()

    @property
    def for_log(self) -> str:
        """The class and the code. The message must not be logged: it may quote the SQL, or values of the database."""
        name = type(self).__name__
        return name if self.code is None else f"{name} (code {self.code})"

    def _draw_conclusions(self) -> None:
        """Derive the outcome, the exit code, `stays` and the message from the other facts."""
        if Effect.PART_IN_DOUBT in self.effects:
            self.outcome, self.exit_code = Outcome.UNKNOWN, ExitCode.UNKNOWN
        # If the outcome of one part of the work is unknown, the whole stays unknown, although another part was applied.
        if Effect.APPLIED in self.effects and self.outcome is not Outcome.UNKNOWN:
            self.outcome = Outcome.APPLIED
        if self.partial is not None and (self.partial.done or self.partial.unknown):
            self.stays = True
        # `args` normally holds just the message, and is updated with it. But an error that was combined with the
        # exception of a signal handler has that exception's `args`, and keeps them (see driver/node/signals.py).
        has_own_args = self.args != (self.message,)
        self.message = describe(self.context, self.reason, self.details, self.effects, self.partial)
        if not has_own_args:
            self.args = (self.message,)

    @property
    def sqlite_errorcode(self) -> int | None:
        """`code`, by the name that it has in Python's sqlite3."""
        return self.code

    @property
    def sqlite_errorname(self) -> str | None:
        """The name of the code, like "SQLITE_CONSTRAINT_UNIQUE"; None if it has none."""
        return sqlite_name(self.code) if self.code else None
