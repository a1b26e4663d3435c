"""Show and check the configuration and this installation, and find the clusters of other products."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import click

from ... import products
from ...cluster.health import GREEN, Health
from ...cluster.lookup import look_at_all
from ...config import settings
from ...config.file import ConfigFile, Problem, read
from ...config.profiles import Absent, Denied
from ...config.schema import CLUSTER, SHELL, Key, Setting, is_fingerprint
from ...driver.routing.from_settings import select
from ...driver.routing.reply import are_compiled
from ...driver.transport.certificate import described, is_pem, where_from
from ...errors import ConfigurationError, Error, ExitCode, InterfaceError
from ...render.settings import Settings as Format
from ...sandbox.node import NodeError, library_version
from ...system import directories
from ..framework.call import Call
from ..framework.options import choose, connection_options, format_option, output_options, show_options
from ..framework.parsing import Command

Finding = tuple[str, str, str]  # the state, the fact that was found, and advice if that is a problem


@click.command(cls=Command)
@show_options
def config(call: Call) -> None:
    """Show the settings for the selected cluster, and where each comes from: an option, a variable, a line of the
    configuration file, or a profile. `config check` looks for mistakes in the file.

    Examples:
      dqshell config
      dqshell -C prod config
    """
    console, variables = call.console, call.environment.variables
    file = settings.load(variables)
    chosen = select(call.values, variables, file)
    prompt = settings.Preferences(variables)
    where = settings.locate(variables) or "none"
    names = f", with the clusters {', '.join(sorted(file.clusters))}" if file is not None and file.clusters else ""
    console.notice(f"configuration file: {where}{names if file is not None else ' (not there)'}")
    section = f"clusters.{chosen.name}" if chosen.name else "cluster"
    rows = [(section, key, _shown(chosen[key], one), chosen.origin(key) or None) for key, one in CLUSTER.items()]
    rows += [("shell", key, _shown(prompt[key], one), prompt.origin(key) or None) for key, one in SHELL.items()]
    if file is not None:
        rows += [("queries", name, text, file.where("queries", name)) for name, text in file.queries.items()]
    console.show(("section", "key", "value", "origin"), rows)


def _shown(value: Setting | None, key: Key) -> Setting | None:
    """A certificate or key that was given as text is only described, because it may be secret."""
    if value and key.kind.is_path:
        return described(str(value))
    return int(value) if isinstance(value, float) and value.is_integer() else value


@click.command(cls=Command)
@show_options
def check(call: Call) -> ExitCode:
    """Look for mistakes in the configuration file, and print each with its line. Exits with 1 if there are any.

    Examples:
      dqshell config check
    """
    path = settings.locate(call.environment.variables)
    if path is None:
        raise ConfigurationError("no configuration file is used", advice=f"{settings.CONFIG} is empty.")
    found = mistakes(call, path)
    for text in found:
        call.console.line(text)
    if not found:
        call.console.notice(f"{path}: no mistakes")
    return ExitCode.FAILED if found else ExitCode.OK


def mistakes(call: Call, path: str) -> list[str]:
    """The mistakes in the configuration file, with their lines. Raises ConfigurationError if there is no file."""
    file = read(path)
    file.problems += _of_values(call, file)
    return file.told()


def _of_values(call: Call, file: ConfigFile) -> Iterator[Problem]:
    """Mistakes that appear only when a setting is used."""
    if "mode" in file.shell:
        try:
            choose(Format(), str(file.shell["mode"]))
        except InterfaceError as error:
            yield f"mode: {error.message}", ("shell", "mode")
    if "theme" in file.shell:
        try:
            call.prompt.check_theme(str(file.shell["theme"]))
        except ValueError as error:
            yield f"theme: {error}", ("shell", "theme")
    for name, values in file.clusters.items():
        missing = [
            (f"{key}: cannot read {where_from(str(value))}", ("clusters", name, key))
            for key, value in values.items()
            if CLUSTER[key].kind.is_path
            and not (is_fingerprint(str(value)) or is_pem(str(value)) or os.access(str(value), os.R_OK))
        ]
        yield from missing
        if "servers" in values and not missing:
            trial = Call(call.environment, {})
            try:
                trial.chosen = select({"cluster": name}, {}, file)
                trial.reach(quietly=True)
            except Error as error:
                yield error.message, ("clusters", name, "servers")


@click.command(cls=Command)
@output_options
def profiles(call: Call) -> None:
    """Show the clusters of other products on this machine, for -C NAME, and why others were not found.

    Examples:
      sudo dqshell profiles
    """
    rows = []
    for profile in products.PROFILES:
        state, reason, values = "found", None, dict(profile.static)
        try:
            values = profile.find(call.environment.variables)
        except Absent as error:
            state, reason = "not found", str(error)
        except Denied as error:
            state, reason = "permission denied", f"{error} (try sudo)"
        rows.append((profile.name, state, *map(values.get, ("servers", "transport", "database")), reason))
    call.console.show(("name", "state", "servers", "transport", "database", "reason"), rows)


OK, WARNING, BAD = "ok", "warning", "bad"

# The oldest and the newest Python that we test with.
_OLDEST, _NEWEST = (3, 10), (3, 14)


@click.command(cls=Command)
@format_option
@connection_options
def doctor(call: Call, *, cluster: str | None, servers: str | None) -> ExitCode:
    """Check this installation: Python, the terminal, libdqlite, files, profiles. With -C or -s, also check whether that
    cluster can be reached. Exits with 6 if there is a problem.

    Examples:
      dqshell doctor
      dqshell doctor -C lxd
      dqshell doctor -f json
    """
    checks = {
        "python": _python,
        "terminal": _terminal,
        "encoding": _encoding,
        "libdqlite": _library,
        "long results": _compiled,
        "state directory": _state_directory,
        "configuration": _configuration,
        "profiles": _profiles,
    }
    found = {name: check(call) for name, check in checks.items()}
    if cluster is not None or servers is not None:
        found["cluster"] = _cluster(call)
    call.console.show(("check", "state", "found"), [(name, state, fact) for name, (state, fact, _) in found.items()])
    for name, (state, _, advice) in found.items():
        if state != OK and advice:
            call.console.notice(f"{name}: {advice}")
    return ExitCode.NOT_HEALTHY if BAD in [state for state, _, _ in found.values()] else ExitCode.OK


def _python(call: Call) -> Finding:
    found = f"{'.'.join(map(str, sys.version_info[:3]))}, {sys.executable}"
    is_tested = _OLDEST <= sys.version_info[:2] <= _NEWEST
    return OK if is_tested else WARNING, found, "dqshell is tested with Python 3.10 to 3.14."


def _terminal(call: Call) -> Finding:
    if not call.environment.stdout_is_terminal:
        return OK, "standard output is not a terminal", ""
    found = f"{call.environment.variables.get('TERM') or 'TERM is not set'}, {call.environment.width} columns"
    if call.environment.variables.get("NO_COLOR"):
        found += ", no colours (NO_COLOR)"
    return WARNING if call.environment.is_dumb else OK, found, "The prompt is plain on such a terminal."


def _encoding(call: Call) -> Finding:
    variables = call.environment.variables
    locale = variables.get("LC_ALL") or variables.get("LC_CTYPE") or variables.get("LANG") or "C"
    is_other = call.environment.stdout_is_terminal and "utf" not in locale.lower()
    advice = "dqshell writes UTF-8: if your terminal does not show it correctly, set LC_ALL=C.UTF-8."
    return WARNING if is_other else OK, locale, advice


def _library(call: Call) -> Finding:
    try:
        return OK, f"calls itself {library_version()}", ""
    except NodeError as error:
        advice = "Only the sandbox needs it. On Debian and Ubuntu: apt-get install libdqlite0."
        return WARNING, str(error), advice


def _compiled(call: Call) -> Finding:
    """Whether the module that writes long results was built (see packages/hatch_build.py)."""
    return OK, "compiled" if are_compiled() else "plain Python, slower: the compiled module is not installed", ""


def _state_directory(call: Call) -> Finding:
    """Check the directory of the history and the sandbox."""
    path = Path(directories.state())
    nearest = next(parent for parent in (path, *path.parents) if parent.exists())
    if not os.access(nearest, os.W_OK):
        return BAD, str(path), f"{nearest} cannot be written to: there is no history."
    is_open = path.exists() and path.stat().st_mode & 0o022
    return WARNING if is_open else OK, str(path), f"Others may write to it: chmod 700 {path}"


def _configuration(call: Call) -> Finding:
    path = settings.locate(call.environment.variables)
    if path is None:
        return OK, f"none: {settings.CONFIG} is empty", ""
    if settings.CONFIG not in call.environment.variables and not os.path.exists(path):
        return OK, f"{path} (not there)", ""
    try:
        found = mistakes(call, path)
    except ConfigurationError as error:
        found = [error.message]
    return BAD if found else OK, found[0] if found else path, "'dqshell config check' shows all mistakes in it."


def _profiles(call: Call) -> Finding:
    """The products whose clusters are on this machine."""
    here, denied = products.survey(call.environment.variables)
    names = [profile.name for profile in here] + [f"{profile.name} (permission denied)" for profile, _ in denied]
    advice = "Try sudo; 'dqshell profiles' names the files."
    return WARNING if denied else OK, ", ".join(names) or "none", advice


def _cluster(call: Call) -> Finding:
    """Whether the cluster can be reached, and its health."""
    try:
        target = call.target
    except Error as error:
        return BAD, error.message, error.advice
    view = look_at_all(call.console, target)
    health = Health(view, target.listed, None)
    if health.state == GREEN:
        return OK, health.summary, ""
    more = "`dqshell health` tells more."
    if any(node.is_online for node in view.nodes):
        return WARNING, str(health), more
    return BAD, str(health), next((node.error.advice for node in view.nodes if node.error and node.error.advice), more)
