"""With exactly_once, a write without an answer is settled by its commit token, and is applied once or never."""

from functools import partial
from unittest.mock import patch

import pytest

from dqshell import errors
from dqshell.driver import VOTER, Limits, ServerInfo
from dqshell.driver.routing import named_servers
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.routing.probe import NodeReply
from dqshell.driver.sessions.counters import Counters
from dqshell.driver.sessions.exactly_once.in_doubt import settle_later
from dqshell.driver.sessions.exactly_once.journal import Doubt, Journal
from dqshell.driver.sessions.exactly_once.token import TABLE, CommitToken, Fate
from dqshell.driver.sessions.transaction import RUN_AGAIN, TransactionState
from dqshell.errors.classes import Cancelled, LeadershipLost
from dqshell.errors.facts import Effect, Outcome
from dqshell.system import interrupts
from dqshell.wire.messages import Failure
from tests.driver.simulated import (
    BUG,
    BUSY,
    CRASH,
    CTRL_C,
    IO_ERROR,
    LEADERSHIP_LOST,
    N1,
    N2,
    N3,
    N4,
    N5,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    SYNTAX,
    Fault,
)
from tests.driver.verdicts.test_failures import FAULTS, INSERT, OTHER_INSERT, SELECT, failure
from tests.driver.verdicts.test_interruptions import raising
from tests.driver.verdicts.test_requests import HAS_ROWS
from tests.facts import Facts

CLAIM = "claims = claims + 1"
APPLIED_UNANSWERED = LEADERSHIP_LOST.but(runs=True)


@pytest.fixture
def journal(tmp_path):
    return Journal(str(tmp_path / "journal"))


@pytest.fixture
def once(sim, journal):
    """Makes sessions with exactly_once, which have their row in the table of tokens."""

    def make(*script, **options):
        options = {"exactly_once": True, "journal": lambda: journal, **options}
        session = sim.session("DELETE FROM t WHERE 0", *script, **options)
        session.limits.statement = 6
        return session

    return make


def stored(journal):
    return [doubt.statement for doubt in journal.doubts()[0]]


def rows_of_sessions(sim):
    return sim.sqlite.execute(f"SELECT sequence, applied FROM {TABLE}").fetchall()


def remove_the_row(sim):
    sim.sqlite.execute(f"DELETE FROM {TABLE}")


@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("name", FAULTS)
def test_a_write_is_applied_once_whatever_happens_to_its_answer(sim, once, journal, name, has_run):
    has_run = has_run and name != "not leader"
    session = once()
    sim.fail(INSERT, FAULTS[name].but(runs=has_run))
    result = session.run(INSERT)
    assert (sim.rows, sim.count(INSERT), result.rows_affected) == (([1], 1, None) if has_run else ([1], 2, 1))
    assert sim.told.notices[-1] == Facts("applied" if has_run else "not applied")
    assert (stored(journal), sim.count(CLAIM), sim.is_locked) == ([], name != "not leader", False)
    assert session.in_flight().outcome is Outcome.NOT_APPLIED


@pytest.mark.parametrize(
    ("sql", "params", "rows"),
    [
        ("INSERT INTO t VALUES (?)", [1], []),
        (f"{INSERT} /* open", [], []),
        (f"{INSERT} -- comment", [], []),
        (f"{INSERT} RETURNING a", [], [(1,)]),
    ],
)
@pytest.mark.parametrize("has_run", [False, True])
def test_each_form_of_a_write_is_settled_and_keeps_its_rows(sim, once, sql, params, rows, has_run):
    sim.kind = NEWEST if rows else OLDEST
    session = once()
    sim.fail("COMMIT", LEADERSHIP_LOST.but(runs=has_run))
    assert (session.run(sql, params).fetchall(), sim.rows, sim.count(CLAIM)) == (rows, [1], 1)


@pytest.mark.parametrize(
    ("sql", "has_token"),
    [
        ("CREATE TABLE u (a)", True),
        ("PRAGMA user_version = 7", True),
        ("PRAGMA user_version", False),
        ("PRAGMA foreign_keys = ON", False),
        ("PRAGMA unknown_to_all = 1", False),
        (SELECT, False),
        ("CREATE TEMP TABLE u (a)", False),
        ("ATTACH ':memory:' AS other", False),
        ("VACUUM", False),
    ],
)
def test_only_what_changes_the_database_in_a_transaction_gets_a_token(sim, once, sql, has_token):
    sim.kind = NEWEST
    once().run(sql)
    assert (sim.count(TABLE) > 0, len(sim.told.notices)) == (has_token, sql == "VACUUM")


