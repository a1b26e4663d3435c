"""Dump, back up and restore databases."""

from __future__ import annotations

import os
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING

import click

from ...cluster.lookup import find_node
from ...copies.dump import CopyOptions
from ...driver.routing.member_releases import risk_of_another_database
from ...errors import ExitCode, InterfaceError
from ...files.importing.tokens import Tokens
from ...output.console import Console
from ...system.atomic_file import AtomicFile
from ...wording import listed, plural
from ..framework.call import Call
from ..framework.options import connection_options, dry_run_option, exactly_once_option, yes_option
from ..framework.parsing import Command, Kind
from ..sql.kubernetes import is_kubernetes
from .arguments import check_order, only_one
from .fetching import dump_files, from_leader

if TYPE_CHECKING:
    from ...copies.backup import Manifest
    from ...copies.restore import Restore


@click.command(cls=Command)
@click.argument("node", type=Kind("NODE"), metavar="[NODE]")
@click.argument("database", type=Kind("DATABASE"), required=False, metavar="DATABASE")
@click.option("--leader", is_flag=True, help="copy from the current leader")
@click.option("-o", "--output", type=Kind("DIR"), default="", help="the target directory  [default: the current one]")
@click.option("--unsafe", is_flag=True, help="ask for the files even if that may crash the node")
@connection_options
def dump(call: Call, *words: str, leader: bool, output: str, unsafe: bool) -> None:
    """Copy the main file and the WAL of DATABASE from NODE (an address, an id, or the beginning of one).

    The two files belong together: sqlite3 needs the WAL beside the main file. `dqshell backup` makes a single file.

    Exits with 7 if the request may crash the node, as it does on dqlite 1.18.3 and later soon after a VACUUM.

    Examples:
      dqshell dump 10.0.0.2:9001 library -o copies
      dqshell dump --leader library
    """
    expected_words = 1 if leader else 2
    if len(words) != expected_words:
        raise InterfaceError("name a node, or use --leader; then name the database")
    if os.path.lexists(output) and not os.path.isdir(output):
        raise InterfaceError(f"--output: {output!r} is not a directory")
    if leader:
        node, database = None, call.database_named(words[0])
    else:
        node, database = words
    for line in dump_files(call.console, call.target, database, node, _options(call), output, unsafe=unsafe):
        call.console.line(line)


def _options(call: Call) -> CopyOptions:
    return CopyOptions(call.console, call.readonly, call.known_databases(is_asked_for=True))


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), metavar="[DATABASE]")
@click.argument("file", type=Kind("FILE"), required=False, metavar="FILE")
@click.option("--node", type=Kind("NODE"), help="copy from this node, which may lag behind  [default: the leader]")
@click.option("--directory", type=Kind("DIR"), help="copy from the data directory of a node")
@click.option("--at", type=Kind("ENTRY|TIME"), help="with --directory: the state after this log entry or at this time")
@click.option("--verify", is_flag=True, help="check the backup FILE; needs no cluster")
@connection_options
def backup(
    call: Call, *words: str, node: str | None, directory: str | None, at: str | None, verify: bool
) -> ExitCode | None:
    """Copy DATABASE to FILE, an SQLite database, and write its size and checksum to FILE.json.

    The backup contains everything that was committed when it began. With --node, it may lack the latest changes,
    because a follower can lag behind. With --verify, an existing backup is checked instead: the exit code is 1 if FILE
    was changed or is damaged.

    With --directory, the backup is made from a node's data directory, so no node needs to run. If the directory is
    damaged, the readable part is copied, the missing part is reported, and the exit code is 1. Add --at for
    point-in-time recovery.

    Examples:
      dqshell backup library library.db
      dqshell backup library library.db --directory /var/lib/app/data
      dqshell backup library before.db --directory /var/lib/app/data --at 02:10
      dqshell backup --verify library.db
    """
    console = call.console
    if verify:
        if len(words) != 1:
            raise InterfaceError("--verify takes one file")
        _verify(console, words[0])
        return None
    if len(words) != 2:
        raise InterfaceError("name the database, and the file to make")
    if directory is not None and node is not None:
        raise InterfaceError("--directory and --node exclude each other")
    if directory is None and at is not None:
        raise InterfaceError("--at needs --directory")
    database, path = words
    if directory is None:
        console.line(f"{path}: {_describe(_back_up(call, database, path, node))}")
        exit_code = ExitCode.OK
    elif at is None:
        exit_code = _extract(console, directory, database, path)
    else:
        exit_code = _extract_past(console, directory, database, path, at)
    _warn_unless_restorable(console, path)
    return exit_code


