"""`dqshell import`: rows from a file are in the table once each, whatever happens, or it is said which are not."""

import json
import re
import resource
from pathlib import Path
from typing import Any

import pytest

from dqshell.driver import Connection, Session
from dqshell.driver.quirks.releases import COUNTS_IN_A_BYTE
from dqshell.errors import Error, Interrupted, NoLeader
from dqshell.errors.facts import Partial
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from dqshell.tools.import_export.importing.file_import import Import
from dqshell.tools.import_export.importing.file_loader import FileLoader
from dqshell.tools.import_export.importing.import_plan import FileForm, ImportPlan
from dqshell.tools.import_export.importing.import_source import ImportSource
from dqshell.tools.import_export.importing.target_table import TargetTable
from tests.cli.program import Running, within
from tests.conftest import ClusterFactory
from tests.driver.nodes import leader_of, leads, mend, wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.memory import console
from tests.tools.import_export.commands.import_tables import table

__all__ = ["table"]

pytestmark = pytest.mark.slow


def test_a_table_that_is_missing_gets_its_columns_from_the_first_record(table):
    done = (t := table()).run('id,name\r\n1,Ada\r\n2,"Grace\nH."\r\n')
    assert (done.code, done.stdout, t) == (0, "", [[1, "Ada"], [2, "Grace\nH."]])
    assert "notice: the table t0 was created, with the columns id INTEGER, name TEXT\n" in done.stderr
    assert re.search(r"notice: 2 rows imported into t0 in \d+\.\d s( \([\d,]+ a second\))?\n$", done.stderr)
    assert t.sql("SELECT name FROM sqlite_schema") == [("t0",)], "the table of commit tokens is left"


def test_columns_are_chosen_by_a_header_or_by_an_option(table):
    t = table("(a INTEGER, b DEFAULT 'b', c REAL, d AS (a + 1))")
    t.load("C,A\n1.5,7\n", "-H").load("8,x\n", "--columns", "a,b").load("9,y,2\n")
    assert t == [[7, "b", 1.5, 8], [8, "x", None, 9], [9, "y", 2.0, 10]]
    done = t.run("a,nope\n1,2\n", "-H")
    assert (done.code, done.first) == (2, "error: the table t0 has no column 'nope'")
    assert t.run("1,2\n", "-H", "--columns", "a").code == 2


def test_only_the_letters_of_ascii_have_no_case_in_names(table):
    t = table().load('{"É": 1, "é": 2}\n', file="t.jsonl").load("é,É\n4,3\n", "-H")
    assert (t, list(t.columns)) == ([[1, 2], [3, 4]], ["É", "é"])


def test_tab_separated_text_comes_back_as_it_was_written(table):
    rows = [[1, "tab\tline\n\rback\\slash", b"\0\xffA", "x"], [None, None, None, ""]]
    rows += [[-(1 << 63), r"\N", b"", r"\x41"], [3, "é", "text", None]]
    t = table("(a INTEGER, b TEXT, c BLOB, d)", rows)
    text = t.dqshell("sql", "-f", "tsv", "SELECT * FROM t0").bytes
    t.sql("DELETE FROM {t}")
    assert t.load(text, "--types", "d=text", file="t.tsv") == rows


@pytest.mark.parametrize("options", [(), ("--null", "none")])
def test_an_empty_line_is_an_empty_text_where_there_is_one_column(table, options):
    t, rows = table("(a)"), [[""], ["x"], [""], [""], ["b"], [""]]
    assert t.load("\nx\n\r\n\nb\n\n", *options, file="t.tsv") == rows
    assert t.load("\n", *options, "--skip", "0", file="t.tsv") == [*rows, [""]]


def test_json_lines_keep_their_types(table):
    text = '{"a": 1, "b": "x", "c": 0.5}\n\n{"c": null, "A": true}\n[3, {"k": [1]}, "z"]\n{"a": 9007199254740993}'
    t = table().load(text, file="t.jsonl")
    assert t == [[1, "x", 0.5], [1, None, None], [3, '{"k":[1]}', "z"], [9007199254740993, None, None]]
    assert t.run('{"a": 1, "A": 2}\n', file="t.jsonl").first == Facts("error: line 1", "more than once", "nothing")
    assert table().load('{"a": 1, "b": "2"}\n', "--columns", "a,b", file="t.jsonl") == [[1, "2"]]


