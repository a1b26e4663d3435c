"""Show and check the configuration, and find the clusters of other applications."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import groupby

import click

from ... import applications
from ...config import settings
from ...config.profiles import AccessDenied, NotInstalled, Profile
from ...config.setting_keys import CLUSTER, SHELL, Setting, SettingKey
from ...driver.routing.from_settings import select
from ...driver.transport.certificate import described
from ...errors import ConfigurationError
from ...errors.facts import ExitCode
from ...output.fitting import aligned
from ...shell_command import shell_command
from ..framework.call import Call
from ..framework.options import message_options, output_options, show_options
from ..framework.parsing import Command
from ..framework.result import CommandResult, Row
from .config_mistakes import mistakes, mistakes_of_machine


@click.command(cls=Command)
@show_options
def config(call: Call) -> CommandResult:
    """Show the settings for the selected cluster, and where each comes from: an option, a variable, a line of a
    configuration file, or an application's profile. To find mistakes in the files, use `config check`.

    To name a cluster for -C, put this into ~/.config/dqshell/config.toml:
      [clusters.prod]
      servers = ["10.0.0.1:9001", "10.0.0.2:9001"]
      database = "library"

    Settings for all users, which also apply under sudo, belong in /etc/dqshell/config.toml. `man dqshell-config`
    describes all settings.

    Examples:
      dqshell config
      dqshell -C prod config
    """
    console, variables = call.console, call.environment.variables
    configuration = settings.load(variables)
    chosen = select(call.values, variables, configuration)
    prompt = settings.Preferences(variables)
    files = configuration.files if configuration is not None else []
    if configuration is None or configuration.own is None:
        console.notice(f"configuration file: {settings.locate(variables) or 'none'} (not there)")
    for file in files:
        clusters = f", which defines these clusters: {', '.join(sorted(file.clusters))}" if file.clusters else ""
        console.notice(f"configuration file: {file.path}{clusters}")
    if configuration is not None and configuration.unreadable is not None and not chosen.notices:
        console.notice(configuration.unreadable.message)  # otherwise, `chosen.notices` says that below
    for notice in chosen.notices + prompt.notices:
        console.notice(notice)
    section = f"clusters.{chosen.name}" if chosen.name else "cluster"
    rows = [
        (section, name, _printable(chosen[name], key), chosen.origin(name) or None) for name, key in CLUSTER.items()
    ]
    rows += [("shell", name, _printable(prompt[name], key), prompt.origin(name) or None) for name, key in SHELL.items()]
    for name, text in prompt.queries.items():
        origin = next(file.where("queries", name) for file in files if name in file.queries)
        rows.append(("queries", name, text, origin))
    result = CommandResult.table(("section", "key", "value", "origin"), rows)
    if console.fits_tables:
        folder = os.path.join(os.path.dirname(files[0].path), "") if len(files) == 1 else ""  # the notice has named it
        return result._replace(text=list(_setting_lines(result.rows, folder, call.environment.width)))
    return result


def _setting_lines(rows: Sequence[Row], folder: str, width: int) -> Iterator[str]:
    """Each value beside its key, with its origin unless it is the default. Keys without a value share a line.

    `folder` is left out of the paths in the origins.
    """
    for section, members in groupby(rows, lambda row: row["section"]):
        lines, unset = [], []
        for row in members:
            if row["value"] is None:
                unset.append(row["key"])
            else:
                origin = "" if row["origin"] in (None, "default") else f" ({row['origin'].removeprefix(folder)})"
                lines.append((row["key"], _in_words(row["key"], row["value"]) + origin))
        if unset:
            lines.append(("not set:", ", ".join(unset)))
        yield f"[{section}]"
        yield from aligned(lines, width)


def _in_words(key: str, value: Setting) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if key in ("servers", "via") and not str(value).startswith("file://"):
        return str(value).replace(",", ", ")  # so that a line can end there
    return str(value)


def _printable(value: Setting | None, key: SettingKey) -> Setting | None:
    """A value for the table. A certificate or key that was given as text is only described: it may be secret."""
    if value and key.kind.is_path:
        return described(str(value))
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


@click.command(cls=Command)
@show_options
def check(call: Call) -> CommandResult:
    """Look for mistakes in the configuration files, and print each mistake with its line number. The exit code is 1 if
    there are any mistakes.

    Examples:
      dqshell config check

    The file /etc/dqshell/config.toml, and the private keys that it names, may be readable only by root. If you may not
    read one of these files, a notice says that it was not checked. To check it, run the command with sudo.

    A notice also tells you if the startup commands in /etc/dqshell/config.toml are ignored, because dqshell cannot
    trust the file, as dqshell-config(5) explains.
    """
    variables = call.environment.variables
    own = settings.locate(variables)
    if own is None:
        raise ConfigurationError(
            "no configuration file is used",
            advice=f"{settings.CONFIG} is empty, which turns the file off. Unset it, or set it to the file's path.",
        )
    rows, faultless = [], []
    for path in settings.paths(variables) or [own]:
        found, denied = (mistakes(call, path), []) if path == own else mistakes_of_machine(call, path)
        for text in denied:
            call.console.notice(f"not checked: {text}")
        if denied:
            call.console.notice(f"to check all of {path}, run this command with sudo")
        elif not found:
            faultless.append(path)
        rows += [{"file": path, "mistake": text} for text in found]
    for path in faultless:
        call.console.notice(f"{path}: no mistakes")
    with suppress(ConfigurationError):  # a mistake in the user's file, which is among the rows
        for notice in settings.Preferences(variables).about_ignored:  # valid settings that do not apply
            call.console.notice(notice)
    messages = [row["mistake"] for row in rows]
    exit_code = ExitCode.FAILED if messages else ExitCode.OK
    return CommandResult(rows, columns=[], text=messages, wraps=True, exit_code=exit_code)


@click.command(cls=Command)
@output_options
@message_options
def profiles(call: Call) -> None:
    """Show which applications, such as MicroK8s or LXD, have a cluster on this machine. You can select each of these
    clusters with `-C NAME`.

    To see why an application was not found, add `-f line`. To give a name to any other cluster, see `dqshell config
    --help`.

    Examples:
      sudo dqshell profiles
    """
    rows, lines, absent = [], [], []
    for profile in applications.PROFILES:
        state, reason = "found", None
        values = dict(profile.static)
        try:
            values = profile.find(call.environment.variables)
        except NotInstalled as error:
            state, reason = "not found", str(error)
        except AccessDenied as error:
            state, reason = "permission denied", f"{error} (try sudo)"
        rows.append((profile.name, state, *map(values.get, ("servers", "transport", "database")), reason))
        if reason is None:
            servers = _in_words("servers", values["servers"])
            lines.append((profile.name, f"database {values['database']}, by {values['transport']} at {servers}"))
        elif state == "not found" and not _has_data(call, profile):
            absent.append(profile.name)
        else:
            lines.append((profile.name, f"cannot be used: {reason}"))
    if absent:
        lines.append(("not found:", ", ".join(absent)))
    text = list(aligned(lines, call.environment.width)) if call.console.fits_tables else None
    call.show(CommandResult.table(("name", "state", "servers", "transport", "database", "reason"), rows, text))
    _tell_of_named_clusters(call)


def _has_data(call: Call, profile: Profile) -> bool:
    """Whether the application has a data directory on this machine. If so, it matters why its cluster was not found."""
    try:
        return bool(profile.data_directories(call.environment.variables))
    except NotInstalled, AccessDenied:
        return False


def _tell_of_named_clusters(call: Call) -> None:
    try:
        configuration = settings.load(call.environment.variables)
    except ConfigurationError as error:  # the profiles do not depend on the file
        call.console.notice(error.message)
        return
    if configuration is not None and configuration.clusters:
        call.console.notice(f"-C also takes the names in the configuration file: {', '.join(configuration.clusters)}")
    elif call.console.is_for_a_person:
        command = shell_command("dqshell", "config", "--help")
        call.console.notice(f"to give your own cluster a name for -C, see:\n  {command}")
