"""Send results to a file or to a command in place of stdout, as `.output` and `.once` do.

The name decides how the text is stored:

    rows.csv      as it is
    rows.csv.gz   compressed; likewise with .zst, .bz2, .xz and .zip
    rows.xlsx     as the only sheet of a workbook, which is a zip archive with the fixed parts at the end of this file
    |wc -l        not at all: it is the input of this shell command

The console writes to an `OutputFile` while one is set. `export` also uses `kind_of` and `packer` for its files.
"""

import os
import stat
from collections.abc import Callable, Mapping
from contextlib import suppress
from io import BufferedWriter, TextIOWrapper
from signal import SIGINT
from typing import IO, Any
lazy from subprocess import Popen

from ..errors import Error, InterfaceError
from ..errors.classes import reason_of
from ..render.format_settings import Settings
from ..system import compression
from ..system.environment import OutputStream
from ..system.interrupts import wait_for_end

_BUFFER_BYTES = 1 << 16


def start_command(
    command: str, variables: Mapping[str, str] | None = None, is_pressed: Callable[[], bool] = bool
) -> tuple[Popen[bytes], OutputStream]:
    """Run a command that the user has chosen. Returns its process, and the OutputStream for its input.

    `is_pressed` is explained at `OutputFile`.
    """
    reading, writing = os.pipe()
    process = Popen(command, shell=True, stdin=reading, env=variables)
    os.close(reading)
    return process, OutputStream(writing, is_pressed=is_pressed)


class OutputFile:
    """A destination for results: a file, or a command if the path begins with "|".

    With `adds`, results are appended to the file. Raises InterfaceError if the file cannot be opened, or if plain text
    would be written to an .xlsx file. So such a file is accepted only with `settings`, which `.excel` passes to choose
    the format of a sheet.

    The console sets the function `is_pressed`, which tells whether we are pressed for time: the session has a
    transaction open that endangers the node for as long as it lasts. Writes then do not wait for a slow reader, and
    what it does not take yet goes into a temporary file.
    """

    def __init__(
        self, path: str, lasts: int | None = None, adds: bool = False, settings: Settings | None = None
    ) -> None:
        self.path = path
        self.lasts = lasts  # after how many more statements or dot-commands it is closed; None for no limit
        self.settings = settings  # how results look in it, if not as on the console
        self.is_pressed: Callable[[], bool] = bool  # `bool()` returns False
        self.written = 0  # characters
        self.process: Popen[bytes] | None = None  # of a command
        self._target: BufferedWriter | None = None  # what a compressed file is written into
        self._failure: OSError | None = None  # of a write, until `flush` reports it
        if path.startswith("|"):
            self.process, self._writer = start_command(path[1:], is_pressed=self._is_pressed)
            file: IO[bytes] = BufferedWriter(self._writer, _BUFFER_BYTES)
        elif kind_of(path)[1] == "xlsx" and settings is None:
            raise InterfaceError(
                f"this would write text to {path}, not a spreadsheet",
                advice=f"To write a spreadsheet, use `.excel {path}`.",
            )
        else:
            try:
                mode = "a" if adds else "w"
                self._writer = OutputStream(path, mode, is_pressed=self._is_pressed)
                self._target = BufferedWriter(self._writer, _BUFFER_BYTES)
                file = packer(path, self._target)
            except OSError as error:
                self._give_up_target()
                raise InterfaceError(f"cannot write {path}: {reason_of(error)}") from None
        self._file = TextIOWrapper(file, "utf-8", "surrogateescape", "")

    def _is_pressed(self) -> bool:
        """Call the present `is_pressed`, which the console replaces after the stream was opened."""
        return self.is_pressed()

    def fileno(self) -> int:
        return self._writer.fileno()

    @property
    def is_terminal(self) -> bool:
        """Whether results go directly to a terminal, not through a command."""
        return self.process is None and self._file.isatty()

    def write(self, text: str) -> None:
        """Write a text. Raises OSError if that fails; `flush` turns it into one of our errors."""
        self.written += len(text)
        try:
            self._file.write(text)
        except OSError as error:
            self._failure = error
            raise

    def flush(self) -> None:
        """Flush, and close after a failure.

        Raises Error, but not if a command has read all that it needs, as `head` does.
        """
        try:
            if self._failure is not None:
                raise self._failure
            self._file.flush()
            self._writer.flush()
        except BrokenPipeError:
            pass
        except OSError as error:
            with suppress(Error):  # the first failure is the one to report
                self.close()
            raise self._write_error(error) from None

    def close(self) -> None:
        """Close the file, or wait for the command to end. Raises Error if anything failed."""
        try:
            self._file.close()
            if self._target is not None:
                self._target.close()
        except BrokenPipeError:
            pass
        except OSError as error:
            raise self._write_error(error) from None
        finally:
            self._give_up_target()
            code = 0
            if self.process is not None:
                code = wait_for_end(self.process, has_terminal=True)
        if code == -SIGINT:
            raise Error(f"{self.path[1:]} was interrupted, and may not have taken all results")
        if code:
            raise Error(f"{self.path[1:]} ended with {code}")

    def _give_up_target(self) -> None:
        if self._target is not None:
            with suppress(OSError):  # closing repeats the write that has failed
                self._target.close()

    def _write_error(self, error: OSError) -> Error:
        return Error(f"cannot write {self.path}: {reason_of(error)}")


