"""An installed release and today's program, with one home directory and one cluster. check.py runs these tests.

Today's program opens what the release has stored, and prints the same fields in the same order.
"""

from __future__ import annotations

import csv
import json
import os
import pickle
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import pytest

from dqshell.commands.framework.catalog import split
from dqshell.errors import Error
from tests.cli.program import Finished, command, surroundings, within
from tests.cli.test_contract import TOUR, fill, options_of
from tests.compatibility.differences import RELEASES
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS
from tests.driver.nodes import leader_of, wait_until
from tests.limits import LIMIT
from tests.repl.terminal import CTRL_D, ENTER, UP, Terminal

if TYPE_CHECKING:
    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory

INSTALLED = Path(os.environ["DQSHELL_TEST_RELEASED"])
IS_NEWEST = os.environ["DQSHELL_TEST_RELEASED_COMMIT"] == RELEASES[0]
TABLE = """CREATE TABLE t (id INTEGER PRIMARY KEY, value, at DATETIME);
INSERT INTO t VALUES (1, 'ü, "q"' || char(10), '2026-01-02 03:04:05'), (2, x'00ff', NULL), (3, 0.1, NULL),
    (4, 9007199254740993, NULL), (5, NULL, NULL), (6, '', NULL);"""
ROWS = "SELECT id, typeof(value), hex(value), quote(at) FROM t"


