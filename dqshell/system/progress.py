"""Describe work on a whole database: how long a node may take for it, and how it reports its progress."""

from collections.abc import Callable

# Called repeatedly with a description of the progress. The next output replaces it.
ReportProgress = Callable[[str], object]

PREPARING = 120.0  # seconds for a node to send the first byte, because it copies the whole database first
