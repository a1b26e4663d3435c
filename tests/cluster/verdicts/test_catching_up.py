"""What a test write shows about a follower."""

import pytest

from dqshell import errors
from dqshell.cluster.readiness.catch_up import NoTestWrite, wait_until_caught_up
from dqshell.cluster.status.target import Target
from dqshell.driver.quirks.releases import KINDS
from dqshell.errors.classes import ReadCutOff
from tests.cluster.verdicts.test_guards import CLOSES, databases, tables
from tests.driver.simulated import (
    BUSY,
    CTRL_C,
    LEADERSHIP_LOST,
    N1,
    N2,
    NOT_LEADER,
    OLDEST,
    STUCK,
    V1_18_1,
)


def version(sim):
    return sim.sqlite.execute("PRAGMA schema_version").fetchone()[0]


def page(schema_version):
    return (bytes(40) + schema_version.to_bytes(4, "big")).ljust(512, b"\0")


@pytest.fixture(autouse=True)
def copies(sim):
    """Functions that make the first page of the node's next copies from the leader's version."""
    assert version(sim) == 1
    return []


@pytest.fixture
def catch_up(sim, copies):
    def first_page():
        return (copies.pop(0) if copies else page)(version(sim))

    return lambda wait=15.0: wait_until_caught_up(N2, "db", Target([N1], sim.network, wait), sim.told, first_page)


def fail(error):
    raise error


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_node_has_caught_up_when_its_own_copy_has_the_new_version(sim, catch_up, copies, kind):
    sim.kind, before = kind, version(sim)
    copies += [
        lambda _: b"",
        lambda _: fail(errors.ProgrammingError("database does not exists", code=1002)),
        lambda now: page(before) + page(now),
        page,
        page,
    ]
    catch_up()
    assert len(copies) == 1
    assert (tables(sim), databases(sim), sim.told.notices, sim.told.waits[-1]) == (["t"], ["db"], [], "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("copy", "said"),
    [
        (lambda now: page(now - 1), "test write"),
        (lambda _: fail(errors.ProgrammingError("database does not exists", code=1002)), "does not exist"),
        (lambda _: fail(errors.ProgrammingError("failed to dump database", code=11)), "failed to dump"),
    ],
)
def test_a_node_that_does_not_catch_up_times_out(sim, catch_up, copies, copy, said):
    copies += [copy] * 999
    with pytest.raises(errors.TimedOut, match=said):
        catch_up()
    assert round(sim.clock.elapsed) == 15


def test_a_node_that_dies_of_a_copy_is_not_asked_again(sim, catch_up, copies):
    def copy(_):
        with sim.network.connect(N2) as connection:
            list(connection.dump("db"))

    copies.append(copy)
    sim.fail("DUMP", CLOSES)
    with pytest.raises(ReadCutOff):
        catch_up()


def test_a_test_write_hides_no_vacuum(sim, catch_up):
    sim.kind = OLDEST
    sim.sqlite.execute("ALTER TABLE t ADD more")
    before = version(sim)
    catch_up()
    assert version(sim) == before + 1


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, NOT_LEADER, BUSY])
def test_a_test_write_is_repeated_until_it_is_certain(sim, catch_up, fault):
    sim.fail("COMMIT", fault.but(then=lambda: sim.clock.sleep(6)))
    catch_up()
    assert sim.count("schema_version =") == 2


@pytest.mark.parametrize(("fault", "expected"), [(CTRL_C, errors.Abandoned), (STUCK, NoTestWrite)])
def test_without_a_test_write_the_node_is_not_judged(sim, catch_up, copies, fault, expected):
    copies.append(page)
    sim.fail("COMMIT", fault)
    with pytest.raises(expected):
        catch_up()
    assert (len(copies), sim.clock.elapsed < 21) == (1, True)


def test_ctrl_c_before_the_commit_ends_the_test_write(sim, catch_up):
    sim.fail("schema_version =", CTRL_C)
    with pytest.raises(errors.Interrupted):
        catch_up()
    assert version(sim) == 1


def test_a_database_that_is_still_empty_can_be_used(sim):
    target = Target([N1], sim.network)
    sim.kind, empty = V1_18_1, sim.connect("empty")
    wait_until_caught_up(
        N2, "empty", target, sim.told, lambda: page(*empty.execute("PRAGMA schema_version").fetchone())
    )
    assert (sim.count("schema_version ="), sim.told.notices) == (1, [])


@pytest.mark.parametrize("kind", [errors.Interrupted, errors.Abandoned])
def test_ctrl_c_while_the_copy_is_read_ends_the_wait(catch_up, copies, kind):
    copies.append(lambda _: fail(kind("interrupted")))
    with pytest.raises(kind):
        catch_up()
