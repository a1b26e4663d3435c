"""Whatever a release has stored still opens, whole.

Each folder of `released/` has files that the commit of its name has written. A format is there once for each of its
shapes. Only the files config.toml were written for the release, which has accepted them.

The releases worked on three voters and a spare at ADDRESSES, whose ids are in ids.txt. Their database `lib` had the
table `t`, for which the first release has printed ROWS as in rows.txt. An archive is of a cluster of one node.
"""

import json
import re
import shutil
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from hashlib import sha256
from pathlib import Path

import pytest

from dqshell.config import file as config_file
from dqshell.driver import VOTER, Connection, ServerInfo, Session
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions.exactly_once import token
from dqshell.driver.sessions.exactly_once.journal import Journal
from dqshell.repl.input_history import InputHistory
from dqshell.sandbox.local import Sandbox
from dqshell.tools.recovery.saved_member import read_member
from tests.cli.program import Running, dqshell, within
from tests.cluster.known import allowing_checks
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS
from tests.driver.nodes import leader_of, lone_node, wait_until
from tests.facts import Facts
from tests.repl.terminal import ENTER, UP, Terminal

RELEASED = Path(__file__).parent / "released"
ADDRESSES = [f"127.0.0.1:{port}" for port in range(7301, 7305)]
ROWS = "SELECT id, typeof(value), hex(value), quote(at) FROM t"
STORED_ROWS = (RELEASED / "0ea4518/rows.txt").read_text("utf-8")
TABLES = "SELECT name FROM sqlite_master WHERE type = 'table' AND name != 'dqshell_sessions' ORDER BY name"
ON_EVENT = "echo $EVENT >>heard"


@pytest.fixture(autouse=True)
def _own_home(tmp_path, monkeypatch):
    """The test works in its own directory, and dqshell keeps its state in the folder `dqshell` there."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))


def output(*arguments, **options):
    """The output of a run that must succeed."""
    done = within(*arguments, **options)
    assert done.code == 0, done
    return done.stdout


def on(cluster):
    return "-s", ",".join(cluster.addresses)


def copy(stored):
    """Copy a stored file or folder into the test's directory, and return its name."""
    source = RELEASED / stored
    if source.is_dir():
        shutil.copytree(source, source.name)
    else:
        shutil.copy(source, source.name)
    return source.name


def load(stored, cluster, database):
    """Give the cluster a stored database as it is. `restore` would treat dqshell's own tables specially."""
    with closing(sqlite3.connect(copy(stored))) as file:
        output(*on(cluster), database, stdin="\n".join(file.iterdump()))


def stored_ids(stored):
    commit = stored.partition("/")[0]
    return [int(id) for id in (RELEASED / commit / "ids.txt").read_text().split()]


def words_for(addresses, ids):
    """The words by which stored files and their names refer to these nodes.

    The checksums are spelled out here, because a file under another name would not be found.
    """
    words = list(addresses)
    for id in ids[1:]:  # the first node always has the id 1
        words += [str(id), f"{id:x}"]
    members = json.dumps(sorted(zip(ids, addresses, strict=True)))
    watch = f"{','.join(addresses)}\n{ON_EVENT}"
    script = repr((sorted(addresses), "lib", "", ".bail off"))
    for text, length in (members, 12), (watch, 16), (script, 16):
        words.append(sha256(text.encode()).hexdigest()[:length])
    return [*words, f"{addresses[0]} lib".encode().hex()]


def install(stored, cluster, ids=None):
    """Put a stored file or folder into the state directory, as if it was written a minute ago about these nodes."""
    live_ids = [node.id for node in cluster.nodes]
    before = words_for(ADDRESSES, ids or stored_ids(stored))
    words = dict(zip(before, words_for(cluster.addresses, live_ids), strict=True))

    def adapted(text):
        text = re.sub("|".join(map(re.escape, words)), lambda match: words[match[0]], text)
        return re.sub(r'"(when|updated)": [\d.]+', rf'"\1": {time.time() - 60}', text)

    source = RELEASED / stored
    for file in source, *source.rglob("*"):
        if file.is_file():
            path = Path("dqshell", adapted(str(file.relative_to(source.parent))))
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(adapted(file.read_text("utf-8")), "utf-8")


