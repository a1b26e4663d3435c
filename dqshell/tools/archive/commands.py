"""Keep an archive of a cluster's data, for point-in-time recovery.

A node deletes old segments of its log, and with them the means to rebuild an earlier state. The command `archive`
copies new entries and snapshots to a folder before that happens. copying.py does the work. This module runs it once or
regularly, and describes or verifies the archive.

If the runs are too far apart, the archive gets a gap. Suppose that it ends with entry 5000, and the node's log begins
with 7001 by the next run. Then no state in between can be restored. Each run fails from then on, until the user accepts
the gap.

The archive also keeps "the member's files": those, such as certificates, that the application needs to bring this
member back on a new machine.
"""

import gc
import json
import os
import re
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from time import time
from typing import NoReturn

import click

from ...applications import PLAIN, Application, by_name
from ...commands.data.arguments import only_one
from ...commands.framework.call import Call
from ...commands.framework.options import data_options, one_of, yes_option
from ...commands.framework.parsing import DIRECTORY, Command, PathKind, ValueKind
from ...commands.framework.result import CommandResult, Row
from ...config.setting_keys import number
from ...data_directory.damage import entries
from ...errors import ConfigurationError, Error, InterfaceError
from ...errors.facts import ExitCode
from ...node_data.places.data_places import find_data
from ...node_data.places.packed import PackedFolder, is_packed
from ...node_data.replay.reach import shown_time
from ...node_data.replay.timed_log import caveats_about
from ...output.console import Console
from ...render.value_text import sanitize
from ...shell_command import shell_command
from ...system import clock
from ...system.atomic_file import explained
from ...system.deadline import Deadline
from ...wording import counted, listed, readable_size
from ..recovery.saved_member import SavedMember, UnusableMember, lacking_files, read_member
from .checking import ArchiveProblems, check_archive
from .copying import CopyReport, copy_new
from .member import FlawedMember, LiveMember, MemberNotes, notes_on_flaws
from .retention import remove_old, why_too_seldom
from .store import MOVE_IT, ArchiveStore, note_run
from .summary import ArchiveSummary, accept, summarize_archive

_FILE_TIME_RESOLUTION_SECONDS = 0.1  # several writes in less time may leave the same time
_UNITS = (
    (1, "s sec second seconds"),
    (60, "m min minute minutes"),
    (3600, "h hour hours"),
    (86400, "d day days"),
    (7 * 86400, "w week weeks"),
    (31 * 86400, "mo month months"),  # the longest, so that nothing goes too early
    (366 * 86400, "y year years"),
)


