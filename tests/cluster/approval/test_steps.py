"""The cluster changes while the steps are under way, and in ways that the lists of members do not show."""

import pytest

from dqshell.cluster.readiness import roll_call
from dqshell.driver import SPARE, STANDBY, VOTER
from dqshell.errors.classes import Cancelled
from dqshell.wire import messages
from tests.cluster.approval.person import answer_yes
from tests.facts import Facts


def once_after(text, event):
    """For `on_text`: let something happen when dqshell first writes this."""
    events = [event]
    return lambda written: events.pop()() if events and text in written else None


def just_before(world, kind, event, skipped=0):
    """Let something happen between dqshell's last look and its request."""
    seen = []

    def on_request(request):
        if isinstance(request, kind):
            seen.append(request)
            if len(seen) == skipped + 1:
                event()

    world.before_request = on_request


def after_the_roll_call(monkeypatch, event):
    call_roll = roll_call.call_roll
    monkeypatch.setattr(roll_call, "call_roll", lambda *arguments: (call_roll(*arguments), event())[0])


@pytest.fixture
def three(simulated):
    """Voters without spares."""
    simulated.remove("D")
    simulated.remove("E")
    return simulated


@pytest.mark.parametrize("options", ["--yes", "--yes --force"])
def test_yes_does_not_approve_the_removal_of_a_spare_that_votes_by_now(simulated, options):
    promote = once_after("1. remove", lambda: simulated.assign("D", VOTER))
    talk = answer_yes(simulated, f"remove D {options}", on_text=promote)
    assert (talk.code, talk.said) == (7, Facts("<D> was changed from a spare to a voter"))
    assert simulated.state().roles["D"] == VOTER


def test_force_approves_only_the_dangers_that_a_person_was_shown(simulated):
    talk = answer_yes(simulated, "remove B --force --no-proof", lambda: simulated.kill("C"))
    assert (talk.code, talk.said) == (7, Facts("<C> does not answer any more", "quorum would be lost"))
    assert "B" in simulated.state().roles


def test_force_with_yes_approves_any_danger(simulated):
    kill = once_after("1. make", lambda: simulated.kill("C"))
    assert answer_yes(simulated, "assign D voter --force --yes", on_text=kill).code == 0
    assert simulated.state().roles["D"] == VOTER


def test_a_dead_voter_that_is_back_is_not_removed_on_the_earlier_answer(simulated):
    simulated.kill("C")
    talk = answer_yes(simulated, "remove C", lambda: simulated.start("C"))
    assert (talk.code, talk.said) == (7, Facts("<C> did not answer before, but answers again"))


@pytest.mark.parametrize("line", ["remove C", "assign C spare"])
@pytest.mark.parametrize("roles", [{"D": VOTER}, {"C": SPARE}, {"D": VOTER, "C": SPARE}], ids=str)
def test_an_application_may_replace_a_dead_voter_during_the_question(simulated, line, roles):
    simulated.kill("C")
    talk = answer_yes(simulated, line, lambda: [simulated.assign(*change) for change in roles.items()])
    assert talk.code == 0, talk
    assert simulated.state().roles.get("C") == (None if line == "remove C" else SPARE)


def test_a_dead_voter_is_not_removed_if_a_live_one_has_lost_its_vote(simulated):
    simulated.assign("D", VOTER)
    simulated.kill("C")
    talk = answer_yes(simulated, "remove C", lambda: simulated.assign("B", SPARE))
    assert (talk.code, simulated.state().roles["C"]) == (7, VOTER)


def test_a_later_step_is_not_done_after_a_change_of_the_voters(simulated):
    join = once_after("done after", lambda: simulated.add("F", VOTER))
    talk = answer_yes(simulated, "remove A --yes", on_text=join)
    assert (talk.code, talk.said) == (
        1,
        Facts("<F> has joined as a voter", "done before: moved the leadership", "not done: removing"),
    )
    assert simulated.state().voters == set("ABCF")