class Program:
    """One of the two programs. It works in the directory `home`, and keeps its files there."""

    def __init__(self, words: list[str], home: Path, **variables: str) -> None:
        self.words = words
        self.home = home
        self.variables = surroundings(HOME=str(home), XDG_STATE_HOME=str(home), XDG_DATA_HOME=str(home), **variables)

    def run(self, *arguments: str, stdin: str = "") -> Finished:
        with self.running(*arguments) as process:
            stdout, stderr = process.communicate(stdin.encode(), LIMIT)
        return Finished(stdout, stderr, process.returncode)

    def __call__(self, *arguments: str, stdin: str = "") -> str:
        """The output of a run that must succeed."""
        done = self.run(*arguments, stdin=stdin)
        assert done.code == 0, done
        return done.stdout

    @contextmanager
    def running(self, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        pipes: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        words = [*self.words, *arguments]
        with subprocess.Popen(
            words, cwd=self.home, env=self.variables, bufsize=0, start_new_session=True, **pipes
        ) as it:
            try:
                yield it
            finally:
                it.kill()

    def needs(self, *words: str) -> None:
        """Skip the test if this release does not have a command, or an option of it, yet."""
        if not re.search(rf"^  {words[-1]}\b", self(*words[:-1], "--help"), re.MULTILINE):
            pytest.skip(f"this release has no {' '.join(words)}")


@pytest.fixture
def old(tmp_path: Path) -> Program:
    return Program([sys.executable, str(INSTALLED / "bin" / "dqshell")], tmp_path, PYTHONPATH=str(INSTALLED))


@pytest.fixture
def new(tmp_path: Path) -> Program:
    return Program(command(), tmp_path)


def connect(cluster: Sandbox, *programs: Program) -> None:
    for program in programs:
        program.variables["DQSHELL_SERVERS"] = ",".join(cluster.addresses)


@pytest.fixture
def filled(cluster: Sandbox, database: str, old: Program, new: Program) -> str:
    """A database that the release has filled."""
    connect(cluster, old, new)
    old(database, TABLE)
    return database


def test_the_configuration(cluster: Sandbox, filled: str, old: Program, new: Program, tmp_path: Path) -> None:
    text = (Path(__file__).parent.parent / "released" / "config.toml").read_text("utf-8")
    text = re.sub(r"servers = \[.*", f"servers = {cluster.addresses}", text).replace('"lib"', f'"{filled}"')
    text = text.replace("fresh = false\n", "")  # the first release did not have it
    (tmp_path / "config.toml").write_text(text, "utf-8")
    for program in old, new:
        del program.variables["DQSHELL_SERVERS"]
        program.variables["DQSHELL_CONFIG"] = str(tmp_path / "config.toml")
    assert new("-C", "prod", "-e", ROWS) == old("-C", "prod", "-e", ROWS)
    assert new.run("-C", "prod", "-e", "DELETE FROM t").code == 7


def test_the_history_and_a_saved_query(filled: str, old: Program, new: Program, tmp_path: Path) -> None:
    query = "SELECT 'ü' || count(*) FROM t;"
    with Terminal(filled, home=tmp_path, program=old.words, **old.variables) as terminal:
        terminal.run(query)
        terminal.run(".save counted")
        terminal.type(CTRL_D)
        assert terminal.wait_for_end() == 0
    assert new(filled, ".run counted") == "ü6\n"
    with Terminal(filled, home=tmp_path, **new.variables) as terminal:
        terminal.prompt()
        terminal.type(UP)
        terminal.expect(".save counted")
        terminal.type(UP + ENTER)
        terminal.expect("ü6")


def test_a_backup_with_its_manifest(filled: str, old: Program, new: Program, tmp_path: Path) -> None:
    old("backup", filled, "copy.db")
    new("backup", "--verify", "copy.db")
    new("restore", "--yes", "copy.db", f"{filled}2")
    assert new(f"{filled}2", ROWS) == old(filled, ROWS)
    new("backup", filled, "today.db")
    manifests = [json.loads((tmp_path / name).read_text("utf-8")) for name in ("copy.db.json", "today.db.json")]
    assert_same_fields(*manifests)
    with (tmp_path / "copy.db").open("r+b") as file:
        file.write(file.read().replace(b"2026", b"2027"))
    assert new.run("backup", "--verify", "copy.db").code == 1


def test_a_dump_of_the_files(filled: str, old: Program, new: Program) -> None:
    old("dump", "--leader", filled, "-o", ".")
    new("restore", "--yes", filled, f"{filled}2")
    assert new(f"{filled}2", ROWS) == old(filled, ROWS)


def test_a_dump_as_sql(filled: str, old: Program, new: Program) -> None:
    new(f"{filled}2", stdin=old(filled, ".dump"))
    assert new(f"{filled}2", ROWS) == old(filled, ROWS)


def test_an_archive_is_read_and_continued(fresh_cluster: ClusterFactory, old: Program, new: Program) -> None:
    old.needs("archive")
    cluster = fresh_cluster(1)
    connect(cluster, old, new)
    old("db", TABLE)
    old("archive", cluster.nodes[0].home, "kept")
    new("archive", "--verify", "kept")
    new("db", "DELETE FROM t WHERE id = 2")
    new("archive", cluster.nodes[0].home, "kept")
    new("backup", "db", "copy.db", "--directory", "kept")
    new("restore", "--yes", "copy.db", "copy")
    assert new("copy", ROWS) == old("db", ROWS)
    assert "9007199254740993" in new("history", "db", "--directory", "kept")


def test_a_drained_node(fresh_cluster: ClusterFactory, old: Program, new: Program) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS, spares=1)
    connect(cluster, old, new)

    def roles() -> list[str]:
        return [node["role"] for node in json.loads(new("nodes", "-f", "json"))]

    follower = cluster.addresses[leader_of(cluster, [1, 2, 3]) % 3]
    before = roles()
    old("drain", "--yes", follower)
    assert roles() != before
    new("undrain", "--yes", follower)
    assert roles() == before


def on_a_copy(program: Program, *arguments: str) -> str:
    """The output of a run that leaves the stored state as it is."""
    with TemporaryDirectory() as state:
        shutil.copytree(program.home / "dqshell", Path(state, "dqshell"))
        variables = {**program.variables, "XDG_STATE_HOME": state}
        return subprocess.check_output([*program.words, *arguments], env=variables, text=True, timeout=LIMIT)