@pytest.mark.parametrize("sql", [SELECT, "ROLLBACK", "COMMIT"])
def test_the_table_of_tokens_is_not_made_without_a_write(sim, sql):
    session = sim.session(exactly_once=True)
    failure(session, sql) if sql != SELECT else session.run(sql)
    assert sim.count(TABLE) == 0


def test_a_write_that_was_twice_not_applied_is_given_up(sim, once):
    session = once()
    sim.fail(INSERT, CRASH, CRASH)
    error = failure(session, INSERT)
    assert (type(error), error.effects) == (errors.NotApplied, (Effect.SETTLED_AS_NOT_APPLIED,))
    assert (sim.rows, sim.count(INSERT)) == ([], 2)


@pytest.mark.slow
def test_a_write_that_arrives_after_it_was_settled_is_not_applied(sim, once):
    session = once()
    sim.fail("UPDATE t", STUCK)
    sim.sqlite.execute(INSERT)
    session.run("UPDATE t SET a = a + 1")
    late = next(request for _, request in sim.requests if "UPDATE t" in request)
    with pytest.raises(sim.sqlite.IntegrityError):
        sim.sqlite.executescript(late)
    assert sim.rows == [2]


@pytest.mark.slow
def test_a_write_that_was_given_up_is_not_applied_if_it_arrives_before_any_later_one(sim, once):
    session = once()
    sim.fail(INSERT, CRASH, CRASH)
    assert failure(session, INSERT).outcome is Outcome.NOT_APPLIED
    *_, late = (request for _, request in sim.requests if INSERT in request)
    with pytest.raises(sim.sqlite.IntegrityError):
        sim.sqlite.executescript(late)
    assert sim.rows == []


@pytest.mark.parametrize(("begin", "commit"), [("BEGIN", "COMMIT"), ("SAVEPOINT a", "RELEASE a")])
def test_a_commit_that_was_applied_succeeds(sim, once, begin, commit):
    session = sim.session(begin, INSERT, exactly_once=True)
    sim.fail(commit, APPLIED_UNANSWERED)
    session.run(commit)
    assert (sim.rows, session.transaction.state) == ([1], TransactionState.IDLE)


def test_a_commit_that_was_not_applied_loses_the_transaction(sim, once):
    session = once("BEGIN", INSERT)
    sim.fail("COMMIT", LEADERSHIP_LOST)
    error = failure(session, "COMMIT")
    assert (type(error), error.advice) == (errors.TransactionLost, RUN_AGAIN)
    assert (error.effects, error.outcome) == ((Effect.SETTLED_AS_NOT_APPLIED,), Outcome.NOT_APPLIED)
    assert (sim.rows, session.transaction.state) == ([], TransactionState.IDLE)


@pytest.mark.parametrize("begin", ["BEGIN", "SAVEPOINT a"])
def test_the_first_transaction_of_a_session_can_be_settled_as_not_applied(sim, begin):
    session = sim.session(begin, INSERT, exactly_once=True)
    sim.fail("COMMIT", LEADERSHIP_LOST)
    assert (failure(session, "COMMIT").effects, sim.rows) == ((Effect.SETTLED_AS_NOT_APPLIED,), [])


def test_a_commit_that_was_refused_is_not_in_doubt(sim, once):
    session = once("BEGIN", INSERT)
    sim.fail("COMMIT", NOT_LEADER)
    assert (failure(session, "COMMIT").has_lost_transaction, sim.count(CLAIM)) == (True, 0)


@pytest.mark.slow
def test_a_transaction_whose_only_write_met_another_writer_can_commit(sim, once):
    session = once("BEGIN")
    session.limits.busy = 0
    sim.sqlite.execute("BEGIN IMMEDIATE")
    assert type(failure(session, INSERT)) is errors.Busy
    session.run("COMMIT")
    assert not session.transaction.is_open


