"""Compare what a release's test expects with what today's program says, without regard to the words of messages.

A message consists of the program's own words, and of values: addresses, numbers, and the names that the user chose.
The words may change, but the values must still be there. Everything else is a result, and is compared exactly.

A line counts as a message if it was written to stderr, is the text of an error or a notice of the library, or has a
phrase from the source of the release.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

_WORD = re.compile(r"[^\W_]+(?:[._][^\W_]+)*")  # an address or a file's name is one word
_NUMBER = re.compile(r"(\d+)(?:\.\d+)*")  # of a version or an address, only the first part counts
_PHRASE = re.compile(r"\b(?=([A-Z]?[a-z]+[,;:]? [a-z]+)\b)")  # two words of prose; SQL is in capitals
_MESSAGE = re.compile(r"^(?:error|warning|notice|hint|detail): .*(?:\n .*)*", re.MULTILINE)


def texts_in(tree: ast.AST) -> list[str]:
    return [node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str)]


def _text(value: Any) -> Any:
    """Bytes, or the `Facts` of a test, as a text. Anything else stays as it is."""
    if isinstance(value, bytes):
        return value.decode(errors="surrogateescape")
    return " ".join(value.facts) if hasattr(value, "facts") else value


class Wording:
    """The wording of one release. `messages` has those of today's program during the running test."""

    def __init__(self, texts: Iterable[str]) -> None:
        source = "\n".join(texts)
        self._phrases = set(_PHRASE.findall(source))
        self._words = {word.lower() for word in _WORD.findall(source) if not word[0].isdigit()}
        self.messages: list[str] = []

    @classmethod
    def of_package(cls, package: Path) -> Wording:
        return cls(text for file in package.rglob("*.py") for text in texts_in(ast.parse(file.read_bytes())))

    def is_prose(self, text: str) -> bool:
        return not self._phrases.isdisjoint(_PHRASE.findall(text))

    def equal(self, found: Any, expected: Any) -> bool:
        """`found == expected`, where messages may be reworded, and objects may have new fields at their end."""
        if found == expected:
            return True
        if isinstance(found, str) and hasattr(expected, "facts"):
            return bool(found) and self._has_values(self._messages_with(found) or found, _text(expected))
        if isinstance(found, bytes) and isinstance(expected, bytes):
            found, expected = _text(found), _text(expected)
        if isinstance(found, str) and isinstance(expected, str):
            return bool(expected) and self._is_reworded(found, expected)
        if isinstance(found, dict) and isinstance(expected, dict):
            has_the_keys = set(list(found)[: len(expected)]) == set(expected)
            return has_the_keys and all(self.equal(found[key], expected[key]) for key in expected)
        if isinstance(found, list | tuple) and type(found) is type(expected):
            if len(found) == len(expected) and all(map(self.equal, found, expected)):
                return True
            return self._are_reworded(found, [_text(one) for one in expected])
        return False

    def contains(self, found: Any, expected: Any) -> bool:
        """`expected in found`, where messages may be reworded."""
        if isinstance(found, bytes) and isinstance(expected, bytes):
            found, expected = _text(found), _text(expected)
        if isinstance(found, str):
            return expected in found or self._is_reworded(found, expected)
        # Which side the test expects differs: `"a message" in lines`, but `line in (Facts(...), Facts(...))`.
        return any(self.equal(expected, one) if hasattr(one, "facts") else self.equal(one, expected) for one in found)

    def is_message(self, found: Any, pattern: Any) -> bool:
        """Whether a text that does not match a regular expression is only a message. A pattern has no values."""
        return isinstance(found, str) and bool(self._messages_with(found) or (found and self.is_prose(str(pattern))))

    def shows(self, screen: str, example: str) -> bool:
        """Whether a screen shows what an example of the manual does, in which "..." stands for anything."""
        if "error:" in screen and "error:" not in example:
            return False
        has_the_results = self._has_lines(screen, _MESSAGE.sub("", example))
        return has_the_results and self._has_values(screen, "\n".join(_MESSAGE.findall(example)))

    def _is_reworded(self, found: str, expected: str) -> bool:
        if messages := self._messages_with(found):
            return self._has_values(messages, expected)
        return bool(found) and self.is_prose(expected) and self._has_lines(found, expected)

    def _are_reworded(self, found: Sequence[Any], expected: list[Any]) -> bool:
        """Whether both are the lines of messages, which may have become more or fewer."""
        if not (found and expected and all(isinstance(line, str) for line in [*found, *expected])):
            return False
        are_messages = self._messages_with("\n".join(found)) or all(map(self.is_prose, expected))
        return bool(are_messages) and self._is_reworded("\n".join(found), "\n".join(expected))

    def _has_lines(self, found: str, expected: str) -> bool:
        """Whether the results among the expected lines are there in their order, and the values of the messages."""
        rest = iter(found.splitlines())
        for line in expected.splitlines():
            if self.is_prose(line):
                if not self._has_values(found, line):
                    return False
            elif line.strip(". ") and not any(all(part in other for part in line.split("...")) for other in rest):
                return False
        return True

    def _has_values(self, found: str, message: str) -> bool:
        """A number must be there as a whole. Its digits alone may be in any port, and ports are chosen by chance."""
        numbers = _NUMBER.findall(found)
        values = [word for word in _WORD.findall(message) if word.lower() not in self._words]
        return all(value in numbers if value.isdigit() else value in found for value in values)

    def _messages_with(self, found: Any) -> str:
        """All messages of the test, if this is one of them. A value may have moved to another line."""
        if not isinstance(found, str) or not found.strip():
            return ""
        everything = "\n".join(self.messages)
        return everything if set(found.splitlines()) <= set(everything.splitlines()) else ""
