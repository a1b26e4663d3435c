"""When an idle transaction is ended. The tests do the work of the background threads, on a clock of their own."""

from contextlib import suppress

import pytest

from dqshell.driver import DatabaseConnection, Limits
from dqshell.driver.quirks.deadly_readers import OtherWriters
from dqshell.errors import BusySnapshot, DatabaseError, TransactionLost
from tests.driver.simulated import CRASH, N1, NEWEST, OLDEST, SYNTAX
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


@pytest.mark.parametrize(
    ("pages", "pause", "commits"), [(2500, 6, 3), (2500, 9, 3), (100_000, 6, 3), (625, 6, 4), (624, 6, 5)]
)
def test_a_slow_series_of_commits_ends_a_forgotten_reader(idler, pages, pause, commits):
    idler.pages = pages
    idler.begin()
    assert idler.lasts(35)
    assert idler.lasts((commits - 1) * pause, commits_every=pause)
    assert not idler.lasts(1, commits_every=1)


def test_growth_ends_it_at_once_and_counts_across_statements(idler):
    idler.begin()
    assert idler.lasts(1, commits_every=1, growth=6999)
    idler.session.run(SELECT)
    assert not idler.lasts(1, commits_every=1, growth=1)


def test_if_others_cannot_be_watched_the_usual_limit_applies(idler):
    idler.begin()
    idler.watched[0].lose_sight()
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


def test_a_transaction_that_has_begun_again_is_watched_again(idler):
    idler.begin()
    for _ in range(2):
        assert not idler.lasts(2, commits_every=1, growth=7000)
        idler.session.run(SELECT)
        idler.session.keeper.idle.act()


# After the snapshot was given up, and somebody has written.


@pytest.fixture
def outdated(idler):
    idler.begin(f"SAVEPOINT a; {SELECT}", limit=2)
    assert not idler.lasts(1)
    idler.sim.sqlite.execute(INSERT)
    return idler.session


@pytest.mark.parametrize(
    ("sql", "expected"), [(SELECT, (TransactionLost, None, None)), ("DELETE FROM t", (BusySnapshot, 517, N1))]
)
def test_it_can_neither_read_nor_write(sim, outdated, sql, expected):
    error = failure(outdated, sql)
    assert (type(error), error.code, error.node) == expected
    assert (sim.is_locked, failure(outdated, "COMMIT").message, sim.rows) == (False, Facts("idle_timeout"), [1])
