"""What a user has learnt on one command holds for all, and each corrected command does what was meant."""

import gzip
import json
import re
import shlex
import sqlite3
import zipfile
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS
from tests.cli.program import within

# For each command with an argument DATABASE: a line without it, and a part of what it prints.
WITHOUT_DATABASE = {
    "backup": ("backup copy.db", "KB of {database} from"),
    "compare": ("compare", "{database}"),
    "dump": ("dump {node}", "{database}-wal"),
    "export": ("export books", "1,Emma"),
    "health": ("health --write", "green"),
    "import": ("import people.csv", "1 row imported into people"),
    "sessions": ("sessions --expire 1", "0 sessions removed"),
    "size": ("size", "books|table"),
    "sql": ("sql 'SELECT title FROM books'", "Emma"),
    "undrain": ("undrain {node} --dry-run", "3 voters"),
}
# `restore` must be told what it replaces, and `history` shows all databases.
NO_DEFAULT_DATABASE = {"restore", "history"}

# For each dot-command that takes a file: its input, and the file that it makes in the home directory, if any.
WITH_TILDE = {
    "backup": (".backup ~/made", "made"),
    "excel": (".excel ~/made\nSELECT 1;", "made"),
    "import": (".import --csv ~/people.csv people", ""),
    "log": (".log ~/made", "made"),
    "once": (".once ~/made\nSELECT 1;", "made"),
    "output": (".output ~/made\nSELECT 1;", "made"),
    "read": (".read ~/script.sql", ""),
    "restore": (".backup copy.db\n.restore --force --dry-run ~/copy.db", ""),
}


