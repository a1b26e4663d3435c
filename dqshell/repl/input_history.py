"""Keep the input history in a file that only the user can read."""

import os
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import datetime
from threading import Thread

from prompt_toolkit.auto_suggest import AutoSuggest, Suggestion
from prompt_toolkit.buffer import Buffer
from prompt_toolkit.document import Document
from prompt_toolkit.history import History
from prompt_toolkit.search import SearchState

from ..errors.classes import reason_of
from ..output.error_text import without_keys
from ..system import directories, small_files

_MAX_ENTRY_CHARACTERS = 1 << 16  # a longer entry is not stored, because every keystroke searches all entries
# Only the end of the file is read: some 10,000 entries. A search takes 5 µs per entry, and a keystroke starts several.
_TAIL_BYTES = 1 << 20


class InputHistory(History):
    """A history that leaves out lines with a leading space, which often contain secrets.

    Very long entries, and those with a private key, are kept only in memory. Nothing is written to the file if `path`
    is "", or while the callback `kept` returns False. `notice` is called if the file cannot be written.

    The file has the format of prompt_toolkit's FileHistory: a line with the time, and then each line of the entry
    behind a `+`. Several prompts may add to the file at the same time.
    """

    def __init__(self, path: str, notice: Callable[[str], None], kept: Callable[[], bool]) -> None:
        super().__init__()
        self.path = path
        self._notice = notice
        self._kept = kept
        self._entries: list[str] = []  # as they were when the prompt was opened
        self._text = ""  # all of them, and those typed since, to search quickly
        self._reading = Thread(target=self._read, daemon=True)
        self._reading.start()

    def _read(self) -> None:
        """Read the entries. Under sudo, `directories.copies` also names the file of the user who has called it."""
        data = b"".join(map(_tail_of, directories.copies(self.path)))
        blocks = re.findall(r"(?m)(?:^\+[^\n]*\n?)+", data.decode("utf-8", "replace"))
        self._entries = [entry[1:].removesuffix("\n").replace("\n+", "\n") for entry in blocks]
        self._text = "".join(f"\n{entry}" for entry in self._entries)

    def load_history_strings(self) -> Iterable[str]:
        self._reading.join()
        return reversed(self._entries)

    def append_string(self, string: str) -> None:
        if string.strip() and not string.startswith(" "):
            self.remember(string)

    def remember(self, entry: str, in_file: bool = True) -> None:
        """Add an entry, even if it begins with a space. Without `in_file`, it is kept only in memory."""
        self._reading.join()
        self._text += f"\n{entry}"
        super().append_string(entry)
        if in_file:
            self.store(entry)

    def store_string(self, string: str) -> None:
        """Do nothing. prompt_toolkit calls this for every entry, but `remember` decides which go into the file."""

    def store(self, entry: str) -> bool:
        """Add an entry to the file, unless it is too long or has a private key. Returns whether it was written."""
        if len(entry) > _MAX_ENTRY_CHARACTERS or without_keys(entry) != entry:
            return False
        lines = "".join(f"+{line}\n" for line in entry.split("\n"))
        self.add(f"\n# {datetime.now()}\n{lines}")
        return bool(self.path) and self._kept()

    def add(self, text: str) -> None:
        """Append the text to the file, and create that if it is missing. After a failure, the file is given up."""
        if not (self.path and self._kept()):
            return
        try:
            small_files.append(self.path, text.encode("utf-8", "replace"))
        except OSError as error:
            self._notice(f"no history is kept, because dqshell cannot write {self.path}: {reason_of(error)}")
            if advice := directories.how_to_mend(error):
                self._notice(advice)
            self.path = ""

    def rest_of(self, beginning: str) -> str:
        """The rest of the latest line that begins like this, or ""."""
        offset = self._text.rfind(f"\n{beginning}")
        if offset < 0:
            return ""
        line = self._text[offset + 1 :].partition("\n")[0]
        return line[len(beginning) :]

    def speed_up(self, buffer: Buffer) -> None:
        """Make Ctrl-R quick for a text that no entry has.

        prompt_toolkit goes through the entries one by one, several times per keystroke. So the text is first looked
        for in all entries together, and prompt_toolkit searches only if it is there.
        """
        search = buffer.document_for_search

        def search_if_known(search_state: SearchState) -> Document:
            wanted, known = search_state.text, f"{self._text}\n{buffer.text}"
            if search_state.ignore_case():
                wanted, known = wanted.lower(), known.lower()
            if wanted in known:
                return search(search_state)
            return buffer.document

        buffer.document_for_search = search_if_known  # type: ignore[method-assign]


def _tail_of(path: str) -> bytes:
    """The last entries in a file of history."""
    data = b""
    if os.path.isfile(path):
        with suppress(OSError), open(path, "rb") as file:
            begin = max(os.fstat(file.fileno()).st_size - _TAIL_BYTES, 0)
            file.seek(begin)
            data = file.read(_TAIL_BYTES)
            if begin:  # leave out a part of an entry
                data = data[data.find(b"\n# ") + 1 :]
    return data


class SuggestFromHistory(AutoSuggest):
    """Suggests the rest of a line, however long the history is."""

    def get_suggestion(self, buffer: Buffer, document: Document) -> Suggestion | None:
        line = document.text.rpartition("\n")[2]
        if not line.strip() or not isinstance(buffer.history, InputHistory):
            return None
        rest = buffer.history.rest_of(line)
        return Suggestion(rest) if rest else None


def open_history(notice: Callable[[str], None], kept: Callable[[], bool]) -> InputHistory:
    """Open the history in the state directory, and read it in the background. See InputHistory."""
    history = InputHistory(os.path.join(directories.state(), "history"), notice, kept)
    history.add("")  # reports at once if that is impossible
    return history
