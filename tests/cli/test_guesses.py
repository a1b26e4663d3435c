"""What people guess gets an error with a hint, and creates no database."""

import shlex
import subprocess

import pytest

from tests.addresses import NOBODY
from tests.cli.program import command, surroundings, within
from tests.facts import Facts
from tests.limits import LIMIT


@pytest.fixture
def run(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))

    def run(line, stdin="", **more):
        words = shlex.split(line.replace("DB", database).replace("NODE", cluster.addresses[0]))
        return within(*words, stdin=stdin, DQSHELL_SERVERS=cluster.addresses[0], XDG_STATE_HOME=str(tmp_path), **more)

    assert run("--yes DB 'CREATE TABLE books (title)'", DQSHELL_CREATE="").code == 0  # so the name is remembered
    return run


@pytest.mark.parametrize("word", [".move", ".rename", ".revoke", ".reset"])
def test_another_word_is_not_taken_for_a_dangerous_dot_command(word):
    hint = within("-s", NOBODY, "shop", word).stderr.split("hint: ")[1]
    assert (".remove" in hint, ".restore" in hint) == (False, False)


def test_help_shows_no_empty_default():
    assert '""' not in within("import", "--help").stdout


@pytest.mark.slow
@pytest.mark.parametrize(("word", "meant"), [("tables", ".tables"), ("version", "--version"), ("xDB", "test")])
def test_a_word_that_is_no_database_is_an_error_without_any_input(word, meant, run):
    assert run("DB 'SELECT * FROM books'", DQSHELL_CREATE="").code == 0  # from now on, its name is known here
    done = run(word)
    assert done.code == 2
    assert meant in done.stderr.partition("hint: ")[2]


@pytest.mark.slow
@pytest.mark.parametrize("stdin", ["", "\n"])
def test_an_unknown_word_without_sql_is_an_error(run, stdin):
    done = run("quite_another", stdin)
    assert (done.code, done.first) == (2, Facts("'quite_another'", "neither a command nor a database"))
    assert run("sql quite_another", stdin).code == 0
    assert run("DB", stdin).code == 0


@pytest.mark.slow
def test_a_migration_without_statements_succeeds_on_a_new_database(run, cluster, tmp_path):
    (tmp_path / "empty.sql").touch()
    for line in "--read empty.sql", "-e '-- nothing'", "-e ''", "--transaction":
        assert run(f"store {line}").code == 0, "this name resembles the command restore"
    assert run("quite_another '/* nothing */'").code == 0
    assert run("quite_another", "-- nothing\n").code == 0
    assert run("haelth", "-- nothing\n").code == 2, "no other test may create this database"
    with (tmp_path / "empty.sql").open() as empty:
        words = command("-s", cluster.addresses[0], "quite_another")
        subprocess.run(words, stdin=empty, env=surroundings(), check=True, timeout=LIMIT)


def test_an_unknown_word_without_sql_fails_if_no_node_answers():
    assert within("-s", NOBODY, "--wait", "0", "quite_another").code == 3


@pytest.mark.parametrize("phrase", ["describe", "desc", "show columns from", "show create table", "show index from"])
def test_the_description_of_a_missing_table_is_an_error(phrase, run):
    done = run(f"DB '{phrase} book'")
    assert (done.code, done.stderr) == (1, Facts("no such table: book", "Did you mean books?"))
    assert run(f"DB '{phrase} books'").code == 0


@pytest.mark.parametrize(
    ("sql", "name"),
    [
        ("SELECT titel FROM books", "title"),
        ("SELECT b.titel FROM Books b", "title"),
        ("SELECT 1 FROM book", "books"),
        ("INSERT INTO books (titel) VALUES (1)", "title"),
    ],
)
def test_a_mistyped_name_gets_the_nearest_one(sql, name, run):
    assert run(f"DB '{sql}'").stderr.endswith(f"hint: Did you mean {name}?\n")


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("DB 'SELECT * FROM books WHERE title ILIKE 1'", "LIKE ignores the case"),
        ("DB 'SELECT title::text FROM books'", "CAST("),
        ("DB 'SELECT NOW()'", "datetime('now')"),
        ("DB 'CREATE DATABASE other'", "run a CREATE TABLE"),
        ("DB 'SELECT * FROM information_schema.tables'", ".tables"),
        ("DB 'SELECT $1'", "--param '$1=VALUE'"),
        ("DB -o out.txt 'SELECT 1'", "`export`"),
        ("DB .undo", "history"),
        ("export DB 'select * from books'", "--query"),
    ],
)
def test_a_habit_from_another_database_gets_a_hint(line, hint, run):
    assert hint in run(line).stderr.partition("hint: ")[2]


@pytest.mark.servers(since="1.18.3")
def test_a_refusal_of_the_server_is_not_taken_for_a_missing_privilege(run):
    assert run("DB \"ATTACH 'other.db' AS other\"").stderr == Facts("not authorized", "No privilege is missing")


def test_a_command_of_the_command_line_is_known_at_the_prompt(run):
    assert "`dqshell export` is a command for your system's shell" in run("DB .export").stderr


def test_a_script_that_fails_in_a_transaction_has_one_error(run):
    done = run("-q DB", "BEGIN;\nINSERT INTO books VALUES (1);\nINSERT INTO nope VALUES (1);\nCOMMIT;\n")
    assert (done.code, done.stderr.count("error:")) == (1, 1)
    assert "rolled back" in done.stderr
    assert run("DB 'SELECT count(*) FROM books'").stdout == "0\n"


def test_a_wrong_option_beside_help_is_a_plain_error():
    done = within("nodes", "--tsv", "-h")
    assert (done.code, done.stdout, done.first) == (2, "", "error: dqshell nodes has no option --tsv")
