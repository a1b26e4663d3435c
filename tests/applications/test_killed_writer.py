"""LXD writes its local.db with each heartbeat, so a kill or a power cut can leave half a transaction in it."""

import sqlite3
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from dqshell.applications.lxd import LXD
from dqshell.tools.recovery.member_database import copy_database

pytestmark = pytest.mark.slow

# The large row does not fit into the cache, so SQLite writes the changed pages before the commit.
KILLED = """
import os, sqlite3, sys
local = sqlite3.connect(sys.argv[1])
local.executescript('''
    CREATE TABLE raft_nodes (id, address, role, name);
    CREATE TABLE other (a);
    INSERT INTO raft_nodes VALUES (1, 'old.invalid:8443', 0, 'm1');
    PRAGMA cache_size = 1;
    BEGIN;
    UPDATE raft_nodes SET address = 'new.invalid:8443';
    INSERT INTO other VALUES (zeroblob(500000));
''')
os.kill(os.getpid(), 9)
"""


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "database/global").mkdir(parents=True)
    for name in "cluster.crt", "server.crt", "server.key":
        (tmp_path / name).touch()
    subprocess.run([sys.executable, "-c", KILLED, tmp_path / "database/local.db"], check=False)
    assert b"new.invalid" in (tmp_path / "database/local.db").read_bytes()
    return tmp_path / "database"


def test_the_committed_members_are_found_and_no_file_is_changed(folder):
    before = {file: file.read_bytes() for file in folder.glob("local.db*")}
    assert LXD.find_settings(str(folder.parent))["servers"] == "old.invalid:8443"
    assert {file: file.read_bytes() for file in folder.glob("local.db*")} == before


def test_an_archive_says_why_it_cannot_copy_the_file(folder):
    with pytest.raises(OSError, match="unfinished write"):
        copy_database(str(folder / "local.db"))


def test_a_recovery_keeps_the_committed_members_for_its_undo(folder):
    LXD.correct_files(SimpleNamespace(directory=str(folder / "global"), kept=[]), ".before")
    with closing(sqlite3.connect(folder / "local.db.before")) as kept:
        assert kept.execute("SELECT address FROM raft_nodes").fetchall() == [("old.invalid:8443",)]
