"""After a dump and a load, a full-text index finds the same rows. Only the tables that it needs keep their rowids."""

import re
from pathlib import Path

import pytest

from tests.cli.program import within
from tests.tools.backups.test_by_table import Database

PAGES = "CREATE TABLE pages (slug TEXT PRIMARY KEY, body, n INT);"
ROWS = """INSERT INTO pages VALUES ('fox', 'a red fox', 1), ('frog', 'a green frog', 2), ('whale', 'a blue whale', 3);
    DELETE FROM pages WHERE slug = 'fox'; CREATE TABLE other (a); INSERT INTO other (rowid, a) VALUES (7, 1);"""
SEARCH = "CREATE VIRTUAL TABLE search USING"
REBUILD = f"{ROWS} INSERT INTO search (search) VALUES ('rebuild')"
CONTENTLESS = f"{SEARCH} fts5 (body, content='');"
FEED = "CREATE TRIGGER feed AFTER INSERT ON pages BEGIN INSERT INTO search (rowid, body)"

BY_ROWID = {
    "fts5": f"{PAGES} {SEARCH} fts5 (body, content=pages); {REBUILD}",
    "fts4": f"""{PAGES} {SEARCH} FTS4 (body, CONTENT="Pages"); {REBUILD}""",
    "no key": f"CREATE TABLE pages (slug, body, n); {SEARCH} fts5 (body, content = 'pages'); {REBUILD}",
    "content_rowid": f"{PAGES} {SEARCH} fts5 (body, content=pages, content_rowid='_ROWID_'); {REBUILD}",
    "views": f"""{PAGES} CREATE VIEW numbered AS SELECT p.oid AS id, * FROM pages AS p;
        CREATE VIEW shown AS SELECT * FROM numbered;
        {SEARCH} fts5 (body, content=shown, content_rowid=id); {REBUILD}""",
    "contentless": f"{PAGES} {CONTENTLESS} {FEED} VALUES (new.rowid, new.body); END; {ROWS}",
    "last_insert_rowid": f"{PAGES} {CONTENTLESS} {FEED} VALUES (last_insert_rowid(), new.body); END; {ROWS}",
    "own content": f"""{PAGES} {SEARCH} fts4 (body); {FEED} VALUES (NEW."rowid", new.body); END; {ROWS}""",
    "trigger of a view": f"""{PAGES} {CONTENTLESS} CREATE VIEW wanted AS SELECT '' AS slug;
        CREATE TRIGGER feed INSTEAD OF INSERT ON wanted BEGIN
            INSERT INTO search (rowid, body) SELECT rowid, body FROM pages WHERE slug = new.slug; END;
        {ROWS} INSERT INTO wanted SELECT slug FROM pages""",
    "trigger that reads a view": f"""{PAGES} {CONTENTLESS} CREATE VIEW shown AS SELECT rowid AS id, * FROM pages;
        {FEED} SELECT id, body FROM shown WHERE slug = new.slug; END; {ROWS}""",
}
BY_COLUMN = {
    "integer key": f"""CREATE TABLE pages (slug, body, n INTEGER PRIMARY KEY);
        {SEARCH} fts5 (body, content=pages); {REBUILD}""",
    "content_rowid": f"{PAGES} {SEARCH} fts5 (body, content=pages, content_rowid=n /* rowid */); {REBUILD}",
    "view": f"""{PAGES} CREATE VIEW shown AS SELECT n, body, 'rowid' FROM pages;
        {SEARCH} fts5 (body, content=shown, content_rowid=n); {REBUILD}""",
    "trigger": f"{PAGES} {CONTENTLESS} {FEED} VALUES (new.n, new.body); END; {ROWS}",
    "trigger with a query": f"{PAGES} {CONTENTLESS} {FEED} SELECT n, body FROM pages WHERE n = new.n; END; {ROWS}",
    "trigger of a log": f"""{PAGES} {SEARCH} fts5 (body, content=pages, content_rowid=n); CREATE TABLE log (a);
        CREATE TRIGGER noted AFTER INSERT ON pages BEGIN INSERT INTO log VALUES (new.rowid); END; {REBUILD}""",
}


