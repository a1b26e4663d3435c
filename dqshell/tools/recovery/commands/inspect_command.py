"""Describe the data directories of nodes.

This is the command `inspect`. node_data/inspection/ reads each directory into an `Inspection`, and this module prints
it: as a report for people, or with -f as one row. The report has the node, its log, its snapshots, and any damage with
its cure.

Before a recovery, the user must know which directory is the newest, so several are also compared. One may have entries
that the newest lacks, because they were never committed. Or their logs have "parted": they agree up to a recovery, or
the return to an older copy, and each side may have committed transactions of its own since then. In that case, neither
replaces the other.
"""

from collections.abc import Iterator, Sequence

import click

from ....cluster.status.naming import id_text
from ....commands.framework.call import Call
from ....commands.framework.options import data_options, output_options
from ....commands.framework.parsing import DIRECTORY, Command
from ....commands.framework.result import CommandResult
from ....data_directory.damage import entries
from ....driver.routing.advice.conflicts import HOW_TO_CHOOSE
from ....driver.routing.advice.finding import Fact, Finding
from ....driver.routing.advice.next_steps import choose
from ....errors.facts import ExitCode
from ....node_data.inspection.diagnosis import Diagnosis
from ....node_data.inspection.inspect import Inspection, compare, has_several_voters, newest_of
from ....node_data.inspection.inspect import inspect as read
from ....node_data.places.data_places import find_data
from ....node_data.replay.reach import LogReach, reach_of
from ....output.console import Cell, Fields
from ....output.wrapping import between_words, wrapped
from ....sandbox.node import installed_version
from ....shell_command import shell_command
from ....system.atomic_file import explained
from ....wire.messages import ROLE_NAMES
from ....wording import counted, readable_size

_WIDTH_COLUMNS = 80
_NOT_COMMITTED = "Unless the cluster was put back from an older copy, those changes were never committed"
_MAX_DESCRIBED_FILES = 10  # damaged files that are described
_SNAPSHOT_KEYS = ("file", "index", "size", "compressed", "wal", "sound")


@click.command(cls=Command)
@click.argument("dir", type=DIRECTORY, nargs=-1)
@click.option(
    "--directory",
    "more_directories",
    type=DIRECTORY,
    multiple=True,
    help="name a data directory, as the argument DIR does. You can repeat this option",
)
@output_options
@data_options
def inspect(call: Call, *directories: str, more_directories: list[str]) -> CommandResult:
    """Check a node's data directory for damage, without changing anything. DIR may also be a copy of the directory, or
    a .tar.gz or .tar.zst file of it. With -C, dqshell finds the directory of an application on this machine.

    The exit code is 1 if there is damage. If you name several directories, dqshell also tells you which of them has the
    newest data.

    Examples:
      dqshell inspect /var/lib/app/data
      sudo dqshell -C microk8s inspect
      dqshell inspect node1 node2 node3
      dqshell inspect node? -f json | jq -r '.[] | select(.newest) | .directory'

    The output shows which node the data belongs to, the last entry of its log, the members of the cluster, and the
    databases. For each kind of damage, the output says whether the node can still start, which data is lost, and what
    you should do.

    To prepare a recovery, name the directories of all nodes. dqshell reports which directory is the newest, and whether
    the others contain anything that the newest one lacks. If an earlier recovery, or the return to an older copy, has
    split the logs into two different histories, dqshell counts the transactions that exist in only one of the two.

    You do not have to stop the node, because `inspect` only reads its files.
    """
    paths = [*directories, *more_directories] or call.data_directories()
    console = call.console
    with find_data(paths) as places:
        inspections = []
        for place in places:
            console.progress(f"reading {place.shown}")
            with explained("read", place.shown, sudo=True):
                inspections.append(read(place, installed_version, console.progress, call.application))
        reaches = [_reach(inspection) for inspection in inspections]
        newest = compare(inspections)
    lines: list[str] = []
    for inspection, reach in zip(inspections, reaches, strict=True):
        lines += [*_report(inspection, reach), ""]
    if len(inspections) > 1:
        for line in _describe_differences(inspections, newest):
            lines.append(between_words(line, console.environment.width) if console.on_terminal else line)
    command = newest.application.recover_command(newest.place.path)
    if command and not any(inspection.parting for inspection in inspections):
        lines += ["If a majority is lost for good, run this on the machine with the newest data:", f"  {command}"]
    rows = list(map(_row, inspections, reaches, strict=False))
    is_damaged = any(inspection.damage for inspection in inspections)
    return CommandResult(rows, list(rows[0]), lines, exit_code=ExitCode.FAILED if is_damaged else ExitCode.OK)


def _reach(inspection: Inspection) -> LogReach | None:
    """How far back the history of a directory goes; None if that is unknown."""
    if inspection.directory.damage:  # then the names of the files do not tell which entries can be read
        return None
    return reach_of(inspection.place.files)