def test_a_commit_that_is_busy_after_its_token_is_sent_again_with_a_token(sim, once):
    session = once("BEGIN", INSERT)
    taken = partial(sim.streams[0].database.execute, f"UPDATE {TABLE} SET sequence = 2")
    sim.fail("COMMIT", BUSY.but(then=taken), APPLIED_UNANSWERED)
    session.run("COMMIT")
    assert (sim.rows, sim.count(CLAIM)) == ([1], 1)


@pytest.mark.parametrize("sql", ["INSERT OR FAIL INTO t VALUES (1), (1)", "INSERT INTO t VALUES (", "DROP TABLE u"])
def test_a_write_that_fails_leaves_no_row_and_no_lock(sim, once, sql):
    error = failure(once(), sql)
    assert (error.outcome, error.exit_code, error.stays) == (Outcome.NOT_APPLIED, 1, False)
    assert (sim.rows, sim.is_locked, sim.count(CLAIM), ";" in error.reason) == ([], False, 0, False)


def test_a_constraint_of_the_user_is_not_taken_for_a_lost_row(sim, once):
    sim.sqlite.execute("CREATE TABLE u (a NOT NULL)")
    assert type(failure(once(), "INSERT INTO u VALUES (NULL)")) is errors.IntegrityError


def test_a_connection_whose_transaction_cannot_be_rolled_back_is_closed(sim, once):
    session = once(INSERT)
    sim.fail("ROLLBACK", BUSY)
    assert (type(failure(session, INSERT)), sim.is_locked, sim.count(INSERT)) == (errors.IntegrityError, False, 1)


def test_a_transaction_is_not_committed_without_its_token(sim, once):
    session = once("BEGIN", INSERT, f"DELETE FROM {TABLE}")
    error = failure(session, "COMMIT")
    assert (type(error), error.node, sim.rows, sim.is_locked) == (errors.TransactionLost, N1, [], False)


def test_a_commit_that_a_foreign_key_refuses_can_be_repeated(sim, once):
    sim.sqlite.execute("CREATE TABLE child (a REFERENCES t (a) DEFERRABLE INITIALLY DEFERRED)")
    session = once("PRAGMA foreign_keys = ON", "BEGIN", "INSERT INTO child VALUES (1)")
    assert type(failure(session, "COMMIT")) is errors.IntegrityError
    session.run(INSERT)
    session.run("COMMIT")
    assert sim.rows == [1]


@pytest.mark.parametrize("request_before", ["sqlite_master WHERE type = 'table'", "CREATE TABLE IF", "VALUES (?, 0, 1"])
def test_a_failure_while_the_session_gets_its_row_leaves_nothing_in_doubt(sim, request_before):
    session = sim.session(exactly_once=True)
    sim.fail(request_before, APPLIED_UNANSWERED)
    session.run(INSERT)
    assert (sim.rows, sim.count(CLAIM), sim.count(INSERT)) == ([1], 0, 1)


# A doubt that cannot be settled at once.


@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("damage", [f"DELETE FROM {TABLE}", f"DROP TABLE {TABLE}", f"UPDATE {TABLE} SET sequence = 99"])
def test_the_outcome_stays_unknown_if_the_row_was_changed_meanwhile(sim, once, journal, has_run, damage):
    session = once()
    sim.fail(INSERT, LEADERSHIP_LOST.but(runs=has_run, then=lambda: sim.sqlite.execute(damage)))
    error = failure(session, INSERT)
    assert (error.outcome, len(error.details), sim.count(INSERT), stored(journal)) == (Outcome.UNKNOWN, 1, 1, [])
    session.run(OTHER_INSERT)
    assert (sim.count(OTHER_INSERT), rows_of_sessions(sim).count((1, 1))) == (1, 1), "under a new id"


@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("fault", [BUSY, NOT_LEADER, CRASH.but(runs=True), STUCK, Fault(Failure(13, "disk is full"))])
def test_a_claim_that_fails_is_repeated(sim, once, fault, has_run):
    session = once()
    sim.fail(INSERT, LEADERSHIP_LOST.but(runs=has_run))
    sim.fail(CLAIM, fault.but(deposes=True) if fault is STUCK else fault)
    session.run(INSERT)
    assert (sim.rows, sim.count(CLAIM), sim.count(INSERT)) == ([1], 2, 2 - has_run)
    assert sim.count("OPEN") == (1 if fault is BUSY else 2)


def locked_after(sim, fault):
    return fault.but(then=lambda: sim.sqlite.execute("BEGIN IMMEDIATE"))


