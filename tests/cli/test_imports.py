"""A script that runs a statement pays for nothing that it does not use."""

import os
import subprocess
import tty
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.cli.program import command, surroundings, within
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

# Third-party packages, and the costly modules of the standard library.
NEVER_IN_A_SCRIPT = frozenset(
    "asyncio importlib.metadata logging prompt_toolkit pygments sqlite3 ssl subprocess tabulate tempfile traceback "
    "unittest yaml".split()
)
NEVER_BEFORE_THE_FIRST_PROMPT = frozenset("pygments sqlite3 tabulate yaml".split())
NEVER_IN_A_CLUSTER_COMMAND = frozenset("asyncio prompt_toolkit pygments tabulate yaml".split())

# Most of a start goes into loading our own modules. These limits leave room for a few more.
MAX_MODULES = {"--help": 40, "nodes": 120, "query": 170, "health": 140}


def ours(modules: set[str]) -> set[str]:
    """The modules of dqshell among these, without that name."""
    return {name.removeprefix("dqshell.") for name in modules if name.startswith("dqshell.")}


def imported(*arguments: str, stdin: int | None = None, **variables: str) -> set[str]:
    """All modules that a run imports, by their full names. Those of Python's own start are left out."""

    def lines(words: list[str]) -> list[str]:
        done = subprocess.run(
            words,
            stdin=stdin,
            capture_output=True,
            text=True,
            errors="replace",
            env=surroundings(**variables),
            check=True,
            timeout=LIMIT,
        )
        found = [line for line in done.stderr.splitlines() if line.startswith("import time:")]
        assert len(found) > 10
        return [line.rpartition("|")[2].strip() for line in found]

    run = command(*arguments, options=["-X", "importtime"])
    return set(lines(run)) - set(lines([run[0], "-X", "importtime", "-c", ""]))


@pytest.mark.parametrize(
    "arguments",
    [
        ["SELECT 1, 2.5, 'text', x'ff', NULL"],
        ["-e", "CREATE TABLE IF NOT EXISTS t (a); INSERT INTO t VALUES (1)", "--timeout=3", "-y"],
        ["BEGIN; SELECT 1; COMMIT"],
        ["-f", "csv", "-H", "SELECT 1 AS a, 'x,y' AS b"],
        [".mode insert", "SELECT 1"],
        [".headers on", "SELECT 1 AS a"],
    ],
)
def test_running_sql_imports_little(arguments: list[str], cluster: Sandbox, database: str) -> None:
    within("-s", cluster.addresses[0], database, "CREATE TABLE known (a)")  # sqlite3 stands in for a missing database
    modules = imported("-s", ",".join(cluster.addresses), database, *arguments)
    assert not modules & NEVER_IN_A_SCRIPT
    assert not any(name.startswith(("dqshell.repl.app", "dqshell.sandbox")) for name in modules)


def test_a_plain_query_imports_nothing_for_mistakes_or_other_formats(cluster: Sandbox, database: str) -> None:
    imported("-s", cluster.addresses[0], database, "CREATE TABLE known (a)")  # later runs remember the name
    modules = imported("-s", cluster.addresses[0], database, "SELECT 1")
    assert not modules & {"difflib", "json", "pathlib"}
    assert not ours(modules) & {"commands.framework.other_tools", "sql.script_file", "system.keyboard"}
    assert len(ours(modules)) <= MAX_MODULES["query"]


def test_what_judges_and_words_the_outcome_is_loaded_even_if_the_write_succeeds(
    cluster: Sandbox, database: str
) -> None:
    """After a failure, an import may fail, too, as when an upgrade has replaced our files."""
    modules = imported("-s", cluster.addresses[0], database, "CREATE TABLE t (a)")
    assert ours(modules) >= {
        *("driver.node.signals", "driver.quirks.cut_results", "driver.quirks.partial_effects"),
        *("driver.quirks.shrinking", "driver.sessions.outcome", "driver.sessions.settling"),
        *("errors.code_names", "errors.server_codes", "output.error_text", "output.wrapping", "sql.failures"),
    }


def test_a_change_of_the_cluster_loads_the_advice_for_trouble_in_advance() -> None:
    modules = imported("drain", "--help")
    assert ours(modules) >= {"driver.routing.advice.next_steps", "driver.routing.advice.outage"}


def test_the_debug_log_loads_logging(cluster: Sandbox) -> None:
    assert "logging" not in imported("leader", "-v", "-s", cluster.addresses[0])
    assert "logging" in imported("leader", "-vv", "-s", cluster.addresses[0])


