"""Flaws that show when the leadership moves, or is lost."""

import time
from contextlib import suppress

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import Releases
from dqshell.sandbox.local import Sandbox
from tests.aftermath import check, stall
from tests.aftermath.client import DUMP, QUERY_SQL, TRANSFER, Client, Failure

from .lab import DATABASE, SILENCE_SECONDS, WRITE, Lab, Seen, fill, refusal, wait_for
from .locks import keep_busy
from .provocation import ALL, flaw

_NOT_LEADER = 10250


def _pause_in_a_result(lab: Lab) -> Client:
    """A client that has read the first part of 40 MB."""
    lab.with_table(fill(100), voters=3)
    client = lab.connect(timeout=SILENCE_SECONDS)
    client.ask(QUERY_SQL, 0, "SELECT t.b FROM t, t AS u")
    time.sleep(0.5)  # the node fills the buffers of the connection
    return client


@flaw(releases.CRASHES_ON_LATE_READERS)
def crashes_on_late_readers(lab: Lab) -> str:
    """A node that has lost the leadership in the middle of a result crashes when the client reads on.

    v1.14.0:src/gateway.c, gateway__resume
    """
    client = _pause_in_a_result(lab)
    with lab.expecting_a_crash():
        lab.hand_over(lab.cluster.nodes[1])
        with suppress(Failure, OSError):
            client.rows()
    return "the node lives on"


@flaw(releases.FORGETS_RESULTS)
def forgets_results(lab: Lab) -> str:
    """A node that loses the leadership while it sends a result never sends the rest, nor an error.

    v1.18.1:src/gateway.c, gateway__leader_close
    """
    client = _pause_in_a_result(lab)
    first, second, _ = lab.cluster.nodes
    with lab.expecting_a_crash():  # CRASHES_ON_LATE_READERS has the same effect on the client
        lab.hand_over(second)
        lab.hand_over(first)
        try:
            answer = f"the other {len(client.rows())} rows arrive"
        except TimeoutError as error:
            raise Seen("neither the rest nor an error arrives") from error
        except (Failure, ConnectionError) as error:
            answer = f"the result ends: {error}"
    return answer


@flaw(releases.WAITS_FOR_STATEMENTS)
def waits_for_statements(lab: Lab) -> str:
    """A node that loses the leadership while it runs a statement answers nothing until the statement ends.

    v1.18.6:src/leader.c, leader__close
    """
    keep_busy(lab.with_table(voters=3))
    _, *others = lab.cluster.nodes
    if not lab.answers():
        return "the node is silent even without a handover (RUNS_ALONE)"
    lab.connect("").send(TRANSFER, others[0].id)
    check.leader(lab.cluster, others)
    if not lab.answers():
        raise Seen("the node answers during an endless query, but not after its handover")
    return "the node answers after its handover"


def _write_beside_a_kept_transaction(lab: Lab) -> Client:
    """The first node hands over during a write transaction, and the second one commits. Returns the first's client."""
    client = lab.with_table("BEGIN", WRITE, voters=3)
    second = lab.cluster.nodes[1]
    lab.hand_over(second)
    lab.connect(node=second).execute("INSERT INTO t(v) VALUES ('newer')")
    time.sleep(0.5)  # the first node applies it after the next heartbeat
    return client


@flaw(releases.KEEPS_TRANSACTIONS)
def keeps_transactions(lab: Lab) -> str:
    """A former leader keeps an open write transaction. When it leads again, that hides newer commits from everybody.

    Its COMMIT then crashes the node in vfsWalFrameGet.

    v1.18.2:src/server.c, state_cb
    """
    _write_beside_a_kept_transaction(lab)
    lab.hand_over(lab.cluster.nodes[0])
    if not (rows := lab.connect().query("SELECT v FROM t")):
        raise Seen("a new connection does not see the row that the other leader has committed")
    assert rows == [("newer",)], rows
    return "the other leader's row is there"


@flaw(releases.KEEPS_TRANSACTIONS)
def crashes_on_kept_transactions(lab: Lab) -> str:
    """A former leader crashes when a transaction that it has kept ends, if the next leader has committed.

    v1.18.2:src/server.c, state_cb
    """
    client = _write_beside_a_kept_transaction(lab)
    with lab.expecting_a_crash():
        with client:
            pass
        time.sleep(0.2)
    return "the node lives on when the connection closes"


def _refuse_during_a_transfer(lab: Lab, client: Client, sql: str) -> Failure:
    """Send a write while the leader tries to hand over to the third node, which is dead. The leader stays."""
    third = lab.cluster.nodes[2]
    lab.kill(third)
    transfer = lab.connect("")
    transfer.send(TRANSFER, third.id)
    time.sleep(0.2)  # it tries for as long as an election takes
    try:
        client.execute(sql)
    except Failure as failure:
        with suppress(Failure):
            transfer.receive()
        return failure
    raise AssertionError("the write is not refused")


@flaw(Releases("", "1.18.1"))
def reports_codes_of_raft(lab: Lab) -> str:
    """The node reports Raft's error codes as if they were SQLite's.

    v1.18.1:src/leader.c, leaderApplyFrames
    """
    failure = _refuse_during_a_transfer(lab, lab.with_table(voters=3), WRITE)
    if failure.code != _NOT_LEADER:
        raise Seen(f"a write during a handover fails with: {failure}")
    return f"a write during a handover fails with: {failure}"


