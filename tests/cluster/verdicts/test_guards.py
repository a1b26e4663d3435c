"""When a new leader counts as stuck, which databases may be opened, and what a test write shows."""

from contextlib import suppress

import pytest

from dqshell import errors
from dqshell.cluster.leadership.transfer_guards import is_stuck, must_not_lead_again
from dqshell.cluster.planning.known_databases import databases_to_lock, has_database, known_databases
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.readiness.write_probe import prove_write
from dqshell.cluster.status.target import Target
from dqshell.driver import Network
from dqshell.driver.quirks.releases import HANGS_ON_CUT_RESULTS, KEEPS_TRANSACTIONS, KINDS
from dqshell.driver.quirks.restart_marker import RestartMark, split_weight
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.errors.classes import EndangersServer
from tests.cluster.views import voters
from tests.driver.simulated import (
    BUSY,
    CRASH,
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
        (V1_18_2, "BEGIN", [STUCK], True),  # the node's own busy timeout is longer than we wait
        (V1_18_2, "BEGIN", [FROZEN], False),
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
    assert is_stuck(N1, ["db"], sim.network, sim.told) is expected
    assert split_weight(sim.weights.get(N1, 0))[1] is (RestartMark.CUT_RESULT if expected else None)
    assert (databases(sim), sim.count("delete_database"), sim.is_locked) == (["db"], 0, False)


def test_a_leader_is_judged_by_its_own_release(sim, monkeypatch):
    upgrade_only(N2, NEWEST, sim, monkeypatch)
    sim.leader = N2
    sim.fail("SELECT 1", STUCK)
    assert is_stuck(N2, ["db"], sim.network, sim.told)


def test_a_leader_that_does_not_answer_at_all_is_not_stuck(sim):
    sim.kind = NEWEST
    sim.fail("SELECT 1", STUCK.but(then=lambda: sim.down.add(N1)))
    assert [is_stuck(N1, ["db"], sim.network, sim.told) for _ in range(2)] == [False, False]


@pytest.mark.parametrize("is_locked", [False, True])
def test_on_1_18_2_one_database_that_stays_locked_is_enough(sim, is_locked):
    sim.kind, sim.network.timeout = V1_18_2, 0.05
    sim.connect("other").execute("BEGIN IMMEDIATE" if is_locked else "SELECT 1")
    assert is_stuck(N1, ["db", "other"], sim.network, sim.told) is is_locked
    assert (databases(sim), sim.count("ROLLBACK"), sim.clock.elapsed < 0.06) == (["db", "other"], 2 - is_locked, True)


def test_on_1_18_2_a_leader_that_commits_for_others_is_not_stuck(sim):
    def commit():
        sim.sqlite.execute("INSERT INTO t VALUES (1)")
        sim.clock.sleep(6)

    sim.kind = V1_18_2
    sim.fail("BEGIN", BUSY.but(then=commit))
    assert not is_stuck(N1, ["db"], sim.network, sim.told)


def test_on_1_18_2_a_long_transaction_on_the_new_leader_may_end(sim):
    sim.kind = V1_18_2
    sim.fail("BEGIN", BUSY.but(then=lambda: sim.clock.sleep(8)))
    assert not is_stuck(N1, ["db"], sim.network, sim.told, wait=15)


def test_only_databases_of_this_very_cluster_are_opened_unasked(sim, tmp_path):
    view, known = voters(3).view, Databases(str(tmp_path / "known-databases"))
    members = view.leader.members
    for name, seen_with in ("older", members), ("db", members), ("foreign", members[:1]):
        known.add(name, seen_with)
    assert known_databases(view, sim.network, Policy(databases=known)) == ["db", "older"]
    assert known_databases(view, sim.network, Policy(databases=known, database="typo")) == []
    assert databases_to_lock(view, sim.network, Policy(databases=known, database="older")) == ["older", "db"]
    assert databases_to_lock(view, sim.network, Policy(databases=known, database="typo")) is None
    assert databases_to_lock(view, sim.network, Policy()) is None
    assert sim.count("OPEN") == 0


# Test writes.


def problem_of(sim, database="db", readonly=False, view=None):
    return prove_write(
        database, view or voters(3).view, Target([N1], sim.network), sim.told, readonly, Databases("/dev/null")
    )[1]


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_test_write_is_committed_and_changes_nothing(sim, kind):
    sim.kind = kind
    assert (problem_of(sim), sim.count("user_version = 7"), sim.count("COMMIT")) == ("", 1, 1)
    assert (sim.sqlite.execute("PRAGMA user_version").fetchall(), tables(sim)) == ([(7,)], ["t"])
    assert (sim.count("DUMP") > 0) == (kind in (OLDEST, V1_18_1, V1_18_2))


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
    assert prove_write("db", voters(3).view, target, sim.told, False, Databases("/dev/null"))[1] == Facts(
        "no write", "db"
    )


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_lock_is_a_problem_that_names_the_leader_if_it_may_need_a_restart(sim, kind):
    sim.kind = kind
    sim.sqlite.execute("BEGIN IMMEDIATE")
    problem = prove_write("db", voters(3).view, Target([N2], sim.network), sim.told, False, Databases("/dev/null"))[1]
    assert (problem, f"restart {N1}" in problem) == (Facts("db", 5), kind.may(HANGS_ON_CUT_RESULTS, KEEPS_TRANSACTIONS))
    assert ("hide" in problem) == ("Do not transfer" in problem) == (kind is V1_18_2)
    assert problem == Facts(f"restart {N1}" if kind is V1_18_2 else "transfer the leadership")


@pytest.mark.parametrize(("database", "readonly"), [("missing", False), ("db", True)])
@pytest.mark.parametrize("kind", [OLDEST, V1_18_1], ids=str)
def test_no_test_write_goes_to_a_missing_database_or_from_a_read_only_session(sim, kind, database, readonly):
    sim.kind = kind
    with pytest.raises(errors.Refused):
        problem_of(sim, database, readonly)
    assert (sim.count("user_version ="), sim.count("OPEN missing")) == (0, 0)


def test_where_opening_is_a_risk_a_follower_that_answers_is_asked_for_the_database(sim):
    sim.kind, sim.down = V1_18_1, {N2}
    cluster = voters(3)
    cluster.kill(2)
    cluster.nodes.insert(0, cluster.stranger("other.invalid:1"))
    assert problem_of(sim, view=cluster.view) == ""
    assert {node for node, request in sim.requests if "DUMP" in request} == {N3}


def test_the_newest_servers_are_asked_for_a_database_only_if_they_lead(sim):
    sim.kind = NEWEST
    assert has_database("db", voters(3).view, sim.network)
    assert {node for node, request in sim.requests if request.endswith(" db")} == {N1}
    with pytest.raises(EndangersServer):
        has_database("db-wal", voters(3).view, sim.network)


def test_a_newer_leader_does_not_open_a_missing_database_that_would_harm_its_followers(sim, monkeypatch):
    upgrade_only(N1, NEWEST, sim, monkeypatch)
    sim.down = {N3}  # so it may run any release
    with pytest.raises(errors.Refused):
        problem_of(sim, "missing")
    assert databases(sim) == ["db"]


def test_an_only_voter_is_not_told_to_transfer_the_leadership(sim):
    sim.sqlite.execute("BEGIN IMMEDIATE")
    problem = problem_of(sim, view=voters(1).view)
    assert (problem, "transfer" in problem.lower()) == (Facts(f"restart {N1}"), False)


@pytest.mark.parametrize("has_leader", [False, True])
@pytest.mark.parametrize("database", ["db", "missing"])
def test_a_test_write_checks_the_name_and_remembers_it(sim, tmp_path, has_leader, database):
    sim.kind, cluster = V1_18_1, voters(3)
    cluster.nodes[0].is_leader = has_leader
    known = Databases(str(tmp_path / "known-databases"))
    sim.fail("COMMIT", LEADERSHIP_LOST)
    with suppress(errors.Refused):
        prove_write(database, cluster.view, Target([N1], sim.network), sim.told, False, known)
    exists = database == "db"
    assert (sim.count("COMMIT"), sim.count("OPEN missing"), known.has_anywhere(database)) == (exists, 0, exists)
