"""What is in the database is read on a connection of its own."""

from collections.abc import Iterator

import pytest

from dqshell.driver import Session
from dqshell.repl.schema_names import fetch
from dqshell.sandbox.local import Sandbox


@pytest.fixture
def session(cluster: Sandbox, database: str) -> Iterator[Session]:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, loud AS (upper(name)))")
        session.run("CREATE VIEW names AS SELECT name FROM people")
        session.run("CREATE INDEX by_name ON people (name)")
        session.run("CREATE TRIGGER t AFTER INSERT ON people BEGIN SELECT 1; END")
        yield session


def names(found: list[tuple[str, str]]) -> list[str]:
    return [name for _, name in found]


def test_it_knows_tables_views_indexes_triggers_and_columns(session: Session) -> None:
    catalog = fetch(session)
    assert names(catalog.relations) == ["names", "people", "sqlite_schema"]
    assert names(catalog.indexes) == ["by_name"]
    assert names(catalog.triggers) == ["t"]
    assert catalog.columns_of("PEOPLE") == ["id", "name", "loud"]
    assert catalog.columns_of("names") == ["name"]
    assert catalog.columns_of("nothing") == []


def test_a_view_that_does_not_work_any_more_spoils_only_itself(session: Session) -> None:
    session.run("CREATE VIEW broken AS SELECT a FROM nowhere")
    catalog = fetch(session)
    assert "broken" in names(catalog.relations)
    assert catalog.columns_of("people") == ["id", "name", "loud"]
    assert catalog.columns_of("broken") == []


def test_it_reads_beside_an_open_transaction_and_does_not_touch_it(session: Session) -> None:
    session.run("BEGIN")
    session.run("CREATE TABLE later (a)")
    assert "later" not in names(fetch(session).relations)
    assert session.transaction.is_open
    session.run("COMMIT")
    assert "later" in names(fetch(session).relations)


def test_it_knows_foreign_keys_from_both_sides(session: Session) -> None:
    session.run("CREATE TABLE pets (owner REFERENCES people)")
    catalog = fetch(session)
    assert catalog.links_of("pets") == [("people", [("owner", "id")])]
    assert catalog.links_of("people") == [("pets", [("id", "owner")])]
