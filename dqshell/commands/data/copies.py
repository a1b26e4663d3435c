"""Dump, back up and restore databases.

This module declares the three commands, and checks their arguments. `dump` copies the raw files of one node
(fetching.py), `backup` makes one checked SQLite file (backing_up.py), and `restore` loads such a file (restoring.py).
"""

from __future__ import annotations

import os
from collections.abc import Sequence

import click

from ...cluster.status.lookup import find_node
from ...errors import ExitCode, InterfaceError
from ...shell_command import shell_command
from ...tools.backups.dump import CopyOptions
from ..framework.call import Call
from ..framework.options import busy_timeout_option, dry_run_option, exactly_once_option, show_options, yes_option
from ..framework.parsing import DATABASE_OR_NEXT, DIRECTORY, FILE_OR_STREAM, Command, ValueKind
from ..framework.result import CommandResult
from .arguments import are_swapped, chosen_database, is_database, is_node_address, typed_options, wrong_order
from .fetching import dump_files


@click.command(cls=Command)
@click.argument("node", type=ValueKind("NODE"), required=False)
@click.argument("database", type=DATABASE_OR_NEXT, required=False)
@click.option("--leader", is_flag=True, help="copy from the current leader")
@click.option("-o", "--output", type=DIRECTORY, default="", help="the target directory  [default: the current one]")
@click.option("--unsafe", is_flag=True, help="ask for the files even if that may crash the node")
@show_options
def dump(call: Call, *words: str, leader: bool, output: str, unsafe: bool) -> CommandResult:
    """Copy the main file and the WAL of DATABASE from NODE (an address, an id, or the beginning of one).

    For SQL text, use the dot-command .dump instead. For a single file that you can restore, use `dqshell backup`.

    Examples:
      dqshell dump 10.0.0.2:9001 library -o copies
      dqshell dump --leader library
      dqshell library .dump > library.sql

    Without DATABASE, the configured one is copied. The two files belong together: sqlite3 needs the WAL beside the main
    file.

    Exits with 7 if the request may crash the node, as it does on dqlite 1.18.3 and later soon after a VACUUM.
    """
    if leader and len(words) == 2:
        raise InterfaceError("--leader takes only the database", advice="To choose the target directory, use -o DIR.")
    if not leader and _lacks_node(call, words):
        advice = _with_databases(call, _kinds_of_copies(call, words))
        raise InterfaceError(
            "name a node and then the database, or use --leader and name only the database", advice=advice
        )
    if os.path.lexists(output) and not os.path.isdir(output):
        raise InterfaceError(f"--output: {output!r} is not a directory")
    node = None if leader else words[0]
    if node is not None and not is_node_address(node):
        try:
            node = find_node(call.console, call.target, node, lenient=True).address
        except InterfaceError as error:
            raise error.amended(advice=f"{error.advice} {_kinds_of_copies(call, words)}".lstrip()) from None
    named = next(iter(words if leader else words[1:]), None)
    database = chosen_database(call, named, "dump", node or "--leader", "DATABASE", *typed_options(call, "output"))
    known = call.known_databases(is_asked_for=named is not None)
    options = CopyOptions(listener=call.console, readonly=call.readonly, databases=known)
    files = dump_files(call.console, call.target, database, node, options, directory=output, unsafe=unsafe)
    rows = [{"file": path, "size": size} for path, size in files]
    return CommandResult(rows, ("file", "size"), [f"{path} {size}" for path, size in files])


def _with_databases(call: Call, advice: str) -> str:
    """The advice, followed by the names of the known databases unless one is configured."""
    return advice if call.database else f"{advice}\n{call.which_databases()}"


def _lacks_node(call: Call, words: Sequence[str]) -> bool:
    """Whether the words of `dump` leave out the node.

    A single word that is no address, as in `dump m2`, may be a node or a database. It counts as a node only if a
    database is configured, and the word is not the name of that database.
    """
    if len(words) != 1:
        return not words
    return not is_node_address(words[0]) and (not call.database or words[0] == call.database)


def _kinds_of_copies(call: Call, words: Sequence[str]) -> str:
    """The advice for a `dump` without a node, whose user may expect what pg_dump does."""
    database = call.database or "DATABASE"
    if words and is_database(call, words[0]):
        database = words[0]
    return (
        "dump copies the raw files of one node. To print SQL text, run:\n"
        f"  {shell_command('dqshell', 'sql', '--', database, '.dump')}\n"
        "To make a file that you can restore, run:\n"
        f"  {shell_command('dqshell', 'backup', '--', database, f'{database}.db')}"
    )


