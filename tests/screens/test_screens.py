"""Every command has a screen, and a command on a screen can be copied. desk.py says how screens are compared."""

from __future__ import annotations

import re
import shlex
import sys

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from tests.screens import desk as desks
from tests.screens.commands import unsafe_in

SCREENS = {file.stem: file.read_text("utf-8") for file in sorted(desks.HERE.glob("*.txt"))}


def commands_at_work(screen):
    """The commands that are typed on a screen. A help or a refusal does not show what one does."""
    for line, error in re.findall(r"(?m)^\$ (?:\S+ )*?dqshell (.*)\n(error:)?", screen):
        words = shlex.split(line)
        if words == ["kube"] or not (error or "--help" in words):  # `kube` alone only lists its subcommands
            yield "plan" if words[0] == "plan" else split(words)[0]


def test_every_command_has_a_screen():
    shown = {command for screen in SCREENS.values() for command in commands_at_work(screen)}
    assert not [command for command in COMMANDS if command not in shown]


def test_every_screen_is_named_by_a_test():
    tests = "".join(file.read_text("utf-8") for file in desks.HERE.glob("test_*_screens.py"))
    assert set(SCREENS) == set(re.findall(r'\bcheck\(\s*"([^"]+)"', tests))


def test_every_command_on_a_screen_is_marked():
    assert not {name: unsafe for name, screen in SCREENS.items() if (unsafe := unsafe_in(screen))}


@pytest.mark.parametrize(
    "screen",
    [
        "hint: To see why, run: dqshell inspect /var/lib/shop",
        "hint: To see why, run dqshell\n  inspect /var/lib/shop",
        "hint: Then use microceph cluster remove m3.",
        "1. On each machine: sudo snap stop lxd",
        "hint: Type .remove 3 here.",
        "hint: Run PRAGMA foreign_keys = OFF first.",
        "hint: Run `frobnicate\n  --all` there.",
    ],
)
def test_the_search_finds_a_command_that_is_unmarked_or_broken(screen):
    assert len(unsafe_in(screen)) == 1


def test_a_command_that_only_a_narrow_terminal_breaks_fails_the_check(tmp_path, monkeypatch):
    """At 80 columns, this unmarked command happens to get a line of its own."""
    sentence = "hint: To see which databases the node on this machine has in its directory, run:"
    command = "dqshell inspect /var/snap/lxd/common/lxd/database/global"
    (tmp_path / "hint.txt").write_text(f"$ sh advise\n{sentence}\n  {command}\n")
    monkeypatch.setattr(desks, "HERE", tmp_path)
    monkeypatch.setattr(desks, "IS_WRITING", False)
    code = (
        "import os, sys, textwrap\n"
        "for text in sys.argv[1:]: print(textwrap.fill(text, os.get_terminal_size().columns, subsequent_indent='  '))"
    )

    def check(columns, *texts):
        with desks.opened(columns) as desk:
            (desk.home / "advise").write_text(shlex.join([sys.executable, "-c", code, *texts]))
            desk.check("hint", "sh advise")

    check(80, f"{sentence} {command}")
    with pytest.raises(AssertionError):
        check(200, f"{sentence} {command}")
    with pytest.raises(AssertionError):
        check(40, sentence, f"  {command}")
