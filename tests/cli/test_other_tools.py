"""The words of other tools: a few are aliases, and the others get a hint that names our word."""

import json
import re
import shlex
import subprocess
import sys

import pytest

from dqshell.commands.framework.catalog import ALIASES, COMMANDS, split
from dqshell.commands.framework.other_tools import _OUR_OPTIONS, FOREIGN_COMMANDS
from dqshell.commands.framework.unknown_words import unknown_at_prompt
from tests.addresses import NOBODY
from tests.cli.program import dqshell, surroundings, within
from tests.driver.nodes import leader_of
from tests.facts import Facts
from tests.limits import LIMIT


def hint_for(line):
    done = within(*shlex.split(line))
    assert (done.code, done.stdout) == (2, ""), done
    return done.stderr.partition("hint: ")[2]


@pytest.mark.parametrize("alias", ["list", "members", "member list", "member -q list"])
def test_an_alias_lists_the_nodes(alias, cluster):
    done = within("-s", cluster.addresses[0], *alias.split(), "-f", "json")
    assert sorted(node["address"] for node in json.loads(done.stdout)) == sorted(cluster.addresses)


def test_status_checks_the_health_on_the_command_line_and_at_the_prompt(cluster, database):
    for words in ["status"], [database, ".status"]:
        assert within("-s", cluster.addresses[0], *words).stdout.startswith("green")
    assert within("-s", NOBODY, "--wait", "0", "status").code == 3


def test_switchover_moves_the_leadership(fresh_cluster, database):
    cluster = fresh_cluster(3)
    variables = {"DQSHELL_SERVERS": ",".join(cluster.addresses), "DQSHELL_DATABASE": database}
    assert within("CREATE TABLE t (a)", **variables).code == 0
    old = leader_of(cluster)
    assert (within("plan", "switchover", **variables).code, leader_of(cluster)) == (0, old)
    assert within("switchover", "--yes", **variables).code == 0
    assert leader_of(cluster) != old


@pytest.mark.slow
def test_one_line_of_the_help_names_all_aliases():
    [line] = [line for line in dqshell("--help").stdout.splitlines() if "switchover" in line]
    assert line == Facts(*(word for pair in ALIASES.items() for word in pair))
    assert dqshell("help", "switchover").stdout.startswith("Usage: dqshell transfer")


def test_sql_for_a_database_with_the_name_of_an_alias_is_not_ignored(fresh_cluster, tmp_path):
    variables = {"DQSHELL_SERVERS": fresh_cluster(1).addresses[0], "XDG_STATE_HOME": str(tmp_path)}
    variables["DQSHELL_CREATE"] = ""  # so that the name of the database is remembered
    assert dqshell("members", stdin="", **variables).code == 0
    assert dqshell("members", "SELECT 1", **variables).stderr == Facts("put `sql` before")
    assert dqshell("sql", "--yes", "members", "CREATE TABLE t (a)", **variables).code == 0
    done = dqshell("members", stdin="INSERT INTO t VALUES (1);", **variables)
    assert (done.code, done.stderr) == (2, Facts("put `sql` before"))
    assert dqshell("sql", "members", stdin="INSERT INTO t VALUES (1); SELECT a FROM t;", **variables).stdout == "1\n"
    words = [sys.executable, "-m", "dqshell", "members"]
    subprocess.run(words, stdin=subprocess.DEVNULL, env=surroundings(**variables), check=True, timeout=LIMIT)


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("failover", "transfer"),
        ("move-leader 2", "transfer"),
        ("member remove 2", "remove"),
        ("member promote 2", "assign NODE voter"),
        ("endpoint health", "health"),
        ("endpoint status", "nodes"),
        ("snapshot save x.db", "backup"),
        ("snapshot restore x.db", "restore"),
        ("cluster restore m2", "undrain"),
        ("context add prod", "config"),
        ("get nodes", "nodes"),
        ("show tables", "DATABASE .tables"),
        ("shop tables", ".tables"),
        ("bakup shop x.db", "backup"),
        ("help recovery", "--help"),
        ("nodes --endpoints=a.invalid:1", "--servers"),
        ("transfer --endpoints a.invalid:1", "--servers"),
        ("nodes -h a.invalid -p 9001", "--servers"),
        ("member list -w table", "--format"),
        ("--context prod nodes", "--cluster"),
        ("shop --file mig.sql", "--read"),
        ("switchover --leader a.invalid:1", "--expect-leader"),
        ("switchover --force", "--yes"),
        ("list -W", "--watch"),
        ("restore x.db shop --clean", "--force"),
        ("failover --candidate a.invalid:1", "transfer"),
        ("failover --force", "transfer"),
        ("member add n4 --peer-urls=a.invalid:1", "add"),
        ("endpoint health --cluster", "health"),
    ],
)
def test_the_hint_names_our_word(line, meant):
    assert hint_for(line).startswith(f"Did you mean {meant}?")


