"""When a new leader counts as stuck, how a transfer waits for writers, and what a test write shows."""

from __future__ import annotations

import re

import pytest

from dqshell import errors
from dqshell.cluster.policy import Policy
from dqshell.cluster.target import Target
from dqshell.cluster.transfer_guards import between_writes, is_stuck, must_not_lead_again
from dqshell.cluster.write_probe import TABLE, has_database, needs_own_database, prove_write, wait_until_caught_up
from dqshell.driver import Connection, Network
from dqshell.driver.node.restart_marker import RestartMark, split_weight
from dqshell.driver.quirks.releases import KINDS
from tests.cluster.views import voters
from tests.driver.simulated import (
    BUSY,
    CRASH,
    CTRL_C,
    DROPPED,
    FROZEN,
    LEADERSHIP_LOST,
    N1,
    N2,
    N3,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    SYNTAX,
    V1_18_1,
    V1_18_2,
)
from tests.facts import Facts

CLOSES = CRASH.but(deposes=False)


@pytest.fixture(autouse=True)
def _database_exists(sim):
    sim.sqlite.execute("PRAGMA user_version = 7")


def databases(sim):
    return sorted(path.name for path in sim.directory.iterdir() if "-" not in path.name)


def tables(sim):
    return [name for (name,) in sim.sqlite.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]


def upgrade_only(node, kind, sim, monkeypatch):
    """The other nodes stay on the oldest release."""
    connect = Network.connect

    def connect_to_its_kind(network, address, *arguments, **options):
        sim.kind = kind if address == node else OLDEST
        return connect(network, address, *arguments, **options)

    monkeypatch.setattr(Network, "connect", connect_to_its_kind)


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_only_a_node_on_1_18_2_must_not_lead_again(sim, kind):
    sim.kind, sim.down = kind, {N2}
    assert (must_not_lead_again(N1, sim.network), must_not_lead_again(N2, sim.network)) == (kind is V1_18_2, False)


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_transfer_holds_the_write_lock_except_where_it_would_stay_open(sim, kind):
    sim.kind = kind
    sim.fail("BEGIN IMMEDIATE", BUSY, BUSY)
    with between_writes(N1, "db", sim.network, sim.told):
        assert (sim.is_locked, sim.count("BEGIN IMMEDIATE"), len(sim.clock.pauses)) == (kind is not V1_18_2, 3, 2)
    assert (sim.is_locked, sim.told.notices) == (False, [])


def test_a_transfer_goes_on_after_five_seconds_of_another_transaction(sim):
    sim.kind = V1_18_2
    sim.fail("BEGIN IMMEDIATE", *[BUSY.but(then=lambda: sim.clock.sleep(1))] * 9)
    with between_writes(N1, "db", sim.network, sim.told):
        assert (round(sim.clock.elapsed), sim.told.notices, sim.count("ROLLBACK")) == (5, [Facts("db")], 0)


@pytest.mark.parametrize("database", ["", "db"])
def test_a_transfer_does_without_the_lock_if_it_has_no_database_or_cannot_get_it(sim, database):
    sim.fail("BEGIN IMMEDIATE", CRASH)
    with between_writes(N1, database, sim.network, sim.told):
        assert (sim.count("OPEN"), sim.is_locked) == (bool(database), False)


def test_an_error_of_the_transfer_is_not_swallowed_and_releases_the_lock(sim):
    with pytest.raises(errors.NotLeader), between_writes(N1, "db", sim.network, sim.told):
        raise errors.NotLeader("no")
    assert not sim.is_locked


@pytest.mark.parametrize(
    ("kind", "request_", "faults", "expected"),
    [
        (NEWEST, "SELECT 1", [], False),
        (NEWEST, "SELECT 1", [STUCK], True),
        (NEWEST, "SELECT 1", [FROZEN], False),
        (NEWEST, "SELECT 1", [DROPPED, STUCK], False),
        (NEWEST, "SELECT 1", [NOT_LEADER.but(deposes=False), STUCK], False),
        (NEWEST, "SELECT 1", [CLOSES], False),
        (NEWEST, "SELECT 1", [CLOSES, STUCK], True),
        (NEWEST, "SELECT 1", [CLOSES, CLOSES], True),
        (NEWEST, "SELECT 1", [CLOSES, CRASH], False),
        (V1_18_2, "BEGIN", [], False),
        (V1_18_2, "BEGIN", [BUSY] * 9, False),
        (V1_18_2, "BEGIN", [DROPPED, DROPPED], False),
        (V1_18_2, "OPEN", [CLOSES], False),
        (V1_18_2, "OPEN", [CLOSES, CLOSES], True),
        (V1_18_1, "OPEN", [CLOSES, CLOSES], False),
        (OLDEST, "SELECT 1", [STUCK], False),
    ],
)
def test_a_leader_is_stuck_and_marked_only_if_it_is_to_blame(sim, kind, request_, faults, expected):
    sim.kind = kind
    sim.fail(request_, *faults)
    assert is_stuck(N1, sim.members, sim.network, Policy(database="db")) is expected
    assert split_weight(sim.weights.get(N1, 0))[1] is (RestartMark.CUT_RESULT if expected else None)
    assert (databases(sim), sim.count("delete_database"), sim.is_locked) == (["db"], 0, False)


