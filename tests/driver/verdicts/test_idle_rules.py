"""When an idle transaction is ended. The tests do the work of the background threads, on a clock of their own."""

from __future__ import annotations

from contextlib import suppress
from weakref import ref

import pytest

from dqshell.driver import DatabaseConnection, Limits
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions.other_writers import OtherWriters
from dqshell.errors import BusySnapshot, DatabaseError, TransactionLost
from dqshell.wire.messages import Failure
from tests.driver.simulated import CRASH, N1, NEWEST, OLDEST, SYNTAX, Fault
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.facts import Facts

WITHOUT_CHANGES = [SELECT, "SELEC 1", "DELETE FROM missing", "PRAGMA foreign_keys=ON"]
WITHOUT_LOCK = ["DROP TABLE IF EXISTS missing", "CREATE TEMP TABLE u (a); INSERT INTO u VALUES (1)"]


class Idler:
    def __init__(self, sim):
        self.sim = sim
        self.watched = []
        self.version, self.pages = 0, 10

    def begin(self, script=SELECT, limit=None, is_attended=False):
        self.session = self.sim.session("BEGIN", limits=Limits(idle=limit))
        self.session.keeper.idle.is_attended = is_attended
        for sql in script.split("; "):
            with suppress(DatabaseError):
                self.session.run(sql)
        self.lasts(1)

    def lasts(self, seconds, commits_every=None, growth=0):
        """Let this time pass. Returns whether the transaction was left alone."""
        idle = self.session.keeper.idle
        self.sim.requests.clear()
        for second in range(seconds):
            self.sim.clock.elapsed += 1
            if commits_every and second % commits_every == 0:
                self.version += 1
                self.pages += growth
            idle.watch_others()
            for others in self.watched:
                others.see(self.sim.clock.monotonic(), self.version, self.pages)
            idle.act()
        return not self.sim.count("ROLLBACK")


@pytest.fixture
def idler(sim, monkeypatch):
    sim.kind = NEWEST
    idler = Idler(sim)
    monkeypatch.setattr(OtherWriters, "watch", lambda others, *_: idler.watched.append(others))
    return idler


@pytest.mark.parametrize("pages", [10, 100_000])
def test_time_and_occasional_writes_do_not_end_the_transaction_of_a_program(idler, pages):
    idler.pages = pages
    idler.begin()
    assert (idler.lasts(600, commits_every=20, growth=1), len(idler.watched)) == (True, 1)


@pytest.mark.parametrize("then", WITHOUT_CHANGES + WITHOUT_LOCK)
def test_steady_writes_end_whatever_has_no_write_lock(idler, then):
    idler.begin(f"{SELECT}; {then}")
    assert (idler.lasts(49, commits_every=1), idler.lasts(1, commits_every=1)) == (True, False)
    assert idler.session.transaction.is_lost == (then in WITHOUT_LOCK)


def test_a_burst_in_a_large_database_is_only_a_guess_and_so_waits_for_the_usual_limit(idler):
    idler.pages = 900
    idler.begin()
    assert (idler.lasts(3, commits_every=1), idler.lasts(25), idler.lasts(1)) == (True, True, False)


@pytest.mark.parametrize(
    ("pages", "pause", "commits"), [(2500, 6, 3), (2500, 9, 3), (100_000, 6, 3), (1000, 6, 4), (999, 6, 5)]
)
def test_a_slow_series_of_commits_ends_a_forgotten_reader(idler, pages, pause, commits):
    idler.pages = pages
    idler.begin()
    assert idler.lasts(35)
    assert idler.lasts((commits - 1) * pause, commits_every=pause)
    assert not idler.lasts(1, commits_every=1)


def test_a_commit_every_ten_seconds_is_no_series(idler):
    idler.pages = 100_000
    idler.begin()
    assert idler.lasts(400, commits_every=10)


@pytest.mark.parametrize("growth", [3999, 4000, 6999])
def test_growth_that_the_node_survives_waits_for_the_usual_limit(idler, growth):
    idler.begin()
    assert idler.lasts(28, commits_every=100, growth=growth)
    assert idler.lasts(1) == (growth < 4000)


def test_growth_ends_it_at_once_and_counts_across_statements(idler):
    idler.begin()
    assert idler.lasts(1, commits_every=1, growth=6999)
    idler.session.run(SELECT)
    assert not idler.lasts(1, commits_every=1, growth=1)


@pytest.mark.parametrize("script", [["COMMIT", "BEGIN", SELECT], [INSERT], ["CREATE TABLE u (a)"]])
def test_earlier_writes_count_neither_for_the_next_transaction_nor_for_one_that_may_have_the_lock(idler, script):
    idler.pages = 900
    idler.begin("SELECT 1")
    idler.lasts(5, commits_every=1)
    for sql in script:
        idler.session.run(sql)
    assert idler.lasts(100)


