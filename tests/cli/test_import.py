"""`dqshell import`: rows from a file are in the table once each, whatever happens, or it is said which are not."""

from __future__ import annotations

import json
import re
import resource
from time import monotonic
from typing import TYPE_CHECKING, Any
from unittest.mock import Mock

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.errors import Error, Interrupted, NoLeader
from dqshell.errors.classes import Cancelled
from dqshell.errors.facts import Partial
from dqshell.system import interrupts
from dqshell.tools.import_export.importing.loading import FileLoader
from dqshell.tools.import_export.importing.plan import FileForm, ImportPlan
from dqshell.tools.import_export.importing.run import Import
from dqshell.tools.import_export.importing.source import ImportSource
from dqshell.tools.import_export.importing.table import TargetTable
from dqshell.tools.import_export.importing.tokens import UsingTokens
from tests.cli.program import Finished, Running, within
from tests.driver.nodes import leader_of, leads, mend, wait_until
from tests.facts import Facts
from tests.limits import AT_ONCE, LIMIT
from tests.memory import console

if TYPE_CHECKING:
    from pathlib import Path

    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory

pytestmark = pytest.mark.slow


class Into:
    """Imports into one database."""

    def __init__(self, cluster: Sandbox, database: str, directory: Path) -> None:
        self._servers = ",".join(cluster.addresses)
        self._database = database
        self.directory = directory

    def run(self, data: str | bytes, *options: str, name: str = "data.csv", stdin: bool = False) -> Finished:
        path = self.directory / name
        path.write_bytes(data.encode() if isinstance(data, str) else data)
        return within(*self.words(*options, file="-" if stdin else name), stdin=path.read_bytes() if stdin else b"")

    def words(self, *options: str, file: str = "data.csv") -> list[str]:
        """The command line that imports a file."""
        path = file if file == "-" else str(self.directory / file)
        return ["-s", self._servers, "import", self._database, path, "--table", "t", *options]

    def export(self, *words: str) -> Finished:
        return within("-s", self._servers, "export", self._database, *words)

    def sql(self, text: str) -> str:
        done = within("-s", self._servers, "-f", "quote", self._database, text)
        assert done.code == 0, done
        return done.stdout


@pytest.fixture
def into(cluster: Sandbox, database: str, tmp_path: Path) -> Into:
    return Into(cluster, database, tmp_path)


def test_a_table_that_is_missing_gets_its_columns_from_the_first_record(into: Into) -> None:
    done = into.run('id,name\r\n1,Ada\r\n2,"Grace\nH."\r\n')
    assert (done.code, done.stdout) == (0, "")
    assert "notice: the table t was created, with the columns id INTEGER, name TEXT\n" in done.stderr
    assert re.search(r"notice: 2 rows imported into t in \d+\.\d s( \([\d,]+ a second\))?\n$", done.stderr)
    assert into.sql("SELECT * FROM t") == "1,'Ada'\n2,char(10)\n".replace("char(10)", "'Grace\nH.'")


def test_columns_are_chosen_by_a_header_or_by_an_option(into: Into) -> None:
    into.sql("CREATE TABLE t (a INTEGER, b DEFAULT 'b', c REAL, d AS (a + 1))")
    assert into.run("C,A\n1.5,7\n", "-H").code == 0
    assert into.run("8,x\n", "--columns", "a,b").code == 0
    assert into.run("9,y,2\n").code == 0
    assert into.sql("SELECT * FROM t") == "7,'b',1.5,8\n8,'x',NULL,9\n9,'y',2.0,10\n"
    done = into.run("a,nope\n1,2\n", "-H")
    assert done.code == 2
    assert done.first == "error: the table t has no column 'nope'"
    assert into.run("1,2\n", "-H", "--columns", "a").code == 2


def test_only_the_letters_of_ascii_have_no_case_in_names(into: Into) -> None:
    assert into.run('{"É": 1, "é": 2}\n', name="data.jsonl").code == 0
    assert into.run("é,É\n4,3\n", "-H").code == 0
    assert into.sql('SELECT "É", "é" FROM t') == "1,2\n3,4\n"


