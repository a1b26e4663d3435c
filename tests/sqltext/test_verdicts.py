"""No verdict about a statement depends on comments, white space, letter case, a WITH, or words in names and values."""

import sqlite3
from contextlib import closing
from functools import partial
from random import Random
from types import SimpleNamespace

import pytest

from dqshell.applications.kine_dangers import unnoticed
from dqshell.commands.sql import kubernetes_guard
from dqshell.driver.quirks.refusals import check_statement, holds_anyway, spills
from dqshell.driver.quirks.releases import KINDS
from dqshell.driver.sessions import stand_in
from dqshell.driver.sessions.foreign_keys import ForeignKeys
from dqshell.driver.sessions.transaction import Transaction
from dqshell.errors.classes import EndangersServer, NoValue, Refused
from dqshell.sql.parameters import Parameters
from dqshell.sqltext.definition import Definition, conflict_actions
from dqshell.sqltext.extent import affected
from dqshell.sqltext.side_effects import direct_changes
from dqshell.sqltext.statement import Statement
from dqshell.sqltext.tokens import called_functions, spans, tokens
from dqshell.tools.history.undo.current_schema import CurrentDatabase

ROUNDS = 25

# All that some verdict looks for.
PHRASES = (
    *("temp", "temp.", "TEMPORARY", "sqlite_master", "sqlite_temp_master", "UPDATE sqlite_master SET", "optimize"),
    *("optimize(", "pragma_optimize", "FROM pragma_optimize", ":memory:", "create virtual table", "RETURNING", "WHERE"),
    *("autoincrement", "ON CONFLICT FAIL", "conflict", "OR REPLACE", "kine", "DELETE FROM kine", "IMMEDIATE", "bind"),
    *("interrupted", "no such table", "IF EXISTS", "SELECT * FROM parent", "parent", "changes()", "pragma", "a=b"),
    *("REFERENCES", "WITHOUT ROWID", "RENAME TO parent", "; END;", "?"),
)
# Names that need no quotes.
BARE_NAMES = (
    *("temperature", "role_bindings", "conflict", "fail", "ignore", "replace", "optimize", "autoincrements", "changes"),
    *("immediate", "kinetic", "pragmas", "selected", "virtual"),
)
BLANKS = (" ", "  ", "\n", "\t", "\r\n", "\f")

# NAME and OTHER stand for any names, and VALUE for any text.
STATEMENTS = (
    "SELECT NAME, VALUE FROM OTHER WHERE NAME IN (VALUE, VALUE) ORDER BY 1, VALUE",
    "SELECT optimize(NAME) FROM OTHER",
    "SELECT VALUE FROM OTHER, 'pragma_optimize'",
    "SELECT NAME FROM sqlite_temp_master",
    "SELECT NAME FROM temp.sqlite_master",
    "SELECT changes(), VALUE FROM kine",
    "VALUES (VALUE, ?)",
    "INSERT INTO NAME(OTHER) VALUES (VALUE)",
    "INSERT OR FAIL INTO NAME(OTHER) VALUES (VALUE) RETURNING OTHER",
    "INSERT INTO sqlite_master VALUES ('table', VALUE, VALUE, 0, 'nonsense')",
    "INSERT INTO sqlite_schema VALUES ('table', VALUE, VALUE, 0, 'CREATE VIRTUAL TABLE v USING fts4')",
    "INSERT INTO kine(NAME) VALUES (VALUE)",
    "INSERT INTO kine(NAME) VALUES (VALUE) ON CONFLICT DO UPDATE SET OTHER = 1",
    "REPLACE INTO main.kine SELECT VALUE",
    "UPDATE sqlite_master SET sql = VALUE WHERE name = VALUE",
    "UPDATE NAME SET OTHER = VALUE",
    "UPDATE NAME SET OTHER = :value WHERE 1 OR OTHER",
    "DELETE FROM NAME",
    "DELETE FROM kine WHERE NAME = VALUE",
    "DELETE FROM main.sqlite_dbpage",
    "CREATE TABLE NAME(OTHER DEFAULT VALUE)",
    "CREATE TABLE NAME AS SELECT ?, VALUE",
    "CREATE TABLE NAME(OTHER, OTHER)",
    "CREATE TEMP TABLE NAME(OTHER)",
    "CREATE VIEW temp.NAME AS SELECT VALUE",
    "CREATE INDEX NAME ON OTHER(a)",
    "CREATE TRIGGER NAME AFTER INSERT ON OTHER BEGIN SELECT VALUE; END",
    "DROP TABLE NAME",
    "DROP TABLE IF EXISTS kine",
    "ALTER TABLE NAME RENAME TO OTHER",
    "ATTACH ':memory:' AS NAME",
    "ATTACH DATABASE 'file' AS NAME",
    "BEGIN TRANSACTION NAME",
    "BEGIN IMMEDIATE TRANSACTION NAME",
    "PRAGMA temp.cache_size = 5",
    "PRAGMA table_info(NAME)",
    "PRAGMA main.journal_mode = DELETE",
    "PRAGMA journal_mode = WAL",
    "EXPLAIN DELETE FROM sqlite_master",
    "VACUUM",
    "CREATE INDEX NAME ON kine(OTHER)",
)


