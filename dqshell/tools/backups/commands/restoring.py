"""Do the work of `restore`: open the file, show the plan, save the old content if necessary, and load.

copies.py has read the arguments, and calls `restore_file`, `restore_tables` (for --table) or `clean_up`. dqlite cannot
be given a database file, so tools/backups/ plans the restore as SQL, and runs that. This module does what involves the
user: warnings, the question, the dry run and the result.

A large file is loaded in many transactions, into tables beside the old ones, which they replace at the end. If that is
interrupted, these tables stay behind as an "unfinished restore", which `clean_up` drops. A manifest is the file
FILE.json with the checksum that `backup` has written. A commit token is a row that each transaction writes, and by
which dqshell finds out after a failover whether that transaction was applied.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from io import BufferedReader
from pathlib import Path
from tempfile import mkdtemp
from time import gmtime, strftime

from ....applications.kine_dangers import RESTORES, is_kine
from ....cluster.readiness.application_return import wait_after_restore
from ....commands.framework.call import Call
from ....commands.framework.result import CommandResult
from ....commands.sql.kubernetes_guard import is_kubernetes
from ....data_directory.header import MAGIC
from ....data_directory.source import PIECE_BYTES
from ....driver import Session
from ....driver.node.crashes import with_one_more_leader
from ....driver.routing.member_releases import risk_of_another_database
from ....errors import Error, InterfaceError, Interrupted, Refused
from ....errors.facts import ExitCode
from ....node_data.copying import backup
from ....node_data.sqlite_files.companions import manifest_of
from ....node_data.sqlite_files.compressed import beginning_of, scratch_path, unpacked
from ....node_data.sqlite_files.unfinished_restore import restore_command
from ....output.console import Console
from ....output.question import confirm_for_database
from ....sql.loads import UsingTokens
from ....sqltext.quoting import unquoted
from ....system import directories
from ....system.atomic_file import explained, scratch_space
from ....system.compression import is_compressed
from ....system.environment import InputFile
from ....system.interrupts import raise_if_interrupted
from ....system.scratch_folder import write_leaving_room
from ....wording import counted, listed, plural
from .. import restore
from ..by_table.chosen_tables import find_tables
from ..by_table.table_restore import TableRestore
from ..members import MemberCheck
from ..obstacles import check_restorable, refusal, refuse_sql_dump
from ..sqlite_file import SqliteFile
from .backing_up import from_cluster


def restore_file(call: Call, file: str, database: str, force: bool, dry_run: bool, save_first: bool) -> CommandResult:
    console, _ = call.console, call.target  # `target` refuses a read-only cluster, before the file is read
    with _open(call, file, database) as source, _session(call, database) as session:
        _check_may_create(call, session)
        is_backup = _is_backup(source, file)
        members = MemberCheck(session, source, console.warning)
        if force:  # without it, `restore.plan` accepts only an empty database, which lists no members
            members.reconcile()  # makes `source` read as if it had the application's present members, or refuses
        _warn_of_kubernetes(console, session)
        plan = restore.plan(session, source, force, is_backup, console.progress)
        if save_first:
            plan.save_first()
        _announce(console, plan, database, dry_run)
        members.warn_of_restart()
        if dry_run:
            return _dry_run(console, session, plan, file)
        _confirm(console, session, plan, is_backup)
        members.check_unchanged()
        begun = console.clock()
        plan.prepare()
        saved = _save_old_content(call, database) if plan.must_save else ""
        # Batches need commit tokens, so that each one is applied exactly once even if the leader changes.
        with UsingTokens(session) if plan.in_batches else nullcontext():
            rows = plan.carry_out(console.progress, saved)
        count = f"{rows} {plural(rows, 'row')}"
        text = f"{source.name} was restored into {database}: {count} in {console.clock() - begun:.1f} s"
    wait_after_restore(database, call.target, console)
    return _result(text, plan, file, dry_run=False, saved=saved).with_exit_code(_report_changed_values(console, plan))


def restore_tables(
    call: Call, file: str, database: str, tables: Sequence[str], force: bool, dry_run: bool
) -> CommandResult:
    console, _ = call.console, call.target
    with _open(call, file, database) as source, _session(call, database) as session:
        _check_may_create(call, session)
        _refuse_kine(source, tables)
        is_backup = _is_backup(source, file)
        plan = TableRestore(session, source, tables, force, is_backup, console.progress)
        if is_new := session.is_new():  # without a warning, a mistyped database would look like a dropped table
            console.warning(
                f"there is no database {database!r}, so the restore creates it. {call.which_databases(database)}"
            )
        _announce(console, plan, "each chosen table", dry_run)
        if dry_run:
            return _dry_run(console, session, plan, file)
        _confirm(console, session, plan, is_backup, may_be_mistyped=is_new)
        plan.prepare()
        # Without commit tokens, a failover could leave an unknown outcome, which is hard to tell from rows alone.
        with UsingTokens(session):
            plan.carry_out(console.progress)
    verb = plural(len(plan.chosen), "was", "were")
    text = f"{plan.row_counts()} {verb} restored from {source.name} into {database}"
    return _result(text, plan, file, dry_run=False).with_exit_code(_report_changed_values(console, plan))


def _is_backup(source: SqliteFile, file: str) -> bool:
    """Whether to treat the file as one of our backups: it has a manifest, or comes through a pipe.

    A pipe counts because `backup -` writes no manifest, and its output must still be restored as it was.
    """
    return source.origin == "-" or backup.has_manifest(file)


def _announce(console: Console, plan: restore.Restore, replaced: str, dry_run: bool) -> None:
    """Show the warnings and notices of the plan. `replaced` is what the messages call the old content."""
    will = "would" if dry_run else "will"
    for warning in plan.warnings(will):
        console.warning(warning)
    for notice in plan.notices(will):
        console.caveat(notice)
    if plan.in_batches and plan.replaces and not plan.no_swap:  # no_swap: the old content is dropped first
        console.notice(
            f"{replaced} {will} keep its old content until the restore has finished. Whatever programs write there "
            f"during the restore {will} be lost"
        )
    for notice in plan.growth(will):
        console.notice(notice)


def _confirm(
    console: Console, session: Session, plan: restore.Restore, is_backup: bool, may_be_mistyped: bool = False
) -> None:
    """Ask before content is replaced.

    If a terminal or --yes can give an answer, also ask in two less serious cases: the database is new, so its name may
    be mistyped, or the file has `harmful` values, on which a server may crash.
    """
    # The values in a backup were in a cluster before; those of another file may be a new danger.
    is_doubtful = may_be_mistyped or (plan.contents.harmful and not is_backup)
    if plan.replaces or (is_doubtful and console.can_confirm):
        confirm_for_database(plan.summary(), console, session)


def _report_changed_values(console: Console, plan: restore.Restore) -> ExitCode:
    if not plan.loading.changed:
        return ExitCode.OK
    console.warning(
        f"some values in {listed([repr(name) for name in plan.loading.changed])} were not restored exactly. They were "
        "texts of digits followed by a NUL character, and the server has stored them as numbers. Keep "
        f"{plan.source.name} if you need the original texts"
    )
    return ExitCode.FAILED


def _check_may_create(call: Call, session: Session) -> None:
    """Raise Refused if the database is missing or was never written to, and the settings forbid creating one.

    This comes before the plan is made, because even a dry run may open the database.
    """
    if session.creation.is_forbidden and (session.is_missing() or session.is_new()):
        raise Refused(
            f"there is no database {session.database!r}, and none may be created ({call.chosen.origin('create')})",
            advice="Nothing was restored. Check the name. If it is right, run the restore without that setting.",
        )


def _result(text: str, plan: restore.Restore, file: str, dry_run: bool, saved: str = "") -> CommandResult:
    before: dict[str, object] = {"tables": plan.replaces, "unfinished": len(plan.unfinished)}
    after: dict[str, object] = {"tables": plan.source.content, "unfinished": 0}
    if isinstance(plan, TableRestore):
        before["rows"] = {table.name: table.rows_before if table.exists else None for table in plan.chosen}
        after["rows"] = {table.name: table.stored.count for table in plan.chosen}
    return CommandResult.change(
        text,
        steps=list(plan.steps()),
        dry_run=dry_run,
        before=before,
        after=after,
        database=plan.database,
        file=file,
        rows=plan.loading.total,
        saved=saved or None,
    ).wrapped()


def clean_up(call: Call, database: str, dry_run: bool) -> CommandResult:
    """Drop the tables of unfinished restores. None of them is the user's, so nobody is asked.

    `markers` has one name for each unfinished restore.
    """
    with _session(call, database) as session:
        markers, tables = restore.unfinished_restores(session), restore.content_of(session)
        if markers and not dry_run:
            restore.clean_up(session, markers)
    text = f"{database} has no tables of an unfinished restore to drop"
    if markers:
        verb = "would be" if dry_run else "were"
        text = f"the tables of {counted(len(markers), 'unfinished restore')} {verb} dropped from {database}"
    return CommandResult.change(
        text,
        steps=[restore.CLEANING_UP] if markers else [],
        dry_run=dry_run,
        before={"tables": tables, "unfinished": len(markers)},
        after={"tables": tables, "unfinished": 0},
        database=database,
        file=None,
        rows=None,
        saved=None,
    )


def _session(call: Call, database: str) -> Session:
    """Open a session on the database.

    With --servers, the configured name of the database may belong to another cluster, so it is not trusted to exist.
    """
    call.console.may_create = call.chosen["create"] is True  # with that setting, the session would not look it up
    return call.target.session(
        database,
        call.console,
        exactly_once=call.exactly_once,
        journal=call.journal,
        consent=call.console.confirm if call.exactly_once else None,
        databases=call.known_databases(is_asked_for=call.values.get("servers") is None),
    )


def _open(call: Call, file: str, database: str) -> SqliteFile:
    """Open and check the file. Once it is open, a temporary copy has no name, so even kill -9 leaves nothing of it."""
    console = call.console
    is_piped = file == "-" or (os.path.exists(file) and Path(file).is_fifo())
    name = "standard input" if file == "-" else file
    with _received(call, file, name, database) if is_piped else nullcontext(file) as path:
        refuse_sql_dump(beginning_of(path, name), name, database, is_piped=is_piped)
        with unpacked(path, console.progress, name) as plain:
            if not is_piped and os.path.lexists(manifest_of(file)):
                _compare_with_manifest(console, file)
            check_restorable(plain, name)
            return SqliteFile(plain, console.progress, name, origin="-" if is_piped else os.path.realpath(file))


def _compare_with_manifest(console: Console, file: str) -> None:
    try:
        backup.read_manifest(file)
    except Error as error:
        console.caveat(f"{error.message}, so dqshell cannot check whether {file} was changed after the backup")
    else:
        backup.compare_with_manifest(file, console.progress)


@contextmanager
def _received(call: Call, file: str, name: str, database: str) -> Iterator[str]:
    """Yield the path of a temporary file with what comes through a pipe, plain or compressed. SQLite needs a file."""
    console = call.console
    if file == "-" and (call.at_prompt or console.environment.stdin_is_terminal):
        raise InterfaceError(
            "'-' means standard input, but dqshell reads no backup from a terminal, or between your statements",
            advice="Name a file, or start dqshell with the backup piped into it.",
        )
    with explained("read", name):
        pipe = nullcontext(console.environment.stdin) if file == "-" else BufferedReader(InputFile(file))
    with pipe as stream, scratch_path() as path:
        with explained("read", name):
            piece = stream.read(len(MAGIC))
        if not piece:
            raise Error(f"{name} is empty", advice="Nothing was restored. Check the command that writes into the pipe.")
        if piece != MAGIC and not is_compressed(piece):
            refuse_sql_dump(piece, name, database, is_piped=True)
            advice = "Nothing was restored. If the backup is encrypted, or compressed as with lz4, undo that first."
            raise Error(f"{name} is not an SQLite database", advice=advice)
        with scratch_space(), open(path, "xb") as copy:
            while piece:
                raise_if_interrupted()
                write_leaving_room(copy, piece)
                console.progress(f"reading {name}: {copy.tell() >> 20} MiB")
                with explained("read", name):
                    piece = stream.read(PIECE_BYTES)
        yield path


def _refuse_kine(source: SqliteFile, tables: Sequence[str]) -> None:
    for table in find_tables(source, tables):
        if is_kine(table.name, map(unquoted, table.columns)):
            what = (
                "the table 'kine' cannot be restored with --table, because Kubernetes notices only new rows in that "
                "table"
            )
            raise refusal(what, RESTORES.advice)


def _warn_of_kubernetes(console: Console, session: Session) -> None:
    if with_one_more_leader(lambda: is_kubernetes(session)):
        console.tell("warning", RESTORES.what, shown=True)
        console.tell("hint", RESTORES.advice, shown=True)


def _dry_run(console: Console, session: Session, plan: restore.Restore, file: str) -> CommandResult:
    """Let the server try the plan, and return the result. `try_out` returns words for what it could not check."""
    result = _result(plan.summary("would"), plan, file, dry_run=True)
    if unchecked := plan.try_out():
        console.notice(f"the dry run did not check that the server accepts {unchecked}")
        result = result.real_run_would("go ahead if the server accepts them")
    if session.is_missing() and (risk := risk_of_another_database(session.kind, session.members, session.network)):
        console.caveat(risk)
    return result


def _save_old_content(call: Call, database: str) -> str:
    """Make a checked backup, and say how to bring it back, before anything can go wrong. Returns its path."""
    state = directories.state()
    try:
        with explained("write", state):
            os.makedirs(state, 0o700, exist_ok=True)
            directory = mkdtemp(prefix=strftime("before-restore-%Y%m%dT%H%M%SZ-", gmtime()), dir=state)
        path = os.path.join(directory, "old.db")
        manifest = from_cluster(call, database, path, None).manifest
        backup.verify(path, call.console.progress)  # `from_cluster` also keeps a backup that it could not check
        check_restorable(path)
    except Interrupted:
        raise
    except Error as error:
        advice = (
            "Nothing was restored. This restore first saves the old content below $XDG_STATE_HOME. Set that variable "
            "to a writable directory with enough room, and run the restore again."
        )
        raise error.amended(context=f"the old content of {database} could not be saved", advice=advice) from None
    call.console.caveat(
        f"the content that {database} had at {manifest.time} was saved in {path}, and stays there until you remove "
        f"it. To bring that content back, run:\n  {restore_command(path, database)}"
    )
    return path
