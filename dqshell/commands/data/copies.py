"""Dump, back up and restore databases."""

from __future__ import annotations

import os

import click

from ...backups.dump import CopyOptions
from ...errors import ExitCode, InterfaceError
from ..framework.call import Call
from ..framework.options import busy_timeout_option, dry_run_option, exactly_once_option, show_options, yes_option
from ..framework.parsing import DIRECTORY, FILE_OR_STREAM, Command, Kind
from ..framework.result import Result
from .arguments import check_order
from .fetching import dump_files


@click.command(cls=Command)
@click.argument("node", type=Kind("NODE"), metavar="[NODE]")
@click.argument("database", type=Kind("DATABASE"), required=False, metavar="DATABASE")
@click.option("--leader", is_flag=True, help="copy from the current leader")
@click.option("-o", "--output", type=DIRECTORY, default="", help="the target directory  [default: the current one]")
@click.option("--unsafe", is_flag=True, help="ask for the files even if that may crash the node")
@show_options
def dump(call: Call, *words: str, leader: bool, output: str, unsafe: bool) -> Result:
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
    options = CopyOptions(call.console, call.readonly, call.known_databases(is_asked_for=True))
    files = dump_files(call.console, call.target, database, node, options, output, unsafe=unsafe)
    rows = [{"file": path, "size": size} for path, size in files]
    return Result(rows, ("file", "size"), [f"{path} {size}" for path, size in files])


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), metavar="[DATABASE]")
@click.argument("file", type=FILE_OR_STREAM, required=False, metavar="FILE")
@click.option("--node", type=Kind("NODE"), help="copy from this node, which may lag behind  [default: the leader]")
@click.option("--directory", type=DIRECTORY, help="copy from the data directory of a node")
@click.option("--at", type=Kind("ENTRY|TIME"), help="with --directory: the state after this log entry or at this time")
@click.option("--verify", is_flag=True, help="check the backup FILE; needs no cluster")
@show_options
def backup(
    call: Call, *words: str, node: str | None, directory: str | None, at: str | None, verify: bool
) -> Result | ExitCode:
    """Copy DATABASE to FILE, an SQLite database, and write its size and checksum to FILE.json.

    The backup contains everything that was committed when it began. With --node, it may lack the latest changes,
    because a follower can lag behind. With --verify, an existing backup is checked instead: the exit code is 1 if FILE
    was changed, is damaged, or has only a part of an unfinished restore.

    A FILE that ends in .gz, .bz2, .xz or .zip is compressed. Every command that reads a backup unpacks it in $TMPDIR.

    If FILE is -, the backup goes to standard output once it is whole and checked. It has no FILE.json then, and needs
    room in $TMPDIR.

    With --directory, the backup is made from a node's data directory, so no node needs to run. If the directory is
    damaged, the readable part is copied, the missing part is reported, and the exit code is 1. Add --at for
    point-in-time recovery.

    Examples:
      dqshell backup library library.db
      dqshell backup library library.db.gz
      dqshell backup library - | zstd > library.db.zst
      dqshell backup library library.db --directory /var/lib/app/data
      dqshell backup library before.db --directory /var/lib/app/data --at 02:10
      dqshell backup --verify library.db
    """
    from . import backing_up

    if verify:
        if len(words) != 1:
            raise InterfaceError("--verify takes one file")
        return backing_up.verify_file(call.console, words[0])
    if len(words) != 2:
        raise InterfaceError("name the database, and the file to make")
    if directory is not None and node is not None:
        raise InterfaceError("--directory and --node exclude each other")
    if directory is None and at is not None:
        raise InterfaceError("--at needs --directory")
    database, path = words
    return backing_up.make(call, database, path, node, directory, at)


@click.command(cls=Command, changes=True)
@click.argument("file", type=FILE_OR_STREAM, metavar="[FILE]")
@click.argument("database", type=Kind("DATABASE"), required=False, metavar="DATABASE")
@click.option("--force", is_flag=True, help="replace everything in the database")
@click.option("--save-first", is_flag=True, help="save the old content to a file, and drop it before loading")
@click.option("--clean-up", is_flag=True, help="only drop what an unfinished restore has loaded; takes no FILE")
@busy_timeout_option
@exactly_once_option
@yes_option
@dry_run_option
@show_options
def restore(call: Call, *words: str, force: bool, save_first: bool, clean_up: bool, dry_run: bool) -> Result:
    """Restore the SQLite database in FILE into DATABASE of the running cluster.

    FILE may be a backup or any other SQLite file, also a compressed one, or - for standard input. It is checked first.
    A database that already has tables is replaced only with --force.

    A small file is restored in one transaction, and other writers wait for it. A large file is loaded beside the old
    tables, and takes their place in one transaction. So even if the restore fails, the database has either its old
    content or the new one. But after a large file, it stays as large as both together.

    With --save-first, the old content is instead saved to a file, and dropped before the new one is loaded. That also
    happens if each of them is above 16 MiB, and the database would grow beyond 450 MiB or has auto_vacuum=FULL.

    Examples:
      dqshell restore library.db library
      dqshell restore --force --dry-run library.db library
      zstdcat library.db.zst | dqshell restore --force --yes - library
    """
    from . import restoring

    if clean_up:
        if len(words) != 1:
            raise InterfaceError("--clean-up takes only the database")
        return restoring.clean_up(call, call.database_named(words[0]), dry_run)
    if len(words) != 2:
        raise InterfaceError("DATABASE is missing: name the file, and the database to restore it into")
    file, database = words
    check_order(file, database, "restore", "FILE", "DATABASE")
    return restoring.restore_file(call, file, database, force, dry_run, save_first)
