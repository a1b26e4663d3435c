"""What is offered where. `|` is the cursor."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.repl.completer import candidates
from dqshell.repl.cursor_context import Scanner
from dqshell.repl.schema_names import SchemaNames

CATALOG = SchemaNames(
    [
        ("table", "people", None),
        ("table", "people_groups", None),
        ("table", "Order", None),
        ("view", "adults", None),
        ("index", "people_by_name", None),
        ("trigger", "on_people", None),
        ("table", 'x "y"', None),
        (None, 'x "y"', 'z "z"'),
        *[(None, "people", column) for column in ("id", "name", "first name", "group")],
        *[(None, "people_groups", column) for column in ("person", "group_name")],
        *[(None, "Order", column) for column in ("id", "total")],
        *[(None, "adults", column) for column in ("id", "age")],
    ]
)


def offered(text: str, requested: bool = True) -> list[str]:
    before, _, behind = text.partition("|")
    return [one.text for one in candidates(before + behind, len(before), CATALOG, requested)]


@pytest.mark.parametrize(
    ("text", "first"),
    [
        ("|", ["SELECT", "INSERT", "UPDATE"]),
        ("sel|", ["select"]),
        ("SELECT 1; del|", ["delete"]),
        ("SELECT * FROM |", ["adults", '"Order"', "people", "people_groups", "sqlite_schema"]),
        ("SELECT * FROM pe|", ["people", "people_groups"]),
        ("SELECT * FROM gro|", ["people_groups"]),
        ("SELECT * FROM people, a|", ["adults"]),
        ("SELECT * FROM people JOIN a|", ["adults"]),
        ("INSERT INTO o|", ['"Order"']),
        ("UPDATE ad|", ["adults"]),
        ("DROP TABLE IF EXISTS pe|", ["people"]),
        ("DROP INDEX |", ["people_by_name"]),
        ("DROP TRIGGER o|", ["on_people"]),
        ("CREATE UN|", ["UNIQUE INDEX"]),
        ("PRAGMA table_i|", ["table_info"]),
        ("SELECT * FROM people ORDER BY name COLLATE n|", ["NOCASE"]),
        ("CREATE INDEX i ON pe|", ["people"]),
        ("CREATE TRIGGER t AFTER UPDATE ON |", ["adults"]),
        ("CREATE TABLE t (person REFERENCES pe|", ["people"]),
        ("PRAGMA table_info(|", ["adults"]),
        ("PRAGMA index_info(|", ["people_by_name"]),
        ("SELECT cast(id AS |", ["INTEGER", "TEXT"]),
        ("SELECT coun|", ["count("]),
        ("SELECT * FROM people |", ["WHERE", "JOIN"]),
        ("SELECT * FROM people p JOIN adults a |", ["ON", "USING"]),
        ("SELECT * FROM people WHERE id = 1 |", ["AND", "OR", "GROUP BY", "ORDER BY"]),
        ("SELECT * FROM people ORDER |", ["BY"]),
        ("SELECT * FROM people ORDER BY name |", ["ASC", "DESC", "LIMIT"]),
        ("SELECT id |", ["FROM", "AS"]),
        ("INSERT |", ["INTO"]),
        ("INSERT INTO people |", ["VALUES", "SELECT"]),
        ("INSERT INTO people (id) |", ["VALUES", "SELECT"]),
        ("UPDATE people |", ["SET"]),
        ("DELETE |", ["FROM"]),
        ("SELECT * FROM people WHERE id IN (|", ["SELECT"]),
        ("SELECT * FROM people WHERE id IS |", ["NULL", "NOT NULL"]),
        ("CREATE TABLE t (a |", ["INTEGER", "TEXT"]),
        ("CREATE TABLE t (a INTEGER |", ["PRIMARY KEY", "NOT NULL"]),
        ("CREATE TABLE t (a INTEGER PRIMARY |", ["KEY"]),
        ("CREATE TABLE t (a INTEGER, b |", ["INTEGER", "TEXT"]),
        ("ALTER |", ["TABLE"]),
        ("ALTER TABLE people |", ["ADD COLUMN", "DROP COLUMN", "RENAME TO"]),
        ("ALTER TABLE people ADD COLUMN x |", ["INTEGER", "TEXT"]),
        ("SELECT * FROM json_e|", ["json_each("]),
    ],
)
def test_the_first_that_is_offered(text: str, first: list[str]) -> None:
    assert offered(text)[: len(first)] == first


@pytest.mark.parametrize(
    ("text", "columns"),
    [
        ("SELECT | FROM people", ["id", "name", '"first name"', '"group"']),
        ("SELECT na| FROM people", ["name"]),
        ('SELECT | FROM "x ""y"""', ['"z ""z"""']),
        ("SELECT * FROM people WHERE n|", ["name"]),
        ("SELECT * FROM people p JOIN adults AS a ON p.|", ["id", "name", '"first name"', '"group"']),
        ("SELECT * FROM people p JOIN adults AS a ON p.id = a.|", ["id", "age"]),
        ("SELECT people.n| FROM people", ["name"]),
        ("SELECT a.| FROM main.people a", ["id", "name"]),
        ("UPDATE people SET |", ["id", "name"]),
        ("UPDATE people SET name = 'x' WHERE |", ["id", "name"]),
        ("INSERT INTO people (|", ["id", "name"]),
        ("DELETE FROM people WHERE i|", ["id"]),
        ('SELECT o.t| FROM "Order" o', ["total"]),
        ("SELECT * FROM people WHERE id IN (SELECT | FROM adults)", ["id", "age", "name"]),
        ("SELECT * FROM (SELECT id AS number, name FROM people) AS s WHERE s.|", ["number", "name"]),
        ("SELECT * FROM (SELECT * FROM adults) s WHERE s.|", ["id", "age"]),
        ("WITH a AS (SELECT id, upper(name) AS loud FROM people) SELECT | FROM a", ["id", "loud"]),
        ("WITH a(x, y) AS (SELECT 1, 2) SELECT a.| FROM a", ["x", "y"]),
        ("WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n) SELECT * FROM n WHERE |", ["i"]),
        ("WITH a AS (SELECT 1 AS one), b AS (SELECT * FROM a) SELECT b.| FROM b", ["one"]),
        ("WITH a AS (SELECT 1 AS one) SELECT a.|", ["one"]),
        ("CREATE INDEX i ON people (|", ["id", "name"]),
        ("CREATE TABLE t (person REFERENCES people (|", ["id", "name"]),
        ("ALTER TABLE people DROP COLUMN |", ["id", "name", '"first name"', '"group"', "people"]),
        ("INSERT INTO people VALUES (1) ON CONFLICT (id) DO UPDATE SET name = excluded.|", ["id", "name"]),
        ("SELECT 1; SELECT | FROM adults; SELECT * FROM people", ["id", "age"]),
        ("SELECT NEW.na|", ["name"]),
        ("SELECT group_n|", ["group_name"]),
    ],
)
def test_columns_are_those_of_the_tables_in_this_query(text: str, columns: list[str]) -> None:
    assert offered(text)[: len(columns)] == columns


