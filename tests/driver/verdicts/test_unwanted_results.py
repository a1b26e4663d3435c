"""A connection closes during a result: how long the rest is waited for, and what is said if the node was cut off."""

import errno
from threading import Event, Thread
from time import sleep

import pytest

from dqshell.driver import Limits
from dqshell.driver.node.open_reads import finish_all, is_discarding
from dqshell.driver.quirks.restart_marker import RestartMark, split_weight
from dqshell.driver.routing.link import Link
from dqshell.errors.classes import Cancelled, Interrupted
from dqshell.sqltext.statement import Statement
from dqshell.system import interrupts
from tests.driver.simulated import DROPPED, END, N1, N2, NEWEST, OLDEST, V1_18_2, held_up
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.driver.verdicts.test_interruptions import raising
from tests.facts import Facts

COUNT = "SELECT count(*) FROM t"
FINITE = f"SELECT key FROM json_each('{[0] * 700}')"  # many rows without recursion
CTRL_C = Cancelled("interrupted")
FOR_EVER = 10_000  # seconds


@pytest.fixture(autouse=True)
def quick_search(sim, monkeypatch):
    """In a silence, the leader is looked for twice a second. That takes threads, and the real clock."""
    monkeypatch.setattr(Link, "_leader_besides", lambda _link, node: None if node == sim.leader else sim.leader)


@pytest.fixture
def session(sim, threads):
    """It waits 3 s for the first row of a recursive query, such as MANY_ROWS, and 30 s for the rest."""
    sim.kind = NEWEST
    return sim.session(limits=Limits(wait=3, idle=0))


def close_during_result(sim, session, *events):
    sim.fail(MANY_ROWS, held_up(*events, pages=1))
    _kept = session.run(MANY_ROWS)
    session.close()


def interrupt(sim, session, sql, *events, pages=0):
    sim.fail(sql, held_up(CTRL_C, *events, pages=pages))
    assert type(failure(session, sql)) is Interrupted


def is_marked(sim):
    return split_weight(sim.weights.get(N1, 0))[1] is RestartMark.CUT_RESULT


@pytest.mark.parametrize(("seconds", "notices"), [(2, []), (29, [Facts("discarded", "30 s", "second Ctrl-C")])])
def test_the_rest_is_read_and_a_long_wait_is_explained_once(sim, session, seconds, notices):
    session.run("BEGIN IMMEDIATE")
    close_during_result(sim, session, seconds)
    assert (sim.was_cut, sim.is_locked, is_discarding(), sim.clock.elapsed) == (False, False, False, seconds)
    assert (sim.told.notices, sim.told.warnings) == (notices, [])
    assert Facts("discarding rows", "1 of 30 s") in sim.told.waits


def test_an_old_server_is_not_waited_for(sim, threads):
    sim.kind = OLDEST
    close_during_result(sim, sim.session(), FOR_EVER)
    assert (sim.was_cut, sim.clock.elapsed, sim.told.warnings) == (True, 0, [])


@pytest.mark.parametrize("is_reachable", [True, False])
def test_a_result_without_an_end_is_cut_off_and_its_node_is_marked(sim, session, is_reachable):
    sim.down = set() if is_reachable else {N1}
    close_during_result(sim, session, FOR_EVER)
    assert (sim.was_cut, sim.clock.elapsed, is_marked(sim)) == (True, 30, is_reachable)
    assert sim.told.warnings == [Facts("cut off", "30 s", f"To end the query, restart {N1}")]


@pytest.mark.parametrize(
    ("sql", "seconds", "warnings"),
    [
        (MANY_ROWS, 3, [Facts("stopped waiting for this one")]),
        (COUNT, 2, [Facts(N1, "Until the query ends")]),
        ("SELECT 1", 0, []),
    ],
)
def test_the_first_row_is_waited_for_only_as_long_as_it_matters(sim, session, sql, seconds, warnings):
    interrupt(sim, session, sql, FOR_EVER)
    assert (sim.clock.elapsed, sim.told.warnings, sim.weights, sim.was_cut) == (seconds, warnings, {}, True)
    assert (Facts("waiting for the query", f"1 of {seconds} s") in sim.told.waits) == bool(seconds)
    assert Facts("discarding rows") not in sim.told.waits


