"""Draw small schemas with everything that lets a write reach further rows, and statements that often fail on them.

All tables and views have the columns `id`, `a` and `b`, and all values are small, so that they often collide.
"""

from random import Random

TABLES = ("t0", "t1", "t2", "t3")
ACTIONS = ("ABORT", "FAIL", "FAIL", "IGNORE", "REPLACE", "ROLLBACK")
KEY_ACTIONS = ("CASCADE", "CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION")


def sometimes(chance: Random, share: float, text: str) -> str:
    return text if chance.random() < share else ""


def schema(chance: Random, *, with_index: bool = False, kind: str = "INT") -> list[str]:
    """The statements that make and fill the tables. `with_index`: triggers also write to a full-text index.

    `kind`: the declared type of the column `b`.
    """
    statements = [_table(chance, name, kind) for name in TABLES]
    statements += [f"INSERT INTO {name} VALUES (1, 1, 1), (2, 2, 2), (3, 3, 3)" for name in TABLES]
    statements += ["CREATE TABLE log(id, a, b)", "CREATE VIEW v AS SELECT * FROM t0"]
    if with_index:
        statements.append("CREATE VIRTUAL TABLE words USING fts5(id, a, b)")
    written = [*TABLES, "log", "log", *(["words"] * 4 if with_index else [])]
    for event in ("INSERT", "UPDATE", "DELETE"):
        statements.append(_trigger(chance, f"v_{event}", "INSTEAD OF", event, "v", written))
    for number in range(chance.randrange(1, 10)):
        timing, event = chance.choice(("BEFORE", "", "AFTER", "AFTER")), chance.choice(("INSERT", "UPDATE", "DELETE"))
        name = "after" if number == 0 else f"trigger_{number}"  # that word is not reserved
        statements.append(_trigger(chance, name, timing, event, chance.choice(TABLES), [*written, "v"]))
    return statements


def _table(chance: Random, name: str, kind: str) -> str:
    def on_conflict() -> str:
        return sometimes(chance, 0.3, f" ON CONFLICT {chance.choice(ACTIONS)}")

    a = sometimes(chance, 0.7, f" UNIQUE{on_conflict()}") + sometimes(chance, 0.3, f" NOT NULL{on_conflict()}")
    b = sometimes(chance, 0.3, " CHECK (b IS NOT 5)") + sometimes(chance, 0.2, f" UNIQUE{on_conflict()}")
    if name != TABLES[0] and chance.random() < 0.6:
        b += f" REFERENCES {chance.choice(TABLES[: TABLES.index(name) + 1])}"
        b += f" ON DELETE {chance.choice(KEY_ACTIONS)} ON UPDATE {chance.choice(KEY_ACTIONS)}"
        b += sometimes(chance, 0.2, " DEFERRABLE INITIALLY DEFERRED")
    columns = f"id INTEGER PRIMARY KEY{on_conflict()}, a INT{a}, b {kind} DEFAULT 1{b}"
    return f"CREATE TABLE {name}({columns}){sometimes(chance, 0.2, ' WITHOUT ROWID')}"


def _trigger(chance: Random, name: str, timing: str, event: str, table: str, written: list[str]) -> str:
    row = "OLD" if event == "DELETE" else "NEW"
    steps = []
    for _ in range(chance.randrange(1, 3)):
        if chance.random() < 0.45:
            action = chance.choice(("FAIL", "FAIL", "FAIL", "ABORT", "IGNORE"))
            message = "" if action == "IGNORE" else f", '{chance.choice((name, 'refused'))}'"
            steps.append(f"SELECT RAISE({action}{message}) WHERE {row}.a % 2 = {chance.randrange(2)}")
        else:
            steps.append(statement(chance, [one for one in written if one != table], f"{row}.a"))
    columns = sometimes(chance, 0.3, f" OF {chance.choice('ab')}") if event == "UPDATE" and table != "v" else ""
    condition = sometimes(chance, 0.3, f" WHEN {row}.b > 1")
    return f"CREATE TRIGGER {name} {timing} {event}{columns} ON {table}{condition} BEGIN {'; '.join(steps)}; END"


def statement(chance: Random, tables: list[str], outer_value: str = "NULL") -> str:
    """An INSERT, UPDATE or DELETE on one of these tables. `outer_value` is an expression that it may use."""

    def value() -> str:
        return chance.choice((*"123456", outer_value))

    table = chance.choice(tables)
    action = sometimes(chance, 0.35, f" OR {chance.choice(ACTIONS)}")
    where = chance.choice((f" WHERE id = {value()}", f" WHERE id >= {value()}", f" WHERE a < {value()}"))
    match chance.choice(("INSERT", "INSERT", "UPDATE", "UPDATE", "DELETE")):
        case "INSERT":
            rows = ", ".join(f"({chance.randrange(1, 9)}, {value()}, {value()})" for _ in range(chance.randrange(1, 4)))
            upsert = chance.choice(("DO NOTHING", f"DO UPDATE SET {chance.choice('ab')} = {value()}"))
            upsert = sometimes(chance, 0.3 if table in TABLES else 0, f" ON CONFLICT(id) {upsert}")
            return f"INSERT{action} INTO {table} VALUES {rows}{upsert}"
        case "UPDATE":
            change = chance.choice((f"a = {value()}", f"b = {value()}", "a = a + 1", "id = id + 1"))
            return f"UPDATE{action} {table} SET {change}{where}"
    return f"DELETE FROM {table}{where}"


# Each is NULL unless `id_`, which stands for the id of a row, is {bad}. In that row, it fails at run time.
FAILURES = {
    "malformed JSON in json_each": "(SELECT value FROM json_each(CASE id_ WHEN {bad} THEN '[' ELSE '[]' END))",
    "malformed JSON in a function": "json(CASE id_ WHEN {bad} THEN '[' END)",
    "overflow in sum": "(SELECT sum(x) + NULL FROM (SELECT 9223372036854775807 AS x UNION ALL SELECT id_ = {bad}))",
    "overflow in abs": "abs(CASE id_ WHEN {bad} THEN -9223372036854775807 - 1 END)",
    "too big": "CASE id_ WHEN {bad} THEN zeroblob(3000000000) END",
    "wrong type for LIMIT": "CASE id_ WHEN {bad} THEN (SELECT 1 LIMIT 'x') END",
}


def failing_statement(chance: Random, tables: list[str]) -> str:
    """A statement for several rows that is likely to fail at one of them, for a reason other than a constraint."""
    table, source, bad = chance.choice(tables), chance.choice(TABLES), chance.randrange(1, 4)
    action = sometimes(chance, 0.5, f" OR {chance.choice(ACTIONS)}")
    failure = chance.choice(list(FAILURES.values())).format(bad=bad)
    of_source, of_table = (failure.replace("id_", f"{name}.id") for name in ("s", table))
    wrong_id = f"CASE id WHEN {bad} THEN 'x' ELSE id + 10 END"  # that fails only for a rowid
    return chance.choice(
        (
            f"INSERT{action} INTO {table} SELECT id + 10, a + 10, {of_source} FROM {source} AS s",
            f"INSERT{action} INTO {table} SELECT {wrong_id}, a + 10, NULL FROM {source}",
            f"INSERT{action} INTO {table} SELECT s.id + 10, a + 10, NULL FROM {source} AS s, "
            f"json_each(CASE s.id WHEN {bad} THEN '[' ELSE '[1]' END)",
            f"UPDATE{action} {table} SET a = a + 10, b = {of_table}",
            f"UPDATE{action} {table} SET id = {wrong_id}",
            f"DELETE FROM {table} WHERE {of_table} IS NULL",
        )
    )
