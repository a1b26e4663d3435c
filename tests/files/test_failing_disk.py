"""Whatever a zeroed sector or a flipped bit does to a file of ours, each command works, or calls the file damaged.

The damage is seeded. For more of it: ./dev campaign failing-disk
"""

import os
import re
import resource
import shlex
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import islice, product
from pathlib import Path
from random import Random

import pytest

from dqshell.applications import by_name
from dqshell.data_directory import lz4
from dqshell.data_directory.directory import read_directory
from dqshell.data_directory.folders import Folder
from dqshell.data_directory.header import HEADER_SIZE, MAGIC
from dqshell.data_directory.pages import is_compressed
from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.node_data.places.packed import MEMBER
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.sources import open_source
from dqshell.tools.recovery.saved_member import SavedFile, SavedMember
from tests import snapshots
from tests.cli.program import Finished, within
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.data_directory.build import snapshot_data, wal
from tests.facts import Facts
from tests.tools.kube.table import INSERT, SCHEMA, Table, thing
from tests.tools.recovery.real_directories import copy_without_zeros

pytestmark = pytest.mark.slow

SEEDS = range(int(os.environ.get("DQSHELL_TEST_SEEDS", "1")))
SECTOR_BYTES = 512
MAX_GROWTH_BYTES = 256 << 20  # of this process's memory; the files have a few megabytes
BOOKS = 300

# The copies that `originals` makes, and the files in them that get damaged.
VICTIMS = [
    ("backup", "k8s.db"),
    ("backup", "k8s.db.gz"),
    ("whole-log", "snapshot-*[0-9]"),
    ("whole-log", "0*"),
    ("short-log", "snapshot-*[0-9]"),
    ("short-log", "*meta*"),
    ("short-log", "open-*"),
    ("uncompressed", "snapshot-*[0-9]"),
    ("uncompressed-short-log", "snapshot-*[0-9]"),
    ("archive", "*[0-9]*"),
]

# In these lines, IN stands for what is read, OUT for a new path, NODE for a running node, STOPPED for the node
# of the files, SOUND for a sound copy of them, and LAST for the last entry of their log.
ON_ANYTHING = [
    "--directory IN k8s 'SELECT * FROM books LEFT JOIN cheap USING (title)'",
    "--directory IN k8s .dump",
    "--directory IN k8s .schema",
    "--directory IN k8s .tables",
    "--directory IN k8s .indexes",
    "--directory IN k8s '.backup OUT'",
    "size k8s --directory IN",
    "kube top --directory IN",
    "kube get configmaps -A -o yaml --directory IN",
    "kube get configmaps -A --directory IN",
    "kube history -A --directory IN",
    "kube export OUT -A --directory IN",
    "-s NODE kube restore --dry-run IN",
    "-s NODE kube undelete configmap gone -n shop --dry-run --directory IN",
]
ON_BACKUPS = [
    "backup --verify IN",
    "-s NODE restore --dry-run IN new",
    "-s NODE restore --dry-run --force IN k8s --table books",
]
ON_LOGS = [
    "backup k8s OUT --directory IN",
    "backup k8s OUT --directory IN --at LAST",
    "inspect IN",
    "history k8s --directory IN",
    "history k8s --directory IN --summary",
    "history k8s --directory IN --undo LAST",
]
ON_DIRECTORIES = [
    "compare --directory IN --directory SOUND",
    "archive IN OUT",
    "recover IN --dry-run --keep STOPPED",
]
ON_ARCHIVES = ["archive --verify IN", "archive --status IN"]


@dataclass
class Originals:
    """Sound files in `folder`, from a node that is stopped now."""

    folder: Path
    stopped: str  # its address
    running: str  # that of another cluster, with the same data
    last_entry: int