def test_if_others_cannot_be_watched_the_usual_limit_applies(idler):
    idler.begin()
    idler.watched[0].is_blind = True
    assert (idler.lasts(28), idler.lasts(1)) == (True, False)


@pytest.mark.parametrize(
    ("kind", "sql", "limit"),
    [(OLDEST, SELECT, None), (NEWEST, INSERT, None), (NEWEST, "SAVEPOINT a", None), (NEWEST, SELECT, 0)],
)
@pytest.mark.parametrize("is_attended", [False, True])
def test_nothing_is_watched_or_ended_without_a_danger_or_against_the_setting(idler, kind, sql, limit, is_attended):
    idler.sim.kind = kind
    idler.begin(sql, limit, is_attended)
    assert (idler.lasts(100), idler.watched, idler.session.keeper.idle.holds_snapshot) == (True, [], limit == 0)


@pytest.mark.parametrize("then", WITHOUT_CHANGES)
def test_the_prompt_keeps_its_limit_also_after_a_typo_and_after_it_has_begun_again(idler, then):
    idler.begin(f"{SELECT}; {then}", is_attended=True)
    assert (idler.lasts(28), idler.lasts(1), idler.lasts(100), idler.watched) == (True, False, True, [])
    assert not idler.session.keeper.idle.holds_snapshot
    idler.session.run("SAVEPOINT a")
    assert not idler.lasts(30)


def test_a_typo_does_not_make_a_writer_a_reader(idler):
    idler.begin("CREATE TABLE u (a); SELEC", limit=5)
    assert (idler.lasts(5), type(failure(idler.session, "COMMIT"))) == (False, TransactionLost)


def test_a_write_that_the_server_does_not_allow_leaves_a_reader(idler):
    idler.sim.fail(INSERT, Fault(Failure(23, "not authorized")))
    idler.begin(INSERT, limit=5)
    assert (idler.lasts(5), idler.session.run(SELECT).fetchall()) == (False, [])


def test_values_are_still_checked_after_the_transaction_has_begun_again(idler):
    idler.sim.sqlite.execute("CREATE TABLE u (a BOOLEAN)")
    idler.begin("INSERT INTO u VALUES (typo)", limit=5)
    assert not idler.lasts(5)
    assert "BOOLEAN" in failure(idler.session, "INSERT INTO u VALUES ('maybe')").message


@pytest.mark.parametrize("fault", [CRASH, SYNTAX])
def test_a_transaction_whose_rollback_fails_is_lost(idler, fault):
    idler.begin(limit=5)
    idler.sim.fail("ROLLBACK", fault)
    assert (idler.lasts(5), type(failure(idler.session, SELECT))) == (False, TransactionLost)
    assert Facts("you can continue it") not in idler.sim.told.about_idleness


@pytest.mark.parametrize("through", ["cursor", "pages"])
def test_fetching_is_not_idleness(idler, through):
    idler.begin(INSERT, limit=5)
    if through == "cursor":
        rows = DatabaseConnection(idler.session).execute("VALUES (1), (2), (3)")
    else:
        rows = idler.session.run(MANY_ROWS).pages
    for _ in rows:
        assert idler.lasts(4)
    assert not idler.lasts(7)


def test_a_transaction_is_not_ended_in_the_middle_of_a_result(idler):
    idler.sim.kind = OLDEST
    idler.begin(limit=5)
    result = idler.session.run(MANY_ROWS)
    assert (idler.lasts(9), len(result.fetchall()), idler.sim.told.about_idleness) == (True, 700, [])


@pytest.mark.parametrize(
    ("kind", "script", "harm", "then"),
    [
        (NEWEST, INSERT, "other writers", "Run BEGIN again"),
        (NEWEST, "DELETE FROM missing", "crash", "you can continue it"),
        (OLDEST, SELECT, "old data", "you can continue it"),
    ],
)
def test_each_pause_gets_a_warning_after_a_third_of_the_limit(idler, kind, script, harm, then):
    idler.sim.kind, told, warning = kind, idler.sim.told.about_idleness, Facts(harm, "12 s")
    idler.begin(script, limit=12, is_attended=True)
    assert (idler.lasts(2), told) == (True, [])
    assert (idler.lasts(1), told) == (True, [warning])
    idler.session.run(SELECT)
    assert (idler.lasts(12), told) == (False, [warning, warning, Facts("rolled back", "12 s", then)])


def test_time_alone_ends_no_transaction_with_changes_at_the_prompt(idler):
    idler.begin("CREATE TABLE u (a)", is_attended=True)
    assert idler.lasts(100)


def test_a_database_that_does_not_exist_has_no_transaction_to_end(sim, threads, tmp_path):
    sim.kind = NEWEST
    known = Databases(str(tmp_path / "known"))
    with sim.session(create=None, databases=known, limits=Limits(idle=1)).elsewhere("missing") as session:
        session.run("BEGIN")
        assert (session.is_missing(), threads.asleep) == (True, {})


