"""`dqshell export`: a file that is whole, or not there."""

import bz2
import gzip
import json
import lzma
import os
import signal
import stat
import subprocess
from collections.abc import Callable
from compression import zstd
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import MANY, Running, command, surroundings, within
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

FILL = (
    'CREATE TABLE t (a INTEGER, "b c" TEXT, at DATETIME, flag BOOLEAN, d AS (a + 1));'
    "INSERT INTO t VALUES (1, 'x,y', NULL, NULL), (2, 'é', '2024', 5), (3, NULL, 1.5, 'yes')"
)


@pytest.fixture
def servers(cluster: Sandbox, database: str) -> str:
    servers = ",".join(cluster.addresses)
    assert within("-s", servers, "--unsafe", database, FILL).code == 0
    return servers


def test_a_table_is_what_it_is_whatever_its_columns_are_declared(servers: str, database: str, tmp_path: Path) -> None:
    path = tmp_path / "t.csv"
    done = within("-s", servers, "export", database, "t", "-o", str(path), "-H")
    assert (done.code, done.stdout, done.stderr) == (0, "", Facts("column 'flag'", ".sql"))
    assert done.stderr.endswith(f"\nnotice: {path}: {len(path.read_bytes())} bytes\n")
    assert path.read_bytes() == 'a,"b c",at,flag\r\n1,"x,y",,\r\n2,"é",2024,5\r\n3,,1.5,yes\r\n'.encode()
    assert sorted(other.name for other in tmp_path.iterdir()) == ["t.csv"]


def test_the_format_is_that_of_the_ending_or_of_the_option(servers: str, database: str, tmp_path: Path) -> None:
    def written(name: str, *options: str) -> str:
        done = within("-s", servers, "export", database, *options, "-o", str(tmp_path / name))
        assert done.code == 0, done
        return (tmp_path / name).read_text()

    assert written("t.sql", "t").startswith("INSERT INTO t VALUES(1,'x,y',NULL,NULL);\n")
    assert written("other.sql", "t", "-f", "insert other").startswith("INSERT INTO other VALUES(1,'x,y',NULL,NULL);\n")
    assert written("t", "t", "-f", "list").startswith("1|x,y||\n")
    assert json.loads(written("t.json", "--query", "SELECT a FROM t")) == [{"a": 1}, {"a": 2}, {"a": 3}]
    assert within("-s", servers, "export", database, "--query", "SELECT a FROM t", "-f", "quote").stdout == "1\n2\n3\n"


@pytest.mark.parametrize(
    ("name", "unpack"),
    [
        ("t.csv.gz", gzip.decompress),
        ("t.csv.zst", zstd.decompress),
        ("t.csv.bz2", bz2.decompress),
        ("t.csv.xz", lzma.decompress),
    ],
)
def test_a_file_is_compressed_as_its_name_says(
    name: str, unpack: Callable[[bytes], bytes], servers: str, database: str, tmp_path: Path
) -> None:
    words = ("-s", servers, "export", database, "t")
    assert within(*words, "-o", str(tmp_path / name)).code == 0
    assert unpack((tmp_path / name).read_bytes()) == within(*words, "-f", "csv").bytes
    assert within("-s", servers, database, f".once {tmp_path / name}", "SELECT 1 WHERE 0").code == 0
    assert ((tmp_path / name).stat().st_size > 0, unpack((tmp_path / name).read_bytes())) == (True, b"")


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("t.parquet", ()),
        ("t.xml", ()),
        ("t.xlsx.gz", ()),
        ("t.db.gz", ()),
        ("t.xlsx", ("-f", "csv")),
        ("t.csv", ("-f", "xlsx")),
    ],
)
def test_no_file_has_a_name_that_lies(
    name: str, options: tuple[str, ...], servers: str, database: str, tmp_path: Path
) -> None:
    done = within("-s", servers, "export", database, "t", "-o", str(tmp_path / name), *options)
    assert done.code == 2
    assert "hint: " in done.stderr
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("mode", ["csv", "tsv", "list", "table", "box", "html", "markdown"])
def test_an_empty_table_keeps_its_header(mode: str, servers: str, database: str) -> None:
    words = ("export", database, "--query", "SELECT a AS only FROM t WHERE 0", "-f", mode, "-H")
    done = within("-s", servers, *words)
    assert (done.code, done.stdout.count("only")) == (0, 1)


