"""However a result is left unread, its node survives the writes that follow, or the user is told to restart it."""

import os
import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.system import backlog
from tests.aftermath.check import check, leader, running_cluster, write_pages
from tests.cli.program import Running, dqshell, surroundings, within
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.driver.nodes import Notices, wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.repl.terminal import CTRL_C, CTRL_D, ENTER, Terminal

pytestmark = pytest.mark.servers(since="1.18.2")

ROWS = 4000  # of 4 KB: more than the system's buffers hold
COUNT = "WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT {})"
ALL = "SELECT n, b FROM t"
ENDLESS = f"{COUNT.format(-1)} SELECT n, b FROM s CROSS JOIN t"  # in this order, or some SQLites send no row
LINES = [f"{n}|{'00' * 2000}" for n in range(1, ROWS + 1)]


def fill(cluster: Sandbox) -> Sandbox:
    sql = f"CREATE TABLE t (n, b); {COUNT.format(ROWS)} INSERT INTO t SELECT i, hex(zeroblob(2000)) FROM s"
    assert within("-s", cluster.addresses[0], "d", sql).code == 0
    return cluster


@pytest.fixture
def node(fresh_cluster: ClusterFactory) -> Sandbox:
    return fill(fresh_cluster(1))


def lasting(seconds: float) -> str:
    """A query whose rows flow for this long, however fast the machine is. The first one is 4711."""
    return (
        "WITH s(i, t) AS (SELECT 4710 + min(n), julianday() FROM t UNION ALL SELECT i + 1, t FROM s "
        f"WHERE julianday('now', (i * 0) || ' days') < t + {seconds} / 86400.0) SELECT i FROM s;"
    )


def stalled(running: Running) -> bytes:
    """Read the first line, and then give the program time to read on, also on a busy machine."""
    first = running.stdout.readline()
    read = -1

    def rests() -> bool:
        nonlocal read
        time.sleep(0.7)
        with open(f"/proc/{running.process.pid}/io", encoding="ascii") as counters:
            before, read = read, int(counters.readlines()[1].split()[1])  # bytes that it has written to files
        return read == before and read > ROWS * 1000

    wait_until(rests, "it does not read on")
    return first


def test_a_closed_pipe(node: Sandbox) -> None:
    with Running("-s", node.addresses[0], "d", ALL) as running:
        running.stdout.readline()
        running.stdout.close()
        assert (running.process.wait(LIMIT), running.process.stderr.read()) == (-signal.SIGPIPE, b"")
        running.process.stdout = None
    write_pages(node, "d")


@pytest.mark.sampled(1)
@pytest.mark.parametrize(
    "script",
    [
        ALL,
        pytest.param(f"BEGIN; {ALL}; COMMIT", marks=pytest.mark.servers(before="1.18.8")),
        f"SELECT 1 WHERE 0; SELECT 2 WHERE 0; {ALL}",
    ],
)
def test_a_stalled_reader_gets_every_row_later(node: Sandbox, script: str) -> None:
    with Running("-s", node.addresses[0], "d", script) as running:
        first = stalled(running)
        write_pages(node, "d")
        done = running.finish()
    assert (done.code, (first.decode() + done.stdout).splitlines()) == (0, LINES)


@pytest.mark.servers(since="1.18.8")
def test_a_reader_keeps_its_view_beside_a_large_load_on_a_node_that_survives_it(node: Sandbox) -> None:
    notices = Notices()
    with Session(node.addresses, "d", listener=notices) as reader:
        reader.run("BEGIN")
        reader.run("SELECT count(*) FROM t").fetchall()
        loaded = within("-s", node.addresses[0], "d", stdin=f"INSERT INTO t VALUES (0, '{'x' * 1_000_000}');\n" * 45)
        time.sleep(2)  # for the rollback that other releases get
        assert reader.run("SELECT count(*) FROM t").fetchall() == [(ROWS,)]
        reader.run("COMMIT")
    assert (loaded.code, loaded.stderr, notices.heard) == (0, "", [])
    write_pages(node, "d")


def test_a_transaction_does_not_write_before_its_reader_has_the_rows(node: Sandbox) -> None:
    with Running("-s", node.addresses[0], "d", f"BEGIN; {ALL}; DELETE FROM t; COMMIT") as running:
        stalled(running)
        running.stdout.close()
        assert running.process.wait(LIMIT) == -signal.SIGPIPE
        running.process.stdout = None
    assert within("-s", node.addresses[0], "d", "SELECT count(*) FROM t").stdout == f"{ROWS}\n"


