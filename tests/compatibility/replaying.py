"""The plugin of pytest for `./dev released manual`. It notes what each test has typed, for manual.py to read."""

from __future__ import annotations

import json
import os
import re
import shlex
import sys
from collections.abc import Generator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from . import today
from .manual import NOTES, PROGRAM, shows_each_output

_examples: list[str] = []  # what the running test has taken from the manual

# The end of the script that stands for `dqshell` in console blocks.
_NOTE_EXIT_CODE = """
{python} -m dqshell "$@"
code=$?
printf '%s\\0' "$code $*" >>{file}
exit $code
"""


@pytest.fixture(autouse=True)
def _note_scripts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Tests take `sh` and `python` blocks with the functions of `pages`, or with a pattern of their own."""
    from tests.hosts import pages

    the_one, findall = pages._the_one, re.findall

    def note_one(texts: list[str], page: str, containing: str, names: dict[str, str]) -> str:
        _examples.append(the_one(texts, page, containing, {}))
        return the_one(texts, page, containing, names)

    def note_all(pattern: Any, *arguments: Any, **options: Any) -> list[Any]:
        found = findall(pattern, *arguments, **options)
        if str(pattern).startswith(("^```sh", "^```python")):
            _examples.extend(found)
        return found

    _examples.clear()
    monkeypatch.setattr(pages, "_the_one", note_one)
    monkeypatch.setattr(re, "findall", note_all)


@pytest.fixture(autouse=True)
def _note_console_blocks(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / ".exit-codes").touch()
    if request.path.name != "test_readme.py":
        return
    play, with_dqshell, matches = request.module.play, request.module.with_dqshell, request.module._matches

    def note_block(screen: Any, page: str, block: Any, ports: Any) -> None:
        _examples.append("\n".join(block.lines))
        play(screen, page, block, ports)

    def note_exit_codes(home: Path, before: str, **variables: str) -> Any:
        end = _NOTE_EXIT_CODE.format(python=shlex.quote(sys.executable), file=shlex.quote(f"{tmp_path}/.exit-codes"))
        return with_dqshell(home, before + end, PYTHONPATH=os.environ[PROGRAM], **variables)

    monkeypatch.setattr(request.module, "play", note_block)
    monkeypatch.setattr(request.module, "with_dqshell", note_exit_codes)
    monkeypatch.setattr(today, "shows", lambda *texts: shows_each_output(*texts, today.wording, matches))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: Any) -> Generator[None, None, None]:
    yield  # this raises unless the test has passed
    runs = (item.funcargs["tmp_path"] / ".exit-codes").read_text("utf-8").split("\0")[:-1]
    database = item.funcargs.get("database", "library")  # a test of the library puts this name into its page
    examples = [text.replace(f"'{database}'", '"library"').replace(database, "library") for text in _examples]
    note = {"test": item.nodeid, "examples": examples, "runs": [run.split(" ", 1) for run in runs]}
    Path(os.environ[NOTES], quote(item.nodeid, safe="")).write_text(json.dumps(note), "utf-8")
