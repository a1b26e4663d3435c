"""Split SQL into statements by the rule of SQLite's `sqlite3_complete` (src/complete.c).

A semicolon ends a statement, except in a string, a quoted name, a comment, or the body of a CREATE TRIGGER, which ends
with `; END ;`. Text may arrive in pieces that are cut anywhere. Each piece is scanned once:

    splitter.feed("SELECT 1; SELECT 'a;")    # returns SELECT 1; `open` is "string"
    splitter.feed("b';")                     # returns SELECT 'a;b'

Calling sqlite3_complete itself after each line would take quadratic time for a long statement. sql/script.py builds on
this module, and adds the dot-commands. `_one_a_line` and `_take_whole_statements` only save time.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import cast

from ..errors import InterfaceError, ProgrammingError
from .patterns import NO_CODE, QUOTED_RUN
lazy from .invisible import advice_on_invisible

# The states of sqlite3_complete. They serve only to recognize a trigger, and to find its end.
#
#   state       the statement so far            a semicolon              what matters next
#   _START      nothing                         is skipped               the next token
#   _EXPLAIN    EXPLAIN ...                     ends it                  the next token
#   _CREATE     [EXPLAIN ...] CREATE [TEMP]     ends it                  the next token
#   _PLAIN      is no trigger                   ends it                  only a semicolon
#   _BODY       ... TRIGGER ...                 leads to _SEMICOLON      only a semicolon
#   _SEMICOLON  ... TRIGGER ... ;               changes nothing          the next token
#   _END        ... TRIGGER ... ; END           ends it                  the next token
_START, _PLAIN, _EXPLAIN, _CREATE, _BODY, _SEMICOLON, _END = range(7)

# The next state, by the token's word ...
_WORDS: dict[int, dict[str, int]] = {
    _START: {"explain": _EXPLAIN, "create": _CREATE},
    _EXPLAIN: {"create": _CREATE, **dict.fromkeys(("end", "explain", "temp", "temporary", "trigger"), _PLAIN)},
    _CREATE: {"temp": _CREATE, "temporary": _CREATE, "trigger": _BODY},
    _SEMICOLON: {"end": _END},
    _END: {},
}
# ... or for any other token.
_OTHERWISE = {_START: _PLAIN, _EXPLAIN: _EXPLAIN, _CREATE: _PLAIN, _SEMICOLON: _BODY, _END: _BODY}
_LONGEST_WORD = len("temporary")

# Ordinary text, including whole strings, quoted names and comments. No two alternatives begin alike, so there is no
# backtracking. The limits exist because the engine keeps a record for each repetition. `feed` handles longer text step
# by step.
_COMMENT = r"--[^\n]*\n|/\*[^*]*\*+(?:[^*/][^*]*\*+){0,100}/"
_RUN = (
    rf"""[^;'"`\[/-]*(?:(?:{QUOTED_RUN}|-(?=[^-])|/(?=[^*])|"""
    rf"""{_COMMENT})[^;'"`\[/-]*){{0,500}}"""
)
_WORD = r"[^\x00-#%-/:-@\[-\^`{-\x7f]"  # letters, digits, _, $ and anything beyond ASCII
_BLANK = r"[ \t\r\n\f]"
_SPACE = rf"{_BLANK}*(?:(?:{_COMMENT}){_BLANK}*){{0,500}}"

# These two never return None, because their patterns also match the empty text. `_run` skips ordinary text up to a
# semicolon, and `_between` skips the blanks and comments between two tokens.
_run = cast("Callable[[str, int], re.Match[str]]", re.compile(_RUN).match)
_between = cast("Callable[[str, int], re.Match[str]]", re.compile(_SPACE).match)
_word = re.compile(f"{_WORD}+").match
# A complete statement that does not begin like CREATE or EXPLAIN, with the blanks after it. Compiled on first use.
_WHOLE = rf"""(?=[^ \t\r\n\f;'"`\[/-])(?![CcEe][RrXx])({_RUN});{_SPACE}"""

_begins_late = re.compile(r"\n[ \t\r\n\f;]").search  # finds a line that begins with a blank or a semicolon
_NOT_PLAIN = ('"', "`", "[", "--", "/*", "trigger")
_CLOSERS = {"'": "'", '"': '"', "`": "`", "[": "]", "--": "\n", "/*": "*/"}
_OPEN = {"'": "string", '"': "identifier", "`": "identifier", "]": "identifier", "*/": "comment"}
_INSIDE = {
    "string": "a string",
    "identifier": "a quoted name",
    "comment": "a comment",
    "trigger": "the body of a trigger, before its closing `END;`",
}


