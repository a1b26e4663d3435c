"""Every way of retrying leaves behind what may have stopped a node, and goes on with what cannot have."""

from contextlib import suppress

import pytest

from dqshell.driver import run_transaction
from dqshell.driver.bulk.insert import Bulk
from dqshell.driver.bulk.pack import OneRequest
from dqshell.driver.pep249.connection import DatabaseConnection
from dqshell.errors import IntegrityError, NotApplied, Outcome, TransactionLost
from dqshell.errors.classes import ReadCutOff
from dqshell.sqltext.statement import Statement
from dqshell.wire.messages import Failure
from tests.cli.conftest import on_sim
from tests.driver import ordinary
from tests.driver.simulated import CRASH, DROPPED, END, FROZEN, N1, N2, NOT_LEADER, Fault, held_up
from tests.facts import Facts

__all__ = ["on_sim"]

# SQLite runs it in a moment, so a test that fails does not hang.
LONG = "SELECT count(*) FROM wide a, wide b"
UNJUDGED = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 9) SELECT count(*) FROM c"
LOOKUP = "SELECT n FROM wide WHERE rowid = 7"
BLOCKED = FROZEN.but(ends=True)
BACK_AGAIN = FROZEN
KILLED_LATE = held_up(3, END).but(deposes=True, ends=True)
STOPPED = Fault(Failure(9, "interrupted"), deposes=True)


@pytest.fixture(autouse=True)
def _wide(sim):
    sim.sqlite.execute(f"CREATE TABLE wide AS {UNJUDGED.replace('< 9', '< 2000').replace('count(*)', 'n')}")


def nodes_that_got(sim, sql):
    return [node for node, request in sim.requests if sql in request]


@pytest.mark.parametrize(("sql", "why"), [(LONG, "wide"), (UNJUDGED, "recursive")])
def test_a_long_query_reaches_one_node(sim, sql, why):
    session = sim.session()
    sim.fail(sql, BLOCKED)
    with pytest.raises(ReadCutOff) as raised:
        session.run(sql)
    assert raised.value.advice == Facts("not retried", N1, why)
    assert (nodes_that_got(sim, sql), sim.told.notices) == ([N1], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql", "fault"), [(LOOKUP, BLOCKED), (LONG, STOPPED), (LONG, NOT_LEADER), (LONG, DROPPED), (LONG, BACK_AGAIN)]
)
def test_what_cannot_be_the_cause_goes_on(sim, sql, fault):
    session = sim.session()
    sim.fail(sql, fault)
    assert session.run(sql).fetchall() == sim.sqlite.execute(sql).fetchall()
    assert len(nodes_that_got(sim, sql)) == 2


def test_an_earlier_suspect_does_not_stop_other_work(sim):
    session = sim.session()
    sim.fail(LONG, BLOCKED)
    with pytest.raises(ReadCutOff):
        session.run(LONG)
    sim.fail(LOOKUP, NOT_LEADER)
    assert session.run(LOOKUP).fetchall() == [(7,)]


def test_a_long_query_behind_a_lookup_is_not_sent_along_again(sim):
    session = sim.session()
    sim.fail(LOOKUP, BLOCKED)
    with pytest.raises(ReadCutOff) as raised:
        session.run(LOOKUP, behind=[Statement(LONG)])
    assert raised.value.advice == Facts("later query", "wide")
    assert N2 not in nodes_that_got(sim, LONG)


def test_a_long_write_with_a_token_is_settled_and_not_repeated(sim):
    session = sim.session(exactly_once=True)
    sim.fail(LONG, BLOCKED)
    with pytest.raises(NotApplied) as raised:
        session.run(f"INSERT INTO t {LONG}")
    assert (raised.value.outcome, raised.value.advice) == (Outcome.NOT_APPLIED, Facts("wide"))
    assert (nodes_that_got(sim, LONG), sim.rows) == ([N1], [])


