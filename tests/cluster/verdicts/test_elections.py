"""Exactly how often commands move the leadership, and when they give up, on the simulated clock.

On real nodes, both depend on the speed of the machine. So the tests there check only upper limits.
"""

import json

import pytest

from dqshell.driver import STANDBY, VOTER, ServerInfo
from dqshell.errors.classes import Cancelled
from dqshell.wire import messages
from tests.cli.program import within
from tests.cluster.approval import worlds
from tests.cluster.approval.conftest import own_state, simulated
from tests.cluster.approval.person import answer_yes
from tests.driver.simulated import LEADERSHIP_LOST, NEWEST, OLDEST
from tests.facts import Facts

__all__ = ["own_state", "simulated"]


@pytest.fixture(autouse=True)
def _known_database(simulated, own_state):
    assert within("-s", simulated.addresses["A"], "db", "SELECT * FROM t", DQSHELL_CREATE="").code == 0


def with_members(world, voters, standbys=0):
    for at, letter in enumerate("ABCDE"):
        if at < voters + standbys:
            world.assign(letter, VOTER if at < voters else STANDBY)
        else:
            world.remove(letter)


def note_transfers(world, seconds=0.0):
    """Returns a list that gets the id of each node that is to lead. Each handover takes `seconds`."""
    transfers = []

    def note(request):
        if isinstance(request, messages.Transfer):
            transfers.append(request.id)
            world.sim.clock.elapsed += seconds

    world.before_request = note
    return transfers


@pytest.mark.parametrize("option", ["", "--no-proof"])
@pytest.mark.parametrize(("voters", "standbys"), [(3, 0), (3, 2), (5, 0), (2, 0)])
def test_a_rolling_restart_costs_one_transfer(simulated, voters, standbys, option):
    with_members(simulated, voters, standbys)
    transfers = note_transfers(simulated)
    talk = answer_yes(simulated, f"rolling-restart --yes --stable 0 {option}")
    assert (talk.code, talk.said, len(transfers)) == (0, Facts(f"Restarted {voters + standbys} nodes"), 1)


def test_a_rolling_restart_that_is_interrupted_and_goes_on_costs_one_transfer(simulated):
    with_members(simulated, 3)
    transfers = note_transfers(simulated)
    restarts = []

    def interrupt_the_second_restart(text):
        if ": has restarted" in text:
            restarts.append(text)
            if len(restarts) == 2:
                raise Cancelled("interrupted")

    first = answer_yes(simulated, "rolling-restart --yes --stable 0", on_text=interrupt_the_second_restart)
    second = answer_yes(simulated, "rolling-restart --yes --stable 0")
    assert (first.code, second.code, second.said.count("now. dqshell continues")) == (130, 0, 1)
    assert len(transfers) == 1


def test_the_elections_end_on_the_preferred_leader_and_spare_one_that_must_never_lead(simulated, tmp_path):
    with_members(simulated, 3)
    first, never, preferred = (simulated.addresses[letter] for letter in "ABC")
    config = tmp_path / "config.toml"
    config.write_text(
        f"[clusters.prod]\nservers = {json.dumps([first, never, preferred])}\n"
        f'preferred_leaders = ["{preferred}"]\nnever_lead = ["{never}"]\n'
    )
    transfers = note_transfers(simulated)
    done = within("-C", "prod", "health", "--prove", "--yes", DQSHELL_CONFIG=str(config))
    assert transfers == [simulated.id_of("C")], done


@pytest.mark.slow
def test_a_transfer_that_no_voter_confirms_times_out_after_the_wait(simulated, monkeypatch):
    def accept_and_lose_the_followers(*_):
        simulated.kill("B")
        simulated.kill("C")

    monkeypatch.setattr(worlds._Administered, "_administer", accept_and_lose_the_followers)
    talk = answer_yes(simulated, "transfer B --yes --wait 0.5")
    assert (talk.code, talk.said) == (
        124,
        Facts("After 0.5 s", "unknown whether the leadership has moved to <B>", "have not confirmed"),
    )
    assert simulated.sim.clock.elapsed == pytest.approx(0.5)


@pytest.mark.slow
def test_a_transfer_that_the_leader_gives_up_has_an_unknown_outcome_after_the_wait(simulated):
    simulated.before_request = lambda _: (simulated.kill("B"), simulated.kill("C"))
    talk = answer_yes(simulated, "transfer B --yes --wait 0.5")
    assert (talk.code, talk.said) == (5, Facts("<A> did not transfer the leadership"))
    assert simulated.sim.clock.elapsed == pytest.approx(0.5)


