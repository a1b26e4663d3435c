"""`backup FOLDER --keep`: what is deleted, and above all what is not."""

import errno
import json
import os
import shutil
import sqlite3
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

import pytest

from dqshell.cluster.readiness import roll_call
from dqshell.node_data.copying.backup import read_manifest
from dqshell.node_data.sqlite_files.unfinished_restore import is_incomplete
from dqshell.system.atomic_file import AtomicFile
from dqshell.system.compression import ENDINGS
from dqshell.tools.backups import rotation
from tests.cli.program import Running, within
from tests.conftest import STEADY_LATENCY_MS
from tests.driver.nodes import wait_until
from tests.facts import Facts

pytestmark = pytest.mark.slow

FIRST = {"2dc171858c3155be": "a.invalid:1"}
B, C, D, E, F = ({letter * 16: f"{letter}.invalid:1"} for letter in "bcdef")


class Folder:
    """A folder for the backups of a database that has one row."""

    def __init__(self, path, cluster, database):
        self.path, self.servers, self.database = path, ",".join(cluster.addresses), database
        path.mkdir(exist_ok=True)
        assert self.run(database, "CREATE TABLE t AS SELECT 'Solaris' AS title").code == 0

    def run(self, *words):
        return within("-s", self.servers, *words)

    def back_up(self, *options):
        return self.run("backup", self.database, str(self.path), *options)

    def new(self, *options):
        done = self.back_up("-f", "json", *options)
        assert done.code == 0, done
        return Path(json.loads(done.stdout)[0]["file"])

    def dated(self, day, **fields):
        """A backup as if it had been made on this day, with other `fields` in its manifest."""
        made, name = self.new(), f"{self.database}-{day.replace('-', '')}T031700Z.db"
        manifest = json.loads(manifest_of(made).read_text())
        manifest_of(made).unlink()
        manifest |= {"name": name, "time": f"{day}T03:17:00Z", **fields}
        manifest_of(self.path / name).write_text(json.dumps({k: v for k, v in manifest.items() if v is not None}))
        return made.rename(self.path / name)

    def write(self, *nodes):
        """Add a row, and wait until these nodes have it in their directories."""
        assert self.run(self.database, "INSERT INTO t VALUES ('Eden')").code == 0
        count = "SELECT count(*) FROM t"
        rows = self.run(self.database, count).stdout
        for node in nodes:
            read = partial(within, "--directory", str(node.home), self.database, count)
            wait_until(lambda read=read: read().stdout == rows, "the node lacks the row")

    def replaces_all(self, *options):
        new = self.new("--keep", "1", *options)
        assert self.files() == pairs(new)

    def replaces_none(self, *options):
        before = self.files()
        done = self.back_up("--keep", "1", *options)
        assert done.code == 7 or (done.code, done.stderr) == (1, Facts("no old backup"))  # 7: it could crash the node
        assert self.files() >= before

    def empty(self):
        for file in self.files():
            file.unlink()

    def files(self):
        return set(self.path.iterdir())


def manifest_of(backup):
    return Path(f"{backup}.json")


def pairs(*backups):
    return {*backups, *map(manifest_of, backups)}


@pytest.fixture
def folder(cluster, database, tmp_path):
    return Folder(tmp_path / "backups", cluster, database)


def test_the_newest_stay_and_the_others_are_named(folder):
    made = [folder.new("--keep", "3") for _ in range(5)]  # several in one second
    assert folder.files() == pairs(*made[2:])
    done = folder.back_up("--keep", "3")
    assert (done.code, done.stdout.splitlines()[1:], done.stderr) == (0, [f"deleted {made[2]}"], "")
    before = folder.files()
    [row] = json.loads(folder.back_up("--keep", "1", "-f", "json").stdout)
    assert (set(map(Path, row["deleted"])), folder.files()) == (before, pairs(Path(row["file"])))
    as_csv = folder.back_up("--keep", "1", "-f", "csv")
    assert (as_csv.code, as_csv.stderr) == (0, Facts("deleted", row["file"]))


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_compressed_backup_takes_the_place_of_any_other(folder, ending):
    folder.new()
    folder.new("--compress", ending)
    new = folder.new("--compress", ending, "--keep", "1")
    assert (folder.files(), new.suffixes) == (pairs(new), [".db", f".{ending}"])
    assert not new.read_bytes().startswith(b"SQLite")
    assert within("--directory", str(new), "-e", "SELECT * FROM t").stdout == "Solaris\n"


