"""The desks. Each test with one runs at three widths. Those with a sandbox have a database `shop`, and A leads."""

import pytest

pytest.register_assert_rewrite("tests.screens.desk")

from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS  # noqa: E402
from tests.screens.desk import COLUMNS, IS_WRITING, NODES, opened  # noqa: E402

# The release of libdqlite does not change how lines are wrapped, and CI runs a slow test only on the newest.
_NARROW = pytest.param(40, marks=pytest.mark.slow)
_WIDE = pytest.param(200, marks=[pytest.mark.slow, pytest.mark.exhaustive])
_OTHER_WIDTHS = [] if IS_WRITING else [_NARROW, _WIDE]


@pytest.fixture(params=[COLUMNS, *_OTHER_WIDTHS])
def without_nodes(request):
    with opened(request.param) as desk:
        yield desk


@pytest.fixture
def with_ports(without_nodes, free_port):
    """For a test that starts the sandbox itself, on $PORT."""
    desk = without_nodes
    desk.addresses = [f"127.0.0.1:{free_port + number}" for number in range(len(NODES))]
    desk.export(PORT=str(free_port))
    yield desk
    desk.prepare("if [ -d .local/state/dqshell/sandbox ]; then dqshell sandbox down; fi")


def _with_sandbox(desk, request, nodes, spares=0):
    latency = UNHURRIED_MS if request.node.get_closest_marker("timing") else STEADY_LATENCY_MS
    desk.export(DQSHELL_SERVERS=",".join(desk.addresses[:nodes]), DQSHELL_DATABASE="shop")
    desk.prepare(f"dqshell sandbox up --port $PORT --nodes {nodes} --spares {spares} --latency {latency}")
    desk.prepare("""dqshell shop "CREATE TABLE books (title); INSERT INTO books VALUES ('Solaris')" """)
    return desk


@pytest.fixture
def one_node(with_ports, request):
    return _with_sandbox(with_ports, request, nodes=1)


@pytest.fixture
def desk(with_ports, request):
    return _with_sandbox(with_ports, request, nodes=3)


@pytest.fixture
def with_spare(with_ports, request):
    return _with_sandbox(with_ports, request, nodes=3, spares=1)
