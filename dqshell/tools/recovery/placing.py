"""Write the shell commands that put recovered files in their places.

A recovery may have been made in an archive, or in the copy of a mount point. Its next steps then give the user these
commands, which copy the recovered directory NAME into the node's data directory, and unpack the member's other files.

They are typed later, perhaps on another machine, so they assume nothing about the disks. The data directory itself is
never renamed, only its content is replaced: it may be a mount point, or a link. Nothing is deleted. Whatever is in the
way goes to one private folder outside the application's, because applications stumble over files that they do not know:

    NAME.replaced/data     what the data directory held
    NAME.replaced/moving   that content while it is being moved, so that an interrupted move can be continued
    NAME.replaced/files    the member's other files

If a command is run again after an interruption, what it replaced the first time gets the name data.~1~, or FILE.~1~.
If a command is run again after it has finished, it does nothing, because the node may have newer data by then.
"""

import os
from pathlib import Path

from ...node_data.places.set_aside import COPIED, REPLACED
from ...shell_command import shell_command

# The copy is repeated if the data directory has no metadata file: a disk may have been mounted there since.
_COPY_DATA = (
    "new=$1 data=$2 old=$3; shift 3",
    'if ! ls "$new"/metadata? >/dev/null',
    'then echo "Nothing was changed, because no data of a node was found in $new." >&2; exit 1; fi',
    f'if [ -e "$new/{COPIED}" ] && ls "$data"/metadata? >/dev/null 2>&1',
    f'then echo "This is already done; to repeat it, move $new/{COPIED} away"; exit; fi',
    f'rm -f "$new/{COPIED}"',
    'mkdir -p -m 700 "$old" "$old/moving"',
    'find "$data/" -mindepth 1 -maxdepth 1 ! -name lost+found "$@" -exec mv --backup=t -t "$old/moving" {} +',
    'mv -T --backup=t "$old/moving" "$old/data"',
    'cp -rp "$new/." "$data"',
    'sync -f "$data/"',
    f'touch "$new/{COPIED}"',
)

# SQLite would apply the journal of a replaced database to the new one.
_UNPACK = (
    "packed=$1 root=$2 old=$3/files",
    'if [ ! -e "$packed" ]',
    'then echo "This is already done, or the data is not in place yet."; exit; fi',
    'tar -tf "$packed" --quoting-style=literal | while read -r name',
    'do for f in "$name" "$name-journal" "$name-wal"',
    'do [ -e "$root/$f" ] || continue',
    'mkdir -p "$(dirname "$old/$f")"',
    'mv --backup=t "$root/$f" "$old/$f"; done; done',
    'tar -xpf "$packed" -C "$root"',
    'sync -f "$root/"',
    'rm "$packed"',
)


def is_inside(path: str, folder: str) -> bool:
    """Whether a path is this folder or lies below it, after links are resolved."""
    return Path(os.path.realpath(path)).is_relative_to(os.path.realpath(folder))


def folder_for_replaced(recovered: str, *own_folders: str) -> str:
    """The folder for the replaced files, which normally lies beside the `recovered` directory.

    If that directory is inside one of the application's `own_folders`, the folder lies beside the first such folder.
    """
    neighbour = next((folder for folder in own_folders if is_inside(recovered, folder)), recovered)
    return _argument(neighbour) + REPLACED


def make_private(recovered: str, owner: str) -> str:
    """The command that gives a directory to its `owner` alone. A copy may have dropped owners and modes."""
    path = _argument(os.path.realpath(recovered) if os.path.islink(recovered.rstrip("/")) else recovered)
    return f"{shell_command('chown', '-R', '--', owner, path)} && {shell_command('chmod', '-R', 'u+rwX,go=', path)}"


def copy_data(recovered: str, place: str, replaced: str) -> str:
    """The command that makes the content of `place` that of the `recovered` directory.

    If `recovered` lies inside `place`, further arguments for `find` keep it from being moved away.
    """
    spared: tuple[str, ...] = ()
    if is_inside(recovered, place):
        top = Path(os.path.realpath(recovered)).relative_to(os.path.realpath(place)).parts[0]
        spared = "!", "-samefile", _argument(os.path.join(place, top))
    # mkdir does not follow a link to a directory that is missing.
    paths = Path(place), *Path(place).parents
    has_broken_link = any(os.path.islink(path) and not os.path.exists(path) for path in paths)
    make = shell_command("mkdir", "-p", _argument(os.path.realpath(place) if has_broken_link else place))
    return f"{make} && {_script(_COPY_DATA, _argument(recovered), _argument(place), replaced, *spared)}"


def unpack_files(packed: str, root: str, replaced: str) -> str:
    """The command that unpacks a tar file in `root`, and then deletes it. Both paths are absolute."""
    return f"{shell_command('mkdir', '-p', '-m', '700', replaced)} && {_script(_UNPACK, packed, root, replaced)}"


def _script(lines: tuple[str, ...], *arguments: str) -> str:
    return shell_command("sh", "-ec", "; ".join(lines), "sh", *arguments)


def _argument(path: str) -> str:
    """Make a path fit for a command: without a slash at its end, and with ./ where it could look like an option."""
    path = path.rstrip("/") or "/"
    return path if path[0].isalnum() or path[0] in "./" else f"./{path}"