@pytest.mark.parametrize("has_run", [False, True])
def test_a_doubt_that_outlasts_the_wait_is_stored_and_settled_before_the_next_write(sim, once, journal, has_run):
    session = once()
    sim.fail(INSERT, locked_after(sim, LEADERSHIP_LOST.but(runs=has_run)))
    error = failure(session, INSERT)
    assert (type(error), error.advice, stored(journal)) == (LeadershipLost, Facts("settle"), [INSERT])
    assert sim.clock.elapsed - sim.elected_at == pytest.approx(session.limits.wait, abs=1)
    assert sim.clock.pauses[:6] == [0.005, 0.01, 0.02, 0.04, 0.08, 0.1]
    sim.sqlite.execute("ROLLBACK")
    session.run(OTHER_INSERT)
    assert (sim.told.notices[-1], stored(journal)) == (Facts(INSERT, "applied" if has_run else "not applied"), [])
    assert (sim.rows, len(rows_of_sessions(sim))) == ([1, 2] if has_run else [2], 2)


def test_a_commit_that_cannot_be_settled_says_that_the_transaction_is_in_doubt(sim, once):
    session = once("BEGIN", INSERT)

    def all_go_down():
        sim.down = {N1, N2, N3}
        session.limits.wait = 0

    sim.fail("COMMIT", CRASH.but(then=all_go_down))
    error = failure(session, "COMMIT")
    assert (error.exit_code, error.effects) == (5, (Effect.TRANSACTION_IN_DOUBT,))
    assert session.transaction.state is TransactionState.DISCONNECTED


@pytest.mark.parametrize("fault", [CTRL_C, BUG], ids=["ctrl-c", "bug"])
@pytest.mark.parametrize("during", ["COMMIT", CLAIM])
@pytest.mark.parametrize(("script", "sql"), [([], INSERT), (["BEGIN", INSERT], "COMMIT")])
def test_a_commit_or_claim_that_is_stopped_stays_unknown_and_is_stored(sim, once, journal, script, sql, during, fault):
    session = once(*script)
    seen = []
    if during == CLAIM:
        sim.fail("COMMIT", APPLIED_UNANSWERED)
    sim.fail(during, fault.but(runs=True, then=lambda: seen.append(session.in_flight().outcome)))
    error = failure(session, sql)
    assert (error.outcome, seen, error.advice) == (Outcome.UNKNOWN, [Outcome.UNKNOWN], Facts("settle"))
    assert (stored(journal), session.transaction.state) == ([sql], TransactionState.DISCONNECTED)
    session.connect()
    assert (sim.told.notices[-1], stored(journal), sim.rows) == (Facts(sql, "applied"), [], [1])


@pytest.mark.parametrize(("script", "sql"), [([], INSERT), (["BEGIN", INSERT], "COMMIT")])
@pytest.mark.usefixtures("records_bugs")
def test_a_bug_after_the_commit_is_never_called_not_applied(sim, once, monkeypatch, script, sql):
    session = once(*script)
    monkeypatch.setattr(Counters, "succeeded", lambda *arguments: 1 / 0)
    assert (failure(session, sql).outcome, sim.rows) == (Outcome.UNKNOWN, [1])


def test_an_interrupt_before_the_commit_leaves_nothing_unknown(sim, once, journal):
    sim.kind = NEWEST
    session = once()
    sim.fail("RETURNING", CTRL_C.but(runs=True))
    assert (failure(session, f"{INSERT} RETURNING a").outcome, stored(journal)) == (Outcome.NOT_APPLIED, [])
    assert sim.rows == []


def test_an_interrupt_while_the_session_gets_its_row_leaves_nothing_unknown(sim):
    session = sim.session(exactly_once=True)
    sim.fail("CREATE TABLE IF", CTRL_C)
    assert failure(session, INSERT).outcome is Outcome.NOT_APPLIED


@pytest.mark.usefixtures("hears")
def test_an_interrupt_after_a_write_was_settled_as_not_applied_leaves_nothing_unknown(sim, once):
    session = once()
    sim.fail(INSERT, LEADERSHIP_LOST)
    sim.told.notice = lambda message: message == Facts("not applied") and interrupts.note()
    assert (failure(session, INSERT).outcome, sim.rows) == (Outcome.NOT_APPLIED, [])


