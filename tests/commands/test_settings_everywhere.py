"""Each setting that forbids or limits something holds in each command that it concerns, wherever it was set.

The commands come from the catalog and their footprints, and the settings from the schema. A new one fails here until
it has its line in examples.py or LINES, or its check in CHECKS.
"""

import csv
import json
import re
import shlex
import socket
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import cycle
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from dqshell.commands.framework import command_target
from dqshell.commands.framework.catalog import COMMANDS, Action
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS
from dqshell.config import settings
from dqshell.config.setting_keys import CLUSTER, Setting
from dqshell.driver import Session, connect
from dqshell.driver.routing.leader import Search
from dqshell.errors import NoLeader, Refused
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.writing import second_look
from tests.addresses import NOBODY
from tests.cli.program import ROOT, Finished, within
from tests.cli.test_contract import fill, options_of
from tests.commands.examples import EXAMPLES, FOOTPRINTS
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory, running_sandbox
from tests.limits import LIMIT

# Each use of a command that reaches a cluster, named as in FOOTPRINTS. In this order, all succeed on a healthy one.
LINES = {
    "health": "health",
    "health --write": "health --write d",
    "databases": "databases",
    "size": "size d",
    "compare": "compare k8s",
    "diff": "diff d d",
    "export": "export d t",
    "dump": "dump --leader d",
    "backup": "backup d copy.db",
    "models": "models --query 'SELECT * FROM t'",
    "restore": "restore d.db {database} --force",
    "restore --dry-run": "restore d.db {database} --force --dry-run",
    "sql": "sql {database} 'CREATE TABLE u(n); DROP TABLE u; SELECT * FROM t'",
    "sql --dry-run": "sql d --dry-run 'DELETE FROM t'",
    "import": "import {database} t.csv --table t --columns n",
    "sessions": "sessions controller",
    "sessions --remove": "sessions controller --remove a",
    "sessions --expire": "sessions controller --expire 1",
    "settle": "settle",
    "kube top": "kube top --database k8s",
    "kube get": "kube get configmaps -A --database k8s",
    "kube history": "kube history --database k8s",
    "kube export": "kube export manifests --database k8s",
    "kube delete": "kube delete configmap a -n shop --database k8s",
    "kube undelete": "kube undelete configmap a -n shop --database k8s",
    "kube restore": "kube restore k8s.db --database k8s",
    **{example.name: example.line("{leader}", "{database}") for example in EXAMPLES if example.takes("--wait")},
    "transfer": "transfer",  # without a node, so that the settings choose one
    "health --prove": "health --prove",
    "rolling-restart": "rolling-restart",
    "drain": "drain {leader} --force",
    "undrain": "undrain {leader}",
    "assign": "assign {leader} standby --force",
    "remove": "remove {leader} --force",
    "add": "add {leader} --id {id}",
}
ASK_NO_NODE = {"config", "config check", "doctor", "kube", "plan"}
AT_PROMPT = {use: f".{line}" for use, line in LINES.items() if use.partition(" --")[0] in DOT_COMMANDS} | {
    "sql": "CREATE TABLE u(n); DROP TABLE u; SELECT * FROM t",
    "import": ".import t.csv t",
    "backup": ".backup copy.db",
    "dump": ".dump",
    "size": ".size",
}

SOURCES = ("option", "variable", "DSN", "DSN in a variable", "own file", "machine's file", "name in a variable", "dot")
COMMAND_LINE = "command line"
PLACES = (COMMAND_LINE, ".connect", ".use {database}", ".connect {servers}", ".connect prod")
DOT_SETTINGS = {"busy_timeout": ".timeout 20", "idle_timeout": ".set idle_timeout 77"}


def command_of(use: str) -> str:
    return use.partition(" --")[0]


def uses_that(*actions: Action) -> list[str]:
    return [use for use in LINES if FOOTPRINTS.get(use, set()) & set(actions)]


def option_of(setting: str) -> str:
    return "--no-create" if setting == "create" else f"--{CLUSTER[setting].option.replace('_', '-')}"


