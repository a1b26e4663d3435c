"""Read any imported file as text in UTF-8: unpack and convert it, or say what it is instead.

The first bytes of a file, its `head`, decide. A file packed with gzip, bzip2, xz or zip is unpacked. A known other
kind, such as a PDF or an SQLite database, is refused with advice. reading.py splits the resulting text into records.

A byte order mark or a pattern of zeros identifies UTF-8, UTF-16 and UTF-32. Bytes that are not UTF-8 are read as
Windows-1252, but only if no other common encoding would give a different text. Otherwise, the user must name the
encoding. For example, the byte 0xE9 in "café" is accepted, but 0xE8 is è in Windows-1252 and č in Windows-1250.
"""

from __future__ import annotations

import re
from codecs import BOM_UTF8, getincrementaldecoder, lookup
from importlib import import_module
from io import BufferedIOBase
from zipfile import BadZipFile, ZipFile

from ....driver import Listener
from ....errors.classes import InterfaceError, reason_of
from ....shell_command import shell_command
from ....sql.script_file import wide_encoding
from ....system import compression
from .records import Readable
from .source import ImportSource

# The first bytes of files that are not text, their names, and advice.
_KINDS = (
    (b"SQLite format 3\0", "an SQLite database", "`{restore}` copies it into the cluster."),
    (b"PAR1", "a Parquet file", "Convert it to csv, for example with DuckDB."),
    (b"ARROW1", "an Arrow file", "Convert it to csv, for example with DuckDB."),
    (
        b"\xd0\xcf\x11\xe0",
        "an old spreadsheet (.xls), or an encrypted one",
        "Save it as .xlsx without a password, or as csv.",
    ),
    (b"%PDF", "a PDF", "Export the table as csv."),
    (b"{\\rtf", "a text document (RTF)", "Save it as plain text."),
    (b"PGDMP", "an archive of pg_dump", "`pg_restore -f -` converts it to SQL, which needs changes for SQLite."),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd", "Unpack it:\n  zstd -dc FILE | {import_stdin}"),
    (b"\x04\x22\x4d\x18", "compressed with lz4", "Unpack it:\n  lz4 -dc FILE | {import_stdin}"),
    (b"7z\xbc\xaf\x27\x1c", "an archive of 7-Zip", "Unpack it first."),
    (b"Rar!", "an archive of RAR", "Unpack it first."),
)
_WEB_PAGES = (b"<!doctype html", b"<html", b"<?xml", b"<table")
_READ_BYTES = 1 << 18

# Letters that have the same code in Windows-1250, 1252, 1254 and Latin-1, and signs that all Windows encodings share.
_LETTERS = "áâäçéëíîóôöúüßÁÂÄÇÉËÍÎÓÔÖÚÜ".encode("cp1252")
_SIGNS = "€…“”’–—•™§©®°«»·±´×÷µ\xa0".encode("cp1252")
_APOSTROPHE = 0x92
_HIGH = re.compile(rb"[\x80-\xff]")


class PeekedFile:
    """A file whose first bytes, `head`, were read in advance."""

    def __init__(self, file: Readable, least: int = 16) -> None:
        self._file = file
        self.head = file.read(_READ_BYTES)
        while len(self.head) < least and (more := file.read(_READ_BYTES)):
            self.head += more
        self._rest = self.head  # the part of the head that `read` has not returned yet

    def read(self, size: int) -> bytes:
        if self._rest:
            data, self._rest = self._rest[:size], self._rest[size:]
            return data
        return self._file.read(size)


class _Unpacked:
    """The output of a decompression library. Turns its errors into InterfaceError."""

    def __init__(self, name: str, file: BufferedIOBase) -> None:
        self._name = name
        self._file = file

    def read(self, size: int) -> bytes:
        try:
            return self._file.read1(size)
        except InterfaceError:
            raise
        except Exception as reason:  # each library has its own errors
            raise InterfaceError(f"{self._name} cannot be unpacked: {reason}") from None


