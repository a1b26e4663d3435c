"""Make the line that `dqshell --version` prints."""

import sys

from .. import __version__
from ..sandbox.node import NodeError, library_version
from ..version import commit


def version_line() -> str:
    """The versions of dqshell and everything it depends on."""
    parts = [f"Python {'.'.join(map(str, sys.version_info[:3]))}"]
    if made_from := commit():
        parts.insert(0, f"commit {made_from}")
    try:
        version = library_version()
        if version == "1.10.0":  # 1.11 reports this number, too
            version = "1.10.0 or 1.11"
        parts.append(f"libdqlite {version}")
    except NodeError:
        parts.append("no libdqlite")
    return f"dqshell {__version__} ({', '.join(parts)})\n"
