"""Every command has a screen, and a command on a screen can be copied. desk.py says how screens are compared."""

import re
import shlex
import sys

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from dqshell.wording import on_one_line
from tests.commands.examples import EXAMPLES
from tests.hosts.on_call import to_start
from tests.screens import desk as desks
from tests.screens.commands import command_in, unsafe_in

SCREENS = {file.stem: file.read_text("utf-8") for file in sorted(desks.HERE.glob("*.txt"))}

_SCENES = "".join(file.read_text("utf-8") for file in desks.HERE.glob("test_*_screens.py"))
FROM_SCENES = set(re.findall(r'\bcheck\(\s*"([^"]+)"', _SCENES))
FROM_EXAMPLES = {example.slug: example for example in EXAMPLES if example.slug not in FROM_SCENES}


def commands_at_work(screen):
    """The commands that are typed on a screen. A help or a refusal does not show what one does."""
    for line, error in re.findall(r"(?m)^\$ (?:\S+ )*?dqshell (.*)\n(error:)?", screen):
        words = shlex.split(line)
        if words == ["kube"] or not (error or "--help" in words):  # `kube` alone only lists its subcommands
            yield "plan" if words[0] == "plan" else split(words)[0]


def with_names(text):
    """The addresses of the screens become node1, node2 and so on."""
    return re.sub(r"192\.0\.2\.1(\d):\d+", r"node\1", text)


def test_every_command_has_a_screen():
    shown = {command for screen in SCREENS.values() for command in commands_at_work(screen)}
    assert not [command for command in COMMANDS if command not in shown], "write it with DQSHELL_TEST_SCREENS=write"


@pytest.mark.timing  # a plan prefers the nodes that answer quickly
@pytest.mark.parametrize("name", FROM_EXAMPLES)
def test_a_command_without_a_scene_shows_its_example(name, desk):
    example = FROM_EXAMPLES[name]
    answers = ["y"] if example.asks else []
    desk.prepare("dqshell shop 'CREATE TABLE t (a)'")
    desk.check(name, f"dqshell {example.line(desks.C, 'shop')}", *answers)


def test_every_screen_is_named_by_a_test():
    assert set(SCREENS) == {*FROM_SCENES, *FROM_EXAMPLES}


def test_every_command_on_a_screen_is_marked():
    assert not {name: unsafe for name, screen in SCREENS.items() if (unsafe := unsafe_in(screen))}


@pytest.mark.parametrize("as_printed", [str, on_one_line], ids=["terminal", "pipe"])
@pytest.mark.parametrize(
    ("name", "containing", "command"),
    [
        ("drain", "", "dqshell undrain node1"),
        ("health-down", "inspect", "dqshell inspect DATA_DIR"),
        ("health-down", "remove", "dqshell remove node3"),
        ("health-no-quorum", "", "dqshell recover --keep node1 DATA_DIR"),
        ("recover", "add", "dqshell -s node1 add ADDRESS --id ID --role voter"),
    ],
)
def test_a_suggested_command_is_picked_out(name, containing, command, as_printed):
    """The tests with hosts and peers rely on this, and run too seldom to notice a change."""
    assert with_names(command_in(as_printed(SCREENS[name]), containing)) == command


@pytest.mark.parametrize("name", ["health-green", "health-down"])
def test_no_command_is_picked_out_of_none_or_several(name):
    with pytest.raises(AssertionError, match="one command"):
        command_in(SCREENS[name])


def test_a_command_in_a_pipe_ends_with_its_sentence():
    step = "2. Start n1: sudo systemctl restart incus. It leads within seconds."
    assert command_in(step) == "sudo systemctl restart incus"


@pytest.mark.parametrize("name", ["health-no-quorum", "health-stopped-here"])
def test_the_node_to_start_is_picked_out(name):
    assert with_names(to_start(SCREENS[name])) == "node2"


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