class IncompleteStatement(ProgrammingError):
    """The input ended inside a statement. `line`: where that begins, or the comment if there is no statement."""

    def __init__(self, message: str, line: int, statement: str | None = None, advice: str | None = None) -> None:
        super().__init__(message, statement=statement, advice=advice)
        self.line = line


class UnreadableScript(InterfaceError):
    """The input is not a script from this `line` on."""

    def __init__(self, message: str, line: int, advice: str | None = None) -> None:
        super().__init__(message, advice=advice)
        self.line = line


@dataclass(eq=False, slots=True)
class SplitStatement:
    """A statement as it was written, from its first token up to its semicolon, which is not included."""

    text: str
    line: int  # where it begins, counted from 1


def skip_plain_text(sql: str) -> int:
    """Find a position before which no statement ends.

    As a rule, it is that of the first semicolon outside of quotes and comments, or the size of the text.
    """
    return _run(sql, 0).end()


def _one_a_line(text: str) -> Sequence[str]:
    """The statements of a text with exactly one on each line, as in dumps; empty if the text must be scanned.

    The test compares four counts: the lines, the semicolons outside of strings, those of them that end a line, and the
    supposed statements. If all are equal, each line has exactly one semicolon outside of strings, which is at its end.
    Quoted names, comments and triggers (_NOT_PLAIN) would spoil that test.
    """
    if not text.endswith(";\n") or text[0] in " \t\r\f;" or _begins_late(text):
        return ()
    statements = text.split(";\n")
    statements.pop()
    code = "".join(text.split("'")[::2]).lower()  # without strings, if nothing else can contain a quote
    ends_only_at_line_ends = text.count("\n") == code.count(";") == code.count(";\n") == len(statements)
    if not ends_only_at_line_ends or any(mark in code for mark in _NOT_PLAIN):
        return ()
    return statements


