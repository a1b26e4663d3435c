"""A file is restored with all its rows, whether it comes by its name, through a link, or through a pipe.

A file that is no whole backup gets a verdict, and a way on.
"""

import gzip
import shlex
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from tests.addresses import NOBODY
from tests.cli.program import command, surroundings, within
from tests.facts import Facts
from tests.limits import LIMIT
from tests.on_path import with_dqshell
from tests.repl.terminal import Terminal
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.test_every_backup import as_a_program, dqshell, node
from tests.tools.backups.test_restore import fetch, make

__all__ = ["node"]

FORCE = ("restore", "--force", "--yes")
DUMP = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VALUES(7);\nCOMMIT;\n"


def test_the_wal_is_found_through_links_or_its_absence_is_said(node):
    Path("data/inner").mkdir(parents=True)
    with closing(sqlite3.connect("data/app.db", isolation_level=None)) as program:
        program.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t(a); PRAGMA wal_checkpoint")
        Path("link.db").symlink_to("data/app.db")
        Path("twice.db").symlink_to("link.db")
        Path("folder").symlink_to("data/inner")
        for count, path in enumerate(["link.db", "twice.db", "folder/../app.db"], 1):
            program.execute("INSERT INTO t VALUES (1)")
            assert dqshell(node, *FORCE, path, "library").code == 0
            assert fetch(node, "library", "SELECT count(*) FROM t") == [(count,)]
            assert within("--directory", path, "SELECT count(*) FROM t").stdout == f"{count}\n"

        Path("hard.db").hardlink_to("data/app.db")
        assert dqshell(node, "-q", *FORCE, "--dry-run", "hard.db", "library").stderr == Facts(
            "warning", "without a -wal file"
        )
        Path("stored.db").symlink_to("hard.db")
        Path("stored.db-wal").symlink_to("data/app.db-wal")
        done = dqshell(node, *FORCE, "stored.db", "library")
        assert (done.code, done.stderr) == (1, Facts("would ignore", "stored.db-wal"))


def test_the_manifest_is_found_through_a_link(node):
    as_a_program(node, "CREATE TABLE t(a); INSERT INTO t VALUES ('intact')")
    assert dqshell(node, "backup", "library", "monday.db").code == 0
    Path("latest.db").symlink_to("monday.db")
    assert within("backup", "--verify", "latest.db").code == 0
    Path("monday.db").write_bytes(Path("monday.db").read_bytes().replace(b"intact", b"INTACT"))
    done = dqshell(node, *FORCE, "latest.db", "library")
    assert (done.code, done.stderr) == (1, Facts("not the original", "monday.db.json"))
    Path("monday.db.json").rename("latest.db.json")
    assert dqshell(node, *FORCE, "latest.db", "library").stderr == Facts("not the original", "latest.db.json")
    Path("latest.db.json").unlink()
    assert dqshell(node, *FORCE, "latest.db", "library").code == 0


def test_no_backup_is_made_or_passed_beside_a_foreign_wal(node):
    as_a_program(node, "CREATE TABLE t(a)")
    assert dqshell(node, "backup", "library", "a.db").code == 0
    for name in "a.db-wal", "b.db-wal":
        Path(name).write_bytes(b"changes")
    assert within("backup", "--verify", "a.db").stderr == Facts("error", "a.db-wal")
    directory = "--directory", str(Path(node.directory, "node1"))
    for source in ("-s", node.addresses[0]), directory, (*directory, "--at", "2"):
        done = within("backup", "library", "b.db", *source)
        assert (done.code, done.stderr) == (7, Facts("b.db-wal"))


def test_a_backup_goes_through_a_pipe_and_back(node, tmp_path):
    as_a_program(node, "CREATE TABLE t(a, ok BOOLEAN); INSERT INTO t VALUES (randomblob(300000), 'true')")
    assert dqshell(node, "backup", "library", "before.db").code == 0
    Path("scratch").mkdir()
    program = shlex.join(command("-s", node.addresses[0]))
    script = f"""set -eo pipefail
        {program} backup library - | gzip > piped.gz
        zcat piped.gz | {program} restore --force --yes - library
        {program} --yes library 'DROP TABLE t'
        {program} restore <(zcat piped.gz) library
        ! {program} backup library - > /dev/full"""
    variables = surroundings(TMPDIR=str(tmp_path / "scratch"))
    done = subprocess.run(
        ["bash", "-c", script], env=variables, capture_output=True, text=True, timeout=LIMIT, check=False
    )
    assert (done.returncode, done.stderr) == (0, Facts("sha256", "standard output", "no space")), done
    assert dqshell(node, "backup", "library", "after.db").code == 0
    assert everything_in(Path("after.db")) == everything_in(Path("before.db"))
    assert not Path("-").exists()
    assert not list(Path("scratch").iterdir())


@pytest.mark.parametrize("end", [0, 10, 50, 4096, -4096, -1])
def test_a_pipe_that_ends_early_restores_nothing(tmp_path, end):
    file = make(tmp_path / "a.db", "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(20000))")
    done = within("-s", NOBODY, *FORCE, "-", "library", stdin=file.read_bytes()[:end])
    assert (done.code, done.first) == (1, Facts("standard input")), done


@pytest.mark.parametrize("words", [("backup", "library", "-"), ("restore", "-", "library")])
def test_a_terminal_is_no_place_for_a_backup(tmp_path, words):
    with Terminal("-s", NOBODY, *words, home=tmp_path) as terminal:
        terminal.expect("'-' means standard")
        assert terminal.wait_for_end() == 2


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_verify_judges_a_file_without_a_manifest(tmp_path, pack):
    path = make(tmp_path / "piped.db", "CREATE TABLE t AS SELECT zeroblob(50000)")
    whole = path.read_bytes()
    for length in len(whole), len(whole) - 1, 8192, 0:
        path.write_bytes(pack(whole[:length]))
        done = within("backup", "--verify", str(path))
        assert (done.code, "itself is undamaged" in done.stderr) == (1, length == len(whole)), done


@pytest.mark.parametrize("name", ["a dump.sql", "dump.sql.gz"])
def test_the_command_for_an_sql_dump_loads_it(cluster, database, tmp_path, name):
    pack = gzip.compress if name.endswith(".gz") else bytes
    (tmp_path / name).write_bytes(pack(b"\xef\xbb\xbf-- made at night\n" + DUMP))
    restore = "-s", ",".join(cluster.addresses), "restore"
    assert within(*restore, "-", database, stdin=pack(DUMP)).stderr == Facts("SQL text", "pipe the text")
    done = within(*restore, str(tmp_path / name), database)
    assert (done.code, done.stderr) == (1, Facts("SQL text"))
    subprocess.run(["sh", "-c", done.stderr.splitlines()[-1]], env=with_dqshell(tmp_path), check=True)
    assert fetch(cluster, database, "SELECT a FROM t") == [(7,)]
