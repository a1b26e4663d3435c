"""Describe the data directories of nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from textwrap import wrap

import click

from ...datadir.data_owner import owner_of, product_of
from ...datadir.data_places import find_data
from ...datadir.diagnosis import Diagnosis
from ...datadir.inspect import Inspection, compare, has_several_voters, newest_of
from ...datadir.inspect import inspect as read
from ...driver import ROLE_NAMES
from ...errors import ExitCode
from ...output.console import Cell, Fields
from ...past.reach import Reach, reach_of
from ...sandbox.installed import installed_version
from ...system.atomic_file import cannot
from ...system.shell_command import shell_command
from ...wording import readable_size
from ..framework.call import Call
from ..framework.options import data_options, output_options
from ..framework.parsing import Command, Kind

_WIDTH = 79
_MOST_FILES = 10  # damaged files that are described


@click.command(cls=Command)
@click.argument("dir", type=Kind("DIR"), nargs=-1)
@output_options
@data_options
def inspect(call: Call, *directories: str, format: str | None) -> ExitCode:
    """Read the data directories of nodes, copies of them, or .tar.gz archives, without changing anything.

    A node may run: it is neither asked nor slowed. Shows the owner of the data, the last entry, the members, the
    databases, and any damage: whether the node starts, what is lost, and what to do. For several directories, it says
    which is the newest, and whether others contain something that it lacks. With -C, it finds the directory of a
    product on this machine. Exits with 1 if anything is damaged.

    Examples:
      dqshell inspect /var/lib/app/data
      sudo dqshell -C microk8s inspect
      dqshell inspect node1 node2 node3 -f json | jq -r '.[] | select(.newest) | .directory'
    """
    paths = directories or call.data_directories()
    console, cluster = call.console, call.product
    with find_data(paths) as places:
        inspections = []
        for place in places:
            console.progress(f"reading {place.shown}")
            try:
                inspections.append(read(place, installed_version, console.progress, cluster))
            except OSError as error:
                raise cannot("read", place.shown, error, sudo=True) from None
        reaches = [None if one.found.damage else reach_of(one.place.files) for one in inspections]
    newest = compare(inspections)
    if format is not None:
        rows = list(map(_row, inspections, reaches))
        console.show(list(rows[0]), [list(row.values()) for row in rows])
    else:
        for one, reach in zip(inspections, reaches, strict=True):
            for line in _lines(one, reach):
                console.line(line)
            console.line("")
        if len(inspections) > 1:
            for line in _comparison(inspections, newest):
                console.line(line)
        product = product_of(owner_of(newest.place.files), newest.found, newest.place.shown, cluster)
        if command := product.recover_command(newest.place.path):
            console.line("If a majority is lost for good, run this on the machine with the newest data:")
            console.line(f"  {command}")
    return ExitCode.FAILED if any(one.damage for one in inspections) else ExitCode.OK


def _row(one: Inspection, reach: Reach | None) -> dict[str, Cell]:
    found, member = one.found, one.member
    return {
        "directory": one.place.shown,
        "newest": one.newest,
        "id": str(member.id) if member else None,
        "address": member.address if member else None,
        "role": ROLE_NAMES[member.role] if member else None,
        "running": one.running,
        "term": found.metadata.term if found.metadata else None,
        "last_term": found.last.term,
        "last_index": found.last.index,
        "first_index": found.first,
        "members": [
            _object(id=str(each.id), address=each.address, role=ROLE_NAMES[each.role]) for each in one.found.members
        ],
        "snapshots": [
            _object(**{name: getattr(each, name) for name in ("file", "index", "size", "compressed", "wal", "sound")})
            for each in found.snapshots
        ],
        "databases": [_object(name=name, size=size) for name, size in sorted(one.databases.items())],
        "damage": [_diagnosis(each) for each in one.damage],
        "notes": [_diagnosis(each) for each in one.notes],
        "only_here": f"{one.alone[0]}-{one.alone[1]}" if one.alone else None,
        "starts": not one.start.fails_at,
        "certain_from": reach.certain if reach else None,
    }


def _object(**fields: str | int | None) -> Fields:
    return fields


def _diagnosis(one: Diagnosis) -> Fields:
    found = one.finding
    return _object(
        file=found.file, byte=found.at, kind=found.kind, what=found.what, means=one.means, advice=one.advice or None
    )


def _lines(one: Inspection, reach: Reach | None) -> Iterator[str]:
    found = one.found
    yield one.place.shown
    yield _fact("node", _node(one))
    unconfirmed = "; the last ones may be unconfirmed" if has_several_voters(found) else ""
    yield _fact("last entry", f"{found.last.index}, in term {found.last.term}{unconfirmed}")
    members = [
        (each.address, ROLE_NAMES[each.role], f"{each.id:x}", one.names.get(each.address, "")) for each in found.members
    ]
    yield from _facts("members", members)
    yield from _facts("databases", [(name, readable_size(size)) for name, size in sorted(one.databases.items())])
    yield from _facts("snapshots", _snapshots(one))
    yield _fact("log", _log(one))
    yield from _facts("past", [[line] for line in wrap(str(reach or ""), _WIDTH - len(_fact("", "")))])
    for note in one.notes:
        yield ""
        yield f"  note: {note.finding.file}" if note.finding.file else "  note"
        yield from _paragraph(f"{_sentence(note.finding.what)} {note.means} {note.advice}", "    ")
    by_file: dict[str, list[Diagnosis]] = {}
    for each in one.damage:
        by_file.setdefault(each.finding.file, []).append(each)
    for first, *more in islice(by_file.values(), _MOST_FILES):
        yield ""
        yield from _damage(first, len(more))
    if len(by_file) > _MOST_FILES:
        yield ""
        yield f"  DAMAGE in {len(by_file) - _MOST_FILES} more files; -f json lists all"
    if found.lost:
        yield ""
        yield f"  Lost: {found.lost.described()}"
    for dropped in found.dropped[:_MOST_FILES]:
        yield ""
        yield f"  Not in the log: {dropped.described()} of {dropped.file}"
    if any(each.is_loss for each in one.damage) and found.last.index:
        yield ""
        yield f"  To get the data out, up to entry {found.last.index}:"
        command = shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", one.place.shown)
        yield f"    {command}"


def _snapshots(one: Inspection) -> list[tuple[str, str, str]]:
    """The newest snapshots. Nodes keep two."""
    rows = []
    for each in one.found.snapshots[: -_MOST_FILES - 1 : -1]:
        flaw = "not for dqlite 1.18.3 and 1.18.4" if each.wal else ""
        rows.append((f"up to entry {each.index}", readable_size(each.size), flaw))
    return rows


def _node(one: Inspection) -> str:
    known = f"{one.member.address}, {ROLE_NAMES[one.member.role]}" if one.member else "unknown"
    if one.running:
        return f"{known}; RUNNING: {one.reason}"
    if one.running is None:
        return f"{known}; it runs, unless this is a copy: {one.reason}"
    return f"{known}; stopped"


def _log(one: Inspection) -> str:
    found = one.found
    segments = [each for each in found.segments if each.last >= each.first]
    if not segments:
        return "empty"
    size = readable_size(sum(each.end for each in segments))
    return f"entries {found.first} to {found.last.index}  {size} in {len(segments)} file{'s' * (len(segments) != 1)}"


def _fact(name: str, text: str) -> str:
    return f"  {name:<12}{text}"


def _facts(name: str, rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """A fact of several rows, whose cells are aligned."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for at, row in enumerate(rows):
        yield _fact("" if at else name, "  ".join(map(str.ljust, row, widths)).rstrip())


