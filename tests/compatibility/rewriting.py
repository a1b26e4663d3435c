"""Rewrite the tests of a release, so that they test today's program, and do not depend on its wording.

The release's own package is renamed to `released`. Its tests take all private modules from there, for example to start
nodes. So today's private modules may move. The command line and the public names of the library are today's.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

from .wording import Wording, texts_in

PUBLIC = ("dqshell.driver", "dqshell.driver.transport", "dqshell.errors", "dqshell.sqlalchemy")
LIBRARY_TESTS = re.compile(r"tests/(driver/.*|test_(alembic|applications|errors|pandas|readme|sqlalchemy)\.py)")
# Private packages of the releases, and their folders of tests, with today's names.
RENAMED = {
    "archive": "tools.archive",
    "backups": "tools.backups",
    "compare": "tools.compare",
    "copies": "tools.backups",
    "datadir": "tools.recovery",
    "files": "tools.import_export",
    "history": "tools.history",
    "import_export": "tools.import_export",
    "kube": "tools.kube",
    "past": "tools.history",
    "products": "applications",
    "recovery": "tools.recovery",
    "storage": "data_directory",
}

_TODAY = "tests.compatibility.today"
_PRIVATE_IMPORT = re.compile(r"\bfrom dqshell\.(?!(driver|driver\.transport|errors) import)")
# Private names that automatic fixtures patch, and that have changed since. These patches go to the release's own
# package, so today's program runs unpatched.
_REPLACED_BY_NAME = re.compile(r"^dqshell(?=\.(directories\.|system\.progress\.|[\w.]+\.ask_members$))")
_OF_THE_LIBRARY = {"message", "advice", "heard"}  # attributes with messages: of errors, and of the tests' listener
_MESSAGES = {"stderr", "first", *_OF_THE_LIBRARY}


def rewrite(tree: Path, wording: Wording) -> None:
    """Rewrite the files of a release in place."""
    package = (tree / "dqshell").rename(tree / "released")
    for file in package.rglob("*.py"):
        file.write_text(re.sub(r'(from |f")dqshell\.', r"\1released.", file.read_text("utf-8")), "utf-8")
    for file in (tree / "tests").rglob("*.py"):
        module = ast.parse(file.read_bytes())
        module = _Imports(package, file.relative_to(tree).as_posix()).visit(module)
        module = _Assertions(wording).visit(module)
        file.write_text(ast.unparse(ast.fix_missing_locations(module)), "utf-8")


class _Imports(ast.NodeTransformer):
    def __init__(self, package: Path, file: str) -> None:
        self._package = package
        self._file = file

    def visit_ImportFrom(self, node: ast.ImportFrom) -> list[ast.ImportFrom]:
        return [ast.ImportFrom(self._source(node.module or "", name.name), [name], node.level) for name in node.names]

    def _source(self, module: str, name: str) -> str:
        if module.split(".", maxsplit=1)[0] != "dqshell":
            return module
        if self._file == "tests/cli/program.py" and name in ("run", "Environment"):
            return _TODAY
        path = self._package.joinpath(*module.split(".")[1:], name)
        is_module = path.is_dir() or path.with_suffix(".py").exists()
        if LIBRARY_TESTS.fullmatch(self._file) and (f"{module}.{name}" if is_module else module) in PUBLIC:
            return module
        return module.replace("dqshell", "released", 1)

    def visit_BinOp(self, node: ast.BinOp) -> ast.AST:
        """Rewrite a path into the package."""
        if re.fullmatch(r"(ROOT|Path\(__file__\)[.\w]*) / 'dqshell'", ast.unparse(node)):
            node.right = ast.Constant("released")
        return self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Rewrite the name of a private package's logger."""
        match node:
            case ast.Call(ast.Attribute(_, "at_level"), [_, ast.Constant(str()) as logger]):
                if package := RENAMED.get(logger.value.removeprefix("dqshell.")):
                    logger.value = f"dqshell.{package}"
        return self.generic_visit(node)

    def visit_Constant(self, node: ast.Constant) -> ast.Constant:
        """Rewrite the programs that a test runs with `python -c`, and what its fixtures replace by name."""
        if isinstance(node.value, str):
            node.value = _PRIVATE_IMPORT.sub("from released.", node.value)
            node.value = _REPLACED_BY_NAME.sub("released", node.value)
        return node


