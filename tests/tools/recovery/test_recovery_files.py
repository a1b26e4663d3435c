"""What a recovery learns from the files of a directory, and what it says about those that it changes."""

from __future__ import annotations

import pytest

from dqshell.data_directory.configuration import encode_configuration
from dqshell.data_directory.segments import COMMAND, CONFIGURATION
from dqshell.tools.recovery.data_places import DataPlace
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.planning import plan
from tests.config.machines import write
from tests.data_directory.build import Database, Home, segment
from tests.tools.recovery.test_recovery import MEMBERS, data


def read(directory, shown="data"):
    return read_node_directory(DataPlace(str(directory), shown))


@pytest.mark.parametrize("shown", [".", "inside/..", "data"])
def test_a_directory_that_is_replaced_is_not_called_dot(tmp_path, shown):
    directory = data(tmp_path, "data")
    assert read(directory, shown).shown == ("data" if shown == "data" else str(directory.resolve()))


def test_the_address_names_the_node_if_the_id_in_info_yaml_is_wrong(tmp_path):
    directory = data(tmp_path, "data")
    write(directory, "info.yaml", "Address: n2.invalid:9\nID: 77\n")
    assert read(directory).id == 2


def test_members_have_the_names_that_the_applications_database_gives_them(tmp_path):
    (tmp_path / "data").mkdir()
    nodes = "CREATE TABLE nodes(id, name, address)", "INSERT INTO nodes VALUES (1, 'two', 'n2.invalid:9')"
    entries = [
        (1, CONFIGURATION, encode_configuration(MEMBERS)),
        (1, COMMAND, Database(tmp_path / "db.bin.db").run(*nodes)),
    ]
    Home(tmp_path / "data")
    (tmp_path / "data" / f"{1:016}-{2:016}").write_bytes(segment(entries))
    assert plan([read(tmp_path / "data")], ["two"], {}).after[0].id == 2
