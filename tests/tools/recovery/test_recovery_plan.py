"""Which log a recovery uses, where it puts it, who the members are afterwards, and when it needs --force.

That includes which answers of the other members forbid it, and which of them also fail a dry run.
"""

from types import SimpleNamespace

import pytest

from dqshell.cluster.status.cluster_view import Node
from dqshell.data_directory.configuration import StoredMember
from dqshell.driver import SPARE, STANDBY, VOTER, ServerInfo
from dqshell.errors import Error
from dqshell.errors.facts import ExitCode
from dqshell.node_data.places.data_owner import APP, BARE, Owner
from dqshell.node_data.places.packed import MEMBER, PackedFolder
from dqshell.tools.recovery import node_directory, planning, recovery
from dqshell.tools.recovery.node_directory import NodeDirectory
from dqshell.tools.recovery.other_members import MemberAnswers
from dqshell.tools.recovery.planning import plan_lines
from dqshell.tools.recovery.recovery_steps import next_steps
from tests.config.machines import MICROK8S
from tests.facts import Facts
from tests.tools.recovery.described import BAD_PAGES, address, damaged, log, members, snapshot, unreadable_until

NEW = address(9)
SAVED = {"server.crt": b""}


@pytest.fixture(autouse=True)
def listening(monkeypatch):
    """The paths and addresses at which a node seems to run."""
    places = set()

    def why_running(path, addresses):
        return next((place for place in (path, *addresses) if place in places), "")

    for module in node_directory, recovery:
        monkeypatch.setattr(module, "why_running", why_running)
    monkeypatch.setattr(recovery, "new_app_files", lambda *_: {})
    return places


def home(id, directory=None, *, shown=None, is_packed=False, kind=BARE):
    shown = shown or f"dir{id}"
    return NodeDirectory("" if is_packed else f"/{shown}", shown, directory or log(10), Owner(kind, id), id)


def plan(*homes, keep=(1,), moves=None, application=None, library=""):
    moves = {address(id): new for id, new in (moves or {}).items()}
    return planning.plan(homes, [address(id) for id in keep], moves, application, lambda: library)


def member(id, role, at=None):
    return StoredMember(id, at or address(id), role)


def refusal(*homes, **options):
    with pytest.raises(Error) as raised:
        plan(*homes, **options)
    return raised.value.exit_code, str(raised.value)


@pytest.mark.parametrize(
    ("better", "worse"),
    [
        (log(11), log(10)),
        (log(10), log(10, snapshot(deleted=["old"], half_deleted=["old"]))),
        (log(8, new_term_at=7), log(12)),
        (log(8), log(12, BAD_PAGES)),
        (log(8), log(12, snapshot(sound=False))),
        (log(8, BAD_PAGES), log(12, snapshot(sound=False))),
        (log(12, unreadable_until(14)), log(10)),
    ],
)
def test_the_source_is_the_newest_of_the_soundest_logs(better, worse):
    assert plan(home(1, worse), home(2, better)).source.shown == "dir2"
    assert plan(home(2, better), home(1, worse)).source.shown == "dir2"


def lines_of(recovery):
    return [text for text, _ in plan_lines(recovery)]


def steps_of(recovery):
    return map(str, next_steps(recovery))


@pytest.mark.parametrize("directory", [log(0), log(10, snapshot(sound=False)), log(10, of=())])
def test_a_directory_from_which_no_node_can_start_is_refused(directory):
    assert refusal(home(1, directory)) == (ExitCode.FAILED, Facts("dir1"))


@pytest.mark.parametrize(
    ("keep", "is_packed", "target", "after"),
    [
        ((1, 2), False, "dir2", (member(2, VOTER), member(1, STANDBY))),
        ((3, 1), False, "dir1", (member(1, VOTER), member(3, STANDBY))),
        ((2, 1), True, "dir1", (member(1, VOTER), member(2, STANDBY))),
    ],
)
def test_the_target_is_the_source_if_it_can_be_and_its_node_is_the_only_voter(keep, is_packed, target, after):
    found = plan(home(1), home(2, log(11), is_packed=is_packed), keep=keep)
    assert (found.source.shown, found.target.shown, found.after) == ("dir2", target, after)
    assert [one.id for one in found.lost] == sorted({1, 2, 3} - set(keep))


def test_the_members_are_those_of_the_newest_log():
    found = plan(home(1), home(2, log(11, of=members(VOTER, VOTER, VOTER, SPARE))), keep=(1, 4))
    assert (found.after, [one.id for one in found.lost]) == ((member(1, VOTER), member(4, STANDBY)), [2, 3])


def test_members_may_exchange_their_addresses():
    found = plan(home(1), keep=(1, 2, 3), moves={1: address(2), 2: address(1)})
    assert found.after == (member(1, VOTER, address(2)), member(2, STANDBY, address(1)), member(3, STANDBY))
    assert [(old.address, new.id) for old, new in found.moved] == [(address(1), 1), (address(2), 2)]
    assert found.dangers == []


