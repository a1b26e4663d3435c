"""Results are seen as soon as somebody may wait for them."""

import select
import signal
import subprocess
import sys
import time

import pytest

from dqshell.driver import Limits, Listener
from dqshell.driver.routing.link import Link
from dqshell.driver.routing.network import Network
from dqshell.driver.routing.reply import ReplyTimeout
from dqshell.driver.sessions.session import Session
from dqshell.render.table import SAMPLE_SECONDS
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import COUNTING, MANY, Running, command, surroundings
from tests.conftest import ClusterFactory
from tests.driver.nodes import wait_until
from tests.limits import LIMIT

pytestmark = pytest.mark.slow


def test_a_program_that_waits_for_each_answer_gets_it(servers: str, database: str) -> None:
    with Running("-s", servers, database) as running:
        for number in range(20):
            running.say(f"SELECT {number};\n")
            assert select.select([running.stdout], [], [], LIMIT)[0], "no answer"
            assert running.stdout.read(100) == b"%d\n" % number
        assert running.finish().code == 0


def test_a_result_does_not_wait_for_the_slow_statement_behind_it(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    with Running("-s", cluster.addresses[0], "db") as running:
        running.say(f"SELECT 'seen';\n{COUNTING} SELECT count(*) FROM c;\n")  # which takes minutes
        assert select.select([running.stdout], [], [], LIMIT)[0], "no answer"
        assert running.stdout.read(100) == b"seen\n"
        running.interrupt()
        done = running.finish()
    assert (done.code, done.stdout) == (130, "")


class Heard(Listener):
    def __init__(self) -> None:
        self.pauses = 0

    def pausing(self) -> None:
        self.pauses += 1


def test_a_silence_is_heard_of_after_50_ms_and_then_left_alone() -> None:
    heard = Heard()
    limits = Limits(step=5.0)
    reply_timeout = ReplyTimeout(Link([NOBODY], None, limits, Network(5.0), heard))
    silent = 0.0
    waits = []
    while silent < 4.99:
        waits.append(reply_timeout(silent))
        silent += waits[-1]
    assert set(waits[:-1]) == {0.05}
    assert SAMPLE_SECONDS < sum(waits[:-1]) < 1.5
    assert silent == pytest.approx(5.0)
    assert heard.pauses == len(waits) - 1


def test_a_short_limit_for_every_step_still_holds() -> None:
    limits = Limits(step=0.12)
    reply_timeout = ReplyTimeout(Link([NOBODY], None, limits, Network(5.0), Listener()))
    assert reply_timeout(0.0) + reply_timeout(0.05) + reply_timeout(0.1) == pytest.approx(0.12)


def test_a_result_of_several_frames_does_not_wait_for_an_acknowledgement(cluster: Sandbox, database: str) -> None:
    query = COUNTING.replace("1000000000", "200") + "SELECT n, printf('name-%016d', n), n * 0.37, NULL FROM c"

    def seconds(session: Session) -> float:
        begun = time.monotonic()
        assert sum(map(len, session.run(query).pages)) == 200
        return time.monotonic() - begun

    # With an acknowledgement that is delayed, each takes 40 ms and more; without, one that nothing delays does not.
    with Session(cluster.addresses, database, create=True) as session:
        wait_until(lambda: seconds(session) < 0.03, "no result comes without a delay")


# In between, because a process starts with the memory of the one that it was forked from, and we have more.
MEASURED = """
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)
"""


def memory_of(rows: int, mode: str, servers: str, database: str) -> float:
    """The most MiB that the program takes to show so many rows."""
    query = COUNTING.replace("1000000000", str(rows)) + (
        "SELECT n, printf('name-%016d', n), n * 0.37, CASE n % 3 WHEN 0 THEN NULL WHEN 1 THEN x'3132333435363738' "
        "ELSE n END FROM c"
    )
    words = [sys.executable, "-c", MEASURED, *command("-s", servers, "-f", mode, database, query)]
    done = subprocess.run(words, capture_output=True, env=surroundings(), check=True)
    return int(done.stdout) / 1024


@pytest.mark.sampled(1)
@pytest.mark.parametrize("mode", ["csv", "jsonl", "box", "table --exact-widths", "line"])
def test_memory_does_not_grow_with_a_result(mode: str, servers: str, database: str) -> None:
    small, large = (memory_of(rows, mode, servers, database) for rows in (5_000, 60_000))
    assert large < 60
    assert large - small < 6


def test_a_reader_that_has_enough_ends_the_program_at_once_and_silently(servers: str, database: str) -> None:
    with Running("-s", servers, "-f", "csv", database, MANY + "SELECT n FROM c") as running:
        assert running.stdout.read(3) == b"1\r\n"
        running.stdout.close()
        assert running.process.wait(LIMIT) == -signal.SIGPIPE
        assert running.process.stderr is not None
        assert running.process.stderr.read() == b""
        running.process.stdout = None
    with Running("-s", servers, database, "SELECT 1") as another:  # the server does not go on counting
        assert another.finish().stdout == "1\n"
