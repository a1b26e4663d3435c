"""Each pair of a declared type and a stored value, through `export` and `import` in each format."""

import re
from pathlib import Path

import pytest

from tests.aftermath.client import Client
from tests.cli.program import within
from tests.cli.stored_values import stored_values
from tests.facts import Facts

pytestmark = pytest.mark.slow

FORMATS = ["csv", "tsv", "json", "jsonl", "xlsx"]
FOR_BLOBS = ["BLOB", "LONGBLOB", "BLOB(32)", "BINARY(16)", "varbinary(8)", "BYTEA"]
TYPES = ["", "TEXT", "VARCHAR(9) COLLATE RTRIM", "INT", "REAL", "DECIMAL(9,2)", "UUID", "ANY", *FOR_BLOBS]
INTEGERS = ["0", "-7", "9007199254740993", "-9223372036854775808"]
REALS = ["1.0", "0.1 + 0.2", "33324268 / 1e6", "1e20", "1e-300", "9e999"]
TEXTS = ["''", "' '", "'word'", "'7'", "'007'", "'1.50'", "'Inf'", r"'\x41'", r"'\x4'", "'yes'", "'é'"]
BLOBS = ["x''", "x'ff00'", "CAST('[80]' AS BLOB)"]
VALUES = ["NULL", *INTEGERS, *REALS, *TEXTS, *BLOBS]


class Tables:
    """A database, with dqshell and a bare client."""

    def __init__(self, cluster, database):
        self._cluster, self._database = cluster, database

    def dqshell(self, command, *words):
        return within("-s", self._cluster.addresses[0], command, self._database, *words)

    def sql(self, *texts):
        done = self.dqshell("sql", "--unsafe", *texts)
        assert done.code == 0, done
        return done.stdout.splitlines()

    def export(self, format, *options):
        done = self.dqshell("export", "t", "-H", "-f", format, "-o", f"t.{format}", *options)
        assert done.code == 0, done
        return done.stderr

    def load(self, format, table="t", *options):
        return self.dqshell("import", f"t.{format}", "--table", table, "-H", *options)

    def update(self, format):
        return self.load(format, "t", "-q", "--on-conflict", "update")

    def stored(self, table="t"):
        with Client(self._cluster, self._cluster.addresses[0]) as node:
            leader = node.leader()
        with Client(self._cluster, leader, self._database) as client:
            return stored_values(client.query, table)


