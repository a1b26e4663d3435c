"""What the first releases offered to programs works as before."""

import inspect
import re
from importlib import import_module
from operator import attrgetter
from pathlib import Path

import pytest

RELEASED = Path(__file__).parent / "released"


def is_kept(line: str) -> bool:
    """Whether the name is there, and can be called as before, with all arguments or with those that it needs."""
    name, _, arguments = line.partition("(")
    module = re.match(r"dqshell\.(driver\.transport|driver|errors)", name)
    assert module is not None
    try:
        found = attrgetter(name[module.end() + 1 :])(import_module(module[0]))
        if not arguments:
            return True
        signature = inspect.signature(found)
        first = ["self"] if "self" in signature.parameters else []
        by_place, _, by_name = (re.findall(r"\w+", part) for part in arguments.partition("*"))
        call = signature.bind(*first, *by_place, **dict(zip(by_name, by_name, strict=True)))
        needed = re.findall(r"\w+\b(?!=)", arguments)
        signature.bind(*first, **dict(zip(needed, needed, strict=True)))
    except (AttributeError, TypeError):
        return False
    return all(name == value for name, value in call.arguments.items())


def test_the_python_library() -> None:
    assert [line for line in (RELEASED / "library.txt").read_text().splitlines() if not is_kept(line)] == []


@pytest.mark.parametrize(
    ("former", "today", "name"),
    [
        ("driver.cost.estimate", "sql.cost.estimate", "huge_work"),
        ("driver.routing.outage", "driver.routing.advice.outage", "Outage"),
    ],
)
def test_a_module_that_has_moved_can_be_imported_from_its_former_place(former: str, today: str, name: str) -> None:
    assert getattr(import_module(f"dqshell.{former}"), name) is getattr(import_module(f"dqshell.{today}"), name)