@click.command(cls=Command)
@click.argument("database", type=DATABASE_OR_NEXT, metavar="[DATABASE]")
@click.argument("file", type=FILE_OR_STREAM, required=False, metavar="FILE")
@click.option("--node", type=ValueKind("NODE"), help="copy from this node, which may lag behind  [default: the leader]")
@click.option("--directory", type=DIRECTORY, help="copy from the data directory of a node")
@click.option(
    "--at", type=ValueKind("ENTRY|TIME"), help="with --directory: the state after this log entry or at this time"
)
@click.option("--verify", is_flag=True, help="check the backup FILE; needs no cluster")
@show_options
def backup(
    call: Call, *words: str, node: str | None, directory: str | None, at: str | None, verify: bool
) -> CommandResult | ExitCode:
    """Copy DATABASE, or the configured one, to FILE, an SQLite database. Its size and checksum go to FILE.json.

    A FILE that ends in .gz, .bz2, .xz or .zip is compressed. If FILE is an existing folder, the backup is made in it,
    with the time in its name.

    Examples:
      dqshell backup library library.db.gz
      sudo dqshell -C lxd backup /var/backups
      dqshell backup library - | zstd > library.db.zst
      dqshell backup library before.db --directory /var/lib/app/data --at 02:10
      dqshell backup --verify library.db

    The backup contains everything that was committed when it began. With --node, it may lack the latest changes,
    because a follower can lag behind. With --verify, an existing backup is checked instead: the exit code is 1 if FILE
    was changed, is damaged, or has only a part of an unfinished restore. It is also 1 without FILE.json, but the
    message then says whether FILE itself is sound.

    In a folder, the name is like library-20260131T021000Z.db, with the time of the run in UTC. Every command that reads
    a compressed backup unpacks it in $TMPDIR.

    If FILE is -, the backup goes to standard output once it is whole and checked. It has no FILE.json then, and needs
    room in $TMPDIR.

    With --directory, the backup is made from a node's data directory, so no node needs to run. If the directory is
    damaged, the readable part is copied, the missing part is reported, and the exit code is 1. Add --at for
    point-in-time recovery.
    """
    from . import backing_up

    if verify:
        if len(words) != 1:
            raise InterfaceError("--verify takes one file")
        return backing_up.verify_file(call.console, words[0])
    if directory is not None and node is not None:
        raise InterfaceError("--directory and --node exclude each other")
    if directory is None and at is not None:
        raise InterfaceError("--at needs --directory")
    named, path = words if len(words) == 2 else (None, words[0])
    command = "backup", *typed_options(call, "node", "directory", "at"), "--"
    if named is None and is_database(call, path):
        advice = f"Type:\n  {shell_command('dqshell', *command, path, f'{path}.db')}"
        raise InterfaceError(f"{path!r} is a database; also name the file to make", advice=advice)
    database = chosen_database(call, named, *command, "DATABASE", path if _is_path(path) else "FILE")
    if named is None and not _is_path(path):
        call.console.warning(
            f"dqshell backs up the database {database!r} into a file named {path!r}. If you meant the database "
            f"{path!r}, give two arguments: the database, and then the file"
        )
    return backing_up.make(call, database, path, node, directory, at, is_named=named is not None)


def _is_path(word: str) -> bool:
    """Whether this looks like a file, a folder or a stream, rather than a database."""
    return word == "-" or "." in word or "/" in word or os.path.exists(word)


@click.command(cls=Command, changes=True)
@click.argument("file", type=FILE_OR_STREAM, metavar="[FILE]")
@click.argument("database", type=ValueKind("DATABASE"), required=False, metavar="DATABASE")
@click.option("--table", type=ValueKind("TABLE"), multiple=True, help="restore only this table; can be repeated")
@click.option("--force", is_flag=True, help="replace everything in the database, or the rows of each --table")
@click.option("--save-first", is_flag=True, help="save the old content to a file, and drop it before loading")
@click.option("--clean-up", is_flag=True, help="only drop what an unfinished restore has loaded; takes no FILE")
@busy_timeout_option
@exactly_once_option
@yes_option
@dry_run_option
@show_options
def restore(
    call: Call, *words: str, table: Sequence[str], force: bool, save_first: bool, clean_up: bool, dry_run: bool
) -> CommandResult:
    """Restore the SQLite database in FILE into DATABASE of the running cluster.

    FILE may be any SQLite file, also as .gz, .bz2, .xz or .zip, or - for standard input. Only --force replaces existing
    data. With --table, no other table changes: a missing table comes back with its indexes and triggers, and an
    existing one keeps its definition and gets the rows of FILE.

    Examples:
      dqshell restore library.db library
      dqshell restore --force --dry-run library.db library
      zstdcat library.db.zst | dqshell restore --force --yes - library
      dqshell restore --force library.db library --table books

    DATABASE must be named even if one is configured, because its content is replaced. FILE is checked first.

    A small file is restored in one transaction, and other writers wait for it. A large file is loaded beside the old
    tables, and takes their place in one transaction. So even if the restore fails, the database has either its old
    content or the new one. But after a large file, it stays as large as both together.

    With --save-first, the old content is instead saved to a file, and dropped before the new one is loaded. That also
    happens if each of them is above 16 MiB, and the database would grow beyond 450 MiB or has auto_vacuum=FULL.

    --table is refused in those two cases, if the columns differ, or if a foreign key would newly dangle. So are a
    virtual table, a table that feeds one, Kubernetes' kine, and the tables in which an application lists its members.
    Nothing cascades, and no trigger fires. Rowids are restored, and no AUTOINCREMENT counter goes down, but a dropped
    table gets the counter that FILE has.
    """
    from . import restoring

    if table and (clean_up or save_first):
        raise InterfaceError(f"--table and {'--clean-up' if clean_up else '--save-first'} exclude each other")
    if clean_up:
        if len(words) != 1:
            raise InterfaceError("--clean-up takes only the database")
        return restoring.clean_up(call, call.database_named(words[0]), dry_run)
    command = "restore", *typed_options(call, "force", "table", "save_first", "dry_run", "exactly_once", "yes"), "--"
    if len(words) == 1:
        if _is_path(words[0]):
            problem = "DATABASE is missing: name the database to restore into"
            whole = shell_command("dqshell", *command, words[0], call.database or "DATABASE")
            raise InterfaceError(problem, advice=_with_databases(call, f"Type:\n  {whole}"))
        whole = shell_command("dqshell", *command, "FILE", words[0])
        raise InterfaceError("FILE is missing: name the file to restore", advice=f"Type:\n  {whole}")
    file, database = words
    if are_swapped(file, database):
        raise wrong_order(file, database, *command, database, file)
    if table:
        return restoring.restore_tables(call, file, database, table, force, dry_run)
    return restoring.restore_file(call, file, database, force, dry_run, save_first)
