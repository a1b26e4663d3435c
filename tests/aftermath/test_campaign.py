"""A short version of what `./dev campaign aftermath` does for as long as one likes."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from dqshell.config.sandbox_file import SandboxNode

from . import campaign
from .endings import ENDINGS
from .run import FAILED, Clusters, Plan, advised_nodes
from .uses import USES, WITHOUT_NODES

# The seed gives the moment, and says whether with TLS. To repeat one:
# ./dev campaign aftermath --runs 1 --seed SEED --use USE --ending ENDING
SHORT = [
    (2, "program-exits", "normal"),
    (4, "connection-closed", "normal"),
    (5, "transaction-fails", "normal"),
    (344497, "assign", "normal"),
    (7, "select", "closed-pipe"),
    (1, "dot-dump", "closed-pipe"),
    (15, "prompt-select", "closed-pipe"),
    (3, "select-csv", "sigint"),
    (10, "cursor-read", "sigint"),
    (344545, "prompt-transaction", "sigint"),
    (22, "backup", "sigterm"),
    (26, "export", "sighup"),
    (27, "prompt-transaction", "sighup"),
    (28, "select", "stall"),
    (37, "prompt-select", "stall"),
    (51407, "connection-dropped", "stall"),
    (29, "script-reads", "transfer"),
    (30, "transaction-writes", "slow-transfer"),
    (31, "import", "leader-killed"),
    (34, "large-commit", "leader-frozen"),
    (38, "restore", "followers-killed"),
    (41, "script-writes", "followers-killed"),
    (42, "select", "timeout"),
    (43, "select-endless", "sigint-twice"),
    (46, "select", "sigkill"),
]


@pytest.fixture(scope="module")
def clusters() -> Iterator[Clusters]:
    with closing(Clusters()) as clusters:
        yield clusters


@pytest.mark.sampled(3)
@pytest.mark.servers(since="1.18.2")
@pytest.mark.parametrize(("seed", "use", "ending"), SHORT)
def test_no_node_is_harmed(clusters: Clusters, seed: int, use: str, ending: str) -> None:
    report = clusters.run(Plan.of(seed, [use], [ending]))
    assert report.verdict != FAILED, str(report)


def test_the_short_version_has_every_ending_and_runs_with_and_without_tls() -> None:
    assert {ending for _, _, ending in SHORT} == set(ENDINGS)
    assert {Plan.of(seed).tls for seed, _, _ in SHORT} == {True, False}


def test_every_command_that_talks_to_nodes_is_used() -> None:
    lines = [use.words.split() for use in USES.values() if use.face == "command"]
    used = {words[0] for words in lines} | {split(words)[0] for words in lines}
    assert {name for name in COMMANDS if name.split()[0] not in WITHOUT_NODES} == used


@pytest.mark.slow
def test_the_campaign_prints_a_summary(capsys: pytest.CaptureFixture[str]) -> None:
    assert campaign.main("--runs 1 --seed 2 --workers 1 --use leader --ending normal".split()) == 0
    assert "0 of 1 runs have failed" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("said", "numbers"),
    [
        ("notice: b.invalid:1 leads now\nwarning: a result was cut off. Restart a.invalid:1", [1]),
        ("error: no answer (node b.invalid:1)\nhint: Restart that node.", [2]),
        ("error: interrupted; it may go on until it is restarted (node a.invalid:1)", []),
        ("hint: kube restore needs no restart.\nerror: interrupted (node a.invalid:1)", []),
    ],
)
def test_advice_to_restart_is_recognised(said: str, numbers: list[int]) -> None:
    nodes = [SandboxNode(1, 1, "a.invalid:1", ""), SandboxNode(2, 2, "b.invalid:1", "")]
    assert [node.number for node in advised_nodes(nodes, said)] == numbers
