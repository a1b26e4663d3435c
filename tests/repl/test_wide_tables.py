"""The values of a wide table can be read back from a screen of 80 columns, by scrolling sideways in less."""

import re
from collections.abc import Iterator
from random import Random

import pytest

from dqshell.sandbox.local import Sandbox
from tests.repl.terminal import CTRL_C, ENTER, Terminal

pytestmark = pytest.mark.slow

STEP = 70  # columns to scroll at a time; less uses the last one of the screen for a mark
RIGHT = "\x1bOC"
WIDE = "SELECT hex(zeroblob(50)) || 'end' AS a;"


@pytest.fixture(scope="module")
def narrow(cluster: Sandbox, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Terminal]:
    with Terminal("-s", ",".join(cluster.addresses), "wide", home=tmp_path_factory.mktemp("wide")) as terminal:
        terminal.resize(24, 80)
        yield terminal


def literals(random: Random) -> list[str]:
    """A row in SQL. Without the quotes of its text, the screen must show the same."""
    text = " ".join(random.choices(["Bach", "Antônio", "Motörhead", "a"], k=random.randint(1, 5)))
    numbers = [str(random.randint(-(2**63), 2**63) >> random.randrange(1, 60)) for _ in range(4)]
    return [*numbers, f"'{text}'", str(random.randrange(10**9) / 4), "NULL", f"x'{random.randbytes(33).hex()}'"]


def scrolled_through(terminal: Terminal) -> list[str]:
    """The lines in the pager, put together from what the screen shows at each step to the right."""

    def press(keys: str) -> list[str]:
        terminal.received = ""
        terminal.type(keys)
        terminal.wait_for(lambda: "\n" in terminal.received and terminal.lines[-1] == "(END)", "the pager")
        return [line[:STEP].ljust(STEP) for line in terminal.lines[:-1]]

    terminal.expect("(END)")
    screens = [press(f"{STEP}{RIGHT}") for _ in range(3)]
    screens.insert(0, press("\x1b{"))  # back to the first column
    terminal.type("q")
    return ["".join(parts).rstrip() for parts in zip(*screens, strict=True)]


@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    ("choice", "pager"),
    [
        (".mode table --wrap 0", "on"),
        (".mode box --wrap 0", "less"),
        (".mode column --wrap 0", "on"),
        (".mode markdown", "on"),
        (".mode auto --wrap 0\n\\x off", "on"),
    ],
)
def test_every_value_is_whole_and_in_its_column(choice: str, pager: str, narrow: Terminal) -> None:
    random = Random(choice)
    rows = [literals(random) for _ in range(8)]
    values = ", ".join(f"({', '.join(row)})" for row in rows)
    (narrow.home / "wide.sql").write_text(f".set pager {pager}\n{choice}\nVALUES {values};\n", "utf-8")
    narrow.clear()
    narrow.type(f".read wide.sql{ENTER}")
    lines = [re.sub("[|│]", " ", line) for line in scrolled_through(narrow) if "NULL" in line]
    cells = [list(re.finditer(r"\S+( \S+)*", line)) for line in lines]
    if "markdown" in choice:  # it has the notation of files for blobs
        rows = [[*row[:-1], f"\\x{row[-1][2:-1]}"] for row in rows]
    expected = [[re.sub("^'(.*)'", r"\1", literal) for literal in row] for row in rows]
    assert [[cell[0] for cell in row] for row in cells] == expected
    assert len({tuple(cell.start() for cell in row) for row in cells}) == 1


def test_no_pager_holds_up_a_watch_or_runs_when_it_is_off(narrow: Terminal) -> None:
    narrow.clear()
    narrow.run(".mode markdown")
    narrow.type(f".watch 0.1 {WIDE}{ENTER}")
    narrow.wait_for(lambda: narrow.text.count("0end |") > 1, "a second result")
    narrow.type(CTRL_C)
    narrow.clear()
    narrow.run(".set pager off")
    shown = "".join(narrow.run(WIDE))
    assert f"| {'0' * 100}end |" in shown
    assert "pager" not in shown
