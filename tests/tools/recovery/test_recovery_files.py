"""What a recovery learns from the files of a directory, and what it says about those that it changes."""

from __future__ import annotations

import errno

import pytest

from dqshell.data_directory.configuration import encode_configuration
from dqshell.data_directory.segments import COMMAND, CONFIGURATION
from dqshell.errors import Error
from dqshell.tools.recovery.data_places import DataPlace
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.planning import plan
from dqshell.tools.recovery.recovery import carry_out
from tests.config.machines import write
from tests.data_directory.build import Database, Home, segment
from tests.facts import Facts
from tests.tools.recovery.test_recovery import MEMBERS, app_files, data
from tests.tools.recovery.test_recovery_plan import lines_of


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


def test_the_plan_names_the_files_of_an_app_that_change(tmp_path):
    directory = data(tmp_path, "data")
    assert plan([read(directory)], ["1"], {}).texts() == {}
    app_files(directory)
    usual = lines_of(plan([read(directory)], ["1"], {"1": "n1.invalid:9"}))
    write(directory, "join")
    write(directory, "info.yaml", "Address: n9.invalid:9\nID: 1\n")
    added = [line for line in lines_of(plan([read(directory)], ["1"], {})) if line not in usual]
    assert added == [Facts("info.yaml", "n1.invalid:9"), Facts("join")]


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


@pytest.mark.parametrize("step", ["node_directory.read_and_check", "recovery.new_app_files", "recovery.recover_log"])
def test_who_may_not_read_is_told_to_use_sudo(tmp_path, monkeypatch, step):
    def deny(*_, **__):
        raise PermissionError(errno.EACCES, "Permission denied")

    directory = data(tmp_path, "data")
    app_files(directory)
    monkeypatch.setattr(f"dqshell.tools.recovery.{step}", deny)
    with pytest.raises(Error) as raised:
        carry_out(plan([read(directory)], ["1"], {}))
    assert raised.value.advice == Facts("sudo")