@pytest.fixture
def four(fresh_cluster):
    """A cluster like that of the releases, led by its first node."""
    cluster = fresh_cluster(3, STEADY_LATENCY_MS, spares=1)
    if leader_of(cluster, [1, 2, 3]) != 1:
        output(*on(allowing_checks(cluster)), "transfer", "--yes", cluster.addresses[0])
    return cluster


def nodes(cluster, field):
    by_address = {node["address"]: node[field] for node in json.loads(output(*on(cluster), "nodes", "-f", "json"))}
    return [by_address[address] for address in cluster.addresses]


def set_weight(address, weight):
    with Connection.connect(address) as connection:
        connection.weight(weight)


def stored_weight(commit, name):
    return json.loads((RELEASED / commit / "weights.json").read_text())[name]


# The configuration, and what the prompt keeps.


@pytest.mark.parametrize("commit", ["0ea4518", "9bc902fd"])
def test_a_configuration(commit, cluster, database):
    found = config_file.read(str(RELEASED / commit / "config.toml"))
    assert (found.messages(), found.queries) == ([], {"big": "SELECT * FROM u WHERE id > ?1"})
    text = (RELEASED / commit / "config.toml").read_text("utf-8").replace('"lib"', f'"{database}"')
    for stored, live in zip(ADDRESSES, cluster.addresses, strict=False):
        text = text.replace(stored, live)
    Path("config.toml").touch(0o600)
    Path("config.toml").write_text(text, "utf-8")
    load("0ea4518/backup.db", cluster, database)
    assert output("-C", "prod", "-e", ROWS, DQSHELL_CONFIG="config.toml") == STORED_ROWS
    assert within("-C", "prod", "-e", "DELETE FROM t", DQSHELL_CONFIG="config.toml").code == 7


def test_the_history():
    history = InputHistory(copy("0ea4518/history"), lambda notice: None, lambda: True)
    inputs = [".save counted", "SELECT 'ü' || count(*) FROM t;", 'SELECT 1 AS a,\n  2 AS "ümläut";']
    assert list(history.load_history_strings()) == inputs


@pytest.mark.slow
def test_the_history_and_a_saved_query_are_used(cluster, database, tmp_path):
    load("0ea4518/backup.db", cluster, database)
    shutil.copytree(RELEASED / "0ea4518/queries", "dqshell/queries")
    shutil.copy(RELEASED / "0ea4518/history", "dqshell")
    assert output(*on(cluster), database, ".run counted") == "ü6\n"
    with Terminal(*on(cluster), database, home=tmp_path) as terminal:
        terminal.prompt()
        terminal.type(UP)
        terminal.expect(".save counted")
        terminal.type(UP + ENTER)
        terminal.expect("ü6")


# Backups, dumps and restores.


@pytest.mark.parametrize("stored", ["0ea4518/backup.db", "9bc902fd/backup.db.gz"])
def test_a_backup_with_its_manifest(stored, cluster, database):
    backup, manifest = copy(stored), copy(f"{stored}.json")
    assert output("backup", "--verify", backup) == Facts("lib")
    output(*on(cluster), "restore", "--yes", backup, database)
    assert output(*on(cluster), database, ROWS) == STORED_ROWS
    output(*on(cluster), "backup", database, "today.db")
    before, today = (json.loads(Path(name).read_text("utf-8")) for name in (manifest, "today.db.json"))
    assert [(key, type(today[key])) for key in today][: len(before)] == [(key, type(before[key])) for key in before]


