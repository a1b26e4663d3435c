"""The faults that are put into a source file: a dropped condition, a missing step, a swapped outcome, and the like.

Texts, logging, annotations and assertions stay as they are, because tests are not meant to depend on them.
"""

import ast
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

ONLY_INFORMS = re.compile(r"(^|\.)(_log\.\w+|waiting|detail)$")  # calls
WORDING = {"advice", "detail"}  # keyword arguments
NOT_CODE = {"annotation", "returns", "decorator_list", "bases"}  # fields of nodes

BOUNDARIES = {ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt}
NEGATIONS = {ast.Eq: ast.NotEq, ast.Is: ast.IsNot, ast.In: ast.NotIn}
NEGATIONS |= {second: first for first, second in NEGATIONS.items()}
ARITHMETIC = {ast.Add: ast.Sub, ast.Sub: ast.Add, ast.Mult: ast.FloorDiv, ast.FloorDiv: ast.Mult, ast.BitOr: ast.BitAnd}
OPPOSITES = {"min": "max", "max": "min", "any": "all", "all": "any", "sorted": "list", "reversed": "list"}
COPIES = {"amended", "converted", "changed", "_replace"}  # methods that return a changed copy


@dataclass
class Mutant:
    """`old` is replaced by `new` in `unit`, which is a function, a method or the assignment of a constant.

    `name` has no line number and no text of a message, so that it stays the same when the file is edited.
    """

    name: str
    classes: tuple[str, ...]
    unit: ast.FunctionDef | ast.Assign
    statement: ast.stmt
    old: Any
    new: ast.AST

    @property
    def lines(self) -> range:
        """A test that runs none of these lines cannot notice the fault. Empty for what is evaluated at the import."""
        if isinstance(self.unit, ast.Assign):
            return range(0)
        body = getattr(self.statement, "body", None)
        if self.statement is self.unit or self.old.lineno >= (body[0].lineno if body else 1 << 30):
            return range(self.statement.lineno, (self.statement.end_lineno or 0) + 1)
        last = max(body[0].lineno - 1, self.statement.lineno) if body else self.statement.end_lineno
        return range(self.statement.lineno, (last or 0) + 1)


def mutants_of(source: str) -> list[Mutant]:
    tree = ast.parse(source)
    members = _enum_members(tree)
    found = []
    seen: Counter[str] = Counter()
    for classes, unit in _units(tree.body, ()):
        title = unit.name if isinstance(unit, ast.FunctionDef) else ast.unparse(unit.targets[0])
        for node, parent, statement in _walk(unit, unit, unit):
            for new in _replacements(node, parent, unit, members):
                name = f"{'.'.join((*classes, title))}: {_brief(node)} -> {_brief(new)}"
                seen[name] += 1
                if seen[name] > 1:
                    name += f" #{seen[name]}"
                found.append(Mutant(name, classes, unit, statement, node, new))
    return found


def _units(
    body: list[ast.stmt], classes: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], ast.FunctionDef | ast.Assign]]:
    for node in body:
        if isinstance(node, ast.ClassDef):
            if not any(ast.unparse(base).endswith(("Enum", "Protocol")) for base in node.bases):
                yield from _units(node.body, (*classes, node.name))
        elif isinstance(node, (ast.FunctionDef, ast.Assign)):
            yield classes, node


def _walk(node: ast.AST, parent: ast.AST, statement: ast.stmt) -> Iterator[tuple[ast.AST, ast.AST, ast.stmt]]:
    """Each node that may be mutated, with its parent and the innermost statement around it."""
    if isinstance(node, (ast.JoinedStr, ast.Assert)) or _only_informs(node):
        return
    if isinstance(node, ast.stmt):
        statement = node
    yield node, parent, statement
    for field, value in ast.iter_fields(node):
        for child in value if isinstance(value, list) else [value]:
            if isinstance(child, ast.AST) and field not in NOT_CODE:
                yield from _walk(child, node, statement)


def _only_informs(node: ast.AST) -> bool:
    if isinstance(node, ast.If):
        return not node.orelse and all(map(_only_informs, node.body))
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
        return bool(ONLY_INFORMS.search(ast.unparse(node.value.func)))
    return isinstance(node, ast.keyword) and node.arg in WORDING


def _enum_members(tree: ast.AST) -> dict[str, list[str]]:
    """For each name like Effect, the members that the file uses, like Effect.NOT_RUN."""
    members: dict[str, set[str]] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.attr.isupper():
            members.setdefault(node.value.id, set()).add(node.attr)
    return {name: sorted(found) for name, found in members.items() if name.lstrip("_")[:1].isupper()}


def _replacements(node: ast.AST, parent: ast.AST, unit: ast.stmt, members: dict[str, list[str]]) -> Iterator[ast.AST]:
    if isinstance(node, ast.stmt):
        if node is not unit and _is_a_step(node, unit):
            yield ast.Pass()
        return
    if not isinstance(node, ast.expr):
        return
    is_condition = _is_a_condition(node, parent, unit)
    if is_condition:
        if not isinstance(parent, ast.While):
            yield ast.Constant(True)
        yield ast.Constant(False)
    # To negate a condition shows nothing that it does not show to make it constant, or to drop it.
    if not is_condition and not isinstance(parent, ast.BoolOp):
        yield from _negated(node)
    yield from _with_less(node, parent)
    yield from _with_another(node, members)


