"""The rows of a leader that was replaced without knowing it are not used. Other doubts fail no read."""

import pytest

from dqshell.driver import Limits, Session
from dqshell.errors import Outdated
from dqshell.wire.messages import Server
from tests.driver.islands import can_be_had, running
from tests.driver.kinds import kind_of
from tests.driver.nodes import leads, wait_until
from tests.driver.pretender import Pretender, pretending
from tests.driver.simulated import V1_18_1
from tests.facts import Facts

READ = "SELECT n FROM t"
NOBODY = Server(0, "")


@pytest.fixture
def kind():
    return V1_18_1


@pytest.fixture
def nodes(kind):
    """The first one has the value 1, and the others have 2."""
    nodes = [Pretender(kind) for _ in range(3)]
    with pretending(*nodes):
        for node in nodes:
            node.answer_with("n", 1 if node is nodes[0] else 2)
        yield nodes


@pytest.fixture
def session(nodes):
    with Session([nodes[0].address], "d", limits=Limits(wait=5), create=True) as session:
        session.creation.is_settled = True  # these nodes cannot show that they have the database
        yield session


def let_name(nodes, *leaders):
    for node, leader in zip(nodes, leaders, strict=True):
        node.names = leader


def test_a_first_read_goes_to_the_successor(session, nodes):
    old, new, _ = nodes
    let_name(nodes, old, new, new)
    assert (session.run(READ).fetchall(), session.node, session.doubt()) == ([(2,)], new.address, "")
    assert READ not in old.heard


@pytest.mark.parametrize("check", [Session.doubt, Session.confirm])
def test_the_check_after_a_later_read_fails_and_the_next_read_goes_to_the_successor(session, nodes, check):
    old, new, _ = nodes
    session.run(READ).fetchall()
    let_name(nodes, old, new, new)
    assert session.run(READ).fetchall() == [(1,)]
    with pytest.raises(Outdated) as caught:
        check(session)
    assert caught.value.message == Facts(old.address, new.address)
    assert session.run(READ).fetchall() == [(2,)]


def test_a_handover_is_only_a_doubt(session, nodes):
    for _ in range(2):
        session.run(READ).fetchall()
    let_name(nodes, nodes[1], nodes[1], nodes[1])
    assert session.doubt()


def test_voters_that_know_no_leader_fail_no_read(session, nodes):
    let_name(nodes, nodes[0], NOBODY, NOBODY)
    assert session.run(READ).fetchall() == [(1,)]
    assert session.doubt() == Facts("1 of 3")


@pytest.mark.parametrize("behind", [1, 2])
def test_one_voter_that_is_behind_the_times_does_not_count(session, nodes, behind):
    nodes[behind].names = nodes[3 - behind]
    for _ in range(2):
        assert (session.run(READ).fetchall(), session.doubt()) == ([(1,)], "")


@pytest.mark.slow
@pytest.mark.timing
@pytest.mark.skipif(not can_be_had(), reason="needs network namespaces")
def test_no_old_value_of_a_real_leader_is_accepted(tmp_path):
    """The leader is so patient that it steps down some 4 s after the others have replaced it."""
    with running(tmp_path, 500, 120, 120) as cluster, Session(cluster.addresses, "demo", create=True) as early:
        old, *others = cluster.addresses
        early.run("CREATE TABLE t AS SELECT 1 AS n")
        assert early.node == old
        cluster.isolate(old)
        wait_until(lambda: any(map(leads, others)), "nobody has replaced the leader")
        with Session(others, "demo") as writer:
            writer.run("UPDATE t SET n = 2")
        with Session([old], "demo") as late:
            assert late.run(READ).fetchall() == [(2,)]
        assert early.run(READ).fetchall() == [(1,)]
        with pytest.raises(Outdated):
            early.doubt()
        assert early.run(READ).fetchall() == [(2,)]


# dqlite 1.18.2 keeps databases and transactions open when it loses the leadership. It is in no package, but MicroK8s
# and Canonical Kubernetes run it.

on_1_18_2 = pytest.mark.parametrize("kind", [kind_of("1.18.2")], ids=["1.18.2"])


@on_1_18_2
def test_what_a_leader_answers_is_confirmed(session):
    for _ in range(2):
        assert session.run(READ).fetchall() == [(1,)]
        assert session.doubt() == ""


@on_1_18_2
def test_an_unconfirmed_answer_is_in_doubt_though_its_node_leads_again(session, nodes):
    session.run(READ).fetchall()
    let_name(nodes, nodes[0], NOBODY, NOBODY)
    assert session.run(READ).fetchall() == [(1,)]
    let_name(nodes, nodes[0], nodes[0], nodes[0])
    assert session.doubt() == f"only 1 of 3 voters confirms that {nodes[0].address} is the leader"
    assert session.run(READ).fetchall() == [(1,)]
    assert session.doubt() == ""


@on_1_18_2
def test_a_read_goes_to_the_leader_that_the_voters_name(session, nodes):
    session.run(READ).fetchall()
    let_name(nodes, nodes[0], nodes[1], nodes[1])
    assert session.run(READ).fetchall() == [(2,)]
    assert session.node == nodes[1].address


@pytest.mark.slow
@on_1_18_2
def test_a_transaction_that_may_hide_rows_leaves_them_in_doubt(session, nodes):
    nodes[0].is_locked = True
    session.limits.wait = 0.2
    session.run(READ).fetchall()
    assert session.doubt() == Facts("transaction", f"open on {nodes[0].address}", "may hide")
    session.run(READ).fetchall()
    with pytest.raises(Outdated) as raised:
        session.confirm()
    assert raised.value.message == Facts("restart")
    assert "transfer" not in raised.value.message  # with the transaction open, that would crash the node
    nodes[0].is_locked = False
    session.run(READ).fetchall()
    session.confirm()


@on_1_18_2
def test_what_a_transaction_reads_is_confirmed_after_its_end(session):
    session.run("BEGIN")
    session.run(READ).fetchall()
    assert session.start_read_check() is None
    assert "before the transaction ends" in session.doubt()
    session.run("COMMIT")
    assert session.doubt() == ""
