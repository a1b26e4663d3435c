"""Collect the records that an import has skipped, for `--reject FILE`.

With `--on-error skip`, an import goes on after a bad record. The file lets the user correct those records later:

    {"line": 3, "reason": "expected 2 fields but found 1", "record": ["7"]}
"""

from __future__ import annotations

import os
from contextlib import suppress
from functools import partial
from json import dumps
from typing import BinaryIO

from ....driver.bulk.batch import RejectedRow
from ....errors import Error, InterfaceError
from ....errors.classes import reason_of
from .delimited import Misquoted
from .json_records import json_text


class RejectFile:
    """A JSON Lines file with the line, the reason and the original of each bad record.

    It is a context manager. If `path` is "", it writes nothing.
    """

    def __init__(self, path: str, appends: bool) -> None:
        self.first_missing = 0  # the line of the first record that could not be written; later ones are missing, too
        self._path = path
        self._mode = "ab" if appends else "wb"
        self._file: BinaryIO | None = None

    def __enter__(self) -> None:
        if not self._path:
            return
        try:
            # Without a buffer, a failure shows at the record that it concerns.
            self._file = open(self._path, self._mode, 0, opener=partial(os.open, mode=0o600))  # type: ignore[assignment]
        except OSError as error:
            raise InterfaceError(f"cannot write {self._path}: {reason_of(error)}") from None

    def __exit__(self, *_: object) -> None:
        if self._file is not None:
            with suppress(OSError):
                self._file.close()

    def add(self, rejected: RejectedRow) -> None:
        """Write one record. Raises Error for the first one that cannot be written."""
        if self._file is None or self.first_missing:
            return
        line, content = rejected.origin
        if isinstance(content, Misquoted):  # its fields have lost their quotes
            content = content.text
        text = json_text({"line": line, "reason": rejected.error.message, "record": content}, dumps).encode() + b"\n"
        size = os.fstat(self._file.fileno()).st_size
        try:
            while text:  # without a buffer, a write may take only a part
                text = text[self._file.write(text) :]
        except OSError as failed:
            self.first_missing = line
            with suppress(OSError):  # remove an incomplete line
                self._file.truncate(size)
            raise Error(f"cannot write {self._path}: {reason_of(failed)}") from None
