"""Locate the files that dqshell keeps for the user, according to the XDG Base Directory Specification."""

from __future__ import annotations

import os
from contextlib import suppress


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


def is_of_caller(path: str) -> bool:
    """Whether we are root, and the path is in a directory of the user who has become root, as after `sudo -E`."""
    caller = _caller()
    return bool(caller) and any(_owner(step) == caller for step in _steps(path))


def _caller() -> int:
    """The id of the user who has become root; 0 if there is none."""
    if os.geteuid() != 0:
        return 0
    by_sudo = os.environ.get("SUDO_UID", "")
    if by_sudo.isdecimal() and int(by_sudo):
        return int(by_sudo)
    # `su -m` and doas can keep HOME, too. But a container's root may rightly have its home in somebody's volume.
    if owner := _owner(home()):
        import pwd

        with suppress(KeyError, OSError):
            if os.path.samefile(pwd.getpwuid(owner).pw_dir, home()):
                return owner
    return 0


def _steps(path: str) -> list[str]:
    """The directories that lead to a path, from the top, and the path itself."""
    names = os.path.abspath(path).split("/")
    return ["/".join(names[:count]) for count in range(2, len(names) + 1)]


def _owner(path: str) -> int | None:
    try:
        return os.stat(path).st_uid
    except OSError:
        return None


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