def test_a_leader_is_judged_by_its_own_release(sim, monkeypatch):
    upgrade_only(N2, NEWEST, sim, monkeypatch)
    sim.leader = N2
    sim.fail("SELECT 1", STUCK)
    assert is_stuck(N2, sim.members, sim.network, Policy(database="db"))


def test_a_leader_that_does_not_answer_at_all_is_not_stuck(sim):
    sim.kind = NEWEST
    sim.fail("SELECT 1", STUCK.but(then=lambda: sim.down.add(N1)))
    assert [is_stuck(N1, sim.members, sim.network, Policy()) for _ in range(2)] == [False, False]


class Known:
    """The names of databases that were seen, of which "gone" is not known to exist."""

    def names(self, members):
        return ["gone", "db", "other"]

    def has(self, name, members):
        return name != "gone"


@pytest.mark.parametrize("is_locked", [False, True])
def test_on_1_18_2_one_database_that_stays_locked_is_enough(sim, is_locked):
    sim.kind, sim.network.timeout = V1_18_2, 0.05
    sim.connect("other").execute("BEGIN IMMEDIATE" if is_locked else "SELECT 1")
    assert is_stuck(N1, sim.members, sim.network, Policy(databases=Known())) is is_locked
    assert (databases(sim), sim.count("ROLLBACK"), sim.clock.elapsed < 0.06) == (["db", "other"], 2 - is_locked, True)


def test_a_newer_leader_is_asked_in_the_first_database_that_exists(sim):
    sim.kind = NEWEST
    is_stuck(N1, sim.members, sim.network, Policy(databases=Known()))
    assert [request for _, request in sim.requests if "OPEN" in request] == ["OPEN db"]


@pytest.mark.parametrize("fault", [None, CLOSES])
def test_a_database_that_was_made_for_the_question_is_deleted_if_possible(sim, fault):
    sim.kind = NEWEST
    sim.fail("delete_database", fault)
    assert not is_stuck(N1, sim.members, sim.network, Policy())
    assert (sim.count("SELECT 1"), len(databases(sim))) == (1, 2 if fault else 1)


# Test writes.


def problem_of(sim, database="db", readonly=False, view=None):
    return prove_write(database, view or voters(3).view, Target([N1], sim.network), sim.told, readonly)[1]


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_test_write_is_committed_and_changes_nothing(sim, kind):
    sim.kind = kind
    assert (problem_of(sim), sim.count("user_version = 7"), sim.count("COMMIT")) == ("", 1, 1)
    assert (sim.sqlite.execute("PRAGMA user_version").fetchall(), tables(sim)) == ([(7,)], ["t"])
    assert (sim.count("DUMP") > 0) == (kind is V1_18_1)


def test_a_test_write_reads_the_version_only_when_it_has_the_lock(sim):
    sim.fail("BEGIN IMMEDIATE", BUSY.but(then=lambda: sim.sqlite.execute("PRAGMA user_version = 8")))
    assert (problem_of(sim), sim.sqlite.execute("PRAGMA user_version").fetchall()) == ("", [(8,)])


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST.but(runs=True), NOT_LEADER, STUCK])
def test_a_test_write_whose_commit_is_not_confirmed_is_a_problem(sim, fault):
    sim.fail("COMMIT", fault)
    assert (problem_of(sim), sim.clock.elapsed < 16) == (Facts("db"), True)


def test_a_test_write_without_a_leader_is_a_problem(sim):
    sim.fail("BEGIN IMMEDIATE", CRASH.but(then=lambda: sim.down.update([N1, N2, N3])))
    target = Target([N1], sim.network, wait=0)
    assert prove_write("db", voters(3).view, target, sim.told, False)[1] == Facts("no write", "db")


def test_a_test_write_starts_at_the_given_node_if_no_leader_is_known(sim):
    cluster = voters(3)
    cluster.nodes[0].is_leader = False
    assert (problem_of(sim, view=cluster.view), sim.count("COMMIT")) == ("", 1)


