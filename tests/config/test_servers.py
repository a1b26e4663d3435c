"""What -s can be: addresses, or a file of go-dqlite's."""

from pathlib import Path

import pytest

from dqshell.config.servers import read, with_file_scheme
from dqshell.errors import ConfigurationError
from dqshell.errors.facts import ExitCode
from tests.facts import Facts

AS_GO_DQLITE_WRITES_IT = """\
- ID: 3297041220608546238
  Address: n3.invalid:9001
  Role: 2
- ID: 1
  Address: n1.invalid:9001
  Role: 0
- ID: 10394288178453416158
  Address: '[fd00::2]:9001'
  Role: 1
- ID: 4
  Address: n4.invalid:9001
  Role: 0
"""


def failure(text: str) -> ConfigurationError:
    with pytest.raises(ConfigurationError) as caught:
        read(text)
    assert caught.value.exit_code is ExitCode.USAGE
    return caught.value


def test_a_list_is_cut_at_its_commas() -> None:
    assert read("a.invalid:1").addresses == ["a.invalid:1"]
    assert read(" a.invalid:1 , b.invalid:2,,[::1]:3, ").addresses == ["a.invalid:1", "b.invalid:2", "[::1]:3"]
    assert read("a.invalid:1, unix:/a b;c").addresses == ["a.invalid:1", "unix:/a b;c"]


def test_an_address_that_is_named_twice_is_asked_once() -> None:
    assert read("a.invalid:1,b.invalid:1,a.invalid:1").addresses == ["a.invalid:1", "b.invalid:1"]


@pytest.mark.parametrize("nothing", ["", " , "])
def test_without_any_server_it_says_how_to_name_one(nothing: str) -> None:
    error = failure(nothing)
    assert error.message == "no servers given"
    assert "DQSHELL_SERVERS" in error.advice
    assert "dqshell sandbox" in error.advice


def test_a_file_of_go_dqlite_gives_its_addresses_voters_first(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(AS_GO_DQLITE_WRITES_IT)
    assert read(f"file://{path}").addresses == [
        "n1.invalid:9001",
        "n4.invalid:9001",
        "n3.invalid:9001",
        "[fd00::2]:9001",
    ]


def test_a_file_needs_nothing_but_addresses(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text('[{"Address": "a.invalid:1"}, {"Address": "b.invalid:2", "Role": 0, "Unknown": {}}]')
    assert read(f"file://{path}").addresses == ["b.invalid:2", "a.invalid:1"]


def test_the_file_of_one_node_gives_its_address(tmp_path: Path) -> None:
    path = tmp_path / "info.yaml"
    path.write_text("Address: n1.invalid:9001\nID: 3297041220608546238\nRole: 0\n")
    assert read(f"file://{path}").listed == {3297041220608546238: "n1.invalid:9001"}


def test_a_file_with_flaws_is_used_and_they_are_told(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    rows = [(0, "a.invalid:1"), (0, "b.invalid:1"), (7, "c.invalid:1"), (7, "d.invalid:1"), (8, "c.invalid:1")]
    path.write_text("".join(f"- {{ID: {number}, Address: '{address}', Role: 0}}\n" for number, address in rows))
    found = read(f"file://{path}")
    assert found.addresses == ["a.invalid:1", "b.invalid:1", "c.invalid:1", "d.invalid:1"]
    assert found.listed == {7: "c.invalid:1", 8: "c.invalid:1"}
    assert found.flaws == [
        Facts(f"{path}: a.invalid:1 has the id 0"),
        Facts(f"{path}: b.invalid:1 has the id 0"),
    ]


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"", ": expected a list of nodes"),
        (b"just text", ": expected a list of nodes"),
        (b"Address: a.invalid:1\n", ": expected a list of nodes"),
        (b"- a.invalid:1\n- b.invalid:2\n", ": expected a list of nodes"),
        (b"[]", ": expected a list of nodes"),
        (b"- ID: 1\n  Address: a.invalid:1\n- ID: 2\n", ": node 2 has no Address"),
        (b"- Address: 17\n", ": node 1 has no Address"),
        (b"- Address: ''\n", ": node 1 has no Address"),
        (b"- ID: 1\n  Address: a.invalid:1\n Role: 0\n", ", line 3: not YAML: "),
        (b"- {\n", ", line 2: not YAML: "),
        (b"\xff\xfe\xff", ": not YAML: "),
        (b"- Address: \x00\n", ": not YAML: "),
        (b"!!python/object/apply:os.system ['true']", ", line 1: not YAML: "),
        (b"[" * 600, ": not YAML: "),
        (b"- " * 60_000, ": not YAML: it is nested too deeply"),
        (b"- ID: 2027-99-99\n", ": not YAML: a value does not fit its type"),
        (b"- ID: !!bool x\n", ": not YAML: a value does not fit its type"),
        (b"- &a {Address: 'a.invalid:1'}\n- {<<: [*a, *a]}\n", ", line 2: not YAML: "),
    ],
    ids=lambda value: repr(value)[:30],
)
def test_a_file_that_is_something_else_is_refused_in_one_line(content: bytes, problem: str, tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_bytes(content)
    error = failure(f"file://{path}")
    assert error.message.startswith(f"{path}{problem}")
    assert "\n" not in error.message
    assert len(error.message) < 400


def test_a_file_that_cannot_be_read_is_named_with_its_reason(tmp_path: Path) -> None:
    assert failure(f"file://{tmp_path}/none").message == f"cannot read {tmp_path}/none: no such file or directory"
    assert failure(f"file://{tmp_path}").message == f"cannot read {tmp_path}: is a directory"
    assert failure("file://").message.startswith("cannot read ")


@pytest.mark.parametrize("text", ["{}/app", "{}/app/", "file://{}/app", "app", "./n1.invalid:1"])
def test_a_directory_stands_for_its_cluster_yaml(text: str, tmp_path: Path) -> None:
    for name in "app", "n1.invalid:1":
        (tmp_path / name).mkdir()
        (tmp_path / name / "cluster.yaml").write_text(AS_GO_DQLITE_WRITES_IT)
    servers = read(with_file_scheme(text.format(tmp_path), str(tmp_path)))
    assert (servers.addresses[0], Path(servers.file).name) == ("n1.invalid:9001", "cluster.yaml")
    assert with_file_scheme("n1.invalid:1", str(tmp_path)) == "n1.invalid:1"


def test_a_directory_without_that_file_is_said_to_lack_it(tmp_path: Path) -> None:
    (tmp_path / "node1").mkdir()
    assert failure(with_file_scheme(f"{tmp_path}/node1")).message == Facts(f"{tmp_path}/node1/cluster.yaml")
    assert with_file_scheme("node1", str(tmp_path)) == "node1"
