"""A release that mends one flaw ends the guards against that flaw, and no others.

Each function with @guard does something on simulated nodes, and returns whether dqshell has protected them.
"""

from contextlib import suppress
from functools import partial
from types import SimpleNamespace

import pytest

from dqshell.cluster.leadership.old_leader import TransferWithheld, protecting
from dqshell.cluster.leadership.transfer_guards import is_stuck, must_not_lead_again
from dqshell.cluster.membership.member_change import MemberChange
from dqshell.cluster.planning.plan import AssignStep
from dqshell.cluster.planning.policy import Policy
from dqshell.cluster.status.stall import with_cure
from dqshell.cluster.status.target import Target
from dqshell.driver import VOTER, Limits
from dqshell.driver.quirks.lost_locks import needs_restart
from dqshell.driver.quirks.releases import KINDS, NARROW_KINDS, identify
from dqshell.driver.routing.databases import found_by, may_confuse
from dqshell.driver.routing.member_releases import check_members, risk_of_another_database
from dqshell.driver.sessions import large_loads
from dqshell.errors import Error, Outcome
from dqshell.errors.classes import EndangersServer
from dqshell.node_data.inspection.inspect import check_format
from dqshell.sqltext.statement import Statement
from dqshell.tools.import_export.nul_texts import WholeTexts
from dqshell.wire.messages import Failure
from tests.cluster.views import voters
from tests.driver.kinds import FLAWS
from tests.driver.simulated import LEADERSHIP_LOST, N1, N2, NEWEST, OLDEST, V1_18_1, V1_18_2, V1_18_8, Fault
from tests.driver.verdicts.test_failures import INSERT, MANY_ROWS, SELECT, failure
from tests.driver.verdicts.test_lost_commits import is_marked
from tests.driver.verdicts.test_slow_readers import is_sending
from tests.driver.verdicts.test_unwanted_results import close_during_result, interrupt

GUARDS = {}
OPEN_QUERIES = "HANGS_ON_CUT_RESULTS", "DIES_OF_READERS", "WAITS_FOR_STATEMENTS"  # see releases.needs_cleanup


def guard(kind, *flaws):
    """On this kind of server, the guard is needed as long as one of these flaws remains."""

    def register(function):
        GUARDS[function.__name__] = function, kind, set(flaws)
        return function

    return register


def is_refused(sim, sql):
    try:
        sim.session(sql)
    except EndangersServer:
        return True
    return False


def is_withheld(sim, policy):
    target = Target([N1], sim.network)
    with suppress(TransferWithheld), protecting(voters(3).view, sim.kind, target, sim.told, policy, is_optional=True):
        return False
    return True


@guard(NEWEST, *OPEN_QUERIES)
def reads_ahead_of_a_slow_program(sim):
    session = sim.session()
    _kept = session.run(MANY_ROWS)
    sim.threads.run_for(0.4)
    return not is_sending(sim)


@guard(NEWEST, *OPEN_QUERIES)
def reads_a_result_to_its_end(sim):
    close_during_result(sim, sim.session())
    return not sim.was_cut


@guard(NEWEST, *OPEN_QUERIES)
def reads_a_result_to_its_end_without_a_session(sim):
    with sim.network.connect(N1) as connection:
        identify(connection)
        connection.open("db")
        _kept = connection.query(MANY_ROWS)
    return not sim.was_cut


@guard(NEWEST, *OPEN_QUERIES)
def sends_no_recursive_query_ahead(sim):
    sim.session(SELECT).run(SELECT, behind=[Statement(MANY_ROWS)]).fetchall()
    return not sim.count(MANY_ROWS)


@guard(NEWEST, "WAITS_FOR_STATEMENTS")
def spares_a_leader_that_runs_an_interrupted_query(sim):
    sim.told.works_on = True
    interrupt(sim, sim.session(), SELECT, 2)
    return is_withheld(sim, Policy(existing=["db"]))


@guard(NEWEST, "KEEPS_LOST_COMMITS")
def hands_over_only_between_commits(sim):
    return is_withheld(sim, Policy())


@guard(NEWEST, "HANGS_ON_CUT_RESULTS")
def checks_that_a_new_leader_serves(sim):
    is_stuck(N1, ["db"], sim.network, sim.told)
    return sim.count("OPEN db")


@guard(NEWEST, "DIES_OF_READERS")
def watches_an_idle_reader(sim):
    return sim.session("BEGIN", SELECT, limits=Limits()).keeper.idle.may_expire


@guard(NEWEST, *OPEN_QUERIES)
def ends_a_query_before_it_is_suspended(sim):
    session = sim.session()
    _kept = session.run(MANY_ROWS)
    return session.keeper.is_reading


