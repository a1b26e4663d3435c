"""Rewrite statements so that they return expressions instead of columns, because expressions have no declared type.

Servers convert the values of "typed columns", those declared as DATETIME, DATE, TIMESTAMP or BOOLEAN, and crash on a
value that does not fit. So declared_types.py sends a statement that may return one in the form that is made here.

A compound query (one with UNION, EXCEPT or INTERSECT) takes the declared types of its first part, and a unary + makes
any value an expression. So a query gets a first part that has no rows:

    SELECT a, b FROM t
    SELECT +NULL, +NULL WHERE 0 UNION ALL SELECT a, b FROM t

That leaves the values alone. Wrapping each query in a subquery would not: if the query is a compound, the subquery's
column has the affinity of the first part, and may turn the integers of the other parts into floats. But a compound can
be ordered only by its own columns, so a query with ORDER BY that is no compound does become a subquery:

    SELECT a, b FROM t ORDER BY c
    WITH dqshell_rows(c0, c1) AS (SELECT a, b FROM t ORDER BY c LIMIT -1) SELECT +c0, +c1 FROM dqshell_rows WHERE 1

Rows, their order and parameters stay the same. The names of the columns are lost; `names_of` makes a query for them.

After RETURNING, the items are rewritten one by one, and keep their names. Here, only `day` is a typed column:

    DELETE FROM t RETURNING *, day AS d
    DELETE FROM t RETURNING "id", +"day" AS "day", +day AS d
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from math import ceil

from ...sqltext.quoting import fold, folded_name, quoted
from ...sqltext.subquery import Subquery
from ...sqltext.tokens import Token, has_open_comment, read_tokens
from .result_columns import MAX_COLUMNS, ResultColumn, is_column_name, result_columns
from .typed_values import needs_fitting

_SUBQUERY = "dqshell_rows"
_COMPOUND_OPERATORS = ("UNION", "EXCEPT", "INTERSECT")


class _Query:
    """A query, with its words that are outside of parentheses. More SQL can be added behind its `sql`."""

    def __init__(self, sql: str) -> None:
        self.sql = sql + "*/" if has_open_comment(sql) else sql
        self._words = read_tokens(sql)
        self._outer = [word for word in self._words if word.depth == 0]

    def offset_of(self, *keywords: str) -> int | None:
        """Where the first of these keywords begins."""
        return next((word.begin for word in self._outer if word.upper() in keywords), None)

    def has(self, *keywords: str) -> bool:
        return self.offset_of(*keywords) is not None

    def as_sqlite_runs_it(self) -> _Query:
        """This query, or for one special kind of compound, the form into which SQLite itself would rewrite it.

        SQLite makes a subquery of a compound that removes duplicates and is ordered with COLLATE. That changes its
        names, its types, and which rows are equal (select.c, convertCompoundSelectToSubquery). SQLite would not do it
        inside our WITH clause, so we do.
        """
        order = self.offset_of("ORDER")
        if order is None or not any(word.begin > order and word.upper() == "COLLATE" for word in self._words):
            return self
        keywords = [word.upper() for word in self._outer]
        if not any(word in _COMPOUND_OPERATORS and after != "ALL" for word, after in pairwise(keywords)):
            return self
        return _Query(f"SELECT * FROM ({self.sql[:order]}\n) {self.sql[order:]}")


def as_expressions(sql: str, count: int) -> str:
    """Rewrite the query `sql`, which has `count` columns, so that it returns expressions.

    A result can have only MAX_COLUMNS. Wider rows are sent in parts (see `select_split`).
    """
    query = _Query(sql).as_sqlite_runs_it()
    if count > MAX_COLUMNS or (query.has("ORDER") and not query.has(*_COMPOUND_OPERATORS)):
        return _in_subquery(query.sql, count, has_limit=query.has("LIMIT"))
    begin = query.offset_of("SELECT", "VALUES") or 0  # after a WITH clause
    # The new first part has +NULL, because an ORDER BY NULL of the query must not match one of its columns.
    return f"{sql[:begin]} SELECT {','.join(['+NULL'] * count)} WHERE 0 UNION ALL {sql[begin:]}"


def _in_subquery(sql: str, count: int, has_limit: bool) -> str:
    """Rewrite a query with ORDER BY, or one whose rows must be split.

    SQLite would merge the inner and the outer query, and then evaluate `SELECT random() AS r ... ORDER BY r` twice. A
    LIMIT in the inner query and a WHERE in the outer one prevent this.
    """
    name = _SUBQUERY
    while name in sql.lower():  # our name would hide a table of the same name
        name += "_"
    columns = [f"c{number}" for number in range(count)]
    limit = "" if has_limit else " LIMIT -1"
    outer = f"SELECT +{',+'.join(columns)} FROM {name}" if count <= MAX_COLUMNS else select_split(columns, name).sql
    return f"WITH {name}({','.join(columns)}) AS ({sql}\n{limit}) {outer} WHERE 1"


def select_split(expressions: Sequence[str], source: str) -> Subquery:
    """A query of these expressions from a table. Its rows are split if that is necessary.

    Even the shortest names of 510 columns fill a page (see result_columns.py). So each such row is sent as several
    shorter ones, which `join_rows` puts together again. With at most two columns, `SELECT a, b, c FROM t` would become:

        SELECT CASE part WHEN 0 THEN a WHEN 1 THEN c END, CASE part WHEN 0 THEN b END
        FROM t CROSS JOIN (SELECT 0 AS part UNION ALL SELECT 1)

    SQLite never reorders a CROSS JOIN, so the parts of a row follow each other.
    """
    parts = ceil(len(expressions) / MAX_COLUMNS)
    width = ceil(len(expressions) / parts)
    if parts > 1:
        expressions = [_by_part(expressions[place::width]) for place in range(width)]
        numbers = " UNION ALL ".join(f"SELECT {part} AS dqshell_part" for part in range(parts))
        source = f"{source} CROSS JOIN ({numbers})"
    return Subquery(f"SELECT {', '.join(f'{one} AS _' for one in expressions)} FROM {source}", width)


def _by_part(expressions: Sequence[str]) -> str:
    return f"CASE dqshell_part {' '.join(f'WHEN {part} THEN {one}' for part, one in enumerate(expressions))} END"


def names_of(sql: str) -> str:
    """A query without rows and parameters whose columns have the same names as those of `sql`.

    The leftmost part of a compound query names the columns. With ORDER BY and LIMIT 0, SQLite runs no part at all;
    LIMIT 0 alone would still fill the subqueries of a join.
    """
    query = _Query(sql).as_sqlite_runs_it()
    body = query.sql[: query.offset_of("ORDER", "LIMIT")]
    return f"{body}\nUNION ALL SELECT * FROM ({body}\n) ORDER BY 1 LIMIT 0"


def returning_expressions(sql: str, columns: Mapping[str, str]) -> str:
    """Rewrite a statement with RETURNING so that it returns expressions in place of typed columns.

    `columns` has the declared type of each column of the changed table, by name. It is empty if no column is typed.
    """
    # Only typed columns get a +. After RETURNING, +price would turn the REAL 2.0 into the integer 2 that SQLite stores.
    typed = {fold(name): name for name, kind in columns.items() if needs_fitting(kind.upper())}
    words = read_tokens(sql)
    returning = next(place for place, word in enumerate(words) if word.depth == 0 and word.upper() == "RETURNING")
    pieces: list[str] = []
    done = 0
    for item in result_columns(sql, words, returning):
        begin, end = item.words[0].begin, item.words[-1].end
        if item.words == ["*"] and typed:
            rewritten = ", ".join(_for_star(name, typed) for name in columns)
        else:
            rewritten = _as_expression(item, sql[begin:end], typed)
        pieces += sql[done:begin], " ", rewritten
        done = end
    return "".join(pieces) + sql[done:]


def returning_short_names(sql: str, columns: Sequence[str]) -> tuple[str, list[str]]:
    """Rewrite a statement so that each item after RETURNING is named `_`. Returns it, and the original names.

    `columns` are the columns of the table, to which `*` is expanded.
    """
    words = read_tokens(sql)
    returning = next(place for place, word in enumerate(words) if word.depth == 0 and word.upper() == "RETURNING")
    values: list[str] = []
    names: list[str] = []
    end = begin = words[returning].end
    for item in result_columns(sql, words, returning):
        end = item.words[-1].end
        if item.words == ["*"]:
            values += map(quoted, columns)
            names += columns
        else:
            values.append(sql[item.words[0].begin : (item.expression or item.words)[-1].end])
            names.append(item.name)
    return f"{sql[:begin]} {', '.join(f'{value} AS _' for value in values)} {sql[end:]}", names


def _for_star(column: str, typed: Mapping[str, str]) -> str:
    if fold(column) in typed:
        return f"+{quoted(column)} AS {quoted(column)}"
    return quoted(column)


def _as_expression(item: ResultColumn, written: str, typed: Mapping[str, str]) -> str:
    """One item after RETURNING as an expression with the same name. Only columns and subqueries have declared types.

    `typed`: how the table spells each typed column, by its folded name.
    """
    value = _without_parentheses(item.expression)
    if not value:  # a syntax error, which the server reports
        return written
    if is_column_name(value) and folded_name(value[-1]) in typed:
        name = typed[folded_name(value[-1])]
    elif value[0].depth > 0 and value[0].upper() in ("SELECT", "VALUES", "WITH"):  # a subquery
        name = item.text
    else:
        return written
    if item.has_alias:
        return f"+{written}"
    return f"+{written} AS {quoted(name)}"


def _without_parentheses(words: Sequence[Token]) -> Sequence[Token]:
    """An expression without the parentheses that enclose all of it. SQLite drops them, too."""
    while len(words) > 1 and words[0] == "(" and all(word.depth > words[0].depth for word in words[1:-1]):
        words = words[1:-1]
    return words
