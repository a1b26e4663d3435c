"""Long work shows its progress on a terminal, and leaves nothing of it behind."""

from io import BytesIO, StringIO
from pathlib import Path
from typing import TextIO

import pytest

from dqshell.cli.main import run
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from dqshell.system.progress import Throttle
from tests.cli.program import SETTLED, within
from tests.facts import Facts
from tests.memory import Terminal, console, said
from tests.tools.archive.recorded_node import RecordedNode

pytestmark = pytest.mark.slow

CLEAR = "\r\x1b[K"


@pytest.fixture(autouse=True)
def _all_work_is_long(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Throttle, "is_due", lambda _: True)


def shown(*arguments: str, stdout: TextIO | None = None, stderr: StringIO | None = None) -> list[str]:
    """The texts that the status line has had in turn. The last one is what stays on the screen."""
    stderr = stderr or Terminal()
    assert run(arguments, Environment(BytesIO(), stdout or StringIO(), stderr, {**SETTLED, "TERM": "xterm"})) == 0
    return stderr.getvalue().split(CLEAR)


@pytest.mark.parametrize(
    "words",
    [
        ["sql", "{database}", ".dump"],
        ["sql", "{database}", ".output {file}", ".dump"],
        ["sql", "{database}", "SELECT * FROM t"],
        ["sql", "{database}", r"\copy t to {file} csv"],
        ["export", "{database}", "t"],
        ["export", "{database}", "t", "{file}"],
        ["export", "{database}", "--query", "SELECT * FROM t", "-o", "{file}"],
    ],
)
def test_results_that_go_to_a_file(words: list[str], cluster: Sandbox, database: str, tmp_path: Path) -> None:
    servers = "-s", ",".join(cluster.addresses)
    assert within(*servers, database, "CREATE TABLE t AS SELECT 'text' AS a").code == 0
    arguments = [*servers, *(word.format(database=database, file=tmp_path / "t.csv") for word in words)]
    with (tmp_path / "stdout").open("w") as stdout:
        *progress, last = shown(*arguments, stdout=stdout)
        assert Facts("writing") in progress
        assert "writing" not in last
        assert len(shown("-q", *arguments, stdout=stdout)) == 1
        assert len(shown(*arguments, stdout=stdout, stderr=StringIO())) == 1
    if "{file}" not in " ".join(words):
        assert Facts("writing") not in shown(*arguments), "a pipe may lead to a pager"


def test_the_line_of_a_file_outlasts_results_and_other_progress() -> None:
    out = console(answers="")
    out.writing("writing t.csv")
    out.progress("copying")
    out.progress("")
    out.write("a row")
    assert said(out.environment.stderr).split(CLEAR) == ["", "writing t.csv", "copying", "writing t.csv"]


def test_archive_and_its_history(tmp_path: Path) -> None:
    node, to = RecordedNode(tmp_path), str(tmp_path / "to")
    node.fill(30)
    node.save(20)
    *progress, last = shown("archive", str(node.path), to)
    assert Facts("copying the log") in progress
    assert Facts("copying a snapshot") in progress
    assert "copying" not in last
    assert shown("history", "--directory", to, "--last", "1")[1].startswith("reading /")
