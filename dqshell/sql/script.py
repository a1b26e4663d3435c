"""Split input into SQL statements and dot-commands, piece by piece, so that it can be of any length.

Statements and dot-commands are both called items. A piece is what was read at once: usually several whole lines, or a
part of a very long one (see script_file.py). The interpreter, and the prompt, feed the pieces to a `Script`:

    .mode csv     a dot-command, because no statement is open
    SELECT 1 +
    .5;           a part of the SELECT, although the line begins with a dot

sqltext/splitter.py finds the ends of the statements. This module adds dot-commands, lines of comment that begin with #,
limits on the size, and two things that dumps need: it recognizes the ROLLBACK at the end of a failed dump, and replaces
calls of unistr().
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ..sqltext.patterns import BLOCK_COMMENT, CLOSED_STRING, NO_CODE, OPEN_RUN
from ..sqltext.quoting import text_literal
from ..sqltext.splitter import IncompleteStatement, SplitStatement, Splitter, UnreadableScript
from ..sqltext.statement import Statement
from ..sqltext.tokens import tokens
from ..system.interrupts import raise_if_interrupted
lazy from ..render.literals import expression
lazy from ..system.compression import is_compressed
lazy from . import script_file
lazy from .habits import hint_for_psql
lazy from .other_dialects import DialectDetector

type Item = SplitStatement | DotCommand

MAX_STATEMENT_BYTES = 128 << 20  # servers have handled half of it, slowly

# The last line of a dump that sqlite3 or dqshell could not complete, and the statement that we make of it.
_ENDS_OF_FAILED_DUMPS = ("ROLLBACK; -- due to errors", "ROLLBACK; -- the dump is incomplete")
FAILED_DUMP = "ROLLBACK /* the dump is incomplete */"
# What a failed `history --undo` prints in place of its SQL. It fails in sqlite3, too.
FAILED_UNDO = 'SELECT * FROM "history --undo has failed, so nothing was undone"'

_COMMAND_PREFIXES = (".", "\\", "#")
_COMMAND_LINE = re.compile(r"\n[ \t]*[.\\#][^\n]*")
# The backslash of what ends a statement in psql or mysql, in place of a semicolon.
_OTHER_ENDING = r"\\(?=(?:[gG]|gx|gexec|gset|gdesc|crosstabview|watch)\b)"
# Captures a carriage return, unless it is inside a string, a quoted name or a block comment.
_RETURN = rf"(\r)|(?:--|^#)[^\r]*|{OPEN_RUN}|{BLOCK_COMMENT}"


class DotCommand(NamedTuple):
    """A line that begins with a dot, or psql's backslash, outside of a statement. `line` counts from 1."""

    text: str
    line: int