class Splitter:
    """Accepts text in pieces, and returns statements as they are completed.

    line   that of the next character, counted from 1
    begun  the line in which the current statement begins; 0 if there is none
    """

    def __init__(self) -> None:
        self.line = 1
        self._carry = ""  # the last characters, if their meaning depends on the next ones
        self._reset()
        # About the piece that is being scanned. Positions are within it.
        self._completed: list[SplitStatement] = []
        self._begin = 0  # where the current statement begins; 0 if that was in an earlier piece
        self._seen = 0  # `line` has counted the newlines up to here

    def _reset(self) -> None:
        self.begun = 0
        self._state = _START
        self._closer = ""  # the end of the open string, quoted name or comment
        self._open_line = 0  # the line in which it begins
        self._parts: list[str] = []  # earlier pieces of the current statement
        # For each part, the offset at which its code begins. That is 0, unless the part begins inside a string, a
        # quoted name or a comment.
        self._code: list[int] = []
        self._counted = 0  # number of parts whose parentheses were counted
        self._depth = 0  # open parentheses after them

    @property
    def unfinished(self) -> SplitStatement | None:
        """The first piece of the statement that has begun but not ended; None if there is no such statement."""
        return SplitStatement(self._parts[0], self.begun) if self._parts else None

    @property
    def open(self) -> str:
        """What is open at the end of the text so far.

        One of "string", "identifier" (a quoted name), "comment", "parenthesis", "trigger" (its body), "statement" (only
        the semicolon is missing), or "".
        """
        if self._closer in _OPEN:
            return _OPEN[self._closer]
        if not self.begun:
            return ""
        for part, code in zip(self._parts[self._counted :], self._code[self._counted :], strict=True):
            plain = re.sub(NO_CODE, "", part[code:])
            self._depth += plain.count("(") - plain.count(")")
        self._counted = len(self._parts)
        if self._depth > 0:
            return "parenthesis"
        if self._state in (_BODY, _SEMICOLON, _END):
            return "trigger"
        return "statement"

    @property
    def can_end(self) -> bool:
        """Whether a statement has begun, and lacks only its semicolon."""
        return not self._closer and self.open == "statement"

    def feed(self, text: str) -> list[SplitStatement]:
        """The statements that this piece completes. Empty ones are left out."""
        if not (self.begun or self._closer or self._carry) and (lines := _one_a_line(text)):
            line = self.line
            self.line += len(lines)
            return [SplitStatement(text, line) for line, text in enumerate(lines, line)]
        text = self._carry + text
        self._carry = ""
        self._begin = self._seen = 0
        code_begin = self._skip_to_closer(text, 0) if self._closer else 0
        self._scan(text, code_begin)
        end = len(text) - len(self._carry)
        self._count_lines(text, end)
        if self.begun:
            self._parts.append(text[self._begin : end])
            self._code.append(max(code_begin - self._begin, 0))
        completed, self._completed = self._completed, []
        return completed

    def _scan(self, text: str, position: int) -> None:
        """Skip all that cannot change the state, read the next token, and so on to the end of the piece."""
        size = len(text)
        match_whole = re.compile(_WHOLE).match if ";" in text else None
        while position < size:
            state = self._state
            if state in (_PLAIN, _BODY):
                position = _run(text, position).end()
            else:
                position = _between(text, position).end()
                if match_whole and not self.begun:
                    position = self._take_whole_statements(text, position, match_whole)
            if position == size:
                break
            if text[position] != ";":
                position = self._read_token(text, position)
                continue
            if state in (_BODY, _SEMICOLON):
                self._state = _SEMICOLON
            else:
                self._end_statement(text, position)
            position += 1

    def _take_whole_statements(
        self, text: str, position: int, match_whole: Callable[[str, int], re.Match[str] | None]
    ) -> int:
        """Take the complete statements that cannot be triggers, one match each. Returns the position after them."""
        while whole := match_whole(text, position):
            self.line += text.count("\n", self._seen, position)
            self._seen = position
            self._completed.append(SplitStatement(whole[1], self.line))
            position = whole.end()
        return position

    def _end_statement(self, text: str, semicolon: int) -> None:
        if self.begun:
            self._parts.append(text[self._begin : semicolon])
            self._completed.append(SplitStatement("".join(self._parts), self.begun))
        self._reset()

    def _read_token(self, text: str, position: int) -> int:
        """Read a comment, or a token other than a semicolon. Returns the position after it."""
        char = text[position]
        if char in "-/":
            pair = text[position : position + 2]
            if pair in _CLOSERS:
                return self._enter(text, position, pair)
            if len(pair) == 1:  # the next piece tells whether a comment begins here
                self._carry = pair
                return len(text)
        if not self.begun:
            self._begin = position
            self.begun = self._count_lines(text, position)
        state = self._state
        word = _word(text, position) if state in _WORDS else None
        if word is None:
            self._state = _OTHERWISE.get(state, state)
            if char in _CLOSERS:
                return self._enter(text, position, char)
            return position + 1
        end = word.end()
        if end == len(text):  # the next piece may continue the word; keep one character more than any keyword has
            self._carry = word[0][-_LONGEST_WORD - 1 :]
        else:
            self._state = _WORDS[state].get(word[0].lower(), _OTHERWISE[state])
        return end

    def _enter(self, text: str, position: int, opener: str) -> int:
        """Begin a string, a quoted name or a comment. Returns the position after it, or the size of the text."""
        self._closer = _CLOSERS[opener]
        end = self._skip_to_closer(text, position + len(opener))
        if self._closer:
            self._open_line = self._count_lines(text, position)
        return end

    def finish(self) -> SplitStatement | None:
        """End the input, and return the last statement if it lacks only its semicolon.

        Raises IncompleteStatement if more is missing.
        """
        self.feed("\n")  # makes `feed` read the characters in `_carry`; the newline is cut off again below
        inside = _OPEN.get(self._closer, "")
        if not inside and self._state in (_BODY, _SEMICOLON):
            inside = "trigger"
        if not inside:
            if self.begun:
                return SplitStatement("".join(self._parts)[:-1], self.begun)
            return None
        message = f"the input ends inside {_INSIDE[inside]}"
        if self._closer:
            message += f", which begins in line {self._open_line}"
        advice = advice_on_invisible("".join(self._parts)) if inside == "trigger" else ""  # it may hide the END
        raise IncompleteStatement(message, self.begun or self._open_line, advice=advice or None)

    def _skip_to_closer(self, text: str, position: int) -> int:
        """Skip the rest of the open string, name or comment. Returns the position after it, or the size of the text."""
        end = text.find(self._closer, position)
        if end < 0:
            if self._closer == "*/" and text.endswith("*", position):
                self._carry = "*"
            return len(text)
        end += len(self._closer)
        self._closer = ""
        return end

    def _count_lines(self, text: str, position: int) -> int:
        """Advance `line` to this position, and return it."""
        self.line += text.count("\n", self._seen, position)
        self._seen = position
        return self.line