def test_what_is_not_ours_stays(folder, tmp_path):
    def like_ours(day):
        return folder.path / f"{folder.database}-202002{day:02}T031700Z.db"

    assert folder.run("backup", folder.database, str(like_ours(1))).code == 0
    for new_name in like_ours(2), folder.path / "before-upgrade.db":
        renamed = folder.dated("2020-01-01")
        renamed.rename(new_name)
        manifest_of(renamed).rename(manifest_of(new_name))
    for linked in folder.dated("2020-01-02"), manifest_of(folder.dated("2020-01-03")):
        linked.symlink_to(linked.rename(tmp_path / linked.name))
    folder.dated("2020-01-04", name=None, host=None, cluster=None)  # as 2.0.0 has made it
    folder.dated("2020-01-05", database=f"{folder.database}-2")
    folder.dated("2020-01-06", cluster=["edited"])
    manifest_of(folder.dated("2020-01-07")).unlink()
    folder.dated("2020-01-08").unlink()
    like_ours(3).mkdir()
    os.mkfifo(like_ours(4))
    others = folder.files()

    first = folder.back_up("--keep", "1", "-q")
    assert (first.code, len(first.stderr.splitlines()), first.stderr) == (0, 1, Facts("3 other", "cluster"))
    assert folder.back_up("--keep", "1", "-q").stderr == ""
    new = folder.new("--keep", "1")
    assert folder.files() == others | pairs(new)


def test_two_clusters_and_two_databases_share_a_folder(folder, fresh_cluster, cluster):
    others = [
        Folder(folder.path, fresh_cluster(1), folder.database),
        Folder(folder.path, cluster, f"{folder.database}-2"),
    ]
    for _ in range(2):
        newest = [each.new("--keep", "1") for each in (folder, *others)]
        assert folder.files() == pairs(*newest)
    assert folder.back_up("--keep", "1").stderr == Facts(newest[1].name, "another cluster")


def test_a_damaged_old_backup_neither_counts_nor_goes(folder):
    oldest, good, damaged = (folder.dated(f"2020-01-0{day}") for day in (1, 2, 3))
    damaged.write_bytes(damaged.read_bytes().replace(b"Solaris", b"Polaris"))
    done = folder.back_up("--keep", "2", "-q")
    assert (done.code, done.stderr) == (0, Facts("warning", damaged.name))
    assert (oldest.exists(), good.exists(), damaged.exists()) == (False, True, True)


def test_a_clock_that_went_back_costs_no_backup(folder):
    folder.dated("2020-01-01")
    yesterday, future = folder.dated("2020-01-02"), folder.dated("2999-01-01")
    new = folder.new("--keep", "2")
    assert folder.files() == pairs(yesterday, future, new)


def test_nothing_goes_if_the_new_backup_fails_its_verification(folder, monkeypatch):
    old, publish = folder.new(), AtomicFile.publish

    def with_a_bad_disk(file):
        publish(file)
        if file.path.endswith(".db"):
            Path(file.path).write_bytes(Path(file.path).read_bytes().replace(b"Solaris", b"Polaris"))

    monkeypatch.setattr(AtomicFile, "publish", with_a_bad_disk)
    done = folder.back_up("--keep", "1")
    assert (done.code, done.stderr, old.exists()) == (1, Facts("no old backup", "sha256"), True)


def test_a_backup_without_tables_never_takes_a_place(folder):
    old = folder.new()
    assert folder.run(folder.database, "DROP TABLE t").code == 0
    done = folder.back_up("--keep", "1")
    assert (done.code, done.stderr, old.exists()) == (1, Facts("no old backup", "no tables"), True)
    assert folder.run(folder.database, "CREATE TABLE t (n)").code == 0
    folder.new("--keep", "2")
    assert old.exists()


