"""What the test write shows about a follower, and when its copy must not be asked for."""

from __future__ import annotations

import pytest

from dqshell import errors
from dqshell.cluster.readiness.catch_up import NoTestWrite, has_version, wait_until_caught_up, why_unsafe
from dqshell.cluster.status.target import Target
from dqshell.driver import Connection
from dqshell.driver.quirks.releases import KINDS
from dqshell.errors.classes import ReadCutOff
from dqshell.wire.files import FileEnd, FileStart
from tests.cluster.verdicts.test_guards import CLOSES, databases, tables, upgrade_only
from tests.driver.simulated import (
    BUSY,
    CTRL_C,
    LEADERSHIP_LOST,
    N1,
    N2,
    NEWEST,
    NOT_LEADER,
    OLDEST,
    STUCK,
    SYNTAX,
    V1_18_1,
)


def version(sim):
    return sim.sqlite.execute("PRAGMA schema_version").fetchone()[0]


def page(schema_version):
    return (bytes(40) + schema_version.to_bytes(4, "big")).ljust(512, b"\0")


def files(main, frames=()):
    """The answer to DUMP, in small pieces. `frames`: the number and content of each page in the WAL."""
    wal = (bytes(8) + (512).to_bytes(4, "big")).ljust(32, b"\0") if frames else b""
    wal += b"".join(number.to_bytes(4, "big") + bytes(20) + content for number, content in frames)
    for content in main, wal:
        yield FileStart("db", len(content))
        yield from (content[at : at + 7] for at in range(0, len(content), 7))
        yield FileEnd()


@pytest.fixture(autouse=True)
def copies(sim, monkeypatch):
    """Functions that make the node's next copies from the leader's version. After them, it has that version."""
    assert version(sim) == 1
    makers = []
    dump = Connection.dump

    def answer(connection, name):
        list(dump(connection, name))  # for the simulated faults
        return makers.pop(0)(version(sim)) if makers else files(page(version(sim)))

    monkeypatch.setattr(Connection, "dump", answer)
    return makers


def catch_up(sim, wait=15.0):
    wait_until_caught_up(N2, "db", Target([N1], sim.network, wait), sim.told)


def migrate(sim):
    sim.sqlite.execute("ALTER TABLE t ADD more")


def fail(error):
    raise error


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_a_node_has_caught_up_when_its_own_copy_has_the_new_version(sim, copies, kind):
    sim.kind, before = kind, version(sim)
    copies += [
        lambda _: files(b""),
        lambda _: fail(errors.ProgrammingError("database does not exists", code=1002)),
        lambda now: files(page(before) + page(now)),
        lambda now: files(page(before), [(2, page(now))]),
        lambda now: files(page(now), [(1, b"damaged")]),
        lambda now: files(page(before), [(1, page(before)), (1, page(now)), (2, page(before))]),
    ]
    catch_up(sim)
    assert [node for node, request in sim.requests if "DUMP" in request] == [N2] * 6
    assert (tables(sim), databases(sim), sim.told.notices, sim.told.waits[-1]) == (["t"], ["db"], [], "")


@pytest.mark.parametrize(
    ("copy", "said"),
    [
        (lambda now: files(page(now - 1)), "test write"),
        (lambda _: fail(errors.ProgrammingError("database does not exists", code=1002)), "test write"),
        (lambda _: fail(errors.ProgrammingError("failed to dump database", code=11)), "failed to dump"),
    ],
)
def test_a_node_that_does_not_catch_up_times_out(sim, copies, copy, said):
    copies += [copy] * 999
    with pytest.raises(errors.TimedOut, match=said):
        catch_up(sim)
    assert round(sim.clock.elapsed) == 15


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
    with pytest.raises(ReadCutOff):
        catch_up(sim)
    assert sim.count("DUMP") == 1


def test_a_node_that_comes_back_with_a_newer_server_gets_no_request_for_a_copy(sim, monkeypatch):
    migrate(sim)
    sim.fail("DUMP", SYNTAX.but(then=lambda: upgrade_only(N2, NEWEST, sim, monkeypatch)))
    with pytest.raises(errors.Refused):
        catch_up(sim)
    assert sim.count("DUMP") == 1


@pytest.mark.parametrize("may_have_shrunk", [False, True])
@pytest.mark.parametrize(("upgraded", "down", "may_crash"), [(N1, [], False), (N2, [], True), ("", [N2], True)])
def test_the_release_of_the_follower_decides_whether_it_may_be_asked(
    sim, monkeypatch, may_have_shrunk, upgraded, down, may_crash
):
    if may_have_shrunk:
        migrate(sim)
    upgrade_only(upgraded, NEWEST, sim, monkeypatch)
    sim.down = set(down)
    assert bool(why_unsafe(N2, "db", Target([N1], sim.network), sim.told)) is (may_crash and may_have_shrunk)


def test_a_test_write_hides_no_vacuum(sim):
    sim.kind = OLDEST
    migrate(sim)
    before = version(sim)
    catch_up(sim)
    assert version(sim) == before + 1


@pytest.mark.parametrize("fault", [LEADERSHIP_LOST, NOT_LEADER, BUSY])
def test_a_test_write_is_repeated_until_it_is_certain(sim, fault):
    sim.fail("COMMIT", fault.but(then=lambda: sim.clock.sleep(6)))
    catch_up(sim)
    assert sim.count("schema_version =") == 2


@pytest.mark.parametrize(("fault", "expected"), [(CTRL_C, errors.Abandoned), (STUCK, NoTestWrite)])
def test_without_a_test_write_the_node_is_not_judged(sim, fault, expected):
    sim.fail("COMMIT", fault)
    with pytest.raises(expected):
        catch_up(sim)
    assert (sim.count("DUMP"), sim.clock.elapsed < 21) == (0, True)


def test_ctrl_c_before_the_commit_ends_the_test_write(sim):
    sim.fail("schema_version =", CTRL_C)
    with pytest.raises(errors.Interrupted):
        catch_up(sim)
    assert version(sim) == 1


@pytest.mark.parametrize("kind", [errors.Interrupted, errors.Abandoned])
def test_ctrl_c_while_the_caller_reads_the_copy_ends_the_wait(sim, kind):
    with pytest.raises(kind):
        wait_until_caught_up(N2, "db", Target([N1], sim.network), sim.told, lambda: fail(kind("interrupted")))


def test_half_of_all_versions_count_as_later_because_they_begin_anew():
    assert [has_version(page(found), 2**31 - 1) for found in (0, 2**30 - 2, 2**30 - 1)] == [True, True, False]


def test_a_database_that_is_still_empty_can_be_used(sim):
    sim.kind, target = NEWEST, Target([N1], sim.network)
    assert why_unsafe(N2, "empty", target, sim.told) == ""
    sim.kind, empty = V1_18_1, sim.connect("empty")
    wait_until_caught_up(
        N2, "empty", target, sim.told, lambda: page(*empty.execute("PRAGMA schema_version").fetchone())
    )
    assert (sim.count("schema_version ="), sim.told.notices) == (1, [])