@click.command(cls=Command)
@click.argument("dir", type=DIRECTORY, required=False)
@click.argument("to", type=PathKind("TO", DIRECTORY.refusal), required=False, metavar="TO")
@click.option("--directory", type=DIRECTORY, help="name the data directory to read, as the argument DIR does")
@click.option(
    "--every",
    type=ValueKind("SECONDS", number(1, of=int).parse),
    help="keep running, and copy the new entries at this interval",
)
@click.option(
    "--keep",
    type=ValueKind("AGE"),
    help="keep only the history of this period, such as 12h, 30d, 8w or 6mo. Older history is removed",
)
@click.option("--with-keys", is_flag=True, help="also keep the member's private keys and other secret files")
@click.option("--verify", is_flag=True, help="check that every point in time in the archive TO can be restored")
@click.option(
    "--status", is_flag=True, help="describe the archive TO without copying anything, and exit with 1 if it has a gap"
)
@click.option(
    "--accept-gaps",
    is_flag=True,
    help="accept the gaps that the archive TO has now, so that they no longer cause the exit code 1",
)
@click.option("-f", "--format", "form", type=one_of("text|json|prometheus"), help="print the status in this format")
@yes_option
@data_options
def archive(
    call: Call,
    *words: str,
    directory: str | None,
    every: int | None,
    keep: str | None,
    with_keys: bool,
    verify: bool,
    status: bool,
    accept_gaps: bool,
    form: str | None,
) -> CommandResult | ExitCode:
    """Keep a continuous backup, by copying what is new in the data directory DIR to the folder TO. The node may be
    running, because only its files are read.

    Nodes delete old entries from their log, so run this command regularly, or use --every. Each run prints the period
    that the archive can restore.

    Examples:
      dqshell archive /var/lib/app/data /backup/app --keep 30d
      sudo dqshell -C microk8s archive /backup/microk8s --every 60 --with-keys
      dqshell archive --verify /backup/app
      dqshell archive --status /backup/app -f prometheus
      dqshell archive --accept-gaps /backup/app

    To restore a database as it was at a certain time, run `dqshell backup` with `--directory TO` and --at. Other
    commands can also read TO as if it were a node's data directory.

    If a node deletes entries before they were archived, the archive has a gap, and cannot restore the times within that
    gap. The exit code is 1 on every run, until you accept the gap with --accept-gaps.

    A spare receives no data, so archive a voter or a stand-by. The exit code is 1 if the node has nothing new, and
    its application's list of members, such as cluster.yaml, calls it a spare. Without such a list, dqshell cannot tell.

    The archive also keeps the files by which the application identifies this member, such as certificates. To rebuild
    the member on a new machine, you also need its private keys. Add them to the archive with --with-keys, or save them
    elsewhere.

    If one of the member's identifying files is lost or damaged, the archive keeps its earlier copy of that file, and
    the exit code is 1.

    With --verify, the exit code is 1 if the archive lacks the identifying files, but not if it only lacks the keys.

    The option -q hides reminders about the identifying files, such as that the archive lacks the private keys. It does
    not hide the warning that you have given --with-keys, but no usable keys were saved.
    """
    if form == "json":
        call.values["format"] = form  # the other forms are no formats of results
    console = call.console
    modes = {"--verify": verify, "--status": status, "--accept-gaps": accept_gaps}
    words = _folders(words, directory, copies=not any(modes.values()))
    to = words[-1]
    if given := [option for option, is_given in modes.items() if is_given]:
        asks_to_copy = len(words) != 1 or every or keep or with_keys
        if asks_to_copy or len(given) > 1 or (verify and form == "prometheus"):
            raise InterfaceError(
                f"{given[0]} takes only one folder, which is the archive. Leave out the options for copying, and "
                "those for other tasks"
            )
        _require_archive(to)
        if verify:
            return _verify(call, to)
        if accept_gaps:
            _accept_gaps(console, to)
        return _describe(console, to, form, copied=None)
    age = None if keep is None else _read_duration(keep)
    directory = words[0] if len(words) == 2 else call.data_directories()[0]
    if every is not None:
        _archive_regularly(call, directory, to, age, every, form)
    return _describe(console, to, form, _archive(call, directory, to, age, every=None))


def _folders(words: tuple[str, ...], directory: str | None, copies: bool) -> tuple[str, ...]:
    """The arguments, with --directory as the first. Raises InterfaceError.

    If the command `copies`, the archive must be named as an argument. Otherwise, the data directory of --directory
    would be taken for the archive, and be written to.
    """
    folders = words if directory is None else (directory, *words)
    if len(folders) not in (1, 2) or (copies and not words):
        usage = shell_command("dqshell", "archive", "--", directory or "DIR", "TO")
        raise InterfaceError("name one data directory, and the folder of the archive", advice=f"Type:\n  {usage}")
    return folders


def _require_archive(path: str) -> None:
    if not is_packed(path):
        if not os.path.isfile(path):  # perhaps it is missing, or cannot be read
            with explained("read", path, sudo=True):
                os.listdir(path)
        raise Error(f"{path} is not an archive")


def _archive_regularly(
    call: Call, directory: str, to: str, age: float | None, every: int, form: str | None
) -> NoReturn:
    """Copy what is new `every` so many seconds, until the user stops it. Raises InterfaceError.

    A run is skipped if the node's files have not changed. `seen` is their state from before the last run, or None if
    the next run must not be skipped.
    """
    console = call.console
    seen: object = None
    while True:
        next_run = Deadline(every)
        try:
            state = _directory_state(directory, call.application)
            if state is None or state != seen:
                gc.collect()  # the last run has left large buffers, in too few objects to start the collector
                copied = _archive(call, directory, to, age, every)
                _describe(console, to, form, copied)
                seen = None if copied.is_left_behind else state  # a spare's files stay the same as it falls behind
            else:  # nothing is new, but monitoring must see that the archive is up to date
                note_run(to)
        except InterfaceError:  # wrong usage, which no later attempt mends
            raise
        except Error as error:  # the next attempt follows
            console.error(error)
        console.flush()
        clock.sleep(next_run.left)


