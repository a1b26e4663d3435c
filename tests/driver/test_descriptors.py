"""A program that looks for nodes again and again does not run out of file descriptors."""

import gc
import os

import pytest

from dqshell.driver import Session
from dqshell.errors import NoLeader


def test_failed_searches_leave_none_to_the_garbage_collector(free_port):
    before = len(os.listdir("/proc/self/fd"))
    gc.disable()
    try:
        for _ in range(50):
            with Session([f"127.0.0.1:{free_port}"], "library") as session, pytest.raises(NoLeader):
                session.connect()
        assert len(os.listdir("/proc/self/fd")) < before + 10
    finally:
        gc.enable()
