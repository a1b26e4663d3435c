"""Find every option that a message names, and the commands that may show that message.

The program's source is read as a graph: a function reaches what it names, and the methods of those names in the classes
that it reaches. That finds every command that can show a text, and a few that cannot.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from itertools import product
from pathlib import Path

from dqshell.commands.framework.catalog import COMMANDS, ToolFunction

PACKAGE = Path(__file__).parents[2] / "dqshell"

_OPTION = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*[a-z0-9]")
_NAMES = "|".join(sorted(COMMANDS, key=len, reverse=True))
# "dqshell backup", "backup --directory", "add ADDRESS --id"; and without a command's name, dqshell runs SQL.
_COMMAND = re.compile(rf"\bdqshell ({_NAMES})\b|(?<![\w-])({_NAMES}) (?=(?:[A-Z]+ )*--)|\bdqshell (?=--|DATABASE)")
_FOREIGN = re.compile(r"\b(kubectl|etcd\w*|API server|psql|mysql\w*|sqlite3|systemctl|journalctl|snap) [^,]*$")
_DECLARING = re.compile(r"click\.\w+|_setting|dot_option|SettingKey")  # their texts are help, and no hints
_IMPORTED = "imported "  # marks a name that a function imports, which hides that of its module
_COMMAND_MAKERS = {"shell_command": "", "remote_command": "", "_kube": "kube "}


@dataclass(frozen=True)
class Mention:
    """An option in a text. `command`: the one that the text itself names for it, or ""."""

    option: str
    command: str
    text: str


@dataclass
class Definition:
    """A function, a method, a class without its methods, or a constant."""

    module: str
    names: set[str] = field(default_factory=set)  # that it uses; in a Program, full ones
    attributes: set[str] = field(default_factory=set)
    mentions: list[Mention] = field(default_factory=list)
    methods: dict[str, str] = field(default_factory=dict)


def _called(call: ast.Call) -> str:
    function = call.func
    if isinstance(function, ast.Attribute):
        return f"{getattr(function.value, 'id', '')}.{function.attr}"
    return getattr(function, "id", "")


def _text(node: ast.AST) -> str | None:
    """The text of a string, or of the words of a command, with X for what is put in."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        return node.value
    if isinstance(node, ast.JoinedStr):
        return "".join(_text(part) or "X" for part in node.values)
    if isinstance(node, ast.FormattedValue):
        return _text(node.value)
    if isinstance(node, ast.Call) and (prefix := _COMMAND_MAKERS.get(_called(node))) is not None:
        words = prefix + " ".join(_text(word) or "X" for word in node.args)
        return f"run {words}"
    return None


def _mentions(text: str) -> Iterator[Mention]:
    if len(text.split()) < 3 and text.lstrip().startswith("--"):  # a word of some command, and no sentence
        return
    for sentence in re.split(r"(?<=[.;])\s", text):
        for option in _OPTION.finditer(sentence):
            named = [found for found in _COMMAND.finditer(sentence) if found.start() < option.start()]
            if not _FOREIGN.search(sentence[: option.start()]):
                yield Mention(option[0], (named[-1][1] or named[-1][2] or "sql") if named else "", sentence)


def read(node: ast.AST, into: Definition, in_text: bool = False) -> None:
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):  # a docstring
        return
    if isinstance(node, ast.Call) and _DECLARING.fullmatch(_called(node)):
        return
    text = _text(node)
    if text is not None and not in_text:
        into.mentions += _mentions(text)
    if isinstance(node, ast.Name):
        into.names.add(node.id)
    elif isinstance(node, ast.Attribute):
        into.attributes.add(node.attr)
        if isinstance(node.value, ast.Name):
            into.names.add(f"{node.value.id}.{node.attr}")
    for name, value in ast.iter_fields(node):
        if name not in ("annotation", "returns", "decorator_list"):
            for child in value if isinstance(value, list) else [value]:
                if isinstance(child, ast.AST):
                    read(child, into, text is not None)