def test_tab_separated_text_comes_back_as_it_was_written(into: Into, cluster: Sandbox, database: str) -> None:
    into.sql("CREATE TABLE t (a INTEGER, b TEXT, c BLOB, d)")
    into.sql(
        "INSERT INTO t VALUES (1, 'tab' || char(9) || 'line' || char(10, 13) || 'back\\slash', x'00ff41', 'x'), "
        "(NULL, NULL, NULL, ''), (-9223372036854775808, '\\N', x'', '\\x41'), (3, 'é', 'text', NULL)"
    )
    before = into.sql("SELECT * FROM t")
    text = within("-s", cluster.addresses[0], "-f", "tsv", database, "SELECT * FROM t").bytes
    into.sql("DELETE FROM t")
    assert into.run(text, name="data.tsv").code == 0
    assert into.sql("SELECT * FROM t") == before


@pytest.mark.parametrize("options", [(), ("--null", "none")])
def test_an_empty_line_is_an_empty_text_where_there_is_one_column(options: tuple[str, ...], into: Into) -> None:
    into.sql("CREATE TABLE t (a)")
    assert into.run("\nx\n\r\n\nb\n\n", *options, name="data.tsv").code == 0
    assert into.sql("SELECT * FROM t") == "''\n'x'\n''\n''\n'b'\n''\n"
    assert into.run("\n", *options, "--skip", "0", name="data.tsv").code == 0
    assert into.sql("SELECT count(*) FROM t") == "7\n"


def test_json_lines_keep_their_types(into: Into) -> None:
    lines = [
        '{"a": 1, "b": "x", "c": 0.5}',
        "",
        '{"c": null, "A": true}',
        '[3, {"k": [1]}, "z"]',
        '{"a": 9007199254740993}',
    ]
    assert into.run("\n".join(lines), name="data.jsonl").code == 0
    assert into.sql("SELECT * FROM t") == "1,'x',0.5\n1,NULL,NULL\n3,'{\"k\":[1]}','z'\n9007199254740993,NULL,NULL\n"
    done = into.run('{"a": 1, "A": 2}\n', name="data.jsonl")
    assert done.first == Facts("error: line 1", "more than once", "0 rows")
    into.sql("DROP TABLE t")
    assert into.run('{"a": 1, "b": "2"}\n', "--columns", "a,b", name="data.jsonl").code == 0
    assert into.sql("SELECT * FROM t") == "1,'2'\n"


def test_bad_records_are_rejected_with_line_and_reason(into: Into, tmp_path: Path) -> None:
    into.sql("CREATE TABLE t (a INTEGER PRIMARY KEY, b NOT NULL)")
    rejects = tmp_path / "rejects.jsonl"
    done = into.run('1,x\n2\n"3\n",y\n1,z\nfour,w\n5,v\n', "--reject", str(rejects), "--null", "y")
    assert done.code == 1
    assert done.stderr.endswith(", 4 rejected\n")
    assert into.sql("SELECT * FROM t") == "1,'x'\n5,'v'\n"
    found = [json.loads(line) for line in rejects.read_text().splitlines()]
    assert [(one["line"], one["reason"], one["record"]) for one in sorted(found, key=lambda one: one["line"])] == [
        (2, "expected 2 fields but found 1", ["2"]),
        (3, "NOT NULL constraint failed: t.b", ["3\n", "y"]),
        (5, "UNIQUE constraint failed: t.a", ["1", "z"]),
        (6, Facts("'four'", "not a number"), ["four", "w"]),
    ]


