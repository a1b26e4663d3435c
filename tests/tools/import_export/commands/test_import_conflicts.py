"""`import --on-conflict` updates or skips the rows that exist, and counts the new ones."""

import json
import re
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from dqshell.driver import Connection
from tests.cli.program import within
from tests.driver.simulated import CRASH, FROZEN, LEADERSHIP_LOST, NOT_LEADER
from tests.facts import Facts

PEOPLE = """
    CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, mail TEXT UNIQUE {0}, name NOT NULL {0}, age DEFAULT 7);
    INSERT INTO t VALUES (1, 'a', 'Ada', 36), (2, 'b', 'Bob', 50)"""
ADA, BOB = "1|a|Ada|36", "2|b|Bob|50"


@pytest.fixture(autouse=True)
def _in_an_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def sql(cluster, database):
    def sql(text="SELECT * FROM t"):
        done = within("-s", cluster.addresses[0], database, text)
        assert done.code == 0, done
        return done.stdout.splitlines()

    return sql


@pytest.fixture
def load(cluster, database):
    def load(lines, action="update", *options):
        file = Path("t.jsonl" if lines.startswith("{") else "t.csv")
        file.write_text(lines.replace(" ", "\n") + "\n")
        on_conflict = ["--on-conflict", action] if action else []
        return within("-s", cluster.addresses[0], "import", database, file.name, "t", "-H", *on_conflict, *options)

    return load


def test_only_the_columns_of_the_file_are_set_and_only_the_fitting_triggers_fire(sql, load):
    sql(PEOPLE.format("") + "; CREATE TABLE log(event)")
    for event in "INSERT", "UPDATE", "DELETE":
        sql(f"CREATE TRIGGER on_{event} BEFORE {event} ON t BEGIN INSERT INTO log VALUES ('{event}'); END")
    assert load("id,age 1,37").stderr == Facts("0 new", "1 updated")
    assert load("id,mail,name ,b,Bo ,c,C ,c,Cy").stderr == Facts("1 new", "2 updated")
    assert load("id 1 2").stderr == Facts("0 new", "2 already there")
    assert sql() == ["1|a|Ada|37", "2|b|Bo|50", "3|c|Cy|7"]
    assert sql("SELECT * FROM log") == ["UPDATE", "UPDATE", "INSERT", "UPDATE"]
    assert sql("SELECT name FROM sqlite_master WHERE name LIKE 'dqshell%'") == []


@pytest.mark.parametrize("clause", ["", "ON CONFLICT FAIL"])
def test_new_rows_before_the_first_duplicate_count_once(sql, load, clause):
    sql(PEOPLE.format(clause))
    new = " ".join(f",m{number},N" for number in range(200))
    assert load(f"id,mail,name {new} ,a,A ,c,C").stderr == Facts("201 new", "1 updated")
    assert load("id,mail,name ,d,D 999,a,A", "ignore").stderr == Facts("1 new", "1 already there")
    assert sql("SELECT count(*), max(id) FROM t") == ["204|204"]


def test_many_untyped_numbers_cost_the_server_no_needless_compiling(sql, load, monkeypatch):
    names = ",".join(f"c{number}" for number in range(150))
    lines = [",".join([str(row)] * 151) for row in range(5)]
    sql(f"CREATE TABLE t(id INTEGER PRIMARY KEY, {names}); INSERT INTO t VALUES ({'),('.join(lines[:4])})")
    lines[2] += "x"
    compiled, send = [], Connection.exec

    def watched(connection, text, *arguments, **options):
        compiled.append(text)
        return send(connection, text, *arguments, **options)

    monkeypatch.setattr(Connection, "exec", watched)
    assert load(" ".join([f"id,{names}", *lines])).stderr == Facts("1 new", "4 updated")
    assert sql("SELECT quote(c149) FROM t") == ["0", "1", "'2x'", "3", "4"]
    assert not any(re.search(r"INSERT INTO dqshell_incoming[_\d]+ ", text) for text in compiled)


def test_digits_find_an_integer_in_a_key_without_a_type(sql, load):
    sql("CREATE TABLE t(id PRIMARY KEY, x); INSERT INTO t VALUES (1, ''), (2, ''), ('2', '')")
    assert load("id,x 1,a 2,b 01,c").stderr == Facts("1 new", "2 updated")
    assert sql("SELECT quote(id), x FROM t") == ["1|a", "2|", "'2'|b", "'01'|c"]


