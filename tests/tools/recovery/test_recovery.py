"""What a recovery learns from the files of each application, and what is left to do afterwards."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember, encode_configuration
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.segments import COMMAND, CONFIGURATION, encode_frames
from dqshell.node_data.places.data_places import DataPlace
from dqshell.tools.recovery.node_directory import read_node_directory
from dqshell.tools.recovery.planning import plan
from tests.cli.program import within
from tests.config.machines import LXD, MICROK8S, write
from tests.data_directory.build import SIZE, Database, Home, command, page, segment
from tests.facts import Facts
from tests.tools.archive.recorded_node import RecordedNode
from tests.tools.history.recorded import Recorded

pytestmark = pytest.mark.usefixtures("no_route_out")

# Nobody listens at these: they are for documentation.
MEMBERS = RaftConfiguration(
    (StoredMember(1, "n1.invalid:9", 0), StoredMember(2, "n2.invalid:9", 0), StoredMember(3, "n3.invalid:9", 0)), 1
)


def data(root: Path, path: str) -> Path:
    """A data directory of node 1."""
    directory = root / path.lstrip("/")
    Home(directory).snapshot(3, members=MEMBERS)
    return directory


def write_an_entry(directory: Path) -> None:
    """Add a transaction to the log, as a node does that has run."""
    last = read_directory(str(directory)).last
    Home(directory, last.term).write(last.index + 1, [command("library", [3], [page(5)])], last.term)


def app_files(directory: Path) -> None:
    write(directory, "info.yaml", "Address: n1.invalid:9\nID: 1\nRole: 0\n")
    write(directory, "cluster.yaml", "- Address: n1.invalid:9\n  ID: 1\n  Role: 0\n")


@pytest.mark.parametrize(
    ("path", "starts", "also"),
    [
        (
            MICROK8S,
            "microk8s start",
            "\n4. To remove the lost member n3.invalid:9 from MicroK8s, run: microk8s remove-node n3.invalid "
            "--force\n5. Add new nodes: microk8s add-node",
        ),
        ("/var/snap/k8s/common/var/lib/k8s-dqlite", "snap start k8s", "run: dqshell -C k8sd inspect\n3. Start"),
        ("/srv/program", "", "in the application's usual way"),
    ],
)
def test_programs_with_go_dqlite(path: str, starts: str, also: str, tmp_path: Path) -> None:
    directory = data(tmp_path, path)
    app_files(directory)
    done = within("recover", str(directory), "--keep", "n1.invalid,n2.invalid", "--yes")
    assert done.code == 0, done
    assert f". Start n1.invalid:9{': ' + starts if starts else ''}. " in done.stdout
    assert also in done.stdout
    assert (directory / "cluster.yaml").read_text() == (
        "- Address: n1.invalid:9\n  ID: 1\n  Role: 0\n- Address: n2.invalid:9\n  ID: 2\n  Role: 1\n"
    )


def test_the_profile_finds_the_directory(tmp_path: Path) -> None:
    app_files(data(tmp_path, MICROK8S))
    write(tmp_path, f"{MICROK8S}/cluster.crt")
    write(tmp_path, f"{MICROK8S}/cluster.key")
    done = within("-C", "microk8s", "recover", "--keep", "n1.invalid", "--yes", DQSHELL_ROOT=str(tmp_path))
    assert done.code == 0, done
    again = within("-C", "microk8s", "recover", "--keep", "n1.invalid", "--dry-run", DQSHELL_ROOT=str(tmp_path))
    assert "also read" not in again.stdout  # the copy that was put aside


def lxd_member(root: Path, path: str, role: int = 0) -> Path:
    """The data directory of LXD's member "one", with the application's own database beside it."""
    directory = data(root, path)
    with closing(sqlite3.connect(directory.parent / "local.db")) as local:
        local.executescript(f"""
            CREATE TABLE raft_nodes (id INTEGER, address TEXT, role INTEGER, name TEXT);
            INSERT INTO raft_nodes VALUES (1, 'n1.invalid:9', {role}, 'one'), (2, 'n2.invalid:9', 0, 'two');
            CREATE TABLE config (key TEXT, value TEXT);
            INSERT INTO config VALUES ('cluster.https_address', 'n1.invalid:9');
        """)
    return directory


def test_lxd_has_its_own_names_and_no_new_addresses(tmp_path: Path) -> None:
    directory = lxd_member(tmp_path, f"{LXD}/database/global")
    words = ["recover", str(directory), "--keep", "1"]
    moved = within(*words, "--move", "1=n9.invalid:9", "--yes")
    assert moved.code == 7
    assert "lxd cluster edit" in moved.stderr
    done = within(*words, "--yes")
    assert "2. Start n1.invalid:9 (one): systemctl restart lxd --no-block. " in done.stdout
    assert "(two) at once, before LXD adds it again." in done.stdout
    assert "Run: lxc cluster remove --force --yes two\n" in done.stdout


@pytest.mark.parametrize(
    ("state", "command"),
    [
        ("/var/snap/microcloud/common/state", "microcloud cluster recover"),
        ("/var/snap/k8s/common/var/lib/k8sd/state", "k8sd cluster-recover --state-dir="),
    ],
)
def test_microcluster_has_its_own_command(state: str, command: str, tmp_path: Path) -> None:
    directory = data(tmp_path, f"{state}/database")
    app_files(directory)
    write(tmp_path, f"{state}/daemon.yaml")
    inspected = within("inspect", str(directory))
    assert "run this on the machine with the newest data:\n" in inspected.stdout
    assert command in inspected.stdout
    done = within("recover", str(directory), "--keep", "1", "--yes")
    assert done.code == 7
    assert command in done.stderr


def test_what_the_user_names_counts_for_a_copy(tmp_path: Path) -> None:
    for name, tool in ("incus", "incus"), ("lxd", "lxc"):
        directory = lxd_member(tmp_path, f"copy-{tool}/database/global")
        done = within("-C", name, "recover", str(directory), "--keep", "1", "--yes")
        assert f"systemctl restart {name}. " in done.stdout
        assert f" {tool} cluster remove --force --yes two\n" in done.stdout
        assert f"back on the machine of n1.invalid:9 (one), at the path /var/lib/{name}" in done.stdout


def test_lxds_data_without_its_own_list(tmp_path: Path) -> None:
    directory = data(tmp_path, "global")
    done = within("-C", "incus", "recover", str(directory), "--keep", "1", "--yes")
    assert "sqlite3 /var/lib/incus/database/local.db 'DELETE FROM raft_nodes WHERE id <> 1;" in done.stdout


def microceph(root: Path) -> Path:
    """The state directory of the member m1."""
    state = "/var/snap/microceph/common/state"
    directory = data(root, f"{state}/database")
    app_files(directory)
    write(root, f"{state}/daemon.yaml", "name: m1\naddress: n1.invalid:9\nservers: {}\n")
    for number in 1, 2, 3:
        write(root, f"{state}/truststore/m{number}.yaml", f"name: m{number}\naddress: n{number}.invalid:9\n")
    return directory.parent


def test_lost_members_stay_as_spares_until_microceph_removes_them(tmp_path: Path) -> None:
    directory = microceph(tmp_path) / "database"
    assert "n2.invalid:9  voter  2  m2\n" in within("inspect", str(directory)).stdout
    done = within("recover", str(directory), "--keep", "m1", "--force", "--yes")
    assert "run: microceph cluster remove --force m2\n" in done.stdout
    assert "run: microceph cluster remove --force m3\n" in done.stdout
    [found] = json.loads(within("inspect", "-f", "json", str(directory)).stdout)
    assert [member["role"] for member in found["members"]] == ["voter", "spare", "spare"]
    assert [node["Role"] for node in yaml.safe_load((directory / "cluster.yaml").read_text())] == [0, 2, 2]


def test_a_new_address_goes_into_all_files_of_microceph_and_is_undone(tmp_path: Path) -> None:
    state, new = microceph(tmp_path), "[2001:db8::1]:9"
    names = "daemon.yaml", "truststore/m1.yaml", "database/info.yaml"
    before = [(state / name).read_text() for name in names]
    words = ["recover", str(state / "database"), "--keep", "m1", "--force", "--yes", "--move"]
    assert within(*words, "m1=n2.invalid:9").code == 2  # the spare has it
    assert within(*words, f"m1={new}").code == 0
    for name in names:
        assert new in yaml.safe_load((state / name).read_text()).values()
    assert f"address = '{new}' WHERE name = 'm1';" in (state / "patch.global.sql").read_text()
    assert within("recover", "--undo", str(state / "database"), "--yes").code == 0
    assert [(state / name).read_text() for name in names] == before
    assert not (state / "patch.global.sql").exists()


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
    nodes = "CREATE TABLE nodes(id, name, address)", "INSERT INTO nodes VALUES (1, 'two', 'n2.invalid:9')"
    entries = [
        (1, CONFIGURATION, encode_configuration(MEMBERS)),
        (1, COMMAND, Database(tmp_path / "db.bin.db").run(*nodes)),
    ]
    Home(tmp_path / "data")
    (tmp_path / "data" / f"{1:016}-{2:016}").write_bytes(segment(entries))
    assert plan([read(tmp_path / "data")], ["two"], {}).after[0].id == 2


def controller(path, host):
    """The data of a Juju controller, whose table has the ids of its members, but not their whole addresses."""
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
