"""Colours on the screen."""

from pathlib import Path

import pytest

from dqshell.repl.highlighting import style
from dqshell.sandbox.local import Sandbox
from tests.cli.program import within
from tests.repl.terminal import CTRL_C, Start, Terminal

pytestmark = pytest.mark.slow


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    ("variables", "expected"),
    [({}, "af0000"), ({"DQSHELL_CLUSTER": "lab"}, "default"), ({"NO_COLOR": "1"}, "reverse")],
)
def test_the_prompt_has_the_colour_of_its_cluster(
    variables: dict[str, str], expected: str, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    within("-s", cluster.addresses[0], database, "CREATE TABLE t (a)")  # or a warning may come at any moment
    config = tmp_path / "config.toml"
    lines = [f"servers = {cluster.addresses}", f"database = '{database}'"]
    config.write_text("\n".join(["[clusters.lab]", *lines, "[clusters.prod]", *lines, "prompt_color = 'red'"]))
    variables = {"DQSHELL_CONFIG": str(config), "DQSHELL_CLUSTER": "prod", **variables}
    with Terminal(home=tmp_path, columns=120, **variables) as terminal:
        assert terminal.prompt().startswith(f"{variables['DQSHELL_CLUSTER']}/{database}@127.0.0.1:")
        assert terminal.background_of("127.0.0.1") == expected
        for target, name, is_marked in (
            ("lab", "lab/", False),
            (cluster.addresses[0], "", True),
            ("prod", "prod/", True),
        ):
            terminal.run(f".connect {target}")
            assert terminal.prompt().startswith(f"{name}{database}@")
            assert (terminal.background_of("127.0.0.1") != "default") == is_marked


@pytest.mark.parametrize("theme", ["default", "monokai"])
def test_the_prompt_has_that_colour_with_every_theme(theme: str) -> None:
    assert style(theme, "red").get_attrs_for_style_str("class:prompt.database").bgcolor == "af0000"


def test_what_is_set_at_the_prompt_is_heeded_at_once(terminal: Terminal) -> None:
    assert terminal.run(".set theme monokai") == []
    terminal.type("select")
    terminal.expect("> select")
    terminal.wait_for(lambda: terminal.colour_of("select") not in ("default", "0087d7"), "another colour")
    terminal.type(CTRL_C)
    assert terminal.run(".set theme nonsense")[0].startswith("error: there is no theme 'nonsense'; Pygments has: ")
    assert terminal.run(".set theme") == ["       theme: monokai"]
    terminal.run(".set mode json")
    assert terminal.run("SELECT 1 AS one;") == ['[{"one":1}]']
    terminal.run(".set mode list")
    terminal.run(".set history off")
    terminal.run("SELECT 'forgotten';")
    terminal.run(".set history on")
    terminal.run("SELECT 'kept';")
    history = (terminal.home / "dqshell" / "history").read_text()
    assert "SELECT 'kept';" in history
    assert "forgotten" not in history


def test_a_history_that_cannot_be_written_any_more_is_said_above_the_line(tmp_path: Path, start: Start) -> None:
    with start("-f", "list") as terminal:
        assert terminal.run("SELECT 1;") == ["1"]
        history = tmp_path / "dqshell" / "history"
        history.unlink()
        history.mkdir()
        assert "2" in terminal.run("SELECT 2;")
        terminal.expect("notice: no history is kept, because ")
        assert terminal.run("SELECT 3;") == ["3"], "which is said once"
