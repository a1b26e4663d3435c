"""Each test gets new hosts, on which our package is installed. ./dev hosts runs them."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hosts.applications import Incus, Lxd, Shop
from tests.hosts.machines import Rack


@pytest.fixture
def rack(request: pytest.FixtureRequest) -> Iterator[Rack]:
    package = os.environ.get("DQSHELL_TEST_HOSTS") or pytest.skip("there are no hosts: run ./dev hosts")
    with Rack(Path(package)) as rack:
        failed_before = request.session.testsfailed
        yield rack
        if request.session.testsfailed > failed_before:
            for host in rack.hosts:
                log = "journalctl --no-pager --lines 25 -u 'dqshell*' -u shop -u incus -u lxd"
                print(host.as_root(log, code=None).text)
                # These show where a boot or a shutdown hangs.
                print(host.as_root("journalctl --no-pager --lines 10 _PID=1; systemctl list-jobs", code=None).text)


@pytest.fixture
def shop(rack: Rack) -> Shop:
    return Shop(rack.add(3))


@pytest.fixture
def incus(rack: Rack) -> Incus:
    return Incus(rack.add(3))


@pytest.fixture
def lxd(rack: Rack) -> Lxd:
    return Lxd(rack.add(3))