def _damage(one: Diagnosis, more: int) -> Iterator[str]:
    where = f", byte {one.finding.at}" if one.finding.at is not None else ""
    yield f"  DAMAGE in {one.finding.file}{where}{f', and in {more} more places' if more else ''}"
    yield from _paragraph(f"{_sentence(one.finding.what)} {one.means}", "    ")
    advice, *command = one.advice.split("\n")
    yield from _paragraph(advice, "    ")
    yield from (f"      {line}" for line in command)


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}."


def _paragraph(text: str, indent: str) -> list[str]:
    return wrap(text, _WIDTH, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False)


def _comparison(inspections: Sequence[Inspection], newest: Inspection) -> Iterator[str]:
    if all(one.newest for one in inspections):
        yield "All end with the same entry: none is newer."
    else:
        yield f"newest: {', '.join(one.place.shown for one in inspections if one.newest)}"
    sound = [one for one in inspections if not one.damage]
    if sound and any(one.newest and one.damage for one in inspections):
        yield f"newest without damage: {newest_of(sound).place.shown}"
    for one in inspections:
        if one.strange:
            yield f"{one.place.shown} has none of its members: it may belong to another cluster"
        elif one.alone:
            first, last = one.alone
            which = f"entries {first} to {last}" if last > first else f"entry {first}"
            yield f"{one.place.shown} has {which}, which the newest lacks: never confirmed by a majority"
        elif not one.newest:
            yield f"{one.place.shown} has nothing that the newest lacks"