def test_a_backup_in_a_folder_counts_among_those_that_are_kept(four):
    [backup] = Path(copy("7a2ec544/backups")).glob("*.zst")
    output(*on(four), "restore", "--yes", str(backup), "lib")
    assert output(*on(four), "lib", ROWS) == STORED_ROWS
    manifest = Path(f"{backup}.json")
    members = {f"{node.id:x}": node.address for node in four.nodes}
    manifest.write_text(json.dumps(json.loads(manifest.read_text()) | {"cluster": members}))
    output(*on(four), "backup", "lib", "backups", "--keep", "2")
    assert backup.exists()
    output(*on(four), "backup", "lib", "backups", "--keep", "2")
    assert not backup.exists()


def test_a_backup_that_was_tampered_with_fails_verification():
    copy("0ea4518/backup.db.json")
    backup = Path(copy("0ea4518/backup.db"))
    backup.write_bytes(backup.read_bytes().replace(b"2026", b"2027"))
    assert within("backup", "--verify", str(backup)).code == 1


@pytest.mark.parametrize("commit", ["0ea4518", "9bc902fd"])
def test_a_dump_of_the_files(commit, cluster, database):
    output(*on(cluster), "restore", "--yes", f"{copy(f'{commit}/dump')}/lib", database)
    assert output(*on(cluster), database, ROWS) == STORED_ROWS


@pytest.mark.parametrize("commit", ["0ea4518", "9bc902fd"])
def test_a_dump_as_sql(commit, cluster, database):
    output(*on(cluster), database, stdin=(RELEASED / commit / "dump.sql").read_bytes())
    assert output(*on(cluster), database, ROWS) == STORED_ROWS


@pytest.mark.parametrize("commit", ["ee6b721", "9bc902fd"])
def test_the_tables_of_a_restore_that_was_killed_before_its_swap(commit, cluster, database):
    load(f"{commit}/staged-restore.db", cluster, database)
    assert within(*on(cluster), "health", database).stdout == Facts("unfinished restore", "--clean-up")
    output(*on(cluster), "restore", "--clean-up", "--yes", database)
    assert output(*on(cluster), database, TABLES, "SELECT n FROM old") == "old\n7\n"


@pytest.mark.parametrize("commit", ["0ea4518", "ec9dea1", "ee6b721"])
def test_a_restore_that_was_killed_without_the_old_content_is_repeated(commit, cluster, database):
    load(f"{commit}/unfinished-restore.db", cluster, database)
    health = within(*on(cluster), "health", database)
    assert (health.code, health.stdout) == (6, Facts("unfinished restore", "incomplete", "backup.db"))
    output(*on(cluster), "restore", "--force", "--yes", copy("0ea4518/backup.db"), database)
    assert output(*on(cluster), database, TABLES, ROWS) == f"t\n{STORED_ROWS}"


@pytest.mark.parametrize(
    ("commit", "files"),
    [
        ("0ea4518", ["backup.db"]),
        ("ec9dea1", ["backup.db"]),
        ("ee6b721", ["backup.db", "old.db"]),
    ],
)
def test_the_advice_for_such_a_restore_names_its_files(commit, files, cluster, database):
    load(f"{commit}/unfinished-restore.db", cluster, database)
    advised = re.findall(r"dqshell restore --force (\S+)", within(*on(cluster), "health", database).stdout)
    assert [Path(file).name for file in advised] == files


# Archives. tools/archive/test_formats.py has more tests of format 1.


@pytest.mark.parametrize("commit", ["e150fa5", "45629e6", "9bc902fd"])
def test_an_archive_is_read_and_continued(commit, free_port, launcher):
    """`node` is the data directory that the archive was made of."""
    archive, node = copy(f"{commit}/archive"), copy(f"{commit}/node")
    output("archive", "--verify", archive)
    assert output("--directory", archive, "lib", ROWS) == STORED_ROWS
    address = f"127.0.0.1:{free_port}"
    server = "-s", address, "--via", f"127.0.0.1:7311={address}"  # its log still has the address that it had then
    with lone_node(1, address, Path(node).absolute(), launcher):
        output(*server, "lib", "DELETE FROM t WHERE id = 2")
        output("archive", node, archive)
        output("archive", "--verify", archive)
        output("backup", "lib", "copy.db", "--directory", archive)
        output(*server, "restore", "--yes", "copy.db", "copy")
        assert output(*server, "copy", ROWS) == STORED_ROWS.replace("2|blob|00FF|NULL\n", "")
    assert "9007199254740993" in output("history", "lib", "--directory", archive)


