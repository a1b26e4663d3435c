"""The plugin of pytest that gives today's program to the examples in the tests of the last release.

It runs inside the unpacked release, so `tests` and `dqshell` are the release's here.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from .release import BROKEN, EXIT_CODES

TODAY = os.environ["DQSHELL_TEST_TODAY"]
PYTHON_TESTS = ("test_examples_of_the_library_run", "test_the_python_of_the_readme_runs")
RUNS = pytest.StashKey[Path]()  # the file with the exit code and the arguments of each run of today's program

# This stands for `dqshell`. It is no `python -m dqshell`, which would prefer a package in the current directory.
PROGRAM = """
PYTHONPATH={today} {dqshell} "$@"
code=$?
printf '%s\\0' "$code $*" >>{runs}
exit $code
"""

ERROR = re.compile(r"^error: .*(?:\n .*)*", re.MULTILINE)
OTHER_MESSAGE = re.compile(r"\n(?:warning|notice|hint|detail): .*(?:\n .*)*")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.nodeid in BROKEN:
            item.add_marker(pytest.mark.xfail(reason=BROKEN[item.nodeid], strict=True))


@pytest.fixture(autouse=True)
def _todays_program(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """The examples find `dqshell` on the PATH, where tests/on_path.py puts it."""
    runs = tmp_path_factory.mktemp("today") / "runs"
    runs.touch()
    request.node.stash[RUNS] = runs
    dqshell = Path(sys.executable).with_name("dqshell")
    script = PROGRAM.format(today=shlex.quote(TODAY), dqshell=shlex.quote(str(dqshell)), runs=shlex.quote(str(runs)))
    monkeypatch.setattr("tests.on_path.command", lambda: ["sh", "-c", script, "dqshell"])


@pytest.fixture(autouse=True)
def _todays_library(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Python blocks run in a process of their own, also those that the test gives to `exec(compile(...))`."""
    if request.node.name in PYTHON_TESTS:
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("PYTHONPATH", TODAY)
        monkeypatch.setattr(request.module, "compile", lambda source, *_: source, raising=False)
        monkeypatch.setattr(request.module, "exec", lambda source, _: run_python(source), raising=False)


def run_python(source: str) -> None:
    print(subprocess.check_output([sys.executable, "-c", source], text=True), end="")


@pytest.fixture(autouse=True)
def _messages_may_be_reworded(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """In a console block, an error must stay an error, in any words. Other messages may come and go."""
    if request.path.name != "test_readme.py":
        return
    fits_exactly = request.module.Ports.fits

    def fits(ports: Any, example: str, screen: str) -> bool:
        if fits_exactly(ports, example, screen):  # this goes first, because messages tell which node is which
            return True
        example = ERROR.sub("error: ...", OTHER_MESSAGE.sub("", example))
        return fits_exactly(ports, example, OTHER_MESSAGE.sub("", screen))

    monkeypatch.setattr(request.module.Ports, "fits", fits)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: Any) -> Generator[None]:
    yield  # this raises unless the test has passed
    runs = item.stash[RUNS].read_text("utf-8").split("\0")[:-1]
    assert runs or item.name in PYTHON_TESTS, "the test has not run today's program"
    if item.originalname == "test_every_console_block_shows_what_happens":
        failures = [run for run in runs if not run.startswith("0 ")]
        codes = " ".join(run.split()[0] for run in failures)
        expected = EXIT_CODES.get(item.funcargs["page"], "")
        assert re.fullmatch(expected, codes), f"the exit codes are not {expected!r}: {failures}"
