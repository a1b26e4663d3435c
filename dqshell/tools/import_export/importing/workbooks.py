"""Read spreadsheets (.xlsx) with openpyxl, an optional dependency.

`dqshell import` reads one sheet, and each of its rows is a record. Cells become values that SQLite can store:

    TRUE                 1
    3.0                  3
    a date               '2027-01-31', or with its time '2027-01-31 08:30:00'
    a duration           '26:03:00'
    a formula            its stored result; if it was never calculated, the file is refused

Blank rows are left out, except in a file that `dqshell export` has written (`is_ours`), where blank cells are NULLs.

A workbook is a zip archive of XML files. openpyxl cannot read Excel's "Strict Open XML" format, so such a workbook is
first translated into the usual one. For cells, the formats differ in two ways. The Strict one has other names for its
XML namespaces. And it writes dates as text, whose fractions of a second must be rounded to milliseconds:
08:29:59.99999 becomes 08:30:00.000.
"""

import re
import warnings
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime, time, timedelta
from importlib.util import find_spec
from itertools import chain, dropwhile, islice
from typing import IO, Any, BinaryIO
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile, is_zipfile

lazy from openpyxl.cell.text import Text
lazy from openpyxl.reader.excel import ExcelReader
lazy from openpyxl.xml.constants import SHARED_STRINGS, SHEET_MAIN_NS
lazy from openpyxl.xml.functions import iterparse

from ....driver import Listener
from ....errors import InterfaceError
from ....output.output_file import OUR_SHEET
from ....render.value_text import MarkedText
from ....system.atomic_file import MachineError, scratch_space
from ....system.compression import ZIP
from ....system.interrupts import raise_if_interrupted
from ....wire.values import Value
from .file_records import Record, Records
from .import_plan import FileForm
from .import_source import ImportSource, check_kind

_GET_IT = "Save the sheet as csv. Or install openpyxl: `pip install openpyxl`, or `pipx inject dqshell openpyxl`."
_MAX_TEXTS_BYTES = 1 << 28  # bytes of unpacked texts, which are loaded together
_MAX_SHEET_BYTES = 1 << 30
_SAMPLE_ROWS = 200  # at the beginning of a sheet, in which a header or values are looked for
_BOOK = "xl/workbook.xml"
_PROPERTIES = "docProps/app.xml"
_PIECE_BYTES = 1 << 20
_MAX_CELL_BYTES = 1 << 14
# A cell with a formula <f>, but without a value <v>. An empty text (t="str") is a result, too.
_FORMULA = rb'<(?:\w+:)?c (?![^>]*t="str")(?:[^>]* )?r="(\w+)"[^>]*><(?:\w+:)?f(?:[^>]*/>|[^>]*>[^<]*</[^>]*>)'
_NO_RESULT = re.compile(_FORMULA + rb"(?:<(?:\w+:)?v ?/>|<(?:\w+:)?v></[^>]*>)?</")
# XlsxWriter, which pandas uses, gives each formula the result 0, and asks the reader to calculate the workbook.
_NO_RESULT_OR_ZERO = re.compile(_FORMULA + rb"(?:<(?:\w+:)?v ?/>|<(?:\w+:)?v>0?</[^>]*>)?</")
# A cell whose value is the number of a shared text.
_SHARED_TEXT = re.compile(rb"""t=["']s["'][^<>]{0,200}>\s*<(?:\w+:)?v>\s*(\d+)""")
_UNCALCULATED = re.compile(rb'fullCalcOnLoad="(?:1|true)"')
_ESCAPE = re.compile("_x([0-9A-Fa-f]{4})_")  # of characters that XML cannot contain, and of texts that look like it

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


def is_sheet(source: ImportSource, form: FileForm) -> bool:
    """Whether the file is to be read as a spreadsheet, and not as text."""
    if form.is_guessed and form.format != "xlsx" and source.beginning().startswith(ZIP):
        with suppress(BadZipFile, OSError), ZipFile(source.path) as archive:  # a workbook under another name
            return _BOOK in archive.namelist()
    return form.format == "xlsx"


