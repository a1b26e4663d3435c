"""`restore --table` changes the chosen tables and nothing else. SQLite judges a backup that is made afterwards."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.applications.kine_dangers import COLUMNS
from dqshell.errors.classes import Cancelled, NoLeader
from dqshell.tools.backups import restore
from dqshell.tools.backups.by_table.table_restore import TableLoader
from tests.cli.program import within
from tests.facts import Facts
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.member_tables import CERTIFICATES, COMMON
from tests.tools.backups.test_every_backup import commands_in
from tests.tools.backups.test_restore import leader_of, make

LIBRARY = """
    CREATE TABLE books (id INTEGER PRIMARY KEY AUTOINCREMENT, title TEXT);
    CREATE TABLE loans (book REFERENCES Books ON DELETE CASCADE);
    CREATE TABLE audit (what);
    INSERT INTO books VALUES (1, 'Emma'), (2, 'Solaris'), (9, 'gone'); DELETE FROM books WHERE id = 9;
    INSERT INTO loans (rowid, book) VALUES (5, 1), (7, '2'), (8, NULL);
    CREATE UNIQUE INDEX by_title ON books (title);
    CREATE TRIGGER added AFTER INSERT ON BOOKS BEGIN INSERT INTO audit VALUES ('added'); END;
    CREATE TRIGGER books AFTER DELETE ON books BEGIN INSERT INTO audit VALUES ('deleted'); END;
    CREATE VIEW titles AS SELECT title FROM books;"""


class Database:
    """A database that begins with the content of saved.db."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name

    def dqshell(self, *words):
        return within("-s", ",".join(self.cluster.addresses), *words)

    def begin(self, script):
        make(Path("saved.db"), f"PRAGMA synchronous=OFF; {script}")
        assert self.restore().code == 0

    def change(self, sql):
        done = self.dqshell("--yes", self.name, sql)
        assert done.code == 0, done

    def restore(self, *tables, options=("--force", "--yes"), file="saved.db"):
        return self.dqshell("restore", *options, *(f"--table={table}" for table in tables), file, self.name)

    def everything(self):
        for path in Path().glob("now.db*"):
            path.unlink()
        assert self.dqshell("backup", self.name, "now.db").code == 0
        return in_file("now.db")


def in_file(path):
    """As `everything_in`, but SQLite's own tables are without rowids."""
    found = everything_in(Path(path))
    with closing(sqlite3.connect(path)) as file:
        has_counters = found.pop("rows of sqlite_sequence", None)
        found["counters"] = dict(file.execute("SELECT * FROM sqlite_sequence")) if has_counters else {}
        if found.pop("rows of sqlite_stat1", None):
            found["statistics"] = file.execute("SELECT * FROM sqlite_stat1 ORDER BY 1, 2").fetchall()
    return found


@pytest.fixture
def live(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Database(cluster, database)


@pytest.fixture(params=["at once", "in batches"])
def both_ways(request, monkeypatch):
    if request.param == "in batches":
        monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)


def test_a_dropped_table_comes_back_whole_and_its_emptied_child_is_named(live, both_ways):
    live.begin(LIBRARY)
    live.change("DROP TABLE books")
    done = live.restore("BOOKS", '"books"', options=())
    assert (done.code, done.stdout, done.stderr) == (
        0,
        Facts("missing", "2 rows"),
        Facts("cascaded to the table 'loans'"),
    )
    assert within(*commands_in(done.stderr)[0], "--yes").code == 0
    assert live.everything() == in_file("saved.db")


def test_an_existing_table_keeps_its_definition_and_its_counter(live, both_ways):
    live.begin(LIBRARY)
    live.change("""DROP INDEX by_title; CREATE INDEX newer ON books (title DESC); INSERT INTO books VALUES (20, 'new');
        UPDATE books SET title = ''; PRAGMA user_version = 7; ANALYZE""")
    before = live.everything()
    assert live.restore("books", options=["--yes"]).stderr == Facts("3 rows", "--force")
    assert live.restore("books", options=["--force"]).stderr == Facts("confirmation", "3 rows", "2 rows")
    [plan] = json.loads(live.restore("books", options=["--force", "--dry-run", "-f", "json"]).stdout)
    assert (plan["before"]["rows"], plan["after"]["rows"]) == ({"books": 3}, {"books": 2})
    assert live.everything() == before
    done = live.restore("books")
    assert (done.code, done.stderr) == (0, Facts("saved.db has the index 'by_title'", "copies only rows"))
    assert live.everything() == {**before, "rows of books": in_file("saved.db")["rows of books"]}


