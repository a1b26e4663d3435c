"""Dot-commands about the session: its connection, its settings, and its statements."""

from __future__ import annotations

from functools import partial
from time import localtime, strftime

from ...cluster.target import Target
from ...config import servers
from ...config.schema import CLUSTER, SHELL, Setting
from ...driver import Session
from ...errors import Cancelled, Error, ExitCode, InterfaceError, Interrupted
from ...output.report import shortened
from ...sql.parameters import argument
from ...sqltext.parameters import parameter_names
from ...system.interrupts import sleep
from ...system.shell_command import GIVEN
from ...wording import counted
from ..framework.call import run_at_prompt
from ..framework.dot_command import Shell, check_free, dot_command
from ..framework.options import choose
from ..framework.words import on_or_off
from . import queries

_command = partial(dot_command, "Session")


@_command("show", offline=True)
def _show(shell: Shell) -> None:
    """Show the session and the settings for results."""
    session, settings = shell.session, shell.console.settings
    facts = {
        "database": session.database,
        "node": session.node or "not connected",
        "servers": ", ".join(session.addresses),
        "transaction": session.transaction.state.value,
        "read-only": on_or_off(session.readonly),
        "exactly-once": on_or_off(session.exactly_once),
        "bail": on_or_off(not shell.options.keeps_going),
        "headers": on_or_off(settings.headers),
        "mode": str(settings.mode),
        "nullvalue": _quoted(settings.nullvalue),
        "separator": f"{_quoted(settings.separator)} {_quoted(settings.row_separator)}",
        "width": " ".join(map(str, settings.widths)),
    }
    for name, value in facts.items():
        shell.console.line(f"{name:>12}: {value}")


def _quoted(text: str) -> str:
    return '"' + text.encode("unicode_escape").decode().replace('"', '\\"') + '"'


@_command("cluster", offline=True)
def _cluster(shell: Shell) -> None:
    """The members, as go-dqlite's shell prints them."""
    from ...monitoring.node_table import show_like_go_dqlite

    show_like_go_dqlite(shell.console, Target.of(shell.session))


@_command("last [N]", offline=True)
def _last(shell: Shell, number: str = "10") -> None:
    """Show the outcome of the last statements.

    Applied, not applied or unknown, on which node, and when. Statements inside an open transaction are pending: their
    outcome is that of the COMMIT.
    """
    if not number.isdecimal():
        raise InterfaceError(f"{number!r}: expected a number")
    console = shell.console
    width = 100  # of the statement
    if console.is_for_a_person:
        width = max(console.environment.width - 70, 20)  # leave room for the other columns
    rows = []
    for done in shell.recent.last(int(number), shell.session.transaction):
        began = strftime("%H:%M:%S", localtime(done.began))
        outcome = "pending" if done.outcome is None else done.outcome.value
        milliseconds = round(done.seconds * 1000, 1)
        row_count = done.rows if done.changed is None else done.changed
        rows.append((began, outcome, done.node, milliseconds, row_count, shortened(done.statement.sql, width)))
    console.show(("time", "outcome", "node", "ms", "rows", "statement"), rows)


@_command("use DATABASE", sets=True)
def _use(shell: Shell, database: str) -> None:
    """Switch to another database of the cluster, or to a model of Juju.

    Examples:
      .use library
    """
    from ..framework import models

    check_free(shell)
    shell.use(shell.session.elsewhere(models.for_session(database, shell.session, shell.console)))


@_command("query-models STATEMENT", offline=True)
def _query_models(shell: Shell, sql: str) -> None:
    """Run a query on every model of Juju.

    Examples:
      .query-models SELECT name FROM unit
    """
    from ..data.models import models

    run_at_prompt(models, shell, query=sql)


@_command("connect [SERVERS] [DATABASE]", sets=True)
def _connect(shell: Shell, addresses: str | None = None, database: str | None = None) -> None:
    """Connect now, or to another cluster.

    SERVERS is anything that -s accepts. The new cluster is reached in the same way as this one, for example with the
    same certificates.

    Examples:
      .connect
      .connect 10.0.0.1:9001,10.0.0.2:9001 library
    """
    if addresses is not None:
        check_free(shell)
        session = _session_at(shell, addresses, database)
        if not shell.reads_script:  # if a failure went unnoticed, the following statements would go to the old cluster
            session.connect()
        shell.use(session)
        GIVEN.values["connected"] = ",".join(session.addresses)
        if shell.console.cluster:  # its settings still apply, but -s would override a name in the environment
            GIVEN.values["cluster"] = shell.console.cluster
        # The name and the colour in the prompt belong to the old cluster.
        shell.console.cluster = ""
        shell.console.prompt_color = "none"
    shell.session.connect()


def _session_at(shell: Shell, addresses: str, database: str | None) -> Session:
    """A session like the present one on other servers, which may be a DSN. It is not connected yet."""
    given: dict[str, Setting] = {"servers": addresses}
    if addresses.startswith(servers.SCHEME):
        given = servers.read_dsn(addresses, ".connect")
    if others := given.keys() - {"servers", "database"}:
        raise InterfaceError(
            f".connect uses this cluster's settings, which {', '.join(sorted(others))} might change",
            advice="Start another dqshell with -s instead.",
        )
    if database is None:
        database = str(given.get("database", shell.session.database))
    return shell.session.elsewhere(database, servers.read(str(given["servers"])).addresses)


