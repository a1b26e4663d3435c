"""Judge the replay of a release's manual: its screens, its exit codes, and how much of it was typed."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .wording import Wording

# Environment variables for replaying.py: the folder for its notes, and that of the package that console blocks run.
NOTES, PROGRAM = "DQSHELL_TEST_NOTES", "DQSHELL_TEST_PROGRAM"
LANGUAGES = ("console", "sh", "python")

_BLOCK = re.compile(rf"^ *```({'|'.join(LANGUAGES)})\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
_TYPED = re.compile(r"^(?:[$>]|\w+@\S+>) .*\n?", re.MULTILINE)


def shows_each_output(screen: str, example: str, wording: Wording, matches: Callable[[str, str], bool]) -> bool:
    """Compare command by command. An output without prose is a result, and must match with no line more or less."""
    if _TYPED.findall(f"{screen}\n") != _TYPED.findall(f"{example}\n"):
        return False
    return all(
        wording.shows(found, expected) if wording.is_prose(expected) else matches(expected.strip(), found.strip())
        for found, expected in zip(_TYPED.split(screen), _TYPED.split(example), strict=True)
    )


def read_notes(folder: Path) -> dict[str, Any]:
    """The note of each test that has passed."""
    notes = (json.loads(file.read_bytes()) for file in folder.iterdir())
    return {note["test"]: note for note in notes}


def other_exit_codes(released: dict[str, Any], today: dict[str, Any]) -> dict[str, str]:
    """The tests in which a command has ended differently, each with the commands and their codes."""
    found = {}
    for test in released.keys() & today.keys():
        then, now = _runs(released[test]), _runs(today[test])
        if then != now:
            found[test] = f"the release had {list(then - now)}, but today's program has {list(now - then)}"
    return found


def _runs(note: Any) -> Counter[str]:
    """Ports and ids differ from run to run, and so does the order in which the commands of a pipe end."""
    runs: Counter[str] = Counter()
    for code, words in note["runs"]:
        # The guide to recovery asks right after the quorum is lost: it gets 6 until the leader steps down, and then 3.
        shown = "3 or 6" if words == "health -q" and code in ("3", "6") else code
        runs[f"exit code {shown} for " + re.sub(r"\w*\d\w*", "N", words)] += 1
    return runs


def count_blocks(tree: Path, notes: dict[str, Any]) -> tuple[Counter[str], list[str]]:
    """How many blocks of each language were replayed in full, and a line for each of the others."""
    typed = {line for note in notes.values() for example in note["examples"] for line in _lines(example)}
    replayed: Counter[str] = Counter()
    left_out = []
    for page in tree / "README.md", *sorted(set(tree.glob("docs/**/*.md")) - set(tree.glob("docs/internals/*"))):
        text = page.read_text("utf-8")
        for block in _BLOCK.finditer(text):
            if missing := [line for line in _lines(block[2]) if line not in typed]:
                number = text.count("\n", 0, block.start()) + 1
                left_out.append(f"{page.relative_to(tree)}:{number}: {missing[0]}")
            else:
                replayed[block[1]] += 1
    return replayed, left_out


def _lines(example: str) -> list[str]:
    return [line for line in example.replace("\\\n", "").splitlines() if line]
