"""What Tab offers: asked of the program itself, and typed in real shells."""

import io
import shutil
import socket
import subprocess
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from shlex import quote

import pytest

from dqshell.cli import completion
from dqshell.cli.main import run
from dqshell.commands.framework.catalog import COMMANDS
from dqshell.render.format_settings import MODE_NAMES
from dqshell.sandbox.local import Sandbox
from dqshell.system.environment import Environment
from tests.addresses import NOBODY
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.limits import AT_ONCE, LIMIT
from tests.on_path import with_dqshell
from tests.screen import Screen

SCRIPTS = Path(__file__).parent.parent / "completions"
FILES = {"bash": "dqshell.bash", "zsh": "_dqshell", "fish": "dqshell.fish"}


def answer(instruction: str, line: str, **variables: str) -> str:
    stdout = io.StringIO()
    variables = {"_DQSHELL_COMPLETE": instruction, "COMP_LINE": line, **variables}
    assert run([], Environment(io.BytesIO(), stdout, io.StringIO(), variables)) == 0
    return stdout.getvalue()


def complete(line: str, **variables: str) -> list[str]:
    """The words that could stand where the line ends, or the kind of what could."""
    answers = [text.split("\t") for text in answer("bash_complete", line, **variables).splitlines()]
    return [word or kind for kind, word, _ in answers]


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes on a busy machine have more time to answer than somebody who presses Tab gives them."""
    monkeypatch.setattr(completion, "_CLUSTER_WAIT_SECONDS", LIMIT)


def until(expected: object, ask: Callable[[], object]) -> None:
    """The same for programs that ask for themselves: they are run again if the nodes were too slow."""
    answers: list[object] = []
    while expected not in answers and len(answers) < 10:
        answers.append(ask())
    assert expected in answers, answers


@pytest.mark.parametrize(("shell", "name"), FILES.items())
def test_the_program_prints_its_scripts(shell: str, name: str) -> None:
    assert answer(f"{shell}_source", "") == (SCRIPTS / name).read_text("utf-8")


def test_an_unknown_shell_is_an_error() -> None:
    environment = Environment(io.BytesIO(), io.StringIO(), io.StringIO(), {"_DQSHELL_COMPLETE": "cmd_source"})
    assert run([], environment) == 1


def test_the_first_word_can_be_any_command() -> None:
    assert complete("dqshell ") == sorted(name for name in COMMANDS if " " not in name)
    assert complete("dqshell tra") == ["transfer"]
    assert complete("dqshell -s n1.invalid:9001 --timeout 3 tra") == ["transfer"]


def test_what_stands_before_the_program_does_not_matter() -> None:
    assert complete("sudo -E dqshell tra") == complete("DQSHELL_CERT=a /usr/bin/dqshell tra") == ["transfer"]


@pytest.mark.parametrize(
    ("typed", "word"),
    [("'a b", "a b"), ('"a \\" b', 'a " b'), ("a\\ b", "a b"), ("'a'b", "ab"), ('"a\\b', "a\\b"), ("''", ""), ("", "")],
)
def test_words_are_those_of_a_shell(typed: str, word: str) -> None:
    assert complete(f"dqshell  'nodes' --log x   --ca {typed}") == [word or "file"]


def test_the_last_word_may_be_in_quotes() -> None:
    assert complete("dqshell 'tra") == complete('dqshell "tra') == complete("dqshell tr\\a") == ["transfer"]


def test_an_option_that_was_given_is_not_offered_again_unless_it_can_be() -> None:
    offered = complete("dqshell -qH --servers a.invalid:1 --read file --")
    assert not {"--quiet", "--headers", "--servers"} & set(offered)
    assert {"--verbose", "--read"} <= set(offered)


def test_options_of_its_own_stand_first() -> None:
    offered = complete("dqshell transfer --")
    assert offered.index("--away-from") < offered.index("--dry-run") < offered.index("--servers")


def test_a_name_cannot_run_a_command_or_steer_the_terminal(tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text(
        '[clusters]\n"a b$(reboot);".servers = "a.invalid:1"\n'
        '"a\\u001b[31m".servers = "a.invalid:1"\n"a\\u202e".servers = "a.invalid:1"\n'
    )

    def offered(shell: str) -> list[str]:
        variables = {
            "_DQSHELL_COMPLETE": f"{shell}_complete",
            "COMP_LINE": "dqshell -C a",
            "DQSHELL_CONFIG": str(config),
        }
        environment = Environment(io.BytesIO(), io.StringIO(), io.StringIO(), {"DQSHELL_ROOT": "/nowhere", **variables})
        assert run([], environment) == 0
        assert isinstance(environment.stdout, io.StringIO)
        return [line.split("\t")[1] for line in environment.stdout.getvalue().splitlines()]

    assert offered("bash") == ["a\\ b\\$\\(reboot\\)\\;"]
    assert offered("zsh") == offered("fish") == ["a b$(reboot);"], "these quote it by themselves"


@pytest.mark.parametrize("line", ["dqshell nodes -- --", "dqshell library -- -", "dqshell nodes what-is-this "])
def test_where_nothing_is_known_nothing_is_offered(line: str) -> None:
    assert complete(line) == []


@pytest.mark.parametrize("line", ["dqshell -qf", "dqshell -q -f", "dqshell nodes --format", "dqshell nodes -f"])
def test_what_an_option_waits_for_is_offered(line: str) -> None:
    assert complete(f"{line} jso") == ["json", "jsonl"]


@pytest.mark.parametrize(
    "line", ["add --role ", "plan assign n1.invalid ", "assign -s a.invalid:1 n1.invalid ", "add --role=s"]
)
def test_a_value_that_is_one_of_a_few_is_offered(line: str) -> None:
    assert {word.removeprefix("--role=") for word in complete(f"dqshell {line}")} >= {"standby", "spare"}


def test_behind_a_database_there_is_no_command() -> None:
    assert complete("dqshell library ") == []
    assert complete("dqshell library tra") == []
    assert complete("dqshell library 'SELECT * FROM tra") == []


@pytest.mark.parametrize("line", ["dqshell --servers", "dqshell nodes --servers", "dqshell -f json transfer --servers"])
def test_options_may_stand_before_and_behind_the_command(line: str) -> None:
    assert complete(line) == ["--servers"]


def test_each_command_has_its_own_options() -> None:
    assert "--unsafe" in complete("dqshell --")
    assert "--unsafe" in complete("dqshell library --")
    assert "--unsafe" not in complete("dqshell nodes --")
    assert "--nodes" in complete("dqshell sandbox up --")


def test_a_cluster_is_one_of_the_file_or_one_that_is_on_this_machine(tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text("[clusters.prod]\nservers = 'a.invalid:1'\n[clusters.lab]\nservers = 'b.invalid:1'\n")
    variables = {"DQSHELL_CONFIG": str(config), "DQSHELL_ROOT": str(tmp_path)}
    assert complete("dqshell -C ", **variables) == ["prod", "lab"]
    assert complete("dqshell nodes --cluster=pr", **variables) == ["--cluster=prod"]
    juju = tmp_path / "var/lib/juju/dqlite/cluster.yaml"
    juju.parent.mkdir(parents=True)
    juju.write_text(f"[{{Address: '{NOBODY}'}}]")
    assert complete("dqshell -C ", **variables) == ["prod", "lab", "juju"]
    config.write_text("[clusters.prod")
    assert complete("dqshell -C ", **variables) == ["juju"]


CONFIGURED = f"[clusters.prod]\nservers = '{NOBODY}'\ndatabase = 'library'\n"


@pytest.mark.parametrize(
    "line",
    ["", "sql ", "import ", "export ", "backup ", "restore file ", "dump --leader ", f"dump {NOBODY} ", "sessions "],
)
def test_a_database_is_the_one_that_the_cluster_is_known_to_have(line: str, tmp_path: Path) -> None:
    config = tmp_path / "config.toml"
    config.write_text(CONFIGURED)
    variables = {"DQSHELL_CONFIG": str(config)}
    assert "library" in complete(f"dqshell -C prod {line}", **variables)
    assert complete(f"dqshell -C prod {line}lib", **variables) == ["library"]
    assert complete(f"dqshell -s {NOBODY} {line}lib", **variables) == []
    assert complete(f"dqshell -s dqlite://{NOBODY}/music {line}mus") == ["music"]
    assert complete(f"dqshell {line}stat", DQSHELL_SERVERS=NOBODY, DQSHELL_DATABASE="states") == ["states"]


def test_behind_the_word_sql_there_is_only_a_database() -> None:
    assert complete("dqshell sql ", DQSHELL_DATABASE="archive") == ["archive"]


def test_the_file_of_a_backup_is_left_to_the_shell() -> None:
    assert complete("dqshell backup library ") == ["file"]
    assert complete("dqshell backup --verify ") == ["file"]


@pytest.mark.slow
@pytest.mark.usefixtures("patient")
def test_what_is_planned_is_completed_as_if_it_were_to_be_done(cluster: Sandbox) -> None:
    assert complete("dqshell plan dr") == ["drain"]
    assert complete("dqshell plan drain ", DQSHELL_SERVERS=cluster.addresses[0]) == cluster.addresses
    assert complete("dqshell plan add --role ") == ["voter", "standby", "spare"]
    assert complete("dqshell plan nothing ") == []


@pytest.mark.usefixtures("patient")
def test_options_that_name_a_node_know_the_nodes(cluster: Sandbox) -> None:
    variables = {"DQSHELL_SERVERS": cluster.addresses[0]}
    for line in ("transfer --away-from ", "transfer --expect-leader ", "backup --node ", "dump "):
        assert complete(f"dqshell {line}", **variables) == cluster.addresses


@pytest.mark.parametrize("line", ["drain s", "transfer se", "transfer --away-from s"])
def test_self_is_offered_for_a_node(line: str) -> None:
    assert complete(f"dqshell {line}") == ["self"]


def test_tabulates_formats_are_for_those_who_begin_to_type_one() -> None:
    assert complete("dqshell -f git") == ["github"]


@pytest.mark.parametrize("line", ["dqshell -f ", "dqshell nodes --format ", "dqshell sandbox status -f "])
def test_a_format_is_one_that_there_is(line: str) -> None:
    assert complete(line) == sorted(MODE_NAMES)


def test_a_value_behind_an_equals_sign_is_completed_with_its_option() -> None:
    assert complete("dqshell --format=js") == ["--format=json", "--format=jsonl"]


def test_the_sandbox_has_commands_of_its_own() -> None:
    assert complete("dqshell sandbox ") == ["down", "kill", "pause", "resume", "start", "status", "stop", "up", "wipe"]


def test_files_and_directories_are_left_to_the_shell() -> None:
    assert complete("dqshell --read ") == ["file"]
    assert complete("dqshell sandbox up --dir ") == ["dir"]


@pytest.mark.usefixtures("patient")
def test_leadership_can_go_to_every_voter(cluster: Sandbox) -> None:
    first, *_ = cluster.addresses
    assert complete("dqshell transfer ", DQSHELL_SERVERS=first) == cluster.addresses
    assert complete(f"dqshell -s {first} transfer ") == cluster.addresses
    assert complete(f"dqshell transfer --servers={first} {first}") == [first]
    assert complete(f"dqshell transfer -s {first} 10.") == []
    assert complete(f"dqshell transfer -s {first} {first} ") == []


@pytest.mark.usefixtures("patient")
def test_a_node_that_is_gone_is_not_waited_for(cluster: Sandbox, free_port: int) -> None:
    servers = f"127.0.0.1:{free_port},{cluster.addresses[1]}"
    assert complete("dqshell transfer ", DQSHELL_SERVERS=servers) == cluster.addresses


@pytest.mark.parametrize("servers", ["", "no address", "file:///nowhere/cluster.yaml", NOBODY])
def test_without_a_cluster_no_node_is_offered(servers: str) -> None:
    assert complete("dqshell transfer ", DQSHELL_SERVERS=servers) == []


def test_silent_nodes_cost_little_time() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        servers = f"127.0.0.1:{silent.getsockname()[1]}"
        begun = time.monotonic()
        assert complete("dqshell transfer ", DQSHELL_SERVERS=servers) == []
        assert time.monotonic() - begun < AT_ONCE


def needs(shell: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(shutil.which(shell) is None, reason=f"{shell} is not installed")


@needs("bash")
def test_bash_replaces_only_what_stands_behind_the_last_colon(cluster: Sandbox, tmp_path: Path) -> None:
    line = f"dqshell -s {cluster.addresses[0]} transfer {cluster.addresses[2]}"
    script = f"""
        source {quote(str(SCRIPTS))}/dqshell.bash
        COMP_LINE='{line}' COMP_POINT={len(line)} COMP_WORDBREAKS=$' \\t\\n:='
        _dqshell dqshell
        echo "${{COMPREPLY[@]}}"
    """
    variables = with_dqshell(tmp_path)

    def complete() -> str:
        words = ["bash", "--norc", "-c", script]
        return subprocess.run(words, env=variables, capture_output=True, text=True, check=True).stdout

    until(cluster.addresses[2].partition(":")[2] + "\n", complete)


@pytest.mark.slow
@needs("fish")
def test_fish_shows_words_with_their_meaning(cluster: Sandbox, tmp_path: Path) -> None:
    def ask(line: str) -> list[str]:
        done = subprocess.run(
            ["fish", "--no-config", "-c", f"source {quote(str(SCRIPTS))}/dqshell.fish; complete -C '{line}'"],
            env=variables,
            capture_output=True,
            text=True,
            check=True,
        )
        return done.stdout.splitlines()

    variables = with_dqshell(tmp_path, DQSHELL_SERVERS=cluster.addresses[0])
    assert ask("dqshell tra") == [Facts("transfer\tmove", "leadership")]
    until(f"{cluster.addresses[0]}\tvoter, id 1", lambda: next(iter(ask("dqshell transfer ")), ""))
    assert ask("dqshell --format=mark") == ["--format=markdown"]


TYPED = [  # keys, and what then stands on the line
    ("dqshell tra\t", "dqshell transfer "),
    ("dqshell transfer 127\t", "dqshell transfer {address} "),
    ("dqshell -s {address} transfer {address}\t", "dqshell -s {address} transfer {address} "),
    ("dqshell --format=mark\t", "dqshell --format=markdown "),
    ("dqshell -f mark\t", "dqshell -f markdown "),
    ("dqshell -C pro\t", "dqshell -C prod "),
    ("dqshell -C prod lib\t", "dqshell -C prod library "),
    ("A=1 dqshell plan dra\t", "A=1 dqshell plan drain "),
    ("dqshell --read conf\t", "dqshell --read config.toml "),
]
STARTS = {
    "bash": ["bash", "--norc", "--noprofile", "-i"],
    "zsh": ["zsh", "-f", "-i"],
    # fish 4 asks for keys in ways that pyte does not know.
    "fish": ["fish", "--no-config", "--features", "no-keyboard-protocols", "-i"],
}
PREPARE = {
    "bash": "source {scripts}/dqshell.bash; PS1='REA''DY '",
    "zsh": "fpath=({scripts} $fpath); autoload -Uz compinit; compinit -u -D; PS1='REA''DY '",
    "fish": "source {scripts}/dqshell.fish; function fish_prompt; echo -n 'REA''DY '; end",
}


@pytest.mark.sampled(1)
@pytest.mark.parametrize("shell", [pytest.param(shell, marks=needs(shell)) for shell in FILES])
def test_tab_completes_in_a_real_shell(shell: str, fresh_cluster: ClusterFactory, tmp_path: Path) -> None:
    (address,) = fresh_cluster(nodes=1).addresses
    config = tmp_path / "config.toml"
    config.write_text(CONFIGURED)
    variables = with_dqshell(tmp_path, DQSHELL_SERVERS=address, DQSHELL_CONFIG=str(config))
    with Screen(STARTS[shell], variables, tmp_path) as screen:

        def wait_for(line: str, limit: float = LIMIT) -> None:
            screen.wait_for(lambda: screen.before_cursor == line, line, limit)

        def completed(keys: str, line: str) -> str:
            wait_for("READY ")
            screen.type(keys)
            try:
                wait_for("READY " + line, 5.0)
            except TimeoutError:
                pass
            found = screen.before_cursor
            screen.type("\x15")  # ^U: a ^C could end the completion instead of the line
            return found

        screen.type(PREPARE[shell].format(scripts=quote(str(SCRIPTS))) + "\r")
        for typed in TYPED:
            keys, line = (text.format(address=address) for text in typed)
            until("READY " + line, partial(completed, keys, line))
