"""Write errors for users as lines of text, or for programs as one line of JSON.

An `Error` holds facts, and this module decides which of them the reader needs. A message says what happened and what
became of the statement, then shows the statement if that is not obvious, and ends with the next step:

    error: load.sql: line 7: UNIQUE constraint failed: t.id (code 1555); not applied
      INSERT INTO t VALUES (1)
    hint: To resume at this statement (number 7), run the same input with `--resume-from 7`.

Two facts steer the choice: `error.survives` means that the connection can still be used, and `error.stays` that a part
of the statement was done, and is not undone.

The console prints these lines. It also passes every message through `without_keys`, so that none shows a private key.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple
lazy import json

from ..errors import Error, Interrupted, NoLeader, Outcome, ProgrammingError, TimedOut, TransactionLost
from ..errors.classes import Unavailable
from ..errors.facts import Effect, describe
from ..errors.short_form import NodeAnswer
from ..wording import MAX_LISTED_NODES, listed_by_role, rank_of_role
from .wrapping import wrapped
lazy from ..sqltext.statement import Statement
lazy from .caret import pointed_out

_BLOB = r"(?i)\bx'[0-9a-f]{17,}'"
_KEY_MARKS = ("PRIVATE", "MI", "MHcC", "MC4C")  # a quick test for _PRIVATE_KEY; the last three begin a key in base64
_PRIVATE_KEY = (
    r"-----BEGIN[^-]*PRIVATE[^-]*-----[\w+/=%\s\\]*(?:-----END[^-]*-----)?|"
    r"\bM(?:I[A-Z]|HcC|C4C)(?:[\w+/=%]|\\n|\n){50,}"
)


class InputPlace(NamedTuple):
    """The position of a statement or command in the input."""

    file: str | None  # the script's path; "" for standard input, None if there is no script and lines have no meaning
    line: int
    number: int  # of the statement or command, counted over all input
    is_one_of_many: bool = False  # if so, a message must say which statement it means
    resume: int = 0  # the number from which the input can be resumed; 0 if it cannot
    committed: int = 0  # the number of the last earlier statement that has committed changes; 0 if none has
    tells_what_stays: bool = False  # the message must say that these changes stay

    def __str__(self) -> str:
        if self.file:
            return f"{self.file}: line {self.line}"
        return f"line {self.line}"


NOWHERE = InputPlace(file=None, line=0, number=0)
WHAT_STAYS = "stay applied. If you run the whole input again, they are applied twice"


def explain(
    error: Error, place: InputPlace | None = None, width: int = 0, wraps: bool = False, in_short: bool = False
) -> list[str]:
    """The lines of a message: what happened and what became of the statement; which statement; what to do next.

    With the `width` of a screen, a syntax error also gets its line and a caret. `wraps` means that the console wraps
    long lines. It leaves indented lines alone, so the lines about the nodes are fitted to `width` here. `in_short`
    leaves out what only -v and the log show.
    """
    lines = [_headline(error, place)]
    for line in _about_the_nodes(error, in_short, wraps):
        lines += wrapped(line, width, "  ", "    ") if wraps else [f"  {line}"]
    if error.statement is not None and _needs_statement(error, place):
        lines.append(f"  {shortened(error.statement)}")
    if width and isinstance(error, ProgrammingError):
        first_line = place.line if place is not None and place.file is not None else 1
        excerpt = pointed_out(error, first_line, width, _without_secrets)
        lines += [line for line in excerpt if line != lines[-1]]  # a short statement may stand there already
    if place is not None and place.tells_what_stays:
        lines.append(f"notice: the changes of earlier statements {WHAT_STAYS}")
    # A mismatch means that our certificate or transport does not fit that of the nodes. It has a shorter advice.
    mismatch = error.mismatch if in_short else None
    advice = f"{mismatch.advice} -v shows the details." if mismatch else error.advice
    resumes = place is not None and place.resume
    if advice and not (resumes and _asks_only_for_rollback(error)):  # resuming begins the transaction again
        lines.append(f"hint: {advice}")
    if place is not None and place.resume:
        lines.append(f"hint: {_how_to_resume(error, place)}")
    return lines


def _asks_only_for_rollback(error: Error) -> bool:
    """Whether the whole advice is to end a lost transaction with ROLLBACK. A `caution` is a warning before that."""
    return isinstance(error, TransactionLost) and error.asks_for_rollback and not error.caution


def _about_the_nodes(error: Error, in_short: bool, for_screen: bool) -> list[str]:
    """What each node has answered, if the error is that no leader was found.

    Without `in_short`, this is the error's own `report`. With it, nodes with the same role and answer share a line, and
    voters come first. Nodes with a "mismatch" are then left out, because the headline already tells what is wrong with
    them: our certificate or transport does not fit theirs (see errors/short_form.py).
    """
    if not isinstance(error, NoLeader):
        return []
    if not (in_short and error.answers):
        return error.report
    in_headline = error.mismatch.nodes if error.mismatch else ()
    groups: dict[tuple[str | None, str], list[NodeAnswer]] = {}
    for answer in sorted(error.answers, key=lambda one: rank_of_role(one.role)):
        if answer.address not in in_headline:
            groups.setdefault((answer.role, answer.said), []).append(answer)
    lines = []
    for (_, said), answers in groups.items():
        nodes = listed_by_role({one.address: one.role for one in answers}, MAX_LISTED_NODES if for_screen else None)
        lines.append(f"{nodes}: {said}")
    return lines


def _headline(error: Error, place: InputPlace | None) -> str:
    """The first line of a message: where and what happened, the code and the node, and the outcome."""
    line = "error: "
    if place is not None and place.file is not None:
        line += f"{place}: "
    line += _without_doubt(error)

    facts = []
    if error.code is not None:
        facts.append(f"code {error.code}")
    if error.node and not error.survives:
        facts.append(f"node {error.node}")
    if facts:
        line += f" ({', '.join(facts)})"
    return _with_outcome(line, error)


def _with_outcome(line: str, error: Error) -> str:
    """The headline, followed by what became of the statement, unless the headline says that already."""
    if error.statement is None or _is_partly_applied(error) or _is_about_transaction(error):
        return line
    if error.outcome is Outcome.UNKNOWN:
        return f"{line}; outcome UNKNOWN"
    if Effect.SETTLED_AS_NOT_APPLIED in error.effects:  # which says "not applied" already
        return line
    if not _is_query(error.statement):
        return f"{line}; {error.outcome.value}"
    # A query applies nothing, so its reader cares only about the result. Nobody expects one from faulty SQL.
    is_cut_off = not error.survives or isinstance(error, TimedOut)
    if is_cut_off and Effect.INCOMPLETE_RESULT not in error.effects:
        return f"{line}; no result was received"
    return line


def _without_doubt(error: Error) -> str:
    """The message without its clause on an in-doubt transaction, because the line ends with "outcome UNKNOWN"."""
    if error.statement is None or Effect.TRANSACTION_IN_DOUBT not in error.effects:
        return error.message
    effects = tuple(effect for effect in error.effects if effect is not Effect.TRANSACTION_IN_DOUBT)
    return describe(error.context, error.reason, error.details, effects, error.partial)


def _is_query(sql: str) -> bool:
    try:
        statement = Statement(sql)
    except ProgrammingError:  # the text has several statements
        return False
    return statement.reads and statement.yields_rows


def _needs_statement(error: Error, place: InputPlace | None) -> bool:
    """Whether to show the SQL.

    It is shown if it comes from a script, or is one of several statements. Somebody who has just typed it sees it again
    only if the connection was lost, and the statement alone may have to be repeated.
    """
    if isinstance(error, Unavailable):  # no node could be asked, so the error is not about this SQL
        return False
    if place is not None and (place.file is not None or place.is_one_of_many):
        return True
    return not error.survives and not isinstance(error, Interrupted) and not _is_about_transaction(error)


def _how_to_resume(error: Error, place: InputPlace) -> str:
    """The hint for resuming at `place.resume`: this statement, the next one, or the beginning of its transaction."""
    if error.outcome is Outcome.UNKNOWN:
        return (
            f"To resume, run the same input with `--resume-from {place.number + 1}` if the statement was applied, "
            f"or with `--resume-from {place.resume}` if it was not."
        )
    step = f"run the same input with `--resume-from {place.resume}`."
    if place.resume < place.number:
        return f"The transaction began at statement {place.resume}. To repeat the transaction and go on, {step}"
    line = f" (line {place.line})" if place.file is not None and place.line != place.number else ""
    if place.resume == place.number:
        return f"The input has stopped at statement {place.number}{line}. To repeat that statement and go on, {step}"
    return f"The input has stopped after statement {place.number}{line}. To go on at statement {place.resume}, {step}"


def json_line(fields: Mapping[str, object]) -> str:
    """An object as JSON, on one line."""
    return json.dumps(fields)


def explain_as_json(error: Error, place: InputPlace | None = None) -> str:
    """An object with fixed keys. Unknown values are null, as is the outcome if there was no statement."""
    has_no_statement = error.statement is None and error.outcome is Outcome.NOT_APPLIED
    outcome = None
    if not (has_no_statement or _is_partly_applied(error)):
        outcome = error.outcome.value
    sql = None if error.statement is None else shortened(error.statement, 1000)
    place = place or NOWHERE
    line = None if place.file is None else place.line
    return json_line(
        {
            "level": "error",
            "message": error.message,
            "outcome": outcome,
            "code": error.code,
            "exit_code": int(error.exit_code),
            "node": error.node,
            "file": place.file or None,
            "line": line,
            "statement": place.number or None,
            "sql": sql,
            "resume_from": place.resume or None,
            "advice": error.advice or None,
            "report": list(getattr(error, "report", ())),
            "may_still_arrive": error.may_still_arrive,
            "last_committed": place.committed or None,
        }
    )


def _is_partly_applied(error: Error) -> bool:
    """Whether the message itself says how much was applied, because no single outcome is right."""
    return error.stays and error.outcome is Outcome.NOT_APPLIED


def _is_about_transaction(error: Error) -> bool:
    """Whether the message says what became of the transaction, and so of the statement."""
    return isinstance(error, TransactionLost) and error.has_lost_transaction


def shortened(sql: str, width: int = 100) -> str:
    """A statement on one line for a message, without long blobs."""
    text = " ".join(re.sub(_BLOB, "x'...'", sql).split())
    if len(text) > width:
        return text[: width - 3] + "..."
    return text


def _without_secrets(sql: str) -> str:
    return without_keys(re.sub(_BLOB, "x'...'", sql))


def without_keys(text: str) -> str:
    """Remove private keys from a text: in PEM, in base64, or encoded for a URL."""
    if not any(mark in text for mark in _KEY_MARKS):  # saves compiling the pattern
        return text
    return re.sub(_PRIVATE_KEY, "(a private key)", text)