class Program:
    """All definitions by their full names, such as "dqshell.node_data.copying.dump.fetch"."""

    def __init__(self) -> None:
        self.definitions: dict[str, Definition] = {}
        self._imports: dict[str, str] = {}
        for path in sorted(PACKAGE.rglob("*.py")):
            parts = path.relative_to(PACKAGE.parent).with_suffix("").parts
            self._add(".".join(parts).removesuffix(".__init__"), parts, ast.parse(path.read_text("utf-8")))
        for definition in self.definitions.values():
            definition.names = {self._resolved(definition.module, one) for one in definition.names}
            definition.names |= {f"dqshell.{tool}" for tool in ToolFunction if tool.name in definition.attributes}

    def _add(self, module: str, parts: tuple[str, ...], tree: ast.Module) -> None:
        for node in ast.walk(tree):
            if isinstance(node, ast.ImportFrom) and node.level:
                source = ".".join([*parts[: -node.level], *filter(None, [node.module])])
                for one, mark in product(node.names, ("", _IMPORTED)):
                    self._imports[f"{module}.{mark}{one.asname or one.name}"] = f"{source}.{one.name}"
        for node in tree.body:
            if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
                self._define(module, f"{module}.{node.name}", node)
            elif isinstance(node, (ast.Assign, ast.AnnAssign)):
                for target in getattr(node, "targets", None) or [node.target]:
                    for name in [one.id for one in ast.walk(target) if isinstance(one, ast.Name)]:
                        self._define(module, f"{module}.{name}", node)

    def _define(self, module: str, name: str, node: ast.AST) -> None:
        definition = self.definitions[name] = Definition(module)
        for part in [*node.bases, *node.body] if isinstance(node, ast.ClassDef) else [node]:
            if isinstance(part, ast.FunctionDef) and part is not node:
                definition.methods[part.name] = f"{name}.{part.name}"
                self._define(module, f"{name}.{part.name}", part)
            else:
                read(part, definition)
        if isinstance(node, ast.FunctionDef):
            own = {one.arg for one in ast.walk(node) if isinstance(one, ast.arg)}
            own |= {one.id for one in ast.walk(node) if isinstance(one, ast.Name) and isinstance(one.ctx, ast.Store)}
            imports = [one for one in ast.walk(node) if isinstance(one, ast.ImportFrom)]
            imported = {one.asname or one.name for statement in imports for one in statement.names}
            heads = {one: one.partition(".")[0] for one in definition.names}
            definition.names = {_IMPORTED * (head in imported) + one for one, head in heads.items() if head not in own}

    def _resolved(self, module: str, dotted: str) -> str:
        name = module
        for part in dotted.split("."):
            name = f"{name}.{part}"
            while name not in self.definitions and self._imports.get(name, name) != name:
                name = self._imports[name]
        return name

    def reached(self, *roots: str) -> set[str]:
        """The definitions that these may use."""
        found: set[str] = set()
        attributes: set[str] = set()
        methods: dict[str, list[str]] = defaultdict(list)  # of the classes that were reached
        waiting = list(roots)
        while waiting:
            name = waiting.pop()
            if name in found or name not in self.definitions:
                continue
            found.add(name)
            definition = self.definitions[name]
            waiting += definition.names
            for method, full in definition.methods.items():
                methods[method].append(full)
                waiting += [full] * (method in attributes or method.startswith("__"))
            for attribute in definition.attributes - attributes:
                waiting += methods[attribute]
            attributes |= definition.attributes
        return found


@cache
def program() -> Program:
    return Program()


def shown_by(command: str) -> Iterator[tuple[str, Mention]]:
    """The options that the texts of a command may name, each with the definition that has the text."""
    function = COMMANDS[command].load().callback
    roots = f"{function.__module__}.{function.__name__}", "dqshell.commands.framework.call.Call"
    for name in sorted(program().reached(*roots)):
        for mention in program().definitions[name].mentions:
            yield name.removeprefix("dqshell."), mention
