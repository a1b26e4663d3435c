"""Locate the files that dqshell keeps for the user, according to the XDG Base Directory Specification.

Usually, that is simple: `state()` is ~/.local/state/dqshell. The rest of this module is about sudo. The "caller" is the
user who ran sudo, say alice. After `sudo -E`, we are root, but HOME and XDG_* are still hers, and root's files there
would lock her out. So our directories are then in root's home, as after a plain `sudo`, and a file may have two copies:

    ~root/.local/state/dqshell/NAME    root writes this one
    ~alice/.local/state/dqshell/NAME   root also reads this one

Readers pass the first path to `copies`, `newest` or `names`, and delete both files with `remove`.

The record of unfinished work, such as a drain, must be found by whoever goes on with it: the caller, or root after
either form of sudo. So `share` gives that file to the caller, and leaves a link to it in root's directory. The link
belongs to the caller, too, which tells a later run of root whose file it is. There is only one file, so whoever
finishes the work removes the record for all.
"""

import os
from contextlib import suppress
lazy import pwd

from ..shell_command import exact_command
lazy from .user_files import UserFile

_XDG_DEFAULTS = {"XDG_STATE_HOME": ".local/state", "XDG_DATA_HOME": ".local/share"}


def state() -> str:
    """The directory for automatic data: history, sandbox, records for undoing or settling something later."""
    return _own_directory("XDG_STATE_HOME")


def cache() -> str:
    """The directory for facts that can be found out again: `state`, or one in memory if that is not writable."""
    for path in state(), f"/dev/shm/dqshell-{os.geteuid()}":
        try:
            os.makedirs(path, 0o700, exist_ok=True)
            # Everybody can write /dev/shm, so another user may have made a directory of this name.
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
    """The paths under which a file or folder is read: the caller's copy, if that exists, and then the path itself.

    Only `share` may write to the caller's copy, because the caller could put a link there that leads root to any file.
    """
    of_caller = _of_caller(path)
    if of_caller is not None and os.path.exists(of_caller.path):
        return [of_caller.path, os.fspath(path)]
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
    for file in _of_caller(path), _linked(path):
        if file is not None:
            with suppress(OSError):
                file.remove()
    with suppress(OSError):
        os.unlink(path)


def share(path: str, data: bytes) -> bool:
    """Write the caller's copy of a file, and make the path a link to it.

    Returns False if there is no caller, or if that fails, as in a home on NFS. Root must then write a file of its own.
    """
    file = _of_caller(path) or _linked(path)
    if file is None:
        return False
    try:
        file.write(data)
    except OSError:
        return False
    with suppress(OSError):  # without the link, only a plain `sudo` misses the file
        file.link_from(path)
    return True


def make_folder(path: str | os.PathLike[str]) -> None:
    """Make a folder, and if possible the caller's copy, so that a lock covers both. Raises OSError."""
    os.makedirs(path, exist_ok=True)
    if folder := _of_caller(path):
        with suppress(OSError):
            folder.make_folder()


def how_to_mend(error: OSError) -> str | None:
    """Advice for a file in one of our directories to which access was denied; None for any other error."""
    path = str(error.filename)
    for variable in _XDG_DEFAULTS:
        directory = _own_directory(variable)
        if isinstance(error, PermissionError) and (directory in _ancestors(path) or path in _ancestors(directory)):
            return _permission_advice(path, directory) or f"Set {variable} to a folder of your own."
    return None


def _permission_advice(path: str, directory: str) -> str | None:
    """The chown or chmod that gives the user access to `path` in our `directory` again; None if none is safe.

    The steps of a path are the directories that lead to it, and the path itself. `ours` are the steps that the user
    owns, from the top down. There is advice for two cases:

    - chown, if root owns a step below one of the user's, such as /home/alice/.local below /home/alice.
    - chmod, if the deepest step that exists belongs to the user, and lies in `directory`.
    """
    user = os.geteuid()
    owners = {step: owner for step in _ancestors(path) if (owner := _owner(step)) is not None}
    ours = [step for step in owners if owners[step] == user]
    if not ours or user == 0:  # nobody is advised to take over another's home
        return None
    for step, owner in owners.items():
        if owner == 0 and len(step) > len(ours[0]):
            if os.path.islink(step):  # it leads out of the user's folder
                return None
            # --from=root changes only root's files. Those of the user's containers in ~/.local keep their owners.
            top = min(step, directory, key=len)
            command = exact_command("sudo", "chown", "-R", "--from=root", f"{user}:{os.getegid()}", f"{top}/")
            return f"Root has left files in your folder. To take them back, run:\n  {command}"
    if directory in _ancestors(ours[-1]) and ours[-1] == list(owners)[-1]:
        return f"To allow it, run:\n  {exact_command('chmod', '-R', 'u+rwX', directory)}"
    return None


def is_of_caller(path: str) -> bool:
    """Whether we are root, and the path is in a directory of the user who has become root, as after `sudo -E`."""
    caller = _caller()
    return bool(caller) and any(_owner(step) == caller for step in _ancestors(path))


def _caller() -> int:
    """The id of the user who has become root; 0 if there is none."""
    if os.geteuid() != 0:
        return 0
    by_sudo = os.environ.get("SUDO_UID", "")
    if by_sudo.isdecimal() and int(by_sudo):
        return int(by_sudo)
    # `su -m` and doas can keep HOME, too. Its owner counts only if it is that user's home, not just a mounted volume.
    if owner := _owner(home()):
        with suppress(KeyError, OSError):
            if os.path.samefile(pwd.getpwuid(owner).pw_dir, home()):
                return owner
    return 0


def _ancestors(path: str) -> list[str]:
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
    """The directory that we use: the one that the environment names, or root's own if that one is the caller's."""
    directory = _named_directory(variable)
    if is_of_caller(directory):
        return os.path.join(_home_of_root(), _XDG_DEFAULTS[variable], "dqshell")
    return directory


def _home_of_root() -> str:
    try:
        return pwd.getpwuid(0).pw_dir
    except KeyError:
        return "/root"


def _named_directory(variable: str) -> str:
    """Our directory according to the environment."""
    base = os.environ.get(variable, "")
    if not os.path.isabs(base):  # the specification says to ignore a relative path
        base = _expand_home(f"~/{_XDG_DEFAULTS[variable]}")
    return os.path.join(base, "dqshell")


def _of_caller(path: str | os.PathLike[str]) -> UserFile | None:
    """The place in the caller's directory that corresponds to this path in ours, whether or not anything is there."""
    caller = _caller()
    if not caller:
        return None
    for variable in _XDG_DEFAULTS:
        own, named = _own_directory(variable), _named_directory(variable)
        if own != named and own in _ancestors(os.fspath(path)):
            return UserFile(os.path.join(named, os.path.relpath(path, own)), caller)
    return None


def _linked(path: str | os.PathLike[str]) -> UserFile | None:
    """The user's file, if we are root, and the path is a link that `share` has made."""
    if os.geteuid() != 0:
        return None
    try:
        target, owner = os.readlink(path), os.lstat(path).st_uid
    except OSError:
        return None
    if owner == 0 or not os.path.isabs(target):
        return None
    return UserFile(target, owner)