@pytest.mark.parametrize(
    ("homes", "options", "facts"),
    [
        ([home(1)], {"keep": (1, 1)}, ["twice"]),
        ([home(1)], {"moves": {2: NEW}}, [address(2)]),
        ([home(1)], {"keep": (1, 2), "moves": {1: address(2)}}, [address(2)]),
        ([home(1)], {"moves": {1: address(2)}, "application": "microceph"}, [address(2)]),
        ([home(2)], {}, []),
        ([home(2, kind=APP)], {}, []),
        ([home(7)], {}, []),
        ([home(7, kind=APP), home(2)], {}, []),
        ([home(2), home(1, is_packed=True)], {}, ["dir1"]),
        ([home(1), home(0)], {}, ["dir0"]),
    ],
)
def test_options_that_do_not_fit_the_directories_are_bad_usage(homes, options, facts):
    assert refusal(*homes, **options) == (ExitCode.USAGE, Facts(*facts))


def test_directories_without_an_owner_belong_to_the_free_kept_nodes_in_their_order():
    found = plan(home(0, shown="a"), home(2), home(0, log(11), shown="b"), keep=(2, 3, 1))
    assert ([one.id for one in found.homes], found.after[0]) == ([3, 2, 1], member(1, VOTER))


def test_keep_decides_if_info_yaml_names_no_member():
    assert plan(home(7, kind=APP), keep=(2, 3)).after[0] == member(2, VOTER)


def test_damage_is_a_danger_only_in_the_source():
    flaw = damaged("corrupt", "metadata2")
    found = plan(home(1), home(2, log(11, flaw)))
    assert (found.dangers, found.abort_risks) == ([Facts("dir2")], [])
    assert plan(home(1, log(10, flaw)), home(2, log(11))).dangers == []


@pytest.mark.parametrize("place", ["/dir1", "/dir2", address(3), address(4)])
def test_any_node_that_runs_is_a_danger(listening, place):
    listening.add(place)
    found = plan(home(1, log(11)), home(2, log(10, of=members(*[VOTER] * 4))))
    assert (found.running, found.dangers) == ([place], [Facts(place)])


def test_a_directory_in_an_archive_has_no_node_that_could_run(monkeypatch):
    monkeypatch.setattr(node_directory, "why_running", lambda path, _: f"at {path}.")
    assert plan(home(1), home(2, is_packed=True)).running == ["at /dir1."]


@pytest.mark.parametrize(
    ("flaw", "library", "risks"),
    [
        (BAD_PAGES, "1.18.7", ["database library"]),
        (snapshot(), "1.18.7", []),
        (snapshot(compressed=False), "1.18.7", ["snapshot-1-2-3"]),
        (snapshot(compressed=False), "1.16.0", []),
        (snapshot(wal=True), "1.18.3", ["snapshot-1-2-3"]),
        (snapshot(wal=True), "1.16.0", []),
    ],
)
def test_the_plan_and_the_next_steps_say_if_the_node_may_abort(flaw, library, risks):
    found = plan(home(1, log(10, flaw)), application="microk8s", library=library)
    assert found.abort_risks == list(map(Facts, risks))
    for text in "\n".join(lines_of(found)), "\n".join(steps_of(found)):
        assert all(risk in text for risk in found.abort_risks)
    assert (Facts("dqshell backup", "--directory dir1") in steps_of(found)) == bool(risks)


def test_the_data_of_the_lost_nodes_is_moved_aside_and_then_the_voter_starts_first():
    assert list(steps_of(plan(home(2), keep=(1, 2)))) == [
        Facts(address(3), "aside", "--undo dir2", f"--move {address(2)}", f"--move {address(1)}"),
        Facts("Start", address(2)),
        Facts("Start", address(1)),
        Facts(f"dqshell -s {address(2)} assign {address(1)} voter"),
        Facts(f"dqshell -s {address(2)} add"),
    ]


@pytest.mark.parametrize(
    ("kind", "keep", "moves", "files"),
    [
        (APP, (1, 2), {1: NEW}, [Facts("/dir1/cluster.yaml", address(2))]),
        (APP, (1, 2), {2: NEW}, [Facts("/dir1/cluster.yaml", NEW), Facts("info.yaml", f"Address: {NEW}")]),
        (APP, (1, 2), {}, []),
        (APP, (1,), {1: NEW}, []),
        (BARE, (1, 2), {2: NEW}, []),
    ],
)
def test_the_other_nodes_of_an_app_must_learn_of_new_addresses(kind, keep, moves, files):
    steps = list(steps_of(plan(home(1, kind=kind), keep=keep, moves=moves)))
    assert [step for step in steps if ".yaml" in step] == files
    assert (Facts("dqshell", "assign") in steps) == (kind == BARE)