def test_a_transfer_is_not_applied_if_the_node_leads_no_longer(simulated):
    simulated.before_request = lambda _: simulated.sim.depose(0)
    talk = answer_yes(simulated, "transfer C --yes --expect-leader A")
    assert (talk.code, simulated.leader()) == (4, "B"), talk


def test_a_transfer_waits_for_the_election_if_the_leader_dies_over_the_request(simulated, monkeypatch):
    def die(*_):
        simulated.sim.depose()
        simulated.kill("A")
        return LEADERSHIP_LOST.answer

    monkeypatch.setattr(worlds._Administered, "_administer", die)
    monkeypatch.setattr("dqshell.cluster.leadership.handover._POLL_SECONDS", 0.5)
    talk = answer_yes(simulated, "transfer B --yes --expect-leader A")
    assert (talk.code, simulated.leader()) == (0, "B"), talk


@pytest.mark.slow
@pytest.mark.parametrize("line", ["drain --strict E", "drain --no-proof A", "remove A", "health --prove"])
@pytest.mark.parametrize("losses", [1, 100])
def test_among_five_voters_a_lost_election_is_repeated_once(simulated, monkeypatch, line, losses):
    with_members(simulated, 5)
    transfers = note_transfers(simulated)
    obey = worlds._Administered._administer

    def lose(stream, request):
        return None if isinstance(request, messages.Transfer) and len(transfers) <= losses else obey(stream, request)

    monkeypatch.setattr(worlds._Administered, "_administer", lose)
    monkeypatch.setattr("dqshell.cluster.leadership.handover._POLL_SECONDS", 0.5)
    talk = answer_yes(simulated, f"{line} --yes")
    if losses == 1:
        assert (talk.code, "network" in talk.said) == (0, False), talk
    else:
        assert (talk.code in (6, 7), len(transfers), talk.said) == (True, 2, Facts("restarted", "network")), talk


@pytest.mark.parametrize(("answer", "election", "claimed"), [(0.2, 0, 200), (12, 0, None), (3, 2, 5000)])
def test_the_silence_of_the_old_leader_is_no_time_without_a_leader(simulated, monkeypatch, answer, election, claimed):
    note_transfers(simulated, answer)
    monkeypatch.setattr(worlds._Administered, "_administer", lambda *_: simulated.sim.depose(election))
    monkeypatch.setattr("dqshell.cluster.leadership.handover._POLL_SECONDS", 0.5)
    done = within("-s", simulated.addresses["A"], "transfer", "--yes", simulated.addresses["B"], "-f", "json")
    assert json.loads(done.stdout)[0]["leaderless_ms"] == claimed


@pytest.mark.parametrize("line", ["transfer", "transfer --dry-run"])
@pytest.mark.parametrize(("kind", "down", "is_said"), [(NEWEST, "C", True), (NEWEST, "D", False), (OLDEST, "C", False)])
def test_the_plan_says_if_a_long_query_would_stop_the_cluster(simulated, line, kind, down, is_said):
    simulated.sim.kind = kind
    simulated.kill(down)
    talk = answer_yes(simulated, line)
    assert (talk.code, "<A> is running a long query" in (talk.summary or talk.said)) == (0, is_said), talk


@pytest.mark.parametrize("names_the_leader", [False, True])
@pytest.mark.parametrize("seconds", [3, 1000])
def test_assign_waits_until_moved_nodes_have_the_list_of_the_recovery(
    simulated, monkeypatch, names_the_leader, seconds
):
    with_members(simulated, 1, standbys=2)
    sim, respond = simulated.sim, worlds._Administered._response
    first, *moved = sim.members
    old = [first, *(ServerInfo(one.id, f"old-{one.address}", VOTER) for one in moved)]
    sim.down.update(one.address for one in old[1:])

    def as_before_the_move(stream, request):
        if stream._address != first.address and sim.clock.elapsed < seconds:
            if isinstance(request, messages.Cluster):
                return messages.Servers(old)
            if isinstance(request, messages.Leader) and names_the_leader:
                return messages.Server(first.id, first.address)
        return respond(stream, request)

    monkeypatch.setattr(worlds._Administered, "_response", as_before_the_move)
    done = within("-s", first.address, "assign", "--yes", "--wait", "5", moved[0].address, "voter")
    assert (done.code == 0, sim.clock.elapsed < 20) == (seconds == 3, True), done