def test_an_interrupt_while_an_applied_write_is_reported_does_not_call_it_not_applied(sim, once):
    def interrupt(message):
        if message == Facts("INSERT", "applied"):
            raise Cancelled

    session = once()
    sim.fail(INSERT, APPLIED_UNANSWERED)
    sim.told.notice = interrupt
    assert failure(session, INSERT).outcome is not Outcome.NOT_APPLIED


def test_another_cluster_does_not_settle_a_doubt(sim, once, journal):
    def replace_all():
        sim.members = [ServerInfo(member.id + 10, member.address, VOTER) for member in sim.members]

    session = once()
    sim.fail(INSERT, LEADERSHIP_LOST.but(then=replace_all))
    assert (failure(session, INSERT).outcome, sim.count(CLAIM), stored(journal)) == (Outcome.UNKNOWN, 0, [INSERT])


@pytest.mark.parametrize("is_broken", [False, True])
def test_without_a_usable_journal_nobody_is_sent_to_settle(sim, once, tmp_path, is_broken):
    session = once(journal=(lambda: Journal(str(tmp_path / "db" / "journal"))) if is_broken else None)
    sim.fail(INSERT, CTRL_C.but(runs=True))
    assert failure(session, INSERT).advice != Facts("dqshell settle")
    assert len(sim.told.notices) == (2 if is_broken else 0), "it can be neither read nor written"
    session.connect()
    assert sim.told.notices[-1] == Facts(INSERT, "applied")


# Later sessions.


@pytest.fixture
def doubt(sim, once, journal):
    """An INSERT that an earlier session has applied, and left in doubt."""
    session = once()
    sim.fail(INSERT, CTRL_C.but(runs=True))
    failure(session, INSERT)
    session.close()
    [doubt] = journal.doubts()[0]
    return doubt


def members(*addresses):
    return [ServerInfo(int(address[1]), address, VOTER) for address in addresses]


@pytest.mark.parametrize(
    ("database", "listed", "is_ours"),
    [
        ("db", [N1, N2, N4], True),
        ("db", [N1, N4, N5], False),
        ("db", [N1, N2, N4, N5], True),
        ("other", [N1, N2, N3], False),
    ],
)
def test_a_later_session_settles_only_doubts_of_its_database_and_cluster(
    sim, once, journal, doubt, database, listed, is_ours
):
    journal.add(Doubt(doubt.token, INSERT, database, listed, [(one.id, one.address) for one in members(*listed)]))
    once()
    assert (stored(journal), sim.told.notices) == (([], [Facts(INSERT, "applied")]) if is_ours else ([INSERT], []))


@pytest.mark.parametrize("faults", [[BUSY] * 600, [SYNTAX], [IO_ERROR]], ids=["busy", "refused", "closed"])
def test_a_later_session_keeps_a_doubt_that_it_cannot_settle_now(sim, journal, doubt, faults):
    sim.fail(CLAIM, *faults)
    sim.session(exactly_once=True, journal=lambda: journal)
    assert (stored(journal), sim.told.notices, sim.clock.elapsed < 0.6) == ([INSERT], [], True)


@pytest.mark.parametrize(
    ("has_row", "is_settled_by_another", "notices"), [(False, False, 1), (False, True, 0), (True, True, 1)]
)
def test_a_doubt_that_nothing_can_tell_any_more_is_reported_unless_another_process_has_settled_it(
    sim, once, journal, has_row, is_settled_by_another, notices
):
    session = once()
    sim.fail(INSERT, CTRL_C.but(runs=True))
    failure(session, INSERT)
    if is_settled_by_another:
        journal.remove(journal.doubts()[0][0])
    if not has_row:
        remove_the_row(sim)
    session.connect()
    assert (len(sim.told.notices), stored(journal)) == (notices, [])


