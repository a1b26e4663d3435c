"""Define profiles: names that stand for the settings of a cluster on this machine.

On a machine with MicroK8s, `dqshell -C microk8s` needs no configuration: the profile `microk8s` finds the servers and
the certificate among the application's own files. A profile never writes anything there.

This module has the interface, the profile of the sandbox (the throw-away cluster of `dqshell sandbox up`), and the
functions with which profiles check for files. All other profiles are in `dqshell.applications`.
"""

import os
import stat
from collections.abc import Mapping
from typing import Protocol

from ..errors.classes import SandboxError, reason_of
from . import sandbox_file as record
from .setting_keys import Setting


class NotInstalled(Exception):
    """The application is not installed, or cannot be reached in this form. The message gives the reason."""

    def __init__(self, reason: str, advice: str = "") -> None:
        super().__init__(reason)
        self.advice = advice  # what works instead


class AccessDenied(Exception):
    """We may not read the application's files. The message names the first one."""


class Profile(Protocol):
    """A way to find the cluster of one application on this machine, which is chosen with -C NAME."""

    @property
    def name(self) -> str: ...

    @property
    def description(self) -> str: ...

    @property
    def directories(self) -> tuple[str, ...]:
        """The directories in which it looks for the application."""

    @property
    def static(self) -> dict[str, Setting]:
        """The settings that are known without reading the application's files."""

    def find(self, variables: Mapping[str, str]) -> dict[str, Setting]:
        """The settings of the cluster on this machine. Raises NotInstalled, AccessDenied."""

    def data_directories(self, variables: Mapping[str, str]) -> list[str]:
        """The directories of dqlite's files on this machine, whether the node runs or not.

        Raises NotInstalled, AccessDenied.
        """


class _Sandbox:
    """The cluster of `dqshell sandbox up`."""

    name = "sandbox"
    description = "the sandbox"
    directories = ()

    @property
    def static(self) -> dict[str, Setting]:
        return {"database": "demo"}

    def find(self, variables: Mapping[str, str]) -> dict[str, Setting]:
        if other_root := root(variables):
            raise NotInstalled(f"not looked for below {other_root}")
        try:
            sandbox = record.read(record.default_directory())
        except SandboxError as error:
            raise NotInstalled(error.message, error.advice) from None
        settings = {**self.static, "create": True, "servers": ",".join(sandbox.addresses), "transport": "tcp"}
        if sandbox.tls:
            settings |= {"transport": "tls", "cert": sandbox.cert, "key": sandbox.key}
        return settings

    def data_directories(self, variables: Mapping[str, str]) -> list[str]:
        self.find(variables)  # raises NotInstalled if there is no sandbox
        return [record.default_directory()]


SANDBOX: Profile = _Sandbox()


def root(variables: Mapping[str, str]) -> str:
    """The prefix for all paths of applications, such as a mounted disk; "" for the real file system."""
    return variables.get("DQSHELL_ROOT", "").rstrip("/")


def exists(path: str) -> bool:
    """Whether the file exists. Raises AccessDenied if we may not check."""
    try:
        os.stat(path)
    except FileNotFoundError, NotADirectoryError:
        return False
    except OSError as error:
        raise AccessDenied(f"{path}: {reason_of(error)}") from None
    return True


def demand(*paths: str) -> None:
    """Raise NotInstalled or AccessDenied unless all of these files can be read."""
    for path in paths:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)  # do not wait for a pipe
            is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
            os.close(descriptor)
        except FileNotFoundError, NotADirectoryError:
            raise NotInstalled(f"{path}: no such file") from None
        except OSError as error:
            raise AccessDenied(f"{path}: {reason_of(error)}") from None
        if not is_file:
            raise NotInstalled(f"{path}: not a file")


def member_pair(directory: str) -> dict[str, Setting]:
    """The TLS settings for a directory with a member's own key pair, and the cluster's certificate.

    We show the member's certificate, and trust only servers that show the cluster's (`pin`). Raises as `demand` does.
    """
    cert, key, pin = (f"{directory}/{name}" for name in ("server.crt", "server.key", "cluster.crt"))
    demand(cert, key, pin)
    return {"cert": cert, "key": key, "pin": pin}
