"""Imports into a table that refers to itself, whose rows may come before their parents."""

import json
from pathlib import Path
from random import Random

import pytest

from tests.facts import Facts
from tests.tools.import_export.commands.test_value_pairs import tables

__all__ = ["tables"]

pytestmark = pytest.mark.slow

ROWS = 700
DEFERRED = "DEFERRABLE INITIALLY DEFERRED"
also_deferred = pytest.mark.parametrize("staff", ["", DEFERRED], ids=["immediate", "deferred"], indirect=True)


@pytest.fixture
def staff(tables, request):
    """Writes a file in which the second person's boss is the last one. Its line N has the id N."""
    when = getattr(request, "param", "")
    tables.sql(
        f"""CREATE TABLE teams(id INTEGER PRIMARY KEY); INSERT INTO teams VALUES (1); CREATE TABLE t(
        id INTEGER PRIMARY KEY, team INT NOT NULL REFERENCES teams {when}, boss INT REFERENCES T {when})"""
    )

    def write(changes):
        fields = dict.fromkeys(range(2, ROWS + 2), "1,2") | {2: "1,", 3: f"1,{ROWS + 1}"} | changes
        Path("t.csv").write_text("id,team,boss\n" + "".join(f"{id},{rest}\n" for id, rest in fields.items()))

    return write


def rows(tables):
    assert tables.sql("PRAGMA foreign_key_check") == []
    return int(*tables.sql("SELECT count(*) FROM t"))


@also_deferred
@pytest.mark.parametrize("bad", ["1,9999", "9,2", ",2", "1,2,3"])
def test_the_bad_record_is_blamed_and_not_one_whose_parent_comes_later(tables, staff, bad):
    staff({600: bad})
    done = tables.load("csv")
    assert (done.code, done.first) == (1, Facts("line 600"))
    assert "leave out line" not in done.stderr  # --skip would also leave out the good records before it
    skip = rows(tables)
    assert not skip or f"--skip {skip}`" in done.stderr
    staff({})
    assert (tables.load("csv", "t", "--skip", str(skip)).code, rows(tables)) == (0, ROWS)


@also_deferred
def test_the_rows_before_an_orphan_stay_if_they_need_no_others(tables, staff):
    staff({3: "1,599", 600: "1,9999"})
    assert (tables.load("csv").stderr, rows(tables)) == (Facts("line 600", "--skip 599"), 598)


@also_deferred
@pytest.mark.parametrize("options", [(), ("--on-conflict", "update")])
def test_only_bad_records_and_their_descendants_are_rejected(tables, staff, options):
    staff({10: "1,600", 20: "1,650", 600: "1,9999", 650: ",2"})
    assert tables.load("csv", "t", "--reject", "bad", *options).code == 1
    assert [json.loads(line)["line"] for line in Path("bad").read_text().splitlines()] == [10, 20, 600, 650]
    assert rows(tables) == ROWS - 4


def test_a_deferred_key_of_two_columns_blames_no_record_that_is_skipped_or_has_null(tables):
    tables.sql(
        f"""CREATE TABLE t(a TEXT, b INT, x, y, PRIMARY KEY (a, b), FOREIGN KEY (x, y) REFERENCES t {DEFERRED});
        INSERT INTO t VALUES ('old', 1, NULL, NULL)"""
    )
    Path("t.csv").write_text("a,b,x,y\nold,1,gone,1\nchild,1,late,2\norphan,1,late,1\nlate,2,gone,\n")
    done = tables.load("csv", "t", "--on-conflict", "ignore", "--on-error", "skip")
    assert (done.stderr, rows(tables)) == (Facts("line 4", "2 new", "1 rejected"), 3)


@also_deferred
def test_a_transaction_decides_when_its_keys_are_checked(tables, staff, request):
    staff({600: "1,9999"})
    done = tables.dqshell("sql", "--transaction", ".import -H t.csv t", "INSERT INTO t VALUES (9999, 1, NULL)")
    assert (done.code, rows(tables)) == ((0, ROWS + 1) if "deferred" in request.node.name else (1, 0))


def test_across_batches_the_hint_names_the_order_and_a_way_that_works(tables, staff):
    staff({})
    done = tables.load("csv", "t", "--batch", "100")
    assert (done.code, done.stderr) == (1, Facts("line 3", "order", "man dqshell-data", "--skip 1"))
    tables.sql("--transaction", "PRAGMA defer_foreign_keys=ON", ".import -H --skip 1 t.csv t")
    assert rows(tables) == ROWS


def test_nothing_is_an_orphan_while_foreign_keys_are_off(tables, staff):
    staff({5: "1,9999", 600: ",2"})
    done = tables.dqshell("sql", "PRAGMA foreign_keys=OFF", ".import -H t.csv t")
    assert (done.first, tables.sql("SELECT count(*) FROM t")) == (Facts("line 600"), ["598"])


def test_a_transaction_takes_rows_in_any_order_but_no_orphan(tables, staff):
    staff({600: "1,9999"})
    done = tables.dqshell("sql", "--transaction", ".import -H t.csv t")
    assert (done.first, "OFF" in done.stderr, rows(tables)) == (Facts("line 600"), False, 0)
    staff({})
    tables.sql("--transaction", ".import -H t.csv t")
    assert rows(tables) == ROWS


@also_deferred
@pytest.mark.parametrize("seed", range(3))
def test_exactly_the_rows_that_lead_to_no_orphan_arrive(tables, staff, seed):
    random = Random(seed)
    bosses = {id: random.randrange(2, ROWS + 2) for id in range(2, ROWS + 2)}
    bosses |= {id: id + 1 for id in range(200, 500)} | {500: 200}  # a cycle that no usual statement has room for
    bosses |= dict.fromkeys(random.sample(range(2, 200), 5), 9999)
    staff({id: f"1,{boss}" for id, boss in bosses.items()})
    while orphans := [id for id, boss in bosses.items() if boss not in bosses]:
        del bosses[orphans[0]]
    assert tables.load("csv", "t", "--on-error", "skip").code == 1
    assert tables.sql("SELECT id, boss FROM t") == [f"{id}|{boss}" for id, boss in bosses.items()]


def test_a_parent_is_there_before_its_child_so_that_sqlite_never_searches_for_children(tables, staff):
    tables.sql(
        """CREATE TABLE early(id); CREATE TRIGGER watch AFTER INSERT ON t WHEN new.boss NOT IN (SELECT id FROM t)
        BEGIN INSERT INTO early VALUES (new.id); END"""
    )
    staff({id: f"1,{id + 1}.0" for id in range(3, ROWS)})
    assert (tables.load("csv").code, rows(tables), tables.sql("SELECT * FROM early")) == (0, ROWS, [])


def test_an_export_to_sql_loads_as_the_hint_says(tables):
    tables.sql("CREATE TABLE t(id INTEGER PRIMARY KEY, boss REFERENCES t); INSERT INTO t VALUES (1, 2), (2, NULL)")
    assert tables.dqshell("export", "t", "t.sql").code == 0
    tables.sql("DELETE FROM t")
    [line] = [line for line in tables.dqshell("sql", "--read", "t.sql").stderr.splitlines() if "PRAGMA" in line]
    Path("t.sql").write_text(f"{line}\n{Path('t.sql').read_text()}")
    tables.sql("--read", "t.sql")
    assert rows(tables) == 2
