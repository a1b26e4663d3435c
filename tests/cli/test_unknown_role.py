"""A role or a code of a newer dqlite is shown as unknown, and nothing is decided by guessing its meaning."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from dqshell.wire import messages
from tests.cli.program import within
from tests.driver.pretender import Pretender, pretending

_CHANGES = {kind.type for kind in (messages.Add, messages.Assign, messages.Remove, messages.Transfer, messages.Weight)}


class Newer(Pretender):
    """A node of a cluster whose last member has the role 7."""

    was_asked_to_change = False

    def answer(self, kind: int, schema: int, body: bytes) -> messages.Response | Sequence[bytes]:
        if kind == messages.Describe.type:
            return messages.Metadata(0, 0)
        if kind in _CHANGES:
            self.was_asked_to_change = True
            return messages.Failure(4711, "new")
        answer = super().answer(kind, schema, body)
        if isinstance(answer, messages.Servers):
            answer.servers[-1].role = 7
        return answer


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[Newer]]:
    nodes = [Newer() for _ in range(4)]
    with pretending(*nodes):
        yield nodes


@pytest.mark.parametrize("command", ["nodes -f table", "nodes -f json", "health", "db .cluster"])
def test_the_role_is_shown_as_unknown(command: str, nodes: list[Newer]) -> None:
    assert "unknown (7)" in within("-s", nodes[0].address, *command.split()).stdout


def test_such_a_member_is_no_voter(nodes: list[Newer]) -> None:
    shown = json.loads(within("-s", nodes[0].address, "nodes", "-f", "json").stdout)
    assert [node["role"] for node in shown] == ["voter", "voter", "voter", "unknown (7)"]
    assert " 3\n" in "".join(
        line
        for line in within("-s", nodes[0].address, "health", "-f", "prometheus").stdout.splitlines(True)
        if line.startswith("dqlite_voters ")
    )


@pytest.mark.parametrize(
    "command", ["drain {1}", "drain {3}", "remove {3} --force", "assign {3} voter", "transfer", "undrain {3}"]
)
def test_changes_are_refused(command: str, nodes: list[Newer]) -> None:
    words = command.format(*(node.address for node in nodes)).split()
    finished = within("-s", nodes[0].address, *words, "--yes")
    assert finished.code == 7
    assert f"the role of {nodes[3].address} is unknown (7)" in finished.stderr
    assert not any(node.was_asked_to_change for node in nodes)


def test_a_trace_shows_roles_and_codes_as_unknown(tmp_path: Path) -> None:
    node = Newer()
    with pretending(other := Newer(), node):
        within("-s", other.address, "--trace", str(tmp_path / "trace"), "weight", other.address, "5")
    text = (tmp_path / "trace").read_text()
    assert f"{node.address} unknown (7)" in text
    assert "code=4711 (unknown) <text>" in text
