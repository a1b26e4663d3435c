"""Read the rows of EXPLAIN QUERY PLAN, as SQLite words them from 3.36 on.

Each row has an id, the id of its parent, an unused number, and a text. `read_plan` makes a tree of them, from which
nests.py estimates the work of a statement. The properties of a step interpret its text:

    text                                              is_loop   label     terms
    SCAN authors                                      True      authors   []
    SEARCH books USING INDEX by_author (author=?)     True      books     [("author", "=")]
    MATERIALIZE recent                                False     recent    []
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...sqltext.quoting import fold

_LABEL = re.compile(r"(?:SCAN|SEARCH|MATERIALIZE|CO-ROUTINE) (\S+)")
_TERMS = re.compile(r" USING .*? \((.*[?)])\)")
_TERM = re.compile(r"(.+?)([=<>])[(?,)]+")


@dataclass
class PlanStep:
    """A line of a plan. Of the loops among the `steps` below it, each runs inside of the one before."""

    text: str
    steps: list[PlanStep] = field(default_factory=list)

    @property
    def is_loop(self) -> bool:
        return self.text.startswith(("SCAN ", "SEARCH ", "MULTI-INDEX OR"))

    @property
    def makes_table(self) -> bool:
        """Whether it runs a subquery whose rows a later loop reads."""
        return self.text.startswith(("MATERIALIZE ", "CO-ROUTINE "))

    @property
    def label(self) -> str:
        """The name of what it reads or makes; or ""."""
        if self.text == "MULTI-INDEX OR":
            return self.branches[0].label
        match = _LABEL.match(self.text)
        return match[1] if match else ""

    @property
    def branches(self) -> list[PlanStep]:
        """For a loop that uses an index for each side of an OR, those searches."""
        return [step for branch in self.steps for step in branch.steps if step.is_loop]

    @property
    def terms(self) -> list[tuple[str, str]]:
        """What an index is searched for: each folded column with "=", "<" or ">"."""
        listed = _TERMS.search(self.text)
        matches = map(_TERM.fullmatch, listed[1].split(" AND ") if listed else [])
        return [(fold(match[1]), match[2]) for match in matches if match]

    def says(self, words: str) -> bool:
        return f" {words} " in f" {self.text} "

    def walk(self) -> Iterator[PlanStep]:
        yield self
        for step in self.steps:
            yield from step.walk()


def read_plan(rows: Sequence[Sequence[Any]]) -> PlanStep:
    root = PlanStep("")
    steps: dict[int, PlanStep] = {}
    for number, parent, _, text in rows:
        step = PlanStep(text)
        steps.get(parent, root).steps.append(step)
        steps[number] = step
    return root
