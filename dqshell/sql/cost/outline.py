"""Read from the text of a query what its plan does not show.

A plan calls tables by their aliases, which need not be unique, and says nothing of limits, aggregates and filters. So
the server explains a copy of the query, in which views are written out, and everything after a FROM has a label of its
own. The label leads from a line of the plan back to the table and its SELECT. The copy is never run.

    the query   SELECT b.year FROM books b WHERE b.author = 7 LIMIT 5
    its copy    SELECT dqshell_0.year FROM books AS dqshell_0 WHERE dqshell_0.author = 7 LIMIT 5

A "source" is one item of a FROM clause. Here, `sources["dqshell_0"]` has the table `books` and the test `author = 7`,
and its `select` has the limit 5. A "test" is a cheap condition that needs only one table. nests.py combines these facts
with the plan, to estimate the work.

The query is read as a tree (sqltext/tree.py), and changed in place into its copy. A node whose text is GROUP stands for
a pair of parentheses, with the nodes between them `inside`; it has nothing to do with the keyword "GROUP". A common
table is one that WITH defines.

The columns of a subquery or view are traced back to the stored columns whose values they pass on, so that the estimate
of a join with a view can tell how many rows share a value. A name alone does not tell. In this view, `name` has far
more different values than the stored column `copy.name`:

    SELECT copy.id, disk.name || '/' || copy.name AS name FROM disk JOIN copy ...

So `id` has an origin, of which samples can be taken, and `name` has none.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count
from math import inf
from typing import NamedTuple

from ...sqltext.conditions import ColumnName, Condition, column_name, conditions
from ...sqltext.tree import GROUP, JOIN_KINDS, TreeNode, items, read_tree, split, word_at, written
from .named_tables import Catalog, StoredTable

_CLAUSES = frozenset("SELECT VALUES FROM WHERE GROUP HAVING WINDOW ORDER LIMIT".split())
_NO_ALIASES = JOIN_KINDS | {"", "ON", "USING", "INDEXED", "NOT"}
_AGGREGATES = frozenset(
    "avg count group_concat string_agg sum total median percentile percentile_cont percentile_disc "
    "json_group_array json_group_object jsonb_group_array jsonb_group_object".split()
)
_MAX_SOURCES = 1000  # views of views can multiply without bounds


class TooComplex(Exception):
    """The query has too many parts to be judged."""


class TracedColumn(NamedTuple):
    """A column of a table or result. Each of its `origins` is a stored column, with the label of its table."""

    name: str
    origins: tuple[ColumnName, ...] = ()


@dataclass(eq=False)
class Select:
    """A single SELECT. A compound query has several."""

    label: str  # of the subquery after FROM, view or common table that it belongs to; otherwise ""
    sources: list[QuerySource] = field(default_factory=list)
    conditions: list[Condition] = field(default_factory=list)  # except the `tests` of its sources
    groups: list[ColumnName | None] = field(default_factory=list)  # of GROUP BY or DISTINCT; None for an expression
    limit: float = inf  # with the OFFSET
    aggregates: bool = False
    needs_all_rows: bool = False  # for a window, or an operator such as EXCEPT
    is_in_result: bool = False  # it is a subquery that runs for each row of a result, after any grouping

    @property
    def streams(self) -> bool:
        """Whether each row that it finds becomes a row of its result at once, unless that is sorted."""
        return not (self.aggregates or self.groups or self.needs_all_rows)

    def source_of(self, column: ColumnName | None) -> QuerySource | None:
        """The source of this SELECT whose stored table has this column."""
        for source in self.sources:
            if column and source.table and column.table in ("", source.label) and source.table.has(column.name):
                return source
        return None


@dataclass(eq=False)
class QuerySource:
    """One item of a FROM clause."""

    label: str
    select: Select
    name: str = ""
    table: StoredTable | None = None
    query: str = ""  # the label of the query that makes its rows
    tests: list[Condition] = field(default_factory=list)  # the cheap conditions that need no other table
    columns: list[TracedColumn] = field(default_factory=list)
    # Maps each name under which a subquery or view passes on a column of `table` to the name of that stored column.
    outer_names: dict[ColumnName, str] = field(default_factory=dict)

    def stored_column(self, column: ColumnName) -> str:
        """The column of its stored table that this name stands for, also outside of a view; "" if there is none."""
        if self.table and column.table in ("", self.label) and self.table.has(column.name):
            return column.name
        return self.outer_names.get(column, "")


@dataclass
class _Scope:
    """The labels for the names that are visible at some place."""

    common_tables: dict[str, str] = field(default_factory=dict)
    aliases: dict[str, str] = field(default_factory=dict)

    def inner(self) -> _Scope:
        return _Scope(dict(self.common_tables), dict(self.aliases))


class QueryOutline:
    """The copy of a query as `sql`, and its `sources` by their labels. Raises TooComplex."""

    def __init__(self, sql: str, catalog: Catalog) -> None:
        self.sources: dict[str, QuerySource] = {}
        self._catalog = catalog
        self._results: dict[str, list[TracedColumn]] = {}  # by the label of a query
        self._labels = (f"dqshell_{number}" for number in count())
        catalog.load_tables_of(sql)
        whole = TreeNode(GROUP, inside=read_tree(sql))
        self._query(whole, _Scope())
        self.sql = written(whole.inside)

    def reader_of(self, select: Select) -> Select | None:
        """The SELECT that has this one in its FROM clause."""
        readers = [source.select for source in self.sources.values() if source.query == select.label]
        return readers[-1] if select.label and readers else None

    def _query(self, group: TreeNode, scope: _Scope, label: str = "") -> list[Select]:
        """Read the query in these parentheses, and replace it with its copy. Returns its SELECTs.

        `label` is the name under which a FROM clause reads this query; "" if none does.
        """
        scope = scope.inner()
        nodes = group.inside
        begin = next((place for place, node in enumerate(nodes) if node.word in ("SELECT", "VALUES")), 0)
        self._common_tables(nodes[:begin], scope)
        group.inside = nodes[:begin]
        parts = split(nodes[begin:], ("UNION", "INTERSECT", "EXCEPT"))
        selects = []
        results = []
        for operator, part in parts:
            clauses = dict(split(part, _CLAUSES))
            if len(parts) == 1:
                _replace_min_or_max(clauses)
            selects.append(self._select(clauses, scope.inner(), label))
            sources = {source.label: source.columns for source in selects[-1].sources}
            results.append(_traced_result(clauses.get("SELECT", []), sources))
            group.inside += _joined([(operator, []), *clauses.items()])
        self._results[label] = _traced_compound(results)
        compares_rows = any(word_at(part, 0) != "ALL" for _, part in parts[1:])  # every operator but UNION ALL does
        for select in selects:
            select.limit = selects[-1].limit  # the LIMIT of a compound query stands in its last SELECT
            select.needs_all_rows |= compares_rows
        return selects

    def _common_tables(self, clause: list[TreeNode], scope: _Scope) -> None:
        """Read a WITH clause, and replace the name of each common table with a label."""
        definitions = items(clause[2:] if word_at(clause, 1) == "RECURSIVE" else clause[1:])
        for name, *_ in definitions:
            scope.common_tables[name.name] = label = next(self._labels)
            _rename(name, label)
        for definition in definitions:
            label = definition[0].text
            self._query(definition[-1], scope, label)
            if word_at(definition, 1) == GROUP:
                names = [name[0].name for name in items(definition[1].inside)]
                self._results[label] = _renamed(self._results[label], names)

    def _select(self, clauses: dict[str, list[TreeNode]], scope: _Scope, label: str) -> Select:
        """Read one SELECT from its clauses, and change them into their copies.

        A condition becomes a test of a source if all its columns are in the stored table of that source.
        """
        select = Select(label, limit=_limit(clauses.get("LIMIT", [])))
        filters: list[list[TreeNode]] = []
        if "FROM" in clauses:
            clauses["FROM"] = self._from(clauses["FROM"], select, scope, filters)
        for nodes in [*filters, clauses.get("WHERE", [])]:
            self._expressions(nodes, select, scope, is_result=False)
            for condition in conditions(nodes):
                source, *others = set(map(select.source_of, condition.columns))
                if source and not others:
                    source.tests.append(condition)
                else:
                    select.conditions.append(condition)
        for keyword, nodes in clauses.items():
            if keyword not in ("FROM", "WHERE"):
                self._expressions(nodes, select, scope, is_result=keyword != "GROUP")
        select.groups = _groups(clauses)
        return select

    def _from(
        self, clause: list[TreeNode], select: Select, scope: _Scope, filters: list[list[TreeNode]]
    ) -> list[TreeNode]:
        """Read a FROM clause, add the expressions in it to `filters`, and return its copy."""
        outside = scope.inner()  # for a subquery in this clause, which cannot see the aliases of the other sources
        parts = split(clause, (",", "JOIN", "ON", "USING"))
        for keyword, nodes in parts:
            if not nodes:
                continue
            if keyword == "ON":  # its nodes may end with the first words of the next join, such as LEFT
                filters.append([node for node in nodes if node.word not in JOIN_KINDS])
            elif keyword == "USING":
                columns = map(column_name, items(nodes[0].inside))
                select.conditions += [Condition(column, "=", column) for column in columns]
            elif nodes[0].inside and not nodes[0].is_subquery:
                nodes[0].inside = self._from(nodes[0].inside, select, scope, filters)
            else:
                self._source(nodes, select, scope, outside)
        return _joined(parts)

    def _source(self, nodes: list[TreeNode], select: Select, scope: _Scope, outside: _Scope) -> None:
        """Read `[schema.]name [(arguments)] [[AS] alias]`, or the same for a subquery, and put in the label."""
        if len(self.sources) > _MAX_SOURCES:
            raise TooComplex
        end = 3 if word_at(nodes[:-1], 1) == "." else 1  # `schema.name` has three nodes, and anything else has one
        source = QuerySource(next(self._labels), select, nodes[end - 1].name)
        self.sources[source.label] = source
        select.sources.append(source)
        head = self._resolve(source, nodes[:end], outside)
        self._trace(source)
        rest = nodes[end:]
        if word_at(rest, 0) == GROUP:  # the arguments of a table-valued function
            self._expressions(rest[0].inside, select, scope, is_result=False)
            head.append(rest.pop(0))
        if word_at(rest, 0) == "AS":
            del rest[0]
        alias = source.name if word_at(rest, 0) in _NO_ALIASES else rest.pop(0).name
        scope.aliases[alias] = source.label
        nodes[:] = [*head, TreeNode(f"AS {source.label} "), *rest]

    def _trace(self, source: QuerySource) -> None:
        """Find the columns of a source.

        If the source is a subquery or a view, its columns may come from stored tables under other names. These names
        are recorded in the `outer_names` of the sources that read those tables.
        """
        if source.table:
            source.columns = [TracedColumn(name, (ColumnName(source.label, name),)) for name in source.table.columns]
        elif source.query:
            source.columns = self._results.get(source.query, [])  # a recursive query is not finished yet
            for column in source.columns:
                for origin in column.origins:
                    outer_names = self.sources[origin.table].outer_names
                    outer_names[ColumnName(source.label, column.name)] = origin.name
                    outer_names[ColumnName("", column.name)] = origin.name

    def _resolve(self, source: QuerySource, head: list[TreeNode], scope: _Scope) -> list[TreeNode]:
        """Find out whether a source is a common table, a stored table, a view or a subquery.

        `head` has the nodes of its name, or its parentheses. Returns the nodes that replace `head` in the copy.
        """
        schema = head[0].name if len(head) > 1 else ""
        if not schema and source.name in scope.common_tables:
            source.query = scope.common_tables[source.name]
            return [TreeNode(source.query)]
        if not head[0].is_subquery:
            view = self._catalog.view(schema, source.name)
            if not view:
                source.table = self._catalog.table(schema, source.name)
                return head
            head, scope = [_as_subquery(view)], _Scope()
        source.query = source.label
        self._query(head[0], scope, source.label)
        return head

    def _expressions(self, nodes: list[TreeNode], select: Select, scope: _Scope, is_result: bool) -> None:
        """Note the aggregates and windows in these expressions, read their subqueries, and change aliases to labels.

        `is_result`: they are evaluated for each row of the result, after any grouping.
        """
        for place, node in enumerate(nodes):
            before, after = word_at(nodes, place - 1), word_at(nodes, place + 1)
            if before == "IN" and node.text != GROUP and after not in (".", GROUP):  # `x IN table`
                node.text, node.inside = GROUP, read_tree(f"SELECT * FROM {node.text}")
            if node.is_subquery:
                for inner in self._query(node, scope):
                    inner.is_in_result = is_result
            elif node.text == GROUP:
                # A window function is followed by OVER, or by `FILTER (...) OVER`.
                is_window = after == "OVER" or (after == "FILTER" and word_at(nodes, place + 3) == "OVER")
                aggregates = _is_aggregate(before.lower(), node) and not is_window
                if before == "COUNT" and word_at(node.inside, 0) in ("", "*"):
                    node.inside = [TreeNode("1")]  # for count(*), the plan would not show the label
                select.needs_all_rows |= is_window
                select.aggregates |= aggregates
                self._expressions(node.inside, select, scope, is_result and not aggregates)
            elif after == "." and node.name in scope.aliases:
                _rename(node, scope.aliases[node.name])


def _rename(node: TreeNode, label: str) -> None:
    node.text = label
    node.is_apart = True


def _joined(parts: Sequence[tuple[str, list[TreeNode]]]) -> list[TreeNode]:
    return [node for keyword, nodes in parts for node in (TreeNode(keyword), *nodes) if node.text]


def _as_subquery(view: str) -> TreeNode:
    """Turn the CREATE statement of a view into a subquery with the same columns."""
    nodes = read_tree(view)
    begin = [node.word for node in nodes].index("AS")
    columns, body = nodes[begin - 1].inside, nodes[begin + 1 :]
    if columns:
        body = read_tree(f"WITH dqshell_view({written(columns)}) AS ({written(body)}) SELECT * FROM dqshell_view")
    return TreeNode(GROUP, inside=body)


def _is_aggregate(function: str, arguments: TreeNode) -> bool:
    if function in ("min", "max"):
        return len(items(arguments.inside)) == 1
    return function in _AGGREGATES


def _replace_min_or_max(clauses: dict[str, list[TreeNode]]) -> None:
    """Turn a lone min(x) or max(x) into ORDER BY x LIMIT 1. Only then does the plan show whether x has an index."""
    result = clauses.get("SELECT", [])
    if word_at(result, 0) not in ("MIN", "MAX") or word_at(result, 1) != GROUP:
        return
    is_alone = not any(node.word in (",", "OVER", GROUP) for node in result[2:])
    if is_alone and column_name(result[1].inside) and clauses.keys() <= {"", "SELECT", "FROM", "WHERE"}:
        clauses["ORDER"] = read_tree(f"BY {written(result[1].inside)}")
        clauses["LIMIT"] = [TreeNode("1")]
        del result[0]


def _limit(clause: list[TreeNode]) -> float:
    """The LIMIT plus the OFFSET; infinite if there is no limit, or if either is not a plain number."""
    numbers = [written(part).strip() for _, part in split(clause, (",", "OFFSET"))]
    return sum(float(number) if number.isdecimal() else inf for number in numbers)


def _groups(clauses: dict[str, list[TreeNode]]) -> list[ColumnName | None]:
    """The columns of GROUP BY, or else those of SELECT DISTINCT. None stands for an expression."""
    result = clauses.get("SELECT", [])
    is_distinct = word_at(result, 0) == "DISTINCT"
    # Each column of the result has its expression under the key "", and its alias, if any, under "AS".
    columns = [dict(split(item, ["AS"])) for item in items(result[1:] if is_distinct else result)]
    if "GROUP" not in clauses:
        return [column_name(column[""]) for column in columns if is_distinct]
    # GROUP BY can name a column of the result by its number or its alias.
    known = {str(number): column[""] for number, column in enumerate(columns, 1)}
    known |= {column["AS"][0].name: column[""] for column in columns if column.get("AS")}
    terms = items(clauses["GROUP"][1:])
    return [column_name(known.get(term[0].name, term) if len(term) == 1 else term) for term in terms]


def _traced_result(clause: Sequence[TreeNode], sources: Mapping[str, Sequence[TracedColumn]]) -> list[TracedColumn]:
    """The columns that follow the word SELECT. `sources` has those of each item of FROM, by its label."""
    columns: list[TracedColumn] = []
    for item in items(clause[1:] if word_at(clause, 0) in ("DISTINCT", "ALL") else clause):
        if item[-1].text == "*":
            table = item[-3].name if len(item) > 2 else ""  # the item is `table.*`, or a bare `*`
            columns += _columns_in(table, sources)
            continue
        # Only a plain column has origins. It may be followed by an alias: `a`, `a AS b` or `a b`.
        alias_length = 2 if word_at(item, len(item) - 2) == "AS" else 1
        plain = column_name(item) or column_name(item[:-alias_length])
        found = [one.origins for one in _columns_in(plain.table, sources) if one.name == plain.name] if plain else []
        columns.append(TracedColumn(item[-1].name, found[0] if found else ()))
    return columns


def _traced_compound(results: Sequence[Sequence[TracedColumn]]) -> list[TracedColumn]:
    """The columns of SELECTs that UNION or a similar operator connects. They have the names of the first one."""
    first = results[0]
    fitting = [result for result in results if len(result) == len(first)]  # a `*` may stand for unknown columns
    return [
        TracedColumn(column.name, tuple(origin for result in fitting for origin in result[place].origins))
        for place, column in enumerate(first)
    ]


def _renamed(columns: Sequence[TracedColumn], names: Sequence[str]) -> list[TracedColumn]:
    """The same columns under the names that a view or a common table lists."""
    if len(names) != len(columns):
        return []
    return [column._replace(name=name) for column, name in zip(columns, names, strict=True)]


def _columns_in(label: str, sources: Mapping[str, Sequence[TracedColumn]]) -> list[TracedColumn]:
    return [column for each, columns in sources.items() if label in ("", each) for column in columns]
