"""When an idle transaction is ended. The tests do the work of the background threads, on a clock of their own."""

from __future__ import annotations

from contextlib import suppress

import pytest

from dqshell.driver import DatabaseConnection, Limits
from dqshell.driver.sessions import background, idle_timeout
from dqshell.driver.sessions.other_writers import OtherWriters
from dqshell.errors import DatabaseError, TransactionLost
from tests.driver.simulated import CRASH, NEWEST, OLDEST
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure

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
    monkeypatch.setattr(idle_timeout, "monotonic", sim.clock.monotonic)
    monkeypatch.setattr(background._watcher, "add", lambda *_, **__: None)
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


def test_growth_ends_it_at_once_and_counts_across_statements(idler):
    idler.begin()
    assert idler.lasts(1, commits_every=1, growth=3999)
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


def test_values_are_still_checked_after_the_transaction_has_begun_again(idler):
    idler.sim.sqlite.execute("CREATE TABLE u (a BOOLEAN)")
    idler.begin("INSERT INTO u VALUES (typo)", limit=5)
    assert not idler.lasts(5)
    assert "BOOLEAN" in failure(idler.session, "INSERT INTO u VALUES ('maybe')").message


def test_a_transaction_whose_rollback_fails_is_lost(idler):
    idler.begin(limit=5)
    idler.sim.fail("ROLLBACK", CRASH)
    assert (idler.lasts(5), type(failure(idler.session, SELECT))) == (False, TransactionLost)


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
