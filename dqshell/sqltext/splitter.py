"""Split SQL into statements by the rule of SQLite's `sqlite3_complete` (src/complete.c).

A semicolon ends a statement, except in a string, a quoted name, a comment, or the body of a CREATE TRIGGER, which ends
with `; END ;`. Text may arrive in pieces that are cut anywhere. Each piece is scanned once.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from ..errors import InterfaceError, ProgrammingError
from .patterns import NO_CODE, QUOTED_RUN

# The states of sqlite3_complete. In PLAIN and BODY, only a semicolon matters; in the others, the next token does.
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

_run = re.compile(_RUN).match
# A complete statement that does not begin like CREATE or EXPLAIN, with the blanks after it. Compiled on first use.
_WHOLE = rf"""(?=[^ \t\r\n\f;'"`\[/-])(?![CcEe][RrXx])({_RUN});{_SPACE}"""
_between = re.compile(_SPACE).match
_word = re.compile(f"{_WORD}+").match


_begins_late = re.compile(r"\n[ \t\r\n\f;]").search
_NOT_PLAIN = ('"', "`", "[", "--", "/*", "trigger")
_CLOSERS = {"'": "'", '"': '"', "`": "`", "[": "]", "--": "\n", "/*": "*/"}
_OPEN = {"'": "string", '"': "identifier", "`": "identifier", "]": "identifier", "*/": "comment"}
_INSIDE = {
    "string": "a string",
    "identifier": "a quoted name",
    "comment": "a comment",
    "trigger": "the body of a trigger, which ends with END;",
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
    """A statement as it was written, from its first token up to its semicolon, which is not included. `line`: where it
    begins, counted from 1."""

    text: str
    line: int


def _one_a_line(text: str) -> Sequence[str]:
    """The statements of a text with exactly one on each line, as in dumps; empty if the text needs a closer look."""
    if not text.endswith(";\n") or text[0] in " \t\r\f;" or _begins_late(text):
        return ()
    statements = text.split(";\n")
    statements.pop()
    code = "".join(text.split("'")[::2]).lower()  # without strings, if nothing else can contain a quote
    is_plain = text.count("\n") == code.count(";") == code.count(";\n") == len(statements) and not any(
        mark in code for mark in _NOT_PLAIN
    )
    return statements if is_plain else ()


class Splitter:
    """Accepts text in pieces, and returns statements as they are completed.

    line   that of the next character, counted from 1
    begun  the line in which the current statement begins; 0 if there is none
    """

    def __init__(self) -> None:
        self.line = 1
        self._carry = ""  # the last characters, if their meaning depends on the next ones
        self._reset()

    def _reset(self) -> None:
        self.begun = 0
        self._state = _START
        self._closer = ""  # the end of the open string, quoted name or comment
        self._open_line = 0  # the line in which it begins
        self._parts: list[str] = []  # earlier pieces of the current statement
        self._code: list[int] = []  # for each part, where code begins after a string or comment that continues
        self._counted = 0  # number of parts whose parentheses were counted
        self._depth = 0  # open parentheses after them

    @property
    def unfinished(self) -> SplitStatement | None:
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
        return "trigger" if self._state in (_BODY, _SEMICOLON, _END) else "statement"

    def feed(self, text: str) -> list[SplitStatement]:
        """The statements that this piece completes. Empty ones are left out."""
        if not (self.begun or self._closer or self._carry) and (lines := _one_a_line(text)):
            line = self.line
            self.line += len(lines)
            return [SplitStatement(text, line) for line, text in enumerate(lines, line)]
        found: list[SplitStatement] = []
        text = self._carry + text
        self._carry = ""
        size = len(text)
        position = self._skip(text, 0) if self._closer else 0
        code = position  # the text before it continues a string or comment
        begin = 0  # of the statement
        seen = 0  # lines are counted up to here
        opened = -1  # start of the last string, name or comment
        match_whole = re.compile(_WHOLE).match if ";" in text else None
        while position < size:
            state = self._state
            if state in (_PLAIN, _BODY):
                position = _run(text, position).end()  # type: ignore[union-attr]  # always matches
            elif not self.begun:
                position = _between(text, position).end()  # type: ignore[union-attr]  # always matches
                seen = self._count_lines(text, seen, position)
                while match_whole and (whole := match_whole(text, position)):
                    found.append(SplitStatement(whole[1], self.line))
                    position = whole.end()
                    seen = self._count_lines(text, seen, position)
            else:
                position = _between(text, position).end()  # type: ignore[union-attr]  # always matches
            if position == size:
                break
            char = text[position]
            if char == ";":
                if state in (_BODY, _SEMICOLON):
                    self._state = _SEMICOLON
                else:
                    if self.begun:
                        self._parts.append(text[begin:position])
                        found.append(SplitStatement("".join(self._parts), self.begun))
                    self._reset()
                position += 1
                continue
            if char in "-/":
                pair = text[position : position + 2]
                if pair in _CLOSERS:
                    opened = position
                    self._closer = _CLOSERS[pair]
                    position = self._skip(text, position + 2)
                    continue
                if len(pair) == 1:
                    self._carry = pair
                    break
            # A token other than a semicolon or a comment.
            if not self.begun:
                begin = position
                seen = self._count_lines(text, seen, begin)
                self.begun = self.line
            if char in _CLOSERS:
                opened = position
                self._closer = _CLOSERS[char]
                position = self._skip(text, position + 1)
            elif state in _WORDS and (word := _word(text, position)):
                position = word.end()
                if position == size:  # the word may continue; if so, it is too long to matter
                    self._carry = text[max(word.start(), size - _LONGEST_WORD - 1) :]
                    break
                if position - word.start() <= _LONGEST_WORD:
                    self._state = _WORDS[state].get(word.group().lower(), _OTHERWISE[state])
                    continue
            else:
                position += 1
            self._state = _OTHERWISE.get(state, state)
        if self._closer and opened >= 0:
            seen = self._count_lines(text, seen, opened)
            self._open_line = self.line
        end = size - len(self._carry)
        self._count_lines(text, seen, end)
        if self.begun:
            self._parts.append(text[begin:end])
            self._code.append(max(code - begin, 0))
        return found

    def finish(self) -> SplitStatement | None:
        """End the input. Returns the last statement if it lacks only its semicolon. Raises IncompleteStatement if more
        is missing."""
        self.feed("\n")  # resolves the last characters
        inside = _OPEN.get(self._closer) or ("trigger" if self._state in (_BODY, _SEMICOLON) else "")
        if not inside:
            return SplitStatement("".join(self._parts)[:-1], self.begun) if self.begun else None
        message = f"the input ends inside {_INSIDE[inside]}"
        if self._closer:
            message += f", which begins in line {self._open_line}"
        raise IncompleteStatement(message, self.begun or self._open_line)

    def _skip(self, text: str, position: int) -> int:
        """Skip to the end of the open string, name or comment. Returns the position after it, or the size of the
        text."""
        end = text.find(self._closer, position)
        if end < 0:
            if self._closer == "*/" and text.endswith("*", position):
                self._carry = "*"
            return len(text)
        end += len(self._closer)
        self._closer = ""
        return end

    def _count_lines(self, text: str, seen: int, to: int) -> int:
        """Count the lines between two positions, and return the second."""
        self.line += text.count("\n", seen, to)
        return to