def _archive(call: Call, directory: str, to: str, keep: float | None, every: int | None) -> CopyReport:
    """Copy what is new, and remove what is older than `keep` seconds. Raises Error.

    `note_run` records the time of the run in the archive, for monitoring. The result, `copied`, has these attributes:

        lacks           the warnings about entries that could not be copied
        is_left_behind  the node gets no changes, as is the case for a spare
        is_stalled      the node is left behind and had nothing new, although the cluster may have gone on
    """
    console = call.console
    with ExitStack() as stack:
        place = only_one(stack.enter_context(find_data([directory])), directory)
        if not place.path or is_packed(place.path):
            raise ConfigurationError(f"{directory} is not the data directory of a node")
        if os.path.realpath(to).startswith(os.path.join(os.path.realpath(place.path), "")):
            raise ConfigurationError(
                f"the archive {to} is inside the data directory {directory}, and would be lost with it. Name a folder "
                "outside the data directory"
            )
        store = stack.enter_context(ArchiveStore(to))
        copied = CopyReport()
        previous_last = store.last.entry if store.last else None
        oldest = 0.0 if keep is None else time() - keep
        try:
            copy_new(place, store, copied, oldest, console.progress)
        finally:  # what was copied before an error stays, so its notes count
            console.progress("")
            for note in copied.notes:
                console.notice(note)
            for lack in copied.lacks:
                console.warning(lack)
        assert store.last
        for caveat in caveats_about(place):  # there is one if the node gets no changes
            copied.is_left_behind = True
            console.warning(caveat)
            console.tell("hint", "Keep an archive on the machine of a voter or a stand-by.", shown=True)
        if copied.is_stalled:  # keep the old time of the last run, so that monitoring raises an alert
            stack.callback(note_run, to, store.last_run)
        if why := why_too_seldom(place.files, every, store.last.entry, previous_last):
            console.tell("warning", why, shown=not copied.lacks)
        with explained("write", to):
            store.tidy()
            if keep is not None and (removal := remove_old(store, oldest, keep)):
                console.notice(removal)
        _keep_member(console, LiveMember(place.path, call.application), to, call.values["with_keys"])
    if not copied.is_stalled:
        note_run(to)
    return copied


def _keep_member(console: Console, member: LiveMember, to: str, with_keys: bool) -> None:
    """Save the member's files in the archive. Raises Error if one of them is flawed.

    If the files cannot be saved for another reason, that is an error only with --with-keys. So a user who may read only
    the data directory can still archive that.
    """
    try:
        notes = member.keep_in(to, with_keys)
    except Error as error:
        problem = f"the entries were copied, but not the member's certificates and settings: {error.message}"
        if isinstance(error, FlawedMember):
            problem = f"the entries were copied, but some of the application's files are unusable: {error.message}"
        if with_keys or isinstance(error, FlawedMember):
            raise Error(problem, advice=error.advice) from None
        console.reminder(problem, error.advice)
    else:
        _tell_notes(console, notes)


def _tell_notes(console: Console, notes: MemberNotes) -> None:
    for warning in notes.warnings:
        console.warning(warning)
    for reminder in notes.reminders:
        console.reminder(reminder)


def _accept_gaps(console: Console, to: str) -> None:
    """Accept the present gaps of an archive, and say which they are. Raises Error."""
    with explained("read", to):
        overview = summarize_archive(PackedFolder(to))
    if not overview.gaps:
        console.notice(f"{to} has no gap")
        return
    if overview.parts[-1].base is None:  # no state after the last gap can be rebuilt
        again = shell_command("dqshell", "archive", "DIR", to)
        raise Error(
            f"the gap was not accepted: {to} has no snapshot after the gap, so the current state cannot be restored",
            advice=f"When the node has written its next snapshot, run `{again}` again to copy it. Then accept the gap.",
        )
    accept(to, overview.gaps)
    for gap in overview.gaps:
        console.notice(f"accepted a gap in the archive: it lacks {entries(*gap)}")


def _advise_on_gaps(console: Console, to: str, overview: ArchiveSummary) -> None:
    if len(overview.accepted) < len(overview.gaps):
        command = shell_command("dqshell", "archive", "--accept-gaps", "--", to)
        console.tell(
            "hint",
            "To fill a gap, archive another node that still has the missing entries. If no node has them, accept the "
            f"gap with:\n  {command}",
            shown=True,
        )