class Script:
    """Turns one stream of input into items: statements and dot-commands."""

    def __init__(self) -> None:
        self._splitter = Splitter()
        self._is_new = True
        self._is_within_line = False  # whether the last piece ended inside a line
        self._pending = 0  # characters since the last statement ended

    @property
    def is_open(self) -> bool:
        """Whether a statement or a comment has begun, and not ended."""
        return bool(self._splitter.begun or self._splitter.open)

    @property
    def open(self) -> str:
        """What is open at the end of the text so far; see Splitter.open."""
        return self._splitter.open

    @property
    def unfinished(self) -> SplitStatement | None:
        """The beginning of the statement that has not ended yet."""
        return self._splitter.unfinished

    def read(self, pieces: Iterable[str] | Iterable[bytes]) -> Iterator[tuple[str | bytes, list[Item]]]:
        """Yield each piece with the items that it completes, and finally an empty piece for the end of the input.

        Raises UnreadableScript, IncompleteStatement and Cancelled, but first yields the items before the problem.
        Pieces of bytes are also checked for SQL of another database, from which SQLite would store other values.
        """
        detector: DialectDetector | None = None
        piece: str | bytes = ""
        for piece in pieces:
            raise_if_interrupted()  # there may be no statement for a long time
            items: list[Item] = []
            unreadable = None
            completed = self.feed(piece) if isinstance(piece, str) else self.feed_bytes(piece)
            try:
                for item in completed:
                    items.append(item)  # noqa: PERF402  # list() would lose them all at an error
            except UnreadableScript as error:
                unreadable = error
            if isinstance(piece, bytes):
                if detector is None:
                    detector = DialectDetector()
                detector.check(piece, [*items, self._splitter.unfinished])
            yield piece, items
            if unreadable is not None:
                raise unreadable
        last = self.finish()
        ends_within_line = piece[-1:] not in ("\n", b"\n")
        # A last statement with neither a semicolon nor a newline may be cut off. It is accepted in two cases: if it
        # begins in the first line, as with `echo -n`, which is normal; and if it only reads, which does no harm.
        if last and ends_within_line and last[0].line > 1 and not Statement(last[0].text).reads:
            raise IncompleteStatement(
                "the input ends in the middle of a line, so its last statement may be cut off",
                last[0].line,
                statement=last[0].text,
                advice="If the statement is complete, add a semicolon.",
            )
        yield "", [*last]

    def feed(self, text: str) -> Iterator[Item]:
        """Yield the items that this text completes. Raises UnreadableScript if one is too long.

        The text consists of whole lines, or is a piece of one. Only the last line may lack its newline.
        """
        # The offset from which to search for commands. None begins in the rest of a line from the previous piece.
        first_line = text.find("\n") if self._is_within_line else 0
        self._is_within_line = not text.endswith("\n")
        begin = 0
        for place, end in _commands(text, first_line):
            if begin < place:
                yield from self._split(text[begin:place])
            begin = place
            if self.is_open:  # the line is part of a statement or comment
                continue
            line = self._splitter.line
            command = text[place:end]
            # A command that fills a whole piece was cut off. The cut may be up to 4 bytes early, before a character.
            if end == len(text) and len(command.encode()) > script_file.PIECE_BYTES - 4:
                raise UnreadableScript(f"the dot-command is longer than {script_file.PIECE_BYTES >> 20} MiB", line)
            command = command.strip()
            if command.split()[:1] == ["\\if"]:  # a script that goes on after errors would run all branches
                raise _conditional_error(line)
            if command[0] != "#":  # a line that begins with # is a comment, as in sqlite3
                yield DotCommand(command, line)
            begin = end
            if text.startswith("\n", end):  # the splitter is fastest for text that begins with a statement
                begin += 1
                self._splitter.line += 1
        yield from self._split(text[begin:])

    def _split(self, text: str) -> Iterator[SplitStatement]:
        r"""Split SQL at semicolons, and at the endings of other shells, such as \gset.

        Such an ending, and the rest of its line, stay in the text of the statement, which therefore fails. The next
        line begins a new statement.
        """
        begin = 0
        for ending in re.finditer(_OTHER_ENDING, text) if "\\" in text else ():
            if ending.start() < begin:  # it is in the rest of a line that an earlier ending has taken
                continue
            yield from self._split_at_semicolons(text[begin : ending.end()])
            begin = ending.end()
            if self._splitter.can_end:
                rest_of_line = text[begin:].partition("\n")[0]
                begin += len(rest_of_line)
                for statement in self._split_at_semicolons(";"):
                    statement.text += rest_of_line.rstrip()
                    yield statement
        yield from self._split_at_semicolons(text[begin:])

    def _split_at_semicolons(self, text: str) -> Iterator[SplitStatement]:
        """Split SQL with the splitter. Also mark failed dumps, replace unistr(), and enforce the limit on the size.

        `begun` is the line on which the open statement begins, or 0.
        """
        was_begun, first_line = self._splitter.begun, self._splitter.line
        statements = self._splitter.feed(text)
        if "ROLLBACK; --" in text:
            _mark_failed_dumps(statements, text, first_line)
        if _UNISTR in text:
            for statement in statements:
                statement.text = without_unistr(statement.text)
        elif was_begun and statements:  # an earlier piece of the first statement may have a call
            statements[0].text = without_unistr(statements[0].text)
        if self._splitter.begun and not statements:
            self._pending += len(text)
        else:
            self._pending = 0
        yield from statements
        if self._pending > MAX_STATEMENT_BYTES:
            raise UnreadableScript(
                f"a statement of more than {MAX_STATEMENT_BYTES >> 20} MiB is not sent",
                self._splitter.begun,
                advice="If it should be shorter, look for a missing quote or semicolon in it.",
            )

    def feed_bytes(self, data: bytes) -> Iterator[Item]:
        """Like `feed`, for bytes in UTF-8. Raises UnreadableScript for other encodings."""
        try:
            text = data.decode("utf-8")
        except UnicodeDecodeError as error:
            if self._is_new and is_compressed(data):
                advice = "Unpack the script first. You can pipe the result to dqshell."
                raise UnreadableScript("the script is compressed", self._splitter.line, advice=advice) from None
            line = data.rfind(b"\n", 0, error.start) + 1
            if line:
                yield from self.feed_bytes(data[:line])
            column = ""
            if not self._is_within_line:  # otherwise the line may have begun in an earlier piece
                column = f" at column {error.start - line + 1}"
            raise UnreadableScript(
                f"not valid UTF-8 (byte 0x{data[error.start]:02x}{column})",
                self._splitter.line,
                advice="Convert the input to UTF-8. Write binary data as X'...' literals.",
            ) from None
        if self._is_new:
            text = text.removeprefix("\ufeff")  # a byte order mark, which some editors write
            self._is_new = False
            _check_line_ends(text)
        yield from self.feed(text)

    def finish(self) -> Sequence[SplitStatement]:
        """A last statement that lacks only its semicolon. Raises IncompleteStatement if more is missing."""
        statement = self._splitter.finish()
        if statement is None:
            return []
        statement.text = without_unistr(statement.text)
        return [statement]


