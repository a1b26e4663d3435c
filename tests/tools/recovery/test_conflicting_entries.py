from pathlib import Path

import pytest

from dqshell.data_directory.configuration import encode_configuration
from dqshell.data_directory.directory_content import DataDirectory
from dqshell.data_directory.segments import COMMAND, CONFIGURATION
from dqshell.node_data.inspection.inspect import compare, find_odd_entries, inspect
from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.planning import plan
from tests.data_directory.build import Database, Home, segment
from tests.facts import Facts
from tests.tools.archive.recorded_node import THREE


def odd(*logs: dict[int, tuple[int, int]]) -> list[bool]:
    return [bool(one) for one in find_odd_entries([DataDirectory("", entries=log) for log in logs])]


def test_the_entry_that_most_have_is_right() -> None:
    log = {1: (1, 10), 2: (1, 20), 3: (2, 30)}
    assert odd(log, log, log) == [False, False, False]
    assert odd(log, {**log, 2: (1, 21)}, log) == [False, True, False]
    assert odd({**log, 2: (1, 21)}, log) == [True, True]
    assert odd({2: (1, 21)}, {1: (1, 10)}, log, log) == [True, False, False, False]


def test_entries_of_different_terms_may_differ() -> None:
    """One of them was never confirmed."""
    assert odd({1: (1, 10), 2: (1, 20)}, {1: (1, 10), 2: (2, 21)}) == [False, False]
    assert odd({1: (1, 10)}, {}, {2: (1, 20)}) == [False, False, False]
    assert odd() == []


@pytest.fixture
def homes(tmp_path: Path) -> list[str]:
    """Three nodes, the first of which lacks a transaction: it has the next one with the same number."""
    database = Database(tmp_path / "library")
    begun = database.run("CREATE TABLE t (a)")
    first, second = (database.run(f"INSERT INTO t VALUES ({number})") for number in (1, 2))
    paths = []
    for name, log in (("a", [begun, second, second]), ("b", [begun, first, second]), ("c", [begun, first, second])):
        paths.append(Home(tmp_path / name).path)
        entries = [(1, CONFIGURATION, encode_configuration(THREE)), *((1, COMMAND, data) for data in log)]
        (paths[-1] / f"{1:016}-{4:016}").write_bytes(segment(entries))
    return list(map(str, paths))


def test_inspect_names_the_odd_one(homes: list[str]) -> None:
    inspections = [inspect(DataPlace(home, home)) for home in homes]
    assert not any(one.damage for one in inspections)
    compare(inspections)
    assert [[each.finding.what for each in one.damage] for one in inspections] == [
        [Facts("has different contents for entry 3")],
        [],
        [],
    ]


def test_recover_takes_the_data_that_most_have(homes: list[str]) -> None:
    recovery = plan([read_node_directory(DataPlace(home, home)) for home in homes], ["1", "2", "3"], {})
    assert recovery.source.path == homes[1]
    assert not recovery.dangers
