"""How each kind of statement is sent, by its transaction, the settings and the release."""

from itertools import combinations, product

import pytest

from dqshell.driver.quirks.releases import KINDS, NARROW_KINDS
from dqshell.driver.sessions.send_plan import Begin, Commit, Phase, SendPlan, Situation, Wrapping, plan_for, usual_plan
from dqshell.sqltext.statement import Statement
from tests.driver.test_outcome import STATEMENTS, STATES
from tests.driver.test_transaction import opened

OLD = Situation(KINDS[0])  # up to 1.11.1
ALONE = Situation(NARROW_KINDS[0])  # 1.18.3 to 1.18.7, with a single voter
NEW = ALONE._replace(checked=True)  # the same in a cluster
NEWEST = NEW._replace(release=NARROW_KINDS[1])  # from 1.18.8 on

INSERT, RETURNING, ALTER = "INSERT INTO t VALUES (1)", "DELETE FROM t RETURNING a", "ALTER TABLE t ADD b"
WROTE = "BEGIN", INSERT


def but(situation: Situation, *facts: str) -> Situation:
    return situation._replace(**dict.fromkeys(facts, True))  # type: ignore[arg-type]


def once(situation: Situation, *facts: str) -> Situation:
    return but(situation, "exactly_once", *facts)


def plan(sql: str, earlier: tuple[str, ...], situation: Situation) -> SendPlan:
    return plan_for(Statement(sql), opened(*earlier), situation)


# The statement, those before it, and the situation. Then the wrapping, request, begin, commit, first check and phase.
# A dash stands for NONE.
TABLE = [
    # Reads, and what concerns only the connection, get nothing.
    ("SELECT 1", (), once(NEW), "- QUERY - - - HARMLESS"),
    ("PRAGMA cache_size = 5", (), once(NEW), "- EXEC - - - HARMLESS"),
    ("CREATE TEMP TABLE t (a)", (), once(NEW), "- EXEC - - - HARMLESS"),
    # Nor does anything inside the user's transaction.
    (INSERT, ("BEGIN",), once(NEW), "- EXEC - - - HARMLESS"),
    (INSERT, ("BEGIN",), but(NEW, "is_repeated"), "- PREPARED - - - HARMLESS"),
    (RETURNING, ("BEGIN",), NEW, "- QUERY - - - HARMLESS"),
    (ALTER, ("BEGIN",), NEW, "- EXEC - - - HARMLESS"),
    (ALTER, ("BEGIN",), NEWEST, "- QUERY_WITHOUT_ROWS - - - HARMLESS"),
    ("SAVEPOINT a", WROTE, once(NEW), "- EXEC - - - HARMLESS"),
    ("RELEASE a", (*WROTE, "SAVEPOINT a"), once(NEW), "- EXEC - - - HARMLESS"),
    ("ROLLBACK", WROTE, once(NEW), "- EXEC - - - HARMLESS"),
    # A change of rows on its own.
    (INSERT, (), OLD, "- EXEC - ITSELF - COMMITTING"),
    (INSERT, (), Situation(KINDS[1]), "- EXEC - ITSELF - COMMITTING"),
    (INSERT, (), but(OLD, "is_repeated"), "- PREPARED - ITSELF - COMMITTING"),
    (INSERT, (), Situation(KINDS[2]), "TRANSACTION EXEC IN_FRONT BEHIND - COMMITTING"),
    (INSERT, (), ALONE, "TRANSACTION EXEC IN_FRONT BEHIND - COMMITTING"),
    (INSERT, (), but(ALONE, "unsafe"), "- EXEC - ITSELF - COMMITTING"),
    (INSERT, (), NEW, "TRANSACTION EXEC IN_FRONT BEHIND IN_FRONT COMMITTING"),
    (INSERT, (), but(NEW, "has_params", "is_repeated"), "TRANSACTION EXEC IN_FRONT BEHIND IN_FRONT COMMITTING"),
    (INSERT, (), but(NEW, "goes_alone"), "TRANSACTION EXEC IN_FRONT BEHIND IN_FRONT COMMITTING"),
    (INSERT, (), but(NEW, "has_virtual_tables"), "TRANSACTION EXEC IN_FRONT LATER IN_FRONT COMMITTING"),
    (RETURNING, (), ALONE, "TRANSACTION QUERY EARLIER LATER - COMMITTING"),
    (RETURNING, (), NEW, "TRANSACTION QUERY EARLIER LATER QUERY COMMITTING"),
    # Other writes on their own.
    ("CREATE INDEX i ON t (a)", (), ALONE, "- EXEC - ITSELF - COMMITTING"),
    ("CREATE INDEX i ON t (a)", (), NEW, "TRANSACTION EXEC IN_FRONT LATER IN_FRONT COMMITTING"),
    ("DROP TABLE t", (), NEW, "TRANSACTION EXEC IN_FRONT LATER IN_FRONT COMMITTING"),
    ("REINDEX", (), NEW, "TRANSACTION EXEC IN_FRONT LATER IN_FRONT COMMITTING"),
    (ALTER, (), NEW, "TRANSACTION EXEC IN_FRONT LATER IN_FRONT COMMITTING"),
    (ALTER, (), NEWEST, "TRANSACTION QUERY_WITHOUT_ROWS IN_FRONT LATER IN_FRONT COMMITTING"),
    (ALTER, (), Situation(KINDS[-1]), "- QUERY_WITHOUT_ROWS - ITSELF - COMMITTING"),
    ("PRAGMA user_version = 1", (), NEW, "- EXEC - ITSELF - COMMITTING"),
    ("VACUUM", (), once(NEW), "VACUUM EXEC - ITSELF - COMMITTING"),
    ("PRAGMA delete_database", (), once(NEW), "DELETION EXEC IN_FRONT BEHIND - COMMITTING"),
    # The user's BEGIN.
    ("BEGIN", (), ALONE, "- EXEC - - - HARMLESS"),
    ("BEGIN", (), but(NEW, "is_repeated"), "- EXEC - - EARLIER HARMLESS"),
    ("SAVEPOINT a", (), NEW, "- EXEC - - EARLIER HARMLESS"),
    ("BEGIN IMMEDIATE", (), NEW, "- EXEC - - BEHIND HARMLESS"),
    ("BEGIN ?", (), but(NEW, "has_params"), "- EXEC - - - HARMLESS"),
    ("BEGIN", (), once(NEW), "SESSION_ROW EXEC - - EARLIER HARMLESS"),
    # The user's COMMIT.
    ("COMMIT", (), once(NEW), "- EXEC - - - HARMLESS"),
    ("COMMIT", ("BEGIN",), once(NEW), "- EXEC - ITSELF - HARMLESS"),
    ("COMMIT", WROTE, but(NEW, "is_repeated"), "- EXEC - USERS - COMMITTING"),
    ("RELEASE a", ("SAVEPOINT a", INSERT), OLD, "- EXEC - USERS - COMMITTING"),
    ("COMMIT", WROTE, once(NEW), "TOKEN_FIRST EXEC - USERS - HARMLESS"),
    # A write on its own, with a token.
    (INSERT, (), once(OLD), "TOKEN EXEC IN_FRONT BEHIND - HARMLESS"),
    (INSERT, (), once(NEW), "TOKEN EXEC IN_FRONT BEHIND IN_FRONT HARMLESS"),
    (INSERT, (), once(NEW, "has_params"), "TOKEN EXEC EARLIER BEHIND IN_FRONT HARMLESS"),
    (INSERT, (), once(NEW, "has_virtual_tables"), "TOKEN EXEC EARLIER LATER - HARMLESS"),
    (INSERT, (), once(NEW, "goes_alone", "is_repeated"), "TOKEN PREPARED EARLIER LATER - HARMLESS"),
    (f"{INSERT} /* open", (), once(NEW), "TOKEN EXEC EARLIER LATER - HARMLESS"),
    (RETURNING, (), once(NEW), "TOKEN QUERY EARLIER LATER QUERY HARMLESS"),
    (ALTER, (), once(NEW, "has_virtual_tables"), "TOKEN EXEC IN_FRONT BEHIND IN_FRONT HARMLESS"),
    (ALTER, (), once(NEWEST), "TOKEN QUERY_WITHOUT_ROWS EARLIER LATER - HARMLESS"),
    ("PRAGMA user_version = 1", (), once(OLD), "TOKEN EXEC IN_FRONT BEHIND - HARMLESS"),
    ("PRAGMA auto_vacuum = 1", (), once(OLD), "- EXEC - ITSELF - COMMITTING"),
    ("DETACH other", (), once(OLD), "- EXEC - ITSELF - COMMITTING"),
]