@pytest.mark.parametrize(
    ("data", "name", "reason"),
    [
        ("1,x\n2,y\n1,z\n4,w\n", "f.csv", "UNIQUE constraint failed: t.a"),
        ("1,x\n2,y\n3\n4,w\n", "f.csv", "expected 2 fields but found 1"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n{"no": 1}\n', "f.jsonl", "there is no column 'no' to import into"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n{oops\n', "f.jsonl", "not JSON"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n[9223372036854775808, 1]\n', "f.jsonl", "would be rounded"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n[3, "\\u0000"]\n', "f.jsonl", "the text has a NUL"),
    ],
)
def test_it_stops_at_a_bad_record_and_says_where_to_go_on(data: str, name: str, reason: str, into: Into) -> None:
    into.sql("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    done = into.run(data, name=name)
    assert done.code == 1
    assert done.first.startswith("error: line 3: ")
    assert reason in done.first
    assert done.first == Facts("2 rows", "were imported")
    assert done.stderr == Facts("hint: Correct line 3", "--skip 2")
    assert into.sql("SELECT count(*), max(a) FROM t") == "2,2\n"
    if data.endswith("4,w\n"):
        assert into.run(data, "--skip", "3", name=name).code == 0
        assert into.sql("SELECT a FROM t") == "1\n2\n4\n"


def test_a_file_that_ends_inside_quotes_has_a_bad_record(into: Into, tmp_path: Path) -> None:
    into.sql("CREATE TABLE t (a, b)")
    data = '1,x\n2,"y"\n3,"open\n4,z\n'
    done = into.run(data)
    assert done.code == 1
    assert done.first == Facts("error: line 3", "ends inside quotes", "2 rows")
    assert into.sql("SELECT * FROM t") == "'1','x'\n'2','y'\n"
    assert into.run(data, "--skip", "2", "--reject", str(tmp_path / "bad")).code == 1
    assert json.loads((tmp_path / "bad").read_text())["record"] == '3,"open\n4,z'
    assert into.run('"a,b\n1,2\n', "-H").code == 2
    assert into.sql("SELECT count(*) FROM t") == "2\n"


def test_what_cannot_be_meant_is_refused_before_anything_is_done(into: Into) -> None:
    into.sql("CREATE TABLE t (a, b)")
    for words in (["--columns", "a,b,A"], ["-H"]):
        done = into.run("a,b,A\n1,2,3\n", *words)
        assert (done.code, done.first) == (2, Facts("error: the column 'a'", "more than once"))
    done = into.run("1,2\n", "--table", "")
    assert (done.code, done.stderr) == (2, Facts("error: the table", "no name"))
    into.sql("DROP TABLE t")
    many = ",".join(f"c{number}" for number in range(2001))
    for data, name in ((f"{many}\n", "data.csv"), (json.dumps({str(key): 1 for key in range(2001)}), "data.jsonl")):
        done = into.run(data, "-H", name=name)
        assert (done.code, done.first) == (2, Facts("2,001 columns", "too many", "2,000"))
    assert into.sql("SELECT name FROM sqlite_schema") == ""
    assert into.run(f"{many}\n{many}\n".replace(",c2000", ""), "-H").stderr == Facts("2,000 columns", "1 row imported")


def test_a_file_in_another_format_is_not_taken_for_csv(into: Into) -> None:
    into.sql("CREATE TABLE t (a)")
    done = into.run("<p>", name="data.html")
    assert (done.code, done.first) == (2, "error: a .html file cannot be imported")
    assert into.sql("SELECT * FROM t") == ""
    assert into.run('{"a":1}\n', "-f", "jsonl", name="data.html").code == 0
    assert into.sql("SELECT * FROM t") == "1\n"


def test_an_object_without_keys_names_no_columns(into: Into) -> None:
    done = into.run("{}\n{}\n", name="data.jsonl")
    assert (done.code, done.first) == (2, Facts("no table t", "no keys to name its columns"))


def test_rejects_are_of_what_a_next_run_passes_over_and_are_added_to_by_it(into: Into, tmp_path: Path) -> None:
    into.sql("CREATE TABLE t (a INTEGER, b)")
    into.sql("CREATE TRIGGER stop BEFORE INSERT ON t WHEN new.a = 7 BEGIN SELECT raise(ABORT, 'not now'); END")
    rejects = tmp_path / "rejects.jsonl"
    data = "".join("bad\n" if number in (2, 5, 9, 12) else f"{number},x\n" for number in range(1, 15))
    words = ("--reject", str(rejects), "--batch", "3")

    def rejected() -> list[int]:
        return [json.loads(line)["line"] for line in rejects.read_text().splitlines()]

    done = into.run(data, *words, "--on-error", "skip")
    assert done.code == 1
    assert sorted(rejected()) == [2, 5, 7, 9, 12]
    into.sql("DROP TRIGGER stop; DELETE FROM t")
    assert into.run(data, *words, "--skip", "11").code == 1
    assert sorted(rejected()) == [2, 5, 7, 9, 12, 12]
    assert into.sql("SELECT a FROM t") == "13\n14\n"
    assert into.run(data, *words).code == 1
    assert rejected() == [2, 5, 9, 12]


def test_a_bad_record_is_no_reject_before_the_rows_in_front_of_it_are_settled(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "f.csv").write_text("1\n2,bad\n3\n4\n5,bad\n6\n7,bad\n8\n")
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        run = session.run
        begun: list[object] = []

        def losing(sql: object, params: object = (), **_: object) -> object:
            if sql == "BEGIN IMMEDIATE":
                begun.append(sql)
                if len(begun) == 2:
                    raise NoLeader("no leader")
            return run(sql, params)  # type: ignore[arg-type]

        monkeypatch.setattr(session, "run", losing)
        plan = ImportPlan("f.csv", "t", FileForm("csv"), stops=False, batch=2, reject=str(tmp_path / "rejects"))
        with pytest.raises(NoLeader) as caught, ImportSource.open(str(tmp_path / "f.csv")) as source:
            Import(session, console(), plan).run(source)
    assert caught.value.advice == Facts("To resume", "--skip 2")
    assert [json.loads(line)["line"] for line in (tmp_path / "rejects").read_text().splitlines()] == [2]


def test_rejects_that_cannot_be_written_are_an_error(into: Into) -> None:
    into.sql("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    done = into.run("1,x\n1,y\n2,z\n", "--reject", "/dev/full")
    assert done.code == 1
    full = "cannot write /dev/full: no space left on device"
    assert done.first == Facts(full, "2 rows", "were imported", "from line 2 on could not be saved")


def test_a_reject_that_fits_only_in_part_is_not_left_in_half(into: Into, tmp_path: Path) -> None:
    into.sql("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    path = tmp_path / "rejects"
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    data = "".join(f"1,{number:090}\n" for number in range(20))
    (tmp_path / "data.csv").write_text(data)
    words = into.words("--reject", str(path))
    try:
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, hard))
        done = within(*words)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    assert "rejected records from line " in done.first
    rejected = [json.loads(line)["line"] for line in path.read_text().splitlines()]
    assert rejected == list(range(2, 2 + len(rejected)))
    assert 0 < len(rejected) < 19


def test_bad_records_are_counted_where_it_goes_on_after_a_loss() -> None:
    loading = FileLoader(TargetTable(None, "t"), 0, print)
    loading._bad = [2, 3, 7, 20]  # of 1 2 3 4 5 6 7 8 ...: the rows are 1 4 5 6 8 9 ...
    assert [loading.done(settled) for settled in (0, 1, 2, 3, 4, 5, 6)] == [0, 3, 4, 5, 7, 8, 9]


def test_nothing_to_import_is_fine(into: Into) -> None:
    assert into.run("").code == 0
    into.sql("CREATE TABLE t (a)")
    assert into.run("").code == 0
    assert into.run("a\n", "-H").code == 0
    assert into.sql("SELECT count(*) FROM t") == "0\n"


def test_the_tokens_of_an_import_are_gone_when_it_is_over(into: Into) -> None:
    assert into.run("a\n1\n").code == 0
    assert into.sql("SELECT name FROM sqlite_schema") == "'t'\n"


def test_an_import_that_is_interrupted_leaves_no_row_among_the_tokens_of_others(
    cluster: Sandbox, database: str
) -> None:
    with Session(cluster.addresses, database, exactly_once=True, create=True) as other:
        other.run("CREATE TABLE t (a)")
        with Session(cluster.addresses, database, create=True) as session:
            tokens = UsingTokens(session)
            tokens.__enter__()
            session.run("INSERT INTO t VALUES (1)")
            session.reconnect("interrupted")
            tokens.__exit__(Interrupted, Interrupted("interrupted"), None)
            assert session.run("SELECT count(*) FROM dqshell_sessions").fetchall() == [(1,)]


def test_the_tokens_of_an_import_are_gone_also_where_its_connection_is(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        with UsingTokens(session):
            session.run("INSERT INTO t VALUES (1)")
            session._state.drop("interrupted")
        assert session.run("SELECT name FROM sqlite_schema").fetchall() == [("t",)]


def test_an_import_that_is_interrupted_does_not_wait_for_a_leader_to_clean_up(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, "db", limits=Limits(wait=LIMIT), create=True) as session:
        tokens = UsingTokens(session)
        tokens.__enter__()
        session.run("CREATE TABLE t (a)")
        cluster.pause(1)
        session._state.drop("interrupted")
        begun = monotonic()
        tokens.__exit__(Interrupted, Interrupted("interrupted"), None)
        assert monotonic() - begun < AT_ONCE


def test_no_leader_is_looked_for_again_only_to_clean_up(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        tokens = UsingTokens(session)
        tokens.__enter__()
        session._state.drop("lost")
        tokens.__exit__(NoLeader, NoLeader("no leader"), None)
        assert session.node is None


def test_what_cannot_be_done_is_said_before_anything_is(into: Into, cluster: Sandbox, database: str) -> None:
    servers = ",".join(cluster.addresses)
    done = within("-s", servers, "import", database, "none.csv", "--table", "t")
    assert (done.code, done.first) == (2, "error: cannot open none.csv: no such file or directory")
    assert within("-s", servers, "import", database, "none.csv").code == 2
    done = into.run("a\n1\n", "-H", "--reject", "/nowhere/at/all")
    assert (done.code, done.first) == (2, "error: cannot write /nowhere/at/all: no such file or directory")
    assert into.sql("SELECT name FROM sqlite_schema") == ""


@pytest.mark.parametrize(
    ("name", "options", "message"),
    [
        ("data.csv", ("--reject", "{0}/data.csv"), "--reject would overwrite"),
        (
            "data.csv",
            ("--reject", "{0}/before", "--on-error", "stop"),
            "--reject saves skipped records",
        ),
        ("data.jsonl", ("--null", ""), "--null is for csv and tsv"),
    ],
)
def test_options_that_contradict_each_other_are_refused_and_leave_files_as_they_are(
    name: str, options: tuple[str, ...], message: str, into: Into, tmp_path: Path
) -> None:
    (tmp_path / "before").write_text("rejects of before")
    done = into.run("[1]\n", *(option.format(tmp_path) for option in options), name=name)
    assert (done.code, done.first.startswith(f"error: {message}")) == (2, True), done
    assert [(tmp_path / kept).read_text() for kept in (name, "before")] == ["[1]\n", "rejects of before"]


def write_rows(path: Path, rows: int) -> None:
    path.write_text("".join(f"{number},row {number}\n" for number in range(rows)))


@pytest.mark.slow
def test_leaders_die_and_every_row_is_there_once(fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    rows = 60_000
    write_rows(tmp_path / "rows.csv", rows)
    assert within("-s", servers, "db", "CREATE TABLE t (a INTEGER, b)").code == 0
    words = ("-s", servers, "import", "db", str(tmp_path / "rows.csv"), "--table", "t", "--batch", "500")
    with Running(*words, "--wait", str(LIMIT)) as running, Session(cluster.addresses, "db", create=True) as session:
        for fraction in range(3):
            _wait_for_rows(session, fraction * rows // 4 + 1)
            leader = leader_of(cluster)
            cluster.kill(leader)
            leader_of(cluster, [number for number in (1, 2, 3) if number != leader])
            cluster.start(leader)
        done = running.finish(5 * LIMIT)
    assert done.code == 0, done
    counted = within("-s", servers, "db", "SELECT count(*), count(DISTINCT a), sum(a) FROM t").stdout
    assert counted == f"{rows}|{rows}|{rows * (rows - 1) // 2}\n", done


def test_a_commit_that_nobody_confirms_is_settled_and_no_row_is_doubled(
    fresh_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster = fresh_cluster()
    servers = ",".join(cluster.addresses)
    write_rows(tmp_path / "rows.csv", 3000)
    assert within("-s", servers, "db", "CREATE TABLE t (a INTEGER, b)").code == 0
    words = ("-s", servers, "import", "db", "-", "--table", "t", "--batch", "1000")
    lines = (tmp_path / "rows.csv").read_text()
    with Running(*words) as running, Session(cluster.addresses, "db", create=True) as session:
        running.say(lines[: lines.index("1500,")])
        _wait_for_rows(session, 1000)
        leader = leader_of(cluster)
        followers = {1, 2, 3} - {leader}
        for number in followers:
            cluster.pause(number)
        running.say(lines[lines.index("1500,") :])
        wait_until(lambda: not leads(cluster.addresses[leader - 1]), "it leads without a majority")
        for number in followers:
            cluster.resume(number)
        done = running.finish()
    assert done.code == 0, done
    mend(cluster)
    assert within("-s", servers, "db", "SELECT count(*), count(DISTINCT a) FROM t").stdout == "3000|3000\n", done


def test_a_second_interrupt_does_not_hide_what_the_first_one_has_done(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        tokens = UsingTokens(session)
        tokens.__enter__()
        monkeypatch.setattr(session, "connect", Mock(side_effect=Cancelled("interrupted")))
        tokens.__exit__(Interrupted, Interrupted("so many rows were imported"), None)


@pytest.mark.usefixtures("hears")
def test_an_interrupt_waits_a_moment_for_the_answer_to_a_commit(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_rows(tmp_path / "rows.csv", 300)
    execute = Connection.exec

    def interrupted(connection: Connection, sql: str, *arguments: Any, **options: Any) -> object:
        if sql.endswith("COMMIT"):
            interrupts.note()
        return execute(connection, sql, *arguments, **options)

    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a INTEGER, b)")
        monkeypatch.setattr(Connection, "exec", interrupted)
        importer = Import(session, console(), ImportPlan("rows.csv", "t", FileForm("csv"), batch=100))
        with ImportSource.open(str(tmp_path / "rows.csv")) as source, pytest.raises(Interrupted) as caught:
            importer.run(source)
    assert caught.value.partial == Partial("100 rows were imported into t")
    assert caught.value.advice == Facts("To resume", "--skip 100")


def _wait_for_rows(session: Session, rows: int) -> None:
    """Wait until so many are there, or more."""

    def arrived() -> bool:
        try:
            [(found,)] = (row for page in session.run("SELECT count(*) FROM t").pages for row in page)
        except Error:
            return False
        assert isinstance(found, int)
        return found >= rows

    wait_until(arrived, f"{rows} rows did not arrive")


def test_rows_that_are_ignored_are_not_counted_and_those_that_go_through_a_view_are(into: Into) -> None:
    into.sql("CREATE TABLE t (a UNIQUE ON CONFLICT IGNORE)")
    assert "notice: 2 rows imported into t" in into.run("1\n1\n2\n").stderr
    assert "notice: 0 rows imported into t" in into.run("1\n2\n").stderr
    into.sql(
        "ALTER TABLE t RENAME TO u; CREATE VIEW t AS SELECT a FROM u;"
        "CREATE TRIGGER through INSTEAD OF INSERT ON t BEGIN INSERT INTO u VALUES (new.a); END"
    )
    assert "notice: 2 rows imported into t" in into.run("3\n4\n").stderr


def test_nothing_is_said_of_attempts_that_a_bad_row_has_ended(into: Into, tmp_path: Path) -> None:
    into.sql("CREATE TABLE t (a)")
    into.sql("CREATE TRIGGER no BEFORE INSERT ON t WHEN new.a = '2' BEGIN SELECT RAISE(ROLLBACK, 'no two'); END")
    done = into.run("1\n2\n3\n", "--reject", str(tmp_path / "rejects"))
    assert re.fullmatch(r"notice: 2 rows imported into t .*, 1 rejected\n", done.stderr)


def test_texts_become_what_they_mean_in_a_boolean_or_a_date(into: Into) -> None:
    into.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, active BOOLEAN, at DATETIME, note)")
    assert into.run("id,active\n1,true\n2,\n", "-H").code == 0
    assert into.run("3,No,,\n4,1,2026-01-31,true\n").code == 0
    assert into.run("5\t\t\tyes\n6\t\\N\t\\N\t\\N\n", name="data.tsv").code == 0
    assert into.run('{"id": 7, "active": "f", "at": ""}\n[8, true, 5, "no"]\n', name="data.jsonl").code == 0
    assert into.sql("SELECT * FROM t").splitlines() == [
        *("1,1,NULL,NULL", "2,NULL,NULL,NULL", "3,0,NULL,NULL", "4,1,'2026-01-31','true'"),
        *("5,NULL,'','yes'", "6,NULL,NULL,NULL", "7,0,'',NULL", "8,1,5,'no'"),
    ]


def test_what_would_end_nodes_is_refused_with_its_line(into: Into) -> None:
    into.sql("CREATE TABLE t (id, active BOOLEAN, at DATETIME)")
    data = "1,true,\n2,maybe,\n3,,1.5\n4,,x\n"
    done = into.run(data)
    assert done.code == 1
    assert "line 2: 'maybe' in column 'active': BOOLEAN takes true or false" in done.stderr
    done = into.run(data, "--skip", "1", "--reject", str(into.directory / "bad"))
    assert "1 row imported" in done.stderr
    rejected = [json.loads(line) for line in (into.directory / "bad").read_text().splitlines()]
    assert [(each["line"], each["reason"].partition(":")[0]) for each in rejected] == [
        (2, "'maybe' in column 'active'"),
        (3, "'1.5' in column 'at'"),
    ]
    assert into.sql("SELECT id FROM t").split() == ["'1'", "'4'"]


def test_a_word_that_may_stand_for_null_is_named_if_it_makes_numbers_text(into: Into) -> None:
    data = "id,price\n1,9.99\n2,n/a\n3,120.5\n"
    assert into.run(data, "-H").stderr == Facts("'price'", "n/a", "--null")
    into.sql("DROP TABLE t")
    assert "--null" not in into.run(data, "-H", "--null", "n/a").stderr
    assert into.sql("SELECT price FROM t") == "9.99\nNULL\n120.5\n"
