"""Define how long work reports its progress, and how long a node may take to copy a whole database.

Work such as a backup knows nothing of the terminal. It takes a `ReportProgress` callback, and asks a `Throttle` when to
call it. The command passes in the console's `progress`, or `ignore`.
"""

from collections.abc import Callable, Iterable, Iterator

from ..wording import readable_size
from . import clock

# Called repeatedly with a description of the progress. The next output replaces it.
type ReportProgress = Callable[[str], object]

FIRST_BYTE_WAIT_SECONDS = 120.0  # a node copies the whole database before it sends the first byte of a dump

_REPORT_INTERVAL_SECONDS = 0.2


def ignore(_text: str) -> None:
    """The callback for progress or notices that nobody is to see."""


class Throttle:
    """Lets work report its progress a few times a second, and not in its `first` seconds."""

    def __init__(self, first: float = 0.0) -> None:
        self.elapsed = 0.0  # seconds of work, as of the last call of `is_due`
        self._begun = clock.monotonic()
        self._due = first

    def is_due(self) -> bool:
        """Whether to report now. After a True, the next report is due only when the interval has passed."""
        self.elapsed = clock.monotonic() - self._begun
        if self.elapsed < self._due:
            return False
        self._due = self.elapsed + _REPORT_INTERVAL_SECONDS
        return True


class ByteProgress:
    """Reports how many of about `total` bytes have passed, as in "copying the log: 35.0 MB of about 480.0 MB"."""

    def __init__(self, report: ReportProgress, doing: str, total: int) -> None:
        self._report = report
        self._doing = doing
        self._total = total
        self._done = 0
        self._throttle = Throttle()

    def passing(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the pieces, and count them."""
        for piece in pieces:
            self._done += len(piece)
            if self._throttle.is_due():
                total = max(self._total, self._done)
                self._report(f"{self._doing}: {readable_size(self._done)} of about {readable_size(total)}")
            yield piece
