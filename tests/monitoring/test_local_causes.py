"""`health` reads the directory of a node that does not answer, and that may start at any moment."""

from dqshell.data_directory.files import Folder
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
