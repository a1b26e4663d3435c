"""Make the command that shows one of our man pages, wherever dqshell is installed.

`man` looks only in the system's folders, and beside the folders of PATH. pip, pipx and the tarball may put the pages
elsewhere. So a message must not simply say `man dqshell`:

    the Debian package   man dqshell
    the others           man -l /opt/dqshell/share/man/man1/dqshell.1
"""

import os
lazy from shlex import quote

_SECTIONS = {"dqshell-config": 5, "dqshell-outcomes": 7}  # all others are in section 1
_SYSTEM_PREFIXES = ("/usr", "/usr/local")
_MAX_PREFIX_LEVELS = 4  # from PREFIX/lib/python3.15/site-packages/dqshell up to PREFIX


def man_command(page: str) -> str:
    """The shell command that shows a page such as "dqshell-data"."""
    section = _SECTIONS.get(page, 1)
    prefix = os.path.dirname(os.path.abspath(__file__))
    for _ in range(_MAX_PREFIX_LEVELS):
        prefix = os.path.dirname(prefix)
        path = f"{prefix}/share/man/man{section}/{page}.{section}"
        if prefix not in _SYSTEM_PREFIXES and os.path.isfile(path):
            return f"man -l {quote(path)}"
    return f"man {page}"