@pytest.mark.parametrize(
    ("before", "now", "has_row", "expected"),
    [
        ([N1, N2, N3], [N1, N2, N3], True, Fate.APPLIED),
        ([N1, N2, N3], [N1, N2, N4], False, Fate.UNTOLD),
        ([N1, N2], [N1, N4, N5], False, errors.Refused),
        ([N1, N2, N3], [N1, N4, N5], True, Fate.APPLIED),
        ([N1, N2, N3], [N1, N4, N5], False, errors.Refused),
        ([N1, N2, N3], [N1, N4, N5], None, errors.Refused),
        ([N1, N2, N3], [N4, N5], True, errors.Refused),
    ],
)
def test_a_doubt_is_settled_later_only_on_the_cluster_that_it_came_from(sim, doubt, before, now, has_row, expected):
    doubt.members = [(one.id, one.address) for one in members(*before)]
    sim.members, sim.leader, sim.down = members(*now), now[0], {N1, N2, N3} - set(now)
    if not has_row:
        sim.sqlite.execute(f"DROP TABLE {TABLE}" if has_row is None else f"DELETE FROM {TABLE}")
    sim.requests.clear()
    settle = partial(settle_later, doubt, now, Limits(), sim.network, sim.told, are_named=True)
    if expected is errors.Refused:
        with pytest.raises(errors.Refused):
            settle()
        assert (sim.count(CLAIM), sim.count("OPEN")) == (0, N1 in now)
    else:
        assert (settle(), settle()) == (expected, expected)
    assert not any(stream.database for stream in sim.streams)


def test_a_first_node_with_only_new_members_is_not_asked_about_a_doubt_unless_it_is_named(sim, doubt):
    sim.members, sim.down = members(N1, N4, N5), {N2, N3}
    sim.requests.clear()
    with pytest.raises(errors.Refused) as caught:
        settle_later(doubt, [], Limits(), sim.network, sim.told)
    assert (caught.value.message, sim.requests) == (Facts(N1, "ANOTHER cluster", "-s"), [])


def test_a_doubt_is_settled_through_named_nodes_if_the_recorded_ones_do_not_answer(sim, doubt):
    doubt.addresses, doubt.members = [N2], [(one.id, one.address) for one in members(N2, N3)]
    sim.down = {N1, N2, N3}
    with pytest.raises(errors.NoLeader):
        settle_later(doubt, [], Limits(), sim.network, sim.told)

    sim.members, sim.leader = members(N3, N4, N5), N4
    searches = [errors.NoLeader("none"), (N4, sim.members)]
    with patch("dqshell.driver.sessions.exactly_once.in_doubt._leader_of", side_effect=searches):
        assert settle_later(doubt, [N4], Limits(), sim.network, sim.told, are_named=True) is Fate.APPLIED


@pytest.mark.parametrize("script", [["BEGIN", INSERT], ["SAVEPOINT a", INSERT], ["BEGIN"]])
def test_a_session_removes_its_row_and_old_ones_at_its_end_and_commits_nothing_else(sim, once, script):
    session = once()
    for name, days in ("aa", 29.9), ("bb", 30.1):
        used = f"strftime('%s', 'now') - {days} * 86400"
        sim.sqlite.execute(f"INSERT INTO {TABLE} VALUES ('{name}', 0, 1, 0, '', 0, {used})")
    for sql in script:
        session.run(sql)
    session.close()
    assert (sim.sqlite.execute(f"SELECT id FROM {TABLE}").fetchall(), sim.rows) == ([("aa",)], [])


@pytest.mark.parametrize("fault", [CRASH, CTRL_C, STUCK], ids=["crash", "ctrl-c", "stuck"])
def test_a_session_ends_soon_and_quietly_if_its_row_cannot_be_removed(sim, once, fault):
    session = once()
    sim.fail(f"DELETE FROM main.{TABLE}", fault)
    session.close()
    assert (sim.count(TABLE), sim.clock.elapsed < 1.1, sim.told.notices) == (1, True, [])
    assert session.node is None


# What is sent besides the token.


def test_nothing_is_added_to_a_statement_that_ends_inside_a_comment(sim, once):
    once().run("CREATE INDEX i ON t (a) /* open")
    assert (N1, "CREATE INDEX i ON t (a) /* open") in sim.requests


def test_an_error_in_the_sql_is_not_tried_on_a_new_connection_if_its_rollback_fails(sim, once):
    session = once()
    sim.fail("ROLLBACK", None, BUSY)
    assert (type(failure(session, "DELETE FROM u")), sim.count("OPEN")) == (errors.ProgrammingError, 0)


def test_a_connection_that_may_still_apply_a_write_gets_no_further_request(sim, once):
    session = once()
    sim.fail(INSERT, HAS_ROWS)
    session.run(INSERT)
    assert (sim.rows, sim.count("ROLLBACK"), sim.count(CLAIM)) == ([1], 0, 1)


