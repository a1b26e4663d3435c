"""Dumps and backups of a real cluster's databases: whole and true, or not there at all."""

import hashlib
import json
import os
import resource
import signal
import sqlite3
import stat
import threading
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from dqshell.cluster.status.target import Target
from dqshell.driver import Connection, Network, Session
from dqshell.driver.routing.leader import Search
from dqshell.errors import Error, Interrupted, ProgrammingError, Refused
from dqshell.errors.classes import Cancelled, EndangersServer, NotLeader, ReadCutOff
from dqshell.errors.facts import ExitCode
from dqshell.node_data.copying.backup import back_up, verify
from dqshell.node_data.copying.dump import dump
from dqshell.node_data.sqlite_files import soundness
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from dqshell.system.atomic_file import AtomicFile
from dqshell.system.progress import ignore
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of, transfer
from tests.driver.proxy import Cut, Wire, through
from tests.facts import Facts

NUMBERS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {}) "


def fill(cluster: Sandbox, database: str, rows: int = 100, blob: int = 100) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER PRIMARY KEY, data BLOB)")
        session.run(NUMBERS.format(rows) + f"INSERT INTO t SELECT n, randomblob({blob}) FROM c")


def leader(cluster: Sandbox) -> Connection:
    return Search(cluster.addresses).run(10.0)


def back_up_leader(cluster: Sandbox, database: str, path: Path) -> None:
    target = Target(cluster.addresses, Network())
    with leader(cluster) as connection:
        back_up(connection, database, str(path), role="leader", progress=ignore, leader_of=target)


def rows_of(path: Path) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(path)) as database:
        return database.execute("SELECT n, hex(data) FROM t ORDER BY n").fetchall()


def test_the_name_of_a_database_leads_a_dump_to_no_other_place(cluster: Sandbox, tmp_path: Path) -> None:
    name = "../../etc/x.db"
    fill(cluster, name, 1)
    with leader(cluster) as connection:
        dump(connection, name, str(tmp_path), ignore)
    assert sorted(os.listdir(tmp_path)) == ["..%2F..%2Fetc%2Fx.db", "..%2F..%2Fetc%2Fx.db-wal"]