@pytest.mark.parametrize(
    ("script", "limit", "is_watched"),
    [([SELECT], 0.5, False), (["BEGIN", SELECT], 0, False), (["BEGIN", SELECT], 0.5, True)],
)
@pytest.mark.parametrize("is_closed", [False, True])
def test_a_thread_lives_only_while_there_is_something_to_end(sim, threads, script, limit, is_watched, is_closed):
    session = sim.session(*script, limits=Limits(idle=limit))
    assert bool(threads.asleep) == is_watched
    if is_closed:
        session.close()
        session.keeper.idle.act()  # as a thread does that was started just before
    threads.run_for(0.7)
    assert (threads.asleep, sim.count("ROLLBACK")) == ({}, is_watched and not is_closed)


# Other writers.


def test_a_short_transaction_is_not_watched_and_a_short_pause_ends_none(idler):
    session = idler.sim.session("BEGIN", SELECT, limits=Limits())
    idle = session.keeper.idle
    for count in 0, 1:
        idler.sim.clock.sleep(0.125)
        idle.watch_others()
        assert len(idler.watched) == count
    idler.watched[0].write_much = True
    session.run(SELECT)
    for count in 0, 1:
        idler.sim.clock.sleep(0.125)
        idle.act()
        assert idler.sim.count("ROLLBACK") == count


@pytest.mark.parametrize("sql", [INSERT, "COMMIT"])
def test_the_second_connection_is_given_up_with_the_danger(idler, sql):
    idler.begin()
    others = ref(idler.watched.pop())
    idler.session.run(sql)
    if sql == INSERT:
        idler.lasts(1)
    assert others() is None


def test_a_transaction_that_has_begun_again_is_watched_again(idler):
    idler.begin()
    for _ in range(2):
        assert not idler.lasts(2, commits_every=1, growth=7000)
        idler.session.run(SELECT)
        idler.session.keeper.idle.act()


@pytest.mark.parametrize("change", ["setting", "transaction"])
def test_a_danger_that_was_seen_does_not_outlast_a_change(idler, change):
    idler.begin()
    session, idler.watched[0].write_much = idler.session, True
    if change == "setting":
        session.limits.idle = 0
    else:
        session.close()
        session.run("BEGIN")
        session.run(SELECT)
    idler.sim.clock.sleep(1)
    session.keeper.idle.act()
    assert (idler.sim.count("ROLLBACK"), idler.lasts(2, commits_every=1, growth=7000)) == (0, change == "setting")


@pytest.mark.parametrize(
    ("sizes", "much", "steadily"),
    [
        ([1, 4000, 1], False, False),
        ([1, 4000, 1, 3002], True, True),
        ([499] * 6, False, False),
        ([500] * 6, False, True),
    ],
)
def test_what_counts_as_much_and_as_steady(sizes, much, steadily):
    others = OtherWriters()
    for version, pages in enumerate(sizes):
        others.see(2.5 * version, version, pages)
    assert (others.write_much, others.write_steadily) == (much, steadily)


# After the snapshot was given up, and somebody has written.


@pytest.fixture
def outdated(idler):
    idler.begin(f"SAVEPOINT a; {SELECT}", limit=2)
    assert not idler.lasts(1)
    idler.sim.sqlite.execute(INSERT)
    return idler.session


@pytest.mark.parametrize("script", [["COMMIT"], ["ROLLBACK"], ["ROLLBACK TO a", "RELEASE a", "COMMIT"]])
def test_it_can_be_ended_and_the_next_one_sees_the_write(sim, outdated, script):
    for sql in *script, "BEGIN":
        outdated.run(sql)
    assert (outdated.run(SELECT).fetchall(), sim.told.notices) == ([(1,)], [])


@pytest.mark.parametrize(
    ("sql", "expected"), [(SELECT, (TransactionLost, None, None)), ("DELETE FROM t", (BusySnapshot, 517, N1))]
)
def test_it_can_neither_read_nor_write(sim, outdated, sql, expected):
    error = failure(outdated, sql)
    assert (type(error), error.code, error.node) == expected
    assert (sim.is_locked, failure(outdated, "COMMIT").message, sim.rows) == (False, Facts("idle_timeout"), [1])


def test_a_snapshot_that_was_given_up_ends_with_its_session(sim):
    session = sim.session(SELECT)
    sim.sqlite.execute(INSERT)
    session.run("BEGIN")
    session.run(SELECT)
    session.keeper.idle.release("it was idle")
    session.close()
    session.run("BEGIN")
    assert session.run(SELECT).fetchall() == [(1,)]


def test_a_single_write_that_has_failed_is_no_reader(idler):
    session = idler.sim.session(INSERT)
    failure(session, f"{INSERT} RETURNING a")
    assert not session.keeper.is_reading
