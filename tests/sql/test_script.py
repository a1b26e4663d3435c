"""Input is cut into statements and dot-commands, however it is read."""

import os
from collections.abc import Iterable, Iterator
from io import BytesIO

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.sql import script_file
from dqshell.sql.script import DotCommand, Script, is_complete
from dqshell.sql.script_file import PIECE_BYTES, pieces
from dqshell.sqltext.splitter import IncompleteStatement, SplitStatement, UnreadableScript
from tests.facts import Facts


def items(text: str) -> list[tuple[int, str]]:
    """What a script consists of: the line and the text of each item; dot-commands begin with their dot."""
    script = Script()
    found = [item for line in text.splitlines(keepends=True) for item in script.feed_bytes(line.encode())]
    return [(item.line, item.text) for item in [*found, *script.finish()]]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            "SELECT 1;\n.mode csv\n\nSELECT\n2; SELECT 3;\n.quit",
            [(1, "SELECT 1"), (2, ".mode csv"), (4, "SELECT\n2"), (5, "SELECT 3"), (6, ".quit")],
        ),
        # A command may follow a comment, and may be indented. Inside a comment, it is text.
        ("-- a comment\n.mode csv\n \t .mode list \n", [(2, ".mode csv"), (3, ".mode list")]),
        ("/* a comment\n.help\n*/\n.show\n", [(4, ".show")]),
        # Behind a statement, it is no command.
        (
            "SELECT 1; .mode csv\n;.mode list\nSELECT 2;",
            [(1, "SELECT 1"), (1, ".mode csv\n"), (2, ".mode list\nSELECT 2")],
        ),
        # The line ends of Windows, and a byte order mark.
        ("\ufeff.mode csv\r\nSELECT 1;\r\n.quit\r\n", [(1, ".mode csv"), (2, "SELECT 1"), (3, ".quit")]),
        ("\ufeffSELECT 1;", [(1, "SELECT 1")]),
    ],
)
def test_statements_and_commands_come_in_order_with_their_lines(text: str, expected: list[tuple[int, str]]) -> None:
    assert items(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "SELECT 'a\n.help\nb'",
        'SELECT "a\n.help\nb"',
        "SELECT [a\n.help\nb]",
        "SELECT 1 /* a\n.help\n*/",
        "SELECT 1\n.help",
        "SELECT (1\n.5)",
        "CREATE TRIGGER t AFTER INSERT ON t BEGIN\n.help\nSELECT 1; END",
    ],
)
def test_a_dot_inside_a_statement_is_text(text: str) -> None:
    assert items(text) == [(1, text)]


def test_a_last_statement_needs_no_semicolon_but_must_be_whole() -> None:
    assert items("SELECT 1;\nSELECT 2") == [(1, "SELECT 1"), (2, "SELECT 2")]
    with pytest.raises(IncompleteStatement) as caught:
        items("SELECT 1;\n\nSELECT 'open")
    assert caught.value.line == 3


@pytest.mark.parametrize(
    ("text", "complete"),
    [
        ("", True),
        ("   \n", True),
        (".help", True),
        ("  .help", True),
        ("SELECT 1;", True),
        ("SELECT 1", False),
        ("SELECT 1; SELECT 2", False),
        ("SELECT 1; -- done", True),
        ("SELECT 'a;", False),
        ("/* comment", False),
        ("-- comment", True),
        ("select 1;\n.tables\n", True),
        (".tables\nselect 1", False),
        ("CREATE TRIGGER t AFTER INSERT ON t BEGIN SELECT 1;", False),
        ("CREATE TRIGGER t AFTER INSERT ON t BEGIN SELECT 1; END;", True),
    ],
)
def test_a_prompt_knows_whether_more_must_follow(text: str, complete: bool) -> None:
    assert is_complete(text) is complete


class Drip(BytesIO):
    """A file of which only some bytes are there at once."""

    def __init__(self, data: bytes, at_once: list[int]) -> None:
        super().__init__(data)
        self._at_once = at_once

    def read1(self, size: int | None = -1) -> bytes:
        self._at_once.append(self._at_once.pop(0))
        return super().read1(self._at_once[0])


