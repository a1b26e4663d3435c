"""What every command promises to a script: JSON with fixed keys, a meaning for "-", and the options for messages."""

import json
import re
import shlex
from pathlib import Path
from typing import Any

import pytest

from dqshell.commands.framework.catalog import COMMANDS, split
from dqshell.commands.framework.parsing import PathKind
from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.writing import second_look
from tests.addresses import NOBODY
from tests.cli.program import within
from tests.commands.examples import EXAMPLES
from tests.conftest import STEADY_LATENCY_MS, ClusterFactory
from tests.tools.kube.conftest import Running
from tests.tools.kube.table import encode, key_of, thing

WITHOUT_RESULT = {"kube", "plan", "sandbox"}  # they lead to other commands, or to a prompt
BARE_OBJECT = {"describe", "archive", "kube top"}  # as they were released
CHANGE = ["changed", "dry_run", "steps", "before", "after"]

# These run in turn on one cluster. A line with "+" changes something, and has a dry run first if it can. One with "="
# is also repeated, and then finds nothing to do. {1} to {3} are the voters, and {4} is a spare.
_ON_A_HEALTHY_CLUSTER = """
  health
  sql d 'SELECT * FROM t WHERE 0'
  size d
  compare d
  diff d d
  export d t
  sessions d
= sessions d --expire 1
  settle
  models
  dump --leader d
  backup d d.db
  backup --verify d.db
+ restore d.db controller --force
  restore --clean-up d
  kube top --database k8s
  kube get secrets -A --database k8s
  kube history --database k8s
  kube export manifests --database k8s
+ kube delete configmap a -n shop --database k8s
+ kube undelete configmap a -n shop --database k8s
+ kube delete configmap a -n shop --database k8s
+ kube restore k8s.db --database k8s
= weight {4} 7
= assign {4} standby
+ remove {4}
= drain {3} --no-proof
= undrain {3}
= add {4} --id {id}
  rolling-restart --dry-run
""".strip("\n").splitlines()
_WITH_STOPPED_NODES = """
  sandbox status --dir {sandbox}
= sandbox pause 4 --dir {sandbox}
+ sandbox resume 4 --dir {sandbox}
+ sandbox kill 4 --dir {sandbox}
+ sandbox wipe 4 --dir {sandbox}
+ sandbox start 4 --dir {sandbox}
+ sandbox stop 3 --dir {sandbox}
  inspect {data}
  history d --directory {data}
  history d --directory {data} --summary --grep nothing
  history d --directory {data} --undo {entry}
  archive {data} archived
  archive --verify archived
+ recover {data} --keep {3} --force
+ recover {data} --undo
+ sandbox up --nodes 1 --port {port} --dir other
+ sandbox down --dir other
  config
  config check
  doctor
  errors
  errors 141
""".strip("\n").splitlines()
TOUR = [
    *("  " + example.line("{1}") for example in EXAMPLES if not example.changes),
    *_ON_A_HEALTHY_CLUSTER,
    *("= " + example.line("{2}") for example in EXAMPLES if example.changes),
    *_WITH_STOPPED_NODES,
]


def options_of(name: str) -> set[str]:
    return {flag for option in COMMANDS[name].load().options for flag in option.opts}


def test_the_tour_has_every_command() -> None:
    visited = {split(shlex.split(line[2:]))[0] for line in TOUR}
    # The -f of import is the format of the input.
    assert visited == COMMANDS.keys() - WITHOUT_RESULT - {"import"}, "add it to tests/commands/examples.py"


def fill(cluster: Sandbox) -> None:
    script = """CREATE TABLE t(n); INSERT INTO t VALUES (1);
        CREATE TABLE dqshell_sessions AS SELECT 'a' id, 'c' client, 1 sequence, 1 applied, 0 begun, 0 used;"""
    assert within("-s", cluster.addresses[0], "d", script).code == 0
    with Session(cluster.addresses, "controller", create=True) as session:
        session.run("CREATE TABLE model AS SELECT 'd' uuid, 'shop' name, 'admin' qualifier")
    with Session(cluster.addresses, "k8s", create=True) as session:
        table = Running(session)
        for found in (thing("Namespace", "shop"), thing("ConfigMap", "shop/a")):
            table.write(key_of(found), encode(found))
    assert within("-s", cluster.addresses[0], "backup", "k8s", "k8s.db").code == 0