def test_an_accepted_gap():
    archive = copy("ec9dea1/archive-with-gap")
    assert output("archive", "--status", archive) == Facts("entry 1035", "1 gap")
    output("archive", "--verify", archive)
    assert output("--directory", archive, "lib", "SELECT n FROM c", ROWS) == f"1030\n{STORED_ROWS}"
    Path(archive, "accepted-gaps").unlink()
    assert within("archive", "--status", archive).code == 1


def test_the_files_of_a_member_in_an_archive():
    archive = copy("242daa3/archive")
    member = read_member(archive)
    assert (member.address, member.root, member.owner) == ("127.0.0.1:7311", "/home/ada/app", "root:root")
    assert (sorted(member.files), member.withheld) == (["cluster.crt", "cluster.yaml", "info.yaml"], ["cluster.key"])
    assert member.contents["info.yaml"] == b"Address: 127.0.0.1:7311\nID: 1\nRole: 0\n"
    done = within("archive", "--verify", archive)
    assert (done.code, done.stdout + done.stderr) == (0, Facts("cluster.key"))


# Maintenance.


def swap_with_the_spare(cluster, number):
    """Change the roles as the drain of this voter did."""
    output(*on(cluster), "assign", "--yes", cluster.addresses[3], "voter")
    output(*on(cluster), "assign", "--yes", cluster.addresses[number - 1], "spare")


def test_a_drained_voter(four):
    swap_with_the_spare(four, 2)
    set_weight(four.addresses[1], stored_weight("0ea4518", "drain"))
    install("0ea4518/drained", four)
    assert nodes(four, "drained") == [False, True, False, False]
    output(*on(four), "undrain", "--yes", four.addresses[1])
    assert (nodes(four, "role"), nodes(four, "weight")) == (["voter", "voter", "voter", "spare"], [0, 0, 0, 0])
    assert list(Path("dqshell/drained").glob("*.json")) == []


def test_a_drain_whose_record_has_its_marker(four, monkeypatch):
    monkeypatch.setenv("SUDO_USER", "ada")  # the marker names her
    set_weight(four.addresses[3], stored_weight("7a2ec544", "drain"))
    install("7a2ec544/drained", four)
    assert nodes(four, "drained") == [False, False, False, True]
    output(*on(four), "undrain", "--yes", four.addresses[3])  # without the record, this needs --force
    assert (nodes(four, "drained"), nodes(four, "weight")) == ([False] * 4, [0] * 4)


def test_a_drained_spare_whose_record_has_no_roles(four):
    set_weight(four.addresses[3], stored_weight("0ea4518", "drain"))
    install("0ea4518/spare/drained", four)
    done = within(*on(four), "undrain", "--yes", four.addresses[3])
    assert (done.code, done.stdout) == (0, Facts("is a spare"))
    assert (nodes(four, "role"), nodes(four, "weight")) == (["voter", "voter", "voter", "spare"], [0, 0, 0, 0])


def test_the_markers_in_weights(four):
    """The restart markers were set on a node with the weight 5."""
    expected = {
        "drain": ("drained by ada",),
        "rolling-restart": ("drained by a rolling restart of ada",),
        "COMMITTING": ("large commit",),
        "LOST_COMMIT": ("large commit",),
        "CUT_RESULT": ("query", "open"),
    }
    for name, facts in expected.items():
        set_weight(four.addresses[1], stored_weight("ec9dea1", name))
        health = within(*on(four), "health")
        assert health.stdout + health.stderr == Facts(four.addresses[1], *facts), name
    assert nodes(four, "weight") == [0, 5, 0, 0]


