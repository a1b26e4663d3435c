"""Pass on what a program raises during a statement, together with the statement's outcome.

A signal handler, a timer thread or a time limit of gevent raises its exception in the middle of the driver. The program
must get that exception. It must also get the "verdict": our error that says what became of the statement. So
sessions/run.py raises one exception that is an instance of both classes. If an alarm raises TimeoutError while a COMMIT
waits for its answer, either of these clauses catches it:

    except TimeoutError as error:    # error.outcome is Outcome.UNKNOWN
    except OutcomeUnknown as error:

SystemExit and the like only get the attributes of the verdict, so `except Error` does not catch them. Code that runs
several statements for one call must therefore catch BaseException, and ask `verdict_of`. Otherwise the program would
take the outcome of one statement for that of its call.

An exception that arrives just before or after a statement has no `outcome`.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ...errors import Error, Interrupted, Outcome, bugs
from ...errors.classes import Cancelled


def is_from_program(error: BaseException) -> bool:
    """Whether this exception belongs to the program that uses the driver, and so must keep its class.

    As a library, the driver cannot tell a program's time limit from a bug, so every exception but our errors and
    MemoryError counts. In the dqshell command, which sets `bugs.report_bug`, no signal handler raises a subclass of
    Exception. There, such an exception is a bug, and only KeyboardInterrupt, SystemExit and the like count.
    """
    if isinstance(error, (Error, MemoryError)):
        return False
    return not isinstance(error, Exception) or bugs.report_bug is None


class _NoException(type):
    """A metaclass that removes Exception from the ancestors of a class.

    `except Error` catches a KeyboardInterrupt that was combined with an Error, but `except Exception` must not.
    """

    def mro(cls) -> list[type]:
        return [base for base in super().mro() if base is not Exception]


def with_outcome(raised: BaseException, verdict: Error) -> BaseException:
    """The exception for a statement that `raised` has stopped. It has the attributes of `verdict`.

    What is returned depends on `raised`:

    - For `Cancelled`, which is dqshell's own Ctrl-C, it is the verdict itself.
    - For an Exception or KeyboardInterrupt, it is a copy that is an instance of both classes. The copy keeps the
      original in `_raised`.
    - For SystemExit and the like, it is `raised` itself, so that no clause for errors catches it. The same holds if the
      classes cannot be combined. `raised` then keeps the verdict in `_verdict`, and its original attributes in
      `_own_attributes`, from which `without_outcome` restores them.
    """
    if isinstance(raised, Cancelled):
        return verdict
    combined = raised
    if isinstance(raised, (Exception, KeyboardInterrupt)):
        with suppress(TypeError):  # its class can have no such subclass
            combined = _combine(raised, verdict)
    if combined is raised:
        own_attributes = vars(without_outcome(raised))  # an earlier statement may have added its outcome
        raised.__dict__ = {**own_attributes, "_own_attributes": own_attributes, "_verdict": verdict}
        _add_facts(raised, raised, verdict)
    _add_note(combined, raised, verdict)
    return combined


def verdict_of(error: BaseException) -> Error | None:
    """The error that says what became of the statement: `error` itself, or the one whose attributes it was given."""
    if isinstance(error, Error):
        return error
    return getattr(error, "_verdict", None)


def is_interrupt(error: BaseException) -> bool:
    """Whether this is an `Interrupted`, or has the attributes of one."""
    return isinstance(verdict_of(error), Interrupted)


def came_after_commit(error: BaseException) -> bool:
    """Whether this is an interrupt that came when its statement was already applied."""
    verdict = verdict_of(error)
    return isinstance(verdict, Interrupted) and verdict.outcome is Outcome.APPLIED


def without_outcome(raised: BaseException) -> BaseException:
    """The exception as it was before `with_outcome` got it.

    If `with_outcome` has returned only the verdict, the original was a `Cancelled`, so a new one is made.
    """
    if isinstance(raised, Error):
        return getattr(raised, "_raised", Cancelled("interrupted"))
    # SystemExit and the like were not copied, so they lose the added attributes again.
    raised.__dict__ = vars(raised).get("_own_attributes", vars(raised))
    return raised


def with_other_outcome(error: BaseException, change: Callable[[Error], Error]) -> BaseException:
    """The exception with its verdict changed by this function. One that has no verdict stays as it is."""
    verdict = verdict_of(error)
    if verdict is None:
        return error
    changed = change(verdict)
    if verdict is not error:
        return with_outcome(error, changed)
    raised = getattr(changed, "_raised", None)
    if raised is not None:
        _add_note(changed, raised, changed)
    return changed


def without_statement(error: BaseException) -> BaseException:
    """The same interrupt as `error`, but with a plain Interrupted as its verdict.

    Use this if the interrupted statement was the driver's own, such as the COMMIT of a batch. The program knows nothing
    of that statement, and would take its outcome for that of the whole call.
    """
    plain = Interrupted("interrupted")
    return with_outcome(without_outcome(error), plain).with_traceback(error.__traceback__)


def _combine(raised: BaseException, verdict: Error) -> BaseException:
    """A copy of `raised` that is also an instance of the verdict's class. Raises TypeError."""
    raised_class = type(raised)
    bases: tuple[type, ...] = (raised_class, type(verdict))
    if isinstance(verdict, raised_class):  # Python refuses a base class that stands before its own subclass
        bases = (type(verdict),)
    members: dict[str, Any] = {
        "__module__": raised_class.__module__,
        "_raised": raised,
        "__str__": lambda self: str(raised) or self.message,
        "__reduce__": lambda _: (with_outcome, (raised, verdict)),  # for the pools of multiprocessing
    }
    if isinstance(raised, OSError):  # these are not among its vars
        members |= {"errno": raised.errno, "strerror": raised.strerror}
    # KeyboardInterrupt must still pass through `except Exception`.
    metaclass = type if isinstance(raised, Exception) else _NoException
    combined_class: Any = metaclass(raised_class.__name__, bases, members)
    combined: BaseException = combined_class.__new__(combined_class)
    combined.args = raised.args
    combined.__cause__ = raised if isinstance(raised, Exception) else None
    vars(combined).update(vars(raised))
    _add_facts(combined, raised, verdict)
    return combined.with_traceback(raised.__traceback__)


def _add_facts(exception: BaseException, raised: BaseException, verdict: Error) -> None:
    """Give `exception` the attributes of `verdict`, except those that the program's exception, `raised`, has itself."""
    facts = {name: getattr(verdict, name) for name in ("outcome", "message", "advice", "node", "statement", "stays")}
    facts |= vars(verdict)
    vars(exception).update({name: fact for name, fact in facts.items() if not hasattr(raised, name)})


def _add_note(exception: BaseException, raised: BaseException, verdict: Error) -> None:
    """Let a traceback show the outcome."""
    note = f"outcome of the statement: {verdict.outcome.value}"
    if verdict.partial is not None:  # "applied" alone would claim all of it
        note += f" ({verdict.message})"
    vars(exception)["__notes__"] = [*getattr(raised, "__notes__", ()), note]
