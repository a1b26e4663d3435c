"""No code reads dqshell's own messages. Whoever words a message must also pass on the facts that others need.

Code *reads* a text if it searches, cuts or compares it. The text counts as one of our messages in three cases:

    its name says so                     error.advice.endswith(step)
    it is cut where a clause ends        text.partition("; ")
    we write the words that it may have  reason.removeprefix("not done: "), if another string of ours has "not done: "

The texts of servers and libraries may be read, and so may the user's SQL.
"""

import ast
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent / "dqshell"

NAME_OF_A_MESSAGE = re.compile(
    r"(?i)(advice|hint|caution|remedy|grounds|\bwhy|problem|\bsaid|\.details|(error|verdict)\.message|"
    r"(finding|warning|cure)\.(text|step|what)|str\((finding|warning|step)\))$"
)
ENDS_OF_CLAUSES = ("; ", ": ", ". ")
WORDS = re.compile(r"\b(?:[A-Za-z][a-z]{2,}[:;,]? |[a-z]{2} [a-z]{3})[a-z ]*")
# Words of SQLite and of Python, which our own strings repeat.
OF_OTHERS = re.compile(r"no such |syntax error|unrecognized token|not an error|readonly data|foreign key|unable|^line ")
STRING_METHODS = "startswith endswith partition rpartition split removeprefix removesuffix replace find index".split()
REGEX_FUNCTIONS = "search match fullmatch findall finditer sub".split()

# These functions look like readers, but draw no conclusion from a message.
EXEMPT = {
    "cluster/membership/member_change.py:_note_failure",  # the text is the server's
    "commands/framework/help.py:_option_row",  # it lays out the help
    "commands/framework/help.py:_write_paragraphs",
    "driver/routing/advice/next_steps.py:choose",  # it only leaves out a repetition
    "errors/base.py:_beginning_with",
    "errors/server_codes.py:failure_class",  # the text is the server's
}


def readings(node: ast.AST) -> Iterator[tuple[ast.expr, ast.expr]]:
    """Each text that this node reads, with what it looks for."""
    match node:
        case ast.Call(func=ast.Attribute(value=owner, attr=name), args=[first, *_]) if name in REGEX_FUNCTIONS:
            yield node.args[-1], first if ast.unparse(owner) == "re" else owner
        case ast.Call(func=ast.Attribute(value=text, attr=name), args=[wanted, *_]) if name in STRING_METHODS:
            yield text, wanted
        case ast.Compare(wanted, [ast.In() | ast.NotIn()], [text]) if ast.Tuple not in (type(wanted), type(text)):
            yield text, wanted
        case ast.Compare(text, [ast.Eq() | ast.NotEq() | ast.In() | ast.NotIn()], [wanted]):
            # A whole text may serve as a mere label, such as the state "not found". The reason of an error is none.
            is_reason = isinstance(text, ast.Attribute) and text.attr == "reason"
            yield text, wanted if is_reason or is_message(wanted) else ast.Constant(None)
        case ast.Match(subject=text):
            yield text, ast.Constant(None)


def is_message(node: ast.expr) -> bool:
    if isinstance(node, ast.Tuple):
        return any(map(is_message, node.elts))
    return NAME_OF_A_MESSAGE.search(ast.unparse(node)) is not None


def is_string(node: ast.AST) -> bool:
    return isinstance(node, ast.Constant) and isinstance(node.value, str)


class Source:
    """The functions of some files, and the strings that they write."""

    def __init__(self, files: Mapping[str, str]) -> None:
        self.readings: list[tuple[str, str, ast.expr, ast.expr]] = []
        self._constants: dict[tuple[str, str], str] = {}  # by file, or "" for a public one, and name
        self._written: list[str] = []
        for file, source in files.items():
            self._visit(ast.parse(source), file, function="")
        self._all_written = "\0".join(self._written)

    def _visit(self, node: ast.AST, file: str, function: str) -> None:
        """Note the readings below this node, and each string that is neither a docstring nor only looked for."""
        if isinstance(node, ast.FunctionDef):
            function = node.name
        found = list(readings(node))
        self.readings += [(file, function, text, wanted) for text, wanted in found]
        match node:
            case ast.Expr(value=ast.Constant()):
                return
            case ast.Assign(targets=[ast.Name(name)], value=ast.Constant(str(text))) if name.isupper():
                self._constants[file if name.startswith("_") else "", name] = text
                return
            case ast.Constant(str(text)):
                self._written.append(text)
            case ast.Name(name):
                self._written.append(f"<{file if name.startswith('_') else ''}:{name}>")
        looked_for = [wanted for _, wanted in found]
        for child in ast.iter_child_nodes(node):
            if child not in looked_for:
                self._visit(child, file, function)

    def is_our_wording(self, wanted: ast.expr, file: str) -> bool:
        match wanted:
            case ast.Tuple(parts):
                return any(self.is_our_wording(part, file) for part in parts)
            case ast.Constant(str(text)):
                words = [] if OF_OTHERS.search(text) else WORDS.findall(text)
                return text in ENDS_OF_CLAUSES or any(one in self._all_written for one in words)
            case ast.Name(name):
                owner = file if name.startswith("_") else ""
                text = self._constants.get((owner, name), "")
                return bool(WORDS.search(text)) and f"<{owner}:{name}>" in self._all_written
        return False


def readers(files: Mapping[str, str]) -> set[str]:
    """The functions that read our messages, each as FILE:FUNCTION."""
    source = Source(files)
    return {
        f"{file}:{function}"
        for file, function, text, wanted in source.readings
        if is_message(text) or is_message(wanted) or source.is_our_wording(wanted, file)
    }


def test_no_code_reads_our_own_messages() -> None:
    files = {path.relative_to(PACKAGE).as_posix(): path.read_text("utf-8") for path in PACKAGE.rglob("*.py")}
    assert readers(files) == EXEMPT


@pytest.mark.parametrize(
    ("code", "reads"),
    [
        ("'applied' in error.message", True),
        ("verdict.advice == NoAnswer.advice", True),
        ("text in (OutcomeUnknown.advice, NoAnswer.advice)", True),
        ("STEP.search(error.advice)", True),
        ("other.step.endswith(finding.step)", True),
        ("text.partition(': ')", True),
        ("text.startswith('may ')", True),
        ("text.startswith(_CUT_OFF)", True),
        ("error.reason == _CUT_OFF", True),
        (r"re.sub(r'(\S+) and undrain \1$', 'it', text)", True),
        ("'is locked' in error.reason", False),
        ("error.reason.startswith('no such table')", False),
        ("error.reason == _OF_THE_SERVER", False),
        ("sql.startswith('INSERT INTO ')", False),
        ("advice is None or error.advice.strip()", False),
    ],
)
def test_a_reader_is_noticed(code: str, reads: bool) -> None:
    source = f"""
_CUT_OFF = "it is cut off: "
_OF_THE_SERVER = "leader exec failed"
def write(): return "it may run, and undrain it", "no such table", "INSERT INTO t", _CUT_OFF + "why"
def read(): return {code}
"""
    assert readers({"file.py": source}) == ({"file.py:read"} if reads else set())
