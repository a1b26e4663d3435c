"""Scripts that meet a failover or an interrupt are resumed exactly, or not at all. So is a transaction run again."""

import gzip
import json
import os
import signal
from itertools import count
from pathlib import Path

import pytest

from dqshell.commands.framework.dot_command import DotCommandSpec
from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.commands.prompt.psql import _COMMANDS as PSQL_COMMANDS
from dqshell.commands.sql.resumable import ENTRIES
from dqshell.driver import Session
from dqshell.system.interrupts import raise_if_interrupted
from tests.cli.program import within
from tests.driver.simulated import CRASH, CTRL_C, LEADERSHIP_LOST, NOT_LEADER
from tests.facts import Facts
from tests.interrupt import Interrupt, listening

LOST = "BEGIN;\nINSERT INTO t VALUES ('lost');\nCOMMIT;\n"  # the failover comes at 'lost'
COUNT = '.parameter set ?1 "(SELECT count(*) FROM t)"\n'


class Job:
    """The script job.sql on the simulated cluster."""

    def __init__(self, sim, on_sim):
        self.sim = sim
        self._on_sim = on_sim

    def run(self, *options):
        homes = {"XDG_STATE_HOME": os.path.abspath("state"), "XDG_DATA_HOME": os.path.abspath("data")}
        return self._on_sim("db", "--yes", "--read", "job.sql", *options, **homes)

    def stop(self, script, *options, at="'lost'", fault=NOT_LEADER):
        """Run the script into a fault, and return the first error."""
        Path("job.sql").write_text(script)
        self.sim.fail(at, fault)
        done = self.run("--errors", "json", *options)
        assert done.code != 0, done
        return next(line for line in map(json.loads, done.stderr.splitlines()) if line["level"] == "error")

    def resume(self, error):
        assert error["resume_from"], error
        done = self.run("--resume-from", str(error["resume_from"]))
        assert done.code == 0, done
        return done

    def check_refusal(self, error, first, reason, *options):
        """No number is offered, and the option is refused before anything is sent or written."""
        assert (error["resume_from"], error["advice"]) == (None, Facts("cannot be resumed", reason))
        assert "--resume-from" not in error["advice"]
        before = files()
        self.sim.requests.clear()
        done = self.run("--resume-from", str(first), *options)
        assert (done.code, done.stderr) == (7, Facts(f"statement {first}", reason, "Nothing was run")), done
        assert (self.sim.requests, files()) == ([], before)


def files():
    return {path.name: path.read_bytes() for path in Path().iterdir() if path.is_file()}


@pytest.fixture
def job(sim, on_sim, tmp_path, monkeypatch):
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    return Job(sim, on_sim)


# The list.


def test_each_command_is_listed_or_known_not_to_be_resumable():
    names = {command.name for command in [*COMMANDS.values(), *PSQL_COMMANDS.values()]}
    assert names - ENTRIES.keys() == {"edit", r"\e", r"\edit"}, "list it in commands/sql/resumable.py, or here"
    assert ENTRIES.keys() <= names


@pytest.fixture
def new_command(monkeypatch):
    monkeypatch.setitem(COMMANDS, "new", DotCommandSpec("new", "Also", lambda shell: None, offline=True))


def test_a_command_that_is_not_listed_cannot_be_resumed(job, new_command):
    job.check_refusal(job.stop(f".new\n{LOST}"), 2, ".new at line 1")


def test_a_command_that_runs_statements_which_the_list_does_not_expect_cannot_be_resumed(job, monkeypatch):
    monkeypatch.setitem(COMMANDS, "show", DotCommandSpec("show", "Also", lambda shell: shell.run("SELECT 1")))
    job.check_refusal(job.stop(f".show\n{LOST}"), 3, "does not know how many")


def test_a_transaction_whose_imported_file_has_changed_is_not_resumed(job):
    Path("i.csv").write_text("5\n")
    script = "DELETE FROM t;\nBEGIN;\n.import --csv i.csv t\n.once i.csv\nSELECT 77;\n"
    script += "INSERT INTO t VALUES ('lost');\nCOMMIT;\n"
    job.check_refusal(job.stop(script), 2, "i.csv has changed")


def test_a_script_whose_open_output_was_moved_is_not_resumed(job):
    script = f".output o.txt\nSELECT 1;\n.system mv o.txt p.txt\n{LOST}SELECT 5;\n"
    job.check_refusal(job.stop(script), 4, "o.txt was moved")


# What is resumed.