def test_a_transaction_in_doubt_and_its_session(fresh_cluster: ClusterFactory, old: Program, new: Program) -> None:
    cluster = fresh_cluster(2, latency_ms=200)  # the leader leads on for 3 s, in which the statement must arrive
    connect(cluster, old, new)
    with old.running("db", "--exactly-once", "--yes", "--wait", "2", "--timeout", "1") as process:
        process.stdin.write(b"CREATE TABLE t (n);\nSELECT 'begun';\n")
        assert process.stdout.readline() == b"begun\n"
        follower = 3 - leader_of(cluster)
        cluster.pause(follower)
        process.communicate(b"INSERT INTO t VALUES (1);\n", LIMIT)
    assert process.returncode == 5
    cluster.resume(follower)
    new("db", "--wait", str(LIMIT), "CREATE TABLE later (n)")
    assert new("db", "SELECT n FROM t") == "1\n"
    sessions = [json.loads(program("sessions", "db", "-f", "json")) for program in (old, new)]
    assert_same_fields(*sessions)
    assert [len(rows) for rows in sessions] == [1, 1]
    if IS_NEWEST:  # the tour of all commands has nothing to settle, and so sees no columns
        headers = [on_a_copy(program, "settle", "-f", "csv", "-H").splitlines()[0] for program in (old, new)]
        assert headers[0] == headers[1]
    assert [doubt["outcome"] for doubt in json.loads(new("settle", "-f", "json"))] == ["applied"]
    new("db", "--exactly-once", "INSERT INTO t VALUES (2)")


def test_remembered_members(fresh_cluster: ClusterFactory, old: Program, new: Program, tmp_path: Path) -> None:
    cluster = fresh_cluster(3, UNHURRIED_MS)
    follower = leader_of(cluster) % 3 + 1
    old("-s", cluster.addresses[follower - 1], "db", TABLE)
    if not (tmp_path / "dqshell" / "members").exists():
        pytest.skip("this release does not remember members")
    cluster.kill(follower)
    assert new("-s", cluster.addresses[follower - 1], "db", "SELECT count(*) FROM t") == "6\n"


def test_recorded_events(fresh_cluster: ClusterFactory, old: Program, new: Program, tmp_path: Path) -> None:
    old.needs("nodes", "--exec")
    cluster = fresh_cluster(3, UNHURRIED_MS)
    connect(cluster, old, new)
    follower = leader_of(cluster) % 3 + 1
    heard = tmp_path / "heard"
    heard.touch()
    watch = "nodes", "--watch", "0.2", "--exec", "echo $EVENT >>heard"
    with old.running(*watch) as process:
        event = json.loads(process.stdout.readline())
        cluster.kill(follower)
        wait_until(lambda: "node_lost" in heard.read_text(), "the loss was not reported")
    cluster.start(follower)
    with new.running(*watch) as process:
        assert_same_fields(event, json.loads(process.stdout.readline()))
        wait_until(lambda: "node_back" in heard.read_text(), "what happened meanwhile was not reported")
    assert heard.read_text().count("node_lost") == 1


def test_a_sandbox(free_port: int, old: Program, new: Program) -> None:
    try:
        old("sandbox", "up", "--port", str(free_port))
        assert f"127.0.0.1:{free_port}" in new("sandbox", "status")
        new("sandbox", "down")
        assert old.run("-s", f"127.0.0.1:{free_port}", "leader").code == 3
    finally:
        old.run("sandbox", "down")


