"""Addresses for tests that need one at which nothing answers. Hosts that need not exist are named under .invalid."""

import atexit
import socket


def _reserve() -> str:
    """A port on loopback that refuses connections. It stays bound until this process ends, so no program gets it."""
    bound = socket.socket()
    bound.bind(("127.0.0.1", 0))
    atexit.register(bound.close)
    return "{}:{}".format(*bound.getsockname())


NOBODY, NOBODY_ELSE = sorted((_reserve(), _reserve()))
