"""`-C NAME`: a cluster out of the configuration file, with all that it brings."""

from pathlib import Path

import pytest

from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.cli.program import dqshell, within
from tests.facts import Facts


@pytest.fixture
def config(cluster: Sandbox, database: str, tmp_path: Path) -> str:
    """A file with the cluster that all tests share, as "prod", and one whose only node is not there, as "gone"."""
    path = tmp_path / "config.toml"
    path.write_text(
        f"[clusters.prod]\nservers = {cluster.addresses}\ndatabase = '{database}'\ncreate = true\n"
        f"[clusters.gone]\nservers = '{NOBODY}'\n"
    )
    return str(path)


@pytest.mark.slow
def test_a_named_cluster_brings_its_servers_and_its_database(config: str) -> None:
    done = dqshell("-C", "prod", "-e", "CREATE TABLE t (a); INSERT INTO t VALUES (7)", DQSHELL_CONFIG=config)
    assert (done.code, done.stdout, done.stderr) == (0, "", "")
    done = within(stdin="SELECT a FROM t", DQSHELL_CONFIG=config, DQSHELL_CLUSTER="prod")
    assert (done.code, done.stdout) == (0, "7\n")


def test_another_database_of_it_can_be_named(config: str, database: str) -> None:
    done = within("-C", "prod", f"{database}other", "SELECT count(*) FROM sqlite_schema", DQSHELL_CONFIG=config)
    assert (done.code, done.stdout) == (0, "0\n")


def test_sql_behind_a_named_cluster_is_not_taken_for_a_database(config: str) -> None:
    done = within("-C", "prod", "SELECT 1", DQSHELL_CONFIG=config)
    assert (done.code, done.stdout) == (0, "1\n")


def test_cluster_commands_know_it_too(config: str, cluster: Sandbox) -> None:
    assert within("-C", "prod", "leader", DQSHELL_CONFIG=config).stdout.strip() in cluster.addresses
    assert within("leader", "-C", "gone", DQSHELL_CONFIG=config).code == ExitCode.NO_LEADER


def test_a_cluster_in_one_word_is_as_good(cluster: Sandbox, database: str) -> None:
    dsn = f"dqlite://{','.join(cluster.addresses)}/{database}?timeout=3"
    assert within("-s", dsn, "-e", "SELECT 1").stdout == "1\n"
    assert within("leader", DQSHELL_SERVERS=dsn).code == 0


def test_a_broken_file_is_said_with_its_line_but_servers_do_without_it(
    config: str, cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    (tmp_path / "config.toml").write_text("[clusters.prod]\nserver = 'a.invalid:1'\n")
    for words in (["-C", "prod", "-e", "SELECT 1"], ["nodes"]):
        done = within(*words, DQSHELL_CONFIG=config)
        assert done.code == ExitCode.USAGE
        assert done.first == f"error: {config}, line 2: unknown key 'server': did you mean servers?"
    assert within("-s", cluster.addresses[0], database, "SELECT 1", DQSHELL_CONFIG=config).stdout == "1\n"


def test_without_a_cluster_the_error_names_those_that_there_are(config: str) -> None:
    done = within("nodes", DQSHELL_CONFIG=config)
    assert done.code == ExitCode.USAGE
    assert done.stderr == Facts("error: no servers given", "'prod'", "'gone'", "hint: Use `-C prod` or `-C gone`")


def test_a_cluster_yaml_that_disagrees_with_the_cluster_is_noticed(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    store = tmp_path / "cluster.yaml"
    entries = [(node.id, node.address) for node in cluster.nodes]
    entries[2] = (entries[2][0], NOBODY)
    store.write_text(
        "".join(f"- {{ID: {id}, Address: '{at}', Role: 0}}\n" for id, at in [*entries, (9, "gone.invalid:1")])
    )
    done = within("-s", f"file://{store}", database, "SELECT 1; SELECT 2")
    assert (done.code, done.stdout) == (0, "1\n2\n")
    assert done.stderr.splitlines() == [
        Facts("notice", f"node {entries[2][0]:x} at {NOBODY}", "no member with both"),
        Facts("notice", "node 9 at gone.invalid:1", "no member with both"),
    ]
    assert within("-q", "-s", f"file://{store}", database, "SELECT 1").stderr == ""


def test_what_is_wrong_in_a_cluster_yaml_does_not_hide_the_rest(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    store = tmp_path / "cluster.yaml"
    node = cluster.nodes[0]
    store.write_text(f"- {{ID: 7, Address: '@abstract', Role: 0}}\n- {{ID: 8, Address: '{node.address}', Role: 0}}\n")
    done = within("-s", f"file://{store}", database, "SELECT 1")
    assert (done.code, done.stdout) == (0, "1\n")
    assert f"notice: {store}: '@abstract' is an abstract unix socket" in done.stderr
    assert f"notice: cluster.yaml lists node 8 at {node.address}, but the cluster has no member" in done.stderr
    store.write_text("- {ID: 7, Address: '@abstract', Role: 0}\n")
    assert within("-s", f"file://{store}", database, "SELECT 1").code == 2
