"""Know the commands that start, stop and restart an application's node, as a snap or as a unit of systemd."""

from __future__ import annotations

from dataclasses import dataclass

from ..system.shell_command import shell_command


@dataclass(frozen=True)
class Service:
    """The commands that start, stop and restart an application on one machine; "" if unknown."""

    start: str = ""
    stop: str = ""
    restart: str = ""

    @classmethod
    def snap(cls, name: str) -> Service:
        """The commands for an application that is installed as this snap."""
        return cls(*(shell_command("snap", verb, name) for verb in ("start", "stop", "restart")))


def lxd_service(name: str, directory: str) -> Service:
    """The commands for LXD or Incus, which keeps its files in this directory."""
    if "/snap/" in directory:
        return Service.snap(name)
    return Service(
        start=shell_command("systemctl", "start", name),
        stop=shell_command("systemctl", "stop", f"{name}.socket", name),  # the socket would start it again
        restart=shell_command("systemctl", "restart", name),
    )