def test_columns_of_other_queries_are_not_offered() -> None:
    assert "age" not in offered("SELECT | FROM people WHERE id IN (SELECT id FROM adults)")
    assert "total" not in offered('SELECT total FROM "Order"; SELECT | FROM people')


def test_a_common_table_is_offered_like_a_table() -> None:
    assert offered("WITH recent AS (SELECT 1) SELECT * FROM re|")[0] == "recent"


@pytest.mark.parametrize(
    "text",
    ["SELECT 'peo|", "SELECT 1 -- peo|", "/* peo|", "SELECT 12|", "SELECT ?1|", "SELECT id AS |", "SELECT 'a|b'"],
)
def test_nothing_is_offered_where_nothing_can_be_meant(text: str) -> None:
    assert offered(text) == []


def test_without_a_beginning_only_the_plain_cases_are_offered_by_themselves() -> None:
    assert offered("SELECT | FROM people", requested=False) == []
    assert offered("SELECT * FROM people WHERE |", requested=False) == []
    assert offered("SELECT * FROM |", requested=False)[0] == "adults"
    assert offered("SELECT p.| FROM people p", requested=False)[0] == "id"


def test_a_quote_that_is_open_offers_quoted_names() -> None:
    assert offered('SELECT * FROM people WHERE "fi|')[0] == '"first name"'


def test_what_begins_as_typed_comes_before_what_has_it_inside() -> None:
    assert offered("SELECT * FROM people_groups g WHERE g.na|") == ["group_name"]
    found = offered("SELECT n| FROM people")
    assert found.index("name") < found.index("not")


@pytest.mark.parametrize(
    "text",
    ["SELECT )|", "((((|", "FROM |", ". |", "WITH |", "WITH a AS (|", ") AS (SELECT |", "a.|", ".|", ";;|", "AS|"],
)
def test_nonsense_is_no_error(text: str) -> None:
    offered(text)


@pytest.mark.parametrize("table", ["main.people", "main..people"])
def test_a_table_may_follow_its_schema_also_with_a_dot_too_many(table: str) -> None:
    assert offered(f"SELECT | FROM {table}")[:2] == ["id", "name"]


PIECES = ["'", '"', "`", "[", "]", "--", "-", "/*", "*/", "/", ";", "\n", " ", "a", "B1", "1", ".", "?", "ż", "("]
TEXTS = st.lists(st.sampled_from(PIECES), max_size=12).map("".join)


def spans(scanner: Scanner, text: str) -> list[tuple[int, str, bool, bool]]:
    return [(one.begin, one.text, one.is_comment, one.is_command) for one in scanner.tokens(text)]


@given(st.lists(st.tuples(TEXTS, TEXTS), max_size=6), TEXTS)
def test_a_text_that_changed_has_the_tokens_of_one_that_is_new(changes: list[tuple[str, str]], behind: str) -> None:
    scanner = Scanner()
    before = ""
    for kept, typed in changes:
        before = (before + kept)[: len(before) + 1] + typed
        for text in (before, before + behind, before[: len(before) // 2] + typed + behind):
            assert spans(scanner, text) == spans(Scanner(), text)