class Case(NamedTuple):
    """`place`: the command line, or what is typed at the prompt before the command."""

    setting: str
    use: str
    source: str
    place: str

    def is_possible(self) -> bool:
        at_prompt = self.place != COMMAND_LINE
        if at_prompt and self.use not in AT_PROMPT:
            return False
        if self.source == "option":
            return option_of(self.setting) in options_of("sql" if at_prompt else command_of(self.use))
        if self.source == "dot":
            return at_prompt and self.setting in DOT_SETTINGS
        if self.source == "variable" and not CLUSTER[self.setting].variable:
            return False
        is_of_former_cluster = self.place == ".connect prod" and self.source.startswith(("DSN", "variable"))
        return not is_of_former_cluster or self.setting == "read_only"


def cases(setting: str, uses: list[str]) -> Iterator[Case]:
    """The first use with each source in each place. The others take turns, on the command line and at the prompt."""
    for number, use in enumerate(uses):
        for places in PLACES[:1], PLACES[1:]:
            every = [Case(setting, use, source, place) for source in SOURCES for place in places]
            possible = [case for case in every if case.is_possible()]
            if number == 0:
                yield from possible
            elif possible:
                yield possible[number * 11 % len(possible)]


class Site:
    """A cluster with data, and the sessions that the last command has made."""

    def __init__(self, cluster: Sandbox) -> None:
        self.addresses = cluster.addresses
        with Search(self.addresses).run(LIMIT) as connection:
            leader = next(node for node in cluster.nodes if node.address == connection.address)
        self.followers = [address for address in self.addresses if address != leader.address]
        self.servers = ",".join(self.addresses)
        self.names = {"leader": leader.address, "id": leader.id, "servers": self.servers, "database": "d"}
        self.sessions: list[Session] = []

    def words(self, use: str, more: str = "") -> list[str]:
        return [*shlex.split(f"{LINES[use]} {more}".format(**self.names)), *options_of(command_of(use)) & {"--yes"}]

    def run(self, case: Case, value: Setting, more: str = "", options: str = "") -> Finished:
        """`more` is added to the command, and `options` to the program."""
        words, variables = self._set(case, value)
        if case.use == "models":
            self.names["database"] = variables["DQSHELL_DATABASE"] = "controller"
        if case.place == COMMAND_LINE:
            words += self.words(case.use, more)
        else:
            lines = [DOT_SETTINGS[case.setting]] if case.source == "dot" else []
            lines += [case.place, f"{AT_PROMPT[case.use]} {more}"]
            words += [word.format(**self.names) for word in ("--yes", "{database}", *lines)]
        if case.use == "models":
            self.names["database"] = "d"
        self.sessions.clear()
        return within(*options.split(), *words, **variables)

    def _set(self, case: Case, value: Setting) -> tuple[list[str], dict[str, str]]:
        """Write the configuration files. Returns the options and the variables."""
        setting, source, text = case.setting, case.source, str(value).lower()
        own, machine = Path("dqshell/config.toml"), Path(f".{settings.SYSTEM_FILE}")
        for path in own, machine:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("")
        section = f"[clusters.prod]\nservers = '{self.servers}'\n"
        if case.use == "models":
            section += "database = 'controller'\n"
        if source in ("own file", "machine's file", "name in a variable"):
            section += f"{setting} = {json.dumps(value)}\n"
        (machine if source == "machine's file" else own).write_text(section)

        dsn = f"dqlite://{self.servers}?{setting}={text}"
        by_name = [] if case.place == ".connect prod" else ["-C", "prod"]
        option = [option_of(setting)] if isinstance(value, bool) else [option_of(setting), text]
        words = {"option": option, "DSN": ["-s", dsn], "own file": by_name, "machine's file": by_name}
        variables = {
            "variable": {CLUSTER[setting].variable: text},
            "DSN in a variable": {"DQSHELL_SERVERS": dsn},
            "name in a variable": {"DQSHELL_CLUSTER": "prod"},
        }
        here = str(Path.cwd())
        usual = {"DQSHELL_SERVERS": self.servers, "DQSHELL_CREATE": "", "XDG_CONFIG_HOME": here, "DQSHELL_ROOT": here}
        return words.get(source, []), usual | variables.get(source, {})


