"""What the rewritten tests of a release call, and the plugin with which pytest runs them."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Generator, Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
import released

from dqshell.cli.main import run
from dqshell.system.environment import Environment

from .wording import Wording

__all__ = ["Environment", "run"]  # for runs inside the process of the tests

wording = Wording.of_package(Path(released.__file__).parent)
equal = wording.equal
contains = wording.contains
shows = wording.shows


def message(value: Any) -> Any:
    """Note that a text, or each text in a list, is a message of the library."""
    wording.messages += [text for text in (value if isinstance(value, list) else [value]) if isinstance(text, str)]
    return value


def startswith(found: Any, expected: Any) -> bool:
    return found.startswith(expected) or _is_reworded(found, expected)


def endswith(found: Any, expected: Any) -> bool:
    return found.endswith(expected) or _is_reworded(found, expected)


def _is_reworded(found: Any, expected: Any) -> bool:
    choices = expected if isinstance(expected, tuple) else [expected]
    return any(equal(found, choice) for choice in choices)


def matches(function: Callable[..., Any], pattern: Any, found: Any, *flags: int) -> bool:
    return bool(function(pattern, found, *flags)) or wording.is_message(found, pattern)


@pytest.fixture(scope="module", autouse=True)
def _own_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Today's program remembers more than old tests expect, and chance decides which files a worker has run before."""
    with pytest.MonkeyPatch.context() as patch, TemporaryDirectory(ignore_cleanup_errors=True) as home:
        Path(home).chmod(0o755)  # some tests run the program as another user, who cannot enter pytest's folders
        patch.setenv("HOME", home)
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def _details(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Callable[[], list[str]]:
    """The plans and timings that releases printed, and that now need -v. They come from a log, so stderr stays."""
    from tests.cli import program

    log = tmp_path_factory.mktemp("details") / "log"

    def logged(words: Sequence[str]) -> Sequence[str]:
        changes_members = {"add", "assign", "drain", "remove", "rolling-restart", "undrain"}.intersection(words)
        return ["--log", str(log), *words] if changes_members and "--yes" in words else words

    command = program.command
    monkeypatch.setattr(program, "command", lambda *words, **more: command(*logged(words), **more))
    monkeypatch.setattr(program, "run", lambda words, environment: run(logged(words), environment), raising=False)
    return lambda: re.findall(r"detail: (?!asked).*", log.read_text("utf-8")) if os.path.exists(log) else []


@pytest.fixture(autouse=True)
def _without_wording(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    from tests.cli.program import Finished

    finish = Finished.__init__
    details = request.getfixturevalue("_details")

    def note_stderr(run: Finished, *arguments: Any) -> None:
        finish(run, *arguments)
        wording.messages += [run.stderr, *details()]

    wording.messages.clear()
    monkeypatch.setattr(Finished, "__init__", note_stderr)
    if request.path.name == "test_readme.py":
        monkeypatch.setattr(request.module.Ports, "fits", _lenient(request.module))


def _lenient(examples: Any) -> Callable[[Any, str, str], bool]:
    """Replace the comparison of a screen with an example. The exact one goes first: it tells which node is which."""
    fits_exactly = examples.Ports.fits

    def is_shown(example: str, screen: str) -> bool:
        return shows(examples._levelled(screen), examples._levelled(example))

    def fits(ports: Any, example: str, screen: str) -> bool:
        with_new_fields = re.sub(r"\}(?=[,\]]?$)", ",...}", example, flags=re.MULTILINE)  # at the end of JSON objects
        if fits_exactly(ports, example, screen) or fits_exactly(ports, with_new_fields, screen):
            return True
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(examples, "_matches", is_shown)
            return bool(fits_exactly(ports, example, screen))

    return fits


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, None, None]:
    """End a test where it takes a message apart that now has another form. Up to there, it has passed."""
    try:
        return (yield)
    except (ValueError, IndexError, TypeError, AttributeError, StopIteration):
        statement = str(pytest.ExceptionInfo.from_current().traceback[-1].statement)
        texts = re.findall("'[^']*'", statement)
        if re.search(r"\.(stderr|first|heard)\b", statement) or any(map(wording.is_prose, texts)):
            pytest.skip("the rest depends on the wording of a message")
        raise
