"""Dot-commands about the session: its connection, its settings, and its statements.

Each decorator gives a command's usage, and the function's docstring is its help. `short` is the shortest abbreviation
of its name, and an `offline` command runs without connecting first.

`.set` covers two kinds of settings. Those in SHELL are preferences of the console. exactly_once and idle_timeout belong
to the session. A time limit is also stored in `shell.chosen.typed`, so that it still holds after `.connect`.
"""

import shlex
from functools import partial

from ...cluster.status.target import Target
from ...config import servers
from ...config.setting_keys import CLUSTER, ONLY_IN_FILE, SHELL, Setting
from ...driver.routing.database_names import which_databases
from ...errors import ConfigurationError, InterfaceError
from ...sqltext.placeholders import parameter_names
from ..framework.call import Call, run_at_prompt
from ..framework.dot_command import Shell, check_no_transaction, dot_command
from ..framework.options import choose, is_address, sql_options
from ..framework.parsing import options_of, read
from ..framework.words import on_or_off
from . import queries
from .database import is_known, known_names
from .recent_statements import show_recent
from .watching import watch
lazy from ...monitoring.node_table import show_like_go_dqlite
lazy from ..data.models import models
lazy from ..framework import juju_models

_command = partial(dot_command, "Session")

# `.set` lists these settings first, in this fixed order. All other settings follow them.
_FIRST_SETTINGS = ("confirm", "exactly_once", "history", "idle_timeout", "keys", "mode", "pager", "theme", "toolbar")

_TIME_LIMITS = ("timeout", "wait", "busy_timeout", "idle_timeout")


@_command("show", short="sho", offline=True)
def _show(shell: Shell) -> None:
    """Show the connection and the output settings."""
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


@dot_command("Look", "cluster", short="cl", offline=True)
def _cluster(shell: Shell) -> None:
    """List the members of the cluster.

    On a terminal, the output is the same as that of .nodes. In a pipe, it has the format of go-dqlite's shell, so that
    scripts written for that shell keep working.
    """
    show_like_go_dqlite(shell.console, Target.of(shell.session))


@_command("last [N]", short="la", offline=True)
def _last(shell: Shell, number: str = "10") -> None:
    """Show whether the last statements were applied.

    The outcome of each statement is "applied", "not applied" or "unknown". In an open transaction, the outcome is
    "pending" until the transaction ends.

    N is the number of statements to show: 10 by default, and at most 50. A long statement is shortened to its
    beginning, its end, and the part in which it differs from the other statements.

    Examples:
      .last 3
    """
    if not number.isdecimal():
        raise InterfaceError(f"{number!r}: expected a number")
    show_recent(shell.console, shell.recent.last(int(number), shell.session.transaction))


@_command("use [DATABASE]", short="us")
def _use(shell: Shell, database: str | None = None) -> None:
    """Switch to another database.

    Without DATABASE, the command fails with a message that lists the databases whose names dqshell knows. On a Juju
    controller, DATABASE can also be the name of a model.

    Examples:
      .use library
    """
    if database is None:
        raise InterfaceError("usage: .use DATABASE", advice=which_databases(known_names(shell.session)))
    check_no_transaction(shell)
    session = shell.session.elsewhere(juju_models.for_session(database, shell.session, shell.console))
    shell.use(session)
    is_model = session.database != database
    if is_model or database in known_names(session):
        return
    if _names_cluster(shell, database):
        shell.console.notice(
            f"you are still on the same cluster, where no database {database!r} is known. To switch to the cluster "
            f"{database}, type:\n  .connect {shlex.quote(database)}"
        )
    elif not (shell.reads_script or is_known(session)):  # in a script, the next statement reveals a wrong name
        shell.console.notice(f"{database!r} is not known to exist. {which_databases(known_names(session), database)}")


def _names_cluster(shell: Shell, word: str) -> bool:
    try:
        return is_address(word) or word in shell.console.preferences.clusters
    except ConfigurationError:  # a script that names its servers does not need the file
        return False


@dot_command("Applications", "query-models STATEMENT", short="que", offline=True)
def _query_models(shell: Shell, sql: str) -> None:
    """Run a query on every model of Juju.

    Examples:
      .query-models SELECT name FROM unit
    """
    run_at_prompt(models, shell, query=sql)


@_command("connect [CLUSTER] [DATABASE]", short="co")
def _connect(shell: Shell, cluster: str | None = None, database: str | None = None) -> None:
    """Connect now, or switch to another cluster.

    If CLUSTER is the name of a cluster in the configuration file, dqshell uses the settings of that cluster, but does
    not run its startup commands. CLUSTER can also be a list of addresses or a cluster.yaml, as for -s. dqshell then
    keeps the present settings and certificates.

    After a switch, a read-only session is still read-only. The option --no-create, and any time limits that you have
    given, also still apply.

    Examples:
      .connect
      .connect prod
      .connect 10.0.0.1:9001,10.0.0.2:9001 library
    """
    if cluster is not None:
        check_no_transaction(shell)
        _connect_to(shell, cluster, database)
    shell.session.connect()