LINES = [
    *("SELECT 1;\n", "SELECT -1, 1/2, 'é;', \"a\";\n", "SELECT '\n", "';\n", "SELECT (1\n", "SELECT 2", "x;\r\n", "\n"),
    *("/*\n", "*/;\n", "-- x;\n", ".help\n", " \t.mode csv\r\n", ".5;\n", "."),
    *("CREATE TRIGGER a BEGIN\n", "END;\n", "€"),
]


@settings(deadline=None)
@given(st.lists(st.sampled_from(LINES)), st.lists(st.integers(1, 30), min_size=1, max_size=5), st.integers(1, 40))
def test_items_do_not_depend_on_what_is_read_at_once(lines: list[str], at_once: list[int], piece: int) -> None:
    data = "".join(lines).encode()
    with pytest.MonkeyPatch.context() as patch:
        expected = [(item.line, item.text, type(item)) for item in every_item(data.splitlines(keepends=True))]
        patch.setattr(script_file, "PIECE_BYTES", piece + 4)
        try:
            found = [(item.line, item.text, type(item)) for item in every_item(pieces(Drip(data, at_once)))]
        except UnreadableScript:  # a command that is too long for this piece
            return
    assert found == expected


def every_item(lines: Iterable[bytes]) -> Iterator[SplitStatement | DotCommand]:
    script = Script()
    for line in lines:
        yield from script.feed_bytes(line)
    try:
        yield from script.finish()
    except IncompleteStatement as error:
        yield DotCommand(error.message, error.line)


def test_what_comes_before_bytes_that_are_no_utf_8_is_done() -> None:
    script = Script()
    found = script.feed_bytes(b"SELECT 1;\n.help\nSELECT '\xff';\nSELECT 3;\n")
    assert [next(found).text, next(found).text] == ["SELECT 1", ".help"]
    with pytest.raises(UnreadableScript) as caught:
        next(found)
    assert (caught.value.line, caught.value.message) == (3, Facts("not valid UTF-8", "0xff", "column 9"))


@given(st.lists(st.sampled_from(["SELECT 1;\n", ".help\n", "SELECT '\n", "';\n", "/*\n", "*/;\n", "\n", "-- x\n"])))
def test_every_item_begins_on_the_line_that_it_names(lines: list[str]) -> None:
    script = Script()
    for line in lines:
        for item in script.feed(line):
            begins = lines[item.line - 1]
            assert item.text.splitlines()[0].strip() in begins
            if isinstance(item, DotCommand):
                assert begins.startswith(".")


@given(
    st.lists(st.sampled_from([b"a", b"\n", b"\r\n", "é€😀".encode(), b"x" * 300]), max_size=40),
    st.lists(st.integers(1, 400), min_size=1, max_size=3),
)
def test_a_file_comes_in_whole_lines_however_it_is_read(parts: list[bytes], at_once: list[int]) -> None:
    data = b"".join(parts)
    found = list(pieces(Drip(data, at_once)))
    assert b"".join(found) == data
    assert all(piece.endswith(b"\n") for piece in found[:-1])


@pytest.mark.parametrize("before", range(5))
def test_a_very_long_line_comes_in_pieces_that_cut_no_character(before: int) -> None:
    data = b"x" * before + "😀é".encode() * (PIECE_BYTES // 2) + b"\nend"
    found = list(pieces(BytesIO(data)))
    assert b"".join(found) == data
    assert found[-2].endswith(b"\n")
    assert len(found) == 5
    assert max(map(len, found)) < PIECE_BYTES + 20_000
    for piece in found:
        piece.decode()


def test_lines_are_handed_on_as_soon_as_they_are_there() -> None:
    reader, writer = os.pipe()
    with open(reader, "rb") as file, open(writer, "wb", 0) as other_end:
        found = pieces(file)
        other_end.write(b"one\ntwo\nthr")
        assert next(found) == b"one\ntwo\n"
        other_end.write(b"ee\n")
        assert next(found) == b"three\n"
        other_end.write(b"end")
        other_end.close()
        assert next(found) == b"end"
        assert next(found, None) is None


@pytest.mark.parametrize("letter", ["x", "€"])
def test_a_command_that_is_too_long_does_not_end_in_sql(letter: str) -> None:
    data = f" .print {letter * script_file.PIECE_BYTES}; DROP TABLE t;\n".encode()
    with pytest.raises(UnreadableScript):
        list(every_item(pieces(BytesIO(data))))
