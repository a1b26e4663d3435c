"""Connect the shell to another cluster, which `.connect` names by its addresses or by its configured name.

The two forms differ in the settings, such as the certificates, that the new session gets:

    .connect prod            those of [clusters.prod] in the configuration file
    .connect 10.0.0.1:9001   those of the present cluster

Both also update `environment.choices`, so that the commands which later messages suggest go to the new cluster.
"""

from __future__ import annotations

from ...config import servers
from ...config.schema import Setting
from ...errors import InterfaceError
from ..framework.call import Call
from ..framework.dot_command import Shell
from ..framework.options import sql_options
from ..framework.parsing import options_of, read

_TIME_LIMITS = ("timeout", "wait", "busy_timeout", "idle_timeout")


def connect_to(shell: Shell, target: str, database: str | None) -> None:
    """Replace the session. At the prompt, the old one stays if the new one cannot connect. Raises Error."""
    if ":" not in target and target in shell.console.preferences.clusters:
        _connect_by_name(shell, target, database)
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
