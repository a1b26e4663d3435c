"""Put a mutant into a module that is already imported. No file is written, and nothing has to be imported again."""

import __future__

import ast
import inspect
import sys
from functools import reduce
from types import CodeType, FunctionType, ModuleType
from typing import Any

from tests.mutants.operators import Mutant


def inject(mutant: Mutant, module: ModuleType) -> None:
    """This cannot be undone, and changes the mutant's syntax tree. So call it in a forked process."""

    class Replace(ast.NodeTransformer):
        def visit(self, node: ast.AST) -> Any:
            return ast.copy_location(mutant.new, node) if node is mutant.old else self.generic_visit(node)

    unit = ast.fix_missing_locations(Replace().visit(mutant.unit))
    owner = reduce(getattr, mutant.classes, module)
    if isinstance(unit, ast.Assign):
        _assign(unit, owner, module)
    else:
        _redefine(unit, owner, module)


def _assign(unit: ast.Assign, owner: Any, module: ModuleType) -> None:
    values: dict[str, Any] = {}
    exec(compile(ast.Module([unit], []), "<mutant>", "exec"), {**vars(module), **vars(owner)}, values)
    for name, value in values.items():
        old = getattr(owner, name)
        setattr(owner, name, value)
        # Tests keep the value that they have imported, as if it were written there.
        for other in list(sys.modules.values()):
            is_ours = getattr(other, "__package__", None) and other.__name__.startswith("dqshell.")
            if owner is module and is_ours and vars(other).get(name, value) is old:
                setattr(other, name, value)


def _redefine(unit: ast.FunctionDef, owner: Any, module: ModuleType) -> None:
    """Give the existing function new code, so that the change reaches all who have imported or decorated it."""
    function = _undecorated(vars(owner)[unit.name], unit)
    # Inside of a class, the code gets the cell that super() needs.
    tree = ast.parse(f"class {owner.__name__}: pass" if owner is not module else "")
    scope: Any = tree.body[0] if tree.body else tree
    scope.body = [unit]
    if "__class__" in function.__code__.co_freevars:
        unit.body.append(ast.parse("__class__").body[0])
    code = compile(tree, function.__code__.co_filename, "exec", __future__.annotations.compiler_flag)
    if owner is not module:
        code = _inner_code(code, owner.__name__)
    function.__code__ = _inner_code(code, unit.name)

    def value(node: ast.expr) -> Any:
        return eval(compile(ast.Expression(node), "<mutant>", "eval"), {**vars(module), **vars(owner)})

    arguments = unit.args
    function.__defaults__ = tuple(map(value, arguments.defaults))
    defaults = zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    function.__kwdefaults__ = {argument.arg: value(default) for argument, default in defaults if default}


def _inner_code(code: CodeType, name: str) -> CodeType:
    return next(one for one in code.co_consts if isinstance(one, CodeType) and one.co_name == name)


def _undecorated(thing: Any, unit: ast.FunctionDef) -> FunctionType:
    """The function of `unit` in a property, a click command, or whatever else its decorators have made."""
    first_line = min(node.lineno for node in [unit, *unit.decorator_list])
    for part in [thing, *(getattr(thing, name, None) for name in ("fget", "fset", "func", "__func__", "callback"))]:
        function = inspect.unwrap(part)
        if isinstance(function, FunctionType) and function.__code__.co_firstlineno == first_line:
            return function
    raise LookupError(f"{unit.name} is hidden by a decorator")
