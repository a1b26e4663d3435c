"""By default, a query begins no transaction, and yet a write that rests on it loses nobody's update."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from threading import Timer

import pytest

from dqshell import driver
from dqshell.errors import Busy, BusySnapshot, IntegrityError, Outcome, ProgrammingError, TransactionLost
from tests import snapshots
from tests.aftermath.check import cluster_in_memory
from tests.aftermath.client import Client
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import leader_of, transfer
from tests.driver.test_forks import children

READ = "SELECT n FROM counter"
SET = "UPDATE counter SET n = 100"
SET_FROM_COPY = "UPDATE counter SET n = (SELECT n + 100 FROM copy)"
ADD_ONE = "UPDATE counter SET n = n + 1"
MANY_ROWS = "WITH s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 100000) SELECT n, i FROM counter, s"


class Counter:
    """A database with a counter. `other` is a bare client of the present leader."""

    def __init__(self, cluster, database, stack):
        self.cluster, self._database, self._stack = cluster, database, stack
        with driver.Session(cluster.addresses, database, create=True) as session:
            session.run("CREATE TABLE counter AS SELECT 0 AS n")
            session.run("CREATE TABLE log (n UNIQUE)")
        self.follow_leader()

    def follow_leader(self):
        leader = self.cluster.addresses[leader_of(self.cluster) - 1]
        self.other = self._stack.enter_context(Client(self.cluster, leader, self._database))

    def connect(self, **settings):
        return self._stack.enter_context(closing(driver.connect(self.cluster.addresses, self._database, **settings)))

    @property
    def value(self):
        [(value,)] = self.other.query(READ)
        return value


@pytest.fixture
def counter(cluster, database):
    with ExitStack() as stack:
        yield Counter(cluster, database, stack)


@pytest.fixture(params=[False, True], ids=["plain", "exactly_once"])
def program(request, counter):
    return counter.connect(exactly_once=request.param)


@pytest.fixture
def outdated(counter, program):
    """The program has read the counter, and another client has changed it since."""
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    return program


def node_connection(program):
    return program.session._state.link.connection


def read_much(program):
    """Run queries whose parameters are more than is remembered."""
    for letter in "abcde":
        program.execute("SELECT * FROM log WHERE n = ?", [letter * (1 << 20)]).fetchall()


def test_a_query_begins_no_transaction(counter, program):
    assert program.execute(READ).fetchall() == [(0,)]
    assert not program.in_transaction
    counter.other.execute(ADD_ONE)
    assert program.execute(READ).fetchall() == [(1,)]


def test_deferred_queries_share_a_snapshot(counter):
    program = counter.connect(begin="deferred")
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    assert (program.execute(READ).fetchall(), program.in_transaction) == ([(0,)], True)


WRITES = {
    "update": lambda program: program.execute(SET),
    "with": lambda program: program.execute("WITH new(n) AS (SELECT 100) UPDATE counter SET n = (SELECT n FROM new)"),
    "drop": lambda program: program.execute("DROP TABLE counter"),
    "pragma": lambda program: program.execute("PRAGMA user_version = 2"),
    "savepoint": lambda program: (program.execute("SAVEPOINT a"), program.execute(SET)),
    "few rows": lambda program: program.executemany("UPDATE counter SET n = ?", [(100,)]),
    "many rows": lambda program: program.executemany("INSERT INTO counter VALUES (?)", [(100,)] * 300),
}


@pytest.mark.parametrize("write", WRITES)
def test_a_write_after_another_clients_commit_is_refused(counter, outdated, write):
    with pytest.raises(BusySnapshot) as caught:
        WRITES[write](outdated)
    assert caught.value.outcome is Outcome.NOT_APPLIED
    counter.other.execute(ADD_ONE)  # the program holds no lock
    outdated.commit()
    assert counter.value == 2


@pytest.mark.parametrize("pragma", ["user_version", "main.application_id"])
def test_two_programs_that_have_read_the_version_migrate_once(counter, program, pragma):
    first = counter.connect()
    for connection in first, program:
        assert connection.execute(f"PRAGMA {pragma}").fetchall() == [(0,)]
    first.execute(ADD_ONE)
    first.execute(f"PRAGMA {pragma} = 1")
    first.commit()
    with pytest.raises(BusySnapshot):
        program.execute(ADD_ONE)
    program.rollback()
    assert (counter.value, program.execute(f"PRAGMA {pragma}").fetchall()) == (1, [(1,)])


@pytest.mark.parametrize(("queries", "stays"), [([], 7), ([READ], 0)])
def test_a_version_that_was_read_is_set_without_a_commit_unless_rows_were_read(counter, program, queries, stays):
    for sql in "PRAGMA user_version", *queries, "PRAGMA user_version = 7":
        program.execute(sql)
    program.rollback()
    assert counter.other.query("PRAGMA user_version") == [(stays,)]


@pytest.mark.parametrize("autocommit", [False, True])
@pytest.mark.parametrize("numbers", [(1, 1, 2), (1, 1)], ids=["goes on", "ends"])
def test_run_transaction_commits_nothing_after_a_rollback_that_was_caught(counter, numbers, autocommit):
    calls = []

    def load(connection):
        calls.append(connection)
        for number in numbers:
            with suppress(IntegrityError):
                connection.execute("INSERT OR ROLLBACK INTO log VALUES (?)", [number])

    with pytest.raises(driver.OperationalError, match="rolled back") as caught:
        driver.run_transaction(counter.connect(autocommit=autocommit), load)
    assert (caught.value.outcome, len(calls)) == (Outcome.NOT_APPLIED, 1)
    assert counter.other.query("SELECT n FROM log") == []


def test_it_is_the_first_query_that_counts(outdated):
    outdated.execute("SELECT * FROM log").fetchall()
    with pytest.raises(BusySnapshot):
        outdated.execute(SET)


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_each_further_write_is_refused_until_the_transaction_is_ended(counter, outdated, end):
    for _ in range(2):
        with pytest.raises(BusySnapshot):
            outdated.execute(SET)
        assert (outdated.in_transaction, outdated.execute(READ).fetchall()) == (True, [(1,)])
    getattr(outdated, end)()
    assert not outdated.in_transaction
    with outdated:
        outdated.execute(SET)
    assert counter.value == 100


def test_the_statement_rollback_ends_a_refused_transaction(outdated):
    with pytest.raises(BusySnapshot):
        outdated.execute(SET)
    outdated.execute("ROLLBACK")
    assert not outdated.in_transaction


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_the_queries_of_an_earlier_transaction_do_not_count(counter, program, end):
    program.execute(READ).fetchall()
    getattr(program, end)()
    counter.other.execute(ADD_ONE)
    with program:
        program.execute(ADD_ONE)
    assert counter.value == 2


def test_run_transaction_reads_anew_and_has_the_lock(counter, program):
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)

    def double(connection):
        assert connection.session.transaction.is_open
        [(n,)] = connection.execute(READ)
        connection.execute("UPDATE counter SET n = ?", [2 * n])

    driver.run_transaction(program, double)
    assert counter.value == 2


@pytest.mark.parametrize(
    "query",
    ["SELECT n FROM counter WHERE n > 0", "VALUES ((SELECT n FROM counter))", MANY_ROWS],
    ids=["no rows", "values", "unfetched rows"],
)
def test_any_query_counts(counter, program, query):
    cursor = program.execute(query)
    cursor.fetchone()
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_failed_query_leaves_the_connection_in_order(counter, program):
    with pytest.raises(ProgrammingError, match="no such table"):
        program.execute("SELECT * FROM missing")
    assert program.execute(f"{READ} WHERE n = ?", [0]).fetchall() == [(0,)]
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET)


@pytest.mark.parametrize("settings", [{"begin": "sqlite3"}, {"autocommit": True}], ids=str)
def test_other_manners_check_nothing(counter, settings):
    program = counter.connect(**settings)
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    with program:
        program.execute(SET)
    assert counter.value == 100


def test_setting_an_isolation_level_keeps_the_check(outdated):
    outdated.isolation_level = ""
    with pytest.raises(BusySnapshot):
        outdated.execute(SET)


def test_setting_an_isolation_level_keeps_the_snapshot(counter):
    program = counter.connect(begin="deferred")
    program.isolation_level = "DEFERRED"
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET)
    assert counter.value == 1


def test_a_reader_may_set_savepoints(counter):
    program = counter.connect(read_only=True)
    counter.other.execute("BEGIN IMMEDIATE")
    program.execute("SAVEPOINT a")
    assert program.execute(READ).fetchall() == [(0,)]
    program.execute("RELEASE a")


# What has not changed refuses nothing.

LOG = "INSERT INTO log VALUES (random())"
MANY_PAGES = MANY_ROWS.replace("100000", "5000")
READS = {
    "a row": lambda program: program.execute(READ).fetchall(),
    "parameters": lambda program: program.execute("SELECT n, ?, ?, ? FROM counter", [b"\0", 0.5, "\udcff"]).fetchall(),
    "nothing fetched": lambda program: program.execute(READ),
    "many pages": lambda program: program.execute(MANY_PAGES).fetchall(),
    "a dropped cursor": lambda program: program.execute(MANY_PAGES).fetchone(),
    "a closed cursor": lambda program: program.execute(MANY_PAGES).close(),
    "again and again": lambda program: [program.execute(READ).fetchall() for _ in range(3)],
    "chance, too": lambda program: [program.execute(sql).fetchall() for sql in (READ, *["SELECT random()"] * 2)],
    "then a table": lambda program: [program.execute(sql) for sql in (READ, "CREATE TABLE t (a)")],
    "a copy": lambda program: program.execute("CREATE TABLE t AS SELECT n, ? FROM counter -- all", [1]),
    "a temporary copy": lambda program: program.execute(f"CREATE TEMP TABLE t AS WITH c AS ({READ}) SELECT * FROM c"),
}


@pytest.mark.parametrize("read", READS)
def test_a_write_is_refused_only_if_what_was_read_has_changed(counter, read):
    program = counter.connect()
    READS[read](program)
    counter.other.execute(LOG)
    program.execute(ADD_ONE)
    program.execute("DROP TABLE IF EXISTS t")
    program.commit()
    READS[read](program)
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot, match="FROM counter"):
        program.execute(SET)
    assert counter.value == 2


@pytest.mark.parametrize(("old", "new"), [("-1", "-2"), ("1", "1.0"), ("'1'", "1"), ("'a'", "x'61'"), ("''", "NULL")])
def test_similar_values_are_told_apart(counter, old, new):
    program = counter.connect()
    counter.other.execute(f"UPDATE counter SET n = {old}")
    program.execute(READ).fetchall()
    counter.other.execute(f"UPDATE counter SET n = {new}")
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_change_in_the_last_of_many_rows_is_noticed(counter):
    program = counter.connect()
    counter.other.execute(f"INSERT INTO log SELECT i FROM ({MANY_PAGES})")
    cursor = program.execute("SELECT n FROM log ORDER BY n")
    cursor.fetchone()
    counter.other.execute("UPDATE log SET n = 5001 WHERE n = 5000")
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_second_look_does_not_excuse_the_first(outdated):
    """An ORM keeps the values that it has read first."""
    outdated.execute(READ).fetchall()
    with pytest.raises(BusySnapshot):
        outdated.execute(SET)


def test_a_program_may_wait_for_a_row(counter, program):
    waiting = "SELECT n FROM log"
    assert program.execute(waiting).fetchall() == []
    counter.other.execute("INSERT INTO log VALUES (7)")
    assert program.execute(waiting).fetchall() == [(7,)]
    with program:
        program.execute("DELETE FROM log WHERE n = 7")
    assert counter.other.query(waiting) == []


def test_a_refusal_stands_if_the_change_is_taken_back(counter, outdated):
    for _ in range(2):
        with pytest.raises(BusySnapshot):
            outdated.execute(SET)
        counter.other.execute("UPDATE counter SET n = 0")
    with pytest.raises(BusySnapshot):
        outdated.execute("CREATE TABLE t (a)")


@pytest.mark.parametrize("change", ["DROP TABLE log", "ALTER TABLE log ADD COLUMN more"])
@pytest.mark.parametrize("query", ["SELECT * FROM log", "PRAGMA table_info(log)"])
def test_a_change_of_the_schema_is_noticed(counter, change, query):
    program = counter.connect()
    counter.other.execute(LOG)
    program.execute(query).fetchall()
    counter.other.execute(change)
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def read_slowly(program):
    """Run a query that takes more than a second."""
    steps, seconds = 1_000_000, 0
    while seconds < 1.2:
        program.rollback()
        steps, begun = 2 * steps, time.monotonic()
        program.execute(f"SELECT count(*) FROM ({MANY_ROWS.replace('100000', '?')})", [steps]).fetchall()
        seconds = time.monotonic() - begun


@pytest.mark.parametrize("read", [read_much, pytest.param(read_slowly, marks=pytest.mark.slow)])
def test_beyond_the_limits_any_commit_refuses_the_write(fresh_cluster, read):
    with ExitStack() as stack:
        counter = Counter(fresh_cluster(1, UNHURRIED_MS), "shop", stack)
        program = counter.connect()
        read(program)
        counter.other.execute(LOG)
        with pytest.raises(BusySnapshot, match="too slow"):
            program.execute(SET)
        program.rollback()
        read_much(program)
        with program:
            program.execute(SET)
        assert counter.value == 100


def test_threads_that_share_a_row_lose_no_update_and_others_never_fail(counter):
    counter.other.execute("INSERT INTO log(rowid, n) VALUES (1, 100), (2, 200), (3, 300)")

    def count(job):
        program, table, row = job
        committed = 0
        for _ in range(10):
            with suppress(BusySnapshot):
                with program:
                    [(n,)] = program.execute(f"SELECT n FROM {table} WHERE rowid = ?", [row])
                    program.execute(f"UPDATE {table} SET n = ? WHERE rowid = ?", [n + 1, row])
                committed += 1
        return committed

    rows = [("log", 1), ("log", 2), ("log", 3), *[("counter", 1)] * 3]
    with ThreadPoolExecutor(len(rows)) as pool:
        commits = list(pool.map(count, [(counter.connect(busy_timeout=60), *row) for row in rows]))
    assert counter.other.query("SELECT n FROM log ORDER BY n") == [(110,), (210,), (310,)]
    assert counter.value == sum(commits[3:])


# Statements that sqlite3 commits at once.


def test_a_create_is_not_refused_and_does_not_end_the_check(counter, outdated):
    outdated.execute("CREATE TABLE IF NOT EXISTS t (a)")
    assert counter.other.query("SELECT * FROM t") == []
    with pytest.raises(BusySnapshot):
        outdated.execute(SET)


def in_savepoint(program, sql):
    for step in "SAVEPOINT s", sql, "RELEASE s":
        program.execute(step)


@pytest.mark.parametrize("sql", [LOG, ADD_ONE])
def test_a_release_does_not_end_the_check(counter, program, sql):
    program.execute(READ).fetchall()
    for _ in range(2):
        in_savepoint(program, sql)
        counter.other.execute(LOG)
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_program_may_use_only_savepoints_and_read_anew_before_each(counter, program):
    for _ in range(3):
        [(n,)] = program.execute(READ)
        in_savepoint(program, f"UPDATE counter SET n = {n + 10}")
        counter.other.execute(ADD_ONE)
    assert counter.value == 33


def test_a_failed_alter_keeps_no_lock_and_does_not_end_the_check(counter, program):
    program.execute(READ).fetchall()
    with pytest.raises(driver.OperationalError, match="duplicate"):
        program.execute("ALTER TABLE counter ADD COLUMN n")
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_version_is_not_set_after_another_program_has_migrated(counter, program):
    program.execute("PRAGMA user_version").fetchall()
    counter.other.execute("PRAGMA user_version = 2")
    with pytest.raises(BusySnapshot):
        program.execute("PRAGMA user_version = 1")


@pytest.mark.parametrize("sql", ["DROP TABLE counter", "ALTER TABLE counter RENAME TO other"])
def test_close_warns_if_it_discards_a_drop_or_an_alter(counter, sql):
    program = counter.connect()
    program.execute(sql)
    with pytest.warns(RuntimeWarning, match=sql.split()[0]) as caught:
        program.close()
    assert ([warning.filename for warning in caught], counter.value) == ([__file__], 0)


def test_a_connection_that_is_forgotten_warns_too(cluster, database, counter):
    with pytest.warns(RuntimeWarning, match="DROP"):
        driver.connect(cluster.addresses, database).execute("DROP TABLE counter")


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("script", [["DROP TABLE log", "ROLLBACK", "BEGIN"], [SET, "DROP TABLE log"]], ids=str)
def test_close_is_silent_if_sqlite3_would_discard_the_same(counter, script):
    with closing(counter.connect()) as program:
        for sql in script:
            program.execute(sql)
    assert counter.other.query("SELECT * FROM log") == []


@pytest.mark.parametrize("begin", ["deferred", "immediate"])
def test_other_manners_keep_create_and_release_in_the_transaction(counter, begin):
    program = counter.connect(begin=begin)
    for script in ["CREATE TABLE t (a)"], ["SAVEPOINT s", SET, "RELEASE s"]:
        for sql in script:
            program.execute(sql)
        program.rollback()
    assert counter.other.query("SELECT n FROM counter WHERE 't' NOT IN (SELECT name FROM sqlite_master)") == [(0,)]


# Another connection.


@pytest.mark.parametrize("reads_again", [False, True])
def test_a_change_is_noticed_after_a_reconnection(counter, outdated, reads_again):
    """A new connection begins with the same data_version as the old one has begun."""
    node_connection(outdated).close()
    if reads_again:
        outdated.execute("SELECT * FROM log").fetchall()
    for _ in range(2):
        with pytest.raises(BusySnapshot):
            outdated.execute(SET)
    outdated.commit()
    assert counter.value == 1


def test_a_write_after_a_reconnection_is_refused_if_the_queries_cannot_be_checked(counter, program):
    read_much(program)
    node_connection(program).close()
    for attempt in lambda: program.execute(SET), lambda: program.execute(SET), program.commit:
        with pytest.raises(TransactionLost) as caught:
            attempt()
        assert caught.value.outcome is Outcome.NOT_APPLIED
    counter.other.execute(ADD_ONE)  # the program holds no lock
    program.rollback()
    with program:
        program.execute(ADD_ONE)
    assert counter.value == 2


def test_a_program_that_only_reads_does_not_notice_a_reconnection(program):
    program.execute(READ).fetchall()
    node_connection(program).close()
    assert program.execute(READ).fetchall() == [(0,)]
    program.commit()


@pytest.mark.parametrize("event", ["crash", "handover and back"])
def test_a_write_after_a_change_of_the_leader_is_refused(fresh_cluster, event):
    cluster = fresh_cluster(3, UNHURRIED_MS)
    with ExitStack() as stack:
        counter = Counter(cluster, "shop", stack)
        programs = [counter.connect(), counter.connect(exactly_once=True)]
        for program in programs:
            program.execute(READ).fetchall()
        first = leader_of(cluster)
        second = first % 3 + 1
        if event == "crash":
            cluster.kill(first)
        else:
            transfer(cluster, first, second)
        with driver.Session(cluster.addresses, "shop") as other:
            other.run("UPDATE counter SET n = 1")
        if event != "crash":
            transfer(cluster, second, first)
        for program in programs:
            with pytest.raises(BusySnapshot):
                program.execute(SET)
            program.rollback()
            assert program.execute(READ).fetchall() == [(1,)]


def test_a_child_leaves_the_check_of_its_parent_alone(counter, program):
    def child():
        [(n,)] = program.execute(READ)
        with program:
            program.execute("UPDATE counter SET n = ?", [n + 1])

    program.execute(READ).fetchall()
    with children(child):
        pass
    with pytest.raises(BusySnapshot):
        program.execute(SET)
    assert counter.value == 1


# A BEGIN that fails.


@pytest.mark.parametrize(("end", "value"), [("COMMIT", 1), ("ROLLBACK", 100)])
@pytest.mark.parametrize("reads_again", [False, True])
def test_the_check_outlasts_a_failed_begin(counter, end, value, reads_again):
    program = counter.connect(busy_timeout=0)
    program.execute(READ).fetchall()
    counter.other.execute(f"BEGIN IMMEDIATE; {ADD_ONE}")
    with pytest.raises(Busy):
        program.execute(SET)
    if reads_again:
        assert program.execute(READ).fetchall() == [(0,)]
    counter.other.execute(end)
    if end == "COMMIT":
        with pytest.raises(BusySnapshot):
            program.execute(SET)
    else:
        program.execute(SET)
    program.commit()
    assert counter.value == value


def test_the_version_is_taken_after_the_wait_for_the_lock(counter, program):
    program.execute(READ).fetchall()
    counter.other.execute(f"BEGIN IMMEDIATE; {ADD_ONE}")
    committing = Timer(0.2, counter.other.execute, ["COMMIT"])
    committing.start()
    with pytest.raises(BusySnapshot):
        program.execute(SET)
    committing.join()


def test_a_query_after_a_failed_begin_counts(counter):
    program = counter.connect(busy_timeout=0)
    counter.other.execute(f"BEGIN IMMEDIATE; {ADD_ONE}")
    with pytest.raises(Busy):
        program.execute(SET)
    assert program.execute(READ).fetchall() == [(0,)]
    counter.other.execute("COMMIT")
    with pytest.raises(BusySnapshot):
        program.execute(SET)


def test_a_commit_after_a_failed_write_is_like_that_of_sqlite3(counter, program):
    program.execute(READ).fetchall()
    with pytest.raises(IntegrityError):
        program.execute("INSERT INTO log VALUES (1), (1)")
    program.execute(SET)
    program.commit()
    assert counter.value == 100


# Temporary tables.


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([READ], ["CREATE TEMP TABLE copy (n)", "INSERT INTO copy VALUES (0)"]),
        ([f"CREATE TEMP TABLE copy AS {READ}"], []),
    ],
    ids=["query", "create"],
)
def test_a_temporary_table_hides_no_update(counter, program, before, after):
    for sql in before:
        program.execute(sql)
    counter.other.execute(ADD_ONE)
    for sql in after:
        program.execute(sql)
    with pytest.raises(BusySnapshot):
        program.execute(SET_FROM_COPY)
    program.commit()
    assert counter.value == 1


@pytest.mark.servers(before="1.18.2")  # on later ones, such a write makes other writers wait
def test_a_write_to_a_temporary_table_takes_no_lock_and_hides_no_update(counter, program):
    program.execute("CREATE TEMP TABLE copy (n)")
    program.commit()
    program.execute(f"INSERT INTO temp.copy {READ}")
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(SET_FROM_COPY)


def test_a_temporary_table_may_be_written_to_after_another_clients_commit(counter, program):
    program.execute("CREATE TEMP TABLE copy (n)")
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    program.execute("INSERT INTO COPY VALUES (1)")
    program.rollback()
    assert program.execute("SELECT * FROM copy").fetchall() == []


def test_a_write_through_a_temporary_trigger_is_checked(counter, program):
    program.execute("CREATE TEMP VIEW easy AS SELECT n FROM counter")
    program.execute("CREATE TEMP TRIGGER easy INSTEAD OF UPDATE ON easy BEGIN UPDATE counter SET n = NEW.n; END")
    program.commit()
    program.execute(READ).fetchall()
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute("UPDATE easy SET n = 100")


@pytest.mark.parametrize("sql", ["DROP TABLE main.counter", "UPDATE main.counter SET n = 100"])
def test_a_temporary_table_of_the_same_name_does_not_spare_the_check(counter, program, sql):
    program.execute("CREATE TEMP TABLE copy (n)")
    program.execute("CREATE TEMP TABLE counter (n)")
    program.execute("SELECT n FROM main.counter").fetchall()
    counter.other.execute(ADD_ONE)
    with pytest.raises(BusySnapshot):
        program.execute(sql)


# PRAGMA foreign_keys.


@pytest.mark.parametrize("begin", ["optimistic", "deferred", "immediate"])
@pytest.mark.parametrize("write", ["update", "savepoint"])
def test_the_check_outlasts_a_change_of_foreign_keys(counter, begin, write):
    program = counter.connect(begin=begin)
    program.execute(READ).fetchall()
    program.execute("PRAGMA foreign_keys = OFF")
    assert program.execute("PRAGMA foreign_keys").fetchall() == [(0,)]
    counter.other.execute(ADD_ONE)
    program.execute("SELECT * FROM log").fetchall()
    with pytest.raises(BusySnapshot):
        WRITES[write](program)
    program.commit()
    assert counter.value == 1


# A client that is alone.

DETOURS = {
    "nothing": [],
    "large commit": ["CREATE TABLE big AS SELECT zeroblob(4500000)", "COMMIT", READ],
    "pragma": ["PRAGMA user_version = 7"],
    "foreign keys": ["PRAGMA foreign_keys = OFF"],
    "temporary table": ["CREATE TEMP TABLE copy AS SELECT * FROM counter", "DELETE FROM copy"],
    "new schema": ["CREATE TABLE dated (day DATE)", "COMMIT", "SELECT * FROM dated"],
    "dropped cursor": [MANY_ROWS],
}


@pytest.mark.parametrize("detour", DETOURS)
def test_a_lone_client_is_never_refused(counter, program, detour):
    program.execute(READ).fetchall()
    for sql in DETOURS[detour]:
        program.execute(sql)
    with program:
        program.execute(SET)
    assert counter.value == 100


def test_a_version_that_is_set_after_a_query_is_a_part_of_the_transaction(counter, program):
    program.execute(READ).fetchall()
    program.execute("PRAGMA user_version = 2")
    program.rollback()
    assert program.execute("PRAGMA user_version").fetchall() == [(0,)]
    program.execute(READ).fetchall()
    with counter.connect() as other:
        other.execute(SET)
    with pytest.raises(BusySnapshot):
        program.execute("PRAGMA user_version = 3")


@pytest.mark.servers(since="1.18.3")
def test_a_lone_client_is_not_refused_after_the_padding_of_its_vacuum(counter, program):
    program.execute(READ).fetchall()
    program.execute("VACUUM")
    with program:
        program.execute(SET)
    assert counter.value == 100


def test_a_lone_client_is_not_refused_after_checkpoints_and_snapshots(launcher):
    often = snapshots.launcher(launcher, 8, 8)
    with cluster_in_memory(1, often) as cluster, ExitStack() as stack:
        counter = Counter(cluster, "shop", stack)
        program = counter.connect()
        for number in range(60):
            with program:
                [(n,)] = program.execute(READ)
                time.sleep(0.005)  # a snapshot ends in the background
                program.execute("UPDATE counter SET n = ?", [n + 1])
                program.execute("REPLACE INTO log(rowid, n) VALUES (1, randomblob(?))", [number % 3 * 200_000])
        assert counter.value == 60


def test_clients_that_commit_nothing_refuse_nobody(counter, program):
    program.execute(READ).fetchall()
    counter.other.execute(f"BEGIN IMMEDIATE; {ADD_ONE}; ROLLBACK")
    with counter.connect(exactly_once=True) as reader:
        reader.execute(READ).fetchall()
    with program:
        program.execute(SET)
    assert counter.value == 100


# The cost.


def test_the_check_costs_no_round_trip(counter):
    program = counter.connect()

    def round_trips(*statements):
        costs = []
        for _ in range(5):  # the schema is checked now and then
            before = node_connection(program).requests
            with program:
                for sql in statements:
                    program.execute(sql)
            costs.append(node_connection(program).requests - before)
        return min(costs)

    assert round_trips(READ) == 1
    assert round_trips(READ, READ) == 2
    assert round_trips(READ, ADD_ONE) == 1 + round_trips(ADD_ONE)
