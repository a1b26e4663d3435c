"""Single failures of one host, from which the scenes and the random pairs are made. Nothing here advises or cures."""

import os
from collections.abc import Callable

from tests.hosts.applications import Application, Incus
from tests.hosts.machines import Host, power_on, wait_for

BALLAST = "/ballast"
OLD_CERTIFICATE = "/srv/old"  # the folder to which a replaced certificate and its key are moved

type Failure = Callable[[Application, Host], None]


def lose_host(app: Application, host: Host) -> None:
    """It is gone for good."""
    host.cut_power()
    app.hosts.remove(host)


def cut_power(app: Application, host: Host) -> None:
    """It stays off until somebody switches it on."""
    host.cut_power()


def pull_cable(app: Application, host: Host) -> None:
    host.pull_cable()


def crash_node(app: Application, host: Host) -> None:
    """The node ends without handing its vote over, and systemd does not start it again."""
    if not isinstance(app, Incus):  # a stop would wake the frozen shop, which hands its vote over at once
        host.as_root(f"systemctl kill -s KILL {app.service}; systemctl stop {app.units}")
        return
    host.as_root(f"systemctl kill --kill-whom=main -s STOP {app.service}; systemctl stop --no-block {app.units}")
    host.as_root(f"systemctl kill --kill-whom=main -s KILL {app.service} || true; systemctl stop {app.units}")


def freeze_node(app: Application, host: Host) -> None:
    host.as_root(f"systemctl kill --kill-whom=main -s STOP {app.service}")


def fail_the_start(app: Application, host: Host) -> None:
    """After a power cut, the daemon of LXD or Incus exits before it is ready, and its unit goes on waiting for it.

    The real cause is a leader that is lost at the wrong moment. Here, the host boots alone, and the daemon is ended
    while it looks for one.
    """
    host.cut_power()
    host.is_plugged_in_at_boot = False
    power_on(host)
    host.is_plugged_in_at_boot = True
    wait_for(lambda: host.as_root(f"ss -Hltn sport {app.port}").out, "the node")
    host.as_root(f"systemctl kill --kill-whom=main -s KILL {app.service}")
    host.plug_in()
    state = f"systemctl show --value -p MainPID -p SubState {app.service}"
    wait_for(lambda: set(host.as_root(state).out.split()) == {"0", "start-post"}, "a unit without its daemon")


def fill_disk(app: Application, host: Host) -> None:
    """Then the cluster writes more than the segments that the node has allocated in advance, or until that fails."""
    host.as_root(f"cat /dev/zero >{BALLAST}", code=1)
    writer = next((other for other in app.hosts if other is not host and other.is_on), host)
    for _ in range(40):
        if not app.write_megabyte(writer):
            break


def truncate_segment(app: Application, host: Host) -> None:
    """A power cut tears the newest closed segment, and the host boots again."""
    host.cut_power()
    power_on(host)  # a start closes the segment that was open
    directory = host.file(app.directory(host))
    wait_for(lambda: host.as_root(f"ss -Hltn sport {app.port}").out and any(directory.glob("0*")), "a closed segment")
    host.cut_power()
    os.truncate(max(directory.glob("0*")), 40)
    power_on(host)


def replace_certificate(app: Application, host: Host) -> None:
    """LXD or Incus starts without its certificate, and makes a new one, which the other members do not know."""
    crash_node(app, host)
    host.as_root(f"mkdir {OLD_CERTIFICATE}; mv /var/lib/{app.service}/server.{{crt,key}} {OLD_CERTIFICATE}")
    host.as_root(f"systemctl start --no-block {app.units}")
    wait_for(lambda: host.as_root(f"ss -Hltn sport {app.port}").out, "the node")


def change_address(app: Application, host: Host) -> None:
    host.cut_power()
    host.set_ip(f"{host.ip}0")
    power_on(host)


def failures_of(kind: type[Application]) -> list[Failure]:
    """Those that can happen to this application."""
    failures = [lose_host, cut_power, pull_cable, crash_node, freeze_node, fill_disk, truncate_segment, change_address]
    return [*failures, fail_the_start, replace_certificate] if issubclass(kind, Incus) else failures