@pytest.mark.parametrize(("commit", "left"), [("ec9dea1", [3, 2, 1]), ("9bc902fd", [2, 3, 1])])
def test_a_rolling_restart_is_continued(commit, left, four):
    """It has restarted the spare, and has drained the next node, for which the command has failed."""
    install(f"{commit}/stopped/rolling", four)
    install(f"{commit}/stopped/drained", four)
    [state] = Path("dqshell/rolling").glob("*/state.json")
    swap_with_the_spare(four, left[0])
    set_weight(four.addresses[left[0] - 1], json.loads(state.read_text())["turn"]["marker"])
    health = within(*on(four), "health")
    assert health.stdout + health.stderr == Facts("unfinished", four.addresses[left[0] - 1], "--exec ./restart")
    plan = output(*on(four), "rolling-restart", "--dry-run", "--unsafe", "--exec", "./restart")
    steps = re.findall(r"^\d\. (\S+)", plan, re.MULTILINE)
    assert steps == [four.addresses[number - 1] for number in (4, *left)]
    assert plan.splitlines()[0] == Facts("done earlier")


@pytest.mark.parametrize("commit", ["ec9dea1", "9bc902fd"])
def test_a_rolling_restart_that_was_given_up_starts_over(commit, four):
    """The user has undrained the node at which it stopped. The first release noted that only among the drains."""
    for folder in (RELEASED / commit / "given-up").iterdir():
        install(f"{commit}/given-up/{folder.name}", four)
    done = within(*on(four), "rolling-restart", "--dry-run", "--unsafe", "--exec", "./restart")
    assert (done.code, done.stdout + done.stderr) == (0, Facts("was given up"))


def test_the_note_of_a_hanging_test_write_is_no_obstacle(four):
    """It stood in for what the roll call now finds out each time."""
    output(*on(four), "lib", "CREATE TABLE t (n)")
    install("72bafee/hanging", four)
    output(*on(four), "remove", "--yes", four.addresses[2])
    with Connection.connect(four.addresses[0]) as leader:
        assert four.addresses[2] not in [member.address for member in leader.all_servers()]


# Transactions and scripts.


def test_a_transaction_in_doubt():
    [doubt], flaws = Journal(str(RELEASED / "0ea4518/doubts")).doubts()
    assert (doubt.token.session, doubt.token.number, flaws) == ("6777b0e6eca772801be3bea63d658525", 2, [])
    assert (doubt.statement, doubt.database, doubt.addresses) == ("INSERT INTO t VALUES (1)", "doubt", ADDRESSES)
    assert doubt.members == list(zip(stored_ids("0ea4518"), ADDRESSES, strict=True))


def test_a_transaction_in_doubt_is_settled_by_its_session(four):
    """doubt.db is the database after the transaction was applied."""
    load("0ea4518/doubt.db", four, "doubt")
    install("0ea4518/doubts", four)
    [session] = json.loads(output(*on(four), "sessions", "doubt", "-f", "json"))
    assert (session["id"], session["sequence"], session["applied"]) == ("6777b0e6eca772801be3bea63d658525", 2, True)
    assert [doubt["outcome"] for doubt in json.loads(output("settle", "-f", "json"))] == ["applied"]
    output(*on(four), "doubt", "--exactly-once", "INSERT INTO t VALUES (2)")
    assert output(*on(four), "doubt", "SELECT n FROM t") == "1\n2\n"


def test_the_table_of_sessions_has_the_same_columns():
    with closing(sqlite3.connect(copy("0ea4518/doubt.db"))) as old, closing(sqlite3.connect(":memory:")) as new:
        new.execute(token.CREATE)
        columns = "PRAGMA table_info(dqshell_sessions)"
        assert old.execute(columns).fetchall() == new.execute(columns).fetchall()