@pytest.mark.parametrize("words", [["nodes"], ["leader"], ["transfer", "--yes", "--database", "known"]])
def test_cluster_commands_do_without_the_prompt(words: list[str], cluster: Sandbox) -> None:
    servers = "-s", ",".join(cluster.addresses)
    assert within(*servers, "known", "CREATE TABLE IF NOT EXISTS t (a)").code == 0  # a handover needs its lock
    assert not imported(*servers, *words) & NEVER_IN_A_CLUSTER_COMMAND


def test_the_version_needs_neither_click_nor_the_driver() -> None:
    assert not imported("--version") & {"click", "dqshell.driver", "dqshell.commands"}


def test_the_help_needs_no_command_no_settings_and_no_connection() -> None:
    modules = imported("--help")
    assert not modules & {*NEVER_IN_A_SCRIPT, "dataclasses", "socket"}
    assert not ours(modules) & {"commands.framework.call", "commands.framework.options", "config", "wire"}
    assert len(ours(modules)) <= MAX_MODULES["--help"]


@pytest.mark.parametrize("name", ["nodes", "health"])
def test_a_healthy_cluster_needs_no_session_no_application_and_no_advice(name: str, cluster: Sandbox) -> None:
    modules = imported(name, "-s", ",".join(cluster.addresses))
    assert not modules & {*NEVER_IN_A_SCRIPT, "json", "pathlib"}
    assert not ours(modules) & {"applications", "driver.routing.advice.outage", "driver.sessions"}
    assert len(ours(modules)) <= MAX_MODULES[name]


def test_leader_loads_no_application_and_no_data_directory(cluster: Sandbox) -> None:
    modules = imported("leader", "-s", cluster.addresses[0])
    assert "dqshell.cluster.status" in modules
    assert not modules & {"dqshell.applications", "dqshell.data_directory", "dqshell.monitoring", "dqshell.tools"}


def test_health_loads_its_optional_tests_only_if_they_are_requested(cluster: Sandbox) -> None:
    modules = imported("health", "-s", cluster.addresses[0])
    assert "dqshell.monitoring.examination" in modules
    assert not modules & {"dqshell.cluster.leadership", "dqshell.driver.sessions.run", "dqshell.data_directory.log"}
    assert "dqshell.driver.transport.certificate" not in modules
    assert not modules & {"hashlib", "shutil"}  # they load OpenSSL, and the libraries for compression


def test_the_first_prompt_waits_for_little(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    # On a missing database, the background imports sqlite3 to find out whether its query would create one.
    assert within("-s", cluster.addresses[0], database, "CREATE TABLE t (a)").code == 0
    master, its = os.openpty()
    try:
        tty.setraw(its)
        os.write(master, b"\x04")  # ^D: leave
        modules = imported("-s", cluster.addresses[0], database, stdin=its, XDG_STATE_HOME=str(tmp_path), TERM="xterm")
    finally:
        os.close(master)
        os.close(its)
    assert "prompt_toolkit.application.application" in modules
    assert not modules & NEVER_BEFORE_THE_FIRST_PROMPT
    assert not any(name.startswith(("dqshell.sandbox", "dqshell.repl.completer")) for name in modules)
    assert not ours(modules) & {"commands.prompt.dot_catalog", "tools"}


def at_tab(line: str) -> set[str]:
    return imported(_DQSHELL_COMPLETE="bash_complete", COMP_LINE=line)


@pytest.mark.parametrize("line", ["tra", "nodes --fo", "nodes -f mark", "add --role ", "-C ", "--read /e"])
def test_tab_imports_nothing_heavy(line: str) -> None:
    modules = at_tab(f"dqshell {line}")
    assert not modules & NEVER_IN_A_SCRIPT
    assert not any(
        name.startswith(("dqshell.repl.app", "dqshell.tools.history", "dqshell.tools.import_export"))
        for name in modules
    )


@pytest.mark.parametrize("line", ["tra", "nodes --fo"])
def test_tab_needs_no_connection_for_a_command_or_an_option(line: str) -> None:
    assert not ours(at_tab(f"dqshell {line}")) & {"driver.node.connection", "output.console", "wire"}


def test_tab_asks_nodes_with_little(cluster: Sandbox) -> None:
    modules = at_tab(f"dqshell -s {cluster.addresses[0]} transfer ")
    assert not modules & NEVER_IN_A_SCRIPT
    assert not any(name.startswith(("dqshell.repl.app", "dqshell.sandbox")) for name in modules)