def test_the_steps_of_an_application_concern_only_the_nodes_that_there_are():
    alone = list(steps_of(plan(home(1), application="lxd")))
    assert (sum(step == Facts("Start") for step in alone), Facts("dqshell", "add") in alone) == (1, False)
    assert Facts("truststore", address(2)) in steps_of(
        plan(home(1), keep=(1, 2), moves={1: NEW}, application="microceph")
    )


def test_the_names_of_members_come_from_all_directories_and_those_of_the_source_win():
    source, other = home(1, log(11)), home(2)
    source.names, other.names = {1: "new"}, {1: "old", 2: "two"}
    assert plan(source, other).for_the_application.names == {1: "new", 2: "two"}


def test_the_library_is_not_loaded_for_an_ordinary_snapshot():
    assert planning.plan([home(1, log(10, snapshot()))], ["1"], {}, None, pytest.fail).abort_risks == []


@pytest.mark.parametrize(("library", "risks"), [("1.18.0", [Facts("old", "may crash", "1.18.3")]), ("1.18.7", [])])
def test_a_deleted_database_is_an_obstacle_for_an_older_release(library, risks):
    directory = log(10, lambda directory: directory.deleted.append("old"))
    assert plan(home(1, directory), library=library).abort_risks == risks


@pytest.mark.parametrize(
    ("files", "is_kept", "is_written"), [({}, False, True), (SAVED, True, True), (SAVED, False, False)]
)
def test_an_archive_is_recovered_again_if_its_files_for_the_member_have_gone(tmp_path, files, is_kept, is_written):
    found = plan(home(1))
    found.target.path, found.target.recovered_with = str(tmp_path), found.after
    found.target.recovered_from = found.source.directory.last
    found.machine = SimpleNamespace(files=files)
    if is_kept:
        (tmp_path / MEMBER).touch()
    assert found.is_written == is_written


@pytest.mark.parametrize(("application", "is_offered"), [("microk8s", True), ("lxd", False), ("microceph", False)])
def test_a_move_is_offered_only_where_it_protects(application, is_offered):
    assert ("--move" in next(steps_of(plan(home(1), application=application)))) == is_offered


def leading() -> MemberAnswers:
    node = Node(address(2))
    node.named_leader = address(2)
    node.members = [ServerInfo(id, address(id), VOTER) for id in (1, 2, 3)]
    return MemberAnswers(members=[node])


def rejecting() -> MemberAnswers:
    return MemberAnswers(listening={address(2): "403"}, unusable=[address(2)], rejecting=[address(2)])


def planned(answers, *, moves=None, is_in_place=False):
    own = home(1)
    if is_in_place:
        own.path = MICROK8S
    found = plan(own, moves=moves, application="microk8s" if is_in_place else None)
    found.answers = answers
    return found


@pytest.mark.parametrize(
    ("answers", "moves", "is_in_place", "is_refused"),
    [
        (leading, None, False, True),
        (leading, {1: NEW}, False, False),  # a drill
        (leading, {1: NEW}, True, True),
        (rejecting, None, False, True),
        (rejecting, {1: NEW}, False, False),  # the new cluster calls none of the old members
        (rejecting, {1: NEW}, True, True),
    ],
)
def test_a_cluster_that_may_work_allows_only_a_copy_at_other_addresses(answers, moves, is_in_place, is_refused):
    found = planned(answers(), moves=moves, is_in_place=is_in_place)
    assert (bool(found.objection), found.objection in found.dangers) == (is_refused, is_refused)


@pytest.mark.parametrize(
    ("answers", "data", "running", "excused"),
    [
        (MemberAnswers, "of another machine", address(3), []),
        (leading, "of this machine", address(3), []),
        (leading, "of another machine", address(3), ["cluster is still running", "a node is running"]),
        (leading, "archived", address(3), ["cluster is still running", "a node is running"]),
        (leading, "of another machine", "/dir1", ["cluster is still running"]),
        (rejecting, "of this machine", address(3), ["may still be in use"]),
    ],
)
def test_a_rehearsal_with_a_copy_passes_beside_the_cluster(listening, monkeypatch, answers, data, running, excused):
    local = address(2) if data == "of another machine" else address(1)
    monkeypatch.setattr(recovery, "is_of_this_machine", lambda one: one == local)
    found = planned(answers())
    if data == "archived":
        found.target.directory.files = PackedFolder("/dir1")
    listening.add(running)
    assert found.dangers_of_a_real_run == [Facts(words) for words in excused]


def test_another_program_at_the_address_of_a_lost_member_is_no_running_node(listening):
    listening.add(address(3))
    assert planned(MemberAnswers()).running == [address(3)]
    assert planned(MemberAnswers(other_programs=[address(3)])).running == []
