"""The faults are what their names say. Otherwise, the scenes would prove nothing."""

import os
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.limits import LIMIT
from tests.partitions.switch import DELAY, LARGE, SLOW, Switch, obstacle

A, B = "198.18.0.1", "198.18.0.2"


@pytest.fixture
def switch() -> Iterator[Switch]:
    if reason := obstacle():
        pytest.skip(reason)
    before = os.readlink("/proc/thread-self/ns/net")
    with Switch([A, B]) as made:
        yield made
    assert os.readlink("/proc/thread-self/ns/net") == before


@contextmanager
def connected(switch: Switch, source: str, target: str, seconds: float = LIMIT) -> Iterator[list[socket.socket]]:
    with ExitStack() as stack:
        with switch.machines[target].entered():
            server = stack.enter_context(socket.create_server((target, 9001)))
        with switch.machines[source].entered():
            near = stack.enter_context(socket.create_connection((target, 9001), seconds))
        yield [near, stack.enter_context(server.accept()[0])]


def arrives(near: socket.socket, far: socket.socket, size: int, seconds: float) -> bool:
    near.sendall(bytes(size))
    far.settimeout(seconds)
    try:
        while size:
            size -= len(far.recv(size))
    except TimeoutError:
        return False
    return True


def test_a_machine_has_no_route_out(switch: Switch) -> None:
    with switch.machines[A].entered():
        routes = Path("/proc/thread-self/net/route").read_text("ascii").splitlines()[1:]
    assert [(route.split()[0], int(route.split()[2], 16)) for route in routes] == [("eth0", 0)]  # no gateway


def test_a_cut_drops_everything_until_it_heals(switch: Switch) -> None:
    with connected(switch, A, B) as (near, far):
        switch.cut(A, B)
        assert not arrives(near, far, 1, 0.1)
        switch.heal()
        assert arrives(far, near, 1, LIMIT)


def test_a_blocked_port_stops_one_direction(switch: Switch) -> None:
    switch.block(A, B, 9001)
    with pytest.raises(TimeoutError), connected(switch, A, B, 0.1):
        pass
    with connected(switch, B, A) as (near, far):
        assert arrives(near, far, 1, LIMIT)


def test_a_dropped_connection_leaves_new_ones_alone(switch: Switch) -> None:
    with connected(switch, A, B) as (near, far):
        assert switch.drop_connections(A, B) == 1
        assert not arrives(near, far, 1, 0.1)
    with connected(switch, A, B) as (near, far):
        assert arrives(near, far, 1, LIMIT)


def test_only_large_packets_are_dropped(switch: Switch) -> None:
    switch.drop_large(A, B)
    with connected(switch, A, B) as (near, far):
        assert arrives(near, far, 100, LIMIT)
        assert arrives(far, near, 10 * LARGE, LIMIT)
        assert not arrives(near, far, LARGE, 0.1)


def test_a_slow_link_delivers_late(switch: Switch) -> None:
    switch.slow(A, B)
    with connected(switch, A, B) as (near, far):
        begun = time.monotonic()
        assert arrives(near, far, SLOW // 2, LIMIT)
        assert time.monotonic() - begun > 0.3


def test_a_congested_link_delays_even_one_byte(switch: Switch) -> None:
    with connected(switch, A, B) as (near, far), switch.congested(A, B):
        assert arrives(near, far, 1, LIMIT)  # the first packets may pass in a burst
        begun = time.monotonic()
        assert arrives(near, far, 1, LIMIT)
        assert time.monotonic() - begun > DELAY / 2
