"""Long results go through a pager, and nothing is lost or garbled however it is left."""

from io import StringIO
from pathlib import Path
from unittest.mock import Mock

import pytest

from dqshell.output.colours import in_red
from dqshell.output.console import SeenEnough
from dqshell.repl.pager import Pager
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.repl.terminal import ENTER, Start, Terminal
from tests.screen import LINES

MANY = (
    "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 200000) "
    "SELECT '{}' || n AS n, zeroblob(50) AS b FROM c;"
)


def pager(screen: StringIO, command: str) -> Pager:
    """One on a terminal of ten lines."""
    environment = Mock(stdout=screen, size=(80, 10), variables={"PATH": "/usr/bin:/bin"})
    return Pager(environment, command)


def test_what_fits_on_the_screen_needs_no_pager(tmp_path: Path) -> None:
    screen = StringIO()
    short = pager(screen, f"cat > {tmp_path}/paged")
    for number in range(8):
        short.write(f"{number}\n")
    assert not short.is_open
    short.finish()
    assert screen.getvalue() == "".join(f"{number}\n" for number in range(8))
    assert not (tmp_path / "paged").exists()


def test_what_does_not_fit_is_all_in_the_pager(tmp_path: Path) -> None:
    screen = StringIO()
    long = pager(screen, f"cat > {tmp_path}/paged")
    for number in range(100):
        long.write(f"{number}\n")
    assert long.is_open
    long.finish()
    assert screen.getvalue() == ""
    assert (tmp_path / "paged").read_text() == "".join(f"{number}\n" for number in range(100))


def test_a_long_line_is_as_many_as_it_takes_on_the_screen(tmp_path: Path) -> None:
    screen = StringIO()
    for size in (80 * 8, 80 * 20):
        paged = pager(screen, f"cat > {tmp_path}/{size}")
        paged.write("x" * size + "\n")
        paged.finish()
    assert screen.getvalue() == "x" * 80 * 8 + "\n"
    assert [path.name for path in tmp_path.iterdir()] == ["1600"]


def test_a_pager_that_was_left_wants_no_more() -> None:
    left = pager(StringIO(), "head -1 > /dev/null")
    with pytest.raises(SeenEnough):
        write_much(left)
    left.finish()


@pytest.mark.parametrize("lines", [20, 50_000])
def test_what_a_pager_that_cannot_be_run_was_to_show_is_on_the_screen(lines: int) -> None:
    screen = StringIO()
    missing = pager(screen, "/nowhere/pager 2> /dev/null")
    text = "".join(f"{number}\n" for number in range(lines))
    for line in text.splitlines(keepends=True):
        missing.write(line)
    assert missing.finish() == Facts("'/nowhere/pager 2> /dev/null' cannot be run", ".set pager ''")
    assert screen.getvalue() == text


def test_a_pager_that_fails_is_named() -> None:
    screen = StringIO()
    failing = pager(screen, "cat > /dev/null; exit 3")
    write_much(failing, 50)
    assert failing.finish() == Facts("'cat > /dev/null; exit 3' ended with 3", ".set pager ''")
    assert screen.getvalue() == ""


def begin_to_read(terminal: Terminal, mark: str = "row ", query: str = MANY) -> None:
    """Have the first screenful of a long result in the pager."""
    terminal.type(query.format(mark) + ENTER)
    terminal.expect(f"| {mark}{LINES - 20} ")


def go_to_the_end(terminal: Terminal) -> None:
    """As far as there is one. Keys that the pager does not expect while it is busy with something else are lost."""

    def is_there() -> bool:
        return terminal.lines[-1].endswith("(END)")

    for _ in range(10):
        terminal.type("G")
        try:
            terminal.wait_for(is_there, "the end", 3.0)
            return
        except TimeoutError:
            pass
    raise TimeoutError(terminal.text)


def write_much(to: Pager, lines: int = 100_000) -> None:
    for _ in range(lines):
        to.write("a line\n")


@pytest.mark.slow
def test_a_long_result_is_read_in_a_pager_and_left_early(start: Start) -> None:
    with start() as terminal:
        prompt = terminal.prompt()
        terminal.run("BEGIN;")
        begin_to_read(terminal)
        terminal.type("q")
        assert terminal.prompt() == prompt.replace(">", "*>"), "the transaction has survived"
        assert "incomplete" not in terminal.text
        terminal.type(f"COMMIT;{ENTER}")
        terminal.expect("committed (")
        begin_to_read(terminal, "again ")
        terminal.type("q")
        assert terminal.prompt() == prompt
        assert "error" not in terminal.text
        terminal.type(f"SELECT 'usable';{ENTER}")
        terminal.expect("| usable ")


@pytest.mark.slow
def test_the_leader_dies_while_somebody_reads(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    with Terminal("-s", ",".join(cluster.addresses), "db", home=tmp_path) as terminal:
        terminal.prompt()
        old = leader_of(cluster)
        # From recent servers, the rows are stored while the reader waits. So any end might come before the kill.
        # All stored rows must pass through the pager afterwards, so the node is made to produce them slowly.
        endless = MANY.replace(" LIMIT 200000", " WHERE length(randomblob(20000))")
        begin_to_read(terminal, query=endless)
        cluster.kill(old)
        go_to_the_end(terminal)
        terminal.expect("(incomplete: ")
        terminal.type("q")
        terminal.expect("reconnected to")
        assert not terminal.prompt().startswith(f"db@{cluster.addresses[old - 1]}")
        terminal.type(f"SELECT 'usable';{ENTER}")
        terminal.expect("| usable ")  # by now, the background has said what it has to say
        levels = [
            line.partition(":")[0] for line in terminal.lines if line.startswith(("error:", "notice:", "warning:"))
        ]
        assert levels == ["error", "notice"]
        assert " ".join(terminal.text.split()).count("the result is incomplete") == 1
        assert "not applied" not in terminal.text


@pytest.mark.slow
def test_the_window_may_change_its_size_in_the_middle(start: Start) -> None:
    with start() as terminal:
        prompt = terminal.prompt()
        begin_to_read(terminal)
        terminal.resize(LINES, 60)
        terminal.wait_for(lambda: terminal.lines[0].endswith(">"), "lines that are cut")
        terminal.type("q")
        assert terminal.prompt() == prompt
        terminal.type("SELECT 'after")
        terminal.resize(LINES, 100)
        terminal.type(f"';{ENTER}")
        terminal.expect("| after ")
        assert terminal.prompt() == prompt


def test_a_colour_takes_no_room_and_does_not_reach_an_unknown_pager(tmp_path: Path) -> None:
    line = "DOWN".ljust(80) + "\n"
    paged = pager(StringIO(), f"cat > {tmp_path}/paged")
    paged.has_table = True
    paged.write(in_red(line, "DOWN"))
    assert not paged.is_open
    paged.write(line * 9)
    paged.finish()
    assert (tmp_path / "paged").read_text() == line * 10
