"""Completion of joins from foreign keys. SQLite reads the keys, and runs what is offered."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing

import pytest
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document

from dqshell.repl.completer import ShellCompleter, candidates
from dqshell.repl.highlighting import style
from dqshell.repl.schema_names import SchemaNames
from dqshell.sqltext.schema import SchemaReader

SCHEMA = """
CREATE TABLE alone (id);
CREATE TABLE people (id INTEGER PRIMARY KEY, boss REFERENCES people);
CREATE TABLE "Order" (shop, "order no", buyer REFERENCES PEOPLE (id), PRIMARY KEY ("order no", shop));
CREATE TABLE items (n, s, FOREIGN KEY (n, s) REFERENCES "order");
CREATE TABLE mail (sender REFERENCES people, receiver REFERENCES people, a REFERENCES gone (id), b REFERENCES alone);
"""


@pytest.fixture(scope="module")
def sqlite() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(SCHEMA)
        yield connection


@pytest.fixture(scope="module")
def catalog(sqlite: sqlite3.Connection) -> SchemaNames:
    schema = SchemaReader(lambda sql, params: sqlite.execute(sql, params).fetchall())
    return SchemaNames(schema.names("table"), schema.foreign_keys())


@pytest.mark.parametrize(
    ("text", "conditions"),
    [
        ('SELECT * FROM people JOIN "Order" ON |', ['"Order".buyer = people.id']),
        ("SELECT * FROM [order] o LEFT JOIN main.People AS p ON |", ["p.id = o.buyer"]),
        ('SELECT * FROM "Order" o JOIN people p ON o|', ["o.buyer = p.id"]),
        ('SELECT * FROM "Order" o JOIN items "my i" ON |', ['"my i".n = o."order no" AND "my i".s = o.shop']),
        ("SELECT * FROM people a JOIN people b ON |", ["b.boss = a.id", "b.id = a.boss"]),
        ("SELECT * FROM people p JOIN mail m ON |", ["m.receiver = p.id", "m.sender = p.id"]),
        ('SELECT * FROM people p JOIN alone ON 1 JOIN "Order" o ON | JOIN items', ["o.buyer = p.id"]),
        ('SELECT * FROM items WHERE n IN (SELECT 1 FROM people p JOIN "Order" o ON |)', ["o.buyer = p.id"]),
        ("SELECT * FROM mail JOIN alone ON |", []),
        ('INSERT INTO alone SELECT 1 FROM people JOIN "Order" WHERE 1 ON |', []),
        ("JOIN ON |", []),
    ],
)
def test_on_offers_the_conditions_of_foreign_keys_first(
    text: str, conditions: list[str], catalog: SchemaNames, sqlite: sqlite3.Connection
) -> None:
    before, _, behind = text.partition("|")
    offered = candidates(before + behind, len(before), catalog)
    assert [one.text for one in offered if one.kind == "foreign key"] == conditions
    for one, condition in zip(offered, conditions, strict=False):
        assert one.text == condition
        assert sqlite.execute(before[: one.begin] + condition + behind).fetchall() == []


@pytest.mark.parametrize(
    ("text", "first"),
    [
        ("SELECT * FROM items JOIN ", ['"Order"', "alone"]),
        ("SELECT * FROM people JOIN ", ['"Order"', "mail", "people", "alone"]),
        ("SELECT * FROM mail JOIN ", ["people", "alone"]),
    ],
)
def test_join_offers_related_tables_first(text: str, first: list[str], catalog: SchemaNames) -> None:
    assert [one.text for one in candidates(text, len(text), catalog, requested=False)][: len(first)] == first


def test_the_menu_can_draw_a_condition(catalog: SchemaNames) -> None:
    typed = Document("SELECT * FROM people p JOIN mail m ON ")
    first, *_ = ShellCompleter({}, lambda: catalog, {}).get_completions(typed, CompleteEvent())
    assert first.display_meta_text == "foreign key"
    assert style().get_attrs_for_style_str(f"class:completion-menu {first.style}").color
