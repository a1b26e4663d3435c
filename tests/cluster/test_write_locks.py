"""From dqlite 1.18.2 on, the leadership of real nodes moves only under the write lock.

tests/cluster/verdicts/test_old_leader.py has further obstacles, and mixed releases, on simulated nodes.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from threading import Event
from unittest.mock import patch

import pytest

from dqshell.driver import SPARE, Connection
from dqshell.driver.quirks.restart_marker import RestartMark, set_mark
from dqshell.errors.classes import Cancelled
from tests.aftermath.client import ASSIGN, BUSY, EXEC_SQL, Failure
from tests.cluster.reboots import term_of
from tests.cluster.verdicts.scene import Scene
from tests.driver.nodes import wait_until
from tests.facts import Facts

pytestmark = pytest.mark.servers(since="1.18.2")
only_1_18_2 = pytest.mark.servers(before="1.18.3")
since_1_18_3 = pytest.mark.servers(since="1.18.3")

MODEL = "0c6e3a52-7f0e-4b1d-8a55-3d1f6f0b9e21"


@pytest.fixture
def scene(fresh_cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return Scene(fresh_cluster, monkeypatch)


def add_a_known_database(scene):
    scene.execute("other", "CREATE TABLE t (a)")
    assert scene.run("other", "SELECT * FROM t", DQSHELL_CREATE="").code == 0


def is_locked(client):
    """Raises Failure if the node leads no longer."""
    try:
        client.execute("BEGIN IMMEDIATE")
    except Failure as failure:
        if failure.code != BUSY:
            raise
        return True
    client.execute("ROLLBACK")
    return False


def note_locks(scene, *databases):
    """A list that gets those of these databases which are locked when dqshell asks for a transfer."""
    locked = []

    @contextmanager
    def look(_):
        for database in databases:
            with scene.client(database) as client:
                locked.extend([database] * is_locked(client))
        yield

    scene.during_handover(look)
    return locked


@contextmanager
def open_transaction(scene, database="app"):
    with scene.client(database) as client:
        client.execute("BEGIN IMMEDIATE")
        client.execute("INSERT INTO t VALUES (1)")
        yield client


@contextmanager
def writing(scene, *databases):
    """Commit to these databases in turn, until the leader steps down."""
    end = Event()

    def write(clients):
        while not end.wait(0.05):
            for client in clients:
                with suppress(Failure, OSError):
                    client.execute("INSERT INTO t VALUES (1)")

    with ExitStack() as stack:
        clients = [stack.enter_context(scene.client(database)) for database in databases]
        stack.enter_context(ThreadPoolExecutor()).submit(write, clients)
        stack.callback(end.set)
        yield


@pytest.mark.timing
@pytest.mark.parametrize("is_killed", [False, pytest.param(True, marks=since_1_18_3)])
def test_the_lock_is_held_until_the_leader_has_stepped_down(scene, is_killed):
    """The next leader is paused, so that the handover takes long. Meanwhile, a client asks for the lock."""
    answers = set()

    def try_to_write(client):
        end = time.monotonic() + 0.4
        try:
            while time.monotonic() < end:
                answers.add(is_locked(client))
        finally:
            scene.cluster.resume(scene.second.number)

    @contextmanager
    def slowly(protection):
        if is_killed:  # which closes the connections of the locks
            scene.on("transfer", before=protection.locks.close)
        with scene.client("app") as client, ThreadPoolExecutor() as pool:
            scene.cluster.pause(scene.second.number)
            writer = pool.submit(try_to_write, client)
            yield
            writer.result()

    scene.during_handover(slowly)
    done = scene.run("transfer", "--yes", scene.second)
    assert (done.code, answers, scene.leader, scene.marked) == (0, {True}, scene.second, []), done
    scene.execute("app", "INSERT INTO t VALUES (1)")


@since_1_18_3
def test_a_large_write_that_has_queued_up_behind_the_lock_does_not_fork_the_data(scene):
    """Its connection is younger than that of the lock, so a node that steps down closes it later."""
    databases = "app", "other"

    @contextmanager
    def with_waiting_writers(_):
        with ExitStack() as stack:
            for database in databases:
                # Only the first statement of a request gets Busy. A later one waits, as with a busy timeout.
                writer = stack.enter_context(scene.client(database))
                writer.send(EXEC_SQL, 0, "PRAGMA foreign_keys = 0; UPDATE big SET v = v + 1")
            time.sleep(0.1)
            yield
            time.sleep(0.2)  # for a write that has started

    add_a_known_database(scene)
    for database in databases:
        rows = "WITH c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c WHERE i < 1500)"
        scene.execute(database, f"CREATE TABLE big AS {rows} SELECT 0 AS v, zeroblob(4000) FROM c")
    scene.during_handover(with_waiting_writers)
    for node in [scene.second, scene.first] * 4:
        assert scene.run("transfer", "--yes", node).code == 0
        for database in databases:
            with scene.client(database) as client:
                assert client.query("SELECT max(v) FROM big") == [(0,)]


@pytest.fixture
def endless(monkeypatch):
    """The statements that keep a lock busy would go on for minutes, as if the machine were very slow."""
    monkeypatch.setattr("dqshell.cluster.leadership.busy_locks._MAX_SECONDS", 600)
    monkeypatch.setattr("dqshell.cluster.leadership.busy_locks._REPEATS", 10_000)


@since_1_18_3
def test_a_refused_transfer_frees_all_locks_and_leaves_the_heap_limit_as_it_was(scene, endless):
    def demote():
        with scene.client() as client:
            client.ask(ASSIGN, scene.second.id, SPARE)

    add_a_known_database(scene)
    with scene.client("app") as app, scene.client("other") as other:
        app.query(f"PRAGMA soft_heap_limit = {1 << 40}")
        scene.on("transfer", before=demote)
        done = scene.run("transfer", "--yes", scene.second)
        assert (done.code, done.stderr) == (7, Facts("no longer among the voters")), done
        assert (is_locked(app), is_locked(other)) == (False, False)
        assert app.query("PRAGMA soft_heap_limit") == [(1 << 40,)]


@since_1_18_3
@pytest.mark.timing
def test_the_lock_is_busy_for_as_long_as_a_handover_is_pending_and_free_after_it(scene):
    """The leader gives up after 4.5 s. A node answers a request when it ends, so an idle lock has input."""
    has_ended = []
    transfer = Connection.transfer

    @contextmanager
    def stalled(protection):
        def ask(*arguments):
            try:
                transfer(*arguments)
            finally:
                has_ended.append(not protection.locks.held["app"]._stream.is_quiet())

        scene.cluster.pause(scene.second.number)
        with patch.object(Connection, "transfer", ask):
            yield

    scene.during_handover(stalled)
    done = scene.run("transfer", "--yes", "--timeout", "1", scene.second)
    assert (done.stderr, has_ended) == (Facts("did not transfer"), [False]), done
    with scene.client("app", scene.first) as client:
        assert not is_locked(client)


@since_1_18_3
@pytest.mark.timing
def test_after_ctrl_c_the_lock_lasts_until_its_time_is_up(scene, endless, monkeypatch):
    def interrupt():
        raise Cancelled("interrupted")

    monkeypatch.setattr("dqshell.cluster.leadership.busy_locks._MAX_SECONDS", 2)
    scene.on("transfer", before=interrupt)
    with scene.client("app") as client:
        done = scene.run("transfer", "--yes", scene.second)
        assert (done.stderr, is_locked(client)) == (Facts("may still move"), True), done
        wait_until(lambda: not is_locked(client), "the lock stays")


def test_without_the_lock_each_command_exits_with_7_and_changes_nothing(scene):
    before = scene.first, scene.roles, term_of(scene.cluster), []
    with open_transaction(scene) as client:
        for words in (
            ["transfer"],
            ["drain", scene.first],
            ["drain", "--force", scene.first],
            ["drain", "--strict", "--unsafe", scene.third],
            ["remove", scene.first],
            ["assign", scene.first, "spare"],
            ["health", "--prove"],
        ):
            done = scene.run(*words, "--yes", "--wait", "0.5")
            assert (done.code, done.stderr) == (7, Facts("write lock of 'app'")), (words, done)
            assert (scene.leader, scene.roles, term_of(scene.cluster), scene.marked) == before, words
        client.execute("COMMIT")


def test_a_transaction_is_waited_for_and_commits(scene):
    with open_transaction(scene) as client, ThreadPoolExecutor() as pool:
        commit = pool.submit(lambda: (time.sleep(1), client.execute("COMMIT")))
        done = scene.run("transfer", "--yes", scene.second)
        commit.result()
    assert (done.code, scene.leader, scene.marked) == (0, scene.second, []), done


def test_a_script_that_knows_no_database_is_refused_until_it_names_one(scene):
    for option in "--yes", "--dry-run":
        done = scene.run("drain", option, scene.first, DQSHELL_DATABASE="")
        assert (done.code, done.stderr) == (7, Facts("--database", "--unsafe"))
    assert (scene.leader, scene.marked, scene.has_logged(b"127.0.0.1:1\0")) == (scene.first, [], False)
    locked = note_locks(scene, "app")
    done = scene.run("drain", "--yes", "--database", "app", scene.first, DQSHELL_DATABASE="")
    assert (done.code, locked) == (0, ["app"]), done


@pytest.mark.parametrize("is_in_use", [False, True])
def test_unsafe_marks_the_former_leader_only_if_it_did_not_get_the_lock(scene, monkeypatch, is_in_use):
    monkeypatch.setattr("dqshell.cluster.leadership.old_leader._BRIEF_WAIT_SECONDS", 0.5)
    with open_transaction(scene) as client:
        if not is_in_use:
            client.execute("COMMIT")
        done = scene.run("transfer", "--yes", "--unsafe", scene.second)
        assert (done.code, scene.leader, scene.marked) == (0, scene.second, [scene.first] * is_in_use), done
    assert (done.stderr == Facts(f"Restart {scene.first.address}")) == is_in_use


@pytest.mark.parametrize("words", ["transfer", "transfer --database app", "drain FIRST", "remove FIRST"])
def test_no_database_is_opened_on_a_marked_leader(scene, words):
    with Connection.connect(scene.first.address) as connection:
        set_mark(connection, RestartMark.CUT_RESULT)
    opened_on = scene.on("open")
    done = scene.run(*words.replace("FIRST", scene.first.address).split(), "--yes")
    with scene.client(node=scene.second) as client:
        assert (done.code, client.leader() == scene.first.address) == (0, False), done
    assert (scene.first.address in opened_on, scene.marked) == (False, [scene.first])


@since_1_18_3
def test_all_known_databases_are_locked_at_once(scene):
    add_a_known_database(scene)
    with open_transaction(scene, "other"):
        done = scene.run("transfer", "--yes", "--wait", "1")
    assert (done.code, done.stderr, scene.leader) == (7, Facts("write lock of 'other'"), scene.first)
    locked = note_locks(scene, "app", "other")
    with writing(scene, "app", "other"):
        done = scene.run("transfer", "--yes", scene.second)
    assert (done.code, locked, scene.marked) == (0, ["app", "other"], []), done


@since_1_18_3
def test_a_client_that_holds_one_lock_and_needs_another_is_not_starved(scene):
    def finish(first):
        time.sleep(0.3)
        with scene.client("app", scene.first) as second:
            while is_locked(second):
                time.sleep(0.001)
        first.execute("COMMIT")

    add_a_known_database(scene)
    with open_transaction(scene, "other") as client, ThreadPoolExecutor() as pool:
        commit = pool.submit(finish, client)
        done = scene.run("transfer", "--yes", "--wait", "10", scene.second)
        commit.result()
    assert (done.code, scene.leader, scene.marked) == (0, scene.second, []), done


@since_1_18_3
def test_the_models_of_juju_are_locked_too(scene):
    scene.execute("controller", f"CREATE TABLE model AS SELECT '{MODEL}' AS uuid, 'web' AS name")
    scene.execute(MODEL, "CREATE TABLE t (a)")
    locked = note_locks(scene, "controller", MODEL, "app")
    done = scene.run("transfer", "--yes", DQSHELL_DATABASE="controller")
    assert (done.code, locked, scene.marked) == (0, ["controller", MODEL], []), done


@only_1_18_2
def test_on_1_18_2_the_one_database_that_gets_writes_is_locked(scene):
    add_a_known_database(scene)
    locked = note_locks(scene, "app", "other")
    with writing(scene, "other"):
        done = scene.run("transfer", "--yes", scene.second)
    assert (done.code, locked, scene.marked) == (0, ["other"], []), done


@only_1_18_2
def test_on_1_18_2_two_databases_that_get_writes_allow_only_a_required_handover(scene):
    add_a_known_database(scene)
    with writing(scene, "app", "other"):
        done = scene.run("health", "--prove", "--yes")
        assert (done.code, done.stderr, scene.leader, scene.marked) == (7, Facts("only one"), scene.first, [])
        done = scene.run("transfer", "--yes", scene.second)
        assert (done.code, done.stderr) == (0, Facts(f"Restart {scene.first.address}"))
        assert (scene.leader, scene.marked) == (scene.second, [scene.first])


def test_the_transaction_of_the_prompt_must_end_first(scene):
    def run(*statements):
        script = "BEGIN", "INSERT INTO t VALUES (1)", *statements, f".transfer --yes {scene.second.address}"
        return scene.run("app", *(word for statement in script for word in ("-e", statement)))

    done = run()
    assert (done.code, done.stderr, scene.leader, scene.marked) == (7, Facts("COMMIT or ROLLBACK"), scene.first, [])
    locked = note_locks(scene, "app")
    assert (run("COMMIT").code, locked, scene.leader) == (0, ["app"], scene.second)