def is_regular_file(stream: Any) -> bool:
    """Whether a stream is an open file on a disk, and not a pipe or a device."""
    try:
        return stat.S_ISREG(os.fstat(stream.fileno()).st_mode)
    except AttributeError, OSError, ValueError:  # a stream in memory has no descriptor, nor has a closed one
        return False


def kind_of(path: str) -> tuple[str, str]:
    """The format and the packing of a file, by its name: ("csv", "gz") for rows.csv.gz. Each is "" if unknown."""
    name, _, ending = os.path.basename(path).lower().rpartition(".")
    packed = ""
    if name and ending in compression.ENDINGS:
        packed = ending
        name, _, ending = name.rpartition(".")
    if not name:
        return "", packed
    if ending == "xlsx" and not packed:  # a workbook is a zip archive itself
        packed = "xlsx"
    return ending, packed


def packer(path: str, file: IO[bytes]) -> IO[bytes]:
    """Wrap `file` so that what is written gets compressed, or becomes the sheet of a workbook, as `path` says."""
    if kind_of(path)[1] == "xlsx":
        return compression.new_zip_member(file, _SHEET, _PARTS)
    return compression.compressing(path, file)


# In the properties of a workbook. Programs that save it again put their own name there.
OUR_SHEET = "<Application>dqshell</Application>"

# The parts of a workbook with one sheet (ECMA-376).
_SHEET = "xl/worksheets/sheet1.xml"
_HEAD = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n'
_PACKAGE = "http://schemas.openxmlformats.org/package/2006"
_DOCUMENT = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
_TYPE = "application/vnd.openxmlformats-officedocument.spreadsheetml"
_PARTS = {
    "[Content_Types].xml": f'{_HEAD}<Types xmlns="{_PACKAGE}/content-types">'
    '<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>'
    f'<Override PartName="/xl/workbook.xml" ContentType="{_TYPE}.sheet.main+xml"/>'
    f'<Override PartName="/{_SHEET}" ContentType="{_TYPE}.worksheet+xml"/>'
    '<Override PartName="/docProps/app.xml" '
    'ContentType="application/vnd.openxmlformats-officedocument.extended-properties+xml"/></Types>',
    "_rels/.rels": f'{_HEAD}<Relationships xmlns="{_PACKAGE}/relationships">'
    f'<Relationship Id="rId1" Type="{_DOCUMENT}/officeDocument" Target="xl/workbook.xml"/>'
    f'<Relationship Id="rId2" Type="{_DOCUMENT}/extended-properties" Target="docProps/app.xml"/></Relationships>',
    "docProps/app.xml": f'{_HEAD}<Properties xmlns="http://schemas.openxmlformats.org/officeDocument/2006/'
    f'extended-properties">{OUR_SHEET}</Properties>',
    "xl/workbook.xml": f'{_HEAD}<workbook xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main" '
    f'xmlns:r="{_DOCUMENT}"><sheets><sheet name="Sheet1" sheetId="1" r:id="rId1"/></sheets></workbook>',
    "xl/_rels/workbook.xml.rels": f'{_HEAD}<Relationships xmlns="{_PACKAGE}/relationships">'
    f'<Relationship Id="rId1" Type="{_DOCUMENT}/worksheet" Target="worksheets/sheet1.xml"/></Relationships>',
}