def unpacked(source: ImportSource) -> PeekedFile:
    """The content of a file, which may be packed with gzip, bzip2, xz, or zip with one member.

    Raises InterfaceError for files known to be something else.
    """
    name = source.name
    peeked = PeekedFile(source)
    head = peeked.head
    check_kind(name, head)
    for beginning, module in compression.STREAMS:
        if head.startswith(beginning):
            return PeekedFile(_Unpacked(name, import_module(module).open(peeked)))
    if head.startswith(compression.ZIP):
        return PeekedFile(_Unpacked(name, _only_member(source)))
    return peeked


def check_kind(name: str, head: bytes) -> None:
    """Raise InterfaceError if a file that begins with these bytes is of a kind that cannot be imported."""
    for beginning, kind, advice in _KINDS:
        if head.startswith(beginning):
            restore = shell_command("dqshell", "restore", "FILE", "DATABASE")
            import_stdin = shell_command("dqshell", "import", "DATABASE", "-", "--table", "TABLE")
            raise InterfaceError(
                f"{name} is {kind}, which cannot be imported",
                advice=advice.format(restore=restore, import_stdin=import_stdin),
            )
    if head[:1000].lstrip(b"\xef\xbb\xbf \t\r\n").lower().startswith(_WEB_PAGES):
        raise InterfaceError(f"{name} is a web page or XML, not a table", advice="Export the table as csv.")


def _only_member(source: ImportSource) -> BufferedIOBase:
    """Open the only file in a zip archive. Raises InterfaceError."""
    name = source.name
    if not source.path:
        raise InterfaceError(
            f"{name} is a zip archive, which cannot be read from a pipe", advice="Unpack it:\n  unzip -p FILE | ..."
        )
    try:
        archive = ZipFile(source.again())
    except BadZipFile as error:
        raise InterfaceError(f"{name} is a damaged zip archive: {error}") from None
    except OSError as error:
        raise InterfaceError(f"cannot read the zip archive {name}: {reason_of(error)}") from None
    files = [member for member in archive.infolist() if not member.is_dir()]
    # macOS adds a folder with the attributes of the files.
    members = [member for member in files if not member.filename.startswith("__MACOSX/")]
    if len(members) != 1:
        # OpenDocument files, such as .ods, are zip archives with a member of this name.
        if any(member.filename == "mimetype" for member in members):
            raise InterfaceError(
                f"{name} is an OpenDocument file, which cannot be imported", advice="Save it as .xlsx or csv instead."
            )
        raise InterfaceError(
            f"{name} is a zip archive with {len(members)} files in it, so it cannot be imported",
            advice="Unpack the archive, and import one of its files. If it is a spreadsheet, save it as .xlsx or "
            "csv instead.",
        )
    if members[0].flag_bits & 1:  # in a zip archive, this bit marks an encrypted file
        raise InterfaceError(
            f"{name} is an encrypted zip archive, which cannot be imported",
            advice="Unpack the archive with its password, and import the file that it contains.",
        )
    try:
        return archive.open(members[0])  # type: ignore[return-value]
    except (RuntimeError, NotImplementedError, BadZipFile) as error:  # for example, an unknown compression
        raise InterfaceError(f"{name} cannot be unpacked: {error}") from None


class DecodedText(PeekedFile):
    """A file that reads as UTF-8 with newlines, whatever its compression, its encoding and its line ends are.

    `encoding` is the one that the user has named, or "". `listener` is told what was detected. Raises InterfaceError
    if the encoding is wrong or cannot be detected.
    """

    def __init__(self, source: ImportSource, encoding: str, listener: Listener) -> None:
        file = unpacked(source)
        self.encoding = _codec_name(encoding) or _detect_encoding(file.head, source.name, listener)
        in_utf_8 = file if self.encoding == "utf-8" else _Converted(file, self.encoding)
        super().__init__(in_utf_8, least=1)
        self.head = self._rest = self.head.removeprefix(BOM_UTF8)
        self._has_only_returns = b"\r" in self.head and b"\n" not in self.head  # then a return alone ends each line
        if self._has_only_returns:
            self.head = self.head.replace(b"\r", b"\n")

    def read(self, size: int) -> bytes:
        data = super().read(size)
        return data.replace(b"\r", b"\n") if self._has_only_returns else data