def _row(inspection: Inspection, reach: LogReach | None) -> dict[str, Cell]:
    """The row for one directory, if a format is chosen. All rows have the same columns."""
    directory = inspection.directory
    node: dict[str, Cell] = {"id": None, "address": None, "role": None}
    if own := inspection.member:
        node.update(member_fields(own.id, own.address, own.role))
    only_here = None
    if inspection.alone:
        first, last = inspection.alone
        only_here = f"{first}-{last}"
    databases: list[Fields] = [{"name": name, "size": size} for name, size in sorted(inspection.databases.items())]
    return {
        "directory": inspection.place.shown,
        "newest": inspection.newest,
        **node,
        "running": inspection.running,
        "term": directory.metadata.term if directory.metadata else None,
        "last_term": directory.last.term,
        "last_index": directory.last.index,
        "first_index": directory.first,
        "members": [member_fields(member.id, member.address, member.role) for member in inspection.members],
        "snapshots": [{key: getattr(snapshot, key) for key in _SNAPSHOT_KEYS} for snapshot in directory.snapshots],
        "databases": databases,
        "damage": [_diagnosis_fields(diagnosis) for diagnosis in inspection.damage],
        "notes": [_diagnosis_fields(note) for note in inspection.notes],
        "only_here": only_here,
        "starts": not inspection.start.fails_at,
        "certain_from": reach.certain if reach else None,
    }


def member_fields(id: int, address: str, role: int) -> Fields:
    # The id is a text, because readers of JSON round numbers of 64 bits.
    return {"id": str(id), "address": address, "role": ROLE_NAMES[role]}


def _diagnosis_fields(diagnosis: Diagnosis) -> Fields:
    finding = diagnosis.finding
    return {
        "file": finding.file,
        "byte": finding.at,
        "kind": finding.kind,
        "what": finding.what,
        "means": diagnosis.means,
        "advice": diagnosis.advice or None,
    }


def _report(inspection: Inspection, reach: LogReach | None) -> Iterator[str]:
    """Yield the report on one directory, line by line."""
    directory = inspection.directory
    yield f"{inspection.place.shown}: {'DAMAGED' if inspection.damage else 'no damage found'}"
    yield from _labelled_text("node", _describe_node(inspection))
    last_entry = f"{directory.last.index}, in term {directory.last.term}"
    if has_several_voters(directory):
        last_entry += "; the newest entries may be uncommitted"
    yield _labelled_line("last entry", last_entry)
    members = [
        (member.address, ROLE_NAMES[member.role], id_text(member.id), inspection.names.get(member.address, ""))
        for member in inspection.members
    ]
    yield from _labelled_rows("members", members)
    databases = [(name, readable_size(size)) for name, size in sorted(inspection.databases.items())]
    yield from _labelled_rows("databases", databases)
    yield from _labelled_rows("snapshots", _snapshot_rows(inspection))
    yield _labelled_line("log", _describe_log(inspection))
    yield from _labelled_text("past", str(reach or ""))
    for note in inspection.notes:
        yield ""
        yield f"  note: {note.finding.file}" if note.finding.file else "  note"
        yield from _paragraph(f"{_sentence(note.finding.what)} {note.means} {note.remedy}", "    ")
        yield from (f"      {line}" for line in note.to_type)
    yield from _damage_and_losses(inspection)


def _damage_and_losses(inspection: Inspection) -> Iterator[str]:
    """Yield the lines about damaged files, the entries that are lost, and how to save the rest.

    Each damaged file has its own advice, of which `choose` keeps only what is to be done next. If the logs have parted,
    it keeps none, because the user must first choose a side.
    """
    directory = inspection.directory
    by_file: dict[str, list[Diagnosis]] = {}
    for diagnosis in inspection.damage:
        by_file.setdefault(diagnosis.finding.file, []).append(diagnosis)
    described = list(by_file.values())[:_MAX_DESCRIBED_FILES]
    findings = [
        Finding(first.finding.what, first.advice, inspection.place.shown, first.fact) for first, *_ in described
    ]
    if inspection.parting:
        findings.append(Finding(str(inspection.parting), fact=Fact.CONFLICT))  # see `_describe_differences`
    # The finding about parted logs belongs to no file. It comes last, so `zip` drops it.
    for (first, *more), chosen in zip(described, choose(findings), strict=False):
        yield ""
        yield from _describe_damage(first, len(more), chosen.step)
    if len(by_file) > _MAX_DESCRIBED_FILES:
        yield ""
        yield f"  DAMAGE in {counted(len(by_file) - _MAX_DESCRIBED_FILES, 'more file')}; -f json lists all"
    if directory.lost:
        yield ""
        yield f"  Lost: {directory.lost.described()}"
    for dropped in directory.dropped[:_MAX_DESCRIBED_FILES]:
        yield ""
        yield f"  Not in the log: {dropped.described()} of {dropped.file}"
    if any(diagnosis.is_loss for diagnosis in inspection.damage) and directory.last.index:
        yield ""
        yield f"  To back up the readable data, up to entry {directory.last.index}:"
        command = shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", inspection.place.shown)
        yield f"    {command}"


