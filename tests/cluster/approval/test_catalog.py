"""Each command that changes a cluster, times each event during its question. A bare client is the referee."""

import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

import pytest

from dqshell.commands.framework.catalog import COMMANDS
from dqshell.wire.messages import ROLE_NAMES, SPARE, STANDBY, VOTER
from tests.cluster.approval.person import Talk, answer_yes
from tests.cluster.approval.worlds import State, World
from tests.commands.examples import EXAMPLES
from tests.facts import Facts

# With 70 seeds, all cells run on real nodes, in about half an hour.
REAL_CELLS = 12 * int(os.environ.get("DQSHELL_TEST_SEEDS", "1"))


def without_spares(world: World) -> None:
    world.remove("D")
    world.remove("E")


def with_five_voters(world: World) -> None:
    world.assign("D", VOTER)
    world.assign("E", VOTER)


def after_maintenance(world: World) -> None:
    assert answer_yes(world, "drain B --yes").code == 0
    world.restart("B")


@dataclass(frozen=True)
class Scene:
    """`on_voters`: a voter is given up, so the plan depends on all of them."""

    line: str
    on_voters: bool = False
    prepare: Callable[[World], object] = bool

    def __str__(self) -> str:
        return self.line if self.prepare is bool else f"{self.line}, {self.prepare.__name__}"


SCENES = [
    *(Scene(example.line("B")) for example in EXAMPLES if example.asks),
    Scene("transfer"),
    Scene("transfer B --expect-leader A"),
    Scene("add F --id ID"),
    Scene("add F --id ID --role voter"),
    Scene("assign D voter"),
    Scene("assign D standby"),
    Scene("assign B spare", on_voters=True),
    Scene("remove D"),
    Scene("remove D --force"),
    Scene("remove A", on_voters=True),
    Scene("remove B", on_voters=True),
    Scene("remove B --no-proof", on_voters=True),
    Scene("remove B", on_voters=True, prepare=with_five_voters),
    Scene("drain A", on_voters=True),
    Scene("drain B", on_voters=True),
    Scene("drain B", on_voters=True, prepare=without_spares),
    Scene("drain B --no-proof", on_voters=True, prepare=without_spares),
    Scene("drain A --strict", on_voters=True, prepare=without_spares),
    Scene("undrain B", on_voters=True, prepare=after_maintenance),
    Scene("rolling-restart B --stable 0", on_voters=True),
    Scene("health --prove"),
]

# The other commands that change something.
ELSEWHERE = {
    **{example.name: "asks no question" for example in EXAMPLES if example.changes and not example.asks},
    "import": "asks no question about the cluster",
    "settle": "asks no question about the cluster",
    "recover": "works on stopped nodes: see test_recovery.py",
    **dict.fromkeys(["restore", "kube delete", "kube restore", "kube undelete"], "change data: see test_data.py"),
}


def promote_to_leader(world: World, letter: str) -> None:
    world.assign(letter, VOTER)
    world.lead(letter)


# What happens to a node, and the roles in which it can; None is no member.
HAPPENINGS: dict[str, tuple[Callable[[World, str], object], set[int | None]]] = {
    "joins as a spare": (lambda world, letter: world.add(letter), {None}),
    "joins as a voter": (lambda world, letter: world.add(letter, VOTER), {None}),
    "is removed": (lambda world, letter: world.remove(letter), {VOTER, SPARE}),
    "is replaced": (lambda world, letter: world.replace(letter), {VOTER, SPARE}),
    "becomes a voter": (lambda world, letter: world.assign(letter, VOTER), {SPARE}),
    "becomes a stand-by": (lambda world, letter: world.assign(letter, STANDBY), {SPARE}),
    "becomes a voter, and leads": (promote_to_leader, {SPARE}),
    "becomes a spare": (lambda world, letter: world.assign(letter, SPARE), {VOTER}),
    "leads": (lambda world, letter: world.lead(letter), {VOTER}),
    "is killed": (lambda world, letter: world.kill(letter), {VOTER, SPARE, None}),
    "is drained": (lambda world, letter: world.drain(letter), {VOTER, SPARE}),
    "is undrained": (lambda world, letter: world.weigh(letter, 0), {VOTER, SPARE}),
    "is rebuilt": (lambda world, _: world.rebuild(), {VOTER}),
}


def roles_in(scene: Scene) -> dict[str, int | None]:
    roles: dict[str, int | None] = {"A": VOTER, "B": VOTER, "C": VOTER, "D": SPARE, "E": SPARE, "F": None}
    if scene.prepare is without_spares:
        del roles["D"], roles["E"]
    elif scene.prepare is with_five_voters:
        roles |= {"D": VOTER, "E": VOTER}
    elif scene.prepare is after_maintenance:
        roles["B"] = SPARE
        del roles["D"], roles["E"]  # either may have got the vote
    return roles


def is_possible(scene: Scene, letter: str, happening: str) -> bool:
    if happening == "is rebuilt":
        return letter == "A"
    if happening == "is undrained":  # few commands get as far as their question while a voter is drained
        return letter == "E" and not scene.line.startswith("rolling-restart")
    return True


CELLS = [
    pytest.param(scene, letter, happening, id=f"{scene}: {letter} {happening}")
    for scene in SCENES
    for letter, role in roles_in(scene).items()
    for happening, (_, roles) in HAPPENINGS.items()
    if role in roles and is_possible(scene, letter, happening)
]


def test_every_command_that_changes_something_has_a_scene():
    changing = {name for name, entry in COMMANDS.items() if entry.load().changes}
    assert changing | {"health"} == {scene.line.split()[0] for scene in SCENES} | ELSEWHERE.keys()