def test_all_commands_and_options_are_still_there(old: Program) -> None:
    """The release's own tests do not use each of them. An unknown option is an error, even before --help."""
    waiting: list[list[str]] = [[]]
    missing = []
    for words in waiting:
        done = old.run(*words, "--help")
        if not re.match(rf"Usage: dqshell {' '.join(words)}", done.stdout):
            continue  # it was a word in a sentence
        if len(words) < 2:
            waiting += [[*words, name] for name in set(re.findall(r"^  +([a-z]+)  ", done.stdout, re.MULTILINE))]
        if not words:
            continue
        if not re.match(rf"Usage: dqshell {' '.join(words)}", within(*words, "--help").stdout):
            missing.append(words)
        for flags in re.findall(r"^  (-[\w-]+(?:(?:,| /) -[\w-]+)*)", done.stdout, re.MULTILINE):
            refused = [flag for flag in re.split(", | / ", flags) if within(*words, flag, "1", "--help").code]
            # A line of the description may begin with another command's option, so the release is asked, too.
            missing += [[*words, flag] for flag in refused if not old.run(*words, flag, "1", "--help").code]
    assert len(waiting) > 25
    assert missing == []


@pytest.fixture
def library(old: Program) -> Any:
    """What library.py finds in the release."""
    words = [sys.executable, str(Path(__file__).with_name("library.py"))]
    return pickle.loads(subprocess.check_output(words, env=old.variables))


def test_classes_and_functions_can_be_imported_from_where_they_were_defined(library: Any) -> None:
    """If this fails, add the module to dqshell/driver/old_paths.py."""
    definitions, _ = library
    assert len(definitions) > 40
    for module, name, public_module, public_name in definitions:
        assert getattr(import_module(module), name) is getattr(import_module(public_module), public_name)


def test_objects_keep_their_public_attributes(cluster: Sandbox, filled: str, old: Program, new: Program) -> None:
    """If one was renamed, keep the old name as an alias."""
    words = [sys.executable, str(Path(__file__).with_name("attributes.py")), ",".join(cluster.addresses), filled]
    before, today = (set(json.loads(subprocess.check_output(words, env=one.variables))) for one in (old, new))
    assert {"Session.run", "Session.database"} <= before
    lost = sorted(before - today)
    assert not lost, f"lost: {', '.join(lost)}"


def test_pickles(library: Any) -> None:
    _, values = library
    for data, kind, attributes in values:
        value = pickle.loads(data)
        assert (type(value).__name__, {name: repr(getattr(value, name)) for name in attributes}) == (kind, attributes)
        assert repr(value)  # it shows the fields that were added since, too
        if isinstance(value, Error):
            assert value.amended(context="line 1").message == "line 1: it failed"


def assert_same_fields(before: Any, today: Any) -> None:
    """Each object, at any depth, has the fields that it had, in their order. New ones come after them."""
    if isinstance(before, dict):
        assert list(today)[: len(before)] == list(before)
        for key in before:
            assert_same_fields(before[key], today[key])
    elif isinstance(before, list):
        if before and today:
            assert_same_fields(before[0], today[0])
    elif before is not None and today is not None:
        assert type(today) is type(before)


REPORTS = [
    "nodes",
    "health",
    "config",
    "profiles",
    "inspect {directory}",
    "history {database} --directory {directory}",
    "compare {database}",
    "size {database}",
]


@pytest.mark.parametrize("line", REPORTS, ids=lambda line: line.split()[0])
def test_new_fields_are_at_the_end(line: str, cluster: Sandbox, filled: str, old: Program, new: Program) -> None:
    words = line.format(directory=cluster.nodes[0].home, database=filled).split()
    old.needs(words[0])
    before = old.run(*words, "-f", "json")
    assert before.stdout, before
    assert_same_fields(json.loads(before.stdout), json.loads(new.run(*words, "-f", "json").stdout))
    before = old.run(*words, "-f", "csv", "-H")
    assert before.stdout, before
    columns = before.stdout.splitlines()[0].split(",")
    assert new.run(*words, "-f", "csv", "-H").stdout.splitlines()[0].split(",")[: len(columns)] == columns