@pytest.mark.parametrize("sql", [COUNT, "SELECT 1"])
def test_a_small_result_may_have_a_large_one_behind_it(sim, session, sql):
    sim.fail(sql, held_up(CTRL_C, 2.8))
    with pytest.raises(Interrupted):
        session.run(sql, behind=[Statement(SELECT)])
    assert (sim.count(SELECT), sim.was_cut) == (1, False)


@pytest.mark.parametrize(("first", "is_cut"), [(COUNT, False), ("SELECT zeroblob(5000)", True)])
def test_only_many_rows_that_come_after_the_interrupt_mark_the_node(sim, session, first, is_cut):
    sim.fail(first, held_up(CTRL_C, 1))
    sim.fail(SELECT, held_up(FOR_EVER))
    with pytest.raises(Interrupted):
        session.run(first, behind=[Statement(SELECT)])
    assert (sim.was_cut, is_marked(sim)) == (True, is_cut)


@pytest.mark.parametrize(("script", "sent"), [([], 1), (["BEGIN"], 0)])
def test_no_query_is_sent_along_that_may_have_no_end_or_keep_a_transaction_open(sim, threads, script, sent):
    sim.kind = NEWEST
    queries = ["SELECT 'with'", MANY_ROWS, SELECT]
    sim.session(*script).run(COUNT, behind=[*map(Statement, queries)])
    assert [*map(sim.count, queries)] == [sent, 0, 0]


def test_no_query_of_a_recursive_view_is_sent_along(sim, session):
    session.run(f"CREATE VIEW v AS {MANY_ROWS}")
    queries = [SELECT, "SELECT * FROM v"]
    session.run(COUNT, behind=[*map(Statement, queries)])
    assert [*map(sim.count, queries)] == [1, 0]


@pytest.mark.parametrize(
    ("views", "sql", "is_cut"),
    [
        ([], FINITE, False),
        ([], f"WITH n AS ({FINITE} UNION ALL {FINITE}) SELECT * FROM n", False),
        ([f"VIEW v AS WITH n AS ({FINITE} UNION ALL {FINITE}) SELECT * FROM n"], "SELECT * FROM v", False),
        ([f"VIEW v AS {MANY_ROWS}"], FINITE, False),
        ([], MANY_ROWS, True),
        ([f"VIEW v AS {MANY_ROWS}"], "SELECT * FROM V", True),
        ([f"VIEW v AS {MANY_ROWS}", "TEMP VIEW w AS SELECT * FROM v"], "SELECT * FROM w", True),
    ],
)
def test_rows_that_keep_coming_are_given_up_only_if_the_query_is_recursive(sim, session, views, sql, is_cut):
    def slow_line(buffer, *rest):
        if sim.clock.elapsed >= 100:
            return receive(buffer, *rest)
        sim.clock.sleep(0.25)
        buffer[:64] = bytes(64)
        return 64

    for view in views:
        session.run(f"CREATE {view}")
    _kept = session.run(sql)
    receive, sim.streams[0].receive_into = sim.streams[0].receive_into, slow_line
    session.close()
    assert (sim.clock.elapsed, sim.was_cut, is_marked(sim)) == (30 if is_cut else 100, is_cut, is_cut)


@pytest.mark.parametrize("pages", [0, 1])
@pytest.mark.parametrize(("silence", "warnings"), [(500, []), (FOR_EVER, [Facts("600 s of silence")])])
def test_a_finite_query_is_waited_for_while_its_node_answers_others(sim, session, pages, silence, warnings):
    interrupt(sim, session, FINITE, silence, pages=pages)
    assert (sim.was_cut, sim.told.warnings) == (bool(warnings), warnings)


@pytest.mark.parametrize(("kind", "pages", "seconds"), [(NEWEST, 0, 3), (NEWEST, 1, 30), (V1_18_2, 0, 30)])
def test_a_node_that_answers_nobody_is_given_up(sim, threads, kind, pages, seconds):
    sim.kind = kind
    session = sim.session(SELECT, limits=Limits(wait=3, idle=0))
    sim.down = {N1}
    interrupt(sim, session, FINITE, FOR_EVER, pages=pages)
    assert (sim.clock.elapsed, sim.told.warnings) == (seconds, [Facts(f"{seconds} s of silence", f"restart {N1}")])


