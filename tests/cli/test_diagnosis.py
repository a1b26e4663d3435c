"""A fault can be explained from what the program leaves behind: the file of a bug, the debug log, and the trace."""

import json
import re
import stat
import threading
from collections.abc import Iterator
from functools import partial
from io import BytesIO, StringIO
from pathlib import Path
from typing import NamedTuple, NoReturn

import pytest

from dqshell import __version__
from dqshell.cli.bug_report import MAX_KEPT_FILES
from dqshell.cli.main import run
from dqshell.driver import Connection
from dqshell.output.console import Console
from dqshell.output.recent import RecentStatement
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from tests.cli.program import SETTLED, within
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of
from tests.driver.pretender import Pretender, pretending

pytestmark = pytest.mark.slow

SECRET = "s3cret"


class Ended(NamedTuple):
    code: int
    stderr: str


def with_a_bug(*arguments: str) -> Ended:
    """Like `within`, which lets no bug pass."""
    stderr = StringIO()
    code = run(arguments, Environment(BytesIO(), StringIO(), stderr, SETTLED))
    return Ended(code, stderr.getvalue())


def bug(*_: object, **__: object) -> NoReturn:
    raise KeyError(SECRET)


@pytest.fixture(autouse=True)
def bugs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder for the files of bugs."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path / "dqshell/bugs"


@pytest.fixture
def node() -> Iterator[Pretender]:
    node = Pretender()
    with pretending(node):
        yield node


# Bugs.


def test_a_bug_leaves_a_private_file_and_is_in_the_log(
    node: Pretender, bugs: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Console, "line", bug)
    ended = with_a_bug("-s", node.address, "--log", str(tmp_path / "log"), "leader")
    [file] = bugs.iterdir()
    assert ended.code == 1
    assert ended.stderr.startswith(f"error: a bug in dqshell, recorded in {file}: unexpected KeyError\nhint: ")
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    for text in file.read_text(), (tmp_path / "log").read_text():
        assert f"dqshell {__version__} (Python" in text
        assert "raise KeyError(SECRET)" in text
        assert SECRET not in text


def not_loaded(*_: object) -> None:
    raise ImportError


@pytest.mark.parametrize(
    ("broken", "outcome", "code", "rows"),
    [
        ("dqshell.sql.executor.parameter_names", "not applied", 1, "0\n"),
        ("dqshell.output.console.Console.summary", "applied", 1, "1\n"),
        ("dqshell.driver.sessions.transaction.Transaction.succeeded", "unknown", 5, None),
    ],
)
@pytest.mark.parametrize("is_recorded", [True, False], ids=["recorded", "the recorder cannot be loaded"])
def test_a_bug_is_reported_with_the_outcome_of_the_statement(
    is_recorded: bool, broken: str, outcome: str, code: int, rows: str | None, cluster: Sandbox, database: str, bugs
) -> None:
    where = "-s", ",".join(cluster.addresses), database
    assert within(*where, "CREATE TABLE t(a)").code == 0
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(broken, bug)
        if not is_recorded:
            patch.setattr("dqshell.cli.reporter.BugReports", not_loaded)
        ended = with_a_bug("--errors", "json", *where, "INSERT INTO t VALUES (1)")
    error = json.loads(ended.stderr)
    assert (error["outcome"], ended.code) == (outcome, code)
    assert (str(next(bugs.iterdir())) if is_recorded else "could not be recorded") in error["message"]
    assert SECRET not in ended.stderr
    assert rows in (None, within(*where, "SELECT count(*) FROM t").stdout)