def _warn_unless_restorable(console: Console, path: str) -> None:
    from ...copies.obstacles import find_obstacle

    obstacle = find_obstacle(path)
    if obstacle is None:
        return
    if obstacle.is_certain:
        console.warning(f"{path} was made, but cannot be restored: {obstacle.reason}")
        console.tell("hint", obstacle.advice, shown=True)
    else:
        console.notice(f"whether {path} can be restored is not known: {obstacle.reason}.\n{obstacle.advice}")


def _verify(console: Console, path: str) -> None:
    from ...copies.backup import verify

    unchecked: list[str] = []
    manifest = verify(path, console.progress, unchecked.append)
    state = "unchanged, and undamaged as far as it was checked" if unchecked else "unchanged and undamaged"
    console.line(f"{path}: {state}: {_describe(manifest)}")
    for line in unchecked:
        console.notice(line)


def _back_up(call: Call, database: str, path: str, node: str | None) -> Manifest:
    """Make a backup from a node of the running cluster; without `node`, from its leader."""
    from ...copies.backup import back_up

    console, target = call.console, call.target
    copy = partial(
        back_up, database=database, path=path, progress=console.progress, notice=console.notice, options=_options(call)
    )
    if node is not None:
        member = find_node(console, target, node, lenient=True)
        role = "leader" if member.is_leader else member.role_name
        with target.network.connect(member.address) as connection:
            return copy(connection, role=role or "unknown")
    return from_leader(console, target, partial(copy, role="leader", leader_of=target))


def _extract(console: Console, directory: str, database: str, path: str) -> ExitCode:
    """Make a backup from a node's data directory. Returns FAILED if the directory has lost part of its log."""
    from ...copies.backup import extract
    from ...datadir.data_places import find_data
    from ...datadir.inspect import has_several_voters
    from ...datadir.losses import lacks_of_a_backup, unused_files

    with find_data([directory]) as places:
        place = only_one(places, directory)
        manifest, inspection = extract(place, database, path, console.progress, console.notice)
    console.line(f"{path}: {_describe(manifest)}")
    if has_several_voters(inspection):
        console.notice(
            f"the backup includes the log up to entry {inspection.last.index}; its last entries may not be committed"
        )
    for line in unused_files(inspection, database):
        console.notice(line)
    lacks = lacks_of_a_backup(inspection, database)
    for lack in lacks:
        console.say(f"warning: lost because of damage: {lack}")
    return ExitCode.FAILED if lacks else ExitCode.OK


def _extract_past(console: Console, directory: str, database: str, path: str, moment: str) -> ExitCode:
    """Make a backup of a database as it was at a moment: an entry, or a time."""
    from ...copies.backup import check_copy, publish
    from ...datadir.data_places import find_data
    from ...datadir.soundness import check_file
    from ...past.log import open_newest
    from ...past.opened import write_moment
    from ...past.selection import during, entry_of, estimate_notice

    with (
        find_data([directory]) as places,
        open_newest(during(places, moment, moment)) as log,
        AtomicFile(path) as main,
        AtomicFile(path + ".json") as note,
    ):
        index = entry_of(log, moment)
        console.progress(f"reading {directory}")
        write_moment(log, database, index, main.file)
        check = partial(check_file, main.partial, console.progress)
        check_copy(main, database, check, console.notice, "Try an earlier entry or time with --at.")
        written = log.bounds(index)[1]
        manifest = publish(main, note, console.progress, database, log.place.shown, f"entry {index}", written)
    console.line(f"{path}: {_describe(manifest)}")
    if not moment.isdecimal():
        console.notice(estimate_notice())
    return ExitCode.OK


