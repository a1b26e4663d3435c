"""The printed commands that start, stop and restart LXD and Incus, on Debian's units, beside a running container."""

import pytest

from dqshell.applications.services import STOP_GRACE_SECONDS, lxd_service
from tests.hosts.applications import Incus, Lxd
from tests.hosts.failures import freeze_node
from tests.hosts.machines import Host, Rack, power_on, wait_for

# The container only sleeps, until it is asked to shut down. In a test host, it cannot mount /sys.
LAUNCH = r"""
mkdir -p /tmp/image/rootfs/{sbin,proc,sys,dev,etc}; cd /tmp/image
cp --parents -L /usr/bin/{dash,sleep} $(ldd /usr/bin/sleep | grep -o '/[^ ]*') rootfs
printf '#!/usr/bin/dash\ntrap exit PWR\n/usr/bin/sleep infinity & wait\n' >rootfs/sbin/init; chmod +x rootfs/sbin/init
printf 'architecture: %s\ncreation_date: 1\n' $(uname -m) >metadata.yaml
tar -czf ../image.tar.gz *; $client image import ../image.tar.gz --alias idle
for target in '--target n1' '--target n2' '--target n3' ''; do $client storage create local dir $target; done
$client launch idle web --storage local --target n1 --config security.privileged=true \
    --config raw.lxc=$'lxc.mount.auto=\nlxc.mount.entry=\n'
"""


def container_process(host: Host) -> str:
    return host.as_root("pgrep -xf '/usr/bin/sleep infinity'", code=None).out


@pytest.mark.parametrize("kind", [Incus, Lxd])
def test_they_end_soon_and_leave_the_instances_running(rack: Rack, kind: type[Incus]) -> None:
    app = kind(rack.add(3))
    own, *others = app.hosts
    own.as_root(f"client={kind.client}\n{LAUNCH}")
    container = wait_for(lambda: container_process(own), "the container")
    service = lxd_service(kind.name, app.directory(own))

    def run(command: str, leaves_daemon: bool) -> None:
        earlier = daemon()
        own.run(f"sudo {command}", seconds=STOP_GRACE_SECONDS + 20)
        wait_for(lambda: bool(daemon()) == leaves_daemon and daemon() != earlier, "the effect", 10)
        assert container_process(own) == container

    def daemon() -> str:
        return own.as_root(f"pgrep -f '^/usr/.* --group {kind.name}'", code=None).out

    run(service.stop, leaves_daemon=False)
    run(service.with_quorum().start, leaves_daemon=True)
    assert app.write(own)
    run(service.restart, leaves_daemon=True)
    app.check()
    freeze_node(app, own)
    run(service.restart, leaves_daemon=True)
    app.check()

    app.wait_for_voters(3)
    for host in others:
        host.cut_power()
    run(service.restart, leaves_daemon=True)  # it was ready, and has lost the quorum
    run(service.stop, leaves_daemon=False)  # it waits for a quorum to become ready
    run(service.start, leaves_daemon=True)
    own.as_root(f"systemctl kill --kill-whom=main -s KILL {app.service}")
    run(service.start, leaves_daemon=True)  # the unit waits for a daemon that has exited
    power_on(*others)
    app.check()
    assert container_process(own) == container