def prepare(cluster: Sandbox) -> None:
    fill(cluster)
    Path("t.csv").write_text("2\n")
    table = "CREATE TABLE dqshell_sessions AS SELECT 'a' id, 'c' client, 1 sequence, 1 applied, 0 begun, 0 used"
    for words in ["controller", table], ["d", "DROP TABLE dqshell_sessions"], ["backup", "d", "d.db"]:
        assert within("-s", cluster.addresses[0], *words).code == 0


@pytest.fixture(scope="module")
def filled(launcher: list[str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Sandbox, Path]]:
    directory = tmp_path_factory.mktemp("settings")
    with running_sandbox(3, STEADY_LATENCY_MS, launcher) as cluster:
        with pytest.MonkeyPatch.context() as patch:
            patch.chdir(directory)
            prepare(cluster)
        yield cluster, directory


@pytest.fixture(autouse=True)
def _in_a_directory_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(second_look, "REACTION_WAIT_SECONDS", 0.0)  # no controller of Kubernetes runs


@pytest.fixture
def site(filled: tuple[Sandbox, Path], monkeypatch: pytest.MonkeyPatch) -> Site:
    cluster, directory = filled
    for file in directory.iterdir():
        Path(file.name).write_bytes(file.read_bytes())
    site, make = Site(cluster), Session.__init__

    def note(session: Session, *arguments: Any, **options: Any) -> None:
        make(session, *arguments, **options)
        site.sessions.append(session)

    monkeypatch.setattr(Session, "__init__", note)
    return site


def check_read_only(site: Site, setting: str) -> None:
    uses = uses_that(Action.WRITE, Action.WEIGHT, Action.ROLE, Action.LEADERSHIP)
    uses.remove("compare")  # it does without its test write
    for case in cases(setting, uses):
        done = site.run(case, True)
        assert (done.code, "read-only" in done.stderr) == (7, True), (case, done)


def check_create(site: Site, setting: str) -> None:
    site.names["database"] = "typo"
    for case in cases(setting, uses_that(Action.CREATE)):
        done = site.run(case, False)
        assert (done.code, "no database 'typo'" in done.stderr) == (7, True), (case, done)
    site.names["database"] = "d"
    assert site.run(Case(setting, "restore", "DSN", COMMAND_LINE), False).code == 0


WRITE_BY_THEMSELVES = {"health", "restore", "sessions"}


def check_busy_timeout(site: Site, setting: str) -> None:
    have_nothing_to_write = {"compare", "settle", "undrain", "rolling-restart", "kube undelete", "kube restore"}
    have_nothing_to_write |= {"add", "assign", "drain", "remove"}  # no voter is stopped here
    for case in cases(setting, [use for use in uses_that(Action.WRITE) if use not in have_nothing_to_write]):
        is_typed = (case.source, case.place) == ("option", COMMAND_LINE)
        if command_of(case.use) in WRITE_BY_THEMSELVES and not is_typed:
            for value, waits in (0, 5), (20, 20):
                site.run(case, value, "--dry-run" if "--dry-run" in options_of(command_of(case.use)) else "")
                is_fixed = case.source == "dot"  # at 20 ms
                assert site.sessions[-1].limits.busy == (5 if is_fixed else waits), case
            continue
        database = {"kube": "k8s", "sessions": "controller"}.get(case.use.split()[0], "d")
        with Session(site.addresses, database) as writer:
            writer.run("BEGIN IMMEDIATE")
            done = site.run(case, 0.02)
            writer.run("ROLLBACK")
        assert "locked" in done.stdout + done.stderr, (case, done)
        assert site.sessions[-1].limits.busy == 0.02, case
        if case.place == COMMAND_LINE:
            text = re.sub(r"dqshell health .*", "", done.stderr)
            assert set(re.findall(r"--[a-z-]+", text)) <= options_of(command_of(case.use)), (case, done)


