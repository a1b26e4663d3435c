"""A signal that comes after an error does not replace it: the outcome, the advice and the exit code stay."""

import json
import subprocess
import sys
from io import BytesIO, StringIO
from itertools import count

import pytest

from dqshell.cli import main
from dqshell.errors.classes import Cancelled, OutcomeUnknown
from dqshell.errors.facts import ExitCode
from dqshell.system import interrupts
from dqshell.system.environment import Environment
from tests.addresses import NOBODY
from tests.cli.program import Finished, surroundings, within
from tests.driver.nodes import leader_of
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

RUNNER = [sys.executable, "-m", "tests.cli.late_signal"]
SCENES = {  # the request that is cut off, the arguments after the database, and the input
    "statement": ("(4711)", [], "SELECT 1;\nINSERT INTO t VALUES (4711);\nSELECT 2;\n"),
    "commit": ("COMMIT", ["--transaction"], "SELECT 1;\nINSERT INTO t VALUES (1);\n"),
    "lost transaction": ("(4711)", [], "SELECT 1;\nBEGIN;\nINSERT INTO t VALUES (4711);\nSELECT 2;\nCOMMIT;\n"),
    "dot import": ("COMMIT", ["-e", ".import --csv /dev/stdin t", "-e", "SELECT 2"], "1\n2\n"),
}


def run(word, moment, arguments, stdin):
    words = [*RUNNER, word, str(moment), "--errors", "json", *arguments]
    done = subprocess.run(
        words, input=stdin.encode(), capture_output=True, env=surroundings(), timeout=LIMIT, check=False
    )
    return Finished(done.stdout, done.stderr, done.returncode)


def told(done):
    messages = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
    errors = [message for message in messages if message["level"] == "error"]
    return done.code, [(error["outcome"], error["resume_from"], error["advice"]) for error in errors]


@pytest.mark.slow
@pytest.mark.parametrize("scene", SCENES)
def test_at_any_moment_after_the_error(cluster, database, scene):
    word, more, stdin = SCENES[scene]
    servers = ["-s", cluster.addresses[leader_of(cluster) - 1]]
    assert within(*servers, database, "CREATE TABLE t (a)").code == 0
    arguments = [*servers, database, *more]
    expected = told(run(word, 0, arguments, stdin))
    assert expected[0] in (ExitCode.UNKNOWN, ExitCode.NOT_APPLIED)
    for moment in count(1):
        done = run(word, moment, arguments, stdin)
        assert told(done) == expected, f"at moment {moment}: {done}"
        if done.stderr.endswith("no signal\n"):
            break
    assert moment > 1


def test_with_keep_going_the_run_ends_without_a_second_word_about_the_statement(cluster, database):
    word, _, stdin = SCENES["statement"]
    servers = ["-s", cluster.addresses[leader_of(cluster) - 1]]
    assert within(*servers, database, "CREATE TABLE t (a)").code == 0
    done = run(word, 1, [*servers, "--keep-going", database], stdin)
    code, [unknown, interrupt] = told(done)
    assert (code, done.stdout, unknown[:2], interrupt[:2]) == (ExitCode.UNKNOWN, "1\n", ("unknown", 2), (None, None))


def test_while_the_error_waits_behind_results_that_nobody_reads():
    class Stalled(StringIO):
        def flush(self):
            raise Cancelled

    stderr = StringIO()
    code = main.run(["nodes", "--no-such-option"], Environment(BytesIO(), Stalled(), stderr, {}))
    assert interrupts.forget(), "the signal still counts"
    assert (code, stderr.getvalue().count("error:")) == (ExitCode.USAGE, 1)


@pytest.mark.parametrize(
    ("target", "words"),
    [
        ("driver.sessions.session.Session.run", ["--keep-going", "db", "DELETE FROM t; SELECT 1"]),
        ("cli.main._invoke", ["nodes"]),
    ],
)
def test_while_an_unknown_outcome_is_on_its_way_to_the_user(monkeypatch, target, words):
    def cut_off(*_):
        try:
            raise OutcomeUnknown("no answer")
        finally:
            raise Cancelled

    monkeypatch.setattr(f"dqshell.{target}", cut_off)
    code, errors = told(within("-s", NOBODY, "--errors", "json", *words))
    assert (code, [error[0] for error in errors]) == (ExitCode.UNKNOWN, ["unknown"])
