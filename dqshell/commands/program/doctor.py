"""Check this installation, and whether a cluster can be reached from it."""

import errno
import os
import socket
import sqlite3
import ssl
import stat
import sys
from pathlib import Path
from typing import NamedTuple

import click

from ... import applications
from ...cluster.status.cluster_probe import probe
from ...cluster.status.health import GREEN
from ...cluster.status.lookup import patiently
from ...config import settings
from ...data_directory import lz4
from ...errors import ConfigurationError, Error, Interrupted
from ...errors.facts import ExitCode
from ...monitoring.context import CheckScope
from ...monitoring.examination import Examination, gather
from ...output.fitting import aligned
from ...sandbox.forming import HOST
from ...sandbox.local import Sandbox
from ...sandbox.node import PACKAGE, WITHOUT_VERSION, NodeError, library_version
from ...shell_command import shell_command
from ...system import directories
from ...wire import row_values
from ..framework.call import Call
from ..framework.options import connection_options, format_option
from ..framework.parsing import Command
from ..framework.result import CommandResult
from .config_mistakes import mistakes

OK, WARNING, BAD = "ok", "warning", "bad"


class CheckResult(NamedTuple):
    """The result of one check."""

    state: str  # OK, WARNING or BAD
    found: str  # what the check has seen
    advice: str = ""


@click.command(cls=Command)
@format_option
@connection_options
def doctor(call: Call, *, cluster: str | None, servers: str | None) -> ExitCode:
    """Check this installation of dqshell: Python with its OpenSSL and SQLite, the terminal, libdqlite, dqshell's files,
    the applications on this machine, and whether a sandbox starts. With -C or -s, also examine that cluster, as
    `health` does.

    The exit code is 6 if the installation has a problem, or if no node can be reached.

    Examples:
      dqshell doctor
      dqshell doctor -C lxd
      dqshell doctor -f json
    """
    checks = {
        "python": _check_python,
        "terminal": _check_terminal,
        "encoding": _check_encoding,
        "libdqlite": _check_library,
        "long results": _check_compiled,
        "state directory": _check_state_directory,
        "configuration": _check_configuration,
        "profiles": _check_profiles,
        "sandbox": _check_sandbox,
        "liblz4": _check_lz4,
    }
    findings = {name: check(call) for name, check in checks.items()}
    if cluster is not None or servers is not None:
        findings["cluster"] = _check_cluster(call)
    rows = [(name, finding.state, finding.found) for name, finding in findings.items()]
    text = list(aligned(rows, call.environment.width)) if call.console.fits_tables else None
    call.show(CommandResult.table(("check", "state", "found"), rows, text))
    for name, finding in findings.items():
        if finding.advice:
            call.console.notice(f"{name}: {finding.advice}")
    if call.names_cluster and "cluster" not in findings:
        health = shell_command("dqshell", "health")
        call.console.notice(
            "the cluster was not checked, because doctor does that only with -C or -s. To check the cluster of your "
            f"settings, run:\n  {health}"
        )
    if any(finding.state == BAD for finding in findings.values()):
        return ExitCode.NOT_HEALTHY
    return ExitCode.OK


def _check_python(call: Call) -> CheckResult:
    """The Debian package and the tarball carry all three, so the system's updates do not reach them."""
    python, openssl = sys.version.split()[0], " ".join(ssl.OPENSSL_VERSION.split()[:2])
    return CheckResult(OK, f"{python}, {openssl}, SQLite {sqlite3.sqlite_version}, {sys.executable}")


def _check_terminal(call: Call) -> CheckResult:
    if not call.environment.stdout_is_terminal:
        return CheckResult(OK, "standard output is not a terminal")
    description = f"{call.environment.variables.get('TERM') or 'TERM is not set'}, {call.environment.width} columns"
    if call.environment.variables.get("NO_COLOR"):
        description += ", no colours (NO_COLOR)"
    if call.environment.is_dumb:
        return CheckResult(WARNING, description, "On such a terminal, the prompt has no line editing and no colours.")
    return CheckResult(OK, description)


def _check_encoding(call: Call) -> CheckResult:
    variables = call.environment.variables
    locale = variables.get("LC_ALL") or variables.get("LC_CTYPE") or variables.get("LANG") or "C"
    if call.environment.stdout_is_terminal and "utf" not in locale.lower():
        advice = "dqshell writes UTF-8: if your terminal does not show it correctly, set LC_ALL=C.UTF-8."
        return CheckResult(WARNING, locale, advice)
    return CheckResult(OK, locale)


def _check_library(call: Call) -> CheckResult:
    try:
        version = library_version()
    except NodeError as error:
        advice = (
            "The library cannot be used, but only the sandbox needs it. To install it on Debian and Ubuntu:\n  "
            f"apt-get install {PACKAGE}"
        )
        return CheckResult(WARNING, str(error), advice)
    if version == WITHOUT_VERSION:
        return CheckResult(OK, f"a release {version}")
    return CheckResult(OK, f"reports version {version} (some releases report an older number)")


def _check_lz4(call: Call) -> CheckResult:
    try:
        lz4.load(lz4.LIBRARY)
    except Error as error:
        return CheckResult(WARNING, error.message, error.advice)
    return CheckResult(OK, "compressed snapshots can be read")


