"""The hosts are what the other tests take them for, and the referee notices what it must."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.hosts.applications import Shop
from tests.hosts.kernel import remove_abandoned_groups
from tests.hosts.machines import Rack, power_on, reboot, wait_for

BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


def test_hosts_reach_only_each_other_and_keep_their_disks(rack: Rack) -> None:
    one, two = rack.add(2)
    assert one.run("ssh n2 sudo hostname").out == "n2\n"
    assert "Permission denied" in one.run("sudo ssh n2 true", code=255).err
    assert [route.split()[0] for route in one.run("ip route").out.splitlines()] == ["10.0.0.0/24"]

    before = two.run(f"touch kept; {BOOT_ID}").out
    reboot(two)
    assert two.run(f"test -e kept && {BOOT_ID}").out != before
    two.reinstall()
    power_on(two)
    two.run("test -e kept", code=1)


def test_the_referee_notices_two_clusters(rack: Rack) -> None:
    one, two = rack.add(2)
    shop = Shop([one])
    shop.check()
    shop.found(two)
    with pytest.raises(AssertionError, match="n1 lacks"):
        shop.check(one, two)


@pytest.mark.usefixtures("rack")
def test_hosts_end_with_a_test_that_is_killed() -> None:
    program = "from tests.hosts.machines import Rack; r = Rack(); print(r.add()[0]._init, flush=True); input()"
    with subprocess.Popen([sys.executable, "-Bc", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as test:
        systemd = Path("/proc", str(int(test.stdout.readline())))
        assert systemd.exists()
        test.kill()
    wait_for(lambda: not systemd.exists(), "the end of the host")
    remove_abandoned_groups()