def test_the_user_is_not_told_to_repeat_such_a_transaction(sim):
    session = sim.session("BEGIN")
    sim.fail(LONG, BLOCKED)
    with pytest.raises(TransactionLost) as raised:
        session.run(LONG)
    assert raised.value.advice == Facts("wide", "any SQL that you have written")
    assert raised.value.amended(advice="Resume it.").advice == Facts(
        "wide", "any SQL that you have written", "Resume it."
    )


def transact(sim, *script, **options):
    run_transaction(DatabaseConnection(sim.session(**options)), lambda connection: [*map(connection.execute, script)])


@pytest.mark.slow
@pytest.mark.parametrize("is_killed", [False, True])
def test_run_transaction_does_not_repeat_a_long_statement(sim, is_killed):
    sim.fail(LONG, KILLED_LATE if is_killed else BLOCKED)
    with pytest.raises(TransactionLost):
        transact(sim, f"INSERT INTO t {LONG}")
    assert (nodes_that_got(sim, LONG), sim.rows) == ([N1], [])


@pytest.mark.parametrize("fault", [BLOCKED, CRASH, NOT_LEADER])
def test_run_transaction_repeats_a_short_one(sim, fault):
    sim.fail("VALUES (2)", fault)
    transact(sim, "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)")
    assert sim.rows == [1, 2]


def test_rows_that_were_lost_with_the_transaction_count(sim):
    sim.fail("FROM t x, t y", BLOCKED)
    with pytest.raises(TransactionLost):
        transact(sim, "INSERT INTO t SELECT n FROM wide", "SELECT count(*) FROM t x, t y")
    assert nodes_that_got(sim, "FROM t x, t y") == [N1]


def test_an_unguarded_statement_crashes_only_one_node(sim):
    sim.fail(LOOKUP, CRASH)
    with pytest.raises(TransactionLost):
        transact(sim, LOOKUP, unsafe=True)
    assert nodes_that_got(sim, LOOKUP) == [N1]


@pytest.mark.parametrize("has_trigger", [False, True])
def test_a_batch_goes_on_unless_a_trigger_may_have_blocked_the_node(sim, has_trigger):
    if has_trigger:
        sim.sqlite.execute(f"CREATE TRIGGER slow AFTER INSERT ON t BEGIN {LONG}; END")
    bulk = Bulk(sim.session(), "t", width=1)
    bulk.add([1])
    sim.fail("INSERT INTO t", BLOCKED)
    if has_trigger:
        with pytest.raises(TransactionLost):
            bulk.flush()
    else:
        bulk.flush()
    assert sim.rows == ([] if has_trigger else [1])


@pytest.mark.parametrize(
    ("words", "fault"),
    [
        ([f".watch 0.1 {LONG}"], BLOCKED),
        ([f".watch 0.1 {LONG}"], KILLED_LATE),
        (["--yes", "--exactly-once", "--transaction", f"INSERT INTO t {LONG}"], BLOCKED),
    ],
)
def test_the_program_does_not_repeat_it(sim, on_sim, words, fault):
    sim.fail(LONG, fault)
    done = on_sim("db", *words)
    assert (done.code, done.stderr, nodes_that_got(sim, LONG)) == (4, Facts("not retried"), [N1]), done


@pytest.mark.parametrize("fault", [BLOCKED, CRASH])
def test_a_watched_lookup_outlasts_its_leader(sim, on_sim, fault):
    def end_later():
        sim.fail(LOOKUP, None, None, Fault(Failure(1, "the end")))

    sim.fail(LOOKUP, None, fault.but(then=end_later))
    done = on_sim("db", f".watch 0.1 {LOOKUP}")
    assert (done.stderr, done.stdout.splitlines().count("7") > 1) == (Facts("the end"), True), done