class _Converted:
    """A file in another encoding, read as UTF-8."""

    def __init__(self, file: Readable, encoding: str) -> None:
        self._file = file
        self._encoding = encoding
        self._decode = getincrementaldecoder(encoding)().decode
        self._line = 1  # of the next byte

    def read(self, size: int) -> bytes:
        while True:
            data = self._file.read(size)
            try:
                text = self._decode(data, not data)
            except UnicodeError as error:
                line, byte = self._line, ""
                if isinstance(error, UnicodeDecodeError):  # `error.object` may begin in the previous piece
                    line += error.object.count(b"\n", 0, error.start)
                    byte = f" (byte 0x{error.object[error.start]:02x})"
                raise InterfaceError(
                    f"line {line} is not in the encoding {self._encoding}{byte}",
                    advice="The file has another encoding, or is damaged. Find out its real encoding, and give that "
                    "with --encoding.",
                ) from None
            self._line += text.count("\n")
            if text or not data:  # data without text is only a part of a character, so read on
                return text.encode("utf-8", "surrogatepass")


def _detect_encoding(head: bytes, name: str, listener: Listener) -> str:
    """The encoding of a file that begins like this. Raises InterfaceError if several encodings are possible."""
    if encoding := wide_encoding(head):
        return encoding
    try:
        getincrementaldecoder("utf-8")().decode(head)  # unlike bytes.decode, it allows a cut in the last character
        return "utf-8"
    except UnicodeDecodeError:
        pass
    offset = next((match.start() for match in _HIGH.finditer(head) if not _is_certain(head, match.start())), None)
    if offset is None:
        listener.caveat(f"{name} is not UTF-8, and was read as Windows-1252 (cp1252); if that is wrong, use --encoding")
        return "cp1252"
    line = head.count(b"\n", 0, offset) + 1
    begin = max(head.rfind(b"\n", 0, offset) + 1, offset - 15)
    shown = re.split(rb"[\r\n]", head[begin : offset + 15])[0].decode("cp1252", "replace")
    raise InterfaceError(
        f"{name} is not UTF-8 (line {line}, byte 0x{head[offset]:02x}), and several encodings are possible",
        advice=f"As cp1252, the text around that byte would read {shown!r}. If that looks right, add `--encoding "
        "cp1252`. Otherwise, find out the file's encoding, and give that with --encoding.",
    )


def _codec_name(encoding: str) -> str:
    """Python's name for the encoding. Raises InterfaceError."""
    if not encoding:
        return ""
    try:
        codec = lookup(encoding)
        "".encode(encoding)  # some codecs convert only bytes or only texts
    except LookupError:
        raise InterfaceError(
            f"--encoding {encoding}: unknown encoding", advice="Common ones are utf-8, utf-16 and cp1252."
        ) from None
    if codec.name in ("utf-8", "utf-8-sig", "ascii"):  # these need no conversion
        return "utf-8"
    return codec.name


def _is_certain(data: bytes, offset: int) -> bool:
    """Whether the byte has the same meaning in all common encodings, in this context."""
    before = data[max(offset - 1, 0) : offset]
    after = data[offset + 1 : offset + 2]
    byte = data[offset]
    if byte in _LETTERS:
        # Such a letter is plausible beside ASCII letters, but not as a capital after a small one.
        is_capital = bytes((byte,)).decode("cp1252").isupper()
        return (before.isalpha() or after.isalpha()) and not (is_capital and before.islower())
    # Inside a word, the only plausible sign is the apostrophe.
    is_in_word = before.isalpha() and after.isalpha()
    return byte in _SIGNS and (byte == _APOSTROPHE or not is_in_word)