@pytest.mark.parametrize(
    ("line", "facts"),
    [
        ("-d shop", ["without -d"]),
        ("switchover --candidate a.invalid:1", ["voter as an argument"]),
        ("backup shop -o x.db", ["file as an argument"]),
        ("shop -c 'SELECT 1'", ["-e in place of -c"]),
        ("shop -c 'SELECT\n1'", ["-e in place of -c"]),
        ("shop -f mig.sql", ["--read FILE", "ON_ERROR_STOP"]),
        ("shop -tAc 'SELECT 1'", ["-f list", "-e in place of -c"]),
        ("-h a.invalid -p 9001 shop", ["-s HOST:PORT", "-e in place of -c"]),
        ("shop -separator ';'", ["-e '.separator X'"]),
        ("shop -F ';'", ["Replace X with"]),
        ("-U admin shop", ["no users"]),
        ("-h localhost shop", ["-s HOST:PORT"]),
        ("shop backup x.db", ["backup --help"]),
        ("shop mig.sql", ["--read FILE"]),
        ("--expect-leader a.invalid:1 transfer", ["must follow"]),
        ("history -s a.invalid:1", ["reads a node's files"]),
    ],
)
def test_the_hint_says_what_differs(line, facts):
    assert hint_for(line) == Facts(*facts)


@pytest.mark.parametrize(
    "line",
    [
        # A node is not a server, and the next leader is not the node to take out.
        "rolling-restart --host a.invalid:9001",
        "transfer --server a.invalid:9001",
        "drain --to a.invalid:9001",
        # A place to write is not one to read, and no option stands for its opposite.
        "archive node1 --dir copies",
        "backup --no-verify x.db",
        "drain 1 --proof",
        "kube delete pvc data --keep-volumes",
        # These only look like one of ours.
        "pause a.invalid:9001",
        "reload --force",
        f"restore --clean-up {__file__}",
        "member update 2",
        "snapshot list",
        "user add bob",
        "role remove admin",
        "move a.invalid:9001",
    ],
)
def test_no_hint_leads_to_something_else(line):
    assert not re.search(r"Did you mean|as an argument|(add|remove) --help", hint_for(line))


def test_the_tables_name_only_what_exists():
    for meant in filter(None, FOREIGN_COMMANDS.values()):
        name, rest = split(meant.split())
        flags = [flag for option in COMMANDS[name].load().options for flag in option.opts]
        assert name != "sql" or "DATABASE" in meant or meant == "--version", meant
        assert all(word in (*flags, "--version") for word in rest if word.startswith("-")), meant
    flags = {flag for entry in COMMANDS.values() for option in entry.load().options for flag in option.opts}
    assert set(_OUR_OPTIONS.values()) <= flags


def test_the_hint_for_psql_leads_to_lines_that_a_shell_can_read(cluster, database):
    start = "-s", cluster.addresses[0], database
    assert within(*start, "CREATE TABLE t (a)").code == 0
    assert within(*start, "-At", "-F,", "-c", "SELECT 1, 2").stderr == Facts("-e in place of -c", "-csv in place of")
    assert dqshell(*start, "-csv", "-e", "SELECT 1, 2").stdout == "1,2\n"


def test_the_hints_for_a_variable_of_psql_lead_to_the_result(cluster, database):
    start = "-s", cluster.addresses[0], database
    assert within(*start, "CREATE TABLE t (a)").code == 0
    assert within(*start, "-v", "who=Ann", "SELECT :'who'").stderr == Facts("--param who=Ann", "write :who")
    assert within(*start, "--param", "who=Ann", "SELECT :'who'").stderr == Facts("write :name")
    assert within(*start, "--param", "who=Ann", "SELECT :who").stdout == "Ann\n"


