"""The greeting, and the commands that the configuration has for the start."""

from collections.abc import Sequence
from io import BytesIO, StringIO
from pathlib import Path

import pytest
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output import DummyOutput

from dqshell.cluster.status.cluster_view import Node, View
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.config import servers
from dqshell.config.file import ConfigFile
from dqshell.driver import VOTER, Session
from dqshell.errors import ConfigurationError, Error
from dqshell.output.notices import Verbosity
from dqshell.render.format_settings import Settings
from dqshell.repl.app import Prompt
from dqshell.repl.appearance import state_of_cluster
from dqshell.repl.prompt_console import PromptConsole
from dqshell.repl.watchers import Background
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from tests.addresses import NOBODY
from tests.facts import Facts
from tests.memory import Terminal, said

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)


def at_prompt(
    addresses: Sequence[str], database: str, config: str, keys: str = "", quiet: bool = False, screen: bool = False
) -> tuple[str, str]:
    """The results and the messages of a prompt for the cluster `prod`."""
    with open("config.toml", "w", encoding="utf-8") as file:
        file.write(config)
    stderr = Terminal() if screen else StringIO()
    environment = Environment(BytesIO(), StringIO(), stderr, {"DQSHELL_CONFIG": "config.toml", "TERM": "xterm"})
    output = PromptConsole(environment, Settings("list"), verbosity=Verbosity(quiet=quiet))
    output.cluster = "prod"
    with Session(addresses, database, listener=output, create=True) as session, create_pipe_input() as pipe:
        pipe.send_text(f"{keys}\x04")
        background = Background(Interpreter(session, output))
        background.start()
        Prompt(background, pipe, DummyOutput()).run()
    return said(environment.stdout), said(stderr)


@pytest.mark.parametrize(
    ("named", "state"),
    [
        ("aaa", "3 of 3 nodes answer, and the leader is a.invalid:1."),
        ("aa-", "2 of 3 nodes answer, and the leader is a.invalid:1."),
        ("aa?", "3 of 3 nodes answer, and the leader is a.invalid:1."),
        ("a--", "1 of 3 nodes answers, but dqshell has found no working leader."),
        ("-aa", "2 of 3 nodes answer, but dqshell has found no working leader."),
        ("-??", "2 of 3 nodes answer, but dqshell has found no working leader."),
        ("---", "no node answers."),
    ],
)
def test_the_greeting_tells_the_state_of_the_cluster(named: str, state: str) -> None:
    """Each node names `a` as the leader, knows none (?), or is down (-)."""
    nodes = [Node(f"{name}.invalid:1", role=VOTER) for name in "abc"]
    for node, answer in zip(nodes, named, strict=True):
        node.error = Error("down") if answer == "-" else None
        node.named_leader = {"a": "a.invalid:1", "?": ""}.get(answer)
        node.is_leader = node.claims_to_lead
    assert state_of_cluster("prod", View(nodes), ["a.invalid:1"]) == f"Cluster prod: {state}"


def test_the_greeting_claims_nothing_before_the_nodes_have_answered() -> None:
    assert state_of_cluster("", None, ["a.invalid:1"]) == "Cluster at a.invalid:1: connecting in the background."


@pytest.mark.parametrize(
    ("screen", "quiet", "greets"), [(True, False, True), (True, True, False), (False, False, False)]
)
def test_the_greeting_is_only_for_a_terminal_without_quiet(screen: bool, quiet: bool, greets: bool) -> None:
    _, messages = at_prompt([NOBODY], "db", "", quiet=quiet, screen=screen)
    assert messages.startswith("Cluster prod: ") == ("\nType .help" in messages) == greets


def test_startup_commands_run_once_and_in_order(cluster: Sandbox, database: str) -> None:
    config = """
        shell.startup = ["CREATE TABLE t (a) -- needs no semicolon", ".separator +"]
        clusters.prod.startup = ["INSERT INTO t VALUES (1)", "PRAGMA foreign_keys = ON"]
        clusters.lab.startup = "INSERT INTO t VALUES (2)"
    """
    keys = ".reconnect\rSELECT a, foreign_keys FROM t, pragma_foreign_keys;\r"
    assert at_prompt(cluster.addresses, database, config, keys)[0] == "1+1\n"


def test_a_startup_command_that_fails_skips_the_rest(cluster: Sandbox, database: str) -> None:
    config = 'shell.startup = [".print before", "SELECT * FROM nope", ".print after"]'
    results, messages = at_prompt(cluster.addresses, database, config, ".print typed\r")
    assert results == "before\n"
    assert messages == Facts("no such table", "config.toml, line 1", "1 later command was not run")
    assert messages == Facts("1 later statement was not run"), "what was typed ahead depends on it, too"


def test_without_a_leader_the_prompt_opens_and_says_what_was_not_run() -> None:
    config = 'shell.startup = [".print before", "DELETE FROM t", ".print after"]'
    results, messages = at_prompt([NOBODY], "db", config, ".print typed\r", quiet=True)
    assert results == "before\n"
    assert messages == Facts("`DELETE FROM t`", "was not run, because no leader was found")


def test_quit_at_startup_leaves() -> None:
    assert at_prompt([NOBODY], "db", 'shell.startup = [".quit"]', ".print typed\r")[0] == ""


def test_a_dsn_cannot_bring_startup_commands() -> None:
    with pytest.raises(ConfigurationError, match="startup"):
        servers.read_dsn("dqlite://a.invalid:1/db?startup=.print", "-s")


@pytest.mark.parametrize("line", ["startup = [1]", "startup = true", 'prompt = "{db}> "', 'prompt = "{"'])
def test_mistakes_in_the_settings_are_reported_with_their_line(line: str) -> None:
    [message] = ConfigFile("config.toml", f"[shell]\n{line}").messages()
    assert message.startswith(f"config.toml, line 2: {line.split(maxsplit=1)[0]}: expected ")
