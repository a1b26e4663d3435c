"""Write an expression that has a term for each column of a table."""

from __future__ import annotations

from collections.abc import Sequence

_MAX_CHAINED_OPERATORS = 100  # SQLite refuses an expression that is more than 1,000 deep


def joined(operator: str, terms: Sequence[str]) -> str:
    """Join terms with an operator. Many are grouped in parentheses, which keeps the expression shallow."""
    if len(terms) > _MAX_CHAINED_OPERATORS:
        starts = range(0, len(terms), _MAX_CHAINED_OPERATORS)
        groups = [terms[start : start + _MAX_CHAINED_OPERATORS] for start in starts]
        terms = [f"({operator.join(group)})" for group in groups]
    return operator.join(terms)
