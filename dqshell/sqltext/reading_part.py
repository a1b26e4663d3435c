"""Turn a write into the query that finds its rows.

The estimates of a statement's work (sql/cost/, driver/bound/) need its plan. But servers explain a write only with the
write lock, or not at all. So the estimates ask for the plan of a query that reads the same rows:

    DELETE FROM t WHERE a > 1              SELECT 1 FROM "t" WHERE a > 1
    UPDATE t SET a = b + 1 WHERE id = 7    SELECT NULL = b + 1 FROM "t" WHERE id = 7
    INSERT INTO t SELECT * FROM u          SELECT * FROM u
    INSERT INTO t VALUES (1)               (none)
"""

from itertools import dropwhile

from .statement import Statement
from .tree import TreeNode, items, leaves, read_tree, split, word_at, written


def reading_part(statement: Statement, all_columns: bool = False) -> str:
    """A query that reads what the statement reads; "" if it reads no rows. Upserts and RETURNING are left out.

    With `all_columns`, the query for an UPDATE or a DELETE selects all columns of the target. That is for a view, of
    which these statements read every column.
    """
    if statement.verb in ("SELECT", "VALUES"):
        return statement.sql
    target = statement.target
    if target is None:
        return ""
    if statement.verb in ("INSERT", "REPLACE") and not statement.mentions("select"):
        return ""  # only saves the time for reading many values
    rest = read_tree(statement.sql[target.end :])
    if not statement.changes_rows:
        return _of_creation(target.kind, rest) if statement.verb == "CREATE" else ""

    # Of the SQL before the target, keep only the WITH clause, which ends with a subquery.
    common_tables = read_tree(statement.sql[: target.begin])
    while common_tables and not common_tables[-1].is_subquery:
        common_tables.pop()
    if statement.verb in ("UPDATE", "DELETE"):
        return f"{written(common_tables)} {_of_change(target.sql, rest, all_columns)}"
    rows = _of_insert(rest)
    if rows and common_tables:
        return f"{written(common_tables)} SELECT * FROM ({rows})"
    return rows


def has_other_subqueries(statement: Statement) -> bool:
    """Whether it has a subquery in an upsert or after RETURNING."""
    if not (statement.changes_rows and statement.mentions("select")):
        return False
    nodes = read_tree(statement.sql)
    return _has_select(nodes[_end_of_rows(nodes) :])


def _of_creation(kind: str, rest: list[TreeNode]) -> str:
    """The query for CREATE INDEX or CREATE TABLE ... AS; otherwise "". `rest` is the SQL after the object's name."""
    if kind == "index":
        return f"SELECT * FROM {written(rest[1:2])}"  # `rest` is ON, the table, and its columns
    if kind == "table" and word_at(rest, 0) == "AS":
        return written(rest[1:])
    return ""


def _of_change(table: str, rest: list[TreeNode], all_columns: bool) -> str:
    """The query for an UPDATE or a DELETE. `rest` is the SQL after the name of the table."""
    parts = split(rest, ("SET", "FROM", "WHERE", "RETURNING", "ORDER", "LIMIT"))
    # `a = b + 1` is also a valid comparison. Its left side becomes NULL, because that name may be ambiguous.
    for columns, *_ in items(dict(parts).get("SET", [])):
        for column in leaves([columns]):
            if column.text != ",":
                column.text = "NULL"
    clauses = {keyword: written(nodes) for keyword, nodes in parts}
    results = clauses.get("SET", "1") + (", *" if all_columns else "")
    sql = f"SELECT {results} FROM {table} {clauses['']}"
    if "FROM" in clauses:
        sql += f", {clauses['FROM']}"
    return sql + "".join(f" {word} {clauses[word]}" for word in ("WHERE", "ORDER", "LIMIT") if word in clauses)


def _of_insert(rest: list[TreeNode]) -> str:
    """The query that yields the rows of an INSERT; "" if it has no SELECT. `rest` is the SQL after the table's name."""
    rows = list(dropwhile(lambda node: node.word not in ("SELECT", "VALUES", "WITH"), rest[: _end_of_rows(rest)]))
    return written(rows) if _has_select(rows) else ""


def _end_of_rows(nodes: list[TreeNode]) -> int:
    """The place of ON CONFLICT or RETURNING, or else the end."""
    for place, node in enumerate(nodes):
        if node.word == "RETURNING" or (node.word, word_at(nodes, place + 1)) == ("ON", "CONFLICT"):
            return place
    return len(nodes)


def _has_select(nodes: list[TreeNode]) -> bool:
    return any(node.word == "SELECT" for node in leaves(nodes))