def test_a_text_with_a_nul_is_whole_or_an_error(servers: str, database: str, tmp_path: Path) -> None:
    fill = "CREATE TABLE n (\"b c\"); INSERT INTO n VALUES (NULL), ('x' || char(0) || 'y')"
    assert within("-s", servers, database, fill).code == 0

    def written(*options: str) -> tuple[str, str]:
        done = within("-s", servers, "export", database, "n", *options)
        assert done.code == 0, done
        return done.stdout, done.stderr

    assert written("-f", "json") == ('[{"b c":null},\n{"b c":"x\\u0000y"}]\n', Facts("import", "refuse", "b c", ".sql"))
    assert written("-f", "insert t") == ("INSERT INTO t VALUES(NULL);\nINSERT INTO t VALUES('x'||char(0)||'y');\n", "")
    path = tmp_path / "n"
    path.write_text("before")
    for words in (
        *[("export", database, "n", "-f", mode, "-o", str(path)) for mode in ("csv", "tsv", "markdown")],
        ("export", database, "n"),
        ("export", database, "--query", "SELECT * FROM n ORDER BY 1; -- all", "-f", "json", "-o", str(path)),
        (database, f"\\copy n to '{path}' csv"),
        (database, f"\\copy (SELECT * FROM n) to '{path}'"),
    ):
        done = within("-q", "-s", servers, *words)
        assert (done.code, done.stdout, done.stderr, path.read_text()) == (1, "", Facts("'b c'", "NUL"), "before")


def test_a_text_that_is_not_utf_8_is_whole_or_reported(servers: str, database: str) -> None:
    query = "SELECT CAST(x'41ff' AS TEXT) AS a"
    for mode, code, count in ("csv", 0, 1), ("json", 1, 1), ("insert", 0, 0):
        done = within("-s", servers, "export", database, "--query", query, "-f", mode)
        assert (done.code, done.stderr.count("not UTF-8")) == (code, count)
    assert done.stdout == "INSERT INTO \"table\" VALUES(CAST(X'41ff' AS TEXT));\n"


def test_what_is_no_file_is_written_into_and_stays_what_it_is(servers: str, database: str, tmp_path: Path) -> None:
    pipe, link, target = tmp_path / "pipe", tmp_path / "link", tmp_path / "target"
    os.mkfifo(pipe)
    words = ("-s", servers, "export", database, "--query", "SELECT 1", "-o")
    with Running(*words, str(pipe)) as running:
        assert pipe.read_bytes() == b"1\r\n"
        done = running.finish()
    assert (done.code, done.stderr, stat.S_ISFIFO(pipe.stat().st_mode)) == (0, "", True)
    target.write_text("old")
    link.symlink_to(target)
    assert within(*words, str(link)).code == 0
    assert (link.is_symlink(), target.read_bytes()) == (True, b"1\r\n")


def test_a_file_in_memory_is_replaced_as_any_other(servers: str, database: str) -> None:
    with TemporaryDirectory(dir="/dev/shm") as memory:
        for _ in range(2):
            assert within("-s", servers, "export", database, "--query", "SELECT 1", "-o", f"{memory}/one").code == 0
        assert Path(memory, "one").read_bytes() == b"1\r\n"


def test_a_file_is_what_standard_output_would_be(servers: str, database: str, tmp_path: Path) -> None:
    path = tmp_path / "t"
    for mode in ("column", "list", "csv"):
        words = ("-s", servers, "export", database, "t", "-f", mode)
        assert within(*words, "-o", str(path)).code == 0
        assert path.read_bytes() == within(*words).bytes


def test_a_new_file_is_private_and_a_replaced_one_keeps_its_readers(
    servers: str, database: str, tmp_path: Path
) -> None:
    path = tmp_path / "t.csv"
    words = ("-s", servers, "export", database, "t", "-o", str(path))
    before = os.umask(0o027)
    try:
        assert within(*words).code == 0
    finally:
        os.umask(before)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    path.chmod(0o604)
    if os.geteuid() == 0:
        os.chown(path, 12, 34)
    assert within(*words).code == 0
    found = path.stat()
    assert stat.S_IMODE(found.st_mode) == 0o604
    assert os.geteuid() or (found.st_uid, found.st_gid) == (12, 34)