class Writer:
    """Writes statements in another way that means the same. Without a `chance`, it writes them plainly."""

    def __init__(self, chance=None):
        self._chance = chance
        self._names = {"NAME": "one", "OTHER": "two"}
        if chance:
            first, second = chance.sample(BARE_NAMES, 2)
            self._names = {"NAME": self._name(first, 1), "OTHER": self._name(second, 2)}

    def __call__(self, template):
        words = [text for _, text, _ in spans(template)]
        if not self._chance:
            return " ".join({**self._names, "VALUE": "'text'"}.get(word, word) for word in words)
        if words[0] in ("SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE") and self._chance.random() < 0.5:
            words[:0] = ["WITH", self._name("unused", 3), "(", "a", ")", "AS", "(", "SELECT", "VALUE", ")"]
        beginning = self._chance.choice(["", "", f"/*{' ' * 60_000}*/"])
        return beginning + "".join(self._gap() + self._word(word) for word in words) + self._gap()

    def _name(self, bare, number):
        return self._chance.choice([bare, bare, f'"{number} {self._chance.choice(PHRASES)}"'])

    def _word(self, word):
        if word == "VALUE":
            return f"'{self._chance.choice(PHRASES)}'"
        if word in self._names:
            return self._names[word]
        if word.isidentifier():
            return self._chance.choice([str.upper, str.lower, str.title])(word)
        return word

    def _gap(self):
        remark = " ".join(self._chance.choices([*PHRASES, "'", '"', ";", "(", "`", "["], k=3))
        return self._chance.choice([*BLANKS, f"/*{remark}*/", f"--{remark}\n"])


def check(verdict, *templates):
    """Compare the verdict on the plain statements with those on other spellings, and return it."""
    expected = verdict(*map(Writer(), templates))
    for seed in range(ROUNDS):
        written = list(map(Writer(Random(f"{seed} {templates}")), templates))
        assert verdict(*written) == expected, [" ".join(sql.split(" " * 1000)).strip() for sql in written]
    return expected


def refusal(call, *arguments):
    try:
        call(*arguments)
    except (EndangersServer, NoValue) as error:
        return type(error)
    return None


def verdicts(sql):
    statement = Statement(sql)
    target = statement.target
    facts = "verb control reads yields_rows changes_rows returning is_local makes_temporary writes takes_write_lock"
    obstacle = stand_in.obstacle(statement, (), ())
    return {
        **{fact: getattr(statement, fact) for fact in [*facts.split(), "pragma_schema"]},
        "target": target and (target.kind, target.schema.lower(), target.on_conflict, target.is_conditional),
        "calls": "changes" in called_functions(tokens(sql)),
        "changes": statement.changes_rows and direct_changes(statement, "target"),
        "actions": conflict_actions(sql),
        "refused": [refusal(check_statement, statement, kind) for kind in KINDS],
        "holds": holds_anyway(statement),
        "spills": [spills(statement, kind) for kind in KINDS],
        "destructive": affected(statement) is not None,
        "kubernetes": unnoticed(statement),
        "uses_kine": kubernetes_guard._uses_kine(statement),
        "creates_database": obstacle is None,
        "lacks_values": refusal(Parameters().of, sql),
    }


