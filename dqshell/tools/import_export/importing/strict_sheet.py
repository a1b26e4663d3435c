"""Translate a workbook in Excel's "Strict Open XML" format into the usual one, which openpyxl reads.

A workbook is a zip archive of XML files. For cells, the formats differ in two ways. The Strict one has other names for
its XML namespaces, which are replaced here. And it writes dates as text, whose fractions of a second are rounded here
to milliseconds: 08:29:59.99999 becomes 08:30:00.000. sheet.py then imports the translated copy.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta
from typing import IO, BinaryIO
from zipfile import ZIP_DEFLATED, ZipFile

from ....system.atomic_file import scratch_space
from ....system.interrupts import raise_if_interrupted

_PIECE_BYTES = 1 << 20
_MAX_CELL_BYTES = 1 << 14
_STRICT_MAIN = b"http://purl.oclc.org/ooxml/spreadsheetml/main"
_NAMESPACES = {
    _STRICT_MAIN: b"http://schemas.openxmlformats.org/spreadsheetml/2006/main",
    b"http://purl.oclc.org/ooxml/officeDocument/relationships": (
        b"http://schemas.openxmlformats.org/officeDocument/2006/relationships"
    ),
}
# Namespaces are replaced only inside a tag, because the text of a cell may have the same words.
_TAG_WITH_NAMESPACE = re.compile(rb"<[^<>]*http://purl\.oclc\.org/ooxml/[^<>]*>")
_LONG_TIME = re.compile(rb'( t="d"[^<>]*>(?:<f[^<>]*/>|<f[^<>]*>[^<]*</f>)?<v>)([\d-]+T)?(\d\d:\d\d:\d\d)(\.\d{4,})')
_LONG_DURATION = re.compile(rb'( t="d"[^<>]*>(?:<f[^<>]*/>|<f[^<>]*>[^<]*</f>)?<v>PT(?:\d+H)?(?:\d+M)?)(\d+\.\d{4,})S')


def is_strict(workbook: ZipFile) -> bool:
    if "xl/workbook.xml" not in workbook.namelist():
        return False
    with workbook.open("xl/workbook.xml") as part:
        return any(_STRICT_MAIN in tag for tag in _TAG_WITH_NAMESPACE.findall(part.read(_PIECE_BYTES)))


def translate(workbook: ZipFile, file: BinaryIO) -> None:
    """Write the workbook to a temporary file, without its pictures. Raises MachineError, and as zipfile does."""
    with scratch_space(), ZipFile(file, "w", ZIP_DEFLATED, compresslevel=1) as copy:
        for name in workbook.namelist():
            if name.endswith((".xml", ".rels")):
                with workbook.open(name) as strict, copy.open(name, "w") as usual:
                    for piece in _pieces(strict):
                        renamed = _TAG_WITH_NAMESPACE.sub(_renamed, piece)
                        usual.write(_LONG_DURATION.sub(_rounded_duration, _LONG_TIME.sub(_rounded, renamed)))


def _pieces(part: IO[bytes]) -> Iterator[bytes]:
    """Yield the XML in pieces that end between two cells, or at least between two tags."""
    rest = b""
    while data := part.read(_PIECE_BYTES):
        raise_if_interrupted()
        data = rest + data
        end = data.rfind(b"<c ", -_MAX_CELL_BYTES)
        if end < 0:
            end = data.rfind(b"<", -_MAX_CELL_BYTES)
        if end < 0:
            end = len(data)
        yield data[:end]
        rest = data[end:]
    yield rest


def _renamed(match: re.Match[bytes]) -> bytes:
    tag = match[0]
    for strict, usual in _NAMESPACES.items():
        tag = tag.replace(strict, usual)
    return tag


def _rounded_duration(match: re.Match[bytes]) -> bytes:
    """A duration in whole milliseconds. With more digits, openpyxl would drop its seconds."""
    return b"%b%.3fS" % (match[1], float(match[2]))


def _rounded(match: re.Match[bytes]) -> bytes:
    """A time in whole milliseconds, as openpyxl gives those of other workbooks. It would cut 08:29:59.99999 off.

    The groups of _LONG_TIME are the tags of a date cell up to its value, the day if there is one, the time of day, and
    a fraction of four or more digits.
    """
    tags, day, clock, fraction = (group.decode() for group in match.groups(b""))
    with suppress(ValueError, OverflowError):  # openpyxl judges what is no time
        moment = datetime.fromisoformat((day or "2000-01-01T") + clock)
        moment += timedelta(milliseconds=round(float(fraction) * 1000))
        return (tags + (moment if day else moment.time()).isoformat(timespec="milliseconds")).encode()
    return match[0]