class SheetRecords(Records):
    """Iterates over the rows of a sheet. Each record is the number of a row, and its values.

    `form` says which sheet to read, and how many rows to skip at its top. `first` has the first records. Raises
    InterfaceError.
    """

    def __init__(self, source: ImportSource, form: FileForm, listener: Listener) -> None:
        self.is_ours = False
        records = _reporting_damage(self._read(source, form, listener), source.name)
        self.first = list(islice(records, _SAMPLE_ROWS))
        self._records: Iterator[Record] = chain(self.first, records)

    def _read(self, source: ImportSource, form: FileForm, listener: Listener) -> Iterator[Record]:
        """Open the workbook, check it, and yield the rows of the chosen sheet without their empty cells at the end."""
        _check_readable(source)
        self.is_ours, is_calculated = _inspect_archive(source.path)
        sheet = _chosen_sheet(_open_workbook(source).worksheets, form.sheet, listener)
        with sheet._get_source() as part:
            _check_formulas(part, _NO_RESULT if is_calculated else _NO_RESULT_OR_ZERO)
        with sheet._get_source() as part:
            _check_shared_texts(part, sheet._shared_strings)
        sheet.reset_dimensions()  # some programs write wrong ones, and openpyxl would read no further
        first = form.skip_lines + 1
        for number, row in enumerate(sheet.iter_rows(min_row=first, values_only=True), first):
            values = [cell if self.is_ours and type(cell) is float else _as_value(cell) for cell in row]
            while values and values[-1] is None:
                values.pop()
            if values or (self.is_ours and row):  # our export writes a cell for each NULL
                yield number, values

    def drop_above(self, row: int) -> None:
        self._records = dropwhile(lambda record: record[0] < row, self._records)

    def __next__(self) -> Record:
        return next(self._records)

    def fields(self, record: Record) -> Sequence[Value]:
        return record[1]  # type: ignore[no-any-return]


def _reporting_damage(records: Iterator[Record], name: str) -> Iterator[Record]:
    """Yield the records, and turn the many kinds of errors that damaged files cause into InterfaceError."""
    try:
        yield from records
    except InterfaceError, MachineError:
        raise
    except Exception as error:
        reason = str(error).removesuffix(" The cell will be treated as an error.")
        raise InterfaceError(
            f"{name} cannot be read as a spreadsheet: {reason}",
            advice=(
                "The file may be damaged. Save it again with a spreadsheet program, as xlsx or CSV, and import that "
                "file."
            ),
        ) from None


def _check_readable(source: ImportSource) -> None:
    if not source.path:
        raise InterfaceError("a spreadsheet must be a file, not a stream")
    head = source.beginning()
    check_kind(source.name, head)
    if not head.startswith(b"PK") and not is_zipfile(source.path):
        raise InterfaceError(
            f"{source.name} cannot be read as a spreadsheet: it is not in the format xlsx",
            advice="If it is text, name its format, as with `-f csv`.",
        )
    if find_spec("openpyxl") is None:
        raise InterfaceError("reading spreadsheets needs openpyxl, which is not installed", advice=_GET_IT)


def _in_usual_format(source: ImportSource) -> IO[bytes]:
    """The workbook, or a translation if it is in the Strict format. It is closed with the source."""
    with ZipFile(source.path) as workbook:
        if not _is_strict(workbook):
            return source.again()
        file = source.temporary_file()
        _translate(workbook, file)
        return file


def _open_workbook(source: ImportSource) -> Any:
    """Do what openpyxl's load_workbook does, but keep the shared texts as they are.

    load_workbook deletes each "x005F_" from them, which garbles escapes.
    """

    class Reader(ExcelReader):
        def read_strings(self) -> None:
            part = self.package.find(SHARED_STRINGS)  # type: ignore[no-untyped-call]
            if part is None:
                return
            with self.archive.open(part.PartName[1:]) as file:
                for _, node in iterparse(file):
                    if node.tag == f"{{{SHEET_MAIN_NS}}}si":
                        self.shared_strings.append(Text.from_tree(node).content)  # type: ignore[union-attr]
                        node.clear()

    # openpyxl warns about parts that it ignores, and about a number that it replaces with the text #VALUE!.
    warnings.filterwarnings("ignore", module="openpyxl")
    warnings.filterwarnings("error", r"Cell \w+ is marked as a date")
    reader = Reader(_in_usual_format(source), read_only=True, data_only=True)
    reader.read()
    return reader.wb


def _chosen_sheet(sheets: Sequence[Any], name: str, listener: Listener) -> Any:
    """The sheet with this name or number. Without one, the first visible sheet with values. Raises InterfaceError."""
    if not sheets:
        raise InterfaceError("no sheet with cells was found in the workbook", advice="Save the table as csv.")
    names = [sheet.title for sheet in sheets]
    if name and name in names:
        return sheets[names.index(name)]
    if name.isdecimal() and 1 <= int(name) <= len(sheets):
        return sheets[int(name) - 1]
    if name:
        raise InterfaceError(f"there is no sheet {name!r}", advice=f"The sheets are: {', '.join(names)}.")
    visible = [sheet for sheet in sheets if sheet.sheet_state == "visible"]
    chosen = next(filter(_has_values, visible), (visible or sheets)[0])
    if len(sheets) > 1:
        listener.caveat(
            f"the file has {len(sheets)} sheets, and only {chosen.title!r} is imported. To choose another, use --sheet"
        )
    return chosen