@pytest.mark.parametrize(
    ("before", "after", "rows"),
    [
        ('.parameter set ?1 1\n.parameter set ?2 "?1 + 1"\nINSERT INTO t VALUES (?1);', "(?2)", [1, "lost", 2]),
        (""".parameter set ?1 "date('2024-01-31')"\nDELETE FROM t;""", "(?1)", ["lost", "2024-01-31"]),
        ('.parameter set ?1 "made in Italy"\nINSERT INTO t VALUES (1);', "(?1)", [1, "lost", "made in Italy"]),
        (f"INSERT INTO t VALUES (7);\n{COUNT}SELECT 1;", "(?1)", [7, "lost", 1]),
        (f"{COUNT}INSERT INTO t VALUES (?1);", "(5)", [0, "lost", 5]),
        (f"{COUNT}INSERT INTO t VALUES (?1);\n.parameter set ?1 8", "(?1)", [0, "lost", 8]),
        ("CREATE TEMP TABLE t (a);\nDROP TABLE t;", "(1)", ["lost", 1]),
        ("BEGIN;\nCREATE TEMP TABLE t (a);\nROLLBACK;", "(1)", ["lost", 1]),
        ("PRAGMA case_sensitive_like=ON;", "('a' LIKE 'A')", ["lost", 0]),
        ("SAVEPOINT a;\nSAVEPOINT a;\nINSERT INTO t VALUES (1);\nRELEASE a;\nRELEASE a;", "(2)", [1, "lost", 2]),
        ("SHOW TABLES;\nINSERT INTO t VALUES (1);", "(2)", [1, "lost", 2]),
        (".save q INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)\n.run q", "(3)", [1, 2, "lost", 3]),
        (".once made.sql\nSELECT 'INSERT INTO t VALUES (1);';\n.read made.sql", "(2)", [1, "lost", 2]),
        (".system echo 'INSERT INTO t VALUES (1);' | gzip > a.gz\n.read '|zcat a.gz'", "(2)", [1, "lost", 2]),
    ],
)
def test_the_rest_runs_as_if_nothing_had_happened(job, before, after, rows):
    job.resume(job.stop(f"{before}\n{LOST}INSERT INTO t VALUES {after};\n"))
    assert job.sim.rows == rows


@pytest.mark.parametrize("switch", ["USE other;", ".use other", r"\c other"])
def test_the_rest_runs_on_the_database_that_was_chosen(job, switch):
    other = job.sim.connect("other")
    other.execute("CREATE TABLE t (a)")
    job.resume(job.stop(f"{switch}\n{LOST}"))
    assert (job.sim.rows, other.execute("SELECT a FROM t").fetchall()) == ([], [("lost",)])


@pytest.mark.parametrize("pragma", ["foreign_keys", "defer_foreign_keys"])
def test_a_pragma_that_has_no_effect_behind_its_transaction_is_not_repeated(job, pragma):
    error = job.stop(f"BEGIN;\nPRAGMA {pragma}=ON;\nCOMMIT;\n{LOST}")
    job.sim.requests.clear()
    job.resume(error)
    assert job.sim.count(f"{pragma}=ON") == 0


def test_the_guard_of_foreign_keys_knows_of_a_copy_that_was_skipped(job):
    job.sim.sqlite.executescript(
        "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (id REFERENCES p ON DELETE CASCADE);"
        "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)"
    )
    copy = "PRAGMA foreign_keys=ON;\nCREATE TABLE new (id PRIMARY KEY);\nINSERT INTO new SELECT * FROM p;\n"
    error = job.stop(f"{copy}{LOST}DROP TABLE p;\n")
    done = job.run("--resume-from", str(error["resume_from"]))
    assert (done.code, job.sim.sqlite.execute("SELECT id FROM c").fetchall()) == (7, [(1,)]), done


def test_a_script_is_resumed_at_a_phrase_of_mysql_whose_translation_has_failed(job):
    error = job.stop("INSERT INTO t VALUES (1);\nDESCRIBE t;\n", at="pragma_table_info", fault=CRASH)
    assert job.resume(error).stdout.startswith("a|")


def test_a_script_is_resumed_inside_a_saved_query(job):
    error = job.stop(f".save q INSERT INTO t VALUES (1); {' '.join(LOST.split())}\n.run q\nINSERT INTO t VALUES (2);\n")
    job.resume(error)
    assert job.sim.rows == [1, "lost", 2]


