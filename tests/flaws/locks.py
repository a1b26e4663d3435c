"""Flaws that show when one client meets another's reader, lock or statement."""

import time
from concurrent.futures import ThreadPoolExecutor

from dqshell.driver.quirks import releases
from dqshell.driver.quirks.releases import Releases
from tests.aftermath.client import QUERY_SQL, Client

from .lab import ENDLESS, SILENCE_SECONDS, WRITE, Lab, Seen, fill, refusal, wait_for
from .provocation import flaw

_LOCKED = "database is locked"


def cut_off_a_result(client: Client) -> None:
    """Close a connection in the middle of a result. The table t must have some hundred large rows."""
    with client:
        client.ask(QUERY_SQL, 0, "SELECT * FROM t, t AS u")
        time.sleep(0.5)  # the node fills the buffers of the connection, and then waits with a part of the result


@flaw(releases.DIES_OF_READERS)
def dies_of_readers(lab: Lab) -> str:
    """An idle transaction prevents checkpoints. Once the WAL has 8,159 pages, a new connection crashes the node.

    v1.18.6:src/vfs.c, vfsMainFileShmMap
    """
    writer, reader = lab.with_table(fill(2000)), lab.connect()
    reader.execute("BEGIN")
    reader.query("SELECT count(*) FROM t")
    return _write_and_connect(lab, writer)


@flaw(releases.DIES_OF_READERS)
def dies_of_cut_results(lab: Lab) -> str:
    """A connection that closes in the middle of a result leaves its reader, with the effect of DIES_OF_READERS.

    v1.18.6:src/gateway.c, gateway__close
    """
    writer = lab.with_table(fill(2000))
    cut_off_a_result(lab.connect())
    return _write_and_connect(lab, writer)


def _write_and_connect(lab: Lab, writer: Client) -> str:
    with lab.expecting_a_crash():
        for _ in range(5):
            writer.execute("UPDATE t SET v = v + 1")
        assert lab.connect().query("SELECT min(v) FROM t") == [(7,)]
    return "a new connection reads after 10,000 written pages"


@flaw(releases.HANGS_ON_CUT_RESULTS)
def hangs_on_cut_results(lab: Lab) -> str:
    """If a connection closes in the middle of a result, its transaction never ends, and keeps the write lock.

    v1.18.6:src/gateway.c, gateway__close
    """
    writer, client = lab.with_table(fill(500)), lab.connect()
    client.execute("BEGIN IMMEDIATE")
    cut_off_a_result(client)
    if not wait_for(lambda: not refusal(writer.execute, WRITE, _LOCKED), SILENCE_SECONDS):
        raise Seen(f"the database is still locked after {SILENCE_SECONDS:g} s")
    return "the lock ends with the connection"


@flaw(releases.RUNS_ALONE)
def runs_alone(lab: Lab) -> str:
    """A running statement blocks all other requests.

    v1.18.2:src/gateway.c, handle_query_work_cb
    """
    keep_busy(lab.with_table())
    if not lab.answers():
        raise Seen("the node does not say who leads during an endless query")
    return "the node answers during an endless query"


def keep_busy(client: Client) -> None:
    client.send(QUERY_SQL, 0, ENDLESS)
    time.sleep(0.5)  # nothing shows that it has begun


@flaw(releases.QUEUES_LATER_WRITES)
def queues_later_writes(lab: Lab) -> str:
    """If a request has several statements, all but the first wait for the write lock without a time limit.

    v1.18.6:src/leader.c, leader_exec
    """
    lab.with_table("BEGIN IMMEDIATE")
    client = lab.connect(timeout=SILENCE_SECONDS)
    assert refusal(client.execute, WRITE, _LOCKED)
    try:
        assert refusal(client.execute, f"BEGIN; {WRITE}", _LOCKED)
    except TimeoutError as error:
        raise Seen("a first statement is refused as busy, but a second one waits") from error
    return "a second statement is refused as busy, too"


@flaw(Releases("1.18.2", "1.18.7"))
def calls_busy_a_tail(lab: Lab) -> str:
    """If a query with RETURNING cannot get the write lock, it fails with "nonempty statement tail".

    v1.18.6:src/gateway.c, handle_query_sql_done_cb
    """
    lab.with_table("BEGIN IMMEDIATE")
    # Before 1.18.2, the error comes behind the name of the column (HIDES_ERRORS_BEHIND_ROWS).
    message = refusal(lab.connect().query, f'{WRITE} RETURNING v AS "{_LOCKED}"', _LOCKED, "tail")
    assert message
    if "tail" in message:
        raise Seen(message)
    return "the query is refused as busy"


@flaw(Releases("1.18.3", ""), tries=2)
def refuses_during_checkpoints(lab: Lab) -> str:
    """During a checkpoint, the leader refuses all SQL as busy, even SELECT 1.

    v1.18.7:src/gateway.c, FAIL_IF_CHECKPOINTING
    """
    writer, reader = lab.with_table(fill(2000)), lab.connect()
    with ThreadPoolExecutor(1) as pool:
        for _ in range(10):
            update = pool.submit(writer.execute, "UPDATE t SET v = v + 1")
            while not update.done():
                if message := refusal(reader.query, "SELECT 1", "checkpoint"):
                    raise Seen(f"SELECT 1 fails: {message}")
            update.result()
    return "SELECT 1 works beside ten large commits"