def _connect_to(shell: Shell, target: str, database: str | None) -> None:
    """Replace the session. At the prompt, the old one stays if the new one cannot connect. Raises Error.

    The two forms differ in the settings, such as the certificates, that the new session gets:

        .connect prod            those of [clusters.prod] in the configuration file
        .connect 10.0.0.1:9001   those of the present cluster

    Both also update `environment.choices`, so that the commands which later messages suggest go to the new cluster.
    """
    if ":" not in target and target in shell.console.preferences.clusters:
        _connect_by_name(shell, target, database)
    elif target.replace("-", "").isidentifier() and servers.with_file_scheme(target) == target:
        advice = "For a built-in name, such as sandbox or lxd, start another dqshell, and give the name with -C."
        if target in known_names(shell.session):
            advice = f"To open the database {target!r}, type:\n  .use {target}"
        message = f"{target!r} is neither an address (host:port) nor a cluster in the configuration file"
        raise InterfaceError(message, advice=advice)
    else:
        _connect_by_address(shell, target, database)


def _connect_by_address(shell: Shell, addresses: str, database: str | None) -> None:
    """Go to other servers, which may be a DSN, with the settings of the present cluster."""
    given: dict[str, Setting] = {"servers": servers.with_file_scheme(addresses)}
    if addresses.startswith(servers.SCHEME):
        given = servers.read_dsn(addresses, ".connect")
    if others := given.keys() - {"servers", "database"}:
        raise InterfaceError(
            ".connect keeps the present cluster's settings, so the URL cannot set "
            f"{', '.join(map(repr, sorted(others)))}",
            advice="To use this URL, start another dqshell, and give the URL with -s.",
        )
    if database is None:
        database = str(given.get("database", shell.session.database))
    session = shell.session.elsewhere(database, servers.read(str(given["servers"])).addresses)
    if not shell.reads_script:  # if a failure went unnoticed, the following statements would go to the old cluster
        session.connect()
    shell.use(session)
    choices = shell.console.environment.choices
    choices.connected = ",".join(session.addresses)
    if shell.console.cluster:  # its settings still apply, but -s would override a name in the environment
        choices.options["cluster"] = shell.console.cluster
    # The name and the colour in the prompt belong to the old cluster.
    shell.console.cluster = ""
    shell.console.prompt_color = "none"


def _connect_by_name(shell: Shell, name: str, database: str | None) -> None:
    """Go to a configured cluster with its own settings, as -C does. Options such as --readonly stay in force.

    This makes the Call that `dqshell sql -C NAME` would get, and takes the session from it. `call.session` also
    switches the console to the new cluster, so the console must be switched back if the connection fails.
    """
    console, old = shell.console, shell.session
    values = read(options_of(sql_options), [f"--cluster={name}"]).params
    values.update(readonly=old.readonly, exactly_once=old.exactly_once, fresh=console.must_be_fresh)
    values["statement_timeout"] = old.limits.statement
    typed = shell.chosen.typed
    values["no_create"] = typed.get("create") is False
    values.update({limit: typed.get(limit) for limit in _TIME_LIMITS})
    call = Call(console.environment, values)
    call.console = console
    before = console.listed, console.must_be_fresh
    try:
        session = call.session(database or call.database or old.database)
        if not shell.reads_script:
            session.connect()
    except BaseException:  # also Ctrl-C
        console.listed, console.must_be_fresh = before
        console.attend(old)
        raise
    choices = console.environment.choices
    choices.options.update(values)
    choices.connected, choices.settings = None, call.chosen
    shell.use(session)
    shell.chosen = call.chosen
    console.cluster = name
    console.prompt_color = call.chosen.text("prompt_color") or "none"
    console.usual_database = ""


@_command("timeout MS", short="timeo", offline=True)
def _timeout(shell: Shell, milliseconds: str) -> None:
    """Set how long to wait for another writer.

    If another connection holds the write lock, dqshell retries your statement for up to MS milliseconds.

    Examples:
      .timeout 2000
    """
    if not milliseconds.isdecimal():
        raise InterfaceError(f"{milliseconds!r}: expected milliseconds")
    shell.session.limits.busy = shell.chosen.typed["busy_timeout"] = int(milliseconds) / 1000


@_command("reconnect", short="rec")
def _reconnect(shell: Shell) -> None:
    """Close the connection, and open a new one."""
    if shell.session.transaction.is_open:
        shell.console.confirm("Reconnecting rolls back the open transaction")
    shell.session.reconnect("the connection was closed by .reconnect")
    if lost := shell.session.temporary.lost:
        shell.console.caveat(f"these temporary objects were lost with the last connection: {lost}")
    # The user has asked for this, so later statements must not fail over the lost temporary objects and counters.
    shell.session.temporary.forget()
    shell.session.counters.forget()