def test_the_exit_waits_for_a_thread_that_closes_a_connection(sim, session):
    def take_long(_message):
        has_begun.set()
        sleep(0.02)

    has_begun, sim.told.discarding = Event(), take_long
    Thread(target=close_during_result, args=(sim, session, 2)).start()
    has_begun.wait()
    finish_all()
    assert (is_discarding(), sim.was_cut) == (False, False)


def test_the_timeout_of_a_programs_alarm_is_not_taken_for_a_silent_node(sim, session):
    _kept = session.run(MANY_ROWS)
    sim.streams[0].receive_into = raising(TimeoutError())
    with pytest.raises(TimeoutError):
        session.close()
    assert not is_discarding()


@pytest.mark.parametrize(
    ("silence", "deposes", "seconds"), [(8, False, 8), (FOR_EVER, True, 10), (FOR_EVER, False, 601)]
)
def test_a_write_waits_for_a_query_that_was_sent_along_while_its_node_leads(sim, session, silence, deposes, seconds):
    session.limits.wait = 1000
    sim.fail(SELECT, held_up(silence).but(deposes=deposes))
    session.run(COUNT, behind=[Statement(SELECT)])
    assert (session.run(INSERT).node, sim.rows) == (N2 if deposes else N1, [1])
    assert sim.clock.elapsed == pytest.approx(seconds, abs=0.9)


@pytest.mark.parametrize(
    ("event", "is_relayed", "warns"),
    [
        (END, False, False),
        (END, True, True),
        (OSError(errno.EPROTO, "TLS has failed"), True, True),
        (DROPPED.answer, False, True),
    ],
)
@pytest.mark.parametrize("is_wanted", [False, True])
def test_a_failed_connection_leaves_its_query_open_unless_the_node_has_ended(
    sim, session, event, is_relayed, warns, is_wanted
):
    sim.streams[0].is_relayed = is_relayed
    if is_wanted:
        sim.fail(MANY_ROWS, held_up(event, pages=1))
        failure(session, MANY_ROWS)
    else:
        close_during_result(sim, session, event)
    assert (sim.told.warnings, sim.clock.elapsed) == ([Facts("failed", f"restart {N1}")] * warns, 0)


@pytest.mark.parametrize(
    ("kind", "begin", "sql", "warns"),
    [
        (NEWEST, "BEGIN", SELECT, False),
        (NEWEST, "BEGIN IMMEDIATE", SELECT, True),
        (V1_18_2, "BEGIN", SELECT, True),
        (V1_18_2, "BEGIN", COUNT, False),
    ],
)
def test_a_silent_node_that_was_deposed_is_not_waited_for(sim, threads, kind, begin, sql, warns):
    sim.kind = kind
    session = sim.session(begin)
    sim.fail(sql, held_up(CTRL_C, FOR_EVER).but(deposes=True))
    failure(session, sql)
    assert (sim.told.warnings, sim.clock.elapsed) == ([Facts("failed", f"restart {N1}")] * warns, 0.5)


@pytest.mark.parametrize(
    ("kind", "queries", "warns"),
    [(V1_18_2, [COUNT], False), (V1_18_2, [SELECT], True), (V1_18_2, [COUNT, SELECT], True), (NEWEST, [SELECT], False)],
)
@pytest.mark.parametrize("writes", [False, True])
def test_a_large_query_that_was_sent_along_may_stay_open_on_a_deposed_node(sim, threads, kind, queries, warns, writes):
    sim.kind = kind
    with sim.session() as session:
        sim.fail(queries[0], held_up(FOR_EVER).but(deposes=True))
        session.run("SELECT 2 FROM t", behind=[*map(Statement, queries)])
        if writes:
            session.run(INSERT)
    assert (sim.was_cut, sim.told.warnings) == (True, [Facts("failed", f"restart {N1}")] * warns)