@pytest.mark.slow
@pytest.mark.parametrize("is_back", [False, True])
@pytest.mark.parametrize("second", [f"{LONG} WHERE a.n > 0", "UPDATE wide SET n = n IN many"])
def test_keep_going_sends_no_second_long_statement_while_the_node_is_missing(sim, on_sim, second, is_back):
    sim.sqlite.execute("CREATE VIEW many AS SELECT max(a.n - b.n) FROM wide a, wide b")
    sim.fail(LONG, BLOCKED)
    sim.fail(LOOKUP, held_up().but(then=sim.down.clear if is_back else bool))
    done = on_sim("db", "--yes", "--keep-going", f"{LONG}; {LOOKUP}; INSERT INTO t VALUES (1); {second}")
    assert (done.code, sim.rows, sim.count(second)) == (4, [1], is_back), done


INSERT = "INSERT OR IGNORE INTO t VALUES (1)"
FILL = "INSERT OR IGNORE INTO t SELECT n + 2000 * (SELECT count(*) FROM t) FROM wide"


@pytest.mark.parametrize(
    ("before", "meanwhile", "values", "goes_on"),
    [
        ([], "SELECT 1", [9], True),
        ([INSERT], INSERT, [9], True),
        (["BEGIN", INSERT], "COMMIT", [9], True),
        ([], "SELECT 1", [10], False),
        ([], 61, [9], False),
        ([], INSERT, [9], False),  # its triggers may have changed anything
        ([FILL], FILL, [9], False),
        ([], "CREATE TABLE other (n)", [9], False),
        (["PRAGMA foreign_keys = 1"], "PRAGMA foreign_keys = 1", [9], False),
        (["BEGIN", INSERT], "ROLLBACK", [9], False),
        (["BEGIN", INSERT], "INSERT OR ROLLBACK INTO t VALUES (1)", [9], False),
    ],
)
def test_a_statement_that_has_just_finished_quickly_goes_on(sim, before, meanwhile, values, goes_on):
    sql = UNJUDGED.replace("9", "?")
    session = sim.session(*before)
    session.run(sql, [9]).fetchall()
    if isinstance(meanwhile, str):
        with suppress(IntegrityError):
            session.run(meanwhile).fetchall()
    else:
        sim.clock.sleep(meanwhile)
    sim.fail(sql, BLOCKED)
    with suppress(ReadCutOff):
        session.run(sql, values)
    assert (N2 in nodes_that_got(sim, sql)) == goes_on


@pytest.mark.parametrize("fault", [STOPPED, KILLED_LATE, BLOCKED], ids=["transfer", "killed", "frozen"])
@pytest.mark.parametrize("sql", ordinary.STATEMENTS)
def test_ordinary_work_goes_on_at_its_first_run(sim, sql, fault):
    sim.sqlite.executescript(ordinary.SCHEMA)
    connection = DatabaseConnection(sim.session("PRAGMA foreign_keys = 1"))
    sim.fail(sql, fault)
    with suppress(TransactionLost):
        run_transaction(connection, lambda _: connection.execute(sql))
    assert (N2 in nodes_that_got(sim, sql)) == (sql != ordinary.RECURSIVE or fault is STOPPED)


@pytest.mark.slow
def test_a_transaction_of_many_equal_inserts_keeps_its_bound(sim):
    def work(connection):
        for number in range(2500):
            connection.execute("INSERT INTO t VALUES (?)", [number])
        connection.execute("SELECT max(-a) FROM t")

    sim.fail("max(-a)", BLOCKED)
    run_transaction(DatabaseConnection(sim.session()), work)
    assert len(sim.rows) == 2500


def test_a_slow_run_is_no_evidence(sim):
    session = sim.session(UNJUDGED)
    sim.fail(UNJUDGED, held_up(2), BLOCKED)
    session.run(UNJUDGED).fetchall()
    with pytest.raises(ReadCutOff):
        session.run(UNJUDGED)


