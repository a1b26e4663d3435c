"""A command that we suggest works as it is printed, and goes to the cluster or the files that the user has chosen."""

import ast
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from dqshell.applications import PROFILES
from dqshell.commands.framework import kept_options
from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.framework.kept_options import missing_options
from dqshell.commands.framework.writer import ShellWriter
from dqshell.config import settings
from dqshell.config.file import ConfigFile
from dqshell.config.merged import Configuration
from dqshell.driver import Session
from dqshell.errors import Busy
from dqshell.sandbox.local import Sandbox
from dqshell.shell_command import UserChoices, using
from dqshell.tools.kube.kubectl import kubectl
from tests.cli.program import Finished, within
from tests.commands.hints import PACKAGE
from tests.config.machines import MICROK8S, write
from tests.memory import console
from tests.repl.terminal import CTRL_D, Terminal
from tests.tools.kube.conftest import File, Running, file, live  # noqa: F401
from tests.tools.kube.table import thing

# Commands that take no cluster may be plain text.
_NAMES = "|".join(name for name in COMMANDS if not name.startswith(("config", "errors", "profiles", "sandbox")))
_LITERAL = re.compile(rf"\bdqshell (?:(?:{_NAMES})\b|-(?!-help)|[A-Z]{{2}})")

# How the texts begin that name a command, but are no advice.
NOT_ADVICE: dict[str, str | tuple[str, ...]] = {
    "commands/framework/help.py": "",
    "tools/kube/commands/top_watch.py": "dqshell kube top, every",  # titles
    "tools/report/page.py": "# dqshell report,",
    "monitoring/watch.py": "dqshell nodes, every",
    "monitoring/metrics.py": "Whether dqshell health is green",
    "commands/sql/sql_command.py": "To begin:",  # examples
}


def _mistakes(node: ast.AST, is_in_function: bool = False) -> Iterator[str]:
    """Yield the commands that are plain text, or are made before the user's options are known."""
    match node:
        case ast.Expr(ast.Constant()) | ast.keyword("help"):
            return
        case ast.Constant(str(text)) if _LITERAL.search(text):
            yield text
        case ast.Call(ast.Name("shell_command"), [ast.Constant("dqshell"), *_]) if not is_in_function:
            yield ast.unparse(node)
        case ast.Call(ast.Name("shell_command"), [ast.Constant(name), *_]) if name in COMMANDS:
            yield ast.unparse(node)
    for child in ast.iter_child_nodes(node):
        yield from _mistakes(child, is_in_function or isinstance(node, (ast.FunctionDef, ast.Lambda)))


@pytest.mark.slow
def test_every_command_in_a_message_is_made_by_shell_command() -> None:
    wrong = []
    for path in sorted(PACKAGE.rglob("*.py")):
        name = str(path.relative_to(PACKAGE))
        source = path.read_text("utf-8")
        if "dqshell" in source or "shell_command" in source:
            found = _mistakes(ast.parse(source))
            wrong += [f"{name}: {text}" for text in found if not text.startswith(NOT_ADVICE.get(name, ()))]
    assert not wrong, "\n".join([*wrong, 'Call shell_command("dqshell", ...) where the message is made.'])


@pytest.mark.parametrize(
    "source",
    ['f"Run dqshell transfer {x}."', 'A = shell_command("dqshell", "nodes")', 'lambda: shell_command("remove", x)'],
)
def test_the_search_finds_such_commands(source: str) -> None:
    assert len(list(_mistakes(ast.parse(source)))) == 1