# Options and dot-commands that print other rows than the commands of TOUR do.
MORE_ROWS = """
  health --write d
  history d --directory {data} --summary
  kube get configmaps -A --database k8s
  sql d .cluster
  sql d .databases
  sql d .nodes
  sql d .health
  sql d .leader
  sql d '.describe {1}'
""".strip("\n").splitlines()


def columns_on_tour(program: Program, cluster: Sandbox, port: int) -> dict[str, object]:
    """For each line that the program knows: the header that it prints, or else the number of its fields."""
    program.variables |= {"DQSHELL_SERVERS": ",".join(cluster.addresses[:3]), "DQSHELL_CONFIG": "config.toml"}
    (program.home / "config.toml").touch(0o600)
    inserts = program("history", "d", "--table=t", "--only=insert", "--directory", cluster.nodes[0].home, "-f", "json")
    names = {"id": cluster.nodes[3].id, "sandbox": cluster.directory, "data": cluster.nodes[2].home, "port": port}
    names["entry"] = json.loads(inserts)[0]["entry"]
    runs = []
    for line in MORE_ROWS + TOUR:
        words = shlex.split(line[2:].format(None, *cluster.addresses, **names))
        variables = {"DQSHELL_DATABASE": "controller"} if words[0] == "models" else {}
        options = [option for option in ("-H", "--yes") if option in options_of(split(words)[0])]
        runs.append((f"{line[2:]} -f csv", [*words, "-f", "csv", *options], variables))
        if line[0] != "+":  # it can be repeated
            runs.append((line[2:], [*words, *{"--yes"}.intersection(options)], variables))
    script = [sys.executable, str(Path(__file__).with_name("many_runs.py"))]
    try:
        given = json.dumps([run[1:] for run in runs]).encode()
        results = json.loads(subprocess.check_output(script, input=given, cwd=program.home, env=program.variables))
    finally:
        program.run("sandbox", "down", "--dir", "other")
    found: dict[str, object] = {}
    for (line, *_), (code, first) in zip(runs, results, strict=True):
        if not line.endswith("-f csv"):
            if code == 0:  # a second run may refuse to replace the file of the first
                found[line] = first.count("|") + 1
        elif code != 2:
            assert code == 0, line
            [fields] = csv.reader([first.replace(", ", " ")])  # a few commands print a sentence
            found[line] = first if re.fullmatch(r"[\w,-]+", first) else len(fields)
    return found


@pytest.mark.skipif(not IS_NEWEST, reason="columns that were added up to the newest release stay")
def test_formats_without_names_get_no_new_column(
    fresh_cluster: ClusterFactory, free_port: int, old: Program, new: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Scripts read the last field, or the rest of a line. Put a new fact into JSON, and onto the terminal."""
    with ThreadPoolExecutor() as pool:
        tours = []
        for number, program in enumerate((old, new)):
            program.home /= str(number)
            program.home.mkdir()
            program.variables["XDG_STATE_HOME"] = str(program.home)
            monkeypatch.chdir(program.home)
            cluster = fresh_cluster(3, STEADY_LATENCY_MS, spares=1)
            fill(cluster)
            tours.append(pool.submit(columns_on_tour, program, cluster, free_port + number))
        before, today = (tour.result() for tour in tours)
    assert len(before) > len(TOUR)
    assert {line: today.get(line) for line in before} == before


def test_new_fields_of_an_error_are_at_the_end(filled: str, old: Program, new: Program) -> None:
    old.needs("sql", "--errors")
    assert_same_fields(*(json.loads(program.run("--errors", "json", filled, "SELEC").stderr) for program in (old, new)))


def test_metrics_keep_their_names_and_labels(filled: str, old: Program, new: Program) -> None:
    if "prometheus" not in old("health", "--help"):
        pytest.skip("this release has no metrics")
    before, today = (
        re.findall(r"^\w+(?:{.*})? ", one.run("health", "-f", "prometheus").stdout, re.M) for one in (old, new)
    )
    assert before
    assert set(before) <= set(today)
