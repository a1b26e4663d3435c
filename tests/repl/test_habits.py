"""Habits from psql, on a real terminal."""

from __future__ import annotations

import pytest

from tests.facts import Facts
from tests.repl.terminal import Terminal

CTRL_P = "\x10"


@pytest.fixture
def prompt(cluster, database, tmp_path):
    with Terminal("-s", cluster.addresses[0], database, home=tmp_path, VISUAL="sed -i s/old/older/") as terminal:
        yield terminal


def test_an_edited_statement_is_in_the_history_unless_it_was_kept_out(prompt):
    for line in " SELECT 'old secret';", "\\e", ".edit", "SELECT 'old';", "\\e":
        prompt.clear()
        prompt.run(line)
    prompt.type(CTRL_P)
    prompt.wait_for(lambda: prompt.before_cursor.endswith("SELECT 'older';"), "the edited statement")
    history = (prompt.home / "dqshell/history").read_text()
    assert "+SELECT 'older';\n" in history
    assert "secret" not in history


def test_help_takes_the_words_of_a_statement(terminal):
    assert "\n".join(terminal.run("help drop index;")) == Facts("lang_dropindex.html")


def test_timing_shows_the_time_once_in_every_format(prompt):
    prompt.run("\\timing")
    for mode in "box", "csv":
        prompt.clear()
        prompt.run(f".mode {mode}")
        shown = prompt.run("SELECT 1;")
        # On a busy machine, the footer may only have the time until the first row.
        times = [line for line in shown if line.startswith(("Run Time", "1 row (")) and "the first" not in line]
        assert len(times) == 1, shown
