r"""What `\d` says about a table."""

import pytest

from dqshell.errors import ProgrammingError
from dqshell.sql.description import Description, relations
from tests.memory import Shell

SCHEMA = """
CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT NOT NULL, email TEXT COLLATE NOCASE UNIQUE);
CREATE TABLE "my orders" (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    customer INT REFERENCES customers ON DELETE CASCADE, -- CHECK (nothing)
    "a, (b" REAL DEFAULT 0 CONSTRAINT positive CHECK ("a, (b" >= 0 /* , */ AND 'CHECK (' <> ''),
    twice AS ("a, (b" * 2) STORED,
    CHECK (id IN (1, 2, length('x')))
);
CREATE UNIQUE INDEX recent ON "my orders" (customer, abs(id) DESC) WHERE id > 0;
CREATE TABLE items (
    o INT, product TEXT, n INT, PRIMARY KEY (o, product),
    FOREIGN KEY (o) REFERENCES "my orders" (id) ON UPDATE SET NULL
) WITHOUT ROWID;
CREATE VIEW big AS SELECT id, name FROM customers;
CREATE TRIGGER noted AFTER UPDATE OF customer ON "my orders" WHEN new.id > 1 BEGIN SELECT 1; END;
CREATE TRIGGER instead INSTEAD OF DELETE ON big BEGIN SELECT 1; END;
"""


@pytest.fixture
def tables(shell: Shell) -> Shell:
    shell.run(SCHEMA)
    assert shell.errors == ""
    return shell


def described(shell: Shell, name: str) -> Description:
    [relation] = relations(shell.interpreter.session, name)
    return Description(shell.interpreter.session, relation)


@pytest.mark.slow
def test_a_table_with_everything(tables: Shell) -> None:
    description = described(tables, "MY ORDERS")
    assert description.columns == [
        ("id", "INTEGER", "not null", ""),
        ("customer", "INT", "", ""),
        ("a, (b", "REAL", "", "0"),
        ("twice", "", "", 'generated as ("a, (b" * 2)'),
    ]
    assert description.facts == {
        "Indexes": ["PRIMARY KEY (id)", "recent UNIQUE (customer, abs(id) DESC) WHERE id > 0"],
        "Check constraints": [
            "positive CHECK (\"a, (b\" >= 0 AND 'CHECK (' <> '')",
            "CHECK (id IN (1, 2, length('x')))",
        ],
        "Foreign keys": ["FOREIGN KEY (customer) REFERENCES customers ON DELETE CASCADE"],
        "Referenced by": ['items FOREIGN KEY (o) REFERENCES "my orders"(id) ON UPDATE SET NULL'],
        "Triggers": ['noted AFTER UPDATE OF customer ON "my orders" WHEN new.id > 1'],
    }


def test_keys_and_options(tables: Shell) -> None:
    items = described(tables, "items")
    assert [row[2] for row in items.columns] == ["not null", "not null", ""]
    assert items.facts["Indexes"] == ["PRIMARY KEY (o, product)"]
    assert items.facts["Options"] == ["WITHOUT ROWID"]
    customers = described(tables, "customers")
    assert customers.columns[2] == ("email", "TEXT COLLATE NOCASE", "", "")
    assert customers.facts["Indexes"] == ["PRIMARY KEY (id)", "UNIQUE (email)"]


def test_views_and_tables_of_sqlite(tables: Shell) -> None:
    view = described(tables, "big")
    assert [row[0] for row in view.columns] == ["id", "name"]
    assert view.facts == {
        "Triggers": ["instead INSTEAD OF DELETE ON big"],
        "Definition": ["CREATE VIEW big AS SELECT id, name FROM customers"],
    }
    assert [row[0] for row in described(tables, "sqlite_schema").columns][:2] == ["type", "name"]
    tables.run("CREATE VIEW lost AS SELECT * FROM gone;\n")
    assert described(tables, "lost").facts["Broken"] == ["no such table: main.gone"]
    tables.run("CREATE TEMP TABLE short (a CHECK (a > 1));\n")
    assert described(tables, "short").facts == {"Check constraints": ["CHECK (a > 1)"]}


def test_a_column_called_begin_does_not_cut_a_trigger_off(shell: Shell) -> None:
    event = "moved AFTER UPDATE OF begin ON spans WHEN new.begin > 0"
    shell.run(f"CREATE TABLE spans (begin);\nCREATE TRIGGER {event} BEGIN SELECT 1; END;\n")
    assert described(shell, "spans").facts == {"Triggers": [event]}


def test_names_and_patterns(tables: Shell) -> None:
    session = tables.interpreter.session
    assert [one.name for one in relations(session, "*s")] == ["customers", "items", "my orders"]
    with pytest.raises(ProgrammingError, match="no such table: item") as caught:
        relations(session, "item")
    assert "items" in str(caught.value.advice)
    assert tables.run("\\d nowhere\n") == ""
    assert "no such table: nowhere" in tables.errors