def test_a_reader_that_has_enough_ends_it_as_a_signal_would(servers: str, database: str) -> None:
    words = command("-s", servers, "export", database, "--query", f"{MANY} SELECT n FROM c")
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=surroundings()) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"1\n"
        process.stdout.close()
        assert process.wait(LIMIT) == -signal.SIGPIPE
        assert process.stderr is not None
        assert process.stderr.read() == b""


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (["nowhere"], 2, "error: there is no table nowhere"),
        (["--query", "DELETE FROM t"], 2, "error: only a query"),
        (["--query", "SELECT nope FROM t"], 1, "error: no such column: nope"),
        ([], 2, "error: name a database and a table"),
        (["t", "--query", "SELECT 1"], 2, "error: export was given too many arguments"),
    ],
)
def test_a_failure_leaves_the_file_as_it_was(
    words: list[str], code: int, message: str, servers: str, database: str, tmp_path: Path, tmp_path_factory
) -> None:
    path = tmp_path / "t.csv"
    path.write_text("before")
    # The message depends on whether dqshell remembers the database, which `servers` has caused on some releases.
    state = str(tmp_path_factory.mktemp("state"))
    done = within("-s", servers, "export", database, *words, "-o", str(path), XDG_STATE_HOME=state)
    assert done.code == code, done
    assert done.stderr.startswith(message)
    assert path.read_text() == "before"
    assert [other.name for other in tmp_path.iterdir()] == ["t.csv"]


def test_a_leader_that_dies_in_the_middle_leaves_no_half_of_it(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    path = tmp_path / "long.csv"
    query = MANY + "SELECT n FROM c"
    with Running("-s", servers, "export", "db", "--query", query, "-o", str(path)) as running:
        while not (tmp_path / "long.csv.partial").exists() or (tmp_path / "long.csv.partial").stat().st_size < 1 << 16:
            assert running.process.poll() is None
        cluster.kill(leader_of(cluster))
        done = running.finish()
    assert done.code == 4
    assert list(tmp_path.iterdir()) == []


def test_a_full_disk_is_an_error(servers: str, database: str, tmp_path: Path) -> None:
    path = tmp_path / "rows.csv"
    query = MANY + "SELECT n FROM c"
    words = command("-s", servers, "export", database, "--query", query, "-o", str(path))
    full = subprocess.run(
        ["sh", "-c", 'ulimit -f 200; exec "$@"', "sh", *words],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env=surroundings(),
        check=False,
        timeout=LIMIT,
    )
    # On a busy machine, the rows that wait for their turn meet the same limit first.
    said = [line for line in full.stderr.decode().splitlines() if "the result is read slowly" not in line]
    assert (full.returncode, said) == (1, [f"error: cannot write {path}: file too large"])
    assert list(tmp_path.iterdir()) == []
    done = within("-s", servers, "export", database, "t", "-o", "/nowhere/at/all")
    assert (done.code, done.first) == (1, "error: cannot write /nowhere/at/all.partial: no such file or directory")


def test_a_pipe_gets_csv(servers: str, database: str) -> None:
    query = "VALUES ('x|y', NULL), ('a,b', ''), ('=1+1', 'c' || char(10))"
    done = within("-s", servers, "export", database, "--query", query)
    assert (done.stdout, done.stderr) == ('"x|y",\n"a,b",""\n=1+1,"c\n"\n', "")


def test_a_file_with_an_unknown_ending_gets_a_hint_that_works(servers, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert within("-s", servers, database, "CREATE VIEW numbers AS SELECT a FROM t").code == 0
    done = within("-s", servers, "export", "numbers", "numbers.txt", "-f", "csv", DQSHELL_DATABASE=database)
    [command] = [line.split()[1:] for line in done.stderr.splitlines() if line.startswith("  dqshell")]
    assert (done.code, within(*command).code) == (2, 0)
    assert (tmp_path / "numbers.txt").read_text() == "1\n2\n3\n"