def test_a_test_write_tells_how_long_the_write_took_without_the_time_to_connect(sim):
    sim.kind = V1_18_1
    sim.fail("DUMP", SYNTAX.but(then=lambda: sim.clock.sleep(3)))
    sim.fail("BEGIN IMMEDIATE", BUSY.but(then=lambda: sim.clock.sleep(2)))
    assert prove_write("db", voters(3).view, Target([N1], sim.network), sim.told, False) == (pytest.approx(2005), "")


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_lock_is_a_problem_that_names_the_leader_if_it_may_need_a_restart(sim, kind):
    sim.kind = kind
    sim.sqlite.execute("BEGIN IMMEDIATE")
    problem = prove_write("db", voters(3).view, Target([N2], sim.network), sim.told, False)[1]
    assert (problem, N1 in problem) == (Facts("db", 5), kind in (V1_18_2, NEWEST))
    assert ("hide" in problem) == (kind is V1_18_2)
    assert problem.lower() == Facts("transfer the leadership")


@pytest.mark.parametrize(("database", "readonly"), [("missing", False), ("db", True)])
@pytest.mark.parametrize("kind", [OLDEST, V1_18_1], ids=str)
def test_no_test_write_goes_to_a_missing_database_or_from_a_read_only_session(sim, kind, database, readonly):
    sim.kind = kind
    with pytest.raises(errors.Refused):
        problem_of(sim, database, readonly)
    assert (sim.count("user_version ="), sim.count("OPEN missing") if kind is V1_18_1 else 0) == (0, 0)


def test_the_release_of_the_leader_decides_whether_opening_is_a_risk(sim, monkeypatch):
    upgrade_only(N1, V1_18_1, sim, monkeypatch)
    prove_write("db", voters(3).view, Target([N2], sim.network), sim.told, False)
    assert sim.count("DUMP") > 0


def test_where_opening_is_a_risk_a_follower_that_answers_is_asked_for_the_database(sim):
    sim.kind, sim.down = V1_18_1, {N2}
    cluster = voters(3)
    cluster.kill(2)
    cluster.nodes.insert(0, cluster.stranger("other.invalid:1"))
    assert problem_of(sim, view=cluster.view) == ""
    assert {node for node, request in sim.requests if "DUMP" in request} == {N3}


def test_the_newest_servers_are_asked_for_a_database_only_if_they_lead(sim):
    sim.kind = NEWEST
    assert [has_database("db", nodes, sim.network) for nodes in ([N2], [N2, N1])] == [False, True]
    with pytest.raises(errors.EndangersServer):
        has_database("db-wal", [N1], sim.network)


def catch_up(sim, readonly=False, wait=15.0):
    wait_until_caught_up(N2, "db", Target([N1], sim.network, wait), sim.told, readonly)


@pytest.mark.parametrize("kind", [OLDEST, V1_18_2, NEWEST], ids=str)
def test_a_node_has_caught_up_when_its_own_copy_has_the_test_table(sim, kind):
    sim.kind, sim.behind[N2] = kind, 3
    catch_up(sim)
    assert [node for node, request in sim.requests if "DUMP" in request] == [N2] * 4
    assert (sim.count("DUMP db") == 0, tables(sim), databases(sim)) == (kind is NEWEST, ["t"], ["db"])
    assert (sim.told.notices, sim.told.waits[-1]) == ([], "")


@pytest.mark.parametrize("is_down", [False, True])
def test_a_node_that_does_not_catch_up_times_out_and_leaves_no_table(sim, is_down):
    sim.behind[N2] = 999
    sim.down = {N2} if is_down else set()
    with pytest.raises(errors.TimedOut) as caught:
        catch_up(sim)
    assert (round(sim.clock.elapsed), tables(sim), "refused" in caught.value.reason) == (15, ["t"], is_down)


def test_the_table_of_an_earlier_test_write_does_not_show_that_a_node_has_caught_up(sim, monkeypatch):
    old_copy = f"CREATE TABLE {TABLE}{'0' * 32} (x)".encode()
    monkeypatch.setattr(Connection, "dump", lambda *_: [old_copy])
    sim.kind = OLDEST
    with pytest.raises(errors.TimedOut):
        catch_up(sim)


@pytest.mark.parametrize(("wait", "rest"), [(60, 10), (5, 3)])
def test_a_node_gets_five_times_as_long_to_rest_as_its_copy_took(sim, wait, rest):
    sim.fail("DUMP", SYNTAX.but(then=lambda: sim.clock.sleep(2)))
    catch_up(sim, wait=wait)
    assert round(max(sim.clock.pauses)) == rest


