"""Manage what exactly-once sessions leave behind: commit tokens in a database, and local in-doubt transactions.

With --exactly-once, each transaction also writes a commit token: its number, in its session's row of the table
dqshell_sessions. If the answer to the COMMIT is lost, that row tells whether the transaction was applied. If the
cluster cannot be asked in time, the transaction is noted in a journal on this machine, as a `Doubt`.

`settle` looks up the token of each transaction in that journal. `sessions` lists the rows of the table, and removes
those that sessions have left there.
"""

from time import localtime, strftime

import click

from ...cluster.status.target import Target
from ...config.setting_keys import number
from ...driver.sessions.exactly_once.in_doubt import describe, settle_later
from ...driver.sessions.exactly_once.journal import Doubt
from ...driver.sessions.exactly_once.token import TABLE, TABLE_EXISTS, Fate
from ...errors import ConfigurationError, Error, InterfaceError, Interrupted
from ...errors.facts import ExitCode
from ...output.console import Cell
from ...output.question import confirm_for_database
from ...shell_command import exact_command
from ...wording import counted, on_one_line
from ..framework.call import Call
from ..framework.journal_location import journal, words_of
from ..framework.options import show_options, yes_option
from ..framework.parsing import DATABASE_OR_NEXT, Command, ValueKind
from ..framework.result import CommandResult
from .arguments import chosen_database, typed_options

_COLUMNS = ("id", "client", "sequence", "applied", "begun", "used")
_EXIT_CODES = {Fate.APPLIED: ExitCode.OK, Fate.NOT_APPLIED: ExitCode.NOT_APPLIED, Fate.UNTOLD: ExitCode.UNKNOWN}


@click.command(cls=Command)
@click.argument("database", type=DATABASE_OR_NEXT, required=False)
@click.option(
    "--expire",
    type=ValueKind("DAYS", number(0, 100000.0).parse),
    help="remove sessions that were not used for this many days",
)
@click.option(
    "--remove", type=ValueKind("ID"), help="remove the session that has this id. The beginning of the id is enough"
)
@yes_option
@show_options
def sessions(call: Call, named: str | None = None, *, expire: float | None, remove: str | None) -> CommandResult:
    """Show or remove the sessions that --exactly-once has left behind in DATABASE. Without DATABASE, the configured
    database is used.

    Each session that writes with --exactly-once has a row in the table dqshell_sessions. The row stays there if the
    session does not end normally.

    Examples:
      dqshell sessions library
      dqshell sessions library --expire 30
    """
    where = _where_clause(expire, remove)
    if where:  # only removing is a change; listing is not
        call.changes = "sessions"  # so that read-only settings refuse it
    database = chosen_database(call, named, "sessions", "DATABASE", *typed_options(call, "expire", "remove"))
    console = call.console
    # create=None overrides the setting create = false, because here a database without tables is no error.
    with call.target.session(database, console, create=None, databases=call.known_databases()) as session:
        rows = []
        if session.run(TABLE_EXISTS).fetchall():
            sql = f"SELECT {', '.join(_COLUMNS)} FROM main.{TABLE} {where} ORDER BY used DESC, id"
            rows = session.run(sql).fetchall()
        if not where:
            if not rows and console.is_for_a_person:
                console.notice(f"{database} has no sessions")
            return CommandResult.table(_COLUMNS, [_row(*row) for row in rows])
        if remove is not None and len(rows) != 1:
            raise ConfigurationError(f"{len(rows)} sessions have an id that begins with {remove!r}")
        removed = 0
        if rows:
            question = (
                f"this removes {counted(len(rows), 'session')} from {TABLE}. If a removed session still has an "
                "in-doubt transaction, dqshell can never find out whether that transaction was applied"
            )
            confirm_for_database(question, console, session)
            removed = session.run(f"DELETE FROM main.{TABLE} {where}").rows_affected or 0
    steps = [f"remove {counted(removed, 'session')}"] if removed else []
    before, after = {"selected": len(rows)}, {"selected": max(len(rows) - removed, 0)}
    text = f"{counted(removed, 'session')} removed"
    return CommandResult.change(text, steps=steps, dry_run=False, before=before, after=after)


