"""Compare the nodes of a cluster thousands of times, while 200 transactions are written each second.

In the second half, nodes are killed and started again, and the leadership moves. No comparison may ever find a
difference, and each one in the first half must say that the nodes are the same.
"""

import os
import shlex
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from itertools import islice
from random import Random
from tempfile import TemporaryDirectory
from threading import Event, Thread
from time import monotonic, sleep

from dqshell.cluster.status.lookup import connect_to_leader
from dqshell.cluster.status.target import Target
from dqshell.driver import Network, Session
from dqshell.errors import Error
from dqshell.node_data.copying.dump import CopyOptions
from dqshell.sandbox.local import Sandbox
from dqshell.tools.compare.comparison import NodeComparison
from dqshell.tools.compare.results import DIFFERS, SAME
from tests.campaigns.table import parser_with_size
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.memory import console
from tests.soak.bare import move_leadership

A_SECOND = 200  # transactions
AT_ONCE = 4  # comparisons


def statements(chance: Random) -> Iterator[str]:
    """New rows, changed rows, pages that return to an earlier content, and pages that are free for some time."""
    while True:
        yield "UPDATE toggles SET is_on = 1 - is_on"
        yield "INSERT INTO log VALUES (randomblob(100))"
        yield f"UPDATE books SET title = hex(randomblob(10)) WHERE id = {chance.randrange(500)}"
        yield "INSERT INTO big VALUES (zeroblob(9000))" if chance.random() < 0.5 else "DELETE FROM big"


class Writer(Thread):
    """Writes until `ended` is set, fifty transactions with each request. `count`: how many."""

    def __init__(self, addresses: list[str], chance: Random) -> None:
        super().__init__()
        self.target = Target(addresses, Network())
        self.statements = statements(chance)
        self.ended = Event()
        self.count = 0

    def run(self) -> None:
        while not self.ended.is_set():
            with suppress(Error), connect_to_leader(console(), self.target) as leader:
                leader.open("library")
                begun, before = monotonic(), self.count
                while not self.ended.is_set():
                    leader.exec("; ".join(islice(self.statements, 50)))
                    self.count += 50
                    sleep(max(begun + (self.count - before) / A_SECOND - monotonic(), 0.0))


def trouble(cluster: Sandbox, chance: Random, ended: Event) -> None:
    """Kill and start nodes, and move the leadership."""
    while not ended.wait(chance.uniform(0.0, 2.0)):
        if chance.random() < 0.5:
            number = chance.randrange(1, 4)
            with suppress(Error):  # old nodes sometimes end by themselves
                cluster.kill(number)
            ended.wait(chance.uniform(0.0, 2.0))
            cluster.start(number)
        else:
            move_leadership(cluster)


def comparisons(cluster: Sandbox, count: int, *, in_trouble: bool) -> Counter[str]:
    """Compare so many times. Returns how often each state was the result."""
    found: Counter[str] = Counter()
    target = Target(cluster.addresses, Network())
    while found.total() < count:
        try:
            with closing(
                NodeComparison(target, "library", partial(connect_to_leader, console(), target), bool, CopyOptions())
            ) as comparison:
                for address in comparison.others() * 10:
                    one = comparison.compare(address)
                    assert one.state != DIFFERS if in_trouble else one.state == SAME, one
                    found[one.state] += 1
        except Error as error:
            if not in_trouble:
                raise
            found[type(error).__name__] += 1
    return found


def at_once(cluster: Sandbox, count: int, *, in_trouble: bool) -> Counter[str]:
    """The same, several at a time."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        parts = [pool.submit(comparisons, cluster, count // AT_ONCE, in_trouble=in_trouble) for _ in range(AT_ONCE)]
    return sum([part.result() for part in parts], Counter())


def campaign(count: int, seed: int) -> dict[str, object]:
    """Returns figures about it. Raises AssertionError."""
    chance = Random(seed)
    launcher = shlex.split(os.environ.get("DQSHELL_TEST_LAUNCHER", ""))
    with running_sandbox(3, UNHURRIED_MS, launcher) as cluster:
        with Session(cluster.addresses, "library", unsafe=True, create=True) as session:
            for table in "toggles(is_on)", "log(n)", "books(id INTEGER PRIMARY KEY, title)", "big(data)":
                session.run(f"CREATE TABLE {table}")
            session.run("INSERT INTO toggles VALUES (0)")
            numbers = "WITH RECURSIVE c(n) AS (SELECT 1 UNION SELECT n + 1 FROM c WHERE n < 500)"
            session.run(f"{numbers} INSERT INTO books SELECT n, n FROM c")
        writer = Writer(cluster.addresses, Random(seed))
        writer.start()
        begun = monotonic()
        try:
            quiet = at_once(cluster, count // 2, in_trouble=False)
            rate = writer.count / (monotonic() - begun)
            ended = Event()
            troubled = Thread(target=trouble, args=(cluster, chance, ended))
            troubled.start()
            try:
                loud = at_once(cluster, count // 2, in_trouble=True)
            finally:
                ended.set()
                troubled.join()
        finally:
            writer.ended.set()
            writer.join()
    return {
        "quiet": dict(quiet),
        "in trouble": dict(loud),
        "writes a second": round(rate),
        "seconds": round(monotonic() - begun),
    }


if __name__ == "__main__":
    parser = parser_with_size("compare", __doc__)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    with TemporaryDirectory() as found:
        os.environ["XDG_STATE_HOME"] = found
        print(campaign(options.size, options.seed))
