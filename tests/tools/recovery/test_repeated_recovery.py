"""`recover` is run a second time, before the recovered node has written anything."""

import shutil
from pathlib import Path

import pytest

from dqshell.data_directory.directory import read_directory
from tests.cli.program import within
from tests.config.machines import LXD
from tests.data_directory.build import Home
from tests.facts import Facts
from tests.tools.recovery.test_recovery import MEMBERS, app_files, data, lxd_member, microceph, write_an_entry

pytestmark = pytest.mark.usefixtures("no_route_out")

MOVE = "--move", "1=n9.invalid:9"


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """The data of one of three members, whose last entry is 3."""
    return data(tmp_path, "node")


def recover(home: Path, *words: str | Path, keep: str = "1"):
    return within("recover", str(home), *map(str, words), "--keep", keep, "--yes")


def undo(home: Path):
    return within("recover", "--undo", str(home), "--yes")


def contents(root: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in root.rglob("*") if path.is_file()}


def addresses(home: Path) -> list[str]:
    return [member.address for member in read_directory(str(home)).members]


def check_is_only_repeated(home: Path, *words: str | Path, keep: str = "1") -> None:
    before = addresses(home)
    first = recover(home, *words, keep=keep)
    files = contents(home.parent)
    second = recover(home, *words, keep=keep)
    assert (first.code, first.stdout) == (0, Facts("n3.invalid:9", "aside"))
    assert (second.code, second.stdout, second.stderr) == (0, first.stdout, Facts("already recovered"))
    assert [line for line in second.stderr.splitlines() if "lost: " in line] == [
        line for line in first.stderr.splitlines() if "lost: " in line
    ]
    assert contents(home.parent) == files
    done = undo(home)
    assert (done.code, addresses(home), "earlier recovery" in done.stderr) == (0, before, False)


@pytest.mark.parametrize("keep", ["1", "1,2"])
@pytest.mark.parametrize("words", [(), MOVE])
@pytest.mark.parametrize("has_app_files", [False, True])
def test_the_same_command_shows_the_same_steps(home, keep, words, has_app_files):
    if has_app_files:
        app_files(home)
    check_is_only_repeated(home, *words, keep=keep)


@pytest.mark.parametrize("last", [3, 4])
def test_also_with_the_data_of_a_node_that_is_left_out(home, tmp_path, last):
    app_files(home)
    other = Home(tmp_path / "other")
    other.snapshot(last, members=MEMBERS)
    (other.path / "info.yaml").write_text("Address: n2.invalid:9\nID: 2\nRole: 0\n")
    check_is_only_repeated(home, other.path)


def test_the_files_of_the_application_are_to_be_corrected_only_if_they_are_wrong(tmp_path):
    home = lxd_member(tmp_path, f"{LXD}/database/global")
    assert recover(home).code == 0
    again = recover(home)
    assert (again.stdout, "raft_nodes" in again.stdout) == (Facts("must never start", "lxc cluster remove"), False)
    shutil.copy(next(home.parent.glob("local.db.before-*")), home.parent / "local.db")
    assert recover(home).stdout == Facts("must never start", "UPDATE raft_nodes")


def test_a_new_address_is_not_to_be_written_into_the_files_of_microceph_again(tmp_path):
    home, words = microceph(tmp_path) / "database", ("--force", "--move", "m1=n9.invalid:9")
    first, second = (recover(home, *words, keep="m1") for _ in range(2))
    assert (second.code, second.stdout, second.stderr) == (0, first.stdout, Facts("already recovered"))


def test_a_recovery_with_other_members_names_the_first_and_so_does_its_undo(home):
    assert recover(home).code == 0
    second = recover(home, *MOVE)
    assert (second.code, second.stderr) == (0, Facts("earlier recovery", "must never start", "recover --undo"))
    assert addresses(home) == ["n9.invalid:9"]
    assert (undo(home).stderr, addresses(home)) == (Facts("earlier recovery", "again"), ["n1.invalid:9"])
    assert ("earlier recovery" in undo(home).stderr, len(addresses(home))) == (False, 3)


def test_a_member_that_was_left_out_is_kept_after_the_advised_undo(home):
    assert recover(home).code == 0
    second = recover(home, keep="1,2")
    assert (second.code, second.stderr) == (2, Facts("recover --undo"))
    assert (undo(home).code, recover(home, keep="1,2").code, len(addresses(home))) == (0, 0, 2)


@pytest.mark.parametrize("is_emptied", [False, True])
def test_without_the_old_data_the_lost_members_are_still_mentioned(home, is_emptied):
    assert recover(home).code == 0
    shutil.rmtree(old := next(home.parent.glob("node.before-*")))
    if is_emptied:
        old.mkdir()
    second = recover(home)
    assert (second.code, second.stderr) == (0, Facts("earlier recovery", "must never start"))


def test_a_node_that_has_written_since_is_recovered_anew(home):
    assert recover(home).code == 0
    write_an_entry(home)
    second = recover(home)
    assert (second.code, "earlier recovery" in second.stderr, read_directory(str(home)).last.index) == (0, False, 6)
