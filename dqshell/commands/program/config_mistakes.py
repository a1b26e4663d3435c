"""Find the mistakes in the configuration file, also those that appear only when a setting is used.

`config check` and `doctor` use this. Reading the file finds wrong keys and types. But `cert = "/etc/old.crt"` is valid,
and fails only when a command opens that file. So each cluster is also prepared as a command would do it, without
connecting to it.

There can be two files: the user's own, and the machine's file, /etc/dqshell/config.toml, which is for all users.
"""

from collections.abc import Iterator
from typing import NamedTuple

from ...config.file import ConfigFile, Problem, read
from ...config.merged import Configuration
from ...config.setting_keys import CLUSTER, fingerprint_in
from ...driver.routing.from_settings import select
from ...driver.transport.certificate import text_of
from ...errors import ConfigurationError, Error, InterfaceError
from ...render.format_settings import Settings as Format
from ...system.interrupts import raise_if_interrupted
from ..framework.call import Call
from ..framework.options import choose


def mistakes(call: Call, path: str) -> list[str]:
    """The mistakes in the configuration file, with their lines. Raises ConfigurationError if there is no file."""
    file = read(path)
    file.problems += [finding.problem for finding in _findings(call, file)]
    return file.messages()


def mistakes_of_machine(call: Call, path: str) -> tuple[list[str], list[str]]:
    """Check the machine's file. Returns its mistakes, and messages about the files that this user may not read.

    A lack of permission is no mistake: the configuration file, or a private key that it names, may be meant for root
    alone. `file.messages` words whatever is in `file.problems`, so it is called once for each of the two lists.
    """
    try:
        file = read(path)
    except ConfigurationError as error:
        return ([], [error.message]) if _was_denied(error) else ([error.message], [])
    findings = list(_findings(call, file))
    file.problems += [finding.problem for finding in findings if not finding.is_denied]
    found = file.messages()
    file.problems = [finding.problem for finding in findings if finding.is_denied]  # replaced, to word them separately
    return found, file.messages()


class _Finding(NamedTuple):
    """`is_denied`: its cause is that this user may not read a file."""

    problem: Problem
    is_denied: bool = False


def _findings(call: Call, file: ConfigFile) -> Iterator[_Finding]:
    """Mistakes that appear only when a setting is used."""
    if "mode" in file.shell:
        try:
            choose(Format(), str(file.shell["mode"]))
        except InterfaceError as error:
            yield _Finding((f"mode: {error.message}", ("shell", "mode")))
    if "theme" in file.shell:
        try:
            call.prompt.check_theme(str(file.shell["theme"]))
        except ValueError as error:
            yield _Finding((f"theme: {error}", ("shell", "theme")))
    alone = Configuration(file)  # only this file, not merged with the other one
    for name in file.clusters:
        raise_if_interrupted()
        yield from _findings_of_cluster(call, file, alone, name)


def _findings_of_cluster(call: Call, file: ConfigFile, alone: Configuration, name: str) -> Iterator[_Finding]:
    """The mistakes of one cluster: files that cannot be read, and settings that a command would refuse.

    A Problem is a message and the path of its key in the file. `alone` is the configuration of this file only.
    """
    values = file.clusters[name]
    has_all_files = True
    for key, value in values.items():
        try:
            # The `directory` is no file, and is missing on a machine without a node.
            if CLUSTER[key].kind.is_path and key != "directory" and not fingerprint_in(str(value)):
                text_of(str(value))
        except ConfigurationError as error:
            has_all_files = False
            yield _Finding((f"{key}: {error.message}", ("clusters", name, key)), _was_denied(error))
    if "servers" in values and has_all_files:
        # Prepare the cluster as a command would. That reads its addresses and certificates, and connects to nothing.
        trial = Call(call.environment, {})
        try:
            trial.chosen = select({"cluster": name}, {}, alone)
            trial.reach(quietly=True)
        except Error as error:
            problem = f"in the cluster {name!r}, {error.message}", ("clusters", name, "servers")
            yield _Finding(problem, _was_denied(error))


def _was_denied(error: BaseException | None) -> bool:
    """Whether an error goes back to a lack of permission."""
    while error is not None and not isinstance(error, PermissionError):
        error = error.__context__
    return error is not None
