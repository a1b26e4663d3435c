"""Make the commands that start, stop and restart an application's node, as a snap or as a unit of systemd.

dqshell's advice gets these commands through `Application.service`. Each affects as little else as possible, and ends
soon even if the cluster has no quorum. For example, a plain `snap restart lxd` would shut down all instances on the
machine, so the restart is `snap restart --reload lxd`.
"""

import shlex
from dataclasses import dataclass, replace

from ..shell_command import shell_command, tool_command

STOP_GRACE_SECONDS = 20  # for LXD or Incus to stop by itself, before it is killed
_READY_SECONDS = 600  # for LXD to be ready again; Debian's unit allows as much


@dataclass(frozen=True)
class Service:
    """The commands that start, stop and restart an application on one machine; "" if unknown.

    Each command can be a part of a line with `&&`. Show `stop_effect` or `restart_effect` with its command: that is a
    sentence about what else is interrupted, or "" if nothing is.
    """

    start: str = ""
    stop: str = ""
    restart: str = ""
    stop_effect: str = ""
    restart_effect: str = ""
    # Where `start` or `restart` returns before the application is ready, these wait for that. See `with_quorum`.
    waiting_start: str = ""
    waiting_restart: str = ""

    @classmethod
    def snap(cls, name: str) -> Service:
        """The commands for a snap, or for one of its services, which is named as in `microceph.daemon`."""
        return cls(*(shell_command("snap", verb, name) for verb in ("start", "stop", "restart")))

    def with_quorum(self) -> Service:
        """The commands for a node that will find a quorum. Its start and restart wait until it is ready."""
        service = replace(self, start=self.waiting_start or self.start)
        if self.waiting_restart:
            return replace(service, restart=self.waiting_restart, restart_effect="")
        return service

    def stop_advice(self, lead: str) -> str:
        """The effect of a stop, and then the command after words such as "Here, run"; "" if it is unknown."""
        return _advice(self.stop_effect, lead, self.stop)

    def restart_advice(self, lead: str) -> str:
        """The effect of a restart, and then its command after the words `lead`; "" if the command is unknown."""
        return _advice(self.restart_effect, lead, self.restart)


def _advice(effect: str, lead: str, command: str) -> str:
    return f"{effect} {lead}:\n  {command}".lstrip() if command else ""


def lxd_service(name: str, directory: str) -> Service:
    """The commands for LXD or Incus, which keeps its files in this directory."""
    return _lxd_snap(name) if "/snap/" in directory else _lxd_unit(name)


def _lxd_snap(name: str) -> Service:
    """The commands for the snap. Its restart only signals the daemon: a plain one would shut down the instances."""
    reload = shell_command("snap", "restart", "--reload", name)
    wait = tool_command(name, "waitready", f"--timeout={_READY_SECONDS}")
    return replace(
        Service.snap(name),
        restart=reload,
        waiting_restart=f"{reload} && {wait}",
        stop_effect="The stop shuts down all instances on the machine, and waits up to 9 minutes for them.",
    )


def _lxd_unit(name: str) -> Service:
    """The commands for a unit of systemd. They work around four problems of the plain systemctl commands.

    - If the daemon exits during its start, the unit waits ten minutes for it. `systemctl start` only joins that
      wait. So the start uses `systemctl restart`, which ends the wait, and also starts a unit that is stopped.
    - A start returns only when the daemon has found a quorum, for which the user may have to start another machine.
    - Without a quorum, the daemon does not end on SIGTERM, and the unit of Incus gives it 330 seconds. Only the main
      process may be killed, because virtual machines and DHCP servers are in the same unit.
    - The socket must stop, too, or it starts the daemon again. But incus-startup and lxd-containers require the socket,
      and shut down all instances when they are stopped with it.
    """
    restart = ("systemctl", "restart", name)
    start = (*restart, "--no-block")
    time_limit = ("timeout", str(STOP_GRACE_SECONDS))
    ask = (*time_limit, "systemctl", "stop", f"{name}.socket", name, "--job-mode=ignore-requirements")
    kill = ("systemctl", "kill", "--kill-who=main", "-s", "KILL", name)  # systemd before 252 lacks --kill-whom
    stop = f"{shlex.join(ask)} || {shlex.join(kill)}"
    effect = f"Instances keep running, but the daemon is killed if it needs more than {STOP_GRACE_SECONDS} s to stop."
    return Service(
        start=shell_command(*start),
        stop=shell_command("sh", "-c", stop),
        restart=shell_command("sh", "-c", f"{stop}; {shlex.join(start)}"),
        stop_effect=effect,
        restart_effect="Instances keep running. The command below kills the daemon if it needs more than "
        f"{STOP_GRACE_SECONDS} s to stop.",
        waiting_start=shell_command(*restart),
        waiting_restart=shell_command(*restart),
    )