def test_a_script_that_went_on_after_an_error_is_not_resumed(four):
    script = ".bail off\nSELECT 'begun';\nCREATE TABLE lost (n);\nCREATE TABLE later (n);\n"
    install("ecbfb42/scripts", four, ids=[node.id for node in four.nodes])
    done = within(*on(four), "lib", "--resume-from", "3", stdin=script)
    assert (done.code, done.stderr) == (7, Facts("the last run went on after the error at line 3"))
    assert output(*on(four), "lib", TABLES) == ""


def test_a_connection_that_was_lost_with_the_write_lock(four):
    output(*on(four), "lib", "CREATE TABLE t (n)")
    install("9bc902fd/lost", four)
    with Session(four.addresses, "lib") as holder:
        holder.run("BEGIN IMMEDIATE")
        done = within(*on(four), "lib", "--busy-timeout", "0", "DELETE FROM t")
    assert (done.code, done.stderr) == (1, Facts("connection", "lost"))


# What dqshell remembers about clusters.


@pytest.mark.parametrize(
    ("commit", "names"),
    [("d110a99", ["lib", "second", "third"]), ("7194d9b", ["lib", "second", "third"]), ("9bc902fd", ["lib", "third"])],
)
def test_known_databases(commit, names):
    """The spare was removed before `third` was found. The last release has then deleted `second`."""
    voters = [ServerInfo(id, address, VOTER) for id, address in zip(stored_ids(commit), ADDRESSES[:3], strict=False)]
    found = Databases(str(RELEASED / commit / "databases")).surely_there(voters)
    assert sorted({"lib", "second", "third"}.intersection(found)) == names


def test_remembered_members(four):
    load("0ea4518/backup.db", four, "lib")
    shutil.rmtree("dqshell")  # what today's program has remembered
    install("e150fa5/members", four)
    four.kill(2)
    assert output("-s", four.addresses[1], "lib", "SELECT count(*) FROM t") == "6\n"


def test_recorded_events(four, tmp_path):
    """The last watch has reported the loss of the second node."""
    install("e150fa5/events", four)
    heard = Path("heard")
    heard.touch()
    with Running(*on(four), "nodes", "--watch", "0.2", "--exec", ON_EVENT, XDG_STATE_HOME=str(tmp_path)):
        wait_until(lambda: "node_back" in heard.read_text(), "what happened meanwhile was not reported")
    assert {"node_lost", "node_joined"}.isdisjoint(heard.read_text().split())


def test_a_sandbox(free_port, launcher, tmp_path):
    directory = tmp_path / "dqshell/sandbox"
    with Sandbox.create(directory, 3, spares=1, port=free_port, latency_ms=UNHURRIED_MS, launcher=launcher) as sandbox:
        install("0ea4518/sandbox.json", sandbox)
        text = Path("dqshell/sandbox.json").read_text().replace("/home/ada/.local/state", str(tmp_path))
        (directory / "sandbox.json").write_text(text)
        home = {"XDG_STATE_HOME": str(tmp_path)}
        assert dqshell("sandbox", "status", **home).stdout == Facts(*sandbox.addresses, "running")
        assert dqshell("sandbox", "down", **home).code == 0
        assert (within(*on(sandbox), "leader").code, directory.exists()) == (3, False)


@pytest.mark.slow
def test_a_node_that_a_release_has_started_is_found(tmp_path):
    """Nothing but its command line tells that a process belongs to a sandbox. These are the words of 0ea4518."""
    text = (RELEASED / "0ea4518/sandbox.json").read_text()
    Path("sandbox.json").write_text(text.replace("/home/ada/.local/state/dqshell/sandbox", str(tmp_path)))
    Path("node.py").write_text("print(flush=True)\ninput()\n")
    words = [sys.executable, "-IS", tmp_path / "node.py", "1", ADDRESSES[0], tmp_path / "node1", "200", "1"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        assert Sandbox.open(tmp_path).states() == {1: "running", 2: "killed", 3: "killed", 4: "killed"}
        process.kill()