class _Assertions(ast.NodeTransformer):
    """Lets `Wording` make the comparisons in `assert` statements."""

    def __init__(self, wording: Wording) -> None:
        self._wording = wording

    def visit_Module(self, node: ast.Module) -> ast.Module:
        self.generic_visit(node)
        if any(isinstance(name, ast.Name) and name.id == "_today" for name in ast.walk(node)):
            first = next(at for at, line in enumerate(node.body) if not _must_be_first(line))
            node.body.insert(first, ast.Import([ast.alias(_TODAY, "_today")]))
        return node

    def visit_Call(self, node: ast.Call) -> ast.Call:
        """The class of an error is a fact, and its text is not."""
        self.generic_visit(node)
        if ast.unparse(node.func) in ("pytest.raises", "pytest.warns"):
            node.keywords = [keyword for keyword in node.keywords if keyword.arg != "match"]
        return node

    def visit_Attribute(self, node: ast.Attribute) -> ast.expr:
        self.generic_visit(node)
        return _call("message", node) if node.attr in _OF_THE_LIBRARY and isinstance(node.ctx, ast.Load) else node

    def visit_Assert(self, node: ast.Assert) -> ast.Assert:
        self.generic_visit(node)
        node.test = self._condition(node.test)
        return node

    def _condition(self, node: ast.expr) -> ast.expr:
        """Rewrite something that must be true. Nothing under a `not` is rewritten, since that would be stricter."""
        match node:
            case ast.BoolOp(op, values):
                return ast.BoolOp(op, [self._condition(value) for value in values])
            case ast.Call(ast.Name("all" | "any"), [ast.GeneratorExp() as each]):
                each.elt = self._condition(each.elt)
            case ast.Compare(ast.Tuple(found), [ast.Eq()], [ast.Tuple(expected)]) if _are_pairs(found, expected):
                pairs = [ast.Compare(one, [ast.Eq()], [other]) for one, other in zip(found, expected, strict=True)]
                return self._condition(ast.BoolOp(ast.And(), pairs)) if len(pairs) > 1 else self._condition(pairs[0])
            case ast.Compare(ast.Compare() | ast.Call() as found, [ast.Eq()], [ast.Constant(True)]):
                return self._condition(found)
            case ast.Compare(found, [_], [_]) if self._counts_words(found):
                return ast.BoolOp(ast.Or(), [node, ast.Constant(True)])  # it may run a command
            case ast.Compare(found, [ast.Eq()], [expected]):
                return _call("equal", found, expected)
            case ast.Compare(expected, [ast.In()], [found]):
                return _call("contains", found, expected)
            case ast.Call(ast.Attribute(found, "startswith" | "endswith" as method), [expected]):
                return _call(method, found, expected)
            case ast.Call(ast.Attribute(ast.Name("re"), "search" | "match" | "fullmatch"), arguments):
                return _call("matches", node.func, *arguments)
        return node

    def _counts_words(self, node: ast.expr) -> bool:
        """Whether this is how often a message has some words, where it has them, or how many lines it has."""
        match node:
            case ast.Compare() | ast.Call(ast.Name("len") | ast.Attribute(_, "count" | "index" | "endswith")):
                attributes = {part.attr for part in ast.walk(node) if isinstance(part, ast.Attribute)}
                return bool(attributes & _MESSAGES) or any(map(self._wording.is_prose, texts_in(node)))
        return False


def _must_be_first(line: ast.stmt) -> bool:
    return isinstance(line, ast.Expr) or (isinstance(line, ast.ImportFrom) and line.module == "__future__")


def _are_pairs(found: list[ast.expr], expected: list[ast.expr]) -> bool:
    return len(found) == len(expected) > 0 and not any(isinstance(one, ast.Starred) for one in found + expected)


def _call(function: str, *arguments: ast.expr) -> ast.Call:
    return ast.Call(ast.Attribute(ast.Name("_today"), function), list(arguments), [])