def test_a_database_in_which_nothing_was_created_is_no_backup(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("SELECT 1").close()
    with pytest.raises(ProgrammingError, match="or nothing in it"):
        back_up_leader(cluster, database, tmp_path / "copy.db")
    assert list(tmp_path.iterdir()) == []


def test_a_database_that_does_not_exist_leaves_nothing_behind(cluster: Sandbox, tmp_path: Path) -> None:
    with leader(cluster) as connection, pytest.raises(ProgrammingError) as caught:
        dump(connection, "never-made", str(tmp_path), ignore)
    assert caught.value.message == f"{connection.address} has no database 'never-made', or nothing in it"
    with pytest.raises(ProgrammingError):
        back_up_leader(cluster, "never-made", tmp_path / "copy.db")
    with leader(cluster) as connection, pytest.raises(EndangersServer):
        dump(connection, "x" * 600, str(tmp_path), ignore)
    assert os.listdir(tmp_path) == []


@pytest.mark.parametrize("taken", ["", "-wal"])
def test_a_dump_writes_over_nothing(taken: str, cluster: Sandbox, database: str, tmp_path: Path) -> None:
    fill(cluster, database, 1)
    (tmp_path / (database + taken)).write_bytes(b"mine")
    with leader(cluster) as connection, pytest.raises(Refused, match="already exists"):
        dump(connection, database, str(tmp_path), ignore)
    assert os.listdir(tmp_path) == [database + taken]
    assert (tmp_path / (database + taken)).read_bytes() == b"mine"


@pytest.mark.timing
@pytest.mark.sampled(1)
@pytest.mark.parametrize("way", ["fin", "rst", "silence"])
def test_a_copy_that_is_cut_off_leaves_nothing_behind(
    way: str, cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill(cluster, database, 100, 10_000)
    address = cluster.addresses[leader_of(cluster) - 1]
    start = Wire.start  # the copy may use another connection, so all are cut
    monkeypatch.setattr(Wire, "start", lambda wire: (wire.arm(Cut("server", 400_000, way)), start(wire)))
    with through([address]), Network(1.0).connect(address) as connection, pytest.raises(ReadCutOff) as caught:
        dump(connection, database, str(tmp_path), ignore)
    assert f"{caught.value.message} {caught.value.advice}" == Facts("incomplete", "was deleted")
    assert caught.value.node == address
    assert caught.value.exit_code is ExitCode.NOT_APPLIED
    assert os.listdir(tmp_path) == []


def test_a_backup_is_one_private_file_with_all_that_was_committed(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    fill(cluster, database)
    path = tmp_path / "copy.db"
    back_up_leader(cluster, database, path)
    assert sorted(os.listdir(tmp_path)) == ["copy.db", "copy.db.json"]
    assert {stat.S_IMODE(file.stat().st_mode) for file in tmp_path.iterdir()} == {0o600}
    with Session(cluster.addresses, database) as session:
        pages = session.run("SELECT n, hex(data) FROM t ORDER BY n").pages
        assert rows_of(path) == [row for page in pages for row in page]
    with closing(sqlite3.connect(path)) as copy:
        assert copy.execute("PRAGMA journal_mode").fetchone() == ("delete",)
    manifest = json.loads((tmp_path / "copy.db.json").read_text())
    assert list(manifest) == ["database", "node", "role", "time", "size", "sha256", "dqshell"]
    assert manifest["size"] == path.stat().st_size
    assert (manifest["database"], manifest["role"]) == (database, "leader")
    assert verify(str(path), ignore).sha256 == manifest["sha256"]


@pytest.mark.slow
@pytest.mark.parametrize("way", ["backup", "dump"])
def test_a_copy_from_a_new_leader_has_what_the_old_one_committed_last(
    way: str, fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    """A node leads before it has applied its log, and answers a DUMP at once. It takes the longer, the more of the log
    the third node lacks."""
    cluster = fresh_cluster()
    fill(cluster, database, 1, 1)
    for number in range(1, 6):
        killed = leader_of(cluster)
        process = cluster.status()[killed - 1].pid
        assert process is not None
        heir, behind = killed % 3 + 1, (killed + 1) % 3 + 1
        cluster.kill(behind)
        with Session(cluster.addresses, database, create=True) as session:
            session.connect()
            session.run("INSERT INTO t (data) VALUES (1)")
            os.kill(process, signal.SIGKILL)  # before anybody hears that it was committed
        with Connection.connect(cluster.addresses[heir - 1]) as connection:
            connection.leader()
            cluster.start(behind)
            while connection.leader().address != connection.address:
                pass
            if way == "backup":
                copy = tmp_path / f"{number}.db"
                back_up(connection, database, str(copy), role="leader", progress=ignore)
            else:
                copy = Path(dump(connection, database, str(tmp_path / str(number)), ignore)[0][0])
        assert len(rows_of(copy)) == 1 + number
        cluster.start(killed)


@pytest.mark.slow
def test_a_backup_under_way_of_writes_is_consistent(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    """Two tables get the same number in one transaction, and a third connection leaves one open."""
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE a (n)")
        session.run("CREATE TABLE b (n)")
    written: list[int] = []
    over = threading.Event()

    def write() -> None:
        with Session(cluster.addresses, database) as session:
            while not over.is_set():
                for statement in ("BEGIN", "INSERT INTO a VALUES (?)", "INSERT INTO b VALUES (?)", "COMMIT"):
                    session.run(statement, [len(written)] if "?" in statement else [])
                written.append(len(written))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for number in range(5):
            while len(written) < 5 * (number + 1):
                over.wait(0.005)
            before = len(written)
            back_up_leader(cluster, database, tmp_path / f"{number}.db")
            with closing(sqlite3.connect(tmp_path / f"{number}.db")) as copy:
                a, b = (copy.execute(f"SELECT n FROM {table} ORDER BY n").fetchall() for table in "ab")
            assert a == b
            assert len(a) >= before, "what was committed before the backup began is in it"
    finally:
        over.set()
        writer.join()


@pytest.mark.timing
@pytest.mark.slow
def test_a_leader_that_is_cut_off_gives_no_backup_unless_it_is_named(
    fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    cluster = fresh_cluster(latency_ms=300)  # the leader leads on for 4.5 s
    fill(cluster, database)
    number = leader_of(cluster)
    address = cluster.addresses[number - 1]
    with Network(1.0).connect(address) as connection:
        for other in {1, 2, 3} - {number}:
            cluster.pause(other)
        copy = partial(back_up, connection, database, str(tmp_path / "copy.db"), progress=ignore)
        with pytest.raises(NotLeader, match=f"1 of 3 voters confirms that {address} is the leader"):
            copy(role="leader", leader_of=Target([address], Network(1.0), wait=0))
        assert os.listdir(tmp_path) == []
        copy(role="voter")
    assert len(rows_of(tmp_path / "copy.db")) == 100


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.parametrize("has_moved", [False, True])
def test_a_backup_waits_until_voters_answer_again(
    has_moved: bool, fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    """If another one has led meanwhile, the backup has what that one committed."""
    cluster = fresh_cluster(latency_ms=300)  # as above
    fill(cluster, database)
    number = leader_of(cluster)
    others = {1, 2, 3} - {number}
    seen: list[str] = []

    def progress(text: str) -> None:
        seen.append(text)
        if "waiting for a majority" in text:
            for other in others:
                cluster.resume(other)
            if has_moved:
                transfer(cluster, number, min(others))
                with Session(cluster.addresses, database) as session:
                    session.run("INSERT INTO t (data) VALUES (1)")
                transfer(cluster, min(others), number)

    target = Target(cluster.addresses, Network(1.0))
    with Network(1.0).connect(cluster.addresses[number - 1]) as connection:
        for other in others:
            cluster.pause(other)
        copy = partial(back_up, connection, database, str(tmp_path / "copy.db"), role="leader")
        copy(progress=progress, leader_of=target)
        assert len(rows_of(tmp_path / "copy.db")) == 100 + has_moved
    assert any("1 of 3 voters confirms that" in text for text in seen)


@pytest.mark.usefixtures("hears")
@pytest.mark.parametrize("when", ["prepares", "merging", "checking", "computing"])
def test_a_backup_that_is_interrupted_leaves_nothing_behind(
    when: str, cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(soundness, "_STEPS_PER_INTERRUPT_CHECK", 100)
    fill(cluster, database, 1000)

    def interrupt(text: str) -> None:
        if when in text:
            interrupts.note()

    with leader(cluster) as connection, pytest.raises((Cancelled, Interrupted)):
        back_up(connection, database, str(tmp_path / "copy.db"), role="leader", progress=interrupt)
    assert os.listdir(tmp_path) == []


@pytest.mark.usefixtures("hears")
def test_an_interrupt_leaves_one_of_two_files_never_alone(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill(cluster, database)
    publish = AtomicFile.publish

    def interrupted(atomic: AtomicFile) -> None:
        publish(atomic)
        interrupts.note()

    monkeypatch.setattr(AtomicFile, "publish", interrupted)
    back_up_leader(cluster, database, tmp_path / "copy.db")
    assert interrupts.forget()
    with leader(cluster) as connection:
        dump(connection, database, str(tmp_path), ignore)
    assert sorted(os.listdir(tmp_path)) == sorted(["copy.db", "copy.db.json", database, f"{database}-wal"])


def test_where_only_the_end_of_a_copy_has_no_room_its_file_is_named(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    fill(cluster, database)
    whole, path = tmp_path / "whole", tmp_path / "copy.db"
    with leader(cluster) as connection:
        largest = max(size for _, size in dump(connection, database, str(whole), ignore))
    usual = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (largest - 1, usual[1]))
    try:
        with pytest.raises(Error, match=f"^cannot write {path}.partial(-wal)?: file too large$"):
            back_up_leader(cluster, database, path)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, usual)
    assert os.listdir(tmp_path) == ["whole"]


def test_a_copy_that_is_damaged_is_kept_without_a_manifest(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    fill(cluster, database)
    path = tmp_path / "copy.db"

    def spoil(text: str) -> None:
        """Add a page that belongs to nothing, as if the node had sent it."""
        if text == "merging the WAL":
            with closing(sqlite3.connect(f"{path}.partial")) as copy:
                copy.executescript(
                    "CREATE TABLE lost(a); PRAGMA writable_schema=ON; DELETE FROM sqlite_master WHERE name = 'lost'"
                )

    with leader(cluster) as connection, pytest.raises(Error, match=f"the copy of {database} from .* is damaged"):
        back_up(connection, database, str(path), role="leader", progress=spoil)
    assert os.listdir(tmp_path) == ["copy.db"]
    assert len(rows_of(path)) == 100


def test_a_copy_that_this_machine_cannot_check_is_kept(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lack_memory(*_: object) -> None:
        raise MemoryError

    fill(cluster, database)
    path = str(tmp_path / "copy.db")
    said: list[str] = []
    with monkeypatch.context() as patch, leader(cluster) as connection:
        patch.setattr(soundness, "skip_unknown", lack_memory)
        back_up(connection, database, path, role="leader", progress=ignore, notice=said.append)
    assert " ".join(said) == Facts("was not checked", "out of memory", "backup --verify")
    assert verify(path, ignore).database == database


def test_a_backup_that_was_damaged_does_not_pass(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    fill(cluster, database)
    path = tmp_path / "copy.db"
    back_up_leader(cluster, database, path)
    content = path.read_bytes()
    path.write_bytes(content[:5000] + bytes([content[5000] ^ 1]) + content[5001:])
    with pytest.raises(Error, match=r"is not the original.* sha256"):
        verify(str(path), ignore)
    path.write_bytes(content[:-1])
    with pytest.raises(Error, match=r"is not the original.* size"):
        verify(str(path), ignore)
    # A manifest that fits a file which SQLite does not like: the damage was there before.
    path.write_bytes(content[:4096] + b"\xff" * 4096 + content[8192:])
    manifest = json.loads((tmp_path / "copy.db.json").read_text())
    manifest["sha256"] = hashlib.sha256(path.read_bytes()).hexdigest()
    (tmp_path / "copy.db.json").write_text(json.dumps(manifest))
    with pytest.raises(Error, match=r"integrity check|malformed"):
        verify(str(path), ignore)
    (tmp_path / "copy.db.json").write_text("[]")
    with pytest.raises(Error, match="is not the manifest"):
        verify(str(path), ignore)
    (tmp_path / "copy.db.json").unlink()
    with pytest.raises(Error, match="cannot read"):
        verify(str(path), ignore)


@pytest.mark.parametrize(("copy", "second"), [("backup", "copy.db.json"), ("dump", "")])
def test_of_two_files_none_is_left_if_the_second_cannot_be_written(
    copy: str, second: str, cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fill(cluster, database, 1)
    sync = AtomicFile.sync

    def fail(atomic: AtomicFile) -> None:
        if os.path.basename(atomic.path) == (second or database):
            raise Error("no space left on device")
        sync(atomic)

    monkeypatch.setattr(AtomicFile, "sync", fail)
    with Connection.connect(cluster.addresses[leader_of(cluster) - 1]) as connection:
        make = {
            "backup": partial(back_up, connection, database, str(tmp_path / "copy.db"), role="leader"),
            "dump": partial(dump, connection, database, str(tmp_path)),
        }
        with pytest.raises(Error, match="no space"):
            make[copy](progress=ignore)
    assert os.listdir(tmp_path) == []
