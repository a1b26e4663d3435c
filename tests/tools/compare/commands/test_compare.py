"""dqshell compare: a node that has other data is found while others write, and one that only lags is not."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from tests.cli.program import Finished, within
from tests.conftest import LATENCY_MS, ClusterFactory, running_sandbox, server_version
from tests.driver.nodes import leader_of, named_leader, wait_until
from tests.facts import Facts
from tests.snapshots import launcher as with_snapshots
from tests.tools.history.altered import alter, alter_snapshots

SCHEMA = """
CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT);
CREATE TABLE toggles(id INTEGER PRIMARY KEY, is_on INTEGER);
WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 500)
INSERT INTO books SELECT n, 'the title ' || n FROM c;
INSERT INTO toggles VALUES (1, 0);
"""


@contextmanager
def writing(cluster: Sandbox, database: str) -> Iterator[None]:
    """Write all the time: new rows, and a page that returns to its earlier content again and again."""
    done = threading.Event()

    def write() -> None:
        with Session(cluster.addresses, database, create=True) as session:
            session.run("CREATE TABLE IF NOT EXISTS log(n)")
            while not done.is_set():
                session.run("UPDATE toggles SET is_on = 1 - is_on")
                session.run("INSERT INTO log VALUES (randomblob(100))")

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def alter_one(cluster: Sandbox, old: bytes = b"the title 217", new: bytes = b"The title 217") -> str:
    """Change the data of a stopped follower, and start it again. Returns its address."""
    leader = leader_of(cluster)
    number = 1 + leader % 3
    cluster.stop(number)
    assert alter(Path(cluster.nodes[number - 1].home), old, new)
    cluster.start(number)
    address = cluster.addresses[number - 1]
    wait_until(lambda: named_leader(address) != "", "the node finds no leader")
    return address


def compare(cluster: Sandbox, *words: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), "compare", *words)


def only_odd_one(done: Finished) -> dict[str, Any]:
    [found] = [one for one in json.loads(done.stdout) if one["state"] != "same"]
    return found


@pytest.fixture
def filled(fresh_cluster: ClusterFactory, database: str) -> Sandbox:
    """A new cluster, whose database has the SCHEMA."""
    cluster = fresh_cluster()
    assert within("-s", ",".join(cluster.addresses), database, stdin=SCHEMA).code == 0
    return cluster


@pytest.mark.slow
def test_healthy_nodes_are_the_same_while_others_write(cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, database, stdin=SCHEMA).code == 0
    with writing(cluster, database):
        for _ in range(10):
            done = compare(cluster, database, "-f", "json")
            assert done.code == 0, done
            assert [one["state"] for one in json.loads(done.stdout)] == ["same", "same"]


@pytest.mark.slow
@pytest.mark.parametrize("is_busy", [True, False])
def test_an_altered_page_is_found_with_its_row(filled: Sandbox, database: str, is_busy: bool) -> None:
    servers = ",".join(filled.addresses)
    address = alter_one(filled)
    with writing(filled, database) if is_busy else nullcontext():
        done = compare(filled, database, "-f", "json")
    assert done.code == 6, done
    found = only_odd_one(done)
    assert (found["node"], found["state"], found["pages"], found["places"]) == (address, "differs", 1, ["table books"])
    assert found["rows"] == ["update books 217: title 'the title 217' -> 'The title 217'"]
    text = compare(filled, "--wait", "4", database)
    assert f"{database}: {address} DIFFERS from " in text.stdout
    assert f"dqshell remove {address}" in text.stderr
    assert f"dqshell add {address} --id ID --role voter" in text.stderr
    assert within("-s", servers, "transfer", "--yes", address).code == 0
    leading = compare(filled, "--wait", "4", database)
    assert (leading.code, leading.stdout.count(f"DIFFERS from {address}: in 1 page of table books")) == (6, 2), leading
    assert f"{address} may have the wrong data" in leading.stderr
    for number in (1, 2, 3):
        filled.stop(number)
    stopped = within("compare", "--directory", filled.directory, "-f", "json")
    assert stopped.code == 6, stopped
    assert any("217" in row for one in json.loads(stopped.stdout) for row in one["rows"])
    assert f"remove {filled.directory}" not in stopped.stderr


@pytest.mark.timing
@pytest.mark.slow
def test_a_read_only_comparison_writes_no_mark_and_blames_only_a_node_that_keeps_up(
    filled: Sandbox, database: str
) -> None:
    servers = ",".join(filled.addresses)
    alter_one(filled)
    idle = compare(filled, "--wait", "1", "--readonly", database)
    assert (idle.code, idle.stderr, "in table books, but may only lag" in idle.stdout) == (1, "", True), idle
    assert within("-s", servers, database, "PRAGMA schema_version").stdout == "2\n"
    with writing(filled, database):
        busy = compare(filled, "--readonly", database)
    assert (busy.code, "DIFFERS" in busy.stdout) == (6, True), busy


@pytest.mark.slow
def test_a_node_that_has_not_applied_its_log_yet_is_compared_afterwards(filled: Sandbox, database: str) -> None:
    """A node that has just started applies nothing before the leader connects to it."""
    number = 1 + leader_of(filled) % 3
    wait_until(lambda: compare(filled, database).code == 0, "a node lags")
    filled.stop(number)
    assert alter(Path(filled.nodes[number - 1].home), b"the title 217", b"The title 217")
    filled.start(number)
    done = compare(filled, database, "-f", "json")
    states = {one["node"]: one["state"] for one in json.loads(done.stdout)}
    assert (done.code, states[filled.addresses[number - 1]]) == (6, "differs")


@pytest.mark.slow
def test_no_node_is_blamed_without_a_third_one(filled: Sandbox, database: str) -> None:
    """Here the leader is the wrong one, and the other has the only good data that can be reached."""
    servers = ",".join(filled.addresses)
    address = alter_one(filled)
    assert within("-s", servers, "transfer", "--yes", "--database", database, address).code == 0
    filled.kill(1 + leader_of(filled) % 3)
    done = compare(filled, "--wait", "4", database)
    assert (done.code, "cannot tell which" in done.stderr, "remove" in done.stderr) == (6, True, False), done


@pytest.mark.slow
def test_an_altered_snapshot_is_found(launcher: list[str], database: str) -> None:
    kept = 100_000  # entries; if the node lagged by more, it would get the leader's snapshot, which repairs it
    with running_sandbox(3, LATENCY_MS, with_snapshots(launcher, 50, kept)) as cluster:
        servers = ",".join(cluster.addresses)
        assert within("-s", servers, database, stdin=SCHEMA).code == 0
        assert within("-s", servers, database, stdin="UPDATE toggles SET is_on = is_on + 1;\n" * 120).code == 0
        number = 1 + leader_of(cluster) % 3
        cluster.stop(number)
        assert alter_snapshots(Path(cluster.nodes[number - 1].home), b"the title 217", b"The title 217")
        cluster.start(number)
        # The snapshots of older servers have a WAL, whose checksum is wrong now. After 1,000 written pages, the node
        # drops the rest of that WAL, and may be unable to send any copy.
        with writing(cluster, database) if server_version() >= (1, 17) else nullcontext():
            done = compare(cluster, database, "-f", "json")
        found = only_odd_one(done)
        assert (done.code, found["node"], found["places"]) == (6, cluster.addresses[number - 1], ["table books"])
        assert found["rows"] == ["update books 217: title 'the title 217' -> 'The title 217'"]


@pytest.mark.slow
def test_an_index_and_a_long_value_are_found_too(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    script = f"""{SCHEMA} CREATE TABLE long(id INTEGER PRIMARY KEY, text TEXT); CREATE INDEX titles ON books(title);
    INSERT INTO long VALUES (7, '{"x" * 9000}' || 'the end of it');"""
    assert within("-s", servers, database, stdin=script).code == 0
    address = alter_one(cluster, b"the end of it", b"The end of it")
    done = compare(cluster, database, "-f", "json")
    found = only_odd_one(done)
    assert (done.code, found["node"], found["pages"]) == (6, address, 1)
    assert [row[:14] for row in found["rows"]] == ["update long 7:"]
    number = cluster.addresses.index(address) + 1
    cluster.stop(number)
    assert alter(Path(cluster.nodes[number - 1].home), b"the title 499", b"The title 499")
    cluster.start(number)
    wait_until(lambda: named_leader(address) != "", "the node finds no leader")
    done = compare(cluster, database, "-f", "json")
    found = only_odd_one(done)
    assert set(found["places"]) >= {"table books", "index titles"}


@pytest.mark.timing
@pytest.mark.slow
def test_a_node_that_is_silent_or_cut_off_does_not_differ(filled: Sandbox, database: str) -> None:
    number = 1 + leader_of(filled) % 3
    filled.pause(number)
    done = compare(filled, database, "--timeout", "0.5", "-f", "json")
    assert (done.code, {one["state"] for one in json.loads(done.stdout)}) == (1, {"same", "unknown"})
    with writing(filled, database):
        filled.resume(number)
        done = compare(filled, database)
        assert done.code == 0, done


def test_a_database_that_does_not_exist_is_an_error(cluster: Sandbox, database: str) -> None:
    done = compare(cluster, database)
    assert (done.code, done.stdout) == (1, "")
    assert f"no database {database!r}" in done.stderr


def test_stopped_nodes_are_compared_up_to_their_last_common_entry(filled: Sandbox, database: str) -> None:
    servers = ",".join(filled.addresses)
    filled.kill(1 + leader_of(filled) % 3)
    assert within("-s", servers, database, "UPDATE books SET title = 'new'").code == 0
    for node in filled.status():
        if node.state == "running":
            filled.kill(node.number)
    done = within("compare", "--directory", filled.directory)
    assert (done.code, done.stdout.count("has the same data")) == (0, 2), done
    one = within("compare", "--directory", filled.nodes[0].home)
    assert (one.code, "a second --directory" in one.stderr) == (2, True)


def test_a_standby_is_compared_although_it_names_no_leader(fresh_cluster: ClusterFactory, database: str) -> None:
    cluster = fresh_cluster(1, spares=1)
    servers = ("-s", cluster.addresses[0])
    assert within(*servers, "assign", "--yes", cluster.addresses[1], "standby").code == 0
    assert within(*servers, database, stdin=SCHEMA).code == 0
    done = within(*servers, "compare", database, "-f", "json")
    assert (done.code, [one["state"] for one in json.loads(done.stdout)]) == (0, ["same"]), done

    cluster.stop(2)
    assert alter(Path(cluster.nodes[1].home), b"the title 77", b"the tittle 7")
    cluster.start(2)
    done = within(*servers, "compare", database, "--wait", "3")
    assert (done.code, "the tittle 7" in done.stdout) == (6, True), done


@pytest.mark.servers(since="1.18.3")
def test_a_trigger_that_was_made_anew_is_not_called_a_vacuum(cluster: Sandbox, database: str) -> None:
    servers = "-s", ",".join(cluster.addresses)
    trigger = "CREATE TRIGGER noted AFTER INSERT ON t BEGIN SELECT 1; END"
    assert within(*servers, "-y", database, f"CREATE TABLE t (a); {trigger}; DROP TRIGGER noted; {trigger}").code == 0
    done = within(*servers, "compare", database)
    assert (done.code, done.first) == (7, Facts("cannot rule out", "VACUUM", "shrunk")), done
    assert within(*servers, "compare", "--yes", database).code == 0
