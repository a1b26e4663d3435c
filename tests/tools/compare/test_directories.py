"""Of several stopped nodes, the last term tells which is the newest, and up to where they can be compared."""

from pathlib import Path

import pytest

from dqshell.errors import ProgrammingError
from dqshell.node_data.places.data_places import DataPlace
from dqshell.node_data.replay.timed_log import open_newest
from dqshell.tools.compare.results import DIFFERS, SAME, UNKNOWN
from dqshell.tools.compare.stopped_nodes import compare_directories
from tests.data_directory.build import Home, command, first_page
from tests.node_data.inspection.test_inspect import THREE, homes


@pytest.fixture
def places(tmp_path: Path) -> list[DataPlace]:
    """A deposed leader with two entries that were never committed, and a node with a shorter log of a later term."""
    deposed, newest = homes(tmp_path, "deposed", "newest")
    deposed.closed(5, 6)
    deposed.write(7, [command(name, [1], [first_page(3)]) for name in ("library", "stock")])
    newest.closed(5, 6)
    newest.closed(7, 7, term=2)
    return [DataPlace(str(home), home.path.name) for home in (deposed, newest)]


def test_history_is_read_from_the_later_term_and_not_the_longer_log(places: list[DataPlace]) -> None:
    with open_newest(places) as log:
        assert (log.place.shown, log.last) == ("newest", 7)


def test_entries_that_were_never_committed_are_no_difference(places: list[DataPlace]) -> None:
    assert [(one.node, one.state) for one in compare_directories(places, "library", str)] == [("deposed", SAME)]
    with pytest.raises(ProgrammingError, match="newest has no database 'other'"):
        list(compare_directories(places, "other", str))


def test_a_committed_entry_that_the_later_term_lacks_is_a_difference(places: list[DataPlace]) -> None:
    """A second transaction in a database proves that the first one was committed."""
    Home(Path(places[0].path)).write(9, [command("library", [1], [first_page(3)])])
    assert [one.state for one in compare_directories(places, "library", str)] == [DIFFERS]


def test_a_node_with_only_a_snapshot_may_be_the_newest(places: list[DataPlace], tmp_path: Path) -> None:
    (tmp_path / "later").mkdir()
    later = Home(tmp_path / "later")
    later.snapshot(20, term=3, members=THREE)
    results = compare_directories([*places, DataPlace(str(later), "later")], None, str)
    assert [one.state for one in results] == [UNKNOWN, UNKNOWN]