def test_a_bug_in_a_change_of_the_cluster_leaves_its_work_unknown(
    node: Pretender, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("dqshell.cluster.membership.cluster_admin.wait_for_confirmed_leader", bug)
    said = with_a_bug("-s", node.address, "transfer", "--yes").stderr
    assert "unknown whether the command has changed anything" in said
    assert "unknown" not in with_a_bug("-s", node.address, "transfer", "--dry-run").stderr.split("KeyError")[1]


def bug_in_threads(*_: object, count: int = 2) -> None:
    for _number in range(count):
        thread = threading.Thread(target=bug)
        thread.start()
        thread.join()


def test_a_bug_in_other_threads_is_reported_once(node: Pretender, bugs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Console, "line", bug_in_threads)
    ended = with_a_bug("-s", node.address, "--errors", "json", "leader")
    [file] = bugs.iterdir()
    assert f"in the background has failed: a bug in dqshell, recorded in {file}" in json.loads(ended.stderr)["message"]


def test_a_bug_in_another_thread_is_reported_without_the_recorder(node: Pretender, monkeypatch) -> None:
    monkeypatch.setattr(Console, "line", partial(bug_in_threads, count=1))
    monkeypatch.setattr("dqshell.cli.reporter.BugReports", not_loaded)
    ended = with_a_bug("-s", node.address, "--errors", "json", "leader")
    assert re.search("in the background has failed: .* could not be recorded", json.loads(ended.stderr)["message"])
    assert SECRET not in ended.stderr


def test_without_a_file_the_traceback_is_shown(node: Pretender, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", "/dev/null")
    monkeypatch.setattr(Console, "line", bug)
    assert re.search("(?s)Traceback.*error: a bug in dqshell: ", with_a_bug("-s", node.address, "leader").stderr)
    lines = with_a_bug("-s", node.address, "--errors", "json", "leader").stderr.splitlines()
    assert [json.loads(line)["level"] for line in lines] == ["detail", "error"]


def test_old_files_of_bugs_are_removed(node: Pretender, bugs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bugs.mkdir(parents=True)
    for number in range(MAX_KEPT_FILES + 5):
        (bugs / f"20200101-{number:06}-x.txt").touch()
    monkeypatch.setattr(Console, "line", bug)
    ended = with_a_bug("-s", node.address, "leader")
    files = sorted(bugs.iterdir())
    assert (len(files), files[0].name) == (MAX_KEPT_FILES, "20200101-000006-x.txt")
    assert str(files[-1]) in ended.stderr


def test_the_text_of_an_exception_is_kept_only_if_it_has_no_values(
    node: Pretender, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_own(*_: object) -> None:
        raise TypeError(SECRET)

    monkeypatch.setattr(Console, "line", lambda *_: len(None))  # type: ignore[arg-type]
    assert "TypeError: object of type 'NoneType'" in with_a_bug("-s", node.address, "leader").stderr
    monkeypatch.setattr(Console, "line", raise_own)
    assert SECRET not in with_a_bug("-s", node.address, "leader").stderr
    assert SECRET in with_a_bug("-s", node.address, "leader", f"--trace={tmp_path}/trace", "--trace-values").stderr


# The debug log.


def test_only_a_second_v_shows_the_debug_log(node: Pretender, tmp_path: Path) -> None:
    line = rf"debug: \d\d:\d\d:\d\d\.\d{{3}} dqshell\.driver\.transport\.dial: connected to {node.address}\n"
    assert re.search(line, within("-vv", "--log", str(tmp_path / "log"), "-s", node.address, "leader").stderr)
    assert re.search(line, (tmp_path / "log").read_text())
    assert "debug" not in within("-v", "-s", node.address, "leader").stderr
    lines = within("-v", "--errors", "json", "-s", node.address, "leader", "--verbose").stderr.splitlines()
    assert "debug" in [json.loads(line)["level"] for line in lines]


# The trace.


def test_a_trace_is_private_and_is_appended_to(node: Pretender, tmp_path: Path) -> None:
    trace = tmp_path / "trace"
    trace.write_text("before\n")
    trace.chmod(0o644)
    assert within("-s", node.address, "leader", DQSHELL_TRACE=str(trace)).code == 0
    assert re.match(rf"(?s)before\n.* {node.address} \d+\.1 > #1 LEADER 16 B\n", trace.read_text())
    assert stat.S_IMODE(trace.stat().st_mode) == 0o600
    size = trace.stat().st_size
    with Connection.connect(node.address) as later:
        later.leader()
    assert trace.stat().st_size == size


def test_trace_values_adds_sql_parameters_and_rows(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    where = "-s", ",".join(cluster.addresses), database
    options = "--trace", str(tmp_path / "trace"), "--trace-values", "--param", "a=ret"
    assert within(*where, *options, "CREATE TABLE t(a); SELECT 's3c\n\x1b' || :a AS b;").code == 0
    text = (tmp_path / "trace").read_text()
    assert r"SELECT 's3c\n\x1b' || :a AS b with ['ret']" in text
    assert r"1 row of ['b']: [('s3c\n\x1bret',)]" in text
    assert within(*where, "--trace-values", "SELECT 1").code == 2


def test_the_value_of_a_parameter_is_in_no_trace_and_no_log(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    values = "sesame", "open sesame", "sesame-2.x", "[sesame]", "sesame(1)", "1) sesame (", "sesame /*", "sesame'"
    more = "ada@sesame.org", "$sesame", "open;sesame", "sesame?"
    script = "CREATE TABLE t(a DATETIME);\n"
    for value in *values, *more, "SELECT coalesce(max(a), 'sesame') FROM t":
        script += f'.parameter set :p "{value}"\nSELECT :p;\n'
    options = "-vv", "--log", str(tmp_path / "log"), "--trace", str(tmp_path / "trace")
    done = within("-s", cluster.addresses[0], database, *options, stdin=script)
    assert done.stdout.splitlines() == [*values, *more, "sesame"], done.stderr[-500:]
    assert "sesame" not in done.stderr + (tmp_path / "log").read_text() + (tmp_path / "trace").read_text()


def test_a_full_disk_changes_neither_outcome_nor_exit_code(cluster: Sandbox, database: str) -> None:
    script = "CREATE TABLE t(a); INSERT INTO t VALUES (7); SELECT a FROM t"
    finished = within("-q", "-s", ",".join(cluster.addresses), "--trace", "/dev/full", database, script)
    assert (finished.code, finished.stdout) == (0, "7\n")
    assert finished.stderr.count("cannot write /dev/full") == 1


def test_a_wrong_path_is_refused_as_an_option_and_mentioned_as_a_variable(node: Pretender) -> None:
    assert within("-s", node.address, "leader", "--trace", "/dev/null/trace").code == 2
    finished = within("-s", node.address, "leader", DQSHELL_TRACE="/dev/null/trace")
    assert finished.code == 0
    assert finished.stderr.startswith("warning: cannot write /dev/null/trace")


def test_log_and_trace_explain_a_failover_a_refusal_and_a_bug_without_values(
    fresh_cluster: ClusterFactory, bugs: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = fresh_cluster()
    first = leader_of(cluster)

    def after_statement(_console: Console, done: RecentStatement, _in_transaction: bool) -> None:
        if done.statement.verb == "INSERT":
            cluster.kill(first)
        elif done.statement.verb == "DELETE":
            bug()

    monkeypatch.setattr(Console, "summary", after_statement)
    script = f"""CREATE TABLE t(a); INSERT INTO t VALUES ('{SECRET}'); SELECT a FROM t;
        UPDATE sqlite_master SET sql = '{SECRET}'; DELETE FROM t WHERE a = '{SECRET}';"""
    files = "--log", str(tmp_path / "log"), "--trace", str(tmp_path / "trace")
    with_a_bug("-vv", *files, "--keep-going", "-s", ",".join(cluster.addresses), "db", script)

    # As docs/reference/reporting-a-fault.md says: the other lines of that file are messages, which quote statements.
    log = "\n".join(re.findall(r"(?m)^\S+ (?:debug|info): .*", (tmp_path / "log").read_text()))
    trace = (tmp_path / "trace").read_text()
    [report] = map(Path.read_text, bugs.iterdir())
    assert SECRET not in log + trace + report

    old = cluster.addresses[first - 1]
    assert re.search(rf"{old} \S+ > .*INSERT INTO t VALUES \(<text>\)", trace)
    assert re.search(rf"{old} \S+ ! lost", trace)
    assert f"{old} is unreachable" in log
    [(new, request)] = re.findall(r" (\S+ \S+) > (#\d+) .*DELETE FROM t WHERE a = <text>", trace)
    assert re.search(rf"< #\d+ SERVER .*: the leader is {new.split()[0]}", trace)
    assert not new.startswith(old)

    assert "dqshell.driver.quirks.refusals: a change of SQLite's schema tables is refused" in log
    assert "UPDATE sqlite_master" not in trace

    assert re.search(rf"{new} < {request} RESULT .*changed=1", trace)
    assert re.search("a bug: KeyError in bug .test_diagnosis.py, line", log)
    assert "in after_statement" in report