def _describe(console: Console, to: str, form: str | None, copied: CopyReport | None) -> ExitCode:
    """Describe an archive, after a run or by itself. Returns FAILED if it lacks something. Raises Error."""
    with explained("read", to):
        overview = summarize_archive(PackedFolder(to))
    unaccepted = [gap for gap in overview.gaps if gap not in overview.accepted]
    for gap in unaccepted:
        if copied is None or copied.gap != gap[0]:  # if this run has found the gap, it has warned of it already
            console.warning(f"the archive has a gap: it lacks {entries(*gap)}")
    _advise_on_gaps(console, to, overview)
    if form == "prometheus":
        for line in _metrics(to, overview):
            console.line(line)
    elif form == "json":
        console.line(json.dumps({"archive": to, **{name: value for name, _, value in _figures(overview)}}))
    else:
        summary = _summary_line(overview) + (f"; {copied.new} new" if copied else "")
        is_too_long = console.on_terminal and len(f"{to}: {summary}") >= console.environment.width
        for line in [f"{to}:", summary] if is_too_long else [f"{to}: {summary}"]:
            console.paragraph(line)
    if unaccepted or (copied and (copied.lacks or copied.is_stalled)):
        return ExitCode.FAILED
    return ExitCode.OK


def _summary_line(overview: ArchiveSummary) -> str:
    """Describe the part of an archive after its last gap in one line.

    The part's first entries may be good only for reading the history. `part.base` is the first entry whose state can be
    rebuilt, usually that of a snapshot; None if there is none. `since` is the time of that entry, and `begun` and
    `until` are the times of the part's first and last entry.
    """
    part = overview.parts[-1]
    span = "the current state cannot be restored until the node's next snapshot has been archived"
    if part.base:
        span = f"from {shown_time(part.since)} to {shown_time(part.until)}"
    if part.since - part.begun >= 1:
        span += f" (history since {shown_time(part.begun)})"
    gaps = f", after {counted(len(overview.gaps), 'gap')}" if overview.gaps else ""
    return f"{span}, entry {part.last}{gaps}, {readable_size(overview.size)}"


def _figures(overview: ArchiveSummary) -> list[tuple[str, str, float]]:
    """Return the name, the help text and the value of each figure, for JSON and for Prometheus."""
    part = overview.parts[-1]
    missing = sum(last - first + 1 for first, last in overview.gaps)
    return [
        ("age_seconds", "Age of the archive's last entry.", round(max(time() - part.until, 0.0), 3)),
        (
            "span_seconds",
            "Length of the newest period that the archive can restore without a gap.",
            round(overview.span, 3),
        ),
        ("gaps", "Number of gaps (ranges of missing entries) in the archive.", len(overview.gaps)),
        ("missing_entries", "Number of entries that are missing in the archive's gaps.", missing),
        ("last_entry", "Index of the archive's last entry.", part.last),
        ("last_entry_timestamp_seconds", "When the archive's last entry was written.", round(part.until, 3)),
        ("last_run_timestamp_seconds", "When the node was last compared with the archive.", round(overview.checked, 3)),
        ("size_bytes", "Total size of the archive's files.", overview.size),
        (
            "accepted_gaps",
            "Number of the archive's gaps that a user has accepted with --accept-gaps.",
            len(overview.accepted),
        ),
    ]


def _metrics(to: str, overview: ArchiveSummary) -> Iterator[str]:
    """Yield the figures in the text format of Prometheus."""
    # Prometheus escapes quotes and backslashes in a label as JSON does.
    label = json.dumps(sanitize(os.path.abspath(to)), ensure_ascii=False)
    for name, help, value in _figures(overview):
        yield f"# HELP dqlite_archive_{name} {help}"
        yield f"# TYPE dqlite_archive_{name} gauge"
        yield f"dqlite_archive_{name}{{archive={label}}} {value}"


def _directory_state(directory: str, named: str | None) -> object:
    """Return a value that changes as soon as the node has written anything; None if it is writing now."""
    with find_data([directory]) as places:
        files = places[0].files
        try:
            times = [(name, files.modified(name)) for name in files.names()]
            if files.path:
                times += LiveMember(files.path, named).times()
        except OSError:
            return None
    last_write = max([when for _, when in times], default=0.0)
    if time() - last_write <= _FILE_TIME_RESOLUTION_SECONDS:
        return None
    return times


