"""The recovery of a Juju controller, whose table has the ids of its members, but not their whole addresses."""

import pytest

from dqshell.data_directory.segments import COMMAND, encode_frames
from tests.cli.program import within
from tests.data_directory.build import SIZE
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode
from tests.tools.history.recorded import Recorded

pytestmark = pytest.mark.usefixtures("no_route_out")


def controller(path, host):
    database = Recorded(path / "controller")
    database.run(
        "CREATE TABLE controller_node(controller_id TEXT, dqlite_node_id TEXT, dqlite_bind_address TEXT)",
        *(f"INSERT INTO controller_node VALUES ({id + 10}, {id}, {host})" for id in (1, 2, 3)),
    )
    content = database.content()
    node = RecordedNode(path)
    node.entries.append((1, COMMAND, encode_frames("controller", {1: content[:SIZE], 2: content[SIZE:]})))
    node.save()
    return str(node.path)


@pytest.mark.parametrize("host", ["'n1.invalid'", "NULL"])
def test_members_are_matched_by_id(tmp_path, host):
    done = within("-C", "juju", "recover", controller(tmp_path, host), "--keep", "controller-12", "--yes")
    assert done.stdout == Facts("Start n2.invalid:9001 (controller-12)", "--force 11", "--force 13"), done


@pytest.mark.parametrize("options", [("-C", "juju"), ()])
def test_no_other_port_is_offered(tmp_path, options):
    done = within(*options, "recover", controller(tmp_path, "NULL"), "--keep", "1", "--yes")
    assert done.stdout == Facts("same port", "--move"), done


def test_a_plain_program_is_offered_another_port(tmp_path):
    node = RecordedNode(tmp_path)
    node.save()
    assert within("recover", str(node.path), "--keep", "1", "--yes").stdout == Facts("new address or port")