@pytest.fixture
def tables(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Tables(cluster, database)


def fill(tables, pairs, options=""):
    """Make a table t with a column for each pair, and an empty one like it."""
    columns = ", ".join(f"c{place} {kind}" for place, (kind, _) in enumerate(pairs))
    for name in "t", "again":
        tables.sql(f"CREATE TABLE {name}(id INTEGER PRIMARY KEY, {columns}) {options}")
    tables.sql(f"INSERT INTO t VALUES (1, {', '.join(value for _, value in pairs)})")


PAIRS = {
    "": [(kind, value) for kind in TYPES for value in VALUES]
    + [(f"{kind} NOT NULL", "''") for kind in ("", "TEXT", "BLOB")]
    + [("BOOLEAN", value) for value in ("NULL", "1", "5", "'true'", "'f'", "''")]
    + [("DATETIME", value) for value in ("NULL", "1", "'2027-01-02 03:04:05+00:00'", "''", "x'41'")],
    "STRICT": [("ANY", value) for value in VALUES] + [("BLOB", "x'41'"), ("TEXT", r"'\x41'")],
}


@pytest.mark.parametrize("format", FORMATS)
@pytest.mark.parametrize("options", PAIRS)
def test_an_update_changes_nothing_and_export_names_what_an_insert_changes(tables, format, options, monkeypatch):
    monkeypatch.setattr("dqshell.tools.import_export.lossy_values._MAX_NAMED_COLUMNS", 1000)
    pairs = {f"c{place}": pair for place, pair in enumerate(PAIRS[options])}
    fill(tables, PAIRS[options], options)
    [before] = tables.stored()

    def changed_in(table):
        [after] = tables.stored(table)
        return {pair for name, pair in pairs.items() if after[name] != before[name]}

    said = tables.export(format)
    updated = tables.update(format)
    assert (updated.code, changed_in("t"), "warning" in updated.stderr) == (0, set(), False), updated
    inserted = tables.load(format, "again")
    assert inserted.code == 0, inserted
    changed = changed_in("again")
    assert changed - {pairs[name] for name in re.findall(r"\bc\d+", said)} == set()
    assert {kind for kind, _ in changed} <= {"BOOLEAN", "DATETIME"}


def test_sql_is_exact_as_the_warning_says(tables):
    odd = ["'a' || char(0) || 'b'", "CAST(x'61e9' AS TEXT)"]
    fill(tables, [(kind, value) for kind in ("", "TEXT", "INT") for value in VALUES + odd])
    before = tables.stored()
    assert tables.dqshell("export", "t", "t.sql").stderr.count("\n") == 1
    tables.sql("DELETE FROM t", ".read t.sql")
    assert tables.stored() == before


@pytest.mark.parametrize("format", ["csv", "jsonl", "xlsx"])
@pytest.mark.parametrize("kind", ["", "TEXT", "UUID", "BLOB"])
def test_a_key_is_found_by_what_export_has_written(tables, format, kind):
    keys = ["1", "'2'", "33324268 / 1e6", "x'ff00'", r"'\x41'", "''"]
    rows = ", ".join(f"({a}, {b}, 'old')" for a in keys for b in keys)
    tables.sql(f"CREATE TABLE t(a {kind}, b {kind}, note TEXT, PRIMARY KEY (a, b)); INSERT INTO t VALUES {rows}")
    before = tables.stored()
    tables.export(format)
    tables.sql("UPDATE t SET note = 'new'")
    assert tables.load(format, "t", "--on-conflict", "ignore").stderr == Facts("0 new")
    assert (tables.update(format).code, tables.stored()) == (0, before)


@pytest.mark.parametrize(("format", "text"), [("json", "'a' || char(0) || 'b'"), ("csv", "CAST(x'636166e9' AS TEXT)")])
def test_a_text_that_an_import_cannot_take_stays(tables, format, text):
    fill(tables, [("TEXT", text)])
    before = tables.stored()
    assert tables.export(format) == Facts("notice", "c0", ".sql")
    assert (tables.update(format).code, tables.stored()) == (1 if format == "json" else 2, before)


def test_edits_are_applied_however_small_they_are(tables):
    edits = [
        ("", "0.1 + 0.2", "0.3", "0.3"),
        ("INT", "''", "", "NULL"),
        ("BOOLEAN", "'true'", "1", "1"),
        ("TEXT COLLATE NOCASE", "'a'", "A", "'A'"),
        ("TEXT", "x'41'", "A", "'A'"),
        ("TEXT", "'A'", r"\x42", r"'\x42'"),
        ("TEXT", "x'41'", r"\x42", "X'42'"),
        ("BYTEA", "NULL", r"\x42", "X'42'"),
    ]
    fill(tables, [edit[:2] for edit in edits])
    Path("t.csv").write_text(f"id,c0,c1,c2,c3,c4,c5,c6,c7\n1,{','.join(edit[2] for edit in edits)}\n")
    assert tables.update("csv").code == 0
    assert tables.sql(".mode quote", "SELECT * FROM t") == [f"1,{','.join(edit[3] for edit in edits)}"]


def test_blobs_stay_beside_bad_records(tables):
    tables.sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT NOT NULL); INSERT INTO t VALUES (1, x'41'), (2, x'42')")
    for middle in "5,6,7", "5,", r"5,\x43":
        Path("t.csv").write_text(f"id,a\n1,\\x41\n{middle}\nx,y\n2,\\x42\n")
        assert tables.load("csv", "t", "--on-conflict", "update", "--on-error", "skip").code == 1
        assert tables.sql("SELECT quote(a) FROM t WHERE id < 3") == ["X'41'", "X'42'"]


def test_a_key_still_ignores_case_beside_one_that_may_be_a_number(tables):
    tables.sql("CREATE TABLE t(id PRIMARY KEY COLLATE NOCASE, n INT); INSERT INTO t VALUES (1, 0), ('ada', 0)")
    Path("t.csv").write_text("id,n\n1,1\nAda,2\n")
    assert (tables.update("csv").code, tables.sql("SELECT quote(id), n FROM t")) == (0, ["1|1", "'Ada'|2"])


def test_only_an_edited_record_fires_triggers(tables):
    tables.sql(
        """CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, version INT);
        CREATE TRIGGER touch AFTER UPDATE ON t BEGIN UPDATE t SET version = old.version + 1 WHERE id = new.id; END;
        INSERT INTO t VALUES (1, 'ada', 1), (2, x'41', 1), (3, NULL, 1)"""
    )
    tables.export("csv")
    Path("t.csv").write_text(Path("t.csv").read_text().replace("ada", "Ada"))
    assert tables.update("csv").code == 0
    assert tables.sql("SELECT version FROM t") == ["2", "1", "1"]


def test_only_blobs_that_cannot_come_back_are_worth_a_line_under_quiet(tables):
    fill(tables, [("", "'1'"), ("TEXT", "x'41'"), ("BLOB", "x'41'"), ("REAL", "1.0"), ("DATE", "NULL"), ("", "'a'")])
    assert tables.export("json").count("\n") == tables.export("csv").count("\n") == 1
    assert tables.export("tsv") == Facts("notice", "column 'c0'", ".sql")
    assert tables.export("tsv", "-q") == ""
    tables.sql("UPDATE t SET c4 = x'41'")
    assert tables.export("json", "-q") == Facts("warning", "column 'c4'", ".sql")
