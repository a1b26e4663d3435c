"""docs/reference/api.md describes the library as it is, and the library exports nothing else.

An item of the page lists the names with which it begins. An indented item lists members of the class above it.
"""

import ast
import inspect
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from dqshell import driver, errors
from dqshell.driver import transport
from dqshell.driver.sessions.counters import Counters
from dqshell.errors import classes as error_classes

ROOT = Path(__file__).parent.parent
PAGE = "docs/reference/api.md"

# The page lists these in a sentence, as names that two modules export.
ALSO_IN_THE_DRIVER = """Error InterfaceError DatabaseError DataError IntegrityError NotSupportedError OperationalError
    ProgrammingError"""


def is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).startswith("dqshell.")


def exports(module: ModuleType) -> Iterator[tuple[str, Any]]:
    """What is in `__all__` or could be: not submodules, nor what the module imports from the standard library."""
    for name in dir(module):
        if name.startswith("_"):
            continue
        value = getattr(module, name)
        is_constant = not (hasattr(value, "__module__") or inspect.ismodule(value))
        if name in module.__all__ or is_ours(value) or is_constant:
            yield name, value


def assigned_by(method: Any) -> Iterator[str]:
    """The attributes that a method gives to `self`. An instance would show only those that it has got so far."""
    if isinstance(method, property):
        yield from assigned_by(method.fget)
        yield from assigned_by(method.fset)
    elif inspect.isfunction(method):
        code = inspect.unwrap(method).__code__
        if Path(code.co_filename).is_relative_to(Path(driver.__file__).parent.parent):  # not generated or borrowed
            source = inspect.getsource(code)
            for node in ast.walk(ast.parse(f"if True:\n{source}" if source.startswith(" ") else source)):
                match node:
                    case ast.Attribute(value=ast.Name("self"), ctx=ast.Store()):
                        yield node.attr


@cache
def members(kind: type) -> set[str]:
    """The public names of a class and its instances, except those that it inherits from Python's own classes."""
    names = set(getattr(kind, "__members__", ()))
    for base in filter(is_ours, kind.__mro__):
        names.update(vars(base), inspect.get_annotations(base), *map(assigned_by, vars(base).values()))
    return {name for name in names if not name.startswith("_")}


@cache
def in_code() -> dict[str, Any]:
    """The public names, such as `dqshell.driver.Session` and `Session.run`, with their values where they have one."""
    found, classes = {}, {"Session.counters": Counters}
    for module in driver, transport, errors:
        for name, value in exports(module):
            found[f"{module.__name__}.{name}"] = value
            if inspect.isclass(value) and is_ours(value):
                classes[name] = value
    for owner, kind in classes.items():
        inherited = [members(base) for base in kind.__mro__[1:] if base in classes.values()]
        for name in members(kind).difference(*inherited):
            found[f"{owner}.{name}"] = getattr(kind, name, None)
    return found


@cache
def on_page() -> dict[str, inspect.Signature | None]:
    """The names that the page lists, with the signatures that it gives them."""
    found = {}
    for section in (ROOT / PAGE).read_text("utf-8").split("\n## "):
        named = re.search(r"Import these from `(\S+)`", section)
        module = owner = named[1] if named else driver.__name__
        for indent, head in re.findall(r"(?m)^( *)- ((?:`[^`]+`(?:,|\s|and|its subclass(?:es)?)*)+)", section):
            for name, arguments in re.findall(r"`([\w.]+)(\([^`]*\))?`", head):
                signature = inspect.signature(eval(f"lambda {arguments[1:-1]}: None")) if arguments else None
                found[f"{owner if indent else module}.{name}"] = signature
                if not indent:
                    owner = name
    return found


def parameters(value: Any) -> dict[str, inspect.Parameter]:
    found = inspect.signature(value).parameters
    return {name: one.replace(annotation=one.empty) for name, one in found.items() if name != "self"}


def test_the_modules_export_what_the_page_lists_and_nothing_else() -> None:
    listed = {name for name in on_page() if name.startswith("dqshell.")}
    listed |= {f"dqshell.driver.{name}" for name in ALSO_IN_THE_DRIVER.split()}
    modules = driver, transport, errors
    assert {f"{module.__name__}.{name}" for module in modules for name in module.__all__} == listed
    for module in driver, errors:
        assert {name for name, _ in exports(module)} == set(module.__all__)


def test_each_listed_name_exists() -> None:
    assert sorted(on_page().keys() - in_code().keys()) == []


def test_the_signatures_are_those_of_the_code() -> None:
    for name, signature in on_page().items():
        value = in_code().get(name)
        if signature is None or value is None:
            assert not inspect.isfunction(value), f"Give {name} its signature in {PAGE}."
            continue
        supported, has_gap = [], False
        for one in parameters(value).values():
            if one.name not in signature.parameters and one.default is not one.empty:
                has_gap = True
            elif has_gap and one.kind is one.POSITIONAL_OR_KEYWORD:  # a reader cannot know its position
                supported.append(one.replace(kind=one.KEYWORD_ONLY))
            else:
                supported.append(one)
        real = inspect.Signature(supported)
        assert str(signature) == str(real), f"The code has {name}{real}. Keep old calls working, and correct {PAGE}."


def test_supported_classes_functions_and_properties_have_docstrings() -> None:
    for name in on_page():
        value = in_code().get(name)
        if isinstance(value, property) or (callable(value) and is_ours(value)):
            assert value.__doc__, f"Give {name} a docstring, because {PAGE} lists it."


def test_the_manual_uses_only_supported_errors() -> None:
    pages = [ROOT / "README.md", *ROOT.glob("docs/guides/*.md"), *ROOT.glob("docs/reference/*.md")]
    classes = {name for name, value in vars(error_classes).items() if inspect.isclass(value) and is_ours(value)}
    unsupported = classes - set(errors.__all__)
    for page in pages:
        code = re.findall(r"(?s)```python.*?```|`\w+[`.(]", page.read_text("utf-8"))
        used = unsupported.intersection(re.findall(r"\w+", " ".join(code)))
        assert not used, f"{page.name} uses {sorted(used)}. Use other classes there, or list these in {PAGE}."
