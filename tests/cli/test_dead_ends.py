"""A newcomer's mistakes each lead somewhere."""

import json
import re
import shlex

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from dqshell.commands.framework.help import explanation
from dqshell.commands.framework.unknown_words import resembles_sql
from dqshell.config.servers import with_file_scheme
from dqshell.system import clock
from tests.cli.program import within
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.facts import Facts


@pytest.fixture(scope="module")
def node(launcher):
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        assert within("-s", sandbox.addresses[0], "shop", "CREATE TABLE orders (a)").code == 0
        yield sandbox.nodes[0]


@pytest.fixture
def run(node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "orders.csv").write_text("a\n1\n")
    return lambda line, **more: within(*shlex.split(line), DQSHELL_SERVERS=node.address, DQSHELL_CREATE="", **more)


@pytest.mark.parametrize(
    "line",
    [
        "-e .databases",
        "tables",
        "'SELECT 1'",
        "size",
        "sessions",
        "backup copy.db",
        "restore copy.db",
        "export orders",
        "import orders.csv",
        "health --write",
        "main",
        "main .databases",
        "main .tables",
        "main .use",
        "'show tables'",
        "kube top",
        "main .dump",
        "main --no-create 'SELECT 1'",
        "backup main copy.db",
        "dump --leader main",
        "size main",
    ],
)
def test_a_missing_or_wrong_database_gets_the_known_names_or_else_a_command(line, run):
    assert "`dqshell databases" in run(line).stderr
    assert run("shop .tables").code == 0
    assert "known here: shop" in run(line).stderr


def test_the_command_that_is_named_lists_the_databases(run, node, tmp_path):
    [line] = re.findall("`dqshell (databases.*)`", run("-e .tables").stderr)
    assert run(line).stderr == Facts("incomplete", "setting `directory`")
    config = tmp_path / "config.toml"
    config.write_text(f'[clusters.here]\nservers = "{node.address}"\ndirectory = "{node.home}"\n')
    assert within(line, "-C", "here", DQSHELL_CONFIG=str(config)).stdout == "shop\n"


def test_a_script_that_lists_a_known_database_stays_silent(run):
    assert run("shop .databases").stderr == run("shop .tables .databases").stderr == ""


def test_a_script_that_lists_its_database_waits_for_no_leader(on_sim, sim):
    sim.depose()
    begun = clock.monotonic()
    done = on_sim("never_used", ".databases", DQSHELL_CREATE="")
    assert (done.code, done.stderr, clock.monotonic() - begun < 5) == (0, "", True)


def test_a_folder_may_be_named_like_an_address(run, node, tmp_path):
    folder = tmp_path / node.address
    folder.mkdir()
    for name in "cluster.yaml", "members":
        (folder / name).write_text(f"[{{Address: '{node.address}'}}]")
        for path in f"{folder}/{name}", f"{node.address}/{name}":
            assert run(f"-s {path} leader").stdout == f"{node.address}\n"
    assert "cannot read" in run(f"-s demo/{node.address}/cluster.yaml leader").stderr


@pytest.mark.parametrize("text", ["unix:/a.yaml", "a.invalid:1,unix:/a.yaml", "dqlite://a.invalid:1/a.yaml"])
def test_an_address_is_no_path(text):
    assert with_file_scheme(text) == text


@pytest.mark.parametrize("text", ["SELCT * FROM orders", "selec 1", "SHOW TABLES", "get a from t", r"\dt", "comit;"])
@pytest.mark.parametrize("command", ["", "sql"])
def test_mistyped_sql_is_no_database(command, text, run):
    done = run(f"{command} '{text}'", DQSHELL_DATABASE="shop")
    assert (done.code, f"'{text}' is not a database" in done.stderr) == (2, True)


def test_a_name_with_blanks_stays_a_database(run, tmp_path):
    assert not resembles_sql("my shop")
    assert run("--yes 'imports from erp'", stdin="CREATE TABLE parts (a);").code == 0
    (tmp_path / "dqshell/databases").unlink()
    assert run("'imports from erp'").code == 0
    assert run("'imports from erp' .tables").stdout == "parts\n"


def test_the_format_of_other_tools_may_stand_before_the_command(run, node):
    for line in "-o json nodes", "--output json --wait 9 nodes":
        assert json.loads(run(line).stdout)[0]["address"] == node.address
    assert run("-o json shop 'SELECT 1 AS a'").stdout == run("-f json shop 'SELECT 1 AS a'").stdout
    assert "Did you mean --format?" in run("-o tsv nodes").stderr
    assert split("kube -o yaml get pods".split()) == ("kube get", ["-o", "yaml", "pods"])


def test_quiet_hides_notices_but_no_results(run):
    assert "notice" in run("main .databases").stderr
    done = run("-q main .databases")
    assert (done.stdout, done.stderr) == ("main: main r/w\n", "")


@pytest.mark.parametrize("width", [40, 80, 200])
def test_no_help_breaks_a_command(width):
    lines = [line for entry in COMMANDS.values() for line in explanation(entry, width).splitlines()]
    assert not [line for line in lines if line.count("`") % 2]


def test_a_format_that_is_left_out_is_named(run):
    done = run("-s n1.invalid:1 -f -q shop 'SELECT 1'")
    assert (done.code, done.first) == (2, "error: --format: expected a format, not '-q'")
