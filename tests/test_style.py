"""Rules for readable code that ruff cannot check."""

from __future__ import annotations

import ast
from functools import cache
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent / "dqshell"

MOST_DECISIONS = 20  # in one function; unlike ruff, this also counts `and`, `or` and conditional expressions
FACTS_OF_ERRORS = {"message", "reason", "advice", "stays", "contact", "exit_code", "asks_for_rollback"}
SEARCHES = {"startswith", "endswith", "partition", "split", "removeprefix", "replace", "lower"}
MATCHES = {"find", "index", "count", "search", "match", "fullmatch", "findall"}
CLOCK_FUNCTIONS = {"monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns", "sleep"}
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


def searches_a_message(node):
    """`reason` has the text of the server, and may be searched. `message` has our own wording."""

    def is_message(part):
        return isinstance(part, ast.Attribute) and part.attr == "message" and "error" in ast.unparse(part.value)

    if isinstance(node, ast.Compare):
        return any(map(is_message, [node.left, *node.comparators]))
    return isinstance(node, ast.Attribute) and node.attr in SEARCHES and is_message(node.value)


def decides_by_advice(node):
    """Code may ask whether there is any advice, but not what it says. A fact of the error must tell that."""

    def is_advice(part):
        if isinstance(part, (ast.Tuple, ast.List, ast.Set)):
            return any(map(is_advice, part.elts))
        return isinstance(part, (ast.Name, ast.Attribute)) and ast.unparse(part).lower().endswith(("advice", "hint"))

    match node:
        case ast.Compare(comparators=[ast.Constant(value=None)]):
            return False
        case ast.Compare():
            return any(map(is_advice, [node.left, *node.comparators]))
        case ast.Call(func=ast.Attribute(attr=method, value=owner)) if method in SEARCHES | MATCHES:
            return any(map(is_advice, [owner, *node.args]))
        case ast.Match():
            return is_advice(node.subject)
    return False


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


RULES = [
    nests_conditional_expressions,
    multiplies_by_a_flag,
    edits_an_error,
    searches_a_message,
    decides_by_advice,
    decides_too_much,
    takes_its_own_clock,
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
        yield from (f"{path}:{node.lineno}" for node in nodes(path) if rule(node))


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
        (searches_a_message, "'applied' in error.message", "'locked' in error.reason"),
        (decides_by_advice, "verdict.advice == NoAnswer.advice", "advice is None"),
        (decides_by_advice, "text in (OutcomeUnknown.advice, NoAnswer.advice)", "advice or error.advice"),
        (decides_by_advice, "'ROLLBACK' in advice", "error.asks_for_rollback"),
        (decides_by_advice, "cause.advice.startswith('Run')", "cause.advice.strip()"),
        (decides_by_advice, "STEP.search(error.advice)", "lines.append(error.advice)"),
        (decides_too_much, f"def f(): return {' or '.join('a' * 22)}", "def f(): return a or b"),
        (takes_its_own_clock, "from time import monotonic as now", "from time import strftime"),
        (takes_its_own_clock, "time.sleep(1)", "clock.sleep(1)"),
        (takes_its_own_clock, "from ..system.clock import sleep", "from ..system import clock"),
        (takes_its_own_clock, "from .clock import monotonic", "from .clock import RevisionClock"),
    ],
)
def test_a_rule_notices_what_it_forbids(rule, wrong, right):
    assert any(map(rule, ast.walk(ast.parse(wrong))))
    assert not any(map(rule, ast.walk(ast.parse(right))))