def test_json_keeps_what_a_record_leaves_out(sql, load):
    sql(PEOPLE.format(""))
    assert load('{"id":null,"name":"Cy"} {"id":1,"age":null} {"mail":"b","name":"Bo"}').stderr == Facts(
        "1 new", "2 updated"
    )
    assert sql() == ["1|a|Ada|", "2|b|Bo|50", "3||Cy|7"]
    sql("CREATE TRIGGER fixed BEFORE UPDATE OF mail ON t BEGIN SELECT RAISE(ABORT, 'no'); END")
    assert load('{"id":1,"age":1} {"id":2,"name":"B"}', "update", "--batch", "1").code == 0
    assert sql() == ["1|a|Ada|1", "2|b|B|50", "3||Cy|7"]


@pytest.mark.parametrize("clause", ["", "ON CONFLICT REPLACE", "ON CONFLICT IGNORE", "ON CONFLICT ROLLBACK"])
def test_bad_records_stay_bad_whatever_the_table_declares(sql, load, clause):
    sql(PEOPLE.format(clause))
    done = load("id,mail 1,b 3,c 2,b x,d", "update", "--reject", "bad")
    assert (done.code, done.stderr) == (1, Facts("0 new", "1 updated", "3 rejected"))
    assert [json.loads(line)["line"] for line in Path("bad").read_text().splitlines()] == [2, 3, 5]
    done = load("id,mail 1,b 3,c", "ignore")
    assert (done.code, done.stderr, sql()) == (1, Facts("line 3", "t.name", "--skip 2"), [ADA, BOB])


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL", "NO ACTION"])
def test_nothing_cascades(sql, load, action):
    sql(PEOPLE.format(""))
    sql(f"CREATE TABLE child(mail REFERENCES t(mail) ON UPDATE {action}); INSERT INTO child VALUES ('a')")
    done = load("id,mail 1,a 1,z 2,y", "update", "--on-error", "skip")
    assert done.stderr == Facts("line 3", "2 updated", "1 rejected")
    assert (sql(), sql("SELECT * FROM child")) == ([ADA, "2|y|Bob|50"], ["a"])


def test_a_record_with_another_id_does_not_replace_a_row(sql, load):
    sql(PEOPLE.format(""))
    done = load("id,mail,name 3,b,Cy")
    assert (done.code, done.stderr, sql()) == (
        1,
        Facts("line 2", "its 'id' differs", "same value in 'mail'"),
        [ADA, BOB],
    )


def test_a_row_that_a_trigger_ignores_is_not_new(sql, load):
    sql(PEOPLE.format(""))
    for event in "INSERT", "UPDATE":
        sql(f"CREATE TRIGGER on_{event} BEFORE {event} ON t BEGIN SELECT RAISE(IGNORE); END")
    assert (load("id,name 1,X 3,Y").stderr, sql()) == (Facts("0 new", "ignored by a trigger"), [ADA, BOB])


def test_each_refusal_leads_on(sql, load):
    assert "there is no table t" in load("a,b 1,2").first
    sql("CREATE TABLE t(a INT, b INT); INSERT INTO t VALUES (1, 1)")
    sql(load("a,b 1,2").stderr.splitlines()[-1].replace("COLUMN", "a"))
    for lines in "b 2", '{"b":2}':
        done = load(lines)
        assert (done.code, done.stderr) == (2, Facts("the key column 'a'", "add the column 'a'"))
    assert "--on-conflict update" in load("a,b 2,2 1,3", "").stderr
    assert (load("a,b 2,2 1,3", "update", "--skip", "1").code, sql()) == (0, ["1|3", "2|2"])
    sql("CREATE TRIGGER broken AFTER UPDATE ON t BEGIN DELETE FROM gone; END")
    done = load("a,b 1,4", "update", "--on-error", "skip")
    assert done.first.startswith("error: no such table")


def test_values_stay_exact_and_large_ones_crash_no_node(sql, load):
    sql("CREATE TABLE t(id INT PRIMARY KEY, r REAL, x ANY, s TEXT) STRICT")
    for action in "ignore", "update":
        assert load(f'{{"id":9007199254740993,"r":3,"x":"007","s":"{"0" * 3_000_000}"}}', action).code == 0
        assert sql("SELECT id, r, quote(x), length(s) FROM t") == ["9007199254740993|3.0|'007'|3000000"]
    sql("DROP TABLE t")