@pytest.mark.slow
def test_no_command_is_made_while_a_module_is_imported() -> None:
    """Making one imports the module of that command, which may be the half-imported one."""
    program = """
from dqshell.commands.framework.catalog import COMMANDS
from dqshell.shell_command import CommandWriter
CommandWriter.dqshell_command = lambda self, words: exit(" ".join(words))
for entry in COMMANDS.values():
    entry.load()
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


TLS = {"servers": "a.invalid:1", "cert": "c.pem", "key": "k.pem"}
FILES = {"command": "kube get", "directory": "d", "at": "5"}
KEY = "-----BEGIN PRIVATE KEY-----\nsecret"


def choices(command="", connected=None, opened=None, settings=None, **options) -> UserChoices:
    made = UserChoices(command, options)
    made.connected, made.opened, made.settings = connected, opened, settings
    return made


@pytest.mark.parametrize(
    ("given", "words", "added"),
    [
        ({}, "transfer", ""),
        ({"cluster": "prod", "yes": True, "force": True, "no_readonly": True}, "remove a.invalid:1", "-C prod"),
        (TLS, "transfer", "-s a.invalid:1 -c c.pem -k k.pem"),
        (
            {"via": ("a.invalid:1=b.invalid:1", "a.invalid:2=b.invalid:2"), "insecure": True},
            "nodes",
            "--via a.invalid:1=b.invalid:1 --via a.invalid:2=b.invalid:2 --insecure",
        ),
        ({**TLS, "cert": "/dev/fd/63", "key": KEY}, "nodes", "-s a.invalid:1 -c FILE -k FILE"),
        ({"servers": "dqlite://a.invalid:1/db?cert=c&key=%2D----BEGIN%20x"}, "nodes", "-s SERVERS"),
        ({"servers": "dqlite://a.invalid:1?key=%2D----BEGIN%20x", "connected": "b.invalid:1"}, "nodes", "-s SERVERS"),
        ({"servers": "dqlite://ada:secret@a.invalid:1"}, "nodes", "-s SERVERS"),
        (
            {"servers": "dqlite://a.invalid:1/db?cert=c", "connected": "b.invalid:1"},
            "nodes",
            "-s dqlite://b.invalid:1?cert=c",
        ),
        ({"cluster": "lxd", "connected": "b.invalid:1"}, "nodes", "-C lxd -s b.invalid:1"),
        ({"cluster": "lxd", "connected": "b.invalid:1"}, "recover", ""),
        ({"cluster": "lxd", "servers": "a.invalid:1"}, "-C lxd remove x", "-s a.invalid:1"),
        ({"cluster": "k8s", **TLS}, "-C k8sd nodes", ""),
        ({"cluster": "lxd", **TLS}, "recover", "-C lxd"),
        ({"cluster": "lxd"}, "inspect DIR", ""),
        ({"cluster": "lxd"}, "backup db FILE --directory d", ""),
        ({"cluster": "lxd"}, "config check", ""),
        ({"cluster": "lxd"}, "sandbox up", ""),
        (FILES, "kube top", "--directory d --at 5"),
        (FILES, "history", "--directory d"),
        (FILES, "sql --at 4", "--directory d"),
        (FILES, "sql k8s VACUUM", ""),
        (FILES, "kube delete pod a", ""),
        ({"command": "health", "directory": "d", "opened": "other"}, "kube top", "--database other"),
        ({"command": "kube undelete", "directory": "d", "cluster": "k"}, "kube undelete ns a", "-C k --directory d"),
        ({"command": "kube undelete", "directory": "d", "cluster": "k"}, "kube get pods", "-C k"),
        ({"command": "kube restore", "at": "5", "cluster": "k"}, "kube undelete ns a", "-C k"),
    ],
)
def test_which_options_are_repeated(given: dict[str, object], words: str, added: str) -> None:
    assert missing_options(choices(**given), words.split()) == added.split()


def printed(done: Finished, name: str) -> list[str]:
    """The arguments of the command with this name in a message."""
    [command] = re.findall(rf"dqshell ({name}[^`\n]*)", done.stderr)
    return shlex.split(command)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["options", "dsn", "name", "first word"])
def test_advice_reaches_a_cluster_with_tls(tls_cluster: Sandbox, database: str, tmp_path: Path, way: str) -> None:
    address, cert, key = tls_cluster.addresses[0], tls_cluster.cert, tls_cluster.key
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters."my own"]\nservers = "{address}"\ncert = "{cert}"\nkey = "{key}"\n')
    words = {
        "options": [f"--servers={address}", "-c", cert, f"-k{key}"],
        "dsn": ["-s", f"dqlite://{address}?cert={cert}&key={key}"],
        "name": ["-C", "my own"],
        "first word": ["-c", cert, "-k", key, address],
    }[way]
    variables = {"DQSHELL_CONFIG": str(config)}
    done = within(*words, database, ".report", **variables)
    assert address in within(*printed(done, "report(?! --help)"), **variables).stdout


@pytest.mark.parametrize(
    ("words", "added"),
    [
        ("undrain n1", "-C prod --no-readonly"),
        ("health --write db", "-C prod --no-readonly"),
        ("db VACUUM", "-C prod --no-readonly"),
        ("health", "-C prod"),
        ("sql db", "-C prod"),
        ("import db FILE", "-C prod"),
        ("restore FILE db --dry-run", "-C prod"),
        ("inspect", "DATA_DIR"),
        ("inspect d", ""),
        ("history", "--directory DATA_DIR"),
    ],
)
def test_what_a_read_only_cluster_from_the_configuration_needs(words: str, added: str) -> None:
    given = {"cluster": "prod"}
    config = ConfigFile("config.toml", '[clusters.prod]\nservers = "a.invalid:1"\nread_only = true')
    chosen = settings.cluster(given, {}, Configuration(config))
    assert missing_options(choices(**given, settings=chosen), words.split()) == added.split()
    assert "--no-readonly" not in missing_options(choices(**given, settings=chosen, readonly=True), words.split())


def test_kubectl_is_that_of_the_distribution_on_this_machine(tmp_path: Path) -> None:
    for name in "cluster.yaml", "cluster.crt", "cluster.key":
        write(tmp_path, f"{MICROK8S}/{name}", "")
    for servers, expected in (None, "microk8s kubectl get"), ("a.invalid:1", "kubectl get"):
        given, environment = {"cluster": "microk8s", "servers": servers}, console().environment
        environment.choices.settings = settings.cluster(given, {"DQSHELL_ROOT": str(tmp_path)}, None, PROFILES)
        with using(ShellWriter(environment)):
            assert kubectl("get") == expected


def test_a_private_key_is_not_repeated(tls_cluster: Sandbox) -> None:
    key = Path(tls_cluster.key).read_text()
    done = within("size", "-s", tls_cluster.addresses[0], "-c", tls_cluster.cert, f"--key={key}")
    assert printed(done, "size")[-2:] == ["-k", "FILE"]


def test_the_advice_of_a_class_has_the_options_but_not_in_the_library(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE u(a)")
        session.run("BEGIN IMMEDIATE")
        done = within("-s", cluster.addresses[0], database, "CREATE TABLE t(a)", "--busy-timeout", "0")
    assert printed(done, "health") == ["health", "--write", database, "-s", cluster.addresses[0]]
    assert within(*printed(done, "health")).code == 0
    assert Busy("locked").advice.endswith("dqshell health --write DATABASE")


def test_advice_follows_the_session_to_another_cluster(cluster: Sandbox, database: str, free_port: int) -> None:
    done = within("-s", f"127.0.0.1:{free_port}", database, f".connect {cluster.addresses[1]}", ".report")
    assert printed(done, "report(?! --help)") == ["report", "-s", cluster.addresses[1]]


@pytest.mark.slow
def test_advice_in_a_sandbox_does_not_lead_to_the_cluster_of_the_environment(free_port: int, tmp_path: Path) -> None:
    words = "sandbox", "--nodes", "1", "--port", str(free_port)
    with Terminal(*words, home=tmp_path, TMPDIR=str(tmp_path), DQSHELL_SERVERS="prod.invalid:1") as terminal:
        terminal.prompt()
        assert f"`dqshell report -s 127.0.0.1:{free_port}`" in "".join(terminal.run(".report"))
        terminal.type(CTRL_D)
        assert terminal.wait_for_end() == 0


@pytest.mark.slow
def test_advice_reads_the_same_files(file: File) -> None:  # noqa: F811
    file.put(thing("ConfigMap", "shop/a"))
    assert "configmaps" in within(*printed(file.kube("get", "zzz", code=1), "kube top")).stdout


@pytest.mark.slow
def test_advice_changes_the_same_database(live: Running) -> None:  # noqa: F811
    deleted = thing("ConfigMap", "shop/a")
    live.put(thing("Namespace", "shop"), deleted)
    live.delete(deleted)
    done = live.kube("get", "cm", "a", "-n", "shop", code=1)
    assert within(*printed(done, "kube undelete"), "--yes").code == 0
    live.kube("get", "cm", "a", "-n", "shop")


def test_repeated_advice_is_parsed_once_and_follows_the_given_options(monkeypatch):
    """Thousands of damaged files or of failed statements may each get the same advice."""
    peek = Mock(wraps=kept_options.peek)
    monkeypatch.setattr(kept_options, "peek", peek)
    for name in "one", "two", "three":
        assert kept_options.missing_options(choices(cluster=name), ["health", "--write", "repeated"]) == ["-C", name]
    assert peek.call_count == 1
