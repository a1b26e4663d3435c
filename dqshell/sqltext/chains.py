"""Write an expression that has a term for each column of a table, however many columns there are.

SQLite parses `a AND b AND c ...` into a tree that is one level deeper for each term, and refuses a depth of more than
1,000. A table can have more columns than that. So `import`, `export` and `undo` build such expressions with `joined`,
which turns 250 terms into `(100 terms) AND (100 terms) AND (50 terms)`.
"""

from collections.abc import Sequence
from itertools import batched

_MAX_CHAINED_OPERATORS = 100


def joined(operator: str, terms: Sequence[str]) -> str:
    """Join terms with an operator. Many are grouped in parentheses, which keeps the expression shallow."""
    if len(terms) > _MAX_CHAINED_OPERATORS:
        groups = batched(terms, _MAX_CHAINED_OPERATORS, strict=False)
        terms = [f"({operator.join(group)})" for group in groups]
    return operator.join(terms)
