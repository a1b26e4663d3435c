"""The recipes of docs/guides/recipes.md, from its text. The nodes are real; cron, Nagios and Kubernetes are not."""

import shlex
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS
from tests.facts import Facts
from tests.guides.reader import Reader
from tests.hosts.pages import block, line
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

NAGIOS = {"OK": 0, "WARNING": 1, "CRITICAL": 2, "UNKNOWN": 3}


def reader_of_prod(cluster, home):
    config = home / "config.toml"
    reader = Reader(home, cluster.addresses, DQSHELL_CONFIG=str(config))
    config.write_text(reader.localized(block("reaching", "[clusters.prod]")))
    return reader


def test_the_nightly_backup_prints_only_when_it_fails(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    reader = reader_of_prod(cluster, tmp_path)
    job = block("recipes", "MAILTO").partition(" root ")[2]
    folder = tmp_path / "var/backups/library"
    folder.mkdir(parents=True)

    assert reader.run(job, code=1).stderr == Facts("error", "library")  # there is no such database yet
    assert within("-s", cluster.addresses[0], "library", "CREATE TABLE books AS SELECT 'Solaris'").code == 0
    for _ in range(7):
        assert within("-s", cluster.addresses[0], "backup", "library", str(folder)).code == 0
    old = sorted(folder.iterdir())
    cluster.kill(3)  # which is no reason for a mail
    done = reader.run(job)
    assert done.stdout + done.stderr == ""
    backup, manifest = sorted(folder.glob("*.zst*"))
    kept = {*old[2:], backup, manifest}
    assert set(folder.iterdir()) == kept
    assert within("backup", "--verify", str(backup)).code == 0
    assert within("--directory", str(backup), "-e", "SELECT * FROM books").stdout == "Solaris\n"

    cluster.kill(1)
    cluster.kill(2)
    assert reader.run(job, code=3).stderr == Facts("error", cluster.addresses[0])
    assert set(folder.iterdir()) == kept


@pytest.fixture
def librarian(fresh_cluster, tmp_path):
    reader = reader_of_prod(fresh_cluster(1), tmp_path)
    books = "CREATE TABLE books(title); INSERT INTO books VALUES ('Solaris'), ('Eden'), (0.1), (x'00ff')"
    reader.run(f'dqshell -C prod --no-readonly --yes library "{books}"')
    return reader


def test_each_migration_is_applied_once_and_as_a_whole(librarian, tmp_path):
    librarian.install("migrate", block("recipes", "migrations/*.sql"))
    folder = tmp_path / "migrations"
    folder.mkdir()
    (folder / "001 it's new.sql").write_text("PRAGMA foreign_keys=OFF; CREATE TABLE t AS SELECT 1 -- no semicolon")
    (folder / "002.sql").write_text("BEGIN; INSERT INTO t VALUES (2); COMMIT; INSERT INTO missing VALUES (2);")
    (folder / "003.sql").write_text("INSERT INTO t VALUES (3);")
    look = "dqshell -C prod library 'SELECT * FROM t'"

    assert librarian.run("migrate", code=1).stderr == Facts("002.sql", "missing")
    assert librarian.run(look).stdout == "1\n"
    (folder / "002.sql").write_text("INSERT INTO t VALUES (2);")
    assert librarian.run(f"migrate; migrate; {look}").stdout == "1\n2\n3\n"


def test_the_job_runs_only_on_a_leader_with_a_majority(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    reader = reader_of_prod(cluster, tmp_path)
    assert within("-s", cluster.addresses[0], "library", "CREATE TABLE books (title)").code == 0
    folder = tmp_path / "var/backups/library"
    folder.mkdir(parents=True)
    job = block("recipes", "--is self").partition(" root ")[2]
    leader, follower, _ = cluster.addresses

    assert reader.run(job, code=2).stderr == Facts("more than one node")  # all three are on this machine
    reader.run(job.replace("self", leader))
    done = reader.run(job.replace("self", follower), code=1)
    assert done.stdout + done.stderr == ""
    cluster.kill(2)
    cluster.kill(3)  # for some seconds, node 1 still claims to lead
    done = reader.run(job.replace("self", leader), code=3)
    assert done.stdout + done.stderr == ""
    assert len(list(folder.glob("*.zst"))) == 1


def test_the_deployment_waits_until_the_cluster_is_green(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    reader = reader_of_prod(cluster, tmp_path)
    command = line("recipes", "--until-green")

    cluster.kill(3)
    assert reader.run(command.replace("120", "0.2"), code=6).stdout == Facts("degraded", cluster.addresses[2])
    cluster.kill(1)
    cluster.kill(2)
    assert reader.run(command.replace("120", "0.2"), code=3).stdout == Facts("no node answers")

    host, port = cluster.addresses[2].split(":")
    with ThreadPoolExecutor() as pool:
        with socket.create_server((host, int(port))) as listener:  # to start the nodes only after a look in vain
            listener.settimeout(LIMIT)
            waiting = pool.submit(reader.run, command)
            listener.accept()[0].close()
        for number in 1, 2, 3:
            cluster.start(number)
        assert waiting.result().stdout.startswith("green: 3 voters, 3 online")


def test_the_plugin_has_the_exit_codes_of_nagios(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=STEADY_LATENCY_MS)
    reader = reader_of_prod(cluster, tmp_path)
    reader.install("check_dqlite", block("recipes", "state=CRITICAL"))
    check = line("recipes", "check_dqlite -C prod")

    def expect(state, command, *facts):
        done = reader.run(command, code=NAGIOS[state])
        assert (done.stdout.splitlines()[0], done.stderr) == (Facts(f"DQLITE {state}", *facts), "")

    expect("OK", check, "green")
    expect("UNKNOWN", check.replace("prod", "typo"), "typo")
    cluster.kill(3)
    expect("WARNING", check, cluster.addresses[2])
    cluster.kill(2)  # for some seconds, node 1 still claims to lead
    expect("CRITICAL", f"{check} --wait 0.2")
    cluster.kill(1)
    expect("CRITICAL", f"{check} --wait 0.2")


def test_the_init_container_waits_for_a_leader_with_a_majority(fresh_cluster, tmp_path):
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    reader = Reader(tmp_path, cluster.addresses)
    [container] = yaml.safe_load(block("recipes", "initContainers"))["initContainers"]
    variables = [f"{variable['name']}={variable['value']}" for variable in container["env"]]
    command = shlex.join(["env", "HOME=/dev/null", *variables, *container["command"]])  # it may have nowhere to write

    cluster.kill(2)
    cluster.kill(3)
    assert reader.run(command.replace("300", "0.2"), code=3).stdout == ""

    cluster.kill(1)
    host, port = cluster.addresses[2].split(":")
    with ThreadPoolExecutor() as pool:
        # Listen in the place of node 3, to start the others only after the command has asked in vain.
        with socket.create_server((host, int(port))) as listener:
            listener.settimeout(LIMIT)
            waiting = pool.submit(reader.run, command)
            listener.accept()[0].close()
        cluster.start(1)
        cluster.start(2)
        assert waiting.result().stdout.strip() in cluster.addresses[:2]
