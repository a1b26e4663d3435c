"""Scripts in UTF-16 and with the line ends of old Macs become UTF-8 with newlines, however they arrive."""

from __future__ import annotations

import pytest

from dqshell.errors import InterfaceError
from dqshell.sql.script_file import in_utf8

UNIX = "-- it's a comment\nCREATE TABLE t(a); /* it's\n*/ INSERT INTO t\n"
UNIX += "VALUES('a\rb''\r--c', \"x\rz\");\n-- x\n.mode csv\n"
MAC = UNIX.replace("\n", "\r")


def converted(data: bytes, size: int) -> bytes:
    pieces = iter([data[begin : begin + size] for begin in range(0, len(data), size)])
    return b"".join(in_utf8(lambda: next(pieces, b"")))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_a_return_is_a_line_end_except_in_a_string(encoding: str) -> None:
    for size in range(1, 250):
        assert converted(MAC.encode(encoding), size).decode() == UNIX, size


@pytest.mark.parametrize(
    "text",
    [UNIX.replace("\n", "\r\n"), UNIX, "SELECT 'a\rb';\n", "SELECT 'é'", "SELECT 'a\rb'", "\n", "", "--\r\r\n"],
)
def test_other_line_ends_stay(text: str) -> None:
    for size in (1, 3, 1000):
        assert converted(text.encode(), size).decode() == text
        assert converted(text.encode("utf-16"), size).decode() == text


def test_half_a_character_at_the_end_is_an_error() -> None:
    with pytest.raises(InterfaceError, match="in the middle of a character"):
        converted("SELECT 1;".encode("utf-16")[:-1], 100)


@pytest.mark.parametrize("end", ["\n", "\r\n", "\rSELECT 'a\nb';\r", "\r-- c\nSELECT 1;\r"])
def test_the_first_line_end_tells_a_script_of_an_old_mac(end: str) -> None:
    for size in (1, 3, 1000):
        found = converted(f"{MAC}SELECT 1;{end}".encode(), size).decode()
        assert found == f"{UNIX}SELECT 1;" + end.replace("\r\n", "\n").replace("\r", "\n")


def test_such_a_script_is_refused_if_it_is_too_large_to_convert(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.sql.script_file._MAX_CR_ONLY_FILE_BYTES", 50)
    with pytest.raises(InterfaceError, match="carriage returns"):
        converted(MAC.encode(), 10)