@flaw(releases.MIXES_PAGES)
def mixes_pages(lab: Lab) -> str:
    """A write that is refused during a handover stays in the WAL's index, so the next commit lands in its table.

    v1.18.2:src/leader.c, exec_tick
    """
    client = lab.with_table("CREATE TABLE other(v, b)", voters=3)
    first, second, _ = lab.cluster.nodes
    _refuse_during_a_transfer(lab, client, WRITE)
    lab.hand_over(second)
    lab.connect(node=second).execute("INSERT INTO other(v) VALUES ('of other')")
    lab.hand_over(first)
    found = [lab.connect().query(f"SELECT v FROM {table}") for table in ("t", "other")]
    if found[0] == [("of other",)]:
        raise Seen("the table t has the row of the table other")
    assert found == [[], [("of other",)]], found
    return "each table has its own rows"


def lose_a_commit(cluster: Sandbox, database: str) -> None:
    """Let the leader of three voters lose its followers during `UPDATE t SET v = 3`, and go on as a follower.

    The table t must have more than 1,000 pages.
    """
    first = check.leader(cluster)
    followers = [node for node in cluster.nodes if node is not first]
    with Client(cluster, first.address, database) as client:
        client.execute("BEGIN; UPDATE t SET v = 3")
        for node in followers:
            cluster.kill(node.number)
        assert refusal(client.execute, "COMMIT", "leader", "disk I/O error")
    cluster.pause(first.number)
    for node in followers:
        cluster.start(node.number)
    with Client(cluster, check.leader(cluster, followers).address, database) as client:
        client.execute("CREATE TABLE later(n)")
    cluster.resume(first.number)


@flaw(releases.KEEPS_LOST_COMMITS)
def keeps_lost_commits(lab: Lab) -> str:
    """The commit that brings the WAL to 1,000 pages is in the leader's database before it is replicated.

    Probably v1.18.6:src/vfs.c, vfsOpenHook
    """
    lab.with_table(fill(1200), voters=3)
    first = lab.cluster.nodes[0]
    lose_a_commit(lab.cluster, DATABASE)
    assert wait_for(lambda: lab.connect("").leader() not in ("", first.address)), "the node finds no leader"
    check.persist(lab.cluster, lambda: lab.hand_over(first), "let the first node lead")
    return _look_for_the_commit(lab, "lost its leader")


@flaw(releases.KEEPS_LOST_COMMITS)
def keeps_refused_commits(lab: Lab) -> str:
    """KEEPS_LOST_COMMITS without an election: the commit is refused with "not leader" during a transfer that fails.

    Probably v1.18.6:src/vfs.c, vfsOpenHook
    """
    client = lab.with_table(fill(1200), "BEGIN", "UPDATE t SET v = 3", voters=3)
    _refuse_during_a_transfer(lab, client, "COMMIT")
    return _look_for_the_commit(lab, "was refused")


def _look_for_the_commit(lab: Lab, fate: str) -> str:
    [(value,)] = lab.connect().query("SELECT max(v) FROM t")
    if value == 3:
        raise Seen(f"the node shows a commit that {fate}")
    assert value == 2, value
    return f"a commit that {fate} is gone"


@flaw(releases.STALLS_AFTER_RESTART)
def stalls_after_restart(lab: Lab) -> str:
    """A leader that has stopped with an uncommitted entry behind 40 MB of log does not catch up after its restart.

    Probably v1.18.8:src/raft/replication.c, sendAppendEntries
    """
    lab.start(3)
    node = stall.stop_with_lost_write(lab.cluster, DATABASE)
    lab.cluster.start(node.number)
    if stall.has_stalled(lab.cluster, node):
        check.leader(lab.cluster)  # the others have one
        raise Seen("the former leader answers, but knows no leader")
    return "the former leader follows the new one"


@flaw(Releases("1.18.3", ""), tries=2)
def fails_without_a_reason(lab: Lab) -> str:
    """During a handover, a later statement of a request can fail with the unspecific error "leader exec failed".

    v1.18.6:src/gateway.c, exec_failure
    """
    lab.with_table(voters=3)
    old, new, _ = lab.cluster.nodes
    for _ in range(20):
        client = lab.connect(node=old)
        lab.connect("", node=old).send(TRANSFER, new.id)
        deadline = time.monotonic() + SILENCE_SECONDS
        try:
            while time.monotonic() < deadline:
                client.execute("BEGIN; ROLLBACK;" * 50)
        except Failure as failure:
            if failure.message == "leader exec failed":
                raise Seen(str(failure)) from failure
        old = check.leader(lab.cluster)
        new = lab.cluster.nodes[old.number % 3]
    return "no such error in 20 handovers"


@flaw(ALL, tries=5)
def dumps_stale_copies(lab: Lab) -> str:
    """A copy (the request DUMP) from a newly elected leader may lack the last commits.

    v1.18.6:src/gateway.c, handle_dump
    """
    client = lab.with_table(voters=3)
    first, heir, behind = lab.cluster.nodes
    lab.kill(behind)
    client.execute(fill(100))  # the more the third node lacks, the later the heir applies its log
    client.execute("INSERT INTO t(v) VALUES ('the last commit')")
    lab.kill(first)  # before anybody hears that it was committed
    asker = lab.connect("", node=heir)
    lab.revive(behind)
    deadline = time.monotonic() + 30
    while asker.leader() != heir.address:  # without a pause, because it applies its log within milliseconds
        assert time.monotonic() < deadline, "the second node does not lead"
    if b"the last commit" in asker.ask(DUMP, DATABASE).getvalue():
        return "the copy has the last commit"
    assert lab.connect(node=heir).query("SELECT count(*) FROM t WHERE v = 'the last commit'") == [(1,)]
    raise Seen("the copy lacks a commit that a query finds")
