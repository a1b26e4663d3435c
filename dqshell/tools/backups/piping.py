"""Pass a backup through a pipe.

`backup` can write to standard output, and `restore` can read from standard input or another pipe. But SQLite needs a
real file, so the backup lies in a private temporary directory meanwhile.
"""

from __future__ import annotations

from io import BufferedReader
from typing import BinaryIO, TextIO

from ...data_directory.header import MAGIC
from ...data_directory.source import PIECE_BYTES
from ...errors import Error
from ...system.atomic_file import explained, scratch_space
from ...system.compression import is_compressed
from ...system.environment import InputFile, OutputFailed
from ...system.interrupts import raise_if_interrupted
from ...system.progress import ReportProgress
from ...system.scratch_folder import write_leaving_room
from .obstacles import refuse_sql_dump


def open_pipe(path: str) -> BinaryIO:
    with explained("read", path):
        return BufferedReader(InputFile(path))


def receive(stream: BinaryIO, name: str, path: str, progress: ReportProgress, database: str) -> None:
    """Store the SQLite file for a database that comes from a stream, as it is: plain or compressed. Raises Error."""
    with explained("read", name):
        piece = stream.read(len(MAGIC))
    if not piece:
        raise Error(f"{name} is empty", advice="Nothing was restored. Check the command that writes into the pipe.")
    if piece != MAGIC and not is_compressed(piece):
        refuse_sql_dump(piece, name, database, is_piped=True)
        advice = "Nothing was restored. If the backup is compressed, unpack it first, as with zstdcat."
        raise Error(f"{name} is not an SQLite database", advice=advice)
    with scratch_space(), open(path, "xb") as file:
        while piece:
            raise_if_interrupted()
            write_leaving_room(file, piece)
            progress(f"reading {name}: {file.tell() >> 20} MiB")
            with explained("read", name):
                piece = stream.read(PIECE_BYTES)


def send(file: BinaryIO, stdout: TextIO) -> None:
    """Write a file to standard output. Raises OutputFailed, BrokenPipeError."""
    while piece := file.read(PIECE_BYTES):
        raise_if_interrupted()
        try:
            stdout.buffer.write(piece)
        except BrokenPipeError:
            raise
        except OSError as error:
            raise OutputFailed(error.errno, error.strerror, "standard output") from None
    stdout.flush()