@guard(NEWEST, "DIES_OF_READERS")
def warns_of_a_large_load(sim):
    return sim.session().load.take_warning(1 << 30)


@guard(V1_18_8, "REFUSES_CHECKING_ALTER")
def sends_an_alter_as_a_query(sim):
    with suppress(Error):
        sim.session().run("ALTER TABLE t ADD b CHECK (b > 0)")
        return True
    return False


@guard(NEWEST, "BEGINS_WRITES_WITH_ROWS")
def doubts_a_write_that_has_yielded_rows(sim):
    session = sim.session()
    sim.fail(INSERT, Fault(Failure(1, "rows yielded when none expected for EXEC request")))
    return failure(session, INSERT).outcome is Outcome.UNKNOWN


@guard(NEWEST, "QUEUES_LATER_WRITES")
def takes_the_lock_for_its_triggers(sim):
    sim.session("CREATE TABLE d (at DATE)").run("INSERT INTO d VALUES (1)")
    return sim.count("BEGIN IMMEDIATE;CREATE TEMP TRIGGER")


@guard(NEWEST, "KEEPS_LOST_COMMITS")
def marks_a_node_that_lost_a_large_commit(sim):
    session = sim.session()
    sim.fail("COMMIT", None, LEADERSHIP_LOST)
    with suppress(Error):
        session.run("INSERT INTO t VALUES (zeroblob(500000))")
    return is_marked(sim)


@guard(NEWEST, "KEEPS_LOCK_AFTER_FAIL", "KEEPS_LOST_COMMITS")
def wraps_a_write_in_a_transaction(sim):
    sim.session().run(INSERT)
    return sim.count("BEGIN IMMEDIATE")


@guard(NEWEST, "CRASHES_ON_DUMP")
def looks_a_name_up_without_a_copy(sim):
    assert [found_by(name, N1, sim.network, leads=True) for name in ("db", "missing")] == ["db", ""]
    return not sim.count("DUMP")


@guard(NEWEST, "REFUSES_LARGE_MESSAGES")
def names_the_limit_for_a_new_node(sim):
    return (
        "500 MiB"
        in MemberChange(AssignStep(2, N2, VOTER), Target([N1], sim.network), sim.told, lambda _: None)._about_the_data()
    )


@guard(NEWEST, "STALLS_AFTER_RESTART")
def advises_the_restart_of_a_stalled_voter(sim):
    cluster = voters(3)
    node = cluster.nodes[1]
    node.named_leader, node.release = "", sim.kind
    return with_cure(cluster.view, node)


def is_unfit(**snapshot):
    return any(is_here for _, is_here in check_format(SimpleNamespace(file="s", **snapshot), "1.18.3", True))


@guard(NEWEST, "ABORTS_ON_WAL")
def reports_a_snapshot_with_a_wal(_sim):
    return is_unfit(wal=True, compressed=True)


@guard(NEWEST, "READS_ONE_COMPRESSION")
def reports_an_uncompressed_snapshot(_sim):
    return is_unfit(wal=False, compressed=False)


@guard(V1_18_2, "KEEPS_TRANSACTIONS", "MIXES_PAGES")
def hands_over_only_under_the_lock(sim):
    return is_withheld(sim, Policy())


@guard(V1_18_2, "KEEPS_TRANSACTIONS", "MIXES_PAGES")
def lets_no_former_leader_lead(sim):
    return must_not_lead_again(N1, sim.network)


@guard(V1_18_2, "KEEPS_TRANSACTIONS", "HANGS_ON_CUT_RESULTS")
def checks_a_new_leader_for_what_it_has_kept(sim):
    return checks_that_a_new_leader_serves(sim)


@guard(V1_18_2, "KEEPS_TRANSACTIONS")
def advises_no_transfer_against_a_lock(sim):
    return needs_restart(sim.members, sim.kind)


@guard(V1_18_2, "CRASHES_ON_SHRUNK_SNAPSHOTS")
def pads_after_vacuum(sim):
    return sim.session("VACUUM").was_padded


@guard(V1_18_2, "CANNOT_DELETE")
def refuses_a_deletion_under_a_newer_leader(sim):
    with sim.network.connect(N1) as leader:
        try:
            check_members(Statement("PRAGMA delete_database"), leader, NEWEST, sim.network, sim.told)
        except EndangersServer:
            return True
    return False


@guard(V1_18_1, "MIXES_DATABASES")
def warns_of_a_second_database(sim):
    return risk_of_another_database(sim.kind, sim.members, sim.network)


@guard(V1_18_1, "RUNS_ALONE")
def lets_the_node_serve_others_during_a_search(sim):
    WholeTexts(sim.session(), SELECT, ["a"])
    return sim.count("random()")