def rows_of(cluster: Sandbox, *words: str) -> list[dict[str, Any]]:
    name = split(words)[0]
    options = ["-f", "json", "-q", "--log", "log", "--trace", "trace", *options_of(name) & {"--yes"}]
    variables = {"DQSHELL_SERVERS": ",".join(cluster.addresses[:3]), "DQSHELL_CONFIG": "config.toml"}
    if name == "models":
        variables["DQSHELL_DATABASE"] = "controller"
    done = within(*options, *words, **variables)
    # The sandbox has the table of Kubernetes, but its archive lacks the files of such a member.
    assert done.code == (1 if words[:2] == ("archive", "--verify") else 0), (words, done)
    if name == "recover" and "--dry-run" not in words:
        assert re.search("perhaps lost|lacks all changes", done.stderr), "-q has hidden a loss"
    rows = json.loads(done.stdout)
    if name in BARE_OBJECT and "--verify" not in words:
        rows = [rows]
    assert isinstance(rows, list), words
    assert all(list(row) == list(rows[0]) for row in rows), words
    if COMMANDS[name].load().changes:
        assert all(set(CHANGE) <= row.keys() for row in rows), words
    return rows


def check_change(cluster: Sandbox, words: list[str], is_repeated: bool) -> None:
    plans = rows_of(cluster, *words, "--dry-run") if "--dry-run" in options_of(split(words)[0]) else []
    [done] = rows_of(cluster, *words)
    assert (done["changed"], done["dry_run"], bool(done["steps"])) == (True, False, True), words
    assert done["before"] != done["after"] or "wipe" in words, words
    for plan in plans:
        assert list(plan) == list(done), words
        assert (plan["would"].startswith("go ahead"), done["would"]) == (True, None), words
        assert [plan[key] for key in CHANGE] == [False, True, done["steps"], done["before"], done["after"]], words
    if is_repeated:
        [again] = rows_of(cluster, *words)
        assert list(again) == list(done), words
        assert [again[key] for key in CHANGE] == [False, False, [], done["after"], done["after"]], words


@pytest.fixture(autouse=True)
def _in_a_directory_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(second_look, "REACTION_WAIT_SECONDS", 0.0)  # no controller of Kubernetes runs


def test_every_command_prints_json(fresh_cluster: ClusterFactory, free_port: int) -> None:
    cluster = fresh_cluster(3, STEADY_LATENCY_MS, spares=1)
    fill(cluster)
    Path("config.toml").touch(0o600)
    names = {"id": cluster.nodes[3].id, "sandbox": cluster.directory, "data": cluster.nodes[2].home, "port": free_port}
    [insert] = rows_of(cluster, "history", "d", "--table=t", "--only=insert", "--directory", cluster.nodes[0].home)
    names["entry"] = insert["entry"]
    try:
        for line in TOUR:
            words = shlex.split(line[2:].format(None, *cluster.addresses, **names))
            if line[0] == " ":
                rows_of(cluster, *words)
            else:
                check_change(cluster, words, is_repeated=line[0] == "=")
    finally:
        within("sandbox", "down", "--dir", "other")


@pytest.mark.parametrize("name", COMMANDS)
def test_every_command_takes_the_options_for_messages(name: str) -> None:
    assert options_of(name) >= {"-q", "-v", "--errors", "--log", "--trace"}


@pytest.mark.sampled(12)
@pytest.mark.parametrize("name", COMMANDS)
def test_a_dash_is_never_the_name_of_a_file(name: str) -> None:
    command = COMMANDS[name].load()
    for param in command.params:
        if not re.search("FILE|DIR|PATH|^TO$", param.type.name):
            continue
        assert isinstance(param.type, PathKind), param.name
        if param.type.refusal is None:
            assert (name, param.name) in STREAMS
            continue
        words = ["x"] * command.positional.index(param) if param in command.positional else [param.opts[-1]]
        done = within(*name.split(), *words, "-")
        assert (done.code, param.type.refusal in done.stderr) == (2, True), done


STREAMS = {("import", "file"), ("export", "output"), ("export", "file"), ("sql", "read")}  # those of the next test
STREAMS |= {("backup", "file"), ("restore", "file")}  # see tests/tools/backups/test_links_and_pipes.py


def test_a_dash_is_standard_input_or_output(cluster: Sandbox, database: str) -> None:
    servers = "-s", cluster.addresses[0]
    assert within(*servers, "import", database, "-", "--table", "t", "-H", stdin="n\none\n").code == 0
    assert within(*servers, "export", database, "t", "-o", "-").stdout == "one\n"
    assert within(*servers, "export", database, "t", "-").stdout == "one\n"
    assert within(*servers, database, "--read", "-", "-e", "SELECT 2", stdin="SELECT 1;").stdout == "1\n2\n"
    assert "only for results" in within(*servers, "leader", DQSHELL_TRACE="-").stderr
    assert not Path("-").exists()


def test_health_claims_nothing_about_a_cluster_that_it_does_not_reach() -> None:
    done = within("-s", NOBODY, "health", "-f", "json")
    [row] = json.loads(done.stdout)
    assert (done.code, row["state"], row["voters"], row["quorum"], row["tolerates"]) == (3, "unknown", None, None, None)
    metrics = within("-s", NOBODY, "health", "-f", "prometheus").stdout
    assert "dqlite_healthy 0" in metrics
    assert "failures_tolerated" not in metrics