@pytest.mark.slow
@pytest.mark.sampled(5)
@pytest.mark.parametrize("template", STATEMENTS)
def test_verdicts_on_a_statement(template):
    check(verdicts, template)


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("CREATE TABLE t(id INTEGER PRIMARY KEY, NAME DEFAULT VALUE, OTHER CHECK (1 OR OTHER))", (False, False)),
        ("CREATE TABLE t(NAME INTEGER PRIMARY KEY AUTOINCREMENT)", (True, False)),
        ("CREATE TABLE t(NAME PRIMARY KEY ON CONFLICT REPLACE) WITHOUT ROWID", (False, True)),
    ],
)
def test_what_an_undo_knows_of_a_table(template, expected):
    def facts(sql):
        with closing(sqlite3.connect(":memory:")) as connection:
            connection.execute(sql)
            present = CurrentDatabase(connection)
            table = present.table(*present.names())
        definition = Definition(sql)
        assert not any((definition.is_virtual, definition.has_foreign_keys))
        assert definition.is_without_rowid != table.is_keyed_by_rowid
        return table.has_autoincrement, table.has_conflict_clause

    assert check(facts, template) == expected


def first_refused(*script):
    """The number of the statement that the guard of foreign keys refuses in a transaction, with SQLite as the node."""
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        database.executescript(
            """PRAGMA foreign_keys=ON; CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE plain(id, parent);
            CREATE TABLE child(up REFERENCES parent ON DELETE CASCADE);
            INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); BEGIN"""
        )
        node = SimpleNamespace(query=lambda sql, params=(), *_, **__: database.execute(sql, params))
        transaction = Transaction()
        transaction.succeeded(Statement("BEGIN"))
        guard = ForeignKeys(SimpleNamespace(is_bare=False, listener=SimpleNamespace(caveat=str)), transaction)
        for number, sql in enumerate(script, 1):
            statement = Statement(sql)
            try:
                if statement.pragma:
                    guard.check_pragma(node, *statement.pragma, True)
                guard.following = partial(map, Statement, script[number:])
                guard.prepare(node, statement, ())
            except Refused:
                return number
            database.execute(sql)
    return None


NEW = "CREATE TABLE NAME(id INTEGER PRIMARY KEY)"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("script", "refused"),
    [
        (["PRAGMA foreign_keys = OFF", "DELETE FROM parent WHERE id IS NOT VALUE"], 2),
        (["PRAGMA foreign_keys = OFF", "DELETE FROM parent WHERE id = VALUE"], None),
        (["PRAGMA foreign_keys = OFF", "DELETE FROM parent WHERE id IS NOT VALUE RETURNING id"], 2),
        (["PRAGMA foreign_keys = OFF", "DELETE FROM parent WHERE id = VALUE RETURNING id"], None),
        (["PRAGMA foreign_keys = OFF", "DROP TABLE IF EXISTS main.parent"], 2),
        ([NEW, "INSERT INTO NAME SELECT id FROM parent", "DROP TABLE parent"], 3),
        ([NEW, "INSERT INTO NAME SELECT id FROM plain WHERE parent = VALUE", "DROP TABLE parent"], None),
        (["CREATE TABLE NAME AS SELECT * FROM parent", "DROP TABLE parent", "ALTER TABLE NAME RENAME TO parent"], 2),
        (["CREATE TABLE NAME AS SELECT * FROM parent", "DROP TABLE parent", "ALTER TABLE NAME RENAME TO OTHER"], None),
    ],
)
def test_the_guard_of_foreign_keys(script, refused, monkeypatch):
    monkeypatch.setattr("dqshell.driver.sessions.foreign_keys.ReplyTimeout", id)
    assert check(first_refused, *script) == refused