def test_a_deposed_node_that_still_sends_is_heard_to_the_end(sim, session):
    sim.fail(MANY_ROWS, held_up(0.3, pages=1).but(deposes=True))
    sim.fail(SELECT, held_up(0.3))
    _kept = session.run(MANY_ROWS, behind=[Statement(SELECT)])
    sim.clock.elapsed += 5
    session.close()
    assert (sim.was_cut, sim.told.warnings) == (False, [])


@pytest.mark.parametrize("kind", [KeyboardInterrupt, SystemExit])
@pytest.mark.parametrize("signals", [1, 2])
def test_the_first_signal_waits_for_the_rest_and_the_second_gives_it_up(sim, session, kind, signals):
    with pytest.raises(kind):
        close_during_result(sim, session, *[kind()] * signals)
    assert (sim.was_cut, is_marked(sim), is_discarding()) == (signals == 2, signals == 2, False)


def test_our_own_ctrl_c_is_kept_for_whatever_waits_next(sim, session, hears):
    close_during_result(sim, session, CTRL_C)
    assert (sim.was_cut, interrupts.forget()) == (False, True)


def test_a_closed_output_does_not_cut_the_result(sim, session):
    def closed(_message):
        raise BrokenPipeError

    sim.told.discarding = closed
    close_during_result(sim, session, 2)
    assert not sim.was_cut


@pytest.mark.parametrize("events", [[], [CTRL_C]])
def test_at_the_prompt_the_rest_is_read_in_the_background_without_a_limit(sim, session, threads, events):
    sim.told.works_on = True
    interrupt(sim, session, MANY_ROWS, *events, 32, pages=1)
    assert (sim.clock.elapsed < 1, is_discarding()) == (True, True)
    threads.run_for(1)
    assert (sim.was_cut, is_discarding(), sim.told.warnings) == (False, False, [])
    assert (sim.told.notices[3:], sim.told.waits[-2:]) == ([Facts(N1, "has ended")], [Facts("discarding", N1), ""])


@pytest.mark.parametrize(
    ("kind", "voters", "pages", "begin", "danger", "needs_restart"),
    [
        (NEWEST, 3, 1, "BEGIN", "crash", False),
        (NEWEST, 3, 0, "BEGIN IMMEDIATE", "locked", True),
        (NEWEST, 1, 1, "BEGIN", "crash", True),
        (V1_18_2, 3, 1, "BEGIN", "crash", True),
    ],
)
def test_the_prompt_names_the_danger_and_the_cure(sim, threads, kind, voters, pages, begin, danger, needs_restart):
    sim.kind, sim.members, sim.told.works_on = kind, sim.members[:voters], True
    interrupt(sim, sim.session(begin), MANY_ROWS, 1, END, pages=pages)
    threads.run_for(1)
    [notice] = sim.told.notices
    assert (notice, "restart" in notice, "transfer" in notice) == (Facts(danger), False, not needs_restart)


@pytest.mark.parametrize(("seconds", "is_cut"), [(29, False), (FOR_EVER, True)])
def test_the_limit_begins_when_the_prompt_is_left(sim, session, threads, seconds, is_cut):
    sim.told.works_on = True
    interrupt(sim, session, MANY_ROWS, seconds, pages=1)
    sim.clock.elapsed += 100
    finish_all()
    assert (sim.was_cut, len(sim.told.warnings), is_discarding()) == (is_cut, is_cut, False)


@pytest.mark.parametrize("kind", [NEWEST, V1_18_2])
@pytest.mark.parametrize("sql", [COUNT, MANY_ROWS])
@pytest.mark.parametrize("at_prompt", [False, True])
@pytest.mark.parametrize("keys", [[], [CTRL_C]])
def test_a_time_limit_and_ctrl_c_say_not_to_move_the_leadership(sim, threads, kind, sql, at_prompt, keys):
    sim.kind, sim.told.works_on = kind, at_prompt
    sim.fail(sql, held_up(*keys, 20, pages=0))
    failure(sim.session(limits=Limits(wait=3, idle=0, statement=1)), sql)
    threads.run_for(1)
    said = " ".join([*sim.told.notices, *sim.told.warnings])
    assert ("Do not move the leadership yet" in said) == (kind is NEWEST), said