@pytest.mark.sampled(100)
@pytest.mark.parametrize("at_prompt", [False, True], ids=["command", "prompt"])
@pytest.mark.parametrize(("scene", "letter", "happening"), CELLS)
def test_on_a_simulated_cluster(simulated, scene, letter, happening, at_prompt):
    play(simulated, scene, letter, happening, at_prompt)


@pytest.mark.sampled(3)
@pytest.mark.parametrize(("scene", "letter", "happening"), Random(1).sample(CELLS, min(REAL_CELLS, len(CELLS))))
def test_on_real_nodes(real, scene, letter, happening):
    play(real, scene, letter, happening, at_prompt=letter in "BDF")


def play(world: World, scene: Scene, letter: str, happening: str, at_prompt: bool) -> None:
    scene.prepare(world)
    if happening == "is undrained":
        world.drain(letter)
    states = [world.state()]

    def meanwhile() -> None:
        HAPPENINGS[happening][0](world, letter)
        states.append(world.state())

    talk = answer_yes(world, scene.line, meanwhile, at_prompt=at_prompt)
    assert len(states) == 2, talk  # the question was asked, and the event has happened
    planned_for, at_answer = states
    afterwards = world.state()
    assert not re.search("bug|unknown error|network|firewall|gets no messages", talk.said), talk
    if talk.code == 7:
        assert afterwards == at_answer, talk
        assert not is_harmless(scene, letter, happening, talk, planned_for, at_answer), talk
        assert ("rebuilt" if happening == "is rebuilt" else f"<{letter}>") in talk.said, talk
        return
    is_degraded = len(afterwards.voters) < 3 or happening in ("is killed", "is drained")
    assert talk.code == 0 or (scene.line.startswith("health") and talk.code == 6 and is_degraded), talk
    assert happening != "is rebuilt", talk
    check_that_it_was_approved(scene, talk, planned_for, at_answer, afterwards)
    check_the_result(talk, at_answer, afterwards)


def is_harmless(scene: Scene, letter: str, happening: str, talk: Talk, planned_for: State, at_answer: State) -> bool:
    """Whether the command certainly has to go on."""
    command = scene.line.split()[0]
    if happening == "is undrained" or planned_for == at_answer:
        return True
    if happening == "is rebuilt" or f"<{letter}>" in talk.shown:
        return False
    if "--expect-leader" in scene.line and at_answer.leader != "A":
        return False
    if letter in planned_for.voters | at_answer.voters:
        adds_voter = "a voter" in talk.shown
        return not scene.on_voters and not (adds_voter and happening in ("is killed", "is drained"))
    if command == "rolling-restart":
        return happening not in ("is killed", "is drained") or letter == "F"
    return not (command == "drain" and happening == "is drained")


def check_that_it_was_approved(scene: Scene, talk: Talk, planned_for: State, at_answer: State, end: State) -> None:
    shown = dict.fromkeys(re.findall(r"add <(\w)> as a spare", talk.shown), SPARE)
    shown |= {letter: ROLE_NAMES.index(role) for letter, role in re.findall(r"make <(\w)> a ([\w-]+)", talk.shown)}
    shown |= dict.fromkeys(re.findall(r"remove <(\w)> from", talk.shown))
    if scene.line.startswith("rolling-restart"):
        shown = {}  # all get their roles back
    assert end.roles == {letter: role for letter, role in (at_answer.roles | shown).items() if role is not None}, talk
    for letter, role in shown.items():
        assert talk.summary == Facts(f"<{letter}>", "remove" if role is None else f"a {ROLE_NAMES[role]}"), talk
    for letter in shown.keys() & at_answer.ids.keys() & planned_for.ids.keys():
        assert at_answer.ids[letter] == planned_for.ids[letter], talk
        if shown[letter] is None:
            assert at_answer.roles[letter] == planned_for.roles[letter], talk
    if scene.on_voters and end.roles != at_answer.roles:
        assert at_answer.voters - shown.keys() == planned_for.voters - shown.keys(), talk
        assert end.voters <= at_answer.alive, talk
    if end.leader != at_answer.leader:
        assert "leadership" in talk.summary, talk
        assert end.leader not in at_answer.drained, talk
    assert not (end.voters - at_answer.voters) & at_answer.drained, talk


def check_the_result(talk: Talk, at_answer: State, end: State) -> None:
    quorum = len(end.voters) // 2 + 1
    for group in re.findall(r"made ([^;]*?) the leader in turn", talk.said):
        proven = set(re.findall(r"<(\w)>", group))
        assert len(proven & end.voters & end.alive) >= quorum, talk
    for letter in re.findall(r"<(\w)> is drained", talk.said):
        assert letter in end.drained or letter not in end.alive, talk
        assert end.leader != letter, talk
        assert len(end.voters & end.alive - end.drained - {letter}) >= quorum, talk
    for letter, role in re.findall(r"<(\w)> is a (voter|stand-by|spare)", talk.said):
        assert ROLE_NAMES[end.roles[letter]] == role, talk
    for letter in re.findall(r"<(\w)> is no longer a member", talk.said):
        assert letter not in end.roles, talk
    for old, new in re.findall(r"<(\w)> -> <(\w)>", talk.said):
        assert (old, new) == (at_answer.leader, end.leader), talk
    for new, old in re.findall(r"<(\w)> leads now, instead of <(\w)>", talk.said):
        assert (old, new) == (at_answer.leader, end.leader), talk
    for letter in re.findall(r"<(\w)> leads already", talk.said):
        assert letter == end.leader, talk
    for voters, online in re.findall(r"(\d) voters, (\d) online", talk.said)[-1:]:
        assert (int(voters), int(online)) == (len(end.voters), len(end.voters & end.alive)), talk