def test_the_command_in_a_refusal_restores_the_other_table_too(live):
    live.begin(LIBRARY)
    live.change("INSERT INTO books VALUES (3, 'new'); INSERT INTO loans VALUES (3); DELETE FROM books WHERE id = 1")
    before = live.everything()
    for table in "books", "loans":
        done = live.restore(table)
        assert (done.code, done.stderr) == (7, Facts("rows of the table 'loans'", "missing from the table 'books'"))
    assert live.everything() == before
    assert within(*commands_in(done.stderr)[0], "--yes").code == 0
    assert live.everything() == {**in_file("saved.db"), "rows of audit": before["rows of audit"]}


def test_that_command_names_all_tables_that_are_needed(live):
    live.begin("""CREATE TABLE people (id PRIMARY KEY); CREATE TABLE "order" (id PRIMARY KEY REFERENCES people);
        CREATE TABLE "order items" (id REFERENCES "order")""")
    live.change(";".join(f"INSERT INTO '{table}' VALUES (1)" for table in ("people", "order", "order items")))
    done = live.restore("people")
    assert (done.code, done.stderr) == (7, Facts("table 'order' would", "'order' and 'order items' too"))
    assert (within(*commands_in(done.stderr)[0], "--yes").code, live.everything()) == (0, in_file("saved.db"))


def test_the_dot_command_takes_tables_too(live):
    live.begin(LIBRARY)
    live.change("DELETE FROM books")
    audit = live.everything()["rows of audit"]
    live.change(".restore --force --table books --table loans saved.db")
    assert live.everything() == {**in_file("saved.db"), "rows of audit": audit}


def test_a_database_is_not_created_in_silence(live):
    make(Path("saved.db"), LIBRARY)
    assert live.restore("audit", options=["-q"]).stderr == Facts("warning", "no database", live.name)


def test_a_member_that_has_joined_since_does_not_lose_its_rows(live):
    join = "INSERT INTO nodes (name, address, schema) VALUES ('m{0}', 'm{0}.invalid:1', 66)"
    live.begin(f"{COMMON} {CERTIFICATES} {join.format(1)}")
    live.change(f"{join.format(2)}; INSERT INTO instances VALUES (1, 'c1', 2)")
    done = live.restore("instances")
    assert (done.code, done.stderr) == (7, Facts("m2", "would lose its rows"))
    live.change("DROP TABLE instances")
    done = live.restore("instances")
    assert (done.code, done.stderr) == (0, Facts("warning", "m2", "no rows"))


def test_what_dangled_before_is_no_obstacle(live):
    live.begin(f"{LIBRARY} INSERT INTO loans VALUES (66); CREATE TABLE odd (a REFERENCES loans (book))")
    live.change("PRAGMA foreign_keys=OFF; UPDATE loans SET book = 77 WHERE book = 66")
    assert [live.restore(table).code for table in ("books", "loans")] == [0, 0]
    assert live.everything() == in_file("saved.db")


@pytest.mark.parametrize(
    "sql", ["INSERT INTO books VALUES (3, 'new'); INSERT INTO loans VALUES (3)", "ALTER TABLE books ADD year"]
)
def test_what_a_program_does_during_the_question_is_noticed(live, both_ways, monkeypatch, sql):
    live.begin(LIBRARY)
    states = []

    def answer_late(*_):
        live.change(sql)
        states.append(live.everything())

    monkeypatch.setattr("dqshell.tools.backups.commands.restoring.confirm_for_database", answer_late)
    assert live.restore("books").code == 7
    assert [live.everything()] == states


def test_the_advice_for_a_taken_index_name_can_be_followed(live):
    live.begin("CREATE TABLE notes (a); CREATE INDEX ni ON notes (a)")
    live.change("ALTER TABLE notes RENAME TO moved")
    assert live.restore("notes").stderr == Facts("the index 'ni'", "create it under another name")
    live.change("DROP INDEX ni; CREATE INDEX mi ON moved (a)")
    assert live.restore("notes").code == 0