def _check_line_ends(beginning: str) -> None:
    """Raise UnreadableScript if carriage returns alone end the first lines of a script.

    For SQLite, all of that is a single line, so a comment would hide the statements after it.
    """
    line = beginning.partition("\n")[0].strip()
    if "\r" in line and any(re.findall(_RETURN, line)):
        raise UnreadableScript(
            "the lines of the script end with carriage returns (CR) alone, so none of it was run",
            1,
            advice="Save the script with LF or CRLF as line ends. This command replaces each CR, also inside strings:"
            "\n  tr '\\r' '\\n' <FILE >NEW_FILE",
        )


def _conditional_error(line: int) -> UnreadableScript:
    message = "\\if is unknown here, so nothing after it was run"
    return UnreadableScript(message, line, hint_for_psql("if"))


def _mark_failed_dumps(statements: Sequence[SplitStatement], text: str, first_line: int) -> None:
    """Turn the ROLLBACK of a failed dump into FAILED_DUMP.

    Only the comment behind it shows that the dump has failed. The splitter drops comments between statements, so the
    comment is looked for in `text`, which begins in the line `first_line`.
    """
    ends = {number for number, line in enumerate(text.split("\n"), first_line) if line.strip() in _ENDS_OF_FAILED_DUMPS}
    for statement in statements:
        if statement.line in ends and statement.text == "ROLLBACK":
            statement.text = FAILED_DUMP


def _commands(text: str, begin: int) -> Iterator[tuple[int, int]]:
    """Find the beginning and end of each line that may be a dot-command.

    `begin` is the start of a line, or the newline before it; -1 if no line starts in this text.
    """
    if not begin and _is_command(text):
        begin = text.find("\n")
        yield 0, begin if begin >= 0 else len(text)
    if begin >= 0:
        yield from ((command.start() + 1, command.end()) for command in _COMMAND_LINE.finditer(text, begin))


def _is_command(line: str) -> bool:
    return line.lstrip(" \t").startswith(_COMMAND_PREFIXES)


def is_complete(text: str) -> bool:
    """Whether text typed at a prompt can be run, or needs more lines."""
    if _is_command(text) and "\n" not in text:
        return True
    script = Script()
    try:
        list(script.feed(text + "\n"))
    except UnreadableScript:
        return True  # running it reports that
    return not script.is_open


_UNISTR = "unistr("
# A call, or anything that could contain its name.
_CALL = rf"(?i){NO_CODE}|(?<![\w$])unistr\(\s*({CLOSED_STRING})\s*\)"
_ESCAPE = r"\\(?:(\\)|\+([0-9A-Fa-f]{6})|u?([0-9A-Fa-f]{4})|U([0-9A-Fa-f]{8})|)"


def without_unistr(sql: str) -> str:
    """The statement with a text literal in place of each call of unistr().

    Since version 3.50, sqlite3 dumps texts with control characters as unistr('...'). Servers with an older SQLite have
    no such function. A query is not changed, because its columns are named after the calls.
    """
    if _UNISTR not in sql or _is_query(sql):
        return sql
    return re.sub(_CALL, _text_of, sql)


def _is_query(sql: str) -> bool:
    verb = next(tokens(sql), "")
    if verb == "WITH":
        verb = Statement(sql).verb
    return verb in ("SELECT", "VALUES", "EXPLAIN")


def _character(escape: re.Match[str]) -> str:
    """What a match of _ESCAPE stands for. Raises ValueError."""
    if escape[1]:
        return "\\"
    # The last group that has matched holds the digits. If none has, int() gets the bare backslash, and fails.
    return chr(int(escape[escape.lastindex or 0], 16))


def _text_of(call: re.Match[str]) -> str:
    """The replacement for a match of _CALL: a literal for a call of unistr(), and anything else as it is."""
    if call[1] is None:
        return call[0]
    try:
        text = re.sub(_ESCAPE, _character, call[1][1:-1].replace("''", "'"))
        text.encode()  # fails for half of a surrogate pair
    except ValueError:  # the escape is not valid, which the server reports
        return call[0]
    if "\0" not in text:
        return text_literal(text)
    return f"({expression(text)})"