def _describe(manifest: Manifest) -> str:
    return (
        f"{manifest.size} bytes of {manifest.database} from {manifest.node} ({manifest.role}) at {manifest.time}, "
        f"sha256 {manifest.sha256}"
    )


@click.command(cls=Command, changes=True)
@click.argument("file", type=Kind("FILE"))
@click.argument("database", type=Kind("DATABASE"))
@click.option("--force", is_flag=True, help="drop everything in the database first")
@exactly_once_option
@yes_option
@dry_run_option
@connection_options
def restore(call: Call, file: str, database: str, *, force: bool, dry_run: bool) -> ExitCode | None:
    """Restore the SQLite database in FILE into DATABASE of the running cluster.

    FILE may be a backup or any other SQLite file, and is checked first. A database that already has tables is replaced
    only with --force.

    A small file is restored in one transaction, and other writers wait for it. A large file is restored in batches,
    after the old content has been dropped. If such a restore stops halfway, the old content is gone.

    Examples:
      dqshell restore library.db library
      dqshell restore --force --dry-run library.db library
    """
    from ...copies import backup, restore
    from ...copies.obstacles import check_restorable
    from ...copies.sqlite_file import SqliteFile

    check_order(file, database, "restore", "FILE", "DATABASE")
    console, target = call.console, call.target
    is_backup = backup.has_manifest(file)
    if is_backup:
        backup.verify(file, console.progress)
    elif os.path.lexists(file + ".json"):
        console.notice(f"{file}.json is not the manifest of a backup, so {file} is not compared with it")
    check_restorable(file)
    with (
        SqliteFile(file, console.progress) as source,
        target.session(
            database,
            console,
            readonly=call.readonly,
            exactly_once=call.exactly_once,
            journal=call.journal,
            consent=console.confirm if call.exactly_once else None,
            databases=call.known_databases(),
        ) as session,
    ):
        for line in source.unchecked:
            console.notice(line)
        if is_kubernetes(session):
            from ...kube.guards import RESTORES

            console.tell("warning", RESTORES.what, shown=True)
            console.tell("hint", RESTORES.advice, shown=True)
        plan = restore.plan(session, source, force, is_backup, console.progress)
        _announce(console, plan)
        if dry_run:
            if unchecked := plan.try_out():
                console.notice(f"did not check that the server accepts {unchecked}")
            if session.is_missing() and (
                risk := risk_of_another_database(session.kind, session.members, session.network)
            ):
                console.notice(risk)
            console.line(str(plan))
            return None
        # The values in a backup were in a cluster before; those of another file may be a new danger.
        if plan.replaces or (plan.contents.harmful and not is_backup and console.can_confirm):
            console.confirm(str(plan))
        begun = console.clock()
        # Batches need commit tokens, so that each one is applied exactly once even if the leader changes.
        tokens = Tokens(session) if plan.in_batches else nullcontext()
        with tokens:
            rows = plan.carry_out(console.progress)
        count = f"{rows} {plural(rows, 'row')}"
        console.line(f"{file} was restored into {database}: {count} in {console.clock() - begun:.1f} s")
    if plan.changed:
        console.warning(
            f"not restored exactly: in {listed(plan.changed)}, the server's SQLite has stored texts that are a number "
            f"followed by a NUL as that number. {file} has the texts"
        )
        return ExitCode.FAILED
    return None


def _announce(console: Console, plan: Restore) -> None:
    for warning in plan.warnings():
        console.warning(warning)
    for notice in plan.notices():
        console.notice(notice)