def _where_clause(expire: float | None, remove: str | None) -> str:
    """The clause that selects the sessions to remove; "" if they are only listed. Raises InterfaceError."""
    if expire is not None and remove is not None:
        raise InterfaceError("--expire and --remove exclude each other")
    if expire is not None:
        return f"WHERE used < CAST(strftime('%s', 'now') AS INTEGER) - {round(expire * 86400)}"
    if remove is None:
        return ""
    if not remove or set(remove) - set("0123456789abcdef"):  # this also makes it safe inside the SQL
        raise ConfigurationError(f"{remove!r} is not the beginning of a session's id")
    return f"WHERE id GLOB '{remove}*'"


def _row(id: object, client: object, sequence: object, applied: object, begun: object, used: object) -> list[Cell]:
    was_applied = None if applied is None else bool(applied)
    return [str(id), str(client), int(str(sequence)), was_applied, _local_time(begun), _local_time(used)]


def _local_time(seconds: object) -> str:
    assert isinstance(seconds, (int, float))
    return strftime("%Y-%m-%d %H:%M:%S", localtime(seconds))


@click.command(cls=Command, changes=True)
@yes_option
@show_options
def settle(call: Call) -> ExitCode:
    """Find out whether in-doubt transactions were applied. A transaction is in doubt if its outcome is unknown. This
    command can settle only transactions that ran with --exactly-once, which records them on this machine.

    The exit code is 5 if an outcome is still unknown, 4 if a transaction was not applied, and 0 otherwise.

    Examples:
      dqshell settle

    If you name no cluster, dqshell settles the recorded transactions of all clusters. It connects to each cluster in
    the same way as when the transaction ran: by the cluster's name, or with the same certificate files.

    dqshell does not record the option --insecure, nor a private key that you gave as text instead of as a file. If a
    cluster needs one of these, a message tells you what to type.
    """
    console = call.console
    kept = journal()
    chosen = call.target if call.names_cluster else None
    targets: dict[str, Target] = {}
    rows: list[list[Cell]] = []
    worst = ExitCode.OK
    doubts, flaws = kept.doubts()  # `flaws` has an error for each file of the journal that cannot be read
    try:
        for doubt in doubts:
            if chosen is not None and not set(chosen.addresses) & set(doubt.addresses):
                continue
            outcome, problem = "unknown", None
            try:
                target = chosen or _recorded_target(call, doubt, targets)
                fate = settle_later(
                    doubt, target.addresses, target.limits, target.network, console, are_named=chosen is not None
                )
            except Interrupted:
                raise
            except Error as error:
                problem = on_one_line(error.message)
                worst = ExitCode.UNKNOWN  # the worst result: it may have been applied, or not
            else:
                if fate is Fate.UNTOLD and not kept.has(doubt):  # UNTOLD: the session's row no longer shows the outcome
                    console.notice(f"another program has settled this transaction in the meantime: {describe(doubt)}")
                    continue
                outcome = fate.value
                kept.remove(doubt)
                worst = max(worst, _EXIT_CODES[fate])
            token = doubt.token
            rows.append(
                [token.session, token.number, doubt.database, _local_time(doubt.at), doubt.statement, outcome, problem]
            )
    finally:  # report settled transactions even after an interrupt
        columns = ["session", "number", "database", "since", "statement", "outcome", "error"]
        call.show(CommandResult.table(columns, rows) if rows else CommandResult([], [], text=[]))
    for flaw in flaws:
        console.error(flaw)
        worst = ExitCode.UNKNOWN
    if not rows and not flaws:
        console.notice("no transaction is in doubt")
    return worst


def _recorded_target(call: Call, doubt: Doubt, targets: dict[str, Target]) -> Target:
    """Return the cluster of this transaction, reached as it was recorded. `targets` caches the results.

    `doubt.way` has the recorded settings. Under "left_out", it names those that were not recorded.
    """
    key = repr((doubt.addresses, doubt.way))
    if key not in targets:
        given: dict[str, str] = {}
        if "cluster" not in doubt.way:  # it has no name, so its addresses must do
            given["servers"] = ",".join(doubt.addresses)
        given.update(doubt.way)
        left_out = given.pop("left_out", "").split()
        again = Call(call.environment, {**call.values, **given}, changes=call.changes)
        # Some settings were not recorded, such as keys that were not files. The user must give those again.
        if not all(again.chosen[name] for name in left_out):
            command = exact_command("dqshell", *words_of(given, left_out), "settle")
            raise ConfigurationError(
                "dqshell has not stored all the settings that it needs to reach the cluster. Give them again:\n  "
                f"{command}"
            )
        targets[key] = again.target
    return targets[key]
