"""Find the commands that a message has neither in backticks nor on an indented line of their own.

`python -m tests.commands.unmarked [PATH BELOW dqshell/...]` lists them. A command is followed through the variables of
a function, and through the functions that return one. Fields and parameters are known only by their names.
"""

import ast
import re
import sys
from collections.abc import Iterator, Mapping

from dqshell.commands.framework.catalog import COMMANDS
from tests.commands.hints import PACKAGE

_NAME = re.compile(r"\w+_command")
_FIELD = re.compile(r".*service.*\.(start|stop|restart)|.*\.command")
_COMMAND, _VALUE = "\1", "\2"  # stand for what is put into a text
_AS_TEXT = rf"\bdqshell (?:-|(?:{'|'.join(COMMANDS)})\b)"
_MARKED = re.compile(r"`[^`]*`|^  .*", re.MULTILINE)
_SHELL = re.compile(rf"\(?(?:cd {_VALUE} && )?{_COMMAND}(?:$|; {_COMMAND}| (?:[-&|<>\"{_VALUE}{_COMMAND}]|[A-Z]{{2}}))")


def _is_command(node: ast.AST | None, names: set[str]) -> bool:
    match node:
        case ast.Call(ast.Attribute(ast.Constant(" && "), "join")):
            return True
        case ast.Call(inner) | ast.NamedExpr(_, inner):
            return _is_command(inner, names)
        case ast.Name(name):
            return name in names or bool(_NAME.fullmatch(name))
        case ast.Attribute(_, name):
            return f".{name}" in names or bool(_NAME.fullmatch(name) or _FIELD.fullmatch(ast.unparse(node)))
        case ast.IfExp(_, one, other) | ast.BoolOp(_, [one, other]):
            return _is_command(one, names) or _is_command(other, names)
        case ast.JoinedStr() | ast.BinOp(op=ast.Add()):
            return bool(_SHELL.match(_text(node, names)))
    return False


def _text(node: ast.AST, names: set[str]) -> str:
    match node:
        case ast.Constant(str(text)):
            return text
        case ast.JoinedStr(parts):
            return "".join(_text(part, names) for part in parts)
        case ast.FormattedValue(value):
            return _text(value, names)
        case ast.BinOp(left, ast.Add(), right):
            return _text(left, names) + _text(right, names)
    return _COMMAND if _is_command(node, names) else _VALUE


def _with_variables(function: ast.FunctionDef, names: set[str]) -> set[str]:
    names = set(names)
    for node in ast.walk(function):
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.NamedExpr(ast.Name(name), value):
                if _is_command(value, names):
                    names.add(name)
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                pairs = zip(targets, values, strict=False)
                names |= {ast.unparse(target) for target, value in pairs if _is_command(value, names)}
    return names


def _returns(node: ast.AST) -> Iterator[ast.Return]:
    """Those of a function itself, without those of the functions inside it."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Return):
            yield child
        elif not isinstance(child, ast.FunctionDef):
            yield from _returns(child)


def _makers(tree: ast.Module, names: set[str]) -> Iterator[str]:
    """The functions that return a command. The name of a method begins with a dot."""
    for function in ast.walk(tree):
        if isinstance(function, ast.FunctionDef):
            known = _with_variables(function, names)
            if any(_is_command(node.value, known) for node in _returns(function)):
                yield function.name if function in tree.body else f".{function.name}"


def _sentences(node: ast.AST, names: set[str]) -> Iterator[ast.expr]:
    match node:
        case ast.Expr(ast.Constant()) | ast.keyword("help"):
            return
        case ast.FunctionDef():
            names = _with_variables(node, names)
        case ast.JoinedStr() | ast.BinOp(op=ast.Add()) | ast.Constant(str()):
            text = _MARKED.sub("", _text(node, names))
            if " " in text and re.search(f"{_COMMAND}|.{_AS_TEXT}", text) and not _SHELL.match(text):
                yield node
            if _text(node, names).strip(_VALUE):  # otherwise, it may be a sum of lists
                return
    for child in ast.iter_child_nodes(node):
        yield from _sentences(child, names)


def unmarked(sources: Mapping[str, str]) -> Iterator[tuple[str, int, str]]:
    """The file, the line and the source of each text with an unmarked command."""
    trees = {file: ast.parse(source) for file, source in sources.items()}
    makers = {file: set(_makers(tree, set())) for file, tree in trees.items()}
    public = {name for names in makers.values() for name in names if not name.startswith(("_", "._"))}
    for file, tree in trees.items():
        for node in _sentences(tree, public | makers[file]):
            yield file, node.lineno, ast.unparse(node)


def of_the_program() -> Iterator[tuple[str, int, str]]:
    return unmarked({str(path.relative_to(PACKAGE)): path.read_text("utf-8") for path in sorted(PACKAGE.rglob("*.py"))})


if __name__ == "__main__":
    for place in of_the_program():
        if place[0].startswith(tuple(sys.argv[1:]) or ""):
            print(*place, sep=":")
