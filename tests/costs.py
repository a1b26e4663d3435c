"""Mark the tests by what they need and cost, so that `./dev test` and CI can choose among them.

nodes   it uses real nodes, so the release of libdqlite can change its result
costly  it is in costly.txt, so `./dev test` leaves it to `./dev test --all` and to CI

`./dev costs` measures the CPU time of each test, with that of the programs that it starts, and writes costly.txt anew.
A test that is new, or has got another name, is not costly until then.
"""

from __future__ import annotations

import resource
from collections import defaultdict
from collections.abc import Generator, Mapping, Sequence
from pathlib import Path
from statistics import mean

import pytest

COSTLY = Path(__file__).with_name("costly.txt")
FOLDERS_WITH_NODES = {"aftermath", "partitions", "peers", "soak", "twin"}

_FIXTURES_FOR_NODES = {"launcher", "free_port"}  # all fixtures for clusters use one of these
_MARKS_FOR_NODES = {"peers", "servers"}

# Every command on real nodes, the scenes of the README, and the rules that any change can break.
_NEVER_COSTLY = ("tests/cli/test_contract.py", "tests/test_readme.py", "tests/test_layout.py", "tests/test_style.py")
_CHEAP_SHARE_OF_CPU_TIME = 0.27  # of all tests that are not slow


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--record-costs", action="store_true", help="write tests/costly.txt anew")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("record_costs"):
        config.pluginmanager.register(_Recorder())


@pytest.hookimpl(tryfirst=True)  # before -m chooses
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    costly = set(COSTLY.read_text("utf-8").splitlines())
    for item in items:
        if needs_nodes(item):
            item.add_marker(pytest.mark.nodes)
        if _function_of(item.nodeid) in costly:
            item.add_marker(pytest.mark.costly)


def needs_nodes(item: pytest.Function) -> bool:
    return (
        item.path.parent.name in FOLDERS_WITH_NODES
        or not _FIXTURES_FOR_NODES.isdisjoint(item.fixturenames)
        or any(mark.name in _MARKS_FOR_NODES for mark in item.iter_markers())
    )


def choose_costly(seconds: Mapping[str, Sequence[float]]) -> list[str]:
    """The functions that exceed the budget, by the CPU time of each of their cases. Each file keeps its cheapest."""
    budget = _CHEAP_SHARE_OF_CPU_TIME * sum(map(sum, seconds.values()))
    cheapest_first = sorted(seconds, key=lambda function: mean(seconds[function]))
    cheapest_of_file = {function.partition("::")[0]: function for function in reversed(cheapest_first)}
    kept = {*cheapest_of_file.values(), *(function for function in seconds if function.startswith(_NEVER_COSTLY))}
    spent = sum(sum(seconds[function]) for function in kept)
    costly = []
    for function in cheapest_first:
        if function not in kept:
            spent += sum(seconds[function])
            if spent > budget:
                costly.append(function)
    return sorted(costly)


def _function_of(test: str) -> str:
    return test.partition("[")[0]


def _cpu_seconds() -> float:
    """Those of this process, and of its children that have ended."""
    usages = resource.getrusage(resource.RUSAGE_SELF), resource.getrusage(resource.RUSAGE_CHILDREN)
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


class _Recorder:
    """A worker of xdist measures, and the main process gets the results with the reports."""

    def __init__(self) -> None:
        self._begun = 0.0
        self._seconds: dict[str, list[float]] = defaultdict(list)

    def pytest_runtest_logstart(self) -> None:
        self._begun = _cpu_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, object, object]:
        if call.when == "teardown":
            item.user_properties.append(("cpu_seconds", _cpu_seconds() - self._begun))
        return (yield)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "teardown":
            self._seconds[_function_of(report.nodeid)].append(dict(report.user_properties)["cpu_seconds"])

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if not hasattr(session.config, "workerinput") and session.exitstatus != pytest.ExitCode.INTERRUPTED:
            COSTLY.write_text("".join(f"{function}\n" for function in choose_costly(self._seconds)), "utf-8")