def _verify(call: Call, path: str) -> CommandResult:
    """Check everything in an archive. It fails if anything is damaged or missing. Raises Error."""
    console = call.console
    problems = ArchiveProblems()
    restorable = []
    with explained("read", path):
        for first, last, begin, end in check_archive(PackedFolder(path), problems, console.progress):
            span = f"entries {first} to {last}, {shown_time(begin)} to {shown_time(end)}"
            call.tell(f"{path}: every point in time can be restored: {span}", wraps=True)
            restorable.append({"first_entry": first, "last_entry": last})
        application = _verify_member(call, path, problems)
    for notice in dict.fromkeys(problems.unchecked):
        console.notice(notice)
    for problem in dict.fromkeys(problems.texts):
        console.warning(problem)
    with suppress(OSError):  # damage has been reported above
        _advise_on_gaps(console, path, summarize_archive(PackedFolder(path)))
    if problems.has_damaged_file:
        console.tell("hint", MOVE_IT, shown=True)
    return CommandResult.record(
        archive=path,
        sound=not problems.texts,
        restorable=restorable,
        problems=list(dict.fromkeys(problems.texts)),
        unchecked=list(dict.fromkeys(problems.unchecked)),
        application=application,
    ).with_exit_code(ExitCode.FAILED if problems.texts else ExitCode.OK)


def _tell_member_is_saved(call: Call, path: str, application: Application, address: str) -> None:
    member = f"the member {address}" if address else "its server"
    if application.files.is_tested:
        call.tell(f"{path}: {application.title} can be brought back, with the files of {member}", wraps=True)
    else:
        call.tell(
            f"{path}: the archive has the files of {member}, such as its certificates and settings. The authors "
            "of dqshell have never tested whether these files and the databases are enough to bring "
            f"{application.title} back",
            wraps=True,
        )
    whose = "the program that runs the node" if application is PLAIN else application.title
    call.tell(
        f"{path}: the archive does not include these parts of {whose}: {application.files.elsewhere}. Back them "
        "up separately",
        wraps=True,
    )


def _verify_member(call: Call, path: str, problems: ArchiveProblems) -> Row | None:
    """Say whether the application could be brought back from the member's files in the archive. Raises OSError.

    That is impossible if a file that it needs is missing or flawed, or if the files belong to a node that is not among
    the cluster's members (`problems.addresses`). Returns the facts for the result. Returns None if the archive has no
    such files, and the application is none that dqshell knows (PLAIN).
    """
    saved = _read_and_verify(call.console, path, problems)
    saved_name = saved.application_name if saved else None
    application = by_name(saved_name) or by_name(call.application) or problems.application
    if saved is None and application is PLAIN:
        return None
    lacks = lacking_files(application, saved)
    address = saved.address if saved else ""
    flawed, withheld = (saved.flaws(), saved.withheld) if saved else ({}, ())
    verb = "lacks" if flawed.keys().isdisjoint(lacks) else "has no usable copy of"
    why = f"the archive {verb} {listed(lacks)}" if lacks else ""
    if not lacks and application is not PLAIN and address and problems.addresses and address not in problems.addresses:
        lacks = [f"the files of a present member, which {address} is not"]
        why = f"the saved certificates and settings belong to {address}, which is not a member of the cluster"
    problem = f"{application.title} cannot be brought back from {path} alone: {why}"
    advice = "Archive a current member, using --with-keys and naming the application with -C."
    if set(lacks).difference(withheld, flawed):
        problems.texts.append(f"{problem}. {advice}")
    elif lacks:  # they were left out on purpose, or `_read_and_verify` has judged them
        call.console.reminder(problem, f"{advice} Or back up the member's certificates and settings separately.")
    elif not problems.texts:
        _tell_member_is_saved(call, path, application, address)
    return {"name": application.name or None, "member": address or None, "lacks": lacks}


def _read_and_verify(console: Console, path: str, problems: ArchiveProblems) -> SavedMember | None:
    """Read the member's files in an archive, and report their flaws. Raises OSError."""
    try:
        saved = read_member(path)
    except UnusableMember as error:
        problems.texts.append(
            f"{error}. That file holds the member's own files, such as certificates. To write it again, archive the "
            "node once more"
        )
        return None
    if saved:
        notes = notes_on_flaws(saved)
        problems.texts += notes.faults
        _tell_notes(console, notes)
    return saved


def _read_duration(text: str) -> float:
    """The seconds in a duration like 30d. Raises InterfaceError."""
    match = re.fullmatch(r"([0-9]{1,9}) ?([a-zA-Z]+)", text.strip())
    if match:
        count, unit = match.groups()
        if unit == "M":
            advice = f"Write {count}mo for months, or {count}m for minutes."
            raise InterfaceError(f"--keep {text} is ambiguous", advice=advice)
        for seconds, names in _UNITS:
            if unit.lower() in names.split() and int(count) > 0:
                return float(int(count) * seconds)
    raise InterfaceError(f"--keep: expected a duration like 12h, 30d, 8w or 6mo, not {text!r}")
