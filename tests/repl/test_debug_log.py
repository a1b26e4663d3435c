"""The debug log at the prompt."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.repl.terminal import Terminal

if TYPE_CHECKING:
    from pathlib import Path

    from dqshell.sandbox.local import Sandbox


@pytest.mark.slow
def test_the_log_stands_above_the_input_line_and_the_background_does_not_repeat_itself(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    log = tmp_path / "log"
    connected = f"dial: connected to {cluster.addresses[0]}"
    with Terminal("-vv", "--log", str(log), "-s", ",".join(cluster.addresses), database, home=tmp_path) as terminal:
        terminal.prompt()
        assert "PRAGMA optimize is refused" in " ".join(terminal.run("PRAGMA optimize;"))
        assert any("debug: " in line and connected in line for line in terminal.lines)
        terminal.type("SELECT 'half")
        shown, logged = terminal.received.count(connected), log.read_text().count(connected)
        terminal.wait_for(lambda: log.read_text().count(connected) > logged, "the next look at the cluster")
        terminal.wait_for(lambda: terminal.before_cursor.endswith("SELECT 'half"), "the input")
        assert terminal.received.count(connected) == shown