@pytest.mark.servers(before="1.18.8")
def test_beyond_the_limit_of_the_file_the_node_waits(node: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "MAX_FILE_BYTES", 1 << 20)
    notices = Notices()
    with Session(node.addresses, "d", listener=notices) as session:
        result = session.run(ALL)
        wait_until(lambda: bool(notices.heard), "there was no warning")
        assert [f"{n}|{b}" for n, b in result.fetchall()] == LINES
    assert notices.heard == [Facts("1,048,576 bytes", node.addresses[0], "Nothing is lost")]


@pytest.mark.servers(before="1.18.8")
def test_a_steady_but_slow_reader_is_overtaken(node: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "MAX_FILE_BYTES", 1 << 20)  # the warning shows that the file was filled
    notices = Notices()
    with Session(node.addresses, "d", listener=notices) as session:
        pages = iter(session.run(ALL).pages)
        rows = []
        while not notices.heard:
            rows += next(pages)
            time.sleep(0.02)
        assert len(rows) < ROWS / 2
        rows += [row for page in pages for row in page]
    assert [f"{n}|{b}" for n, b in rows] == LINES


def test_a_signal_that_is_sent_twice_counts_once(node: Sandbox) -> None:
    slow = f"{ALL} WHERE ({COUNT.format(300)} SELECT count(*) + n FROM s)"
    with Running("-s", node.addresses[0], "d", slow) as running:
        running.stdout.readline()
        running.interrupt(signal.SIGTERM)
        time.sleep(0.005)
        running.interrupt(signal.SIGTERM)
        assert running.finish().stderr == Facts("interrupted")
    write_pages(node, "d")


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--wait", "a second Ctrl-C"])
def test_a_result_without_an_end_names_the_node_and_its_restart_helps(node: Sandbox, how: str) -> None:
    address = node.addresses[0]
    with Running("-s", address, "--wait", "0.5" if how == "--wait" else "60", "-q", "d", ENDLESS) as running:
        running.stdout.readline()
        running.interrupt()
        if how != "--wait":
            time.sleep(1.0)
            running.interrupt()
        done = running.finish()
    assert (done.code, done.stderr) == (130, Facts("cut off", f"restart {address}"))
    assert "transfer" not in done.stderr  # there is no other voter
    health = within("-s", address, "health")
    assert (health.code, health.stdout + health.stderr) == (6, Facts(address, "must be restarted"))
    node.kill(1)
    node.start(1)
    write_pages(node, "d")
    assert within("-s", address, "health").code == 0


@pytest.mark.parametrize(("columns", "is_small"), [("count(*), sum(i) AS n", True), ("count(*), max(i)", False)])
def test_a_time_limit_names_the_node_if_the_query_goes_on(node: Sandbox, columns: str, is_small: bool) -> None:
    address, sql = node.addresses[0], f"{COUNT.format(-1)} SELECT {columns} FROM s"
    done = within("-s", address, "--wait", "600" if is_small else "0.5", "--statement-timeout", "0.2", "d", sql)
    when = "If you do not expect the query to end" if is_small else "Unless you know that the query will end"
    assert (done.code, done.stderr) == (124, Facts(when, f"restart {address}"))
    assert ("4 KB" in done.stderr) is not is_small


@pytest.mark.timing
@pytest.mark.parametrize("begin", ["", "BEGIN; INSERT INTO t VALUES (0, '');"])
def test_queries_behind_a_failed_one_leave_nothing(node: Sandbox, begin: str) -> None:
    address = node.addresses[0]
    slow = f"{ALL} WHERE (SELECT count(*) FROM t, t AS u WHERE t.n > u.n AND u.n < 600)"
    script = f"{begin} SELECT 1; SELECT 2; SELECT misspelt FROM t; {slow}; {ENDLESS};"
    done = dqshell("-s", address, "--timeout", "0.3", "--wait", "0.3", "d", stdin=script)
    assert (done.code, done.stdout, "restart" in done.stderr) == (1, "1\n2\n", False)
    write_pages(node, "d")