def test_a_shell_command_is_skipped_and_one_that_is_repeated_is_named(job):
    error = job.stop(".system echo 1 >> log\nBEGIN;\n.system true\nINSERT INTO t VALUES ('lost');\nCOMMIT;\n")
    assert error["advice"] == Facts("shell command at line 3")
    job.resume(error)
    assert Path("log").read_text() == "1\n"


@pytest.mark.slow
def test_a_skipped_import_leaves_its_line_ends_and_its_counters(job):
    Path("rows").write_text("1\n")
    assert job.resume(job.stop(f".mode csv\n.import rows t\n{LOST}SELECT 2;\n")).stdout == "2\n"
    script = ".import '|echo 3' t\nSELECT 0;\nINSERT INTO t VALUES (last_insert_rowid());\n"
    error = job.stop(script, at="SELECT 0", fault=CTRL_C)
    job.check_refusal(error, 2, "last_insert_rowid()")


# Files with results.


@pytest.mark.parametrize("output", [".once a", ".excel a", ".excel a.xlsx", ".once '|gzip > a'", ".output '|sort > a'"])
def test_a_finished_file_is_left_alone(job, output):
    error = job.stop(f"INSERT INTO t VALUES (1);\n{output}\nSELECT a FROM t;\nDELETE FROM t;\n{LOST}")
    before = files()
    job.resume(error)
    assert files() == before


@pytest.mark.parametrize(("output", "read"), [("a", open), ("a.gz", gzip.open), ("'|cat >> a'", open)])
def test_an_open_file_is_continued_without_the_output_of_settings(job, output, read):
    job.resume(job.stop(f".output {output}\n.mode\n.parameter list\nPRAGMA busy_timeout=5;\n{LOST}SELECT 2;\n"))
    with read(output if read is gzip.open else "a", "rt") as file:
        assert file.read() == "current output mode: list\n5\n2\n"


@pytest.mark.parametrize("output", [".output a", ".output '|cat > a'"])
def test_a_file_that_has_only_rows_of_the_lost_transaction_is_written_anew(job, output):
    job.resume(job.stop(f"{output}\nBEGIN;\nSELECT 1;\nINSERT INTO t VALUES ('lost');\nCOMMIT;\n"))
    assert Path("a").read_text() == "1\n"


@pytest.mark.slow
def test_wherever_an_interrupt_comes_no_item_is_done_twice(job):
    Path("rows").write_text("a\n3\n")
    Path("job.sql").write_text(".output a\nSELECT 1;\n.print 2\n.import -H rows t\nSELECT 4;\n.output\n")
    resumed = 0
    for moment in count(1):
        job.sim.sqlite.execute("DELETE FROM t")
        interrupt = Interrupt(moment)
        with interrupt:
            done = job.run("--errors", "json")
        if not interrupt.came:
            break
        first = json.loads(done.stderr.splitlines()[-1]).get("resume_from") if done.code == 130 else None
        if first:
            assert job.run("--resume-from", str(first)).code == 0
            assert (Path("a").read_text(), job.sim.rows) == ("1\n2\n4\n", ["3"]), done
            resumed += 1
    assert resumed > 3


@pytest.mark.slow
def test_an_interrupt_while_use_confirms_the_reads_says_where_to_resume(cluster, database, monkeypatch):
    def interrupted_doubt(session):
        monkeypatch.setattr(Session, "doubt", doubt)
        signal.raise_signal(signal.SIGINT)
        raise_if_interrupted()

    words = "-s", ",".join(cluster.addresses), "--yes", database
    script = f"CREATE TABLE t (a);\nSELECT * FROM t;\n.use {database}\nINSERT INTO t VALUES (1);\n"
    doubt = Session.doubt
    monkeypatch.setattr(Session, "doubt", interrupted_doubt)
    with listening():
        done = within(*words, stdin=script)
    assert (done.code, done.stderr) == (130, Facts("--resume-from 3")), done
    assert within(*words, "--resume-from", "3", stdin=script).code == 0
    assert within(*words, "SELECT a FROM t").stdout == "1\n"


@pytest.mark.parametrize(
    ("script", "first", "reason"),
    [
        (
            ".output a\nSELECT 1;\nBEGIN;\nSELECT 2;\nINSERT INTO t VALUES ('lost');\nCOMMIT;\n",
            3,
            "twice to the output 'a'",
        ),
        ("SELECT 1;\nBEGIN;\n.once '|cat >> a'\nSELECT 2;\nINSERT INTO t VALUES ('lost');\n", 2, "written twice"),
        (f".output '|sort > a'\nSELECT 1;\n{LOST}SELECT 2;\n", 3, "cannot append to"),
        (f".output a.zip\nSELECT 1;\n{LOST}SELECT 2;\n", 3, "cannot append to"),
        (f".output a\n.changes on\nINSERT INTO t VALUES (1);\n{LOST}", 4, "twice to the output 'a'"),
    ],
)
def test_a_file_that_would_be_wrong_prevents_resuming(job, script, first, reason):
    job.check_refusal(job.stop(script), first, reason)