def test_what_cannot_be_right_is_refused_with_its_reason(live):
    plain = "wider", "retyped", "checked", "indexed", "renamed", "feeding", "content", "parent"
    live.begin(
        "".join(f"CREATE TABLE {name} (a TEXT); INSERT INTO {name} VALUES ('01'), ('01');" for name in plain)
        + f"""CREATE INDEX kept ON renamed (a);
        CREATE VIRTUAL TABLE words USING fts5 (a); CREATE VIEW shown AS SELECT rowid, a FROM content;
        CREATE VIRTUAL TABLE outside USING fts5 (a, content='shown');
        CREATE TRIGGER feed AFTER INSERT ON feeding BEGIN INSERT INTO words VALUES (new.a); END;
        {COMMON} {CERTIFICATES} INSERT INTO nodes (name, address, schema) VALUES ('m1', 'm1.invalid:1', 66)"""
    )
    live.change("""ALTER TABLE wider RENAME a TO year; ALTER TABLE renamed RENAME TO moved; DROP TABLE feeding;
        DROP TABLE retyped; CREATE TABLE retyped (a INTEGER); DROP TABLE checked;
        CREATE TABLE checked (a TEXT CHECK (a > '1')); DELETE FROM indexed; CREATE UNIQUE INDEX once ON indexed (a);
        UPDATE nodes SET id = 2; PRAGMA foreign_keys=OFF; INSERT INTO parent VALUES ('new');
        CREATE TABLE young (a REFERENCES parent (a)); INSERT INTO young VALUES ('new')""")
    before = live.everything()
    reasons = {
        "wider": "has 'year'; only saved.db has 'a'",
        "retyped": "'a' is INTEGER",
        "checked": "CHECK constraint",
        "indexed": "UNIQUE constraint",
        "renamed": "the index 'kept' on the table 'moved'",
        "parent": "has no table 'young'",
        "feeding": "supplies the data of the virtual table 'words'",
        "content": "supplies the data of the virtual table 'outside'",
        "words": "is a virtual table",
        "words_data": "part of the data",
        "nodes": "lock members out",
        "certificates": "lock members out",
        "schema": "cannot be restored alone",
        "instances": "the id of m1 has changed",
        "sqlite_sequence": "internal",
    }
    for table, reason in reasons.items():
        done = live.restore("projects", table)
        assert (done.code, done.stderr) == (7, Facts(reason)), table
    make(Path("k8s.db"), f"CREATE TABLE kine ({', '.join(COLUMNS)})")
    assert live.restore("kine", file="k8s.db").stderr == Facts("kube restore")
    for name, reason in ("shown", "has no table"), ("widr", "Did you mean wider"), ("wider,parent", "Repeat --table"):
        done = live.restore(name)
        assert (done.code, done.stderr) == (1, Facts(reason))
    assert live.everything() == before
    assert live.restore("projects").code == 0


def test_only_the_size_of_the_chosen_tables_counts(live, monkeypatch):
    live.begin(f"{LIBRARY} INSERT INTO audit VALUES (zeroblob(200000))")
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 100_000)
    monkeypatch.setattr(restore, "MAX_OLD_AND_NEW_BYTES", 300_000)
    assert live.restore("books", options=["--force", "--yes", "-f", "json"]).stdout == Facts("replace the rows")
    done = live.restore("audit")
    assert (done.code, done.stderr) == (7, Facts("grow", "replaces all other tables"))
    assert "delete" not in done.stderr
    assert (live.restore().code, live.everything()) == (0, in_file("saved.db"))
    live.change("PRAGMA foreign_keys=OFF; DELETE FROM audit")
    assert live.restore("audit", options=["--force", "--yes", "-f", "json"]).stdout == Facts("in batches")
    assert live.everything() == in_file("saved.db")


def test_an_interrupt_leaves_everything_as_it_was(live, both_ways, monkeypatch):
    def interrupt(*_):
        raise Cancelled("interrupted")

    live.begin(LIBRARY)
    live.change("UPDATE books SET title = id")
    before = live.everything()
    monkeypatch.setattr(TableLoader, "_finish_tables", interrupt)
    assert live.restore("books").code == 130
    assert live.everything() == before


def test_no_suggested_command_replaces_the_whole_database(live, monkeypatch):
    def lose_the_leader(*_):
        raise NoLeader("nobody leads")

    live.begin(LIBRARY)
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
    monkeypatch.setattr(TableLoader, "swap", lose_the_leader)
    for arguments in ["saved.db"], [live.name, "saved.db"], ["saved.db", live.name]:
        done = live.dqshell("restore", "--force", "--yes", "--table", "books", *arguments)
        assert "dqshell restore --force --table books" in done.stderr


@pytest.mark.slow
@pytest.mark.timing
def test_the_next_leader_gets_the_whole_transaction(fresh_cluster, both_ways, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    live = Database(fresh_cluster(), "library")
    live.begin(LIBRARY)
    live.change("UPDATE books SET title = id; DROP TABLE loans")
    finish, doomed = TableLoader._finish_tables, [leader_of(live.cluster)]

    def finish_and_kill(*arguments):
        finish(*arguments)
        if doomed:
            live.cluster.kill(doomed.pop())

    monkeypatch.setattr(TableLoader, "_finish_tables", finish_and_kill)
    assert (live.restore("books", "loans").code, doomed) == (0, [])
    assert live.everything() == in_file("saved.db")