def rejects():
    """The records in the file `bad`."""
    return [json.loads(line) for line in Path("bad").read_text().splitlines()]


def rejected_lines():
    return [record["line"] for record in rejects()]


def test_bad_records_are_rejected_with_line_and_reason(table):
    t = table("(a INTEGER PRIMARY KEY, b NOT NULL)")
    done = t.run('1,x\n2\n"3\n",y\n1,z\nfour,w\n5,v\n', "--reject", "bad", "--null", "y")
    assert (done.code, done.stderr.endswith(", 4 rejected\n"), t) == (1, True, [[1, "x"], [5, "v"]])
    assert sorted((one["line"], one["reason"], one["record"]) for one in rejects()) == [
        (2, "expected 2 fields but found 1", ["2"]),
        (3, "NOT NULL constraint failed: t0.b", ["3\n", "y"]),
        (5, "UNIQUE constraint failed: t0.a", ["1", "z"]),
        (6, Facts("'four'", "not a number"), ["four", "w"]),
    ]


@pytest.mark.parametrize(
    ("data", "name", "reason"),
    [
        ("1,x\n2,y\n1,z\n4,w\n", "f.csv", "UNIQUE constraint failed: t0.a"),
        ("1,x\n2,y\n3\n4,w\n", "f.csv", "expected 2 fields but found 1"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n{"no": 1}\n', "f.jsonl", "there is no column 'no' to import into"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n{oops\n', "f.jsonl", "not JSON"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n[9223372036854775808, 1]\n', "f.jsonl", "would be rounded"),
        ('[1, "x"]\n{"a": 2, "b": 1}\n[3, "\\u0000"]\n', "f.jsonl", "the text has a NUL"),
    ],
)
def test_it_stops_at_a_bad_record_and_says_where_to_go_on(table, data, name, reason):
    is_of_shape = reason.startswith(("expected", "there is no", "not JSON"))  # which stops a file before its first row
    options, name = (["-f", name.removeprefix("f.")], "-") if is_of_shape else ([], name)
    done = (t := table("(a INTEGER PRIMARY KEY, b)")).run(data, *options, file=name)
    assert (done.code, done.first.startswith("error: line 3: ")) == (1, True)
    assert done.first == Facts(reason, "2 rows", "were imported")
    assert done.stderr == Facts("hint: Correct line 3", "--skip 2")
    assert t.sql("SELECT a FROM {t}") == [(1,), (2,)]
    if data.endswith("4,w\n"):
        assert t.load(data, "--skip", "3", file=name).sql("SELECT a FROM {t}") == [(1,), (2,), (4,)]


def test_a_file_that_ends_inside_quotes_has_a_bad_record(table):
    data, t, rows = '1,x\n2,"y"\n3,"open\n4,z\n', table("(a, b)"), [["1", "x"], ["2", "y"]]
    done = t.run(data, file="-")
    assert (done.code, done.first, t) == (1, Facts("error: line 3", "ends inside quotes", "2 rows"), rows)
    assert t.run(data, "--skip", "2", "--reject", "bad").code == 1
    assert [one["record"] for one in rejects()] == ['3,"open\n4,z']
    assert (t.run('"a,b\n1,2\n', "-H").code, t) == (2, rows)


def test_what_cannot_be_meant_is_refused_before_anything_is_done(table):
    t = table("(a, b)")
    for words in (["--columns", "a,b,A"], ["-H"]):
        done = t.run("a,b,A\n1,2,3\n", *words)
        assert (done.code, done.first) == (2, Facts("error: the column 'a'", "more than once"))
    done = t.run("1,2\n", "--table", "")
    assert (done.code, done.stderr) == (2, Facts("error: the table", "no name"))
    t.sql("DROP TABLE {t}")
    many = ",".join(f"c{number}" for number in range(2001))
    for data, name in ((f"{many}\n", "t.csv"), (json.dumps({str(key): 1 for key in range(2001)}), "t.jsonl")):
        done = t.run(data, "-H", file=name)
        assert (done.code, done.first) == (2, Facts("2,001 columns", "too many", "2,000"))
    assert t.is_database_empty
    assert t.run(f"{many}\n{many}\n".replace(",c2000", ""), "-H").stderr == Facts("2,000 columns", "1 row imported")


def test_a_file_in_another_format_is_not_taken_for_csv(table):
    done = (t := table("(a)")).run("<p>", file="t.html")
    assert (done.code, done.first, t) == (2, "error: a .html file cannot be imported", [])
    assert t.load('{"a":1}\n', "-f", "jsonl", file="t.html") == [[1]]


def test_an_object_without_keys_names_no_columns(table):
    done = table().run("{}\n{}\n", file="t.jsonl")
    assert (done.code, done.first) == (2, Facts("no table t0", "no keys to name its columns"))


def test_rejects_are_of_what_a_next_run_passes_over_and_are_added_to_by_it(table):
    t = table("(a INTEGER, b)")
    t.sql("CREATE TRIGGER stop BEFORE INSERT ON {t} WHEN new.a = 7 BEGIN SELECT raise(ABORT, 'not now'); END")
    data = "".join("bad\n" if number in (2, 5, 9, 12) else f"{number},x\n" for number in range(1, 15))
    assert t.rejected(data, "--batch", "3", "--on-error", "skip") == [2, 5, 7, 9, 12]
    t.sql("DROP TRIGGER stop")
    t.sql("DELETE FROM {t}")
    assert t.rejected(data, "--batch", "3", "--skip", "11") == [2, 5, 7, 9, 12, 12]
    assert t == [[13, "x"], [14, "x"]]
    assert t.rejected(data, "--batch", "3") == rejected_lines() == [2, 5, 9, 12]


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


def test_rejects_that_cannot_be_written_are_an_error(table):
    done = table("(a INTEGER PRIMARY KEY, b)").run("1,x\n1,y\n2,z\n", "--reject", "/dev/full")
    full = "cannot write /dev/full: no space left on device"
    assert (done.code, done.first) == (1, Facts(full, "2 rows", "were imported", "from line 2 on could not be saved"))


def test_a_reject_that_fits_only_in_part_is_not_left_in_half(table):
    t, file = table("(a INTEGER PRIMARY KEY, b)"), Path("t.csv")
    file.write_text("".join(f"1,{number:090}\n" for number in range(20)))
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    try:
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, hard))
        done = t.run(file, "--reject", "bad")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
    assert "rejected records from line " in done.first
    lines = rejected_lines()
    assert lines == list(range(2, 2 + len(lines)))
    assert 0 < len(lines) < 19