@_command("timeout MS", offline=True, sets=True)
def _timeout(shell: Shell, milliseconds: str) -> None:
    """Milliseconds to retry while another writer holds the database.

    Examples:
      .timeout 2000
    """
    if not milliseconds.isdecimal():
        raise InterfaceError(f"{milliseconds!r}: expected milliseconds")
    shell.session.limits.busy = int(milliseconds) / 1000


@_command("reconnect")
def _reconnect(shell: Shell) -> None:
    """Close the connection, and find the leader again."""
    if shell.session.transaction.is_open:
        shell.console.confirm("the open transaction would be lost")
    shell.session.reconnect("the connection was closed on request")
    shell.session.temporary.forget()
    shell.session.counters.forget()


@_command("set [SETTING] [VALUE]", offline=True, sets=True)
def _set(shell: Shell, name: str | None = None, value: str | None = None) -> None:
    """Show settings of the prompt, or change one until you leave.

    For permanent changes, use the configuration file. exactly_once and idle_timeout are for the session: see
    --exactly-once and --idle-timeout.

    Examples:
      .set
      .set confirm off
      .set pager ''
      .set keys vi
      .set exactly_once on
      .set idle_timeout 300
    """
    preferences = shell.console.preferences
    settings: dict[str, Setting | None] = {known: preferences[known] for known in SHELL}
    settings["exactly_once"] = shell.session.exactly_once
    idle = shell.session.limits.idle
    settings["idle_timeout"] = None if idle is None else f"{idle:g}"
    if name is not None and name not in settings:
        raise InterfaceError(f"there is no setting {name!r}; there are: {', '.join(sorted(settings))}")
    if name is None or value is None:
        for known, present in sorted(settings.items()):
            if name in (None, known):
                shell.console.line(f"{known:>12}: {_setting_in_words(present)}")
    elif name not in SHELL:
        _set_for_session(shell, name, value)
    else:
        if name == "mode":
            choose(shell.console.settings, value)
        preferences.set(name, value)


def _setting_in_words(value: Setting | None) -> str:
    if isinstance(value, bool):
        return on_or_off(value)
    return str(value or "")


def _set_for_session(shell: Shell, name: str, value: str) -> None:
    try:
        setting = CLUSTER[name].kind.parse(value)
    except ValueError as error:
        raise InterfaceError(f"{name}: expected {error}, not {value!r}") from None
    if name == "exactly_once":
        shell.session.exactly_once = setting is True
    else:
        shell.session.limits.idle = float(setting)
        shell.session.keeper.restart_clock()


@_command("save NAME [STATEMENT]", offline=True)
def _save(shell: Shell, name: str, statement: str = "") -> None:
    """Save the last statement, or this one, under a name.

    It is saved in its own file in the data directory. .run runs it.

    Examples:
      .save busy
      .save old SELECT * FROM jobs WHERE started < ?1
    """
    sql = statement or queries.last_statement(shell)
    if not sql:
        raise InterfaceError("there is no last statement to save")
    shell.console.notice(f"saved in {queries.save(name, sql)}")


@_command("run [QUERY] [ARGUMENT...]")
def _run(shell: Shell, query: str | None = None, *arguments: str) -> bool | None:
    """Run a named query, or list them.

    Arguments are the values of ?1, ?2, ...: numbers, NULL, or texts. Queries come from .save, and from the section
    [queries] of the configuration.

    Examples:
      .run
      .run old 2024-01-01
    """
    if query is None:
        for name in queries.names(shell.console.preferences):
            one_line = " ".join(queries.find(name, shell.console.preferences).split())
            shell.console.line(f"{name:<16}  {one_line}")
        return None
    sql = queries.find(query, shell.console.preferences)
    expected = len(parameter_names(sql))
    uses_stored_values = not arguments and bool(shell.parameters)  # those of .parameter and --param
    if len(arguments) != expected and not uses_stored_values:
        raise InterfaceError(f"{query} needs {counted(expected, 'argument')}, but got {len(arguments)}")
    if not arguments:
        return shell.run(sql)
    values = [None if text.upper() == "NULL" else argument(text) for text in arguments]
    shell.execute(sql, values)
    return None


@_command("watch SECONDS STATEMENT")
def _watch(shell: Shell, seconds: str, sql: str) -> None:
    """Repeat a statement until Ctrl-C.

    It continues after the loss of a leader. Any other failure ends it, and so does an unknown outcome.

    Examples:
      .watch 2 SELECT count(*) FROM jobs
    """
    try:
        pause = float(seconds)
    except ValueError:
        pause = 0.0  # refused below
    if not 0.1 <= pause <= 1e6:
        raise InterfaceError(f"{seconds!r}: expected a number of seconds, 0.1 or more")
    try:
        while True:
            shell.console.line(strftime("-- %H:%M:%S"))
            shell.console.flush()  # show the last result while the next answer is slow
            try:
                shell.execute(sql.rstrip().rstrip(";"))
            except Interrupted:
                shell.failures.interrupted = True
                return
            except Error as error:
                # Only these two say that the statement was not applied, and that the next try may succeed.
                if error.exit_code not in (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED):
                    raise
                shell.console.error(error)
            shell.console.done()
            sleep(pause)
    except Cancelled:
        shell.failures.interrupted = True
        shell.console.say("")  # the terminal shows ^C