def test_a_backup_in_the_middle_of_a_restore_deletes_nothing(folder):
    old = folder.new()
    stored = Path(__file__).parents[2] / "released/ee6b721/unfinished-restore.db"
    with closing(sqlite3.connect(f"file:{stored}?immutable=1", uri=True)) as file:
        tables = [name for (name,) in file.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
    assert is_incomplete(tables)
    for table in set(tables) - {"t", "sqlite_sequence"}:
        assert folder.run(folder.database, f'CREATE TABLE "{table}" (n)').code == 0
    done = folder.back_up("--keep", "1")
    assert (done.code, done.stderr, old.exists()) == (1, Facts("no old backup"), True)


def test_a_deletion_that_fails_is_a_failure_and_the_next_run_makes_up_for_it(folder, monkeypatch):
    stuck, other, unlink = folder.new(), folder.new(), os.unlink

    def refuse(path, **options):
        if path == str(stuck):
            raise PermissionError(errno.EPERM, "Operation not permitted", path)
        unlink(path, **options)

    with monkeypatch.context() as patch:
        patch.setattr(os, "unlink", refuse)
        done = folder.back_up("--keep", "1", "-f", "json")
    assert (done.code, done.stderr) == (1, Facts("cannot delete", stuck.name))
    assert json.loads(done.stdout)[0]["deleted"] == [str(other), f"{other}.json"]
    new = folder.new("--keep", "1")
    assert folder.files() == pairs(new)


def test_a_name_that_another_run_is_writing_is_passed_over(folder, monkeypatch):
    monkeypatch.setattr(rotation, "strftime", lambda *_: "-20200101T031700Z")
    with AtomicFile(str(folder.path / f"{folder.database}-20200101T031700Z.db")):
        assert folder.new().name == f"{folder.database}-20200101T031700Z_2.db"


def test_runs_at_the_same_time_leave_the_newest(folder):
    old = [folder.dated(f"2020-01-0{day}") for day in range(1, 6)]
    words = "-s", folder.servers, "backup", folder.database, str(folder.path), "--keep", "4", "-f", "json"
    with ExitStack() as stack:
        finished = [run.finish() for run in [stack.enter_context(Running(*words)) for _ in range(3)]]
    assert [done.code for done in finished] == [0, 0, 0], finished
    rows = [json.loads(done.stdout)[0] for done in finished]
    assert folder.files() >= pairs(old[-1], *(Path(row["file"]) for row in rows))
    assert sorted(Path(file) for row in rows for file in row["deleted"]) == sorted(pairs(*old) - folder.files())


@pytest.mark.parametrize(
    ("history", "staying"),
    [
        ([FIRST, FIRST | B, FIRST | B | C], 0),
        ([FIRST | B | C, FIRST | D | C, FIRST | D | E, F | D | E], 0),
        ([FIRST | B | C, B], 0),  # a recovery
        ([FIRST | B | C, F | D | E], 1),
        ([FIRST | B | C, FIRST | D | E], 1),
        ([FIRST | B | C, FIRST], 1),  # the first node has lost its data, and founded a new cluster
        ([B | C, {"1" * 16: "b.invalid:1", "2" * 16: "c.invalid:1"}], 1),  # the same addresses
        ([B | C, {"b" * 16: "x.invalid:1", "c" * 16: "y.invalid:1"}], 1),  # a clone, made with recover --move
    ],
)
def test_a_cluster_is_known_by_its_members(folder, history, staying):
    *old, new = (folder.dated(f"2020-01-0{day}", cluster=members) for day, members in enumerate(history, 1))
    found = rotation.survey(str(new), read_manifest(str(new)), 1, str)
    assert (found.foreign, found.expired) == (list(map(str, old[:staying])), list(map(str, old[staying:])))


def test_a_lone_first_node_must_be_seen_from_the_same_machine(fresh_cluster, tmp_path):
    folder = Folder(tmp_path / "backups", fresh_cluster(1), "shop")
    folder.dated("2020-01-01")
    foreign = folder.dated("2020-01-02", host="another.invalid")
    new = folder.new("--keep", "1")
    assert folder.files() == pairs(foreign, new)


def test_the_cluster_stays_the_same_in_its_ordinary_life(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    folder = Folder(tmp_path / "backups", cluster, "shop")
    first, second, third = cluster.addresses

    folder.replaces_all()
    folder.servers = f"{third},{second}"
    assert folder.run("transfer", second, "--database", "shop", "--yes").code == 0
    folder.replaces_all()
    wait_until(lambda: folder.back_up("--node", third).code == 0, "the follower has no data")
    folder.replaces_all("--node", third)
    folder.replaces_all("--directory", str(cluster.nodes[1].home))
    assert folder.run("remove", first, "--yes", "--force").code == 0
    folder.replaces_all()


def test_a_follower_without_a_leader_deletes_nothing(fresh_cluster, tmp_path):
    cluster = fresh_cluster()
    folder = Folder(tmp_path / "backups", cluster, "shop")
    last = cluster.addresses[2]
    wait_until(lambda: folder.back_up("--node", last).code == 0, "the follower has no data")
    folder.new()
    cluster.kill(1)
    cluster.kill(2)

    def has_no_leader():
        with cluster.network.connect(last) as connection:
            return not connection.leader().address

    wait_until(has_no_leader, "the follower still names a leader")
    folder.replaces_none("--node", last)


@pytest.mark.parametrize("leaving", [("assign", "spare"), ("remove", "--force")])
def test_a_node_that_gets_no_changes_replaces_no_newer_backup(fresh_cluster, tmp_path, leaving):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    folder = Folder(tmp_path / "backups", cluster, "shop")
    folder.servers = cluster.addresses[0]
    _, voter, left = cluster.nodes
    assert folder.run("assign", left.address, "standby", "--yes", "--force").code == 0
    folder.write(left)
    folder.replaces_all("--node", left.address)
    folder.replaces_all("--directory", str(left.home))
    assert folder.run(leaving[0], left.address, leaving[1], "--yes").code == 0
    folder.write(voter)

    for source in (), ("--directory", str(voter.home)):
        good = folder.new("--keep", "2", *source)
        if "spare" in leaving:  # --node takes only members
            folder.replaces_none("--node", left.address)
        folder.replaces_none("--directory", str(left.home))
        folder.new("--directory", str(left.home))
        folder.new("--keep", "2", *source)
        assert good.exists(), "a stale backup does not count among those that are kept"
        folder.empty()


def test_after_a_recovery_the_survivor_is_newer_than_a_longer_log_that_was_left_out(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    folder = Folder(tmp_path / "backups", cluster, "shop")
    left, survivor, _ = cluster.nodes
    folder.write(survivor)
    cluster.stop(2)
    for _ in range(8):
        folder.write(left)
    cluster.stop(1)
    cluster.stop(3)
    folder.new("--directory", str(left.home))
    assert within("recover", "--yes", str(survivor.home), "--keep", survivor.address).code == 0
    cluster.start(2)
    folder.write(survivor)
    folder.replaces_all("--directory", str(survivor.home))
    folder.replaces_none("--directory", str(left.home))

    cluster.stop(2)
    assert within("recover", "--undo", "--yes", str(survivor.home)).code == 0
    for number in 1, 2, 3:
        cluster.start(number)
    folder.write(survivor)
    folder.new("--keep", "1", "--directory", str(survivor.home))  # its term is lower again, but its change is later


def test_a_follower_that_misses_the_roll_call_deletes_nothing(folder, cluster, monkeypatch):
    folder.new()
    with cluster.network.connect(cluster.addresses[0]) as connection:
        follower = next(address for address in cluster.addresses if address != connection.leader().address)
    wait_until(lambda: folder.back_up("--node", follower).code == 0, "the follower has no data")
    monkeypatch.setattr(roll_call, "call_roll", lambda *_: roll_call.RollCall([], {follower: "lags"}))
    folder.replaces_none("--node", follower)
    old = folder.new()
    folder.new("--keep", "1", "--node", follower, "--readonly")  # which allows no roll call
    assert not old.exists()


def test_the_directory_of_a_healthy_node_replaces_any_backup(fresh_cluster, tmp_path):
    cluster = fresh_cluster(1)
    folder = Folder(tmp_path / "backups", cluster, "shop")
    directory = "--directory", str(cluster.nodes[0].home)
    for earlier in (), directory:
        folder.new(*earlier, "--compress", "gz")
        folder.replaces_all(*directory)  # nothing was written since
        folder.new(*earlier)
        folder.write()
        folder.replaces_all(*directory)
    assert within("backup", "shop", str(folder.path), "--keep", "1", *directory).code == 0  # without servers
    assert len(folder.files()) == 2


def test_old_files_replace_only_backups_that_are_no_newer(fresh_cluster, tmp_path):
    cluster = fresh_cluster(1)
    folder = Folder(tmp_path / "backups", cluster, "shop")
    home, archive = str(cluster.nodes[0].home), str(tmp_path / "archive")
    assert within("archive", home, archive).code == 0
    folder.replaces_all("--directory", archive)
    copy = shutil.copytree(home, tmp_path / "data")
    folder.write()
    for source in ("--directory", home), ():
        folder.new("--keep", "1", *source)
        for file in copy.iterdir():
            file.touch()
        folder.replaces_none("--directory", str(copy))
        folder.replaces_none("--directory", archive)

    folder.empty()
    folder.new()
    folder.write()
    folder.new()
    cluster.stop(1)
    past = folder.new("--directory", home, "--at", "2999-01-01")
    new = folder.new("--directory", home, "--keep", "1")  # it has what the leader had last
    assert folder.files() == pairs(past, new)
