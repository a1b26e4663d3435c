"""A session on an SQLite file needs none of the precautions for nodes."""

import sqlite3
from contextlib import closing

from dqshell.driver import Listener
from dqshell.node_data.replay.opened import FileNode, open_file, session_on
from tests.cli.program import within


def test_a_file_is_not_copied_in_search_of_its_name(tmp_path, monkeypatch):
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.execute("CREATE TABLE t (a)")
    copies = []
    dump = FileNode._dump
    monkeypatch.setattr(FileNode, "_dump", lambda node, name: copies.append(name) or dump(node, name))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with open_file(str(tmp_path / "shop.db"), "file") as node, session_on(node, "shop", Listener()) as session:
        assert session.run("SELECT count(*) FROM t").fetchall() == [(0,)]
    assert ("shop" in copies, (tmp_path / "state").exists()) == (False, False)


def test_parameters_with_names(tmp_path):
    path = tmp_path / "file.db"
    with closing(sqlite3.connect(path)) as file:
        file.execute("CREATE TABLE t (a)")
    done = within(str(path), "--param", "a=7", "--param", "b=x", "SELECT :a, @b, ':a', :a + 1")
    assert (done.code, done.stdout) == (0, "7|x|:a|8\n"), done
