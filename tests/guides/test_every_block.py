"""Each command in the `sh` blocks of the README and the guides is run by a test, or is listed here with a reason.

Tests take their commands from the pages with `block` and `line` of tests/hosts/pages.py. Not all of them can run here,
so this file finds those calls in their source, and repeats the look-ups. That also tells at once if an edit of a guide
has taken an example away from the tests on separate hosts.
"""

import ast
import re

import pytest

from tests.guides.reader import plain_lines
from tests.hosts import pages

pytestmark = pytest.mark.slow

FILES = [pages.ROOT / "README.md", *sorted(pages.ROOT.glob("docs/guides/*.md"))]

# By page, and a text in the command.
NOT_RUN = {
    ("README", "./dev try  "): "It installs packages. test_readme.py types `dqshell sandbox`, which it ends with.",
    ("README", "./dev test  "): "It would run this test again. CI runs it.",
    ("install", "apt install"): "It repeats the README's line, with which the test hosts install the package.",
    ("install", "./dev tarball"): "It downloads, and writes to /opt. ./dev deb --test builds the tarball, and runs it.",
    ("install", "pipx install"): "It downloads, and writes to /usr/local/bin. test_package.py installs with pip.",
    ("data", "psql -c"): "It needs a PostgreSQL server.",
    ("data", "mysqldump --tab"): "It needs a MySQL server.",
    ("microk8s", "snap restart"): "It needs the snap of MicroK8s, which no test has.",
    ("microk8s", "--etcd-ca"): "No test has an etcd with TLS. peers/test_kubernetes.py exports to one without it.",
    ("reaching", "ssh -L"): "It needs a jump host. partitions/test_jump_host.py runs the line that dqshell prints.",
}

# Functions of tests/hosts that call `line`: its page, and which of their arguments is the text.
WRAPPERS = {"example": ("archive", 1), "follow": ("operations", 2), "confirm": ("operations", 2)}


def commands(script):
    return {command for command in script.replace("\\\n", "").splitlines() if command}


def look_ups(source):
    """Yield the function, the page and the text of each look-up that is spelled out."""
    for call in ast.walk(ast.parse(source)):
        if not isinstance(call, ast.Call):
            continue
        name = ast.unparse(call.func).removeprefix("pages.")
        texts = [argument.value if isinstance(argument, ast.Constant) else None for argument in call.args]
        if name in WRAPPERS:
            page, position = WRAPPERS[name]
            name, texts = "line", [page, *texts[position:]]
        match name, texts:
            case "block" | "line", [str(page), str(text), *_]:
                yield getattr(pages, name), page, text


def test_each_command_is_either_run_or_listed():
    sources = (file.read_text("utf-8") for file in pages.ROOT.glob("tests/**/*.py"))
    run = {
        (page, command)
        for source in sources
        if re.search(r"(?m)^from tests\.hosts\b.*\bpages\b", source)
        for look_up, page, text in look_ups(source)
        for command in commands(look_up(page, text))
    }
    run.update(plain_lines())  # test_examples.py runs them all
    shown = {(file.stem, command) for file in FILES for command in commands("".join(pages.scripts(file.stem)))}
    listed = {(page, pages.line(page, text)) for page, text in NOT_RUN}
    assert shown - run - listed == set(), "run these in a test, such as test_examples.py, or add them to NOT_RUN"
    assert listed & run == set(), "remove these from NOT_RUN"


def test_no_script_is_fenced_in_a_way_that_the_check_overlooks():
    for file in FILES:
        fences = re.findall(r"(?m)^.*```(?:sh|bash|zsh).*$", file.read_text("utf-8"))
        assert fences == ["```sh"] * len(pages.scripts(file.stem)), file
