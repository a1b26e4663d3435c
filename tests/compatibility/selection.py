"""Find the tests of a release that use only what it has promised: the command line, or the public library."""

from __future__ import annotations

import ast
import re
from importlib.util import resolve_name
from pathlib import Path

from .rewriting import LIBRARY_TESTS, RENAMED

_LEFT_OUT = re.compile(
    r"tests/(bench|deb|partitions|peers|soak)/.*|.*/test_(campaign|counter|workload)\.py"  # slow, or need more
    r"|tests/repl/.*|.*/test_(completions|failures|guesses|help|man)\.py"  # only for people
    r"|.*/test_(imports|package|pyz|units)\.py"  # how the release was built
)
_INCIDENTAL = re.compile(
    r"from dqshell\.(?!driver|errors|sqlalchemy)|import pytest$"
    r"|(@|pytestmark = )pytest\.mark\.(slow|sampled|thorough|timing)"  # releases up to 1.0.0 have `thorough`
)
_PROGRAM = {"tests.cli.program.command", "tests.cli.program.within"}
_UNFIT = "replaces a part of the program, or waits for the words of a message"
_EXAMPLE = "takes a block from a page of the manual"


def select(tree: Path) -> list[str]:
    """The tests in a rewritten release, as pytest names them."""
    return [test for test, reached in _tests(tree).items() if _is_promised(test, reached)]


def select_examples(tree: Path) -> list[str]:
    """The tests in a rewritten release that run blocks of its manual, and need no separate hosts."""
    return [
        test
        for test, reached in _tests(tree).items()
        if _EXAMPLE in reached and _UNFIT not in reached and not test.startswith("tests/hosts/")
    ]


def _tests(tree: Path) -> dict[str, set[str]]:
    """Each test, with the full names of all that it uses."""
    uses: dict[str, set[str]] = {}
    tests: dict[str, str] = {}
    for file in sorted((tree / "tests").rglob("*.py")):
        path = file.relative_to(tree).as_posix()
        module = path.removesuffix(".py").replace("/", ".")
        for name, used in _definitions(ast.parse(file.read_bytes()), module):
            uses.setdefault(f"{module}.{name}", set()).update(used)
            if file.name.startswith("test_") and name.startswith(("test_", "Test")) and not _LEFT_OUT.fullmatch(path):
                tests[f"{path}::{name}"] = f"{module}.{name}"
    return {test: _reached(name, uses) for test, name in tests.items()}


def unchanged_files(tree: Path, today: Path) -> set[str]:
    """The files of tests that today's suite has as a release, which is not rewritten yet, has them.

    The examples of the manual are not in their test's file, so that never counts.
    """
    names = {file.relative_to(tree).as_posix() for file in tree.glob("tests/**/test_*.py")} - {"tests/test_readme.py"}
    kept = (name for name in names if (today / renamed(name)).exists())
    return {name for name in kept if _substance(today / renamed(name)) == _substance(tree / name)}


def marked_as_timing(today: Path) -> set[str]:
    """The functions of today's suite that need a real election or limit to be on time, as pytest names them."""
    found = set()
    for file in today.glob("tests/**/test_*.py"):
        for node in ast.parse(file.read_bytes()).body:
            if isinstance(node, ast.FunctionDef) and "pytest.mark.timing" in map(ast.unparse, node.decorator_list):
                found.add(f"{file.relative_to(today).as_posix()}::{node.name}")
    return found


def renamed(text: str) -> str:
    """A path or a line of code, with today's names for the folders of tests."""

    def rename(match: re.Match[str]) -> str:
        separator, folder = match.groups()
        return f"tests.{RENAMED.get(folder, folder)}".replace(".", separator)

    return re.sub(r"\btests([./])(\w+)", rename, text)


def _substance(file: Path) -> list[str]:
    """The lines of a file of tests, without comments, imports from private modules, and marks of its speed."""
    code = renamed(ast.unparse(ast.parse(file.read_bytes())))
    lines = [line for line in code.splitlines() if not _INCIDENTAL.match(line)]
    imports = [line for line in lines if line.startswith("from ")]  # their order follows the names of the folders
    return sorted(imports) + [line for line in lines if line not in imports]


def _is_promised(test: str, reached: set[str]) -> bool:
    if _UNFIT in reached or ("tests.screen.Screen" in reached and "test_readme.py" not in test):
        return False
    if LIBRARY_TESTS.fullmatch(test.partition("::")[0]):
        return _uses_only_the_library(reached)
    return bool(reached & _PROGRAM)


def _uses_only_the_library(reached: set[str]) -> bool:
    """The release's private code cannot work on today's objects. Its constants and its sandbox do no harm."""
    private = {name for name in reached if name.startswith("released.") and not name.rpartition(".")[2].isupper()}
    sandbox = {name for name in private if name.startswith("released.sandbox.")}
    is_of_today = bool(sandbox or reached & _PROGRAM) or any(name.startswith("dqshell.") for name in reached)
    return private == sandbox and is_of_today


def _reached(start: str, uses: dict[str, set[str]]) -> set[str]:
    reached, waiting = set(), [start]
    while waiting:
        name = waiting.pop()
        if name not in reached:
            reached.add(name)
            waiting += uses.get(name, ())
    return reached


def _definitions(tree: ast.Module, module: str) -> list[tuple[str, set[str]]]:
    """The names that a module defines or imports, each with the full names of what it uses."""
    found = []
    for node in tree.body:
        if isinstance(node, ast.ImportFrom):
            source = resolve_name("." * node.level + (node.module or ""), module.rpartition(".")[0])
            found += [(name.asname or name.name, {f"{source}.{name.name}"}) for name in node.names]
        elif isinstance(node, ast.FunctionDef | ast.ClassDef):
            found.append((node.name, _uses(node, module)))
        elif isinstance(node, ast.Assign):
            found += [(target.id, _uses(node, module)) for target in node.targets if isinstance(target, ast.Name)]
    return found


def _uses(definition: ast.stmt, module: str) -> set[str]:
    folders = module.split(".")[:-1]
    with_fixtures = [module, *(".".join([*folders[:end], "conftest"]) for end in range(1, len(folders) + 1))]
    used = set()
    for node in ast.walk(definition):
        match node:
            case ast.Name(name):
                used.add(f"{module}.{name}")
            case ast.Constant(str(pattern)) if pattern.startswith("^```"):
                used.add(_EXAMPLE)
            case ast.arg(name) | ast.Call(ast.Attribute(_, "usefixtures"), [ast.Constant(name), *_]):
                used.update(f"{place}.{name}" for place in with_fixtures)
            case ast.ImportFrom(source, [imported]):
                used.add(f"{source}.{imported.name}")
            case ast.Call(ast.Attribute(_, "setattr"), [_, ast.Call(ast.Attribute(_, "only_loopback"))]):
                pass  # this patch in `within` only blocks other hosts, and replaces no part of the program
            case ast.Call(ast.Attribute(_, "setattr"), [owner, *_]) if not ast.unparse(owner).startswith("logging"):
                used.add(_UNFIT)
            case ast.Attribute(ast.Attribute(_, "stderr"), "readline"):
                used.add(_UNFIT)
            case ast.Attribute(ast.Name(neighbour), name) if neighbour.startswith("test_"):
                used.add(".".join([*folders, neighbour, name]))  # as in `node = test_swap.node`, which shares a fixture
            case ast.Attribute(owner, name) if re.match("_[a-z]", name) and ast.unparse(owner) != "self":
                used.add(f"released.{name}")
    return used