def test_a_step_that_was_sent_before_an_interrupt_is_unknown(simulated):
    def interrupt():
        raise Cancelled

    just_before(simulated, messages.Assign, interrupt)
    talk = answer_yes(simulated, "drain A --yes")
    assert (talk.code, talk.said) == (5, Facts("done before: moved", "unknown: making", "not done: making <A> a spare"))


def test_a_step_that_somebody_else_has_done_stops_nothing(simulated):
    assert answer_yes(simulated, "assign D voter", lambda: simulated.assign("D", VOTER)).code == 0


def test_an_id_that_has_joined_at_another_address_is_not_taken_for_the_new_node(simulated):
    simulated.remove("E")

    def join_elsewhere():
        with simulated.connect("A") as connection:
            connection.add(simulated.id_of("F"), simulated.addresses["E"])

    talk = answer_yes(simulated, "add F --id ID", join_elsewhere)
    assert (talk.code, talk.said) == (7, Facts("<E> has joined"))


def test_a_member_that_has_got_the_id_of_the_approved_one_is_not_removed(simulated):
    def reuse_the_id():
        simulated.remove("D")
        with simulated.connect("A") as connection:
            connection.add(simulated.id_of("D"), simulated.addresses["F"])

    talk = answer_yes(simulated, "remove D", reuse_the_id)
    assert (talk.code, talk.said) == (7, Facts("<F> has joined", f"{simulated.id_of('D'):#x}"))
    assert "F" in simulated.state().roles


def test_a_spare_that_keeps_running_does_not_hide_that_all_voters_were_replaced(simulated):
    talk = answer_yes(simulated, "remove B", lambda: [simulated.restart(letter) for letter in "ABC"])
    assert (talk.code, talk.said, "B" in simulated.state().voters) == (7, Facts("rebuilt"), True)


def test_a_drain_names_the_voter_that_has_died_after_its_check(three, monkeypatch):
    after_the_roll_call(monkeypatch, lambda: three.kill("C"))
    talk = answer_yes(three, "drain B --yes")
    assert (talk.code, talk.said, three.state().drained) == (7, Facts("must not go down", "<C> does not answer"), set())


def test_a_transfer_without_a_name_and_with_yes_takes_a_voter_that_is_left(simulated, monkeypatch):
    monkeypatch.setattr("dqshell.output.console.Console.confirm", lambda *_: simulated.remove("B"))
    talk = answer_yes(simulated, "transfer --yes")
    assert (talk.code, simulated.leader()) == (0, "C")


@pytest.mark.slow
@pytest.mark.parametrize("line", ["transfer C", "drain B --strict", "remove A", "health --prove"])
@pytest.mark.parametrize(("happening", "fact"), [("kill", "<C> does not answer"), ("remove", "<C> is no longer a")])
def test_a_voter_that_is_lost_during_a_transfer_is_not_blamed_on_the_network(three, line, happening, fact):
    just_before(three, messages.Transfer, lambda: getattr(three, happening)("C"))
    talk = answer_yes(three, f"{line} --yes")
    assert talk.code != 0
    assert talk.said == Facts(fact)
    assert not any(word in talk.said for word in ("network", "firewall", "gets no messages", "bug")), talk
    assert three.state().voters - three.state().drained >= {"A", "B"}


def test_a_spare_that_is_removed_during_its_promotion_is_named_as_the_cause(simulated):
    just_before(simulated, messages.Assign, lambda: simulated.remove("D"))
    talk = answer_yes(simulated, "assign D voter --yes")
    assert talk.code != 0
    assert talk.said == Facts("<D> is no longer a member")


