"""Random databases and statements whose work is hard to foresee, and SQLite's count of the steps that they take."""

import sqlite3
from contextlib import suppress

TABLES = "abcd"
COLUMNS = ["id", "k", "v", "w"]
ACTIONS = ["CASCADE", "SET NULL", "NO ACTION"]
FRAMES = ["", "ROWS 3 PRECEDING", "RANGE 300 PRECEDING", "GROUPS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING"]
FRAMES += ["ROWS BETWEEN 300 PRECEDING AND 300 FOLLOWING EXCLUDE TIES"]
STEPS_PER_CALL = 100


class Maker:
    def __init__(self, random):
        self.random = random
        self.pick = random.choice
        self.aliases = 0

    def sometimes(self, text, chance=0.5):
        return text if self.random.random() < chance else ""

    def database(self):
        database = sqlite3.connect(":memory:", isolation_level=None)
        for table in TABLES:
            database.executescript(self.table(table))
            self.fill(database, table)
        database.execute(f"CREATE VIEW seen(id, k, v, w) AS {self.select(4, [], 0, TABLES)}")
        database.execute("CREATE VIRTUAL TABLE words USING fts5(body)")
        database.execute("INSERT INTO words SELECT 'word ' || k FROM a")
        for number in range(self.pick([0, 1, 2, 4])):
            database.execute(self.trigger(number))
        database.executescript(self.sometimes("ANALYZE;", 0.3) + self.sometimes("PRAGMA recursive_triggers = 1;", 0.2))
        database.execute("PRAGMA foreign_keys = 1")
        return database

    def table(self, name):
        actions = f"ON DELETE {self.pick(ACTIONS)} ON UPDATE {self.pick(ACTIONS)}"
        deferred = self.sometimes("DEFERRABLE INITIALLY DEFERRED")
        key = self.sometimes(f"REFERENCES {self.pick(TABLES)} {actions} {deferred}", 0.7)
        columns = f"""id INTEGER PRIMARY KEY {self.sometimes("ON CONFLICT REPLACE", 0.2)},
            k {self.pick(["INTEGER", "INTEGER", "TEXT", ""])} {key},
            v TEXT {self.sometimes("COLLATE NOCASE", 0.3)}, w"""
        sql = f"CREATE TABLE {name} ({columns}) {self.sometimes('WITHOUT ROWID', 0.2)};"
        for number, key in enumerate(["k", "v", "k, v", "v COLLATE BINARY", "k + 1"]):
            sql += self.sometimes(f"CREATE INDEX {name}{number} ON {name} ({key});", 0.35)
        return sql

    def fill(self, database, table):
        kinds = self.pick([1, 3, 1000])
        array = str([*range(self.pick([0, 3, 150]))])
        numbers = range(1, 1 + self.pick([0, 3, 40, 400]))
        rows = [(n, 1 + n % kinds, self.pick(["x", "X", f"v{n}"]), array if n < 4 else None) for n in numbers]
        database.executemany(f"INSERT INTO {table} VALUES (?, ?, ?, ?)", rows)

    def trigger(self, number):
        event = self.pick(["INSERT", "UPDATE", "UPDATE OF v", "DELETE"])
        outer = ["old" if event == "DELETE" else "new"]
        table, time = self.pick([*[(name, self.pick(["AFTER", "BEFORE"])) for name in TABLES], ("seen", "INSTEAD OF")])
        steps = [self.pick([self.write(outer), self.select(1, outer, 1)]) for _ in range(self.pick([1, 1, 2]))]
        when = self.sometimes(f"WHEN {self.condition(outer, 1)}", 0.2)
        return f"CREATE TRIGGER t{number} {time} {event} ON {table} {when} BEGIN {'; '.join(steps)}; END"

    def value(self, names, depth):
        chance = self.random.random()
        if depth and chance < 0.15:
            return f"({self.select(1, names, depth - 1)})"
        if names and chance < 0.8:
            return f"{self.pick(names)}.{self.pick(COLUMNS[:3])}"
        return self.pick(["1", "2", "'x'", "NULL"])

    def condition(self, names, depth):
        column = f"{names[-1]}.{self.pick(COLUMNS[:3])}"
        match self.random.randrange(10 if depth else 7):
            case 0:
                return f"{column} IN (1, 2, 3, 'x')"
            case 1:
                return f"{column} BETWEEN {self.value(names, 0)} AND 300"
            case 2:
                return f"{self.value(names[:-1], depth)} {self.pick(['=', '<', 'IS'])} {column}"
            case 7:
                return f"{column} {self.sometimes('NOT')} IN ({self.select(1, names, depth - 1)})"
            case 8 | 9:
                return f"({self.condition(names, depth - 1)} {self.pick(['OR', 'AND'])} {self.condition(names, 0)})"
        return f"{column} = {self.value(names[:-1], depth)}"

    def source(self, names, depth, tables):
        chance = self.random.random()
        if chance < 0.1 and names and names[-1].startswith("s"):
            return (
                f"(SELECT key AS id, value AS k, type AS v, 0 AS w FROM json_each('{[*range(self.pick([2, 200]))]}'))"
            )
        if chance < 0.25 and depth:
            return f"(WITH q(id, k, v, w) AS ({self.select(4, [], depth - 1, tables)}) SELECT * FROM q)"
        return self.pick(tables)

    def select(self, width, outer, depth, tables=(*TABLES, *TABLES, "seen")):
        sql = self.simple_select(width, outer, depth, tables)
        if depth and self.random.random() < 0.15:
            operator = self.pick(["UNION", "UNION ALL", "EXCEPT", "INTERSECT"])
            sql += f" {operator} {self.simple_select(width, outer, 0, tables)}"
        limit = self.pick([" LIMIT 1", " LIMIT 5", " LIMIT -1", " LIMIT 2 OFFSET 300"])
        return sql + self.sometimes(f" ORDER BY 1 {self.sometimes('DESC')}", 0.3) + self.sometimes(limit, 0.3)

    def simple_select(self, width, outer, depth, tables):
        names, sources = [], ""
        for _ in range(self.pick([1, 1, 1, 2, 2, 3])):
            source = self.source(names, depth, tables)
            self.aliases += 1
            names.append(f"s{self.aliases}")
            source += f" AS {names[-1]}"
            if len(names) > 1:
                join = self.pick(["", "", "LEFT", "CROSS", "FULL" if sqlite3.sqlite_version_info >= (3, 39) else ""])
                source = f" {join} JOIN {source} {self.sometimes(f'ON {self.condition(names, 0)}', 0.8)}"
            sources += source
        sources += self.sometimes(f" JOIN json_each({names[0]}.w) JOIN json_tree(ifnull({names[-1]}.w, '[]')) j", 0.05)
        sources += self.sometimes(" JOIN words('word')", 0.03 if "seen" in tables else 0)
        columns = [self.value(outer + names, depth) for _ in range(width)]
        frame = self.pick(FRAMES)
        window = (
            f"max({names[0]}.k) OVER ({self.sometimes(f'PARTITION BY {names[0]}.v')} ORDER BY {names[0]}.k {frame})"
        )
        columns[0] = self.pick([columns[0]] * 6 + ["count(*)", f"max({names[0]}.id)", f"min({names[0]}.k)", window])
        where = self.sometimes(f" WHERE {self.condition(outer + names, depth)}", 0.6)
        group = self.sometimes(f" GROUP BY {names[0]}.k", 0.15)
        return f"SELECT {self.sometimes('DISTINCT', 0.1)} {', '.join(columns)} FROM {sources}{where}{group}"

    def write(self, outer):
        table = self.pick([*TABLES, *TABLES, *([] if outer else ["seen"])])
        names = [*outer, table]
        where = self.sometimes(f"WHERE {self.condition(names, 1)}", 0.8)
        conflict = self.pick(["", "OR REPLACE", "OR IGNORE"])
        into = f"INSERT {conflict} INTO {table} (id, k, v)"
        assignment = self.pick([f"v = {self.value(names, 1)}", f"k = {self.value(names, 1)}", "id = id + 1000"])
        return self.pick(
            [
                f"DELETE FROM {table} {where}",
                f"UPDATE {conflict} {table} SET {assignment} {where}",
                f"{into} VALUES ({self.pick(['1', 'abs(random())'])}, {self.value(outer, 1)}, 'x')",
                f"{into} SELECT abs(random()), * FROM ({self.select(2, outer, 0)})",
                f"{into} VALUES (1, 1, 'x'), (2, 1, 'x') ON CONFLICT (id) DO UPDATE SET {assignment}",
            ]
        )

    def definition(self):
        table = self.pick(TABLES)
        return self.pick(
            [
                f"DROP TABLE {table}",
                f"DROP INDEX IF EXISTS {table}{self.pick('012')}",
                f"CREATE INDEX another ON {table} (v, k)",
                f"CREATE TABLE copy AS {self.select(1, [], 1)}",
                f"ALTER TABLE {table} ADD x CHECK (k IS NOT 0)",
                f"ALTER TABLE {table} DROP COLUMN w",
                self.trigger(9),
                "PRAGMA integrity_check",
                "PRAGMA defer_foreign_keys = 1",
            ]
        )

    def statement(self):
        chance = self.random.random()
        if chance < 0.03:
            counter = f"SELECT 1 UNION ALL SELECT n + 1 FROM r {self.sometimes('LEFT JOIN a ON id = n')} WHERE n < 5000"
            return f"WITH RECURSIVE r(n) AS ({counter}) SELECT count(*) FROM r"
        if chance < 0.45:
            return self.select(2, [], 2)
        return self.write([]) if chance < 0.88 else self.definition()


def steps_of(database, sql, most):
    """SQLite's steps for a statement, which is stopped after more than `most`. Those before an error count, too."""
    calls = 0

    def count():
        nonlocal calls
        calls += 1
        return calls * STEPS_PER_CALL > most

    database.set_progress_handler(count, STEPS_PER_CALL)
    with suppress(sqlite3.Error):
        database.execute(sql).fetchall()
    database.set_progress_handler(None, 0)
    return calls * STEPS_PER_CALL
