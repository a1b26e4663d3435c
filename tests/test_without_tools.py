"""The shell stands without its tools, and the other tools without `kube`. The tests run copies that lack them."""

import json
import shutil
import subprocess
from contextlib import closing
from pathlib import Path
from sqlite3 import connect

import pytest

from dqshell.commands.framework.catalog import COMMANDS
from tests.cli.program import ROOT, Finished, command, surroundings
from tests.limits import LIMIT
from tests.repl.terminal import Terminal

KINE = "CREATE TABLE kine (id, name, created, deleted, create_revision, prev_revision, lease, value, old_value)"


class Copy:
    """The program without one of its folders."""

    def __init__(self, place: Path, without: str) -> None:
        shutil.copytree(ROOT / "dqshell", place / "dqshell")
        shutil.rmtree(place / "dqshell" / without)
        self.place = place  # `python -m` looks into the current directory first
        self.variables = {"XDG_STATE_HOME": str(place / "state")}

    def run(self, *words: str) -> Finished:
        done = subprocess.run(
            command(*words),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            cwd=self.place,
            env=surroundings(**self.variables),
            timeout=LIMIT,
            check=False,
        )
        return Finished(done.stdout, done.stderr, done.returncode)

    def succeed(self, *words: str) -> str:
        done = self.run(*words)
        assert done.code == 0, done
        return done.stdout


@pytest.fixture
def core(tmp_path):
    copy = Copy(tmp_path, "tools")
    listed = copy.succeed("--help")
    assert "drain" in listed
    assert "archive" not in listed.split()  # so it is the copy that runs
    return copy


def test_sql_and_the_prompt_work_without_the_tools(core, cluster, database):
    servers = "-s", ",".join(cluster.addresses)
    script = "CREATE TABLE t (a); INSERT INTO t VALUES (42);\n.tables\n.size\n.help\n\\dt\nSELECT a FROM t;"
    assert core.succeed(*servers, database, script).endswith("42\n")
    core.succeed(*servers, database, f"{KINE}; DELETE FROM kine")
    with Terminal(*servers, database, "-f", "list", home=core.place) as terminal:
        assert "43" in terminal.run("SELECT a + 1 FROM t;")
        assert "voter" in "".join(terminal.run(".nodes"))
        assert "not a command" in "".join(terminal.run(".import a.csv t"))


def test_a_cluster_is_maintained_without_the_tools(core, fresh_cluster):
    sandbox = fresh_cluster()
    servers = "-s", ",".join(sandbox.addresses)
    core.succeed(*servers, "shop", "CREATE TABLE t (a)")
    assert len(json.loads(core.succeed(*servers, "nodes", "-f", "json"))) == 3
    first = core.succeed(*servers, "leader").strip()
    core.succeed(*servers, "transfer", "--yes", "--database", "shop")
    second = core.succeed(*servers, "leader").strip()
    assert second != first
    core.succeed(*servers, "health")
    core.succeed(*servers, "plan", "drain", second)
    core.succeed(*servers, "drain", second, "--yes", "--database", "shop")
    assert core.succeed(*servers, "leader").strip() != second

    sandbox.kill(sandbox.addresses.index(second) + 1)
    home = sandbox.nodes[sandbox.addresses.index(second)].home
    assert second in core.run(*servers, "health", "--wait", "0", "--directory", home).stdout


def test_the_other_tools_work_without_kube(tmp_path, cluster, database):
    copy = Copy(tmp_path, "tools/kube")
    assert "kube" not in copy.succeed("--help").split()
    others = {entry.module for entry in COMMANDS.values() if not entry.name.startswith("kube")}
    imports = "; ".join(f"import dqshell.{module}" for module in others)
    subprocess.run([command()[0], "-c", imports], cwd=tmp_path, check=True)

    servers = "-s", ",".join(cluster.addresses)
    (tmp_path / "t.csv").write_text("a,b\n1,x\n2,y\n")
    copy.succeed(*servers, "import", database, "t.csv")
    copy.succeed(*servers, "backup", database, "copy.db")
    with closing(connect(tmp_path / "copy.db")) as file:
        assert file.execute("SELECT * FROM t").fetchall() == [(1, "x"), (2, "y")]
    assert copy.succeed("./copy.db", "SELECT count(*) FROM t") == "2\n"
    copy.succeed(*servers, "restore", "copy.db", f"{database}2", "--yes")
    copy.succeed(*servers, "export", f"{database}2", "t", "-H", "-o", "again.csv")
    assert (tmp_path / "again.csv").read_text().split() == ["a,b", "1,x", "2,y"]
    assert "x" in copy.succeed("history", database, "--directory", cluster.nodes[0].home)
