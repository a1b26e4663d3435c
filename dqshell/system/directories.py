"""Locate the files that dqshell keeps for the user, according to the XDG Base Directory Specification.

After `sudo -E`, we are root, but HOME and XDG_* are still those of the caller. Root's files there would lock that user
out. So root writes in its own home, as after a plain `sudo`. What the caller's directories have, from the user or from
earlier versions, shows through: readers pass a path to `copies`, `newest` or `names`, and delete it with `remove`.
"""

from __future__ import annotations

import os
from contextlib import ExitStack, suppress

from .shell_command import exact_command

_USUAL = {"XDG_STATE_HOME": ".local/state", "XDG_DATA_HOME": ".local/share"}


def state() -> str:
    """The directory for automatic data: history, sandbox, records for undoing or settling something later."""
    return _own_directory("XDG_STATE_HOME")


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
    return _own_directory("XDG_DATA_HOME")


def home() -> str:
    """The home directory, even if no variable names it, as in systemd services.

    A user without a home directory gets the root directory, where writing usually fails with an error.
    """
    return _expand_home("~")


def copies(path: str | os.PathLike[str]) -> list[str]:
    """The same file or folder in the caller's directory, if it exists there, and then the path itself.

    Never write to the first: the caller can put a link in its place.
    """
    if of_caller := _in_directory_of_caller(path):
        return [os.path.join(*of_caller), os.fspath(path)]
    return [os.fspath(path)]


def newest(path: str | os.PathLike[str]) -> str:
    """The one of the `copies` that was written last; the path itself if none exists."""
    times = {}
    for copy in reversed(copies(path)):
        with suppress(OSError):
            times[copy] = os.stat(copy).st_mtime_ns
    return max(times, key=times.__getitem__, default=os.fspath(path))


def names(folder: str | os.PathLike[str]) -> list[str]:
    """The sorted names in all `copies` of a folder. Raises OSError if one exists, and cannot be read."""
    found: set[str] = set()
    for copy in copies(folder):
        with suppress(FileNotFoundError):
            found.update(os.listdir(copy))
    return sorted(found)


def remove(path: str | os.PathLike[str]) -> None:
    """Delete all `copies` of a file, as far as that is possible."""
    if of_caller := _in_directory_of_caller(path):
        with suppress(OSError):
            _unlink_below(*of_caller)
    with suppress(OSError):
        os.unlink(path)


def _unlink_below(directory: str, relative: str) -> None:
    """Delete a file. On the way from the directory to it, follow only links to folders that the caller owns."""
    *folders, name = relative.split("/")
    descriptor = None
    with ExitStack() as stack:
        for folder in directory, *folders:
            entry = os.lstat(folder, dir_fd=descriptor)
            descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY, dir_fd=descriptor)
            stack.callback(os.close, descriptor)
            opened = os.fstat(descriptor)
            if not os.path.samestat(entry, opened) and opened.st_uid != _caller():
                return
        os.unlink(name, dir_fd=descriptor)


def how_to_mend(error: OSError) -> str | None:
    """Advice for a file in one of our directories to which access was denied; None for any other error."""
    path = str(error.filename)
    for variable in _USUAL:
        directory = _own_directory(variable)
        if isinstance(error, PermissionError) and (directory in _steps(path) or path in _steps(directory)):
            return _mending(path, directory) or f"Set {variable} to a folder of your own."
    return None


def _mending(path: str, directory: str) -> str | None:
    user = os.geteuid()
    owners = {step: owner for step in _steps(path) if (owner := _owner(step)) is not None}
    ours = [step for step in owners if owners[step] == user]
    if not ours or user == 0:  # nobody is advised to take over another's home
        return None
    for step, owner in owners.items():
        if owner == 0 and len(step) > len(ours[0]):
            if os.path.islink(step):  # it leads out of the user's folder
                return None
            # Only root's files change: ~/.local also has those of the user's containers.
            top = min(step, directory, key=len)
            command = exact_command("sudo", "chown", "-R", "--from=root", f"{user}:{os.getegid()}", f"{top}/")
            return f"Root has left files in your folder. To take them back, run: {command}"
    if directory in _steps(ours[-1]) and ours[-1] == list(owners)[-1]:
        return f"To allow it, run: {exact_command('chmod', '-R', 'u+rwX', directory)}"
    return None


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


def _own_directory(variable: str) -> str:
    directory = _named_directory(variable)
    if is_of_caller(directory):
        return os.path.join(_home_of_root(), _USUAL[variable], "dqshell")
    return directory


def _home_of_root() -> str:
    import pwd

    try:
        return pwd.getpwuid(0).pw_dir
    except KeyError:
        return "/root"


def _named_directory(variable: str) -> str:
    """Our directory according to the environment."""
    base = os.environ.get(variable, "")
    if not os.path.isabs(base):  # the specification says to ignore a relative path
        base = _expand_home(f"~/{_USUAL[variable]}")
    return os.path.join(base, "dqshell")


def _in_directory_of_caller(path: str | os.PathLike[str]) -> tuple[str, str] | None:
    """The caller's directory, and the path from there, if it has a file like this one of ours."""
    if not _caller():
        return None
    for variable in _USUAL:
        own, named = _own_directory(variable), _named_directory(variable)
        if own != named and own in _steps(os.fspath(path)):
            relative = os.path.relpath(path, own)
            if os.path.exists(os.path.join(named, relative)):
                return named, relative
    return None