def test_an_index_that_allows_only_one_row_of_a_kind_is_no_key(sql, load):
    """LXD 6.10 has one on its identities."""
    sql("CREATE TABLE t(name TEXT NOT NULL UNIQUE, kind INT, n); CREATE UNIQUE INDEX one ON t((1)) WHERE kind = 1")
    sql("INSERT INTO t VALUES ('a', 1, 1), ('b', 2, 1)")
    assert load("name,kind,n a,1,2 b,2,2 c,2,2", "update").code == 0
    assert load("name,kind,n d,1,3", "update").code == 1
    assert load("kind,n 1,3", "update").stderr == Facts("lacks", "name")
    assert sql("SELECT * FROM t ORDER BY name") == ["a|1|2", "b|2|2", "c|2|2"]


@pytest.mark.parametrize(
    "schema",
    [
        "(a TEXT, b INTEGER PRIMARY KEY, c REAL)",
        "(a TEXT UNIQUE, b INT UNIQUE, c)",
        "(a TEXT COLLATE NOCASE, b INT, c, PRIMARY KEY (b, a)) WITHOUT ROWID",
        "(a TEXT COLLATE NOCASE, b, c BOOLEAN CHECK (c < 9), UNIQUE (a COLLATE BINARY, b))",
        "(a TEXT, b INT, c, lower); CREATE UNIQUE INDEX i ON t(lower(a) DESC, b % 2)",
        "(a TEXT, b INT, c INT, gone); CREATE UNIQUE INDEX i ON t(a) WHERE t.c < 5 AND gone IS NULL -- live",
        "(a TEXT COLLATE NOCASE, b INT, c); CREATE UNIQUE INDEX i ON t(b) WHERE a = 'x'",
        "(a TEXT, b INT, c, d AS (upper(a)), e AS (d || b) UNIQUE)",
    ],
)
def test_whole_rows_end_as_with_the_upsert_of_sqlite(sql, load, schema):
    random = Random(schema)
    sql(f"CREATE TABLE t{schema}")
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.executescript(f"CREATE TABLE t{schema}")
        for action, clause in ("ignore", "NOTHING"), ("update", "UPDATE SET a = ?1, b = ?2, c = ?3"):
            before, lines = len(referee.execute("SELECT * FROM t").fetchall()), ["a,b,c"]
            for _ in range(10 if action == "ignore" else 100):
                row = [random.choice("xXyYz"), str(random.randrange(9)), str(random.randrange(9))]
                try:
                    referee.execute(f"INSERT INTO t(a, b, c) VALUES (?, ?, ?) ON CONFLICT DO {clause}", row)
                except sqlite3.IntegrityError:
                    continue
                lines.append(",".join(row))
            query = "SELECT quote(a) || quote(b) || quote(c) FROM t ORDER BY 1"
            expected = [row for (row,) in referee.execute(query)]
            assert (load(" ".join(lines), action).stderr, sql(query)) == (
                Facts(f"{len(expected) - before} new"),
                expected,
            )


@pytest.mark.parametrize(
    ("request_text", "fault"),
    [
        ("CREATE TEMP TABLE", NOT_LEADER),
        ("INSERT INTO dqshell_incoming", CRASH),
        ("INSERT INTO dqshell_incoming", FROZEN),
        ("COMMIT", LEADERSHIP_LOST),
        ("COMMIT", LEADERSHIP_LOST.but(runs=True)),
    ],
)
@pytest.mark.parametrize("earlier", [0, 1])
def test_each_record_counts_once_through_a_failover(on_sim, sim, request_text, fault, earlier):
    sim.sqlite.executescript("""CREATE TABLE p(id INTEGER PRIMARY KEY, price); INSERT INTO p VALUES (1, 0), (3, 0);
        CREATE TRIGGER logged AFTER UPDATE ON p BEGIN INSERT INTO t VALUES (NEW.id); END""")
    Path("p.csv").write_text("1,5\n2,5\n3,5\n4,5\n")
    sim.fail(request_text, *[None] * earlier, fault)
    done = on_sim("import", "db", "p.csv", "p", "--on-conflict", "update", "--batch", "2")
    assert (done.code, done.stderr, sim.rows) == (0, Facts("2 new", "2 updated"), [1, 3])
    assert sim.fault_for(request_text) is None