def _is_a_step(node: ast.stmt, unit: ast.stmt) -> bool:
    """Whether the code could still run without this statement."""
    if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
        name = node.targets[0].id
        bound = [one for one in ast.walk(unit) if isinstance(one, ast.arg) and one.arg == name]
        stores = [one for one in ast.walk(unit) if isinstance(one, ast.Name) and isinstance(one.ctx, ast.Store)]
        return bool(bound) or any(one.id == name and one.lineno < node.lineno for one in stores)
    if isinstance(node, ast.Assign):
        return getattr(unit, "name", "") != "__init__"
    if isinstance(node, ast.Expr):
        return not isinstance(node.value, ast.Constant)
    return isinstance(node, (ast.AugAssign, ast.Delete, ast.Raise, ast.Break, ast.Continue))


def _is_a_condition(node: ast.expr, parent: ast.AST, unit: ast.stmt) -> bool:
    if isinstance(node, ast.Constant):
        return False
    if isinstance(parent, ast.comprehension):
        return node in parent.ifs
    if isinstance(parent, ast.Return):
        return getattr(getattr(unit, "returns", None), "id", "") == "bool"
    return getattr(parent, "test", None) is node


def _negated(node: ast.expr) -> Iterator[ast.expr]:
    match node:
        case ast.UnaryOp(op=ast.Not() | ast.USub()):
            yield node.operand
        case ast.Compare(ops=[op]) if type(op) in NEGATIONS:
            yield ast.Compare(node.left, [NEGATIONS[type(op)]()], node.comparators)


def _with_less(node: ast.expr, parent: ast.AST) -> Iterator[ast.expr]:
    """The expression without one of its parts."""
    match node:
        case ast.BoolOp():
            for dropped in node.values:
                rest = [one for one in node.values if one is not dropped]
                yield ast.BoolOp(node.op, rest) if len(rest) > 1 else rest[0]
        case ast.Tuple() | ast.List() | ast.Set() if _lists_alternatives(node, parent):
            for dropped in node.elts:
                yield type(node)(**{**vars(node), "elts": [one for one in node.elts if one is not dropped]})
        case ast.Name() if isinstance(parent, ast.ExceptHandler):
            yield ast.Tuple([], ast.Load())
        case ast.Call():
            keywords = [one for one in node.keywords if one.arg not in WORDING]
            for keyword in keywords:
                yield ast.Call(node.func, node.args, [one for one in node.keywords if one is not keyword])
            if isinstance(node.func, ast.Attribute) and node.func.attr in COPIES and node.args:
                yield node.func.value


def _lists_alternatives(node: ast.Tuple | ast.List | ast.Set, parent: ast.AST) -> bool:
    if isinstance(parent, ast.Call):
        return ast.unparse(parent.func) == "isinstance"
    if isinstance(parent, ast.Assign):
        return ast.unparse(parent.targets[0]).isupper() and not isinstance(parent.targets[0], ast.Tuple)
    is_joined = any(isinstance(one, ast.Starred) for one in node.elts)
    return is_joined or isinstance(parent, (ast.Compare, ast.ExceptHandler))


def _with_another(node: ast.expr, members: dict[str, list[str]]) -> Iterator[ast.expr]:
    """The expression with another operator, number, function or member of an enum."""
    match node:
        case ast.Constant(value=bool(value)):
            yield ast.Constant(not value)
        case ast.Constant(value=int(value)):
            yield ast.Constant(value + 1)
        case ast.Compare():
            for at, op in enumerate(node.ops):
                if type(op) in BOUNDARIES:
                    ops = [*node.ops[:at], BOUNDARIES[type(op)](), *node.ops[at + 1 :]]
                    yield ast.Compare(node.left, ops, node.comparators)
        case ast.BinOp() if type(node.op) in ARITHMETIC:
            yield ast.BinOp(node.left, ARITHMETIC[type(node.op)](), node.right)
        case ast.Call(func=ast.Name(id=name)) if name in OPPOSITES:
            keywords = [] if name == "sorted" else node.keywords
            yield ast.Call(ast.Name(OPPOSITES[name], ast.Load()), node.args, keywords)
        case ast.Attribute(value=ast.Name(id=name)) if node.attr in members.get(name, ()):
            # Each other member would be too many, so these are its neighbours in the alphabet.
            ring = members[name]
            at = ring.index(node.attr)
            for other in sorted({ring[at - 1], ring[(at + 1) % len(ring)]} - {node.attr}):
                yield ast.Attribute(node.value, other, ast.Load())


_TEXT = re.compile(r"""\bf?('|")(?:\\.|(?!\1).)*\1|('|")(?:\\.|(?!\2).)+\2""")


def _brief(node: ast.AST) -> str:
    """The code in one line, without its texts."""
    return _TEXT.sub("'...'", ast.unparse(node).replace("''", "str()")).replace("str()", "''")
