"""Find the words in double quotes that stand in the place of a column, in an UPDATE or DELETE.

SQLite takes such a word for a text if no column has that name. So a typo makes a condition true for all rows. The text
alone does not tell which words are columns, but it tells which must be: *each comparison needs a column*. A *demand*
lists words of which at least one must name a column:

    WHERE "emial" <> 'x'                emial
    WHERE "name" = "Ada"                name or Ada
    WHERE name = "Ada"                  no demand, because the comparison has a column
    WHERE "emial" <> login              emial: only =, IN and BETWEEN are commonly written with the text first
    WHERE "uid" = users.id              uid, because that joins two tables
    WHERE id IN (SELECT "uid" FROM t)   uid, because it is all that the subquery returns
    SET n = "cuont" + 1                 cuont, because nobody calculates with a text

sql/mistyped_names.py has the server check the demands.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile

from .conditions import between_ands
from .tokens import may_be_name
from .tree import GROUP, JOIN_KINDS, TreeNode, items, read_tree, split, word_at

type Demand = list[TreeNode]

_CONDITION_CLAUSES = ("WHERE", "ON", "HAVING")
_CLAUSES = frozenset("WHERE ON HAVING SELECT FROM JOIN GROUP ORDER LIMIT RETURNING UNION INTERSECT EXCEPT".split())
_OF_CONDITIONS = frozenset("= < > ! IS NOT IN BETWEEN LIKE GLOB REGEXP MATCH ISNULL NOTNULL AND OR".split())
_KEYWORDS = _OF_CONDITIONS | set(
    "NULL TRUE FALSE ESCAPE COLLATE DISTINCT ALL FROM EXISTS CASE WHEN THEN ELSE "
    "CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP".split()
)
_ARITHMETIC = frozenset("+-*/%")
_NOT_AFTER_A_TEXT = frozenset("< > ! IS NOT LIKE GLOB REGEXP MATCH".split())


def demands(sql: str) -> list[Demand]:
    """The demands of a statement. Each has its words in the order of the text."""
    return [demand for demand in _of_statement(_with_cases_grouped(read_tree(sql))) if demand]


def _with_cases_grouped(nodes: Sequence[TreeNode]) -> list[TreeNode]:
    """The nodes with `(CASE ...)` for each `CASE ... END`, so that its ANDs and ORs belong to no outer condition."""
    levels: list[list[TreeNode]] = [[]]
    for node in nodes:
        node.inside = _with_cases_grouped(node.inside)
        if node.word == "CASE":
            levels[-1].append(group := TreeNode(GROUP))
            levels.append(group.inside)
        if node.word == "END" and len(levels) > 1:
            levels.pop()
        else:
            levels[-1].append(node)
    return levels[0]


def _of_statement(nodes: Sequence[TreeNode], returns_values: bool = False) -> Iterator[Demand]:
    """The demands of the statement, or of a subquery. Any subquery `returns_values`, except that of an EXISTS."""
    clauses = split(nodes, _CLAUSES)
    for (keyword, clause), (following, _) in zip(clauses, [*clauses[1:], ("", [])], strict=True):
        while following == "JOIN" and word_at(clause, len(clause) - 1) in JOIN_KINDS:
            clause.pop()
        is_only_result = (keyword, following) == ("SELECT", "FROM") and len(items(clause)) == 1
        if keyword in _CONDITION_CLAUSES or (is_only_result and returns_values):
            yield from _of_condition(next(iter(items(clause)), []))  # after ON, a comma may begin the next table
        elif keyword != "RETURNING":
            yield from _of_expression(clause)


def _of_condition(nodes: Sequence[TreeNode]) -> Iterator[Demand]:
    """The demands of comparisons that AND and OR connect."""
    for _, alternative in split(nodes, ["OR"]):
        for comparison in between_ands(alternative):
            while word_at(comparison, 0) == "NOT":
                del comparison[0]
            is_join = (word_at(comparison, 1), word_at(comparison, 3)) == ("=", ".")
            if (is_join or word_at(comparison, 1) in _NOT_AFTER_A_TEXT) and _is_quoted(comparison, 0):
                yield comparison[:1]
            yield _of_comparison(comparison)
            yield from _of_expression(comparison)


def _of_comparison(nodes: Sequence[TreeNode]) -> Demand:
    """All words in double quotes, unless the comparison certainly has a column, or a subquery before them."""
    words: Demand = []
    for operand in _operands(nodes):
        if operand.text.startswith('"'):
            words.append(operand)
        elif not (operand.is_subquery and words):
            return []
    return words


def _of_expression(nodes: Sequence[TreeNode]) -> Iterator[Demand]:
    """The demands of the arithmetic in an expression, and of what it has in parentheses."""
    for place, node in enumerate(nodes):
        if _is_quoted(nodes, place) and _ARITHMETIC & {word_at(nodes, place - 1), word_at(nodes, place + 1)}:
            yield [node]
        elif node.is_subquery:
            yield from _of_statement(node.inside, returns_values=word_at(nodes, place - 1) != "EXISTS")
        elif word_at(node.inside, 0) == "CASE":
            yield from _of_case(node.inside)
        elif any(inner.word == "JOIN" for inner in node.inside):
            yield from _of_statement(node.inside)
        else:
            for item in items(node.inside):
                is_condition = any(inner.word in _OF_CONDITIONS for inner in item)
                yield from _of_condition(item) if is_condition else _of_expression(item)


def _of_case(nodes: Sequence[TreeNode]) -> Iterator[Demand]:
    """What a CASE examines needs a column: the expression after that word, or else each WHEN."""
    examined = "WHEN" if word_at(nodes, 1) == "WHEN" else "CASE"
    for keyword, part in split(nodes, ("CASE", "WHEN", "THEN", "ELSE")):
        yield from _of_condition(part) if keyword == examined else _of_expression(part)


def _operands(nodes: Sequence[TreeNode]) -> Iterator[TreeNode]:
    """The subqueries, and the names of what may be columns. For `t.a`, that is the dot."""
    for place, node in enumerate(takewhile(lambda node: node.word != "AS", nodes)):  # a type or an alias follows AS
        before, after = word_at(nodes, place - 1), word_at(nodes, place + 1)
        if node.is_subquery or node.text == ".":
            yield node
        elif node.text == GROUP:
            yield from _operands(node.inside)
        elif before not in ("COLLATE", "IN") and after != GROUP and node.word + after[:1] != "X'" and _is_name(node):
            yield node  # and neither a collation, a table, a function, nor the x of a blob


def _is_name(node: TreeNode) -> bool:
    return may_be_name(node.text) and node.word not in _KEYWORDS


def _is_quoted(nodes: Sequence[TreeNode], place: int) -> bool:
    return word_at(nodes, place).startswith('"')
