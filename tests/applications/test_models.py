"""The models of Juju by their names, on a real node with tables like those of its controller."""

import json
import sqlite3
from contextlib import closing

import pytest

from dqshell.driver import Session
from tests.cli.program import within
from tests.config.machines import cluster_yaml, write
from tests.conftest import STEADY_LATENCY_MS, running_sandbox

MODELS = ("admin", "controller"), ("admin", "shop"), ("ada", "test"), ("bob", "test")


def uuid(number):
    return f"{number}0000000-0000-4000-8000-000000000000"


@pytest.fixture(scope="module")
def juju(launcher, tmp_path_factory):
    root = tmp_path_factory.mktemp("juju")
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        (root / "var/lib/juju").mkdir(parents=True)
        (root / "var/lib/juju/dqlite").symlink_to(sandbox.nodes[0].home)
        write(root, "/var/lib/juju/dqlite/cluster.yaml", cluster_yaml(sandbox.addresses))
        with Session(sandbox.addresses, "controller", create=True) as controller:
            controller.run("CREATE TABLE model (uuid, name, qualifier)")
            for number, (owner, name) in enumerate(MODELS):
                controller.run("INSERT INTO model VALUES (?, ?, ?)", (uuid(number), name, owner))
                with Session(sandbox.addresses, uuid(number), create=True) as model:
                    model.run("CREATE TABLE unit (name)")
                    model.run("INSERT INTO unit VALUES (?)", (f"unit/{number}",))
                    if number:
                        model.run("CREATE TABLE offer AS SELECT 7 AS id")

        def dqshell(*words, way=("-C", "juju"), stdin=""):
            return within(*way, *words, stdin=stdin, DQSHELL_ROOT=str(root))

        dqshell.address = sandbox.addresses[0]
        yield dqshell


def test_models_are_listed(juju):
    assert json.loads(juju("models", "-f", "json").stdout)[1] == {"name": "shop", "owner": "admin", "database": uuid(1)}


@pytest.mark.parametrize(("name", "number"), [("shop", 1), ("model-controller", 0), ("bob/test", 3), (uuid(2), 2)])
def test_a_name_stands_for_the_database(juju, name, number):
    assert juju(name, "SELECT name FROM unit").stdout == f"unit/{number}\n"
    script = f".use {name}\nSELECT name FROM unit;\n.use controller\nSELECT count(*) FROM model;\n"
    assert juju(stdin=script).stdout == f"unit/{number}\n4\n"


def test_the_database_controller_is_enough_to_use_a_model(juju):
    assert juju("controller", way=("-s", juju.address), stdin=".use shop\nSELECT * FROM unit;").stdout == "unit/1\n"


def test_a_name_of_two_models_is_refused(juju):
    done = juju("test", "DELETE FROM unit")
    assert (done.code, "ada/test, bob/test" in done.stderr) == (2, True)


def test_the_name_alone_is_not_taken_for_a_file(juju, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    done = juju("backup", "shop")
    assert (done.code, "dqshell backup shop shop.db" in done.stderr) == (2, True), done
    assert juju("export", "shop", "--query", "SELECT name FROM unit").stdout == "unit/1\n"


def test_backup_and_history_take_the_name(juju, tmp_path):
    assert juju("backup", "shop", str(tmp_path / "shop.db")).code == 0
    with closing(sqlite3.connect(tmp_path / "shop.db")) as copy:
        assert copy.execute("SELECT name FROM unit").fetchall() == [("unit/1",)]
    assert uuid(1) in juju("dump", "--leader", "shop", "-o", str(tmp_path)).stdout
    history = juju("history", "ada/test", "--table", "unit").stdout
    assert ("unit/2" in history, "unit/3" in history) == (True, False)


def test_one_query_asks_all_models(juju):
    expected = "controller|unit/0\nshop|unit/1\nada/test|unit/2\nbob/test|unit/3\n"
    assert juju("models", "--query", "SELECT name FROM unit").stdout == expected
    assert juju(stdin=".query-models SELECT name FROM unit WHERE name <> 'a  \"b';\n").stdout == expected


def test_a_model_that_fails_is_named_and_hides_no_other(juju):
    done = juju("models", "-f", "json", "--query", "SELECT id FROM offer")
    assert [row["model"] for row in json.loads(done.stdout)] == ["shop", "ada/test", "bob/test"]
    assert (done.code, "controller: no such table" in done.stderr) == (1, True)


def test_the_query_cannot_write(juju):
    assert juju("models", "--query", "DELETE FROM unit").code == 7
    assert juju("models", "--query", "SELECT 1; DELETE FROM unit").code != 0
    assert juju("shop", "SELECT count(*) FROM unit").stdout == "1\n"


@pytest.mark.parametrize("folder", ["saved", "./saved"])
def test_a_backup_of_the_controller_says_that_it_lacks_the_models(juju, tmp_path, monkeypatch, folder):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "saved").mkdir()
    done = juju("backup", folder)
    assert (done.code, "models of Juju are not in it" in done.stderr, "no model" in done.stderr) == (0, True, False)
    assert "shop" in juju(*done.stderr.splitlines()[-1].split()[1:], way=()).stdout
    assert "models" not in juju("backup", "shop", folder).stderr


def test_only_a_word_that_must_be_a_database_is_missed_among_the_models(juju):
    assert "no model" not in juju("export", "model").stderr
    assert "no model 'shpo'" in juju("backup", "shpo", "-").stderr


@pytest.mark.parametrize("name", ["controller", "shop"])
def test_all_controllers_must_restart_after_a_restore(juju, tmp_path, name):
    file = str(tmp_path / "copy.db")
    assert juju("backup", name, file).code == 0
    done = juju("restore", "-q", "--force", "--yes", file, name)
    assert (done.code, "restart jujud on all controllers" in done.stderr) == (0, True)


@pytest.mark.parametrize(
    ("theirs", "ours"),
    [
        (".switch model-shop", ".use"),
        (".fk-list a b", "\\d"),
    ],
)
def test_the_commands_of_jujus_shell_lead_to_ours(juju, theirs, ours):
    done = juju(stdin=f"{theirs}\n")
    assert (done.code, ours in done.stderr.partition("hint:")[2]) == (1, True)


def test_juju_3_is_said_to_keep_its_data_in_mongodb(launcher, tmp_path):
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        write(tmp_path, "/var/lib/juju/dqlite/cluster.yaml", cluster_yaml(sandbox.addresses))
        with Session(sandbox.addresses, "controller", create=True) as controller:
            for table in "lease", "change_log", "change_log_namespace":
                controller.run(f"CREATE TABLE {table} (id)")
        for words, code in (["health"], 0), (["models"], 1), (["backup", str(tmp_path)], 0):
            done = within("-C", "juju", *words, DQSHELL_ROOT=str(tmp_path))
            assert (done.code, "MongoDB" in done.stdout + done.stderr) == (code, True), done