@_command("set [SETTING] [VALUE]", offline=True)
def _set(shell: Shell, name: str | None = None, value: str | None = None) -> None:
    """Show the settings, or change one.

    A change lasts until you leave dqshell. `.help settings` lists the settings, and explains how to make a change
    permanent. You can also set exactly_once and idle_timeout, which work like the options --exactly-once and
    --idle-timeout.

    Examples:
      .set
      .set confirm off
      .set pager off
      .set keys vi
      .set prompt '{database}{state}> '
      .set exactly_once on
      .set idle_timeout 300
    """
    preferences = shell.console.preferences
    settings: dict[str, Setting | None] = {known: preferences[known] for known in SHELL if known not in ONLY_IN_FILE}
    settings["exactly_once"] = shell.session.exactly_once
    settings["idle_timeout"] = shell.session.limits.idle
    if name in ONLY_IN_FILE:
        raise InterfaceError(f"{name} can only be set in the configuration file", advice="See `.help settings`.")
    if name is not None and name not in settings:
        raise InterfaceError(f"there is no setting {name!r}. The settings are: {', '.join(sorted(settings))}")
    if name is None or value is None:
        for known in dict.fromkeys([*_FIRST_SETTINGS, *settings]):
            if name in (None, known):
                shell.console.line(f"{known:>12}: {_setting_in_words(settings[known])}")
    elif name not in SHELL:
        _set_for_session(shell, name, value)
    else:
        if name == "mode":
            choose(shell.console.settings, value)
        preferences.set(name, value)


def _setting_in_words(value: Setting | None) -> str:
    if isinstance(value, bool):
        return on_or_off(value)
    if isinstance(value, float):
        return f"{value:g}"
    return "" if value is None else str(value)


def _set_for_session(shell: Shell, name: str, value: str) -> None:
    try:
        setting = CLUSTER[name].kind.parse(value)
    except ValueError as error:
        raise InterfaceError(f"{name}: expected {error}, not {value!r}") from None
    if name == "exactly_once":
        shell.session.exactly_once = setting is True
    else:
        shell.session.limits.idle = shell.chosen.typed[name] = float(setting)
        shell.session.keeper.restart_clock()


@_command("save NAME [STATEMENT]", short="sa", offline=True)
def _save(shell: Shell, name: str, statement: str = "") -> None:
    """Save a statement under a name.

    Without STATEMENT, the last statement is saved. To run a saved statement, type `.run NAME`. dqshell keeps each one
    in a file in ~/.local/share/dqshell/queries.

    Unlike in sqlite3, .save does not save the database. Use .backup for that.

    Examples:
      .save busy
      .save old SELECT * FROM jobs WHERE started < ?1
    """
    sql = statement or queries.last_statement(shell)
    if not sql:
        raise InterfaceError("there is no last statement to save")
    shell.console.notice(
        f"the statement was saved in {queries.save(name, sql)}. To save the database instead, use .backup"
    )


@_command("run [QUERY] [ARGUMENT...]", short="ru")
def _run(shell: Shell, query: str | None = None, *arguments: str) -> bool | None:
    """Run a saved query, or list them all.

    QUERY is a name that you have given with .save, or in the section [queries] of the configuration file. The arguments
    become the values of the parameters ?1, ?2 and so on. Each argument is a number, NULL, or a text.

    If the query has parameters with names, such as :city, you can also write NAME=VALUE. The other arguments then fill
    the remaining parameters in their order.

    Examples:
      .run
      .run old 2024-01-01
      .run people city="New York"
    """
    if query is None:
        for name in queries.names(shell.console.preferences):
            one_line = " ".join(queries.find(name, shell.console.preferences).split())
            shell.console.line(f"{name:<16}  {one_line}")
        return None
    sql = queries.find(query, shell.console.preferences)
    if not arguments and (shell.parameters or not parameter_names(sql)):  # it uses those of .parameter and --param
        return shell.run(sql)  # False after an error, which stops further input; `execute` raises instead
    shell.execute(sql, queries.values_for(query, sql, arguments))
    return None


@_command("watch SECONDS STATEMENT", short="wa")
def _watch(shell: Shell, seconds: str, sql: str) -> None:
    """Repeat a statement until Ctrl-C.

    dqshell runs STATEMENT every SECONDS seconds, and continues when the leader changes. Any other error ends the
    repetition. dqshell also stops if the outcome of the statement is unknown, or if the statement may have crashed a
    node. The time of each run goes to standard error, so a pipe or a file gets only the results.

    Examples:
      .watch 2 SELECT count(*) FROM jobs
    """
    watch(shell, seconds, sql)
