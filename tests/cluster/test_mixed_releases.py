"""Nothing is replicated that an older member cannot survive. tests/twin follows whole upgrades to their end."""

import pytest

from dqshell.driver import SPARE, Connection, Session
from dqshell.errors.classes import EndangersServer
from tests.cli.program import within
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.twin.releases import mixed_cluster, upgrade

pytestmark = pytest.mark.servers(since="1.18.3")  # once is enough: it chooses its releases itself


@pytest.fixture
def mixed():
    """The third node has yet to be upgraded. The database has had a migration, and is large enough to be copied."""
    with mixed_cluster("forky", "forky", "trixie") as cluster:
        with Session(cluster.addresses, "app", create=True) as session:
            session.run("CREATE TABLE t AS SELECT zeroblob(13000000) AS b")
            session.run("ALTER TABLE t ADD note")
        yield cluster


def run(cluster, *words, **variables):
    return within("-s", ",".join(cluster.addresses), *words, **variables)


def test_no_command_opens_another_database(mixed, tmp_path, monkeypatch):
    first, new, old = mixed.addresses
    opened = set()
    open_ = Connection.open
    monkeypatch.setattr(Connection, "open", lambda self, name: opened.add(name) or open_(self, name))
    copy = str(tmp_path / "copy.db")
    commands = [
        (["compare", "app"], 0, "has the same data"),
        (["backup", "app", copy, "--node", new], 0, new),
        (["undrain", "--yes", old, "app"], 0, "is a voter and has caught up"),
        (["undrain", "--yes", new, "app"], 0, "is a voter and has caught up"),
        (["undrain", "--yes", new, "typo"], 1, "no database"),
        (["health", "--write", "typo"], 7, "no database"),
        (["transfer", "--yes", new], 7, "knows no database"),
        (["transfer", "--yes", new, "--database", "app"], 0, new),
        (["drain", "--yes", old], 0, "can go down"),
    ]
    for number, (words, code, said) in enumerate(commands):
        done = run(mixed, *words, XDG_STATE_HOME=str(tmp_path / str(number)))
        assert (done.code, done.stdout + done.stderr) == (code, Facts(said)), done
    mixed.kill(3)
    other = new if leader_of(mixed, [1, 2]) == 1 else first
    assert run(mixed, "transfer", "--yes", other, DQSHELL_DATABASE="typo").code == 7
    assert run(mixed, "transfer", "--yes", "--unsafe", other, DQSHELL_DATABASE="typo").code == 0
    assert opened == {"app"}


def test_vacuum_and_deletion_wait_for_the_last_member(mixed):
    old = mixed.addresses[2]
    with Session(mixed.addresses, "app") as session:
        for reason in f"{old} runs dqlite 1.12.0 to 1.18.1", f"{old} does not answer":
            if "answer" in reason:
                mixed.stop(3)
            with pytest.raises(EndangersServer, match=reason):
                session.run("VACUUM")
            with pytest.raises(EndangersServer, match=reason):
                session.delete_database()
        upgrade(mixed, 3, "forky")
        session.run("VACUUM")
        session.delete_database()


def test_an_old_spare_stops_a_vacuum_only_if_it_answers(mixed):
    with Session(mixed.addresses, "app") as session:
        session.run("DELETE FROM t")
        with Connection.connect(session.node) as leader:
            leader.assign(mixed.nodes[2].id, SPARE)
        with pytest.raises(EndangersServer, match="runs dqlite"):
            session.run("VACUUM")
        mixed.stop(3)
        session.run("VACUUM")
    upgrade(mixed, 3, "forky")
    assert run(mixed, "assign", "--yes", mixed.addresses[2], "voter").code == 0
    assert run(mixed, "transfer", "--yes", "--database", "app", mixed.addresses[2]).code == 0
    used = "SELECT page_count - freelist_count FROM pragma_page_count, pragma_freelist_count"
    assert run(mixed, "app", f"PRAGMA integrity_check; {used}").stdout.split() == ["ok", "2"]


def test_a_new_database_needs_a_yes_because_of_the_older_member(mixed):
    for options, code in ([], 7), (["--yes"], 0):
        done = run(mixed, *options, "second", "CREATE TABLE t (n)", DQSHELL_CREATE="")
        assert (done.code, done.stderr) == (code, Facts("more than one database", mixed.addresses[2])), done
