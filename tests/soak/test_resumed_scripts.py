"""A few runs of what `./dev campaign scripts` does many times."""

from random import Random

import pytest

from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.commands.prompt.psql import _COMMANDS as PSQL_COMMANDS
from tests.conftest import UNHURRIED_MS

from .random_scripts import LEFT_OUT, RandomScript
from .resumed_scripts import RESUMED, try_script


@pytest.mark.slow
def test_a_disturbed_script_ends_like_an_undisturbed_one_or_is_refused(fresh_cluster):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    reports = [try_script(cluster, seed) for seed in range(1, 9)]
    assert [f"{report}\n{report.story}" for report in reports if report.has_failed] == []
    assert RESUMED in {report.verdict for report in reports}


def test_the_random_scripts_have_every_command():
    texts = [text for seed in range(1000) for text in RandomScript(Random(seed), "node.invalid:1").files.values()]
    first_words = {line.split()[0].removeprefix(".") for text in texts for line in text.splitlines()}
    commands = {command.name for command in [*COMMANDS.values(), *PSQL_COMMANDS.values()]}
    assert commands - first_words == LEFT_OUT.keys()
