"""Find out whether another user can change or replace a file.

The machine's config.toml can name programs to run, such as a pager. Whoever can change that file could act with our
rights, which may be root's. So config/settings.py asks here first, and ignores those settings if it gets a reason such
as "everybody may write /etc/dqshell".
"""

import os
import stat
from pathlib import Path

from ..errors.classes import reason_of


def why_others_can_change(path: str) -> str:
    """How somebody other than root and the current user can change or replace a file; "" if nobody can.

    Whoever can write a folder on the way to it can replace it. That includes the folders that links lead through.
    """
    try:
        os.stat(path)  # fails if links form a loop
        return _why_path_is_writable(Path(path).absolute())
    except OSError as error:
        return f"the owner of {path} is not known: {reason_of(error)}"


def _why_path_is_writable(path: Path) -> str:
    """The first reason that `_why_writable` finds from the top folder down to the file, following links; or ""."""
    for step in [*reversed(path.parents), path][1:]:
        if step.is_symlink():
            reason = _why_path_is_writable(step.parent / step.readlink())
        else:
            reason = _why_writable(step, step.stat())
        if reason:
            return reason
    return ""


def _why_writable(path: Path, status: os.stat_result) -> str:
    """Why another user can write this one file or folder; "" if none can."""
    if status.st_uid not in (0, os.geteuid()):
        return f"{path} belongs to user {status.st_uid}"
    if stat.S_ISDIR(status.st_mode) and status.st_mode & stat.S_ISVTX:  # sticky: only a file's owner can replace it
        return ""
    if status.st_mode & stat.S_IWOTH:
        return f"everybody may write to {path}"
    # With an ACL, the group's bits are the most that any user or group named in the ACL may do.
    if status.st_mode & stat.S_IWGRP and _has_acl(path):
        return f"an ACL may let other users write to {path}"
    # Many systems give each user a group of their own, which may write their files.
    is_own_group = (status.st_uid, status.st_gid) == (os.geteuid(), os.getegid())
    if status.st_mode & stat.S_IWGRP and status.st_gid != 0 and not is_own_group:
        return f"group {status.st_gid} may write to {path}"
    return ""


def _has_acl(path: Path) -> bool:
    try:
        return "system.posix_acl_access" in os.listxattr(path)
    except OSError:  # the file system has no extended attributes
        return False
