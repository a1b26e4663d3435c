"""A large load gets a warning, and goes on after the death of its leader only if the cluster can afford another."""

from contextlib import suppress

import pytest

from dqshell.driver import VOTER, ServerInfo, run_transaction
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.driver.routing.link import Link
from dqshell.driver.sessions import large_loads
from dqshell.errors import TimedOut
from tests.cli.conftest import on_sim
from tests.driver.simulated import CRASH, N1, N4, N5, NEWEST, NOT_LEADER, V1_18_1
from tests.facts import Facts

__all__ = ["on_sim"]

pytestmark = pytest.mark.slow

ROWS = [(f"{number:1000}",) for number in range(300)]


@pytest.fixture(autouse=True)
def _little_is_large(sim, monkeypatch):
    sim.kind = NEWEST
    monkeypatch.setattr(large_loads, "LARGE_LOAD_BYTES", 100_000)


def lose_leader(sim, fault=CRASH, at="COMMIT"):
    sim.fail(at, fault.but(then=lambda: sim.down.add(N1)))


def load(sim, rows=ROWS):
    DatabaseConnection(sim.session(exactly_once=True), autocommit=True).executemany("INSERT INTO t VALUES (?)", rows)


def test_it_warns_once_and_stops_after_the_wait(sim):
    lose_leader(sim)
    with pytest.raises(TimedOut) as raised:
        load(sim)
    assert (raised.value.advice, sim.rows, sim.is_locked) == (Facts(N1, "db"), [], False)
    assert sim.told.warnings == [Facts("crash", "db")]
    assert 15 <= sim.clock.elapsed - sim.elected_at < 16


@pytest.mark.parametrize("remedy", ["restart", "promotion"])
def test_it_goes_on_when_the_cluster_has_recovered(sim, monkeypatch, remedy):
    def pause(seconds):
        sim.clock.sleep(seconds)
        if sim.clock.elapsed > 15 and remedy == "restart":
            sim.down.clear()
        elif sim.clock.elapsed > 15:
            sim.members = [ServerInfo(4, N4, VOTER), *sim.members[1:]]

    monkeypatch.setattr("dqshell.system.clock.sleep", pause)
    sim.members.append(ServerInfo(4, N4, 1))
    lose_leader(sim)
    load(sim)
    assert (len(sim.rows), 15 < sim.clock.elapsed < 16) == (len(ROWS), True)


@pytest.mark.parametrize("case", ["small", "transfer", "old release", "five voters"])
def test_it_goes_on_at_once(sim, case):
    rows = ROWS[:20] if case == "small" else ROWS
    if case == "old release":
        sim.kind = V1_18_1
    if case == "five voters":
        sim.members += [ServerInfo(4, N4, VOTER), ServerInfo(5, N5, VOTER)]
    lose_leader(sim, NOT_LEADER if case == "transfer" else CRASH)
    load(sim, rows)
    assert (len(sim.rows), sim.clock.elapsed - sim.elected_at < 1) == (len(rows), True)
    assert bool(sim.told.warnings) == (case in ("transfer", "five voters"))


def test_a_large_transaction_is_held_back_and_the_next_small_one_is_not(sim):
    connection = DatabaseConnection(sim.session(exactly_once=True))
    lose_leader(sim)
    with pytest.raises(TimedOut):
        run_transaction(connection, lambda _: connection.executemany("INSERT INTO t VALUES (?)", ROWS))
    run_transaction(connection, lambda _: connection.execute("INSERT INTO t VALUES (1)"))
    assert sim.rows == [1]


def test_a_trickle_never_becomes_large(sim):
    session = sim.session()
    with session.load.running():
        for row in ROWS:
            sim.clock.sleep(0.1)
            session.run("INSERT INTO t VALUES (?)", row)
    assert sim.told.warnings == []


def test_a_script_stops_where_it_can_be_resumed(sim, on_sim):
    script = "".join(f"INSERT INTO t VALUES ('{text}');\n" for (text,) in ROWS)
    lose_leader(sim, at=" 200'")
    done = on_sim("db", "-q", "--yes", "--exactly-once", stdin=script)
    assert (done.code, done.stderr) == (124, Facts("crash", N1, "--resume-from 201")), done
    sim.down.clear()
    assert on_sim("db", "--resume-from", "201", stdin=script).code == 0
    assert sim.rows == [text for (text,) in ROWS]


def test_a_script_without_the_warning_is_not_held_back(sim, on_sim):
    sim.sqlite.executemany("INSERT INTO t VALUES (?)", ROWS)
    lose_leader(sim, at="'y'")
    done = on_sim("db", "--yes", "--exactly-once", "UPDATE t SET a = a || 'x'; UPDATE t SET a = a || 'y'")
    assert (done.code, "large load" in done.stderr) == (0, False), done


@pytest.mark.parametrize("was_drained", [False, True])
def test_a_leader_that_has_handed_over_before_it_stopped_has_not_failed(sim, monkeypatch, was_drained):
    session = sim.session()
    sim.down.add(N1)
    sim.cut_connections()
    sim.depose(0)
    if not was_drained:  # nobody leads yet when the closed connection is noticed
        monkeypatch.setattr(Link, "other_leader", lambda _: None)
    with suppress(TimedOut), session.load.running(expected=200_000):
        session.run("INSERT INTO t VALUES (1)")
    assert sim.rows == ([1] if was_drained else [])


@pytest.mark.parametrize(("key", "is_large"), [("", False), ("UNIQUE", True)])
def test_the_pages_of_a_large_index_count(sim, on_sim, key, is_large):
    sim.sqlite.execute(f"CREATE TABLE old (n {key})")
    sim.sqlite.execute(
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 50000) INSERT INTO old SELECT n FROM c"
    )
    done = on_sim("import", "db", "-", "--table", "old", stdin="".join(f"k{number}\n" for number in range(3000)))
    assert (done.code, done.stderr == Facts("warning", "crash")) == (0, is_large), done


@pytest.mark.parametrize("way", ["import", "script"])
def test_the_likely_cause_is_also_named_if_no_leader_is_left(sim, on_sim, way):
    crash = CRASH.but(then=lambda: sim.down.update(member.address for member in sim.members))
    if way == "import":
        sim.fail("COMMIT", crash)
        done = on_sim("import", "db", "-", "-q", "--table", "t", stdin="".join(f"{text}\n" for (text,) in ROWS))
    else:
        sim.fail(" 200'", crash)
        done = on_sim("db", "-q", "--yes", stdin="".join(f"INSERT INTO t VALUES ('{text}');\n" for (text,) in ROWS))
    assert done.code in (3, 5), done
    assert done.stderr.count(f"{N1} has failed, possibly because of this large load") == 1, done