def test_bad_records_are_counted_where_it_goes_on_after_a_loss() -> None:
    loading = FileLoader(TargetTable(None, "t"), 0, print)
    loading._bad = [2, 3, 7, 20]  # of 1 2 3 4 5 6 7 8 ...: the rows are 1 4 5 6 8 9 ...
    assert [loading.done(settled) for settled in (0, 1, 2, 3, 4, 5, 6)] == [0, 3, 4, 5, 7, 8, 9]


def test_what_cannot_be_done_is_said_before_anything_is(table):
    done = (t := table()).run(Path("none.csv"))
    assert (done.code, done.first) == (2, "error: cannot open none.csv: no such file or directory")
    assert t.dqshell("import", "none.csv").code == 2
    done = t.run("a\n1\n", "-H", "--reject", "/nowhere/at/all")
    assert (done.code, done.first) == (2, "error: cannot write /nowhere/at/all: no such file or directory")
    assert t.is_database_empty


@pytest.mark.parametrize(
    ("name", "options", "message"),
    [
        ("t.csv", ("--reject", "./t.csv"), "--reject would overwrite"),
        ("t.csv", ("--reject", "before", "--on-error", "stop"), "--reject saves skipped records"),
        ("t.jsonl", ("--null", ""), "--null is for csv and tsv"),
    ],
)
def test_options_that_contradict_each_other_are_refused_and_leave_files_as_they_are(table, name, options, message):
    Path("before").write_text("rejects of before")
    done = table().run("[1]\n", *options, file=name)
    assert (done.code, done.first.startswith(f"error: {message}")) == (2, True), done
    assert [Path(kept).read_text() for kept in (name, "before")] == ["[1]\n", "rejects of before"]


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