def fill(sandbox: Sandbox) -> None:
    """Write about 80 transactions, into several segments."""
    with Session(sandbox.addresses, "k8s", create=True) as session:
        kine = Table(lambda sql, params: session.run(sql, params).fetchall())
        kine.put(thing("Namespace", "shop"), thing("ConfigMap", "shop/gone"))
        session.run("CREATE TABLE books(id INTEGER PRIMARY KEY, title TEXT UNIQUE, cover BLOB, price REAL)")
        session.run("CREATE TABLE tags(name TEXT PRIMARY KEY, book REFERENCES books) WITHOUT ROWID")
        session.run("CREATE VIEW cheap AS SELECT title FROM books WHERE price < 10")
        for step in range(BOOKS // 10):
            with session.atomic(write=True):
                for id in range(step * 10, step * 10 + 10):
                    cover = Random(id).randbytes(40 if id % 100 else 6000)
                    session.run("INSERT INTO books VALUES (?, ?, ?, ?)", [id, f"title {id}", cover, id / 4])
                session.run("INSERT INTO tags VALUES (?, ?)", [f"tag {step}", step])
            kine.put(thing("ConfigMap", f"shop/map-{step % 12}", data={"step": str(step) * 50}))
            if step % 10 == 9:  # a stop closes the segment
                sandbox.stop(1)
                sandbox.start(1)
        kine.delete(thing("ConfigMap", "shop/gone"))
        session.run("UPDATE books SET price = 0 WHERE id % 50 = 0")


@pytest.fixture(scope="module")
def originals(launcher: list[str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Originals]:
    """Old releases of libdqlite write snapshots with a WAL, and new ones without. cowsql does not compress them."""
    folder = tmp_path_factory.mktemp("originals")
    with (
        running_sandbox(1, UNHURRIED_MS, snapshots.launcher(launcher, 45, 1000)) as sandbox,
        running_sandbox(1, UNHURRIED_MS, launcher) as target,
    ):
        fill(sandbox)
        address, home = sandbox.addresses[0], sandbox.nodes[0].home
        (folder / "backup").mkdir()
        for name in ("k8s.db", "k8s.db.gz"):
            assert within("-s", address, "backup", "k8s", str(folder / "backup" / name)).code == 0
        sandbox.kill(1)
        copy_without_zeros(Path(home), folder / "whole-log")
        assert within("-s", target.addresses[0], "restore", "-y", str(folder / "backup" / "k8s.db"), "k8s").code == 0
        assert within("archive", str(folder / "whole-log"), str(folder / "archive")).code == 0
        # The table kine makes this an archive of MicroK8s, which must account for the member's files.
        withheld = by_name("microk8s").files.absent([])
        member = SavedMember("microk8s", "", "/", "root:root", {"args/kubelet": SavedFile(b"-v")}, withheld)
        (folder / "archive" / MEMBER).write_bytes(member.encode())
        shutil.copytree(folder / "whole-log", folder / "uncompressed")
        for path in (folder / "uncompressed").glob("snapshot-*[0-9]"):
            with Folder(str(path.parent)).source(path.name) as source:
                content = b"".join(lz4.decompress(source)) if is_compressed(source) else path.read_bytes()
            path.write_bytes(content)
        for whole, short in (("whole-log", "short-log"), ("uncompressed", "uncompressed-short-log")):
            shutil.copytree(folder / whole, folder / short, ignore=shutil.ignore_patterns(f"{1:016}-*"))
        yield Originals(folder, address, target.addresses[0], read_directory(str(folder / "whole-log")).last.index)


def damage(path: Path, chance: Random) -> str:
    """Zero a sector or flip a bit, and say where. Half of the places are near the start of a page, with its header."""
    data = bytearray(path.read_bytes())
    used = [match.start() for match in re.finditer(rb"[^\0]", data)]
    at = chance.choice(used)
    if chance.random() < 0.5:
        first_page = max(data.find(MAGIC), 0)
        at = min(max(at - (at - first_page) % 4096, 0) + chance.randrange(chance.choice([16, 128])), len(data) - 1)
    if chance.random() < 0.4:
        at -= at % SECTOR_BYTES
        data[at : at + SECTOR_BYTES] = bytes(len(data[at : at + SECTOR_BYTES]))
        what = "zeros"
    else:
        what = f"bit {(bit := chance.randrange(8))}"
        data[at] ^= 1 << bit
    path.chmod(0o600)
    path.write_bytes(data)
    return f"{path}: {what} at byte {at}"


@contextmanager
def limited_memory() -> Iterator[None]:
    before = resource.getrlimit(resource.RLIMIT_DATA)
    pages = int(Path("/proc/self/statm").read_text().split()[5])
    resource.setrlimit(resource.RLIMIT_DATA, (pages * resource.getpagesize() + MAX_GROWTH_BYTES, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, before)


def run_all(originals: Originals, copy: str, path: Path, scratch: Path) -> Iterator[tuple[str, Finished]]:
    """Run each command that reads this kind of copy, on the one at `path`."""
    lines = {"backup": ON_BACKUPS, "archive": ON_LOGS + ON_ARCHIVES}.get(copy, ON_LOGS + ON_DIRECTORIES)
    for number, line in enumerate(ON_ANYTHING + lines):
        values = {
            "IN": path,
            "OUT": scratch / f"out-{number}",
            "SOUND": originals.folder / "whole-log",
            "NODE": originals.running,
            "STOPPED": originals.stopped,
            "LAST": originals.last_entry,
        }
        words = shlex.split(re.sub(rf"\b({'|'.join(values)})\b", r"{\1}", line).format_map(values))
        with limited_memory():
            done = within(*words)  # this fails if it reports a bug
        yield line, done


def copy_of(originals: Originals, copy: str, pattern: str, to: Path) -> Path:
    """Copy files, and return the path for the commands."""
    shutil.copytree(originals.folder / copy, to)
    return to / pattern if copy == "backup" else to


@pytest.mark.parametrize(
    ("copy", "pattern"), [("backup", "k8s.db.gz"), ("uncompressed-short-log", ""), ("archive", "")]
)
def test_sound_files_are_not_called_damaged(originals: Originals, copy: str, pattern: str, tmp_path: Path) -> None:
    for line, done in run_all(originals, copy, copy_of(originals, copy, pattern, tmp_path / "copy"), tmp_path):
        assert (done.code, "damage" in done.stderr) == (0, False), (line, done)


@pytest.mark.parametrize(("copy", "pattern"), VICTIMS)
@pytest.mark.parametrize("seed", SEEDS)
def test_each_command_works_or_calls_the_file_damaged(
    originals: Originals, copy: str, pattern: str, seed: int, tmp_path: Path
) -> None:
    chance = Random(f"{seed} {copy} {pattern}")
    path = copy_of(originals, copy, pattern, tmp_path / "copy")
    files = [file for file in sorted((tmp_path / "copy").glob(pattern)) if any(file.read_bytes())]
    print(damage(chance.choice(files), chance))
    has_checksums = pattern != "k8s.db" and not copy.startswith("uncompressed")
    for line, done in run_all(originals, copy, path, tmp_path):
        assert done.code in (0, 1, 2, 6, 7), (line, done)
        assert not re.search("safe to run|out of memory|cannot write", done.stderr), (line, done)
        # Without checksums, a changed name or key looks like one that was never there.
        if done.code and (has_checksums or re.search("malformed|not a database|not a tar", done.stderr)):
            assert "damage" in (done.stdout + done.stderr).lower(), (line, done)
        if copy == "whole-log" and pattern.startswith("snapshot") and line.endswith(".dump"):
            assert (done.code, done.stdout.count("INSERT INTO books")) == (0, BOOKS), done


@pytest.mark.parametrize("number", [0, 1 << 20, 0xFFFFFFF0])
def test_the_log_replaces_a_snapshot_whose_wal_has_an_impossible_page(
    originals: Originals, number: int, tmp_path: Path
) -> None:
    path = copy_of(originals, "whole-log", "", tmp_path / "copy")
    main = (originals.folder / "backup" / "k8s.db").read_bytes()
    for snapshot in path.glob("snapshot-*[0-9]"):
        snapshot.write_bytes(snapshot_data(k8s=(main, wal((number, 0, bytes(4096))))))
    with limited_memory():
        assert within("backup", "k8s", str(tmp_path / "saved.db"), "--directory", str(path)).code == 0
        assert within("--directory", str(path), "k8s", "SELECT count(*) FROM books").stdout == f"{BOOKS}\n"
    assert (tmp_path / "saved.db").read_bytes()[HEADER_SIZE:] == main[HEADER_SIZE:]
    assert within("inspect", str(path)).stdout == Facts("DAMAGE", str(number))


@pytest.mark.parametrize("table", ["kine", "books"])
def test_a_damaged_page_in_a_snapshot_without_a_checksum_is_named(
    originals: Originals, table: str, tmp_path: Path
) -> None:
    path = copy_of(originals, "short-log", "", tmp_path / "copy")
    [*_, snapshot] = sorted(path.glob("snapshot-*[0-9]"))
    older = tmp_path / "older.db"
    assert within("backup", "k8s", str(older), "--directory", str(path), "--at", snapshot.name.split("-")[2]).code == 0
    main = bytearray(older.read_bytes())
    at = main.index({"kine": b"/registry/health", "books": b"title 50"}[table]) // 4096 * 4096
    main[at : at + SECTOR_BYTES] = bytes(SECTOR_BYTES)
    snapshot.write_bytes(snapshot_data(k8s=(bytes(main), b"")))
    for line, done in run_all(originals, "short-log", path, tmp_path):
        assert not done.code or "damage" in (done.stdout + done.stderr).lower() or done.code == 6, (line, done)
        assert not re.search("TMPDIR|may be newer", done.stderr), (line, done)


def table_file(path: Path, definition: str, count: int) -> bytes:
    """Make a file with a table `t` that has this many rows, and a later one with a single row. Returns its content."""
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(f"CREATE TABLE t{definition}")
        rows = [(id, f"row {id}.".ljust(100)) for id in range(count)]
        connection.executemany("INSERT INTO t VALUES (?, ?)", rows)
        connection.execute("CREATE TABLE later AS SELECT 'whole' AS state")
    return path.read_bytes()


@pytest.mark.parametrize("count", [1000, 50_000])  # large tables are read in another way
@pytest.mark.parametrize("definition", ["(id INTEGER PRIMARY KEY, v)", "(id PRIMARY KEY, v) WITHOUT ROWID"])
def test_a_dump_has_the_rows_around_a_damaged_page(definition: str, count: int, tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    data = table_file(path, definition, count)
    leaves = [at for at in range(4096, len(data), 4096) if data[at] in (10, 13)]
    at = leaves[len(leaves) // 2]
    lost = int.from_bytes(data[at + 3 : at + 5], "big")  # the number of its rows
    path.write_bytes(data[:at] + bytes(4096) + data[at + 4096 :])

    done = within("--directory", str(path), "-e", ".dump")
    assert (done.code, done.stderr) == (1, Facts(f"{path} is damaged", "'t'", "ROLLBACK", "COMMIT"))
    assert "safe" not in done.stderr
    start, _, last_line = done.stdout.rstrip().rpartition("\n")
    with closing(sqlite3.connect(":memory:")) as loaded:
        loaded.executescript(f"{start}\n{last_line.replace('ROLLBACK', 'COMMIT')}")
        [(saved, state)] = loaded.execute("SELECT count(*), state FROM t, later")
    assert count - lost - 2 <= saved <= count - lost  # Python's sqlite3 drops the last row before an error
    assert (state, done.stderr) == ("whole", Facts(f"{saved:,} rows"))

    selected = within("--directory", str(path), "-e", "SELECT id FROM t")
    assert (selected.code, selected.stderr) == (1, Facts(f"{path} is damaged"))
    assert len(selected.stdout.split()) > count // 2 - 100


def name_as_blob(data: bytes) -> bytes:
    """In the schema, the types of a row's values come before them: name, table, root page, and SQL (two bytes)."""
    at = data.index(b"tablekinekine") - 5
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


@pytest.mark.parametrize(
    "spoil",
    [
        lambda data: bytes(SECTOR_BYTES) + data[SECTOR_BYTES:],
        lambda data: b"R" + data[1:],
        lambda data: data.replace(b"CREATE TABLE kine(id ", b"CREATE TABLE kine(id("),
        name_as_blob,
    ],
    ids=["zeros", "signature", "definition", "type"],
)
def test_damage_to_the_first_page_is_named(
    originals: Originals, spoil: Callable[[bytes], bytes], tmp_path: Path
) -> None:
    data = bytearray(spoil((originals.folder / "backup" / "k8s.db").read_bytes()))
    data[96:100] = (3_008_000).to_bytes(4, "big") if any(data[:100]) else bytes(4)  # no SQLite is older than the node's
    (path := tmp_path / "k8s.db").write_bytes(data)
    for words in (["k8s", ".dump"], ["kube", "history", "-A"], ["size"]):
        done = within(*words, "--directory", str(path))
        assert (done.code, done.stderr) == (1, Facts("damaged"))


def rows_in_dump(dump: str) -> set[tuple[object, ...]]:
    """Load it as the hint says, and return the rows of `t`."""
    start, _, last_line = dump.rstrip().rpartition("\n")
    assert last_line.startswith("ROLLBACK")
    with closing(sqlite3.connect(":memory:")) as loaded:
        loaded.executescript(f"{start}\nCOMMIT")
        return set(loaded.execute("SELECT * FROM t"))


@pytest.mark.parametrize("definition", ["(id INTEGER PRIMARY KEY, v)", "(id, v)", "(id PRIMARY KEY, v) WITHOUT ROWID"])
def test_a_zeroed_sector_that_no_query_notices_invents_no_rows_in_a_dump(definition: str, tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    data = table_file(path, definition, 1000)
    assert within("--directory", str(path), "-e", ".dump").code == 0  # a real row may have the rowid 0
    at = 4 * 4096 + 2048
    path.write_bytes(data[:at] + bytes(SECTOR_BYTES) + data[at + SECTOR_BYTES :])
    assert within("-q", "--directory", str(path), "-e", "SELECT 1").stderr == Facts(f"{path} is damaged")
    done = within("--directory", str(path), "-e", ".dump")
    saved = rows_in_dump(done.stdout)
    assert (done.code, done.stderr) == (1, Facts("damaged", f"{len(saved):,} rows of 't'"))
    real = {(id, f"row {id}.".ljust(100)) for id in range(1000)}
    assert len(saved - real) <= 1  # the row that ends in the sector
    assert len(real - saved) <= 40
    assert min(real) in saved


@pytest.mark.parametrize("constraint", ["", "NOT NULL"])
def test_the_dump_can_be_loaded_whichever_sector_is_zeroed(constraint: str, tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(f"CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT {constraint}, v {constraint})")
        connection.executemany("INSERT INTO t VALUES (?, ?, ?)", [(id, f"name {id}", id * 3) for id in range(1, 1500)])
    data = path.read_bytes()
    for at in range(17 * SECTOR_BYTES, 32 * SECTOR_BYTES, SECTOR_BYTES):
        path.write_bytes(data[:at] + bytes(SECTOR_BYTES) + data[at + SECTOR_BYTES :])
        saved = rows_in_dump(within("--directory", str(path), "-e", ".dump").stdout)
        assert len(saved) > 1200
        assert [row for row in saved if row[1:] == (None, None)] == []


def test_a_dump_loads_without_the_line_that_violates_a_constraint(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    data = table_file(path, "(id INTEGER PRIMARY KEY, v CHECK (length(v) = 100))", 1000)
    at = 4 * 4096 + 2048
    path.write_bytes(data[:at] + bytes(SECTOR_BYTES) + data[at + SECTOR_BYTES :])
    done = within("--directory", str(path), "-e", ".dump")
    assert done.stderr == Facts("violates a constraint", "delete its line")
    with pytest.raises(sqlite3.IntegrityError):
        rows_in_dump(done.stdout)
    assert len(rows_in_dump(re.sub(r"(?m)^.*char\(0\).*\n", "", done.stdout))) > 950


def test_a_dump_has_the_rows_of_a_file_that_is_cut_off(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    path.write_bytes(table_file(path, "(id INTEGER PRIMARY KEY, v)", 1000)[:50_000])
    done = within("--directory", str(path), "-e", ".dump t")
    assert (done.code, done.stderr) == (1, Facts(f"{path} is damaged"))
    assert len(rows_in_dump(done.stdout)) > 300


def test_a_sound_file_with_newer_syntax_is_not_called_damaged(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript("""CREATE TABLE t(a); CREATE VIEW v AS SELECT 1; PRAGMA writable_schema=ON;
            UPDATE sqlite_master SET sql = 'CREATE VIEW v AS SELECT max(a NEWER THAN 1) FROM t' WHERE name = 'v'""")
    done = within("--directory", str(path), "-e", "SELECT count(*) FROM t")
    assert (done.code, done.stderr, "damaged" in done.stderr) == (0, Facts("cannot read", "view v"), False)


def test_a_file_is_read_and_copied_with_the_pages_of_its_wal(tmp_path: Path) -> None:
    path, copy = tmp_path / "shop.db", tmp_path / "copy.db"
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 7 AS a")
        assert within("--directory", str(path), "-e", "SELECT a FROM t").stdout == "7\n"
        assert within("--directory", str(path), "-e", f".backup {copy}").code == 0
    with closing(sqlite3.connect(copy)) as connection:
        assert connection.execute("SELECT a FROM t").fetchall() == [(7,)]


def test_a_backup_from_a_log_whose_start_is_damaged_says_so(originals: Originals, tmp_path: Path) -> None:
    path = copy_of(originals, "whole-log", "", tmp_path / "copy")
    for snapshot in path.glob("snapshot-*"):
        snapshot.unlink()
    first = min(path.glob("0*"))
    first.write_bytes(bytes(SECTOR_BYTES) + first.read_bytes()[SECTOR_BYTES:])
    done = within("backup", "k8s", str(tmp_path / "saved.db"), "--directory", str(path))
    assert (done.code, done.stderr) == (1, Facts("damaged"))


def test_a_name_that_is_not_utf8_is_no_bug(tmp_path: Path) -> None:
    path = tmp_path / "shop.db"
    path.write_bytes(table_file(path, "(id, value)", 1).replace(b"value", b"valu\xe5"))
    for statement in (".dump", "SELECT * FROM t"):
        done = within("--directory", str(path), "-e", statement)
        assert (done.code, done.stderr) == (1, Facts("damaged", "not UTF-8"))


def test_kube_calls_impossible_rows_damage(tmp_path: Path) -> None:
    path = tmp_path / "k8s.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        kine = Table(lambda sql, params: connection.execute(sql, params).fetchall())
        kine.put(*(thing("ConfigMap", f"shop/map-{number}") for number in range(3)))
    data = bytearray(path.read_bytes())
    # The table's only page is the second one. A cell begins with its size, its rowid, and the types of its values.
    cell = 4096 + int.from_bytes(data[4096 + 14 : 4096 + 16], "big")
    rowid = cell + (2 if data[cell] & 0x80 else 1)
    assert data[rowid] == 4
    data[rowid + 3] ^= 1  # the name becomes a blob
    path.write_bytes(data)
    done = within("kube", "history", "-A", "--directory", str(path))
    assert (done.code, done.stderr) == (1, Facts(f"{path} is damaged"))


def test_kube_ends_whichever_revision_is_out_of_order(tmp_path: Path) -> None:
    """It asks for the rows beyond the last one that it got, and SQLite may return the same ones again."""
    path = tmp_path / "k8s.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(SCHEMA)
        connection.executemany(INSERT, [(id, f"/{id}", 1, 0, 0, 0, 0, b"", b"") for id in range(1, 9)])
    sound = path.read_bytes()
    refusals = []
    for position, bit, backwards in product(range(8), range(7), (False, True)):
        data = bytearray(sound)
        data[4096 + int.from_bytes(sound[4104 + 2 * position :][:2], "big") + 1] ^= 1 << bit
        path.write_bytes(data)
        with open_source(str(path), "k8s", None) as source:
            try:
                assert len(list(islice(source.kine.outline(backwards), 100))) < 100
            except Error as error:
                refusals.append(error.message)
    assert refusals == [Facts("damaged", "out of order")] * max(len(refusals), 1)
