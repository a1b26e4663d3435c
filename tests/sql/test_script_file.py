"""Scripts in UTF-16 become UTF-8, however they arrive, and those with the line ends of old Macs are refused."""

import pytest

from dqshell.errors import InterfaceError
from dqshell.sql.script import Script
from dqshell.sql.script_file import in_utf8
from dqshell.sqltext.splitter import UnreadableScript

UNIX = "-- it's a comment\nCREATE TABLE t(a); /* it's\n*/ INSERT INTO t\n"
UNIX += "VALUES('a\rb''\r--c', \"x\rz\");\n-- x\n.mode csv\n"


def converted(data: bytes, size: int) -> bytes:
    pieces = iter([data[begin : begin + size] for begin in range(0, len(data), size)])
    return b"".join(in_utf8(lambda: next(pieces, b"")))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("text", [UNIX.replace("\n", "\r\n"), UNIX, "SELECT 'é🙂'", ";", ""])
def test_only_the_encoding_changes(text: str, encoding: str) -> None:
    for size in (1, 3, 1000):
        assert converted(text.encode(encoding), size).decode() == text


def test_a_short_line_does_not_wait_for_more() -> None:
    typed = [b";\n"]
    assert next(in_utf8(typed.pop)) == b";\n"


@pytest.mark.parametrize("data", ["--\nSELECT 1;".encode("utf-16")[:-1], "--\n".encode("utf-32") + b"\xff" * 4])
def test_what_is_no_character_is_an_error(data: bytes) -> None:
    with pytest.raises(InterfaceError, match=r"not valid UTF-.*line 2"):
        converted(data, 100)


@pytest.mark.parametrize(
    "text",
    [UNIX.replace("\n", "\r"), "SELECT 1;\rSELECT 'a\nb';\r", "# it's\rSELECT 1;", "\r--\rSELECT 1;\n"],
)
def test_a_script_of_an_old_mac_is_refused_before_its_first_statement(text: str) -> None:
    with pytest.raises(UnreadableScript, match="carriage returns"):
        next(Script().feed_bytes(text.encode()))


@pytest.mark.parametrize("statement", ["SELECT 'a\rb'", 'SELECT "a\rb"', "SELECT 'a\rb\nc'", "SELECT /*\r*/\r\n1"])
@pytest.mark.parametrize("end", ["", "\n", "\r\n", "\r\r\n", "\r"])
def test_other_carriage_returns_stay(statement: str, end: str) -> None:
    assert [item.text for item in Script().feed_bytes(f"{statement};{end}".encode())] == [statement]
