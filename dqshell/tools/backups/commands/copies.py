"""Dump, back up and restore databases.

This module declares the three commands, and checks their arguments. `dump` copies the raw files of one node
(commands/data/node_to_copy.py), `backup` makes one checked SQLite file (backing_up.py), and `restore` loads such a file
(restoring.py).
"""

import os
from collections.abc import Sequence

import click

from ....cluster.status.lookup import find_node
from ....commands.data.arguments import (
    are_swapped,
    chosen_database,
    configured_database,
    is_database,
    is_node_address,
    typed_options,
    wrong_order,
)
from ....commands.data.node_to_copy import dump_files
from ....commands.framework.call import Call
from ....commands.framework.options import (
    busy_timeout_option,
    dry_run_option,
    exactly_once_option,
    show_options,
    yes_option,
)
from ....commands.framework.parsing import DATABASE_OR_NEXT, DIRECTORY, FILE_OR_STREAM, Command, ValueKind
from ....commands.framework.result import CommandResult
from ....config.setting_keys import number
from ....errors import InterfaceError
from ....errors.facts import ExitCode
from ....node_data.copying.dump import CopyOptions
from ....shell_command import shell_command
from ....system.compression import ENDINGS
lazy from . import backing_up, restoring


@click.command(cls=Command)
@click.argument("node", type=ValueKind("NODE"), required=False)
@click.argument("database", type=DATABASE_OR_NEXT, required=False)
@click.option("--leader", is_flag=True, help="copy the files from the leader, instead of from NODE")
@click.option(
    "-o",
    "--output",
    type=DIRECTORY,
    default="",
    help="write the files into this directory  [default: the current directory]",
)
@click.option("--unsafe", is_flag=True, help="ask for the files even if that may crash the node")
@show_options
def dump(call: Call, *words: str, leader: bool, output: str, unsafe: bool) -> CommandResult:
    """Copy the two files of DATABASE from NODE: the main file, and its write-ahead log (WAL). NODE is an address or an
    id, or the beginning of either. Without DATABASE, the configured database is copied.

    For SQL text, use the dot-command .dump instead. For a single file that you can restore, use `dqshell backup`.

    Examples:
      dqshell dump 10.0.0.2:9001 library -o copies
      dqshell dump --leader library
      dqshell library .dump > library.sql

    Keep the two files together, because sqlite3 needs the WAL beside the main file to see all data.

    dqshell refuses with exit code 7 if the request for the files may crash the node. On dqlite 1.18.3 and later, that
    is the case soon after a VACUUM.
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
    options = CopyOptions(call.console, call.readonly, known, cluster=call.target, unsafe=unsafe)
    files = dump_files(call.console, call.target, database, node, options, directory=output)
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


def _ending(text: str) -> str:
    if text not in ENDINGS:
        raise ValueError(f"one of {', '.join(ENDINGS)}")
    return text


@click.command(cls=Command)
@click.argument("database", type=DATABASE_OR_NEXT, metavar="[DATABASE]")
@click.argument("file", type=FILE_OR_STREAM, required=False, metavar="FILE")
@click.option(
    "--keep",
    type=ValueKind("N", number(1, of=int).parse),
    help="if FILE is a folder, keep the newest N backups of this database in it, and delete the older ones",
)
@click.option(
    "--compress", type=ValueKind("|".join(ENDINGS), _ending), help="if FILE is a folder, compress the backup this way"
)
@click.option(
    "--node",
    type=ValueKind("NODE"),
    help="copy the database from this node, which may lag behind  [default: the leader]",
)
@click.option(
    "--directory",
    type=DIRECTORY,
    help="copy the database from a node's data directory, instead of from a running cluster",
)
@click.option(
    "--at",
    type=ValueKind("ENTRY|TIME"),
    help="with --directory, copy the database as it was after this log entry, or at this time",
)
@click.option(
    "--verify", is_flag=True, help="check the existing backup FILE, instead of making one. No cluster is needed"
)
@show_options
def backup(
    call: Call,
    *words: str,
    keep: int | None,
    compress: str | None,
    node: str | None,
    directory: str | None,
    at: str | None,
    verify: bool,
) -> CommandResult | ExitCode:
    """Copy DATABASE to FILE, which becomes an ordinary SQLite database. Without DATABASE, the configured database is
    copied, and FILE must then have a dot or a slash, or be a folder. The size and checksum of the backup go into its
    manifest, FILE.json.

    If FILE ends in .gz, .zst, .bz2, .xz or .zip, the backup is compressed. If FILE is an existing folder, the backup is
    made in that folder.

    Examples:
      dqshell backup library library.db.gz
      sudo dqshell -C lxd backup /var/backups --keep 7 --compress zst
      dqshell backup library - | zstd > library.db.zst
      dqshell backup library before.db --directory /var/lib/app/data --at 02:10
      dqshell backup --verify library.db

    A backup from the leader contains everything that was committed when the backup began. A backup made with --node may
    lack the latest changes, because a follower can lag behind.

    To check an existing backup, give --verify. The exit code is 1 if FILE has changed since the backup, if it is
    damaged, or if it holds the partial data of an unfinished restore. The exit code is also 1 if the manifest is
    missing, but the message then tells you whether FILE itself is sound.

    If FILE is a folder, the backup is named after the database and the time in UTC, as in library-20260131T021000Z.db.

    With --keep, dqshell verifies the new backup, and only then deletes old ones. It counts and deletes only backups of
    this database and this cluster that it has named itself, and that still match their manifests. A backup stays if you
    have named or renamed it, or if it was made with --at.

    --keep deletes only if the new backup is sound, and is known to be at least as recent as the earlier ones. That may
    not be so with --node or --directory, as for a spare. Otherwise it deletes nothing, and the exit code is 1. It is
    also 1 if a file cannot be deleted. With -f json, the field `deleted` lists the deleted files.

    Every command that reads a compressed backup first unpacks it in $TMPDIR, so that folder needs room for the whole
    database.

    To send the backup to standard output, give - as FILE. dqshell first makes and checks the whole backup in $TMPDIR,
    so that folder needs room for it. No manifest is written.

    To make a backup while no node is running, name a node's data directory with --directory. Add --at to get the
    database as it was at an earlier time. If the directory is damaged, dqshell copies the readable part, reports what
    is missing, and exits with 1.
    """
    for_folder = typed_options(call, "keep", "compress")
    if verify:
        if for_folder:
            raise InterfaceError(f"--verify and {for_folder[0]} exclude each other")
        if len(words) != 1:
            raise InterfaceError("--verify takes one file")
        return backing_up.verify_file(call.console, words[0])
    if directory is not None and node is not None:
        raise InterfaceError("--directory and --node exclude each other")
    if directory is None and at is not None:
        raise InterfaceError("--at needs --directory")
    if keep and at is not None:
        raise InterfaceError("--at and --keep exclude each other, because an earlier state must not replace backups")
    named, path = words if len(words) == 2 else (None, words[0])
    command = "backup", *typed_options(call, "keep", "compress", "node", "directory", "at"), "--"
    if for_folder and (path == "-" or not os.path.isdir(path)):
        advice = "Name a folder that exists. dqshell chooses the name of the backup in it."
        if not keep:
            advice += f" To compress a backup that you name yourself, let its name end in .{compress}."
        raise InterfaceError(f"{for_folder[0]} needs a folder, and {path!r} is none", advice=advice)
    if named is None and (is_database(call, path) or not _is_path(path)):
        raise _database_or_file(call, path, command)
    database = chosen_database(call, named, *command, "DATABASE", path if _is_path(path) else "FILE")
    return backing_up.make(
        call, database, path, node, directory, at, is_named=named is not None, keep=keep, compress=compress
    )


def _database_or_file(call: Call, word: str, command: Sequence[str]) -> InterfaceError:
    """The error for the only argument of `backup`, if it may be a database whose file was left out."""
    of_word = shell_command("dqshell", *command, word, f"{word}.db")
    configured = configured_database(call)
    if configured in (None, word):
        return InterfaceError("name both the database and the file to make", advice=f"Type:\n  {of_word}")
    into_word = shell_command("dqshell", *command, configured, word)
    return InterfaceError(
        f"{word!r} may be a database or a file, so no backup was made",
        advice=f"To back up the database {word!r}, type:\n  {of_word}\n"
        f"To back up {configured!r} into a file of that name, type:\n  {into_word}",
    )


def _is_path(word: str) -> bool:
    """Whether this looks like a file, a folder or a stream, rather than a database."""
    return word == "-" or "." in word or "/" in word or os.path.exists(word)


@click.command(cls=Command, changes=True)
@click.argument("file", type=FILE_OR_STREAM, metavar="[FILE]")
@click.argument("database", type=ValueKind("DATABASE"), required=False, metavar="DATABASE")
@click.option(
    "--table", type=ValueKind("TABLE"), multiple=True, help="restore only this table. You can repeat this option"
)
@click.option(
    "--force",
    is_flag=True,
    help="replace everything in the database. With --table, replace only the rows of those tables",
)
@click.option(
    "--save-first",
    is_flag=True,
    help="save the old content of the database to a file, and drop that content before loading FILE",
)
@click.option(
    "--clean-up",
    is_flag=True,
    help="drop the tables that an unfinished restore has left behind, and restore nothing. Give no FILE",
)
@busy_timeout_option
@exactly_once_option
@yes_option
@dry_run_option
@show_options
def restore(
    call: Call, *words: str, table: Sequence[str], force: bool, save_first: bool, clean_up: bool, dry_run: bool
) -> CommandResult:
    """Load the SQLite database in FILE into DATABASE of the running cluster. Existing data is replaced only if you give
    --force.

    FILE may be any SQLite file, and may be compressed as .gz, .zst, .bz2, .xz or .zip. To read standard input, give
    - as FILE.

    Examples:
      dqshell restore library.db library
      dqshell restore --force --dry-run library.db library
      zstdcat library.db.zst | dqshell restore --force --yes - library
      dqshell restore --force library.db library --table books

    You must name DATABASE even if a database is configured, because a restore replaces its content. dqshell checks FILE
    before it changes anything.

    If a restore fails, the database normally has either its old content or the new content, and never a mixture. How
    dqshell achieves this depends on the size of FILE:
    - A file of up to 16 MiB is restored in one transaction. Other writers must wait for that transaction.
    - A larger file is loaded into new tables beside the old ones, and a last transaction swaps the tables. Afterwards,
      the database stays as large as the old and the new content together.

    To keep the database from growing, give --save-first. dqshell then saves the old content to a file, and drops the
    old tables before it loads a large FILE. Your programs find no tables until that restore has finished.

    dqshell also saves and drops the old content without --save-first, if swapping the tables is not possible. That is
    the case if the old and the new content are each larger than 16 MiB, and one of the following is true:
    - Both together would make the database grow beyond 450 MiB.
    - The database has auto_vacuum=FULL.

    To restore a single table, give --table. No other table changes. If the table is missing, it comes back with its
    indexes and triggers. If the table exists, it keeps its definition, and gets the rows from FILE.

    A restore with --table fires no triggers, and no foreign key actions such as ON DELETE CASCADE. The rows get the
    rowids that they have in FILE. The AUTOINCREMENT counter of an existing table never goes down, while a table that
    was dropped gets the counter from FILE.

    dqshell refuses --table in these cases:
    - You also give --save-first.
    - The old and the new rows each take more than 16 MiB, and the database would grow beyond 450 MiB.
    - The old and the new rows each take more than 16 MiB, and the database has auto_vacuum=FULL.
    - The table has other columns in FILE than in the cluster.
    - The restore would break a foreign key, so that it refers to a missing row.
    - The table is a virtual table, or supplies the content of a virtual table such as a full-text index.
    - The table is kine, in which Kubernetes keeps its objects, or a table in which an application lists its members.
    """
    if table and (clean_up or save_first):
        raise InterfaceError(f"--table and {'--clean-up' if clean_up else '--save-first'} exclude each other")
    if clean_up:
        if len(words) != 1 or (os.path.isfile(words[0]) and not is_database(call, words[0])):
            raise InterfaceError("--clean-up takes only the database, and restores no file")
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
