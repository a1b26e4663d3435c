"""What dry runs, questions and hints say about databases and backups is true, and can be followed."""

import json
import re
import shlex
import sqlite3
from contextlib import closing

import pytest

from tests.cli.program import within
from tests.facts import Facts


@pytest.fixture
def run(cluster, database, tmp_path, monkeypatch):
    """The cluster is called prod. Its database has the table books, and old.db has the table loans."""
    monkeypatch.chdir(tmp_path)
    config = tmp_path / "config.toml"
    config.touch(0o600)
    config.write_text(f'[clusters.prod]\nservers = "{cluster.addresses[0]}"\n')
    with closing(sqlite3.connect("old.db")) as backup:
        backup.execute("CREATE TABLE loans (title)")

    def run(line):
        words = shlex.split(line.replace("DB", database).replace("NODE", cluster.addresses[1]))
        return within(*words, DQSHELL_CONFIG=str(config), DQSHELL_CLUSTER="prod")

    assert run("DB 'CREATE TABLE books (title)'").code == 0
    return run


@pytest.mark.parametrize(
    "line", ["restore --force old.db DB", "restore --table loans old.db DB", "weight NODE 77", "transfer"]
)
def test_a_piped_dry_run_says_what_would_happen(line, run):
    done = run(f"{line} --dry-run")
    assert (done.code, done.stdout, done.stderr) == (0, Facts("would"), "")
    assert done.stdout != Facts("will")


@pytest.mark.parametrize("line", ["restore --force old.db DB", "remove NODE -f json", "drain NODE", "rolling-restart"])
def test_a_piped_dry_run_tells_of_a_refusal(line, run):
    done = run(f"{line} -q --readonly --dry-run")
    assert (done.code, done.stderr) == (0, Facts("would be refused", "read-only"))
    assert run(f"{line} --readonly").code == 7


@pytest.mark.parametrize("line", ["remove NODE", "rolling-restart"])
def test_the_answer_of_a_dry_run_is_the_last_key_in_json_and_no_column(line, run):
    rows = json.loads(run(f"{line} --readonly --dry-run -f json").stdout)
    assert {row.popitem() for row in rows} == {("would", "be refused, because this session is read-only")}
    assert "refused" not in run(f"{line} --readonly --dry-run -f csv").stdout


@pytest.mark.parametrize(
    "line", ["restore --force old.db DB", "DB '.restore --force old.db'", "DB 'PRAGMA delete_database'"]
)
def test_a_question_before_a_loss_of_data_names_the_cluster(line, run, cluster):
    done = run(line)
    assert (done.code, done.stderr) == (7, Facts("confirmation", "prod", cluster.addresses[0]))


@pytest.mark.parametrize(
    "line", ["-C prod -s NODE restore --force old.db DB", "DB '.connect NODE' '.restore --force old.db'"]
)
def test_other_servers_do_not_get_the_name_of_the_cluster(line, run, cluster):
    done = run(line)
    assert (done.code, done.stderr) == (7, Facts("confirmation", cluster.addresses[1]))
    assert done.stderr != Facts("prod")


@pytest.mark.servers(since="1.18.3")
def test_the_hint_for_drop_database_drops_it(fresh_cluster):
    shop = "-s", fresh_cluster(1).addresses[0], "shop"
    assert within(*shop, "CREATE TABLE books (title)").code == 0
    assert "delete_database" not in within(*shop, "CREATE DATABASE other").stderr
    [sql] = re.findall("`(.*)`", within(*shop, "DROP DATABASE shop").stderr)
    assert within("--yes", *shop, sql).code == 0
    assert within(*shop, "SELECT * FROM books").code == 1


@pytest.mark.servers(before="1.18.3")
def test_an_older_server_is_not_said_to_drop_a_database(run):
    said = run("DB 'DROP DATABASE DB'").stderr
    assert said == Facts("1.18.3")
    assert "delete_database" not in said


def test_a_refused_attach_shows_how_to_read_a_backup(run):
    [line] = re.findall("`dqshell (--directory FILE)`", run("DB \"ATTACH 'old.db' AS old\"").stderr)
    assert run(f"{line.replace('FILE', 'old.db')} -e .tables").stdout == "loans\n"