def _has_values(sheet: Any) -> bool:
    """Whether the first rows of a sheet have any value. Many programs leave the empty sheet of a new workbook there."""
    sheet.reset_dimensions()
    return any(value is not None for row in islice(sheet.iter_rows(values_only=True), _SAMPLE_ROWS) for value in row)


def _inspect_archive(path: str) -> tuple[bool, bool]:
    """Return whether we wrote the file, and whether it was calculated. Raises InterfaceError if it is too large."""
    with ZipFile(path) as archive:
        for part in archive.infolist():
            content, limit = "data", _MAX_SHEET_BYTES
            if part.filename == "xl/sharedStrings.xml":
                content, limit = "texts", _MAX_TEXTS_BYTES
            if part.file_size > limit:
                raise InterfaceError(
                    f"the spreadsheet has {part.file_size >> 20} MiB of {content}, which is too much to import",
                    advice="Save it as csv.",
                )
        is_ours = _PROPERTIES in archive.namelist() and OUR_SHEET.encode() in archive.read(_PROPERTIES)
        is_calculated = _BOOK not in archive.namelist() or not _UNCALCULATED.search(archive.read(_BOOK))
    return is_ours, is_calculated


def _check_formulas(part: IO[bytes], no_result: re.Pattern[bytes]) -> None:
    """Raises InterfaceError if a formula has no result, since the program that wrote it does not calculate."""
    text = b""
    while piece := part.read(_PIECE_BYTES):
        raise_if_interrupted()
        text = text[-_MAX_CELL_BYTES:] + piece  # overlap, because a cell may span two pieces
        if match := no_result.search(text):
            raise InterfaceError(
                f"the formula in cell {match[1].decode()} has no result",
                advice="Open the file in a spreadsheet program, so that the formula is calculated. Then save the "
                "file, and import it again.",
            )


def _check_shared_texts(part: IO[bytes], texts: Sequence[str]) -> None:
    """Raises InterfaceError if the sheet is too large with its texts. A workbook stores a repeated text only once."""
    if not texts:
        return
    size = 0
    for piece in _pieces(part):
        size += sum(len(texts[int(number)]) for number in _SHARED_TEXT.findall(piece))
        if size > _MAX_SHEET_BYTES:
            raise InterfaceError(
                f"the cells of the sheet have more than {_MAX_SHEET_BYTES >> 20} MiB of texts, which is too much to "
                "import",
                advice="Save it as csv.",
            )


def _as_value(cell: object) -> Value:
    """Convert dates and durations to SQLite's text format, and whole floats to integers."""
    match cell:
        case bool():
            return int(cell)
        case None | int():
            return cell
        case str() if "_x" not in cell:
            return cell
        case str():
            text = _ESCAPE.sub(lambda match: chr(int(match[1], 16)), cell)
            text = text.encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")  # joins surrogate pairs
            return MarkedText(text) if cell.startswith("_x") else text
        case float():
            # Beyond 2**53, a float does not hold every integer, so its last digits mean nothing.
            return int(cell) if cell.is_integer() and abs(cell) < 1 << 53 else cell
        case timedelta():
            return _duration_text(cell)
        case datetime() if cell.time() == time():  # a spreadsheet stores a date as its midnight
            return cell.date().isoformat()
        case datetime():
            return cell.isoformat(" ")
    return str(cell)


def _duration_text(duration: timedelta) -> str:
    """A duration as a spreadsheet shows it: "26:03:00"."""
    size = abs(duration)
    minutes, second = divmod(size.days * 86400 + size.seconds, 60)
    fraction = ""
    if size.microseconds:
        fraction = f".{size.microseconds:06}".rstrip("0")
    sign = "-" if duration.days < 0 else ""
    return f"{sign}{minutes // 60:02}:{minutes % 60:02}:{second:02}{fraction}"


# The Strict format.


def _is_strict(workbook: ZipFile) -> bool:
    if "xl/workbook.xml" not in workbook.namelist():
        return False
    with workbook.open("xl/workbook.xml") as part:
        return any(_STRICT_MAIN in tag for tag in _TAG_WITH_NAMESPACE.findall(part.read(_PIECE_BYTES)))


def _translate(workbook: ZipFile, file: BinaryIO) -> None:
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