@pytest.fixture
def run(cluster, database, tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in "XDG_STATE_HOME", "XDG_CACHE_HOME":  # `compare` must not know the databases of other tests
        monkeypatch.setenv(name, str(tmp_path_factory.mktemp("state")))
    Path("people.csv").write_text("id,name\n1,Ada\n")

    def run(line, **more):
        line = line.format(database=database, node=cluster.addresses[0])
        variables = {"DQSHELL_SERVERS": cluster.addresses[0], "DQSHELL_DATABASE": database, **more}
        return within(*shlex.split(line), **variables)

    assert run("""{database} "CREATE TABLE books (id, title); INSERT INTO books VALUES (1, 'Emma')" """).code == 0
    return run


def taking(kind):
    """The commands that have such an argument."""
    return [name for name, entry in COMMANDS.items() if kind in re.findall(r"\w+", entry.load().arguments)]


def flags_of(name):
    return {flag for option in COMMANDS[name].load().options for flag in option.opts}


def suggested(done, code=2):
    assert done.code == code, done
    return re.findall(r"(?:: |^ +)dqshell (.*)$", done.stderr, re.MULTILINE)


def books_in(path):
    with closing(sqlite3.connect(path)) as file:
        return file.execute("SELECT title FROM books").fetchall()


# The whole catalog.


@pytest.mark.parametrize("name", sorted(set(taking("DATABASE")) - NO_DEFAULT_DATABASE))
def test_the_configured_database_counts(name, run, cluster, database):
    line, expected = WITHOUT_DATABASE[name]
    done = run(line)
    assert done.code == 0, done
    assert expected.format(database=database, node=cluster.addresses[0]) in done.stdout + done.stderr


@pytest.mark.parametrize("name", taking("TABLE"))
def test_a_table_can_be_named_by_its_option(name):
    assert "--table" in flags_of(name)


@pytest.mark.parametrize("name", sorted(set(taking("DIR")) - {"recover"}))  # it changes the directories
def test_a_directory_can_be_named_by_its_option(name):
    assert "--directory" in flags_of(name)


@pytest.mark.parametrize("name", WITHOUT_DATABASE)
def test_the_servers_can_be_a_file(name, run, cluster):
    Path("cluster.yaml").write_text("".join(f"- Address: {address}\n" for address in cluster.addresses))
    done = run(f"-s cluster.yaml {WITHOUT_DATABASE[name][0]}", DQSHELL_SERVERS="")
    assert done.code == 0, done


@pytest.mark.parametrize("name", [name for name, command in DOT_COMMANDS.items() if "FILE" in command.arguments])
def test_a_dot_command_expands_the_tilde(name, run, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    Path("script.sql").write_text("SELECT 1;\n")
    script, made = WITH_TILDE[name]
    done = run("sql", stdin=f"{script}\n", HOME=str(tmp_path))
    assert done.code == 0, done
    assert not made or Path(made).exists()


# Lists of arguments that could be read in two ways.


@pytest.mark.parametrize("name", ["backup", "dump", "export", "import", "restore"])
def test_the_name_of_the_database_alone_is_an_error(name, run, tmp_path):
    assert run(f"{name} {{database}}").code == 2
    assert [path.name for path in tmp_path.iterdir()] == ["people.csv"]


def test_another_known_database_is_not_taken_for_a_file(run, database, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    assert run("{database} 'SELECT * FROM books'", DQSHELL_DATABASE="", DQSHELL_CREATE="").code == 0
    line, _ = suggested(run("backup {database}", DQSHELL_DATABASE="other"))
    assert run(line, DQSHELL_DATABASE="other").code == 0
    assert books_in(f"{database}.db") == [("Emma",)]


@pytest.mark.parametrize("words", ["books", "--table books", "--query 'SELECT * FROM books'"])
def test_export_prefers_the_database_that_is_named(words, run):
    assert run(f"export {words} -o short.csv").code == 0
    assert run(f"export {{database}} {words} -o long.csv", DQSHELL_DATABASE="other").code == 0
    assert Path("short.csv").read_text() == Path("long.csv").read_text() == "1,Emma\n"


def test_a_directory_is_read_without_a_cluster(run, fresh_cluster):
    [node] = fresh_cluster(1).nodes
    assert run(""" "CREATE TABLE books AS SELECT 'Emma' AS title" """, DQSHELL_SERVERS=node.address).code == 0
    for line in (f"archive --directory {node.home} kept", "archive --status --directory kept"):
        assert run(line, DQSHELL_SERVERS="").code == 0
    assert run(f"archive --directory {node.home}").code == 2
    assert run("backup copy.db --directory kept", DQSHELL_SERVERS="").code == 0
    assert books_in("copy.db") == [("Emma",)]
    assert "books|table" in run("size --directory kept", DQSHELL_SERVERS="").stdout


def test_each_backup_into_a_folder_gets_its_own_name(run, database):
    Path("copies").mkdir()
    paths = [json.loads(run("backup copies -f json").stdout)[0]["file"] for _ in range(3)]
    assert re.fullmatch(rf"copies/{database}-\d{{8}}T\d{{6}}Z\.db", paths[0])
    assert sorted(set(paths)) == paths
    assert all(books_in(path) == [("Emma",)] for path in paths)


def test_import_adds_only_to_a_table_that_is_named(run):
    Path("People.csv.gz").write_bytes(gzip.compress(b"Bob;2\n"))
    assert "the table people was created" in run("import people.csv").stderr
    [line] = suggested(run("import People.csv.gz --columns name,id"))
    assert run("export people").stdout == "1,Ada\n"
    assert run(line).code == 0
    assert run("export people").stdout == "1,Ada\n2,Bob\n"
    assert run("import people.csv People.csv.gz").first == "error: only one file can be imported at a time"
    assert run("import -", stdin="a\n1\n").first.startswith("error: name the table with --table")


def test_import_takes_the_table_before_a_pipe_or_a_missing_file(run, database):
    assert run(f"import {database} guests - -H", stdin="id,name\n7,Eve\n").code == 0
    assert run("export guests").stdout == "7,Eve\n"
    assert run(f"import {database} guests mistyped.csv").first.startswith("error: cannot open mistyped.csv")


def test_the_first_command_for_a_table_before_a_pipe_creates_no_database(run):
    into_table, _ = suggested(run("import guests - -H", stdin="id,name\n7,Eve\n"))
    assert run(into_table, stdin="id,name\n7,Eve\n").code == 0
    assert run("export guests").stdout == "7,Eve\n"


# Corrected commands.


@pytest.mark.parametrize(
    ("words", "table"),
    [("staff people.csv", "staff"), ("people.csv {database}", "people")],
)
def test_a_corrected_import_fills_the_table_that_was_meant(words, table, run):
    line, *_ = suggested(run(f"import {words}"))
    assert run(line).code == 0
    assert run(f"export {table}").stdout == "1,Ada\n"


@pytest.mark.parametrize("words", ["people.csv staff", "staff people.csv"])
def test_the_table_of_an_import_may_follow_the_database(words, run):
    assert run(f"import {{database}} {words}").code == 0
    assert run("import {database} people.csv people.csv").code == 2
    assert run("export staff").stdout == "1,Ada\n"


@pytest.mark.parametrize("option", ["--json", "-o json", "--output json"])
def test_a_format_may_be_spelled_as_in_other_tools(option, run):
    assert json.loads(run(f"{option} 'SELECT title FROM books'").stdout) == [{"title": "Emma"}]
    assert len(json.loads(run(f"nodes {option}").stdout)) == 3


def test_seconds_may_have_a_unit(run):
    shown = run("config --wait 2m --timeout 1.5s").stdout
    assert ("|wait|120|" in shown, "|timeout|1.5|" in shown) == (True, True)
    assert run("config --wait 500ms").code == 2


@pytest.mark.parametrize(
    "line",
    [
        "'my copy.db' 'SELECT title FROM books'",
        "-s {servers} './my copy.db' 'SELECT title FROM books'",
        "export './my copy.db' books",
    ],
)
def test_a_file_that_was_taken_for_a_database_is_read_as_the_hint_says(run, servers, line):
    assert run("backup 'my copy.db'").code == 0
    [name] = re.findall(r"`dqshell (.+)`", run(line.format(servers=servers), DQSHELL_CREATE="").stderr)
    assert run(f"{name} 'SELECT title FROM books'").stdout == "Emma\n"


def test_the_path_of_a_file_never_becomes_the_name_of_a_database(run):
    assert run("backup copy.db").code == run("export books -H -o books.csv").code == 0
    done = run("import ./copy.db books.csv more -H", DQSHELL_CREATE="")
    assert (done.code, "./copy.db is a file" in done.stderr) == (7, True)


def test_the_option_of_psql_makes_one_transaction(run):
    assert run("-1 'DELETE FROM books; SELECT nope'").code == 1
    assert run("export books").stdout == "1,Emma\n"


def test_one_table_comes_back_as_the_help_of_restore_says(run):
    assert run("backup library.db").code == run("'DROP TABLE books'").code == 0
    [line] = re.findall(r"dqshell (restore .* --table books)", run("restore --help").stdout)
    assert run(line.replace(" library ", " {database} ")).code == 0
    assert run("export books").stdout == "1,Emma\n"


@pytest.mark.parametrize("words", ["books", "--table books", "{database} books", "{database} --table books"])
def test_the_file_of_an_export_may_come_last(words, run):
    assert run(f"export {words} out.csv -H").code == 0
    assert Path("out.csv").read_text() == "id,title\n1,Emma\n"


@pytest.mark.parametrize("words", ["copy.db", "{database} copy.db"])
def test_a_corrected_restore_keeps_its_options(words, run):
    assert run("backup copy.db").code == run("'DELETE FROM books'").code == 0
    for option, rows in (("--dry-run", ""), ("--yes", "1,Emma\n")):
        [line] = suggested(run(f"restore --force {option} {words}"))
        assert run(line).code == 0
        assert run("export books").stdout == rows


@pytest.mark.parametrize("words", ["", "{database}", "{database} out.sql"])
def test_dump_points_to_the_other_copies(words, run, database):
    as_sql, as_file = suggested(run(f"dump {words}"))
    assert "INSERT INTO books VALUES(1,'Emma');" in run(as_sql).stdout
    assert run(as_file).code == 0
    assert books_in(f"{database}.db") == [("Emma",)]


# Files that are not what a command expects.


@pytest.mark.parametrize("file", ["out.json", "out.jsonl", "out.csv", "out.tsv", "out.csv.gz"])
def test_a_script_refuses_a_file_that_it_would_misread(file, run):
    assert run(f"export books -H -o {file}").code == 0
    assert run(f"'.import {file} raw'").first.startswith(f"error: {file} ")
    assert run(f"'.import -H {file} copy' 'SELECT id, title FROM copy'").stdout == "1|Emma\n"


def test_a_script_that_reads_what_it_means_is_not_warned(run):
    assert run("export books -o out.jsonl").code == 0
    done = run("'CREATE TABLE raw (line)' '.import out.jsonl raw' '.import --csv people.csv people'")
    assert (done.code, done.stderr) == (0, "")


@pytest.mark.parametrize("command", ["backup", "export books -o"])
def test_a_zip_file_may_have_a_name_in_latin_1(command, run):
    assert run(f"{command} m\udce4rz.zip").code == 0
    with zipfile.ZipFile("m\udce4rz.zip") as file:
        assert b"Emma" in file.read("m\ufffdrz")


@pytest.mark.parametrize(
    ("content", "expected"),
    [(b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "password"), (b"<html>", "web page"), (b"a,b\n", "-f csv")],
)
def test_a_workbook_that_cannot_be_read_is_explained(content, expected, run):
    Path("book.xlsx").write_bytes(content)
    done = run("import book.xlsx")
    assert done.code == 2
    assert expected in done.stderr


def test_an_encrypted_backup_is_explained(run):
    assert run("backup copy.zip").code == 0
    data = bytearray(Path("copy.zip").read_bytes())
    data[data.rindex(b"PK\x01\x02") + 8] |= 1  # the flag in the central directory
    Path("secret.zip").write_bytes(data)
    assert run("restore secret.zip {database}").first.endswith("it is encrypted with a password")
