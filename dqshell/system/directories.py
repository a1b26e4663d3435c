"""Locate the files that dqshell keeps for the user, according to the XDG Base Directory Specification."""

from __future__ import annotations

import os


def state() -> str:
    """The directory for automatic data: history, sandbox, records for undoing or settling something later."""
    return _own_directory("XDG_STATE_HOME", "~/.local/state")


def cache() -> str:
    """The directory for facts that can be found out again: that of `state`, or one in memory if that cannot be
    written."""
    for path in state(), f"/dev/shm/dqshell-{os.geteuid()}":
        try:
            os.makedirs(path, 0o700, exist_ok=True)
            # Nobody else may prepare the directory in memory for us.
            is_ours = path == state() or os.lstat(path).st_uid == os.geteuid()
            if is_ours and os.access(path, os.W_OK):
                return path
        except OSError:
            pass
    return state()


def data() -> str:
    """The directory for data that the user chose to keep: queries."""
    return _own_directory("XDG_DATA_HOME", "~/.local/share")


def home() -> str:
    """The home directory, even if no variable names it, as in systemd services.

    A user without a home directory gets the root directory, where writing usually fails with an error.
    """
    return _expand_home("~")


def _expand_home(path: str) -> str:
    expanded = os.path.expanduser(path)
    if not os.path.isabs(expanded):  # the user has no home directory, and the "~" has stayed
        return f"/{path[2:]}"
    return expanded


def _own_directory(variable: str, usual: str) -> str:
    base = os.environ.get(variable, "")
    if not os.path.isabs(base):  # the specification says to ignore a relative path
        base = _expand_home(usual)
    return os.path.join(base, "dqshell")
