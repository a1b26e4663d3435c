"""No statement waits forever, and none in silence."""

import time

import pytest

from dqshell.driver import Limits, Session
from dqshell.driver.routing import reply
from dqshell.errors import Error, Outcome, TimedOut
from dqshell.errors.classes import NoAnswer
from dqshell.errors.facts import ExitCode
from tests.conftest import ClusterFactory
from tests.driver.nodes import Notices, leader_of, transfer


class Told(Notices):
    """Keeps what it hears about a node that is stuck, too."""

    def __init__(self) -> None:
        super().__init__()
        self.stuck_at: list[str] = []

    def stuck(self, message: str) -> None:
        self.stuck_at.append(message)


@pytest.mark.slow
@pytest.mark.usefixtures("trusting")
@pytest.mark.parametrize(
    ("limits", "sql", "kind", "code"),
    [
        (Limits(step=0.2, silence=1.5), "INSERT INTO t VALUES (1)", NoAnswer, ExitCode.UNKNOWN),
        (Limits(step=0.2, silence=1.5), "SELECT n FROM t", TimedOut, ExitCode.TIMED_OUT),
        (Limits(step=0.2, silence=0.1, statement=1.5), "DELETE FROM t", NoAnswer, ExitCode.UNKNOWN),
    ],
)
def test_a_node_that_never_answers_and_still_leads_is_given_up(
    limits: Limits,
    sql: str,
    kind: type[Error],
    code: ExitCode,
    fresh_cluster: ClusterFactory,
    database: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(reply, "_STUCK_AFTER_SECONDS", 0.3)
    cluster = fresh_cluster(1)
    told = Told()
    with Session(cluster.addresses, database, create=True, limits=Limits()) as session:
        session.run("CREATE TABLE t (n)")
    with Session(cluster.addresses, database, limits=limits, listener=told) as session:
        session.run("DELETE FROM t")
        cluster.pause(1)
        with pytest.raises(kind, match=r"no answer within 1\.5 s") as caught:
            session.run(sql)
        assert caught.value.exit_code is code
        assert (caught.value.outcome is Outcome.UNKNOWN) is (code is ExitCode.UNKNOWN)
        assert len(told.stuck_at) == 1
        assert told.stuck_at[0].startswith(f"{cluster.addresses[0]} has not answered for ")
        cluster.resume(1)


def test_a_reader_that_pauses_while_the_leadership_moves_ends_no_node(
    fresh_cluster: ClusterFactory, database: str
) -> None:
    """Reading on would crash the old leader, on servers before 1.15."""
    cluster = fresh_cluster(3)
    before = [node.pid for node in cluster.status()]
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        session.run("WITH c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 99) INSERT INTO t SELECT n FROM c")
        pages = session.run("SELECT zeroblob(99999) FROM t AS a, t AS b").pages
        seen = len(next(pages))
        leader = leader_of(cluster)
        time.sleep(0.2)  # the next rows fill the buffers
        transfer(cluster, leader, leader % 3 + 1)
        outcome = Outcome.NOT_APPLIED
        try:
            assert seen + sum(map(len, pages)) == 99 * 99  # since 1.18.2, an old leader may go on
        except Error as error:
            outcome = error.outcome
        assert outcome is Outcome.NOT_APPLIED
        assert session.run("SELECT count(*) FROM t").fetchall() == [(99,)]
    assert [node.pid for node in cluster.status()] == before
