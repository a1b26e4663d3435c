"""On random schemas, a write has the outcome and the count that it has in SQLite, which runs the same statements.

For more seeds: ./dev campaign outcomes
"""

import os
import re
import sqlite3
from collections import Counter
from contextlib import closing, nullcontext, suppress
from random import Random

import pytest

from dqshell.driver import Session
from dqshell.driver.quirks.releases import LOSES_RETURNING
from dqshell.errors import DatabaseError, IntegrityError, Outcome, Refused
from dqshell.sqltext.side_effects import SideEffects, direct_changes
from dqshell.sqltext.statement import Statement
from tests.driver import random_schemas
from tests.facts import Facts

SEEDS = int(os.environ.get("DQSHELL_TEST_SEEDS", "24"))
TARGETS = [*random_schemas.TABLES, "v"]
STATEMENTS_PER_SCHEMA = 25


def sqlite_with(schema):
    referee = sqlite3.connect(":memory:", isolation_level=None, cached_statements=0)
    referee.execute("PRAGMA foreign_keys = ON")
    for sql in schema:
        referee.execute(sql)
    return referee


def contents(run, with_index):
    tables = [*random_schemas.TABLES, "log", *(["words"] if with_index else [])]
    return sorted(run(" UNION ALL ".join(f"SELECT '{table}', * FROM {table}" for table in tables)).fetchall(), key=repr)


def compare_failure(error, stays, count, in_transaction):
    """Hold what the error says against whether something `stays`, and the `count` of SQLite. Returns the verdict."""
    if said := re.search(r"had changed (\d+) rows? before the error", error.message):
        assert (int(said[1]), error.stays) == (count, True)
        assert error.outcome is (Outcome.NOT_APPLIED if in_transaction else Outcome.APPLIED)
        return "rows stay"
    if "unknown" in error.message:
        assert error.outcome is (Outcome.NOT_APPLIED if in_transaction else Outcome.UNKNOWN)
        return "unknown, and something stays" if stays else "unknown, but nothing stays"
    assert error.outcome is Outcome.NOT_APPLIED
    assert not stays, "it was called not applied"
    return "not applied"


def compare(session, referee, sql, with_index):
    """Run the statement on both. Returns the verdict."""
    before, in_transaction = contents(referee.execute, with_index), referee.in_transaction
    rows = None
    try:
        rows = referee.execute(sql).fetchall()
    except sqlite3.IntegrityError:
        pass
    [(count,)] = referee.execute("SELECT changes()")
    after = contents(referee.execute, with_index)
    if rows is None:
        with pytest.raises(IntegrityError) as caught:
            session.run(sql)
        was_rolled_back = in_transaction and not referee.in_transaction
        verdict = compare_failure(caught.value, after != before and not was_rolled_back, count, in_transaction)
    else:
        result = session.run(sql)
        assert (result.fetchall(), result.rows_affected) == (rows, count)
        with suppress(Refused) if with_index and not in_transaction else nullcontext():  # our COMMIT overwrites it
            assert session.run("SELECT changes()").fetchall() == [(count,)]
        verdict = "applied"
    assert session.transaction.is_open == referee.in_transaction
    assert contents(session.run, with_index) == after
    return verdict


def play(session, seed):
    """Yield the verdict for each statement on one random schema, and remove that schema afterwards."""
    chance = Random(seed)
    with_index = seed % 3 == 0
    schema = random_schemas.schema(chance, with_index=with_index)
    for sql in ["BEGIN", *schema, "COMMIT"]:
        session.run(sql)
    with closing(sqlite_with(schema)) as referee:
        if seed % 4 == 0:
            for one in session.run, referee.execute:
                one("PRAGMA recursive_triggers = ON")
        for _ in range(STATEMENTS_PER_SCHEMA):
            if chance.random() < 0.2:
                control = "ROLLBACK" if referee.in_transaction else "BEGIN"
                session.run(control)
                referee.execute(control)
            sql = random_schemas.statement(chance, TARGETS)
            if chance.random() < 0.2 and not session.kind.may(LOSES_RETURNING):
                sql += " RETURNING 1"
            try:
                yield compare(session, referee, sql, with_index)
            except sqlite3.OperationalError:  # the triggers fire each other without an end
                break
            except AssertionError as failure:
                pytest.fail(f"seed {seed}:\n" + ";\n".join([*schema, sql]) + f"\n{failure}")


