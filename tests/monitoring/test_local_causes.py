"""`health` reads the directory of a node that does not answer, and that may start at any moment."""

import os
from pathlib import Path

from dqshell.data_directory.files import Folder
from dqshell.data_directory.segments import end_of_batches
from dqshell.data_directory.source import ByteSource
from dqshell.driver import Session
from tests.cli.program import within


def test_a_node_that_starts_while_its_files_are_read_has_no_damage(fresh_cluster, monkeypatch):
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "shop", create=True) as session:
        session.run("CREATE TABLE t (a)")
    cluster.kill(1)
    open_file, started = Folder.open, []

    def start_and_open(folder, name):
        if name.startswith("open-") and not started:
            started.append(name)
            cluster.start(1)
        return open_file(folder, name)

    monkeypatch.setattr(Folder, "open", start_and_open)
    done = within("-s", cluster.addresses[0], "health", "--wait", "0", "--directory", str(cluster.nodes[0].home))
    assert started
    assert "the node of this machine" in done.stdout
    assert "damage" not in done.stdout


def test_a_segment_that_a_starting_node_shortens_while_it_is_read_is_no_damage(fresh_cluster, monkeypatch):
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "shop", create=True) as session:
        session.run("CREATE TABLE t (a)")
    cluster.kill(1)
    [segment] = Path(cluster.nodes[0].home).rglob("open-1")
    with Folder(str(segment.parent)).source(segment.name) as source:
        end = end_of_batches(source)
    note_size = ByteSource.__init__

    def note_size_and_shorten(source, file):
        note_size(source, file)
        if str(getattr(file, "name", "")).endswith(segment.name):
            os.truncate(segment, end)  # the node would rename it next

    monkeypatch.setattr(ByteSource, "__init__", note_size_and_shorten)
    done = within("-s", cluster.addresses[0], "health", "--wait", "0", "--directory", str(cluster.nodes[0].home))
    assert segment.stat().st_size == end
    assert "no fault was found" in done.stdout