def test_a_strict_drain_gives_the_leadership_to_no_node_that_was_drained_during_it(simulated):
    simulated.assign("D", VOTER)
    simulated.assign("E", VOTER)
    led = []

    def drain_the_others(request):
        if isinstance(request, messages.Transfer):
            led.append(request.id)
            simulated.before_request = lambda request: led.append(request.id)
            for letter in "CDE":
                if simulated.id_of(letter) != request.id:
                    simulated.drain(letter)

    simulated.before_request = drain_the_others
    talk = answer_yes(simulated, "drain B --strict --yes")
    assert (talk.code, talk.said, len(led)) == (7, Facts("was drained", "may have moved"), 1)


def test_a_result_tells_the_role_that_was_seen_afterwards(simulated):
    take_back = once_after("done after", lambda: simulated.assign("D", SPARE))
    talk = answer_yes(simulated, "assign D standby --yes", on_text=take_back)
    assert (talk.code, talk.said) == (0, Facts("no longer holds", "<D> was changed from a stand-by to a spare"))


def test_a_drained_node_cannot_go_down_if_a_voter_has_joined_after_the_check(three, monkeypatch):
    after_the_roll_call(monkeypatch, lambda: three.add("F", VOTER))
    talk = answer_yes(three, "drain B --yes")
    assert (talk.code, talk.said) == (7, Facts("must not go down", "<F> has joined as a voter"))


def test_a_voter_is_not_removed_if_another_one_has_died_after_the_check(three, monkeypatch):
    after_the_roll_call(monkeypatch, lambda: three.kill("C"))
    talk = answer_yes(three, "remove B --yes")
    assert (talk.code, talk.said, three.state().voters) == (7, Facts("<C> does not answer"), set("ABC"))


@pytest.mark.slow
def test_undrain_leaves_the_marker_that_somebody_else_has_set_meanwhile(simulated):
    assert answer_yes(simulated, "drain B --yes").code == 0
    talk = answer_yes(simulated, "undrain B", lambda: simulated.drain("B"))
    assert (talk.code, talk.said) == (7, Facts("<B> was drained"))
    assert "B" in simulated.state().drained


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["each node is drained", "draining", "done after", "has restarted", "in service"])
def test_roles_that_a_program_moves_do_not_stop_a_rolling_restart(simulated, moment):
    def rebalance():
        simulated.assign("E", VOTER)
        simulated.assign("C", STANDBY)

    talk = answer_yes(simulated, "rolling-restart --yes --stable 0", on_text=once_after(moment, rebalance))
    assert (talk.code, talk.said) == (0, Facts("Restarted 5 nodes"))


@pytest.mark.slow
@pytest.mark.parametrize(("event", "fact"), [("rebuild", "rebuilt"), ("replace", "<C> was replaced by another node")])
def test_a_rolling_restart_goes_on_only_with_the_members_that_it_began_with(simulated, event, fact):
    change = simulated.rebuild if event == "rebuild" else lambda: simulated.replace("C")
    talk = answer_yes(simulated, "rolling-restart E C --yes --stable 0", on_text=once_after("in service", change))
    assert (talk.code, talk.said) == (1, Facts(fact, "done before: restarted <E>"))
    assert "Restart <C> now" not in talk.said


@pytest.mark.parametrize("line", ["remove D", "add F --id ID", "drain A"])
def test_a_rebuild_stops_a_command_that_has_yes_and_force(simulated, line):
    talk = answer_yes(simulated, f"{line} --yes --force", on_text=once_after("3 voters", simulated.rebuild))
    state = simulated.state()
    assert (talk.code, talk.said) == (7, Facts("rebuilt", "<B> was replaced by another node"))
    assert (state.leader, state.drained, list(state.roles)) == ("A", set(), list("ABCDE"))


@pytest.mark.parametrize("line", ["remove D", "transfer B", "drain B", "rolling-restart", "health --prove"])
def test_a_rebuild_with_the_same_ids_is_noticed(simulated, line):
    before = simulated.state()
    talk = answer_yes(simulated, line, lambda: simulated.rebuild(keeps_ids=True))
    assert (talk.code, talk.said, simulated.state()) == (7, Facts("rebuilt"), before)