READERS = ["models", "sql", "size", "export", "kube top", "kube get", "kube history", "kube export"]


def check_time_limit(site: Site, setting: str) -> None:
    """The tests of the driver show that a session keeps its limits."""
    limit = {"timeout": "step", "wait": "wait", "idle_timeout": "idle"}[setting]
    for case in cases(setting, ["health --write", "restore", "import", "sessions", *READERS]):
        if case.use == "health --write" and case.source not in ("option", "dot", "own file"):
            continue  # busy_timeout takes the same way, from every source
        done = site.run(case, 77)
        assert (done.code, getattr(site.sessions[-1].limits, limit)) == (0, 77), (case, done)


@pytest.mark.parametrize(("use", "idle"), [("restore", None), ("health --write", None), ("sql", 20), ("import", 20)])
def test_a_short_idle_timeout_is_only_for_the_statements_of_the_user(site: Site, use: str, idle: float | None) -> None:
    done = site.run(Case("idle_timeout", use, "own file", COMMAND_LINE), 20)
    assert (done.code, site.sessions[-1].limits.idle) == (0, idle), done


def check_fresh(site: Site, setting: str) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Session, "doubt", lambda session, *_: "no majority" if session.database != "controller" else "")
        for case in cases(setting, READERS):
            done = site.run(case, True, options="--wait 0")
            # That SQL writes, too, unless a switch of the session has ended the script before it.
            code = 1 if case.use == "sql" and done.stdout else 4
            assert (done.code, "out of date" in done.stderr) == (code, True), (case, done)


def check_leaders(site: Site, setting: str) -> None:
    assert within("-s", site.servers, "d", "SELECT 1", DQSHELL_CREATE="").code == 0  # a handover needs a known database
    # These visit several voters, or move nothing here. They get their Policy in the same way.
    others = "add", "health --prove", "rolling-restart", "undrain"
    uses = [use for use in uses_that(Action.LEADERSHIP) if use not in others]
    for case, (wanted, other) in zip(cases(setting, uses), cycle([site.followers, site.followers[::-1]])):
        done = site.run(case, other if setting == "never_lead" else wanted, "--dry-run")
        leaders = re.findall(r"(?:leadership|would move from \S+|then) to ([\d.]+:\d+)", done.stdout)
        assert leaders[-1:] == [wanted], (case, done)


CHECKS: dict[str, Callable[[Site, str], None]] = {
    "read_only": check_read_only,
    "create": check_create,
    "busy_timeout": check_busy_timeout,
    "timeout": check_time_limit,
    "wait": check_time_limit,
    "idle_timeout": check_time_limit,
    "fresh": check_fresh,
    "never_lead": check_leaders,
    "preferred_leaders": check_leaders,
}
OF_THE_NETWORK = {"servers", "via", "transport", "cert", "key", "ca", "pin", "server_name", "insecure", "http_host"}
FORBID_NOTHING = {"database", "exactly_once", "begin", "prompt_color", "startup", "directory"}


def test_no_command_and_no_setting_is_left_out() -> None:
    assert CHECKS.keys() == CLUSTER.keys() - OF_THE_NETWORK - FORBID_NOTHING
    assert LINES.keys() == {name for name in COMMANDS if "--wait" in options_of(name)} - ASK_NO_NODE | FOOTPRINTS.keys()


@pytest.mark.slow
def test_commands_get_their_sessions_from_the_target() -> None:
    package = ROOT / "dqshell"
    makers = {
        str(path.relative_to(package)) for path in package.rglob("*.py") if " Session(" in path.read_text("utf-8")
    }
    assert {path for path in makers if not path.startswith("driver/")} == {
        "cluster/status/target.py",
        "node_data/replay/opened.py",  # on files
        "repl/schema_names.py",  # reads the names for Tab
    }


