"""A file that is no whole backup gets a verdict, and a way on."""

import gzip
import subprocess

import pytest

from tests.cli.program import within
from tests.facts import Facts
from tests.on_path import with_dqshell
from tests.tools.backups.test_restore import fetch, make

DUMP = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VALUES(7);\nCOMMIT;\n"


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