def test_an_unknown_outcome_gets_only_the_number_that_is_exact(job):
    script = ".output a\nSELECT 1;\nBEGIN;\nSELECT 2;\nINSERT INTO t VALUES (1);\nCOMMIT;\nSELECT 3;\n"
    error = job.stop(script, at="COMMIT", fault=LEADERSHIP_LOST.but(runs=True))
    assert (error["outcome"], error["resume_from"]) == ("unknown", None)
    assert error["advice"] == Facts(
        "was applied, run the same input with `--resume-from 7`", "was not, the input cannot"
    )
    assert (job.run("--resume-from", "3").code, job.run("--resume-from", "7").code) == (7, 0)
    assert Path("a").read_text() == "1\n2\n3\n"


# What is refused.


@pytest.mark.parametrize(
    ("before", "after", "reason"),
    [
        (f"{COUNT}INSERT INTO t VALUES (?1);", "DELETE FROM t WHERE a = ?1;", "?1, which is set at line 3"),
        (f"{COUNT}INSERT INTO t VALUES (5);", '.parameter set ?2 "?1 + 1"', "?1"),
        (f"{COUNT}SELECT ?1;", ".read uses.sql", "?1"),
        (f"{COUNT}SELECT ?1;", ".read '|cat uses.sql'", "need the parameter"),
        (f"{COUNT}SELECT ?1;", ".read '|sh -c true'", "cannot check in advance"),
        ("CREATE TEMP TABLE b (a);", ".system true\n.read uses.sql", "cannot check in advance"),
        (f'{COUNT}.parameter set ?2 "?1 + 1"\nSELECT ?2;', "SELECT ?2;", "?2"),
        (".parameter set ?1 random()\nSELECT ?1;", "SELECT ?1;", "?1"),
        ("INSERT INTO t VALUES (1);\n.parameter set ?1 last_insert_rowid()", "SELECT ?1;", "?1"),
        ("CREATE TEMP TABLE copy (a);", "DELETE FROM [Copy];", "temporary table copy"),
        ("CREATE TEMP TABLE b (a);\nALTER TABLE b RENAME TO c;", "SELECT * FROM c;", "temporary table b"),
        ("CREATE TEMP TABLE b (a);\nBEGIN;\nDROP TABLE b;\nROLLBACK;", ".import uses.sql b", "temporary table b"),
        ("CREATE TEMP TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END;", "", "temporary trigger g"),
        ("UPDATE t SET a = 1;", "SELECT total_changes();", "total_changes()"),
        (".save q SELECT 1\n.run q\n.save q SELECT 1; SELECT 2", "", "no longer has the statements"),
        (".once b.sql\nSELECT ';';\n.read b.sql\n.once b.sql\nSELECT 'SELECT 1;';", "", "b.sql no longer has"),
    ],
)
def test_what_cannot_be_skipped_or_repeated_prevents_resuming(job, before, after, reason):
    Path("uses.sql").write_text("SELECT ?1;\n")
    error = job.stop(f".once saved\nSELECT 1;\n{before}\n{LOST}{after}\n")
    job.check_refusal(error, error["statement"] - 1, reason)


@pytest.mark.parametrize(("generated", "rest"), [("", LOST), (LOST, "")], ids=["behind", "inside"])
def test_for_generated_sql_a_number_is_obeyed_but_not_offered(job, generated, rest):
    Path("dump").write_text(f"INSERT INTO t VALUES (1);\n{generated}")
    error = job.stop(f".read '|awk 1 dump'\n{rest}")
    assert (error["resume_from"], error["advice"]) == (None, Facts("generated SQL"))
    done = job.run("-q", "--resume-from", "3")
    assert (done.code, done.stderr, job.sim.rows) == (0, Facts("warning", "line 1", "other SQL"), [1, "lost"])


def test_a_later_input_of_the_command_line_counts_as_the_rest(job):
    error = job.stop(f"{COUNT}SELECT ?1;\n{LOST}", "-e", "SELECT ?1")
    job.check_refusal(error, 3, "?1", "-e", "SELECT ?1")


