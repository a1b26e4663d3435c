"""Clusters on a network that loses packets. Machines that cannot have one skip these tests, and say why."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from tests.partitions.sites import Site, running_site
from tests.partitions.switch import obstacle


@pytest.fixture
def new_site() -> Iterator[Callable[..., Site]]:
    """Starts a cluster with the arguments of `running_site`. The rest of the test runs on the client's machine."""
    if reason := obstacle():
        pytest.skip(reason)
    with ExitStack() as stack:

        def start(*arguments: Any, **options: Any) -> Site:
            return stack.enter_context(running_site(*arguments, **options))

        yield start


@pytest.fixture
def site(new_site: Callable[..., Site]) -> Site:
    """Three voters."""
    return new_site()