@pytest.mark.slow
@pytest.mark.parametrize("setting", CHECKS)
def test_a_setting_holds_everywhere(site: Site, setting: str) -> None:
    CHECKS[setting](site, setting)


def test_a_session_that_must_not_create_refuses_to(site: Site) -> None:
    with Session(site.addresses, "never", create=False) as session:
        session.connect()
        with pytest.raises(Refused, match="no database"):
            session.creation.create()


def test_every_command_that_changes_something_accepts_yes() -> None:
    names = {command_of(use) for use in uses_that(*set(Action) - {Action.COPY})} | {"archive", "kube export"}
    names |= {name for name, entry in COMMANDS.items() if entry.load().changes or name.startswith("sandbox ")}
    without = {name for name in names if not options_of(name) >= {"-y", "--yes"}}
    assert without - {"backup", "dump"} == {"sandbox status"}  # those two only call the roll, and ask nothing
    for name, command in DOT_COMMANDS.items():
        assert not command.changes or "yes" in [option.name for option in command.options], name


def test_the_yes_of_a_dot_command_answers_only_its_own_questions(site: Site) -> None:
    done = within("-s", site.servers, "d", ".restore --yes --force --save-first d.db", ".restore --force d.db")
    assert (done.code, done.stdout.count("was restored"), "without confirmation" in done.stderr) == (7, 1, True)


@pytest.fixture
def silent() -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield "{}:{}".format(*server.getsockname())


@pytest.mark.slow
@pytest.mark.servers(before="1.18.2", since="1.18.3")  # on 1.18.2, a node must not lead twice
def test_no_command_needs_a_wait_on_a_healthy_cluster(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS)
    prepare(cluster)
    site = Site(cluster)
    for use, wait in zip(LINES, cycle(["0", "0", "0.001"])):
        options = "-s", f"{NOBODY},{site.servers}", "--wait", wait, "--timeout", str(LIMIT)
        words = site.words(use, "--dry-run" if use == "rolling-restart" else "")
        done = within(*options, *words, DQSHELL_DATABASE="controller" if use == "models" else "d")
        assert done.code == 0, (use, done)


@pytest.mark.parametrize("wait", [0, 0.001])
def test_without_a_wait_the_leader_is_found_behind_absent_nodes(site: Site, silent: str, wait: float) -> None:
    servers = f"{silent},{NOBODY},{site.followers[0]}"
    with closing(connect(servers, "d", wait=wait)) as connection:
        assert connection.execute("SELECT 1").fetchall() == [(1,)]
    for use in "sql", "leader", "import":
        done = within("-s", servers, "--wait", str(wait), *site.words(use))
        assert done.code == 0, done


def test_without_a_wait_a_search_ends_when_each_node_was_asked() -> None:
    rounds: list[float] = []
    with pytest.raises(NoLeader, match="within 0 s"):
        Search([NOBODY], progress=lambda seconds, verdicts: rounds.extend([seconds] * len(verdicts))).run(0, True)
    assert len(rounds) == 1


def test_the_json_of_health_tells_whether_the_write_succeeded(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(command_target, "SHORTEST_WAIT_SECONDS", 0.0)

    def write_field(*words: str) -> object:
        [row] = json.loads(within("-s", f"dqlite://{site.servers}?busy_timeout=0", "health", "-fjson", *words).stdout)
        assert list(row)[-3:] == ["write_succeeded", "local_write", "caught_up"]
        return row["write_succeeded"], row["local_write"], row["caught_up"]

    assert write_field() == (None, None, None)
    assert write_field("--write", "d") == (True, None, dict.fromkeys(site.addresses, True))
    with Session(site.addresses, "d") as writer:
        writer.run("BEGIN IMMEDIATE")
        assert write_field("--write", "d") == (False, None, None)
        writer.run("ROLLBACK")
    as_csv = within("-s", site.servers, "health", "--write", "d", "-f", "csv", "-H").stdout
    assert next(csv.DictReader(as_csv.splitlines()))["write_succeeded"] == "yes"
