"""A cluster.yaml is named by its path wherever servers are, and `~/` works wherever the prompt takes a file."""

import shlex
from pathlib import Path

import pytest

from dqshell.commands.framework.parsing import PathKind
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS
from tests.addresses import NOBODY
from tests.cli.program import within


@pytest.fixture(autouse=True)
def home(cluster, tmp_path, monkeypatch):
    home = tmp_path / "home"
    home.mkdir()
    (home / "cluster.yaml").write_text(f"[{{Address: '{cluster.addresses[0]}'}}]")
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.chdir(tmp_path)
    return home


def test_servers_are_read_from_a_plain_path(home, cluster, database):
    (home / "config.toml").write_text("[clusters.a]\nservers = 'cluster.yaml'\n")
    Path("members").symlink_to(home / "cluster.yaml")
    for done in (
        within("nodes", "-s", "home/cluster.yaml"),
        within("nodes", "-s", "members"),
        within("nodes", DQSHELL_SERVERS="~/cluster.yaml"),
        within("nodes", "-C", "a", DQSHELL_CONFIG="home/config.toml"),
        within("-s", NOBODY, database, stdin=".connect ~/cluster.yaml\n.nodes\n"),
    ):
        assert (done.code, cluster.addresses[2] in done.stdout) == (0, True), done
    assert within("config", "check", DQSHELL_CONFIG="home/config.toml").code == 0


def test_a_suggested_command_reaches_the_servers_of_the_file():
    line = within("-s", "home/cluster.yaml", "size").stderr.partition("dqshell size DATABASE")[2].splitlines()[0]
    assert within("health", *shlex.split(line)).stdout.startswith("green")


def test_no_file_takes_the_place_of_an_address(cluster):
    Path(cluster.addresses[0]).write_text(f"[{{Address: '{NOBODY}'}}]")
    assert within("leader", "-s", cluster.addresses[0]).code == 0


def test_a_missing_file_is_not_called_a_bad_address():
    assert "cannot read gone.yaml" in within("nodes", "-s", "gone.yaml").first


def test_every_dot_command_expands_the_tilde_in_its_paths_and_nowhere_else(home):
    for command in DOT_COMMANDS.values():
        typed = ["~/x"] * len(command.kinds)
        _, words = command.given(typed)
        assert words == [f"{home}/x" if "FILE" in kind or "DIR" in kind else "~/x" for kind in command.kinds]
        for option in command.options:
            if isinstance(option.type, PathKind):
                options, _ = command.given([option.opts[0], "~/x", *typed])
                assert options[option.name] in (f"{home}/x", (f"{home}/x",))


def test_files_in_the_home_directory_are_written_and_read(home, cluster, database):
    (home / "q.sql").write_text("SELECT count(*) FROM t;\n")
    script = r"""CREATE TABLE t AS SELECT 1 AS a;
.once ~/once.csv
SELECT * FROM t;
\g ~/g.csv
.import ~/once.csv t
\copy t to ~/copy.tsv
.backup '~/my backup.db'
.read ~/q.sql
\i ~/q.sql
"""
    done = within("-s", cluster.addresses[0], database, stdin=script)
    assert (done.code, done.stdout[-4:]) == (0, "2\n2\n"), done
    assert {path.name for path in home.iterdir()} >= {"once.csv", "g.csv", "copy.tsv", "my backup.db"}


def test_a_directory_with_the_name_of_a_tilde_is_still_used(shell):
    Path("~").mkdir()
    Path("~/q.sql").write_text(".print here\n")
    assert shell.run(".read ~/q.sql\n") == "here\n"
