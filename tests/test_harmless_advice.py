"""No message or help text tells the user to delete data or backups. It says to move them aside."""

import ast
import re

import pytest

from tests.conftest import ROOT

pytestmark = pytest.mark.slow

_FILES = r"(data|director(y|ies)|folders?|files?|backups?|archives?|manifests?|snapshots?|segments?|cop(y|ies))\b"
_PATH = r"\{[^}]*(path|director|home|shown|file|folder)"
DELETION = re.compile(
    rf"(^|[.,:;] |\b(and|or|then) )(delete|remove|erase|wipe|clear|empty(?= the| its)|discard) "
    rf"([\w']+ ){{0,3}}({_FILES}|{_PATH})"
    r"|^rm$|(`|: |sudo )rm ",
    re.IGNORECASE,
)
ALLOWED = {
    ("commands/framework/catalog.py", "and remove its data"),  # what the commands of the sandbox do
    ("commands/framework/catalog.py", "and delete its data"),
    ("commands/program/sandbox.py", "and remove their data"),
    ("sandbox/local.py", "Remove the directory"),  # what `sandbox down` has failed to remove
    ("tools/kube/commands/carrying_out.py", "and erase the data"),  # the question of --erase-volumes
    ("sql/resuming/shell_lines.py", "rm"),  # in lists of programs
    ("shell_command.py", "rm"),
}


def texts(node):
    """The strings in a syntax tree. Of the docstrings, only those of commands are shown to users."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(
            part.value if isinstance(part, ast.Constant) else "{" + ast.unparse(part.value) + "}"
            for part in node.values
        )
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    is_command = any("command(" in ast.unparse(one) for one in getattr(node, "decorator_list", ()))
    for child in ast.iter_child_nodes(node):
        if is_command or not (isinstance(child, ast.Expr) and isinstance(child.value, ast.Constant)):
            yield from texts(child)


def test_no_text_of_the_program_advises_a_deletion():
    program = ROOT / "dqshell"
    found = {
        (str(path.relative_to(program)), match[0])
        for path in program.rglob("*.py")
        for text in texts(ast.parse(path.read_text()))
        for match in DELETION.finditer(" ".join(text.split()))
    }
    assert sorted(found - ALLOWED) == []


@pytest.mark.parametrize(
    "code",
    ['"stop it, and delete its data"', 'f"To go on, remove {path}."', '"Wipe the old backups."', 'command("rm", path)'],
)
def test_such_advice_is_found(code):
    assert any(map(DELETION.search, texts(ast.parse(code, mode="eval"))))