def _check_sandbox(call: Call) -> CheckResult:
    """Start a sandbox of one node in a temporary directory, and remove it again."""
    if _check_library(call).state != OK:
        return CheckResult(WARNING, "cannot start without libdqlite")
    unaffected = "No sandbox can be started here. This does not affect the work with other clusters."
    try:
        # Not the sandbox's usual port, which may belong to a real node that is just restarting.
        with socket.socket() as probe:
            probe.bind((HOST, 0))
            port = probe.getsockname()[1]
        # Any local user can reach that port, so a node that runs as root must demand a certificate.
        Sandbox.private(1, port=port, tls=os.geteuid() == 0).down()
    except Interrupted:
        raise
    except Error as error:
        return CheckResult(WARNING, error.message, error.advice or unaffected)
    except Exception as error:  # whatever this Python or this machine lacks is a finding
        return CheckResult(WARNING, f"cannot start: {type(error).__name__}: {error}", unaffected)
    return CheckResult(OK, "a test node started and answered")


def _check_compiled(call: Call) -> CheckResult:
    """Whether the modules that decode and write results are compiled (see packages/hatch_build.py)."""
    if row_values.__file__.endswith(".so"):
        return CheckResult(OK, "compiled")
    return CheckResult(OK, "slower than they could be: the compiled modules are not installed")


def _check_state_directory(call: Call) -> CheckResult:
    """Check the directory of the history and the sandbox."""
    path = Path(directories.state())
    # The directory is made on first use, so its nearest existing parent decides until then.
    nearest = next(parent for parent in (path, *path.parents) if os.path.exists(parent))
    if not os.access(nearest, os.W_OK | os.X_OK, effective_ids=True):
        problem = f"{nearest} cannot be written to, so the prompt keeps no history."
        return CheckResult(BAD, str(path), _with_remedy(problem, str(nearest)))
    if denied := _first_denied(directories.state()) or _first_denied(directories.data()):
        return CheckResult(WARNING, str(path), _with_remedy(f"{denied} cannot be read or changed.", denied))
    if path.exists() and path.stat().st_mode & (stat.S_IWGRP | stat.S_IWOTH):
        return CheckResult(
            WARNING,
            str(path),
            "Other users may write to this directory. To prevent that, run:\n  "
            f"{shell_command('chmod', '700', str(path))}",
        )
    return CheckResult(OK, str(path))


def _first_denied(directory: str) -> str | None:
    """A file or folder at or below the directory that we may not both read and write."""
    paths = [directory]
    for folder, folders, files in os.walk(directory):
        paths += [os.path.join(folder, name) for name in folders + files]
    for path in paths:
        if not os.access(path, os.R_OK | os.W_OK, effective_ids=True) and os.path.exists(path):
            return path
    return None


def _with_remedy(problem: str, path: str) -> str:
    remedy = directories.how_to_mend(PermissionError(errno.EACCES, problem, path))
    return f"{problem} {remedy}" if remedy else problem


def _check_configuration(call: Call) -> CheckResult:
    """Check the user's `own` configuration file, and that of the machine."""
    own = settings.locate(call.environment.variables)
    if own is None:
        return CheckResult(OK, f"none: {settings.CONFIG} is empty")
    paths = settings.paths(call.environment.variables)
    for path in paths:
        # For others than root, a problem in the machine's file is only a warning: it may be meant for root alone.
        state = BAD if path == own or os.geteuid() == 0 else WARNING
        try:
            messages = mistakes(call, path)
        except ConfigurationError as error:
            return CheckResult(state, error.message, error.advice)
        if messages:
            check = shell_command("dqshell", "config", "check")
            return CheckResult(state, messages[0], f"{path} has mistakes. To list them, run:\n  {check}")
    return CheckResult(OK, ", ".join(paths) or f"{own} (not there)")


def _check_profiles(call: Call) -> CheckResult:
    """The applications whose clusters are on this machine."""
    here, denied = applications.find_installed(call.environment.variables)
    names = [profile.name for profile in here] + [f"{profile.name} (permission denied)" for profile, _ in denied]
    if denied:
        return CheckResult(WARNING, ", ".join(names), "Try sudo; `dqshell profiles` names the files.")
    return CheckResult(OK, ", ".join(names) or "none")


def _check_cluster(call: Call) -> CheckResult:
    """Whether the cluster can be reached, and its health.

    An unhealthy cluster is only a warning as long as any node answers. For a healthy one, `line` may add something to
    the plain summary, such as a check that could not be made. Only then is the user pointed to `dqshell health`.
    """
    try:
        target = call.target
    except Error as error:
        return CheckResult(BAD, error.message, error.advice)
    view = patiently(lambda: probe(target, call.console, with_releases=True), target, call.console)
    scope = CheckScope(reads_stopped_node=not view.leader_is_confirmed)
    examination = Examination(call, view, gather(call, view, scope))
    health, line = examination.health, examination.line(call.console.is_for_a_person)
    more = f"`{shell_command('dqshell', 'health')}` tells more."
    if health.state == GREEN:
        return CheckResult(OK, line, "" if line == health.summary else more)
    if any(node.is_online for node in view.nodes):
        return CheckResult(WARNING, line, health.hint or more)
    advice = next((node.error.advice for node in view.nodes if node.error and node.error.advice), more)
    return CheckResult(BAD, line, health.hint or advice)
