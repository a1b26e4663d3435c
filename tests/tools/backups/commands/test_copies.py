"""dump, backup and restore from a script's point of view."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import Session
from dqshell.driver.quirks.refusals import SEVERAL_DATABASES
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import Finished, Running, command, surroundings, within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, named_leader, wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.repl.terminal import ENTER, Terminal

pytestmark = pytest.mark.slow

SCRIPT = """
CREATE TABLE t (n INTEGER PRIMARY KEY, data BLOB);
WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {})
INSERT INTO t SELECT n, randomblob({}) FROM c;
"""


def count(path: Path) -> int:
    with closing(sqlite3.connect(path)) as database:
        found: int = database.execute("SELECT count(*) FROM t").fetchone()[0]
        return found


def test_dump_takes_a_node_or_the_leader(cluster: Sandbox, servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0

    def all_have_it() -> bool:  # a follower applies a write a little later
        home = str(tmp_path / "waiting")
        return all(within("-s", servers, "dump", a, database, "-o", f"{home}/{a}").code != 1 for a in cluster.addresses)

    wait_until(all_have_it, "a node has no tables")
    nodes = {"address": cluster.addresses[0], "id": str(cluster.nodes[1].id), "flag": "--leader"}
    for name, node in nodes.items():
        done = within("-s", servers, "dump", node, database, "-o", str(tmp_path / name))
        assert (done.code, done.stderr) == (0, "")
        files = [tmp_path / name / database, tmp_path / name / f"{database}-wal"]
        assert done.stdout.splitlines() == [f"{file} {file.stat().st_size}" for file in files]
    assert count(tmp_path / "flag" / database) == 10
    within_a_file = within("-s", servers, "dump", "--leader", database, "-o", str(tmp_path / "flag" / database / "x"))
    assert (within_a_file.code, within_a_file.first.startswith(f"error: cannot make {tmp_path}/flag/")) == (1, True)


def test_the_stock_dump_writes_two_files_where_it_stands_and_says_ok(
    cluster: Sandbox, servers: str, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    monkeypatch.chdir(tmp_path)
    address = cluster.addresses[leader_of(cluster) - 1]
    for name, line in ((database, f".dump {address}"), (f"{database}.2", f".dump {address} {database}.2")):
        within("-s", servers, name, stdin="CREATE TABLE IF NOT EXISTS t (n)")
        done = within("-s", servers, database, line)
        assert (done.code, done.stdout, done.stderr) == (0, "OK\n", "")
    assert sorted(os.listdir()) == sorted([database, f"{database}-wal", f"{database}.2", f"{database}.2-wal"])
    assert count(tmp_path / database) == 10
    done = within("-s", servers, database, f".dump {address}")
    assert (done.code, done.stdout) == (7, "")
    assert done.first == Facts("error", database, "already exists", "not replaced")


def test_a_backup_is_made_and_restored_at_the_prompt(servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    done = within("-s", servers, database, f".backup {tmp_path}/copy.db")
    assert (done.code, done.stderr) == (0, "")
    assert count(tmp_path / "copy.db") == 10
    done = within("-s", servers, database, f".restore {tmp_path}/copy.db {database}.copy")
    assert done.code == 0, done
    assert within("-s", servers, f"{database}.copy", "SELECT count(*) FROM t").stdout == "10\n"
    done = within("-s", servers, database, f".restore {tmp_path}/copy.db")
    assert done.code != 0
    assert "--force" in done.stderr


@pytest.mark.parametrize(
    "words",
    [
        ["dump"],
        ["dump", "x"],
        ["dump", "--leader"],
        ["dump", "a.invalid:1", "b", "c"],
        ["backup", "x"],
        ["backup", "--verify"],
    ],
    ids=" ".join,
)
def test_what_is_missing_is_bad_usage(words: list[str]) -> None:
    done = within("-s", NOBODY, *words)
    assert done.code == 2
    assert done.first.startswith(("error: usage: dqshell", "error: name "))


def test_a_backup_is_made_and_verified(cluster: Sandbox, servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    path = tmp_path / "copy.db"
    leader = cluster.addresses[leader_of(cluster) - 1]
    done = within("-s", servers, "backup", database, str(path))
    assert (done.code, done.stderr) == (0, "")
    assert f"KB of {database} from {leader} (leader) at 2" in done.stdout
    assert count(path) == 10
    done = within("backup", "--verify", str(path))
    assert (done.code, done.stderr) == (0, "")
    assert done.stdout.startswith(f"{path}: unchanged and undamaged: ")

    done = within("-s", servers, "backup", database, str(path))
    assert done.code == 7
    assert done.first == Facts("error", path, "already exists", "not replaced")

    path.write_bytes(path.read_bytes() + b"!")
    done = within("backup", "--verify", str(path))
    assert done.code == 1
    assert done.first == Facts(f"error: {path}", "not the original")


@pytest.mark.slow
@pytest.mark.parametrize("words", [["backup", "DATABASE", "copy"], ["dump", "--leader", "DATABASE", "-o", "copy"]])
def test_a_copy_is_made_again_when_the_leadership_moves(
    words: list[str], fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")

    def copy_to(path: Path) -> Finished:
        leader = leader_of(cluster)
        others = [number for number in (1, 2, 3) if number != leader]
        for number in others:
            cluster.pause(number)
        chosen = [{"DATABASE": database, "copy": str(path)}.get(word, word) for word in words]
        with Running("-s", cluster.addresses[leader - 1], *chosen) as running:
            wait_until(lambda: not named_leader(cluster.addresses[leader - 1]), "it does not step down")
            for number in others:
                cluster.resume(number)
            done = running.finish()
        assert done.code == 0, done
        return done

    # On a busy machine, the leader may step down before the program has started.
    assert any("copying again" in copy_to(tmp_path / f"copy{number}").stderr for number in range(10))


def test_a_backup_of_a_follower_says_so(cluster: Sandbox, servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    follower = cluster.addresses[leader_of(cluster) % 3]
    done = within("-s", servers, "backup", "--node", follower, database, str(tmp_path / "copy.db"))
    assert done.code == 0
    assert f"from {follower} (voter)" in done.stdout


def test_nobody_to_copy_from_is_exit_code_3(database: str, tmp_path: Path) -> None:
    path = str(tmp_path / "copy.db")
    for words in (["backup", database, path], ["dump", "--leader", database], ["dump", NOBODY, database]):
        done = within("-s", NOBODY, *words)
        assert done.code == 3, words
    assert os.listdir(tmp_path) == []


def test_a_backup_is_restored_under_another_name(servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    path = str(tmp_path / "copy.db")
    assert within("-s", servers, "backup", database, path).code == 0
    again = f"{database}-again"
    done = within("-s", servers, "restore", "--dry-run", path, again)
    assert done.stdout == f"{path} (1 table, 10 rows) would be restored into {again}, in one transaction\n"
    assert within("-s", servers, again, "SELECT * FROM t").code == 1
    done = within("-s", servers, "restore", path, again)
    assert done.code == 0, done
    assert done.stderr == "" or SEVERAL_DATABASES in done.first
    assert done.stdout.startswith(f"{path} was restored into {again}: 10 rows in ")
    query = "SELECT n, hex(data) FROM t"
    assert within("-s", servers, again, query).stdout == within("-s", servers, database, query).stdout


def test_to_replace_a_database_takes_force_and_a_confirmation(servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    path = str(tmp_path / "other.db")
    with closing(sqlite3.connect(path)) as other:
        other.execute("CREATE TABLE other (a)")
    refused = {
        (): Facts(f"error: database {database!r} is not empty", "has t"),
        ("--yes",): Facts(f"error: database {database!r} is not empty", "has t"),
        ("--force",): Facts("not done", f"{path} (1 table, 0 rows)", f"into {database}", "dropped: t"),
    }
    for options, reason in refused.items():
        done = within("-s", servers, "restore", *options, path, database)
        assert (done.code, done.first) == (7, reason)
    assert within("-s", servers, database, "SELECT count(*) FROM t").stdout == "10\n"
    assert within("-s", servers, "restore", "--force", "--yes", path, database).code == 0
    assert within("-s", servers, database, ".tables").stdout == "other\n"


def test_a_person_is_asked_before_a_database_is_replaced(servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(10, 10)).code == 0
    with closing(sqlite3.connect(tmp_path / "other.db")) as other:
        other.execute("CREATE TABLE other (a)")
    for answer, code, left in (("n", 7, "t"), ("y", 0, "other")):
        with Terminal(
            "-s", servers, "restore", "--force", "other.db", database, home=tmp_path, columns=200
        ) as terminal:
            terminal.expect("everything in " + database + " will be dropped: t. Go on? [y/N]")
            terminal.type(answer + ENTER)
            assert terminal.wait_for_end() == code
        assert within("-s", servers, database, ".tables").stdout == f"{left}\n"


@pytest.mark.parametrize("words", [["dump", "--leader"], ["backup"]], ids=" ".join)
def test_where_there_is_no_room_nothing_is_left(words: list[str], servers: str, database: str, tmp_path: Path) -> None:
    assert within("-s", servers, database, stdin=SCRIPT.format(20, 10_000)).code == 0
    where = [database, "-o", str(tmp_path)] if words[0] == "dump" else [database, f"{tmp_path}/{database}"]
    limited = ["sh", "-c", 'ulimit -f 100; exec "$@"', "sh", *command("-s", servers, *words, *where)]
    done = subprocess.run(limited, capture_output=True, text=True, env=surroundings(), timeout=LIMIT, check=False)
    assert done.returncode == 1
    assert done.stderr.startswith(f"error: cannot write {tmp_path}/{database}")
    assert done.stderr.endswith(": file too large\n")
    assert os.listdir(tmp_path) == []


# Runs a command, and says last how many kilobytes it needed at the most.
MEASURE = "import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); " + (
    "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
)


@pytest.mark.slow
def test_the_memory_that_a_copy_needs_does_not_grow_with_it(servers: str, database: str, tmp_path: Path) -> None:
    def needed(*words: str) -> float:
        run = [sys.executable, "-c", MEASURE, *command("-s", servers, *words)]
        done = subprocess.run(run, capture_output=True, env=surroundings(), check=True, timeout=LIMIT)
        return int(done.stdout.split()[-1]) / 1000

    assert within("-s", servers, database, "CREATE TABLE tiny (a)").code == 0
    tiny_backup = needed("backup", database, str(tmp_path / "tiny.db"))
    assert within("-s", servers, database, stdin=SCRIPT.format(400, 100_000)).code == 0
    assert needed("dump", "--leader", database, "-o", str(tmp_path)) < needed("leader") + 10
    assert needed("backup", database, str(tmp_path / "copy.db")) < tiny_backup + 5
    assert (tmp_path / "copy.db").stat().st_size > 40_000_000