@pytest.fixture
def old(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Database(cluster, database)


def with_rowids(dump):
    return set(re.findall(r"(?m)^INSERT INTO (\w+)\(rowid,", dump))


def found_after_loading(old, dump, key):
    """What a search for "frog" finds in a new database."""
    Path("dump.sql").write_text(dump)
    name = f"{old.name}-new"
    assert old.dqshell("--yes", name, "--read", "dump.sql").code == 0
    query = f"SELECT slug FROM pages WHERE {key} IN (SELECT rowid FROM search WHERE search MATCH 'frog')"
    return old.dqshell(name, query).stdout


@pytest.mark.parametrize("kind", BY_ROWID)
def test_a_table_keeps_the_rowids_to_which_an_index_refers(old, kind):
    old.change(BY_ROWID[kind])
    done = old.dqshell(old.name, ".dump")
    assert found_after_loading(old, done.stdout, "rowid") == "frog\n"
    assert (with_rowids(done.stdout), done.stderr) == ({"pages"}, "")


@pytest.mark.parametrize("kind", BY_COLUMN)
def test_an_index_that_refers_to_a_column_needs_no_rowids(old, kind):
    old.change(BY_COLUMN[kind])
    dump = old.dqshell(old.name, ".dump").stdout
    assert (with_rowids(dump), found_after_loading(old, dump, "n")) == (set(), "frog\n")


def test_a_restore_and_the_dump_of_a_backup_keep_them(old):
    old.begin(BY_ROWID["fts5"])
    dump = old.dqshell(old.name, ".dump").stdout
    assert found_after_loading(old, dump, "rowid") == "frog\n"
    assert old.dqshell("backup", old.name, "now.db").code == 0
    assert within("--directory", "now.db", "-e", ".dump").stdout == dump


def test_a_table_keeps_them_if_it_is_dumped_alone_or_without_its_definition(old):
    old.change(BY_ROWID["fts5"])
    assert with_rowids(old.dqshell(old.name, ".dump pages").stdout) == {"pages"}
    rows = old.dqshell(old.name, ".dump --data-only pages other").stdout
    assert with_rowids(rows) == {"pages"}
    old.change(f"DELETE FROM pages; {rows}")
    assert old.dqshell(old.name, "SELECT body FROM search WHERE search MATCH 'frog'").stdout == "a green frog\n"


FILL = "INSERT INTO search (rowid, body) SELECT n, body FROM pages"
FILLED_BY_HAND = {
    "fts5": f"{SEARCH} fts5 (body); CREATE VIRTUAL TABLE words USING fts5vocab (search, row);",
    "fts4": f"{SEARCH} fts4 (body); CREATE TABLE search_data (a);",
    "contentless": CONTENTLESS,
    "contentless fts4": f"{SEARCH} fts4 (body, content='');",
    "cleaned by a trigger": f"""{SEARCH} fts5 (body);
        CREATE TRIGGER gone AFTER DELETE ON pages BEGIN DELETE FROM search WHERE rowid = old.n; END;""",
}
FOUND = "SELECT slug FROM pages JOIN search ON search.rowid = pages.{} WHERE search MATCH 'frog OR fox'"
WITH_THEIR_DATA = {
    **{kind: (BY_ROWID[kind], FOUND.format("rowid")) for kind in ("fts5", "fts4", "contentless", "own content")},
    **{f"{kind}, by hand": (f"{PAGES} {sql} {ROWS} {FILL}", FOUND.format("n")) for kind, sql in FILLED_BY_HAND.items()},
    "rowids of its own": (
        f"""{PAGES} {SEARCH} fts5 (slug, body); CREATE TRIGGER feed AFTER INSERT ON pages BEGIN
            INSERT INTO search VALUES (new.slug, new.body); END; {ROWS}""",
        "SELECT slug FROM search WHERE search MATCH 'frog'",
    ),
    "rtree": (
        f"{PAGES} {SEARCH} rtree (id, low, high); {ROWS} INSERT INTO search SELECT n, n, n FROM pages",
        "SELECT slug FROM pages JOIN search ON id = n WHERE high < 3",
    ),
}


@pytest.mark.parametrize("kind", WITH_THEIR_DATA)
def test_the_data_alone_loads_into_a_database_with_the_same_schema(old, kind):
    script, query = WITH_THEIR_DATA[kind]
    old.change(script)
    Path("data.sql").write_text(old.dqshell(old.name, ".dump --data-only").stdout)
    new = Database(old.cluster, f"{old.name}-new")
    new.change(f"{script.partition(ROWS)[0]} CREATE TABLE other (a)")
    new.change(".read data.sql")
    assert new.dqshell(new.name, query, "SELECT * FROM other").stdout == "frog\n1\n"
    if "fts5 (" in script:
        new.change("INSERT INTO search (search) VALUES ('integrity-check')")


def test_the_data_of_an_index_without_texts_does_not_replace_that_of_another(old):
    old.change(f"{CONTENTLESS} INSERT INTO search (rowid, body) VALUES (1, 'fox')")
    rows = old.dqshell(old.name, ".dump --data-only").stdout
    old.change("INSERT INTO search (rowid, body) VALUES (2, 'frog')")
    assert old.dqshell(old.name, rows).code == 1
    assert old.dqshell(old.name, "SELECT rowid FROM search WHERE search MATCH 'frog'").stdout == "2\n"
