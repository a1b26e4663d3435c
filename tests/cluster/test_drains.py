"""What `drain` leaves behind. Its record is found again for the same node of the same cluster, and for no other."""

from pathlib import Path

import pytest

from dqshell.cluster.planning import drain_records
from dqshell.cluster.status import drain_marker
from dqshell.cluster.status.drain_marker import DrainMarker, read_marker
from dqshell.cluster.status.quorum import DRAINED_WEIGHT, Member
from dqshell.driver import SPARE, STANDBY, VOTER, Connection
from dqshell.driver.quirks.restart_marker import RestartMark, set_mark, set_weight, split_weight
from dqshell.errors import ConfigurationError
from dqshell.sandbox.local import Sandbox


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path


def record_of(node: Member, members: list[Member], *changes: tuple[int, int, int]) -> None:
    record = drain_records.new(node, members)
    for change in changes:
        record.note(*change)
    record.save()


def cluster(*ids: int, host: str = "n") -> list[Member]:
    return [Member(id, f"{host}{id}.invalid:9001", VOTER) for id in ids]


def test_a_record_is_found_again_and_forgotten() -> None:
    members = cluster(1, 2, 2**63 + 3)
    record_of(members[0], members, (1, VOTER, SPARE), (2**63 + 3, SPARE, VOTER))
    found = drain_records.find(members[0], members)
    assert found is not None
    assert found.roles == {1: (VOTER, SPARE), 2**63 + 3: (SPARE, VOTER)}
    assert drain_records.find(members[1], members) is None, "another node"
    found.forget()
    assert drain_records.find(members[0], members) is None
    found.forget()


def test_a_cluster_that_has_changed_a_little_is_still_the_same() -> None:
    members = cluster(1, 2, 3)
    record_of(members[0], members, (1, VOTER, SPARE))
    assert drain_records.find(members[0], cluster(1, 2, 4, 5)) is not None
    assert drain_records.find(members[0], cluster(1, 4, 5)) is None


def test_the_first_node_of_another_cluster_has_the_same_id_and_is_another_node() -> None:
    members = cluster(1, 2, 3)
    record_of(members[0], members, (1, VOTER, SPARE))
    assert drain_records.find(cluster(1)[0], cluster(1, 7, 8)) is None, "the same address, and other members"
    elsewhere = cluster(1, 2, 3, host="other")
    assert drain_records.find(elsewhere[0], elsewhere) is None


def test_a_role_that_somebody_changed_after_the_drain_is_not_given_back_but_to_the_node_itself() -> None:
    members = cluster(1, 2, 3, 4)
    record = drain_records.new(members[0], members)
    record.note(1, VOTER, SPARE)
    record.note(4, SPARE, VOTER)
    drained = [members[0].changed(role=SPARE), *members[1:]]
    assert record.to_restore(drained) == {1: VOTER, 4: SPARE}
    assert record.to_restore(members) == {4: SPARE}, "the first votes again already"
    assert record.to_restore([*drained[:3], members[3].changed(role=STANDBY)]) == {1: VOTER}
    promoted = [members[0].changed(role=STANDBY), *members[1:]]
    assert record.to_restore(promoted) == {1: VOTER, 4: SPARE}, "no vote is taken back for nothing"
    assert record.to_restore(drained[:3]) == {1: VOTER}, "the last one is gone"


def test_of_two_drains_the_first_knows_what_there_was_unless_something_came_between_them() -> None:
    members = cluster(1, 2, 3)
    record = drain_records.new(members[0], members)
    record.note(1, STANDBY, VOTER)
    record.note(1, VOTER, SPARE)
    assert record.roles == {1: (STANDBY, SPARE)}
    record.note(1, VOTER, SPARE)
    assert record.roles == {1: (VOTER, SPARE)}


def test_a_file_that_is_no_record_is_passed_over(state: Path) -> None:
    members = cluster(1, 2, 3)
    record_of(members[0], members, (1, VOTER, SPARE))
    (state / "dqshell" / "drained" / "1-damaged.json").write_text('{"id": ')
    (state / "dqshell" / "drained" / "1-strange.json").write_text('{"id": "1", "members": [], "roles": {}, "when": 1}')
    facts = '{"id": "1", "members": {"1": "n1.invalid:9001"}, "roles": {"1": [0, %s]}, "weight": %s, "when": %s}'
    for number, values in enumerate([(2, 0, "1e999"), (2, "1e999", 1), (7, 0, 1), ("1e999", 0, 1), (2, 1 << 70, 1)]):
        (state / "dqshell" / "drained" / f"1-{number}.json").write_text(facts % values)
    assert drain_records.find(members[0], members) is not None


def test_where_nothing_can_be_written_that_is_said_before_anything_is_done(state: Path) -> None:
    (state / "dqshell").write_text("in the way")
    members = cluster(1, 2, 3)
    with pytest.raises(ConfigurationError) as caught:
        drain_records.new(members[0], members).save()
    assert caught.value.message.startswith(f"cannot write {state}/dqshell/drained/1-")
    assert drain_records.find(members[0], members) is None


# A drain marker tells who set it and when, and shares the weight with the restart marker.


@pytest.mark.parametrize(
    ("user", "shown"),
    [("root", "root"), ("Alice", "alice"), ("robert", "robe*"), ("op1", "op*"), ("Ørjan", "*"), ("zzzzzz", "zzzz*")],
)
def test_it_keeps_the_beginning_of_the_name(user: str, shown: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SUDO_USER", user)
    assert str(DrainMarker.new()) == f"drained by {shown} a moment ago"
    assert str(DrainMarker.new(is_rolling=True)) == f"drained by a rolling restart of {shown} a moment ago"
    assert split_weight(DrainMarker.new().weight) == (DRAINED_WEIGHT, None)


@pytest.mark.parametrize(
    ("minutes", "shown"),
    [(12, "12 minutes ago"), (200, "3 hours ago"), (432_000, "300 days ago"), (-90, "a moment ago")],
)
@pytest.mark.parametrize("now", [1.8e9, 60.0 * (55 << 19) - 1])  # the second is the last minute before the count wraps
def test_it_tells_its_age(now: float, minutes: int, shown: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drain_marker, "time", lambda: now)
    marker = DrainMarker.new()
    assert marker.has_details
    monkeypatch.setattr(drain_marker, "time", lambda: now + 60 * minutes)
    assert str(marker).endswith(shown)


def test_both_markers_and_that_of_earlier_versions_are_read_from_a_node(cluster: Sandbox) -> None:
    marker = DrainMarker.new()
    with Connection.connect(cluster.addresses[0]) as connection:
        try:
            connection.weight(DRAINED_WEIGHT)
            assert str(read_marker(connection)) == "drained"
            set_weight(connection, marker.weight)
            set_mark(connection, RestartMark.CUT_RESULT)
            assert read_marker(connection) == marker
            assert split_weight(connection.describe().weight) == (DRAINED_WEIGHT, RestartMark.CUT_RESULT)
            set_weight(connection, 7)
            assert read_marker(connection) is None
        finally:
            connection.weight(0)