def clear(cluster, database):
    with Session(cluster.addresses, database, create=True) as session:
        session.run("PRAGMA foreign_keys = OFF")
        session.run("DROP VIEW IF EXISTS v")
        for table in (*random_schemas.TABLES, "log", "words"):
            session.run(f"DROP TABLE IF EXISTS {table}")


def test_outcomes_and_counts_are_those_of_sqlite(cluster, database):
    verdicts = Counter()
    for seed in range(SEEDS):
        clear(cluster, database)
        with Session(cluster.addresses, database, create=True) as session:
            verdicts.update(play(session, seed))
    print(verdicts)
    assert {"applied", "not applied", "rows stay", "unknown, and something stays"} <= verdicts.keys()
    assert verdicts["unknown, but nothing stays"] < verdicts["not applied"] / 3


def compare_error_at_run_time(session, referee, sql, with_index):
    """Run a statement on both, unless it succeeds or violates a constraint. Returns the verdict.

    What stays depends on the release of SQLite. So the rows of the node judge that, and not those of the referee.
    """
    before = contents(session.run, with_index)
    referee.execute("BEGIN")
    try:
        referee.execute(sql)
    except sqlite3.DatabaseError as error:
        expected = str(error)
    else:
        expected = ""
    referee.rollback()
    if not re.search("malformed JSON|overflow|too big|mismatch", expected):
        return "another end"
    in_transaction = session.transaction.is_open
    with pytest.raises(DatabaseError, match=expected) as caught:
        session.run(sql)
    assert (caught.value.outcome, session.transaction.is_open) == (Outcome.NOT_APPLIED, in_transaction)
    stays = contents(session.run, with_index) != before
    if not caught.value.stays:
        assert not stays, "it was called not applied"
        return "not applied"
    assert in_transaction
    assert caught.value.message == Facts("may stay")
    return "rows stay" if stays else "rows may stay, but none does"


def play_errors_at_run_time(session, seed):
    chance = Random(seed)
    with_index = seed % 3 == 0
    schema = [*random_schemas.schema(chance, with_index=with_index), "INSERT INTO log SELECT * FROM t0"]
    for sql in ["BEGIN", *schema, "COMMIT"]:
        session.run(sql)
    with closing(sqlite_with(schema)) as referee:
        for number in range(STATEMENTS_PER_SCHEMA):
            sql = random_schemas.failing_statement(chance, [*TARGETS, "log", "log", *["words"] * with_index])
            if number % 5:
                session.run("BEGIN")
            try:
                yield compare_error_at_run_time(session, referee, sql, with_index)
            except AssertionError as failure:
                pytest.fail(f"seed {seed}:\n" + ";\n".join([*schema, sql]) + f"\n{failure}")
            if number % 5:
                session.run("ROLLBACK")


def test_an_error_at_run_time_says_whether_rows_may_stay(cluster, database):
    verdicts = Counter()
    for seed in range(SEEDS // 2):
        clear(cluster, database)
        with Session(cluster.addresses, database, create=True, exactly_once=seed % 4 == 1) as session:
            verdicts.update(play_errors_at_run_time(session, seed))
    print(verdicts)
    assert {"not applied", "rows stay"} <= verdicts.keys()


@pytest.mark.parametrize("reads_all", [False, True])
def test_each_table_that_sqlite_may_write_to_is_reached(reads_all):
    """While SQLite compiles a statement, it names each write to its authorizer, also those of triggers and keys."""
    events = {sqlite3.SQLITE_INSERT: "INSERT", sqlite3.SQLITE_UPDATE: "UPDATE", sqlite3.SQLITE_DELETE: "DELETE"}
    compiled, indirect = set(), 0

    def note(action, table, *_):
        if action in events and not table.startswith("sqlite_"):
            compiled.add((table, events[action]))
        return sqlite3.SQLITE_OK

    for seed in range(5 * SEEDS):
        chance = Random(seed)
        with closing(sqlite_with(random_schemas.schema(chance))) as referee:
            referee.execute("PRAGMA recursive_triggers = ON")
            referee.set_authorizer(note)
            effects = SideEffects(["main"], "dqshell_")

            def ask(sql, referee=referee):
                return referee.execute(sql).fetchall()

            if reads_all:
                effects.read_all(ask)
            for _ in range(5):
                statement = Statement(random_schemas.statement(chance, TARGETS))
                reached = effects.reached_by(direct_changes(statement, statement.target.name), ask)
                compiled.clear()
                referee.execute(f"EXPLAIN {statement.sql}").fetchall()
                assert compiled <= {(change.table, change.event) for change in reached}, (seed, statement.sql)
                indirect += len(compiled) > 2
    assert indirect > SEEDS