@pytest.mark.parametrize("end", ["", "raise KeyError", "cursor.close(); os._exit(0)", "del cursor; os._exit(0)"])
def test_a_program_ends_with_unread_rows(node: Sandbox, end: str) -> None:
    program = f"""
import os
from dqshell.driver import connect
cursor = connect({node.addresses[0]!r}, "d").execute({ALL!r})
print(cursor.fetchone()[0], flush=True)
{end}"""
    done = subprocess.run([sys.executable, "-c", program], env=surroundings(), capture_output=True, check=False)
    assert done.stdout == b"1\n"
    write_pages(node, "d")


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_the_prompt_and_its_pager_after_the_result(
    node: Sandbox, tmp_path: Path, number: signal.Signals
) -> None:
    slow = f"SELECT n, b FROM t WHERE ({COUNT.format(1000)} SELECT count(*) + n FROM s);"
    with Terminal("-s", node.addresses[0], "d", "-f", "list", home=tmp_path) as terminal:
        terminal.run("BEGIN IMMEDIATE;")
        terminal.type(slow + ENTER)
        terminal.expect("1|000")
        os.kill(terminal.pid, number)
        assert terminal.wait_for_end() == -number
    write_pages(node, "d")


def test_a_signal_also_ends_a_pager_that_has_the_whole_result(node: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", node.addresses[0], "d", "-f", "list", home=tmp_path) as terminal:
        terminal.prompt()
        terminal.type(f"SELECT n * 1001 FROM t LIMIT 500;{ENTER}")
        terminal.expect("7007")
        os.kill(terminal.pid, signal.SIGTERM)
        assert terminal.wait_for_end() == -signal.SIGTERM


def test_the_prompt_warns_of_an_idle_transaction_and_ends_it(node: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", node.addresses[0], "d", home=tmp_path, columns=400) as terminal:
        terminal.run("BEGIN;")
        terminal.run("SELECT count(*) FROM t;")
        terminal.run(".set idle_timeout 1.5")
        terminal.expect("is idle")
        terminal.expect("was rolled back")
        write_pages(node, "d")
        assert " ".join(terminal.run("SELECT count(*) FROM t;")) == Facts("idle", "1.5 s", "ROLLBACK")
        terminal.run("ROLLBACK;")
        assert str(ROWS) in " ".join(terminal.run("SELECT count(*) FROM t;"))


WORKER = """
import multiprocessing, sys, threading, time
from dqshell.driver import Session, connect
ADDRESS, SQL, METHOD, WORK = sys.argv[1:]
kept = []

def drops_a_cursor():
    kept.append(connect(ADDRESS, "d", autocommit=True))
    kept[0].execute(SQL).fetchone()

def drops_a_result():
    Session([ADDRESS], "d").run(SQL)

def keeps_a_cursor():
    kept.append(connect(ADDRESS, "d").execute(SQL))

def leaves_it_to_a_thread():
    keeps_a_cursor()
    time.sleep(0.15)
    threading.Thread(target=kept[0].fetchall, daemon=False).start()

if __name__ == "__main__":
    context = multiprocessing.get_context(METHOD)
    if WORK.startswith("drops"):
        with context.Pool(1) as pool:  # its end kills the worker
            pool.apply(globals()[WORK])
    else:
        worker = context.Process(target=globals()[WORK])
        starter = threading.Thread(target=worker.start, daemon=True)  # as when a pool replaces a worker
        starter.start()
        starter.join()
"""


@pytest.mark.slow
def test_workers_of_multiprocessing_leave_nothing(node: Sandbox, tmp_path: Path) -> None:
    (tmp_path / "worker.py").write_text(WORKER)
    for how in "fork drops_a_cursor", "spawn drops_a_result", "forkserver keeps_a_cursor", "fork leaves_it_to_a_thread":
        words = [sys.executable, str(tmp_path / "worker.py"), node.addresses[0], lasting(0.4), *how.split()]
        done = subprocess.run(words, env=surroundings(), capture_output=True, check=True, timeout=LIMIT)
        assert done.stderr == b"", how
    write_pages(node, "d")


def test_a_signal_is_not_lost_while_a_dropped_cursor_is_read(node: Sandbox) -> None:
    program = f"""
import signal, sys
from dqshell.driver import connect
signal.signal(signal.SIGALRM, lambda *_: sys.exit(42))
connection = connect({node.addresses[0]!r}, "d", autocommit=True)
cursor = connection.execute({lasting(1)!r})
signal.setitimer(signal.ITIMER_REAL, 0.05)
del cursor
connection.execute("DELETE FROM t")"""
    done = subprocess.run([sys.executable, "-c", program], env=surroundings(), capture_output=True, check=False)
    assert done.returncode == 42
    write_pages(node, "d")
    assert within("-s", node.addresses[0], "d", "SELECT count(*) FROM t").stdout == f"{ROWS}\n"


@pytest.mark.timing
def test_a_result_that_flows_for_longer_than_wait_is_not_given_up(node: Sandbox) -> None:
    with Running("-s", node.addresses[0], "--wait", "0.7", "d", lasting(2.5)) as running:
        running.stdout.readline()
        running.stdout.close()
        assert running.process.wait(LIMIT) == -signal.SIGPIPE
        assert running.process.stderr.read().decode() == Facts("7 s", "second Ctrl-C", "restart")
        running.process.stdout = None
    write_pages(node, "d")


def leave_the_pager(terminal: Terminal, sql: str) -> None:
    terminal.run(".set pager 'head -n 1'")
    terminal.type(sql + ENTER)
    terminal.expect("background")


def test_the_user_works_on_and_leaving_waits_for_the_result(node: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", node.addresses[0], "d", "-f", "list", home=tmp_path, columns=80) as terminal:
        leave_the_pager(terminal, f"{ENDLESS};")
        assert "42" in terminal.run("INSERT INTO t VALUES (0, ''); SELECT 6 * 7;")
        terminal.wait_for(lambda: "discarding" in terminal.toolbar, "the progress")
        terminal.type(CTRL_D)
        terminal.expect("of 150 s; a second Ctrl-C costs a node restart")
        terminal.type(CTRL_C)
        time.sleep(0.7)
        terminal.type(CTRL_C)
        terminal.wait_for_end()
        assert " ".join(terminal.text.split()) == Facts("cut off", f"restart {node.addresses[0]}")
        assert "transfer" not in terminal.text


def test_a_closed_terminal_does_not_cut_off_the_background(node: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", node.addresses[0], "d", "-f", "list", home=tmp_path, columns=400) as terminal:
        leave_the_pager(terminal, lasting(3))
        os.kill(terminal.pid, signal.SIGHUP)
        assert terminal.wait_for_end() == -signal.SIGHUP
    write_pages(node, "d")


@pytest.mark.slow
@pytest.mark.servers(since="1.18.3")
def test_the_advised_transfer_ends_an_endless_query_without_a_restart(tmp_path: Path) -> None:
    with running_cluster() as cluster:
        servers = ",".join(fill(cluster).addresses)
        with Terminal("-s", servers, "--yes", "d", "-f", "list", home=tmp_path, columns=400) as terminal:
            leave_the_pager(terminal, f"{ENDLESS};")
            [advised] = re.findall("`(.*)`", terminal.text)
            terminal.run(advised)
            terminal.expect("has ended")
            assert "restart" not in terminal.text
        check(cluster, "d")


@pytest.mark.slow
@pytest.mark.servers(since="1.18.3")
def test_leaving_keeps_the_way_to_the_transfer_open(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    servers = ",".join(fill(fresh_cluster(3, STEADY_LATENCY_MS)).addresses)
    with Terminal("-s", servers, "--yes", "d", "-f", "list", home=tmp_path, columns=400) as terminal:
        leave_the_pager(terminal, f"{ENDLESS};")
        terminal.clear()
        terminal.type(CTRL_D)
        terminal.expect("press Ctrl-C")
        terminal.type(CTRL_C)
        terminal.prompt()
        terminal.run(*re.findall("`(.*)`", terminal.text))
        terminal.expect("the query on")
        terminal.prompt()
        terminal.type(CTRL_D)
        assert (terminal.wait_for_end(), "restart" in terminal.text) == (0, False)
    assert within("-s", servers, "health").code == 0


@pytest.mark.slow
def test_the_advice_after_a_cut_off_result_mends_a_cluster() -> None:
    with running_cluster() as cluster:
        first = leader(fill(cluster))
        with Running("-s", ",".join(cluster.addresses), "d", ENDLESS) as running:
            running.stdout.readline()
            running.interrupt()
            time.sleep(1.0)
            running.interrupt()
            [(advised, address)] = re.findall(r"`dqshell (.*)`, and then restart (\S+)\.", running.finish().stderr)
        assert (dqshell(*shlex.split(advised), "--yes").code, address) == (0, first.address)
        cluster.kill(cluster.addresses.index(address) + 1)
        cluster.start(cluster.addresses.index(address) + 1)
        check(cluster, "d")