@pytest.mark.parametrize(("seconds", "reads_all", "goes_on"), [(0, True, True), (2, True, False), (0, False, False)])
def test_a_long_result_is_evidence_only_if_all_of_it_has_arrived_quickly(sim, seconds, reads_all, goes_on):
    sql = UNJUDGED.replace("< 9", "< 5000").replace("count(*)", "n")
    session = sim.session()
    sim.fail(sql, held_up(seconds, pages=1), BLOCKED)
    result = session.run(sql)
    if reads_all:
        result.fetchall()
    else:
        result.close()
    with suppress(ReadCutOff):
        session.run(sql)
    assert (N2 in nodes_that_got(sim, sql)) == goes_on


def test_a_node_that_closes_an_idle_connection_was_not_stopped_by_the_next_statement(sim):
    connection = DatabaseConnection(sim.session())

    def work(_):
        sim.clock.sleep(0.9)
        connection.execute(f"INSERT INTO t {UNJUDGED}")

    sim.fail(UNJUDGED, held_up(0.2, END).but(deposes=True, ends=True))
    run_transaction(connection, work)
    assert sim.rows == [9]


@pytest.mark.parametrize(("seconds", "goes_on"), [(0, True), (3, False)])
@pytest.mark.parametrize("way", ["import", "script"])
def test_a_load_goes_on_if_its_earlier_batches_were_quick(sim, on_sim, way, seconds, goes_on):
    sim.sqlite.execute(f"CREATE TRIGGER odd AFTER INSERT ON t BEGIN SELECT ({UNJUDGED}); END")
    if way == "import":
        sim.fail("VALUES(?)", None, held_up(seconds), BLOCKED)
        done = on_sim("import", "db", "-", "--table", "t", "--batch", "1", stdin="1\n2\n3\n")
        assert (done.code, done.stderr == Facts("not retried", "recursive")) == ((0, False) if goes_on else (4, True))
        return
    session = sim.session("BEGIN")
    sim.fail("INSERT INTO t", held_up(seconds), BLOCKED)
    texts = [f"INSERT INTO t VALUES ({number})" for number in range(4)]
    session.run(Statement(texts[0]), OneRequest(texts[:2]))
    with pytest.raises(TransactionLost):
        session.run(Statement(texts[2]), OneRequest(texts[2:]))
    assert bool(session.retry_rule.objection()) != goes_on


def test_each_statement_of_one_request_is_judged(sim):
    session = sim.session("BEGIN")
    texts = ["INSERT INTO t VALUES (1)", f"UPDATE t SET a = ({LONG})"]
    sim.fail(LONG, BLOCKED)
    with pytest.raises(TransactionLost) as raised:
        session.run(Statement(texts[0]), OneRequest(texts))
    assert raised.value.advice == Facts("not retried", "wide")


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        ["import", "db", "rows.csv", "--table", "t"],
        ["db", "--yes", "--read", "import.sql"],
        ["db", "--yes", "--read", "transaction.sql"],
        ["db", "--yes", "--exactly-once", "--read", "single.sql"],
        ["db", "--yes", "--exactly-once", "--transaction", "--read", "single.sql"],
    ],
)
def test_no_hint_replaces_the_reason(sim, on_sim, tmp_path, monkeypatch, words):
    sim.sqlite.execute(f"CREATE TRIGGER slow AFTER INSERT ON t BEGIN {LONG}; END")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "rows.csv").write_text("1\n2\n")
    (tmp_path / "import.sql").write_text("CREATE TABLE u (n);\n.import --csv rows.csv t\nSELECT 1;\n")
    (tmp_path / "transaction.sql").write_text("CREATE TABLE u (n); BEGIN; INSERT INTO t VALUES(1); COMMIT;")
    (tmp_path / "single.sql").write_text("CREATE TABLE u (n); INSERT INTO t VALUES(1);")
    sim.fail("VALUES(", *([] if words[-1].startswith(("tra", "sin")) else [None]), BLOCKED)
    done = on_sim(*words)
    assert (done.code, done.stderr.count("may have stopped"), done.stderr) == (4, 1, Facts("wide")), done
