"""Rules for readable code that ruff cannot check."""

import ast
from functools import cache
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent / "dqshell"

MOST_DECISIONS = 20  # in one function; unlike ruff, this also counts `and`, `or` and conditional expressions
FACTS_OF_ERRORS = {"message", "reason", "advice", "stays", "contact", "exit_code", "asks_for_rollback"}
CLOCK_FUNCTIONS = {"monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "sleep"}
CLASSES_WITH_FIELDS = ("dataclass", "NamedTuple", "TypedDict", "Protocol")
OUR_CLOCK = {"monotonic", "sleep", "sleep_uninterrupted", "wait"}


def nests_conditional_expressions(node):
    if not isinstance(node, ast.IfExp):
        return False
    return any(isinstance(inner, ast.IfExp) for inner in ast.walk(node) if inner is not node)


def is_text(node):
    return isinstance(node, ast.JoinedStr) or (isinstance(node, ast.Constant) and isinstance(node.value, str))


def multiplies_by_a_flag(node):
    """As in `"s" * (count != 1)`. A line of 20 dashes is no such case."""
    if not (isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult)):
        return False
    what, factor = node.left, node.right
    is_flag = isinstance(factor, (ast.Compare, ast.BoolOp)) or ast.unparse(factor).startswith(("not ", "bool(", "is_"))
    if isinstance(what, (ast.List, ast.Tuple)):
        return is_flag
    return is_text(what) and (is_flag or any(map(str.isalpha, ast.unparse(what)[2:])))


def edits_an_error(node):
    if not (isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)):
        return False
    owner = ast.unparse(node.value)
    if owner.rpartition(".")[2] in ("error", "verdict", "failure"):
        return True
    return owner != "self" and node.attr in FACTS_OF_ERRORS


def takes_its_own_clock(node):
    """Tests simulate time by replacing the functions in system/clock.py, so every call must look them up there."""
    match node:
        case ast.ImportFrom(module="time"):
            return any(name.name in CLOCK_FUNCTIONS for name in node.names)
        case ast.ImportFrom(module=str(module)):
            is_beside_it = node.level == 1 and module == "clock" and any(one.name in OUR_CLOCK for one in node.names)
            return is_beside_it or module.endswith("system.clock")
        case ast.Attribute(value=ast.Name("time")):
            return node.attr in CLOCK_FUNCTIONS
    return False


def decisions(node):
    count = 0
    for inner in ast.walk(node):
        if isinstance(inner, (ast.If, ast.IfExp, ast.For, ast.While, ast.ExceptHandler, ast.match_case)):
            count += 1
        elif isinstance(inner, ast.comprehension):
            count += 1 + len(inner.ifs)
        elif isinstance(inner, ast.BoolOp):
            count += len(inner.values) - 1
    return count


def decides_too_much(node):
    return isinstance(node, ast.FunctionDef) and decisions(node) > MOST_DECISIONS


def loads_a_lazy_name_in_a_field(node):
    """A dataclass, a NamedTuple and their like evaluate the types of their fields when they are defined."""
    if not isinstance(node, ast.Module):
        return False
    lazy = {name.asname or name.name for one in node.body if getattr(one, "is_lazy", False) for name in one.names}
    types = [field.annotation for one in node.body if has_fields(one) for field in one.body if is_field(field)]
    return any(isinstance(name, ast.Name) and name.id in lazy for kind in types for name in ast.walk(kind))


def has_fields(node):
    if not isinstance(node, ast.ClassDef):
        return False
    return any(ast.unparse(one).startswith(CLASSES_WITH_FIELDS) for one in [*node.bases, *node.decorator_list])


def is_field(node):
    return isinstance(node, ast.AnnAssign)


RULES = [
    nests_conditional_expressions,
    multiplies_by_a_flag,
    edits_an_error,
    decides_too_much,
    takes_its_own_clock,
    loads_a_lazy_name_in_a_field,
]
EXEMPT = {
    edits_an_error: {"errors/base.py"},  # it makes the copies
    takes_its_own_clock: {
        "system/clock.py",
        "system/interrupts.py",  # the clock waits with it
        "sandbox/processes.py",  # it also runs alone, with only the standard library
    },
}


@cache
def nodes(path):
    return list(ast.walk(ast.parse(path.read_bytes())))


def violations(rule):
    for path in sorted(PACKAGE.rglob("*.py")):
        if path.relative_to(PACKAGE).as_posix() in EXEMPT.get(rule, ()):
            continue
        yield from (f"{path}:{getattr(node, 'lineno', 1)}" for node in nodes(path) if rule(node))


@pytest.mark.parametrize("rule", RULES)
def test_the_source_keeps_the_rule(rule):
    assert list(violations(rule)) == []


@pytest.mark.parametrize(
    ("rule", "wrong", "right"),
    [
        (nests_conditional_expressions, "a if b else c if d else e", "a if b else c"),
        (multiplies_by_a_flag, "'s' * (n != 1)", "'-' * width"),
        (multiplies_by_a_flag, "', forced' * force", "[None] * width"),
        (edits_an_error, "error.message += 'x'", "self.message = 'x'"),
        (decides_too_much, f"def f(): return {' or '.join('a' * 22)}", "def f(): return a or b"),
        (takes_its_own_clock, "from time import monotonic as now", "from time import strftime"),
        (takes_its_own_clock, "time.sleep(1)", "clock.sleep(1)"),
        (takes_its_own_clock, "from ..system.clock import sleep", "from ..system import clock"),
        (takes_its_own_clock, "from .clock import monotonic", "from .clock import RevisionClock"),
        (
            loads_a_lazy_name_in_a_field,
            "lazy from a import B\n@dataclass(frozen=True)\nclass C: b: B | None",
            "lazy from a import B\ntype D = B\n@dataclass(frozen=True)\nclass C: b: D | None",
        ),
    ],
)
def test_a_rule_notices_what_it_forbids(rule, wrong, right):
    assert any(map(rule, ast.walk(ast.parse(wrong))))
    assert not any(map(rule, ast.walk(ast.parse(right))))
