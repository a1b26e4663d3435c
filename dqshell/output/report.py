"""Write errors for users as lines of text, or for programs as one line of JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass

from ..errors import Error, Outcome, TransactionLost, Unavailable

Row = tuple[str | int | float, ...]

_BLOB = r"(?i)\bx'[0-9a-f]{17,}'"
_COMMANDS = ("  ssh ", "  --via ", "  dqshell sql ", "  sqlite3 ")
_KEY_MARKS = ("PRIVATE", "MI", "MHcC", "MC4C")  # the last ones begin a base64 key
_PRIVATE_KEY = (
    r"-----BEGIN[^-]*PRIVATE[^-]*-----[\w+/=%\s\\]*(?:-----END[^-]*-----)?|"
    r"\bM(?:I[A-Z]|HcC|C4C)(?:[\w+/=%]|\\n|\n){50,}"
)


@dataclass(eq=False)
class Place:
    """A position in a script.

    file            its path; "" for standard input, None if there is no script and lines have no meaning
    line            the line
    number          the number of the statement or command in all input
    is_one_of_many  the message must say which statement it means
    resume          the number from which the input can be resumed; 0 if it cannot
    """

    file: str | None
    line: int
    number: int
    is_one_of_many: bool = False
    resume: int = 0

    def __str__(self) -> str:
        return f"{self.file}: line {self.line}" if self.file else f"line {self.line}"


def explain(error: Error, place: Place | None = None) -> list[str]:
    """The lines of a message. The first one says what happened, and what became of the statement."""
    facts = []
    if error.code is not None:
        facts.append(f"code {error.code}")
    if error.node and not error.survives:
        facts.append(f"node {error.node}")
    in_script = place is not None and place.file is not None
    # Its message says what became of the transaction, and so of the statement.
    is_lost = isinstance(error, TransactionLost) and "applied" in error.message
    names_statement = in_script or not (error.survives or is_lost) or (place is not None and place.is_one_of_many)
    where = f"{place}: " if in_script else ""
    first = f"error: {where}{error.message}" + (f" ({', '.join(facts)})" if facts else "")
    if error.statement is not None and not (_is_partly_applied(error) or is_lost):
        first += "; outcome UNKNOWN" if error.outcome is Outcome.UNKNOWN else f"; {error.outcome.value}"
    lines = [first]
    lines += [f"  {line}" for line in getattr(error, "report", ())]
    if error.statement is not None and names_statement and not isinstance(error, Unavailable):
        lines.append(f"  {shortened(error.statement)}")
    if error.advice:
        lines.append(f"hint: {error.advice}")
    if place and place.resume:
        begin, same = f"--resume-from {place.resume}", "run the same input with"
        if error.outcome is Outcome.UNKNOWN:
            lines.append(
                f"hint: To resume, {same} --resume-from {place.number + 1} if it was applied, else with {begin}."
            )
        else:
            lines.append(f"hint: To resume there, {same} {begin}.")
    return lines


def explain_as_json(error: Error, place: Place | None = None) -> str:
    """An object with fixed keys. Unknown values are null, as is the outcome if there was no statement."""
    concerns_none = error.statement is None and error.outcome is Outcome.NOT_APPLIED
    concerns_none = concerns_none or _is_partly_applied(error)
    return json.dumps(
        {
            "level": "error",
            "message": error.message,
            "outcome": None if concerns_none else error.outcome.value,
            "code": error.code,
            "exit_code": int(error.exit_code),
            "node": error.node,
            "file": place.file or None if place else None,
            "line": place.line if place and place.file is not None else None,
            "statement": place.number if place else None,
            "sql": None if error.statement is None else shortened(error.statement, 1000),
            "resume_from": place.resume or None if place else None,
            "advice": error.advice or None,
            "report": list(getattr(error, "report", ())),
        }
    )


def _is_partly_applied(error: Error) -> bool:
    """Whether the message itself says how much was applied, because no single outcome is right."""
    return error.stays and error.outcome is Outcome.NOT_APPLIED


def shortened(sql: str, width: int = 100) -> str:
    """A statement on one line for a message, without long blobs."""
    text = " ".join(re.sub(_BLOB, "x'...'", sql).split())
    return text if len(text) <= width else text[: width - 3] + "..."


def without_keys(text: str) -> str:
    """Remove private keys from a text: in PEM, in base64, or encoded for a URL."""
    if not any(mark in text for mark in _KEY_MARKS):
        return text
    return re.sub(_PRIVATE_KEY, "(a private key)", text)


# Messages and small tables on a terminal.


def between_words(text: str, width: int) -> str:
    """Break the long lines of a message between words. Columns, and commands to copy, stay as they are."""
    lines: list[str] = []
    for line in text.split("\n"):
        if len(line) < width or "  " in line.strip() or line.startswith(_COMMANDS):
            lines.append(line)
            continue
        from textwrap import wrap

        indent = line[: len(line) - len(line.lstrip())] + "  "
        lines += wrap(line, width - 1, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return "\n".join(lines)


def fitted(names: Sequence[str], rows: Sequence[Row], width: int) -> tuple[list[str], list[Row], list[str]]:
    """The columns and rows of a table of at most this width, and lines to show below it.

    Empty columns are left out first. Then the widest columns move below the table, with each value after the address or
    first cell of its row.
    """
    names = list(names)
    columns = [list(column) for column in zip(*rows, strict=True)]
    below: list[str] = []
    while len(names) > 1 and columns:
        widths = [
            max(len(name), *(len(str(cell)) for cell in column)) for name, column in zip(names, columns, strict=True)
        ]
        if sum(widths) + 3 * len(widths) + 1 <= width:  # with the lines of the table
            break
        place = next((place for place, column in enumerate(columns) if not any(column)), -1)
        if place < 0:
            place = widths.index(max(widths[1:]), 1)
            known = columns[names.index("address") if "address" in names[:place] else 0]
            below += [f"{one!s}: {cell!s}" for one, cell in zip(known, columns[place], strict=True) if cell]
        del names[place], columns[place]
    return names, list(zip(*columns, strict=True)), below
