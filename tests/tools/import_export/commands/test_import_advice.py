"""The arguments of import and export mean the same everywhere, and their advice damages no data."""

import shlex
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.cli.test_short_forms import run, suggested
from tests.facts import Facts

__all__ = ["run"]


def test_a_file_and_a_table_go_to_the_configured_database(run):
    Path("staff").mkdir()
    Path("plain").write_text("2,Bob\n")
    for file in "people.csv", "plain", "-":
        assert run(f"import {file} staff", stdin="3,Cy\n").code == 0
        assert run(f"import {file} staff", DQSHELL_DATABASE="").code == 2
    assert run("import people.csv mistyped.csv").code == 2
    assert run("export staff").stdout == "1,Ada\n2,Bob\n3,Cy\n"


@pytest.mark.parametrize("files", ["a.csv b.csv", "a.csv.gz b.tsv", "a.txt b.txt", "part-1 part-2"])
def test_the_first_of_two_files_does_not_become_a_database(run, files):
    for file in files.split():
        Path(file).write_text("2,Ulysses\n")
    assert run(f"import {files} books").code == run(f"import {files} --table books", DQSHELL_DATABASE="").code == 2
    [line] = suggested(run(f"import {files} --table books"))
    assert (run(line).code, run("export books").stdout) == (0, "1,Emma\n2,Ulysses\n")


def test_a_database_may_have_the_name_of_a_file(run, database):
    Path(database).touch()
    assert run("import {database} people.csv", DQSHELL_DATABASE="").code == 0


@pytest.mark.parametrize("is_known", [False, True])
def test_a_table_with_the_name_of_a_file_is_exported_in_any_home(run, monkeypatch, is_known):
    monkeypatch.setattr("dqshell.driver.routing.cluster_cache.Databases.has_anywhere", lambda *_: is_known)
    assert run("import people.csv --table sales.csv").code == 0
    assert run("export {database} sales.csv", DQSHELL_DATABASE="").stdout == "1,Ada\n"
    assert (run("export books out.csv").code, Path("out.csv").read_text()) == (0, "1,Emma\n")
    done = run("export {database} sales.csv -f csv", DQSHELL_DATABASE="other", DQSHELL_CREATE="")
    assert (done.code, done.first, Path("sales.csv").exists()) == (1, Facts("there is no database", "other"), False)
    assert run("export {database} --table sales.csv", DQSHELL_DATABASE="other").stdout.split() == ["1,Ada"]


@pytest.mark.parametrize("words", ["books", "--table books", "{database}"])
def test_a_word_that_was_meant_as_a_file_gets_its_option(run, database, words):
    [line] = suggested(run(f"export {words} out.csv", DQSHELL_DATABASE="", DQSHELL_CREATE=""))
    assert run(line.replace("DATABASE", database).replace("TABLE", "books"), DQSHELL_DATABASE="").code == 0
    assert Path("out.csv").read_text() == "1,Emma\n"


def test_the_header_of_a_spreadsheet_swaps_no_fields_in_an_update(run):
    assert run("'CREATE TABLE staff(email PRIMARY KEY, first_name, last_name)'").code == 0
    line = "import - staff --on-conflict update"
    assert run(line, stdin="a@x,Ann,Lee\n").code == 0
    for header, code, name in ("Email,Surname,Given name", 2, "Ann"), ("E-mail,Last Name,First Name", 0, "Anna"):
        done = run(line, stdin=f"{header}\na@x,Lee,Anna\n")
        assert (done.code, run("export staff").stdout) == (code, f"a@x,{name},Lee\n")


def test_the_hint_does_not_choose_between_two_similar_columns(run):
    assert run("'CREATE TABLE sales(id PRIMARY KEY, margin, [margin %])'").code == 0
    for header, names in ("id,Margin ($)", "id,COLUMN"), ("No,margin %,margin", "'id,margin %,margin'"):
        assert run("import - sales --on-conflict update", stdin=f"{header}\n").stderr.endswith(f" {names}\n")


def test_the_example_for_all_or_nothing_leaves_no_row_of_a_bad_file(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    [example] = [line for line in within("import", "--help").stdout.splitlines() if '".import' in line]
    dqshell = "-s", cluster.addresses[0], database
    assert within(*dqshell, "CREATE TABLE books(id INT, stock INT CHECK (stock >= 0))").code == 0
    for stock, code, rows in (-1, 1, "0\n"), (1, 0, "3\n"):
        (tmp_path / "books.csv").write_text(f"id,stock\n1,5\n2,{stock}\n3,5\n")
        assert within(*dqshell, *shlex.split(example)[2:]).code == code
        assert within(*dqshell, "SELECT count(*) FROM books").stdout == rows


@pytest.mark.parametrize("records", ['3,"x\n5,6\n7,8\n', '3,"x\n5,"6",7\n'])
def test_leaving_out_a_line_is_not_offered_if_more_lines_would_go(run, records):
    done = run("import - books -H", stdin=f"id,title\n1,2\n{records}")
    assert (done.code, done.stderr) == (1, Facts("Correct line 3", "--skip 1"))
    assert "leave out" not in done.stderr


def test_a_skipped_record_with_an_open_quote_is_said_to_be_the_rest_of_the_file(run):
    said = run("import - books --on-error skip", stdin='1,2\n3,"x\n5,6\n').stderr
    assert said == Facts("line 2 is skipped", "the rest of the file")


@pytest.mark.parametrize("line", ["import t.csv books", "'.import --csv t.csv books'"])
def test_a_stray_quote_that_would_merge_lines_is_named_with_them(run, line):
    Path("t.csv").write_text('a,b\nc,"5 inch\nd,e\nf,"i"\ng,h\n')
    done = run(line)
    assert (done.code, done.stderr) == (1, Facts("lines 2 to 4", "stray quote"))
    assert "inch" not in run("export books").stdout
    Path("t.csv").write_text('a,5" disk\nc,"two\r\n""lines"""\r\n\ng,"h\ni"')
    assert run(line).code == 0