@guard(OLDEST, "COUNTS_IN_A_BYTE")
def writes_many_values_into_the_sql(sim):
    sim.session().run(f"DELETE FROM t WHERE a IN ({', '.join('?' * 256)})", [4711] * 256)
    return sim.count("4711")


@guard(OLDEST, "COMPARES_BEGINNINGS")
def looks_for_a_similar_name(sim):
    return may_confuse("db2", N1, sim.network)


@guard(OLDEST, "CRASHES_ON_LATE_READERS")
def reads_no_more_from_a_former_leader(sim):
    session = sim.session()
    pages = session.run(MANY_ROWS).pages
    next(pages)
    sim.clock.sleep(60)
    sim.depose(0)
    with suppress(Error):
        list(pages)
        return False
    return True


for flaw, sql in {
    "LOSES_RETURNING": f"{INSERT} RETURNING a",
    "CRASHES_ON_SETTINGS": "PRAGMA page_size=1024",
    "LOSES_SYNCHRONOUS": "PRAGMA synchronous=FULL",
    "CRASHES_ON_FILES": "PRAGMA temp_store=FILE",
    "CANNOT_SHRINK": "VACUUM",
}.items():
    GUARDS[f"refuses {sql}"] = partial(is_refused, sql=sql), OLDEST, {flaw}


def cases():
    """For each guard: each flaw of its server is mended alone, then all its own, then all but one of its own."""
    for name, (_, kind, own) in GUARDS.items():
        for flaw, releases in FLAWS.items():
            if kind.may(releases):
                yield pytest.param(name, {flaw}, id=f"{name}-without {flaw}")
        if len(own) > 1:
            yield pytest.param(name, own, id=f"{name}-without its flaws")
        for flaw in sorted(own):
            yield pytest.param(name, FLAWS.keys() - {flaw}, id=f"{name}-only {flaw}")


@pytest.mark.parametrize(("name", "mended"), list(cases()))
def test_a_guard_lasts_as_long_as_one_of_its_flaws(sim, threads, monkeypatch, name, mended):
    is_on, sim.kind, own = GUARDS[name]
    sim.threads = threads
    assert sim.sqlite
    monkeypatch.setattr(large_loads, "LARGE_LOAD_BYTES", 100_000)
    elsewhere = "1.12.0" if sim.kind is OLDEST else "1.0.0"  # a release of another kind
    for flaw in mended:
        monkeypatch.setattr(FLAWS[flaw], "first", elsewhere)
        monkeypatch.setattr(FLAWS[flaw], "last", elsewhere)
    assert bool(is_on(sim)) == bool(own - mended)


def test_every_flaw_has_a_guard_here():
    guarded = {flaw for _, _, flaws in GUARDS.values() for flaw in flaws}
    assert FLAWS.keys() - guarded == {"FORGETS_RESULTS"}  # which only chooses the words of a message


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_each_kind_is_recognised(sim, kind):
    """A new kind needs a question in releases.py, and its answer in tests/driver/simulated.py."""
    sim.kind = kind
    with sim.network.connect(N1) as connection:
        assert identify(connection) is kind


@pytest.mark.parametrize(
    ("kind", "narrowed"), [(NEWEST, NARROW_KINDS[0]), (V1_18_8, V1_18_8), (V1_18_2, V1_18_2)], ids=str
)
def test_a_session_narrows_the_newest_kind(sim, kind, narrowed):
    sim.kind = kind
    assert sim.session().kind is narrowed


def test_the_guards_stay_if_the_node_does_not_run_the_question(sim, monkeypatch):
    sim.kind = V1_18_8
    monkeypatch.setattr("dqshell.driver.quirks.releases.FAILING_QUERY", "SELECT nothing")
    assert watches_an_idle_reader(sim)


@pytest.mark.parametrize("is_on", [watches_an_idle_reader, warns_of_a_large_load])
def test_readers_get_no_guard_from_1_18_8_on(sim, is_on):
    sim.kind = V1_18_8
    assert not is_on(sim)


def test_the_guard_against_readers_follows_the_leader(sim):
    sim.kind = V1_18_8
    session = sim.session(limits=Limits())
    for kind, is_guarded in (NEWEST, True), (V1_18_8, False):
        sim.kind = kind
        sim.depose(0)
        sim.cut_connections()
        session.run("BEGIN")
        session.run(SELECT).fetchall()
        assert session.keeper.idle.may_expire == is_guarded
        session.run("COMMIT")


@pytest.mark.parametrize(("members", "is_limited"), [(1, False), (3, True)])
def test_the_commits_of_a_load_stay_small_for_followers_whose_release_is_not_known(sim, members, is_limited):
    sim.kind, sim.members = V1_18_8, sim.members[:members]
    assert (sim.session().load.most_commit_pages == large_loads.SAFE_COMMIT_PAGES) == is_limited