def _snapshot_rows(inspection: Inspection) -> list[tuple[str, str, str]]:
    """The rows for the snapshots, newest first. Nodes keep two."""
    rows = []
    for snapshot in reversed(inspection.directory.snapshots[-_MAX_DESCRIBED_FILES:]):
        flaw = "dqlite 1.18.3 and 1.18.4 cannot load it" if snapshot.wal else ""
        rows.append((f"up to entry {snapshot.index}", readable_size(snapshot.size), flaw))
    return rows


def _describe_node(inspection: Inspection) -> str:
    """Say which node the directory belongs to, and whether it runs. `inspection.running` is None if that is unclear."""
    known = "unknown"
    if inspection.member:
        known = f"{inspection.member.address}, {ROLE_NAMES[inspection.member.role]}"
    if inspection.running:
        return f"{known}; RUNNING: {inspection.reason}"
    if inspection.running is None:
        return f"{known}; the node is running ({inspection.reason}), unless this directory is a copy"
    return f"{known}; stopped"


def _describe_log(inspection: Inspection) -> str:
    """Say which entries the segments have, and how large they are."""
    directory = inspection.directory
    segments = [segment for segment in directory.segments if segment.last >= segment.first]
    if not segments:
        return "empty"
    size = readable_size(sum(segment.end for segment in segments))
    span = f"entries {directory.first} to {directory.last.index}"
    if directory.first > directory.last.index:  # all of them are behind a gap or damage
        span = "no usable entries"
    return f"{span}  {size} in {counted(len(segments), 'file')}"


def _labelled_line(label: str, text: str) -> str:
    return f"  {label:<12}{text}"


def _labelled_text(label: str, text: str) -> list[str]:
    return wrapped(text, _WIDTH_COLUMNS, _labelled_line(label, ""), _labelled_line("", ""))


def _labelled_rows(label: str, rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """Yield a line for each row, with aligned cells. Only the first line has the label."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        yield _labelled_line(label, "  ".join(map(str.ljust, row, widths, strict=False)).rstrip())
        label = ""


def _describe_damage(diagnosis: Diagnosis, more: int, step: str) -> Iterator[str]:
    """Describe the first damage in a file. `more`: the number of other damaged places in it."""
    title = f"  DAMAGE in {diagnosis.finding.file}"
    if diagnosis.finding.at is not None:
        title += f", byte {diagnosis.finding.at}"
    if more:
        title += f", and in {counted(more, 'more place')}"
    yield title
    yield from _paragraph(f"{_sentence(diagnosis.finding.what)} {diagnosis.means}", "    ")
    remedy, *to_type = step.split("\n")
    yield from _paragraph(remedy, "    ")
    for line in to_type:  # not wrapped, so that it can be copied
        yield f"      {line}"


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}."


def _paragraph(text: str, indent: str) -> list[str]:
    return wrapped(text, _WIDTH_COLUMNS, indent, indent)


def _describe_differences(inspections: Sequence[Inspection], newest: Inspection) -> Iterator[str]:
    """Yield the lines that say which directory is the newest, and how each other one differs from it."""
    if partings := [inspection.parting for inspection in inspections if inspection.parting]:
        surest = max(partings, key=lambda parting: parting.is_certain)
        yield f"These logs {surest}, so each side may have changes that the other side lacks."
        yield from _own_parts(inspections, newest.place.shown)
        yield "Each side may have committed its own transactions, and the two sides cannot be merged."
        yield HOW_TO_CHOOSE
        yield "Keep every directory. To see what each side has changed, run:"
        yield f"  {shell_command('dqshell', 'history', '--directory', 'DIR')}"
        return
    if all(inspection.newest for inspection in inspections):
        yield "All directories end with the same entry, so none is newer."
    else:
        yield f"newest: {', '.join(inspection.place.shown for inspection in inspections if inspection.newest)}"
    sound = [inspection for inspection in inspections if not inspection.damage]
    if sound and any(inspection.newest and inspection.damage for inspection in inspections):
        yield f"newest without damage: {newest_of(sound).place.shown}"
    yield from _own_parts(inspections, "the newest")


def _own_parts(inspections: Sequence[Inspection], newest: str) -> Iterator[str]:
    """Yield what each directory has on its own. `newest`: how to call the one with the highest term.

    These attributes of an inspection decide what is said:

        parting     where its log has parted from another at a recovery; `own_part` describes what follows there
        is_foreign  it has no member in common with the newest directory
        alone       the first and the last of its entries that the newest directory lacks
    """
    for inspection in inspections:
        shown = inspection.place.shown
        if inspection.parting:
            yield f"{shown} {'has' if inspection.parting.is_certain else 'may have'} {inspection.own_part}"
        elif inspection.is_foreign:
            yield f"{shown} may belong to another cluster: it has no member in common with {newest}"
        elif inspection.alone:
            own = entries(*inspection.alone)
            yield f"{shown} has {own}, which {newest} lacks. {_NOT_COMMITTED}"
        elif not inspection.newest and inspection.is_too_old:
            yield f"{shown} is too old to be compared with {newest}, whose log begins after its last entry"
        elif not inspection.newest:
            yield f"{shown} has nothing that {newest} lacks"