@pytest.mark.parametrize(("sql", "earlier", "situation", "expected"), TABLE)
def test_the_table(sql: str, earlier: tuple[str, ...], situation: Situation, expected: str) -> None:
    *decisions, _ = plan(sql, earlier, situation)
    assert " ".join(decision.name for decision in decisions).replace("NONE", "-") == expected  # type: ignore[union-attr]


@pytest.mark.parametrize(
    ("sql", "situation", "holds_lock"),
    [
        (INSERT, OLD, False),
        (INSERT, NEW, False),
        (INSERT, once(NEW), False),
        ("VACUUM", once(NEW), False),
        (INSERT, but(NEW, "has_virtual_tables"), True),
        (INSERT, once(NEW, "has_params"), True),
        (RETURNING, but(ALONE, "unsafe"), True),
    ],
)
def test_the_lock_may_stay_unless_one_request_does_all(sql: str, situation: Situation, holds_lock: bool) -> None:
    assert plan(sql, (), situation).holds_lock == holds_lock


def test_whatever_may_commit_has_a_token_or_leaves_its_outcome_in_doubt() -> None:
    facts = "unsafe", "exactly_once", "has_virtual_tables", "has_params", "is_repeated", "goes_alone"
    situations = [but(base, fact) for base in (OLD, ALONE, NEW, NEWEST, once(NEWEST)) for fact in facts]
    for sql, earlier, situation in product(STATEMENTS, [*STATES, WROTE], situations):
        found = plan(sql, earlier, situation)
        commits = (not earlier and Statement(sql).writes) or (earlier == WROTE and sql in ("COMMIT", "END"))
        has_token = found.wrapping in (Wrapping.TOKEN, Wrapping.TOKEN_FIRST)
        assert commits == (has_token or found.phase is Phase.COMMITTING), (sql, earlier, found)
        assert (found.begin is not Begin.NONE) == (found.commit in (Commit.BEHIND, Commit.LATER)), (sql, found)
        assert not earlier or found.begin is Begin.NONE, (sql, earlier, found)


def test_the_usual_plans_hold_in_any_situation() -> None:
    facts = Situation._fields[1:]
    situations = [but(Situation(kind), *pair) for kind in (*KINDS, *NARROW_KINDS) for pair in combinations(facts, 2)]
    statements = [*STATEMENTS, INSERT, RETURNING, "SELECT 1", "SELECT optimize(t) FROM t"]
    usual = set()
    for statement, earlier in product(map(Statement, statements), [*STATES, WROTE]):
        transaction = opened(*earlier)
        for situation in situations:
            if found := usual_plan(statement, transaction, situation.is_repeated):
                assert found == plan_for(statement, transaction, situation), (statement.sql, earlier, situation)
                usual.add(found.request.name)
    assert usual == {"QUERY", "EXEC", "PREPARED"}
