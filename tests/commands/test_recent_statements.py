"""`.last` lets a person tell similar statements apart."""

import pytest

from dqshell.commands.prompt.recent_statements import show_recent
from dqshell.errors import Outcome
from dqshell.output.recent import RecentStatement
from dqshell.sqltext.statement import Statement
from tests.memory import console, said

LONG = "lorem ipsum " * 100


def shown(*statements: str) -> list[str]:
    """The lines for statements of which each ran on another node, and only the last was not applied."""
    recent = [RecentStatement(Statement(sql)) for sql in statements]
    for number, done in enumerate(recent):
        done.outcome = Outcome.NOT_APPLIED if done is recent[-1] else Outcome.APPLIED
        done.node = f"node{number}.invalid:19001"
    output = console(on_terminal=True, mode="auto")
    show_recent(output, recent)
    return said(output.environment.stdout).splitlines()


@pytest.mark.parametrize(
    "values", ["1, '{}'", f"'{LONG}', '{{}}'", f"'{LONG}', '{{}}', '{LONG}'", f"x'{'00' * 200}{{}}'"], ids=len
)
def test_inserts_show_where_they_differ_at_80_columns(values: str) -> None:
    lines = shown(*(f"INSERT INTO orders (customer, note) VALUES ({values.format(end)})" for end in ("aa", "bb", "cc")))
    assert max(map(len, lines)) < 80
    assert len(lines) <= 16
    _, first, second, third = "\n".join(lines).split("\non node")
    assert ("aa'" in first, "bb'" in second, "cc'" in third) == (True, True, True)
    assert ("not applied" in second, "not applied" in third) == (False, True)


def test_a_statement_cannot_steer_the_terminal() -> None:
    assert shown("SELECT '\x1b[2J',\n  2")[-1].endswith(r"SELECT '\x1b[2J', 2")