@pytest.mark.slow
def test_the_use_of_a_parameter_is_found_far_ahead_and_the_input_is_still_run_whole(job):
    filler = f"INSERT INTO t VALUES ('{'x' * 200_000}');\n"
    job.check_refusal(job.stop(f"{COUNT}SELECT ?1;\n{LOST}{filler}SELECT ?1;\n"), 3, "?1")
    assert job.resume(job.stop(f"{COUNT}SELECT ?1;\n{LOST}{filler}SELECT 7")).stdout == "7\n"
    assert [len(row) for row in job.sim.rows] == [4, 200_000]


def test_a_parameter_that_is_lost_is_no_obstacle_to_scripts_that_do_not_use_it(job):
    Path("part.sql").write_text("SELECT 7;\n")
    error = job.stop(f"{COUNT}SELECT ?1;\n{LOST}.system true\n.read part.sql\n.read '|cat part.sql'\n")
    assert job.resume(error).stdout == "7\n7\n"


def test_a_script_that_another_program_has_changed_prevents_resuming(job):
    Path("part.sql").write_text("SELECT 1;\n")
    Path("change.sh").write_text("echo 'SELECT 1; SELECT 2;' > part.sql")
    error = job.stop(f".read part.sql\n.system sh change.sh\n{LOST}")
    job.check_refusal(error, 4, "part.sql has changed")


def test_the_middle_of_a_transaction_is_refused(job):
    job.stop(f"SELECT 1;\n{LOST}")
    done = job.run("--resume-from", "3")
    assert (done.code, done.stderr, job.sim.rows) == (7, Facts("inside a transaction", "statement 2"), [])


@pytest.mark.parametrize(("first_line", "options"), [("SELECT 1;", ["--keep-going"]), (".bail off", [])])
def test_a_run_that_has_gone_on_is_not_resumed(job, first_line, options):
    error = job.stop(f"{first_line}\n{LOST}INSERT INTO t VALUES (random());\n", *options)
    assert "later statements" in error["advice"]
    job.check_refusal(error, 2, "would run twice", *options)
    assert len(job.sim.rows) == 1


def test_a_run_that_stops_can_be_resumed_although_an_earlier_one_has_gone_on(job):
    script = f"SELECT 1;\n{LOST}INSERT INTO t VALUES (random());\n"
    job.stop(script, "--keep-going")
    job.resume(job.stop(script))


def test_an_interrupt_stops_a_run_that_keeps_going_and_it_is_resumed(job):
    job.resume(job.stop(f"INSERT INTO t VALUES (1);\n{LOST}", "--keep-going", fault=CTRL_C))
    assert job.sim.rows == [1, "lost"]


# --transaction --exactly-once.


@pytest.mark.parametrize(
    ("before", "within", "is_run_again"),
    [
        ("", '.parameter set ?1 "1 + 1"\n.mode csv\n.system echo 1 >> log\n.print x', True),
        (COUNT, "", True),
        ("", ".read part.sql\n.read '|cat part.sql'", True),
        ("", "PRAGMA cache_size=900;", True),
        ("", ".parameter set ?1 last_insert_rowid()", False),
        ("", COUNT, False),
        ("", ".read '|sh -c true'", False),
        ("", "PRAGMA case_sensitive_like=ON;", False),
        ("", ".tables", False),
        ("", ".new", False),
    ],
)
def test_the_list_decides_whether_a_transaction_is_run_again(job, new_command, before, within, is_run_again):
    Path("part.sql").write_text("UPDATE t SET a = a;\n")
    Path("job.sql").write_text(f"{before}INSERT INTO t VALUES (1);\n{within}\nINSERT INTO t VALUES ('lost');\n")
    job.sim.fail("'lost'", NOT_LEADER)
    done = job.run("--transaction", "--exactly-once")
    assert (done.code, job.sim.rows) == ((0, [1, "lost"]) if is_run_again else (4, [])), done
    assert files().get("log", b"1\n") == b"1\n"


def test_a_second_attempt_does_not_repeat_the_pragmas_of_another_database(job):
    other = job.sim.connect("other")
    other.execute("CREATE TABLE t (a)")
    script = "PRAGMA case_sensitive_like=ON;\n.use other\nINSERT INTO t VALUES ('a' LIKE 'A');\n"
    Path("job.sql").write_text(f"{script}INSERT INTO t VALUES ('lost');\n")
    job.sim.fail("'lost'", NOT_LEADER)
    assert job.run("--transaction", "--exactly-once").code == 0
    assert other.execute("SELECT a FROM t").fetchall() == [(1,), ("lost",)]