def test_a_bug_while_the_session_gets_its_row_is_reported_as_not_applied(sim):
    session = sim.session(exactly_once=True)
    sim.fail("CREATE TABLE IF", BUG)
    assert failure(session, INSERT).outcome is Outcome.NOT_APPLIED


def test_a_bug_after_begin_leaves_nothing_unknown(once, monkeypatch):
    session = once()
    monkeypatch.setattr(Counters, "succeeded", raising(ZeroDivisionError()))
    assert failure(session, "BEGIN").outcome is Outcome.NOT_APPLIED


# A transaction that creates its database, which therefore has no row for the session at its BEGIN.


@pytest.fixture
def creating(sim, tmp_path, journal):
    known = Databases(str(tmp_path / "known"))
    with sim.session(create=None, databases=known, journal=lambda: journal).elsewhere("missing") as session:
        session.connect()
        session.exactly_once = True
        session.run("BEGIN")
        session.run("CREATE TABLE u (a)")
        yield session


@pytest.mark.parametrize("fault", [None, APPLIED_UNANSWERED])
def test_a_transaction_can_create_its_database(sim, creating, fault):
    sim.fail("COMMIT", fault)
    creating.run("COMMIT")
    assert (creating.run("SELECT * FROM u").fetchall(), sim.count(CLAIM)) == ([], fault is not None)


def test_a_transaction_that_is_lost_together_with_the_sessions_row_stays_unknown(sim, creating):
    sim.fail("COMMIT", LEADERSHIP_LOST)
    assert failure(creating, "COMMIT").outcome is Outcome.UNKNOWN


def test_no_earlier_doubt_is_claimed_inside_a_transaction(sim, creating, journal):
    journal.add(Doubt(CommitToken("ff", 1), INSERT, "missing", [N1], [(1, N1)]))
    creating.run("COMMIT")
    assert (sim.count(CLAIM), stored(journal)) == (0, [INSERT])


def test_a_doubt_that_the_session_has_stored_is_reported_once(sim, creating):
    sim.fail("COMMIT", CTRL_C.but(runs=True))
    failure(creating, "COMMIT")
    creating.connect()
    assert (sim.told.notices, sim.count(CLAIM)) == ([Facts("COMMIT", "applied")], 1)


# Settling.


@pytest.mark.parametrize("during", [CLAIM, "SELECT sequence"])
def test_a_claim_without_an_answer_is_awaited_until_the_end_of_the_wait_and_settled_once_later(sim, once, during):
    session = once()
    sim.fail(INSERT, APPLIED_UNANSWERED)
    sim.fail(during, STUCK)
    assert failure(session, INSERT).outcome is Outcome.UNKNOWN
    assert sim.clock.elapsed - sim.elected_at == pytest.approx(session.limits.wait, abs=1)
    session.connect()
    assert sim.count(CLAIM) == 2


def test_a_row_that_goes_right_after_the_claim_leaves_the_outcome_unknown(sim, once, journal):
    session = once()
    sim.sqlite.execute(f"CREATE TRIGGER g AFTER UPDATE OF claims ON {TABLE} BEGIN DELETE FROM {TABLE}; END")
    sim.fail(INSERT, APPLIED_UNANSWERED)
    assert (type(failure(session, INSERT)), stored(journal)) == (LeadershipLost, [])


def test_a_later_claim_is_not_repeated_on_another_cluster(sim, doubt):
    def replace_most():
        sim.members = members(N2, N4, N5)

    sim.fail(CLAIM, CRASH.but(then=replace_most))
    with pytest.raises(errors.Refused):
        settle_later(doubt, [], Limits(), sim.network, sim.told)
    assert sim.count(CLAIM) == 1


def test_a_doubt_is_not_settled_on_a_member_that_was_recovered_alone(sim, doubt, monkeypatch):
    sim.members = members(N1)
    other = NodeReply(N2, named_leader=N2, members=members(N1, N2))
    monkeypatch.setattr(named_servers, "ask_all", lambda *_: [other])
    with pytest.raises(errors.Refused, match="two clusters"):
        settle_later(doubt, [N1], Limits(), sim.network, sim.told, are_named=True)
    assert sim.count(CLAIM) == 0
