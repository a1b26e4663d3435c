"""Read SQL as a tree of tokens and parentheses, which can be edited and written out again.

This is enough to find the clauses of a query and to rewrite them, as the estimates of a statement's work do, without a
grammar of SQL. `read_tree("a IN (1, 2)")` returns three nodes: `a`, `IN`, and a GROUP with `1`, `,` and `2` inside.
`split` and `items` cut only the top level of a list of nodes, so they pass over the keywords and commas of a subquery.
`written` turns nodes into SQL again, without comments.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from .quoting import folded_name
from .tokens import read_tokens

GROUP = "()"
JOIN_KINDS = frozenset("NATURAL LEFT RIGHT FULL OUTER INNER CROSS".split())


@dataclass
class TreeNode:
    """A token; or, with the text GROUP, a pair of parentheses and what is `inside` of them."""

    text: str
    is_apart: bool = True  # it is written with a blank before it
    inside: list[TreeNode] = field(default_factory=list)
    begin: int = field(default=0, compare=False)  # the offset of a token that `read_tree` has read

    @property
    def word(self) -> str:
        return self.text.upper()

    @property
    def name(self) -> str:
        return folded_name(self.text)

    @property
    def is_subquery(self) -> bool:
        return word_at(self.inside, 0) in ("SELECT", "VALUES", "WITH")


def read_tree(sql: str) -> list[TreeNode]:
    levels: list[list[TreeNode]] = [[]]
    for token in read_tokens(sql):
        if token == "(":
            group = TreeNode(GROUP, token.is_apart)
            levels[-1].append(group)
            levels.append(group.inside)
        elif token == ")" and len(levels) > 1:
            levels.pop()
        elif token != ";":
            levels[-1].append(TreeNode(str(token), token.is_apart or not token.begin, begin=token.begin))
    return levels[0]


def written(nodes: Sequence[TreeNode]) -> str:
    parts = []
    for node in nodes:
        if node.is_apart:
            parts.append(" ")
        parts.append(f"({written(node.inside)})" if node.text == GROUP else node.text)
    return "".join(parts)


def word_at(nodes: Sequence[TreeNode], place: int) -> str:
    """The token at this place in capitals; "" if there is none."""
    return nodes[place].word if 0 <= place < len(nodes) else ""


def leaves(nodes: Sequence[TreeNode]) -> Iterator[TreeNode]:
    """All tokens at any depth, without the parentheses."""
    for node in nodes:
        if node.text == GROUP:
            yield from leaves(node.inside)
        else:
            yield node


def split(nodes: Sequence[TreeNode], keywords: Collection[str]) -> list[tuple[str, list[TreeNode]]]:
    """Cut at these keywords. Each part comes with the keyword before it, and the first with "".

    Two words are no keywords here: the FROM of IS DISTINCT FROM, and a WINDOW that is not followed by `name AS`.
    """
    parts: list[tuple[str, list[TreeNode]]] = [("", [])]
    for place, node in enumerate(nodes):
        is_comparison = node.word == "FROM" and word_at(nodes, place - 1) == "DISTINCT"
        is_name = node.word == "WINDOW" and word_at(nodes, place + 2) != "AS"  # the word is not reserved
        if node.word in keywords and not (is_comparison or is_name):
            parts.append((node.word, []))
        else:
            parts[-1][1].append(node)
    return parts


def items(nodes: Sequence[TreeNode]) -> list[list[TreeNode]]:
    """The parts between commas."""
    return [part for _, part in split(nodes, [","]) if part]