@pytest.mark.parametrize("sql", ["-- why\nSELECT 7", "--a=b\nSELECT 7", "/* why */ SELECT 7", "\n-- why\nSELECT 7;\n"])
def test_sql_may_begin_with_a_comment(sql, cluster, database):
    servers = "-s", cluster.addresses[0]
    assert within(*servers, database, "CREATE TABLE t (a)").code == 0
    assert within(*servers, database, sql).stdout == "7\n"
    assert within(*servers, sql, DQSHELL_DATABASE=database).stdout == "7\n"


@pytest.mark.parametrize(
    "word",
    ["--readonly\n", "--readonyl\n", "--readonly\n--yes", "--readonly\nSELECT 1", " --readonly", "\n--readonly --yes"],
)
def test_an_option_with_stray_white_space_is_no_comment(word):
    done = within("-s", NOBODY, "shop", word, "DELETE FROM t")
    assert (done.code, "option" in done.first, done.first) == (2, True, Facts(repr(word)))


def test_the_value_of_an_option_may_have_a_line_end(cluster, database):
    start = "-s", cluster.addresses[0], database, "CREATE TABLE IF NOT EXISTS t (a)"
    assert within(*start, "--param=a=--x\ny", "--execute=SELECT\nhex(:a)").stdout == "2D2D780A79\n"


def test_a_directory_is_no_database_and_its_only_one_needs_no_name(fresh_cluster, tmp_path):
    cluster = fresh_cluster(1)
    home, variables = str(cluster.nodes[0].home), {"DQSHELL_SERVERS": cluster.addresses[0]}
    assert within("shop", "CREATE TABLE t (a); INSERT INTO t VALUES (7)", **variables).code == 0
    for words in [home, "CREATE TABLE t (a)"], [home, "shop", ".tables"], ["size", home], ["history", home]:
        done = within(*words, **variables)
        assert (done.code, done.stderr) == (2, Facts("is a directory", "--directory")), words
    copy = str(tmp_path / "copy.db")
    assert within("--directory", home, "SELECT a FROM t").stdout == "7\n"
    assert within("size", "--directory", home).stdout == Facts("t|table")
    assert within("backup", "--directory", home, copy).code == 0
    assert within(copy, "SELECT a FROM t").stdout == "7\n"

    assert within("other", "CREATE TABLE t (a)", **variables).code == 0
    for words in ["SELECT a FROM t"], ["size"], ["backup", f"{copy}2"]:
        done = within(*words, "--directory", home)
        assert (done.code, done.stderr) == (2, Facts("holds several", "shop", "other")), words


def test_a_folder_may_have_the_name_of_a_database(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / database).mkdir()
    assert within("-s", cluster.addresses[0], database, "CREATE TABLE t (a)").code == 0


@pytest.mark.slow
@pytest.mark.parametrize("guess", ["completion", "completion bash"])
def test_tab_is_set_up(guess, monkeypatch):
    monkeypatch.setenv("SHELL", "/bin/bash")
    line = within(*guess.split()).stderr.rpartition(":\n")[2]
    script = f'dqshell() {{ "$0" -m dqshell; }}\n{line}complete -p dqshell'
    subprocess.run(["bash", "-c", script, sys.executable], env=surroundings(), check=True, timeout=LIMIT)


@pytest.mark.parametrize(
    ("word", "command"),
    [("promote", ".assign NODE voter"), ("/nodes", ".nodes"), ("status", ".health"), ("reinit", ""), ("move", ".mode")],
)
def test_the_prompt_has_the_same_hints(word, command, shell):
    advice = unknown_at_prompt(word, shell.interpreter.commands).advice
    assert "".join(re.findall(r"Did you mean (.*)\?", advice)) == command


def test_a_known_database_is_not_taken_for_a_command_of_another_tool(fresh_cluster, tmp_path):
    variables = {"DQSHELL_SERVERS": fresh_cluster(1).addresses[0], "XDG_STATE_HOME": str(tmp_path)}
    assert dqshell("info", "--formt", "json", **variables).stderr == Facts("Did you mean nodes?")
    assert dqshell("--yes", "info", "CREATE TABLE t (a)", DQSHELL_CREATE="", **variables).code == 0
    assert dqshell("info", "--formt", "json", **variables).stderr == Facts("Did you mean --format?")