@pytest.mark.parametrize(("wait", "seconds"), [(1, 5), (30, 30)])
def test_a_node_gets_the_rest_of_the_wait_for_a_copy_but_at_least_the_timeout(sim, wait, seconds):
    sim.fail("DUMP", STUCK)
    with pytest.raises(errors.TimedOut):
        catch_up(sim, wait=wait)
    assert (round(sim.clock.elapsed), sim.count("DUMP")) == (seconds, 1)


def test_a_node_that_dies_of_a_copy_is_not_asked_again(sim):
    sim.fail("DUMP", CLOSES)
    with pytest.raises(errors.ReadCutOff):
        catch_up(sim)
    assert (sim.count("DUMP"), tables(sim)) == (1, ["t"])


def test_a_node_that_comes_back_with_a_newer_server_gets_no_request_for_a_copy(sim, monkeypatch):
    sim.fail("DUMP", SYNTAX.but(then=lambda: upgrade_only(N2, NEWEST, sim, monkeypatch)))
    with pytest.raises(errors.Refused):
        catch_up(sim)
    assert sim.count("DUMP") == 1


@pytest.mark.parametrize("upgraded", [N1, N2])
def test_a_node_that_answers_tells_its_own_release(sim, monkeypatch, upgraded):
    upgrade_only(upgraded, NEWEST, sim, monkeypatch)
    assert needs_own_database(N2, Target([N1], sim.network)) is (upgraded == N2)


@pytest.mark.parametrize(("down", "expected"), [([], True), ([N2], True), ([N1], True), ([N1, N2], False)])
def test_another_node_tells_the_release_of_one_that_is_down(sim, down, expected):
    sim.kind, sim.down = NEWEST, set(down)
    assert needs_own_database(N2, Target([N1], sim.network)) is expected


@pytest.mark.parametrize(("timeout", "seconds"), [(5, 2), (1, 1)])
def test_a_node_gets_at_most_two_seconds_to_tell_its_release(sim, monkeypatch, timeout, seconds):
    sim.network.timeout, connect, timeouts = timeout, Network.connect, []
    monkeypatch.setattr(Network, "connect", lambda self, node, limit: timeouts.append(limit) or connect(self, node))
    needs_own_database(N2, Target([N1], sim.network))
    assert timeouts == [seconds]


def test_our_own_tables_and_databases_get_random_names_and_need_no_consent(sim):
    sim.kind = NEWEST
    sim.told.creates = lambda *_: pytest.fail("the user is asked")
    for _ in range(2):
        catch_up(sim)
        is_stuck(N1, sim.members, sim.network, Policy())
    names = set(re.findall(r"dqshell_(undrain|probe)_([0-9a-f]+)", str(sim.requests)))
    assert sorted((kind, 4 * len(digits)) for kind, digits in names) == [("probe", 64)] * 2 + [("undrain", 128)] * 4


def test_a_read_only_session_makes_no_test_table(sim):
    with pytest.raises(errors.Refused):
        catch_up(sim, readonly=True)
    assert (sim.count(TABLE), sim.told.notices) == (0, [])


@pytest.mark.parametrize(
    ("faults", "expected", "drops"),
    [
        ([LEADERSHIP_LOST.but(runs=True)], None, 1),
        ([SYNTAX], errors.ProgrammingError, 0),
        ([LEADERSHIP_LOST.but(runs=True), SYNTAX], errors.ProgrammingError, 1),
        ([CTRL_C.but(runs=True)], errors.Abandoned, 1),
    ],
)
def test_a_test_table_is_dropped_if_it_may_have_been_made(sim, faults, expected, drops):
    sim.fail("CREATE TABLE", *faults)
    if expected:
        with pytest.raises(expected):
            catch_up(sim)
    else:
        catch_up(sim)
    assert (sim.count("DROP TABLE"), tables(sim)) == (drops, ["t"])


@pytest.mark.parametrize(
    ("faults", "is_left"), [([LEADERSHIP_LOST] * 4, False), ([LEADERSHIP_LOST] * 5, True), ([SYNTAX], True)]
)
def test_the_user_is_told_of_a_test_table_that_could_not_be_dropped(sim, faults, is_left):
    sim.fail("DROP TABLE", *faults)
    catch_up(sim)
    left = tables(sim)[1:]
    assert ([notice for notice in sim.told.notices if TABLE in notice], len(left)) == (list(map(Facts, left)), is_left)