def test_rows_that_are_ignored_are_not_counted_and_those_that_go_through_a_view_are(table):
    t, view = table("(a UNIQUE ON CONFLICT IGNORE)"), table()
    assert "notice: 2 rows imported into t0" in t.run("1\n1\n2\n").stderr
    assert "notice: 0 rows imported into t0" in t.run("1\n2\n").stderr
    view.sql("CREATE VIEW {t} AS SELECT a FROM t0")
    view.sql("CREATE TRIGGER through INSTEAD OF INSERT ON {t} BEGIN INSERT INTO t0 VALUES (new.a); END")
    assert "notice: 2 rows imported into t1" in view.run("3\n4\n").stderr


def test_nothing_is_said_of_attempts_that_a_bad_row_has_ended(table):
    t = table("(a)")
    t.sql("CREATE TRIGGER no BEFORE INSERT ON {t} WHEN new.a = '2' BEGIN SELECT RAISE(ROLLBACK, 'no two'); END")
    done = t.run("1\n2\n3\n", "--reject", "bad")
    assert re.fullmatch(r"notice: 2 rows imported into t0 .*, 1 rejected\n", done.stderr)


def test_texts_become_what_they_mean_in_a_boolean_or_a_date(table):
    t = table("(id INTEGER PRIMARY KEY, active BOOLEAN, at DATETIME, note)")
    t.load("id,active\n1,true\n2,\n", "-H").load("3,No,,\n4,1,2026-01-31,true\n")
    t.load("5\t\t\tyes\n6\t\\N\t\\N\t\\N\n", file="t.tsv")
    t.load('{"id": 7, "active": "f", "at": ""}\n[8, true, 5, "no"]\n', file="t.jsonl")
    assert t == [
        *([1, 1, None, None], [2, None, None, None], [3, 0, None, None], [4, 1, "2026-01-31", "true"]),
        *([5, None, "", "yes"], [6, None, None, None], [7, 0, "", None], [8, 1, 5, "no"]),
    ]


def test_what_would_end_nodes_is_refused_with_its_line(table):
    t, data = table("(id, active BOOLEAN, at DATETIME)"), "1,true,\n2,maybe,\n3,,1.5\n4,,x\n"
    done = t.run(data)
    assert (done.code, done.stderr) == (1, Facts("line 2: 'maybe' in column 'active': BOOLEAN takes true or false"))
    assert "1 row imported" in t.run(data, "--skip", "1", "--reject", "bad").stderr
    reasons = [(one["line"], one["reason"].partition(":")[0]) for one in rejects()]
    assert reasons == [(2, "'maybe' in column 'active'"), (3, "'1.5' in column 'at'")]
    assert t.sql("SELECT id FROM {t}") == [("1",), ("4",)]


def test_a_word_that_may_stand_for_null_is_named_if_it_makes_numbers_text(table):
    data, t = "id,price\n1,9.99\n2,n/a\n3,120.5\n", table()
    assert table().run(data, "-H").stderr == Facts("'price'", "n/a", "--null")
    assert "--null" not in t.run(data, "-H", "--null", "n/a").stderr
    assert t == [[1, 9.99], [2, None], [3, 120.5]]


@pytest.mark.parametrize(
    ("setup", "is_quick"),
    [
        ("CREATE TABLE t (a, b)", True),
        ("CREATE TABLE t (a PRIMARY KEY, b REFERENCES t)", False),
        ("CREATE TABLE t (a, b); CREATE TRIGGER slow AFTER INSERT ON t BEGIN SELECT count(*) FROM t; END", False),
    ],
)
def test_a_statement_is_large_only_if_its_rows_are_quick_and_the_server_counts_them(
    cluster: Sandbox, database: str, setup: str, is_quick: bool
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        for statement in setup.split("; ", 1):
            session.run(statement)
        is_large = is_quick and not session.kind.may(COUNTS_IN_A_BYTE)
        assert TargetTable(session, "t").rows_in_statement(2) == (500 if is_large else 127)
