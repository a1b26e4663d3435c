"""An import of a bad file, or one that is cut off, says what is in the database, and how to go on."""

import re
import shlex
from pathlib import Path

import pytest

from dqshell.errors.classes import ANSWERS_NOTHING
from tests.cli.conftest import Program
from tests.driver.simulated import CTRL_C, IO_ERROR, LEADERSHIP_LOST, NOT_LEADER, SimulatedCluster
from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import zipped

ZIP = zipped(inside="a\n1\n")
FLAGS = ZIP.index(b"PK\1\2") + 8  # of the member; the lowest bit means that it is encrypted


@pytest.fixture(autouse=True)
def _in_an_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def has_table(sim: SimulatedCluster, name: str) -> bool:
    return bool(sim.sqlite.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [name]).fetchall())


@pytest.mark.parametrize(
    ("line", "fact"),
    [("5", "neither a JSON object nor an array"), ('{"a": 1, "a": 2}', "'a'"), ("[1, 2]", "1 value but found 2")],
)
def test_a_bad_line_of_json_is_named_and_can_be_left_out(on_sim: Program, sim, line: str, fact: str) -> None:
    Path("t.jsonl").write_text(f'{{"a": 1}}\n{line}\n{{"a": 3}}\n')
    done = on_sim("import", "db", "t.jsonl", "--table", "t")
    assert (done.code, done.stderr, sim.rows) == (1, Facts("line 2", fact, "`--on-error skip`"), [])
    assert (on_sim("import", "db", "t.jsonl", "--table", "t", "--on-error", "skip").code, sim.rows) == (1, [1, 3])


@pytest.mark.parametrize(
    ("data", "options", "fact"),
    [
        (b'[{"a": 1} {"a": 2}]', "-f json", "a comma or ] was expected"),
        (b'{"x": [{"a": 1}], "y": [{"a": 1}]}', "-f json --sheet z", "x, y"),
        (b"a\n1\n", "-f csv --quote ab", "expected one character"),
        (ZIP[:-9], "-f csv", "may be damaged"),
        (ZIP[:FLAGS] + b"\1" + ZIP[FLAGS + 1 :], "-f csv", "encrypted with a password"),
        (zipped(mimetype="", content=""), "-f csv", "save it as .xlsx or csv"),
    ],
    ids=["no comma", "no such key", "long quote", "cut zip", "encrypted zip", "ods"],
)
def test_a_file_that_cannot_be_read_changes_nothing(on_sim: Program, sim, data: bytes, options: str, fact: str) -> None:
    Path("file").write_bytes(data)
    done = on_sim("import", "db", "file", "--table", "t", *options.split())
    assert (done.code, done.stderr, sim.rows) == (2, Facts(fact), [])


def test_an_import_can_be_resumed_if_its_new_table_could_not_be_dropped_again(on_sim: Program, sim) -> None:
    Path("new.csv").write_text("a\n1\n")
    sim.fail('INSERT INTO "new"', IO_ERROR)
    sim.fail('DROP TABLE "new"', IO_ERROR)
    done = on_sim("import", "db", "new.csv", "--table", "new")
    assert (done.stderr, "dropped" in done.stderr) == (Facts("0 rows", "--skip 1"), False)
    assert on_sim("import", "db", "new.csv", "--table", "new", "--skip", "1").code == 0
    assert sim.sqlite.execute("SELECT a FROM new").fetchall() == [(1,)]


@pytest.mark.parametrize("runs", [False, True])
def test_dot_import_tells_both_ways_to_resume_if_the_table_may_exist(on_sim: Program, sim, runs: bool) -> None:
    Path("new.csv").write_text("a\n1\n")
    sim.fail("CREATE TABLE", LEADERSHIP_LOST.but(runs=runs))
    done = on_sim("db", ".import --csv new.csv new")
    assert (done.code, done.stderr) == (5, Facts("`--skip 1` if the table new exists", "`--skip 0` if it does not"))
    assert on_sim("db", f".import --csv --skip {int(has_table(sim, 'new'))} new.csv new").code == 0
    assert sim.sqlite.execute("SELECT a FROM new").fetchall() == [("1",)]


def test_dot_import_reads_rows_that_end_with_another_character(on_sim: Program, sim) -> None:
    Path("t.csv").write_text('a\nb;"c;d";"";e')
    assert on_sim("db", ".separator , ;", ".import t.csv t").code == 0
    assert sim.rows == ["a\nb", "c;d", "", "e"]
    assert on_sim("db", ".separator ; ;", ".import t.csv t").stderr == Facts("column separator cannot be ';'")


@pytest.mark.parametrize(("hint", "rows"), [(0, [1, 2, 3]), (1, [1, 3])])
@pytest.mark.parametrize(
    ("file", "text"), [("my new.jsonl", '{"a": 1}\n{"a": BAD}\n{"a": 3}\n'), ("my new.csv", "a\n1\nBAD\n3\n")]
)
def test_the_hint_resumes_an_import_into_a_table_named_after_the_file(on_sim: Program, sim, file, text, hint, rows):
    Path(file).write_text(text.replace("BAD", '"two"'))
    words = "import", "db", file, "--types", "a=numeric"
    options = re.findall("`(.*?)`", on_sim(*words).stderr.partition("hint:")[2])[hint]
    Path(file).write_text(text.replace("BAD", "2"))
    assert on_sim(*words, *shlex.split(options)).code == 0
    assert [a for (a,) in sim.sqlite.execute('SELECT a FROM "my new"')] == rows


@pytest.mark.parametrize(
    ("words", "statement", "fault", "hint"),
    [
        ("import db t.csv --table t -H", "INSERT INTO", NOT_LEADER, " Run the import again."),
        ("export db t", "SELECT", NOT_LEADER, " Run the command again when the cluster answers."),
        ("export db t", "SELECT", CTRL_C, f" {ANSWERS_NOTHING}"),
        ("db .dump", "SELECT", NOT_LEADER, " Run the command again when the cluster answers."),
    ],
)
def test_a_user_without_a_transaction_is_not_told_to_roll_back(on_sim, sim, monkeypatch, words, statement, fault, hint):
    def fault_for(request: str) -> object:
        is_in_transaction = any(one.database and one.database.in_transaction for one in sim.streams)
        return fault if is_in_transaction and statement in request and "EXPLAIN" not in request else None

    sim.sqlite.execute("INSERT INTO t VALUES (0)")
    Path("t.csv").write_text("a\n1\n")
    monkeypatch.setattr(sim, "fault_for", fault_for)
    said = on_sim(*words.split()).stderr
    is_import = words.startswith("import")
    outcome = Facts("the transaction is lost" if is_import else "export did not finish")
    assert (said, said.partition("hint:")[2].rstrip()) == (outcome, hint)
    assert is_import or "applied" not in said
