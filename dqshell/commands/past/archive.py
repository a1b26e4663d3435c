"""Keep an archive of a cluster's data, from which any moment can be rebuilt."""

from __future__ import annotations

import os
from contextlib import ExitStack
from time import localtime, monotonic, strftime, time

import click

from ...archive.checking import check_archive
from ...archive.copying import Copied, copy_new
from ...archive.store import Store
from ...config.schema import number
from ...datadir.data_places import find_data
from ...datadir.packed import PackedFolder, is_packed
from ...draft import explained
from ...errors import ConfigurationError, Error, ExitCode, InterfaceError
from ...interrupts import sleep
from ...output.console import Console
from ...past.times import SECONDS
from ..data.copies import only_one
from ..datadir.inspection import readable_size
from ..framework.call import Call
from ..framework.options import data_options
from ..framework.parsing import Command, Kind

_SETTLED = 0.1  # seconds; several writes in less time may leave the same time


@click.command(cls=Command)
@click.argument("dir", type=Kind("DIR"), metavar="[DIR]")
@click.argument("to", type=Kind("TO"), required=False, metavar="TO")
@click.option("--every", type=Kind("SECONDS", number(1, of=int).parse), help="go on, and copy what is new so often")
@click.option("--keep", type=Kind("AGE"), help="remove what is older, such as 30d, 8w or 12h")
@click.option("--verify", is_flag=True, help="check that every moment in the archive TO can be rebuilt")
@data_options
def archive(call: Call, *words: str, every: int | None, keep: str | None, verify: bool) -> ExitCode:
    """Copy what is new in the data directory of a node to the folder TO, and describe TO in one line.

    The node may run; it is not asked. Run it regularly, or use --every: nodes remove entries after some time. Exits
    with 1 if that happened before they were copied.

    TO can be read like a node's directory. For a database as it was at any time, use `dqshell backup` with --directory
    and --at.

    Examples:
      dqshell archive /var/lib/app/data /backup/app --keep 30d
      sudo dqshell -C microk8s archive /backup/microk8s --every 60
      dqshell archive --verify /backup/app
    """
    console, to = call.console, words[-1]
    if verify:
        if len(words) != 1 or every or keep:
            raise InterfaceError("--verify takes one folder, and no other option")
        return _verify(console, to)
    age = None if keep is None else _seconds(keep)
    directory = words[0] if len(words) == 2 else call.data_directories()[0]
    if every is None:
        return _archive(console, directory, to, age)
    seen: object = None
    while True:  # until the user stops it
        begun = monotonic()
        try:
            state = _state(directory)
            if state is None or state != seen:
                _archive(console, directory, to, age)
                seen = state
        except InterfaceError:
            raise
        except Error as error:  # the next attempt follows
            console.error(error)
        console.flush()
        sleep(max(begun + every - monotonic(), 0.0))


def _archive(console: Console, directory: str, to: str, keep: float | None) -> ExitCode:
    """Copy what is new, remove what is older than `keep` seconds, and describe the archive.

    Returns FAILED if it lacks something. Raises Error.
    """
    with ExitStack() as stack:
        place = only_one(stack.enter_context(find_data([directory])), directory)
        if not place.path or is_packed(place.path):
            raise ConfigurationError(f"{directory} is not the data directory of a node")
        if os.path.realpath(to).startswith(os.path.join(os.path.realpath(place.path), "")):
            raise ConfigurationError(f"{to} is inside {directory}, and would be lost with it")
        store = stack.enter_context(Store(to))
        copied = Copied()
        try:
            copy_new(place, store, copied)
        finally:
            for note in copied.notes:
                console.notice(note)
            for lack in copied.lacks:
                console.say(f"warning: {lack}")
        with explained("write", to):
            store.tidy()
            if keep is not None:
                store.remove_before(time() - keep)
            size = store.size()
            oldest = store.files.runs()[0][0]
            bases = store.files.snapshots() if oldest.first > 1 else []  # earlier moments cannot be rebuilt
            marks = store.files.marks(bases[0].file if bases else oldest.file)
    last = store.last
    assert last
    first = f"from {_shown(marks[0].time)} " if marks else ""
    console.line(f"{to}: {first}to {_shown(last.time)}, entry {last.entry}, {readable_size(size)}; {copied.new} new")
    return ExitCode.FAILED if copied.lacks else ExitCode.OK


def _state(directory: str) -> object:
    """What is different as soon as the node has written anything; None if it is writing now."""
    with find_data([directory]) as places:
        files = places[0].files
        try:
            found = [(name, files.modified(name)) for name in files.names()]
        except OSError:
            return None
    return found if time() - max([when for _, when in found], default=0.0) > _SETTLED else None


def _verify(console: Console, path: str) -> ExitCode:
    """Check everything in an archive. Returns FAILED if anything is damaged or missing. Raises Error."""
    if not is_packed(path):
        raise Error(f"{path} is not an archive")
    problems: list[str] = []
    with explained("read", path):
        for first, last, begin, end in check_archive(PackedFolder(path), problems, console.progress):
            span = f"entries {first} to {last}, {_shown(begin)} to {_shown(end)}"
            console.line(f"{path}: every moment can be rebuilt: {span}")
    for problem in problems:
        console.say(f"warning: {problem}")
    return ExitCode.FAILED if problems else ExitCode.OK


def _shown(time: float) -> str:
    return strftime("%Y-%m-%d %H:%M:%S", localtime(time))


def _seconds(text: str) -> float:
    """The seconds in a duration like 30d. Raises InterfaceError."""
    number, unit = text[:-1], text[-1:].lower()
    if not (number.isascii() and number.isdigit()) or unit not in SECONDS or not int(number):
        raise InterfaceError(f"--keep: expected a duration like 12h, 30d or 8w, not {text!r}")
    return float(int(number) * SECONDS[unit])
