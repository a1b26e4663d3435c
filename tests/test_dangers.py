"""No option hides that a node may crash or be damaged: such a text goes to `danger`, `caveat` or `warning`."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from dqshell.driver import Listener
from dqshell.driver.quirks.refusals import SEVERAL_DATABASES
from tests.cli.program import within
from tests.driver.nodes import Notices

pytestmark = pytest.mark.slow

PACKAGE = Path(__file__).parent.parent / "dqshell"
HARM = re.compile(r"\b(crash(es)?|aborts?|die|needs a restart|must be restarted)\b|\b(may|can|could)\b[^.;]* damage")
# -q, --yes, --errors json, or a program without a listener hides what these say.
HIDDEN = {"notice", "detail", "confirm", "waiting", "progress", "greet", "stuck", "tell"}
HARMLESS = (
    "Whether the node must be restarted.",  # this and the next are help texts, found by a name with two meanings
    "known to crash a node, which dqshell otherwise refuses",
    "as a crash would",
    "without which a node of this release can crash",  # this and the next are about padding, which ends the danger
    "when it copies a database that may have shrunk",
    "You still see results, errors, and warnings that data may be lost or that a node may crash",
)

type Definitions = dict[str, list[ast.AST]]


def name_of(node: ast.AST) -> str:
    return getattr(node, "attr", "") or getattr(node, "id", "")


def definitions(nodes) -> Definitions:
    """What is assigned to each name, or returned by the function of that name."""
    found: Definitions = {}
    for node in nodes:
        if isinstance(node, ast.FunctionDef):
            results = [one for one in ast.walk(node) if isinstance(one, (ast.Return, ast.Yield))]
            found.setdefault(node.name, []).extend(results)
        elif isinstance(node, ast.Assign):
            found.setdefault(name_of(node.targets[0]), []).append(node.value)
        elif isinstance(node, (ast.NamedExpr, ast.AugAssign)):
            found.setdefault(name_of(node.target), []).append(node.value)
        elif isinstance(node, ast.For):
            found.setdefault(name_of(node.target), []).append(node.iter)
    return found


def texts(expression: ast.AST, known: Definitions, seen: set[str]) -> Iterator[str]:
    """The texts that an expression may be made of, as far as names lead to them."""
    for node in ast.walk(expression):
        name = name_of(node)
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value
        elif name and name not in seen:
            seen.add(name)
            for value in known.get(name, ()):
                yield from texts(value, known, seen)


def can_be_hidden(node: ast.AST) -> bool:
    if not isinstance(node, ast.Call) or any(ast.unparse(one) == "shown=True" for one in node.keywords):
        return False
    return name_of(node.func) in HIDDEN or any(getattr(one, "attr", "") in HIDDEN for one in node.args[:1])


def test_no_text_about_harm_can_be_hidden() -> None:
    trees = {str(path.relative_to(PACKAGE)): ast.parse(path.read_text("utf-8")) for path in PACKAGE.rglob("*.py")}
    of_all = definitions(node for tree in trees.values() for node in tree.body)
    # A single word in lower case means something else in each file.
    shared = {name: values for name, values in of_all.items() if name.isupper() or "_" in name[1:]}
    hidden = []
    for file, tree in trees.items():
        nodes = list(ast.walk(tree))
        imported = {one.name: of_all.get(one.name, []) for one in nodes if isinstance(one, ast.alias)}
        known = shared | imported | definitions(nodes)
        for call in filter(can_be_hidden, nodes):
            harms = filter(HARM.search, texts(ast.Tuple(call.args), known, set()))
            hidden += [f"{file}:{call.lineno}: {text}" for text in harms if not any(one in text for one in HARMLESS)]
    assert hidden == []


def test_a_program_hears_of_a_danger_once_with_or_without_a_listener(caplog) -> None:
    own = Notices()
    own.danger("for the listener")
    Listener().danger("for the log")
    assert (own.heard, caplog.messages) == (["for the listener"], ["for the log"])


@pytest.mark.servers(since="1.17")
@pytest.mark.servers(before="1.18.2")
@pytest.mark.parametrize("options", ["-q --yes", "-q --yes -f json --errors json"])
def test_no_option_hides_the_danger_of_a_second_database(cluster, database, options) -> None:
    done = within("-s", cluster.addresses[0], *options.split(), database, "CREATE TABLE t (n)", DQSHELL_CREATE="")
    assert (done.code, done.stderr.count(SEVERAL_DATABASES)) == (0, 1), done
